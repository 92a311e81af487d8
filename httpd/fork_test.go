package httpd

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	forks "github.com/fastpaca/context-store/feature/fork"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// fork asks for a copy until it is complete.
func (g *rig) fork(source, body string) string {
	g.t.Helper()
	var a *answer
	require.Eventually(g.t, func() bool {
		a = g.do("POST", "/v1/contexts/"+source+"/fork", body)
		return a.status != 202
	}, time.Minute, time.Millisecond)
	return a.want(g.t, 201)
}

// said are the messages of a context as people see them, without the seqs.
func (g *rig) said(id string) (messages []string) {
	g.t.Helper()
	for from := "1"; from != "null"; {
		var page struct {
			Messages []json.RawMessage
			Next     json.RawMessage `json:"next_seq"`
		}
		text := g.ok(200, "GET", "/v1/contexts/"+id+"/messages?view=live&limit=1000&from_seq="+from, "")
		require.NoError(g.t, json.Unmarshal([]byte(text), &page))
		for _, m := range page.Messages {
			_, rest, _ := strings.Cut(string(m), ",")
			messages = append(messages, rest)
		}
		from = string(page.Next)
	}
	return messages
}

// TestForkIsByteIdentical: messages that a decoder and an encoder in between would change, one of
// them nested as deep as can be.
func TestForkIsByteIdentical(t *testing.T) {
	g := newRig(t)
	g.ok(201, "PUT", "/v1/contexts/a%20%3F%C3%A9", "")
	for _, m := range oddMessages {
		g.ok(201, "POST", "/v1/contexts/a%20%3F%C3%A9/messages", `{"message":`+m+`}`)
	}
	g.fork("a%20%3F%C3%A9", `{"id":"b \u0025é"}`)
	require.Equal(t, g.history("a%20%3F%C3%A9"), g.history("b%20%25%C3%A9"))
}

// TestForkNeedsTheUpgrade: an older leader would not know what only creates a context.
func TestForkNeedsTheUpgrade(t *testing.T) {
	g := newRig(t, func(c *Config) { c.Store = newOldStore() })
	g.long("chat", 3)
	require.Contains(t, g.refused(503, "unavailable", "POST", "/v1/contexts/chat/fork", `{"id":"new"}`).message(), "upgrade")
	g.refused(404, "context_not_found", "GET", "/v1/contexts/new", "")
}

// long makes a context of n messages of different sizes.
func (g *rig) long(id string, n int) {
	g.ok(201, "PUT", "/v1/contexts/"+id, "")
	for first := 1; first <= n; first += 500 {
		var batch []string
		for i := first; i < min(first+500, n+1); i++ {
			batch = append(batch, textMessage(fmt.Sprint(i, strings.Repeat("x", i%97))))
		}
		g.ok(201, "POST", "/v1/contexts/"+id+"/messages", `{"messages":[`+strings.Join(batch, ",")+`]}`)
	}
}

// hookedStore calls before with the number of each write.
type hookedStore struct {
	Store
	writes atomic.Int64
	before func(n int64) state.Code // another code than CodeOK is the write's outcome
}

func (s *hookedStore) Do(n uint32, r *shard.Request) {
	if code := s.before(s.writes.Add(1)); code != state.CodeOK {
		r.Result = state.Result{Code: code}
		return
	}
	s.Store.Do(n, r)
}

// hooked is a server over the data of g that another one serves, too.
func (g *rig) hooked(before func(n int64) state.Code) *rig {
	return newRig(g.t, func(c *Config) { c.Store = &hookedStore{Store: g.store, before: before} })
}

// meanwhile is hooked, where others do something before the nth write.
func (g *rig) meanwhile(nth int64, do func()) *rig {
	return g.hooked(func(n int64) state.Code {
		if n == nth {
			do()
		}
		return state.CodeOK
	})
}

// TestForkGoesOn: whatever cuts a copy off, nobody takes it for a whole one, and the same request
// to another node completes it.
func TestForkGoesOn(t *testing.T) {
	g := newRig(t)
	g.long("chat", 2500)
	g.do("POST", "/v1/contexts/chat/rewrite", `{"from_seq":2400,"messages":[`+textMessage("end")+`]}`).want(t, 200)
	all := g.said("chat")
	require.Len(t, all, 2400)
	for name, code := range map[string]state.Code{"no-leader": state.CodeUnavailable, "unsure": state.CodeTimeout, "full": state.CodeStorageFull} {
		first := g.hooked(func(n int64) state.Code {
			if n == 3 {
				return code
			}
			return state.CodeOK
		})
		require.Equal(t, 503, first.do("POST", "/v1/contexts/chat/fork", `{"id":"`+name+`"}`).status)
		half := g.ok(200, "GET", "/v1/contexts/"+name, "")
		require.Contains(t, half, `"fork_copying":"`)
		require.Contains(t, half, `"last_seq":1000,`)
		g.refused(409, "conflict", "POST", "/v1/contexts/"+name+"/fork", `{"id":"half"}`)
		g.ok(201, "POST", "/v1/contexts/chat/messages", `{"message":`+textMessage("later")+`}`)
		require.NotContains(t, g.fork("chat", `{"id":"`+name+`"}`), "fork_copying")
		require.Equal(t, all, g.said(name))
		all = g.said("chat")
	}
}

// TestForkOfAStoppedNode: Shutdown ends copies, and waits for them.
func TestForkOfAStoppedNode(t *testing.T) {
	g := newRig(t)
	g.long("chat", 3000)
	var first *rig
	stopped := make(chan error, 1)
	first = g.hooked(func(n int64) state.Code {
		if n == 2 {
			go func() { stopped <- first.s.Shutdown(t.Context()) }()
			for !first.s.draining.Load() {
				time.Sleep(time.Millisecond)
			}
		}
		return state.CodeOK
	})
	first.s.forkWait = 0
	a := first.do("POST", "/v1/contexts/chat/fork", `{"id":"new"}`)
	require.Contains(t, []int{202, 503}, a.status, a.body)
	require.NoError(t, <-stopped)
	require.Zero(t, first.s.forks.Len())
	require.Contains(t, g.ok(200, "GET", "/v1/contexts/new", ""), `"last_seq":1000,`)
	g.fork("chat", `{"id":"new"}`)
	require.Equal(t, g.said("chat"), g.said("new"))
}

// TestForkIsNotMixed: what others do meanwhile to the source or the copy never gets into it.
func TestForkIsNotMixed(t *testing.T) {
	g := newRig(t)
	g.long("chat", 3000)
	all := g.said("chat")
	edited := g.meanwhile(3, func() {
		g.do("DELETE", "/v1/contexts/chat/messages?seq=2500", "").want(t, 200)
	})
	edited.fork("chat", `{"id":"new"}`)
	require.Equal(t, all, g.said("new"), "as it was when the copy began")

	broken := g.hooked(func(n int64) state.Code {
		if n == 3 {
			return state.CodeUnavailable
		}
		return state.CodeOK
	})
	require.Equal(t, 503, broken.do("POST", "/v1/contexts/chat/fork", `{"id":"edited"}`).status)
	g.do("DELETE", "/v1/contexts/chat/messages?seq=1", "").want(t, 200)
	require.Contains(t, g.refused(409, "conflict", "POST", "/v1/contexts/chat/fork", `{"id":"edited"}`).message(), "purge")

	foreign := g.meanwhile(3, func() {
		g.ok(201, "POST", "/v1/contexts/foreign/messages", `{"message":`+textMessage("hello?")+`}`)
	})
	for _, on := range []*rig{foreign, g} {
		require.Contains(t, on.refused(409, "conflict", "POST", "/v1/contexts/chat/fork", `{"id":"foreign"}`).message(), "written")
	}
	require.Len(t, g.said("foreign"), 1001)
}

// TestForksAreBounded: requests for the same copy share it, and too many copies are refused.
func TestForksAreBounded(t *testing.T) {
	hold := make(chan struct{})
	source := newRig(t)
	source.long("chat", 10)
	g := source.hooked(func(int64) state.Code { <-hold; return state.CodeOK })
	g.s.forkWait = 0
	fork := func(i int) string { return fmt.Sprintf(`{"id":"copy%d"}`, i) }
	path := "/v1/contexts/chat/fork"
	for range 2 {
		for i := range forks.MaxForks {
			g.refused(503, "unavailable", "POST", path, fork(i)) // not created yet
		}
	}
	g.refused(503, "overloaded", "POST", path, fork(forks.MaxForks))
	g.refused(409, "conflict", "POST", path, `{"id":"copy0","through_seq":5}`)
	close(hold)
	for i := range forks.MaxForks + 1 {
		source.fork("chat", fork(i)) // beside the other node, which may still be at it
		require.Equal(t, source.said("chat"), source.said(fmt.Sprint("copy", i)))
	}
}

// TestForkInACluster: any node makes a copy, also while the leader changes.
func TestForkInACluster(t *testing.T) {
	var c *testCluster
	var writes atomic.Int64
	c = newTestCluster(t, 3, func(cfg *Config) {
		cfg.Store = &hookedStore{Store: cfg.Store, before: func(int64) state.Code {
			if n := writes.Add(1); n > 6 && n%3 == 0 {
				c.leader.Store(int32(n % 2))
			}
			return state.CodeOK
		}}
	})
	c.nodes[0].long("chat", 1500)
	for i, g := range c.nodes {
		id := fmt.Sprint("copy", i)
		g.fork("chat", `{"id":"`+id+`"}`)
		require.Equal(t, g.said("chat"), g.said(id))
		require.Equal(t, g.ok(200, "GET", "/v1/contexts/"+id, ""), c.nodes[(i+1)%3].fork("chat", `{"id":"`+id+`"}`))
	}
}

// TestForkWhileAMessageIsPurged: the copy does not show what the source has lost meanwhile.
func TestForkWhileAMessageIsPurged(t *testing.T) {
	g := newRig(t)
	g.long("chat", 2500)
	busy := g.meanwhile(2, func() { // the first batch of the copy
		g.ok(202, "POST", "/v1/contexts/chat/messages/purge?seq=2300", "")
	})
	busy.ok(201, "POST", "/v1/contexts/chat/fork", `{"id":"copy"}`)
	require.Len(t, g.said("chat"), 2499)
	require.Equal(t, g.said("chat"), g.said("copy"))
}

// TestForkWhileTheSourceIsPurged: nobody gets a copy that is half of one conversation and half of
// the next one with its id.
func TestForkWhileTheSourceIsPurged(t *testing.T) {
	g := newRig(t)
	g.long("chat", 2500)
	busy := g.meanwhile(2, func() { // the first batch of the copy
		g.ok(202, "POST", "/v1/contexts/chat/purge", "")
		g.long("chat", 2600)
	})
	require.Contains(t, busy.refused(409, "conflict", "POST", "/v1/contexts/chat/fork", `{"id":"copy"}`).message(), "purge the incomplete fork")
	require.Contains(t, g.ok(200, "GET", "/v1/contexts/copy", ""), "fork_copying")
	g.refused(409, "conflict", "POST", "/v1/contexts/chat/fork", `{"id":"copy"}`)
}

// TestSmallForksQueue: forks beyond those that copy at a time wait instead of failing.
func TestSmallForksQueue(t *testing.T) {
	source := newRig(t)
	source.long("chat", 20)
	hold := make(chan struct{})
	g := source.hooked(func(int64) state.Code { <-hold; return state.CodeOK })
	g.s.forkWait = time.Minute
	statuses := make(chan int, 16)
	for i := range cap(statuses) {
		go func() { statuses <- g.do("POST", "/v1/contexts/chat/fork", fmt.Sprintf(`{"id":"copy%d"}`, i)).status }()
	}
	require.Eventually(t, func() bool { return g.s.forks.Len() == cap(statuses) }, 15*time.Second, time.Millisecond)
	close(hold)
	for range cap(statuses) {
		require.Equal(t, 201, <-statuses)
	}
}
