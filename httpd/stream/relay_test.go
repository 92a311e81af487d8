package stream

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

func TestRelayFormat(t *testing.T) {
	p := Params{Include: true, Resume: true, Version: 0x0102030405}
	open := appendRelayOpen(nil, []byte("support-123"), &p)
	golden.Equal(t, "relay-open-1.bin", open)
	id, got, err := parseRelayOpen(open)
	require.NoError(t, err)
	require.Equal(t, "support-123", string(id))
	require.Equal(t, p, got)

	open = DraftsOf([]byte("support-123"))
	golden.Equal(t, "relay-drafts-1.bin", open)
	_, got, err = parseRelayOpen(open)
	require.NoError(t, err)
	require.Equal(t, Params{draftsOnly: true}, got)

	frames := appendRelayFrame(nil, 0, relayHello, byte(state.CodeOK), 7)
	frames = append(appendRelayFrame(frames, 5, relayEvent, relayLast, 8), "event"...)
	frames = appendRelayFrame(frames, 0, relayPing, 0, 0)
	golden.Equal(t, "relay-frames-1.bin", frames)
	code, version, err := readRelayHello(bytes.NewReader(frames))
	require.NoError(t, err)
	require.Equal(t, state.CodeOK, code)
	require.Equal(t, uint64(7), version)
	f, err := parseRelayFrame(frames[relayFrameHead:])
	require.NoError(t, err)
	require.Equal(t, relayFrame{length: 5, kind: relayEvent, flags: relayLast, version: 8}, f)
}

func TestRelayRefusals(t *testing.T) {
	good := appendRelayOpen(nil, []byte("c"), &Params{})
	for n := range len(good) {
		_, _, err := parseRelayOpen(good[:n])
		require.ErrorIs(t, err, errRelay)
	}
	change := func(b []byte, at int, to byte) []byte { b = bytes.Clone(b); b[at] = to; return b }
	for _, bad := range [][]byte{change(good, 0, 2), change(good, 1, 8), change(good, 9, 1), append(good, make([]byte, relayIDMax)...)} {
		_, _, err := parseRelayOpen(bad)
		require.ErrorIs(t, err, errRelay)
	}
	head := appendRelayFrame(nil, 1, relayEvent, 0, 1)
	for _, bad := range [][]byte{change(head, 4, 3), change(head, 3, 255), change(head, 13, 1), change(head, 4, byte(relayPing))} {
		_, err := parseRelayFrame(bad)
		require.ErrorIs(t, err, errRelay)
	}
	_, _, err := readRelayHello(bytes.NewReader(head))
	require.ErrorIs(t, err, errRelay)
	_, _, err = readRelayHello(bytes.NewReader(nil))
	require.ErrorIs(t, err, io.EOF)
}

// TestRelayFeedEndsBehindEvents: the connection ends before the stream has woken up for the last
// events, so that one wake stands for both. The stream hears of the end once it has taken them, and
// not from its next ping.
func TestRelayFeedEndsBehindEvents(t *testing.T) {
	near, far := net.Pipe()
	go func() {
		far.SetDeadline(time.Now().Add(testWait))
		far.Write(appendRelayFrame(nil, 0, relayHello, byte(state.CodeOK), 7))
		far.Write(append(appendRelayFrame(nil, 28, relayEvent, 1, 8), `{"type":"reset","version":8}`...))
		far.Close()
	}()
	feed, _, code := newRelayFeed(near, &buffers{})
	require.Equal(t, state.CodeOK, code)
	wake := make(chan struct{}, 1)
	feed.start(wake)
	defer feed.close()
	<-feed.done
	<-wake
	require.True(t, feed.look())
	_, e, ok := feed.next(nil)
	require.True(t, ok)
	require.Equal(t, state.Event{Kind: state.EventReset, Version: 8, Done: 8, Last: true}, e)
	_, _, ok = feed.next(nil)
	require.False(t, ok)
	require.NotEmpty(t, wake)
	require.False(t, feed.look())
}

// TestRelayFeedEndsAtABadEvent: the events before it are given, and the stream goes on elsewhere.
func TestRelayFeedEndsAtABadEvent(t *testing.T) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		far.SetDeadline(time.Now().Add(testWait))
		far.Write(appendRelayFrame(nil, 0, relayHello, byte(state.CodeOK), 7))
		for _, event := range []string{`{"type":"reset","version":8}`, `{"type":"message","version":9}`} {
			far.Write(append(appendRelayFrame(nil, len(event), relayEvent, 0, 8), event...))
		}
	}()
	feed, _, code := newRelayFeed(near, &buffers{})
	require.Equal(t, state.CodeOK, code)
	feed.start(make(chan struct{}, 1))
	defer feed.close()
	<-feed.done
	require.True(t, feed.look())
	event, _, ok := feed.next(nil)
	require.True(t, ok)
	require.Equal(t, `{"type":"reset","version":8}`, string(event))
	_, _, ok = feed.next(nil)
	require.False(t, ok)
	require.False(t, feed.look())
}

// FuzzRelayFeed: whatever comes over the connection, whole frames are given in order, and then the
// feed is lost.
func FuzzRelayFeed(f *testing.F) {
	hello := appendRelayFrame(nil, 0, relayHello, 0, 7)
	event := append(appendRelayFrame(nil, 27, relayEvent, 1, 8), `{"type":"reset","version":8}`[:27]...)
	f.Add(bytes.Join([][]byte{hello, event, appendRelayFrame(nil, 0, relayPing, 0, 0), event}, nil))
	f.Add(append(hello, event[:20]...))
	bufs := &buffers{}
	f.Fuzz(func(t *testing.T, data []byte) {
		near, far := net.Pipe()
		go func() {
			far.SetDeadline(time.Now().Add(testWait))
			far.Write(data)
			far.Close()
		}()
		feed, _, code := newRelayFeed(near, bufs)
		if code != state.CodeOK {
			return
		}
		wake := make(chan struct{}, 1)
		feed.start(wake)
		defer feed.close()
		taken := 0
		for feed.look() {
			for {
				event, _, ok := feed.next(nil)
				if !ok {
					break
				}
				taken += relayFrameHead + len(event)
			}
			feed.rest()
			select {
			case <-wake:
			case <-time.After(testWait):
				t.Fatal("the end of the connection is not signalled")
			}
		}
		if taken > len(data) {
			t.Fatalf("%d bytes of frames out of %d", taken, len(data))
		}
	})
}
