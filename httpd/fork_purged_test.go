package httpd

import (
	"bytes"
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// staleChat is the body of an upsert by a client that has not seen any purge.
var staleChat = `{"messages":[` + msg("m1", "user", "Hi.") + `,` + msg("secret-id", "assistant", "secret text") + `,` + msg("m3", "user", "Bye.") + `]}`

// purgedChat stores staleChat and purges its second message.
func (g *rig) purgedChat(id string) {
	g.ok(200, "POST", "/v1/contexts/"+id+"/messages/upsert?create=true", staleChat)
	g.ok(202, "POST", "/v1/contexts/"+id+"/messages/secret-id/purge", "")
}

// skipsPurged checks that a copy of purgedChat neither shows the message nor accepts it again.
func (g *rig) skipsPurged(id string) {
	g.t.Helper()
	path := "/v1/contexts/" + id
	require.Contains(g.t, g.ok(200, "POST", path+"/messages/upsert", staleChat), `{"seq":0,"status":"skipped","token_estimate":0,"reason":"purged"}`, id)
	require.Equal(g.t, []string{"Hi.", "Bye."}, texts(g.t, g.ok(200, "GET", path+"/context", "")), id)
	require.NotContains(g.t, g.ok(200, "GET", path+"?state=true", "")+strings.Join(g.history(id), ""), "secret", id)
}

func TestForkKeepsPurgedIDs(t *testing.T) {
	g := newRig(t)
	g.purgedChat("c")
	g.fork("c", `{"id":"fork"}`)
	g.fork("c", `{"id":"earlier","through":"m1"}`)
	g.fork("fork", `{"id":"second"}`)
	g.ok(200, "PUT", "/v1/contexts/second", `{"metadata":{}}`) // its lineage is not needed
	g.ok(202, "POST", "/v1/contexts/c/purge", "")
	g.restart()
	for _, id := range []string{"fork", "earlier", "second"} {
		g.skipsPurged(id)
	}

	var page struct{ Messages json.RawMessage }
	require.NoError(t, json.Unmarshal([]byte(g.ok(200, "GET", "/v1/contexts/second/messages", "")), &page))
	other := newRig(t)
	for _, id := range []string{"second", "renamed"} {
		other.ok(201, "POST", "/v1/contexts/"+id+"/messages?import=true&create=true", `{"messages":`+string(page.Messages)+`}`)
		other.ok(200, "POST", "/v1/contexts/"+id+"/import", `{"context":`+g.ok(200, "GET", "/v1/contexts/second?state=true", "")+`}`)
		other.skipsPurged(id)
	}

	// As in the source, only PUT stores a message under the id again.
	g.ok(201, "PUT", "/v1/contexts/fork/messages/secret-id", `{"message":`+msg("secret-id", "user", "New.")+`}`)
}

func TestEmptyForkKeepsPurgedIDs(t *testing.T) {
	g := newRig(t)
	g.purgedChat("c")
	g.ok(200, "POST", "/v1/contexts/c/rewrite", `{"from_seq":1,"messages":[]}`)
	require.Contains(t, g.fork("c", `{"id":"fork"}`), `"last_seq":0,`)
	g.skipsPurged("fork")
}

// TestForkKeepsIDsPurgedByVersion3, whose hashes include the id of the source.
func TestForkKeepsIDsPurgedByVersion3(t *testing.T) {
	g := storeAt(t, state.RulesKeep)
	g.purgedChat("c")
	g.fork("c", `{"id":"before"}`)
	g.skipsPurged("before")

	g.store.raise(state.NewestRules)
	g.fork("c", `{"id":"after"}`)
	g.skipsPurged("after")
	require.Contains(t, g.ok(200, "POST", "/v1/contexts/c/messages/upsert", staleChat), `{"seq":2,"status":"skipped","token_estimate":0,"reason":"purged"}`)
	g.ok(202, "POST", "/v1/contexts/c/messages/secret-id/purge", "") // a retry
}

// TestForkHasItsOwnGeneratedIDs: msg_2 names the second message of whichever context is asked.
func TestForkHasItsOwnGeneratedIDs(t *testing.T) {
	g := newRig(t)
	g.long("c", 3)
	g.ok(202, "POST", "/v1/contexts/c/messages/msg_2/purge", "")
	g.fork("c", `{"id":"fork"}`)
	g.ok(202, "POST", "/v1/contexts/fork/messages/msg_2/purge", "")
	require.Equal(t, g.said("c")[:1], g.said("fork"))
}

// TestForkKeepsManyPurgedIDs: they do not fit into one request.
func TestForkKeepsManyPurgedIDs(t *testing.T) {
	g := newRig(t)
	g.long("c", 1)
	for first := 10_000; first < 15_000; first += 2500 {
		var fields []string
		for hash := first; hash < first+2500; hash++ {
			fields = append(fields, `"`+itoa(hash)+`":1`)
		}
		g.ok(200, "POST", "/v1/contexts/c/import", `{"context":{"last_seq":1,"purged_ids":{`+strings.Join(fields, ",")+`}}}`)
	}
	g.fork("c", `{"id":"fork"}`)
	require.Equal(t, 5000, strings.Count(g.ok(200, "GET", "/v1/contexts/fork?state=true", ""), `"00000000000`))
}

// restart replaces the state of each shard by that of its snapshot.
func (g *rig) restart() {
	for i := range g.store.shards {
		s := &g.store.shards[i]
		if s.machine.Len() == 0 {
			continue
		}
		var file bytes.Buffer
		s.machine.BeginSnapshot(s.index, 1)
		_, err := s.machine.CaptureSome(math.MaxInt).WriteTo(&file)
		require.NoError(g.t, err)
		s.machine, _, err = state.LoadMachine(&file)
		require.NoError(g.t, err)
	}
}
