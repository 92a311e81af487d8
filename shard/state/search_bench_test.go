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

	for name, order := range map[string]ListOrder{"updated_at": ByUpdated, "last_message_at": ByMessage} {
		b.Run(name, func(b *testing.B) {
			q := &ListQuery{Pairs: []Pair{owner}, Status: ActiveOnly, Order: order, Descending: true}
			began := cpuTime(b)
			for b.Loop() {
				s := selection{q: q, keep: page}
				for _, m := range machines {
					s.search(&m.Reader)
				}
				s.cut()
				if len(s.found) != page {
					b.Fatalf("found %d chats", len(s.found))
				}
			}
			b.ReportMetric(float64(cpuTime(b)-began)/float64(b.N), "cpu-ns/op")
			b.ReportMetric(perChat, "catalog-B/chat")
		})
	}
}
