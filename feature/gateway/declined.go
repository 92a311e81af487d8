package gateway

import (
	"context"
	"errors"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/store/turn/record"
)

// A provider that declines a turn also declines every later request that has it. So the turn is stored,
// and then taken out of the live view, while it still has the lock. If the node fails between these
// two writes, the next refusal takes out both turns.

// declinedReach is how many messages beyond its own a declined turn looks at.
const declinedReach = 200

var errNotWithdrawn = errors.New("a declined turn is still in the live view, until the provider declines the next one")

// markDeclined marks those of a turn's messages that will leave the live view, and sets t.standIns.
func (t *pendingTurn) markDeclined(messages [][]byte) {
	from := startOfQuestion(t.input)
	// Like one that has failed, a declined edit or regeneration replaces nothing.
	if t.Cut > 0 && t.Place != turn.Fork {
		from = 0
		t.Cut = 0
		t.Place = turn.Here
	} else {
		t.standIns = turn.StandIns(t.input[from:])
	}
	for i := from; i < len(messages); i++ {
		messages[i] = turn.MarkDeclined(messages[i])
	}
}

// startOfQuestion returns the index of the input that the model was to reply to: the newest questions
// or tool results. The instructions and the history before it stay.
func startOfQuestion(input [][]byte) int {
	isReply := func(i int) bool { return turn.Fingerprint(input[i]).IsReply() }
	start, first := len(input), countInstructions(input)
	for start > first && isReply(start-1) { // a prefill
		start--
	}
	for start > first && !isReply(start-1) {
		start--
	}
	return start
}

// withdraw takes the declined messages out of the live view, and stores their stand-ins. The turn has stored so many.
func (t *pendingTurn) withdraw(ctx context.Context, stored int) (err error) {
	var page core.Page
	for _, count := range []int{stored + declinedReach, stored} {
		last := uint64(min(count, turn.MaxCompared))
		page, err = t.chat().Page(ctx, core.Range{View: core.LiveSteps, Last: last, Limit: last})
		if err != nil {
			return err
		}
		if page.NextSeq == 0 { // otherwise large older messages have filled the page
			break
		}
	}
	live := page.Messages
	declined := findDeclined(live, t.storedQuestion)
	if len(declined) == 0 {
		return nil
	}
	endsView := declined[0]+len(declined) == len(live) && page.NextSeq == 0
	if endsView {
		err := t.guarded().Append(ctx, core.Write{ReplaceFrom: live[declined[0]].Seq, IfVersion: &page.Version, Messages: t.standIns})
		if !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	// Another writer has appended, and a rewrite would take its messages too.
	for _, i := range declined {
		if err := t.chat().DeleteMessage(ctx, core.Ref{Seq: live[i].Seq}); err != nil {
			return err
		}
	}
	if len(t.standIns) == 0 {
		return nil
	}
	return t.write(ctx, t.guarded().WithKey("turn-"+feature.RandomHex(16)), core.Write{Messages: t.standIns})
}

// findDeclined returns the indexes of the declined messages at the end of a live view, in ascending
// order. storedQuestion is that of the turn.
func findDeclined(live []core.Message, storedQuestion turn.Print) (indexes []int) {
	lacksQuestion := false // of a declined reply that an earlier release has stored without marks
	for i, m := range slices.Backward(live) {
		print, r := turn.Fingerprint(m.JSON), record.Of(m.JSON)
		switch {
		case turn.IsDeclined(m.JSON):
		case len(indexes) == 0: // another writer has appended it after the turn
			continue
		case r != nil && r.Declined():
			lacksQuestion = true
		case r == nil && lacksQuestion && !print.IsPrompt():
			lacksQuestion = print.IsBlank() || print.IsReply()
		case print == storedQuestion && !print.IsBlank() && !print.IsReply():
			// The application has stored the question itself.
		default:
			slices.Reverse(indexes)
			return indexes
		}
		indexes = append(indexes, i)
	}
	slices.Reverse(indexes)
	return indexes
}

// findPrevious is findResponse for "previous_response_id". A declined response stands for the live
// message before it. Its seq is 0 if there is none.
func findPrevious(ctx context.Context, caller *feature.Caller, id string) (*storedResponse, error) {
	s, err := findResponse(ctx, caller, id, core.LiveSteps)
	if err != errNoResponse {
		return s, err
	}
	s, err = findResponse(ctx, caller, id, core.Log)
	if err != nil {
		return nil, err
	}
	if !s.declined {
		return nil, errNoResponse
	}
	before, err := s.chat().Page(ctx, core.Range{View: core.LiveSteps, Before: s.seq, Limit: 1})
	s.seq = 0
	for _, m := range before.Messages {
		s.seq = m.Seq
	}
	return s, err
}
