package shard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// do has the group's leader carry out a command, whoever that is. Where the outcome is unknown it
// asks again, so that the command may be carried out twice. trouble runs between the steps.
func (s *stepped) do(id string, trouble func(), cmd []byte) (code state.Code) {
	s.t.Helper()
	group := state.Of([]byte(id))
	asked, answered := uint64(0), false
	var life uint64
	s.run(func() bool {
		trouble()
		if asked != 0 && s.lives[asked] != life {
			asked = 0 // it will never answer
		}
		for _, node := range s.ids {
			n := s.nodes[node]
			if asked != 0 || answered || n == nil || !n.groups[group].leads.Load() {
				continue
			}
			asked, life = node, s.lives[node]
			of := life
			r := AcquireRequest()
			r.Cmd = append(r.Cmd, cmd...)
			r.Done = func(r *Request) {
				if s.lives[node] != of {
					return
				}
				asked = 0
				switch code = r.Result.Code; code {
				case state.CodeOK, state.CodeNotFound:
					answered = true
				}
			}
			n.Submit(group, r)
		}
		return answered
	})
	return code
}

// fail crashes nodes and starts them again, one at a time.
func (s *stepped) fail() {
	id := s.ids[s.rng.IntN(len(s.ids))]
	up := 0
	for _, n := range s.nodes {
		if n != nil {
			up++
		}
	}
	if s.nodes[id] == nil && s.rng.IntN(40) == 0 {
		s.start(id)
	} else if s.nodes[id] != nil && up == len(s.ids) && s.rng.IntN(60) == 0 {
		s.crash(id)
	}
}

// TestManualPurges: a context is written and purged and comes again under its id, and messages of
// its neighbour are purged, while nodes lose their power, are behind, and get snapshots with
// history from others. In the end no disk has anything of its earlier lives or these messages, and
// every node has all of the last one and the rest of its neighbour.
func TestManualPurges(t *testing.T) {
	suite.Sequential(t)
	seeds := uint64(4)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			s := newStepped(t, seed, 3)
			s.keep, s.loss = s.rng.IntN(101), s.rng.IntN(10)
			s.tune = func(o *Options) { o.TailKeep, o.SpillBytes, o.ParkAfter = 5, 1<<10, 40*tickInterval }
			for _, id := range s.ids {
				s.start(id)
			}
			s.purges(4)
		})
	}
}

func (s *stepped) purges(lives int) {
	t, id := s.t, manualID(0)
	group := state.Of([]byte(id))
	stays := manualID(1)
	for i := 2; state.Of([]byte(stays)) != group; i++ {
		stays = manualID(i)
	}
	write := func(id, text string) {
		put := state.Put{ID: []byte(id), HasPolicy: true, Policy: state.Policy{Strategy: state.LastN, Limit: 3}, HasBudget: true, TokenBudget: 10}
		require.Equal(t, state.CodeOK, s.do(id, s.fail, state.EncodePut(nil, &put)))
		for i := range 40 {
			cmd := encodeText(nil, id, fmt.Sprintf("%s number %d.%s", text, i, strings.Repeat(" word", 20)))
			require.Equal(t, state.CodeOK, s.do(id, s.fail, cmd))
		}
	}
	s.do(id, s.fail, state.EncodeRaiseRules(nil, state.NewestRules))
	write(stays, "neighbour")
	for life := range lives {
		if life > 0 {
			s.do(id, s.fail, state.EncodePurge(nil, []byte(id)))
		}
		write(id, fmt.Sprint("life ", life))
		seq := uint64(10*life + 1)
		s.do(stays, s.fail, state.EncodePurgeMessages(nil, []byte(stays), 0, [16]byte{}, []ring.Range{{From: seq, To: seq}}))
	}
	for _, id := range s.ids {
		if s.nodes[id] == nil {
			s.start(id)
		}
	}
	s.loss = 0
	s.run(func() bool {
		for _, id := range s.ids {
			newest, clean := s.nodes[id].Purges(group)
			if newest == 0 || clean < newest || s.nodes[id].Applied(group) != s.nodes[s.ids[0]].Applied(group) {
				return false
			}
		}
		return true
	})
	for _, node := range s.ids {
		for life := range lives - 1 {
			require.Empty(t, filesWith(t, s.disks[node], fmt.Sprint("life ", life, " number")), "node %d, life %d", node, life)
		}
		for life := range lives {
			text := fmt.Sprintf("neighbour number %d.", 10*life)
			require.Empty(t, filesWith(t, s.disks[node], text), "node %d", node)
		}
		for id, text := range map[string]string{id: fmt.Sprint("life ", lives-1), stays: "neighbour"} {
			c, code := s.nodes[node].Replica([]byte(id))
			require.Equal(t, state.CodeOK, code)
			var v state.View
			c.View(&v)
			all := strings.Join(historyTexts(t, s.nodes[node], v.HistoryID(), &v), "\n")
			for i := range 40 {
				if text == "neighbour" && i%10 == 0 && i < 10*lives {
					continue
				}
				require.Contains(t, all, fmt.Sprintf("%s number %d.", text, i), "node %d", node)
			}
			require.NotContains(t, all, "life 0")
		}
	}
	t.Logf("%+v", s.seen)
	s.close()
}
