package store

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/edit"
	"github.com/fastpaca/context-store/store/run"
	"github.com/fastpaca/context-store/window"
)

const (
	// historyRun is the most messages that are read together, and historyBytes about their size.
	historyRun   = 64
	historyBytes = 4 << 20
)

// errHistory is told to clients when old messages cannot be read; the log says why.
var errHistory = ErrUnavailable.New("older messages of this context cannot be read at the moment; newer ones can, and nothing is lost if a replica or the archive has them")

// History reads the messages of a view wherever they are: in memory, in the history files of this
// node or, where those lack them or are corrupt, in the archive. Those that have left memory come
// in runs, since their neighbours are mostly wanted, too.
type History struct {
	store    *Store
	view     *state.View
	follower bool  // Op.Follower
	err      error // of the last read that has failed

	from uint64   // seq of the first message of run
	run  [][]byte // parts of text
	text []byte

	runMax uint64 // of messages from the archive; 0: historyRun

	room    LoadRoom // may be nil; see load_room.go
	keeps   bool     // its reader keeps the old messages that it gets
	largest int      // the size of the largest message of the last load
}

// History returns the history of a view.
func (s *Store) History(v *state.View) History { return History{store: s, view: v} }

// History returns the history of op.View.
func (op *Op) History() History {
	return History{store: op.store, view: &op.View, follower: op.Follower}
}

// pooledHistory returns History().Lookup without allocating, and starts op.history anew.
func (op *Op) pooledHistory() state.History {
	op.history = op.History().Within(op.Room)
	op.history.keeps = true
	if op.lookup == nil {
		op.lookup = op.history.Lookup
	}
	return op.lookup
}

// Message returns the stored JSON of a message, valid until the next call.
func (h *History) Message(seq uint64) ([]byte, error) {
	if seq >= h.view.First {
		if err := h.coverBody(seq); err != nil {
			return nil, err
		}
		json, err := h.view.ReadMessage(seq)
		if err != nil {
			h.err = explainLoad(err, h.follower)
			return nil, h.err
		}
		return json, nil
	}
	if !h.has(seq) {
		from, to := h.runAround(seq)
		if err := h.loadWith(seq, from, to); err != nil {
			return nil, err
		}
	}
	return h.run[seq-h.from], nil
}

// loadWith reads an old message, together with those from .. to if they are small enough.
func (h *History) loadWith(seq, from, to uint64) error {
	if h.has(seq) {
		return nil
	}
	if err := h.load(seq, from, to); err != nil {
		return err
	}
	if !h.has(to) {
		// The messages are large. Later runs are no longer than this one turned out.
		h.runMax = uint64(len(h.run))
	}
	return h.load(seq, seq, seq) // the run may have ended before seq
}

// block returns the old messages that are stored together with seq, and their compressed size. For the
// archive, these are all, and the size is 0.
func (h *History) block(seq uint64) (first, last uint64, stored int) {
	first, last, stored = h.store.Node.HistoryBlock([]byte(h.view.HistoryID()), seq)
	if stored == 0 {
		return 1, h.view.First - 1, 0
	}
	return first, min(last, h.view.First-1), stored
}

// runAround returns the old messages to read together with seq. Runs do not overlap, so a walk in
// either direction reads each message once.
func (h *History) runAround(seq uint64) (from, to uint64) {
	length := uint64(historyRun)
	first, last, stored := h.block(seq)
	if stored == 0 { // the archive does not tell sizes in advance
		length = cmp.Or(h.runMax, historyRun)
	}
	from = seq - seq%length
	return max(from, first), min(from+length-1, last)
}

// has reports whether the last run has a message.
func (h *History) has(seq uint64) bool { return seq >= h.from && seq-h.from < uint64(len(h.run)) }

// Lookup is Message as a state.History, for the packages window and edit. Explain has the error.
func (h *History) Lookup(seq uint64) (json []byte, ok bool) {
	json, err := h.Message(seq)
	return json, err == nil
}

// forward is Lookup for a walk over the log: it reads as many at once as historyBytes allow.
func (h *History) forward(seq uint64) (json []byte, ok bool) {
	if first := h.view.First; seq < first && h.load(seq, seq, first-1) != nil {
		return nil, false
	}
	return h.Lookup(seq)
}

// Explain replaces an error that only says that Lookup has failed by its cause.
func (h *History) Explain(err error) error {
	if errors.Is(err, window.ErrHistory) || errors.Is(err, edit.ErrHistory) {
		return h.err
	}
	if errors.Is(err, run.ErrTooLarge) {
		return ErrTooLarge.New(err.Error())
	}
	return err
}

// Forget drops the messages that were read, for a view that has changed.
func (h *History) Forget() { h.run = h.run[:0] }

// load reads the messages from .. to, at least the first, unless the last run has the seq wanted.
func (h *History) load(wanted, from, to uint64) error {
	if h.has(wanted) {
		return nil
	}
	if err := h.coverOld(wanted); err != nil {
		return err
	}
	h.Forget()
	text, next, err := h.appendOld(append(h.text[:0], '['), from, to, historyBytes)
	if err != nil {
		h.err = err
		return err
	}
	h.from, h.text = from, append(text, ']')
	h.largest = 0
	for all := jsonscan.Array(h.text, 0); all.Next(); {
		h.run = append(h.run, all.Value())
		h.largest = max(h.largest, len(all.Value()))
	}
	if uint64(len(h.run)) != next-from {
		h.Forget()
		h.err = errHistory
		return errHistory
	}
	return nil
}

// lostMessages is an error of Config.Archive: the archive has confirmed the messages once, and has
// lost them.
type lostMessages interface {
	error
	LostThrough() (seq uint64)
}

// appendOld appends the messages from .. to, all of them older than memory, up to maxBytes (at
// least one).
//
// What is archived may have left memory without getting into a history file, what is not is in one:
// so the archive's part ends at archived_seq, and history may follow it as well as precede it.
func (h *History) appendOld(dst []byte, from, to uint64, maxBytes int) (_ []byte, next uint64, err error) {
	s, v := h.store, h.view
	began, next := len(dst), from
	here := []byte(v.HistoryID())
	var lost lostMessages
	take := func(read func(dst, id []byte, from, to uint64, maxBytes int) ([]byte, uint64, error), to uint64) {
		at := len(dst)
		if next > to || at-began >= maxBytes {
			return
		}
		if at > began {
			dst = append(dst, ',')
		}
		comma := len(dst)
		var failed error
		if dst, next, failed = read(dst, here, next, to, maxBytes-(at-began)); len(dst) == comma {
			dst = dst[:at]
		}
		if !errors.As(failed, &lost) {
			err = errors.Join(err, failed)
		}
	}
	take(s.Node.AppendHistory, to)
	if next <= v.Archived && s.Archive != nil {
		take(s.Archive, min(to, v.Archived))
		if next > v.Archived {
			take(s.Node.AppendHistory, to)
		}
	}
	switch {
	case h.follower && (err != nil || lost != nil || next == from): // the leader may have it
		return nil, from, ErrNotLeader
	case next > from: // what was read before an error is good
		return v.WithoutErased(dst, began, from), next, nil
	case errors.Is(err, shard.ErrAbandoned):
		return nil, from, ErrSlowDisk
	case err == nil && lost != nil:
		h.logUnreadable(from, lost)
		through := lost.LostThrough()
		return nil, from, ErrMessagesLost.New(fmt.Sprintf("messages %d to %d are lost: neither this node nor the archive has them any more; "+
			"continue with from_seq=%d", from, through, through+1))
	}
	h.logUnreadable(from, err)
	// An archived message may only be out of reach for now.
	if errors.Is(err, state.ErrCorrupt) && from > v.Archived {
		return nil, from, ErrCorrupt.New("older messages of this context are corrupt; replace it with fastpaca restore --context ID --replace, or purge it")
	}
	return nil, from, errHistory
}

// logUnreadable logs that old messages could not be read from disk or archive; err names the file.
func (h *History) logUnreadable(seq uint64, err error) {
	if err == nil {
		err = errors.New("they are neither in a history file of this node nor in an archive")
	}
	h.store.Logger.Line(ops.LevelError, "history_unreadable").Str("context_id", h.view.ID()).Uint("seq", seq).Str("error", err.Error()).
		Send("older messages of a context cannot be read; check the archive or the file that the error names")
}
