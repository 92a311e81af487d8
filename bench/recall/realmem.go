package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"

	"github.com/fastpaca/context-store/client"
)

// A file of RealMem has the chats of one user, which are replayed in order. For a question, the set
// names the earlier chats that the reply needs, and retells their facts. It names no messages. So a
// quotation is scored by the share of those chats that it draws on, and of the facts' rare words
// that it contains, without those that the current chat already has.

// rareShare is the share of a user's chats that may have a rare word.
const rareShare = 0.1

// realChat is a chat of RealMem.
type realChat struct {
	ID    string     `json:"session_uuid"`
	Turns []realTurn `json:"dialogue_turns"`
}

type realTurn struct {
	Speaker, Content string
	IsQuery          bool `json:"is_query"`
	Used             []struct {
		Chat    string `json:"session_uuid"`
		Content any
	} `json:"memory_used"`

	chats, facts set // what the reply to it needs; without facts it is not scored
}

type set map[string]bool

// shareIn returns the share of s that found has.
func (s set) shareIn(found set) float64 {
	n := 0
	for member := range s {
		if found[member] {
			n++
		}
	}
	return float64(n) / float64(len(s))
}

var wordPattern = regexp.MustCompile(`[a-z0-9]{3,}`)

func wordsOf(text string) set {
	words := set{}
	for _, word := range wordPattern.FindAllString(strings.ToLower(text), -1) {
		words[word] = true
	}
	return words
}

// loadRealMem reads the chats of a file, and notes what each question needs.
func loadRealMem(path string) ([]realChat, error) {
	var file struct{ Dialogues []realChat }
	if err := readJSON(path, &file); err != nil {
		return nil, err
	}
	common := commonWords(file.Dialogues)
	earlier := map[string]set{} // words by chat
	for _, chat := range file.Dialogues {
		seen := set{}
		for i := range chat.Turns {
			turn := &chat.Turns[i]
			maps.Copy(seen, wordsOf(turn.Content))
			if turn.IsQuery && i+1 < len(chat.Turns) {
				turn.chats, turn.facts = needsOf(chat.Turns[i+1], earlier)
				maps.DeleteFunc(turn.facts, func(word string, _ bool) bool { return common[word] || seen[word] })
			}
		}
		earlier[chat.ID] = seen
	}
	return file.Dialogues, nil
}

// commonWords returns the words that are not rare.
func commonWords(chats []realChat) set {
	having, common := map[string]int{}, set{}
	for _, chat := range chats {
		words := set{}
		for _, turn := range chat.Turns {
			maps.Copy(words, wordsOf(turn.Content))
		}
		for word := range words {
			having[word]++
			common[word] = float64(having[word]) > rareShare*float64(len(chats))
		}
	}
	return common
}

// needsOf returns the earlier chats that a reply uses, and the words of its facts that they have.
func needsOf(reply realTurn, earlier map[string]set) (chats, facts set) {
	chats, facts = set{}, set{}
	for _, used := range reply.Used {
		words, ok := earlier[used.Chat]
		if !ok {
			continue
		}
		chats[used.Chat] = true
		for word := range wordsOf(fmt.Sprint(used.Content)) {
			if words[word] {
				facts[word] = true
			}
		}
	}
	return chats, facts
}

// realScore sums up the shares of the questions.
type realScore struct {
	questions    int
	chats, facts float64
}

// add scores the window for a question. prefix begins the ids of the contexts.
func (s *realScore) add(question realTurn, window *client.Window, prefix string) {
	s.questions++
	if len(window.Recalled) == 0 {
		return
	}
	chats := set{}
	for _, m := range window.Recalled {
		chats[strings.TrimPrefix(m.ContextID, prefix)] = true
	}
	quotation := window.Messages[len(window.Messages)-2].Text()
	s.chats += question.chats.shareIn(chats)
	s.facts += question.facts.shareIn(wordsOf(strings.ReplaceAll(quotation, `\n`, " ")))
}

// reportRealMem measures files of RealMem, and prints the result.
func reportRealMem(ctx context.Context, store *client.Client, paths []string, options client.WindowOptions) error {
	options.RecallScope = "user"
	var total realScore
	for _, path := range paths {
		if err := replay(ctx, store, path, &options, &total); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if total.questions == 0 {
		return errors.New("no questions: name files of RealMem")
	}
	n := float64(total.questions)
	fmt.Printf("%d questions: %.1f%% of the facts, %.1f%% of the chats\n", total.questions, 100*total.facts/n, 100*total.chats/n)
	return nil
}

// replay stores the chats of a file, and adds the window of each question to total.
func replay(ctx context.Context, store *client.Client, path string, options *client.WindowOptions, total *realScore) (err error) {
	chats, err := loadRealMem(path)
	if err != nil {
		return err
	}
	user := "recall-" + rand.Text()
	settings := &client.Settings{TokenBudget: options.BudgetTokens, Policy: client.Policy{Strategy: "budget"}, Metadata: map[string]any{"user": user}}
	for _, c := range chats {
		chat := store.Conversation(user + c.ID)
		if _, err := chat.Create(ctx, settings); err != nil {
			return err
		}
		defer func() { // later chats recall from it
			_, purgeErr := chat.Purge(ctx)
			err = errors.Join(err, purgeErr)
		}()
		for _, turn := range c.Turns {
			if _, err := chat.Append(ctx, client.Text(strings.ToLower(turn.Speaker), turn.Content), nil); err != nil {
				return err
			}
			if len(turn.facts) == 0 {
				continue
			}
			window, err := chat.Window(ctx, options)
			if err != nil {
				return err
			}
			total.add(turn, window, user)
		}
	}
	return nil
}
