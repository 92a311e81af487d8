package httpd

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// A scan is a filtered list whose items are what each context has of a query. So it takes the path
// of lists (search.go): each node scans the shards that it leads, after a barrier, newest context
// first, and idle contexts stay on disk.

// scanContexts bounds the contexts of one response.
const scanContexts = 20_000

// scanSpec says what to scan for. The node that accepted the request has authorized it, and sends
// it to the others as JSON.
type scanSpec struct {
	Query string

	// The scope: contexts that pass all filters, and are among Contexts unless that is empty.
	Contexts []string
	// Forks extends Contexts by the ids with these prefixes, for recall. Older nodes ignore it, and
	// so recall less.
	Forks  []string `json:",omitempty"`
	Pairs  []state.Pair
	Prefix []byte
	Status state.ListStatus
	// LiveOnly leaves out system messages.
	LiveOnly bool

	From   scanCursor
	Recall *recallSpec // nil: a search
}

// recallSpec is what a scan for recall leaves out, besides titles and system messages.
type recallSpec struct {
	Context  string // whose window is read
	Before   uint64 // its position of the newest user message; nothing from there on counts
	BeforeMs int64  // of other contexts, only messages up to this time count
	// Only, unless nil, lists seqs by context. They are all returned, and nothing else is read.
	Only map[string][]uint64

	// A long question takes two scans. The first is a Census of its terms, and the second is for
	// the Terms that it has found to be rarest.
	Census bool            `json:",omitempty"`
	Terms  []fulltext.Term `json:",omitempty"`
}

// scanCursor is where a scan resumes.
type scanCursor struct {
	Search  uint32         `json:"s"`           // searchHash
	After   *state.ListKey `json:"a,omitempty"` // the last context that was scanned in full
	Context string         `json:"c,omitempty"` // the next one, if it was scanned in part
	Place   uint64         `json:"p,omitempty"` // the newest position in it that is left
}

// scanned is the outcome of a scan on all nodes.
type scanned struct {
	results []*fulltext.Result
	partial bool
	next    *scanCursor // nil if nothing more can be scanned
}

// parse returns the query, nil if it has no term.
func (spec *scanSpec) parse() *fulltext.Query {
	switch {
	case spec.Recall == nil:
		q, _ := fulltext.Parse(spec.Query)
		return q
	case len(spec.Recall.Terms) > 0:
		return fulltext.NewQuery(spec.Recall.Terms)
	}
	return fulltext.ParseProse(spec.Query)
}

// newScan returns an empty scan for a spec that has a query.
func (spec *scanSpec) newScan() *fulltext.Scan {
	if spec.Recall != nil && spec.Recall.Census {
		return fulltext.NewCensus(spec.parse())
	}
	return fulltext.NewScan(spec.parse(), spec.Recall != nil)
}

// timeLimit returns how long a node may scan. The two scans of a long question share scanTime.
func (spec *scanSpec) timeLimit() time.Duration {
	if spec.Recall != nil && (spec.Recall.Census || len(spec.Recall.Terms) > 0) {
		return scanTime / 2
	}
	return scanTime
}

// list returns the list of the contexts to scan, for a spec with at most one of Contexts.
func (spec *scanSpec) list() *state.ListQuery {
	q := &state.ListQuery{
		Pairs: spec.Pairs, Prefix: spec.Prefix, Status: spec.Status, Order: state.ByUpdated, Descending: true,
		After: spec.From.After, Limit: scanContexts, MaxBytes: math.MaxInt,
	}
	if len(spec.Contexts) > 0 { // the id is the first of those that start with it
		q.Prefix, q.Order, q.Descending, q.After, q.Limit = []byte(spec.Contexts[0]), state.ByID, false, nil, 1
	}
	return q
}

// scan scans the scope of spec. If ok is false it has written the error.
func (s *Server) scan(ctx *fasthttp.RequestCtx, spec *scanSpec) (found *scanned, ok bool) {
	found = &scanned{}
	if len(spec.Contexts) == 0 {
		return found, s.gatherScan(ctx, spec, found)
	}
	until := time.Now().Add(scanTime)
	for i, id := range spec.Contexts {
		if id < spec.From.Context || !strings.HasPrefix(id, string(spec.Prefix)) {
			continue
		}
		if i > 0 && time.Now().After(until) {
			found.partial, found.next = true, &scanCursor{Context: id}
			break
		}
		one := *spec
		if one.Contexts = spec.Contexts[i : i+1]; !s.gatherScan(ctx, &one, found) {
			return nil, false
		} else if found.next != nil {
			break
		}
	}
	for _, prefix := range spec.Forks {
		if time.Now().After(until) {
			found.partial = true
			break
		}
		forks := *spec
		forks.Contexts, forks.Forks, forks.Prefix = nil, nil, []byte(prefix)
		if !s.gatherScan(ctx, &forks, found) {
			return nil, false
		}
	}
	return found, true
}

// hasFork reports whether an id has one of the prefixes in spec.Forks.
func (spec *scanSpec) hasFork(id string) bool {
	return slices.ContainsFunc(spec.Forks, func(prefix string) bool { return strings.HasPrefix(id, prefix) })
}

// gatherScan adds the results of all nodes to found, for a spec with at most one of Contexts.
func (s *Server) gatherScan(ctx *fasthttp.RequestCtx, spec *scanSpec, found *scanned) (ok bool) {
	g := s.newGathering(func(shards state.ShardSet) (state.ListPage, state.ShardSet, state.Code) {
		return s.scanShards(shards, spec)
	}, string(routeSearch), mustJSON(spec))
	if g.left = state.AllShards(); len(spec.Contexts) > 0 {
		g.left = state.ShardSet{}
		g.left.Add(state.Of([]byte(spec.Contexts[0])))
	}
	switch code := g.run(time.Now().Add(routeWait + scanTime)); {
	case g.older:
		writeNeedsUpgrade(ctx, "search")
		return false
	case code != state.CodeOK:
		writeOutcome(ctx, readOutcome(code))
		return false
	}
	items, next := mergePages(spec.list(), g.pages, math.MaxInt)
	if next != nil && len(spec.Contexts) == 0 {
		found.next = &scanCursor{After: next}
	}
	after := spec.From.After
	for i := range items {
		r := &fulltext.Result{}
		if json.Unmarshal(items[i].JSON, r) != nil {
			continue // a context whose id only starts with the one in Contexts
		}
		found.results, found.partial = append(found.results, r), found.partial || r.Unreadable
		if r.Rest > 0 {
			found.next = &scanCursor{After: after, Context: r.Context, Place: r.Rest}
			break
		}
		after = &items[i].Key
	}
	found.partial = found.partial || found.next != nil
	return true
}

// serveScanPart serves another node the results of the shards that this one leads.
func (s *Server) serveScanPart(ctx *fasthttp.RequestCtx, w *work) {
	s.servePart(ctx, w, func(shards state.ShardSet, rest []byte) (state.ListPage, state.ShardSet, state.Code) {
		spec := &scanSpec{}
		if json.Unmarshal(rest, spec) != nil || spec.parse() == nil {
			return state.ListPage{}, state.ShardSet{}, state.CodeUnavailable
		}
		return s.scanShards(shards, spec)
	})
}

// scanShards scans those of the shards that this node leads.
func (s *Server) scanShards(shards state.ShardSet, spec *scanSpec) (page state.ListPage, served state.ShardSet, code state.Code) {
	x := s.newScanner(spec)
	defer x.close()
	results := map[string]*fulltext.Result{}
	q := spec.list()
	q.Full = x.exhausted
	q.Describe = func(v *state.View) []byte {
		if len(spec.Contexts) == 0 || slices.Contains(spec.Contexts, v.ID()) {
			results[v.ID()] = x.context(v)
		}
		return []byte(v.ID())
	}
	page, served, code = s.store.Search(shards, q)
	if spec.Recall == nil || spec.Recall.Only == nil {
		x.scan.Prune() // only now is it known which candidates are worth sending
	}
	census := x.scan.Census()
	for i := range page.Items {
		item := &page.Items[i]
		r := results[string(item.JSON)]
		item.JSON = nil
		if r == nil {
			continue
		}
		if census != nil { // the first context carries the counts of all
			r.Having, census = census, nil
		}
		item.JSON = mustJSON(r)
	}
	return page, served, code
}
