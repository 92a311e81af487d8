package httpd

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// confineSend is reach for an append or upsert that only the scope send allows. It checks and
// rewrites the body, and may start a chat. If it returns false it has written the error.
func (s *Server) confineSend(ctx *fasthttp.RequestCtx, w *work) bool {
	text, ok := s.body(ctx)
	if !ok {
		return false
	}
	if _, _, err := jsonscan.Document(text); err != nil {
		writeError(ctx, errInvalidJSON, "the body is not valid JSON: "+err.Error())
		return false
	}
	clean, ids, err := untrusted.Sent(text)
	if err != nil {
		writeError(ctx, errForbidden, err.Error())
		return false
	}
	ctx.Request.SetBodyRaw(clean)
	creates, ok := queryFlag(ctx, "create")
	if !ok {
		return false
	}
	// The leader would create a context without an owner, or revive the id of a purged one.
	cutQuery(ctx, "create")
	found, ok := s.inReach(ctx, w)
	if ok && !found && creates && len(w.who.Grant.Pairs) > 0 && w.who.Covers(w.id) && !feature.IsForkID(string(w.id)) {
		if ok = s.startChat(ctx, w, clean); ok {
			found, ok = s.inReach(ctx, w) // the id may be another user's
		}
	}
	if ok && !found {
		s.hide(ctx, w)
		return true
	}
	return ok && s.checkSentIDs(ctx, w, ids)
}

// startChat creates the context w.id with the metadata of the token, unless it exists. text is the
// body of the request: an invalid one must not leave an empty chat.
func (s *Server) startChat(ctx *fasthttp.RequestCtx, w *work, text []byte) bool {
	var invalid *body.Error
	if w.parser.For(state.NewestRules, nil); w.route == routeUpsert {
		_, invalid = w.parser.ParseUpsert(text)
	} else {
		invalid = w.parser.ParseAppend(text)
	}
	if invalid != nil {
		writeBodyError(ctx, invalid)
		return false
	}
	settings, err := json.Marshal(map[string]any{"metadata": w.who.Grant.Metadata})
	if err == nil {
		_, err = feature.Call(context.Background(), s.self, fasthttp.MethodPost, feature.ContextPath(string(w.id), "/create"), settings)
	}
	if err != nil && !errors.Is(err, client.ErrExists) {
		s.writeClientError(ctx, w, err)
		return false
	}
	return true
}

// checkSentIDs rejects the id of a message that is not a user's. Lookups find the newest message
// with an id, so the back end would otherwise read or replace the client's text in its place.
func (s *Server) checkSentIDs(ctx *fasthttp.RequestCtx, w *work, ids []string) bool {
	for _, id := range ids {
		if id == "" || len(id) > body.MessageIDMax {
			continue // no lookup can name it
		}
		var found struct{ Message json.RawMessage }
		path := feature.ContextPath(string(w.id), "/messages/"+url.PathEscape(id))
		switch err := s.self.Do(context.Background(), client.Request{Path: path}, &found); {
		case errors.Is(err, client.ErrMessageNotFound):
		case err != nil:
			s.writeClientError(ctx, w, err)
			return false
		case !jsonscan.Equal(jsonscan.Lookup(found.Message, "role"), "user"):
			writeError(ctx, errForbidden, "one of these ids belongs to a message that is not a user message; use a new id")
			return false
		}
	}
	return true
}
