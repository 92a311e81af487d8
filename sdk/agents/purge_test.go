package agents

import (
	"fmt"
	"net/http"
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
