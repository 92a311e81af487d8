package httpd

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/gateway"
	"github.com/fastpaca/context-store/httpd/routertest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// meteredRouter counts the bytes that leaders send.
type meteredRouter struct {
	Router
	received *atomic.Int64
}

func (r meteredRouter) Forward(shard uint32, req, dst []byte, again bool, deadline time.Time) ([]byte, state.Code, bool) {
	answer, code, unsure := r.Router.Forward(shard, req, dst, again, deadline)
	r.received.Add(int64(len(answer)))
	return answer, code, unsure
}

// addPhotos gives the context "c" more than usualAllowance.
func (g *rig) addPhotos() {
	for range 2 {
		g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+photo(600_000)+`}`)
	}
}

func TestLeaderSendsNothingLargeToACallerWithoutRoom(t *testing.T) {
	var received atomic.Int64
	c := newTestCluster(t, 1, largeBodies)
	leader, router := c.nodes[0], &routertest.Router{Cluster: c.Cluster, Self: 1}
	follower := newIdleRig(t, func(cfg *Config) {
		cfg.Store, cfg.Router = &routertest.Replica{Memory: c.State, Router: router}, meteredRouter{router, &received}
	}).serveWithRoom(16 << 20)
	leader.addPhotos()
	reads := []string{"messages", "messages?view=live", "messages?seq=1", "tail", "context?format=openai", "tail?&allowance=99999999"}
	turn := func() string {
		return follower.ok(201, "POST", "/v1/contexts/c/messages?window=true", `{"message":`+shortQuestion+`}`)[:100]
	}

	release := follower.useUpRoom()
	for _, read := range reads {
		rejection := follower.refused(503, "overloaded", "GET", "/v1/contexts/c/"+read, "")
		require.NotContains(t, rejection.body, needsRoomField)
	}
	require.Contains(t, turn(), windowErrorField)
	require.Less(t, received.Load(), int64(retainBody))
	release()

	for _, read := range reads {
		want := leader.ok(200, "GET", "/v1/contexts/c/"+read, "")
		release = leader.useUpRoom() // the leader's own clients do not matter
		got := follower.do("GET", "/v1/contexts/c/"+read, "")
		release()
		require.True(t, want == got.body, "%s: %.200s", read, got.body)
		require.Empty(t, got.header.Get("Retry-After"))
	}
	require.Contains(t, turn(), windowField)
	require.Len(t, leader.client().History("c"), 4, "no append was repeated")
	follower.awaitRoomUse(0, 0)
	leader.awaitRoomUse(0, 0)
}

// slowRouter is a Router whose leader needs twice store.RouteWait for a large request or response.
type slowRouter struct{ Router }

func (r slowRouter) Forward(shard uint32, req, dst []byte, again bool, deadline time.Time) ([]byte, state.Code, bool) {
	answer, code, unsure := r.Router.Forward(shard, req, dst, again, deadline)
	isLarge := max(len(req), len(answer)) > usualAllowance
	if isLarge && time.Until(deadline) < 2*store.RouteWait {
		return dst, state.CodeTimeout, true
	}
	return answer, code, unsure
}

// A leader that has just taken over reads each file of a window from its disk.
func TestLeaderGetsTimeForLargeMessages(t *testing.T) {
	withGateway := withProvider(t, http.HandlerFunc(sayDone), new(gateway.Metrics))
	c := newTestCluster(t, 2, withGateway, largeBodies, func(cfg *Config) { cfg.Router = slowRouter{cfg.Router} })
	follower := c.nodes[1]
	follower.addPhotos()
	follower.ok(200, "POST", chatPathOf("c"), chatBody("m", false, shortQuestion))
	for _, question := range []string{shortQuestion, photo(usualAllowance + 100)} {
		require.Contains(t, follower.ok(201, "POST", "/v1/contexts/c/messages?window=true", `{"message":`+question+`}`)[:100], windowField)
	}
}

// A user says the same twice, and the second turn needs a retry. That must not replace the first turn.
func TestLargeForwardedTurnRemembersAFailedAttempt(t *testing.T) {
	var provider thinker
	var limited atomic.Bool
	withGateway := withProvider(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if limited.Load() {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		provider.ServeHTTP(w, r)
	}), new(gateway.Metrics))
	follower := newTestCluster(t, 2, withGateway).nodes[1]
	follower.addPhotos()
	request := follower.request("POST", chatPathOf("c"), chatBody("m", true, shortQuestion))
	require.Contains(t, follower.raw(request).body, "[DONE]")
	limited.Store(true)
	require.NotEqual(t, 200, follower.raw(request).status)
	limited.Store(false)
	retry := strings.Replace(request, "\r\n", "\r\nX-Stainless-Retry-Count: 1\r\n", 1)
	require.Contains(t, follower.raw(retry).body, "[DONE]")
	require.Equal(t, 2, strings.Count(follower.ok(200, "GET", "/v1/contexts/c/messages?view=live", ""), "And?"))
}
