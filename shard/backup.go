package shard

import (
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// What backups read from a shard. Every read is served by the leader after a barrier, so it
// contains all writes that were acknowledged before it. None of them blocks the loop on the disk.

// Limits of one read.
const (
	// BackupBytes is about how many bytes of messages one read returns. Small reads keep the
	// latency of appends beside them low.
	BackupBytes = 256 << 10
	// BackupContexts is how many contexts the loop captures at a time.
	BackupContexts = 64
	// backupPlaces is how many places one listing covers.
	backupPlaces = 1 << 16
)

// Errors of these reads. Both call for another attempt.
var (
	ErrNotLeading = errors.New("the shard has no leader at the moment")
	ErrChanged    = errors.New("the context changed while it was being read")
)

// Listing is a page of the contexts of a shard.
type Listing struct {
	Shard    state.PortableShard // only on the first page
	Contexts []state.Stamped
	Next     uint32 // where the next page begins; 0: there is none
}

// Captured is a context, and the messages that begin at its First as far as they fit.
type Captured struct {
	state.Portable // ID is empty if the context was purged
	Run            []byte

	From   uint64       // if set, Run is what ReadRun would return from this seq on
	Erased []ring.Range // the purged messages
}

// onLeader runs f on the loop of a shard after a barrier, and returns the Reader of the machine that f saw.
func (n *Node) onLeader(shard uint32, f func(m *state.Machine)) (m *state.Reader, err error) {
	index, code := n.Barrier(shard)
	if code != state.CodeOK || shard >= state.Shards {
		return nil, ErrNotLeading
	}
	g := n.groups[shard]
	err = g.loop.call(func() {
		if g.applied >= index && g.fault.Load() == nil { // or its state has been dropped since
			m = &g.machine.Reader
			f(g.machine)
		}
	})
	if err != nil || m == nil {
		return nil, ErrNotLeading
	}
	return m, nil
}

// ListForBackup returns the contexts of a shard from a place on.
func (n *Node) ListForBackup(shard, from uint32, withIDs bool) (l Listing, err error) {
	places := uint32(0)
	m, err := n.onLeader(shard, func(m *state.Machine) {
		if places = m.Places(); from == 0 {
			l.Shard = m.Portable()
			l.Shard.Index = n.groups[shard].applied
		}
	})
	if err != nil {
		return l, err
	}
	if places > from && places-from > backupPlaces {
		places = from + backupPlaces
		l.Next = places
	}
	l.Contexts = m.Stamps(from, places, withIDs)
	return l, nil
}

// Capture returns the contexts at the first of the given places: at least one, in their order.
// With bare, their runs are left out. Unless from is 0, they begin there.
// The error is a *CorruptError if the first is corrupt.
func (n *Node) Capture(shard uint32, places []uint32, bare bool, from uint64) ([]Captured, error) {
	m, err := n.onLeader(shard, func(*state.Machine) {})
	if err != nil {
		return nil, err
	}
	contexts, err := m.PeekAll(nil, places[:min(len(places), BackupContexts)], BackupBytes)
	id, corrupt := state.CorruptID(err)
	switch {
	case corrupt && len(contexts) == 0:
		return nil, n.corruptError(id)
	case corrupt: // the next call begins with it
	case err != nil:
		return nil, fmt.Errorf("%w (%v)", ErrNotLeading, n.unread(n.groups[shard], err))
	}
	// Only on the loop do a context's messages and idempotency keys belong to the same moment.
	out, views := make([]Captured, len(contexts)), make([]state.View, len(contexts))
	err = n.groups[shard].loop.call(func() {
		for i, c := range contexts {
			if c != nil && !m.Purged(c) {
				out[i].Portable = c.Portable(&views[i])
				out[i].Erased = views[i].Ext.Erased
			}
		}
	})
	if err != nil {
		return nil, err
	}
	var msgs []ring.Stored
	for i := range out {
		v := &views[i]
		if out[i].ID != "" && from != 0 {
			// After an error the caller uses ReadRun, which reports it.
			if run, err := n.runOf(v, from, v.Last); err == nil {
				out[i].From, out[i].Run = from, run
			}
		} else if out[i].ID != "" && !bare {
			msgs, err = v.AppendStored(msgs[:0], v.First, v.Last, BackupBytes)
			if err != nil && i > 0 {
				return out[:i], nil // the next call begins with it
			}
			if err != nil {
				return nil, n.unreadForBackup(out[i].ID, err)
			}
			out[i].Run = state.AppendRun(make([]byte, 0, min(v.MessagesLen(v.First, v.Last), BackupBytes)+32*len(msgs)), msgs)
		}
	}
	return out, nil
}

// unreadForBackup returns the error for a context whose body cannot be read.
func (n *Node) unreadForBackup(id string, err error) error {
	if errors.Is(err, state.ErrCorrupt) {
		return n.corruptError(id)
	}
	return errors.Join(err, ErrChanged)
}

// Current fills v with a linearizable view of a context. found is false if there is none.
func (n *Node) Current(id string, v *state.View) (found bool, err error) {
	switch n.Read([]byte(id), v) {
	case state.CodeOK:
		return true, nil
	case state.CodeNotFound:
		return false, nil
	case state.CodeCorrupt:
		return false, n.corruptError(id)
	}
	return false, ErrNotLeading
}

// ReadRun returns a run of the messages from to to of the context whose Portable.Key is key. It
// skips leading messages that exist only in the archive, and is empty if all of them do.
func (n *Node) ReadRun(id string, key, from, to uint64) ([]byte, error) {
	var v state.View
	if found, err := n.Current(id, &v); err != nil {
		return nil, err
	} else if !found || v.MessagesKey() != key {
		return nil, ErrChanged
	}
	return n.runOf(&v, from, to)
}

// runOf is ReadRun for a view.
func (n *Node) runOf(v *state.View, from, to uint64) ([]byte, error) {
	id := v.ID()
	if from <= v.Archived && from < v.First {
		kept := n.history.Next(state.Of([]byte(id)), historyKey(v), from)
		if kept == 0 {
			kept = v.First
		}
		from = min(kept, v.First, v.Archived+1)
	}
	if from >= v.First || from > to {
		msgs, err := v.AppendStored(nil, from, to, BackupBytes)
		if err != nil {
			return nil, n.unreadForBackup(id, err)
		}
		return state.AppendRun(nil, msgs), nil
	}
	text, next, err := n.AppendHistory(nil, []byte(v.HistoryID()), from, min(to, v.First-1), BackupBytes)
	if errors.Is(err, ErrAbandoned) {
		return nil, ErrNotLeading
	}
	if next == from && errors.Is(err, state.ErrCorrupt) {
		return nil, n.corruptError(id)
	}
	if next == from {
		return nil, errors.Join(err, ErrChanged) // without an error, its file was trimmed just now
	}
	text = v.WithoutErased(text, 0, from)
	msgs := make([]ring.Stored, next-from)
	for i, at := 0, 0; i < len(msgs); i++ {
		end, err := jsonscan.Value(text, at)
		if err != nil {
			return nil, fmt.Errorf("message %d of context %q: %w", from+uint64(i), id, err)
		}
		msgs[i].Seq, msgs[i].JSON = from+uint64(i), text[at:end]
		at = end + 1 // the comma
	}
	return state.AppendRun(nil, msgs), nil
}

// FencedMs is state.Reader.FencedMs of a shard.
func (n *Node) FencedMs(shard uint32) int64 {
	if m := n.groups[shard].live.Load(); m != nil {
		return m.FencedMs()
	}
	return 0
}

// MessagePurges is state.Reader.MessagePurges on this node's replica.
func (n *Node) MessagePurges(id string) []state.MessageErasure {
	return n.groups[state.Of([]byte(id))].live.Load().MessagePurges([]byte(id))
}

// LastPurge is state.Reader.LastPurge on this node's replica.
func (n *Node) LastPurge(id string) state.Erasure {
	return n.groups[state.Of([]byte(id))].live.Load().LastPurge([]byte(id))
}
