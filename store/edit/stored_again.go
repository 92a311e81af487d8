package edit

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// A turn of the gateway moves messages too, when a hidden one or an earlier branch returns. It stores them as
// the client has resent them, so their bytes differ, and each copy names its original instead:
//
//	"metadata":{"gateway_copy":{"seq":11,"of":5}}
//
// "seq" is the copy's own. Where it differs, as in a fork, the mark means nothing.

const copyMark = "gateway_copy"

// MarkCopy returns a message that will get a seq, with the mark of a copy of the message original.
func MarkCopy(message []byte, seq, original uint64) []byte {
	fields := jsonscan.ParseFields(message)
	metadata := fields.Object("metadata").With(copyMark, fmt.Appendf(nil, `{"seq":%d,"of":%d}`, seq, original))
	return fields.With("metadata", metadata.Encode()).Encode()
}

// MayBeCopy is true for every message that MarkCopy has marked. It is much faster than parsing.
func MayBeCopy(stored []byte) bool { return bytes.Contains(stored, []byte(copyMark)) }

// originalOf returns the message that a turn has stored again as seq, or 0. As in haveSameTime, one that is
// lost or corrupt must not prevent a purge.
func (f *Finder) originalOf(seq uint64) uint64 {
	if key, _ := f.View.Key(seq); key.Step > 0 {
		return 0 // the gateway writes no runs, and a step may be large
	}
	stored, _ := f.Message(seq)
	if !MayBeCopy(stored) {
		return 0
	}
	mark := jsonscan.ParseFields(stored).Object("metadata").Object(copyMark)
	original := mark.Number("of")
	// Any client can write metadata, which must not take a live message along.
	if mark.Number("seq") != seq || original == 0 || original >= seq || f.isLive(original) {
		return 0
	}
	return original
}

// withStoredAgain adds to the versions of a message its originals and copies by turns.
func (f *Finder) withStoredAgain(versions []ring.Range) []ring.Range {
	if len(versions) == 0 || f.View.Ext.Edits.Empty() {
		return versions
	}
	var all version
	for seq := f.originalOf(versions[0].From); seq > 0; seq = f.originalOf(seq) {
		all = append(all, seq)
	}
	slices.Reverse(all)
	all = append(all, seqsIn(versions)...)
	isKnown := map[uint64]bool{}
	for _, seq := range all {
		isKnown[seq] = true
	}
	searched := uint64(0)
	for _, seq := range all {
		if seq < searched || f.isLive(seq) {
			continue
		}
		for searched = seq + 1; searched <= f.View.Last && f.mayLeadToCopy(searched); searched++ {
			if !isKnown[searched] && isKnown[f.originalOf(searched)] {
				isKnown[searched] = true
				versions = ring.Union(versions, version{searched}.ranges())
			}
		}
	}
	return ring.Union(versions, all.ranges())
}

// withReplacedOriginals adds to the result of withStoredAgain the versions that its oldest original has replaced.
// If that is an edit, only its id leads to them, and no copy has that id.
func (f *Finder) withReplacedOriginals(versions []ring.Range) ([]ring.Range, error) {
	for len(versions) > 0 {
		oldest := versions[0].From
		if !slices.ContainsFunc(seqsIn(versions), func(seq uint64) bool { return f.originalOf(seq) == oldest }) {
			break
		}
		older, err := f.purgeSeq(oldest)
		if err != nil {
			return nil, err
		}
		versions = f.withStoredAgain(ring.Union(versions, older.Seqs))
		if versions[0].From == oldest {
			break
		}
	}
	return versions, nil
}

// findOrCopy is Find, or else returns the live copy that a turn has stored of the message with this id, or 0.
func (f *Finder) findOrCopy(id string) (uint64, error) {
	seq, err := f.Find(id)
	if seq > 0 || err != nil {
		return seq, err
	}
	_, seq, err = f.EverHad(id)
	if seq == 0 && err == nil {
		seq, err = f.generated(id)
	}
	if seq == 0 || err != nil {
		return 0, err
	}
	newest := seqsIn(f.withStoredAgain(version{seq}.ranges())).newest()
	if !f.isLive(newest) {
		return 0, nil
	}
	return newest, nil
}

// mayLeadToCopy reports whether seq may follow an original, and precede or be its copy. The turn has taken
// all seqs between the original and its write from their places, and that write has several messages.
func (f *Finder) mayLeadToCopy(seq uint64) bool {
	if f.View.Ext.Edits.Left(seq) {
		return true
	}
	if key, _ := f.View.Key(seq); key.Step > 0 {
		return false
	}
	return f.originalOf(seq) > 0 || seq < f.View.Last && f.haveSameTime(seq, seq+1)
}
