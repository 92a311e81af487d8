package gateway

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/conversations/items"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// maxResolved bounds the references that are looked up in a resent history. The comparison with
// the stored history needs only its end.
const maxResolved = 8

// maxBareReference bounds the bytes of an item that has nothing but an id.
const maxBareReference = 256

// placeholderMark begins the unique part of the id that an item without one has until it is stored.
// The rest is its index, so a resent history has the same bytes in each turn.
const placeholderMark = "00000000000000000000000000000000ffffffff"

// placeholderBytes is the size of the mark and the index.
const placeholderBytes = len(placeholderMark) + 8

// addedItemBytes is about what an item grows by when it is stored: its id and status.
const addedItemBytes = 96

// placeholderFor returns the unique part of the id of the item with this index.
func placeholderFor(index int) string {
	var room [placeholderBytes]byte
	return string(appendPlaceholder(room[:0], index))
}

func appendPlaceholder(dst []byte, index int) []byte {
	var encoded [4]byte
	binary.BigEndian.PutUint32(encoded[:], uint32(index))
	dst = append(dst, placeholderMark...)
	return hex.AppendEncode(dst, encoded[:])
}

func isPlaceholder(id string) bool { return strings.Contains(id, placeholderMark) }

// setFreshIDs replaces the placeholders in the items that a turn stores.
func setFreshIDs(input [][]byte) error {
	for i, item := range input {
		fields := jsonscan.ParseFields(item)
		if id := fields.Text("id"); id != "" && !isPlaceholder(id) {
			continue
		}
		stored, err := storeItem(nil, fields.Without("id").Encode(), feature.RandomHex(24))
		if err != nil {
			return badRequest(`an item of field "input" ` + err.Error())
		}
		input[i] = stored
	}
	return nil
}

// inputItems returns the input as it is stored, but with its references and with placeholders.
func (r *request) inputItems() (stored [][]byte, err error) {
	switch input := r.fields.Get("input"); {
	case input == nil:
	case input[0] == '"':
		r.messages = [][]byte{jsonscan.Fields{{"role", quote("user")}, {"content", input}}.Encode()}
	default:
		if r.checkMessages() != nil {
			return nil, badRequest(`field "input" must be a string or an array of objects`)
		}
	}
	// One buffer holds all items. One that does not fit any more gets its own.
	room := make([]byte, len(r.fields.Get("input"))+addedItemBytes*len(r.messages))
	stored = make([][]byte, len(r.messages))
	for i, item := range r.messages {
		checked := r.checked.at(i)
		switch {
		case checked != nil && checked.form >= firstRewrite:
			item = checked.form.appendStored(room[:0], item, i)
		case isReference(item):
			stored[i] = item
			r.refers = true
			continue
		default:
			item, err = storeItem(room[:0], item, placeholderFor(i))
			if err != nil {
				return nil, badRequest(`field "input[` + strconv.Itoa(i) + `]" ` + err.Error())
			}
			if checked != nil && checked.form == unknownForm {
				checked.form = formOf(r.messages[i], item, i)
			}
		}
		stored[i] = slices.Clip(item)
		room = room[min(len(item), len(room)):]
	}
	r.checked.remember() // now with the forms
	return stored, nil
}

// storeItem returns an item as it is stored, if possible in the empty buffer room. unique becomes a
// part of its id, if it needs one.
func storeItem(room, item []byte, unique string) ([]byte, error) {
	stored, id, own, err := items.Store(room, item, unique)
	if err != nil || own || isStepID(id) || !bytes.Contains(stored, []byte(`"output_text"`)) {
		return stored, err
	}
	// The window leaves out an empty reply unless its id looks like one of OpenAI's.
	o := jsonscan.ParseFields(stored)
	if parts := jsonscan.List(o.Get("content")); len(parts) == 1 && strings.TrimSpace(jsonscan.ParseFields(parts[0]).Text("text")) == "" {
		stored = o.With("id", quote("item_"+unique)).Encode()
	}
	return stored, nil
}

// removeLocalIDs removes our ids from the encrypted items that a client has listed and resent. The
// provider would verify the content against them.
func removeLocalIDs(list *messageList) {
	mayHaveID := func(json []byte) bool { return bytes.Contains(json, []byte(`"item_`)) }
	if !mayHaveID(list.json) {
		return
	}
	input := list.split()
	for i, item := range input {
		if mayHaveID(item) {
			input[i] = items.WithoutLocalID(item)
		}
	}
}

// isStepID reports whether a generated id is that of a function call or its output.
func isStepID(id string) bool { return strings.HasPrefix(id, "fc_") || strings.HasPrefix(id, "fco_") }

// isReference reports whether an item only names a stored one. The AI SDK resends replies that way.
func isReference(item []byte) bool {
	if len(item) <= maxBareReference && bytes.Contains(item, []byte(`"id"`)) {
		// The type is optional.
		fields := jsonscan.ParseFields(item)
		if fields.Get("type") == nil && len(fields.Without("id", "type")) == 0 {
			return true
		}
	}
	// The search stops at each copy of its first byte, and JSON has many quotes.
	return bytes.Contains(item, []byte(`_reference"`)) && jsonscan.ParseFields(item).Text("type") == "item_reference"
}

func unknownReference(reference []byte) error {
	return badRequest(`the context has no item with the id ` + strconv.Quote(jsonscan.ParseFields(reference).Text("id")) +
		` of an "item_reference"; send the item itself`)
}

// lookUp returns the live item that a reference names, and its seq. item is nil if there is none.
func lookUp(ctx context.Context, chat core.Chat, reference []byte) (item []byte, seq uint64, err error) {
	id := jsonscan.ParseFields(reference).Text("id")
	if id == "" {
		return nil, 0, badRequest(`an "item_reference" must have an "id"`)
	}
	m, err := chat.Message(ctx, core.Ref{ID: id})
	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil, 0, unknownReference(reference)
	case errors.Is(err, client.ErrMessageNotFound), err == nil && m.Seq == 0:
		return nil, 0, nil
	case err != nil:
		return nil, 0, err
	}
	return asItem(m).Encode(), m.Seq, nil
}

// beginResolved begins a turn in a conversation. Its newest references become items, so that an
// edit or a regeneration is recognized as in any resent history.
func (g *gateway) beginResolved(r *request, store core.Store, id string, want turn.Request) (*pendingTurn, error) {
	if r.refers && want.Mode == turn.FullHistory {
		if err := g.inlineLinkedItems(r, store, id, want.Input); err != nil {
			return nil, err
		}
	}
	if !r.refers {
		return g.begin(r, store, id, want)
	}
	if want.Mode == turn.Append { // a reference names what is stored already
		want.Input = slices.DeleteFunc(want.Input, isReference)
	}
	input, from, known, resolved := want.Input, 0, 0, 0 // known counts through the last reference
	for i := len(input) - 1; i >= from; i-- {
		if !isReference(input[i]) {
			continue
		}
		var item []byte
		if known, resolved = max(known, i+1), resolved+1; resolved <= maxResolved {
			var err error
			if item, _, err = lookUp(r.Context(), store.Chat(id), input[i]); err != nil {
				return nil, err
			}
		}
		// If the item was purged, so may be the ones before it.
		if input[i] = item; item == nil {
			from = i + 1
		}
	}
	want = withInputFrom(want, input, from)
	if known > 0 {
		want.Owner = turn.OwnerStore
	}
	t, err := g.begin(r, store, id, want)
	if err != nil || from+t.First >= known {
		return t, err
	}
	// The request is no copy of the history, and what it refers to must not be stored again.
	t.end()
	return g.begin(r, store, id, withInputFrom(want, input, known))
}

// withInputFrom returns a request with the input from an index on. The end of a history must not pass
// for all of it, or its question would replace the first one.
func withInputFrom(want turn.Request, input [][]byte, from int) turn.Request {
	want.Input = input[from:]
	if from > 0 && want.Mode == turn.FullHistory {
		want.Mode = turn.Auto
	}
	return want
}

// resolveAfter returns the input of a turn that continues from s. A reference to an item of that
// history ends a copy of it. A later item, such as an earlier step of the same tool loop, is input.
func (s *storedResponse) resolveAfter(ctx context.Context, input [][]byte) (resolved [][]byte, err error) {
	loaded := 0
	for i := len(input) - 1; i >= 0; i-- {
		item, seq := input[i], uint64(0)
		if len(input)-i > turn.MaxInput {
			return nil, feature.Reject(http.StatusBadRequest, "invalid_message", "a turn stores at most "+strconv.Itoa(turn.MaxInput)+
				" new messages; append the older ones with POST /v1/contexts/{id}/messages first")
		}
		if isReference(item) {
			if item, seq, err = lookUp(ctx, s.chat(), item); err != nil {
				return nil, err
			}
			// A reference of a few bytes can stand for megabytes, and can be repeated.
			loaded += len(item)
			if loaded > maxLoadedBytes {
				return nil, errLargeItems
			}
		}
		if 0 < seq && seq <= s.seq {
			break
		}
		// The model can do without reasoning that is missing, but not without other items.
		if item != nil {
			resolved = append(resolved, item)
		} else if !strings.HasPrefix(jsonscan.ParseFields(input[i]).Text("id"), "rs_") {
			return nil, unknownReference(input[i])
		}
	}
	slices.Reverse(resolved)
	return resolved, nil
}
