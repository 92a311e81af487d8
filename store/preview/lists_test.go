package preview

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/store"
)

func TestListsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := NewLists(&store.Store{})
		hold := func(id, previous string) { lists.Hold(&List{id: id, bytes: maxHeldBytes / 2}, previous) }
		hold("oldest", "")
		hold("replaced", "")
		hold("kept", "replaced")
		require.Nil(t, lists.find("replaced"))
		require.NotNil(t, lists.find("oldest"), "the next step of a run needs no further room")
		require.NotNil(t, lists.find("kept"))

		time.Sleep(holdTime / 2)
		hold("newest", "")
		require.Nil(t, lists.find("oldest"))
		require.NotNil(t, lists.find("kept"))

		time.Sleep(holdTime/2 + time.Second)
		require.Nil(t, lists.find("kept"))
		require.NotNil(t, lists.find("newest"))
	})
}

func TestSmallNodeHoldsOneLargeList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lists := NewLists(&store.Store{Config: store.Config{Memory: quota.Plan{Total: quota.MinSize}}})
		lists.Hold(&List{id: "older", bytes: 100}, "")
		lists.Hold(&List{id: "large", bytes: maxBytes}, "")
		require.Nil(t, lists.find("older"))
		require.NotNil(t, lists.find("large"))
	})
}
