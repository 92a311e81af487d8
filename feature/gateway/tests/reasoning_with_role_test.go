package tests_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// LiteLLM's proxy gives an item of reasoning a role and a content, as if it were a message.
func TestReasoningWithARoleIsNoReply(t *testing.T) {
	thought := doc{"type": "reasoning", "id": "rs_1", "role": "assistant", "content": []doc{{"type": "output_text", "text": "THOUGHT"}}}
	reply := doc{"type": "message", "id": "msg_1", "role": "assistant", "content": []doc{{"type": "output_text", "text": "REPLY"}}}
	signed := testnode.With(thought, doc{"encrypted_content": "SEALED"})
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for id, item := range map[string]doc{"signed": signed, "plain": thought} {
			g.turn(responses, id, nil, "EARLIER")
			g.Next(testnode.FailWith(200, testnode.JSON(doc{"id": "resp_1", "status": "completed", "output": []doc{item, reply}})))
			g.turn(responses, id, nil, "FIRST")

			// Pydantic AI resends the reasoning of an unknown model in tags. That is no changed history.
			resent := []doc{user("FIRST"), assistant("<think>\nTHOUGHT\n</think>"), assistant("REPLY"), user("SECOND")}
			g.OK("POST", responses, doc{"input": resent}, "X-Fastpaca-Context", id)
			require.Contains(t, g.body(), "EARLIER", id)
			if id == "signed" {
				require.Contains(t, g.body(), "SEALED")
			}

			window := g.OK("GET", contextPath(id)+"/context?format=openai-strict", nil).Text
			require.Contains(t, window, "REPLY", id)
			require.NotContains(t, window, "THOUGHT", id)
		}
	})
}
