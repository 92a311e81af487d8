package steer

import "encoding/binary"

// Note is what a node tells another in a probe, or in the response to one. Little endian:
//
//	| reason u8 | flags u8 (1: recovering) | complaint u8 | memory u8 | clock i64 |
//	| count u8 | id u64 ... |
//
// Later builds may append more.
type Note struct {
	Fitness
	Complaint     Reason   // about the recipient, compared with the sender's other peers
	MemoryPercent uint8    // of the sender's limit
	ClockMs       int64    // the sender's own time
	Reaches       []uint64 // the peers that the sender is connected to
}

const (
	noteHead       = 4 + 8 + 1
	noteRecovering = 1
)

// Append appends the encoded note to dst.
func (n *Note) Append(dst []byte) []byte {
	var flags byte
	if n.Recovering {
		flags = noteRecovering
	}
	dst = append(dst, byte(n.Reason), flags, byte(n.Complaint), n.MemoryPercent)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(n.ClockMs))
	dst = append(dst, byte(len(n.Reaches))) // fewer than place.MaxNodes
	for _, id := range n.Reaches {
		dst = binary.LittleEndian.AppendUint64(dst, id)
	}
	return dst
}

// DecodeNote returns nil if b is no note, such as the empty response of an older build.
func DecodeNote(b []byte) *Note {
	if len(b) < noteHead {
		return nil
	}
	count, ids := int(b[noteHead-1]), b[noteHead:]
	if len(ids) < 8*count {
		return nil
	}
	n := &Note{
		Fitness:       Fitness{Reason: Reason(b[0]), Recovering: b[1]&noteRecovering != 0},
		Complaint:     Reason(b[2]),
		MemoryPercent: b[3],
		ClockMs:       int64(binary.LittleEndian.Uint64(b[4:])),
	}
	for i := range count {
		n.Reaches = append(n.Reaches, binary.LittleEndian.Uint64(ids[8*i:]))
	}
	return n
}
