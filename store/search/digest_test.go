package search

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/memfind"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/storetest"
)

const planLimit = 1 << 20

var chatID = []byte("chat")

// cachedChat is one context on a node with a cache.
type cachedChat struct {
	t        *testing.T
	machine  *state.Machine
	index    uint64
	cache    *message.Cache
	bytes    atomic.Int64
	searcher *Searcher
	midScan  func() // runs before each message of a scan with LiveOnly
}

func newCachedChat(t *testing.T) *cachedChat {
	c := &cachedChat{t: t, machine: state.NewMachine(0), midScan: func() {}}
	c.cache = message.NewCache(planLimit, &c.bytes)
	c.machine.UseCache(c.cache)
	c.searcher = New(store.New(store.Config{Node: oneChat{machine: c.machine}, Counter: storetest.Counter(t)}), func([]byte) bool {
		c.midScan()
		return true
	})
	c.apply(state.EncodeRaiseRules(nil, state.NewestRules))
	c.create("my beagle Biscuit")
	return c
}

func (c *cachedChat) apply(cmd []byte) {
	c.index++
	var result state.Result
	require.NoError(c.t, c.machine.Apply(c.index, cmd, &result))
	require.Equal(c.t, state.CodeOK, result.Code)
}

func (c *cachedChat) create(text string) {
	c.apply(state.EncodePut(nil, &state.Put{ID: chatID}))
	c.add(text)
}

func (c *cachedChat) add(text string) {
	m := state.Message{Fields: fmt.Appendf(nil, `"role":"user","content":%q`, text), Tokens: 1}
	c.apply(state.AppendMessage(state.BeginAppend(nil, state.AppendHeader{ID: chatID, Count: 1}), &m))
}

func (c *cachedChat) purge() { c.apply(state.EncodePurge(nil, chatID)) }

// scan returns the texts about beagles.
func (c *cachedChat) scan(spec Spec) (texts []string) {
	spec.Query = "beagle"
	found, err := c.searcher.Scan(&spec)
	if !assert.NoError(c.t, err) {
		return nil
	}
	assert.False(c.t, found.Partial)
	for _, r := range found.Results {
		for _, d := range r.Candidates {
			texts = append(texts, d.Text)
		}
	}
	return texts
}

func TestADigestIsBuiltAtTheSecondTurn(t *testing.T) {
	c := newCachedChat(t)
	// One turn with a long question and a tool step.
	c.scan(Spec{Recall: &recallSpec{Census: true}})
	c.scan(Spec{Recall: &recallSpec{}})
	c.scan(Spec{Recall: &recallSpec{Only: map[string][]uint64{"chat": {1}}}})
	require.Zero(t, c.bytes.Load())

	c.scan(Spec{Late: true})
	c.scan(Spec{deadline: time.Now().Add(scanTime)})
	require.Zero(t, c.bytes.Load(), "these have no time to spare")

	c.scan(Spec{Recall: &recallSpec{}})
	require.True(t, memfind.Has(c.cache, "Biscuit"))
}

func TestBuildingTakesNoTimeFromTheScan(t *testing.T) {
	c := newCachedChat(t)
	synctest.Test(t, func(t *testing.T) {
		x := c.searcher.newScanner(&Spec{Query: "beagle"})
		defer x.close()
		began := time.Now()
		time.Sleep(buildTime)
		x.countBuildTime(began)
		require.Equal(t, scanTime, time.Until(x.until))
		require.Zero(t, x.buildLeft)
	})
}

func TestAScanThatRacesWithAPurgeLeavesNoText(t *testing.T) {
	for name, remove := range map[string]func(*cachedChat){
		"purge": (*cachedChat).purge,
		"recreated id": func(c *cachedChat) {
			c.purge()
			c.create("another beagle")
		},
		"snapshot": func(c *cachedChat) {
			c.machine.StopCaching()
			c.cache.Clear()
		},
	} {
		for scans := 1; scans <= 2; scans++ { // the scan builds a digest, or extends one
			c := newCachedChat(t)
			for range scans {
				c.scan(Spec{})
			}
			c.add("Biscuit is a good beagle")
			c.midScan = sync.OnceFunc(func() { remove(c) })
			require.Len(t, c.scan(Spec{LiveOnly: true}), 2)
			require.False(t, memfind.Has(c.cache, "Biscuit"), name)
		}
	}
}

func TestAnOldViewGetsNoTextOfARecreatedID(t *testing.T) {
	c := newCachedChat(t)
	var old state.View
	c.machine.Lookup(chatID).View(&old)
	c.purge()
	c.create("the beagle of another user")
	c.scan(Spec{})
	c.scan(Spec{})
	x := c.searcher.newScanner(&Spec{Query: "beagle"})
	defer x.close()
	require.Equal(t, "my beagle Biscuit", x.context(&old).Candidates[0].Text)
}

func TestConcurrentScansShareADigestThatOutgrowsTheCache(t *testing.T) {
	c := newCachedChat(t)
	for i := range 40 {
		c.add(fmt.Sprintf("beagle %020000d", i))
		var scans sync.WaitGroup
		for range 3 {
			scans.Go(func() { assert.Len(t, c.scan(Spec{}), i+2) })
		}
		scans.Wait()
	}
	require.Greater(t, c.bytes.Load(), int64(planLimit/8))
	require.Less(t, c.bytes.Load(), int64(planLimit/2))
}
