package tests_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// reject makes the provider return an error for the requests that match. Each error has a number.
func (g *rig) reject(status int, text string, matches func(body string) bool) (count *int) {
	count = new(int)
	g.Intercept(func(w http.ResponseWriter, r *http.Request, body []byte) bool {
		if r.Method != http.MethodPost || !matches(string(body)) {
			return false
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		*count++
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"error":{"message":%q,"number":%d}}`, text, *count)
		return true
	})
	return count
}

func containing(text string) func(string) bool {
	return func(body string) bool { return strings.Contains(body, text) }
}

func longerThan(words int) func(string) bool {
	return func(body string) bool { return strings.Count(body, " word") > words }
}

// imagePart returns a part with an image in the protocol of path.
func imagePart(path, url string) doc {
	switch path {
	case chat:
		return doc{"type": "image_url", "image_url": doc{"url": url}}
	case messages:
		return doc{"type": "image", "source": doc{"type": "url", "url": url}}
	}
	return doc{"type": "input_image", "image_url": url}
}

func TestGatewayOutlivesErrorsOfAnyWording(t *testing.T) {
	suite.Sequential(t)
	// A pinned first question would take the room of a recent one.
	unpinned := map[string]string{"FASTPACA_DEFAULT_POLICY": `{"strategy":"budget","config":{"keep_first":0}}`}
	withGateway(t, unpinned, func(t *testing.T, g *rig) {
		for status, text := range map[int]string{
			400: "Range of input length should be [1, 4000]", 413: "Request Entity Too Large", 422: "no",
			429: "Request too large for m on tokens per min (TPM): Limit 4000, Requested 4100.",
		} {
			for _, mode := range []string{"append", "auto", "record"} {
				g.sample(fmt.Sprint(mode, status), func(g *rig, path, id string) {
					rejected := g.reject(status, text, longerThan(3600))
					var history []string
					firstLoss := true
					for i := range 10 {
						before := *rejected
						if mode == "append" {
							history = nil
						}
						history = g.talk(path, id, mode, doc{"stream": i%2 == 0}, history, fmt.Sprint("q", i, filler(600)))
						require.Contains(g.T, g.body(), fmt.Sprint("q", max(i-2, 0), " "))
						if *rejected > before {
							require.True(g.T, firstLoss || *rejected == before+1, "turn %d has %d rejections", i, *rejected-before)
							firstLoss = false
						}
					}
					require.Len(g.T, g.logged(id, ""), 20)
					require.Positive(g.T, *rejected)
				})
			}
		}
	})
}

func TestGatewayRetries(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		fill := func(g *rig, path, id string) {
			for i := range 8 {
				g.ask(path, id, "auto", nil, fmt.Sprint("q", i, filler(500)))
			}
		}
		for status, calls := range map[int]int{400: 4, 429: 1, 500: 1} {
			g.sample(fmt.Sprint("uncured", status), func(g *rig, path, id string) {
				calls := calls
				if status == 400 && path == responses {
					calls++ // its replies also have extras to leave out
				}
				fill(g, path, id)
				rejected := g.reject(status, "too hot", containing("temperature"))
				res := g.Do("POST", path, conversation(path, doc{"temperature": 9}, "a"), "X-Fastpaca-Context", id)
				require.Equal(g.T, []any{status, `{"error":{"message":"too hot","number":1}}`, calls}, []any{res.Status, res.Text, *rejected})
				g.ask(path, id, "auto", nil, "b")
				require.Len(g.T, g.read(), 17, "the error has taught nothing")
			})
		}
		g.sample("one-message", func(g *rig, path, id string) {
			fill(g, path, id)
			g.ask(path, id, "auto", nil, "FLAGGED")
			g.reject(400, "content policy", containing("FLAGGED"))
			_, res := g.ask(path, id, "auto", nil, "a")
			require.Equal(g.T, "18", res.Header.Get("X-Fastpaca-Truncated"))
			g.Intercept(nil)
			g.ask(path, id, "auto", nil, "b")
			require.Greater(g.T, len(g.read()), 12, "a request of that size has worked before")
		})
		for _, mode := range []string{"auto", "record"} {
			g.sample("passing-"+mode, func(g *rig, path, id string) {
				history := g.talk(path, id, mode, nil, nil, "a"+filler(2000), "b"+filler(2000), "c"+filler(2000))
				g.reject(400, "try again", longerThan(7000))
				history = g.talk(path, id, mode, nil, history, "d"+filler(2000))
				g.Intercept(nil)
				g.talk(path, id, mode, nil, history, "e")
				require.Len(g.T, g.read(), 9, "one error does not show a limit")
			})
		}
		g.sample("far-above", func(g *rig, path, id string) {
			for i := range 40 {
				g.ask(path, id, "append", nil, fmt.Sprint("q", i, filler(600)))
			}
			rejected := g.reject(400, "no", longerThan(3000))
			g.ask(path, id, "append", nil, "Turn 0.")
			g.ask(path, id, "append", nil, "Turn 1.")
			before := *rejected
			for i := 2; i < 5; i++ {
				require.Contains(g.T, g.body(), "q39 ", "only the first of these turns has no history")
				g.ask(path, id, "append", nil, fmt.Sprint("Turn ", i, "."))
			}
			require.Equal(g.T, before+3, *rejected, "each turn tries its whole window once")
		})
		g.sample("large-result", func(g *rig, path, id string) {
			g.reject(400, "no", longerThan(2000))
			call, output := readStep(path, "c1", "HEAD"+filler(10_000))
			g.OK("POST", path, doc{"model": "m", listField(path): []doc{{"role": "user", "content": "TASK"}, call, output}}, "X-Fastpaca-Context", id)
			require.Regexp(g.T, "TASK.*HEAD"+filler(100), g.body())
		})
		for name, c := range map[string]struct {
			mode   string
			status int
		}{"append": {"append", 400}, "record": {"record", 400}, "deleted": {"append", 404}, "forbidden": {"append", 403}} {
			mode := c.mode
			g.sample("expired-"+name, func(g *rig, path, id string) {
				var history []doc
				show := func(url string) testnode.Result {
					if mode == "append" {
						history = nil
					}
					history = append(history, doc{"role": "user", "content": []doc{imagePart(path, url)}})
					res := g.Do("POST", path, doc{"model": "m", listField(path): history}, "X-Fastpaca-Context", id, "X-Fastpaca-History", mode)
					calls := g.Count()
					history = append(history, doc{"role": "assistant", "content": fmt.Sprintf("answer %d.", calls)})
					return res
				}
				show("https://files.invalid/old")
				g.reject(c.status, "cannot download", containing("/old"))
				res := show("https://files.invalid/new")
				require.Equal(g.T, "200 1", fmt.Sprint(res.Status, " ", res.Header.Get("X-Fastpaca-Files-Left-Out")))
				require.Regexp(g.T, "no longer available.*answer.*/new", g.body())
				require.Regexp(g.T, `/old.*"files_left_out":1`, g.OK("GET", "/v1/contexts/"+id+"/messages", nil).Text)
				require.Equal(g.T, c.status, show("https://files.invalid/old").Status, "a question does not lose its own file")

				g.Intercept(nil)
				time.Sleep(16 * time.Minute) // the rejection is forgotten
				g.ask(path, id, "append", nil, filler(5000))
				require.Contains(g.T, g.body(), "/old", "the limit is as it was")
			})
		}

		thought := []doc{{"role": "user", "content": "Before."}, {"type": "reasoning", "id": "rs_lost", "summary": []doc{}},
			{"type": "message", "id": "msg_1", "role": "assistant", "content": []doc{{"type": "output_text", "text": "Fine."}}}}
		g.OK("POST", "/v1/contexts/lost-item/messages?create=true", doc{"messages": thought})
		rejections := 0
		g.Intercept(func(w http.ResponseWriter, _ *http.Request, body []byte) bool {
			if !strings.Contains(string(body), "rs_lost") {
				return false
			}
			rejections++
			http.Error(w, `{"error":{"message":"Item not found.","param":"input"}}`, http.StatusNotFound)
			return true
		})
		g.ask(responses, "lost-item", "append", nil, "Go on.")
		require.Equal(t, 2, rejections)
		require.Regexp(t, "Before.*Fine.*Go on", g.body())

		image := []doc{{"role": "user", "content": []doc{imagePart(chat, "https://files.invalid/kept")}}}
		g.reject(422, "unknown field stream_options", containing("stream_options"))
		g.OK("POST", chat, doc{"model": "m", "stream": true, "messages": image}, "X-Fastpaca-Context", "options")
		g.ask(chat, "options", "auto", doc{"stream": true}, "a")
		require.Contains(t, g.body(), "/kept")

		g.Intercept(func(w http.ResponseWriter, _ *http.Request, _ []byte) bool {
			writeEvents(w, `{"choices":[{"delta":{"content":"answer 0."}}]}`, "[DONE]")
			return true
		})
		_, res := g.ask(chat, "unfinished", "record", doc{"stream": true}, "a")
		require.True(t, strings.HasSuffix(res.Text, "data: [DONE]\n\n"), res.Text)
		require.Equal(t, []string{"a", "answer 0."}, g.logged("unfinished", ""))
	})
}
