package message

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Any program may have written a stored message, so rendering leaves out what the format is not known
// to have. But a client of the gateway writes the new messages of a request for this very provider,
// which may know more than this package does. So what cannot be converted is sent as it came.

// MarkNew says that the message added last comes from the request of a gateway turn. With
// standardFields, it keeps its unknown parts, but its role and fields are converted as if it were stored.
func (r *Renderer) MarkNew(standardFields bool) {
	o := &r.origins[len(r.origins)-1]
	o.isNew = true
	o.standardFields = standardFields
}

// origin tells how a message has come into the window of a gateway turn.
type origin struct {
	seam           bool // see Renderer.MarkSeam
	isNew          bool // see Renderer.MarkNew
	standardFields bool // see Renderer.MarkNew
}

// adoptNew keeps the unknown parts and fields of the message at hand, if it is new.
func (c *conversation) adoptNew(from *stored) {
	if !from.isNew {
		return
	}
	m := c.m
	m.Shape = Any
	for i := range m.Parts {
		p := &m.Parts[i]
		if p.Shape != c.to.shape && m.inContent(p) && !c.converts(i) {
			*p = Part{Shape: c.to.shape, Raw: p.Raw}
		}
	}
	m.summarize()
	if c.origins[from.index].standardFields {
		return
	}
	if m.hasStopReason() {
		return // of its own whole response, Claude accepts only the role and the content
	}
	isUnknown := func(f field) bool { return m.isUnknownField(f.key.Of(m.b), f.value.Of(m.b)) }
	if slices.ContainsFunc(m.top, isUnknown) {
		from.unknownFields = without(m.b, func(key, value []byte) bool { return !m.isUnknownField(key, value) })
	}
}

// converts reports whether rendering has a rule for part i, which has another shape than the format.
func (c *conversation) converts(i int) bool {
	p := &c.m.Parts[i]
	switch {
	case p.Kind == KindText && !p.Text.None(), p.Kind == KindReasoning, p.Kind == KindMarker:
		return true
	case isForDisplay(c.m.TypeOf(i)): // it is left out
		return true
	case p.Kind == KindOther && p.Shape == Any:
		return false
	case p.Kind == KindCall && c.m.Role != RoleAssistant: // its type only looks like that of a call
		return false
	}
	isLost := func(p Piece) bool {
		return p.Kind == KindOther || p.Kind == KindMedia && c.to.part(&Piece{Kind: KindMedia, Media: p.Media}) == nil
	}
	pieces := c.decodePart(nil, i, new(stored))
	return len(pieces) > 0 && !slices.ContainsFunc(pieces, isLost)
}

// isForDisplay reports whether a type is that of a part that the AI SDK shows, and sends to no model.
func isForDisplay(typ []byte) bool {
	return isMember(typ, "source-url", "source-document") || bytes.HasPrefix(typ, []byte(`"data-`))
}

// isUnknownField reports whether no rule converts or removes a field of the message.
func (m *Message) isUnknownField(key, value []byte) bool {
	switch {
	case value[0] == 'n', isMember(key, "role", "content", "id", "type"), isMember(key, StoreFields...):
		return false
	case len(m.Parts) == 1 && m.Parts[0].Raw == m.body:
		// In an unknown item, "model" or "timestamp" may be the content.
		return m.Parts[0].Kind == KindOther && isMember(key, "model", "timestamp")
	case isBookkeeping(key), isMember(key, reasoningFields[:]...), isMember(key, failureFields...):
		return false
	case isMember(key, "name", "parts", "tool_calls", "tool_call_id", "tool_name", "function_call", "refusal", "audio", "annotations",
		"images", "thinking", "created_by"):
		return false
	}
	return true
}

// isOpaque reports whether the message at hand is new, and has a role, type or content that no rule reads.
func (c *conversation) isOpaque(from *stored) bool {
	m := c.m
	switch {
	case !from.isNew, m.Role == RoleAssistant, m.Role == RoleTool:
		return false
	case len(m.Parts) == 0:
		return from.unknownFields != nil
	case m.Role == RoleSystem && c.to.system != nil:
		return from.unknownFields != nil && !from.fits // "system" has no place for these
	case m.RoleRaw.None():
		return c.to.shape != Responses && m.Parts[0].Kind == KindOther
	case c.origins[from.index].standardFields:
		return false
	}
	return m.Role == RoleNone && !m.Has(KindCall) && !m.Has(KindResult)
}

// keepOpaque makes one piece of the whole message at hand.
func (c *conversation) keepOpaque(from *stored) {
	from.json = without(c.m.b, func(key, _ []byte) bool { return isMember(key, StoreFields...) || isMember(key, "id") })
	from.opaque, from.fits, from.native, from.item = true, true, true, false
	c.pieces++
	from.pieces = []Piece{{Kind: KindOther, Shape: c.to.shape, Raw: from.json, from: from, order: c.pieces}}
}

func (t *turn) isOpaque() bool { return t.pieces[0].from != nil && t.pieces[0].from.opaque }

// addUnknownFields gives the message that was rebuilt from t the unknown fields of its new sources.
func (w *writer) addUnknownFields(t *turn) {
	if len(w.ends) != 1 {
		return
	}
	var fields [][]byte
	var last *stored
	for _, p := range t.pieces {
		if p.from != nil && p.from != last && p.from.unknownFields != nil {
			last = p.from
			fields = append(fields, last.unknownFields)
		}
	}
	if len(fields) > 0 {
		w.dst = merged(w.dst, fields...)
		w.ends[0] = len(w.dst)
	}
}

// hasOwnFields reports whether p is a new text part of a shape, with more than its type and text.
func (p *Piece) hasOwnFields(shape Shape) bool {
	if p.from == nil || !p.from.isNew || p.blank() || !hasType(p.raw(shape), "text", "input_text") {
		return false
	}
	return !jsonscan.IsEmpty(omit(p.Raw, "type", "text"))
}
