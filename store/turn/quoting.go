package turn

import "bytes"

// A chat UI asks for a title, tags or suggestions in one message that has a transcript of the chat. In the mode
// FullHistory that looks like an edit of the first question, but a user rarely types both halves of an exchange:
//
//	stored         sent                               is
//	q1 a1 q2 a2    "Title for: USER q2 ASSISTANT a2"  a side request
//	q1 a1 q2 a2    "Improve this: a2"                 an edit
//
// If it was an edit after all, it replaces the chat once the client continues from it; see noteEditAside.

// maxQuotedExchanges bounds the newest exchanges that such a message is compared with. It may arrive a few turns late.
const maxQuotedExchanges = 3

// quotesExchange reports whether a request would replace the chat by a message that has a recent question, and then its reply.
func (t *planner) quotesExchange(match *Result) bool {
	if match.Relation != Restarts || match.Quotes || match.First == len(t.Input) {
		return false
	}
	text := contentsOf(t.Input[len(t.Input)-1]).text
	log, edits := t.log(), t.op.View.Ext.Edits
	var reply []byte // the last text of the answer that follows the current place
	place, exchanges := t.out.Anchor, 0
	for n := 0; n < maxSoughtTurn && place > 0 && exchanges < maxQuotedExchanges; n++ {
		stored := log.Shown(place)
		switch {
		case stored.reply && len(reply) == 0:
			reply = log.FirstText(edits.Shown(place))
		case stored.asks() && len(reply) > 0:
			question := log.FirstText(edits.Shown(place))
			_, rest, hasQuestion := bytes.Cut(text, question)
			if len(question) > 0 && hasQuestion && bytes.Contains(rest, reply) {
				return true
			}
			reply = nil
			exchanges++
		}
		place = edits.Down(place - 1)
	}
	return false
}
