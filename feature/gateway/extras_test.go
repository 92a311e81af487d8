package gateway_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestStandardFieldsOfAReplyCanBeExtras(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for field, value := range (doc{"tool_calls": nil, "function_call": nil, "name": "Some AI"}) {
			reply := doc{"role": "assistant", "content": "A", field: value}
			g.Next(testnode.FailWith(200, testnode.JSON(doc{"choices": []doc{{"message": reply}}})))
			g.turn(chat, field, nil, "a")
			rejected := g.reject(400, "no", containing(field))
			g.turn(chat, field, nil, "b")
			require.Equal(t, []string{"a", "A", "b"}, g.read(), field)
			g.turn(chat, field, nil, "c")
			require.Equal(t, 1, *rejected, field)
		}
	})
}

func TestRejectedPartEndsNoToolLoop(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		step := testnode.ToolStep(messages, "c1", "Wait.", "RESULT")
		step[0]["content"] = slices.Insert(step[0]["content"].([]doc), 0, doc{"type": rejectedField})
		g.OK("POST", contextPath("c")+"/messages?create=true", doc{"messages": []doc{user("FIRST"), assistant("A"), user("TASK"), step[0]}})
		rejected := g.reject(400, "no", containing(rejectedField))
		g.turn(messages, "c", doc{"messages": step[1:]})
		require.Regexp(t, "FIRST.*TASK.*Wait.*RESULT", g.body())
		require.Equal(t, 1, *rejected)
	})
}

func TestBlamedReasoningGoesBeforeFiles(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		image := doc{"role": "user", "content": []doc{{"type": "image_url", "image_url": doc{"url": "https://files.invalid/IMAGE"}}}}
		step := testnode.ToolStep(chat, "c1", "Wait.", "RESULT")
		step[0]["reasoning"] = "Hm."
		g.OK("POST", contextPath("c")+"/messages?create=true", doc{"messages": []doc{image, assistant("A"), user("TASK"), step[0]}})
		g.reject(400, "property 'reasoning' is unsupported", containing("reasoning"))
		g.turn(chat, "c", doc{"messages": step[1:], "stream": true})
		require.Regexp(t, "IMAGE.*TASK.*RESULT", g.body())
	})
}
