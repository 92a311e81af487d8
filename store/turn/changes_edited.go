package turn

import "slices"

// These rules find the stored messages of an interval that the user has edited.

// findEdits pairs the sent messages of an interval with the stored ones that they replace. rest is the
// interval without those.
func (d *differ) findEdits(s interval) (edits []change, rest interval) {
	if len(s.sent) == 0 {
		return nil, s
	}
	opensRequest := s.opensRequest()
	dialogue := s.dialogue()
	isNote := func(i int) bool { return d.writerOf(s.stored[i].at) != gatewayWriter }
	if !opensRequest {
		dialogue = slices.DeleteFunc(dialogue, isNote)
	}
	sameKind := func(e entry, i int) bool { return e.reply == s.stored[i].reply }
	// A summary and its acknowledgement may replace the first exchange, but no summary is a single question.
	mayBeSummary := opensRequest && len(s.sent) > 1
	// Once the back end has deleted the reply of a summarized exchange, its summary looks like a correction.
	wasSummary := len(s.sent) == 1 && d.formerSummary == Summary{Hash: s.sent[0].hash, Through: s.newer.stored.at - 1}
	isOneForOne := !mayBeSummary && !wasSummary && slices.EqualFunc(s.sent, dialogue, sameKind)

	// replaces adds the edit if e stands for the stored message i. Beside a deletion, only its text shows that.
	replaces := func(e entry, i int) bool {
		index := int(e.at) - 1
		if !sameKind(e, i) {
			return false
		}
		if e.hash == s.stored[i].hash { // a repeated "yes" whose neighbors are gone has no pair
			return true
		}
		like := d.compare(s.stored[i].at, index)
		d.lacksFiles = d.lacksFiles || like.lacksFiles
		if like.likeness == onlyFilesDiffer {
			return true
		}
		isCertain := isOneForOne || like.likeness == partOfText
		if !isCertain || s.stored[i].step || isNote(i) {
			return false
		}
		edits = append(edits, change{place: s.stored[i].at, index: index, steps: stepsBefore(s.stored, i)})
		return true
	}
	rest = s
	end := len(s.stored)
	for len(rest.sent) > 0 && len(dialogue) > 0 && replaces(rest.sent[len(rest.sent)-1], dialogue[len(dialogue)-1]) {
		end = dialogue[len(dialogue)-1]
		rest.newer = resentMessage{stored: s.stored[end], sent: rest.sent[len(rest.sent)-1]}
		rest.sent, dialogue = rest.sent[:len(rest.sent)-1], dialogue[:len(dialogue)-1]
	}
	start := 0
	for !opensRequest && len(rest.sent) > 0 && len(dialogue) > 0 && replaces(rest.sent[0], dialogue[0]) {
		start = dialogue[0] + 1
		rest.sent, dialogue = rest.sent[1:], dialogue[1:]
	}
	rest.stored = s.stored[start:end]
	return edits, rest
}

// stepsBefore returns the places of the model's other messages in the answer that ends with stored[i].
func stepsBefore(stored []entry, i int) (places []uint64) {
	if !stored[i].reply {
		return nil
	}
	for _, e := range slices.Backward(stored[:i]) {
		if e.asks() {
			break
		}
		if e.reply {
			places = append(places, e.at)
		}
	}
	slices.Reverse(places)
	return places
}
