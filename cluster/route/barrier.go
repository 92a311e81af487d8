package route

import (
	"encoding/binary"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/shard/state"
)

// barrierSize is the length of an answer to KindBarrier.
const barrierSize = 1 + 8

// Barrier gets a read index of the group, from its leader.
func (r *Router) Barrier(m *Member, group uint32, deadline time.Time) (uint64, state.Code) {
	var buf [4]byte
	req := binary.LittleEndian.AppendUint32(buf[:0], group)
	for try := 0; ; try++ {
		changed := m.Shards.LeaderChanged()
		left := deadline.Sub(r.env.Now())
		if left <= 0 || r.env.Life.Err() != nil {
			return 0, state.CodeUnavailable
		}
		to, ask := r.LeaderOf(m, group, try)
		switch to {
		case 0:
		case m.ID:
			if index, code := m.Shards.Barrier(group); code != state.CodeNotLeader {
				return index, code
			}
		default:
			answer, err := r.env.Peers.Call(to, peer.KindBarrier, req, nil, min(left, CallWait))
			if err == nil && len(answer) == barrierSize && state.Code(answer[0]) == state.CodeOK {
				r.NoteLeader(group, to)
				return binary.LittleEndian.Uint64(answer[1:]), state.CodeOK
			}
			r.NoteNotLeader(group, to)
			if ask {
				continue
			}
		}
		r.env.Pause(changed, min(left, RetryPause))
	}
}

// ServeBarrier answers KindBarrier.
func (r *Router) ServeBarrier(req, dst []byte) []byte {
	m := r.env.Member()
	if m == nil || len(req) != 4 {
		return append(dst, byte(state.CodeUnavailable), 0, 0, 0, 0, 0, 0, 0, 0)
	}
	index, code := m.Shards.Barrier(binary.LittleEndian.Uint32(req))
	return binary.LittleEndian.AppendUint64(append(dst, byte(code)), index)
}
