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

// silenceLimit says when an attempt gives up on a silent node.
type silenceLimit struct {
	patience time.Duration
	probe    bool // also as soon as a probe gets no response
}

// silence ends a request whose node is silent: while it should take the connection, and again from
// the request's last byte to the answer's first. In between the request may take its time, since a
// long one is slow on a slow line.
type silence struct {
	patience time.Duration
	cancel   context.CancelCauseFunc

	mu    sync.Mutex
	timer *time.Timer
	probe *time.Timer // nil without probeWith
	over  bool        // the answer has begun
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

// probeWith calls responds after each probeAfter of silence, and ends the request if that returns false.
func (s *silence) probeWith(responds func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probe = time.AfterFunc(probeAfter, func() {
		alive := responds()
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case s.over:
		case alive:
			s.probe.Reset(probeAfter)
		default:
			s.cancel(errSilent)
		}
	})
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
	if s.probe != nil {
		s.probe.Stop()
	}
}

func (s *silence) end() {
	s.broken()
	s.cancel(nil)
}
