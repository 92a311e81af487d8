package shard

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// openHook calls before ahead of each Open.
type openHook struct {
	walfs.FS
	before func(path string)
}

func (h openHook) Open(path string) (walfs.File, error) {
	h.before(path)
	return h.FS.Open(path)
}

func TestFollowerLoadsOutsideItsLoop(t *testing.T) { inFakeTime(t, testFollowerLoadsOutsideItsLoop) }

func testFollowerLoadsOutsideItsLoop(t *testing.T) {
	var slow atomic.Uint64 // the node whose cold tier hangs
	reading, resume := make(chan struct{}, 1), make(chan struct{})
	c := newTestCluster(t, 3, func(id uint64, o *Options) {
		o.ParkAfter = 4 * tickInterval
		o.FS = openHook{o.FS, func(path string) {
			if strings.HasPrefix(path, idleDir("/data")) && slow.CompareAndSwap(id, 0) {
				reading <- struct{}{}
				<-resume
			}
		}}
	})
	group := state.Of([]byte("chat"))
	_, code := c.do("chat", func(dst []byte) []byte { return state.EncodeRaiseRules(dst, state.NewestRules) })
	require.Equal(t, state.CodeOK, code)
	c.put("chat")
	c.mustAppend("chat", "first")
	follower := c.leader(group)%3 + 1
	g := c.node(follower).groups[group]
	time.Sleep(5 * time.Second)
	require.True(t, g.live.Load().Asleep([]byte("chat")))

	slow.Store(follower)
	c.mustAppend("chat", "second")
	<-reading
	time.Sleep(time.Second) // the entry is committed, and would be applied by now
	free := make(chan struct{})
	g.loop.box.do(func() { close(free) })
	select {
	case <-free:
	case <-time.After(time.Second):
		t.Error("the loop waits for the disk")
	}
	close(resume)
	c.converge(group)
}
