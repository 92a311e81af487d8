package gateway

import (
	"bytes"
	"cmp"
	"net/http"

	"github.com/fastpaca/context-store/store/turn"
)

// A client that sends only new messages cannot change a window that the provider rejects, so the
// gateway has to. Providers word their errors in too many ways to know them all. So after any error
// that blames the request, the gateway tries with less, and only a success shows what was wrong.

const (
	// maxBlindRetries bounds the retries after errors that report no overflow.
	maxBlindRetries = 3
	// maxCuts bounds the smaller windows of one turn.
	maxCuts = 17
)

// remedy is what a retry leaves out, apart from messages. Each includes those before it.
type remedy uint8

const (
	// withoutAdditions leaves out what the client has not sent, such as stream_options, or
	// reasoning that it has removed from its history.
	withoutAdditions remedy = iota + 1
	// withoutFiles also leaves out the older files. Their URLs may have expired.
	withoutFiles
)

// recovery is the state of a turn's retries.
type recovery struct {
	remedy       remedy
	blindRetries int
	cuts         int
	filesLeftOut int
	// model is what the errors so far suggest. It is remembered only if the turn gets a reply.
	model capacity
}

// blamesRequest are the statuses after which a smaller request may get another response.
var blamesRequest = []int{http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity}

// retry changes the request of the turn after a rejection. o is nil unless that reports an overflow.
// It reports false if nothing is left to try.
func (x *exchange) retry(o *overflow) bool {
	t := x.turn
	if o != nil {
		if o.limit == 0 {
			o.limit = cmp.Or(lookUpLimit(x.request.Context(), x.request.model), t.model.statedLimit())
		}
		return x.cut(*o)
	}
	t.blindRetries++
	addedMessages := t.Reads == turn.AlteredWindow
	if addedMessages {
		t.want.Owner, t.model.altered = turn.OwnerClient, uint64(float64(t.Estimate)*blindCut)
	}
	if t.blindRetries > maxBlindRetries || t.restart(x.request.Context()) != nil {
		return false
	}
	chat, isChat := x.proto.(*chatReply)
	addedOptions := isChat && chat.hideUsage
	blamesOptions := addedOptions && bytes.Contains(x.failure, []byte("stream_options"))
	if t.remedy < withoutAdditions && (addedMessages || blamesOptions) {
		t.remedy = withoutAdditions
		return true
	}
	if t.remedy < withoutFiles {
		t.remedy = withoutFiles
		x.prepare()
		if t.filesLeftOut > 0 || addedOptions {
			return true
		}
	}
	return x.cut(overflow{})
}

// cut gives the turn a smaller window. It reports false if the newest messages are all that is left.
func (x *exchange) cut(o overflow) bool {
	t, ctx, maxReply := x.turn, x.request.Context(), x.request.maxReply
	if t.want.Fit == turn.CutNothing || t.cuts == maxCuts {
		return false
	}
	t.want.Measure = true
	if t.Estimate == 0 && (t.restart(ctx) != nil || t.Estimate == 0) {
		return false
	}
	before := t.Estimate
	t.model.rejected(o, before, maxReply, t.cuts > 0)
	t.cuts++
	limit, _ := t.model.room(maxReply)
	limit = min(limit, max(uint64(float64(before)*leastCut), 1))

	// The last retry has no history, since any message of it may be the cause. A client with its
	// own history can remove that message itself.
	limits := []uint64{limit}
	if t.blindRetries == maxBlindRetries && !t.Reads.IsRequest() {
		limits = []uint64{1, limit}
	}
	for _, tokens := range limits {
		t.want.Limit, t.want.Capacity, t.want.Fit = tokens, tokens, turn.CutResults
		if t.restart(ctx) != nil {
			return false
		}
		// Otherwise the newest step is too large, and only the next limit shortens its results.
		if t.Estimate <= limit {
			break
		}
	}
	if t.Estimate >= before {
		return false
	}
	x.Metrics.overflowRetries.Add(1)
	return true
}

// learned returns what is known of the model once it has replied. input is the provider's count of
// the request, or 0.
func (t *pendingTurn) learned(input uint64) capacity {
	model := t.model
	if t.filesLeftOut == 0 { // our estimate includes them
		model.succeeded(t.Estimate, input)
	}
	if t.blindRetries > 0 && t.cuts > 0 && model.guessed {
		model.suspect()
	}
	return model
}
