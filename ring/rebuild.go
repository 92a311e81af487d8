package ring

import "iter"

// Stored is a message together with everything that the log keeps about it. It does not depend on
// the layout of pages, which makes it the unit that backups store.
type Stored struct {
	SlotInfo  // Version is 0 if only Seq and JSON are known; Cum is not used
	JSON, Aux []byte
}

// BuildPages lays out consecutive messages as pages for RestorePage, which validates them. Running
// token totals start at 0, because only their differences are ever used.
// It takes the JSON and aux out of msgs as it goes, so that they are never in memory twice.
func BuildPages(msgs []Stored) iter.Seq[PageImage] {
	return func(yield func(PageImage) bool) { buildPages(msgs, yield) }
}

func buildPages(msgs []Stored, yield func(PageImage) bool) {
	cum := uint64(0)
	for len(msgs) > 0 {
		n, used := 1, pageHeader+msgs[0].pageBytes()
		for ; n < len(msgs) && used+msgs[n].pageBytes() <= maxPage; n++ {
			used += msgs[n].pageBytes()
		}
		p := newPage(classUp(used), msgs[0].Seq, cum)
		end := pageHeader
		for i := range n {
			m := &msgs[i]
			cum += uint64(m.Tokens)
			p.slot(i).put(uint32(end), uint32(len(m.JSON)), cum, m.Version&maxVersion, m.Flags)
			if m.Flags&FlagEnd != 0 {
				p.slot(i).seal(m.Seq+1-m.LiveFrom, m.Used, 0)
			}
			end = len(append(append(append(p[:end], m.JSON...), ','), m.Aux...))
			m.JSON, m.Aux = nil, nil
		}
		if !yield(PageImage{Size: uint32(len(p)), Front: p[:end], Slots: p[len(p)-n*slotSize:]}) {
			return
		}
		msgs = msgs[n:]
	}
}

// pageBytes returns the room that m takes in a page.
func (m *Stored) pageBytes() int { return len(m.JSON) + 1 + len(m.Aux) + slotSize }
