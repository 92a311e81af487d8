package history

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/internal/wire"
)

// Inventory is what a replica holds of a shard, so that a transfer can leave it out. Encoded:
//
//	records uvarint | records times Ref
//	until the end: id length u8 | id | first uvarint | count uvarint
//
// Listing less than the replica holds only makes the transfer longer.
type Inventory struct {
	Records Refs
	runs    []entry // of old messages, by key, none touching the next
}

// InventoryMax bounds each of the two parts of an encoded Inventory: 700,000 idle contexts.
const InventoryMax = 8 << 20

// Inventory returns what this node holds of a shard. It reads the indexes of the history files.
func (d *Idle) Inventory(shard uint32) (*Inventory, error) {
	t, err := d.store.Transfer(shard, nil)
	if err != nil {
		return &Inventory{Records: d.Held(shard)}, nil // the messages are being repaired
	}
	defer func() { _ = t.Close() }()
	var blocks []entry
	if err := t.eachBlock(func(e *entry) { blocks = append(blocks, *e) }); err != nil {
		return nil, err
	}
	return &Inventory{Records: d.Held(shard), runs: joinRuns(blocks)}, nil
}

// joinRuns sorts runs and joins those that overlap or touch.
func joinRuns(runs []entry) []entry {
	slices.SortFunc(runs, func(a, b entry) int { return a.compare(b.key) })
	out := runs[:0]
	for _, e := range runs {
		if n := len(out) - 1; n >= 0 && out[n].id == e.id && e.first <= out[n].last()+1 {
			out[n].count = max(out[n].last(), e.last()) - out[n].first + 1
			continue
		}
		out = append(out, e)
	}
	return out
}

// covers reports whether all messages of a block are listed. A nil Inventory lists nothing.
func (v *Inventory) covers(e *entry) bool {
	if v == nil {
		return false
	}
	i, found := slices.BinarySearchFunc(v.runs, e.key, func(r entry, k key) int { return r.compare(k) })
	if !found {
		i--
	}
	return i >= 0 && v.runs[i].id == e.id && v.runs[i].last() >= e.last()
}

// Lacking returns those of refs that are not listed.
func (v *Inventory) Lacking(refs Refs) Refs {
	if v == nil {
		return refs
	}
	return slices.DeleteFunc(slices.Clone(refs), v.Records.Has)
}

// Append appends the encoding of v.
func (v *Inventory) Append(dst []byte) []byte {
	records := v.Records[:min(len(v.Records), InventoryMax/RefBytes)]
	dst = binary.AppendUvarint(dst, uint64(len(records)))
	for _, ref := range records {
		dst = ref.Append(dst)
	}
	for i, end := 0, len(dst)+InventoryMax; i < len(v.runs) && len(dst) < end; i++ {
		dst = binary.AppendUvarint(appendKey(dst, v.runs[i].key), v.runs[i].count)
	}
	return dst
}

// ParseInventory decodes what Append wrote.
func ParseInventory(b []byte) (*Inventory, error) {
	malformed := errors.New("the inventory of a replica is malformed")
	c := wire.Reader{Rest: b}
	n := c.Uvarint()
	if c.Bad || n > uint64(len(c.Rest)/RefBytes) {
		return nil, malformed
	}
	refs := make([]Ref, n)
	for i := range refs {
		refs[i], c.Rest = ParseRef(c.Rest), c.Rest[RefBytes:]
	}
	var runs []entry
	for len(c.Rest) > 0 {
		e := entry{key: key{id: string(c.Bytes8())}}
		if e.first, e.count = c.Uvarint(), c.Uvarint(); c.Bad || e.first == 0 || e.count == 0 || e.last()+1 <= e.first {
			return nil, malformed
		}
		runs = append(runs, e)
	}
	return &Inventory{Records: SortRefs(refs), runs: joinRuns(runs)}, nil
}

// MessagesSum identifies the old messages that are listed; 0: none. A transfer that relied on them
// carries it, so that the receiver notices if it has lost some since.
func (v *Inventory) MessagesSum() uint32 {
	if v == nil || len(v.runs) == 0 {
		return 0
	}
	return max(checksum((&Inventory{runs: v.runs}).Append(nil)), 1)
}
