package cluster

import (
	"sync"
	"time"
)

// Leaders hand shards to a node that has less than its share. If that node is stopping, those
// shards lose their leader when it exits, and need an election as after a crash. So a stopping node
// first tells the others. This only affects the choice of leaders: if the call is lost, the
// election follows.

// KindLeaving says that the node that calls is stopping and must not be made a leader. Request and
// answer: nothing. Nodes up to commit 39acc05 ignore it.
const KindLeaving uint8 = 14

const (
	// leavingFor is how long KindLeaving is believed at most. A stopping node repeats it.
	leavingFor = 5 * time.Second
	// announceWait bounds the wait for the others to confirm, since one may be frozen.
	announceWait = 250 * time.Millisecond
)

// leavingNodes is what other nodes said with KindLeaving.
type leavingNodes struct {
	mu   sync.Mutex
	said map[uint64]leavingNote
}

// leavingNote holds only for the connection that this node had to the other one at that time. So a
// node that has restarted may lead at once, which the next stop of a rolling restart needs.
type leavingNote struct {
	at         time.Time
	connection uint64
}

// noteLeaving serves KindLeaving from node id.
func (n *Node) noteLeaving(id uint64) {
	note := leavingNote{at: n.opt.Now(), connection: n.transport.Connections(id)}
	n.leavers.mu.Lock()
	defer n.leavers.mu.Unlock()
	if n.leavers.said == nil {
		n.leavers.said = map[uint64]leavingNote{}
	}
	n.leavers.said[id] = note
}

// isLeaving reports whether node id has said that it is stopping, and has not restarted since.
func (n *Node) isLeaving(id uint64) bool {
	n.leavers.mu.Lock()
	note, said := n.leavers.said[id]
	n.leavers.mu.Unlock()
	return said && n.opt.Now().Sub(note.at) < leavingFor && note.connection == n.transport.Connections(id)
}

// announceLeaving tells the other nodes that this one is stopping, and waits until they know.
func (n *Node) announceLeaving(m *member) {
	n.askMembers(m, m.machine.picture(), KindLeaving, announceWait, func(uint64, []byte) {})
}
