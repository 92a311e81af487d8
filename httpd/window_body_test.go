package httpd

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Windows share their buffers and join their writes. Pipelined responses of all sizes must still
// arrive whole and in order.
func TestPipelinedWindows(t *testing.T) {
	g := newRig(t, func(c *Config) { c.MaxBodyBytes = 1 << 20 })
	var requests strings.Builder
	var methods, want []string
	for i, size := range []int{300_000, 10, writeBufferSize - 200, writeBufferSize, 2*writeBufferSize - 250, 30_000, retainBody, 600_000, 30_000} {
		path := fmt.Sprint("/v1/contexts/c", i)
		g.ok(201, "PUT", path, "")
		g.ok(201, "POST", path+"/messages", `{"message":{"role":"user","token_count":1,"content":"`+strings.Repeat(fmt.Sprint(i), size)+`"}}`)
		body := g.ok(200, "GET", path+"/context?format=openai", "")
		require.Contains(t, body, strings.Repeat(fmt.Sprint(i), size))
		for _, method := range []string{"GET", "HEAD", "GET"} {
			fmt.Fprintf(&requests, "%s %s/context?format=openai HTTP/1.1\r\nHost: x\r\n\r\n", method, path)
			methods, want = append(methods, method), append(want, map[string]string{"GET": body}[method])
		}
	}
	c, err := net.Dial("tcp", g.addr)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.SetDeadline(time.Now().Add(30*time.Second)))
	_, err = io.WriteString(c, requests.String())
	require.NoError(t, err)
	in := bufio.NewReader(c)
	for i, method := range methods {
		response, err := http.ReadResponse(in, &http.Request{Method: method})
		require.NoError(t, err)
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.True(t, want[i] == string(body), "response %d", i)
	}
}

// A body may only bypass fasthttp's buffer if no other response can get between it and its head.
func TestEndsWithHead(t *testing.T) {
	const get = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	require.True(t, endsWithHead([]byte(get)))
	for _, b := range []string{"", get[:len(get)-1], get + "G", get + get, "\r\n" + get, "GET / HTTP/1.1\n\n" + get} {
		require.False(t, endsWithHead([]byte(b)), "%q", b)
	}
}
