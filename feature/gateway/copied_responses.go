package gateway

import (
	"context"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// A response is found by the record in its last item, and a client does not resend that. So when a turn stores
// the item again, the copy gets the record. The response then consists of the copies of its items.

// maxCopiedRecordBytes bounds the records that one turn copies, since they must fit its one write.
const maxCopiedRecordBytes = 2 << 20

var errLargeRecords = errors.New("the records of the responses are too large to store them again")

// original describes the message that a copy stands for. It is zero if there is none.
type original struct {
	place  uint64
	id     string
	record jsonscan.Fields // of the response that it ends, or nil
}

// keepResponses gives the copies among the messages of a turn the records and the ids of their responses.
func (t *pendingTurn) keepResponses(ctx context.Context, messages [][]byte) error {
	if len(t.Originals) == 0 {
		return nil
	}
	originals, err := t.readOriginals(ctx) // not retried, since that may use up the time for storing the reply
	if err != nil {
		return err
	}
	copies := messages[t.firstCopy:][:len(originals)]
	// Reasoning has no text that would lead to its original. It belongs to the item after it.
	for i := len(copies) - 2; i >= 0; i-- {
		if originals[i].place == 0 && jsonscan.ParseFields(copies[i]).Text("type") == "reasoning" {
			originals[i].place = originals[i+1].place
		}
	}
	for i, o := range originals {
		if o.record != nil {
			t.keepResponse(copies[:i+1], originals[:i+1])
		}
	}
	return nil
}

// keepResponse is keepResponses for the response that ends with the last of the copies.
func (t *pendingTurn) keepResponse(copies [][]byte, originals []original) {
	last := len(copies) - 1
	record := originals[last].record
	firstOutput := originals[last].place + 1 - min(record.Number("outputs"), originals[last].place)
	firstInput := firstOutput - min(record.Number("inputs"), firstOutput-1)
	// The client may have omitted items, so they are counted again.
	outputs, all := countFrom(originals, firstOutput), countFrom(originals, firstInput)

	// OpenAI rejects an item with its id if the reasoning before it is missing.
	if t.want.Format == "responses" && uint64(outputs) == record.Number("outputs") {
		for i := len(copies) - all; i <= last; i++ {
			if originals[i].id != "" {
				copies[i] = jsonscan.ParseFields(copies[i]).With("id", quote(originals[i].id)).Encode()
			}
		}
	}
	// If the hidden message was in the middle of the response, the items before it stay where they are.
	seq := t.LastSeq + 1 + uint64(t.firstCopy+last)
	beginsBeforeCopies := all == len(copies) && firstInput < originals[0].place && firstInput < t.Cut
	if beginsBeforeCopies && seq-firstInput < maxResponseItems {
		all = int(seq + 1 - firstInput)
	}
	record = record.With("inputs", encodeNumber(uint64(all-outputs))).With("outputs", encodeNumber(uint64(outputs)))
	item := jsonscan.ParseFields(copies[last])
	copies[last] = item.With("metadata", item.Object("metadata").With("response", record.Encode()).Encode()).Encode()
}

// countFrom returns the number of originals from the earliest that stands at a place or later to the last.
func countFrom(originals []original, place uint64) (count int) {
	end := originals[len(originals)-1].place
	for i, o := range slices.Backward(originals) {
		switch {
		case o.place == 0 || o.place > end: // its place is unknown, as that of an edit that was hidden
		case o.place < place:
			return count
		default:
			count = len(originals) - i
		}
	}
	return count
}

// readOriginals returns the messages that t.Originals names.
func (t *pendingTurn) readOriginals(ctx context.Context) ([]original, error) {
	info, err := t.chat().Describe(ctx, core.WithEdits)
	if err != nil {
		return nil, err
	}
	var seqs []ring.Range
	for _, seq := range t.Originals {
		if seq > 0 {
			seqs = append(seqs, ring.Range{From: seq, To: seq})
		}
	}
	bySeq := map[uint64]original{}
	loaded := 0
	for _, r := range ring.Union(seqs, nil) {
		for m, err := range t.chat().Messages(ctx, core.Range{From: r.From, To: r.To}) {
			if err != nil {
				return nil, err
			}
			place, live := info.Edits.Place(m.Seq)
			if !live {
				place = m.Seq
			}
			fields := m.Fields()
			record := slices.Clone(fields.Object("metadata").Get("response")) // the page may be large
			loaded += len(record)
			if loaded > maxCopiedRecordBytes {
				return nil, errLargeRecords
			}
			bySeq[m.Seq] = original{place: place, id: fields.Text("id"), record: parseResponseRecord(record)}
		}
	}
	originals := make([]original, len(t.Originals))
	for i, seq := range t.Originals {
		originals[i] = bySeq[seq]
	}
	return originals, nil
}

// parseResponseRecord returns nil for a client's own metadata with the name "response".
func parseResponseRecord(json []byte) jsonscan.Fields {
	record := jsonscan.ParseFields(json)
	if _, ok := parseResponseID(record.Object("fields").Text("id")); !ok {
		return nil
	}
	return record
}
