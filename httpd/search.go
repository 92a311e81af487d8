package httpd

import (
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

// maxPartBytes is where one node's part of a page ends early: the node that asked has all of them
// in memory.
const maxPartBytes = 8 << 20

// serveSearch serves GET /v1/contexts with a filter or an order. Each other node gets the client's
// query, and answers for the shards that it leads.
func (s *Server) serveSearch(ctx *fasthttp.RequestCtx, w *work, f *listFilter) error {
	if err := f.queryAfter(ctx); err != nil {
		return err
	}
	here := s.store.ListPart(&f.ListQuery)
	if w.forwarded {
		f.readLeaderOrder(ctx)
		f.MaxBytes = min(s.partBytes(ctx), maxPartBytes)
		return servePart(ctx, func(dst, request []byte) ([]byte, error) {
			shards, witnesses := store.SplitRequest(request)
			return store.AnswerPage(dst, shards, witnesses, here)
		})
	}
	query := leaderQuery(ctx, f)
	gather := func(bytes int) ([]state.ListItem, *state.ListKey, error) {
		if f.matchesNothing {
			return nil, nil, nil
		}
		f.MaxBytes = min(bytes, maxPartBytes)
		q := store.Question{Topic: store.TopicList, Filter: partQuery(query, bytes), Shards: state.AllShards()}
		q.WitnessedBody = store.OnlyWitnesses
		return s.store.GatherPage(q, &f.ListQuery, bytes, here)
	}
	items, next, err := gather(min(store.FreeLoad, s.maxAnswer))
	if next != nil && len(items) < f.Limit { // its bytes have ended the page
		if err := s.takeRoom(w, s.maxAnswer, s.roomWait); err != nil {
			return err
		}
		items, next, err = gather(s.maxAnswer)
	}
	if err != nil {
		return err
	}
	contexts := make([][]byte, 0, len(items))
	for _, x := range items {
		isHidden := w.untrusted() && record.IsSideRequest(jsonscan.Lookup(x.JSON, "metadata"))
		if !isHidden {
			contexts = append(contexts, x.JSON)
		}
	}
	if f.fold {
		contexts, err = s.foldPage(contexts)
		if err != nil {
			return err
		}
	}
	dst, err := s.beginList(ctx, w, contexts...)
	if err != nil {
		return err
	}
	if next == nil {
		dst = append(dst, `null`...)
	} else {
		dst = append(f.appendCursor(append(dst, '"'), next), '"')
	}
	return respond(ctx, append(f.appendFilter(append(dst, `,"filter":`...)), '}'))
}
