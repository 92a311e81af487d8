package state

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
)

// PurgedMessageID records that a message id was purged, so that an upsert from a stale client does
// not store the text again. It holds a hash, since an id may itself be personal data. In a
// snapshot:
//
//	purged ids: n u32 | n times (hash u64 | seq u64)      ascending by hash
type PurgedMessageID struct {
	Hash uint64 // the first bytes of the id's MessageKey
	Seq  uint64 // of the newest message that had the id
}

// findPurgedID returns where the id with this MessageKey is in PurgedIDs, or where it belongs.
func (e *Ext) findPurgedID(key [16]byte) (i int, found bool) {
	return slices.BinarySearchFunc(e.PurgedIDs, binary.LittleEndian.Uint64(key[:]),
		func(p PurgedMessageID, hash uint64) int { return cmp.Compare(p.Hash, hash) })
}

// PurgedSeq returns the seq of the newest purged message that had this id, 0 if there is none.
func (v *View) PurgedSeq(id []byte) uint64 {
	if len(v.Ext.PurgedIDs) == 0 {
		return 0
	}
	if i, ok := v.Ext.findPurgedID(MessageKey([]byte(v.ID()), id)); ok {
		return v.Ext.PurgedIDs[i].Seq
	}
	return 0
}

// withPurgedID returns a copy of PurgedIDs that has the id with this MessageKey.
func (e *Ext) withPurgedID(key [16]byte, seq uint64) []PurgedMessageID {
	i, found := e.findPurgedID(key)
	rest := e.PurgedIDs[i:]
	if found {
		rest = rest[1:]
	}
	return slices.Concat(e.PurgedIDs[:i], []PurgedMessageID{{binary.LittleEndian.Uint64(key[:]), seq}}, rest)
}

// withPurgedIDs returns PurgedIDs with those of an import, for a log that ends at the seq last.
func (e *Ext) withPurgedIDs(imported []PurgedMessageID, last uint64) []PurgedMessageID {
	if len(imported) == 0 {
		return e.PurgedIDs
	}
	all := slices.DeleteFunc(slices.Concat(e.PurgedIDs, imported), func(p PurgedMessageID) bool { return p.Seq == 0 || p.Seq > last })
	slices.SortFunc(all, func(a, b PurgedMessageID) int { return cmp.Or(cmp.Compare(a.Hash, b.Hash), cmp.Compare(b.Seq, a.Seq)) })
	return slices.CompactFunc(all, func(a, b PurgedMessageID) bool { return a.Hash == b.Hash })
}

// appendPurgedJSON appends the field "purged_ids" of an export, unless list is empty: an object
// from each hash, in hexadecimal, to its seq.
func appendPurgedJSON(dst []byte, list []PurgedMessageID) []byte {
	if len(list) == 0 {
		return dst
	}
	dst = append(dst, `,"purged_ids":{`...)
	for _, p := range list {
		dst = fmt.Appendf(dst, `"%016x":%d,`, p.Hash, p.Seq)
	}
	dst[len(dst)-1] = '}'
	return dst
}

// appendPurgedIDs appends the snapshot member for list.
func appendPurgedIDs(dst []byte, list []PurgedMessageID) []byte {
	return appendPurgedList(appendMember(dst, morePurgedIDs, 4+16*len(list)), list)
}

func appendPurgedList(dst []byte, list []PurgedMessageID) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(list)))
	for _, p := range list {
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, p.Hash), p.Seq)
	}
	return dst
}

// decodePurgedIDs reads what appendPurgedIDs wrote.
func decodePurgedIDs(r *reader) []PurgedMessageID {
	return pairs(r, func(hash, seq uint64) PurgedMessageID { return PurgedMessageID{hash, seq} })
}
