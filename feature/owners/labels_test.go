package owners_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/feature"
)

func TestAnInvalidHeaderOpensNothing(t *testing.T) {
	withNodes(t, 1, nil, func(g rig) {
		g.seed("ann", "chat")
		before := g.state("chat")
		for _, value := range []string{
			"", " ", "{}", "null", "ann", `"ann"`, `["ann"]`, `{"user":null}`, `{"user":""}`, `{"user":{}}`, `{"user":["ann"]}`,
			`{"user":"ann"`, `{"user":"ann"}, {"user":"ann"}`, `{"user":"bob","user":"ann"}`, `{"a":1,"b":1,"c":1,"d":1,"e":1}`,
			`{"user":"` + strings.Repeat("a", 2048) + `"}`,
		} {
			got := g.with(value, "POST /v1/contexts/chat/messages", oneMessage) // in the form of the fast path
			require.Equal(t, 400, got.Status, value)
			require.Contains(t, got.Text, ownerHeader)
		}
		require.Equal(t, before, g.state("chat"))
		require.Empty(t, g.OK("GET", "/v1/contexts/chat", nil).Header.Get(checkedHeader))
	})
	_, err := feature.ParseOwner([]byte(ownerOf("ann")), []byte(ownerOf("bob")))
	require.Error(t, err, "a header that is sent twice")
}

func TestUnusualOwners(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		for i, spellings := range [][]string{
			{`{"user":7}`, `{"user":"7"}`, ` { "user" : 7 } `},
			{`{"user":"Zo\u00eb"}`, `{"user":"Zoë"}`, "{\"user\":\"Zo\xeb\"}"},
			{`{"a&b=] [":"x&y=%2 +~#\"\\"}`},
			{`{"shared":true,"n":1.5}`},
		} {
			id := fmt.Sprint("chat", i)
			follower := g.on(id, 1)
			for _, owner := range spellings {
				require.Equal(t, 201, follower.with(owner, "POST /v1/contexts/"+id+"/messages?create=true", oneMessage).Status, owner)
				list := follower.with(owner, "GET /v1/contexts", "").Fields().Get("contexts")
				require.Equal(t, 1, strings.Count(string(list), `"id":"chat`), owner)
				require.Contains(t, string(list), id)
			}
		}
	})
}

func TestANewContextGetsTheOwner(t *testing.T) {
	const settings = `{"token_budget":1234,"metadata":{"title":"T","user":"eve"},"merge_metadata":{"org":null}}`
	withNodes(t, 3, nil, func(g rig) {
		for i, c := range []struct {
			request, body string
			status        int
		}{
			{"PUT C", "SETTINGS", 201},
			{"POST C/create", "SETTINGS", 201},
			{"POST C/messages?create=true&window=true", `{"message":` + said + `,"context":SETTINGS}`, 201},
			{"POST C/messages/upsert?create=1", `{"messages":[` + said + `],"context":SETTINGS}`, 200},
			{"PUT C/messages/new?create=true", `{"message":` + said + `,"context":SETTINGS}`, 201},
			{"POST C/rewrite?create=true", `{"from_seq":1,"messages":[` + said + `],"context":SETTINGS}`, 200},
		} {
			id := fmt.Sprint("chat", i)
			request, _ := call{}.fill(c.request, id)
			got := g.on(id, i).as("ann", request, strings.Replace(c.body, "SETTINGS", settings, 1))
			require.Equal(t, c.status, got.Status, "%s: %s", request, got.Text)
			require.Equal(t, "metadata.user, merge_metadata.org", got.Header.Get("X-Fastpaca-Ignored"), request)
			require.JSONEq(t, `{"title":"T","user":"ann","org":7}`, g.metadata(id), request)
			require.Contains(t, g.OK("GET", testnode.ContextPath(id), nil).Text, `"token_budget":1234`)

			id += "-plain"
			request, _ = call{}.fill(c.request, id)
			g.on(id, i+1).want(c.status, "ann", request, strings.NewReplacer(`,"context":SETTINGS`, "", "SETTINGS", "").Replace(c.body))
			require.JSONEq(t, ownerOf("ann"), g.metadata(id), request)
		}
		g.want(201, "ann", "PUT /v1/contexts/once", "{}", "If-None-Match", "*")
		g.want(412, "ann", "PUT /v1/contexts/once", "{}", "If-None-Match", "*")
		g.want(404, "bob", "PUT /v1/contexts/once", "{}", "If-None-Match", "*")
		require.Contains(t, g.want(200, "ann", "POST /v1/conversations", `{"metadata":{"user":"eve"}}`), `"user":"ann"`)
	})
}

func TestAnOverruledValueIsNamed(t *testing.T) {
	const settingsHeader = "X-Fastpaca-Settings"
	withNodes(t, 1, nil, func(g rig) {
		g.seed("ann", "chat")
		f := func(want, request, body string, headers ...string) {
			t.Helper()
			got := g.as("ann", request, body, headers...)
			require.Equal(t, 2, got.Status/100, got.Text)
			require.Equal(t, want, got.Header.Get("X-Fastpaca-Ignored"), "%s %s", request, body)
			require.Equal(t, "ann", got.Fields().Object("metadata").Text("user"))
		}
		f("metadata.user, merge_metadata.org", "POST /v1/contexts/chat/fork", `{"id":"a","metadata":{"user":"bob"},"merge_metadata":{"org":null}}`)
		f("", "POST /v1/contexts/chat/fork", `{"id":"b","metadata":{"user":"ann","org":"7","title":"T"}}`)
		for _, request := range []string{"POST /v1/conversations", "POST /v1/conversations/chat"} {
			f("metadata.user", request, `{"metadata":{"user":"bob"}}`)
			f("metadata.user", request, `{"metadata":{}}`, settingsHeader, `{"metadata":{"user":"bob"}}`)
			f("", request, `{"metadata":{"user":"ann","title":"T"}}`, settingsHeader, `{"metadata":{"org":7}}`)
		}
		f("metadata.team", "POST /v1/conversations", `{"metadata":{"team":"b"}}`, settingsHeader, `{"owner":{"team":"a"}}`)
		f("metadata.team", "POST /v1/conversations", ``, settingsHeader, `{"owner":{"team":"a"},"metadata":{"team":"b"}}`)
	})
}

func TestARejectedRequestCreatesNothing(t *testing.T) {
	withNodes(t, 1, nil, func(g rig) {
		const path = "/v1/contexts/chat"
		g.want(400, "ann", "POST "+path+"/messages?create=true", `{"message":7}`)
		g.want(400, "ann", "POST "+path+"/messages?create=true", `{"message":`+said+`,"context":{"metadata":7}}`)
		g.want(400, "ann", "POST "+path+"/messages?create=maybe", oneMessage)
		g.want(409, "ann", "POST "+path+"/messages?create=true", `{"message":`+said+`,"if_version":3}`)
		g.want(404, "ann", "POST "+path+"/messages?create=true&if_incarnation=1.0", oneMessage)
		g.want(404, "ann", "POST "+path+"/messages", oneMessage)
		g.want(400, "ann", "PUT "+path, `{"metadata":{},"metadata":{"user":"eve"}}`)
		g.want(400, "ann", "PUT "+path+"?created_at=2020-01-01T00:00:00Z", `{}`)
		g.want(204, "ann", "GET "+path+"/drafts/d/ui-stream", "")
		require.Empty(t, g.Listed(""))
	})
}

func TestConcurrentFirstRequestsShareAChat(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		var all sync.WaitGroup
		for i := range 6 {
			all.Go(func() {
				assert.Equal(t, 201, g.on("chat", i).as("ann", "POST /v1/contexts/chat/messages?create=true", oneMessage).Status)
			})
			all.Go(func() {
				assert.Less(t, g.on("chat", i).as("ann", "PUT /v1/contexts/chat", `{"token_budget":900}`).Status, 300)
			})
		}
		all.Wait()
		require.Len(t, g.History("chat"), 6)
	})
}

func TestTheCallersOwnPreconditionStillHolds(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		for offset := range 2 {
			id := fmt.Sprint("chat", offset)
			path, node := testnode.ContextPath(id), g.on(id, offset)
			g.seed("ann", id)
			pin := "?if_incarnation=" + g.OK("GET", path+"?incarnation=true", nil).Fields().Text("incarnation")
			node.want(201, "ann", "POST "+path+"/messages"+pin, oneMessage)
			node.want(404, "bob", "POST "+path+"/messages"+pin, oneMessage)
			g.OK("POST", path+"/purge", nil)
			g.seed("ann", id)
			node.want(404, "ann", "POST "+path+"/messages"+pin, oneMessage)
			node.want(404, "ann", "POST "+path+"/purge"+pin, "")
			require.Len(t, g.History(id), 3)
		}
	})
}

func TestAChatThatIsHandedOverIsTheNewOwners(t *testing.T) {
	withNodes(t, 3, nil, func(g rig) {
		g.seed("ann", "chat")
		events := g.on("chat", 1).follow("ann", "/v1/contexts/chat/events?cursor=0")
		events("secret of ann")
		g.seed("ann", "idle")
		idle := g.follow("ann", "/v1/contexts/idle/events")
		for _, id := range []string{"chat", "idle"} {
			g.OK("PATCH", testnode.ContextPath(id)+"/metadata", `{"metadata":{"user":"bob"}}`)
		}
		g.want(201, "bob", "POST /v1/contexts/chat/messages", `{"message":{"role":"user","content":"written by bob"}}`)
		for _, until := range []func(string) (string, bool){events, idle} {
			text, ended := until("bob")
			require.True(t, ended, text)
		}
		g.want(404, "ann", "GET /v1/contexts/chat/tail", "")
	})
}

// fork returns the id of a new member of the family of a user's chat.
func (g rig) fork(user, root string) string {
	created, err := time.Parse(time.RFC3339, g.OK("GET", testnode.ContextPath(root), nil).Fields().Text("created_at"))
	require.NoError(g.T, err)
	id := feature.ForkPrefix(root, created.UnixMilli()) + "00000000000a"
	g.want(201, user, "POST "+testnode.ContextPath(root)+"/fork", `{"id":"`+id+`"}`)
	return id
}

func TestFamiliesStayWithTheirOwner(t *testing.T) {
	withNodes(t, 1, nil, func(g rig) {
		g.seed("ann", "chat")
		g.seed("bob", "his")
		fork := g.fork("ann", "chat")
		sibling := strings.TrimSuffix(fork, "a") + "b"
		g.want(404, "bob", "PUT "+testnode.ContextPath(sibling), "{}")
		g.want(404, "bob", "POST "+testnode.ContextPath(sibling)+"/messages?create=true", oneMessage)
		g.want(404, "bob", "POST /v1/contexts/his/fork", `{"id":"`+sibling+`"}`)
		g.want(404, "bob", "POST /v1/contexts/his/fork", `{"id":"chat"}`)

		g.want(200, "ann", "PATCH /v1/contexts/chat/metadata", `{"metadata":{"title":"Renamed"}}`)
		require.Contains(t, g.metadata(fork), "Renamed")

		// The root expires, and its id still leads to the fork.
		g.OK("PUT", "/v1/contexts/chat", `{"ttl_seconds":60}`)
		g.Eventually(func() bool {
			g.OK("POST", testnode.ContextPath(fork)+"/messages", oneMessage)
			time.Sleep(10 * time.Second)
			return g.Do("GET", "/v1/contexts/chat", nil).Status == 404
		})
		before := g.state("chat")
		g.as("bob", "DELETE /v1/contexts/chat", "")
		g.as("bob", "POST /v1/contexts/chat/purge", "")
		require.NotContains(t, g.want(200, "bob", "POST /v1/purges", `{"context_id":"chat","dry_run":true}`), fork)
		require.Equal(t, before, g.state("chat"))
		g.as("ann", "POST /v1/contexts/chat/purge", "")
		require.Equal(t, []string{"his"}, g.Listed(""))
	})
}

func TestARepeatedPurgeGetsItsReceipt(t *testing.T) {
	withNodes(t, 1, nil, func(g rig) {
		g.seed("ann", "chat")
		g.fork("ann", "chat")
		for range 2 {
			require.Contains(t, g.want(202, "ann", "POST /v1/contexts/chat/purge", ""), "purged_at")
		}
		require.Contains(t, g.want(200, "ann", "GET /v1/contexts/chat/erasure", ""), "purged_at")
		require.Empty(t, g.Listed(""))
		g.want(404, "ann", "POST /v1/contexts/never/purge", "")
	})
}
