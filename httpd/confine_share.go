package httpd

import (
	"context"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// A share is a token for one incarnation of one context, while that has the owner's metadata; see
// access.Grant.IsShare. It only reads. Each read is checked before it is served, as for any token, and
// again afterwards, because the id or the owner may have changed in between. A stream has its guard.

// isShareOpen reports whether a share still opens its context.
func (s *Server) isShareOpen(g *access.Grant) (bool, error) {
	now, err := s.self.Chat(g.Contexts[0]).Find(context.Background(), core.WithIncarnation)
	if now == nil {
		return false, err
	}
	filter := state.Filter{Pairs: statePairs(g.Pairs)}
	hasOwner := filter.Takes(&state.Change{Now: now.Metadata})
	return hasOwner && now.Incarnation == g.Incarnation && !now.Deleted(), nil
}

// recheckShare follows a read. It returns an error if the caller has a share that has ended.
func (s *Server) recheckShare(w *work) error {
	g := w.who.Grant
	if g == nil || !g.IsShare() || w.hiddenID != nil { // a hidden context was not read
		return nil
	}
	isOpen, err := s.isShareOpen(g)
	if err == nil && !isOpen {
		return store.Outcome(state.CodeNotFound)
	}
	return err
}
