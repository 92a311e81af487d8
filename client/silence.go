package client

import (
	"context"
	"errors"
	"net/http/httptrace"
	"sync"
	"time"
)

// errSilent is the cause of the end of a request whose node was silent for too long.
var errSilent = errors.New("it does not respond")

// silence ends a request whose node is silent: while it should take the connection, and again from
// the request's last byte to the answer's first. In between the request may take its time, since a
// long one is slow on a slow line.
type silence struct {
	patience time.Duration
	cancel   context.CancelCauseFunc

	mu    sync.Mutex
	timer *time.Timer
	over  bool // the answer has begun
}

// watchSilence returns the context for a request. Call end when it is not used any more.
func watchSilence(ctx context.Context, patience time.Duration) (context.Context, *silence) {
	ctx, cancel := context.WithCancelCause(ctx)
	s := &silence{patience: patience, cancel: cancel}
	s.timer = time.AfterFunc(patience, func() { cancel(errSilent) })
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn:      func(httptrace.GotConnInfo) { s.timer.Stop() },
		WroteRequest: func(httptrace.WroteRequestInfo) { s.begin() },
	}), s
}

func (s *silence) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.over { // a server may answer before it has all of the request
		s.timer.Reset(s.patience)
	}
}

// broken is called when the answer begins.
func (s *silence) broken() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	s.timer.Stop()
}

func (s *silence) end() {
	s.broken()
	s.cancel(nil)
}
