package state

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/fastpaca/context-store/shard/history"
)

// partReader lets a chunkReader follow the lists of a snapshot.
type partReader struct {
	cold ColdReader
	// Parts that are listed in found, but not read.
	skipRuns     Runs
	skipReceipts bool

	found     partSet
	runPlaces uint32
	pending   []byte      // the Refs of the current list that come next
	current   history.Ref // of the part at hand; zero in a chunk of the file
	run       Run         // the newest so far
	skippedTo uint32      // the end of the newest run that was skipped
	entriesTo uint32      // the place after the newest entry
}

func (p *partReader) inRun() bool { return p.current.IsPart() && !p.current.HasTwin() }

// result returns the parts, once the whole file is read.
func (p *partReader) result() partSet {
	p.found.refs = history.SortRefs(p.found.refs)
	return p.found
}

// readPart appends a part to dst, from its twin if need be. An error is a *PartError.
func readPart(cold ColdReader, dst []byte, ref history.Ref) ([]byte, error) {
	if cold == nil {
		return dst, &PartError{Ref: ref, Cause: errNoColdTier}
	}
	part, err := cold(dst, ref)
	if err != nil && ref.HasTwin() {
		part, err = cold(dst, ref.Twin())
	}
	if err != nil {
		return dst, &PartError{Ref: ref, Cause: err}
	}
	return part, nil
}

func isPartError(err error) bool {
	_, is := errors.AsType[*PartError](err)
	return is
}

// beginList takes the stored bytes of a list. They stay valid until the next chunk is read.
func (c *chunkReader) beginList(list []byte) error {
	if len(list) > listMax || len(list)%history.RefBytes != 4 || !ValidRunPlaces(binary.LittleEndian.Uint32(list)) {
		return c.fail("a list of parts is malformed")
	}
	c.crc = crc32.Update(c.crc, castagnoli, list)
	c.total += uint64(len(list))
	c.parts.runPlaces, c.parts.pending = binary.LittleEndian.Uint32(list), list[4:]
	return nil
}

// nextPart makes the next part of the list the chunk at hand. That is empty if the part is skipped.
func (c *chunkReader) nextPart() error {
	p := &c.parts
	ref := history.ParseRef(p.pending)
	p.current, p.pending = ref, p.pending[history.RefBytes:]
	if ref.Ordinal == history.ReceiptsOrdinal {
		p.found.refs = append(p.found.refs, ref, ref.Twin())
		if p.skipReceipts {
			return nil
		}
		err := c.loadPart(ref)
		p.found.bytes += int64(len(c.whole))
		return err
	}

	from := ref.Ordinal &^ history.PartOrdinal
	if !p.inRun() || from%p.runPlaces != 0 || from < max(p.run.To, p.entriesTo) {
		return c.fail("a list has a part that cannot come next")
	}
	p.run = Run{Span: history.Span{From: from, To: from + p.runPlaces}, sum: ref.Sum}
	if known, _ := p.skipRuns.find(from); known.Span == p.run.Span && known.sum == ref.Sum {
		p.skippedTo = known.To
		p.found.addRun(known)
		return nil
	}
	err := c.loadPart(ref)
	p.run.bytes = int64(len(c.whole))
	p.found.addRun(p.run)
	return err
}

func (c *chunkReader) loadPart(ref history.Ref) (err error) {
	c.buf, err = readPart(c.parts.cold, c.buf[:0], ref)
	c.raw, c.whole = c.buf, c.buf
	c.steps.Step()
	return err
}

// reachEntry moves to the entry of the place d.n, and checks that it lies where that place belongs. It
// returns false after an error, or if it has moved d.n past runs that are skipped.
func (d *stateDecoder) reachEntry() bool {
	p, ordinal := &d.c.parts, uint32(d.n)
	if !p.found.inUse {
		return true
	}
	_, d.err = d.c.place()
	if ordinal < p.skippedTo {
		d.n = int(p.skippedTo)
		return false
	}
	belongs := ordinal >= p.run.To
	if p.current.IsPart() {
		belongs = p.inRun() && p.run.From <= ordinal && ordinal < p.run.To && d.atStub()
	}
	if !belongs {
		d.fail("the index entry of context %d is in the wrong part", d.n)
	}
	p.entriesTo = ordinal + 1
	return d.err == nil
}

// skipReceipts passes over the n bytes that follow the gaps, without reading their parts.
func (d *stateDecoder) skipReceipts(n uint64) {
	if !d.c.parts.current.HasTwin() {
		d.skip(n)
		return
	}
	d.c.raw, d.c.parts.skipReceipts = nil, true
}

// seekInRun is seek for a stub in a run.
func (r *recordReader) seekInRun(f *RecordFile, p place) error {
	run, _ := f.parts.runs.find(uint32(p.at &^ inRun >> 32))
	if r.file != f || r.c.parts.current != run.ref() {
		r.file = nil
		r.c.from(nil, 0)
		r.c.parts, r.c.done = partReader{cold: f.cold, current: run.ref()}, true
		if err := r.c.loadPart(run.ref()); err != nil {
			return p.unreadable(f, err)
		}
		r.file = f
	}
	offset := int(uint32(p.at))
	if offset >= len(r.c.whole) {
		return p.unreadable(f, &PartError{Ref: run.ref(), Cause: errors.New("it ends before an entry")})
	}
	r.c.raw = r.c.whole[offset:]
	return nil
}
