package memnet

import (
	"bytes"
	"net"
	"time"
)

// packet is one write to a stream with a delay.
type packet struct {
	data []byte
	sent time.Time
}

// Delay makes bytes take so long in each direction of a connection of this package. It also affects
// those in flight, so a long delay is a partition, and 0 ends it.
func Delay(c net.Conn, delay time.Duration) {
	conn := c.(*memoryConn)
	for _, s := range []*memoryStream{conn.in, conn.out} {
		s.update(func() {
			s.delay = delay
			s.deliver()
		})
	}
}

// sendLater puts a write in flight. The caller holds the lock.
func (s *memoryStream) sendLater(p []byte) {
	s.inFlight = append(s.inFlight, packet{bytes.Clone(p), time.Now()})
	if len(s.inFlight) == 1 {
		s.deliver()
	}
}

// deliver moves the writes that have arrived to the buffer, and sets a timer for the next one. The
// caller holds the lock.
func (s *memoryStream) deliver() {
	for len(s.inFlight) > 0 {
		next := s.inFlight[0]
		left := s.delay - time.Since(next.sent)
		if left > 0 {
			time.AfterFunc(left, func() { s.update(s.deliver) })
			return
		}
		s.buffer.Write(next.data)
		s.inFlight = s.inFlight[1:]
	}
}
