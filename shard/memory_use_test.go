package shard

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
)

func TestSharesOfMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		u := memoryUse{limit: 1000 << rng.IntN(30)}
		u.countedIndex = rng.Int64N(u.limit * 12 / 10)
		u.index = u.countedIndex + rng.Int64N(u.countedIndex+1)
		u.cache = rng.Int64N(u.limit / planCacheShare)
		contexts := rng.Int64N(u.limit)
		u.active = contexts + u.cache
		if u.activeFull() || u.indexFull() {
			require.Greater(t, u.active+u.countedIndex, u.limit, "released versions were not full at %+v", u)
			require.GreaterOrEqual(t, u.percent(), int64(100), "%+v", u)
		}
		if contexts <= u.limit/10 {
			require.False(t, u.aboveTarget(0) || u.activeFull(), "the minimum share is evicted at %+v", u)
		} else if u.active+u.index > u.limit || u.activeFull() {
			require.True(t, u.aboveTarget(0), "nothing is evicted at %+v", u)
		}
	}
}

func TestWithheldMemoryIsLeftToTheIndex(t *testing.T) {
	u := memoryUse{limit: 1000, withheld: 600, active: 301}
	require.True(t, u.aboveTarget(0))
	require.False(t, u.activeFull())
	u.active = 401
	require.True(t, u.activeFull())

	u.active, u.index, u.countedIndex = 100, 1000, 1000
	require.False(t, u.indexFull() || u.activeFull())
}

func TestCallsTakeMemoryFromTheCache(t *testing.T) {
	u := memoryUse{limit: 100_000, active: 75_000}
	require.False(t, u.aboveTarget(0))
	// Each round lends what it can, and then evicts.
	for range 50 {
		for !u.hasLentTooMuch() {
			u.lent += 100
		}
		u.lent -= 100
		require.False(t, u.activeFull(), "a reply would wait at %+v", u)
		require.LessOrEqual(t, u.active+u.lent, u.limit)
		for u.aboveTarget(0) {
			u.active -= 100
		}
	}
	require.Equal(t, u.minActive(), u.active)
	require.Equal(t, u.limit-u.minActive(), u.lent)
}

func TestFullIndexLeavesMemoryForSomeCalls(t *testing.T) {
	u := memoryUse{limit: 100_000, index: 99_000, countedIndex: 99_000, active: 10_000, lent: 10_000}
	require.False(t, u.hasLentTooMuch())
	u.lent++
	require.True(t, u.hasLentTooMuch())
}

func TestIndexLeavesRoomForActiveContexts(t *testing.T) {
	suite.Sequential(t)
	r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit, o.SnapshotBytes = 100<<10, 1<<20 })
	create := func() {
		for range 10 {
			r.submit(state.EncodePut(nil, &state.Put{ID: []byte(r.newID())}))
		}
		r.run(200)
	}
	for r.n.memoryUse().countedIndex < 98<<10 {
		require.Less(t, len(r.ids), 2000)
		create()
	}
	id := r.ids[0]
	r.do(encodeText(nil, id, "hello"))
	active, _ := r.n.Context([]byte(id))
	for range 4 {
		r.run(1000)
		r.do(encodeText(nil, id, "hello"))
	}
	require.False(t, active.Replaced(), "it was evicted between its turns")

	for range 4 {
		create()
	}
	require.True(t, r.n.IndexFull())
	require.Equal(t, new(state.CodeStorageFull), *r.submit(encodeText(nil, id, "hello")))
	for _, old := range r.ids[1:50] {
		r.do(state.EncodePurge(nil, []byte(old)))
	}
	r.run(200)
	r.do(encodeText(nil, id, "again"))
}

func TestDigestsGiveWayWhereNoEvictionHelps(t *testing.T) {
	const limit = 64 << 20
	f := func(parkAfter time.Duration, index, active int64, wantKept bool) {
		t.Helper()
		r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit = limit })
		r.n.opt.ParkAfter = parkAfter
		digests := r.n.plans.Digests()
		digests.Swap("chat", nil, "words", 1000, func() bool { return true })
		r.n.stats.indexBytes.Add(index)
		r.n.stats.activeBytes.Add(active)
		r.run(100)
		digest, _ := digests.Get("chat")
		require.Equal(t, wantKept, digest != nil)
	}
	f(time.Hour, limit/2, limit/2, true)
	f(time.Hour, limit*9/10, 0, false)
	f(0, 0, limit/2, true)
	f(0, 0, limit*9/10, false)
}
