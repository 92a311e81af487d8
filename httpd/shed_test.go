package httpd

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/overload"
	"github.com/fastpaca/context-store/shard/state"
)

func TestOverloadedNodeRejectsClientsOnly(t *testing.T) {
	c := newTestCluster(t, 2)
	leader, follower := c.nodes[0], c.nodes[1]
	gate := newTestGate(leader.s)
	const turn = "/v1/contexts/chat/messages?window=true"
	body := `{"message":` + textMessage("hello") + `}`
	leader.ok(201, "PUT", "/v1/contexts/chat", `{}`)

	gate.shedUpTo(overload.Append)
	rejection := leader.refused(503, "overloaded", "POST", turn, body)
	assert.Equal(t, "1", rejection.header.Get("Retry-After"))
	leader.ok(200, "GET", "/health/ready", "")
	assert.Equal(t, 200, leader.do("GET", "/metrics", "").status)
	leader.ok(200, "GET", "/v1/cluster", "")
	assert.Equal(t, 200, leader.do("GET", "/debug/pprof/heap", "").status)
	rejection = follower.refused(503, "overloaded", "POST", turn, body)
	assert.Equal(t, "1", rejection.header.Get("Retry-After"))
	assert.Contains(t, follower.ok(201, "POST", "/v1/contexts/chat/messages", body), `"seq":1,`, "it may store a model's reply")

	gate.lowest.Store(0)
	assert.Contains(t, leader.ok(201, "POST", turn, body), `"seq":2,`)
}

func TestForwardedTurnsCountAsLoad(t *testing.T) {
	c := newTestCluster(t, 2)
	leader := c.nodes[0].s
	var seen atomic.Int64
	newTestGate(leader).onTurn = func() { seen.Store(leader.inFlight()) }
	c.nodes[1].ok(201, "POST", "/v1/contexts/chat/messages?create=true&window=true", `{"message":`+shortQuestion+`}`)
	assert.EqualValues(t, 1, seen.Load())
	assert.Zero(t, leader.inFlight())
}

// testGate replaces the overload gate. It rejects the classes below lowest.
type testGate struct {
	lowest          atomic.Int32
	lowestForwarded atomic.Int32
	met             atomic.Int32
	onTurn          func()
}

func newTestGate(s *Server) *testGate {
	g := &testGate{onTurn: func() {}}
	s.gate = g
	return g
}

func (g *testGate) Admit(class overload.Class) bool {
	g.met.Add(1)
	return int32(class) >= g.lowest.Load()
}

func (g *testGate) AdmitForwarded(class overload.Class) bool {
	return int32(class) >= g.lowestForwarded.Load()
}

func (g *testGate) AdmitTurn() bool {
	g.onTurn()
	return g.Admit(overload.Write)
}

func (g *testGate) shedUpTo(class overload.Class) { g.lowest.Store(int32(class) + 1) }

func TestRepliesAreShedLast(t *testing.T) {
	c := newTestCluster(t, 2)
	gates := []*testGate{newTestGate(c.nodes[0].s), newTestGate(c.nodes[1].s)}
	c.nodes[0].ok(201, "PUT", "/v1/contexts/chat", `{}`)
	body := `{"message":` + textMessage("hello") + `}`
	requests := []struct {
		method, path, body string
		class              overload.Class
	}{
		{"POST", "messages", body, overload.Append},
		{"POST", "messages", `{"message":`, overload.Append}, // which the fast path hands over
		{"POST", "messages?create=true&window=false", body, overload.Append},
		{"POST", "messages/upsert", body, overload.Append},
		{"PUT", "messages/m1", body, overload.Append},
		{"POST", "steps", body, overload.Append},
		{"POST", "steps?window=true", body, overload.Append},
		{"DELETE", "drafts/d1", "", overload.Append},
		{"POST", "messages?window=true", body, overload.Write},
		{"POST", "messages/upsert?window=1", body, overload.Write},
		{"POST", "messages?import=true", body, overload.Write},
		{"POST", "drafts/d1", `{}`, overload.Write},
		{"PATCH", "metadata", `{}`, overload.Write},
		{"POST", "fork", `{}`, overload.Write},
		{"POST", "context/preview", `{}`, overload.Ordinary},
		{"GET", "messages", "", overload.Ordinary},
		{"DELETE", "messages/m1", "", overload.Write},
	}
	// The leader goes first, and so sheds all that it may while the follower forwards to it.
	for i, gate := range gates {
		for _, shed := range []overload.Class{overload.Ordinary, overload.Write, overload.Append} {
			gate.shedUpTo(shed)
			for _, r := range requests {
				gate.met.Store(0)
				status := c.nodes[i].do(r.method, "/v1/contexts/chat/"+r.path, r.body).status
				shedByLeader := i == 1 && r.path == "messages?window=true"
				assert.Equal(t, r.class <= shed || shedByLeader, status == 503, "node %d sheds class %d: %v got %d", i, shed, r, status)
				assert.EqualValues(t, 1, gate.met.Load(), "node %d: %v", i, r)
			}
		}
	}
}

func TestFloodedLeaderRejectsForwardedWrites(t *testing.T) {
	c := newTestCluster(t, 2)
	gate, follower := newTestGate(c.nodes[0].s), c.nodes[1]
	follower.ok(201, "PUT", "/v1/contexts/chat", `{}`)
	body := `{"message":` + textMessage("hello") + `}`

	gate.lowestForwarded.Store(int32(overload.Append))
	follower.refused(503, "overloaded", "POST", "/v1/contexts/chat/messages?import=true", body)
	follower.refused(503, "overloaded", "POST", "/v1/contexts/chat/drafts/d1", `{}`)
	follower.ok(201, "POST", "/v1/contexts/chat/messages", body)

	gate.lowestForwarded.Store(int32(overload.Append) + 1)
	for _, path := range []string{"messages", "messages/upsert", "steps"} {
		rejection := follower.refused(503, "overloaded", "POST", "/v1/contexts/chat/"+path, body)
		assert.Equal(t, "1", rejection.header.Get("Retry-After"))
	}
	assert.Contains(t, follower.ok(200, "GET", "/v1/contexts/chat", ""), `"last_seq":1,`)
	assert.NotEqual(t, 503, follower.do("DELETE", "/v1/contexts/chat/drafts/d1", "").status, "it ends what has begun")
	for _, n := range c.nodes {
		eventually(t, func() bool { return n.s.load().Own().Writes == 0 && n.s.load().Forwarded().Writes == 0 })
	}
}

func TestFloodedLeaderFinishesWhatHasBegun(t *testing.T) {
	c := newTestCluster(t, 2)
	follower := c.nodes[1]
	body := `{"message":` + textMessage("hello") + `}`
	follower.ok(201, "POST", "/v1/contexts/chat/messages?create=true", body)
	newTestGate(c.nodes[0].s).lowestForwarded.Store(int32(overload.Append) + 1)

	reply := core.Request{Method: "POST", Target: "/v1/contexts/chat/messages", Key: "reply", Body: []byte(body)}
	response, err := follower.s.Transport(nodeItself).Do(t.Context(), reply)
	require.NoError(t, err)
	assert.Equal(t, 201, response.Status, "%s", response.Body)
	assert.Zero(t, response.RetryAfter)
	follower.refused(503, "overloaded", "POST", "/v1/contexts/chat/messages", body)
	follower.refused(503, "overloaded", "POST", "/v1/contexts/chat/messages?"+begunMark, body)
	assert.Contains(t, follower.ok(200, "GET", "/v1/contexts/chat", ""), `"last_seq":2,`)
}

func TestBegunRequestKeepsItsOwner(t *testing.T) {
	c := newTestCluster(t, 2)
	follower := c.nodes[1]
	follower.ok(201, "PUT", "/v1/contexts/chat", `{"metadata":{"user":"u7"}}`)
	newTestGate(c.nodes[0].s).lowestForwarded.Store(int32(overload.Append) + 1)
	for owner, status := range map[string]int{`{"user":"u7"}`: 201, `{"user":"u8"}`: 404} {
		reply := core.Request{Method: "POST", Target: "/v1/contexts/chat/messages", Owner: owner, Body: []byte(`{"message":` + textMessage("hello") + `}`)}
		response, err := follower.s.Transport(nodeItself).Do(t.Context(), reply)
		require.NoError(t, err)
		assert.Equal(t, status, response.Status, "%s", response.Body)
	}
}

// countingGate notes the unfinished writes whenever a leader is asked about one.
type countingGate struct {
	noGate
	note func()
}

func (g countingGate) AdmitForwarded(overload.Class) bool {
	g.note()
	return true
}

func TestForwardedWritesStayUnfinishedOnTheirFirstNode(t *testing.T) {
	c := newTestCluster(t, 2)
	var seen atomic.Value
	c.nodes[0].s.gate = countingGate{note: func() { seen.Store(c.nodes[1].s.load().Own()) }}
	c.nodes[1].ok(201, "PUT", "/v1/contexts/chat", `{}`)
	for query, want := range map[string]overload.Unfinished{
		"":             {Writes: 1, Appends: 1},
		"?create=true": {Writes: 1, Appends: 1},
		"?import=true": {Writes: 1}, // the leader then finds that it has no seq
	} {
		eventually(t, func() bool { return c.nodes[1].s.load().Own().Writes == 0 })
		seen.Store(overload.Unfinished{})
		c.nodes[1].do("POST", "/v1/contexts/chat/messages"+query, `{"message":`+textMessage("hello")+`}`)
		assert.Equal(t, want, seen.Load(), query)
	}
}

func TestTakenAppendsMeetTheGate(t *testing.T) {
	g, h := takingRig(t)
	gate := newTestGate(g.s)
	var answers []string
	takes := func() bool {
		calls := []cluster.Incoming{incoming(t, &answers, "POST", "/v1/contexts/c/messages", `{"message":`+textMessage("x")+`}`)}
		g.s.TakeForwarded(calls)
		return calls[0].Taken
	}
	assert.True(t, takes())
	assert.Equal(t, overload.Unfinished{Writes: 1, Appends: 1}, g.s.load().Forwarded())
	gate.lowestForwarded.Store(int32(overload.Append) + 1)
	assert.False(t, takes())
	h.finish(0, state.CodeOK)
	assert.Zero(t, g.s.load().Forwarded())
}

func TestCrowdedLeaderTakesOnlyShortAppends(t *testing.T) {
	g, h := takingRig(t)
	var answers []string
	takes := func(size int) bool {
		body := `{"message":` + textMessage(strings.Repeat("x", size)) + `}`
		calls := []cluster.Incoming{incoming(t, &answers, "POST", "/v1/contexts/c/messages", body)}
		g.s.TakeForwarded(calls)
		return calls[0].Taken
	}
	assert.True(t, takes(crowdedTakeMax))
	g.s.forwardedIn.Store(1000)
	assert.False(t, takes(crowdedTakeMax))
	assert.True(t, takes(200))
	for i := range h.subs {
		h.finish(i, state.CodeOK)
	}
}
