package owners_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

const (
	ownerHeader   = "X-Fastpaca-Owner"
	checkedHeader = "X-Fastpaca-Owner-Checked"
	// noHeader stands for a request without ownerHeader. An empty value is sent.
	noHeader = "(none)"
)

// rig sends requests to one node of a cluster.
type rig struct {
	testnode.Rig
	cluster *testnode.Cluster
}

func withNodes(t *testing.T, nodes int, settings map[string]string, test func(g rig)) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c := testnode.New(t, network, nodes, settings)
		test(rig{c.Rig, c})
	})
}

func ownerOf(user string) string { return `{"user":"` + user + `","org":7}` }

// as sends "METHOD path" for a user.
func (g rig) as(user, request, body string, headers ...string) testnode.Result {
	return g.with(ownerOf(user), request, body, headers...)
}

// with sends "METHOD path" with a value of the header, or with noHeader. Of a stream it returns only the head.
func (g rig) with(owner, request, body string, headers ...string) testnode.Result {
	g.T.Helper()
	response, cancel := g.open(owner, request, body, headers...)
	defer cancel()
	result := testnode.Result{Status: response.StatusCode, Header: response.Header}
	if result.Status != http.StatusSwitchingProtocols && !strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") {
		text, err := io.ReadAll(response.Body)
		require.NoError(g.T, err)
		result.Text = string(text)
	}
	return result
}

func (g rig) open(owner, request, body string, headers ...string) (_ *http.Response, cancel func()) {
	g.T.Helper()
	method, path, _ := strings.Cut(request, " ")
	if strings.HasSuffix(path, "/stream") {
		headers = append(headers, "Connection", "Upgrade", "Upgrade", "websocket",
			"Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ==")
	}
	wantChecked := ""
	if owner != noHeader {
		headers = append(headers, ownerHeader, owner)
		wantChecked = "true"
	}
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	response, err := g.Open(ctx, method, path, body, headers...)
	require.NoError(g.T, err, request)
	require.Equal(g.T, wantChecked, response.Header.Get(checkedHeader), request)
	return response, func() {
		response.Body.Close()
		stop()
	}
}

// want is as for a request that must get a status. It returns the body.
func (g rig) want(status int, user, request, body string, headers ...string) string {
	g.T.Helper()
	got := g.as(user, request, body, headers...)
	require.Equal(g.T, status, got.Status, "%s %s: %s", request, body, got.Text)
	return got.Text
}

// follow opens a stream for a user. until returns its text up to a word, or up to where the node cuts it.
func (g rig) follow(user, path string) (until func(word string) (text string, ended bool)) {
	return g.followWith(ownerOf(user), path)
}

// followWith is follow for a value of the header.
func (g rig) followWith(owner, path string) (until func(word string) (text string, ended bool)) {
	response, cancel := g.open(owner, "GET "+path, "")
	g.T.Cleanup(cancel)
	require.Equal(g.T, 200, response.StatusCode)
	lines := bufio.NewScanner(response.Body)
	return func(word string) (text string, ended bool) {
		for lines.Scan() {
			text += lines.Text() + "\n"
			if strings.Contains(text, word) {
				return text, false
			}
		}
		if strings.Contains(text, `"type":"tombstoned"`) { // the one end with a complete body
			return text, true
		}
		require.ErrorIs(g.T, lines.Err(), io.ErrUnexpectedEOF, "the stream has neither ended nor sent %q", word)
		return text, true
	}
}

// seed gives a user a chat with secrets in its metadata, its messages, its summary and a draft.
func (g rig) seed(user, id string) {
	path, secret := testnode.ContextPath(id), "secret of "+user
	message := func(id, role string) string {
		return `{"id":"` + id + `","role":"` + role + `","parts":[{"type":"text","text":"the ` + secret + `"}]}`
	}
	g.OK("PUT", path, `{"metadata":{"user":"`+user+`","org":7,"title":"`+secret+`"}}`) // the id may have been purged
	g.OK("POST", path+"/messages", `{"messages":[`+message("m1", "user")+`,`+message("m2", "assistant")+`,`+message("m3", "user")+`]}`)
	g.OK("POST", path+"/summaries", `{"through_seq":1,"messages":[`+message("s", "user")+`]}`)
	g.OK("POST", path+"/drafts/d", `{"offset":0,"chunks":[{"type":"text-delta","id":"t","delta":"`+secret+`"}]}`)
}

// state changes with any write to the contexts whose ids begin with id.
func (g rig) state(id string) string {
	path := testnode.ContextPath(id)
	return g.OK("GET", "/v1/contexts?order=id&prefix="+id, nil).Text + g.Do("GET", path+"?state=true", nil).Text +
		g.Do("GET", path+"/drafts/d", nil).Text
}

func (g rig) metadata(id string) string {
	return string(g.OK("GET", testnode.ContextPath(id), nil).Fields().Get("metadata"))
}

// on returns the rig for the node that comes so many places after the leader of a context.
func (g rig) on(id string, offset int) rig {
	g.URL = g.cluster.URLs[(g.cluster.LeaderOf(id)+offset)%len(g.cluster.URLs)]
	return g
}
