package gateway

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn/record"
)

// What a provider reports about a call goes into the record of its turn, and into the metrics.

// generatingPaths are the provider's routes whose responses are replies of a model.
var generatingPaths = []string{"/v1/chat/completions", "/v1/messages", "/v1/responses", "/v1/responses/compact"}

// report is what is known about a call.
type report struct {
	record.Reply
	finished bool // it has a reply, whole or stopped
}

func (x *exchange) generates() bool {
	return x.turn != nil || slices.Contains(generatingPaths, providerPath(x.request.Request))
}

// observe reads a body or an event that nothing else parses.
func (x *exchange) observe(data []byte) {
	// Without a turn only the usage matters, and most events have none.
	if x.turn != nil || bytes.Contains(data, []byte(`"usage"`)) && x.generates() {
		x.report.Read(jsonscan.ParseFields(data))
	}
}

// countReply counts a reply before it is stored: the provider bills it either way.
func (x *exchange) countReply() {
	x.report.finished = true
	if x.report.Model == "" {
		x.report.SetModel(x.request.model.name)
	}
	if x.generates() {
		x.Metrics.CountTokens(x.report.Usage)
		x.Metrics.CountReply(x.turn != nil && x.turn.Record != nil && x.turn.Record.Record.Cut)
	}
}

// countFailure counts a call that has ended without a reply. A rejection is counted by its caller,
// which may repeat the call.
func (x *exchange) countFailure(rejected *rejection) {
	if x.report.finished || rejected != nil {
		return
	}
	x.Metrics.CountTokens(x.report.Usage)
	switch {
	case x.failure != nil: // an error event in the middle of the stream
		x.Metrics.CountError(x.status)
	case x.ctx.Err() == nil: // otherwise the client has left, or the turn was ended
		x.Metrics.CountBroken()
	}
}

// withRecord returns the messages of a turn whose write follows the seq last. The last one, which
// ends the reply, gets the record.
func (t *pendingTurn) withRecord(messages [][]byte, last uint64) [][]byte {
	if t.Record == nil { // the cluster is being upgraded
		return messages
	}
	r := t.Record.Complete(t.reported, last, len(t.input), len(messages)-len(t.input))
	r.FilesLeftOut, r.Prompt = t.filesLeftOut, t.Record.Record.Prompt
	end := len(messages) - 1
	return append(slices.Clip(messages[:end]), r.Attach(messages[end]))
}
