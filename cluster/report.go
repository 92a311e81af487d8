package cluster

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard"
)

// A report says how the groups are doing that a node leads: only leaders know who has how much of the log. Little endian:
//
//	report  | version u8 = 1 | map version u64 | groups u16 | group ... |
//	group   | id u16 | flags u8 (1: settled, 2: changing, 4: fragile) | term u64 | commit u64 | applied u64 | members u8 | member ... |
//	member  | id u64 | match u64 | flags u8 (1: learner, 2: heard of lately) |
//
// With 257 groups of 3 members that is 20 KB; it is asked for by the coordinator while something moves,
// by nodes that are starting, and by people.
const reportVersion = 1

const (
	reportSettled  = 1
	reportChanging = 2
	reportFragile  = 4
	reportLearner  = 1
	reportActive   = 2

	reportMemberSize = 8 + 8 + 1
)

// reportWriter encodes a report.
type reportWriter struct {
	dst   []byte
	at    int // of the number of groups
	count int
}

func (w *reportWriter) begin(dst []byte, mapVersion uint64) {
	w.dst = binary.LittleEndian.AppendUint64(append(dst, reportVersion), mapVersion)
	w.at, w.count = len(w.dst), 0
	w.dst = append(w.dst, 0, 0)
}

// group adds one; leader and mapVersion are the whole report's.
func (w *reportWriter) group(g uint32, r *steer.Report) {
	w.count++
	flags := bit(r.Settled, reportSettled) | bit(r.Changing, reportChanging) | bit(r.Fragile, reportFragile)
	dst := append(binary.LittleEndian.AppendUint16(w.dst, uint16(g)), flags)
	for _, v := range [...]uint64{r.Term, r.Commit, r.Applied} {
		dst = binary.LittleEndian.AppendUint64(dst, v)
	}
	dst = append(dst, byte(len(r.Members)))
	for _, x := range r.Members {
		dst = binary.LittleEndian.AppendUint64(dst, x.ID)
		dst = binary.LittleEndian.AppendUint64(dst, x.Match)
		dst = append(dst, bit(x.Learner, reportLearner)|bit(x.Active, reportActive))
	}
	w.dst = dst
}

func (w *reportWriter) end() []byte {
	binary.LittleEndian.PutUint16(w.dst[w.at:], uint16(w.count))
	return w.dst
}

func bit(on bool, b byte) byte {
	if on {
		return b
	}
	return 0
}

// appendReport appends this node's report to dst.
func (n *Node) appendReport(dst []byte) []byte {
	m := n.member.Load()
	if m == nil {
		return dst
	}
	pm := m.machine.picture()
	var w reportWriter
	w.begin(dst, pm.Version)
	m.store.Members(func(st *shard.MemberStatus) {
		if r := steer.ReportOf(pm, st); r.Leader != 0 {
			w.group(st.Group, &r)
		}
	})
	return w.end()
}

// addReport decodes the report of node from, and merges it into all.
func addReport(all *steer.Reports, from uint64, b []byte) error {
	bad := func() error { return fmt.Errorf("cluster: node %d sent a report that cannot be read", from) }
	if len(b) < 11 || b[0] != reportVersion {
		return bad()
	}
	version := binary.LittleEndian.Uint64(b[1:])
	count := int(binary.LittleEndian.Uint16(b[9:]))
	b = b[11:]
	for range count {
		if len(b) < 28 || len(b) < 28+int(b[27])*reportMemberSize {
			return bad()
		}
		group := binary.LittleEndian.Uint16(b)
		if group > place.Group {
			return bad()
		}
		g := steer.Report{
			Leader: from, MapVersion: version,
			Settled: b[2]&reportSettled != 0, Changing: b[2]&reportChanging != 0, Fragile: b[2]&reportFragile != 0,
			Term: binary.LittleEndian.Uint64(b[3:]), Commit: binary.LittleEndian.Uint64(b[11:]),
			Applied: binary.LittleEndian.Uint64(b[19:]),
		}
		for i := range int(b[27]) {
			x := b[28+i*reportMemberSize:]
			g.Members = append(g.Members, steer.MemberReport{
				ID: binary.LittleEndian.Uint64(x), Match: binary.LittleEndian.Uint64(x[8:]),
				Learner: x[16]&reportLearner != 0, Active: x[16]&reportActive != 0,
			})
		}
		b = b[28+int(b[27])*reportMemberSize:]
		all.Add(uint32(group), g)
	}
	if len(b) != 0 {
		return bad()
	}
	return nil
}

// collect asks all nodes that are alive for their reports, for wait at most.
func (n *Node) collect(m *member, wait time.Duration) *steer.Reports {
	all := new(steer.Reports)
	if err := addReport(all, m.id, n.appendReport(nil)); err != nil {
		panic(err) // its own encoding: mend appendReport
	}
	n.askMembers(m, m.machine.picture(), peer.KindReport, wait, func(id uint64, b []byte) {
		if err := addReport(all, id, b); err != nil {
			n.opt.Logf("report_failed", "node", id, "error", err.Error())
		}
	})
	return all
}

// askMembers asks all other nodes that are alive at once, for wait at most. It calls take with each
// answer, one at a time; a node that does not answer is left out.
func (n *Node) askMembers(m *member, pm *place.Map, kind uint8, wait time.Duration, take func(id uint64, answer []byte)) {
	n.callMembers(m, pm, kind, nil, wait, take)
}

// callMembers is askMembers with a request.
func (n *Node) callMembers(m *member, pm *place.Map, kind uint8, req []byte, wait time.Duration, take func(id uint64, answer []byte)) {
	var mu sync.Mutex
	n.eachPeer(m, pm, func(id uint64) {
		b, err := n.transport.Call(id, kind, req, nil, wait)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		take(id, b)
	})
}

// eachPeer calls f concurrently for all other members that are alive, and waits for the calls.
func (n *Node) eachPeer(m *member, pm *place.Map, f func(id uint64)) {
	var calls sync.WaitGroup
	for i := range pm.Nodes {
		if x := &pm.Nodes[i]; x.ID != m.id && x.Member() && n.transport.Alive(x.ID) {
			calls.Go(func() { f(x.ID) })
		}
	}
	calls.Wait()
}
