//go:build !race

package state

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// cpuTime returns the CPU time of this process in nanoseconds, which other processes do not lengthen.
func cpuTime(b *testing.B) int64 {
	var usage syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// BenchmarkListOfAnOwner selects the first page of an owner's 30,000 chats among a million. Reading
// the chats of the page is left out, since it costs the same in every order.
func BenchmarkListOfAnOwner(b *testing.B) {
	const chats, owned, page, year = 1_000_000, 30_000, 50, 365 * 24 * 3600 * 1000
	owner := Pair{Name: []byte("user"), Value: []byte("ann")}
	rng := rand.New(rand.NewPCG(1, 2))
	machines := make([]*Machine, Shards)
	before := heap()
	for shard := range machines {
		machines[shard] = NewMachine(uint32(shard))
	}
	for i := range chats {
		c := listed{id: fmt.Appendf(nil, "context-%012d", i), pairs: []uint32{rng.Uint32()}}
		c.updatedMs = testTime + rng.Int64N(year)
		if rng.IntN(2) == 0 { // renamed
			c.messageMs = c.updatedMs - rng.Int64N(year)
		}
		if rng.IntN(chats) < owned {
			c.pairs[0] = pairHash(owner.Name, owner.Value)
		}
		machines[i%Shards].catalog.add(uint32(i/Shards), &c)
	}
	perChat := float64(heap()-before) / chats

	selectPage := func(order ListOrder) (cpuNs float64) {
		began := cpuTime(b)
		q := &ListQuery{Pairs: []Pair{owner}, Status: ActiveOnly, Order: order, Descending: true}
		s := selection{q: q, keep: page}
		for _, m := range machines {
			s.search(&m.Reader)
		}
		s.cut()
		require.Len(b, s.found, page)
		return float64(cpuTime(b) - began)
	}
	// The orders alternate, so that both meet the same load on the machine's caches.
	var byUpdated, byMessage float64
	for b.Loop() {
		byUpdated += selectPage(ByUpdated)
		byMessage += selectPage(ByMessage)
	}
	b.ReportMetric(byUpdated/float64(b.N), "updated-cpu-ns")
	b.ReportMetric(byMessage/float64(b.N), "message-cpu-ns")
	b.ReportMetric(byMessage/byUpdated, "ratio")
	b.ReportMetric(perChat, "catalog-B/chat")
}
