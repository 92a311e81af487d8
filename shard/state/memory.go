package state

import (
	"unsafe"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/tally"
)

// What Reader.Bytes counts beside pages. Close enough to steer when snapshots are due.
const (
	contextBytes = int64(unsafe.Sizeof(Context{}))
	seatBytes    = int64(unsafe.Sizeof(seat{})) + 8 + 16 // what every context has: its seat, pointer, and slots of the table
	keyBytes     = int64(unsafe.Sizeof(keyEntry{})) + 2
	headMsgBytes = int64(unsafe.Sizeof(ring.HeadMsg{}))
)

func (r *keyRing) bytes() int64 {
	if r == nil {
		return 0
	}
	return int64(cap(r.entries)) * keyBytes
}

// bytes is what c takes in memory besides its seat. Writer only.
func (c *Context) bytes() int64 {
	var v ring.View[Ext]
	c.log.Pending(&v)
	return contextBytes + int64(len(c.id)) + extBytes(v.Ext) + c.log.Bytes() + c.keys.Load().bytes() + c.stored.Load().bytes()
}

// extBytes leaves out what contexts share.
func extBytes(e *Ext) int64 {
	n := int64(len(e.Metadata)) + int64(len(e.Compactions))*int64(unsafe.Sizeof(Compaction{})) + headBytes(e)
	if e.Claim != nil {
		n += int64(unsafe.Sizeof(Claim{}))
	}
	if e.Usage != nil {
		n += int64(unsafe.Sizeof(Usage{})) + int64(len(e.Usage.Reports))*int64(unsafe.Sizeof(Report{}))
	}
	if e.Cuts != nil {
		n += int64(unsafe.Sizeof(Cuts{}))
	}
	if b := e.Boundary; b != nil {
		n += int64(unsafe.Sizeof(*b)) + int64(len(b.Replacement))*headMsgBytes + textBytes(b.Replacement)
	}
	n += e.Edited.bytes() + 16*int64(len(e.Stops)+len(e.Erased)+len(e.PurgedIDs))
	n += int64(sealedPrintSize*len(e.Prints) + e.staged.size())
	if e.PrintKey != nil {
		n += int64(len(e.PrintKey))
	}
	if e.Edits != nil {
		n += int64(unsafe.Sizeof(ring.Edits{})) + int64(e.Edits.Len()+len(e.Edits.Moved))*int64(unsafe.Sizeof(ring.Range{}))
	}
	hasNumbers := e.MetadataVersion+e.Born+e.TTLSeconds > 0 || e.MessageMs != 0
	hasMarks := e.WasRestored || e.Tally != (Tally{}) || e.Counting != (Counting{}) || e.Pin != (tally.Pin{})
	if n == 0 && !e.Tombstoned && !hasNumbers && !hasMarks {
		return 0
	}
	return n + int64(unsafe.Sizeof(Ext{}))
}

// headBytes is what the head takes. The messages of a summary share one block, all of which stays
// in memory although a policy may have cut some of them.
func headBytes(e *Ext) int64 {
	h := e.Head
	if h == nil {
		return 0
	}
	n := int64(unsafe.Sizeof(ring.Head{})) + int64(len(h.Holes))*8
	n += int64(len(h.Msgs)+len(h.Waiting)) * headMsgBytes
	n += textBytes(h.Msgs) + textBytes(h.Waiting)
	if h.Summary > 0 {
		n += max(e.summaryBytes-summaryBytes(h), 0)
	}
	return n
}

// summaryBytes is what the summary of h takes.
func summaryBytes(h *ring.Head) int64 { return textBytes(h.SummaryMsgs()) }

func textBytes(msgs []ring.HeadMsg) (n int64) {
	for i := range msgs {
		n += int64(len(msgs[i].JSON) + len(msgs[i].Aux))
	}
	return n
}
