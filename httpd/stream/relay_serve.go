package stream

import (
	"net"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
)

// relayShare bounds the relays that a node serves: so many times Config.Max. Each is the stream of
// another node's client, and counts there, too.
const relayShare = 4

// relayPatience is how many times longer a relaying node may take nothing than a client may. It has
// a client of its own, and closes that one as a slow consumer first.
const relayPatience = 12

// relayTransport is a stream to another node.
type relayTransport struct{}

func (relayTransport) hello(dst []byte) []byte            { return dst } // ServeRelay wrote it
func (relayTransport) pong(dst, _ []byte) []byte          { return dst }
func (relayTransport) goodbye(dst []byte, _ cause) []byte { return dst }
func (relayTransport) whole(cause) bool                   { return false }

// frameEnd returns 0: the other end throws a cut frame away.
func (relayTransport) frameEnd([]byte, int) int { return 0 }

func (relayTransport) ping(dst []byte) []byte { return appendRelayFrame(dst, 0, relayPing, 0, 0) }

// next encodes the event behind the place of its frame's head.
func (relayTransport) next(s *Stream, dst []byte) (out []byte, kind state.EventKind, ok bool) {
	at := len(dst)
	var head [relayFrameHead]byte
	out, e, ok := s.nextEvent(append(dst, head[:]...))
	if !ok {
		return out[:at], state.EventOther, false
	}
	flags := byte(0)
	if e.Last {
		flags = relayLast
	}
	appendRelayFrame(out[:at], len(out)-at-relayFrameHead, relayEvent, flags, e.Done)
	return out, e.Kind, true
}

// read waits for the end of the connection: the other node sends nothing.
func (relayTransport) read(s *Stream, r *reader) {
	setUserTimeout(s.out.raw, relaySilence)
	r.discard()
	s.end(causeGone)
}

// ServeRelay serves a stream from this node's replica to a node that has none: the other end of
// Config.Elsewhere. It owns c and returns when the stream has ended. open is not kept.
func (set *Set) ServeRelay(open []byte, c net.Conn) {
	defer c.Close()
	s, version, code := set.openRelay(open)
	c.SetWriteDeadline(time.Now().Add(farewell))
	_, err := c.Write(appendRelayFrame(nil, 0, relayHello, byte(code), version))
	switch {
	case code != state.CodeOK:
	case err != nil:
		s.Release()
	default:
		s.run(c, relayTransport{})
	}
}

func (set *Set) openRelay(open []byte) (s *Stream, version uint64, code state.Code) {
	id, p, err := parseRelayOpen(open)
	switch {
	case err != nil:
		set.log.Line(ops.LevelError, "relay_request").Str("error", err.Error()).
			Send("another node's request for a stream cannot be read; the nodes run incompatible versions")
		return nil, 0, state.CodeUnavailable
	case set.stopped():
		return nil, 0, state.CodeShuttingDown
	}
	f, version, code := set.tryFeed(kindRelay, id, &p)
	if code != state.CodeOK {
		return nil, 0, code
	}
	if s = set.reserve(kindRelay, id, &p, f, version); s == nil {
		return nil, 0, state.CodeOverloaded
	}
	return s, version, state.CodeOK
}
