package agents

import (
	"cmp"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/suite"
)

// TestPurgeErasesReplacedVersions purges the visible message with "secret" after requests that have
// stored it more than once.
func TestPurgeErasesReplacedVersions(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	g := newRig(t, nil)
	// A request is the history after the first exchange. The reply to request n is "Reply n".
	for name, c := range map[string]struct {
		requests []string
		kept     string
	}{
		"time":      {[]string{"9:01 my secret", "10:02 my secret", "11:03 my secret"}, "Reply 1"},
		"retrieved": {[]string{"my secret, see page 1", "unrelated", "my secret, see the index"}, "unrelated"},
		"branch":    {[]string{"why", "why|Reply 1|my secret", "how", "why|Reply 1|my secret|Reply 2|go on", "why|Reply 1|my secret|Reply 2|go on|Reply 4|end"}, "how"},
		"extended":  {[]string{"why", "why|Reply 1|9:01 my secret", "how", "why|Reply 1|my secret|Reply 2|go on", "why|Reply 1|my secret|Reply 2|go on|Reply 4|end"}, "how"},
	} {
		for _, guarded := range []bool{false, true} {
			id := fmt.Sprintf("%s-%t", name, guarded)
			var reply message
			g.provider.add(id, modelLimit, func(*exchange) message { return reply })
			for n, request := range append([]string{""}, c.requests...) {
				history := []message{{role: "user", text: "hello"}}
				if n > 0 {
					for i, text := range strings.Split("Reply 0|"+request, "|") {
						history = append(history, message{role: []string{"assistant", "user"}[i%2], text: text})
					}
				}
				reply = message{role: "assistant", text: fmt.Sprint("Reply ", n)}
				body := jsonText(with(chat.encode(history, nil), doc{"model": id}))
				response, text := send(t, "POST", g.url+chat.path, body, map[string]string{"X-Fastpaca-Context": id})
				require.Equal(t, http.StatusOK, response.StatusCode, text)
			}
			require.Greater(t, strings.Count(jsonText(g.log(t, id)), "secret"), 1, id)

			live := g.liveView(t, id)
			for _, m := range live {
				if !strings.Contains(jsonText(m), "secret") {
					continue
				}
				body := ""
				if guarded {
					body = jsonText(doc{"if_version": g.call(t, "GET", contextPath(id))["version"]})
				}
				response, text := send(t, "POST", fmt.Sprintf("%s%s/messages/purge?seq=%v", g.url, contextPath(id), m["seq"]), body, nil)
				require.Equal(t, http.StatusAccepted, response.StatusCode, text)
			}
			log := jsonText(g.log(t, id))
			require.NotContains(t, log, "secret", id)
			require.Contains(t, log, `"`+c.kept+`"`, id)
			require.Len(t, g.liveView(t, id), len(live)-1, id)
		}
	}
}

// ask sends a request with tools, whose questions and replies alternate and are separated by "|".
func (g *rig) ask(t *testing.T, id, mode, request string) *http.Response {
	t.Helper()
	var history []message
	for i, text := range strings.Split(request, "|") {
		history = append(history, message{role: []string{"user", "assistant"}[i%2], text: text})
	}
	body := jsonText(with(chat.encode(history, []string{"lookup"}), doc{"model": id}))
	headers := map[string]string{"X-Fastpaca-Context": id, "X-Fastpaca-History": mode}
	response, _ := send(t, "POST", g.url+chat.path, body, headers)
	return response
}

// addCounter adds a model whose replies are "Reply n", from first on.
func (g *rig) addCounter(id string, first int) *model {
	n := first - 1
	return g.provider.add(id, modelLimit, func(*exchange) message {
		n++
		return message{role: "assistant", text: fmt.Sprint("Reply ", n)}
	})
}

// TestPurgeOutlastsARestart resends purged messages to a node that has never seen their text.
func TestPurgeOutlastsARestart(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	g := newRig(t, nil)
	// Each follows "one|Reply 1|two|Reply 2|secret|Reply 3", whose last exchange is purged.
	cases := map[string]struct {
		request string
		status  int
	}{
		"regenerated": {"one|Reply 1|two|Reply 2|secret", http.StatusBadRequest},
		"moved":       {"secret|Reply 3|one|Reply 1|two|Reply 2|next", http.StatusOK},
		"branch":      {"one|Reply 1|secret|Reply 3|next", http.StatusOK},
		"replaced":    {"one|Reply 1|two|Reply 2|next", http.StatusOK},
	}
	// In "linked", a side request has come first, so the thread is in a linked context.
	modes := map[string]string{"auto": "auto", "record": "record", "linked": "record"}

	models := map[string]*model{}
	for name := range cases {
		for variant, mode := range modes {
			id := name + "-" + variant
			if variant == "linked" {
				g.addCounter(id, 0)
				require.Equal(t, http.StatusOK, g.ask(t, id, mode, "aside").StatusCode)
			}
			models[id] = g.addCounter(id, 1)
			thread := ""
			for _, request := range []string{"one", "one|Reply 1|two", "one|Reply 1|two|Reply 2|secret"} {
				response := g.ask(t, id, mode, request)
				require.Equal(t, http.StatusOK, response.StatusCode)
				thread = cmp.Or(response.Header.Get("X-Fastpaca-Context"), id)
			}
			require.Equal(t, variant == "linked", thread != id)
			models[id].take()
			require.Equal(t, 1, g.purge(t, thread, g.liveView(t, thread), "Reply 3"))
			require.Equal(t, 1, g.purge(t, thread, g.liveView(t, thread), "secret"))
		}
	}
	g.restart(t)

	for name, c := range cases {
		for variant, mode := range modes {
			id := name + "-" + variant
			t.Run(id, func(t *testing.T) {
				require.Equal(t, c.status, g.ask(t, id, mode, c.request).StatusCode)
				read := ""
				for _, x := range models[id].take() {
					read += contentOf(x.messages)
				}
				for _, text := range []string{read, jsonText(g.logs(t, id))} {
					require.NotContains(t, text, "secret")
					require.NotContains(t, text, "Reply 3")
					require.Equal(t, c.status == http.StatusOK, strings.Contains(text, "next"), text)
				}
			})
		}
	}
}

func TestEditOfAPurgedQuestionReplacesLaterTurns(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	g := newRig(t, nil)
	for _, mode := range []string{"auto", "record"} {
		model := g.addCounter(mode, 1)
		for _, request := range []string{"one", "one|Reply 1|secret", "one|Reply 1|secret|Reply 2|three"} {
			require.Equal(t, http.StatusOK, g.ask(t, mode, mode, request).StatusCode)
		}
		require.Equal(t, 1, g.purge(t, mode, g.liveView(t, mode), "secret"))
		model.take()
		for _, request := range []string{"one|Reply 1|edited", "one|Reply 1|edited|Reply 4|five"} {
			require.Equal(t, http.StatusOK, g.ask(t, mode, mode, request).StatusCode)
			require.Equal(t, strings.ReplaceAll(request, "|", "\n")+"\n", contentOf(model.take()[0].messages))
		}
		require.Len(t, g.liveView(t, mode), 6)
	}
}

// TestPurgedBlocksLeaveAMergedMessage has a client that merges consecutive messages of the user.
func TestPurgedBlocksLeaveAMergedMessage(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	g := newRig(t, nil)
	text := func(text string) doc { return doc{"type": "text", "text": text} }
	user := func(blocks ...doc) doc { return doc{"role": "user", "content": blocks} }
	reply := func(n int) doc { return doc{"role": "assistant", "content": fmt.Sprint("Reply ", n)} }
	for _, mode := range []string{"auto", "record"} {
		model := g.addCounter(mode, 1)
		ask := func(messages ...doc) (read string) {
			body := jsonText(doc{"model": mode, "max_tokens": replyTokens, "messages": messages})
			headers := map[string]string{"X-Fastpaca-Context": mode, "X-Fastpaca-History": mode}
			response, failure := send(t, "POST", g.url+anthropic.path, body, headers)
			require.Equal(t, http.StatusOK, response.StatusCode, failure)
			return contentOf(model.take()[0].messages)
		}
		first := user(text("one"))
		ask(first)
		ask(first, reply(1), user(text("my "), text("secret")))
		require.Equal(t, 1, g.purge(t, mode, g.liveView(t, mode), "secret"))

		merged := user(text("my "), text("secret"), text("three"))
		require.Equal(t, "one\nReply 1\nthree\n", ask(first, reply(1), merged))
		g.restart(t)
		require.Equal(t, "one\nReply 1\nthree\nReply 3\nfour\n", ask(first, reply(1), merged, reply(3), user(text("four"))))
		require.NotContains(t, jsonText(g.logs(t, mode)), "secret")
		require.Len(t, g.liveView(t, mode), 6)
	}
}

// TestPurgeOutlastsAnImport resends purged messages to a store that has only their placeholders.
func TestPurgeOutlastsAnImport(t *testing.T) {
	suite.Basic(t)
	t.Parallel()
	from, to := newRig(t, nil), newRig(t, nil)
	const history = "one|Reply 1|secret two|Reply 2|three|Reply 3|secret four|Reply 4"
	modes := []string{"auto", "record"}
	for _, mode := range modes {
		from.addCounter(mode, 1)
		messages := strings.Split(history, "|")
		for n := 1; n < len(messages); n += 2 {
			require.Equal(t, http.StatusOK, from.ask(t, mode, mode, strings.Join(messages[:n], "|")).StatusCode)
		}
		require.Equal(t, 2, from.purge(t, mode, from.liveView(t, mode), "secret"))
		require.Equal(t, 1, from.purge(t, mode, from.liveView(t, mode), "Reply 4"))
	}
	file := filepath.Join(t.TempDir(), "store.ndjson")
	from.run(t, "export", "-o", file)
	to.run(t, "import", "-i", file)

	for _, mode := range modes {
		model := to.addCounter(mode, 5)
		for _, later := range []string{"|five", "|five|Reply 5|six"} {
			require.Equal(t, http.StatusOK, to.ask(t, mode, mode, history+later).StatusCode)
			for _, text := range []string{contentOf(model.take()[0].messages), jsonText(to.logs(t, mode))} {
				require.NotContains(t, text, "secret")
				require.NotContains(t, text, "Reply 4")
				require.Contains(t, text, "three")
				require.Contains(t, text, "five")
			}
		}
	}
}
