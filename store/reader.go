package store

import (
	"cmp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store/run"
)

// A response with messages is made in three steps: it is planned from sizes and keys, it takes room,
// and only then its messages are read, into one buffer. So a request that is rejected has loaded almost
// nothing.
//
// History files and the archive have neither sizes nor keys, and large messages of older releases have
// no key. A plan has to read such messages. It first takes the room of a full page, and keeps that much
// of them for the response.

// Room is the memory for the response to an operation.
type Room interface {
	// Reserve makes the response's share so many bytes. It may wait, and fails if there is no room.
	Reserve(bytes int) error
	LoadRoom
}

// FreeLoad is how much an operation may load before it has room.
const FreeLoad = 1 << 20

// Reader plans and reads the messages of one response.
type Reader struct {
	history   History
	room      Room
	pageBytes int

	loaded      map[uint64]loadedMessage // by seq
	loadedBytes int
	reserved    int // of room

	// A load of old messages takes those along that a walk will probably want next.
	backward bool
	ahead    uint64
}

// loadedMessage is a message that a plan had to read.
type loadedMessage struct {
	json []byte // nil: there was no room to keep it
	size int
	step ring.Key // see run.KeyOfStep
}

// Reader returns a Reader of View, for pages of at most so many bytes. It replaces the previous one.
func (op *Op) Reader(pageBytes int) *Reader {
	op.reader = Reader{history: op.History(), room: op.Room, pageBytes: pageBytes, ahead: 1}
	return &op.reader
}

// Reserve takes the room for a response that is planned.
func (r *Reader) Reserve(bytes int) error {
	if r.reserved > 0 && bytes > r.reserved {
		// It gives its room back while it waits for more.
		for seq, m := range r.loaded {
			m.json = nil
			r.loaded[seq] = m
		}
	}
	r.reserved = bytes
	if r.room == nil {
		return nil
	}
	return r.room.Reserve(bytes)
}

// Live returns the live view.
func (r *Reader) Live() run.Live {
	v := r.history.view
	return run.Live{Edits: v.Ext.Edits, Last: v.Last, Key: r.stepKey}
}

// Message returns a message of the log, valid until the next call. It takes no room.
func (r *Reader) Message(seq uint64) ([]byte, error) {
	if json := r.loaded[seq].json; json != nil {
		return json, nil
	}
	return r.history.Message(seq)
}

// size returns the bytes of a message of the log.
func (r *Reader) size(seq uint64) (int, error) {
	if v := r.history.view; seq >= v.First {
		return v.MessagesLen(seq, seq), nil
	}
	err := r.load(seq)
	return r.loaded[seq].size, err
}

// hasID reports whether a message of the log has this id.
func (r *Reader) hasID(seq uint64, id string) (bool, error) {
	key, err := r.key(seq)
	return key.ID == run.HashID([]byte(id)), err
}

func (r *Reader) key(seq uint64) (ring.Key, error) {
	if key, noted := r.history.view.Key(seq); noted {
		return key, nil
	}
	json, err := r.inspect(seq)
	return run.KeyOf(json), err
}

func (r *Reader) stepKey(seq uint64) (ring.Key, error) {
	if key, noted := r.history.view.Key(seq); noted {
		return key, nil
	}
	if r.isOnDisk(seq) {
		err := r.load(seq)
		return r.loaded[seq].step, err
	}
	json, err := r.history.Message(seq)
	return run.KeyOfStep(json), err
}

// beginsExchange reports whether a message is a question that needs no earlier message.
func (r *Reader) beginsExchange(seq uint64) (bool, error) {
	if flags := r.history.view.Slot(seq).Flags; flags&ring.FlagCurrent != 0 {
		return flags&(ring.FlagBegins|ring.FlagToolResult) == ring.FlagBegins, nil
	}
	json, err := r.inspect(seq)
	m := message.Message{Valid: true}
	return err == nil && m.Read(json) == nil && m.Begins && !m.Has(message.KindResult), err
}

// inspect is Message for a plan.
func (r *Reader) inspect(seq uint64) ([]byte, error) {
	if r.isOnDisk(seq) {
		if err := r.load(seq); err != nil {
			return nil, err
		}
	}
	return r.Message(seq)
}

func (r *Reader) isOnDisk(seq uint64) bool {
	v := r.history.view
	return seq < v.First || v.HasBodies() && v.BodyAt(seq) != nil && v.MessagesLen(seq, seq) >= ring.LargeMessage
}

// load adds a message that is on disk to r.loaded.
func (r *Reader) load(seq uint64) error {
	v := r.history.view
	if _, done := r.loaded[seq]; done {
		return nil
	}
	if seq < v.First {
		return r.loadOld(seq)
	}
	if err := r.beforeLoad(v.MessagesLen(seq, seq)); err != nil {
		return err
	}
	json, err := r.history.Message(seq)
	if err == nil {
		r.add(seq, json)
	}
	return err
}

// loadOld is load for a message in a history file or the archive.
func (r *Reader) loadOld(seq uint64) error {
	h := &r.history
	first, last, stored := h.block(seq)
	if err := r.beforeLoad(stored); err != nil {
		return err
	}
	more := min(r.ahead, cmp.Or(h.runMax, r.ahead)) - 1
	from, to := seq, min(seq+more, last)
	if r.backward {
		from, to = seq-min(more, seq-first), seq
	}
	if err := h.loadWith(seq, from, to); err != nil {
		return err
	}
	r.ahead += uint64(len(h.run)) // a run may have many more steps
	if r.add(h.from, h.run...) {
		h.text = nil // the next load must not overwrite them
	}
	return nil
}

// beforeLoad takes the room of a page, if a load of at least so many bytes needs room.
func (r *Reader) beforeLoad(bytes int) error {
	if r.loadedBytes+bytes <= FreeLoad || r.reserved >= r.pageBytes {
		return nil
	}
	return r.Reserve(r.pageBytes)
}

// add notes consecutive messages, and reports whether it keeps their JSON.
func (r *Reader) add(first uint64, messages ...[]byte) (keeps bool) {
	if r.loaded == nil {
		r.loaded = map[uint64]loadedMessage{}
	}
	keeps = r.loadedBytes < r.pageBytes
	for i, json := range messages {
		m := loadedMessage{size: len(json), step: run.KeyOfStep(json)}
		if keeps {
			m.json = json
		}
		r.loaded[first+uint64(i)] = m
		r.loadedBytes += len(json)
	}
	return keeps
}
