package cluster

import (
	"bytes"
	"context"
	"net"
	"sync"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// broken is the delay of a link that drops everything.
const broken time.Duration = -1

// links delays or drops the traffic between the nodes of a rig in fake time.
type links struct {
	delays sync.Map // by the two addresses
}

// set gives the link between two nodes a delay in each direction.
func (l *links) set(a, b *rigNode, delay time.Duration) {
	l.delays.Store([2]string{a.addr, b.addr}, delay)
	l.delays.Store([2]string{b.addr, a.addr}, delay)
}

// attach is the option that has a node dial through the links.
func (l *links) attach(o *Options) {
	dial := o.Dial
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		delay := func() time.Duration {
			d, _ := l.delays.LoadOrStore([2]string{o.Advertise, addr}, time.Duration(0))
			return d.(time.Duration)
		}
		if delay() == broken {
			return nil, syscall.EHOSTUNREACH
		}
		far, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		dialed, near := memnet.Pipe(addr)
		go carry(far, near, delay)
		go carry(near, far, delay)
		return dialed, nil
	}
}

// carry copies one direction of a connection.
func carry(dst, src net.Conn, delay func() time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, 1<<12)
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		defer close(inTransit)
		buf := make([]byte, 32<<10)
		for {
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			if d := delay(); d != broken {
				inTransit <- chunk{bytes.Clone(buf[:n]), time.Now().Add(d)}
			}
		}
	}()
	for c := range inTransit {
		select {
		case <-time.After(time.Until(c.due)):
		case <-closed:
		}
		_, _ = dst.Write(c.data) // the other direction notices a closed connection
	}
	_ = dst.Close()
}
