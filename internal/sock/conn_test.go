package sock

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func tcpPair(t *testing.T) (near, far *net.TCPConn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	defer ln.Close()
	near, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	require.NoError(t, err)
	t.Cleanup(func() { near.Close() })
	far, err = ln.AcceptTCP()
	require.NoError(t, err)
	t.Cleanup(func() { far.Close() })
	return near, far
}

// The last writes exceed the socket's buffers, so they are partial and have to wait.
func TestQuietCallsKeepEveryByte(t *testing.T) {
	near, far := tcpPair(t)
	require.NoError(t, far.SetWriteBuffer(128<<10))
	want := make([]byte, 4<<20)
	rand.NewChaCha8([32]byte{}).Read(want)
	go func() {
		defer far.Close()
		w := QuietWriter(far)
		for rest, size := want, 0; len(rest) > 0; size = 2*size + 1 {
			piece := rest[:min(size, len(rest))]
			n, err := w.Write(piece)
			if n != len(piece) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(piece), err)
				return
			}
			rest = rest[n:]
		}
	}()
	r := WithQuietReads(near)
	_, err := r.Read(nil)
	require.NoError(t, err, "an empty read is not the end")
	got, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(want, got))
}

func TestQuietCallsFailLikeOrdinaryOnes(t *testing.T) {
	for name, c := range map[string]struct {
		cause       func(near, far *net.TCPConn)
		read, write error
	}{
		"deadline": {func(near, _ *net.TCPConn) { near.SetDeadline(time.Unix(1, 0)) }, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		"close":    {func(near, _ *net.TCPConn) { near.Close() }, net.ErrClosed, net.ErrClosed},
		"reset":    {func(_, far *net.TCPConn) { far.Close() }, syscall.ECONNRESET, syscall.EPIPE},
	} {
		near, far := tcpPair(t)
		require.NoError(t, far.SetLinger(0))
		r, w := WithQuietReads(near), QuietWriter(near)
		go c.cause(near, far)
		_, err := r.Read(make([]byte, 1))
		require.ErrorIs(t, err, c.read, name)
		require.IsType(t, &net.OpError{}, err, name)
		n, err := w.Write([]byte("a"))
		require.ErrorIs(t, err, c.write, name)
		require.Zero(t, n, name)
	}
}

func TestQuietCallsDoNotAllocate(t *testing.T) {
	near, far := tcpPair(t)
	r, w := WithQuietReads(near), QuietWriter(far)
	chunk := make([]byte, 300)
	require.Zero(t, testing.AllocsPerRun(100, func() {
		_, err := w.Write(chunk)
		require.NoError(t, err)
		_, err = io.ReadFull(r, chunk)
		require.NoError(t, err)
	}))
}
