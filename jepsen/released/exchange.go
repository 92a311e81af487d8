// Package released holds the files and answers of released versions: data directories, exports, and
// recorded conversations of HTTP clients. Its tests give all of it to the server of today.
// README.md beside it says which versions these are, and how to add one.
package released

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

// Exchange is a request and its answer.
type Exchange struct {
	Name   string `json:"name"` // unique within a recording
	Method string `json:"method"`
	// Path includes the query. {purge} stands for the id of the last purge by filter, and
	// {window} for the last window_id.
	Path    string            `json:"path"`
	Headers map[string]string `json:"headers,omitempty"` // of the request
	// Body is that of the request, which need not be JSON. {claim} stands for the id of the claim
	// that the server gave last.
	Body string `json:"body,omitempty"`
	// Events is how many events of a stream are read before the client closes it. The answer is a
	// list of them.
	Events int `json:"events,omitempty"`
	// Held keeps the stream open until the end of the session, unread. Only status and headers are
	// recorded.
	Held bool `json:"held,omitempty"`
	// Await repeats the request until it is answered with this status. 0: it is sent once.
	Await int `json:"await,omitempty"`

	Status  int               `json:"status,omitempty"`
	Answers map[string]string `json:"answer_headers,omitempty"`
	// Answer is the body, byte for byte; absent if the server sent none. Other text than JSON
	// stands as a string.
	Answer json.RawMessage `json:"answer,omitempty"`
	// Reason says why the answer is no longer the one of the released version.
	Reason string `json:"reason,omitempty"`
}

// kept are the headers of answers that clients rely on.
var kept = []string{
	"Content-Type", "Retry-After", "Allow", "Location", "Cache-Control",
	"X-Accel-Buffering", "Www-Authenticate",
}

// answerTimeout bounds each request, a stream with its events included.
const answerTimeout = 20 * time.Second

// retryPause lies between the requests of an exchange with Await.
const retryPause = 20 * time.Millisecond

// Client sends recorded requests to one server. Close ends the streams that it holds.
type Client struct {
	base   string
	http   *http.Client
	held   []io.Closer
	claim  string // id of the newest claim of a summary
	purge  string // id of the newest purge by filter
	window string // the newest window_id
}

// NewClient returns a client of the server at addr (host:port).
func NewClient(addr string) *Client {
	transport := &http.Transport{DisableCompression: true}
	return &Client{base: addr, http: &http.Client{Timeout: answerTimeout, Transport: transport}}
}

// Close ends all connections.
func (c *Client) Close() {
	for _, h := range c.held {
		_ = h.Close()
	}
	c.http.CloseIdleConnections()
}

// Do sends the request of e and returns a copy of e with the server's answer in place of the
// recorded one.
func (c *Client) Do(e Exchange) (Exchange, error) {
	e.Status, e.Answers, e.Answer = 0, nil, nil
	var err error
	if strings.HasSuffix(path(e.Path), "/stream") && e.Events > 0 {
		err = c.webSocket(&e)
	} else {
		err = c.request(&e)
		end := time.Now().Add(answerTimeout)
		for err == nil && e.Await > 0 && e.Status != e.Await && time.Now().Before(end) {
			time.Sleep(retryPause)
			err = c.request(&e)
		}
	}
	if err != nil {
		return e, fmt.Errorf("%s: %s %s: %w", e.Name, e.Method, e.Path, err)
	}
	return e, nil
}

func path(target string) string { p, _, _ := strings.Cut(target, "?"); return p }

func (c *Client) request(e *Exchange) error {
	text := strings.ReplaceAll(e.Body, "{claim}", c.claim)
	target := strings.ReplaceAll(e.Path, "{purge}", c.purge)
	target = strings.ReplaceAll(target, "{window}", c.window)
	req, err := http.NewRequest(e.Method, "http://"+c.base+target, strings.NewReader(text))
	if err != nil {
		return err
	}
	for name, value := range e.Headers {
		req.Header.Set(name, value)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	e.take(resp)
	if e.Held {
		c.held = append(c.held, resp.Body)
		return nil
	}
	defer resp.Body.Close()
	if e.Events > 0 && resp.StatusCode == http.StatusOK {
		e.Answer, err = readEvents(resp.Body, e.Events)
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	switch {
	case len(body) == 0:
	case json.Valid(body):
		e.Answer = body
		c.noteClaim(body)
		c.notePurge(body)
		c.noteWindow(body)
	default:
		e.Answer, err = json.Marshal(string(body))
	}
	return err
}

// noteClaim remembers the claim of an answer, if it has one.
func (c *Client) noteClaim(answer []byte) {
	var claim struct {
		ID string `json:"claim_id"`
	}
	if json.Unmarshal(answer, &claim) == nil && claim.ID != "" {
		c.claim = claim.ID
	}
}

// notePurge remembers the id of an answer that is the receipt of a purge by filter.
func (c *Client) notePurge(answer []byte) {
	var receipt members
	if json.Unmarshal(answer, &receipt) == nil && receipt.isPurgeReceipt() {
		c.purge = strings.Trim(string(receipt["id"]), `"`)
	}
}

// noteWindow remembers the id of the window that a write has returned.
func (c *Client) noteWindow(answer []byte) {
	var write struct {
		Window struct {
			ID string `json:"window_id"`
		}
	}
	if json.Unmarshal(answer, &write) == nil && write.Window.ID != "" {
		c.window = write.Window.ID
	}
}

// take notes status and headers.
func (e *Exchange) take(resp *http.Response) {
	e.Status, e.Answers = resp.StatusCode, map[string]string{}
	for _, name := range kept {
		if v := resp.Header.Get(name); v != "" {
			e.Answers[name] = v
		}
	}
}

// Session is a server with settings of its own, and what a client said to it, in this order.
type Session struct {
	Name string `json:"name"`
	// Settings are environment variables. {addr} stands for the server's own address, and
	// {provider} for the base URL of a mock of OpenAI.
	Settings []string `json:"settings,omitempty"`
	// Second are the settings of a node that joins the first one, whose address is {first}. Empty:
	// there is none.
	Second    []string   `json:"second,omitempty"`
	Exchanges []Exchange `json:"exchanges"`
}

// Save writes JSON with one exchange on each line. Answers keep their bytes, which json.Marshal
// would change.
func Save(file string, sessions []Session) error {
	var out bytes.Buffer
	out.WriteString("[\n")
	for i, s := range sessions {
		if i > 0 {
			out.WriteString(",\n")
		}
		exchanges := s.Exchanges
		s.Exchanges = []Exchange{}
		out.WriteString(strings.TrimSuffix(quote(s), "]}"))
		for k, e := range exchanges {
			if k > 0 {
				out.WriteByte(',')
			}
			out.WriteByte('\n')
			answer := e.Answer
			if answer != nil {
				e.Answer = json.RawMessage(`"@answer@"`)
			}
			before, after, _ := strings.Cut(quote(e), `"@answer@"`)
			out.WriteString(before)
			out.Write(answer)
			out.WriteString(after)
		}
		out.WriteString("\n]}")
	}
	out.WriteString("\n]\n")
	if !json.Valid(out.Bytes()) {
		return fmt.Errorf("%s: the recording is not JSON", file)
	}
	return os.WriteFile(file, out.Bytes(), 0o644)
}

// quote returns v as JSON on one line, with <, > and & as they are.
func quote(v any) string {
	var out strings.Builder
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		panic(err) // only types of this package come here
	}
	return strings.TrimSuffix(out.String(), "\n")
}

// Load reads what Save wrote.
func Load(file string) ([]Session, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var sessions []Session
	if err := json.Unmarshal(text, &sessions); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return sessions, nil
}
