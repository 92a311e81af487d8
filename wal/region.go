package wal

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/fastpaca/context-store/wal/walfs"
)

// region is a range of a file that holds records of one incarnation. from is a multiple of 8.
type region struct {
	file     File
	path     string
	life     life
	from, to int64
	yield    func() // before each read; may be nil
}

// regionWindow is how much of a region is read at a time. A longer record is read whole.
const regionWindow = 256 << 10

// walk calls visit for each valid record, with its bytes, and with a nil record for each run of
// other bytes. Zeros between records are skipped, unless the region must be dense. Unlike the
// scanner of recovery, walk finds the next valid record after a bad one.
func (g region) walk(visit visitor, dense bool) error {
	var buf, rest []byte // rest begins at off
	var r record
	junk, need := g.from, 0 // a run of invalid bytes reaches from junk to off
	endJunk := func(off int64) error {
		if junk == off {
			return nil
		}
		return visit(junk, off-junk, nil, nil)
	}
	for off := g.from; off < g.to; {
		if len(rest) < max(need, int(min(recordHeaderV1, g.to-off))) {
			front := int(off % walfs.DirectAlign) // reads begin with a block
			n := int(min(alignUp(int64(front+max(need, regionWindow)), walfs.DirectAlign), g.to-off+int64(front)))
			if n > len(buf) {
				buf = walfs.Aligned(n + walfs.DirectAlign)
			}
			if g.yield != nil {
				g.yield()
			}
			rest = buf[front:n]
			if _, err := g.file.ReadAt(buf[:n], off-int64(front)); err != nil {
				if err == io.EOF {
					err = io.ErrUnexpectedEOF
				}
				return fmt.Errorf("read at %d of %s: %w, so it %w", off, g.path, err, errNotInPlace)
			}
		}
		// No record begins with 8 zeros, since they include its length.
		step := 0
		for !dense && step+alignBytes <= len(rest) && binary.LittleEndian.Uint64(rest[step:]) == 0 {
			step += alignBytes
		}
		v := bad
		if need = 0; step == 0 {
			if v, step = decodeRecord(rest, g.life, off, g.to, &r); v == short {
				need = step
				continue
			}
		}
		if step == 0 {
			step = min(alignBytes, len(rest))
		} else {
			err := endJunk(off)
			if err == nil && v == valid {
				err = visit(off, int64(step), &r, rest[:step])
			}
			if err != nil {
				return err
			}
			junk = off + int64(step)
		}
		off, rest = off+int64(step), rest[step:]
	}
	return endJunk(max(g.to, g.from))
}
