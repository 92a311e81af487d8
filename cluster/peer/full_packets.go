package peer

import (
	"errors"
	"net"
	"os"
)

// A path with a wrong MTU drops full packets, and passes small ones. Handshakes and heartbeats are
// small, so a node would keep leading shards that it cannot replicate.
//
// Each end of a data connection therefore begins with a ping that fills a packet. A peer is choked
// if that never arrives, while other connections are heard. A choked peer is unreachable: it has no
// control connection in either direction, until the first frame of a new data connection arrives.
//
// A data connection that falls silent later proves nothing, since a busy node or a lossy link can
// cause that. It is dialed again, and the new one decides.

// A ping must exceed a jumbo frame of 9,216 bytes in one write. On a new connection, Go's TLS writes
// records that grow by 1.2 kB each, so only its eighth one does.
var (
	fullPing    = appendFrame(nil, kindPing, make([]byte, 10<<10))
	fullPingTLS = appendFrame(nil, kindPing, make([]byte, 48<<10))
)

var errChoked = errors.New("peer: small packets arrive from the other node, but data does not; " +
	"the link is congested, or has a wrong MTU, as on an overlay network or a VPN")

// sendFullPing makes fullPing the first frame of a data session. Nothing else may use s yet.
func (s *session) sendFullPing() {
	if s.lane != laneData {
		return
	}
	ping := fullPing
	if s.direct.raw == nil { // something lies between the session and TCP
		ping = fullPingTLS
	}
	s.buf = append(s.buf, ping...)
	s.rouse()
}

// noteFirstFrame is called by the reader.
func (s *session) noteFirstFrame() {
	s.carried.Store(true)
	if s.lane == laneData && s.p.choked.Swap(false) {
		s.p.control.hurry()
	}
}

// noteSilence is called before a silent session is given up.
func (s *session) noteSilence(now int64) {
	// A peer that is frozen or cut off is silent on all connections.
	if s.lane == laneData && !s.carried.Load() && s.p.alive(now) {
		s.p.choked.Store(true)
	}
}

// noteFailedDataDial judges a data connection that did not come up.
func (p *peer) noteFailedDataDial(err error) {
	network, _ := errors.AsType[*net.OpError](err)
	connected := network == nil || network.Op != "dial"
	switch {
	case !connected || !errors.Is(err, os.ErrDeadlineExceeded):
		// The peer has stopped, is cut off, or rejects this node. The control link's own dials will say so.
		p.choked.Store(false)
	case p.shared() == nil && p.alive(p.t.cfg.Now().UnixNano()):
		// The handshake of TLS has full packets, so with it no connection gets as far as fullPing.
		p.choked.Store(true)
	}
}
