package httpd

import (
	"bytes"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/stream"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/shard/state"
)

// A token with metadata is for the contexts that have them at the moment. A stream may outlive
// that: the context becomes another user's, and its next messages are not for the reader. So the
// metadata are checked before each event (guard), and now and then while the stream is idle (bind).

const (
	// reachEvery is the time between two checks for a stream.
	reachEvery = 5 * time.Second
	// maxChecks bounds the checks under way on a node. Other streams wait for their turn.
	maxChecks = 16
)

// reachPairs returns the metadata that the context of a stream or a write must keep: that of the token, and
// the owner.
func reachPairs(w *work) []state.Pair {
	pairs := w.scope().Pairs()
	if g := w.who.Grant; g != nil {
		pairs = append(pairs, statePairs(g.Pairs)...)
	}
	return pairs
}

// statePairs returns the metadata of a token as a filter.
func statePairs(pairs []access.Pair) (filter []state.Pair) {
	for _, p := range pairs {
		filter = append(filter, state.Pair{Name: []byte(p.Name), Value: []byte(p.Value)})
	}
	return filter
}

// guard returns the filter for the events of a stream, or nil if it needs none.
func (s *Server) guard(w *work) *stream.Guard {
	pairs := reachPairs(w)
	if len(pairs) == 0 && !w.untrusted() {
		return nil
	}
	id, filters := bytes.Clone(w.ID), w.untrusted()
	detail := core.Plain
	if filters {
		detail = core.WithEdits
	}
	incarnation := ""
	if grant := w.who.Grant; grant != nil && grant.IsShare() {
		incarnation = grant.Incarnation
		detail |= core.WithIncarnation
	}
	g := &stream.Guard{Pairs: pairs, Incarnation: incarnation, Remote: func() (stream.Snapshot, bool) {
		now, err := s.describe(id, detail)
		if err != nil {
			return stream.Snapshot{}, false
		}
		return stream.Snapshot{Version: now.Version, Metadata: now.Metadata, Edits: now.Edits, Incarnation: now.Incarnation}, true
	}}
	if filters {
		g.Shows = untrusted.Visible
	}
	return g
}

// bind ends a stream, if there is one, with the token or key that it was opened with, and when its
// context gets out of the reach of the token or the owner.
func (s *Server) bind(w *work, st *stream.Stream) {
	who := w.who
	if st == nil || who.Grant == nil && s.cfg.Keys == nil && w.scope() == nil {
		return
	}
	over := func() bool { return s.expired(&who) }
	// A feed says itself what has left it.
	if who.Grant != nil && len(who.Grant.Pairs) > 0 && w.ID != nil {
		lost := s.pairsLost(bytes.Clone(w.ID), who.Grant.Pairs)
		over = func() bool { return s.expired(&who) || lost() }
	}
	if w.scope() != nil && w.ID != nil {
		var pairs []access.Pair
		for _, p := range w.scope().Pairs() {
			pairs = append(pairs, access.Pair{Name: string(p.Name), Value: string(p.Value)})
		}
		credentialOver, lost := over, s.pairsLost(bytes.Clone(w.ID), pairs)
		over = func() bool { return credentialOver() || lost() }
	}
	st.Bind(over)
}

// pairsLost returns a function that says whether a context has lost some metadata. It waits for
// nothing, since the checks are made in the background. One goroutine at a time may call it.
func (s *Server) pairsLost(id []byte, pairs []access.Pair) func() bool {
	lost, checked := new(atomic.Bool), time.Now()
	return func() bool {
		if lost.Load() || s.draining.Load() || time.Since(checked) < s.reachEvery {
			return lost.Load()
		}
		select {
		case s.checks <- struct{}{}:
		default:
			return false
		}
		checked = time.Now()
		go func() {
			defer func() { <-s.checks }()
			if found, err := s.hasPairs(id, pairs, state.AnyStatus); err == nil && !found {
				lost.Store(true)
			}
		}()
		return false
	}
}

// endChecks waits for the checks under way, at most until done. None begins while the server
// drains.
func (s *Server) endChecks(done <-chan struct{}) {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for len(s.checks) > 0 {
		select {
		case <-tick.C:
		case <-done:
			return
		}
	}
}
