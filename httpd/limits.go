package httpd

import (
	"fmt"
	"time"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/limit"
	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/store"
)

// Limits are the limits of each caller on this node, by the kind of its credentials.
type Limits struct {
	Client limit.Limits // per subject of tokens that have the scope send or view
	Token  limit.Limits // per subject of other tokens
	Key    limit.Limits // per key name; requests with limits do not take the append fast path
}

// The values of limit.Subject.Class.
const (
	classKey = iota
	classToken
	classClient
)

var limitSettings = [...]string{classKey: "FASTPACA_KEY_LIMITS", classToken: "FASTPACA_TOKEN_LIMITS", classClient: "FASTPACA_CLIENT_LIMITS"}

// limitsOf returns the limits of a caller and its subject. l is nil if it has none.
func (s *Server) limitsOf(who *access.Principal) (l *limit.Limits, subject limit.Subject) {
	l, class := &s.cfg.Limits.Key, uint8(classKey)
	if g := who.Grant; g != nil && g.Scopes&access.Untrusted != 0 {
		l, class = &s.cfg.Limits.Client, classClient
	} else if g != nil {
		l, class = &s.cfg.Limits.Token, classToken
	}
	switch {
	// An open node knows no callers.
	case *l == limit.Limits{} || who.Grant == nil && who.Name == "":
		return nil, subject
	case who.Grant != nil:
		return l, limit.Subject{Class: class, Prefix: who.Prefix, Name: who.Grant.Holder()}
	}
	return l, limit.Subject{Class: class, Prefix: who.Prefix, Name: who.Name}
}

// chargeRequest charges a request with a body of size bytes to its caller. finish returns the ticket.
func (s *Server) chargeRequest(w *work, size int) error {
	l, subject := s.limitsOf(&w.who)
	if l == nil {
		return nil
	}
	var wait time.Duration
	w.ticket, wait = s.limiter.Admit(subject, l, size, time.Now())
	return rateLimited(subject, wait)
}

// chargeFor returns the feature.Caller.Charge of a request.
func (s *Server) chargeFor(w *work) func(requests int) {
	ticket := w.ticket // a stream's handler outlives w
	if ticket == (limit.Ticket{}) {
		return func(int) {}
	}
	l, _ := s.limitsOf(&w.who)
	return func(requests int) { s.limiter.Charge(ticket, l, requests, time.Now()) }
}

// reserveResponse charges a large response to the caller before it is sent.
func (s *Server) reserveResponse(w *work, size int) error {
	if size <= retainBody || w.ticket == (limit.Ticket{}) {
		return nil
	}
	_, subject := s.limitsOf(&w.who)
	return rateLimited(subject, s.limiter.Reserve(&w.ticket, size, time.Now()))
}

// overLimit is chargeRequest for a request whose body has not been read. It charges nothing.
func (s *Server) overLimit(who *access.Principal) error {
	l, subject := s.limitsOf(who)
	if l == nil {
		return nil
	}
	return rateLimited(subject, s.limiter.Wait(subject, l, time.Now()))
}

// rateLimited returns the error for a caller that has to wait, and nil if wait is 0.
func rateLimited(subject limit.Subject, wait time.Duration) error {
	if wait <= 0 {
		return nil
	}
	return &store.Error{Code: errRateLimited, RetryAfter: wait, Message: "this caller sends more requests or bytes than " +
		limitSettings[subject.Class] + " allows and nothing was done; retry after the time in Retry-After"}
}

// streamShare returns the share of the node's streams that the caller of a request has.
func (s *Server) streamShare(w *work) stream.Share {
	l, subject := s.limitsOf(&w.who)
	if l == nil || l.Streams == 0 {
		return stream.Share{}
	}
	share := stream.Share{Owner: fmt.Sprintf("%d %q %q", subject.Class, subject.Prefix, subject.Name), Max: l.Streams}
	if w.generates() { // replies are counted apart from the caller's live views
		share.Owner += " model"
	} else if subject.Class == classClient { // also on a node with few streams, leave some to others
		share.Max = min(share.Max, max(s.cfg.StreamMax/2, 1))
	}
	return share
}

// noStream returns the error for a stream that got no slot.
func (s *Server) noStream(w *work) error {
	if share := s.streamShare(w); s.streams.UsedUp(share) {
		_, subject := s.limitsOf(&w.who)
		return &store.Error{Code: errRateLimited, RetryAfter: longRetry,
			Message: fmt.Sprintf("this caller has %d open streams, the maximum that %s allows; close one", share.Max, limitSettings[subject.Class])}
	}
	return errTooManyStreams.New("this node has reached FASTPACA_STREAM_MAX_CONNECTIONS; close some streams, or retry later or on another node")
}
