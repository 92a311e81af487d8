package turn

import (
	"bytes"
	"slices"
)

// A program may put retrieved text before or after the user's question, and other text in each attempt.
// The regeneration of a purged question then has another hash. But its first or last paragraph is the
// form in which the client resends that question, which is a Version.

var paragraphBreak = []byte("\n\n")

// ends returns the hashes that a question would have with only its first, and only its last paragraph.
// It returns nil for a single paragraph, and for any other message.
func (f *fingerprinter) ends(json []byte) []uint64 {
	print := f.of(json)
	text := bytes.TrimSpace(f.text)
	first, _, hasSeveral := bytes.Cut(text, paragraphBreak)
	if !print.asks() || !hasSeveral {
		return nil
	}
	_, last, _ := bytes.CutLast(text, paragraphBreak)
	otherParts := print.hash>>2 - hashText(text) // undoes inputHash
	return []uint64{inputHash(otherParts, bytes.TrimSpace(first)), inputHash(otherParts, bytes.TrimSpace(last))}
}

// inputEnds is Options.Ends.
func (t *planner) inputEnds(index int) []uint64 { return new(fingerprinter).ends(t.Input[index]) }

// expectedVersion returns the version of the question at seq that the client has not resent yet, or a blank
// one. An earlier question shows which end is the user's, since the other may be equal in all of them.
func (l *storedLog) expectedVersion(seq uint64, json []byte) Print {
	var f fingerprinter
	ends := f.ends(json)
	if ends == nil {
		return Print{}
	}
	for earlier := seq - 1; earlier > seq-min(seq, maxSoughtTurn); earlier-- {
		version := l.Resent(earlier)
		if !version.asks() {
			continue
		}
		stored, ok := l.history.Lookup(earlier)
		if !ok {
			break
		}
		if end := slices.Index(f.ends(stored), version.hash); end >= 0 {
			return Print{hash: ends[end]}
		}
	}
	return Print{}
}

// hasNewestInput reports whether the hashes of some purged messages have the newest input, or one of its ends.
func (m *matcher) hasNewestInput(purged map[uint64]bool) bool {
	newest := m.sent.list[m.newest]
	if purged[newest.hash] {
		return true
	}
	if len(purged) == 0 || m.Ends == nil {
		return false
	}
	return slices.ContainsFunc(m.Ends(newest.index()), func(end uint64) bool { return purged[end] })
}
