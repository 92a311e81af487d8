package httpd

import (
	"bytes"
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// The functions here keep tokens, and keys with a prefix, within their contexts. They check or
// rewrite the request before it is forwarded, so they hold with a leader of any version.
//
// To a token, a context out of reach must look like one that does not exist, also in its timing. So
// the handler runs for an id that nobody can have created, whether the requested one exists or not.

// confine reports whether the request may go on. If not, it has written the error.
func (s *Server) confine(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.who.Grant == nil && w.op.namesContext() && !w.who.Covers(w.id) {
		writeOutsidePrefix(ctx, w)
		return false
	}
	if w.id != nil {
		// It may point into the target, which is rewritten.
		w.id = w.decoded[:copy(w.decoded[:], w.id)]
	}
	if w.viewing() {
		narrowQuery(ctx, w.op)
	}
	if w.op.confine != nil && !w.op.confine(s, ctx, w) {
		return false
	}
	switch {
	case w.who.Grant == nil || w.id == nil:
		return true
	case w.op.feature != nil: // its calls come here one by one
		return true
	case w.untrusted() && w.op.scopes&access.Append != 0:
		return s.confineSend(ctx, w)
	}
	return s.reach(ctx, w)
}

func writeOutsidePrefix(ctx *fasthttp.RequestCtx, w *work) {
	writeError(ctx, errForbidden, "these credentials are for contexts whose id starts with "+strconv.Quote(w.who.Prefix))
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
func (s *Server) confineList(ctx *fasthttp.RequestCtx, w *work) bool {
	f, ok := queryFilter(ctx)
	if f == nil {
		f = &listFilter{}
	}
	if !ok || !filtersOwn(ctx, w, f.Pairs) {
		return false
	}
	if w.untrusted() {
		if f.Status == state.TombstonedOnly {
			writeError(ctx, errForbidden, "listing deleted contexts requires the scope read")
			return false
		}
		setQuery(ctx, "status", statuses[state.ActiveOnly])
	}
	prefix, ok := w.who.Narrow(string(f.Prefix))
	if !ok {
		writeOutsidePrefix(ctx, w)
	} else if prefix != string(f.Prefix) {
		setQuery(ctx, "prefix", prefix)
	}
	return ok
}

// confineFeed limits a feed to the caller's metadata. serveFeed adds the prefix.
func (s *Server) confineFeed(ctx *fasthttp.RequestCtx, w *work) bool {
	var f state.Filter
	if problem := feedFilter(ctx, &f); problem != "" {
		writeError(ctx, errInvalidQuery, problem)
		return false
	}
	return filtersOwn(ctx, w, f.Pairs)
}

// filtersOwn reports whether a filter has all metadata of the caller's token, or writes the error.
func filtersOwn(ctx *fasthttp.RequestCtx, w *work, asked []state.Pair) bool {
	g := w.who.Grant
	if g == nil {
		return true
	}
	for _, p := range g.Pairs {
		if !slices.ContainsFunc(asked, func(q state.Pair) bool { return string(q.Name) == p.Name && string(q.Value) == p.Value }) {
			writeError(ctx, errForbidden, "the token can list only contexts that match its metadata; add the parameter metadata["+p.Name+"]="+p.Value)
			return false
		}
	}
	if len(g.Pairs) == 0 {
		writeError(ctx, errForbidden, "the token is limited to specific context ids and cannot list contexts")
	}
	return len(g.Pairs) > 0
}

// confineAppend rejects a token that requests the window with its append but may not read it.
func (s *Server) confineAppend(ctx *fasthttp.RequestCtx, w *work) bool {
	_, query := target(ctx)
	reads, _ := flagIn(query, "window")
	if g := w.who.Grant; reads && g != nil && g.Scopes&windowOperation.scopes == 0 {
		writeError(ctx, errForbidden, "window=true requires a token with the scope read, and nothing was written")
		return false
	}
	return true
}

// confineUpsert lets a token insert messages, but never replace one.
func (s *Server) confineUpsert(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.who.Grant != nil && !w.parser.SkipsSameID(utf.CutMark(ctx.Request.Body())) {
		writeError(ctx, errForbidden, `a token cannot replace messages; send "on_same_id":"skip", or use an API key`)
		return false
	}
	return s.confineAppend(ctx, w)
}

// reach points the request at a context that does not exist, unless its token is for the one that
// it names. If it returns false it has written an error.
func (s *Server) reach(ctx *fasthttp.RequestCtx, w *work) bool {
	found, ok := s.inReach(ctx, w)
	if ok && !found {
		s.hide(ctx, w)
	}
	return ok
}

// inReach reports whether the token is for the context w.id. The scopes send and view do not reach
// deleted contexts. If ok is false it has written an error.
func (s *Server) inReach(ctx *fasthttp.RequestCtx, w *work) (found, ok bool) {
	switch g := w.who.Grant; {
	case !w.who.Covers(w.id):
		return false, true
	case len(g.Pairs) > 0:
		status := state.AnyStatus
		if w.untrusted() {
			status = state.ActiveOnly
		}
		found, code := s.hasPairs(w.id, g.Pairs, status)
		if code != state.CodeOK {
			writeOutcome(ctx, readOutcome(code))
		}
		return found, code == state.CodeOK
	case !slices.Contains(g.Contexts, string(w.id)):
		return false, true
	case !w.untrusted():
		return true, true
	}
	now, err := s.describe(w.id, false)
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		s.writeClientError(ctx, w, err)
		return false, false
	}
	return err == nil && !now.deleted(), true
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
	w.hiddenID = bytes.Clone(w.id)
	w.id = w.decoded[:copy(w.decoded[:], s.nobody)]
}

// hasPairs says whether a context has these metadata. It looks for it among the contexts that do:
// the work is the same whether another one has the id or not.
func (s *Server) hasPairs(id []byte, pairs []access.Pair, status state.ListStatus) (found bool, code state.Code) {
	f := listFilter{ListQuery: state.ListQuery{Prefix: id, Status: status, Order: state.ByID, Limit: 1, MaxBytes: 1}, order: "id"}
	query := []byte("limit=1&order=id&status=" + statuses[status] + "&prefix=" + url.QueryEscape(string(id)))
	for _, p := range pairs {
		f.Pairs = append(f.Pairs, state.Pair{Name: []byte(p.Name), Value: []byte(p.Value)})
		query = append(query, "&"+url.QueryEscape("metadata["+p.Name+"]")+"="+url.QueryEscape(p.Value)...)
	}
	g := s.newSearch(query, &f.ListQuery)
	g.left.Add(state.Of(id))
	if code = g.run(time.Now().Add(routeWait)); code == state.CodeOK && g.older {
		code = state.CodeUnavailable
	}
	for i := range g.pages {
		for _, x := range g.pages[i].Items {
			found = found || bytes.Equal(x.Key.ID, id)
		}
	}
	return found, code
}
