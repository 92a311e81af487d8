package state

import (
	"encoding/binary"
	"slices"

	"github.com/fastpaca/context-store/internal/wire"
	"github.com/fastpaca/context-store/ring"
)

// SummaryChange is the part of an edit or a message purge that changes the summary. A compaction
// usually keeps copies of the newest messages, and the model reads those instead of the log, so an
// edit of a message has to reach its copy. From RulesKeep on. In a command, with flagSummary:
//
//	seen u64 | n u32 | n times (index u32 | message len u32 | message)    len 0: remove it
//	place u64 | restored u32 | restored times (seq u64 | json len u32 | json)
type SummaryChange struct {
	// Seen is the version of the context that the indexes refer to. If the summary may have
	// changed since, the command gets ConflictEdited.
	Seen  uint64
	Edits []SummaryEdit
	// Withdraw, if not 0, drops the summary as a whole. Restored are then the newest messages
	// before that place, which return to the window.
	Withdraw uint64
	Restored []StoredMessage
}

// SummaryEdit replaces or removes one message of the summary.
type SummaryEdit struct {
	Index int     // among ring.Head.SummaryMsgs
	With  Message // without Fields: the message is removed
}

// flagSummary marks an edit or a message purge with a SummaryChange. Only puts use its bit
// otherwise.
const flagSummary = flagBudget

// empty reports whether s leaves the summary as it is. s may be nil.
func (s *SummaryChange) empty() bool { return s == nil || len(s.Edits) == 0 && s.Withdraw == 0 }

// appendTo appends s to dst, which holds one command from its offset start on.
func (s *SummaryChange) appendTo(dst []byte, start int) []byte {
	if s == nil {
		return dst
	}
	addFlag(dst[start:], flagSummary)
	dst = binary.LittleEndian.AppendUint64(dst, s.Seen)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(s.Edits)))
	for i := range s.Edits {
		var with []byte
		if e := &s.Edits[i]; len(e.With.Fields) > 0 {
			with = AppendMessage(nil, &e.With)
		}
		dst = appendBytes(binary.LittleEndian.AppendUint32(dst, uint32(s.Edits[i].Index)), with)
	}
	return appendRestored(binary.LittleEndian.AppendUint64(dst, s.Withdraw), s.Restored)
}

// addFlag sets a flag in an encoded command.
func addFlag(cmd []byte, flag uint16) {
	binary.LittleEndian.PutUint16(cmd[offFlags:], binary.LittleEndian.Uint16(cmd[offFlags:])|flag)
}

// decodeSummaryChange reads the SummaryChange of the command, if it has one.
func (c *command) decodeSummaryChange(r *wire.Reader) error {
	if c.has&flagSummary == 0 {
		return nil
	}
	s := &SummaryChange{Seen: r.U64()}
	for n := r.U32(); n > 0 && !r.Bad; n-- {
		e := SummaryEdit{Index: int(r.U32())}
		if with := (messageReader{b: r.Bytes32(), left: 1}); len(with.b) > 0 {
			if err := with.check(); err != nil {
				return err
			}
			with.next(&e.With)
		}
		s.Edits = append(s.Edits, e)
	}
	s.Withdraw = r.U64()
	var list editCommand
	err := list.decodeRestored(r)
	s.Restored, c.summary = list.restored, s
	c.described = c.described || list.described
	return err
}

// fits reports whether the summary of v is still the one that s was planned for. s may be nil.
func (s *SummaryChange) fits(v *ring.View[Ext]) bool {
	if s == nil {
		return true
	}
	x := v.Ext
	if n := len(x.Compactions); s.Seen > v.Version || n > 0 && x.Compactions[n-1].Version > s.Seen {
		return false
	}
	if s.empty() {
		return true
	}
	msgs := x.Head.SummaryMsgs()
	return len(msgs) > 0 && s.Withdraw <= v.Last+1 && (x.Edited == nil || x.Edited.Version <= s.Seen) &&
		!slices.ContainsFunc(s.Edits, func(e SummaryEdit) bool { return e.Index >= len(msgs) })
}

// changeSummary returns w after the SummaryChange of the current command, which fits. The caller
// recomputes the window with keeper.rewrite.
func (m *Machine) changeSummary(w ring.Window, ms int64) ring.Window {
	s := m.cmd.summary
	if s.empty() {
		return w
	}
	if s.Withdraw > 0 {
		return m.keeper().restore(w, s.Withdraw, m.headMsgs(s.Restored))
	}
	msgs := slices.Clone(w.Head.SummaryMsgs())
	for i := range s.Edits {
		e := &s.Edits[i]
		if msgs[e.Index] = (ring.HeadMsg{}); len(e.With.Fields) > 0 {
			block := make([]byte, 0, storedLen(0, &e.With))
			msgs[e.Index], _ = m.summaryMsg(block, &e.With, m.stamp(ms))
		}
	}
	return ring.WithSummary(w, slices.DeleteFunc(msgs, func(m ring.HeadMsg) bool { return m.JSON == nil }))
}

// withdraws reports whether s drops the summary. s may be nil.
func (s *SummaryChange) withdraws() bool { return s != nil && s.Withdraw > 0 }

// lateSummary reports whether the current command, a summary with neither a claim nor if_version,
// was probably written from messages that are gone: the newest message that it covers was removed,
// or one that it covers was purged after that message was written.
//
// The second test also rejects a worker that read after the purge. Its next summary covers a newer
// message and passes, whereas purged text in a summary would stay.
func (m *Machine) lateSummary(v *ring.View[Ext]) bool {
	c, x := &m.cmd, v.Ext
	if m.rules.Load() < RulesKeep || c.claim != 0 || c.has&flagIfVersion != 0 || x.Edited == nil {
		return false
	}
	if _, live := x.Edits.Place(c.through); !live && x.Edits.Shown(c.through) == 0 {
		return true
	}
	// Only the window is in the memory of every replica, so an older message counts as written
	// before all purges.
	written := uint64(0)
	if c.through >= v.LiveFrom {
		written = v.Slot(c.through).Version
	}
	from := x.summarized() + 1
	return slices.ContainsFunc(x.Edited.Traces, func(t EditTrace) bool {
		return t.Version > written && len(t.Gone) > 0 && ring.Overlap(t.Erased, from, c.through)
	})
}
