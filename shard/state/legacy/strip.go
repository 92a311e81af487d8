package legacy

import (
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy/message"
)

// Skips says whether a policy takes parts of this type and kind out of a window.
type Skips func(typ []byte, kind message.Kind) bool

// Strip returns the window without the parts that skips names, and without the messages that have
// no other part. It never touches the exchange under way. A step loses its reasoning, calls and
// results together or not at all. Messages through clean, and the head if clean is not 0, have been
// stripped before; stripped is through where they are now.
//
// A message that loses parts is rewritten and moves into the head, and with it everything before
// it. So each message is looked at once, and moved at most once.
func Strip[E any](v *ring.View[E], w ring.Window, skips Skips, clean uint64, s *Selection) (_ ring.Window, stripped uint64) {
	s.begin(&v.Tail, w)
	user := s.newestUser(s.fixed)
	if user < 0 {
		return w, clean
	}
	if last := s.s.Down(user - 1); s.opt.Keep && last >= s.fixed && !s.s.Hole(last) {
		if _, parts := s.look(last); waits(parts) { // the user spoke while the tool runs
			user = s.newestStep(s.fixed, user)
		}
	}
	stripped = clean
	if user >= len(s.s.Head) {
		stripped = max(clean, s.s.Seq(user)-1)
	}
	from := s.fixed
	if clean > 0 {
		if from = max(from, len(s.s.Head)); clean >= s.s.From {
			from = max(from, s.s.Pos(min(clean, s.s.Last))+1)
		}
	}
	out := stripper{s: s, skips: skips, base: min(from, len(s.s.Head))}
	out.next = out.base
	for lo := s.s.Up(from); lo < user; {
		hi := s.s.Up(lo + 1)
		for hi < user && !s.beginsStep(hi, s.fixed) {
			hi = s.s.Up(hi + 1)
		}
		out.step(lo, hi)
		lo = hi
	}
	if out.next == out.base {
		return w, stripped
	}
	return out.window(w), stripped
}

// stripper gathers what is left of the messages from position base on, up to the last one that
// changed.
type stripper struct {
	s     *Selection
	skips Skips
	base  int
	next  int // first position that is not gathered
	msgs  []ring.HeadMsg
}

// step strips the messages at [lo, hi).
func (t *stripper) step(lo, hi int) {
	m := &t.s.msg
	tools, calls := false, false
	t.s.leads = t.s.leads[:0]
	for pos := lo; pos < hi; pos = t.s.s.Up(pos + 1) {
		if t.s.s.Hole(pos) || !t.s.read(t.s.s.JSON(pos)) {
			t.s.leads = append(t.s.leads, message.KindReasoning)
			continue
		}
		t.s.leads = append(t.s.leads, firstKind(m.Parts))
		for i := range m.Parts {
			if isTool(m.Parts[i].Kind) {
				calls = true
				tools = tools || t.skips(m.TypeOf(i), m.Parts[i].Kind)
			}
		}
	}
	// A message that has only reasoning is about what the next one begins with.
	leads := append(t.s.leads, message.KindReasoning)
	for i := len(leads) - 2; i >= 0; i-- {
		if leads[i] == message.KindReasoning {
			leads[i] = leads[i+1]
		}
	}
	t.s.leads = leads
	next := 0 // message of the step
	for pos := lo; pos < hi; pos = t.s.s.Up(pos + 1) {
		next++
		if t.s.s.Hole(pos) || !t.s.read(t.s.s.JSON(pos)) {
			continue
		}
		drop := slices.Grow(t.s.drop[:0], len(m.Parts))[:len(m.Parts)]
		about := leads[next] // the kind of the next part that is no reasoning
		for i := len(m.Parts) - 1; i >= 0; i-- {
			kind := m.Parts[i].Kind
			switch {
			case isTool(kind), m.IsApproval(i), m.Role == message.RoleTool && kind == message.KindText && calls:
				drop[i] = tools
			case kind == message.KindReasoning && m.Parts[i].Shape == message.Responses:
				drop[i] = tools && isTool(about)
			case kind == message.KindReasoning && calls:
				drop[i] = tools
			default:
				drop[i] = t.skips(m.TypeOf(i), kind)
			}
			if kind != message.KindReasoning {
				about = kind
			}
		}
		if t.s.drop = drop; slices.Contains(drop, true) {
			t.replace(pos, drop)
		}
	}
}

// firstKind returns the kind of the first part that is no reasoning, KindReasoning if there is
// none.
func firstKind(parts []message.Part) message.Kind {
	for i := range parts {
		if parts[i].Kind != message.KindReasoning {
			return parts[i].Kind
		}
	}
	return message.KindReasoning
}

func isTool(k message.Kind) bool {
	return k == message.KindCall || k == message.KindResult || k == message.KindCallResult
}

// replace gathers the messages before pos, and what is left of the one at pos, which was read last.
func (t *stripper) replace(pos int, drop []bool) {
	for t.next = t.s.s.Up(t.next); t.next < pos; t.next = t.s.s.Up(t.next + 1) {
		if !t.s.s.Hole(t.next) {
			t.msgs = append(t.msgs, t.s.s.Message(t.next))
		}
	}
	t.next = pos + 1
	json, left := t.s.msg.AppendWithout(nil, func(i int) bool { return drop[i] })
	if !left {
		return
	}
	old := t.s.s.Message(pos)
	var tokens []uint32
	total, aux := uint64(0), ring.ReadAux(old.Aux)
	for i := range drop {
		part, _ := aux.Next()
		if !drop[i] {
			tokens = append(tokens, part.Tokens)
			total += uint64(part.Tokens)
		}
	}
	total = min(total, 1<<32-1)
	if at := message.Lookup(json, message.Span{To: len(json)}, "token_count"); !at.None() {
		json = slices.Replace(json, at.From, at.To, strconv.AppendUint(nil, total, 10)...)
	}
	out := ring.HeadMsg{Seq: old.Seq, Tokens: uint32(total), JSON: json}
	if t.s.read(json) {
		out.Flags = FactsOf(&t.s.msg) | t.s.trusted()
		if out.Aux = AppendFacts(nil, &t.s.msg, tokens); out.Aux != nil {
			_, flags, _ := ring.ScanAux(out.Aux)
			out.Flags |= flags
		}
	}
	t.msgs = append(t.msgs, out)
}

// window puts the gathered messages into the head.
func (t *stripper) window(w ring.Window) ring.Window {
	old := t.s.s.Head
	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	if t.base == len(old) {
		// May write behind what readers of the published head see. Nothing else is ever appended
		// there.
		head.Msgs = append(old, t.msgs...)
	} else {
		head.Msgs = append(slices.Clone(old[:t.base]), t.msgs...)
		head.Msgs = append(head.Msgs, old[min(t.next, len(old)):]...)
	}
	head.Tokens = ring.TokensOf(head.Msgs)
	n := t.s.s.Len()
	if t.next > len(old) {
		w.LiveFrom = t.s.s.Seq(t.next)
	}
	head.Holes = t.s.s.HolesFrom(w.LiveFrom)
	w.Used = head.Tokens + t.s.s.Sum(max(t.next, len(old)), n)
	return ring.WithHead(w, head)
}
