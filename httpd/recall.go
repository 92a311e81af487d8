package httpd

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"net/url"
	"slices"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/window"
)

// Recall spends a part of a window's budget on earlier messages that match the newest user message.
// They are quoted in one user message right before it, so the messages before that stay cached.

// recallWithin is the parameter in which the node that accepted a request tells the others which
// contexts the caller may read.
const recallWithin = "recall_within"

// recall is the recall of one window.
type recall struct {
	tokens  uint64
	ceiling uint64 // budget_tokens; 0: the budget of the context
	scope   string // a key of the metadata; "": this context alone
	spec    scanSpec

	messages     [][]byte // of the window
	user         int      // index of the newest user message among them; -1: there is none
	quoted       []fulltext.Hit
	staleThrough uint64 // see recallPin
}

// confineRecall is the precheck of windows. The node that serves one does not know the caller, so
// the caller's reach travels with the request. An older node would ignore all of this.
func (s *Server) confineRecall(ctx *fasthttp.RequestCtx, w *work) bool {
	var buf [64]byte
	_, query := target(ctx)
	if _, n := parameter(&buf, query, "recall_tokens"); n == 0 {
		return true
	}
	var within scanSpec
	if !s.allFollow(ctx, state.RulesKeep, "recall") || !confineScan(ctx, w, &within) {
		return false
	}
	if _, n := parameter(&buf, query, "recall_scope"); n == 0 {
		return true
	}
	// A token for metadata needs nothing more, since forks have the metadata of their root.
	if w.who.OnBehalfOf != nil && len(within.Contexts) > 0 {
		err := s.addForks(&within, string(w.id))
		if err != nil {
			s.writeClientError(ctx, w, err)
			return false
		}
	}
	w.id = w.decoded[:copy(w.decoded[:], w.id)] // it may point into the target
	setQuery(ctx, recallWithin, string(mustJSON(within)))
	return true
}

// addForks extends the contexts of a token by their forks, which it reaches through the gateway.
// current is the context of the turn.
func (s *Server) addForks(within *scanSpec, current string) error {
	for _, id := range within.Contexts {
		if feature.IsForkID(id) { // a token for a fork does not reach the other forks
			continue
		}
		root, err := s.describe([]byte(id), false)
		if errors.Is(err, client.ErrNotFound) { // any forks may be those of a former owner
			continue
		}
		if err != nil {
			return err
		}
		within.Forks = append(within.Forks, feature.ForkPrefix(id, root.CreatedAt.UnixMilli()))
	}
	// No prefix finds the turn's own context if it is a legacy fork, or its root has expired.
	ids := append(within.Contexts, current)
	slices.Sort(ids)
	// A context that is both named and found by a prefix would be quoted twice.
	within.Contexts = slices.DeleteFunc(slices.Compact(ids), within.hasFork)
	return nil
}

// queryRecall reads the parameters of recall; r is nil if there is none. On a bad value it writes
// the error and returns false.
func queryRecall(ctx *fasthttp.RequestCtx, whole bool) (r *recall, ok bool) {
	_, query := target(ctx)
	if !bytes.Contains(query, []byte("recall")) {
		return nil, true
	}
	tokens, given, ok := queryOptional(ctx, "recall_tokens", 0, body.MaxInteger)
	if !ok {
		return nil, false
	}
	values, err := url.ParseQuery(string(query))
	r = &recall{tokens: uint64(tokens), scope: values.Get("recall_scope")}
	problem := ""
	switch {
	case err != nil || len(values["recall_query"]) > 1 || len(values["recall_scope"]) > 1:
		problem = `parameters "recall_query" and "recall_scope" must be percent-encoded, and given once`
	case !given && (values.Has("recall_query") || values.Has("recall_scope")):
		problem = `recall needs the parameter "recall_tokens", the part of the budget that it may spend`
	case tokens == 0:
		return nil, true
	case whole:
		problem = `parameters "scope" and "recall_tokens" are mutually exclusive; send one of them`
	case len(values.Get("recall_query")) > fulltext.QueryMax:
		problem = `parameter "recall_query" must have at most ` + strconv.Itoa(fulltext.QueryMax) + " bytes"
	case r.scope != "" && json.Unmarshal([]byte(values.Get(recallWithin)), &r.spec) != nil:
		writeNeedsUpgrade(ctx, `"recall_scope"`) // an older node has forwarded it
		return nil, false
	}
	if r.spec.Query = values.Get("recall_query"); problem != "" {
		writeError(ctx, errInvalidQuery, problem)
	}
	return r, problem == ""
}

// serveRecall serves a window with recall. Both together keep to the budget of request.
func (s *Server) serveRecall(ctx *fasthttp.RequestCtx, w *work, r *recall, request *window.Request) {
	if w.replica {
		w.notLeader = true // the leader has the pins
		return
	}
	r.ceiling = request.Budget
	budget := cmp.Or(request.Budget, w.view.Ext.Config.TokenBudget)
	if r.tokens >= budget {
		writeError(ctx, errInvalidQuery, `parameter "recall_tokens" is a part of the budget, and must be less than `+strconv.FormatUint(budget, 10))
		return
	}
	request.Recall = r.tokens
	if !s.buildWindow(ctx, w, request) {
		return
	}
	r.readWindow(w)
	quotation, ok := s.quote(ctx, w, r, budget-min(w.window.Used(), budget))
	if !ok {
		return
	}
	quotation.At, quotation.StaleBefore = r.place()
	w.window.Quote(quotation)
	dst := beginWindow(beginBody(ctx, fasthttp.StatusOK), &w.window)
	if dst = append(dst, `,"recalled":[`...); len(r.quoted) > 0 {
		for _, h := range r.quoted {
			dst = jsonscan.AppendQuoted(append(dst, `{"context_id":`...), h.Context)
			dst = append(strconv.AppendUint(append(dst, `,"seq":`...), h.Seq, 10), "},"...)
		}
		dst = dst[:len(dst)-1]
	}
	dst = append(dst, ']')
	if request.Render.Explain {
		dst = w.window.AppendLeftOut(dst)
	}
	s.endLarge(ctx, w, append(dst, '}'))
}

// place returns the fields At and StaleBefore of the quotation, which stands before the newest user
// message.
func (r *recall) place() (at, staleBefore int) {
	at = r.user
	if at < 0 { // a summary without a user message has replaced the question
		var m message.Message
		for at = 0; at < len(r.messages) && m.Read(r.messages[at]) == nil && m.Role == message.RoleSystem; {
			at++
		}
	}
	// Earlier replies were signed with their own quotations before them, which are gone now.
	staleBefore = at
	for i := at; i < len(r.messages) && r.staleThrough > 0; i++ {
		if seqOf(r.messages[i]) <= r.staleThrough {
			staleBefore = i + 1
		}
	}
	return at, staleBefore
}

// readWindow takes the messages of w.window, and finds the newest one of the user.
func (r *recall) readWindow(w *work) {
	w.window.Each(func(json []byte) { r.messages = append(r.messages, bytes.Clone(json)) })
	var m message.Message
	for r.user = len(r.messages) - 1; r.user >= 0; r.user-- {
		if stored := r.messages[r.user]; m.Read(stored) == nil && m.Begins && !m.Has(message.KindResult) {
			return
		}
	}
}

// seqOf returns the seq of a stored message, 0 for one of a summary.
func seqOf(stored []byte) uint64 {
	digits, _, _ := bytes.Cut(bytes.TrimPrefix(stored, []byte(`{"seq":`)), []byte{','})
	seq, _ := body.ParseInteger(digits, body.MaxInteger)
	return seq
}
