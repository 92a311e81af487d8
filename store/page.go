package store

import (
	"errors"
	"math"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/store/run"
)

// Unit says what a page is made of.
type Unit uint8

const (
	// Logged is the messages of the log. Their places are their seqs.
	Logged Unit = iota
	// Steps is the messages of the live view, as they are stored.
	Steps
	// Joined is Steps with each run as one message.
	Joined
	// Exchanges is Joined for a conversion, which leaves out a tool result that is on another page than
	// its call. A page goes on past its limit to the next question.
	Exchanges
)

// maxExchange bounds the messages by which a page of Exchanges exceeds its limit.
const maxExchange = 10_000

// Walk describes a page. It begins with the message at the place From, or the next one in its direction.
// Its limits cut the other end, so that the pages of a walk leave no gap.
type Walk struct {
	Unit     Unit
	From     uint64
	Backward bool
	Limit    uint64 // of messages
}

// Page is the plan of a page. It has a message unless the walk has found none.
type Page struct {
	run.Span // the places of its messages; First is above Last if there are none
	Count    uint64
	Size     int // at least the bytes of its messages, with commas

	edits    *ring.Edits
	hasSteps bool // that have to be joined
}

// Plan returns the page of a walk.
func (r *Reader) Plan(w Walk) (Page, error) {
	p, err := r.plan(w, r.pageBytes)
	if err == nil && p.Size > run.MaxJoined {
		err = r.history.Explain(run.ErrTooLarge)
	}
	return p, err
}

// Skip is Plan without a limit on bytes, for counting messages.
func (r *Reader) Skip(w Walk) (Page, error) { return r.plan(w, math.MaxInt) }

func (r *Reader) plan(w Walk, maxBytes int) (p Page, err error) {
	live := run.Live{Last: r.history.view.Last, Key: r.stepKey}
	if w.Unit != Logged {
		p.edits = r.history.view.Ext.Edits
		live.Edits = p.edits
	}
	p.Span = run.Span{First: w.From, Last: w.From - 1}
	place := live.Next(p.Last, false)
	if w.Backward {
		p.Last = min(w.From, live.Last)
		p.First = p.Last + 1
		place = live.Next(p.First, true)
	}
	r.backward, r.ahead = w.Backward, w.Limit
	if place > 0 && w.Unit >= Joined {
		place, err = r.runStart(place)
	}
	for place > 0 && err == nil {
		r.ahead = w.Limit - min(p.Count, w.Limit-1)
		place, err = r.extend(&p, live, w, place, maxBytes)
	}
	// The next page reports a message that cannot be read. A tail has no cursor, and would hide it.
	isUnreadable := err != nil && err == r.history.err && !errors.Is(err, ErrNotLeader) && err != ErrSlowDisk
	if isUnreadable && p.Count > 0 && !w.Backward && w.Unit != Exchanges {
		err = nil
	}
	return p, err
}

// runStart returns the place at which the walk enters the message that has a step at this place.
func (r *Reader) runStart(place uint64) (uint64, error) {
	live := r.Live()
	key, err := r.stepKey(live.Edits.Shown(place))
	if err != nil || key.Step == 0 {
		return place, err
	}
	r.backward, r.ahead = !r.backward, 1
	place, err = live.End(place, r.backward)
	r.backward = !r.backward
	return place, err
}

// extend adds the message that begins at a place to p, unless p is full. It returns the place of the next
// message, or 0 at the end of the page.
func (r *Reader) extend(p *Page, live run.Live, w Walk, place uint64, maxBytes int) (uint64, error) {
	full, err := r.isFull(p, w, place, maxBytes)
	if full || err != nil {
		return 0, err
	}
	mustFit := p.Count > 0 && w.Unit != Exchanges
	size, end, isStep := p.Size, place, false
	for at := place; at > 0; {
		seq := live.Edits.Shown(at)
		bytes, err := r.size(seq)
		if err != nil || mustFit && size+bytes > maxBytes {
			return 0, err
		}
		size, end = size+bytes+len(","), at
		if w.Unit < Joined {
			break
		}
		key, err := r.stepKey(seq)
		at, isStep = 0, key.Step > 0
		if isStep {
			at, err = live.NextStep(end, w.Backward)
		}
		if err != nil {
			return 0, err
		}
	}
	if p.Count == 0 {
		p.Span = run.Span{First: place, Last: place}
	}
	p.First, p.Last = min(p.First, end), max(p.Last, end)
	p.Count++
	p.Size, p.hasSteps = size, p.hasSteps || isStep
	return live.Next(end, w.Backward), nil
}

// isFull reports whether p ends before the message at a place, whatever its size.
func (r *Reader) isFull(p *Page, w Walk, place uint64, maxBytes int) (bool, error) {
	switch {
	case w.Unit != Exchanges:
		return p.Count >= w.Limit, nil
	case p.Count >= w.Limit+maxExchange || p.Size > maxBytes:
		return true, nil
	case p.Count < w.Limit && p.Size <= maxBytes/2: // half is left for the rest of the last exchange
		return false, nil
	case w.Backward:
		return r.beginsExchange(p.edits.Shown(p.First))
	}
	return r.beginsExchange(p.edits.Shown(place))
}

// Versions is the plan of a page of the messages with one id.
type Versions struct {
	Seqs   []uint64 // newest first
	Size   int      // with commas
	Before uint64   // the others are before this seq; 0: there are none
}

// PlanVersions returns the first page of those of Finder.Candidates that have the id.
func (r *Reader) PlanVersions(id string, candidates []uint64, limit int) (p Versions, _ error) {
	for i, seq := range candidates {
		r.backward, r.ahead = true, 1
		if i+1 < len(candidates) && seq-candidates[i+1] < historyRun {
			r.ahead = historyRun // neighbors are read together
		}
		hasID, err := r.hasID(seq, id)
		if err != nil {
			return p, err
		}
		if !hasID {
			continue
		}
		size, err := r.size(seq)
		if err != nil || len(p.Seqs) == limit || len(p.Seqs) > 0 && p.Size+size > r.pageBytes {
			p.Before = seq + 1
			return p, err
		}
		p.Seqs = append(p.Seqs, seq)
		p.Size += size + len(",")
	}
	return p, nil
}

// Append appends the messages of a page, oldest first and separated by commas. It runs under
// state.CatchUnread.
func (r *Reader) Append(dst []byte, p *Page) (_ []byte, err error) {
	v := r.history.view
	for place := p.First; place <= p.Last; place = p.edits.Up(place + 1) {
		if place > p.First {
			dst = append(dst, ',')
		}
		from, to := p.edits.Run(place, p.Last)
		switch {
		case p.hasSteps:
			var span run.Span
			dst, span, err = r.AppendJoined(dst, place)
			place = span.Last
		case from >= v.First && r.loaded == nil: // the usual page is copied in bulk
			dst = v.AppendMessages(dst, from, to)
			place += to - from
		default:
			var json []byte
			json, err = r.Message(from)
			dst = append(dst, json...)
		}
		if err != nil {
			return nil, err
		}
	}
	return dst, nil
}

// AppendJoined appends the message of a planned page that is at a place, or has a step there.
func (r *Reader) AppendJoined(dst []byte, place uint64) (_ []byte, span run.Span, err error) {
	live := r.Live()
	key, err := r.stepKey(live.Edits.Shown(place))
	if err != nil {
		return nil, span, err
	}
	if key.Step == 0 {
		json, err := r.Message(live.Edits.Shown(place))
		return append(dst, json...), run.Span{First: place, Last: place}, err
	}
	span, err = live.SpanAt(place)
	if err != nil {
		return nil, span, err
	}
	seqs, size := live.Seqs(span), 0
	for _, seq := range seqs {
		bytes, _ := r.size(seq) // the plan has it
		size += bytes
	}
	dst, err = run.AppendSteps(slices.Grow(dst, size), seqs, r.Message)
	return dst, span, err
}
