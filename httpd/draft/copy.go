package draft

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"time"
)

// relayed is an event of Board.Relay, as the other node reads it.
type relayed struct {
	Type   string            `json:"type"`
	Key    string            `json:"key"`
	Offset uint64            `json:"offset"`
	TTLMs  int64             `json:"ttl_ms"`
	Text   *string           `json:"text"`
	Chunks []json.RawMessage `json:"chunks"`
	Ended  string            `json:"ended"`
	Seq    uint64            `json:"seq"`
}

var errApart = errors.New("the drafts of the leader do not continue this node's copy")

// Follow claims the board for a goroutine that copies the leader's drafts. It returns false if
// there is one, or no reader, or this node leads itself.
func (b *Board) Follow() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.followed || b.leads || b.readers.Load() == nil {
		return false
	}
	b.followed = true
	return true
}

// Needed says whether the goroutine of Follow is to go on.
func (b *Board) Needed() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.leads && b.readers.Load() != nil
}

// Unfollow ends the claim of Follow.
func (b *Board) Unfollow() {
	b.mu.Lock()
	b.followed = false
	b.mu.Unlock()
}

// Copy takes over an event of the leader's.
func (b *Board) Copy(event []byte, now time.Time) error {
	if string(event) == syncedEvent {
		return nil
	}
	var e relayed
	if err := json.Unmarshal(event, &e); err != nil || e.Type != "draft" {
		return err // a kind of event that only newer versions know
	}
	err := b.copy(&e, now)
	b.changed()
	return err
}

func (b *Board) copy(e *relayed, now time.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := Write{Key: e.Key, TTL: time.Duration(e.TTLMs) * time.Millisecond, Chunks: e.Chunks != nil}
	if e.Text != nil {
		w.Data = []byte(*e.Text)
	}
	for _, chunk := range e.Chunks {
		w.Data = append(append(w.Data, chunk...), '\n')
	}
	d := b.find(e.Key)
	switch {
	case b.leads:
		return errApart
	case d == nil:
		var code Code
		if d, code = b.add(&w); code != OK {
			return errApart
		}
	case d.end == Saved && !d.rest:
		return nil
	}
	if e.Ended != "" {
		b.copyEnd(d, e, now)
		return nil
	}
	if e.Offset == 0 {
		d.held, d.offset = 0, 0
	}
	if e.Seq > 0 && !d.rest { // its message is there: only ReadUI wants the text
		d.end, d.first, d.rest, d.due = Saved, e.Seq, true, now.Add(savedKept)
	}
	if d.offset != e.Offset || b.put(d, &w) != OK {
		return errApart
	}
	if d.rest {
		d.end = Saved
	} else {
		d.due = time.Time{}
	}
	return nil
}

func (b *Board) copyEnd(d *draft, e *relayed, now time.Time) {
	i := slices.Index(ends[:], e.Ended)
	end := End(max(i, 0))
	if i < 0 || d.rest && end != Saved {
		return // only newer versions know this end, or this node's replica knows more
	}
	if end == Saved {
		d.first, d.rest, d.whole = e.Seq, false, 0
		if d.offset != e.Offset {
			d.whole = math.MaxInt
		}
	}
	b.finish(d, end, now)
}
