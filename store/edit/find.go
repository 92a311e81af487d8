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
	"github.com/fastpaca/context-store/store/run"
)

var (
	// ErrHistory means that Finder.Message or Finder.Forward has failed.
	ErrHistory = errors.New("edit: older messages cannot be read")
	// ErrIndexing means that a request has run out of time. The next one goes on where it ended.
	ErrIndexing = errors.New("the message ids of this long history are still being indexed, and nothing was written; retry shortly")
)

const (
	// A request adds FollowRun messages to the index even if it is late, or fewer if it has read FollowBytes.
	FollowRun   = 4096
	FollowBytes = 4 << 20
	// recentMax bounds the messages that are searched without the index.
	recentMax = 256
)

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

// key returns the key of a message of the log. It reads only a message that has none stored.
func (f *Finder) key(seq uint64) (ring.Key, error) {
	if key, noted := f.View.Key(seq); noted {
		return key, nil
	}
	json, err := f.read(seq)
	return run.KeyOf(json), err
}

// Find returns the newest message of the live view with this id, or 0. In a run that may be any step.
func (f *Finder) Find(id string) (seq uint64, err error) {
	hash := hashOf(id)
	if seq, err := f.findRecent(hash); err != nil || seq > 0 {
		return seq, err
	}
	if err := f.follow(); err != nil {
		return 0, err
	}
	f.Index.Find(hash, func(at uint64) bool {
		if !f.isLive(at) {
			return true
		}
		var key ring.Key
		key, err = f.key(at)
		if key.ID == hash {
			seq = at
		}
		return err == nil && seq == 0
	})
	if err != nil || seq > 0 {
		return seq, err
	}
	seq, err = f.generated(id)
	if seq == 0 || !f.isLive(seq) {
		return 0, err
	}
	return seq, nil
}

// findRecent is Find among the newest messages, in a chat with large ones. It returns 0 unless the index would have to
// read history first, where only a message itself tells its id.
func (f *Finder) findRecent(hash uint64) (uint64, error) {
	v := f.View
	if !v.HasBodies() || f.firstUnindexed() >= v.First {
		return 0, nil
	}
	for seq := v.Last; seq >= v.First && v.Last-seq < recentMax && !f.Late(); seq-- {
		if !f.isLive(seq) {
			continue
		}
		key, err := f.key(seq)
		if err != nil {
			return 0, err
		}
		if key.ID == hash {
			return seq, nil
		}
	}
	return 0, nil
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
	hash := hashOf(id)
	for _, at := range candidates {
		key, err := f.key(at)
		if err != nil {
			return nil, err
		}
		if key.ID == hash {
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
func (f *Finder) generated(id string) (seq uint64, err error) {
	seq = GeneratedSeq(id)
	if seq == 0 || seq > f.View.Last {
		return 0, nil
	}
	// A client may choose such ids, too. Once it has used one, the id is the client's.
	own, _, err := f.EverHad(id)
	if err != nil || own > 0 || f.View.PurgedSeq([]byte(id)) > 0 {
		return 0, err
	}
	key, err := f.key(seq)
	if err != nil {
		return 0, err
	}
	if key.ID == 0 {
		return seq, nil
	}
	stored, err := f.read(seq)
	if err != nil || hasStringID(stored) {
		return 0, err
	}
	return seq, nil
}

// hasStringID reports whether a stored message keeps its id in the formats whose ids are strings. One with a number
// gets a generated id there.
func hasStringID(stored []byte) bool {
	return rawID(stored) != nil && !state.HasNumericID(stored[1:len(stored)-1])
}

// GeneratedSeq returns the seq in an id that has the form of a generated one, or 0.
func GeneratedSeq(id string) uint64 {
	digits, found := strings.CutPrefix(id, "msg_")
	digits = strings.TrimPrefix(digits, "seq_")
	seq, err := strconv.ParseUint(digits, 10, 53)
	if !found || err != nil || digits[0] == '0' {
		return 0
	}
	return seq
}

// firstUnindexed returns the oldest seq of the view that the index lacks.
func (f *Finder) firstUnindexed() uint64 {
	f.Index.Of(ids.Life{CreatedMs: f.View.CreatedMs(), Born: f.View.Ext.Born})
	return f.Index.Through() + 1
}

// follow adds what was written since to the index.
func (f *Finder) follow() error {
	v := f.View
	first, bytesRead := f.firstUnindexed(), 0
	for seq := first; seq <= v.Last; seq++ {
		key, noted := v.Key(seq)
		if !noted {
			json, ok := f.Forward(seq)
			if !ok {
				return ErrHistory
			}
			key = run.KeyOf(json)
			bytesRead += len(json)
		}
		f.Index.Add(seq, key.ID)
		mayStop := (seq-first+1)%FollowRun == 0 || bytesRead >= FollowBytes
		if mayStop && seq < v.Last && f.Late() {
			return ErrIndexing
		}
	}
	return nil
}

func hashOf(id string) uint64 { return run.HashID([]byte(id)) }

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
