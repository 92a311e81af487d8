package conformance

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
)

// openCallPlots returns chats whose first call, call_0x0, never gets a result. A run that is resumed
// after an approval follows, and then a plain one.
func openCallPlots() []*plot {
	plots := []*plot{{}, {Streams: true, Redacts: true, Adds: true}}
	for _, p := range plots {
		p.Ours, p.Budget = true, roomyBudget
		p.Turns = []plotTurn{
			{Question: "My secret question", Abandons: true},
			{Question: "Make it 5.", Approves: true},
			{Question: "Thanks."},
		}
		p.model = newScriptedModel([]scriptedReply{
			{calls: []scriptedCall{{"deploy", 3}}, reasons: true, isSilent: true},
			{calls: []scriptedCall{{"deploy", 5}}, reasons: true},
			{reasons: true},
			{},
		})
	}
	return plots
}

// checkOpenCall checks that each later request has the call and its note, and that the log has no
// note. storesApprovals says that the server can tell a call that was never approved.
func checkOpenCall(t *testing.T, storeURL string, p *plot, storesApprovals bool) {
	note := message.MayHaveRun
	if storesApprovals {
		note = message.NeverApproved
	}
	require.Len(t, p.model.requests, len(p.model.replies))
	for _, request := range p.model.requests[1:] {
		text := string(encode(request))
		before, after, _ := strings.Cut(text, "Make it 5.")
		require.Equal(t, 2, strings.Count(before, "call_0x0"), text)
		require.Contains(t, before, note)
		require.NotContains(t, after, "call_0x0")
		require.NotContains(t, after, note)
		require.Equal(t, p.Redacts, !strings.Contains(text, "secret"), text)
		if strings.Contains(text, "fc_0x0") {
			require.Contains(t, before, "rs_0", "OpenAI accepts the id of a call only with its reasoning")
		}
	}
	log, err := send("GET", storeURL+"/v1/contexts/"+p.Chat+"/messages?limit=1000", "")
	require.NoError(t, err)
	require.Contains(t, string(log), "Reply 3.")
	require.NotContains(t, string(log), note)
	require.LessOrEqual(t, strings.Count(string(log), `"call_id":"call_0x0"`), 1, "the runner has stored the call again")
}

// longReplyPlots returns chats whose first reply alone exceeds the budget.
func longReplyPlots() []*plot {
	plots := []*plot{{}, {Streams: true, Redacts: true}}
	for _, p := range plots {
		p.Ours, p.Budget = true, tightBudget
		p.Turns = []plotTurn{{Question: "My secret task"}, {Question: "Go on."}, {Question: "Finish.", Approves: true}}
		p.model = newScriptedModel([]scriptedReply{
			{calls: []scriptedCall{{"read", 1}}},
			{words: largeResult},
			{calls: []scriptedCall{{"read", 1}}},
			{},
			{calls: []scriptedCall{{"deploy", 1}}},
			{},
		})
	}
	return plots
}

// checkOmittedReply checks that the last run gets one note for the first reply, and stores none.
func checkOmittedReply(t *testing.T, storeURL string, p *plot) {
	const note = "(Earlier reply omitted.)"
	require.Len(t, p.model.requests, len(p.model.replies))
	for _, request := range p.model.requests[4:] {
		text := string(encode(request))
		require.Regexp(t, ` task.*\Q`+note+`\E.*Go on`, text)
		require.Equal(t, 1, strings.Count(text, note), text)
	}
	log, err := send("GET", storeURL+"/v1/contexts/"+p.Chat+"/messages?limit=1000", "")
	require.NoError(t, err)
	require.Contains(t, string(log), "Reply 5.")
	require.NotContains(t, string(log), note)
}
