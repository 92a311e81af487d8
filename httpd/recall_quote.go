package httpd

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// Ranking: a long message is matched by its 64 terms that are rarest in the scope, which takes a
// second scan. Its questions and its first and last sentences weigh more than pasted text. The four
// messages on each side of a match get a share of its score. Recall takes the best message outside
// the window, and then others by score per size, so that a few long replies do not fill the
// quotation. The context's leader remembers which messages it has quoted, but not their text, so it
// serves all windows with recall.

// quotationOverhead is about what providers add to the tokens of a message.
const quotationOverhead = 4

// quote returns the message and the tokens of the quotation, none if nothing matches or fits. room
// is what the window has left of the budget. If ok is false the error is written.
func (s *Server) quote(ctx *fasthttp.RequestCtx, w *work, r *recall, room uint64) (quotation window.Quotation, ok bool) {
	v, key := &w.view, s.pinKey(w, r)
	pin, pinned := s.pins.get(key)
	question, ok := s.findQuestion(ctx, w, r, &pin)
	if question == nil {
		return quotation, ok
	}
	if pinned = pinned && pin.isFor(question); !pinned {
		pin = recallPin{seq: seqOf(question)}
		_, pin.ms, _ = state.StoredFacts(question)
	}
	spec := r.scan(v, question)
	q := spec.parse()
	if q == nil {
		return quotation, true
	}
	if q.TooLong() {
		q, ok = s.narrowQuery(ctx, spec, q, &pin)
		if !ok {
			return quotation, false
		}
	}
	hits, ok := s.fetchPinned(ctx, *spec, pin.selected)
	selects := !pinned || len(hits) < len(pin.selected) // the turn is new, or quoted text is gone
	if ok && selects {
		room = min(room, r.tokens)
		hits, ok = s.rankOutsideWindow(ctx, spec, q, r.messages, fulltext.LanguageOf(v.Ext.Metadata))
	}
	if !ok {
		return quotation, false
	}
	count := s.counters.of(s.cfg.Counter, v.Ext.Config.Estimator)
	if count == nil {
		count = s.cfg.Counter.Count
	}
	cost := func(text []byte) int { return int(v.Ext.Usage.Scaled(uint64(count(text)))) }
	text, quoted := q.Quote(hits, v.ID(), int(r.tokens), int(room)-quotationOverhead, cost)
	if selects {
		pin.selected = pinHits(quoted)
	}
	// Without a pin, another leader may have served this turn with another selection.
	served := sha256.Sum256(append(bytes.Join(r.messages[:max(r.user, 0)], nil), text...))
	pin.record(v, served, pinned && served != pin.served || !pinned && !r.repeatable(w))
	s.pins.put(key, pin)
	if r.quoted, r.staleThrough = quoted, pin.staleThrough; text == nil {
		return quotation, true
	}
	quotation.Tokens = uint64(cost(text)) + quotationOverhead
	fields := jsonscan.AppendQuoted([]byte(`"role":"user","parts":[{"type":"text","text":`), string(text))
	quotation.Message = state.StoredLike(question, append(fields, `}],"metadata":{"recalled":true}`...), uint32(count(text))+quotationOverhead)
	return quotation, true
}

// narrowQuery replaces the long query of spec with its rarest terms, and returns it. They are
// pinned, because the excerpts of long messages depend on them. If ok is false the error is
// written.
func (s *Server) narrowQuery(ctx *fasthttp.RequestCtx, spec *scanSpec, long *fulltext.Query, pin *recallPin) (q *fulltext.Query, ok bool) {
	if pin.terms == nil {
		census, recall := *spec, *spec.Recall
		recall.Census = true
		census.Recall = &recall
		found, ok := s.scan(ctx, &census)
		if !ok {
			return nil, false
		}
		pin.terms = long.Rarest(found.results)
	}
	spec.Recall.Terms = long.Terms(pin.terms)
	q = spec.parse()
	spec.Query = q.String() // for older nodes, which ignore Terms
	return q, true
}

// pinKey returns the key of a recall's pin. A pin from an earlier term does not count, because
// another leader may have served the turn since.
func (s *Server) pinKey(w *work, r *recall) pinKey {
	var term uint64
	if groups, shard := s.store.Status().Groups, int(state.Of(w.id)); shard < len(groups) {
		term = groups[shard].Term
	}
	return sha256.Sum256(mustJSON([]any{w.id, term, r.ceiling, r.tokens, r.scope, r.spec}))
}

// findQuestion returns the user message that the model is working on, nil if there is none. That
// is the newest one of the window, unless a summary has taken the place of the pin's. If ok is
// false the error is written.
func (s *Server) findQuestion(ctx *fasthttp.RequestCtx, w *work, r *recall, pin *recallPin) (question []byte, ok bool) {
	v, log, seq := &w.view, past{s: s, ctx: ctx, w: w}, uint64(0)
	if r.user >= 0 {
		question = r.messages[r.user]
		seq = seqOf(question)
	}
	newest, _ := v.Ext.Edits.Place(seq)
	if place, live := v.Ext.Edits.Place(pin.seq); live && place > newest && pin.seq <= v.Last {
		if summarized, ok := log.message(pin.seq); !ok || pin.isFor(summarized) {
			return summarized, ok
		}
	}
	if seq == 0 {
		return question, true
	}
	return log.message(seq) // the window's copy may be shortened, and differently at each read
}

// repeatable reports whether any earlier read of this turn must have made the same selection as
// this one: only appends have happened, and they have not moved the window.
func (r *recall) repeatable(w *work) bool {
	stale := w.window.StaleThinking().To
	return r.scope == "" && w.view.Ext.Edits.Empty() && w.view.Ext.Usage == nil && stale <= r.user+1
}

// rankOutsideWindow returns the hits that are not among the messages of the window, best first. Of
// a message that a fork has copied it returns one copy, and none if the window has one.
func (s *Server) rankOutsideWindow(ctx *fasthttp.RequestCtx, spec *scanSpec, q *fulltext.Query, window [][]byte,
	language string) (hits []fulltext.Hit, ok bool) {
	found, ok := s.scan(ctx, spec)
	if !ok {
		return nil, false
	}
	type content struct {
		ms         int64
		role, text string
	}
	current, inWindow, firstIn := spec.Recall.Context, map[uint64]bool{}, map[content]string{}
	var extractor fulltext.Extractor
	for _, m := range window {
		if inWindow[seqOf(m)] = true; len(found.results) > 1 {
			_, ms, _ := state.StoredFacts(m)
			role, text := extractor.Text(m)
			firstIn[content{ms, role, q.Excerpt(text, language, fulltext.TextMax)}] = current
		}
	}
	for _, h := range q.Rank(found.results, true) {
		key := content{h.Ms, h.Role, h.Text}
		if cmp.Or(firstIn[key], h.Context) == h.Context && (h.Context != current || !inWindow[h.Seq]) {
			hits, firstIn[key] = append(hits, h), h.Context
		}
	}
	return hits, true
}

func pinHits(hits []fulltext.Hit) (selected []pinnedMessage) {
	byScore := func(x, y fulltext.Hit) int { return cmp.Compare(y.Score, x.Score) }
	for _, h := range slices.SortedStableFunc(slices.Values(hits), byScore) {
		selected = append(selected, pinnedMessage{context: h.Context, seq: h.Seq, ms: h.Ms, number: h.Number})
	}
	return selected
}

// fetchPinned returns those of the selected messages that are still in the scope of spec.
func (s *Server) fetchPinned(ctx *fasthttp.RequestCtx, spec scanSpec, selected []pinnedMessage) (hits []fulltext.Hit, ok bool) {
	only := map[string][]uint64{}
	for _, m := range selected {
		if len(spec.Contexts) == 0 || slices.Contains(spec.Contexts, m.context) || spec.hasFork(m.context) {
			only[m.context] = append(only[m.context], m.seq)
		}
	}
	if len(only) == 0 {
		return nil, true
	}
	spec.Contexts, spec.Forks = slices.Sorted(maps.Keys(only)), nil
	spec.Recall = &recallSpec{Only: only, Terms: spec.Recall.Terms}
	found, ok := s.scan(ctx, &spec)
	if !ok {
		return nil, false
	}
	docs := map[pinnedMessage]fulltext.Hit{}
	for _, r := range found.results {
		for i, d := range r.Candidates {
			h := fulltext.Hit{Doc: &r.Candidates[i], Context: r.Context, Language: r.Language}
			docs[pinnedMessage{context: r.Context, seq: d.Seq, ms: d.Ms}] = h
		}
	}
	for _, m := range selected {
		if h, ok := docs[pinnedMessage{context: m.context, seq: m.seq, ms: m.ms}]; ok {
			h.Number = m.number
			hits = append(hits, h)
		}
	}
	return hits, true
}

// scan returns the scan for a user message of v.
func (r *recall) scan(v *state.View, question []byte) *scanSpec {
	spec := &r.spec
	if spec.Query == "" {
		_, text := new(fulltext.Extractor).Text(question)
		spec.Query = fulltext.ClipProse(string(text))
	}
	spec.Recall = &recallSpec{Context: v.ID(), Before: v.Last + 1}
	if seq := seqOf(question); seq > 0 {
		spec.Recall.Before, _ = v.Ext.Edits.Place(seq)
	}
	_, spec.Recall.BeforeMs, _ = state.StoredFacts(question)
	metadata := v.Ext.Metadata
	value := jsonscan.Lookup(metadata, r.scope)
	if len(value) > 0 && value[0] == '"' {
		value = jsonscan.Unescape(nil, value)
	} else if len(value) > 0 && bytes.ContainsAny(value[:1], "{[n") {
		value = nil
	}
	if r.scope == "" || len(value) == 0 { // contexts without an owner do not belong together
		return &scanSpec{Query: spec.Query, Recall: spec.Recall, Contexts: []string{v.ID()}}
	}
	spec.Pairs, spec.Status = append(spec.Pairs, state.Pair{Name: []byte(r.scope), Value: value}), state.ActiveOnly
	return spec
}
