package raft

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

const testRejoinTicks = 80

// restarted is three voters that have just started. Node 3 has an entry that the others lost.
type restarted struct {
	t      *testing.T
	groups []*Group
}

func restart(t *testing.T, seed uint64) *restarted {
	r := &restarted{t: t}
	for id := uint64(1); id <= 3; id++ {
		st := voters(1, 2, 3)
		st.HardState.Term = 1
		st.Entries = []Entry{{Index: 1, Term: 1}}
		if id == 3 {
			st.Entries = append(st.Entries, Entry{Index: 2, Term: 1})
		}
		g, err := New(fill(Config{ID: id, RejoinTicks: testRejoinTicks, Rand: rand.NewPCG(seed, id).Uint64}), st)
		require.NoError(t, err)
		r.groups = append(r.groups, g)
	}
	return r
}

// run returns the leader after some ticks, or 0.
func (r *restarted) run(ticks int, passes func(m Message) bool) (leader uint64) {
	for range ticks {
		for _, g := range r.groups {
			g.Tick()
			sent, _ := settle(r.t, g)
			for _, m := range sent {
				if passes(m) {
					require.NoError(r.t, r.groups[m.To-1].Step(&m))
				}
			}
		}
	}
	for _, g := range r.groups {
		if g.IsLeader() {
			leader = g.cfg.ID
		}
	}
	return leader
}

func TestOldCopiesDoNotOutvoteTheNewestLog(t *testing.T) {
	all := func(Message) bool { return true }
	withoutThird := func(m Message) bool { return m.From != 3 && m.To != 3 }
	for name, test := range map[string]func(*testing.T, *restarted){
		"all are reachable": func(t *testing.T, r *restarted) {
			require.EqualValues(t, 3, r.run(50, all))
		},
		"one of the two was only behind, and has not restarted": func(t *testing.T, r *restarted) {
			r.groups[0].rejoin = nil
			require.EqualValues(t, 3, r.run(50, all))
		},
		"the network comes up late, and the third node last": func(t *testing.T, r *restarted) {
			require.Zero(t, r.run(3*testRejoinTicks, func(Message) bool { return false }))
			require.Zero(t, r.run(testRejoinTicks/2, withoutThird))
			require.EqualValues(t, 3, r.run(50, all))
		},
		"the third node is heard but hears nothing, and then dies": func(t *testing.T, r *restarted) {
			require.Zero(t, r.run(3*testRejoinTicks, func(m Message) bool { return m.To != 3 }))
			require.NotZero(t, r.run(2*testRejoinTicks, withoutThird))
		},
		"the third node responds but does not campaign": func(t *testing.T, r *restarted) {
			r.groups[2].log.commit = 2
			require.Zero(t, r.run(3*testRejoinTicks, func(m Message) bool { return m.From != 3 || m.Type != MsgPreVote }))
			require.EqualValues(t, 3, r.run(50, all))
		},
		"the third node follows a leader that the two do not know": func(t *testing.T, r *restarted) {
			for range 3 * testRejoinTicks {
				require.NoError(t, r.groups[2].Step(&Message{Type: MsgHeartbeat, From: 4, To: 3, Term: 1, Commit: 2, LogTerm: 1}))
				require.Zero(t, r.run(1, func(m Message) bool { return m.To != 4 }))
			}
		},
		"the third node has left the group": func(t *testing.T, r *restarted) {
			left, err := New(r.groups[2].cfg, Restored{HardState: HardState{Term: 1}, Damaged: true, DamagedTo: 2})
			require.NoError(t, err)
			r.groups[2] = left
			require.Zero(t, r.run(3*testRejoinTicks, all))
		},
		"the third node is down": func(t *testing.T, r *restarted) {
			require.Zero(t, r.run(testRejoinTicks, withoutThird))
			require.NotZero(t, r.run(testRejoinTicks, withoutThird))
		},
		"a later failover does not wait": func(t *testing.T, r *restarted) {
			require.EqualValues(t, 3, r.run(50, all))
			require.Contains(t, []uint64{1, 2}, r.run(testRejoinTicks, withoutThird))
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(30) {
				test(t, restart(t, seed))
			}
		})
	}
}
