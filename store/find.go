package store

import (
	"errors"
	"time"

	"github.com/fastpaca/context-store/store/edit"
)

// findWait bounds the time in which a request waits for others that edit the same context, and
// reads the ids of a long history. The next request goes on where it ended. A node that has
// forwarded the request gives up a little later: it could not tell whether anything was written.
const findWait = 2 * time.Second

// Finder finds the messages of Op.View by their ids. While it is open, no other request on this
// node edits the context.
type Finder struct {
	History
	finder edit.Finder
	until  time.Time // findWait after the beginning
}

// newFinder returns a Finder that has no index yet.
func (op *Op) newFinder() *Finder {
	f := &Finder{History: op.History(), until: time.Now().Add(findWait)}
	// Some single reads pass over an error, so only the walk over the log takes room.
	forward := func(seq uint64) ([]byte, bool) {
		f.room = op.Room
		defer func() { f.room = nil }()
		return f.forward(seq)
	}
	f.finder = edit.Finder{View: &op.View, Message: f.Lookup, Forward: forward}
	f.finder.Late = func() bool { return time.Now().After(f.until) }
	return f
}

// OpenFinder reads the context, and returns its Finder. The caller closes it.
func (op *Op) OpenFinder() (*Finder, error) {
	if err := op.Read(); err != nil {
		return nil, err
	}
	f := op.newFinder()
	index, ok := op.store.ids.Acquire(op.ID, findWait)
	if !ok {
		return nil, ErrOverloaded.New("timed out waiting for other edits of this context, and nothing was written; retry with backoff")
	}
	f.finder.Index = index
	// The requests that had the index before may have written.
	if err := op.Read(); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Close lets other requests edit the context. The History stays usable.
func (f *Finder) Close() { f.store.ids.Release(f.finder.Index) }

// Find returns the newest message of the live view with this id, or 0. In a run that may be any step.
func (f *Finder) Find(id string) (uint64, error) {
	seq, err := f.finder.Find(id)
	return seq, f.explainPlan(err)
}

// Candidates returns the seqs of the log that may have this id, newest first.
func (f *Finder) Candidates(id string) ([]uint64, error) {
	seqs, err := f.finder.Candidates(id)
	return seqs, f.explainPlan(err)
}

// Copies returns seq, and the other seqs that steps have given the same message.
func (f *Finder) Copies(seq uint64) ([]uint64, error) {
	if seq > f.view.Last {
		return nil, NoMessage("", seq)
	}
	seqs, err := f.finder.Copies(seq)
	return seqs, f.explainPlan(err)
}

// LiveCopy returns the one of Copies that is in the live view, or 0.
func (f *Finder) LiveCopy(seq uint64) (uint64, error) {
	seq, err := f.finder.LiveCopy(seq)
	return seq, f.explainPlan(err)
}

// Oldest returns the first seq of the log that has had this id, or 0.
func (f *Finder) Oldest(id string) (uint64, error) {
	seq, _, err := f.finder.EverHad(id)
	return seq, f.explainPlan(err)
}

// explainPlan turns an error of package edit into one for the client.
func (f *Finder) explainPlan(err error) error {
	if beyond, ok := errors.AsType[*edit.BeyondEndError](err); ok {
		return seqConflict("from_seq is", beyond.Seq, f.view.Version, f.view.Last, "specify an existing message")
	}
	switch {
	case errors.Is(err, edit.ErrIndexing):
		return ErrUnavailable.New(err.Error())
	case errors.Is(err, edit.ErrOtherSteps):
		return ErrConflict.New(err.Error())
	case errors.Is(err, edit.ErrTooManyCopies):
		return ErrTooLarge.New(err.Error())
	}
	return f.Explain(err)
}
