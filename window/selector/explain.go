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

// Explain returns the messages of the log that are not among those served, a part of the window w.
// Compactions have replaced the messages summarized, which ascend. It costs as much as the whole
// window and, with listEdited, all edits. Without that, a range may span messages that are not in the
// live view. s is working memory.
func Explain(t *ring.Tail, w ring.Window, o Options, served []ring.Segment, summarized []ring.Range, listEdited bool, s *Selection) (out []Absent) {
	last := t.Newest()
	if last == 0 {
		return nil
	}
	rest := ring.Without([]ring.Range{{From: 1, To: last}}, live(served))
	if len(rest) == 0 {
		return nil
	}
	take := func(why Absence, list []ring.Range) {
		left := ring.Without(rest, list)
		for _, r := range ring.Without(rest, left) {
			hasLive := true
			if !listEdited {
				r, hasLive = w.Edits.Trim(r)
			}
			if hasLive {
				out = append(out, Absent{r, why})
			}
		}
		rest = left
	}
	s.Use(o)
	Select(t, w, 0, s)
	take(OverBudget, live(s.Segments()))

	s.begin(t, w)
	s.keep(0, s.s.Len())
	s.count()
	incomplete := live(s.Segments())
	for _, place := range s.s.Holes {
		seq := w.Edits.Shown(place)
		incomplete = append(incomplete, ring.Range{From: seq, To: seq})
	}
	take(Incomplete, ring.Union(incomplete, nil))
	if listEdited {
		take(Edited, w.Edits.Gone())
	}
	take(Summarized, summarized)
	if o.Unlimited {
		take(OverBudget, rest)
	}
	take(Trimmed, rest)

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

// live returns the messages of the log that segments have, in ascending ranges.
func live(segments []ring.Segment) (list []ring.Range) {
	for _, s := range segments {
		if !s.Summary {
			list = append(list, ring.Range{From: s.FromSeq, To: s.ToSeq})
		}
	}
	return ring.Union(list, nil)
}
