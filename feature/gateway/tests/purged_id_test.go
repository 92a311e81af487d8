package tests_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestStaleTabDoesNotUndoAPurge(t *testing.T) {
	withNodes(t, 1, map[string]string{"FASTPACA_TOKEN_SECRET": "0123456789abcdef0123456789abcdef"}, func(t *testing.T, g *rig) {
		grant := doc{"metadata": doc{"user": "ann"}, "scopes": []string{"generate"}}
		browser := g.as(g.OK("POST", "/v1/tokens", grant).Body()["token"].(string))
		for name, c := range map[string]struct {
			caller  *rig
			headers []string
		}{
			"auto":   {g, nil},
			"record": {g, []string{"X-Fastpaca-History", "record"}},
			"owner":  {g, []string{"X-Fastpaca-Owner", `{"user":"ann"}`}},
			"token":  {browser, nil},
		} {
			g.each(name, func(g *rig, path, id string) {
				send := func(said ...string) testnode.Result {
					return c.caller.Do("POST", path, request(path, nil, said...), append(c.headers, "X-Fastpaca-Context", id)...)
				}
				require.Equal(t, http.StatusOK, send("secret").Status)
				g.OK("POST", contextPath(id)+"/purge", nil)

				calls := g.Count()
				stale := send("secret", "re: secret", "go on")
				require.Equal(t, http.StatusGone, stale.Status, stale.Text)
				require.Contains(t, stale.Text, "was purged")
				require.Equal(t, calls, g.Count(), "the model has read it")
				require.Equal(t, http.StatusNotFound, g.Do("GET", contextPath(id), nil).Status)

				// The user has cleared the chat.
				require.Equal(t, http.StatusOK, send("a").Status)
				require.Equal(t, http.StatusOK, send("a", "re: a", "b").Status)
				g.hasHistory(id, "a", "re: a", "b", "re: b")
			})
		}
	})
}

func TestWhichTurnsCreateAPurgedID(t *testing.T) {
	call := doc{"role": "assistant", "tool_calls": []doc{{"id": "c1", "type": "function", "function": doc{"name": "f", "arguments": "{}"}}}}
	result := doc{"role": "tool", "tool_call_id": "c1", "content": "17:31"}
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		for id, c := range map[string]struct {
			path string
			sent []doc
			want int
		}{
			"greeting":   {chat, []doc{system("Be brief."), assistant("Hello!"), user("a")}, http.StatusOK},
			"prefill":    {messages, []doc{user("a"), assistant("{")}, http.StatusOK},
			"documents":  {chat, []doc{user("a page"), user("a")}, http.StatusOK},
			"agent":      {chat, []doc{user("a"), call, result}, http.StatusGone},
			"compaction": {responses, []doc{{"type": "compaction", "encrypted_content": "abc"}, user("a")}, http.StatusGone},
		} {
			g.turn(chat, id, nil, "secret")
			g.OK("POST", contextPath(id)+"/purge", nil)
			body := doc{"model": "m", "messages": c.sent}
			if c.path == responses {
				body = doc{"model": "m", "input": c.sent}
			}
			response := g.Do("POST", c.path, body, "X-Fastpaca-Context", id)
			require.Equal(t, c.want, response.Status, "%s: %s", id, response.Text)
		}
	})
}

func TestHistoryContinuesAnExpiredChat(t *testing.T) {
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		g.OK("PUT", contextPath("c"), doc{"ttl_seconds": 60})
		g.turn(chat, "c", nil, "a")
		time.Sleep(2 * time.Minute)
		g.OK("GET", contextPath("c")+"/erasure", nil)
		g.turn(chat, "c", nil, "a", "re: a", "b")
		g.hasHistory("c", "a", "re: a", "b", "re: b")
	})
}

// By its messages, such a request cannot be told from that of a stale tab.
func TestNewChatOfAPurgedIDAcceptsAnUnknownHistory(t *testing.T) {
	withNodes(t, 1, nil, func(t *testing.T, g *rig) {
		g.turn(chat, "c", nil, "secret")
		g.OK("POST", contextPath("c")+"/purge", nil)
		g.turn(chat, "c", nil, "a")
		g.turn(chat, "c", nil, "Summary: a", "Got it.", "b")
		require.Equal(t, []string{"Summary: a", "Got it.", "b"}, g.Last().Texts())
	})
}
