package store

import (
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/store/turn/record"
)

// A client of the gateway that has changed its history gets no window: the model reads the request. Recall
// and summaries then go unused. The node says so once, and buys no summary until a window is read.

// maxAfterReply bounds the messages that are passed to find the newest reply, such as the back end's notes.
const maxAfterReply = 8

// IsSummaryUnused reports whether the newest turn of View has left its summary unused. The record says so,
// which outlasts a restart.
func (op *Op) IsSummaryUnused() bool {
	v := &op.View
	if !v.Ext.Config.Policy.Summarize {
		return false
	}
	var newest *record.Record
	place := v.Ext.Edits.Down(v.Last)
	for n := 0; n <= maxAfterReply && place > 0 && newest == nil; n++ {
		seq := v.Ext.Edits.Shown(place)
		if seq < max(v.LiveFrom, v.First) {
			break
		}
		v.Tail.EachMessage(seq, seq, func(json []byte) { newest = record.Of(json) })
		place = v.Ext.Edits.Down(place - 1)
	}
	return newest != nil && newest.SummaryUnused
}

// WarnOfUnreadWindow logs the first turn of a context whose model gets no recall or summary, although the
// application has requested them.
func (op *Op) WarnOfUnreadWindow(recall, summary bool) {
	isUnused := recall || summary
	if !isUnused || !op.store.unreadWarnings.add(op.ID) {
		return
	}
	op.store.Logger.Line(ops.LevelWarn, "gateway_window_unread").Bytes("context_id", op.ID).Bool("recall", recall).Bool("summary", summary).
		Send(`the client has changed the history that it resends, so the model reads the request without recall or a summary; ` +
			`send only new messages, or the whole conversation with "X-Fastpaca-History: full"`)
}
