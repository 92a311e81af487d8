package record

import (
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// A client that calls its model itself gets the record with the window, and sends it back with the
// reply. So the server keeps nothing in between, and the record holds whatever is written meanwhile.

// SourceClient is Record.Source of such a record.
const SourceClient = "client"

// AppendForClient appends the record as a window has it: without the seq, which only a reply has.
func (p *Pending) AppendForClient(dst []byte) []byte {
	return append(dst, jsonscan.ParseFields(p.Record.encode()).Without("seq").Encode()...)
}

// FromClient parses the record of an append, and returns nil if it is malformed. The client may
// have added the model, the provider's usage, and ranges to "sent" in any order.
func FromClient(text []byte) *Record {
	r := &Record{}
	if json.Unmarshal(text, r) != nil || r.Sent == nil {
		return nil
	}
	if slices.ContainsFunc(r.Sent, func(seqs [2]uint64) bool { return !(Seqs{seqs}).valid() }) {
		return nil
	}
	r.Sent = union(r.Sent)
	if !r.valid() {
		return nil
	}
	r.Source = SourceClient
	r.Finish, r.Cache, r.HistoryLost = clip(r.Finish), clip(r.Cache), clip(r.HistoryLost)
	r.Read(jsonscan.ParseTree(text))
	return r
}

// LoneModel returns the model of a client's record, and reports whether that names one, but no window.
func LoneModel(text []byte) (model string, isAlone bool) {
	fields := jsonscan.ParseFields(text)
	model = fields.Text("model")
	return model, model != "" && fields.Get("sent") == nil
}

// AttachToReply gives r to the model's last message, among messages that will follow the seq last.
// Those before the reply count as sent: agent frameworks store a question and its tool steps
// together with the reply. Without a message of the model it changes nothing.
func (r *Record) AttachToReply(messages [][]byte, last uint64) {
	m := message.Message{Valid: true}
	isModels := func(i int) bool {
		if m.Read(messages[i]) != nil {
			return false
		}
		// Calls and reasoning of Responses have no role.
		isOutputItem := m.Item && !m.Has(message.KindResult)
		return m.Role == message.RoleAssistant || isOutputItem
	}
	end := len(messages)
	for end > 0 && !isModels(end-1) {
		end--
	}
	start := end
	for start > 0 && isModels(start-1) {
		start--
	}
	if start < end {
		pending := Pending{Record: *r, Before: last}
		messages[end-1] = pending.Complete(r.Reply, last, start, end-start).Attach(messages[end-1])
	}
}
