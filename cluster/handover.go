package cluster

import (
	"context"
	"time"

	"github.com/fastpaca/context-store/cluster/steer"
)

// handOverPause is between two looks at what is still led here: about what an election by transfer takes.
const handOverPause = retryPause

// announceWait bounds the wait for the others to confirm a stop, since one may be frozen.
const announceWait = 250 * time.Millisecond

// HandOver gives the leaderships of this node to others, until ctx ends at most: those that are left then, their groups
// elect anew after some ticks. Call it before the listener closes. The others are told not to hand any back. Those that
// come all the same, as by an election, are handed over again until Close.
func (n *Node) HandOver(ctx context.Context) {
	n.leaving.Store(true)
	m := n.member.Load()
	if m == nil {
		return
	}
	m.store.Leave()
	n.assess(m)
	n.eachPeer(m, m.machine.picture(), func(id uint64) { n.probe(m, id, announceWait) })
	for ctx.Err() == nil && n.ctx.Err() == nil {
		left, transfers := steer.HandOver(n.known(m), nil)
		n.moves.transfers.Add(uint64(transfers))
		if left == 0 {
			return
		}
		n.pause(ctx.Done(), handOverPause)
	}
}
