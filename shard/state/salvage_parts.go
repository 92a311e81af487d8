package state

import (
	"errors"

	"github.com/fastpaca/context-store/shard/history"
)

// PartSalvage lets SalvageSnapshot do without lost parts. A run has only stubs, which follow from the
// records of its places. The gaps say which places were purged, so none of those returns.
type PartSalvage struct {
	// Sums are those of the records that the cold tier lists for each place, the newest first.
	Sums map[uint32][]uint64

	// Unsure are the contexts of the runs that came out differently, so their records may be older.
	Unsure []string
	// Incomplete says that contexts may be missing or older.
	Incomplete bool
	// ReceiptsLost says that both copies of a part with gaps or receipts are lost.
	ReceiptsLost bool
}

// unknownID stands in a rebuilt run for a context without a record. No id has the byte 0.
const unknownID = "\x00"

// reader returns the source of parts for d, which reads a snapshot from its beginning into m.
func (s *PartSalvage) reader(d *stateDecoder, m *Machine, find func(sum uint64) []byte) ColdReader {
	return func(dst []byte, ref history.Ref) ([]byte, error) {
		if part := find(ref.Sum); part != nil {
			return append(dst, part...), nil
		}
		if ref.HasTwin() {
			s.ReceiptsLost, s.Incomplete = true, true
			return dst, errors.New("both copies are lost")
		}
		return append(dst, s.rebuildRun(d.c.parts.run, d.gaps, m, find)...), nil
	}
}

// rebuildRun returns a stub for each place of a run that is in no gap.
func (s *PartSalvage) rebuildRun(run Run, gaps []gap, m *Machine, find func(sum uint64) []byte) (part []byte) {
	var ids []string
	// An earlier gap may have reached into the run; m has those places already.
	for ordinal := max(run.From, m.Places()); ordinal < run.To; ordinal++ {
		if len(gaps) > 0 && gaps[0].from == ordinal {
			ordinal = gaps[0].to - 1
			gaps = gaps[1:]
			continue
		}
		ctx, sum := s.newestRecord(ordinal, m.index, find)
		if ctx == nil {
			part = appendStub(part, place{sum: 1}, &outline{listed: listed{id: []byte(unknownID)}})
			continue
		}
		ids = append(ids, ctx.id)
		part = appendStubOf(part, ctx, sum, m.Rules())
	}
	if recordSum(part) != run.sum {
		s.Unsure, s.Incomplete = append(s.Unsure, ids...), true
	}
	return part
}

// newestRecord returns the newest intact state of a place as of a log index, or nil. A snapshot that never
// got its name may have left later ones, on which the log would repeat its writes.
func (s *PartSalvage) newestRecord(ordinal uint32, index uint64, find func(sum uint64) []byte) (newest *Context, sum uint64) {
	for _, candidate := range s.Sums[ordinal] {
		ctx := salvageContext(candidate, find)
		if ctx != nil && ctx.entry <= index && (newest == nil || ctx.entry > newest.entry) {
			newest, sum = ctx, candidate
		}
	}
	return newest, sum
}

// appendStubOf appends the stub that a snapshot would write for ctx, whose record has this sum.
func appendStubOf(dst []byte, ctx *Context, sum uint64, rules uint32) []byte {
	item := ctx.captured()
	item.memory = ctx.bytes()
	w := slotWriter{c: &Captured{rules: rules, coldWriter: discardRecords{}}}
	p, _ := w.writeRecords(0, &item, place{}) // it reads and writes no file
	p.sum = sum                               // an older release may have encoded the record differently
	return appendStub(dst, p, &w.outline)
}

type discardRecords struct{}

func (discardRecords) Add(history.Ref, []byte) error { return nil }
func (discardRecords) Has(history.Ref) bool          { return false }

// intactRuns is the partReader for the middle of a corrupt snapshot, where the gaps are unknown. It leaves
// out the runs that are lost.
func intactRuns(find func(sum uint64) []byte) partReader {
	cold := func(dst []byte, ref history.Ref) ([]byte, error) { return append(dst, find(ref.Sum)...), nil }
	return partReader{cold: cold, skipReceipts: true}
}

// intactWithoutParts reports whether the rest of the file itself is intact.
func (c *chunkReader) intactWithoutParts() bool {
	for !c.done {
		c.parts.pending = nil
		if c.more() != nil {
			return false
		}
	}
	return true
}
