package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/history"
)

// From RulesContract on, the cold tier has the pages of a long context in pieces. Each piece is a
// record of its own, named by its sum, so a snapshot writes only those that have changed:
//
//	0 u16 | page image ...
//
// The record of the context has a reference in place of those pages, which counts as one page:
//
//	0 u32 | sum u64
//
// The stub lists the sums too, so that a snapshot alone says what is garbage.
const (
	// pieceBytes is the size from which a piece ends with its page. An append rewrites about half
	// of that, and a load takes one read for each piece.
	pieceBytes = 32 << 10
	// pieceMark tells a piece from a context, which begins with the length of its id.
	pieceMark = 2
)

// piece is a run of pages.
type piece struct {
	from, to int // index of the first page, and of the one after the last
	sum      uint64
	size     int
}

// cutPieces returns the pieces of a log. The pages after the last one stay in the context's record.
// An append changes no piece but the last. room is scratch memory.
func cutPieces(v *ring.View[Ext], room *rawBuffer) (pieces []piece) {
	from, size := 0, 0
	for i := range v.Pages() {
		size += v.Page(i).Len()
		if size < pieceBytes {
			continue
		}
		p := piece{from: from, to: i + 1}
		raw := p.encode(v, room)
		p.sum, p.size = recordSum(raw), len(raw)
		pieces = append(pieces, p)
		from, size = i+1, 0
	}
	return pieces
}

// encode returns the record of p. It lies in room.
func (p *piece) encode(v *ring.View[Ext], room *rawBuffer) []byte {
	room.b = append(room.b[:0], make([]byte, pieceMark)...)
	for i := p.from; i < p.to; i++ {
		room.b = v.Page(i).Append(room.b)
	}
	return room.b
}

// appendReference appends the reference to p.
func (p *piece) appendReference(b []byte) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint32(b, 0), p.sum)
}

// piece gives ctx the pages of the piece with this sum.
func (d *stateDecoder) piece(ctx *Context, sum uint64) {
	if d.readPiece == nil {
		d.fail("context %q has a page of no size", ctx.id)
		return
	}
	pages := stateDecoder{c: &chunkReader{done: true}, n: d.n}
	pages.c.raw, pages.err = d.readPiece(sum)
	pages.skip(pieceMark)
	for len(pages.c.raw) > 0 && pages.err == nil {
		pages.page(ctx)
	}
	d.err = pages.err
}

// appendPieces appends the Refs of the pieces that a stub lists.
func (o *outline) appendPieces(refs history.Refs, ordinal uint32) history.Refs {
	for _, sum := range o.pieces {
		refs = append(refs, history.Ref{Ordinal: ordinal, Sum: sum})
	}
	return refs
}

// addRecords gives the cold tier the record of a context, and those of its pieces that it lacks. It
// returns the sums of all pieces, in ascending order.
func (w *slotWriter) addRecords(own history.Ref, item *capturedContext) (sums []uint64, err error) {
	// The cold tier takes records in the order of their sums.
	all := append(slices.Clone(item.pieces), piece{sum: own.Sum})
	slices.SortFunc(all, func(a, b piece) int { return cmp.Compare(a.sum, b.sum) })
	for _, p := range all {
		ref := history.Ref{Ordinal: own.Ordinal, Sum: p.sum}
		switch {
		case ref == own:
			err = w.c.coldWriter.Add(ref, w.record.b)
		case w.c.oldPieces.Has(ref) && w.c.coldWriter.Has(ref):
			// Has alone would not do: after a start, the cold tier also lists garbage that a
			// purge has overwritten. A piece of the last snapshot was never garbage.
			sums = append(sums, p.sum)
		default:
			sums = append(sums, p.sum)
			err = w.c.coldWriter.Add(ref, p.encode(&item.view, &w.piece))
		}
		if err != nil {
			return nil, err
		}
	}
	return sums, nil
}
