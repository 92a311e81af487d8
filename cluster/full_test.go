package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// TestFullDiskGivesItsLeadershipsAway: the shards of a node whose disk is full take writes through
// the others, until it has room and leads again.
func TestFullDiskGivesItsLeadershipsAway(t *testing.T) {
	inFakeTime(t, testFullDiskGivesItsLeadershipsAway)
}

func testFullDiskGivesItsLeadershipsAway(t *testing.T, r *rig) {
	var full atomic.Bool
	r.foundFillable(&full, "a")
	a := r.nodes["a"]
	leading := func() int { var st shard.Stats; a.Stats(&st); return st.Leading }
	r.wait("a leads", func() bool { return leading() > 0 })
	full.Store(true)
	keys := 0
	r.wait("the log of a has no room", func() bool {
		for range 10 {
			r.nodes["b"].fill(fmt.Sprint("fill", keys))
			keys++
		}
		return a.Shard().Full()
	})
	r.wait("a leads nothing", func() bool { return leading() == 0 })
	r.write("k", 50, "a", "b", "c")
	for _, name := range []string{"b", "c"} {
		r.wait(name+" knows it", func() bool { return r.nodes[name].sees(a).NoRoom() })
	}
	full.Store(false)
	r.wait("a leads again", func() bool { return !a.Shard().Full() && leading() > 0 })
}

// TestTwoFullDisks: with two of three disks full no shard can commit. Writes are refused with
// storage_full wherever they go, also by the node that has room, until there is room again.
func TestTwoFullDisks(t *testing.T) {
	inFakeTime(t, testTwoFullDisks)
}

func testTwoFullDisks(t *testing.T, r *rig) {
	var full atomic.Bool
	r.foundFillable(&full, "b", "c")
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	full.Store(true)
	keys := 0
	r.wait("the logs of b and c have no room", func() bool {
		for _, n := range r.nodes {
			n.fill(fmt.Sprint("fill", keys))
			keys++
		}
		return b.Shard().Full() && c.Shard().Full()
	})
	write := func() state.Code {
		for i := range 1000 {
			if key := fmt.Sprint("more", i); a.Shard().Leads(state.Of([]byte(key))) {
				return a.serveLocal(append([]byte{'w', byte(state.Of([]byte(key))), 0, 0, 0}, key...))
			}
		}
		return state.CodeNotLeader
	}
	r.wait("a refuses", func() bool { return write() == state.CodeStorageFull })
	full.Store(false)
	r.wait("a takes writes again", func() bool { return write() == state.CodeOK })
}

// foundFillable starts a cluster of a, b and c, in which some cannot make files while full is true.
func (r *rig) foundFillable(full *atomic.Bool, names ...string) {
	r.found(func(o *Options) {
		o.Shard.RequestTimeout = time.Second
		if slices.Contains(names, o.Dir.Identity.Name) {
			o.Shard.FS = walfs.NewFaulty(wal.OS(), func(c walfs.Call) walfs.Fault {
				if full.Load() && c.Op == walfs.OpCreate {
					return walfs.Fault{Err: syscall.ENOSPC}
				}
				return walfs.Fault{}
			})
		}
	}, "a", "b", "c")
}

// fill writes a large context, whose shard the node may or may not lead.
func (n *rigNode) fill(key string) {
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	metadata := fmt.Sprintf(`{"x":%q}`, strings.Repeat("x", 60<<10))
	r.Cmd = state.EncodePut(r.Cmd[:0], &state.Put{ID: []byte(key), HasMetadata: true, Metadata: []byte(metadata)})
	n.Do(state.Of([]byte(key)), r)
	require.Contains(n.r.t, []state.Code{state.CodeOK, state.CodeNotLeader, state.CodeTimeout, state.CodeStorageFull}, r.Result.Code)
}
