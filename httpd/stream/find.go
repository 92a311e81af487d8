package stream

import (
	"time"

	"github.com/fastpaca/context-store/internal/backoff"
	"github.com/fastpaca/context-store/shard/state"
)

// feedPause is the first pause between two attempts to find a feed, doubled up to feedPauseMax.
const (
	feedPause    = 25 * time.Millisecond
	feedPauseMax = time.Second
)

// findFeed finds a feed for a stream, within wait or until stop is closed. It returns the version
// after which the feed begins.
func (set *Set) findFeed(
	kind Kind, id []byte, p *Params, wait time.Duration, stop <-chan struct{},
) (f feed, version uint64, code state.Code) {
	attempt(wait, stop, func() (done bool) {
		f, version, code = set.tryFeed(kind, id, p)
		return set.elsewhere == nil ||
			code == state.CodeOK || code == state.CodeNotFound || code == state.CodeStorageFull
	})
	return f, version, code
}

// attempt calls try until that is done, wait is over or stop is closed.
func attempt(wait time.Duration, stop <-chan struct{}, try func() (done bool)) {
	deadline := time.Now().Add(wait)
	for pauses := 0; !try(); pauses++ {
		pause := backoff.Delay(feedPause, feedPauseMax, pauses)
		if !time.Now().Add(pause).Before(deadline) {
			return
		}
		select {
		case <-time.After(pause):
		case <-stop:
			return
		}
	}
}

// tryFeed looks once for a feed: this node's replica, or another node's. A relay reads from this
// node's replica only. Where there is none, the node that asked for the relay looks elsewhere
// itself.
func (set *Set) tryFeed(kind Kind, id []byte, p *Params) (feed, uint64, state.Code) {
	if p.draftsOnly || p.Draft != "" {
		return set.newDraftFeed(id, p)
	}
	source, code := set.here(id)
	if code == state.CodeOK {
		f, version := newLocalFeed(source, p)
		return f, version, code
	}
	if code != state.CodeNotLeader || set.elsewhere == nil || kind == kindRelay {
		return nil, 0, code
	}
	conn, code := set.elsewhere(id, appendRelayOpen(nil, id, p))
	if code != state.CodeOK {
		return nil, 0, code
	}
	f, version, code := newRelayFeed(conn, &set.bufs)
	if code != state.CodeOK {
		return nil, 0, code // not f: it would be a feed that is not nil and holds a nil pointer
	}
	return f, version, code
}
