package httpd

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestStreamToAStalledClientTimesOut(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	socket, err := ln.Accept()
	require.NoError(t, err)
	defer socket.Close()
	require.NoError(t, socket.(*net.TCPConn).SetWriteBuffer(64<<10))

	s := newRig(t).s
	accepted := &conn{Conn: socket, l: &listener{s: s}}
	accepted.quick.sock = newQuickSock(socket)
	require.NoError(t, accepted.SetDeadline(time.Time{})) // as a hijack does
	w := timedWriter{accepted, accepted, 10 * time.Millisecond}

	var sent []byte
	chunk, random := make([]byte, 50_000), rand.NewChaCha8([32]byte{})
	for err == nil {
		random.Read(chunk)
		var n int
		n, err = w.Write(chunk)
		sent = append(sent, chunk[:n]...)
	}
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	// The deadline of an earlier write does not fail a later one.
	w.timeout = time.Minute
	go func() {
		defer socket.Close()
		w.Write(chunk)
	}()
	got, err := io.ReadAll(client)
	require.NoError(t, err)
	require.True(t, bytes.Equal(append(sent, chunk...), got))
}
