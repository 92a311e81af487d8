package fork_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd"
	"github.com/fastpaca/context-store/httpd/httpdtest"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// stallingStore calls stall before the nth access to the context "fork", be it a read or a write.
type stallingStore struct {
	httpd.Store
	accesses atomic.Int64
	nth      int64
	stall    func()
}

func (s *stallingStore) access() {
	if s.accesses.Add(1) == s.nth {
		s.stall()
	}
}

func (s *stallingStore) Do(n uint32, r *shard.Request) {
	s.access()
	s.Store.Do(n, r)
}

func (s *stallingStore) Read(id []byte, v *state.View) state.Code {
	if string(id) == "fork" {
		s.access()
	}
	return s.Store.Read(id, v)
}

// forkLate has a node stall at each step of a fork in turn. Meanwhile another node completes the
// same fork, and change runs. The first node must then respond with status and write nothing.
func forkLate(t *testing.T, status int, change func(g *httpdtest.Rig)) {
	for _, rules := range []uint32{state.ServedRules, state.NewestRules} {
		// The first two accesses look for the fork and create it, and the third learns its
		// incarnation.
		nth := int64(4)
		for stallFork(t, rules, nth, status, change) {
			nth++
		}
		require.Greater(t, nth, int64(10))
	}
}

// stallFork is one round of forkLate. It returns false if the fork has fewer than nth accesses.
func stallFork(t *testing.T, rules uint32, nth int64, status int, change func(g *httpdtest.Rig)) (stalled bool) {
	g := httpdtest.NewAt(t, rules)
	g.OK(201, "PUT", "/v1/contexts/c", `{"token_budget":40,"policy":{"strategy":"last_n","config":{"limit":3}}}`)
	for i := range 10 {
		g.OK(201, "POST", "/v1/contexts/c/messages", `{"message":`+apiclient.TextMessage(fmt.Sprint("Message ", i, " of user u1."))+`}`)
		if i == 1 {
			g.OK(200, "POST", "/v1/contexts/c/compact", `{"replacement":[]}`)
		}
	}
	g.OK(200, "POST", "/v1/contexts/c/summaries", `{"through_seq":8,"messages":[`+apiclient.TextMessage("Secret.")+`]}`)
	whole := func() string {
		return g.OK(200, "GET", "/v1/contexts/fork?state=true", "") + g.OK(200, "GET", "/v1/contexts/fork/context", "")
	}

	var want string
	store := &stallingStore{Store: g.Store, nth: nth}
	store.stall = func() {
		g.Fork("c", `{"id":"fork"}`)
		change(g)
		want = whole()
	}
	late := httpdtest.New(t, httpdtest.WithStore(store))
	a := late.Do("POST", "/v1/contexts/c/fork", `{"id":"fork"}`)
	if store.accesses.Load() < nth {
		return false
	}
	require.Equal(t, want, whole(), "version %d, access %d", rules, nth)
	require.Equal(t, status, a.Status, "version %d, access %d: %s", rules, nth, a.Body)
	return true
}

func TestLateForkKeepsASummaryPurged(t *testing.T) {
	forkLate(t, 201, func(g *httpdtest.Rig) {
		g.OK(202, "POST", "/v1/contexts/fork/summaries/purge", "")
	})
}

func TestLateForkLeavesANewContextAlone(t *testing.T) {
	forkLate(t, 409, func(g *httpdtest.Rig) {
		g.OK(202, "POST", "/v1/contexts/fork/purge", "")
		g.OK(201, "PUT", "/v1/contexts/fork", `{"metadata":{"user":"u2"}}`)
	})
}

// TestResumedForkKeepsASummaryPurged from the incomplete fork.
func TestResumedForkKeepsASummaryPurged(t *testing.T) {
	g := httpdtest.New(t)
	g.CreateLong("c", 3)
	g.OK(200, "POST", "/v1/contexts/c/summaries", `{"through_seq":2,"messages":[`+apiclient.TextMessage("Secret.")+`]}`)
	interrupted := g.Hooked(func(int64) state.Code {
		if strings.Contains(g.Do("GET", "/v1/contexts/fork/context", "").Body, "Secret.") {
			return state.CodeUnavailable
		}
		return state.CodeOK
	})
	interrupted.Refused(503, "unavailable", "POST", "/v1/contexts/c/fork", `{"id":"fork"}`)
	g.OK(202, "POST", "/v1/contexts/fork/summaries/purge", "")
	g.Fork("c", `{"id":"fork"}`)
	require.NotContains(t, g.OK(200, "GET", "/v1/contexts/fork/context", ""), "Secret.")
}

// TestForkOmitsWhatItsSourcePurgesMeanwhile, although the tally that it has read has the text.
func TestForkOmitsWhatItsSourcePurgesMeanwhile(t *testing.T) {
	for _, purge := range []string{"/summaries/purge", "/messages/rules/purge"} {
		g := httpdtest.New(t)
		g.OK(201, "POST", "/v1/contexts/c/messages?create=true",
			`{"messages":[`+apiclient.Message("rules", "system", "Rules.")+`,`+apiclient.Message("2", "user", "2")+`,`+apiclient.Message("3", "user", "3")+`]}`)
		g.OK(200, "POST", "/v1/contexts/c/summaries", `{"through_seq":2,"messages":[`+apiclient.TextMessage("So far.")+`]}`)
		busy := g.Meanwhile(1, func() { g.OK(202, "POST", "/v1/contexts/c"+purge, "") })
		busy.Fork("c", `{"id":"fork"}`)
		require.Equal(t, served(g.Client, "c", ""), served(g.Client, "fork", ""), purge)
	}
}
