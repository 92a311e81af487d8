// Package client is the Go client of Fastpaca Context Store, which keeps every message of every LLM
// conversation and hands out the part that fits the model's budget.
//
//	store := &client.Client{Addr: "http://localhost:4000"}
//	chat := store.Conversation("chat-1")
//	_, err := chat.GetOrCreate(ctx, nil)
//	question := client.User("Is the A-19 in stock?")
//	_, window, err := chat.Turn(ctx, question, nil, &client.WindowOptions{Format: "openai"})
//	// Send window.Messages to the model, and append its answer.
//
// It needs only the standard library.
//
// # Messages
//
// Messages go in as your model provider's SDK has them: structs, maps, or [json.RawMessage], which
// the store keeps byte for byte. [User], [Assistant] and [System] make messages with a text. What
// comes back is a [Message] with its JSON. The repository's examples/go-tools calls a model with
// tools through OpenAI's and Anthropic's SDKs.
//
// # Failures
//
// A call goes on until it succeeds or its time is over: 30 s, or the deadline of its context. It
// tries again, at the next node if there are several, after a broken connection and when a node
// cannot answer. Each write carries a key by which the store knows it again, so that nothing is
// written twice. The loops over [Conversation.Messages], [Conversation.Events] and [Client.Feed] go
// on where they were. So an application needs no code for the crash of a node.
//
// What the store refuses is an [Error]. Its message says what to change. Compare it with a [Code]:
//
//	if errors.Is(err, client.ErrConflict) {
//
// # Everything else
//
// [Client.Do] sends any other request of the API.
package client
