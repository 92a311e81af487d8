package store

import "cmp"

// A request loads more than it returns: a window looks at older messages, a claim at all that no summary covers, and
// the first use of an id, like a search, at the whole log. Each takes room before it loads a large message, so that
// any number of them fit into the node's memory.

const (
	// loadCopies is how often a walk holds an old message: compressed, and as JSON.
	loadCopies = 2
	// keptBytes is the room of a reader that keeps what it loads. It is taken at once, because readers that took it piece
	// by piece would all wait with full hands.
	keptBytes = 32 << 20
)

// LoadRoom admits the large messages that a History loads.
type LoadRoom interface {
	// Cover raises the reader's room to at least so many bytes. It may wait, and fails if there is no room.
	Cover(bytes int) error
}

// Within returns h for a walk that takes room before it loads a large message. A read can then fail for lack of room,
// so it is not for callers that pass over errors.
func (h History) Within(room LoadRoom) History {
	h.room = room
	return h
}

// coverBody precedes the read of a message from View.First on.
func (h *History) coverBody(seq uint64) error {
	// A window has planned for these by their sizes.
	if h.room == nil || h.keeps || !h.view.HasBodies() {
		return nil
	}
	return h.cover(h.view.MessagesLen(seq, seq))
}

// coverOld precedes the load of an older message. The archive tells no sizes, so the previous load counts too.
func (h *History) coverOld(seq uint64) error {
	if h.room == nil {
		return nil
	}
	_, _, stored := h.block(seq)
	return h.cover(max(stored, h.largest))
}

func (h *History) cover(size int) error {
	if size <= FreeLoad {
		return nil
	}
	cost := loadCopies * size
	if h.keeps {
		cost = max(cost, keptBytes)
	}
	err := h.room.Cover(cost)
	h.err = cmp.Or(err, h.err)
	return err
}

// coverClaim takes the room for the messages of a claim, beside those that History loads.
func (op *Op) coverClaim() error {
	v := &op.View
	from := max(v.First, v.Ext.Origin())
	if op.Room == nil || from > v.Last {
		return nil
	}
	size := min(v.MessagesLen(from, v.Last), keptBytes)
	if size <= FreeLoad {
		return nil
	}
	return op.Room.Cover(size)
}
