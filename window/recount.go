package window

import (
	"hash/maphash"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// A message keeps the count that it was stored with. If the model that reads a window counts otherwise, the
// read counts the messages again as far as it looks, and the selector sees only those counts. They follow from
// each message alone, so all replicas agree, and the memo spares later reads the work.

// Counts describes how the model that reads a window counts. The zero value is for the stored counts.
type Counts struct {
	// Key is comparable, and differs for Counts that may count a message differently.
	Key any
	// Recounter, unless it is nil, counts the messages before the seq End, and those of a summary.
	Recounter Recounter
	End       uint64
	// ReplyNote and ResultNote are the tokens of the stand-ins, or 0.
	ReplyNote, ResultNote uint64
	// ByModel says that the request has named the model, so that its earlier windows were counted alike.
	ByModel bool
}

// AllMessages is the Counts.End of a model that the estimator of the context is not for.
const AllMessages = 1<<64 - 1

// Recounter counts stored messages for the model that reads a window.
type Recounter interface {
	// Recount returns the tokens of a message that was stored with so many. seq is 0 in a summary.
	Recount(json []byte, seq uint64, stored uint32) uint32
}

// knownCounts is what a memo keeps of the results of a Recounter.
type knownCounts struct {
	sums ring.Sums
	// copies has the messages that are not read from the log, and spare those of them that the last reads have not needed.
	copies, spare map[copyKey]uint32
	used          int // entries of copies that the current read has needed
}

// copyKey names a message outside the log.
type copyKey struct {
	seq  uint64 // a hash of the message, if it is one of a summary
	size int    // tells a message from its rewritten forms
	// maxResult, unless it is 0, says that the value is a result of derived.onGrid under that setting, for size tokens.
	maxResult uint32
}

// copyBytes is about the memory of an entry of knownCounts.copies.
const copyBytes = 48

// copiesSlack is how many unused entries knownCounts.copies may have beyond the number of used ones.
const copiesSlack = 64

func (k *knownCounts) bytes() int { return k.sums.Bytes() + copyBytes*(len(k.copies)+len(k.spare)) }

// lookUp returns the value for a key, from count unless it is known.
func (k *knownCounts) lookUp(key copyKey, count func() uint32) uint32 {
	k.used++
	tokens, ok := k.copies[key]
	if ok {
		return tokens
	}
	tokens, ok = k.spare[key]
	if !ok {
		tokens = count()
	}
	if k.copies == nil {
		k.copies = map[copyKey]uint32{}
	}
	k.copies[key] = tokens
	return tokens
}

// endRead drops what only a preview had, and the copies that windows have left behind.
func (k *knownCounts) endRead(v *state.View) {
	k.sums.Keep(v.First, v.StoredLast())
	if len(k.copies) > 2*k.used+copiesSlack {
		k.copies, k.spare = nil, k.copies
	}
	k.used = 0
}

// recount lays Counts over the view of one read.
type recount struct {
	Counts
	stored *state.View
	known  *knownCounts
	own    knownCounts // takes the place of the memo's outside Build
	// unloader, unless it is nil, sees each large message that is counted.
	unloader *byteLimit

	// These make up the view that the selector sees.
	view  state.View
	ext   state.Ext
	head  ring.Head
	log   ring.Counts
	leads map[uint64]uint32 // the tokens of the system messages that a turn has looked at, by seq
}

// begin returns v with the counts of c. known may be nil.
func (r *recount) begin(v *state.View, c *Counts, known *knownCounts) *state.View {
	r.Counts, r.stored, r.known = *c, v, known
	if c.Recounter == nil {
		return v
	}
	if known == nil {
		r.known = &r.own
	}
	r.log = ring.Counts{Recounter: (*logRecounter)(r), Sums: &r.known.sums, Through: c.End - 1}
	r.view = *v
	r.view.Tail = v.Tail.WithCounts(&r.log)
	if v.Ext.Head == nil {
		return &r.view
	}
	msgs, waiting := r.head.Msgs[:0], r.head.Waiting[:0]
	r.head = *v.Ext.Head
	r.head.Msgs = r.appendCopies(msgs, r.head.Msgs)
	r.head.Waiting = r.appendCopies(waiting, r.head.Waiting)
	r.head.Tokens = ring.TokensOf(r.head.Msgs)
	r.ext = *v.Ext
	r.ext.Head, r.view.Ext = &r.head, &r.ext
	return &r.view
}

// awaitBodies loads the large messages that a first read with this budget will count, together and not one by one.
func (r *recount) awaitBodies(budget uint64) {
	v := r.stored
	if !r.isActive() || !v.HasBodies() || r.known.sums.Bytes() > 0 {
		return
	}
	s := ring.NewSpan(&v.Tail, ring.Window{LiveFrom: max(v.LiveFrom, v.First), Edits: v.Ext.Edits})
	// No window serves more than the newest of them, so older ones would only displace others from the cache.
	most, _ := message.RequestBytes("")
	oldest, from := s.Seq(s.Suffix(0, s.Len(), budget)), v.Last+1
	for from > oldest && most > 0 {
		from--
		most -= v.MessagesLen(from, from)
	}
	v.AwaitBodies(from, r.log.Through)
}

// isActive reports whether any message is counted again.
func (r *recount) isActive() bool { return r.Recounter != nil }

// forgetMemo ends the use of the memo, which another read may take.
func (r *recount) forgetMemo() {
	r.known, r.log.Sums = &r.own, &r.own.sums
}

// reset lets go of the view and its pages.
func (r *recount) reset() {
	if !r.isActive() {
		r.Counts, r.stored, r.known = Counts{}, nil, nil
		return
	}
	clear(r.head.Msgs)
	clear(r.head.Waiting)
	clear(r.leads)
	*r = recount{head: ring.Head{Msgs: r.head.Msgs[:0], Waiting: r.head.Waiting[:0]}, leads: r.leads}
}

// logRecounter is the ring.Recounter of a read.
type logRecounter recount

// Recount implements ring.Recounter.
func (r *logRecounter) Recount(seq uint64) uint32 {
	json, _, meta := r.stored.Message(seq)
	if r.unloader != nil && len(json) >= ring.LargeMessage {
		r.unloader.Unloaded(seq, len(json), func() []byte { return json })
	}
	return r.Recounter.Recount(json, seq, meta.Tokens)
}

// appendCopies appends msgs, each with the result of tokensOf.
func (r *recount) appendCopies(dst, msgs []ring.HeadMsg) []ring.HeadMsg {
	if r == nil || !r.isActive() {
		return append(dst, msgs...)
	}
	for _, msg := range msgs {
		msg.Tokens = r.tokensOf(msg)
		dst = append(dst, msg)
	}
	return dst
}

var summarySeed = maphash.MakeSeed()

// tokensOf counts a message that has its stored count. If it lacks its JSON, the log has that.
func (r *recount) tokensOf(msg ring.HeadMsg) uint32 {
	if r == nil || !r.isActive() || msg.Seq >= r.End {
		return msg.Tokens
	}
	count := func() uint32 {
		if msg.JSON == nil {
			return (*logRecounter)(r).Recount(msg.Seq)
		}
		return r.Recounter.Recount(msg.JSON, msg.Seq, msg.Tokens)
	}
	if msg.Seq > r.stored.StoredLast() {
		return count() // another message may get its seq
	}
	key := copyKey{seq: msg.Seq, size: len(msg.JSON)}
	if msg.Seq == 0 {
		key.seq = maphash.Bytes(summarySeed, msg.JSON)
	}
	return r.known.lookUp(key, count)
}

// Tokens returns the tokens of a message of Each, as the selection has counted them.
func (w *Window) Tokens(json []byte) uint64 {
	stored, _, _ := state.StoredFacts(json)
	return uint64(w.selected.counts.tokensOf(ring.HeadMsg{Seq: message.SeqOf(json), JSON: json, Tokens: stored}))
}

// leadTokens is Tokens for a system message at the start. A turn asks for those again after Build, without the memo.
func (w *Window) leadTokens(json []byte) uint64 {
	r := &w.selected.counts
	if !r.isActive() {
		return w.Tokens(json)
	}
	seq := message.SeqOf(json)
	tokens, ok := r.leads[seq]
	if !ok || seq == 0 {
		tokens = uint32(w.Tokens(json))
	}
	if r.leads == nil {
		r.leads = map[uint64]uint32{}
	}
	r.leads[seq] = tokens
	return uint64(tokens)
}
