package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// seen is a request as a mock got it.
type seen struct{ method, path, query, key, body string }

// answer is how a mock answers: by a handler, for odd answers.
type answer = http.HandlerFunc

func says(status int, body string, header ...string) answer {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i := 0; i < len(header); i += 2 {
			w.Header().Set(header[i], header[i+1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// cuts sends a part of an answer and cuts the connection. An empty part is no answer at all.
func cuts(part string) answer {
	return func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := w.(http.Hijacker).Hijack()
		if err == nil {
			_, _ = io.WriteString(conn, part)
			_ = conn.Close()
		}
	}
}

// hangs sends a part of an answer, and then nothing until the client is gone.
func hangs(part string) answer {
	return func(w http.ResponseWriter, r *http.Request) {
		if part != "" {
			_, _ = io.WriteString(w, part)
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}
}

// events answers a stream with lines, and then cuts it.
func events(lines string) answer {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, lines)
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
}

// mock gives the answers one after the other. The last one stays.
func mock(t *testing.T, answers ...answer) (*Client, *[]seen) {
	var requests []seen
	turn := make(chan struct{}, 1)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		turn <- struct{}{}
		next := answers[min(len(requests), len(answers)-1)]
		requests = append(requests, seen{r.Method, r.URL.EscapedPath(), r.URL.RawQuery, r.Header.Get("Idempotency-Key"), string(body)})
		<-turn
		next(w, r)
	}))
	s.Config.ErrorLog = nil
	s.Start()
	t.Cleanup(s.Close)
	return &Client{Addr: s.URL + "/v1/"}, &requests
}

const appended = `{"seq":1,"version":1,"token_estimate":1}`

// TestOddAnswers: whatever is between the client and the store, the write succeeds once it can, and
// each attempt is the same request.
func TestOddAnswers(t *testing.T) {
	unavailable := `{"error":"unavailable","message":"no leader"}`
	for name, first := range map[string][]answer{
		"proxy without a store":  {says(502, "<html><h1>Bad Gateway"), says(504, "")},
		"no leader":              {says(503, unavailable)},
		"too many requests":      {says(429, `{"error":"rate_limited","message":"slower"}`), says(408, "")},
		"no answer":              {cuts("")},
		"cut head":               {cuts("HTTP/1.1 201 Crea")},
		"cut body":               {cuts("HTTP/1.1 201 Created\r\nContent-Length: 40\r\n\r\n{\"seq\":1"), cuts("HTTP/1.1 503 No\r\nContent-Length: 40\r\n\r\n{\"e")},
		"cut chunk":              {cuts("HTTP/1.1 201 Created\r\nTransfer-Encoding: chunked\r\n\r\n5\r\n{\"se")},
		"Retry-After is no time": {says(503, unavailable, "Retry-After", "Wed, 21 Oct 2015 07:28:00 GMT")},
	} {
		t.Run(name, func(t *testing.T) {
			c, requests := mock(t, append(first, says(201, appended))...)
			written, err := c.Conversation("a/b ü").Append(t.Context(), Text("user", "<&>"), nil)
			require.NoError(t, err)
			require.EqualValues(t, 1, written.Seq)
			want := (*requests)[0]
			require.Equal(t, seen{"POST", "/v1/contexts/a%2Fb%20%C3%BC/messages", "", want.key, `{"message":{"role":"user","content":"<&>"}}`}, want)
			require.GreaterOrEqual(t, len(want.key), 20)
			require.Equal(t, slices.Repeat([]seen{want}, len(first)+1), *requests)
		})
	}
}

// TestRefusals: what another attempt cannot mend is returned at once, in words.
func TestRefusals(t *testing.T) {
	for text, a := range map[string]answer{
		`fastpaca: invalid_json: add a brace`:                         says(400, `{"error":"invalid_json","message":"add a brace"}`),
		`fastpaca: no key`:                                            says(401, `{"error":{"message":"no key","type":"x","param":null,"code":"c"}}`),
		` returned 403 Forbidden: "<html>no"`:                         says(403, "<html>no"),
		` returned 500 Internal Server Error: ""`:                     says(500, ""),
		`unexpected response to GET /v1/contexts/a: "<html>Welcome!"`: says(200, "<html>Welcome!"),
		`unexpected response to GET /v1/contexts/a: ""`:               says(200, ""),
	} {
		c, requests := mock(t, a)
		_, err := c.Conversation("a").Info(t.Context())
		require.ErrorContains(t, err, text)
		require.Len(t, *requests, 1)
	}
	c, _ := mock(t, says(503, `{"status":"starting","reason":"raft_sync"}`))
	c.NoRetry = true
	require.EqualError(t, c.Ready(t.Context()), "fastpaca: starting: raft_sync")
	require.ErrorContains(t, c.Do(t.Context(), Request{Path: "v1/contexts"}, nil), "does not begin with /")
	_, err := c.Conversation("a").Append(t.Context(), User("x"), &WriteOptions{Key: "a\nb"})
	require.EqualError(t, err, "fastpaca: the header Idempotency-Key has a line break or another control character; leave it out")
	c = &Client{Addr: c.Addr, Key: "secret\nkey"}
	require.ErrorContains(t, c.Ready(t.Context()), "the header Authorization has a line break")
	c, _ = mock(t, func(w http.ResponseWriter, r *http.Request) {
		require.Equal(t, "Bearer from-a-file", r.Header.Get("Authorization"))
	})
	c.Key = "from-a-file\r\n"
	require.NoError(t, c.Ready(t.Context()))
	_, err = (&Client{Addr: "http://user:secret@localhost"}).Conversation("a").Info(t.Context())
	require.ErrorContains(t, err, "set Key")
	require.NotContains(t, err.Error(), "secret")
	for _, addr := range []string{"ftp://x", "http://", ",", "http://a b", "http://a?x=1", "htp:/localhost:4000", "http:/a"} {
		_, err := (&Client{Addr: addr}).Conversation("a").Info(t.Context())
		require.ErrorContains(t, err, "http://localhost:4000")
	}
}

func TestParseAddr(t *testing.T) {
	for addr, want := range map[string][]string{
		"localhost:4000":                     {"http://localhost:4000"},
		"http://a/v1, https://b:1/store/v1/": {"http://a", "https://b:1/store"},
		"http://a/,":                         {"http://a"},
	} {
		nodes, err := parseAddr(addr)
		require.NoError(t, err)
		require.Equal(t, want, nodes)
	}
}

// TestNextNode: a node that is gone costs no pause if there is another.
func TestNextNode(t *testing.T) {
	there, requests := mock(t, says(201, appended))
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, gone.Close())
	c := &Client{Addr: gone.Addr().String() + "," + there.Addr}
	for range 3 {
		_, err = c.Conversation("a").Append(t.Context(), User("x"), nil)
		require.NoError(t, err)
	}
	require.Len(t, *requests, 3)
	require.EqualValues(t, 1, c.node.Load(), "it stays with the node that answers")
}

// TestSilentNode: a node that takes requests and says nothing does not use up the time of a call,
// but a long request may take its time.
func TestSilentNode(t *testing.T) {
	silent, _ := mock(t, hangs(""))
	there, _ := mock(t, says(201, appended))
	c := &Client{Addr: silent.Addr + strings.Repeat(","+there.Addr, 9)}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second) // a tenth for the first
	defer cancel()
	_, err := c.Conversation("a").Append(ctx, User("x"), nil)
	require.NoError(t, err)

	ctx, s := watchSilence(t.Context(), time.Hour)
	trace := httptrace.ContextClientTrace(ctx)
	trace.GotConn(httptrace.GotConnInfo{})
	require.False(t, s.timer.Stop(), "the request may take its time")
	trace.WroteRequest(httptrace.WroteRequestInfo{})
	require.True(t, s.timer.Stop())
	s.broken()
	trace.WroteRequest(httptrace.WroteRequestInfo{})
	require.False(t, s.timer.Stop(), "the answer may come before the end of the request")
	s.end()
	ctx, s = watchSilence(t.Context(), time.Nanosecond)
	<-ctx.Done()
	require.ErrorIs(t, context.Cause(ctx), errSilent)
	s.end()
}

// TestTimeouts: each call ends in time, says what went wrong, and can be told apart.
func TestTimeouts(t *testing.T) {
	// The pause leaves no time for a second attempt, which the deadline could cut before its answer.
	refused := says(503, `{"error":"unavailable","message":"no leader"}`, "Retry-After", "1")
	for text, a := range map[string]answer{
		"no response from http": hangs(""),
		"fastpaca: ":            hangs(`{"seq":`),
		"no leader":             refused,
		"Bad Gateway":           says(502, "", "Retry-After", "1"),
	} {
		c, _ := mock(t, a)
		c.Timeout = time.Second // the error can quote only an answer that has arrived
		_, err := c.Conversation("a").Append(t.Context(), User("x"), nil)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, text)
		c.Timeout = 50 * time.Millisecond
		for _, err := range c.Conversation("a").Events(t.Context(), &EventsOptions{After: new(int64)}) {
			require.ErrorIs(t, err, context.DeadlineExceeded)
		}
		// A deadline of the context's goes before Timeout, and a cancellation ends everything.
		ctx, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
		_, err = c.Conversation("a").Append(ctx, User("x"), nil)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		cancel()
		ctx, cancel = context.WithCancel(t.Context())
		c = &Client{Addr: c.Addr}
		time.AfterFunc(20*time.Millisecond, cancel)
		_, err = c.Conversation("a").Append(ctx, User("x"), nil)
		require.ErrorIs(t, err, context.Canceled)
	}
	// A pause that is longer than the call may take is not begun.
	c, requests := mock(t, says(429, `{"error":"rate_limited","message":"slower"}`, "Retry-After", "3600"))
	_, err := c.Conversation("a").Append(t.Context(), User("x"), nil)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	var limited *Error
	require.ErrorAs(t, err, &limited)
	require.Equal(t, time.Hour, limited.RetryAfter)
	require.Len(t, *requests, 1)
}

// TestRepeatedGuards: a creation or a guarded change whose answer got lost is no conflict with
// itself.
func TestRepeatedGuards(t *testing.T) {
	exists := says(412, `{"error":"context_exists","message":"there is one"}`)
	there := func(members string) answer { return says(200, `{"id":"a","version":0,"last_seq":0,`+members+`}`) }
	create := func(answers ...answer) error {
		c, _ := mock(t, answers...)
		_, err := c.Conversation("a").Create(t.Context(), &Settings{Metadata: map[string]string{"owner": "me"}})
		return err
	}
	require.NoError(t, create(cuts(""), exists, there(`"metadata":{"owner":"me"}`)))
	require.ErrorIs(t, create(cuts(""), exists, there(`"metadata":{"owner":"you"}`)), ErrExists)
	require.ErrorIs(t, create(cuts(""), exists, there(`"metadata":{"owner":"me"},"metadata_version":1`)), ErrExists)
	require.ErrorIs(t, create(exists), ErrExists)
	require.ErrorIs(t, create(says(503, `{"error":"unavailable","message":"nothing was written"}`), exists), ErrExists)

	conflict := says(409, `{"error":"conflict","message":"it is 4","metadata_version":4}`)
	patch := func(answers ...answer) error {
		c, _ := mock(t, answers...)
		_, err := c.Conversation("a").PatchMetadata(t.Context(), json.RawMessage(`{"n": 1.0, "gone":null}`), new(int64(3)))
		return err
	}
	require.NoError(t, patch(cuts(""), conflict, there(`"metadata":{"n":1.0,"x":2},"metadata_version":4`)))
	require.ErrorIs(t, patch(cuts(""), conflict, there(`"metadata":{"n":2,"x":2},"metadata_version":4`)), ErrConflict)
	require.ErrorIs(t, patch(cuts(""), conflict, there(`"metadata":{"n":1.0,"gone":0},"metadata_version":4`)), ErrConflict)
	require.ErrorIs(t, patch(conflict), ErrConflict)
}

// TestStreamOfMock: cuts anywhere, a gap, and answers that are no stream.
func TestStreamOfMock(t *testing.T) {
	message := func(version, seq int) string {
		return fmt.Sprintf("data: {\"type\":\"message\",\"version\":%d,\"seq\":%d,\"message\":{\"seq\":%d,\"role\":\"user\",\"content\":\"%d\"}}\nid: %d\n\n", version, seq, seq, seq, version)
	}
	end := func(version int) string {
		return fmt.Sprintf("data: {\"type\":\"context\",\"version\":%d}\nid: %d\n\n", version, version)
	}
	c, requests := mock(t,
		says(502, ""),
		events(message(4, 5)+message(4, 6)[:40]),
		events(": ping\n"),
		says(200, "<html>we are back soon"),
		events(message(4, 5)+message(4, 6)+end(4)+"data: {\"type\":\"gap\",\"expected\":3,\"actual\":9}\n\n"),
		says(503, ""), // to the history
		says(200, `{"messages":[{"seq":7,"content":"7"}],"next_seq":8}`),
		cuts(""),
		says(200, `{"messages":[{"seq":8,"content":"8"},{"seq":9,"content":"9"}],"next_seq":null}`),
		events(""),
		events("data: {\"type\":\"gap\",\"expected\":3,\"actual\":9}\n\n"+message(7, 9)+"data: {\"type\":\"tombstoned\",\"version\":7}\n\n"),
	)
	var got []string
	for e, err := range c.Conversation("a").Events(bounded(t), &EventsOptions{Cursor: "3.4.0", Drafts: true}) {
		require.NoError(t, err)
		text := ""
		if e.Message != nil {
			text = e.Message.Text()
		}
		got = append(got, fmt.Sprint(e.Type, text, " ", e.Cursor))
	}
	require.Equal(t, []string{"message5 3.5.0", "message6 3.6.0", "context 4.6.0", "message7 4.7.0", "message8 4.8.0", "message9 6.9.0", "tombstoned 6.9.0"}, got)
	var queries []string
	for _, r := range *requests {
		queries = append(queries, r.query)
	}
	const first, second = "cursor=3&drafts=true", "cursor=4&drafts=true"
	require.Equal(t, []string{first, first, first, first, first, "from_seq=7&limit=1000", "from_seq=7&limit=1000",
		"from_seq=8&limit=1000", "from_seq=8&limit=1000", second, second}, queries)

	c, _ = mock(t, events(message(1, 1)), says(404, `{"error":"context_not_found","message":"gone"}`))
	var last error
	for _, err := range c.Conversation("a").Events(t.Context(), &EventsOptions{After: new(int64)}) {
		last = err
	}
	require.ErrorIs(t, last, ErrNotFound)
	c, _ = mock(t, events("data: {\"type\n\n"))
	for _, err := range c.Conversation("a").Events(t.Context(), &EventsOptions{After: new(int64)}) {
		require.ErrorContains(t, err, "an event cannot be read")
	}
	c, requests = mock(t, says(204, ""))
	for range c.Conversation("a").Events(t.Context(), &EventsOptions{After: new(int64)}) {
		t.Error("a stream that is over has an event")
	}
	require.Len(t, *requests, 1)
}

// TestSilentStream: the client leaves a silent connection, and goes on at the same cursor. On a busy
// machine the short limit ends healthy connections too, so the number of requests is not fixed.
func TestSilentStream(t *testing.T) {
	const message = `data: {"type":"message","version":4,"seq":5,"message":{"seq":5,"content":"5"}}` + "\nid: 4\n\n"
	silent := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		hangs(": ping\n")(w, r)
	}
	resumed := func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "cursor=3&drafts=true", r.URL.RawQuery)
		events(message+"data: {\"type\":\"tombstoned\",\"version\":7}\n\n")(w, r)
	}
	c, _ := mock(t, silent, events(message), silent, resumed)
	c.silence = 20 * time.Millisecond
	var got []string
	for e, err := range c.Conversation("a").Events(bounded(t), &EventsOptions{Cursor: "3.4.0", Drafts: true}) {
		require.NoError(t, err)
		got = append(got, fmt.Sprint(e.Type))
	}
	require.Equal(t, []string{"message", "tombstoned"}, got)
}

// bounded returns a context for a stream, which would otherwise reconnect for ever if a test fails.
// It has no deadline, since that would replace the client's Timeout.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	timer := time.AfterFunc(30*time.Second, cancel)
	t.Cleanup(func() { timer.Stop() })
	return ctx
}

// TestDraftsAfterCut: drafts begin anew on another connection, and one that does not come again has
// ended.
func TestDraftsAfterCut(t *testing.T) {
	piece := func(key, text string, offset int) string {
		return fmt.Sprintf("data: {\"type\":\"draft\",\"key\":%q,\"offset\":%d,\"text\":%q}\n\n", key, offset, text)
	}
	c, _ := mock(t, events(piece("a", "He", 0)+piece("b", "x", 0)+piece("a", "llo", 2)),
		events(piece("a", "Hello", 0)+"data: {\"type\":\"tombstoned\",\"version\":7}\n\n"))
	texts, ends := map[string]string{}, map[string]string{}
	for e, err := range c.Conversation("a").Events(t.Context(), &EventsOptions{After: new(int64), Drafts: true}) {
		require.NoError(t, err)
		if e.Type == EventDraft {
			texts[e.Key], ends[e.Key] = texts[e.Key][:e.Offset]+e.Text, e.Ended
		}
	}
	require.Equal(t, map[string]string{"a": "Hello", "b": "x"}, texts)
	require.Equal(t, map[string]string{"a": "", "b": "aborted"}, ends)
}

// TestEncode: messages of any kind become what was meant, and raw ones stay as they are.
func TestEncode(t *testing.T) {
	raw := "{ \"role\" : 1 }"
	for want, messages := range map[string]any{
		"[" + raw + "]":                       json.RawMessage(raw),
		"[" + raw + "," + raw + "]":           []any{json.RawMessage(raw), []byte(raw)},
		"[{ },{\"a\":1}]":                     json.RawMessage("\n[{ },{\"a\":1}]"),
		`[{"Role":"<"}]`:                      struct{ Role string }{"<"},
		`[{"Role":"a"},{"Role":"b"}]`:         []struct{ Role string }{{"a"}, {"b"}},
		`[{"role":"user","content":"\"é\n"}]`: User("\"é\n"),
		`[]`:                                  nil,
	} {
		all, err := list(messages)
		require.NoError(t, err)
		require.Equal(t, want, string(array(all)))
	}
	for _, wrong := range []any{Message{Role: "user"}, []Message{User("a"), {}}, make(chan int), []any{nil}} {
		_, err := list(wrong)
		require.ErrorContains(t, err, "fastpaca: ")
	}
}

func TestMessageText(t *testing.T) {
	for raw, want := range map[string]string{
		`{"content":"a"}`:                  "a",
		`{"content":null,"tool_calls":[]}`: "",
		`{"parts":[{"type":"text","text":"a"},{"type":"reasoning","text":"x"},{"type":"text","text":"b"}]}`: "ab",
		`{"parts":[{"text":"a"},{"functionCall":{}}]}`:                                                      "a",
		`{"content":[{"type":"output_text","text":"a"},{"type":"tool_use"}]}`:                               "a",
		`{"Content":"x","id":17,"role":["odd"]}`:                                                            "",
	} {
		var m Message
		require.NoError(t, m.UnmarshalJSON([]byte(raw)))
		require.Equal(t, want, m.Text(), raw)
	}
	require.Error(t, new(Message).UnmarshalJSON([]byte(`[]`)))
	require.Empty(t, Message{}.Text())
}
