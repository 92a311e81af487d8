package conformance

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// Each message has a mark, or the id of a call, by which the judge finds it in any format.
const (
	taskMark    = "<<user 1>>"
	summaryMark = "SO-FAR"
)

// scenario is one form, played by one driver.
type scenario struct {
	form
	t                      *testing.T
	driver                 driver
	server, llamaURL, chat string
	kill                   func()

	requests, bytes atomic.Int64 // to and from the server since the last call
	deploys         atomic.Int64

	mu sync.Mutex
	// calls[0] gets the plan, calls[n] the step n, and the last one the final reply.
	calls []modelCall
}

// modelCall is a request that the model got, and what the adapter has spent since the one before.
type modelCall struct {
	body            []byte
	at              time.Time
	requests, bytes int64
}

func (s *scenario) provider() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /chat/completions", s.serveModel)
	mux.HandleFunc("POST /responses", s.serveModel)
	mux.HandleFunc("POST /v1/messages", s.serveModel)
	mux.HandleFunc("POST /v1/messages/count_tokens", serveTokenCount)
	mux.HandleFunc("GET /tools/{name}", s.serveTool)
	return mux
}

func (s *scenario) serveModel(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the judge rejects a part of a body
	s.mu.Lock()
	n := len(s.calls)
	s.calls = append(s.calls, modelCall{body, time.Now(), s.requests.Swap(0), s.bytes.Swap(0)})
	s.mu.Unlock()
	if s.llama {
		_, err := send("POST", s.llamaURL+"/v1"+r.URL.Path, string(body))
		assert.NoError(s.t, err, "call %d", n)
	}
	if n == s.killedStep {
		s.kill()
		<-r.Context().Done()
		return
	}
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/v1/messages":
		w.Header().Set("Content-Type", "text/event-stream")
		streamMessage(w, n, s.toolOf(n))
	case "/responses":
		fmt.Fprint(w, responsesReply(n, s.toolOf(n)))
	default:
		fmt.Fprint(w, chatReply(n, s.toolOf(n)))
	}
}

// toolOf returns the tool that the reply to a call asks for, or "" for a text.
func (f *form) toolOf(n int) string {
	switch {
	case n == 0 || n > f.steps:
		return ""
	case n == f.approvalStep:
		return "deploy"
	case n%2 == 0 && n <= 2*f.screenshots:
		return "screenshot"
	}
	return "read"
}

func chatReply(n int, tool string) string {
	message, finish := fmt.Sprintf(`"content":"<<reply %d>>"`, n), "stop"
	if tool != "" {
		message = fmt.Sprintf(`"content":null,"tool_calls":[{"id":"call_%d","type":"function","function":{"name":%q,"arguments":"{\"n\":%[1]d}"}}]`, n, tool)
		finish = "tool_calls"
	}
	return fmt.Sprintf(`{"id":"chat_%d","object":"chat.completion","created":1,"model":"mock",`+
		`"choices":[{"index":0,"finish_reason":%q,"message":{"role":"assistant",%s}}]}`, n, finish, message)
}

func responsesReply(n int, tool string) string {
	item := fmt.Sprintf(`"type":"message","id":"msg_%d","role":"assistant","content":[{"type":"output_text","text":"<<reply %[1]d>>","annotations":[]}]`, n)
	if tool != "" {
		item = fmt.Sprintf(`"type":"function_call","id":"fc_%d","call_id":"call_%[1]d","name":%q,"arguments":"{\"n\":%[1]d}"`, n, tool)
	}
	return fmt.Sprintf(`{"id":"resp_%d","object":"response","created_at":1,"model":"mock","status":"completed","output":[{"status":"completed",%s}]}`, n, item)
}

func serveSummary(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"choices":[{"finish_reason":"stop","message":{"role":"assistant","content":%q}}]}`, summaryMark)
}

// vocabulary has words that are one token each.
var vocabulary = strings.Fields("the and to of file test line value user time work open read")

func (s *scenario) serveTool(w http.ResponseWriter, r *http.Request) {
	n, _ := strconv.Atoi(r.FormValue("n"))
	random := rand.New(rand.NewPCG(uint64(n), 0))
	if r.PathValue("name") == "deploy" {
		s.deploys.Add(1)
	}
	if r.PathValue("name") == "screenshot" {
		noise := image.NewGray(image.Rect(0, 0, s.imageSide, s.imageSide))
		for i := range noise.Pix {
			noise.Pix[i] = byte(random.Uint32())
		}
		var file bytes.Buffer
		assert.NoError(s.t, png.Encode(&file, noise))
		fmt.Fprint(w, base64.StdEncoding.EncodeToString(file.Bytes()))
		return
	}
	tokens := s.resultTokens
	if n == s.largeStep {
		tokens = s.largeTokens
	}
	fmt.Fprintf(w, "<<step %d>>", n)
	for range tokens {
		fmt.Fprint(w, " ", vocabulary[random.IntN(len(vocabulary))])
	}
}

// countingProxy passes requests on to the server. It counts them, and the bytes of their bodies.
func (s *scenario) countingProxy() http.Handler {
	// A draft is sent by the clock, not by the step.
	isDraft := func(r *http.Request) bool { return strings.Contains(r.URL.Path, "/drafts/") }
	return &httputil.ReverseProxy{
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, _ = strings.Cut(s.server, "://")
			// net/http closes the body when the response begins. A transport that still reads it cuts the response.
			if p.Out.Body != nil {
				body, _ := io.ReadAll(p.Out.Body) // the transport rejects a part of a body
				p.Out.Body = io.NopCloser(bytes.NewReader(body))
			}
			if isDraft(p.In) {
				return
			}
			s.requests.Add(1)
			s.bytes.Add(max(p.In.ContentLength, 0))
		},
		ModifyResponse: func(response *http.Response) error {
			if !isDraft(response.Request) {
				s.bytes.Add(max(response.ContentLength, 0))
			}
			return nil
		},
		// The default would log the requests of the killed process.
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}
