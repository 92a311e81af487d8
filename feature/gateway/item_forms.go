package gateway

import "bytes"

// storeItem takes an item apart and rebuilds it, but most items only get another start and end. The
// cache of checked messages remembers which, so that a resent item is copied instead.

// itemForm says how an item is stored. From firstRewrite on, it stands for one of the rewrites.
type itemForm uint8

const (
	// unknownForm is that of an item that has not been through storeItem.
	unknownForm itemForm = iota
	// irregularForm is that of an item that no rewrite fits. It goes through storeItem at each step.
	irregularForm
	firstRewrite
)

// rewrite replaces the start and the end of an item.
type rewrite struct {
	sentStart, sentEnd string
	// beforeID and afterID stand around the item's placeholder, and replace sentStart. An item that
	// has its own id has neither.
	beforeID, afterID string
	storedEnd         string
}

// rewrites are the spellings of the common clients. They repeat no rule of storeItem: an item gets a
// rewrite only if both have given it the same bytes.
var rewrites = []rewrite{
	{}, // an item of the provider, which is stored as it was sent
	{
		sentStart: `{"type":"function_call"`,
		beforeID:  `{"id":"fc_`, afterID: `","type":"function_call","status":"completed"`,
	},
	{
		sentStart: `{"type":"function_call_output"`,
		beforeID:  `{"id":"fco_`, afterID: `","type":"function_call_output","status":"completed"`,
	},
	{
		sentStart: `{"type":"message"`,
		beforeID:  `{"id":"msg_`, afterID: messageFields,
	},
	{
		sentStart: `{"role":`,
		beforeID:  `{"id":"msg_`, afterID: messageFields + `,"role":`,
	},
	{
		sentStart: `{"role":"user","content":`, sentEnd: `}`,
		beforeID: `{"id":"msg_`, afterID: messageFields + `,"role":"user","content":[{"type":"input_text","text":`,
		storedEnd: `}]}`,
	},
	{
		sentStart: `{"role":"assistant","content":`, sentEnd: `}`,
		beforeID: `{"id":"msg_`, afterID: messageFields + `,"role":"assistant","content":[{"type":"output_text","text":`,
		storedEnd: `,"annotations":[]}]}`,
	},
}

// messageFields follow the id of a stored message.
const messageFields = `","type":"message","status":"completed"`

// appendStored appends the item with this index as it is stored. The form must be a rewrite that formOf
// has returned for both.
func (f itemForm) appendStored(dst, item []byte, index int) []byte {
	w := &rewrites[f-firstRewrite]
	dst = w.appendStart(dst, index)
	dst = append(dst, item[len(w.sentStart):len(item)-len(w.sentEnd)]...)
	return append(dst, w.storedEnd...)
}

func (w *rewrite) appendStart(dst []byte, index int) []byte {
	if w.beforeID == "" {
		return dst
	}
	dst = append(dst, w.beforeID...)
	dst = appendPlaceholder(dst, index)
	return append(dst, w.afterID...)
}

// formOf returns the form of the item with this index, for which storeItem has returned stored.
func formOf(item, stored []byte, index int) itemForm {
	for i := range rewrites {
		if rewrites[i].gives(item, stored, index) {
			return firstRewrite + itemForm(i)
		}
	}
	return irregularForm
}

// gives reports whether the rewrite turns an item into stored.
func (w *rewrite) gives(item, stored []byte, index int) bool {
	sent, ok := cutAround(item, []byte(w.sentStart), []byte(w.sentEnd))
	if !ok {
		return false
	}
	kept, ok := cutAround(stored, w.appendStart(nil, index), []byte(w.storedEnd))
	return ok && bytes.Equal(sent, kept)
}

// cutAround returns a text without its start and end, and whether it has both.
func cutAround(text, start, end []byte) (middle []byte, ok bool) {
	middle, hasStart := bytes.CutPrefix(text, start)
	middle, hasEnd := bytes.CutSuffix(middle, end)
	return middle, hasStart && hasEnd
}
