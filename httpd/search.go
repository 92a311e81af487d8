package httpd

import (
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

// maxPartBytes is where one node's part of a page ends early: the node that asked has all of them
// in memory.
const maxPartBytes = 8 << 20

var errOlderList = store.NeedsUpgrade("a list with a filter or an order")

// serveSearch serves GET /v1/contexts with a filter or an order. Each other node gets the client's
// query, and answers for the shards that it leads.
func (s *Server) serveSearch(ctx *fasthttp.RequestCtx, w *work, f *listFilter) error {
	if err := f.queryAfter(ctx); err != nil {
		return err
	}
	f.MaxBytes = min(s.maxAnswer, maxPartBytes)
	here := s.store.ListPart(&f.ListQuery)
	if w.forwarded {
		return servePart(ctx, func(dst, request []byte) ([]byte, error) {
			shards, _ := store.SplitRequest(request)
			return store.AnswerPage(dst, shards, here)
		})
	}
	_, query := target(ctx)
	q := store.Question{Topic: store.TopicList, Filter: string(query), Shards: state.AllShards(), Older: errOlderList}
	items, next, err := s.store.GatherPage(q, &f.ListQuery, s.maxAnswer, here)
	if err != nil {
		return err
	}
	if w.untrusted() {
		items = slices.DeleteFunc(items, func(x state.ListItem) bool { return record.IsSideRequest(jsonscan.Lookup(x.JSON, "metadata")) })
	}
	dst := append(beginBody(ctx, fasthttp.StatusOK), `{"contexts":[`...)
	for i, x := range items {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, x.JSON...)
	}
	dst = append(dst, `],"next_cursor":`...)
	if next == nil {
		dst = append(dst, `null`...)
	} else {
		dst = append(f.appendCursor(append(dst, '"'), next), '"')
	}
	return s.respondLarge(ctx, w, append(f.appendFilter(append(dst, `,"filter":`...)), '}'))
}
