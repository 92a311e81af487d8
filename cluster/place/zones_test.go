package place

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// zonesOf gives the nodes 1, 2 ... the zone of one letter each.
func zonesOf(letters string) Zones {
	zones := Zones{}
	for i, letter := range letters {
		zones = append(zones, NodeZone{uint64(i + 1), string(letter)})
	}
	return zones
}

func countByZone(zones Zones, ids []uint64) map[string]int {
	counts := map[string]int{}
	for _, id := range ids {
		counts[zones.Of(id)]++
	}
	return counts
}

// checkZones requires that the replicas are on the nodes, as far apart and as even as zones allow.
func checkZones(t *testing.T, m *Map, zones Zones, nodes []uint64) {
	t.Helper()
	count := len(countByZone(zones, nodes))
	load, zoneLoad := map[uint64]int{}, map[string]int{}
	for _, set := range &m.Replicas {
		require.Len(t, set, Replicas)
		require.Len(t, countByZone(zones, set), min(count, Replicas))
		for _, id := range set {
			require.True(t, slices.Contains(nodes, id))
			load[id]++
			zoneLoad[zones.Of(id)]++
		}
	}
	if count >= Replicas {
		most := slices.Max(slices.Collect(maps.Values(countByZone(zones, m.Voters))))
		require.Less(t, 2*most, len(m.Voters), "the map survives the loss of a zone")
	}
	full := Shards * max(Replicas+1-count, 1) // the most that one zone may hold
	for _, a := range nodes {
		for _, b := range nodes {
			switch {
			case zones.Of(a) == zones.Of(b):
				require.LessOrEqual(t, load[a], load[b]+1)
			case zoneLoad[zones.Of(b)] < full:
				// Each shard of a may already have a replica in the zone of b.
				require.LessOrEqual(t, load[a], load[b]+2)
			}
		}
	}
}

func TestZonesThroughJoinsDrainsAndLosses(t *testing.T) {
	sizes := []int{3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 16, 23, 35, 50}
	if testing.Short() {
		sizes = sizes[:5]
	}
	for _, size := range sizes {
		t.Run(fmt.Sprint("size and seed ", size), func(t *testing.T) {
			rng := random(uint64(size))
			m, zones := genesis(t, size).Map(), Zones{}
			count, even := 2+rng.IntN(4), rng.IntN(2) == 0
			var nodes, dead []uint64
			add := func(id uint64) {
				zone := int(id) % count
				if !even {
					zone = min(rng.IntN(count), rng.IntN(count))
				}
				zones = append(zones, NodeZone{id, fmt.Sprint(zone)})
				nodes = append(nodes, id)
			}
			// rebalance returns how many replicas it has copied.
			rebalance := func() int {
				moves := settleIn(t, m, zones, but(dead...), all, 12)
				checkZones(t, m, zones, nodes)
				for _, mv := range moves {
					if mv.Why == "spread" || mv.Why == "zone" {
						require.GreaterOrEqual(t, len(countByZone(zones, mv.To)), len(countByZone(zones, mv.From)))
					}
				}
				return replicasMoved(moves)
			}
			for _, n := range m.Nodes {
				add(n.ID)
			}
			rebalance()
			for step := range 5 {
				if len(nodes) == Replicas || rng.IntN(3) == 0 {
					id := join(t, m, fmt.Sprint("new", step), 1)
					add(id)
					moved := rebalance()
					require.LessOrEqual(t, moved, m.Load(id)*3/2, "a join moves little more than the new node's share")
					continue
				}
				id := nodes[rng.IntN(len(nodes))]
				nodes = with(nodes, id, 0)
				if rng.IntN(2) == 0 {
					applied(t, m, &Drain{id})
				} else {
					dead = append(dead, id)
				}
				share := m.Load(id)
				require.LessOrEqual(t, rebalance(), share*2, "a loss moves little more than the node's share")
			}
		})
	}
}

func TestAdoptingZonesMovesOnlyCrowdedReplicas(t *testing.T) {
	for _, letters := range []string{"abc", "aaaaa", "abcde", "abcab", "abcabc", "aaabc"} {
		m, zones := genesis(t, len(letters)).Map(), zonesOf(letters)
		nodes := []uint64{1, 2, 3, 4, 5, 6}[:len(letters)]
		crowded := 0
		for _, set := range &m.Replicas {
			crowded += min(len(countByZone(zones, nodes)), Replicas) - len(countByZone(zones, set))
		}
		moved := replicasMoved(settleIn(t, m, zones, all, none, 12))
		require.LessOrEqual(t, moved, crowded+crowded/20, letters)
		checkZones(t, m, zones, nodes)
	}
}

func TestDrainWaitsForTheOtherNodeOfItsZone(t *testing.T) {
	m, zones := genesis(t, 6).Map(), zonesOf("abcabc")
	settleIn(t, m, zones, all, none, 12)
	applied(t, m, &Drain{1})
	require.Zero(t, replicasMoved(settleIn(t, m, zones, but(4), none, 12)), "node 4 may only be restarting")
	settleIn(t, m, zones, but(4), all, 12)
	checkZones(t, m, zones, []uint64{2, 3, 5, 6})
	settleIn(t, m, zones, all, none, 12)
	checkZones(t, m, zones, []uint64{2, 3, 4, 5, 6})
}
