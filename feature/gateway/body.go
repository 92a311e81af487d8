package gateway

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/ladder"
	"github.com/fastpaca/context-store/store/turn"
)

// prepare sets x.proto, and returns the body of the call in pieces.
func (x *exchange) prepare() [][]byte {
	r, t := x.request, x.turn
	var fields jsonscan.Fields
	x.proto, fields = x.attempt()
	if t == nil {
		return [][]byte{r.body}
	}
	fields, t.partsLeftOut = x.inLessDetail(fields)
	fields = t.withoutRejectedFiles(fields, r.list)
	list := messageList{json: fields.Get(r.list)}
	fields = x.placeMarks(fields, &list)
	if t.Reads != turn.WholeRequest {
		removeFields(&list, t.rung.Fields, r.shape())
	}
	mayHaveOwnItems := t.Reads == turn.WholeRequest || t.rung.Detail == ladder.AsResent
	if r.list == "input" && mayHaveOwnItems {
		removeLocalIDs(&list)
	}
	pieces := list.pieces()
	isEqual := func(a, b jsonscan.Field) bool { return a.Name == b.Name && bytes.Equal(a.Value, b.Value) }
	switch {
	case t.Reads == turn.WholeRequest && len(pieces) == 1 && slices.EqualFunc(fields, r.fields, isEqual):
		return [][]byte{r.body}
	case list.json == nil: // instructions may be all of a request of Responses
		return [][]byte{fields.Encode()}
	}
	return fields.Without(r.list).Around(slices.Insert(pieces, 0, []byte(`"`+r.list+`":`))...)
}

// withWindow returns the fields of a request of Chat Completions or Messages with a rendered window.
func withWindow(fields jsonscan.Fields, rendered []byte) jsonscan.Fields {
	system, list := splitWindow(rendered)
	if system != nil {
		fields = fields.With("system", system)
	}
	return fields.With("messages", list)
}

// messageList is the conversation of a call. It is split only on demand, and a change of some
// messages copies no others.
type messageList struct {
	json     []byte // an array; in Responses also a string, or nil
	messages [][]byte
	spans    [][2]int // of the messages in json
}

// split returns the messages. The caller may replace elements.
func (l *messageList) split() [][]byte {
	if l.messages != nil || !bytes.HasPrefix(l.json, []byte("[")) {
		return l.messages
	}
	for all := jsonscan.ValidArray(l.json, 0); all.Next(); {
		m := all.Value()
		l.messages = append(l.messages, m)
		l.spans = append(l.spans, [2]int{all.Start(), all.Start() + len(m)})
	}
	return l.messages
}

// pieces returns the JSON of the list. That is one piece unless a message has changed.
func (l *messageList) pieces() (pieces [][]byte) {
	done := 0
	for i, m := range l.messages {
		from, to := l.spans[i][0], l.spans[i][1]
		if !bytes.Equal(m, l.json[from:to]) {
			pieces = append(pieces, l.json[done:from], m)
			done = to
		}
	}
	return append(pieces, l.json[done:])
}
