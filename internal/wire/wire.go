// Package wire reads the values that our binary formats are made of: little-endian integers, varints
// and runs of bytes.
package wire

import "encoding/binary"

// Reader takes values off the front of Rest. A read past the end sets Bad, and all reads from then
// on return zeros, so a decoder checks once. A decoder sets Bad itself for a value that it rejects.
type Reader struct {
	Rest []byte
	Bad  bool
}

// Fail sets Bad and drops Rest, which ends a loop over it.
func (r *Reader) Fail() { r.Rest, r.Bad = nil, true }

// Take returns the next n bytes without copying them. An append to them does not overwrite Rest.
func (r *Reader) Take(n int) []byte {
	if r.Bad || n < 0 || n > len(r.Rest) {
		r.Fail()
		return nil
	}
	taken := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return taken
}

// U8 reads one byte.
func (r *Reader) U8() uint8 {
	if b := r.Take(1); b != nil {
		return b[0]
	}
	return 0
}

// U16 reads two bytes.
func (r *Reader) U16() uint16 {
	if b := r.Take(2); b != nil {
		return binary.LittleEndian.Uint16(b)
	}
	return 0
}

// U32 reads four bytes.
func (r *Reader) U32() uint32 {
	if b := r.Take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// U64 reads eight bytes.
func (r *Reader) U64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Uvarint reads what binary.AppendUvarint writes.
func (r *Reader) Uvarint() uint64 {
	n, size := binary.Uvarint(r.Rest)
	if r.Bad || size <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[size:]
	return n
}

// Count reads a varint that counts items of at least size bytes each. It fails if Rest is too short
// for them, so a corrupt count cannot cause a large allocation.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)/size) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Bytes8 reads bytes that follow their length, a U8.
func (r *Reader) Bytes8() []byte { return r.Take(int(r.U8())) }

// Bytes32 reads bytes that follow their length, a U32.
func (r *Reader) Bytes32() []byte { return r.Take(int(r.U32())) }

// VarBytes reads bytes that follow their length, a Uvarint.
func (r *Reader) VarBytes() []byte { return r.Take(r.Count(1)) }
