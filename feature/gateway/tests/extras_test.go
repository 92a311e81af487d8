package tests_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestStandardFieldsOfAReplyCanBeExtras(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for field, value := range (doc{"tool_calls": nil, "function_call": nil, "name": "Some_AI"}) {
			reply := doc{"role": "assistant", "content": "A", field: value}
			g.Next(testnode.FailWith(200, testnode.JSON(doc{"choices": []doc{{"message": reply}}})))
			g.turn(chat, field, nil, "a")
			rejected := g.reject(400, "no", containing(field))
			g.turn(chat, field, nil, "b")
			require.Equal(t, []string{"a", "A", "b"}, g.read(), field)
			g.turn(chat, field, nil, "c")
			g.turn(chat, field, nil, "d")
			require.Equal(t, 2, *rejected, field)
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
		require.Equal(t, 2, *rejected)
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

func TestLessonNeedsTwoRejectionsInOneTurn(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		fetched := doc{"role": "assistant", "content": []doc{
			{"type": "server_tool_use", "id": "srvtoolu_1", "name": "web_fetch", "input": doc{}},
			{"type": "web_fetch_tool_result", "tool_use_id": "srvtoolu_1", "content": doc{"data": fetchedPage}},
			{"type": "text", "text": "Read.", "citations": nil},
		}}
		g.OK("POST", contextPath("c")+"/messages?create=true", doc{"messages": []doc{user("a"), fetched}})
		for i, turn := range []struct {
			rejections, leftOut int
		}{{1, 0}, {0, 0}, {1, 0}, {1, 0}, {2, 2}, {0, 2}} {
			for range turn.rejections {
				g.Next(testnode.FailWith(400, `{"error":{"message":"no"}}`))
			}
			g.turn(messages, "c", nil, "b")
			require.Equal(t, turn.leftOut == 0, strings.Contains(g.body(), fetchedPage), i)
			require.Equal(t, turn.leftOut, g.newestRecord("c").PartsLeftOut, i)
		}
		g.Eventually(func() bool { return strings.Count(g.server.Log(), `"parts_left_out":2`) == 2 })
	})
}

func TestLessonsThatCutMessagesAreLogged(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for _, id := range []string{"sends-new", "sends-recent"} {
			g.storeExchanges(id, 10, 300)
			g.Intercept(nil)
			history := g.talk(chat, id, "auto", nil, nil, "a")
			if id == "sends-new" {
				history = nil
			}
			rejected := g.reject(400, "no", longerThan(2500))
			const metric = `context_lost_total{reason="unknown_error"}`
			before := g.gatewayMetric(metric)
			for _, question := range []string{"b", "c", "d"} {
				*rejected = 0
				history = g.talk(chat, id, "auto", nil, history, question)[2:]
				require.NotEmpty(t, g.newestRecord(id).LeftOut, id)
			}
			require.Equal(t, 1, *rejected, "the last turn of %s tries its whole window, and then the lesson", id)
			require.Equal(t, before+3, g.gatewayMetric(metric), id)
		}
	})
}
