package httpd

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store/turn"
)

// turnLog implements turn.Log for w.view. Once a read has failed, the history seems to end.
type turnLog struct {
	*past
	identity uint64
	firstKey uint64 // of the cached fingerprints; set by print
	failed   bool

	// purged are the purged seqs that purgedSeqs has found so far. unread are the other seqs
	// outside the live view that it has yet to read. Both are set once listed is.
	purged, unread []ring.Range
	listed         bool
}

func (l *turnLog) Last() uint64 { return l.w.view.Last }

func (l *turnLog) Down(place uint64) uint64 {
	if l.failed {
		return 0
	}
	return l.w.view.Ext.Edits.Down(place)
}

func (l *turnLog) Shown(place uint64) turn.Print {
	return l.print(l.w.view.Ext.Edits.Shown(place))
}

func (l *turnLog) Former(place uint64) (print turn.Print, purged bool) {
	switch {
	case l.w.view.Ext.Edits.Shown(place) == place:
		return turn.Print{}, false
	case l.CountPurged(place, place) > 0:
		if stored, _ := l.openPrint(place); !stored.IsBlank() {
			return stored, true
		}
		memory := &l.s.turns.Memory
		return cmp.Or(memory.Get(l.readKey(place)), memory.Get(expectedKey(l.w.id, place)), l.Resent(place)), true
	}
	return l.print(place), false
}

func (l *turnLog) Resent(place uint64) turn.Print {
	_, beforePurge := l.openPrint(place)
	return cmp.Or(l.s.turns.Memory.Get(l.resentKey(place)), beforePurge)
}

func (l *turnLog) CountPurged(from, to uint64) (n int) {
	erased := l.purgedSeqs(from)
	first, _ := slices.BinarySearchFunc(erased, from, func(r ring.Range, seq uint64) int { return int(int64(r.To - seq)) })
	for _, r := range erased[first:] {
		if r.From > to || from > to {
			break
		}
		n += int(min(r.To, to) + 1 - max(r.From, from))
	}
	return n
}

// purgedSeqs returns the seqs of the purged messages, at least those from a seq on. Ext.Erased
// lacks those that were purged before an import, which show only as placeholders outside the live
// view. A request without a history asks only for the newest exchange, and so reads no others.
func (l *turnLog) purgedSeqs(from uint64) []ring.Range {
	if !l.listed {
		ext := l.w.view.Ext
		l.purged, l.unread = ext.Erased, ring.Without(ext.Edits.Ranges(), ext.Erased)
		l.listed = true
	}
	oldest := l.Last() - min(l.Last(), turn.MaxCompared) + 1
	var imported []ring.Range
	for len(l.unread) > 0 && l.unread[len(l.unread)-1].To >= from {
		r := l.unread[len(l.unread)-1]
		l.unread = l.unread[:len(l.unread)-1]
		for seq := max(r.From, oldest); seq <= r.To; seq++ {
			if l.print(seq).IsErased() {
				imported = append(imported, ring.Range{From: seq, To: seq})
			}
		}
	}
	if len(imported) > 0 {
		l.purged = ring.Union(l.purged, imported)
	}
	return l.purged
}

// print returns the fingerprint of a message. One that has left memory is read only once.
func (l *turnLog) print(seq uint64) turn.Print {
	prints := &l.s.turns.Prints
	if l.firstKey == 0 {
		l.firstKey = turn.Key([3]uint64{l.identity, l.w.view.Ext.PriorVersion})
	}
	key := l.firstKey + seq // so a history is read from adjacent slots
	print, known := prints.Get(key)
	if known || l.failed {
		return print
	}
	json, ok := l.message(seq)
	if !ok {
		l.failed = true
		return turn.Print{}
	}
	print = prints.Of(json)
	prints.Put(key, print)
	if !print.IsErased() { // a placeholder says nothing about the text
		l.s.turns.Memory.Put(l.readKey(seq), print)
	}
	return print
}

// readKey is the key of a fingerprint that outlasts the purge of its message.
func (l *turnLog) readKey(seq uint64) uint64 { return turn.Key([2]uint64{l.identity, seq}) }

// resentKey is the key of the client's version of the message at a place.
func (l *turnLog) resentKey(place uint64) uint64 { return turn.Key(l.readKey(place)) }
