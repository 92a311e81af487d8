package window

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestOversizedMessageInOldChat has more dialogue before a paste than a read reaches. The window must keep
// its start while the read's horizon moves, and need no message that has left memory.
func TestOversizedMessageInOldChat(t *testing.T) {
	const budget = 10_000
	for _, replies := range []int{1, 6} {
		k := newTalk(t, settings(budget, budgetPolicy(state.Retention{})))
		addExchange := func(tokens uint32) {
			k.append(tokens, asQuestion.json(0))
			for range replies {
				k.append(1, asReply.json(0))
			}
		}
		for k.view().Last < 3*ring.ReachMessages {
			addExchange(1)
		}
		// The paste has one reply, so the reach ends inside one of the longer exchanges.
		paste := int(k.append(budget+1, asQuestion.json(0)).FirstSeq)
		k.append(1, asReply.json(0))
		addExchange(1)
		addExchange(1)
		first := k.seqsAt(0)[0]
		require.InDelta(t, paste-ring.ReachMessages, first, 20)
		for range 8 {
			addExchange(1000)
			require.Equal(t, first, k.seqsAt(0)[0], "%d replies", replies)
			require.Zero(t, k.requireSameWindows(k.spare(), fmt.Sprint(replies, " replies"), 0))
		}
	}
}

// TestOversizedReplyBeforeNewestQuestion has replies that cannot begin a window without a format.
func TestOversizedReplyBeforeNewestQuestion(t *testing.T) {
	k := talkOf(t, "qr q", state.Retention{})
	k.append(2000, `{"role":"assistant","content":[{"type":"thinking","thinking":"Hm.","signature":"s"},{"type":"text","text":"Done."}]}`)
	k.append(10, asQuestion.json(0))
	noted := k.windowWithNotes()
	require.Equal(t, []int{1, 2, 3, 5}, convtest.Seqs(noted.texts()))
}

// TestChatWithOversizedMessagesIsCached also checks the signed thinking of each request.
func TestChatWithOversizedMessagesIsCached(t *testing.T) {
	for _, policy := range []state.Policy{budgetPolicy(state.Retention{}), {Strategy: state.Budget, Limit: 900_000_000}} {
		k := &editor{rng: rand.New(rand.NewPCG(1, 137)), talk: newTalk(t, settings(4000, policy))}
		a := newAgent(k, 0, "oversized messages")
		for task := range 400 {
			if task%100 == 50 {
				k.append(5000, asQuestion.json(0))
				k.append(20, asReply.json(0))
			}
			a.work(task, 0, 60, nil)
		}
		require.Greater(t, float64(a.cached)/float64(a.all), 0.8, policy.Name())
	}
}
