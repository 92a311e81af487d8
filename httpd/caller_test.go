package httpd

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/httpd/access"
)

const tokenSecret = "a secret of thirty-two bytes or more"

// clerk is the part of a cluster that remembers revoked tokens, with a clock of its own.
type clerk struct {
	mu      sync.Mutex
	revoked map[access.ID]bool
	ahead   time.Duration
}

func (c *clerk) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Now().Add(c.ahead)
}

func (c *clerk) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ahead += d
}

// withTokens has a server take tokens beside the API key "key".
func (c *clerk) withTokens(cfg *Config) {
	c.revoked = map[access.ID]bool{}
	cfg.APIKey = "key"
	cfg.Tokens = access.NewTokens(access.Config{Secrets: []string{tokenSecret}, Now: c.now, Revoked: func(id access.ID) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.revoked[id]
	}})
	cfg.Revoke = func(_ string, _ int, id [16]byte, _ time.Time) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.revoked[id] = true
		return nil
	}
}

// token asks for one with the API key.
func (g *rig) token(wish string) string {
	g.t.Helper()
	return g.client().Token(wish)
}

func (g *rig) with(key string) *rig {
	other := *g
	other.auth = key
	return &other
}

func TestTokenForOneConversation(t *testing.T) {
	g := newRig(t, new(clerk).withTokens)
	back := g.with("key")
	one := `{"message":` + textMessage("x") + `}`
	for _, id := range []string{"chat-7", "chat-8", "chat%207"} {
		back.ok(201, "PUT", "/v1/contexts/"+id, `{"metadata":{"user":"u`+id[len(id)-1:]+`"}}`)
		back.ok(201, "POST", "/v1/contexts/"+id+"/messages", one)
	}
	for _, wish := range []string{`{"contexts":["chat-7","chat 7"],"scopes":["read","append"]}`, `{"metadata":{"user":"u7"},"scopes":["read","append"],"expires_in":60}`} {
		page := g.with(g.token(wish))
		for _, id := range []string{"chat-7", "chat%207"} {
			path := "/v1/contexts/" + id
			for _, below := range []string{"", "/messages", "/tail", "/context", "/messages?view=live"} {
				page.ok(200, "GET", path+below, "")
			}
			page.ok(201, "POST", path+"/messages", one)
			page.ok(200, "GET", "/v1/conversations/"+id+"/items", "")
			page.ok(200, "POST", "/v1/conversations/"+id+"/items", `{"items":[{"role":"user","content":"x"}]}`)
			// Neither scope allows these, and the answer is the same for other contexts.
			for _, id := range []string{id, "chat-8", "none"} {
				path := "/v1/contexts/" + id
				page.refused(403, "forbidden", "PUT", path, `{}`)
				page.refused(403, "forbidden", "DELETE", path, "")
				page.refused(403, "forbidden", "POST", path+"/compact", `{"replacement":[]}`)
				page.refused(403, "forbidden", "POST", path+"/rewrite", `{"from_seq":1}`)
				page.refused(403, "forbidden", "POST", path+"/fork", `{"id":"f"}`)
				page.refused(403, "forbidden", "POST", path+"/purge", "")
				page.refused(403, "forbidden", "GET", path+"/erasure", "")
				page.refused(403, "forbidden", "PATCH", path+"/metadata", `{}`)
				page.refused(403, "forbidden", "POST", path+"/messages?import=true", one)
			}
		}
		page.refused(403, "forbidden", "POST", "/v1/tokens", wish)
		page.refused(403, "forbidden", "POST", "/v1/tokens/revoke", `{"id":"x"}`)
		page.refused(403, "forbidden", "GET", "/v1/cluster", "")
		page.refused(403, "forbidden", "GET", "/v1/contexts", "")
		page.refused(403, "forbidden", "GET", "/v1/contexts?metadata[user]=u8", "")
		require.Equal(t, 403, page.do("POST", "/v1/conversations", "").status)
		page.refused(404, "not_found", "GET", "/v1/nothing", "")
		page.refused(405, "method_not_allowed", "PUT", "/v1/contexts/chat-7/tail", `{}`)
	}
	page := g.with(g.token(`{"metadata":{"user":"u7"}}`))
	page.refused(403, "forbidden", "POST", "/v1/contexts/chat-7/messages", one)
	require.Contains(t, page.ok(200, "GET", "/v1/contexts?metadata[user]=u7&order=id", ""), `"chat 7"`)
	require.NotContains(t, page.ok(200, "GET", "/v1/contexts?metadata[user]=u7&prefix=chat", ""), `chat-8`)
	// Drafts have a scope of their own.
	page.refused(403, "forbidden", "POST", "/v1/contexts/chat-7/drafts/a", `{"offset":0,"text":"x"}`)
	writer := g.with(g.token(`{"contexts":["chat-7"],"scopes":["draft"]}`))
	writer.ok(200, "POST", "/v1/contexts/chat-7/drafts/a", `{"offset":0,"text":"x"}`)
	writer.refused(404, "context_not_found", "POST", "/v1/contexts/chat-8/drafts/a", `{"offset":0,"text":"x"}`)
	writer.ok(200, "GET", "/v1/contexts/chat-7/drafts/a", "") // where to go on
	writer.refused(404, "context_not_found", "GET", "/v1/contexts/chat-8/drafts/a", "")
	writer.refused(403, "forbidden", "GET", "/v1/contexts/chat-7/messages", "")
	page.ok(200, "GET", "/v1/contexts/chat-7/drafts/a", "")
	// A first message may make the context that the token names.
	page = g.with(g.token(`{"contexts":["new"],"scopes":["append"]}`))
	page.ok(201, "POST", "/v1/contexts/new/messages?create=true", one)
	page.refused(403, "forbidden", "POST", "/v1/contexts/new/messages?log_only=1", one)
	page.refused(403, "forbidden", "GET", "/v1/contexts/new", "")
}

// TestOutOfReachLooksLikeNothing compares all that a client sees of a context out of its reach with
// a context that does not exist.
func TestOutOfReachLooksLikeNothing(t *testing.T) {
	looksLikeNothing(t, newRig(t, new(clerk).withTokens))

	// Through a node that leads no shard.
	c := newTestCluster(t, 2, new(clerk).withTokens)
	looksLikeNothing(t, c.nodes[1])
	sent := string(c.routes[1].Sent)
	require.NotEmpty(t, sent)
	for _, secret := range []string{"eyJ", "access_token", "Bearer"} {
		require.NotContains(t, sent, secret)
	}
}

func looksLikeNothing(t *testing.T, g *rig) {
	back := g.with("key")
	back.ok(201, "PUT", "/v1/contexts/there", `{"metadata":{"user":"u8"}}`)
	one := `{"message":` + textMessage("x") + `}`
	back.ok(201, "POST", "/v1/contexts/there/messages", one)
	for _, wish := range []string{`{"contexts":["gone"],"scopes":["read","append"]}`, `{"metadata":{"user":"u7"},"scopes":["read","append"]}`} {
		page := g.with(g.token(wish))
		for _, c := range []struct{ method, below, body string }{
			{"GET", "", ""}, {"GET", "/messages", ""}, {"GET", "/messages?limit=x", ""}, {"GET", "/messages/m", ""}, {"GET", "/tail?limt=1", ""},
			{"GET", "/context", ""}, {"GET", "/context?format=openai", ""}, {"GET", "/tail?access_token=eyJ", ""},
			{"GET", "/events", ""}, {"GET", "/events?cursor=x", ""},
			{"POST", "/messages", one}, {"POST", "/messages", `{"message":1}`}, {"POST", "/messages", `{`}, {"POST", "/messages", `{"if_version":1,"message":` + textMessage("x") + `,"more":1}`},
			{"HEAD", "", ""}, {"DELETE", "", ""},
		} {
			want := page.do(c.method, "/v1/contexts/gone"+c.below, c.body)
			got := page.do(c.method, "/v1/contexts/there"+c.below, c.body)
			require.GreaterOrEqual(t, want.status, 400)
			require.Equal(t, want, got, "%s %s %s", c.method, c.below, c.body)
		}
		for _, c := range []struct{ method, below, body string }{{"GET", "", ""}, {"GET", "/items", ""}, {"GET", "/items/msg_1", ""}, {"POST", "/items", `{"items":[{"role":"user","content":"x"}]}`}} {
			want := page.do(c.method, "/v1/conversations/gone"+c.below, c.body)
			got := page.do(c.method, "/v1/conversations/there"+c.below, c.body)
			require.Equal(t, 404, want.status)
			require.Empty(t, want.header.Get("Date"), "the one that answers sends none")
			require.Equal(t, want, got, "%s %s", c.method, c.below)
		}
		got := page.do("POST", "/v1/contexts/there/messages?create=true&x=1", one)
		require.Equal(t, 404, got.status, got.body)
	}
	require.Equal(t, strings.Count(back.ok(200, "GET", "/v1/contexts", ""), `"id":`), 1, "no request has made a context")
}

func TestTokensFitTheDescription(t *testing.T) {
	o := loadOpenAPI(t)
	back := newRig(t, new(clerk).withTokens).with("key")
	for _, c := range []struct {
		path, body string
		status     int
	}{
		{"/v1/tokens", `{"contexts":["c"]}`, 200}, {"/v1/tokens", `{}`, 400}, {"/v1/tokens/revoke", `{"id":"x"}`, 204}, {"/v1/tokens/revoke", `{}`, 400},
	} {
		a := back.do("POST", c.path, c.body)
		require.Equal(t, c.status, a.status, a.body)
		o.checkAnswer(t, "POST", c.path, a.status, a.header.Get("Content-Type"), []byte(a.body))
	}
	a := back.with(back.token(`{"contexts":["c"]}`)).do("GET", "/v1/cluster", "")
	o.checkAnswer(t, "GET", "/v1/cluster", a.status, a.header.Get("Content-Type"), []byte(a.body))
}

func TestTokensAreRefused(t *testing.T) {
	clock := new(clerk)
	g := newRig(t, clock.withTokens)
	g.with("key").ok(201, "PUT", "/v1/contexts/c", `{}`)
	page := g.with(g.token(`{"contexts":["c"],"expires_in":60}`))
	page.ok(200, "GET", "/v1/contexts/c", "")
	forged := page.with(page.auth[:len(page.auth)-3] + "AAA")
	forged.refused(401, "unauthorized", "GET", "/v1/contexts/c", "")
	require.Equal(t, forged.do("GET", "/v1/contexts/c", ""), forged.do("GET", "/v1/contexts/none", ""))
	forged.refused(401, "unauthorized", "POST", "/v1/contexts/c/messages", strings.Repeat("x", 200<<10))
	clock.advance(time.Minute)
	require.Contains(t, page.refused(401, "unauthorized", "GET", "/v1/contexts/c", "").message(), "expired")
	require.Equal(t, page.do("GET", "/v1/contexts/c", ""), page.do("GET", "/v1/contexts/none", ""))
	saysWhy(t, page, "expired")
	saysWhy(t, g.with("a wrong key"), "neither an API key nor a token")

	page = g.with(g.token(`{"contexts":["c"]}`))
	back := g.with("key")
	require.Equal(t, 204, back.do("POST", "/v1/tokens/revoke", `{"token":"`+page.auth+`"}`).status)
	require.Equal(t, 204, back.do("POST", "/v1/tokens/revoke", `{"token":"`+page.auth+`"}`).status)
	require.Contains(t, page.refused(401, "unauthorized", "GET", "/v1/contexts/c", "").message(), "revoked")
	var made struct{ Token, ID string }
	require.NoError(t, json.Unmarshal([]byte(back.ok(200, "POST", "/v1/tokens", `{"contexts":["c"]}`)), &made))
	require.Equal(t, 204, back.do("POST", "/v1/tokens/revoke", `{"id":"`+made.ID+`"}`).status)
	g.with(made.Token).refused(401, "unauthorized", "GET", "/v1/contexts/c", "")

	for _, body := range []string{``, `{}`, `{"contexts":[]}`, `{"contexts":["c"],"expires_in":0}`, `{"contexts":["c"],"expires_in":2678401}`,
		`{"contexts":["c"],"scopes":["write"]}`, `{"contexts":"c"}`, `{"metadata":{"a":{}}}`, `{"metadata":{"a":1},"contexts":["c"]}`} {
		a := back.do("POST", "/v1/tokens", body)
		require.Equal(t, 400, a.status, "%s: %s", body, a.body)
	}
	back.refused(400, "invalid_context_id", "POST", "/v1/tokens", `{"contexts":["a/b"]}`)
	back.refused(400, "invalid_token", "POST", "/v1/tokens/revoke", `{"token":"x"}`)
	back.refused(400, "invalid_token", "POST", "/v1/tokens/revoke", `{}`)
	long := make([]string, access.MaxContexts) // more than the head of a request can hold
	for i := range long {
		long[i] = strings.Repeat("c", 99) + itoa(i)
	}
	wish, _ := json.Marshal(map[string]any{"contexts": long})
	require.Contains(t, back.refused(400, "invalid_token", "POST", "/v1/tokens", string(wish)).message(), "fewer")
	a := back.do("POST", "/v1/tokens", `{"contexts":["c"],"scope":["read"]}`)
	require.Equal(t, "scope", a.header.Get("X-Fastpaca-Ignored"))

	without := newRig(t, func(c *Config) { c.APIKey = "key" }).with("key")
	without.refused(409, "tokens_off", "POST", "/v1/tokens", `{"contexts":["c"]}`)
	without.refused(409, "tokens_off", "POST", "/v1/tokens/revoke", `{"id":"c"}`)
	without.with(made.Token).refused(401, "unauthorized", "GET", "/v1/contexts/c", "")
}

// TestStreamsEndWithTheirMetadata: what is written to a context after it became another user's is
// not for a stream from before.
func TestStreamsEndWithTheirMetadata(t *testing.T) {
	g := newTestCluster(t, 2, new(clerk).withTokens).nodes[1] // leads no shard
	g.s.reachEvery = 0
	back := g.with("key")
	feed := back.token(`{"metadata":{"user":"u7"}}`)
	var streams []io.Reader
	for _, id := range []string{"moves", "stays"} {
		back.ok(201, "PUT", "/v1/contexts/"+id, `{"metadata":{"user":"u7"}}`)
		c := g.dial()
		_, err := c.Write([]byte(g.request("GET", "/v1/contexts/"+id+"/events?access_token="+feed, "")))
		require.NoError(t, err)
		status, _, rest := readHead(t, c)
		require.Equal(t, 200, status)
		streams = append(streams, rest)
	}
	back.ok(200, "PATCH", "/v1/contexts/moves/metadata", `{"metadata":{"user":"u8"}}`)
	_, err := io.ReadAll(streams[0]) // until the server ends it
	require.NoError(t, err)
	back.ok(201, "POST", "/v1/contexts/stays/messages", `{"message":`+textMessage("x")+`}`)
	stays := bufio.NewReader(streams[1])
	for line := ""; !strings.Contains(line, `"type":"message"`); {
		line, err = stays.ReadString('\n')
		require.NoError(t, err)
	}
	for range 2 { // the second has nothing to wait for
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		require.NoError(t, g.s.Shutdown(ctx))
		require.NoError(t, ctx.Err())
		cancel()
	}
}

// saysWhy checks that a request is refused for the same reason with a body as without one.
func saysWhy(t *testing.T, g *rig, why string) {
	t.Helper()
	want := g.refused(401, "unauthorized", "GET", "/v1/contexts/c/messages", "").message()
	require.Contains(t, want, why)
	one := `{"message":` + textMessage("x") + `}`
	for _, headers := range [][]string{nil, {"Expect: 100-continue"}} {
		require.Equal(t, want, g.refused(401, "unauthorized", "POST", "/v1/contexts/c/messages", one, headers...).message())
	}
}

// TestKeysOfTheProviderAreAwaited: a client keeps its token until the node can check it.
func TestKeysOfTheProviderAreAwaited(t *testing.T) {
	g := newRig(t, func(c *Config) {
		c.APIKey = "key"
		c.Tokens = access.NewTokens(access.Config{Provider: access.Provider{On: true}, Now: time.Now})
	}).with("eyJhbGciOiJFUzI1NiJ9.e30.AAAA")
	g.refused(503, "unavailable", "GET", "/v1/contexts/c", "")
	g.refused(503, "unavailable", "POST", "/v1/contexts/c/messages", `{"message":`+textMessage("x")+`}`)
}

// TestStreamsEndWithTheirToken covers the three ways in which a stream brings one, and both ends.
func TestStreamsEndWithTheirToken(t *testing.T) {
	clock := new(clerk)
	g := newRig(t, clock.withTokens)
	back := g.with("key")
	back.ok(201, "PUT", "/v1/contexts/c", `{}`)
	socket := []string{"Connection: Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="}
	for _, end := range []func(token string){
		func(token string) { back.do("POST", "/v1/tokens/revoke", `{"token":"`+token+`"}`) },
		func(string) { clock.advance(time.Hour) },
	} {
		token, feed := g.token(`{"contexts":["c"]}`), g.token(`{"metadata":{"user":"u7"}}`)
		streams := []struct {
			status  int
			request string
		}{
			{200, g.request("GET", "/v1/contexts/c/events", "", "Authorization: Bearer "+token)},
			{200, g.request("GET", "/v1/contexts/c/events?cursor=0&access_token="+token, "")},
			{200, g.request("GET", "/v1/events?metadata[user]=u7&access_token="+feed, "")},
			{101, g.request("GET", "/v1/contexts/c/stream?access_token="+token, "", socket...)},
			{101, g.request("GET", "/v1/contexts/c/stream", "", append(socket, "Sec-WebSocket-Protocol: fastpaca, "+token)...)},
		}
		for _, s := range streams {
			c := g.dial()
			_, err := c.Write([]byte(s.request))
			require.NoError(t, err)
			status, head, rest := readHead(t, c)
			require.Equal(t, s.status, status)
			require.Empty(t, head.Get("X-Fastpaca-Ignored"))
			for name := range head {
				require.NotContains(t, head.Get(name), token)
			}
			if strings.Contains(s.request, "Sec-WebSocket-Protocol") {
				require.Equal(t, "fastpaca", head.Get("Sec-WebSocket-Protocol"))
			}
			defer func() {
				text, err := io.ReadAll(rest) // until the server ends it
				require.NoError(t, err)
				if s.status == 101 {
					require.Contains(t, string(text), "token_ended")
				}
			}()
		}
		end(token)
		end(feed)
		a := g.do("GET", "/v1/contexts/c/events?access_token="+token, "")
		g.isError(a, 401, "unauthorized")
	}
	g.refused(403, "forbidden", "GET", "/v1/events?access_token="+g.token(`{"contexts":["c"]}`), "")
	g.refused(403, "forbidden", "GET", "/v1/events?metadata[user]=u8&access_token="+g.token(`{"metadata":{"user":"u7"}}`), "")
	g.refused(401, "unauthorized", "GET", "/v1/contexts/c?access_token="+g.token(`{"contexts":["c"]}`), "")
}

// TestAppendScopeNeverReplaces: an item with the id of a stored message is a resend, not an edit.
func TestAppendScopeNeverReplaces(t *testing.T) {
	for i, g := range newTestCluster(t, 2, new(clerk).withTokens).nodes {
		back, id := g.with("key"), "c"+itoa(i)
		back.ok(201, "POST", "/v1/contexts/"+id+"/messages?create=true", `{"message":{"id":"msg_1","role":"system","content":"PROMPT"}}`)
		page := g.with(g.token(`{"contexts":["` + id + `"],"scopes":["append"]}`))
		for range 2 {
			page.ok(200, "POST", "/v1/conversations/"+id+"/items",
				`{"items":[{"id":"msg_1","role":"system","content":"OTHER"},{"id":"msg_2","role":"user","content":"NEW"}]}`)
		}
		other := `{"id":"msg_1","role":"system","content":"OTHER"}`
		page.refused(403, "forbidden", "POST", "/v1/contexts/"+id+"/messages/upsert", `{"messages":[`+other+`]}`)
		page.refused(403, "forbidden", "PUT", "/v1/contexts/"+id+"/messages/msg_1", `{"message":`+other+`}`)
		live := back.ok(200, "GET", "/v1/contexts/"+id+"/messages?view=live", "")
		require.Contains(t, live, "PROMPT")
		require.NotContains(t, live, "OTHER")
		require.Equal(t, 1, strings.Count(live, "NEW"))
		// The API key still replaces.
		back.ok(200, "POST", "/v1/conversations/"+id+"/items", `{"items":[`+other+`]}`)
		require.NotContains(t, back.ok(200, "GET", "/v1/contexts/"+id+"/messages?view=live", ""), "PROMPT")
	}
}
