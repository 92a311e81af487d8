package s3

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/klauspost/compress/zstd"
)

// Purged rows are taken out of data objects in their place. The blocks of other rows keep their
// offsets and lengths, so the index needs no change for them: a block that has become shorter is
// filled up with a skippable frame, which zstd passes over. If it has become longer, it goes behind
// the last block, and its place tells where. An object without rows shrinks to one empty frame,
// which keeps a late upload from taking its key.
const (
	frameFill  = 0x184D2A50
	frameMoved = 0x184D2A51 // offset u32 | length u32 | zeros
	frameEmpty = 0x184D2A52 // in the place of a block without rows, or behind all blocks

	frameHead = 8 // magic u32 | length of what follows u32
)

// appendSkippable appends a skippable frame of size bytes with body in it.
func appendSkippable(dst []byte, magic uint32, size int, body ...byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, magic)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(size-frameHead))
	return append(append(dst, body...), make([]byte, size-frameHead-len(body))...)
}

// movedTo returns where a block is of which packed is only the address.
func movedTo(packed []byte) (off, length uint32, moved bool) {
	if len(packed) < 2*frameHead || binary.LittleEndian.Uint32(packed) != frameMoved {
		return 0, 0, false
	}
	return binary.LittleEndian.Uint32(packed[frameHead:]), binary.LittleEndian.Uint32(packed[frameHead+4:]), true
}

// place is a block in a data object with what fills it up, or another skippable frame.
type place struct {
	from, to int
	rows     bool
}

var errFrames = errors.New("it does not consist of zstd frames")

// places cuts a data object.
func places(b []byte) (list []place, err error) {
	for at := 0; at < len(b); {
		var h zstd.Header
		if err := h.Decode(b[at:]); err != nil {
			return nil, fmt.Errorf("%w: %w", errFrames, err)
		}
		end := at + h.HeaderSize + int(h.SkippableSize)
		if !h.Skippable {
			end = frameEnd(b, end, h.HasCheckSum)
		}
		if end <= at || end > len(b) {
			return nil, errFrames
		}
		if last := len(list) - 1; h.Skippable && h.SkippableID == frameFill&15 && last >= 0 && list[last].rows {
			list[last].to = end
		} else {
			list = append(list, place{at, end, !h.Skippable})
		}
		at = end
	}
	return list, nil
}

// frameEnd returns where the frame ends whose first block is at: RFC 8878, 3.1.1.2. -1: nowhere.
func frameEnd(b []byte, at int, checksum bool) int {
	const head, runLength = 3, 1
	for last := false; !last; {
		if at+head > len(b) {
			return -1
		}
		h := uint32(b[at]) | uint32(b[at+1])<<8 | uint32(b[at+2])<<16
		last = h&1 != 0
		if at += head; h>>1&3 == runLength {
			at++
		} else {
			at += int(h >> 3)
		}
	}
	if checksum {
		at += 4
	}
	return at
}

// edit appends to dst what becomes of a line of a data object, nothing where the row goes.
type edit func(dst, line []byte) []byte

// redact returns a data object with all of its lines edited. b stays as it is.
func (c *codec) redact(b []byte, f edit) (out []byte, changed bool, err error) {
	list, err := places(b)
	if err != nil {
		return nil, false, err
	}
	out = slices.Clone(b)
	hasRows := false
	for _, p := range list {
		if !p.rows {
			continue
		}
		raw, err := c.dec.DecodeAll(b[p.from:p.to], nil)
		if err != nil {
			return nil, false, err
		}
		var block []byte
		for line := range bytes.Lines(raw) {
			block = f(block, line)
		}
		hasRows = hasRows || len(block) > 0
		if bytes.Equal(block, raw) {
			continue
		}
		changed = true
		if out, err = c.replace(out, p, block); err != nil {
			return nil, false, err
		}
	}
	if !hasRows {
		out = appendSkippable(nil, frameEmpty, frameHead)
	}
	return out, changed, nil
}

// replace puts block in the place p of a data object.
func (c *codec) replace(b []byte, p place, block []byte) ([]byte, error) {
	room := p.to - p.from
	if len(block) == 0 {
		copy(b[p.from:], appendSkippable(nil, frameEmpty, room))
		return b, nil
	}
	packed := c.enc.EncodeAll(block, nil)
	left := room - len(packed)
	switch {
	case left == 0:
	case left >= frameHead:
		packed = appendSkippable(packed, frameFill, left)
	case room < 2*frameHead || len(b)+len(packed) > math.MaxUint32:
		return nil, errFrames
	default:
		var to [8]byte
		binary.LittleEndian.PutUint32(to[:], uint32(len(b)))
		binary.LittleEndian.PutUint32(to[4:], uint32(len(packed)))
		b = append(b, packed...)
		packed = appendSkippable(nil, frameMoved, room, to[:]...)
	}
	copy(b[p.from:p.to], packed)
	return b, nil
}
