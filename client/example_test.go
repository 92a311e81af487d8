package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strings"

	"github.com/fastpaca/context-store/client"
)

// A chat: store the question, send the window to the model, store the answer.
func Example() {
	ctx := context.Background()
	store := &client.Client{} // FASTPACA_ADDR, or http://localhost:4000
	chat := store.Conversation("chat-1")
	if _, err := chat.GetOrCreate(ctx, nil); err != nil {
		log.Fatal(err)
	}
	if _, err := chat.Append(ctx, client.User("Is the A-19 in stock?"), nil); err != nil {
		log.Fatal(err)
	}
	window, err := chat.Window(ctx, &client.WindowOptions{Format: "openai"})
	if err != nil {
		log.Fatal(err)
	}
	answer := fmt.Sprintf("You sent %d message.", len(window.Messages)) // of your model
	if _, err := chat.Append(ctx, client.Assistant(answer), nil); err != nil {
		log.Fatal(err)
	}
	for message, err := range chat.Messages(ctx, nil) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(message.Seq, message.Role+":", message.Text())
	}
	// Output:
	// 1 user: Is the A-19 in stock?
	// 2 assistant: You sent 1 message.
}

// Follow a conversation from where a page of it ends.
func ExampleConversation_Events() {
	ctx := context.Background()
	chat := new(client.Client).Conversation("chat-2")
	if _, err := chat.Append(ctx, client.User("Hello."), &client.WriteOptions{Create: &client.Settings{}}); err != nil {
		log.Fatal(err)
	}

	page, err := chat.Page(ctx, &client.HistoryOptions{From: -50})
	if err != nil {
		log.Fatal(err)
	}
	if _, err := chat.Append(ctx, client.Assistant("Good morning."), nil); err != nil {
		log.Fatal(err)
	}

	for event, err := range chat.Events(ctx, &client.EventsOptions{After: &page.Version}) {
		if err != nil {
			log.Fatal(err)
		}
		if event.Type == client.EventMessage {
			fmt.Println(event.Seq, event.Message.Text())
			break
		}
	}
	// Output:
	// 2 Good morning.
}

// Show an answer to all pages while the model writes it.
func ExampleConversation_Draft() {
	ctx := context.Background()
	chat := new(client.Client).Conversation("chat-3")
	if _, err := chat.Append(ctx, client.User("And the B-20?"), &client.WriteOptions{Create: &client.Settings{}}); err != nil {
		log.Fatal(err)
	}

	draft := chat.Draft(ctx, "answer-1")
	defer draft.Close()
	for piece := range strings.SplitSeq("The B-20 is sold out.", " ") { // of your model
		if _, err := fmt.Fprint(draft, piece, " "); errors.Is(err, client.ErrDraftEnded) {
			break // somebody has pressed Stop
		}
	}
	written, err := draft.Save(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	message, err := chat.Message(ctx, client.Ref{Seq: written.Seq})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(message.Role, message.Text())
	// Output:
	// assistant The B-20 is sold out.
}

// A worker that writes a summary when a conversation needs one.
func ExampleConversation_ClaimSummary() {
	ctx := context.Background()
	chat := new(client.Client).Conversation("chat-4")
	if _, err := chat.Append(ctx, []client.Message{
		client.User("Is the A-19 in stock?"), client.Assistant("17 pieces."), client.User("Thanks."),
	}, &client.WriteOptions{Create: &client.Settings{Policy: client.Policy{Strategy: "manual"}}}); err != nil {
		log.Fatal(err)
	}

	claim, err := chat.ClaimSummary(ctx, nil)
	if errors.Is(err, client.ErrSummaryClaimed) || errors.Is(err, client.ErrSummaryExists) {
		return // another worker does it, or there is nothing to do
	}
	if err != nil {
		log.Fatal(err)
	}
	text := fmt.Sprintf("Summary of %d messages.", len(claim.Messages)) // of your model
	if _, err := chat.Summarize(ctx, client.Summary{ThroughSeq: claim.ThroughSeq, Messages: client.System(text), ClaimID: claim.ID}, nil); err != nil {
		log.Fatal(err)
	}

	window, err := chat.Window(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, message := range window.Messages {
		fmt.Println(message.Text())
	}
	// Output:
	// Summary of 2 messages.
	// Thanks.
}

// Write only if nobody else was faster.
func ExampleCode() {
	ctx := context.Background()
	chat := new(client.Client).Conversation("chat-5")
	if _, err := chat.Append(ctx, client.User("Hello."), &client.WriteOptions{Create: &client.Settings{}}); err != nil {
		log.Fatal(err)
	}

	_, err := chat.Append(ctx, client.User("Late."), &client.WriteOptions{IfVersion: new(int64(0))})
	var refused *client.Error
	if errors.Is(err, client.ErrConflict) && errors.As(err, &refused) {
		fmt.Println("The conversation has version", refused.Version)
	}
	// Output:
	// The conversation has version 1
}
