package tests_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// carried is how Pydantic AI resends thinking that has no signature.
func carried(thought string) doc {
	return user("<assistant_thinking>\n" + thought + "\n</assistant_thinking>")
}

// replyInMessages runs a turn in Messages whose model replies with a text.
func (g *rig) replyInMessages(id, mode, text string, history ...doc) {
	g.Next(func(r *testnode.Reply) { r.Send(testnode.Message{Role: "assistant", Text: text}, nil) })
	body := doc{"model": "m", "max_tokens": 100, "messages": history}
	g.OK("POST", testnode.Messages, body, "X-Fastpaca-Context", id, "X-Fastpaca-History", mode)
}

func TestCarriedThinkingIsNoChangedHistory(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, mode := range []string{"auto", "full"} {
			g.OK("POST", contextPath(mode)+"/messages?create=true", doc{"messages": []doc{user("EARLIER"), assistant("NOTED")}})
			history := []doc{user("EARLIER"), assistant("NOTED")}
			for n := range 4 {
				history = append(history, user(fmt.Sprint("Q", n)))
				g.replyInMessages(mode, mode, fmt.Sprint("A", n), history...)
				require.NotContains(t, g.body(), "THOUGHT", "the model has read the request, and not the window")
				history = append(history, carried(fmt.Sprint("THOUGHT", n)), assistant(fmt.Sprint("A", n)))
			}
			require.Len(t, g.Log(mode), 10)
		}
	})
}

func TestStoredCarriedThinkingIsAMessage(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		history := []doc{user("Q0"), carried("SECRET"), assistant("A0"), user("Q1")}
		g.replyInMessages("chat", "auto", "A1", history...)
		history = append(history, carried("THOUGHT"), assistant("A1"), user("Q2"))
		g.replyInMessages("chat", "auto", "A2", history...)
		require.NotContains(t, g.body(), "THOUGHT")

		// With a changed question, the model reads the request.
		require.Equal(t, 1, g.purge("chat", g.Live("chat"), "SECRET"))
		history[3] = user("CHANGED")
		g.replyInMessages("chat", "auto", "A3", append(history, assistant("A2"), user("Q3"))...)
		require.Contains(t, g.body(), "CHANGED")
		require.NotContains(t, g.body(), "SECRET")
	})
}
