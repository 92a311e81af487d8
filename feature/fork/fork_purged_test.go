package fork_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/httpd/httpdtest"
	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// staleChat is the body of an upsert by a client that has not seen any purge.
var staleChat = `{"messages":[` + apiclient.Message("m1", "user", "Hi.") + `,` + apiclient.Message("secret-id", "assistant", "secret text") + `,` + apiclient.Message("m3", "user", "Bye.") + `]}`

// purgedChat stores staleChat and purges its second message.
func purgedChat(g *apiclient.Client, id string) {
	g.OK(200, "POST", "/v1/contexts/"+id+"/messages/upsert?create=true", staleChat)
	g.OK(202, "POST", "/v1/contexts/"+id+"/messages/secret-id/purge", "")
}

// skipsPurged checks that a copy of purgedChat neither shows the message nor accepts it again.
func skipsPurged(g *apiclient.Client, id string) {
	g.T.Helper()
	path := "/v1/contexts/" + id
	require.Contains(g.T, g.OK(200, "POST", path+"/messages/upsert", staleChat), `{"seq":0,"status":"skipped","token_estimate":0,"reason":"purged"}`, id)
	require.Equal(g.T, []string{"Hi.", "Bye."}, apiclient.Texts(g.T, g.OK(200, "GET", path+"/context", "")), id)
	require.NotContains(g.T, g.OK(200, "GET", path+"?state=true", "")+strings.Join(g.History(id), ""), "secret", id)
}

func TestForkKeepsPurgedIDs(t *testing.T) {
	g := httpdtest.New(t)
	purgedChat(g.Client, "c")
	g.Fork("c", `{"id":"fork"}`)
	g.Fork("c", `{"id":"earlier","through":"m1"}`)
	g.Fork("fork", `{"id":"second"}`)
	g.OK(200, "PUT", "/v1/contexts/second", `{"metadata":{}}`) // its lineage is not needed
	g.OK(202, "POST", "/v1/contexts/c/purge", "")
	g.Store.Restart(t)
	for _, id := range []string{"fork", "earlier", "second"} {
		skipsPurged(g.Client, id)
	}

	var page struct{ Messages json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(g.OK(200, "GET", "/v1/contexts/second/messages", "")), &page))
	other := httpdtest.New(t)
	for _, id := range []string{"second", "renamed"} {
		other.OK(201, "POST", "/v1/contexts/"+id+"/messages?import=true&create=true", `{"messages":`+string(page.Messages)+`}`)
		other.OK(200, "POST", "/v1/contexts/"+id+"/import", `{"context":`+g.OK(200, "GET", "/v1/contexts/second?state=true", "")+`}`)
		skipsPurged(other.Client, id)
	}

	// As in the source, only PUT stores a message under the id again.
	g.OK(201, "PUT", "/v1/contexts/fork/messages/secret-id", `{"message":`+apiclient.Message("secret-id", "user", "New.")+`}`)
}

func TestEmptyForkKeepsPurgedIDs(t *testing.T) {
	testnode.WithClient(t, func(t *testing.T, g *apiclient.Client) {
		purgedChat(g, "c")
		g.OK(200, "POST", "/v1/contexts/c/rewrite", `{"from_seq":1,"messages":[]}`)
		require.Contains(t, g.Fork("c", `{"id":"fork"}`), `"last_seq":0,`)
		skipsPurged(g, "fork")
	})
}

// TestForkKeepsIDsPurgedByVersion3, whose hashes include the id of the source.
func TestForkKeepsIDsPurgedByVersion3(t *testing.T) {
	g := httpdtest.New(t)
	g.OK(200, "POST", "/v1/contexts/c/messages/upsert?create=true", staleChat)
	id := []byte("c")
	var v state.View
	require.Equal(t, state.CodeOK, g.Store.Read(id, &v))
	key := state.MessageKey(id, []byte("secret-id"))
	g.Store.Command(state.Of(id), state.EncodePurgeMessages(nil, id, v.Ext.Born, key, []ring.Range{{From: 2, To: 2}}))

	g.Fork("c", `{"id":"after"}`)
	skipsPurged(g.Client, "after")
	require.Contains(t, g.OK(200, "POST", "/v1/contexts/c/messages/upsert", staleChat), `{"seq":2,"status":"skipped","token_estimate":0,"reason":"purged"}`)
	g.OK(202, "POST", "/v1/contexts/c/messages/secret-id/purge", "") // a retry
}

// TestForkHasItsOwnGeneratedIDs: msg_2 names the second message of whichever context is asked.
func TestForkHasItsOwnGeneratedIDs(t *testing.T) {
	testnode.WithClient(t, func(t *testing.T, g *apiclient.Client) {
		g.CreateLong("c", 3)
		g.OK(202, "POST", "/v1/contexts/c/messages/msg_2/purge", "")
		g.Fork("c", `{"id":"fork"}`)
		g.OK(202, "POST", "/v1/contexts/fork/messages/msg_2/purge", "")
		require.Equal(t, g.LiveMessages("c")[:1], g.LiveMessages("fork"))
	})
}

// TestForkKeepsManyPurgedIDs: they do not fit into one request.
func TestForkKeepsManyPurgedIDs(t *testing.T) {
	testnode.WithClient(t, func(t *testing.T, g *apiclient.Client) {
		g.CreateLong("c", 1)
		for first := 10_000; first < 15_000; first += 2500 {
			var fields []string
			for hash := first; hash < first+2500; hash++ {
				fields = append(fields, `"`+strconv.Itoa(hash)+`":1`)
			}
			g.OK(200, "POST", "/v1/contexts/c/import", `{"context":{"last_seq":1,"purged_ids":{`+strings.Join(fields, ",")+`}}}`)
		}
		g.Fork("c", `{"id":"fork"}`)
		require.Equal(t, 5000, strings.Count(g.OK(200, "GET", "/v1/contexts/fork?state=true", ""), `"00000000000`))
	})
}
