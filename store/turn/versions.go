package turn

import "slices"

// A client may resend a message in another form than the stored one, as when it has added retrieved
// text to its newest question only. The position identifies such a version while the replies around
// it are there. The leader remembers it for the time after a compaction, or a move.

// Version is the form in which a client resends the message that is or was at a place.
type Version struct {
	Place uint64
	Print Print
}

// noteVersions adds to Versions if each message of a gap has exactly one slot. sent is newest
// first, and slots oldest first.
func (m *matcher) noteVersions(sent []entry, slots []slot) {
	slots = slices.Clone(slots)
	if !slices.ContainsFunc(sent, func(e entry) bool { return e.step }) {
		slots = slices.DeleteFunc(slots, func(s slot) bool { return s.step })
	}
	slices.Reverse(slots)
	// The history may have earlier attempts at the only question, each with other retrieved text.
	// The message may as well be a summary or an older question, so a known version is better.
	isOpening := len(sent) == 1 && sent[0].asks() && sent[0].at == 1
	if isOpening && len(slots) > 1 && m.log.Resent(slots[0].place).hash == 0 {
		sent, slots = slices.Clone(sent), slots[:1]
		sent[0].guessed = true
	}
	fits := func(e entry, s slot) bool {
		forgotten := s.hash == 0
		sameKind := s.reply == e.reply && s.step == e.step
		return forgotten || sameKind
	}
	if !slices.EqualFunc(sent, slots, fits) {
		return
	}
	for k, e := range sent {
		if e.hash != slots[k].hash {
			m.Versions = append(m.Versions, Version{slots[k].place, e.Print})
		}
	}
}

// adoptVersions makes the stored entries equal to their versions that the request has.
func (m *matcher) adoptVersions() {
	adopted := false
	for j := 0; m.stored.has(j); j++ {
		e := &m.stored.list[j]
		if len(m.sent.with(e.hash)) > 0 {
			continue
		}
		// A purged message may have moved to the place of one that the client has deleted.
		version := m.log.Resent(e.at)
		if len(m.sent.with(version.hash)) > 0 && !version.guessed && !m.rememberedAnywhere()[version.hash] {
			e.hash, adopted = version.hash, true
		}
	}
	if adopted {
		m.stored.byHash = nil
	}
}
