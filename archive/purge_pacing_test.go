package archive

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

// Two ids in different shards.
var ownID, otherID = "a", func() string {
	for i := 0; ; i++ {
		id := fmt.Sprint("b", i)
		if state.Of([]byte(id)) != state.Of([]byte("a")) {
			return id
		}
	}
}()

// newCleanRig returns a node with receipts in two shards, and an archive of live chats whose listing takes
// a tenth of a second for each.
func newCleanRig(t *testing.T, chats int) *sweepRig {
	r := newSweepRig(t, ownID, otherID)
	r.clean = 2
	r.ids = nil
	for i := 0; len(r.ids) < chats; i++ {
		id := fmt.Sprint("live", i)
		if r.machines[state.Of([]byte(id))] != nil {
			r.ids = append(r.ids, id)
		}
	}
	r.listTime = time.Second / 10
	return r
}

// finishPurge applies one more purge to the shard of an id, and the reports of another leader.
func (r *sweepRig) finishPurge(t *testing.T, id string, done bool, reports ...state.NodeClean) {
	m := r.machines[state.Of([]byte(id))]
	through := uint64(0)
	if done {
		through = 4
	}
	for i, cmd := range [][]byte{
		state.EncodePut(nil, &state.Put{ID: []byte(id)}), state.EncodePurge(nil, []byte(id)), state.EncodeErased(nil, through, reports),
	} {
		require.NoError(t, m.Apply(uint64(3+i), cmd, new(state.Result)))
	}
}

// sweepOnce runs rounds until one has listed something, and returns how long that one took.
func (r *sweepRig) sweepOnce(t *testing.T) time.Duration {
	r.listed = nil
	for range standInMax / time.Second {
		began := time.Now()
		r.audit.round(t.Context())
		if len(r.listed) > 0 {
			return time.Since(began)
		}
		time.Sleep(time.Second)
	}
	require.FailNow(t, "no sweep")
	return 0
}

func TestSweepIsPacedUntilItSuspectsALoss(t *testing.T) {
	const chats, work = 100, 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		r := newCleanRig(t, chats)
		r.lead(ownID)
		require.Greater(t, r.sweepOnce(t), 9*work)
		require.Equal(t, r.ids, r.listed)
		clear(r.notes)
		require.Equal(t, work, r.sweepOnce(t), "the archive has gone back")

		r = newCleanRig(t, chats)
		r.ids[0] = ownID
		r.lead(ownID)
		require.Equal(t, work, r.sweepOnce(t), "it has found a purged id")
		require.Equal(t, []string{ownID}, r.purged)
	})
}

func TestPacedSweepNoticesChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *sweepRig)
		then   int // ids listed
	}{
		"the archive goes back": {func(r *sweepRig) { clear(r.notes) }, 100},
		"its shards are lost":   {func(r *sweepRig) { r.lead() }, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newCleanRig(t, 100)
			r.lead(ownID)
			r.onListed = func() {
				if len(r.listed) == 20 {
					r.onListed = nil
					c.change(r)
				}
			}
			r.sweepOnce(t)
			require.Len(t, r.listed, 20, name)
			r.listed = nil
			r.audit.round(t.Context())
			require.Len(t, r.listed, c.then, name)
		})
	}
}

func TestStandInSweepsOnlyIfTheOtherNodeStaysAway(t *testing.T) {
	other := state.Of([]byte(otherID))
	for away, listed := range map[time.Duration]int{time.Minute: 0, standInTime + 2*time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			r := newCleanRig(t, 1)
			r.lead(ownID)
			r.runFor(time.Second)
			require.False(t, r.audit.StandsIn(other), "it may be one of its own")
			r.sweepOnce(t)
			r.listed = nil
			r.lead(ownID, otherID)
			r.runFor(away)
			require.Equal(t, listed == 0, r.audit.StandsIn(other))
			r.lead(ownID)
			r.runFor(standInMax)
			require.Len(t, r.listed, listed)
		})
	}
}

// Leaders are evened out while a node restarts, so the others swap a few of their own shards.
func TestShardThatComesBack(t *testing.T) {
	archived := state.NodeClean{Node: state.ArchiveNode, Clean: 4}
	for name, c := range map[string]struct {
		meanwhile func(r *sweepRig)
		listed    int
	}{
		"nothing was purged":           {func(*sweepRig) {}, 0},
		"a purge is left to this node": {func(r *sweepRig) { r.finishPurge(t, ownID, false) }, 0},
		"a purge was done":             {func(r *sweepRig) { r.finishPurge(t, ownID, true) }, 1},
		"a purge has left the archive": {func(r *sweepRig) { r.finishPurge(t, ownID, false, archived) }, 1},
		"the archive has gone back":    {func(r *sweepRig) { clear(r.notes) }, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newCleanRig(t, 1)
			r.lead(ownID)
			r.sweepOnce(t)
			r.listed = nil
			r.lead()
			r.runFor(time.Second)
			c.meanwhile(r)
			r.runFor(time.Second)
			r.lead(ownID)
			r.runFor(standInMax)
			require.Len(t, r.listed, c.listed, name)
			require.False(t, r.audit.StandsIn(state.Of([]byte(ownID))), name)
		})
	}
}
