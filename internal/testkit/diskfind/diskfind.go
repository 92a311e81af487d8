// Package diskfind searches the files of a node for a text, as somebody would who has the disk: in
// snapshots and cold files behind their compression, in all others as they lie. For tests of
// deletion.
package diskfind

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// Contains says whether the file called name has text in it.
func Contains(name string, file, text []byte) (bool, error) {
	if bytes.Contains(file, text) {
		return true, nil
	}
	raw, err := Behind(name, file)
	return bytes.Contains(raw, text), err
}

// Behind returns what the file called name has behind its compression, nil if it has none.
func Behind(name string, file []byte) (raw []byte, err error) {
	switch filepath.Ext(name) {
	case ".snap":
		raw, err = snapshot(file)
	case ".hist":
		raw, err = history(file)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return raw, nil
}

// snapshot joins the chunks of a snapshot: shard/state, snapshot_chunk.go.
func snapshot(b []byte) (raw []byte, err error) {
	const head, chunk = 36, 12
	const list = 1 << 31 // the size of a chunk that only names parts in idle/
	at := head + int(binary.LittleEndian.Uint32(b[head-4:])) + 4
	for {
		size, stored := binary.LittleEndian.Uint32(b[at:]), int(binary.LittleEndian.Uint32(b[at+4:]))
		if size == 0 {
			return raw, nil
		}
		at += chunk
		if size == list {
			at += stored
			continue
		}
		out, err := s2.Decode(nil, b[at:at+stored])
		if err != nil {
			return nil, err
		}
		raw = append(raw, out...)
		at += stored
	}
}

// history joins the blocks of a cold file (shard/history, format.go). It looks for them at every
// offset by their checksums, since erased ones leave holes.
func history(b []byte) (raw []byte, err error) {
	const block = 28
	le, castagnoli := binary.LittleEndian, crc32.MakeTable(crc32.Castagnoli)
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer dec.Close()
	for at := 0; at+block <= len(b); at++ {
		from := at + block + int(b[at+24])
		to := from + int(le.Uint32(b[at+4:]))
		if b[at+24] == 0 || b[at+25] > 1 || le.Uint16(b[at+26:]) != 0 || to > len(b) ||
			crc32.Checksum(b[at+4:to], castagnoli) != le.Uint32(b[at:]) {
			continue
		}
		if b[at+25] == 0 {
			raw = append(raw, b[from:to]...)
		} else if raw, err = dec.DecodeAll(b[from:to], raw); err != nil {
			return nil, err
		}
		at = to - 1
	}
	return raw, nil
}
