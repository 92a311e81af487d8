package ring

import "slices"

// ErasedForm returns what stays of a purged message, and its FactFlags and FlagSystem.
type ErasedForm func(seq uint64, json []byte) (erased []byte, facts uint16)

// ErasedFlags are the flags that a message keeps when it is erased.
const ErasedFlags = FlagEnd | FlagCut | FlagReplaces

// Erase puts other JSON in the place of messages whose text is to be forgotten: form returns it.
// What the log keeps beside them goes, too, except their tokens, which are in the sums of all that
// follow. None of them may be in the live view.
//
// Pages are immutable, so those with such a message are written anew. Readers see that with the
// next Publish. A head may still refer to the old pages: see Head.Detached.
func (l *Log[E]) Erase(seqs []Range, form ErasedForm) {
	w := &l.w
	w.dropEmpty()
	t := Tail{last: w.last}
	if w.dir != nil {
		t.pages = w.dir.entries[w.lo:w.hi]
	}
	var pages []entry
	changed := false
	for i := range t.pages {
		e, last := t.pages[i], t.end(i)-1
		if !Overlap(seqs, e.first, last) {
			pages = append(pages, e)
			continue
		}
		changed = true
		if e.body != nil {
			e.page = e.body.Source.Read(Once, t.last)
		}
		pages = append(pages, e.without(last, seqs, form)...)
	}
	if changed {
		w.take(pages)
	}
}

// take makes pages those of the tail, which has as many messages as before.
func (w *writer) take(pages []entry) {
	w.dir = &directory{entries: append(make([]entry, 0, len(pages)), pages...)}
	w.lo, w.hi, w.held, w.newest = 0, uint32(len(pages)), 0, newest{}
	w.absent = 0
	for i, e := range pages {
		w.held += uint64(e.size())
		w.absent += uint64(e.size() - len(e.page))
		end := w.last + 1
		if i+1 < len(pages) {
			end = pages[i+1].first
		}
		w.count = uint32(end - e.first)
		w.front = e.page.end(e.page.slot(int(w.count) - 1))
		for k := range int(w.count) {
			w.note(e.first+uint64(k), e.page.slot(k).flags())
		}
	}
}

// packed is a message on its way into another page.
type packed struct {
	stored []byte // its JSON, comma and aux
	json   int    // length of the JSON
	slot   slot   // in the old page
	flags  uint16
}

func (m *packed) size() int { return len(m.stored) + slotSize }

// without returns the page, whose last message is given, with the erased form of seqs. That may be
// longer than a very short message: then there may be more than one page.
func (e *entry) without(last uint64, seqs []Range, form ErasedForm) (pages []entry) {
	list := make([]packed, last+1-e.first)
	rest := pageHeader
	for i := range list {
		s, seq := e.page.slot(i), e.first+uint64(i)
		list[i] = packed{stored: e.page[s.start():e.page.end(s)], json: int(s.len()), slot: s, flags: s.flags()}
		if m := &list[i]; Overlap(seqs, seq, seq) {
			json, facts := form(seq, m.stored[:m.json:m.json])
			m.stored, m.json, m.flags = append(json[:len(json):len(json)], ','), len(json), m.flags&ErasedFlags
			m.flags |= facts
		}
		rest += list[i].size()
	}
	cum, first := e.page.base(), e.first
	for len(list) > 0 {
		size := min(classUp(rest), maxPage)
		if need := list[0].size(); pageHeader+need > maxPage {
			size = pageSize(0, need)
		} else if len(pages) == 0 && rest <= e.size() && e.size() <= maxPage {
			size = e.size() // with the room that the newest page has for more
		}
		p := newPage(size, first, cum)
		n := p.fill(list)
		for i := range n {
			rest -= list[i].size()
		}
		pages = append(pages, entry{first: first, page: p})
		cum, first, list = list[n-1].slot.cum(), first+uint64(n), list[n:]
	}
	return pages
}

// fill puts messages into an empty page, as many as fit, and returns their number.
func (p page) fill(list []packed) (n int) {
	at := pageHeader
	for ; n < len(list) && at+len(list[n].stored)+(n+1)*slotSize <= len(p); n++ {
		m, s := &list[n], p.slot(n)
		copy(s, m.slot)
		le.PutUint32(s[0:], uint32(at))
		le.PutUint32(s[4:], uint32(m.json))
		le.PutUint16(s[30:], m.flags)
		at += copy(p[at:], m.stored)
	}
	return n
}

// Detached returns the head with messages in memory of their own, so that it keeps no page alive.
func (h *Head) Detached() *Head {
	if h == nil {
		return nil
	}
	own := func(list []HeadMsg) []HeadMsg {
		list = slices.Clone(list)
		for i := range list {
			list[i] = list[i].Clone()
		}
		return list
	}
	next := *h
	next.Msgs, next.Waiting = own(h.Msgs), own(h.Waiting)
	return &next
}
