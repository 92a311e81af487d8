package chatfile

import (
	"math/bits"
	"regexp"
	"slices"
	"strings"
)

// The values of a column with an unknown name may show that it has a meaning. Such a clue is never
// enough to interpret the column, so the file is rejected with the flag that does.

// address matches an email address, or a phone number in international format.
var address = regexp.MustCompile(`^(?:[^@\s]+@[^@\s]+\.\w+|\+\d[\d ()-]{6,})$`)

// noteClues looks at the unknown columns of p, which is the next row of g.
func (r *reader) noteClues(g *group, p *parsedRow) {
	if p.omitted() {
		return
	}
	if !r.chosen(meansTime) && !r.chosen(meansOrder) {
		g.noteTimes(p)
	}
	if !p.tabular() {
		return
	}
	mayMergeUsers := len(p.owners) == 0 && !r.chosen(meansOwner) && !r.chosen(meansConversation)
	for _, f := range p.others {
		name := r.folded(f.name)
		if containsAny(name, perMessageWords) {
			continue
		}
		if !r.chosen(meansDeleted) {
			r.rows.noteFlag(p, f)
		}
		if !mayMergeUsers || r.maySeparate(name, p) {
			continue
		}
		if p.speaker == speakerUser && address.MatchString(f.value.text()) {
			g.compare(f, p, false)
		}
		// If chats are numbered per user, all users share the first number.
		if g.id == "0" || g.id == "1" {
			g.noteSpeaker(f, p)
		}
	}
}

// clock is an unknown column that has had a time in each message so far.
type clock struct {
	name         string
	lastMs       int64
	rises, falls bool
}

// noteTimes follows the unknown columns with times, in rows that nothing else puts in order.
func (g *group) noteTimes(p *parsedRow) {
	if !g.hasClocks && p.timeMs == 0 && p.order == noNumber && (g.listed || p.number == noNumber) {
		for _, f := range p.others {
			g.clocks = append(g.clocks, clock{name: f.name})
		}
	}
	g.hasClocks = true
	running := g.clocks[:0]
	for _, c := range g.clocks {
		ms := recentTime(p.others.get(c.name).text())
		if ms == 0 {
			continue
		}
		c.rises = c.rises || c.lastMs != 0 && ms > c.lastMs
		c.falls = c.falls || ms < c.lastMs
		c.lastMs = ms
		running = append(running, c)
	}
	if len(running) == 0 {
		running = nil // frees the candidates
	}
	g.clocks = running
}

// recentTime returns the time in text in Unix ms, and 0 unless it is recent.
func recentTime(text string) int64 {
	if len(text) > 40 || !year.MatchString(text) && number(strings.Split(text, ".")[0]) < earliestUnix {
		return 0 // spares parsing it with each layout
	}
	t, err := parseExactTime(text)
	if err != nil || !isRecent(t) {
		return 0
	}
	return t.UnixMilli()
}

// checkClocks returns an error if an unknown column with times contradicts the order of the file.
func (g *group) checkClocks() error {
	for _, c := range g.clocks {
		isNewestFirst := c.falls && !c.rises && g.rows[0].speaker >= speakerAssistant
		// The times of edits need not rise, and the order of a list says more than a clock.
		isWeak := g.listed || containsAny(folded(c.name), []string{"updat", "edit", "modif", "read", "seen"})
		if isNewestFirst || c.falls && !isWeak {
			return g.rows[0].at.Wrap(ambiguous("%q has times that contradict the order of the rows; sort by them with "+
				"--column time=%s, or keep the order with --column time=", c.name, c.name))
		}
	}
	return nil
}

// speakerValue is a value of an unknown column, as a hash.
type speakerValue struct {
	column string
	hash   uint64
}

// speakerValuesMax bounds the values that noteSpeaker remembers.
const speakerValuesMax = 1 << 16

// noteSpeaker records whether a question or a reply has the value of f.
func (g *group) noteSpeaker(f field, p *parsedRow) {
	if p.speaker != speakerUser && p.speaker != speakerAssistant {
		return
	}
	_, isBoolean := truth(f.value)
	isFlag := isBoolean && number(f.value.text()) == noNumber
	text := f.value.text()
	if text == "" || isFlag || year.MatchString(text) && recentTime(text) != 0 {
		return
	}
	if g.speakers == nil {
		g.speakers = map[speakerValue]uint8{}
	}
	key := speakerValue{f.name, hashID(text)}
	if len(g.speakers) < speakerValuesMax || g.speakers[key] != 0 {
		g.speakers[key] |= 1 << p.speaker
	}
}

// checkSpeakers returns an error if an unknown column splits g into parts that have questions and
// replies, as a phone number does. Other columns have values that no question has.
func (g *group) checkSpeakers() error {
	const question, reply = 1 << speakerUser, 1 << speakerAssistant
	asked, replied, stray := map[string]int{}, map[string]int{}, map[string]bool{}
	for v, speakers := range g.speakers {
		switch speakers {
		case reply:
			stray[v.column] = true
		case question:
			asked[v.column]++
		default:
			asked[v.column]++
			replied[v.column]++
		}
	}
	var columns []string
	for name, values := range asked {
		// A few users may still wait for their first reply.
		if values > 1 && 2*replied[name] >= values && !stray[name] {
			columns = append(columns, name)
		}
	}
	if len(columns) == 0 {
		return nil
	}
	name := slices.Min(columns)
	return g.rows[0].at.Wrap(ambiguous("%q differs between the exchanges of conversation %s, so they may be of different users; "+
		"split them with --column conversation=%s, or keep them together with --column conversation=%s", name, g.id, g.keyWith(name), g.keyColumn))
}

// flagsMax is the number of bits of row.flags.
const flagsMax = 32

// noteFlag records in p that f is true, and in t that its column is no flag if it has other values.
func (t *table) noteFlag(p *parsedRow, f field) {
	isTrue, isBoolean := truth(f.value)
	i := slices.Index(t.flags, f.name)
	if i < 0 && len(t.flags) == flagsMax {
		return
	}
	if i < 0 {
		i = len(t.flags)
		t.flags = append(t.flags, f.name)
	}
	switch {
	case !isBoolean:
		t.harmless |= 1 << i
	case isTrue:
		p.flags |= 1 << i
	}
}

// checkFlags returns an error if an unknown flag may mark deleted rows: questions and replies take
// turns without the marked rows, and somewhere they do not with them. The groups are arranged.
func (r *reader) checkFlags() error {
	t := &r.rows
	var suspect uint32
	for _, g := range t.groups {
		var set uint32
		for _, row := range g.rows {
			set |= row.flags
		}
		for i := range t.flags {
			flag := uint32(1) << i
			if set&flag == 0 || t.harmless&flag != 0 {
				continue
			}
			if !g.takesTurns(flag) {
				t.harmless |= flag
			} else if !g.takesTurns(0) {
				suspect |= flag
			}
		}
	}
	suspect &^= t.harmless
	if suspect == 0 {
		return nil
	}
	name := t.flags[bits.TrailingZeros32(suspect)]
	return ambiguous("%q marks messages that repeat a turn, so they may be deleted; leave them out with --column deleted=%s, "+
		"or import them with --column deleted=", name, r.deletedColumns(name))
}

// takesTurns reports whether questions and replies alternate in the rows without a flag. It is
// false for a question alone, which a flag such as "is_bot" leaves.
func (g *group) takesTurns(flag uint32) bool {
	last, turns := speakerAssistant, 0
	for _, r := range g.rows {
		if r.flags&flag != 0 || r.speaker == speakerSystem {
			continue
		}
		if r.speaker == last && last != speakerTool {
			return false
		}
		last = r.speaker
		turns++
	}
	return turns != 1
}
