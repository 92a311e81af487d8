package main

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/fastpaca/context-store/bench/apps"
)

// The characters of the texts of an exchange.
const (
	questionChars   = 300
	toolOutputChars = 2000
	replyChars      = 1200
)

// adapterChat writes the exchanges of one chat, which all rows play, and keeps their windows equal in size.
type adapterChat struct {
	id                string
	budget, toolCalls int
	rng               *rand.Rand
	exchanges         int // written so far
}

func newAdapterChat(number, budget, toolCalls int) *adapterChat {
	return &adapterChat{id: fmt.Sprint("chat-", number), budget: budget, toolCalls: toolCalls, rng: rand.New(rand.NewPCG(1, uint64(number)))}
}

// sentence returns exactly so many characters of common words.
func (c *adapterChat) sentence(chars int) string {
	var text strings.Builder
	for text.Len() < chars {
		text.WriteString(words[c.rng.IntN(len(words))] + " ")
	}
	return text.String()[:chars-1] + "."
}

func (c *adapterChat) exchangeChars() int {
	return questionChars + c.toolCalls*toolOutputChars + replyChars
}

// nextScene returns the next exchanges.
func (c *adapterChat) nextScene(exchanges int) apps.Scene {
	scene := apps.Scene{Chat: c.id, Budget: c.budget}
	for range exchanges {
		outputs := make([]string, c.toolCalls)
		for i := range outputs {
			outputs[i] = c.sentence(toolOutputChars)
		}
		scene.Exchanges = append(scene.Exchanges, apps.Exchange{Question: c.sentence(questionChars), Outputs: outputs, Reply: c.sentence(replyChars)})
	}
	c.exchanges += exchanges
	return scene
}

// matchWindows sets Keep in the newest scene, so that whole exchanges come closest to the windows
// that our adapter has sent. It fails if those lack a part of the chat that must fit, since a lost
// history would pass for speed.
func (c *adapterChat) matchWindows(scene apps.Scene, windows [][]int) error {
	if err := c.checkCalls(scene, windows); err != nil {
		return err
	}
	for i, calls := range windows {
		earlier := c.exchanges - len(windows) + i
		chatChars := earlier * c.exchangeChars()
		sent := calls[0] - questionChars
		// A token has about four characters, so even a window that was just cut has one for each of the budget.
		if sent < min(chatChars, c.budget) {
			return fmt.Errorf("the model got %d characters of a history of %d", sent, chatChars)
		}
		scene.Exchanges[i].Keep = min(earlier, (sent+c.exchangeChars()/2)/c.exchangeChars())
	}
	return nil
}

// checkWindows fails unless an application that selects its own windows has followed Keep.
func (c *adapterChat) checkWindows(scene apps.Scene, windows [][]int) error {
	if err := c.checkCalls(scene, windows); err != nil {
		return err
	}
	for i, calls := range windows {
		for results, got := range calls {
			want := scene.Exchanges[i].Keep*c.exchangeChars() + questionChars + results*toolOutputChars
			if got != want {
				return fmt.Errorf("the model got %d characters, want %d", got, want)
			}
		}
	}
	return nil
}

// checkCalls fails unless each exchange has reached its reply. A framework may swallow an error.
func (c *adapterChat) checkCalls(scene apps.Scene, windows [][]int) error {
	if len(windows) != len(scene.Exchanges) {
		return fmt.Errorf("%d exchanges were played, want %d", len(windows), len(scene.Exchanges))
	}
	for _, calls := range windows {
		if len(calls) != c.toolCalls+1 {
			return fmt.Errorf("an exchange has called the model %d times, want %d", len(calls), c.toolCalls+1)
		}
	}
	return nil
}
