package sim

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// partsSwarm says how a world's snapshots are cut. A shard has only a few contexts, so runs are very short.
type partsSwarm struct {
	from      int // 0: no shard is large enough
	runPlaces uint32
	varies    bool // the length doubles in some lives of each machine
}

// drawParts gives three of four worlds parts. It draws from numbers of its own.
func drawParts(seed uint64) partsSwarm {
	rng := rand.New(rand.NewPCG(seed, 0x9a27))
	return partsSwarm{from: []int{0, 1, 1, 2}[rng.IntN(4)], runPlaces: 1 << rng.IntN(2), varies: rng.IntN(2) == 0}
}

func (m *machine) partOptions() state.PartOptions {
	s := m.w.swarm.parts
	if s.varies && (m.id+m.life/2)%2 == 0 {
		s.runPlaces *= 2
	}
	return state.PartOptions{From: s.from, RunPlaces: s.runPlaces, Audit: true}
}

// partCounts are the counters of a process, as far as the world has added them to its own.
type partCounts struct{ written, reused, erased uint64 }

func (m *machine) checkParts(s *shard.Stats) {
	if s.Misjudged > 0 {
		m.w.violate("%s took a record in use for garbage", m)
	}
	if s.Corrupt > 0 || s.Repaired > 0 {
		m.w.violate("%s relies on a record that it has erased or never stored", m)
	}
	now, total := partCounts{s.PartsWritten, s.PartsReused, s.Idle.ErasedParts}, &m.w.count
	total.PartsWritten += int(now.written - m.parts.written)
	total.PartsReused += int(now.reused - m.parts.reused)
	total.PartsErased += int(now.erased - m.parts.erased)
	m.parts = now
}

// indexEntry returns how a record or an index entry names one life of a context: by its id and the time of
// its creation. It returns nil if another life has the same.
func (c *modelContext) indexEntry(l *life) []byte {
	for _, other := range c.lives {
		if other != l && other.born == l.born {
			return nil
		}
	}
	return binary.LittleEndian.AppendUint64(bytes.Clone(c.id), uint64(l.born))
}
