package gateway

import (
	"crypto/rand"
	"hash/crc32"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/upstream"
)

// The headers of requests and responses.
const (
	headerContext   = "X-Fastpaca-Context"
	headerWindow    = "X-Fastpaca-Window"
	headerDraft     = "X-Fastpaca-Draft"
	headerTruncated = "X-Fastpaca-Truncated"
	// headerRetries counts the earlier attempts of the official SDKs, which send no
	// Idempotency-Key.
	headerRetries = "X-Stainless-Retry-Count"
)

// request is a request for a model.
type request struct {
	*http.Request
	to       *upstream.Client
	body     []byte
	fields   jsonscan.Fields
	messages [][]byte // the elements of the field with the conversation
	context  string   // the id that the header names
}

// readRequest parses a request in one pass. list is the name of the field with the conversation.
func (g *gateway) readRequest(r *http.Request, list string) (req *request, err error) {
	req = &request{Request: r}
	if req.to, err = g.upstreamFor(r); err != nil {
		return nil, err
	}
	if req.body, err = feature.ReadBody(r.Body); err != nil {
		return nil, err
	}
	r.Body = http.NoBody // a stream must not hold the request for minutes
	start := jsonscan.SkipSpace(req.body, 0)
	if start == len(req.body) || req.body[start] != '{' {
		return nil, feature.Reject(http.StatusBadRequest, "invalid_json", "the body must be a JSON object")
	}
	m := jsonscan.Object(req.body, start)
	for m.Next() {
		name := string(jsonscan.Text(nil, m.Key()))
		if name == list {
			req.messages = nil
		}
		if name == list && m.Kind() == '[' {
			all := m.Array()
			for all.Next() {
				req.messages = append(req.messages, all.Value())
			}
			m.LeaveArray(&all)
		}
		req.fields = append(req.fields, jsonscan.Field{name, m.Value()})
	}
	if end, err := m.End(); err != nil || jsonscan.SkipSpace(req.body, end) < len(req.body) {
		_, _, err = jsonscan.Document(req.body)
		return nil, feature.Reject(http.StatusBadRequest, "invalid_json", "the body is not valid JSON: "+err.Error())
	}
	if values := r.Header[headerContext]; len(values) > 1 || len(values) == 1 && values[0] == "" {
		return nil, badRequest("the header " + headerContext + " must name one context; leave it out for a call without memory")
	}
	req.context = r.Header.Get(headerContext)
	return req, nil
}

// forget drops the references to the body.
func (r *request) forget() { r.body, r.fields, r.messages = nil, nil, nil }

// checkMessages returns an error unless the conversation is an array of objects.
func (r *request) checkMessages(list string) error {
	for i, m := range r.messages {
		if m[0] != '{' {
			return badRequest(`field "` + list + `[` + strconv.Itoa(i) + `]" must be an object`)
		}
	}
	if value := r.fields.Get(list); value == nil || value[0] != '[' {
		return badRequest(`field "` + list + `" must be an array`)
	}
	return nil
}

// countInstructions returns the number of system messages that begin a list.
func countInstructions(messages [][]byte) (n int) {
	for ; n < len(messages); n++ {
		m := jsonscan.ParseFields(messages[n])
		// The item "additional_tools" has such a role too.
		if role := m.Text("role"); role != "system" && role != "developer" || m.Get("content") == nil {
			break
		}
	}
	return n
}

// key returns the key of the turn's lock, draft and write.
func (r *request) key() (string, error) {
	key := r.Header.Get("Idempotency-Key")
	for _, c := range []byte(key) {
		if c < ' ' || c > '~' || len(key) > 255 {
			return "", badRequest("the header Idempotency-Key must be 1 to 255 characters of ASCII")
		}
	}
	if key == "" {
		key = "turn-" + rand.Text()
	}
	return key, nil
}

// window returns the request for the leader, without its messages. format is the protocol's, and
// overhead names the fields that the model reads beside the messages.
func (r *request) window(format string, overhead ...string) (w turns.Request, err error) {
	attempts, _ := strconv.Atoi(r.Header.Get(headerRetries))
	w = turns.Request{
		Format: format, Cache: true, Retry: attempts > 0,
		Digest: uint64(len(r.body))<<32 | uint64(crc32.ChecksumIEEE(r.body)),
	}
	for _, name := range overhead {
		w.Overhead = append(w.Overhead, r.fields.Get(name)...)
	}
	options, err := url.ParseQuery(r.Header.Get(headerWindow))
	valid := err == nil
	for name, values := range options {
		switch value := values[0]; {
		case name == "budget_tokens":
			w.Budget, err = strconv.ParseUint(value, 10, 53)
			valid = valid && err == nil && w.Budget > 0
		case name == "format" && (value == format || value == strictChat && format == "openai"):
			w.Format = value
		case name == "cache" && (value == "true" || value == "false"):
			w.Cache = value == "true"
		case name == "thinking" && value == "keep":
			w.KeepThinking = true
		default:
			valid = false
		}
	}
	if !valid {
		return w, badRequest("the header " + headerWindow + " accepts budget_tokens=N, cache=false, thinking=keep and, " +
			"for Chat Completions, format=openai-strict; join them with &")
	}
	return w, nil
}
