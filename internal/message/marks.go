package message

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// MaxMarks is how many cache breakpoints Claude accepts in a request.
const MaxMarks = 4

// placedMarks is how many of them Options.Cache uses. That leaves one for the caller's tools.
const placedMarks = MaxMarks - 1

// markSyntax is how a format writes cache breakpoints.
type markSyntax struct {
	field string
	// hint is the end of field from its rarest byte on. A search stops at each copy of its first
	// byte, and text is full of the letter c.
	hint string
	// block says that a mark is a block of its own, and not a field of the block that it ends.
	block bool
	// add is the text to insert for a new mark, "" if the format only passes stored ones on.
	add string
}

var (
	anthropicMarks = &markSyntax{field: "cache_control", hint: "_control", add: `,"cache_control":{"type":"ephemeral"}`}
	bedrockMarks   = &markSyntax{field: "cachePoint", hint: "Point", block: true, add: `,{"cachePoint":{"type":"default"}}`}
	chatMarks      = &markSyntax{field: "cache_control", hint: "_control"} // gateways pass them on to Claude
)

// count returns the number of marks in a rendered message or system text.
func (s *markSyntax) count(json []byte) (n int) {
	if s != nil && bytes.Contains(json, []byte(s.hint)) && bytes.Contains(json, []byte(s.field)) {
		s.each(json, 0, 0, func(Span) { n++ })
	}
	return n
}

// IsLongMark reports whether a mark lasts an hour, and not five minutes.
func IsLongMark(mark []byte) bool { return bytes.Contains(mark, []byte(`"1h"`)) }

// hasLong reports whether a rendered message or system text has a long mark.
func (s *markSyntax) hasLong(json []byte) (found bool) {
	s.each(json, 0, 0, func(mark Span) { found = found || IsLongMark(mark.Of(json)) })
	return found
}

// markDepth is how deep marks stand: in a block in a result in a message.
const markDepth = 4

// each calls visit with each mark in the value at position at, in order. It does not look into the
// inputs and outputs of tools.
func (s *markSyntax) each(b []byte, at, depth int, visit func(mark Span)) {
	if b[at] == '[' {
		for list := jsonscan.ValidArray(b, at); list.Next(); {
			s.each(b, list.Start(), depth+1, visit)
		}
		return
	}
	for o := jsonscan.ValidObject(b, at); o.Next(); {
		switch {
		case jsonscan.Equal(o.Key(), "content") && o.Kind() == '[' && depth < markDepth:
			s.each(b, o.Start(), depth+1, visit)
		case !jsonscan.Equal(o.Key(), s.field) || o.Kind() != '{':
		case s.block:
			end, _ := o.End()
			visit(Span{at, end})
			return
		default:
			visit(Span{o.KeyStart(), o.Start() + len(o.Value())})
		}
	}
}

// marking is the changes to the marks of one window.
type marking struct {
	*markSyntax
	active bool
	// dropSystem and drop are how many of the oldest marks go, in the system text and after it.
	dropSystem, drop int
	add              [MaxMarks]int // outputs that get a mark, -1 for none
	// lastLong is the last output with a long mark, -1 for none. Claude rejects a short mark
	// before a long one, which caches the same messages anyway.
	lastLong int
}

// chooseMarks decides which marks a window has. Of the stored ones the newest stay, and one of the
// system text. With Options.Cache, those in messages make way for three: after the system text, where
// the previous request ended, and at the end. Recall needs other places.
func (r *Renderer) chooseMarks(plan *Plan, stable int) marking {
	s, outputs := r.to.marks, plan.outputs
	m := marking{markSyntax: s, add: [...]int{-1, -1, -1, -1}, lastLong: -1}
	if s == nil || len(outputs) == 0 {
		return m
	}
	system, first, rest := 0, 0, 0
	if outputs[0].role == RoleSystem && (outputs[0].apart || s.add == "") {
		system, first = int(outputs[0].marks), 1
	}
	lastLong := -1
	for i := range outputs {
		if outputs[i].longMark {
			lastLong = i
		}
		rest += int(outputs[i].marks)
	}
	rest -= system
	if !r.options.Cache || s.add == "" {
		m.lastLong = lastLong
		m.drop = max(rest-(MaxMarks-min(system, 1)), 0)
		m.dropSystem = max(system+rest-m.drop-MaxMarks, 0)
		m.active = m.drop+m.dropSystem > 0 || lastLong >= 0
		return m
	}
	m.active, m.drop, m.dropSystem = true, rest, max(system-1, 0)
	if first == 1 && system == 0 {
		m.add[0] = 0
	}
	back := func(i int, skip func(Role) bool) int {
		for i >= first && skip(outputs[i].role) {
			i--
		}
		if i < first {
			return -1
		}
		return i
	}
	isSystem := func(r Role) bool { return r == RoleSystem }
	last := back(len(outputs)-1, isSystem)
	// Claude looks for a cached prefix only in the 20 blocks before a mark, which a step with
	// many parallel calls exceeds.
	previous := back(last, func(r Role) bool { return r != RoleAssistant })
	previous = back(previous-1, isSystem)
	// Only this much will survive the next cut.
	survivor := back(first+stable-1, isSystem)
	if r.options.Recall {
		m.addForRecall(r.recallPlaces(plan, previous, last), survivor, first == 1)
		if !r.options.FourthMark {
			m.add[placedMarks] = -1
		}
		return m
	}
	if stable > 0 { // it is lower only if a cut is near
		previous = min(previous, survivor)
	}
	m.add[1], m.add[2] = previous, last
	return m
}

// changes reports whether apply may change output i.
func (m *marking) changes(i int, out *output) bool {
	return m.active && (out.marks > 0 || slices.Contains(m.add[:], i))
}

// apply changes the marks of output i, which is dst[start:].
func (m *marking) apply(dst []byte, start, i int, out *output) []byte {
	var buf [2 * MaxMarks]Span
	drop := &m.drop
	if i == 0 && out.role == RoleSystem && (out.apart || m.markSyntax.add == "") {
		drop = &m.dropSystem
	}
	if n := min(*drop, int(out.marks)); n > 0 {
		*drop -= n
		marks := m.list(buf[:0], dst, start)
		dst = removeMarks(dst, start, marks[:min(n, len(marks))])
	}
	if i <= m.lastLong && out.marks > 0 {
		marks := m.list(buf[:0], dst, start)
		for i == m.lastLong && len(marks) > 0 && !IsLongMark(marks[len(marks)-1].Of(dst)) {
			marks = marks[:len(marks)-1]
		}
		dst = removeMarks(dst, start, slices.DeleteFunc(marks, func(mark Span) bool { return IsLongMark(mark.Of(dst)) }))
	}
	if slices.Contains(m.add[:], i) {
		dst = m.insert(dst, start)
	}
	return dst
}

// list appends the marks of the value at dst[start:].
func (s *markSyntax) list(marks []Span, dst []byte, start int) []Span {
	s.each(dst, start, 0, func(mark Span) { marks = append(marks, mark) })
	return marks
}

// removeMarks removes marks of the value at dst[start:], each with one comma.
func removeMarks(dst []byte, start int, marks []Span) []byte {
	to, from := start, start // what is kept moves from dst[from:] to dst[to:]
	for _, mark := range marks {
		to += copy(dst[to:], dst[from:max(from, mark.From)])
		from = mark.To
		before := bytes.TrimRight(dst[:to], " \t\r\n")
		if next := jsonscan.SkipSpace(dst, from); before[len(before)-1] == ',' {
			to = len(before) - 1
		} else if dst[next] == ',' {
			from = next + 1
		}
	}
	return dst[:to+copy(dst[to:], dst[from:])]
}

// insert adds a mark to the last block of the value at dst[start:] that can have one.
func (s *markSyntax) insert(dst []byte, start int) []byte {
	content := Span{start, len(dst)}
	if dst[start] == '{' {
		content = Lookup(dst, content, "content")
	}
	if content.None() {
		return dst
	}
	if dst[content.From] == '"' {
		const before = `[{"type":"text","text":`
		dst = insertText(insertText(insertText(dst, content.To, "}]"), content.To, s.add), content.From, before)
		return dst
	}
	end := 0
	for list := jsonscan.ValidArray(dst, content.From); list.Next(); {
		block := list.Value()
		rejected := hasType(block, "thinking", "redacted_thinking") || s.block && member(block, "reasoningContent", "document", "video") != nil
		if !rejected && block[0] == '{' && Lookup(block, Span{0, len(block)}, s.field).None() {
			end = list.Start() + len(block)
		}
	}
	switch {
	case end == 0:
		return dst
	case s.block:
		return insertText(dst, end, s.add)
	}
	return insertText(dst, end-1, s.add)
}

func insertText(dst []byte, at int, text string) []byte {
	n := len(dst)
	dst = slices.Grow(dst, len(text))[:n+len(text)]
	copy(dst[at+len(text):], dst[at:n])
	copy(dst[at:], text)
	return dst
}
