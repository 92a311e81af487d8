package selector

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// Absence is the reason why a window does not have a message.
type Absence uint8

const (
	OverBudget Absence = iota + 1 // older than what fits under the ceiling
	// Incomplete is a message that no model provider accepts there: a tool call without its result,
	// a result without its call, an answer before the first question, an empty text.
	Incomplete
	Summarized // a summary or a compaction stands for it
	Trimmed    // the policy has cut it
	Edited     // replaced or removed
)

// Absent is a run of messages that a window does not have, for one reason.
type Absent struct {
	ring.Range
	Why Absence
}

// maxListedEdits bounds the ranges of older edits in an explanation. LangGraph's saver leaves one or
// two for each exchange.
const maxListedEdits = 1000

// Past is what has happened to the messages of a log. The ranges ascend.
type Past struct {
	Summarized []ring.Range // compactions have replaced them
	Purged     []ring.Range
}

// explaining is the working memory of Explain.
type explaining struct {
	rest        []ring.Range // the missing messages without a reason so far
	left, taken []ring.Range // rest, as one reason splits it
	listed      []ring.Range
}

// Explain returns the messages of the log that are not among those served, a part of the window w.
// It costs as much as the whole window and, with listEdited, one pass over the edits. Without that, any
// range may span messages that are not in the live view; with it, only an old one. s is working memory.
func Explain(t *ring.Tail, w ring.Window, o Options, served []ring.Segment, past Past, listEdited bool, s *Selection) (out []Absent) {
	last := t.Newest()
	if last == 0 {
		return nil
	}
	x := &s.explaining
	x.rest = ring.AppendWithout(x.rest[:0], []ring.Range{{From: 1, To: last}}, x.live(served))
	if len(x.rest) == 0 {
		return nil
	}
	out = make([]Absent, 0, len(x.rest))
	take := func(why Absence, list []ring.Range) {
		if len(list) == 0 {
			return
		}
		x.left = ring.AppendWithout(x.left[:0], x.rest, list)
		x.taken = ring.AppendWithout(x.taken[:0], x.rest, x.left)
		for _, r := range x.taken {
			hasLive := true
			if !listEdited {
				r, hasLive = w.Edits.Trim(r)
			}
			if hasLive {
				out = append(out, Absent{r, why})
			}
		}
		x.rest, x.left = x.left, x.rest
	}
	s.Use(o)
	Select(t, w, 0, s)
	take(OverBudget, x.live(s.Segments()))

	s.begin(t, w)
	s.keep(0, s.s.Len())
	s.count()
	incomplete := x.live(s.Segments())
	for _, place := range s.s.Holes {
		seq := w.Edits.Shown(place)
		incomplete = append(incomplete, ring.Range{From: seq, To: seq})
	}
	take(Incomplete, ring.Merge(incomplete))
	if listEdited {
		take(Edited, editsToList(w.Edits, x.rest, past.Purged))
	}
	take(Summarized, past.Summarized)
	if o.Unlimited {
		take(OverBudget, x.rest)
	}
	take(Trimmed, x.rest)

	slices.SortFunc(out, func(a, b Absent) int { return cmp.Compare(a.From, b.From) })
	n := 0
	for _, a := range out[min(1, len(out)):] {
		if p := &out[n]; p.Why == a.Why && p.To+1 == a.From {
			p.To = a.To
			continue
		}
		n++
		out[n] = a
	}
	return out[:min(n+1, len(out))]
}

// editsToList returns the messages that get the reason Edited. missing has those without a reason so far.
func editsToList(edits *ring.Edits, missing, purged []ring.Range) []ring.Range {
	gone := edits.Gone()
	if len(gone) <= maxListedEdits {
		return gone
	}
	// Adapters look for the messages of an earlier window here, which may be old: a pinned one, for example.
	// Such a message lies at the end of a missing range, so only those within a range go unlisted.
	var within []ring.Range
	for _, r := range missing {
		if inner, hasLive := edits.Trim(r); hasLive {
			within = append(within, inner)
		}
	}
	newest := ring.Range{From: gone[len(gone)-maxListedEdits].From, To: gone[len(gone)-1].To}
	within = ring.Without(within, []ring.Range{newest})
	// A purge must also reach a run whose summary covers the message.
	within = ring.Without(within, purged)
	return ring.Without(gone, within)
}

// AppendDropped appends the calls, results and reasoning that served messages have lost.
func (s *Selection) AppendDropped(dst []message.Omission) []message.Omission {
	last := -1
	for _, at := range s.dropped {
		if at.pos != last && !s.read(s.json(at.pos)) {
			continue
		}
		last = at.pos
		dst = append(dst, message.Omission{Seq: s.seqAt(at.pos), Part: at.part, Type: s.msg.PartType(at.part), Reason: message.Incomplete})
	}
	return dst
}

// live returns the messages of the log that segments have, in ascending ranges. They are valid until the next call.
func (x *explaining) live(segments []ring.Segment) []ring.Range {
	x.listed = x.listed[:0]
	for _, s := range segments {
		if !s.Summary {
			x.listed = append(x.listed, ring.Range{From: s.FromSeq, To: s.ToSeq})
		}
	}
	return ring.Merge(x.listed)
}
