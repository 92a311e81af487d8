//go:build linux

package httpd

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// countsOf is what the metrics say about requests, but for their times.
func countsOf(s *Server) string {
	var all bytes.Buffer
	s.metrics.write(&all, true)
	var out strings.Builder
	for line := range strings.Lines(all.String()) {
		for _, name := range []string{
			"fastpaca_http_requests", "fastpaca_http_received", "fastpaca_http_sent", "fastpaca_messages",
			"fastpaca_http_request_duration_seconds_count",
		} {
			if strings.HasPrefix(line, name) {
				out.WriteString(line)
			}
		}
	}
	return out.String()
}

// TestPolledRequestsCount as they do without a poller.
func TestPolledRequestsCount(t *testing.T) {
	plain, g := newRig(t), newPolledRig(t)
	for _, r := range []*rig{plain, g.rig} {
		c := &polledClient{Conn: r.dial(), g: r}
		c.r = bufio.NewReader(c.Conn)
		c.send(r.request("PUT", "/v1/contexts/c", ""))
		c.expect(201)
		for range 3 {
			for i, body := range appendBodies {
				c.send(r.request("POST", "/v1/contexts/c/messages", body))
				_ = c.raw()
				c.served = servedConn(r.s, c.Conn)
				// A connection passes through quickWaiting before it parks, and would then
				// read the next request itself.
				if r == g.rig && i+1 >= pollAfter {
					c.isParked()
				}
			}
			c.send(longRequest(r, 20_000))
			c.expect(201)
			c.send(r.request("GET", "/v1/contexts/c", ""))
			c.expect(200)
		}
	}
	require.EqualValues(t, 3*(len(appendBodies)-pollAfter), g.loop.taken.Load())
	var want, got string
	eventually(t, func() bool { // bytes count when they have been sent
		want, got = countsOf(plain.s), countsOf(g.s)
		return want == got
	})
	require.Contains(t, got, "fastpaca_http_requests_in_flight 0\n")
	require.Contains(t, got, `fastpaca_http_requests_total{route="/v1/contexts/{id}/messages",code="409"} 8`)
}

// randomClient sends whatever comes to its mind to a context of its own, and knows the answers.
type randomClient struct {
	g    *polledRig
	rng  *rand.Rand
	name string

	conn  net.Conn
	r     *bufio.Reader
	id    string
	ids   int // contexts so far
	seq   int // the newest message
	key   int // the newest Idempotency-Key
	keyed int // the seq of the message that came with it
}

// begin opens a connection, and creates a context.
func (c *randomClient) begin() (err error) {
	if c.conn, err = net.Dial("tcp", c.g.addr); err != nil {
		return err
	}
	c.r = bufio.NewReader(c.conn)
	c.ids++
	c.id, c.seq, c.key = fmt.Sprintf("%s-%d", c.name, c.ids), 0, 0
	return c.exchange(c.g.request("PUT", "/v1/contexts/"+c.id, ""), []string{`201 {"id":"` + c.id})
}

// next is a request, and how its answer begins.
func (c *randomClient) next() (request, answer string) {
	post := func(body string, headers ...string) string {
		return c.g.request("POST", "/v1/contexts/"+c.id+"/messages", body, headers...)
	}
	switch c.rng.IntN(40) {
	case 0:
		return c.g.request("GET", "/v1/contexts/"+c.id+"/tail?limit=1", ""), `200 {`
	case 1:
		return post(`{"message":`), `400 {"error":"invalid_json"`
	case 2:
		return post(`{"message":` + textMessage("late") + `,"if_version":1000000}`), `409 {"error":"conflict"`
	case 3:
		c.seq++
		text := strings.Repeat("long ", 1+c.rng.IntN(6000))
		return post(`{"message":` + textMessage(text) + `}`), fmt.Sprintf(`201 {"seq":%d,`, c.seq)
	case 4, 5:
		c.seq += 2
		return post(`{"messages":[` + textMessage("a") + `,` + textMessage("b") + `]}`),
			fmt.Sprintf(`201 {"results":[{"seq":%d,`, c.seq-1)
	case 6, 7:
		if c.key == 0 || c.rng.IntN(2) == 0 {
			c.seq++
			c.key++
			c.keyed = c.seq
		}
		return post(oneMessage, "Idempotency-Key: "+itoa(c.key)), fmt.Sprintf(`201 {"seq":%d,`, c.keyed)
	}
	c.seq++
	return post(oneMessage), fmt.Sprintf(`201 {"seq":%d,`, c.seq)
}

// exchange sends requests in one piece or a few, and checks their answers.
func (c *randomClient) exchange(requests string, answers []string) error {
	if err := c.conn.SetDeadline(time.Now().Add(testWait)); err != nil {
		return err
	}
	sent := make(chan error, 1)
	pieces := 1
	if c.rng.IntN(10) == 0 {
		pieces += c.rng.IntN(4)
	}
	var cuts []string
	for ; pieces > 1; pieces-- {
		n := c.rng.IntN(len(requests))
		cuts, requests = append(cuts, requests[:n]), requests[n:]
	}
	go func() { // answers may have to be read before all is sent
		for _, piece := range cuts {
			_, _ = io.WriteString(c.conn, piece) // an error shows with the last one, too
			time.Sleep(50 * time.Microsecond)
		}
		_, err := io.WriteString(c.conn, requests)
		sent <- err
	}()
	for i, want := range answers {
		a, err := readAnswer(c.r, "POST")
		if err != nil {
			return fmt.Errorf("answer %d of %d, which should be %q: %w", i+1, len(answers), want, err)
		}
		if got := fmt.Sprintf("%d %s", a.status, a.body); !strings.HasPrefix(got, want) {
			return fmt.Errorf("answer %d of %d is %.200q, and should be %q", i+1, len(answers), got, want)
		}
	}
	return <-sent
}

// run goes on as long as more says so, with another connection now and then.
func (c *randomClient) run(more func() bool) error {
	for more() {
		if err := c.begin(); err != nil {
			return err
		}
		for c.rng.IntN(200) > 0 && more() {
			n := 1
			if c.rng.IntN(15) == 0 {
				n += c.rng.IntN(20)
			}
			var requests strings.Builder
			var answers []string
			for range n {
				request, answer := c.next()
				requests.WriteString(request)
				answers = append(answers, answer)
			}
			if err := c.exchange(requests.String(), answers); err != nil {
				return fmt.Errorf("context %s: %w", c.id, err)
			}
		}
		if err := c.end(); err != nil {
			return fmt.Errorf("the end of context %s: %w", c.id, err)
		}
	}
	return nil
}

// end leaves the connection in one of the ways in which clients do.
func (c *randomClient) end() error {
	defer c.conn.Close()
	request, answer := c.next()
	tcp := c.conn.(*net.TCPConn)
	switch c.rng.IntN(4) {
	case 0:
		return nil
	case 1: // a reset
		if _, err := io.WriteString(tcp, request); err != nil {
			return err
		}
		return tcp.SetLinger(0)
	case 2:
		request = request[:c.rng.IntN(len(request))]
		_, err := io.WriteString(tcp, request)
		return err
	}
	if err := c.exchange(request, []string{answer}); err != nil {
		return err
	}
	if err := tcp.CloseWrite(); err != nil {
		return err
	}
	if b, err := c.r.ReadByte(); err != io.EOF {
		return fmt.Errorf("byte %q and error %v after the last answer", b, err)
	}
	return nil
}

// TestPolledConnectionsAtRandom: every answer is right, in order, and nothing hangs.
func TestPolledConnectionsAtRandom(t *testing.T) {
	g := newPolledRig(t)
	until, last := time.Now().Add(time.Second), time.Now().Add(testWait)
	more := func() bool { // a slow machine gets the time that it needs
		return time.Now().Before(until) || g.loop.taken.Load() < 200 && time.Now().Before(last)
	}
	var clients sync.WaitGroup
	errs := make([]error, 8)
	for i := range errs {
		c := &randomClient{g: g, rng: rand.New(rand.NewPCG(25, uint64(i))), name: "r" + itoa(i)}
		clients.Go(func() { errs[i] = c.run(more) })
	}
	clients.Wait()
	for _, err := range errs {
		require.NoError(t, err)
	}
	t.Logf("%d appends by way of the poller", g.loop.taken.Load())
	require.GreaterOrEqual(t, g.loop.taken.Load(), int64(200))
	eventually(t, func() bool { return g.s.taken.Load() == 0 && g.s.metrics.connections.Load() == 0 })
	eventually(t, func() bool { return strings.Contains(countsOf(g.s), "fastpaca_http_requests_in_flight 0\n") })
}
