package state

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// A summary that the application did not write itself must not outlive the messages that it was
// made from. The state machine withdraws it in the command that edits or purges one of them, so no
// read sees the change together with the old summary. Reads then refill the window from the live
// view, and the context is due again. From RulesKeep on.

// GeneratedKey in the metadata of a summary's message, with the value true, marks a summary that
// follows its messages under any policy. Being part of the message, the mark survives forks,
// exports and backups.
const GeneratedKey = "fastpaca_generated"

// generated reports whether one of msgs has GeneratedKey.
func generated(msgs []ring.HeadMsg) bool {
	return slices.ContainsFunc(msgs, func(m ring.HeadMsg) bool {
		return string(firstField(firstField(m.JSON, "metadata"), GeneratedKey)) == "true"
	})
}

// firstField returns the value of the first field with this name, nil if json is no object or has
// none.
func firstField(json []byte, name string) []byte {
	if len(json) == 0 || json[0] != '{' {
		return nil
	}
	for o := jsonscan.ValidObject(json, 0); o.Next(); {
		if jsonscan.Equal(o.Key(), name) {
			return o.Value()
		}
	}
	return nil
}

// follows reports whether a summary of these messages is withdrawn when a covered message changes.
func (m *Machine) follows(e *Ext, summary []ring.HeadMsg) bool {
	return len(summary) > 0 && m.rules.Load() >= RulesKeep && (e.Config.Policy.Summarize || generated(summary))
}

// outdates reports whether the edit or purge t withdraws the summary of e.
func (m *Machine) outdates(e *Ext, t *EditTrace) bool {
	h := e.Head
	if len(h.SummaryMsgs()) == 0 {
		return false
	}
	// A purged message counts even if it was removed earlier, perhaps under another policy.
	covered := ring.Overlap(t.Erased, 1, h.SummaryTo)
	if !covered && t.touches(e.Edits, h.SummaryTo) {
		// The system messages at the start stand beside the summary. Some applications replace
		// them with every turn.
		covered = slices.ContainsFunc(e.Edits.Standing(ring.Union(t.Gone, nil)), func(seq uint64) bool {
			place, _ := e.Edits.Place(seq)
			return place <= h.SummaryTo && !slices.ContainsFunc(h.Msgs[:h.Lead], func(m ring.HeadMsg) bool { return m.Seq == seq })
		})
	}
	return covered && m.follows(e, h.SummaryMsgs())
}

// withoutSummary returns w without its summary, if it has one. The caller records in EditLog that
// the summary was undone.
func withoutSummary(w ring.Window) ring.Window {
	if len(w.Head.SummaryMsgs()) == 0 {
		return w
	}
	return ring.WithSummary(w, nil)
}

// coverCut extends the new summary in w back over the messages that the policy had cut. old is the
// context before the summary.
func coverCut(old *Ext, w ring.Window) ring.Window {
	if h := w.Head; len(old.Head.SummaryMsgs()) == 0 && len(h.SummaryMsgs()) > 0 && h.Lead == 0 && old.Origin() < h.SummaryFrom {
		head := *h
		head.SummaryFrom = old.Origin()
		w.Head = &head
	}
	return w
}
