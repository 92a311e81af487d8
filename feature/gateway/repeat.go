package gateway

import (
	"cmp"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// The retry of a request with previous_response_id cannot replace the reply to its first attempt. If
// that attempt has never arrived, the stored reply is that of an equal request, and its id is in a
// client's hands. So the retry gets the stored response, which is right in both cases.

// repeatResponse ends the turn t, and responds with what its earlier attempt has stored. It returns
// errNoResponse, and t goes on, if the model has to be called instead.
//
// A client may also repeat a request to get another reply. If the first attempt of that repetition
// never arrives, the SDK's retry looks the same, and gets the earlier reply.
func repeatResponse(w http.ResponseWriter, r *request, t *pendingTurn) error {
	s, stored, err := openResponse(r.Request, r.caller, t.Response)
	// If the conversation has gone on from the response, that was not lost.
	isOld := err == nil && (s.info.LastSeq > s.seq || time.Since(s.info.UpdatedAt) > turn.RetryWindow)
	if isOld || err == errNoResponse {
		return errNoResponse
	}
	t.stored, t.responseID = true, t.Response // a further retry gets it too
	t.end()
	if err != nil {
		return err
	}
	response := s.withOutput(stored)
	for _, name := range []string{"instructions", "prompt", "tools", "text"} { // they are not stored
		if value := r.fields.Get(name); value != nil {
			response = response.With(name, value)
		}
	}
	w.Header().Set(headerContext, s.context)
	if !r.fields.IsTrue("stream") {
		return feature.WriteJSON(w, http.StatusOK, response.Encode())
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, err = w.Write(eventsOf(response))
	return err
}

// eventsOf returns the stream of a finished response. Each text of a message is one delta, and other
// items are whole from the start.
func eventsOf(response jsonscan.Fields) (events []byte) {
	var sequence uint64
	add := func(kind string, data jsonscan.Fields) {
		events = appendEvent(events, kind, data.With("type", quote(kind)).With("sequence_number", encodeNumber(sequence)).Encode())
		sequence++
	}
	none := []byte("[]")
	add("response.created", jsonscan.Fields{{"response", response.With("status", quote("in_progress")).With("output", none).Encode()}})
	for i, whole := range jsonscan.List(response.Get("output")) {
		item, at := jsonscan.ParseFields(whole), jsonscan.Fields{{"output_index", encodeNumber(uint64(i))}}
		var parts [][]byte
		if item.Text("type") == "message" {
			parts, item = jsonscan.List(item.Get("content")), item.With("content", none)
		}
		add("response.output_item.added", at.With("item", item.Encode()))
		for j, wholePart := range parts {
			part, in := jsonscan.ParseFields(wholePart), at.With("item_id", item.Get("id")).With("content_index", encodeNumber(uint64(j)))
			add("response.content_part.added", in.With("part", part.With("text", quote("")).Encode()))
			if text := part.Get("text"); text != nil { // a refusal has none
				add("response.output_text.delta", in.With("delta", text))
				add("response.output_text.done", in.With("text", text))
			}
			add("response.content_part.done", in.With("part", wholePart))
		}
		add("response.output_item.done", at.With("item", whole))
	}
	add("response."+cmp.Or(response.Text("status"), "completed"), jsonscan.Fields{{"response", response.Encode()}})
	return events
}
