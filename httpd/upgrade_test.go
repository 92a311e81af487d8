package httpd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/storetest"
)

func TestOlderVersionsAreNotServed(t *testing.T) {
	store := storetest.NewOldMemory()
	store.Raise(state.ServedRules - 1)
	store.PutOwned("c", "alice")
	g := newRig(t, func(c *Config) { c.Store = store })
	message := `{"message":` + textMessage("hello") + `}`
	writes := store.Writes.Load()
	for _, r := range [][3]string{
		{"GET", "", ""}, {"GET", "/context", ""}, {"GET", "/messages", ""},
		{"PUT", "", `{}`}, {"POST", "/messages", message}, {"PATCH", "/metadata", `{"metadata":{"a":1}}`},
		{"DELETE", "", ""}, {"POST", "/restore", ""}, {"POST", "/purge", ""},
	} {
		refusal := g.refused(503, "unavailable", r[0], "/v1/contexts/c"+r[1], r[2])
		require.Contains(t, refusal.message(), "FASTPACA_UPGRADE", "%v", r)
	}
	require.Equal(t, writes, store.Writes.Load())

	store.Raise(state.ServedRules)
	g.ok(201, "POST", "/v1/contexts/c/messages", message)
}

// otherLeader gives one response to every forwarded request.
type otherLeader struct {
	Router
	body string
}

func (*otherLeader) Local(uint32) bool { return false }

func (*otherLeader) LostShards() state.ShardSet { return state.ShardSet{} }

func (o *otherLeader) Forward(_ uint32, _, dst []byte, _ bool, _ time.Time) (_ []byte, _ state.Code, unsure bool) {
	var r fasthttp.Response
	r.SetStatusCode(fasthttp.StatusNotFound)
	r.Header.SetContentType("application/json")
	r.SetBodyString(o.body)
	return appendAnswer(dst, &r), state.CodeOK, false
}

func TestRouteThatThePreviousReleaseLacks(t *testing.T) {
	leader := &otherLeader{body: `{"error":"not_found","message":"unknown path"}`}
	g := newRig(t, func(c *Config) { c.Router = leader })
	require.Contains(t, g.refused(503, "unavailable", "POST", "/v1/contexts/c/restore", "").message(), "finish the upgrade")

	leader.body = `{"error":"context_not_found","message":"no context has this id"}`
	g.refused(404, "context_not_found", "POST", "/v1/contexts/c/restore", "")
}
