package owners_test

import (
	"fmt"
	"slices"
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

var asAnn = ownerHeader + ": " + ownerOf("ann")

// overtaken is a store in which another command can get into the log just ahead of the next one.
type overtaken struct {
	httpd.Store
	ahead *atomic.Pointer[func()]
}

func (s overtaken) Do(n uint32, r *shard.Request) {
	if overtake := s.ahead.Swap(nil); overtake != nil {
		(*overtake)()
	}
	s.Store.Do(n, r)
}

// race is a leader and a follower over such a store.
type race struct {
	*httpdtest.Cluster
	backEnd *httpdtest.Rig
	ahead   atomic.Pointer[func()]
	chats   int
}

func newRace(t *testing.T) *race {
	r := &race{}
	r.Cluster = httpdtest.NewCluster(t, 2, httpdtest.WithTokens, func(cfg *httpd.Config) { cfg.Store = overtaken{cfg.Store, &r.ahead} })
	r.backEnd = r.Nodes[0].With("key")
	return r
}

// newChat gives Ann a chat with all that chatRoutes name.
func (r *race) newChat() (id string) {
	r.chats++
	id = fmt.Sprint("c", r.chats, "-")
	path := "/v1/contexts/" + id
	r.backEnd.OK(201, "PUT", path, `{"metadata":`+ownerOf("ann")+`}`)
	chat := []string{apiclient.Message("m1", "user", "a"), apiclient.Message("m2", "assistant", "b"), apiclient.Message("m3", "user", "c")}
	r.backEnd.OK(201, "POST", path+"/messages", `{"messages":[`+strings.Join(chat, ",")+`]}`)
	r.backEnd.Do("POST", path+"/summaries", `{"through_seq":1,"messages":[`+apiclient.TextMessage("s")+`]}`).Want(r.backEnd.T, 200, 201)
	r.backEnd.OK(200, "POST", path+"/drafts/d", `{"offset":0,"chunks":[{"type":"start"}]}`)
	return id
}

// patchDuring merges metadata into a context after send has passed all checks, and before its first command.
// It returns the status of send, and whether the context has changed after the patch. Without a command, the status is 0.
func (r *race) patchDuring(id, metadata string, send func() int) (status int, changed bool) {
	path, patched := "/v1/contexts/"+id, make(chan string, 1)
	describe := func() string { return r.backEnd.Do("GET", path+"?state=true", "").Body }
	patch := func() {
		r.backEnd.OK(200, "PATCH", path+"/metadata", `{"metadata":`+metadata+`}`)
		patched <- describe()
	}
	r.ahead.Store(&patch)
	status = send()
	if r.ahead.Swap(nil) != nil {
		return 0, false
	}
	return status, <-patched != describe()
}

// requireChecked has a write meet a transfer, and then a new title, on each node.
func (r *race) requireChecked(key, route string, c call, headers ...string) {
	t := r.backEnd.T
	for i, node := range r.Nodes {
		where := fmt.Sprint(route, c, headers, " on node ", i)
		meet := func(metadata string) (status int, changed bool) {
			id := r.newChat()
			request, body := c.fill(route, id)
			method, path, _ := strings.Cut(request, " ")
			return r.patchDuring(id, metadata, func() int { return node.With(key).Do(method, path, body, headers...).Status })
		}
		status, changed := meet(`{"user":"bob"}`)
		require.False(t, changed, where)
		require.Equal(t, 404, status, where)

		status, _ = meet(`{"title":"New"}`)
		if status != ownErrors[route] {
			require.Equal(t, 2, status/100, where)
		}
	}
}

func TestATransferOvertakesAWrite(t *testing.T) {
	r := newRace(t)
	eachCall("", func(route string, c call, _ string) {
		// A fork only reads its source. TestATransferOvertakesTheCopyOfAFork has its writes.
		writesChat := !strings.HasPrefix(route, "GET") && !slices.Contains([]string{"POST C/context/preview", "POST C/drafts/{key}", "POST C/fork"}, route)
		if writesChat {
			r.requireChecked("key", route, c, asAnn)
		}
	})
}

func TestATransferOvertakesTheWriteOfAnOwnerInTheSettings(t *testing.T) {
	r := newRace(t)
	eachCall("", func(route string, c call, _ string) {
		if isProviderRoute(route) && !strings.HasPrefix(route, "GET") {
			r.requireChecked("key", route, c, `X-Fastpaca-Settings: {"owner":{"user":"ann"}}`)
		}
	})
}

func TestATransferOvertakesTheWriteOfAToken(t *testing.T) {
	r := newRace(t)
	for _, scope := range []string{"send", "append"} {
		token := r.backEnd.Token(`{"metadata":{"user":"ann"},"scopes":["` + scope + `"]}`)
		for route, c := range map[string]call{
			"POST C/messages":                   {body: oneMessage},
			"POST C/messages/upsert":            {body: `{"on_same_id":"skip","messages":[` + said + `]}`},
			"POST /v1/conversations/{id}/items": chatRoutes["POST /v1/conversations/{id}/items"][0],
		} {
			r.requireChecked(token, route, c)
		}
		// The token's holder cannot replace the precondition between nodes by one that always holds.
		always := fmt.Sprintf("?if_owner=%x", state.NewMatch(1, state.AnyStatus, []state.Pair{{Name: []byte("org"), Value: []byte("7")}}))
		r.requireChecked(token, "POST C/messages", call{always, oneMessage})
	}
}

func TestATransferOvertakesTheCopyOfAFork(t *testing.T) {
	r := newRace(t)
	for _, node := range r.Nodes {
		id := r.newChat()
		transfer := func() { r.backEnd.OK(200, "PATCH", "/v1/contexts/"+id+"copy/metadata", `{"metadata":{"user":"bob"}}`) }
		letCreate := func() { r.ahead.Store(&transfer) }
		r.ahead.Store(&letCreate)
		node.With("key").OK(404, "POST", "/v1/contexts/"+id+"/fork", `{"id":"`+id+`copy"}`, asAnn)
		require.Empty(t, r.backEnd.History(id+"copy"))
	}
}

// The id has an older receipt, which must not pass for that of this purge.
func TestAnOvertakenPurgeGetsNoReceipt(t *testing.T) {
	r := newRace(t)
	id := r.newChat()
	path := "/v1/contexts/" + id
	r.backEnd.OK(202, "POST", path+"/purge", "")
	r.backEnd.OK(201, "PUT", path, `{"metadata":`+ownerOf("ann")+`}`)
	status, _ := r.patchDuring(id, `{"user":"bob"}`, func() int { return r.backEnd.Do("POST", path+"/purge", "", asAnn).Status })
	require.Equal(t, 404, status)
}

func TestOwnersWriteDuringAnUpgrade(t *testing.T) {
	g := httpdtest.NewAt(t, state.ServedRules)
	r := &race{backEnd: g}
	eachCall("", func(route string, c call, _ string) {
		if strings.HasPrefix(route, "GET") || ownErrors[route] != 0 {
			return
		}
		request, body := c.fill(route, r.newChat())
		method, path, _ := strings.Cut(request, " ")
		require.Equal(t, 404, g.Do(method, path, body, ownerHeader+": "+ownerOf("bob")).Status, request)
		require.Equal(t, 2, g.Do(method, path, body, asAnn).Status/100, request)
	})
}
