package cluster

import (
	"sync"

	"github.com/fastpaca/context-store/shard"
)

// tries are commands for shards that this node leads. Whatever becomes of one, the next round looks
// again.
type tries struct {
	m    *member
	open sync.WaitGroup
}

// submit sends the command that encode appends to dst, unless it is empty.
func (t *tries) submit(group uint32, encode func(dst []byte) []byte) {
	r := shard.AcquireRequest()
	if r.Cmd = encode(r.Cmd[:0]); len(r.Cmd) == 0 {
		shard.ReleaseRequest(r)
		return
	}
	t.open.Add(1)
	r.Done = func(r *shard.Request) {
		shard.ReleaseRequest(r)
		t.open.Done()
	}
	t.m.store.Submit(group, r)
}

// wait returns when all have their answers.
func (t *tries) wait() { t.open.Wait() }
