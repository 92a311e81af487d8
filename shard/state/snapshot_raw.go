package state

import "io"

// A snapshot file can hold raw bytes in place of contexts, in the same chunks and under the same
// checksums (snapshot_chunk.go). The placement group keeps its state so; its encoding is versioned
// by itself.

// WriteRaw writes a snapshot file of raw, with 0 contexts.
func WriteRaw(w io.Writer, info *SnapshotInfo, raw []byte) (int64, error) {
	out := newChunkWriter(w, snapshotVersion, info)
	out.write(raw)
	return out.finish(0)
}

// ReadRaw reads a file of WriteRaw and verifies all of it. More than most bytes are refused.
func ReadRaw(r io.Reader, most int) (raw []byte, info SnapshotInfo, err error) {
	c, err := newChunkReader(r)
	if err != nil {
		return nil, SnapshotInfo{}, err
	}
	// Bounded by most.
	for {
		end, err := c.atEnd()
		switch {
		case err != nil:
			return nil, SnapshotInfo{}, err
		case end:
			return raw, c.info, nil
		case len(raw)+len(c.raw) > most:
			return nil, SnapshotInfo{}, c.fail("its state is larger than it can be")
		}
		raw = append(raw, c.raw...)
		c.raw = nil
	}
}
