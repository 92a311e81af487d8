package tests_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestRejectedStreamOptionsCostNoReasoning(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		thought := testnode.With(assistant("A"), doc{"reasoning_content": "my thought"})
		g.OK("POST", contextPath("c")+"/messages?create=true", doc{"messages": []doc{user("a"), thought}})
		rejections := g.reject(http.StatusBadRequest, "unknown field stream_options", func(body string) bool { return strings.Contains(body, "stream_options") })
		for range 3 {
			g.turn(chat, "c", streamed, "b")
			assert.Contains(t, g.body(), "my thought")
		}
		assert.Equal(t, 1, *rejections, "the conversation remembers it")
	})
}

func TestPassingFaultCostsNoOmittedMessage(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		failure := testnode.FailWith(http.StatusBadRequest, `{"error":{"message":"try again"}}`)
		for id, failures := range map[string][]func(*testnode.Reply){"once": {failure}, "twice": {failure, failure}} {
			g.OK("POST", contextPath(id)+"/messages?create=true", doc{"messages": []doc{user("a"), assistant("A"), user("b"), assistant("B")}})
			g.Next(failures...)
			g.turn(chat, id, nil, "b", "B", "c")
			assert.Equal(t, map[string][]string{"once": {"a", "A", "b", "B", "c"}, "twice": {"b", "B", "c"}}[id], g.Last().Texts(), id)
		}
	})
}

func TestOutageIsNotRetried(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		photo := doc{"role": "user", "content": []doc{imagePart(chat, "https://files.example/a.png")}}
		g.OK("POST", contextPath("c")+"/messages?create=true", doc{"messages": []doc{photo, assistant("A")}})
		calls := g.reject(http.StatusInternalServerError, "down", func(string) bool { return true })
		assert.Equal(t, http.StatusInternalServerError, g.try(chat, "c", nil, "b").Status)
		assert.Equal(t, 1, *calls)
	})
}

func TestDeclinedTurnWithAPrefillHidesItsQuestion(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.turn(messages, "c", nil, "a")
		g.declineNext("")
		g.turn(messages, "c", nil, "b", "Sure, here")
		g.hasHistory("c", "a", "answer 1.")
	})
}

func TestDeclinedBranchHidesNothingOfItsSource(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		first, root := g.respond("", "a")
		g.respond(first, "b")
		g.declineNext("")
		_, fork := g.respond(first, "c")
		g.hasHistory(root, "a", "answer 1.", "b", "answer 2.")
		g.hasHistory(fork, "a", "answer 1.")
	})
}

func TestRejectionThatNothingRemediesCostsThreeRetries(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.storeExchanges("c", 20, 50)
		calls := g.reject(http.StatusBadRequest, "no", func(string) bool { return true })
		assert.Contains(t, g.try(chat, "c", nil, "a").Text, `"number":1`, "the client gets the first error")
		assert.Equal(t, 4, *calls)
	})
}
