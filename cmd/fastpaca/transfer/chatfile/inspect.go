package chatfile

import (
	"fmt"

	"github.com/fastpaca/context-store/internal/message"
)

// speaker is the part that a message has in an exchange, in their usual order.
type speaker uint8

const (
	speakerSystem speaker = iota // also a row without a message
	speakerUser
	speakerAssistant
	speakerTool
)

// traits are what the checks of a conversation need to know of a message.
type traits struct {
	speaker speaker
	// readable says that a model gets some of it, even without the messages before it.
	readable bool
	// opaque says that it has a part that no model gets by itself.
	opaque bool
}

// inspect checks a message, and reads it as the store will.
func (r *reader) inspect(text []byte) (t traits, _ error) {
	if err := r.h.Check(text); err != nil {
		return t, err
	}
	m := &r.scratch
	if err := m.Read(text); err != nil {
		return t, err
	}
	switch {
	case m.Begins:
		t.speaker = speakerUser
	case m.Role == message.RoleSystem:
		t.speaker = speakerSystem
	case m.Role != message.RoleAssistant && m.Has(message.KindResult):
		t.speaker = speakerTool
	default:
		t.speaker = speakerAssistant
	}
	for i, p := range m.Parts {
		switch {
		case string(m.TypeOf(i)) == `"text"` && p.Text.None():
			return t, fmt.Errorf(`its part %d has the type "text" but no string "text", so no model could read it`, i+1)
		case p.Kind == message.KindOther || p.Kind == message.KindResult:
			t.opaque = true
		case p.Kind != message.KindMarker && !p.Empty:
			t.readable = true
		}
	}
	return t, nil
}
