package edit

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/edit/ids"
)

var (
	// ErrHistory means that Finder.Message or Finder.Forward has failed.
	ErrHistory = errors.New("edit: older messages cannot be read")
	// ErrIndexing means that a request has run out of time. The next one goes on where it ended.
	ErrIndexing = errors.New("the message ids of this long history are still being indexed, and nothing was written; retry shortly")
)

// FollowRun is the number of messages that a request adds to the index even if it is late.
const FollowRun = 4096

// Finder finds the messages of a context by their ids.
type Finder struct {
	View *state.View
	// Message reads one message of the log. Forward does the same for a walk toward the end.
	Message, Forward state.History
	// Index is that of the context, and the Finder's alone while it is in use.
	Index *ids.Index
	// Late reports whether the request has spent its time for indexing.
	Late func() bool
}

// read returns a message of the log, valid until the next call.
func (f *Finder) read(seq uint64) ([]byte, error) {
	json, ok := f.Message(seq)
	if !ok {
		return nil, ErrHistory
	}
	return json, nil
}

// isLive reports whether a message is in the live view.
func (f *Finder) isLive(seq uint64) bool {
	_, live := f.View.Ext.Edits.Place(seq)
	return live
}

// Find returns the newest message of the live view with this id; seq is 0 if there is none. json is
// valid until the next message is read.
func (f *Finder) Find(id string) (seq uint64, json []byte, err error) {
	if err := f.follow(); err != nil {
		return 0, nil, err
	}
	f.Index.Find(hashOf(id), func(at uint64) bool {
		if !f.isLive(at) {
			return true
		}
		var text []byte
		text, err = f.read(at)
		if err == nil && HasID(text, id) {
			seq, json = at, text
		}
		return err == nil && seq == 0
	})
	if err != nil || seq > 0 {
		return seq, json, err
	}
	seq, json, err = f.generated(id)
	if seq == 0 || !f.isLive(seq) {
		return 0, nil, err
	}
	return seq, json, nil
}

// Candidates returns the messages of the log that may have this id, the newest first.
func (f *Finder) Candidates(id string) (seqs []uint64, err error) {
	if err := f.follow(); err != nil {
		return nil, err
	}
	f.Index.Find(hashOf(id), func(seq uint64) bool {
		seqs = append(seqs, seq)
		return true
	})
	return seqs, nil
}

// under returns the messages of the log with this id, live or not.
func (f *Finder) under(id string) (seqs []ring.Range, err error) {
	candidates, err := f.Candidates(id)
	if err != nil {
		return nil, err
	}
	slices.Sort(candidates) // neighbors are read together
	for _, at := range candidates {
		text, err := f.read(at)
		if err != nil {
			return nil, err
		}
		if HasID(text, id) {
			seqs = append(seqs, ring.Range{From: at, To: at})
		}
	}
	return ring.Union(seqs, nil), nil
}

// EverHad returns the oldest and the newest message of the log with this id, 0 if there is none.
func (f *Finder) EverHad(id string) (first, last uint64, err error) {
	seqs, err := f.under(id)
	if len(seqs) == 0 {
		return 0, 0, err
	}
	return seqs[0].From, seqs[len(seqs)-1].To, nil
}

// generated returns the message that an id names which the server made up for a message without
// one: msg_7 in format=ai-sdk, msg_seq_7 in the Conversations API. seq is 0 for any other id.
func (f *Finder) generated(id string) (seq uint64, json []byte, err error) {
	seq = generatedSeq(id)
	if seq == 0 || seq > f.View.Last {
		return 0, nil, nil
	}
	// A client may choose such ids, too. Once it has used one, the id is the client's.
	own, _, err := f.EverHad(id)
	if err != nil || own > 0 || f.View.PurgedSeq([]byte(id)) > 0 {
		return 0, nil, err
	}
	json, err = f.read(seq)
	if err != nil || rawID(json) != nil {
		return 0, nil, err
	}
	return seq, json, nil
}

// generatedSeq returns the seq in an id that has the form of a generated one, or 0.
func generatedSeq(id string) uint64 {
	digits, found := strings.CutPrefix(id, "msg_")
	digits = strings.TrimPrefix(digits, "seq_")
	seq, err := strconv.ParseUint(digits, 10, 53)
	if !found || err != nil || digits[0] == '0' {
		return 0
	}
	return seq
}

// follow adds what was written since to the index.
func (f *Finder) follow() error {
	v := f.View
	f.Index.Of(ids.Life{CreatedMs: v.CreatedMs(), Born: v.Ext.Born})
	first := f.Index.Through() + 1
	for seq := first; seq <= v.Last; seq++ {
		json, ok := f.Forward(seq)
		if !ok {
			return ErrHistory
		}
		hash := uint64(0)
		if id := rawID(json); id != nil {
			hash = max(jsonscan.Hash(id), 1)
		}
		f.Index.Add(seq, hash)
		if (seq-first+1)%FollowRun == 0 && seq < v.Last && f.Late() {
			return ErrIndexing
		}
	}
	return nil
}

func hashOf(id string) uint64 {
	var quoted [128]byte
	return jsonscan.Hash(jsonscan.AppendQuoted(quoted[:0], id))
}

// rawID returns the id of a stored message as JSON, nil if it has none.
func rawID(stored []byte) []byte {
	fields := bytes.TrimPrefix(stored, []byte{'{'})
	return state.MessageID(bytes.TrimSuffix(fields, []byte{'}'}))
}

// idOf returns the id of a stored message, "" if it has none.
func idOf(stored []byte) string {
	if raw := rawID(stored); raw != nil {
		return string(jsonscan.Text(nil, raw))
	}
	return ""
}

// HasID reports whether a stored message has this id.
func HasID(stored []byte, id string) bool { return jsonscan.Equal(rawID(stored), id) }
