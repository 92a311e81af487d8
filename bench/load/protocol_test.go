package load

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/testos"
	"github.com/stretchr/testify/require"
)

// lineProtocol is made for the tests: a line is an answer, "!" a word that nobody asked for, and
// "-" an error. The server is greeted with "hello i" and replies "ready".
func lineProtocol() *Protocol {
	return &Protocol{
		Own: true, Ready: []byte("ready\n"),
		Hello: func(i int) []byte { return fmt.Appendf(nil, "hello %d\n", i) },
		Next: func(b []byte) (int, bool, error) {
			n := bytes.IndexByte(b, '\n') + 1
			if n > 0 && b[0] == '-' {
				return n, false, errors.New(string(b[:n]))
			}
			return n, b[0] != '!', nil
		},
	}
}

// lineServer replies to greetings and gives each other line to answer.
func lineServer(t *testing.T, answer func(c net.Conn, greeting, line string)) netip.AddrPort {
	t.Helper()
	ln, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			wg.Go(func() {
				defer c.Close()
				greeting, buf := "", make([]byte, 1000)
				for {
					n, err := c.Read(buf) // one request at a time is under way, and it is short
					if err != nil {
						return
					}
					line := string(buf[:n])
					if greeting == "" {
						greeting = line
						_, _ = io.WriteString(c, "!welcome\nready\n")
						continue
					}
					answer(c, greeting, line)
				}
			})
		}
	})
	t.Cleanup(func() { _ = ln.Close(); wg.Wait() })
	return netip.MustParseAddrPort(ln.Addr().String())
}

func TestProtocol(t *testing.T) {
	testos.NeedLinux(t)
	var mu sync.Mutex
	seen := map[string]int{}
	addr := lineServer(t, func(c net.Conn, greeting, line string) {
		mu.Lock()
		seen[strings.TrimSpace(greeting)+" "+strings.TrimSpace(line)]++
		mu.Unlock()
		for _, piece := range []string{"!pi", "ng\no", "k\n!", "pong\n"} { // pong comes after it
			_, _ = io.WriteString(c, piece)
			time.Sleep(time.Millisecond)
		}
	})
	var requests [][]byte
	for i := range 5 {
		requests = append(requests, fmt.Appendf(nil, "%d\n", i))
	}
	var res Result
	p := &Plan{Addr: addr, Conns: 2, Requests: requests, Protocol: lineProtocol(), Count: 40}
	require.NoError(t, Run(p, &res))
	require.Equal(t, uint64(40), res.Total)
	require.Equal(t, uint64(40*len("ok\n")), res.BodyBytes)
	mu.Lock()
	defer mu.Unlock()
	total := 0
	for _, n := range seen {
		total += n
	}
	require.Equal(t, 40, total)
	require.Len(t, seen, 5, "each connection has requests of its own: %v", seen)
	for _, want := range []string{"hello 0 0", "hello 0 2", "hello 0 4", "hello 1 1", "hello 1 3"} {
		require.Positive(t, seen[want], want)
	}
}

func TestProtocolErrors(t *testing.T) {
	testos.NeedLinux(t)
	plan := func(answer string) *Plan {
		return &Plan{
			Addr:  lineServer(t, func(c net.Conn, _, _ string) { _, _ = io.WriteString(c, answer) }),
			Conns: 1, Requests: [][]byte{[]byte("x\n")}, Protocol: lineProtocol(), Duration: time.Second,
		}
	}
	var res Result
	require.ErrorContains(t, Run(plan("-disk full\n"), &res), "disk full")
	require.ErrorContains(t, Run(plan("ok\nok\n"), &res), "an answer without a request")
	require.ErrorContains(t, Run(plan(strings.Repeat("x", 2*answerBytes)), &res), "no end of an answer")

	p := plan("")
	p.Conns = 2
	require.ErrorContains(t, Run(p, &res), "1 requests for 2 connections")

	p = plan("ok\n")
	p.Protocol.Hello = func(int) []byte { return []byte("hello\n") }
	p.Protocol.Ready = []byte("other\n")
	p.Addr = rawServer(t, func(net.Conn) {}) // closes what is not HTTP
	require.ErrorContains(t, Run(p, &res), `got no "other\n"`)
}
