package state

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/ring"
)

// The members of a snapshot for a history that was edited:
//
//	edits:   ranges | moves                            ring.Edits, the last range included
//	edited:  version u64 | restored u64 | bare u64 | forgotten u64 | traces u32
//	         traces times (version u64 | first u64 | used u64 | ranges | moves)
//
//	erased:  ranges | traces u32 | traces times (version u64 | ranges)
//	         Ext.Erased, and EditTrace.Erased of those that have some
//
//	ranges:  n u32 | n times (from u64 | to u64)
//	moves:   n u32 | n times (place u64 | seq u64)

// appendEdits appends the members of x, if it has them.
func appendEdits(dst []byte, x *Ext) []byte {
	if e := x.Edits; e != nil {
		at := len(dst)
		dst = appendMember(dst, moreEdits, 0)
		dst = appendMoves(appendRanges(dst, e.Ranges()), e.Moved)
		endMember(dst, at)
	}
	if l := x.Edited; l != nil {
		at := len(dst)
		dst = appendMember(dst, moreEdited, 0)
		for _, n := range [...]uint64{l.Version, l.Restored, l.Bare, l.Forgotten} {
			dst = binary.LittleEndian.AppendUint64(dst, n)
		}
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(l.Traces)))
		for i := range l.Traces {
			t := &l.Traces[i]
			for _, n := range [...]uint64{t.Version, t.First, t.Used} {
				dst = binary.LittleEndian.AppendUint64(dst, n)
			}
			dst = appendMoves(appendRanges(dst, t.Gone), t.Moved)
		}
		endMember(dst, at)
	}
	return dst
}

func appendRanges(dst []byte, list []ring.Range) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
	for _, r := range list {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, r.From), r.To)
	}
	return dst
}

func appendMoves(dst []byte, list []ring.Move) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
	for _, m := range list {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, m.Place), m.Seq)
	}
	return dst
}

// pairs reads a list of pairs of numbers.
func pairs[T any](r *wire.Reader, one func(a, b uint64) T) (list []T) {
	n := int(r.U32())
	if n > len(r.Rest)/16 {
		r.Bad = true
		return nil
	}
	for ; n > 0; n-- {
		a := r.U64()
		list = append(list, one(a, r.U64()))
	}
	return list
}

func ranges(r *wire.Reader) []ring.Range {
	return pairs(r, func(from, to uint64) ring.Range { return ring.Range{From: from, To: to} })
}

func moves(r *wire.Reader) []ring.Move {
	return pairs(r, func(place, seq uint64) ring.Move { return ring.Move{Place: place, Seq: seq} })
}

// decodeEdits reads what appendEdits wrote. Whether it can be is for ring.Edits.Valid to say.
func decodeEdits(r *wire.Reader) *ring.Edits {
	away := ranges(r)
	return ring.NewEdits(away, moves(r))
}

func decodeEdited(r *wire.Reader) *EditLog {
	l := &EditLog{Version: r.U64(), Restored: r.U64(), Bare: r.U64(), Forgotten: r.U64()}
	for n := r.U32(); n > 0 && !r.Bad; n-- {
		l.Traces = append(l.Traces, EditTrace{
			Version: r.U64(), First: r.U64(), Used: r.U64(), Gone: ranges(r), Moved: moves(r),
		})
	}
	return l
}

// appendErased appends the member erased.
func appendErased(dst []byte, x *Ext) []byte {
	at := len(dst)
	dst = appendRanges(appendMember(dst, moreErased, 0), x.Erased)
	count, n := len(dst), uint32(0)
	dst = append(dst, 0, 0, 0, 0)
	for i := range x.Edited.Traces {
		if t := &x.Edited.Traces[i]; len(t.Erased) > 0 {
			dst = appendRanges(binary.LittleEndian.AppendUint64(dst, t.Version), t.Erased)
			n++
		}
	}
	binary.LittleEndian.PutUint32(dst[count:], n)
	endMember(dst, at)
	return dst
}

// decodeErasedSeqs reads what appendErased wrote. The traces of x are there already.
func decodeErasedSeqs(r *wire.Reader, x *Ext) (ok bool) {
	x.Erased = ranges(r)
	for n := r.U32(); n > 0 && !r.Bad; n-- {
		t := x.Edited.trace(r.U64())
		if t == nil {
			return false
		}
		t.Erased = ranges(r)
	}
	return !r.Bad && x.Edited != nil && ring.Ascending(x.Erased)
}
