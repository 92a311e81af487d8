package chatfile

import "regexp"

// address matches an email address, or a phone number in international format.
var address = regexp.MustCompile(`^(?:[^@\s]+@[^@\s]+\.\w+|\+\d[\d ()-]{6,})$`)

// noteClues looks at the values in the unknown columns of p, which is the next row of g. They are
// never enough to interpret a column.
func (r *reader) noteClues(g *group, p *parsedRow) {
	hasOrder := p.timeMs != 0 || p.order != noNumber || p.number != noNumber && !g.listed || r.chosen(meansTime) || r.chosen(meansOrder)
	hasOwner := len(p.owners) > 0 || r.chosen(meansOwner) || r.chosen(meansConversation)
	for _, f := range p.others {
		if containsAny(r.folded(f.name), perMessageWords) {
			continue
		}
		if !hasOrder && len(g.rows) == 0 {
			if t, err := parseExactTime(f.value.text()); err == nil && isRecent(t) {
				r.use(f.name, HasTimes)
			}
		}
		if !hasOwner && p.tabular() && p.speaker == speakerUser && address.MatchString(f.value.text()) {
			g.compare(f, p, mixesChats)
		}
	}
}
