package turn

import (
	"bytes"
	"slices"
)

// Pydantic AI cannot resend thinking that has no signature, such as that of a local model. It carries
// the words in a message of the user, before their reply:
//
//	stored   q1 a1
//	sent     q1 <assistant_thinking> a1 q2      is an unchanged history

// isCarriedThinking reports whether a text consists of such thinking.
func isCarriedThinking(text []byte) bool {
	return bytes.HasPrefix(text, []byte("<assistant_thinking>")) && bytes.HasSuffix(text, []byte("</assistant_thinking>"))
}

// ignoreCarriedThinking makes the prints of those messages blank, like those of other reasoning.
func (t *planner) ignoreCarriedThinking(log Log) {
	if !slices.ContainsFunc(t.inputPrints(), func(p Print) bool { return p.carried }) {
		return
	}
	t.prints = slices.Clone(t.prints) // the next request inherits them unchanged
	m := &matcher{log: log, stored: storedEntries(log)}
	precedesReply := false
	for i, print := range slices.Backward(t.prints) {
		precedesReply = precedesReply || print.reply
		if !print.carried || !precedesReply {
			continue
		}
		// One that has come with a foreign history is stored like any message, and may have been purged.
		isKnown := len(m.stored.with(print.hash)) > 0 || m.rememberedAnywhere()[print.hash]
		if !isKnown {
			t.prints[i] = Print{}
		}
	}
}
