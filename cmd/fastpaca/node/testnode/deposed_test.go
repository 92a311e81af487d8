package testnode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// Requests are a method, a path and a body. CHAT is the path of a context, and FIRST and NEWEST are
// its incarnations before and after the change of leader.
const (
	first     = `"messages":[{"id":"a","role":"user","content":"first"}]`
	second    = `"messages":[{"id":"b","role":"user","content":"second"}]`
	createAnn = `POST CHAT/messages?create=true {` + first + `,"context":{"metadata":{"user":"ann"}}}`
	createBob = `POST CHAT/messages?create=true {` + first + `,"context":{"metadata":{"user":"bob"}}}`
	addSecond = `POST CHAT/messages {` + second + `}`
	purge     = `POST CHAT/purge`
	turnOfAnn = `POST /v1/chat/completions {"model":"m","messages":[{"role":"user","content":"Hi"}]}`
)

// In each case, the state of the deposed leader would give another result.
var deposedCases = []struct {
	name    string
	known   string   // the request that the deposed leader has committed, if any
	missed  []string // those that its successor has
	request string
	status  int
	has     string // in the response, or in the description of the context afterwards
}{
	{"window", createAnn, []string{addSecond}, `GET CHAT/context`, 200, "second"},
	{"new context", "", []string{createAnn}, `GET CHAT`, 200, "ann"},
	{"new message", createAnn, []string{addSecond}, `GET CHAT/messages/b`, 200, "second"},
	{"deletion of a new message", createAnn, []string{addSecond}, `DELETE CHAT/messages/b`, 200, `"version":3`},
	{"upsert of a new id", createAnn, []string{addSecond}, `POST CHAT/messages/upsert {` + second + `}`, 200, `"last_seq":2`},
	{"window of an upsert that changes nothing", createAnn, []string{addSecond},
		`POST CHAT/messages/upsert?create=true&window=true {` + first + `}`, 200, "second"},
	{"upsert of a deleted message", createAnn, []string{`DELETE CHAT/messages/a`}, `POST CHAT/messages/upsert {` + first + `}`, 200, `"last_seq":2`},
	{"version of a new context", "", []string{createAnn},
		`POST CHAT/messages?create=true {"if_version":1,"context":{},` + second + `}`, 201, `"last_seq":2`},
	{"invalid settings that are not needed", "", []string{createAnn},
		`POST CHAT/messages?create=true {"context":{"token_budget":-1},` + second + `}`, 201, `"last_seq":2`},
	{"settings after a purge", createAnn, []string{purge}, createBob, 201, "bob"},
	{"guard of a purged context", createAnn, []string{purge, createBob}, `POST CHAT/messages?if_incarnation=FIRST {` + second + `}`, 404, `"last_seq":1`},
	{"guard of its successor", createAnn, []string{purge, createBob}, `POST CHAT/messages?if_incarnation=NEWEST {` + second + `}`, 201, `"last_seq":2`},
	{"guard of a new context", "", []string{createAnn}, `POST CHAT/messages?if_incarnation=NEWEST {` + second + `}`, 201, `"last_seq":2`},
	{"former owner", createAnn, []string{`PATCH CHAT/metadata {"metadata":{"user":"bob"}}`}, turnOfAnn, 404, "no chat of this user"},
	{"new owner", createBob, []string{purge, createAnn}, turnOfAnn, 200, "re: Hi"},
}

func send(g testnode.Rig, id, request string) testnode.Result {
	method, rest, _ := strings.Cut(strings.Replace(request, "CHAT", testnode.ContextPath(id), 1), " ")
	path, body, _ := strings.Cut(rest, " ")
	if request == turnOfAnn {
		return g.Do(method, path, body, "X-Fastpaca-Context", id, "X-Fastpaca-Settings", `{"owner":{"user":"ann"}}`)
	}
	return g.Do(method, path, body)
}

func TestDeposedLeaderRespondsWithNothingStale(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c := testnode.New(t, network, 3, nil)
		for i, test := range deposedCases {
			id := fmt.Sprint("chat-", i)
			cutOff, connected := c.Rig, c.Rig
			describe := func() testnode.Result { return send(connected, id, "GET CHAT?incarnation=true") }
			if test.known != "" {
				require.Less(t, send(connected, id, test.known).Status, 300, test.name)
			}
			request := strings.Replace(test.request, "FIRST", describe().Fields().Text("incarnation"), 1)

			deposed := c.DeposeLeader(id)
			cutOff.URL = c.URLs[deposed]
			connected.URL = c.URLs[(deposed+1)%3]
			for _, missed := range test.missed {
				require.Less(t, send(connected, id, missed).Status, 300, test.name)
			}
			request = strings.Replace(request, "NEWEST", describe().Fields().Text("incarnation"), 1)

			require.True(t, c.Leads(deposed, id), test.name)
			const partition = 20 * time.Millisecond
			time.AfterFunc(partition, func() { c.DelayLinks(0) })
			response := send(cutOff, id, request)
			time.Sleep(partition)
			assert.Equal(t, test.status, response.Status, "%s: %s", test.name, response.Text)
			assert.Contains(t, response.Text+describe().Text, test.has, test.name)
		}
	})
}
