package httpd

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

// The functions here keep tokens, and keys with a prefix, within their contexts. They check or
// rewrite the request before it is forwarded, so they hold with a leader of any version.
//
// To a token, a context out of reach must look like one that does not exist, also in its timing. So
// the handler runs for an id that nobody can have created, whether the requested one exists or not.

// confine returns an error unless the request may go on.
func (s *Server) confine(ctx *fasthttp.RequestCtx, w *work) error {
	op := w.operation
	switch {
	case w.who.Grant == nil && w.who.Prefix == "":
		return nil
	case w.who.Grant == nil && op.namesContext() && !w.who.Covers(w.ID):
		return outsidePrefix(w)
	case w.ID != nil:
		w.keepID()
	}
	if w.viewing() {
		narrowQuery(ctx, op)
	}
	if op.confine != nil {
		if err := op.confine(s, ctx, w); err != nil {
			return err
		}
	}
	switch {
	case w.who.Grant == nil || w.ID == nil:
		return nil
	case op.feature != nil: // its calls come here one by one
		return nil
	case w.untrusted() && op.scopes&access.Append != 0:
		return s.confineSend(ctx, w)
	}
	// A token for some metadata reaches only contexts that exist. After a purge, the leader would
	// create one without an owner.
	if len(w.who.Grant.Pairs) > 0 && hasFlag(ctx, "create") {
		cutQuery(ctx, "create")
	}
	found, err := s.inReach(w)
	if err == nil && !found {
		s.hide(ctx, w)
	}
	return err
}

func outsidePrefix(w *work) error {
	return errForbidden.New("these credentials are for contexts whose id starts with " + strconv.Quote(w.who.Prefix))
}

// setQuery gives a parameter of the request exactly one value.
func setQuery(ctx *fasthttp.RequestCtx, name, value string) {
	cutQuery(ctx, name)
	path, query := target(ctx)
	if len(query) > 0 {
		name = "&" + name
	}
	ctx.Request.SetRequestURI(string(path) + "?" + string(query) + name + "=" + url.QueryEscape(value))
}

// confineList limits a list to the caller's metadata and prefix.
func (s *Server) confineList(ctx *fasthttp.RequestCtx, w *work) error {
	f, err := queryFilter(ctx)
	f = cmp.Or(f, &listFilter{})
	if err = cmp.Or(err, filtersOwn(w, f.Pairs)); err != nil {
		return err
	}
	if w.untrusted() {
		if f.Status == state.TombstonedOnly {
			return errForbidden.New("listing deleted contexts requires the scope read" + whereScopesAre)
		}
		setQuery(ctx, "status", statuses[state.ActiveOnly])
	}
	prefix, ok := w.who.Narrow(string(f.Prefix))
	if !ok {
		return outsidePrefix(w)
	}
	if prefix != string(f.Prefix) {
		setQuery(ctx, "prefix", prefix)
	}
	return nil
}

// confineFeed limits a feed to the caller's metadata. serveFeed adds the prefix.
func (s *Server) confineFeed(ctx *fasthttp.RequestCtx, w *work) error {
	var f state.Filter
	if problem := feedFilter(ctx, &f); problem != "" {
		return store.ErrInvalidQuery.New(problem)
	}
	return filtersOwn(w, f.Pairs)
}

// filtersOwn returns an error unless a filter has all metadata of the caller's token.
func filtersOwn(w *work, asked []state.Pair) error {
	g := w.who.Grant
	if g == nil {
		return nil
	}
	if len(g.Contexts) > 0 {
		return errForbidden.New("the token is limited to specific context ids and cannot list contexts")
	}
	for _, p := range g.Pairs {
		if !slices.ContainsFunc(asked, func(q state.Pair) bool { return string(q.Name) == p.Name && string(q.Value) == p.Value }) {
			return errForbidden.New("the token can list only contexts that match its metadata; add the parameter metadata[" + p.Name + "]=" + p.Value)
		}
	}
	return nil
}

// confineAppend rejects a token that requests the window with its append but may not read it.
func (s *Server) confineAppend(ctx *fasthttp.RequestCtx, w *work) error {
	if g := w.who.Grant; g != nil && g.Scopes&windowOperation.scopes == 0 && hasFlag(ctx, "window") {
		return errForbidden.New("window=true requires a token with the scope read, and nothing was written" + whereScopesAre)
	}
	return nil
}

// confineUpsert lets a token insert messages, but never replace one.
func (s *Server) confineUpsert(ctx *fasthttp.RequestCtx, w *work) error {
	if w.who.Grant != nil && !w.Parser.SkipsSameID(utf.CutMark(ctx.Request.Body())) {
		return errForbidden.New(`a token cannot replace messages; send "on_same_id":"skip", or use an API key`)
	}
	return s.confineAppend(ctx, w)
}

// inReach reports whether the token is for the context w.ID. The scopes send and view do not reach
// deleted contexts, nor side requests unless the token names them.
func (s *Server) inReach(w *work) (bool, error) {
	switch g := w.who.Grant; {
	case !w.who.Covers(w.ID):
		return false, nil
	case len(g.Contexts) > 0 && !slices.Contains(g.Contexts, string(w.ID)):
		return false, nil
	case g.IsShare():
		return s.isShareOpen(g)
	case len(g.Pairs) > 0 && w.untrusted():
		found, err := s.hasPairs(w.ID, g.Pairs, state.ActiveOnly)
		if err != nil || !feature.IsForkID(string(w.ID)) {
			return found, err
		}
		isSide, err := s.hasPairs(w.ID, []access.Pair{{Name: record.LinkedMark, Value: "true"}}, state.ActiveOnly)
		return found && !isSide && err == nil, err
	case len(g.Pairs) > 0:
		return s.hasPairs(w.ID, g.Pairs, state.AnyStatus)
	case !w.untrusted():
		return true, nil
	}
	now, err := s.describe(w.ID, core.Plain)
	if errors.Is(err, client.ErrNotFound) {
		return false, nil
	}
	return err == nil && !now.Deleted(), err
}

// hide replaces the context id of the request with one that does not exist.
func (s *Server) hide(ctx *fasthttp.RequestCtx, w *work) {
	cutQuery(ctx, "create") // or the context would exist
	path, query := target(ctx)
	from := strings.Index(string(w.route), "{id}")
	below := []byte(nil)
	if i := bytes.IndexByte(path[from:], '/'); i >= 0 {
		below = path[from+i:]
	}
	hidden := slices.Concat(path[:from], []byte(s.nobody), below, []byte("?"), query)
	ctx.Request.SetRequestURIBytes(bytes.TrimSuffix(hidden, []byte("?")))
	w.hiddenID = bytes.Clone(w.ID)
	w.ID = w.decoded[:copy(w.decoded[:], s.nobody)]
}

// hasPairs says whether a context has these metadata. It looks for it among the contexts that do:
// the work is the same whether another one has the id or not.
func (s *Server) hasPairs(id []byte, pairs []access.Pair, status state.ListStatus) (bool, error) {
	list := &state.ListQuery{Prefix: id, Status: status, Order: state.ByID, Limit: 1, MaxBytes: 1}
	q := store.Question{Topic: store.TopicList}
	q.Filter = "limit=1&order=id&status=" + statuses[status] + "&prefix=" + url.QueryEscape(string(id))
	q.Shards.Add(state.Of(id))
	for _, p := range pairs {
		list.Pairs = append(list.Pairs, state.Pair{Name: []byte(p.Name), Value: []byte(p.Value)})
		q.Filter += "&" + url.QueryEscape("metadata["+p.Name+"]") + "=" + url.QueryEscape(p.Value)
	}
	items, _, err := s.store.GatherPage(q, list, math.MaxInt, s.store.ListPart(list))
	return len(items) > 0 && bytes.Equal(items[0].Key.ID, id), err
}
