package search

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/storetest"
)

// largeHistory is a node whose old messages are large.
type largeHistory struct {
	oneChat
	loads *int
}

func (largeHistory) HistoryBlock([]byte, uint64) (first, last uint64, stored int) {
	return 1, 1, 2 * store.FreeLoad
}

func (n largeHistory) AppendHistory(dst, _ []byte, from, _ uint64, _ int) ([]byte, uint64, error) {
	*n.loads++
	return append(dst, `{"seq":1,"role":"user","parts":[{"type":"text","text":"my beagle"}],"token_count":2,"inserted_at":"2026-01-01T00:00:00.000Z"}`...), from + 1, nil
}

func TestScanLoadsLargeMessagesOnlyWithASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCachedChat(t)
		loads := 0
		s := New(store.New(store.Config{Node: largeHistory{oneChat{machine: c.machine}, &loads}, Counter: storetest.Counter(t)}), nil)
		scan := func() *fulltext.Result {
			var v state.View
			c.machine.Lookup(chatID).View(&v)
			v.First = v.Last + 1 // all have left memory
			x := s.newScanner(&Spec{Query: "beagle", Options: &Options{}})
			defer x.close()
			return x.context(&v)
		}
		for range cap(s.slots) {
			s.slots <- struct{}{}
		}
		result := scan()
		require.Zero(t, loads)
		require.False(t, result.Unreadable)
		require.EqualValues(t, 1, result.Rest, "its cursor leads to the message")

		<-s.slots
		result = scan()
		require.Equal(t, 1, loads)
		require.Len(t, result.Candidates, 1)
	})
}
