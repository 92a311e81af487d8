package state

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/tally"
)

// What a context has beyond the first version of a snapshot, as members that are left out where
// they say nothing:
//
//	tag u8 | len u32 | value
//
//	lead:     u32                              ring.Head.Lead
//	waiting:  messages times
//	          (seq u64 | tokens u32 | flags u16 | json len u32 | aux len u32 | json | aux)
//	claim:    id u64 | through u64 | until i64 (Unix ms) | 1 u8, if it is planned
//	usage:    overhead u64 | scale u64 (ppm) | reports times (ours u64 | input u64)
//	metadata: version u64
//	edits, edited: see snapshot_edits.go
//	born:     u64                              Ext.Born
//	ttl:      u64                              Ext.TTLSeconds
//	stops:    times key [16]                   Ext.Stops
//	erased:   see snapshot_edits.go
//	cuts:     see policy_cuts.go               Ext.Cuts; from RulesKeep on
//	tally:    see tallying.go                  Ext.Tally; from RulesTally on
//	purged ids: see purged_ids.go
//	prior:    u64                              Ext.PriorVersion
//	renewed:  i64                              Ext.RenewedMs; from RulesKeep on
//	prints:   see purged_prints.go             Ext.Prints; from RulesTally on
//	print key: [32]                            Ext.PrintKey; from RulesDefaults on
//	message:  i64                              Ext.MessageMs; from RulesDefaults on
//	summary:  nothing                          Ext.IsSummary; from RulesDefaults on
//	counting: see counting.go                  Ext.Counting; from RulesWindows on
//	pin:      see pin.go                       Ext.Pin; from RulesWindows on
//	boundary: see boundary.go                  Ext.Boundary; from RulesWindows on
//	restored: nothing                          Ext.WasRestored; from RulesWindows on
//	staged:   see staged.go                    from RulesWindows on
//	entry:    u64                              Context.entry; from RulesLive on
//	due:      i64                              dueFrom, derived; from RulesKeep on
//
// A new tag needs new rules (rules.go): builds that do not know a tag refuse the snapshot.
const (
	moreLead     = 1
	moreWaiting  = 2
	moreClaim    = 3
	moreUsage    = 4
	moreMetadata = 5
	moreEdits    = 6
	moreEdited   = 7
	moreBorn     = 8
	moreTTL      = 9
	moreStops    = 10
	moreErased   = 11
	moreCuts     = 12
	moreTally    = 13

	morePurgedIDs = 20
	morePrior     = 21
	moreRenewed   = 22
	morePrints    = 23
	morePrintKey  = 24
	moreMessage   = 25
	moreSummary   = 26
	moreCounting  = 27
	morePin       = 28
	moreBoundary  = 29
	moreRestored  = 30
	moreStaged    = 31

	moreEntry = 32 // behind all that appendMore appends
	moreDue   = 33
)

// appendMore appends the members of x.
func appendMore(dst []byte, x *Ext) []byte {
	if h := x.Head; h != nil {
		if h.Lead > 0 {
			dst = binary.LittleEndian.AppendUint32(appendMember(dst, moreLead, 4), uint32(h.Lead))
		}
		if len(h.Waiting) > 0 {
			dst = appendWaiting(dst, h)
		}
	}
	if c := x.Claim; c != nil {
		at := len(dst)
		dst = appendMember(dst, moreClaim, 0)
		for _, n := range [...]uint64{c.ID, c.Through, uint64(c.UntilMs)} {
			dst = binary.LittleEndian.AppendUint64(dst, n)
		}
		if c.Planned {
			dst = append(dst, 1)
		}
		endMember(dst, at)
	}
	if u := x.Usage; u != nil {
		dst = appendMember(dst, moreUsage, 16+16*len(u.Reports))
		dst = binary.LittleEndian.AppendUint64(dst, u.Overhead)
		dst = binary.LittleEndian.AppendUint64(dst, u.ScalePPM)
		for _, r := range u.Reports {
			dst = binary.LittleEndian.AppendUint64(dst, r.Ours)
			dst = binary.LittleEndian.AppendUint64(dst, r.Input)
		}
	}
	if x.MetadataVersion > 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, moreMetadata, 8), x.MetadataVersion)
	}
	dst = appendEdits(dst, x)
	if x.Born != 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, moreBorn, 8), x.Born)
	}
	if x.TTLSeconds != 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, moreTTL, 8), x.TTLSeconds)
	}
	if len(x.Stops) > 0 {
		dst = appendStops(dst, x.Stops)
	}
	if len(x.Erased) > 0 {
		dst = appendErased(dst, x)
	}
	if x.Cuts != nil {
		dst = appendCuts(dst, x.Cuts)
	}
	if x.Tally != (Tally{}) {
		dst = appendTally(dst, x.Tally)
	}
	if len(x.PurgedIDs) > 0 {
		dst = appendPurgedIDs(dst, x.PurgedIDs)
	}
	if x.PriorVersion != 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, morePrior, 8), x.PriorVersion)
	}
	if x.RenewedMs != 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, moreRenewed, 8), uint64(x.RenewedMs))
	}
	if len(x.Prints) > 0 {
		dst = appendPrints(appendMember(dst, morePrints, 4+sealedPrintSize*len(x.Prints)), x.Prints)
	}
	if x.PrintKey != nil {
		dst = append(appendMember(dst, morePrintKey, len(x.PrintKey)), x.PrintKey[:]...)
	}
	if x.MessageMs != 0 {
		dst = binary.LittleEndian.AppendUint64(appendMember(dst, moreMessage, 8), uint64(x.MessageMs))
	}
	if x.IsSummary {
		dst = appendMember(dst, moreSummary, 0)
	}
	if x.Counting != (Counting{}) {
		dst = x.Counting.encode(appendMember(dst, moreCounting, countingSize))
	}
	if x.Pin != (tally.Pin{}) {
		dst = appendPin(appendMember(dst, morePin, pinSize), x.Pin)
	}
	if x.Boundary != nil {
		dst = appendBoundary(dst, x.Boundary)
	}
	if x.WasRestored {
		dst = appendMember(dst, moreRestored, 0)
	}
	if x.staged.size() > 0 {
		dst = x.staged.appendTo(dst)
	}
	return dst
}

func appendWaiting(dst []byte, h *ring.Head) []byte {
	at := len(dst)
	dst = appendHeadMsgs(appendMember(dst, moreWaiting, 0), h.Waiting)
	endMember(dst, at)
	return dst
}

func appendHeadMsgs(dst []byte, msgs []ring.HeadMsg) []byte {
	for i := range msgs {
		m := &msgs[i]
		dst = binary.LittleEndian.AppendUint64(dst, m.Seq)
		dst = binary.LittleEndian.AppendUint32(dst, m.Tokens)
		dst = binary.LittleEndian.AppendUint16(dst, m.Flags)
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(m.JSON)))
		dst = binary.LittleEndian.AppendUint32(dst, uint32(len(m.Aux)))
		dst = append(append(dst, m.JSON...), m.Aux...)
	}
	return dst
}

func appendEntry(dst []byte, entry uint64) []byte {
	if entry == 0 {
		return dst
	}
	return binary.LittleEndian.AppendUint64(appendMember(dst, moreEntry, 8), entry)
}

func appendMember(dst []byte, tag byte, size int) []byte {
	return binary.LittleEndian.AppendUint32(append(dst, tag), uint32(size))
}

// endMember fills in the length of the member that begins at at and ends with dst.
func endMember(dst []byte, at int) {
	binary.LittleEndian.PutUint32(dst[at+1:], uint32(len(dst)-at-5))
}

// more reads the members of a context. It returns Context.entry.
func (d *stateDecoder) more(x *Ext, read Extent) (entry uint64) {
	r := wire.Reader{Rest: d.own(uint64(d.u32()))}
	for last := byte(0); len(r.Rest) > 0 && d.err == nil; {
		tag := r.U8()
		v := wire.Reader{Rest: r.Bytes32()}
		isNeeded := true
		if tag&memberInPiece != 0 {
			tag &^= memberInPiece
			v.Rest, isNeeded = d.memberFromPiece(tag, v.Rest, read)
		}
		switch {
		case r.Bad || tag <= last:
			d.fail("context %d has invalid fields", d.n)
		case !isNeeded:
			v.Rest = nil
		case tag == moreLead && x.Head != nil:
			if x.Head.Lead = int(v.U32()); x.Head.Lead+x.Head.Summary > len(x.Head.Msgs) {
				d.fail("context %d has %d system messages in a head of %d", d.n, x.Head.Lead, len(x.Head.Msgs))
			}
		case tag == moreWaiting && x.Head != nil:
			waiting, ok := decodeHeadMsgs(&v)
			x.Head.Waiting = waiting
			if !ok {
				d.fail("context %d waits for an invalid message", d.n)
			}
		case tag == moreBorn:
			x.Born = v.U64()
		case tag == moreTTL:
			if x.TTLSeconds = v.U64(); x.TTLSeconds > 1<<53 {
				d.fail("context %d has an invalid TTL", d.n)
			}
		case tag == moreStops:
			x.Stops = decodeStops(&v)
		case tag == moreErased:
			v.Bad = !decodeErasedSeqs(&v, x)
		case tag == moreCuts:
			x.Cuts = decodeCuts(&v)
		case tag == moreTally:
			x.Tally = decodeTally(&v)
		case tag == moreClaim:
			x.Claim = &Claim{ID: v.U64(), Through: v.U64(), UntilMs: int64(v.U64()), Planned: len(v.Rest) > 0 && v.U8() == 1}
		case tag == moreUsage:
			x.Usage = d.usage(&v)
		case tag == moreMetadata:
			x.MetadataVersion = v.U64()
		case tag == moreEdits:
			x.Edits = decodeEdits(&v)
		case tag == moreEdited:
			x.Edited = decodeEdited(&v)
		case tag == morePurgedIDs:
			x.PurgedIDs = decodePurgedIDs(&v)
		case tag == morePrior:
			x.PriorVersion = v.U64()
		case tag == moreRenewed:
			x.RenewedMs = int64(v.U64())
		case tag == morePrints:
			x.Prints = decodePrints(&v)
		case tag == morePrintKey:
			x.PrintKey = new(PrintKey)
			copy(x.PrintKey[:], v.Take(len(x.PrintKey)))
		case tag == moreMessage:
			x.MessageMs = int64(v.U64())
		case tag == moreSummary:
			x.IsSummary = true
		case tag == moreCounting:
			x.Counting = decodeCounting(&v)
		case tag == morePin:
			x.Pin = decodePin(&v)
		case tag == moreBoundary:
			x.Boundary = decodeBoundary(&v)
		case tag == moreRestored:
			x.WasRestored = true
		case tag == moreStaged:
			x.staged = staged{v.Take(len(v.Rest))}
		case tag == moreEntry:
			entry = v.U64()
		case tag == moreDue:
			v.U64()
		default:
			d.fail("context %d has a member %d that this build does not know", d.n, tag)
		}
		if v.Bad || len(v.Rest) > 0 {
			d.fail("context %d has a member %d of the wrong length", d.n, tag)
		}
		last = tag
	}
	return entry
}

// decodeHeadMsgs is the inverse of appendHeadMsgs, for all of v. ok says that they are valid.
func decodeHeadMsgs(v *wire.Reader) (msgs []ring.HeadMsg, ok bool) {
	for len(v.Rest) > 0 && !v.Bad {
		m := ring.HeadMsg{Seq: v.U64(), Tokens: v.U32(), Flags: v.U16()}
		json, aux := int(v.U32()), int(v.U32())
		m.JSON, m.Aux = v.Take(json), v.Take(aux)
		if len(m.Aux) == 0 {
			m.Aux = nil
		}
		if v.Bad || m.JSON == nil || !validHeadMsg(&m) {
			return nil, false
		}
		msgs = append(msgs, m)
	}
	return msgs, true
}

// usage reads the member moreUsage.
func (d *stateDecoder) usage(v *wire.Reader) *Usage {
	u := &Usage{Overhead: v.U64(), ScalePPM: v.U64()}
	for len(v.Rest) > 0 && !v.Bad {
		u.Reports = append(u.Reports, Report{Ours: v.U64(), Input: v.U64()})
	}
	if u.ScalePPM < scaleLeast || u.ScalePPM > scaleMost || len(u.Reports) > reportsKept {
		d.fail("context %d has invalid usage counts", d.n)
	}
	return u
}
