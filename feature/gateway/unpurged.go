package gateway

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// relayHistory serves the routes that compact a history or count its tokens. They store nothing, and
// their request goes upstream as it is, unless it has messages that were purged from its context.
func (g *gateway) relayHistory(w http.ResponseWriter, r *request) error {
	if _, ours := parseResponseID(r.fields.Text("previous_response_id")); ours {
		return unsupported(`field "previous_response_id" is not supported on this route, because the provider does not know ` +
			`the responses of this server; send the items of the conversation as "input"`)
	}
	id := cmp.Or(r.context, r.conversation())
	if r.inferred { // as in a turn, the field outranks Settings.ContextFrom
		id = cmp.Or(r.conversation(), r.context)
	}
	if id == "" || r.fields.Get(r.list) == nil {
		return g.relayAsSent(w, r, &chatReply{})
	}
	t, err := g.compareHistory(r, id)
	if isInputError(err) {
		// The provider may accept what the store cannot compare.
		switch edited, findErr := g.hasEdits(r, id); {
		case findErr != nil:
			err = findErr
		case !edited:
			return g.relayAsSent(w, r, &chatReply{})
		}
	}
	switch {
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrForbidden), errors.Is(err, client.Code("invalid_context_id")):
		// The caller has no such context. A comparison would let it test guesses of another user's purged text.
	case err != nil:
		return err
	case t.Reads == turn.WholeRequest:
	case isAnthropic(r.Request):
		r.body = bytes.Join(r.fields.Without("messages", "system").Around(t.Fields), nil)
	default:
		input := bytes.TrimPrefix(t.Fields, []byte(`"messages":`))
		r.body = r.fields.With("input", r.withTrigger(input)).Encode()
	}
	return g.relayAsSent(w, r, &chatReply{})
}

// isInputError reports whether the store has rejected the form or the size of a request.
func isInputError(err error) bool {
	var rejected *client.Error
	if !errors.As(err, &rejected) {
		return false
	}
	return rejected.Status == http.StatusBadRequest || rejected.Status == http.StatusRequestEntityTooLarge
}

// hasEdits reports whether a context that compareHistory reads has edits. Every purge of a message leaves one.
func (g *gateway) hasEdits(r *request, id string) (bool, error) {
	store, err := g.storeFor(r, id, nil)
	if err != nil {
		return false, err
	}
	info, err := store.Chat(id).Describe(r.Context(), core.Plain)
	if err != nil {
		return false, err
	}
	if isEdited(info) || !family.CanFork(id) {
		return isEdited(info), nil
	}
	filter := core.Filter{Prefix: family.Prefix(info), Status: "active", Order: "-updated_at", PageSize: maxSought}
	linked, _, err := g.Forks.Store().ListPage(r.Context(), filter)
	return slices.ContainsFunc(linked, isEdited), err
}

func isEdited(info *core.Info) bool { return string(jsonscan.Lookup(info.JSON, "edited")) == "true" }

// compareHistory returns a turn without a lock, whose window is the request less its purged messages.
func (g *gateway) compareHistory(r *request, id string) (*pendingTurn, error) {
	want, err := r.history()
	if err != nil {
		return nil, err
	}
	store, err := g.storeFor(r, id, nil)
	if err != nil {
		return nil, err
	}
	t := &pendingTurn{store: store, id: id, key: "turn-" + feature.RandomHex(16), want: want, owner: r.caller.Owner, waited: &r.waited}
	if err := t.start(r.Context()); err != nil {
		return nil, err
	}
	// Beyond one new question, the messages that the context lacks may be a thread in a linked context.
	mayBeLinked := len(want.Input)-t.First > 1 && t.Incarnation != "" && family.CanFork(id)
	if !mayBeLinked {
		return t, nil
	}
	linked, err := g.followPurges(r, t)
	if feature.IsMissing(err) || errors.Is(err, client.ErrForbidden) { // what t has found still holds
		return t, nil
	}
	return linked, err
}

// history returns the request for the leader on the routes of relayHistory.
func (r *request) history() (want turn.Request, err error) {
	want = turn.Request{
		AllHistory: true, ReadOnly: true, Mode: turn.Auto, Owner: turn.OwnerClient, Fit: turn.CutNothing,
		MaxNewBytes: r.maxNewBytes(),
	}
	if r.mode == turn.Record {
		want.Mode = turn.Record
	}
	if isAnthropic(r.Request) {
		want.Format, want.Input = "anthropic", r.messages
		want.Instructions, err = r.systemMessages()
		return want, cmp.Or(err, r.checkMessages())
	}
	items, err := r.inputItems()
	if err != nil {
		return want, err
	}
	lead := countInstructions(r.messages)
	want.Format, want.Instructions, want.Input = "responses", r.messages[:lead], items[lead:]
	return want, nil
}
