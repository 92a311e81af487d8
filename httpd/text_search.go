package httpd

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"hash/fnv"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/search"
)

const (
	routeSearch route = "/v1/search"

	defaultHits = 20
	maxHits     = 100
	// snippetBytes is about the length of the snippet of a hit.
	snippetBytes = 240
	// hitBytes is about the size of a hit without its ids and its title.
	hitBytes = snippetBytes + 160
	// hitTime is the layout of inserted_at, as in a stored message.
	hitTime = "2006-01-02T15:04:05.000Z"
)

// searchParameters are the parameters of GET /v1/search.
var searchParameters = []string{"q", "context", "metadata", "prefix", "status", "limit", "cursor", "per_context", "after", "before"}

// searchHit is a hit in the response.
type searchHit struct {
	Context    string  `json:"context_id"`
	Seq        uint64  `json:"seq"`
	Role       string  `json:"role"`
	Score      float64 `json:"score"`
	Snippet    string  `json:"snippet"`
	InsertedAt string  `json:"inserted_at,omitempty"`
	MessageID  string  `json:"message_id,omitempty"`
	Title      string  `json:"title,omitempty"`
}

// serveTextSearch serves GET /v1/search.
func (s *Server) serveTextSearch(ctx *fasthttp.RequestCtx, w *work) error {
	if w.forwarded {
		return servePart(ctx, func(dst, request []byte) ([]byte, error) { return s.search.Answer(dst, request, w.Deadline) })
	}
	p := paramsOf(ctx)
	limit := p.int("limit", 1, maxHits, defaultHits)
	perContext := p.int("per_context", 1, maxHits, 0)
	spec, problem := readSearch(ctx)
	if problem != "" {
		p.reject(problem)
	}
	if p.err != nil {
		return p.err
	}
	spec.Options.PerContext = int(perContext)
	named := len(spec.Contexts) > 0
	if err := confineScan(w, spec); err != nil {
		return err
	}
	if len(spec.Contexts)+len(spec.Pairs)+len(spec.Prefix) == 0 && spec.Status == state.AnyStatus {
		return store.ErrInvalidQuery.New("a search needs a scope: context=ID, metadata[NAME]=VALUE or prefix; status=active is the whole store")
	}
	if spec.Status == state.AnyStatus && !named || spec.LiveOnly {
		spec.Status = state.ActiveOnly
	}
	found, err := s.search.Scan(spec)
	if err != nil {
		return err
	}
	if err := s.recheckShare(w); err != nil {
		return err
	}
	if named && len(found.Results) == 0 {
		return store.Outcome(state.CodeNotFound)
	}
	return s.respondWithHits(ctx, w, spec, found, int(limit))
}

func (s *Server) respondWithHits(ctx *fasthttp.RequestCtx, w *work, spec *search.Spec, found *search.Found, limit int) error {
	response := struct {
		Hits    []searchHit `json:"hits"`
		Partial bool        `json:"partial"`
		Next    string      `json:"next_cursor,omitempty"`
	}{Hits: []searchHit{}, Partial: found.Partial}
	q := spec.Parse()
	results := map[string]*fulltext.Result{}
	for _, r := range found.Results {
		results[r.Context] = r
	}
	hits := fulltext.PerContext(q.Best(found.Results), spec.Options.PerContext)
	hits = hits[:min(len(hits), limit)]
	size := 0
	for _, h := range hits {
		size += hitBytes + len(h.Context) + len(h.ID) + len(results[h.Context].Title)
	}
	if err := s.admit(w, size, s.roomWait); err != nil {
		return err
	}
	for _, h := range hits {
		response.Hits = append(response.Hits, describeHit(q, h, results[h.Context]))
	}
	if found.Next != nil {
		found.Next.Search = searchHash(ctx)
		response.Next = base64.RawURLEncoding.EncodeToString(jsonscan.Marshal(found.Next))
	}
	return respond(ctx, append(beginBody(ctx, fasthttp.StatusOK), jsonscan.Marshal(response)...))
}

// describeHit returns a hit of the result r for the response. A caller that may search a context may
// also read its metadata, and the id and time of each message that it finds.
func describeHit(q *fulltext.Query, h fulltext.Hit, r *fulltext.Result) searchHit {
	hit := searchHit{Context: h.Context, Seq: h.Seq, Role: h.Role, Score: math.Round(h.Score*1e6) / 1e6, MessageID: h.ID, Title: r.Title}
	hit.Snippet = q.Excerpt([]byte(strings.Join(strings.Fields(h.Text), " ")), h.Language, snippetBytes)
	if h.Seq > 0 { // a title has no time
		hit.InsertedAt = time.UnixMilli(h.Ms).UTC().Format(hitTime)
	}
	return hit
}

// readSearch reads the query of a search. problem tells the client what to change.
func readSearch(ctx *fasthttp.RequestCtx) (spec *search.Spec, problem string) {
	_, query := target(ctx)
	values, err := url.ParseQuery(string(query))
	if err != nil {
		return nil, "the query is malformed; percent-encode each value"
	}
	var f listFilter
	for name, given := range values {
		switch {
		case len(given) > 1:
			problem = "parameter " + quoteName(name) + " is given twice; send it once"
		case isFilter(name) && name != "order":
			problem = f.set(name, given[0])
		case name == "metadata" || !slices.Contains(searchParameters, name) && looksLikeFilter(name):
			// Ignoring a misspelled filter would show other users' messages.
			problem = "unknown parameter " + quoteName(name) + "; supported: q, context, metadata[NAME], prefix, status, after, before, per_context, limit and cursor"
		}
		if problem != "" {
			return nil, problem
		}
	}
	spec = &search.Spec{Query: values.Get("q"), Pairs: f.Pairs, Prefix: f.Prefix, Status: f.Status}
	spec.Options, problem = readPeriod(values)
	if problem != "" {
		return nil, problem
	}
	if spec.Options.HasPeriod() && strings.TrimSpace(spec.Query) == "" {
		spec.MatchAnyText()
	} else if _, err := fulltext.Parse(spec.Query); err != nil {
		return nil, `parameter "q" ` + err.Error()
	}
	if values.Has("context") {
		if spec.Contexts = values["context"]; !validID(spec.Contexts[0]) {
			return nil, `parameter "context" must be a context id: 1 to ` + strconv.Itoa(maxID) + " bytes, without / and control characters"
		}
	}
	if cursor := values.Get("cursor"); cursor != "" {
		text, err := base64.RawURLEncoding.DecodeString(cursor)
		if err != nil || json.Unmarshal(text, &spec.From) != nil || spec.From.Search != searchHash(ctx) {
			return nil, `parameter "cursor" must be the "next_cursor" of the same search, with the same query and scope`
		}
	}
	return spec, ""
}

// readPeriod reads the parameters after and before.
func readPeriod(values url.Values) (options *search.Options, problem string) {
	bounds := map[string]*int64{}
	for _, name := range []string{"after", "before"} {
		if !values.Has(name) {
			continue
		}
		text := strings.ToUpper(values.Get(name)) // RFC 3339 allows t and z
		layout := time.RFC3339
		if len(text) == len(time.DateOnly) {
			layout = time.DateOnly
		}
		t, err := time.Parse(layout, text)
		if err != nil {
			return nil, "parameter " + quoteName(name) + " must be a date such as 2026-01-24, or a time with its zone such as " +
				"2026-01-24T12:00:00Z; in a URL, write + as %2B"
		}
		// Messages have whole milliseconds, so rounding up keeps each on its side of the bound.
		bounds[name] = new(t.Add(time.Millisecond - 1).UnixMilli())
	}
	if len(bounds) == 2 && *bounds["after"] > *bounds["before"] {
		return nil, `parameter "after" is later than "before"; swap them`
	}
	return &search.Options{AfterMs: bounds["after"], BeforeMs: bounds["before"]}, ""
}

// searchHash identifies the query and scope of a valid search, so that a cursor fits no other.
func searchHash(ctx *fasthttp.RequestCtx) uint32 {
	_, query := target(ctx)
	values, _ := url.ParseQuery(string(query))
	for name := range values {
		if !slices.Contains([]string{"q", "context", "after", "before"}, name) && !isFilter(name) {
			values.Del(name)
		}
	}
	h := fnv.New32a()
	h.Write([]byte(values.Encode()))
	return h.Sum32()
}

// confineScan narrows the scope of a scan to what the caller may read.
func confineScan(w *work, spec *search.Spec) error {
	who := w.who
	if who.OnBehalfOf != nil {
		// The gateway writes to one conversation, but reads whatever its token is for.
		who = access.Principal{Grant: who.OnBehalfOf, Prefix: who.OnBehalfOf.Prefix}
	}
	g := who.Grant
	prefix, ok := who.Narrow(string(spec.Prefix))
	if !ok || g == nil && len(spec.Contexts) > 0 && !who.Covers([]byte(spec.Contexts[0])) {
		return outsidePrefix(w)
	}
	spec.Prefix = []byte(prefix)
	// The recall of the gateway has the owners of both headers. The first has the fields of the second.
	owner := cmp.Or(w.callersOwner, w.confinedTo)
	spec.Pairs = append(spec.Pairs, owner.Pairs()...)
	if g == nil {
		return nil
	}
	// The holder of a token for the gateway is trusted with all that the model reads.
	spec.LiveOnly = g.Scopes&access.Read == 0 && w.who.OnBehalfOf == nil
	spec.Pairs = append(spec.Pairs, statePairs(g.Pairs)...)
	switch {
	case len(g.Contexts) == 0:
	case len(spec.Contexts) == 0:
		spec.Contexts = slices.Compact(slices.Sorted(slices.Values(g.Contexts)))
	case !slices.Contains(g.Contexts, spec.Contexts[0]):
		return store.Outcome(state.CodeNotFound)
	}
	return nil
}
