package httpd

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestListsTakeRoomBeforeTheyGather(t *testing.T) {
	suite.Sequential(t) // the race detector also adds to the allocations
	const count = 80
	c := newTestCluster(t, 2, largeBodies)
	settings := `{"metadata":{"title":"` + strings.Repeat("long ", 20_000) + `"}}`
	for i := range count {
		c.nodes[0].ok(201, "PUT", fmt.Sprint("/v1/contexts/c", i), settings)
	}
	for _, g := range c.nodes {
		g.s.room, g.s.roomWait = quota.NewRoom(1<<30), 0
		get := func(target string, status int) (body []byte, allocated uint64) {
			var before, after runtime.MemStats
			ctx := requestCtx("GET", target, "", "Host: localhost")
			runtime.ReadMemStats(&before)
			g.s.handle(ctx)
			runtime.ReadMemStats(&after)
			require.Equal(t, status, ctx.Response.StatusCode(), target)
			return ctx.Response.Body(), after.TotalAlloc - before.TotalAlloc
		}
		_, ids := g.contextsOf(1000)
		require.Len(t, ids, count)
		body, _ := get("/v1/contexts?order=id", 200)
		require.Len(t, jsonscan.List(jsonscan.Lookup(body, "contexts")), count)

		others := g.s.room.Share(quota.Caller{})
		others.Set(1 << 30)
		for _, target := range []string{"/v1/contexts", "/v1/contexts?order=id"} {
			_, allocated := get(target, 503)
			// Buffers that grow allocate several times their size, on both nodes.
			require.Less(t, allocated, uint64(2*len(body)), target)
		}
		get("/v1/contexts?prefix=none", 200)
	}
}
