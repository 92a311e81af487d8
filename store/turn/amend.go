package turn

import (
	"slices"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// A turn may amend the stored history before its model is called, so that the window follows the
// client's history. Apart from Op.Adopt, that is the only write of Begin, and a repeated Begin finds nothing left to write.
// prompts.go finds the outdated system messages, and changes.go what a user has deleted or edited.

// AnyIncarnation is the Request.Amends of a caller that may write to the context whoever owns it.
const AnyIncarnation = "*"

// amendment is one command that changes the live view.
type amendment struct {
	hidden       []uint64 // places
	edited       []change
	replacements [][]byte // for edited
	// hasDialogue says that it changes more than system messages.
	hasDialogue bool
	// storedAgain, unless nil, is where the turn itself then begins to replace the live view.
	storedAgain *branch
}

// amend stores the changes of a resent history, and updates match.
func (t *planner) amend(match *Result) error {
	ownsHistory := t.mayReadRequest() && t.Thread <= MainIfFree && t.out.Place == Here
	if !ownsHistory || t.op.View.Ext == nil || t.out.Busy {
		return nil
	}
	log := t.log()
	var a amendment
	followed := t.followHistory(log, match, &a)
	t.hidePrompts(log, match, &a)
	t.hideDraft(log, match, &a)
	t.keepNotes(log)
	// Only a side request or another tab has omitted this prompt. No command puts it back in its place.
	promptReturns := slices.ContainsFunc(match.UnstoredPrompts, log.wasOmitted)
	if log.err != nil {
		return log.err
	}
	stored, err := t.commitAmendment(log, &a)
	if err != nil {
		return err
	}
	if stored {
		t.outdated = slices.DeleteFunc(t.outdated, t.op.View.Ext.Edits.Left)
	}
	if a.storedAgain != nil {
		t.out.First = a.storedAgain.first
		if t.out.Cut > 0 {
			t.out.CutWithoutCopies = t.op.View.Ext.Edits.Up(t.out.Cut)
		}
		t.out.Originals = t.findOriginals(log, match, a.storedAgain)
		if log.err != nil {
			return log.err
		}
		t.cutAfter(a.storedAgain.kept)
	}
	switch {
	case promptReturns, a.hasDialogue && !stored:
		match.History = Differs
	case followed:
		// The window may have more than the request, such as the back end's notes.
		match.History = Omits
	}
	return nil
}

// hidePrompts adds the late prompts of earlier turns that the request omits to a, and to t.outdated.
func (t *planner) hidePrompts(log *storedLog, match *Result, a *amendment) {
	summarized, claimed := summaryReach(&t.op.View)
	for _, place := range match.OmittedPrompts {
		// Hiding a message withdraws its summary. The model does not read that message anyway.
		if place <= summarized || t.op.View.Ext.Edits.Left(place) {
			continue
		}
		// A trimmed history may begin with it, and it is then among the instructions.
		if log.writerOf(place) != gatewayWriter || t.repeats(place) {
			continue
		}
		t.outdated = append(t.outdated, place)
		if place > claimed { // otherwise the summary that is being written would be discarded
			a.hidden = append(a.hidden, place)
		}
	}
}

// hideDraft adds the newest reply to a if the request omits it, and its only input was a prompt that a
// hides. A chat UI gets a draft of the user's next message that way.
func (t *planner) hideDraft(log *storedLog, match *Result, a *amendment) {
	if len(a.hidden) == 0 || match.First == 0 || t.out.Cut > 0 || t.out.Overlapped || a.hasDialogue {
		return
	}
	prompt := slices.Max(a.hidden)
	var reply []uint64
	for place := t.out.Anchor; place > prompt; place = log.Down(place - 1) {
		shown := log.Shown(place)
		isText := shown.reply && !shown.step || shown.empty
		if !isText || log.writerOf(place) != gatewayWriter {
			return
		}
		reply = append(reply, place)
	}
	// The history must end with the reply before that prompt, and not with both joined.
	before := log.Down(prompt - 1)
	if before > 0 && log.Shown(before).reply && log.Shown(before).hash == t.inputPrints()[match.First-1].hash {
		a.hidden = append(a.hidden, reply...)
	}
}

// keepNotes moves the cut of an edit past the system messages that the back end has stored right before
// the old question, unless the request has them too.
func (t *planner) keepNotes(log *storedLog) {
	for t.out.Cut > 0 {
		place := t.op.View.Ext.Edits.Up(t.out.Cut)
		if place >= t.out.Anchor {
			return
		}
		note := log.Shown(place)
		isCopy := func(p Print) bool { return textOf(p) == textOf(note) }
		if !note.IsPrompt() || log.writerOf(place) == gatewayWriter || slices.ContainsFunc(t.inputPrints()[t.out.First:], isCopy) {
			return
		}
		t.out.Cut = place + 1
	}
}

// summaryReach returns the last place that the summary covers, and the last that a worker has claimed.
func summaryReach(v *state.View) (summarized, claimed uint64) {
	if len(v.Ext.Head.SummaryMsgs()) > 0 {
		summarized = v.Ext.Head.SummaryTo
	}
	if v.Ext.Claim != nil {
		claimed = v.Ext.Claim.Through
	}
	return summarized, claimed
}

// mayWrite reports whether Begin may change the context.
func (t *planner) mayWrite() bool {
	return !t.ReadOnly && (t.Amends == AnyIncarnation || t.Amends == t.out.Incarnation)
}

// commitAmendment reports whether it has stored a. A turn does not fail for want of that, as on a full
// disk or beside another edit: the next one finds the same changes.
func (t *planner) commitAmendment(log *storedLog, a *amendment) (stored bool, err error) {
	if !t.mayWrite() || len(a.hidden)+len(a.edited) == 0 {
		return false, nil
	}
	compared := t.op.View
	var removed, replaced []uint64
	for _, place := range a.hidden {
		removed = append(removed, compared.Ext.Edits.Shown(place))
	}
	for _, c := range a.edited {
		replaced = append(replaced, compared.Ext.Edits.Shown(c.place))
	}
	if len(replaced) > 0 {
		err = t.op.Parser.ParseAppend(appendBodyOf(a.replacements))
	}
	if err == nil {
		err = t.op.Amend(removed, replaced)
	}
	if err == store.ErrNotLeader {
		return false, err
	}
	if err != nil {
		t.op.View = compared
		return false, nil
	}
	if err := t.readAmended(); err != nil {
		return false, err
	}
	log.noteHidden(removed)
	return true, nil
}

// readAmended reads the context after an amendment.
func (t *planner) readAmended() error {
	incarnation := t.out.Incarnation
	t.out.State = State{Held: t.out.Held}
	if err := readState(t.op, &t.out.State); err != nil {
		return err
	}
	if t.out.Incarnation != incarnation {
		return store.Outcome(state.CodeNotFound)
	}
	return nil
}
