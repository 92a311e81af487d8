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

// declines reports whether a reply declines its turn. A filter that has let some text or a call through
// has judged only the output. But proxies also give its finish reason to a refusal.
func declines(reported record.Reply, reply [][]byte) bool {
	hasOutput := func(m []byte) bool { return turn.Fingerprint(m).IsReply() }
	return reported.Refused() || reported.Filtered() && !slices.ContainsFunc(reply, hasOutput)
}

// withdrawal says what a declined turn takes out of the live view.
type withdrawal struct {
	stored, marked int      // count the messages of the turn
	standIns       [][]byte // take the place of its tool results
	// takesFiltered is set if a filtered turn right before it may have been a refusal in mid-reply.
	takesFiltered bool
	// storedQuestion is that of the turn.
	storedQuestion turn.Print
	// questionThrough is the last seq that the model has read, if the request had no input.
	questionThrough uint64
}

// markDeclined marks those of a turn's messages that will leave the live view.
func (t *pendingTurn) markDeclined(messages [][]byte) withdrawal {
	w := withdrawal{stored: len(messages), storedQuestion: t.storedQuestion}
	replaces := t.Cut > 0 && t.Place != turn.Fork
	from := startOfQuestion(t.input)
	var declined [][]byte
	for i, m := range messages {
		if replaces || i >= from || slices.Contains(t.DeclinedCopies, len(t.input)-i) {
			declined = append(declined, m)
			messages[i] = turn.MarkDeclined(m)
		}
	}
	w.marked = len(declined)
	// Like one that has failed, a declined edit or regeneration replaces nothing.
	if replaces {
		t.Cut = 0
		t.Place = turn.Here
		return w
	}
	replies := len(messages) - len(t.input)
	w.standIns = turn.StandIns(declined[:len(declined)-replies])
	// No stored message reaches the model of a client that is only recorded.
	if t.want.Mode == turn.Record {
		return w
	}
	if len(t.input) == 0 && t.First == 0 {
		w.questionThrough = t.LastSeq
	}
	w.takesFiltered = true
	return w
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

// withdraw takes the declined messages out of the live view, and stores their stand-ins.
func (t *pendingTurn) withdraw(ctx context.Context, w withdrawal) (err error) {
	var page core.Page
	for _, count := range []int{w.stored + declinedReach, w.stored} {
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
	declined, standIns := w.find(live)
	if len(declined) == 0 {
		return nil
	}
	endsView := declined[0]+len(declined) == len(live) && page.NextSeq == 0
	if endsView {
		err := t.guarded().Append(ctx, core.Write{ReplaceFrom: live[declined[0]].Seq, IfVersion: &page.Version, Messages: standIns})
		if !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	// A rewrite would take other messages too, such as another writer's.
	for _, i := range declined {
		if err := t.chat().DeleteMessage(ctx, core.Ref{Seq: live[i].Seq}); err != nil {
			return err
		}
	}
	if len(standIns) == 0 {
		return nil
	}
	return t.write(ctx, t.guarded().WithKey("turn-"+feature.RandomHex(16)), core.Write{Messages: standIns})
}

// find returns the indexes of the declined messages at the end of a live view, in ascending order, and
// their stand-ins.
func (w withdrawal) find(live []core.Message) (indexes []int, standIns [][]byte) {
	standIns = w.standIns
	// These describe an earlier turn without marks: a filtered one, or a refusal of an earlier release.
	lacksInput, hasResult := false, false
	for i, m := range slices.Backward(live) {
		print, r := turn.Fingerprint(m.JSON), record.Of(m.JSON)
		isInput := !print.IsBlank() && !print.IsReply()
		standIn := turn.StandIns([][]byte{m.JSON})
		isParallelResult := hasResult && standIn != nil
		seeksQuestion := w.questionThrough > 0 && r == nil
		switch {
		case turn.IsDeclined(m.JSON):
		case len(indexes) < w.marked: // another writer's message, or history between resent copies
			continue
		case seeksQuestion && (m.Seq > w.questionThrough || print.IsPrompt()):
			continue
		case seeksQuestion && isInput:
			w.questionThrough, lacksInput = 0, false
		case r != nil && r.Refused():
			lacksInput = true
		case r != nil && r.Filtered() && w.takesFiltered:
			// Only one, since a guardrail that masks names gives every reply this finish reason.
			lacksInput, w.takesFiltered = true, false
		case r == nil && lacksInput && !print.IsPrompt(), isParallelResult:
			lacksInput, hasResult = lacksInput && !isInput, standIn != nil
			standIns = append(standIn, standIns...)
		case print == w.storedQuestion && isInput:
			// The application has stored the question itself.
		default:
			slices.Reverse(indexes)
			return indexes, standIns
		}
		indexes = append(indexes, i)
	}
	slices.Reverse(indexes)
	return indexes, standIns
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
