package peers

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
)

// Session is one connection of an application that keeps conversations in a store. To cost the same
// for all stores, it discards the messages that it reads without parsing them.
type Session interface {
	// Append stores messages, and returns when they are durable.
	Append(id string, messages [][]byte) error
	// Read fetches what the model gets of a conversation, and returns its size in bytes.
	Read(id string) (size int, err error)
	// Turn is Append and then Read, in one round trip where the session can do that.
	Turn(id string, messages [][]byte) (size int, err error)
	Close() error
}

// sessionTimeout bounds each request of a Session.
const sessionTimeout = time.Minute

// wire is a connection with its buffers.
type wire struct {
	net.Conn
	in  *bufio.Reader
	out []byte
}

func dial(addr netip.AddrPort) (wire, error) {
	c, err := net.DialTimeout("tcp4", addr.String(), controlTimeout)
	return wire{Conn: c, in: bufio.NewReaderSize(c, 256<<10)}, err
}

// send writes w.out.
func (w *wire) send() error {
	_ = w.SetDeadline(time.Now().Add(sessionTimeout)) // a closed connection fails in Write too
	_, err := w.Write(w.out)
	return err
}

// appendThenRead is a Turn of two round trips.
func appendThenRead(s Session, id string, messages [][]byte) (int, error) {
	if err := s.Append(id, messages); err != nil {
		return 0, err
	}
	return s.Read(id)
}

// WindowIDs are the ids of the windows that an application holds, by conversation. Sessions may
// share them.
type WindowIDs struct{ byConversation sync.Map }

type httpSession struct {
	wire
	format string
	held   *WindowIDs // nil: windows are read in full
	end    []byte     // the last bytes of the newest response
}

// DialFastpaca returns a session that reads windows in a format. With held, it requests only what
// has changed, and a turn is one request.
func DialFastpaca(addr netip.AddrPort, format string, held *WindowIDs) (Session, error) {
	w, err := dial(addr)
	return &httpSession{wire: w, format: format, held: held}, err
}

func (s *httpSession) Append(id string, messages [][]byte) error {
	_, err := s.post(id, "", messages)
	return err
}

func (s *httpSession) post(id, query string, messages [][]byte) (int, error) {
	body := bytes.Join(messages, []byte(","))
	s.out = fmt.Appendf(s.out[:0], "POST /v1/contexts/%s/messages%s HTTP/1.1\r\nHost: bench\r\nContent-Type: application/json\r\n"+
		"Content-Length: %d\r\n\r\n{\"messages\":[%s]}", id, query, len(body)+len(`{"messages":[]}`), body)
	return s.exchange()
}

func (s *httpSession) Read(id string) (int, error) {
	s.out = fmt.Appendf(s.out[:0], "GET /v1/contexts/%s/context?%s HTTP/1.1\r\nHost: bench\r\n\r\n", id, s.windowQuery(id))
	size, err := s.exchange()
	if err != nil || s.held == nil {
		return size, err
	}
	return size, s.holdWindow(id)
}

func (s *httpSession) Turn(id string, messages [][]byte) (int, error) {
	if s.held == nil {
		return appendThenRead(s, id, messages)
	}
	size, err := s.post(id, "?window=true&"+s.windowQuery(id), messages)
	if err != nil {
		return 0, err
	}
	return size, s.holdWindow(id)
}

func (s *httpSession) windowQuery(id string) string {
	if s.held == nil {
		return "format=" + s.format
	}
	value, _ := s.held.byConversation.Load(id)
	since, _ := value.(string)
	return "format=" + s.format + "&since=" + since
}

// holdWindow notes the window id that the newest response ends with.
func (s *httpSession) holdWindow(id string) error {
	_, rest, found := bytes.Cut(s.end, []byte(`"window_id":"`))
	if !found {
		return fmt.Errorf("%.60q returned no window: %s", s.out, s.end)
	}
	since, _, _ := bytes.Cut(rest, []byte(`"`))
	s.held.byConversation.Store(id, string(since))
	return nil
}

// endBytes is enough of a response for its window id.
const endBytes = 160

// exchange sends the request and returns the size of a successful response's body.
func (s *httpSession) exchange() (size int, err error) {
	if err := s.send(); err != nil {
		return 0, err
	}
	success := false
	for line := []byte(nil); len(line) != len("\r\n"); {
		if line, err = s.in.ReadSlice('\n'); err != nil {
			return 0, err
		}
		success = success || bytes.HasPrefix(line, []byte("HTTP/1.1 2"))
		if value, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			if size, err = strconv.Atoi(string(bytes.TrimSpace(value))); err != nil {
				return 0, err
			}
		}
	}
	if !success || size == 0 {
		body, _ := s.in.Peek(min(size, 400))
		err = fmt.Errorf("%.60q failed: %s", s.out, body)
		_, _ = s.in.Discard(size) // for the next request, which also finds a broken connection
		return 0, err
	}
	last := min(size, endBytes)
	if _, err := s.in.Discard(size - last); err != nil {
		return 0, err
	}
	s.end = slices.Grow(s.end[:0], last)[:last]
	_, err = io.ReadFull(s.in, s.end)
	return size, err
}

type redisSession struct {
	wire
	last int
}

// DialRedis returns a session that keeps a list for each conversation and reads its last messages.
// The two commands of a turn are pipelined.
func DialRedis(addr netip.AddrPort, last int) (Session, error) {
	w, err := dial(addr)
	return &redisSession{w, last}, err
}

func (s *redisSession) Append(id string, messages [][]byte) error {
	s.out = redisPush(s.out[:0], id, messages)
	_, err := s.exchange(1)
	return err
}

func (s *redisSession) Read(id string) (int, error) {
	s.out = redisRange(s.out[:0], id, s.last)
	return s.exchange(1)
}

func (s *redisSession) Turn(id string, messages [][]byte) (int, error) {
	s.out = redisPush(s.out[:0], id, messages)
	s.out = redisRange(s.out, id, s.last)
	return s.exchange(2)
}

func redisPush(dst []byte, id string, messages [][]byte) []byte {
	words := []string{"RPUSH", id}
	for _, m := range messages {
		words = append(words, string(m))
	}
	return redisCommand(dst, words...)
}

func redisRange(dst []byte, id string, last int) []byte {
	return redisCommand(dst, "LRANGE", id, strconv.Itoa(-last), "-1")
}

// exchange sends so many commands from s.out, and returns the size of the strings in the responses.
func (s *redisSession) exchange(commands int) (size int, err error) {
	if err := s.send(); err != nil {
		return 0, err
	}
	for left := commands; left > 0; left-- {
		line, err := s.in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		n, err := strconv.Atoi(string(bytes.TrimSpace(line[1:])))
		switch {
		case err != nil || line[0] == '-':
			return 0, fmt.Errorf("redis: %.200q", line)
		case line[0] == '*':
			left += n
		case line[0] == '$':
			if _, err := s.in.Discard(n + len("\r\n")); err != nil {
				return 0, err
			}
			size += n
		}
	}
	return size, nil
}

type postgresSession struct {
	conn *pgx.Conn
	last int
}

// PostgresTable is the table that DialPostgres expects.
const PostgresTable = `CREATE TABLE messages (id text, seq bigserial, message jsonb, PRIMARY KEY (id, seq))`

// DialPostgres returns a session that keeps a row for each message and reads the last ones of a
// conversation. It first runs the statements.
func DialPostgres(url string, last int, statements ...string) (Session, error) {
	ctx, cancel := context.WithTimeout(context.Background(), sessionTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	for _, sql := range statements {
		if err == nil {
			_, err = conn.Exec(ctx, sql)
		}
	}
	return &postgresSession{conn, last}, err
}

func (s *postgresSession) Append(id string, messages [][]byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), sessionTimeout)
	defer cancel()
	texts := make([]string, len(messages))
	for i, m := range messages {
		texts[i] = string(m)
	}
	_, err := s.conn.Exec(ctx, `INSERT INTO messages (id, message) SELECT $1, unnest($2::text[])::jsonb`, id, texts)
	return err
}

func (s *postgresSession) Read(id string) (size int, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), sessionTimeout)
	defer cancel()
	rows, err := s.conn.Query(ctx, `SELECT message FROM messages WHERE id = $1 ORDER BY seq DESC LIMIT $2`, id, s.last)
	if err != nil {
		return 0, err
	}
	for rows.Next() {
		size += len(rows.RawValues()[0])
	}
	return size, rows.Err()
}

func (s *postgresSession) Turn(id string, messages [][]byte) (int, error) {
	return appendThenRead(s, id, messages)
}

func (s *postgresSession) Close() error { return s.conn.Close(context.Background()) }
