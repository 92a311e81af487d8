package httpd

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/purge"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

const (
	routePurges       route = "/v1/purges"
	routePurgeReceipt       = routePurges + "/{purge_id}"

	// purgeTime is how long a purge by filter starts new pages. It ends the request well before
	// clients consider a node silent.
	purgeTime = 3 * time.Second
	// maxBulkPurges bounds the purges by filter, dry runs included, that a node runs at a time.
	maxBulkPurges = 64

	purgeByFilter = "a purge by filter"
)

// purgeAudit is the outcome of a purge by filter, for the audit log.
type purgeAudit struct {
	id     string // of the receipt
	count  uint64
	dryRun bool
}

// servePurges serves POST /v1/purges. Package purge does the work, with the rights of the caller.
func (s *Server) servePurges(ctx *fasthttp.RequestCtx, w *work) {
	request, ok := s.readPurges(ctx, w)
	if !ok {
		return
	}
	defer s.bulkPurges.Add(-1)
	if s.bulkPurges.Add(1) > maxBulkPurges {
		writeError(ctx, errOverloaded, "this node runs as many purges by filter as it can, and nothing was purged; retry after a pause")
		return
	}
	job := &purge.Job{Request: request, Store: s.clientFor(w), Deadline: time.Now().Add(s.purgeTime)}
	if s.cfg.Copies != nil {
		job.After = func(purged []feature.Incarnation) error { return s.cfg.Copies.Purged(w.who.Prefix, purged) }
	}
	if request.DryRun {
		s.previewPurge(ctx, w, job)
		return
	}
	if !s.allFollow(ctx, state.RulesKeep, purgeByFilter) {
		return
	}
	var sum shard.ErasureSummary
	job.Totals = func(q state.ErasureQuery) (_ state.ErasureTotals, err error) {
		sum, err = s.summarizeErasures(q)
		return sum.ErasureTotals, err
	}
	key := string(ctx.Request.Header.PeekBytes(headerIdempotencyKey))
	receipt, err := job.Run(feature.WithPrefix(s.life, w.who.Prefix), key)
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	s.writePurgeReceipt(ctx, w, fasthttp.StatusAccepted, receipt, &sum)
}

// readPurges parses the request, or writes the error. A parameter such as ?dry_run=true must not be
// ignored.
func (s *Server) readPurges(ctx *fasthttp.RequestCtx, w *work) (*purge.Request, bool) {
	_, query := target(ctx)
	values, err := url.ParseQuery(string(query))
	if err != nil || slices.ContainsFunc(slices.Collect(maps.Keys(values)), func(name string) bool {
		return !slices.Contains(transportParameters, name)
	}) {
		writeError(ctx, errInvalidQuery, `this route has no parameters; send the filter and "dry_run" in the body; nothing was purged`)
		return nil, false
	}
	text, ok := s.body(ctx)
	if !ok {
		return nil, false
	}
	request, err := purge.Parse(text)
	if err != nil {
		s.writeClientError(ctx, w, err)
	}
	return request, err == nil
}

func (s *Server) previewPurge(ctx *fasthttp.RequestCtx, w *work, job *purge.Job) {
	w.purge = &purgeAudit{dryRun: true}
	preview, err := job.Preview(s.life)
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	w.purge.count = uint64(preview.Count)
	text, _ := json.Marshal(preview) // strings and numbers always encode
	endBody(ctx, append(beginBody(ctx, fasthttp.StatusOK), text...))
}

// servePurgeReceipt serves GET /v1/purges/{purge_id}. The id reveals nothing that its holder does
// not know, so any key may read any receipt.
func (s *Server) servePurgeReceipt(ctx *fasthttp.RequestCtx, w *work) {
	if w.forwarded {
		s.serveErasuresPart(ctx, w)
		return
	}
	path, _ := target(ctx)
	id, _ := decodeSegment(path[bytes.LastIndexByte(path, '/')+1:])
	receipt, ok := purge.ParseID(string(id), s.storeID())
	if !ok {
		if ready, _ := s.store.Ready(); !ready { // it may not know the store's id yet
			writeError(ctx, errUnavailable, "this node is not ready; retry shortly")
			return
		}
		writeError(ctx, errNotFound, "no purge of this store has this id; if the store was restored since, repeat the purge")
		return
	}
	sum, err := s.summarizeErasures(receipt.Query())
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	s.writePurgeReceipt(ctx, w, fasthttp.StatusOK, receipt, &sum)
}

func (s *Server) writePurgeReceipt(ctx *fasthttp.RequestCtx, w *work, status int, r purge.Receipt, sum *shard.ErasureSummary) {
	w.purge = &purgeAudit{id: r.ID(s.storeID()), count: r.Count}
	dst := append(beginBody(ctx, status), `{"id":"`+w.purge.id+`","count":`...)
	s.endReceipt(ctx, strconv.AppendUint(dst, r.Count, 10), &shard.Erasure{
		PurgedMs: r.PurgedMs, DoneMs: r.DoneMs(sum.ErasureTotals), Left: sum.Left, Names: sum.Names, ArchiveFault: sum.ArchiveFault,
	})
}

// storeID names the store. It changes with a restore.
func (s *Server) storeID() string {
	if s.cfg.StoreID == nil {
		return ""
	}
	return s.cfg.StoreID()
}

// erasuresPart is a node's response about the shards that it leads. The request is a forwarded GET
// of any receipt, whose body has the set of shards and then: through i64 | batch u64.
type erasuresPart struct {
	Served  state.ShardSet       `json:"served"`
	Summary shard.ErasureSummary `json:"summary"`
}

// summarizeErasures collects the progress of purges from the leaders of all shards.
func (s *Server) summarizeErasures(q state.ErasureQuery) (sum shard.ErasureSummary, err error) {
	request := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, uint64(q.ThroughMs)), q.Batch)
	g := &gathering{s: s, left: state.AllShards()}
	g.ask = func(shards state.ShardSet, here bool) (_ state.ShardSet, code state.Code, older bool) {
		var part erasuresPart
		var text []byte
		if here {
			part.Summary, part.Served, code = s.store.Erasures(shards, q)
		} else if text, code = s.askLeader(string(routePurges)+"/part", shards, request); code == state.CodeOK {
			older = json.Unmarshal(text, &part) != nil || part.Served.Len() == 0
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		sum.Add(&part.Summary)
		return part.Served, code, older
	}
	if g.run(time.Now().Add(routeWait)) != state.CodeOK || g.left.Len() > 0 {
		return sum, feature.Reject(fasthttp.StatusServiceUnavailable, client.ErrUnavailable,
			"a receipt needs the leaders of all shards, and one is unavailable or runs an older version; retry shortly")
	}
	return sum, nil
}

// serveErasuresPart serves the request of summarizeErasures on another node.
func (s *Server) serveErasuresPart(ctx *fasthttp.RequestCtx, w *work) {
	var shards state.ShardSet
	r := partReader{b: ctx.Request.Body()}
	for i := range shards {
		shards[i] = r.number(8)
	}
	sum, served, code := s.store.Erasures(shards, state.ErasureQuery{ThroughMs: int64(r.number(8)), Batch: r.number(8)})
	switch {
	case served.Len() > 0:
		text, _ := json.Marshal(erasuresPart{served, sum}) // strings and numbers always encode
		endBody(ctx, append(beginBody(ctx, fasthttp.StatusOK), text...))
	case code == state.CodeNotLeader || code == state.CodeShuttingDown:
		w.notLeader = true
	default:
		writeOutcome(ctx, readOutcome(code))
	}
}
