package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/checkpoints"
)

// A LangGraph thread has copies of its messages in the checkpoints, and a run has them in its memory. So a
// purge erases those copies too, and a saver may not store the id again.

// recordBatchBytes bounds an append of cleaned records, unless one alone is larger.
const recordBatchBytes = 256 << 10

// errThreadChanged means that a saver has written while its records were cleaned.
var errThreadChanged = errors.New("the thread has changed")

// cleanCheckpoints prepares the purge of messages of View, if a saver has stored them. It returns the seqs with the
// records to erase. The precondition of p is then the version whose records it has seen.
func (op *Op) cleanCheckpoints(history *History, seqs []ring.Range, p Purge) ([]ring.Range, Purge, error) {
	search, isThread := checkpoints.NewSearch(), false
	for _, r := range seqs {
		for seq := r.From; seq <= r.To; seq++ {
			message, err := history.Message(seq)
			if errors.Is(err, ErrMessagesLost) || errors.Is(err, ErrCorrupt) {
				continue // it must still be possible to purge it
			}
			if err != nil {
				return nil, p, err
			}
			isThread = isThread || checkpoints.IsMessage(message)
			if isThread { // an edit by another program follows the saver's version
				search.Purges(message)
			}
		}
	}
	if !isThread {
		return seqs, p, nil
	}
	v := &op.View
	if p.IfVersion != nil && *p.IfVersion != v.Version {
		return nil, p, op.CheckVersion(*p.IfVersion, v.Version)
	}
	if err := op.CheckMetadataVersion(p.IfMetadata, v.Ext.MetadataVersion); err != nil {
		return nil, p, err
	}
	for seq := uint64(1); seq <= v.Last; seq++ {
		if ring.Overlap(seqs, seq, seq) {
			continue
		}
		entry, ok := history.forward(seq)
		if !ok {
			return nil, p, history.Explain(errHistory)
		}
		if err := search.Read(seq, entry); err != nil {
			return nil, p, ErrTooLarge.New(err.Error())
		}
	}
	plan := search.Plan(v.Last)
	version, err := op.appendRecords(plan.Append, v.Version)
	var records []ring.Range
	for _, seq := range plan.Erase {
		records = append(records, ring.Range{From: seq, To: seq})
	}
	p.IfVersion = &version
	return ring.Union(seqs, records), p, err
}

// appendRecords adds records to the log of a context with this version, and returns the new one.
func (op *Op) appendRecords(records [][]byte, version uint64) (uint64, error) {
	other := op.store.NewOp() // op has the plan of the purge
	defer other.Reset()
	for len(records) > 0 {
		n, size := 1, len(records[0])
		for n < min(len(records), state.LogOnlyMax) && size+len(records[n]) <= recordBatchBytes {
			size += len(records[n])
			n++
		}
		other.ID, other.Owner, other.target = op.ID, op.Owner, op.View.Context()
		text := fmt.Appendf(nil, `{"if_version":%d,"messages":[%s]}`, version, bytes.Join(records[:n], []byte(",")))
		r, err := other.Append(Write{Body: text, LogOnly: n})
		if errors.Is(err, ErrConflict) {
			return 0, errThreadChanged
		}
		if err != nil {
			return 0, err
		}
		version, records = r.Version, records[n:]
	}
	return version, nil
}

// markedPurgedIDs returns the ids that a saver's entries in the parsed append name, and that have the mark of a purge.
// It follows Prepare.
func (op *Op) markedPurgedIDs() (ids []string) {
	if op.stored == nil || len(op.stored.PurgedIDs) == 0 {
		return nil
	}
	for i := range op.Parser.Len() {
		fields := op.Parser.Message(i).Fields
		if !bytes.Contains(fields, []byte(`"langgraph"`)) {
			continue
		}
		for _, id := range checkpoints.NamedIDs(slices.Concat([]byte{'{'}, fields, []byte{'}'})) {
			if op.stored.HasPurgedID(op.ID, []byte(id)) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// rejectPurgedIDs rejects a write that stores a purged message again. marked are those of its ids that have the
// mark of a purge. The error names the ids, so that the client can go on without them.
func (op *Op) rejectPurgedIDs(marked []string) error {
	if len(marked) == 0 {
		return nil
	}
	f, err := op.OpenFinder()
	if err != nil {
		return err
	}
	defer f.Close()
	var purged []string
	for _, id := range marked {
		// The purge of an earlier version, as after a redaction, leaves the id in use.
		remaining, err := f.Oldest(id)
		if err != nil {
			return err
		}
		if remaining == 0 {
			purged = append(purged, id)
		}
	}
	if len(purged) == 0 {
		return nil
	}
	return ErrConflict.New("messages with these ids were purged, and nothing was written; leave them out, or give a new text a new id",
		Detail{"purged_ids", purged})
}
