package turn

import (
	"bytes"
)

// A chat UI resends the texts of an answer without its tool steps, perhaps joined, and the window has
// all of that. A library for structured output resends a call as text, which the window lacks.
// Fingerprints do not tell these apart, so the leader compares the texts, once for each answer.

// maxRetoldBytes bounds the stored messages that one turn reads for that.
const maxRetoldBytes = 32 << 20

// Retold is a reply of a request, and the places from From and before End that it stands for.
type Retold struct {
	Index     int
	From, End uint64
}

// hasRetold reports whether the stored replies have the text of each retold one.
func (t *start) hasRetold(log *storedLog, all []Retold) bool {
	bytesLeft := maxRetoldBytes
	var read Retold // the places of shown and written
	var shown, written []byte
	for _, r := range all {
		print := t.inputPrints()[r.Index]
		key := Key([3]uint64{log.identity, r.From, print.hash})
		if t.leader.retold.Get(key) {
			continue
		}
		if r.From != read.From {
			read = r
			shown, written = t.repliesAt(log, r, &bytesLeft)
		}
		text := appendReply(nil, t.Input[r.Index])
		bytesLeft -= len(shown)
		if bytesLeft < 0 || !bytes.Contains(shown, text) && !bytes.Contains(written, text) {
			return false
		}
		t.leader.retold.Put(key, true)
	}
	return true
}

// repliesAt joins the replies at the places of r: as the live view shows them, and as they were
// before any edit or delete through the API.
func (t *start) repliesAt(log *storedLog, r Retold, bytesLeft *int) (shown, written []byte) {
	add := func(dst []byte, seq uint64) []byte {
		if seq == 0 || !log.print(seq).reply {
			return dst
		}
		json, _ := t.history.Lookup(seq) // without it, the model reads the request
		*bytesLeft -= len(json)
		return appendReply(dst, json)
	}
	for place := max(r.From, r.End-min(r.End, MaxCompared)); place < r.End && *bytesLeft > 0; place++ {
		shown = add(shown, t.op.View.Ext.Edits.Shown(place))
		written = add(written, place)
	}
	return shown, written
}

// appendReply appends the text of a reply, without its reasoning and without white space.
func appendReply(dst, json []byte) []byte {
	var f fingerprinter
	f.of(json)
	for word := range bytes.FieldsSeq(afterReasoning(f.text)) {
		dst = append(dst, word...)
	}
	return dst
}
