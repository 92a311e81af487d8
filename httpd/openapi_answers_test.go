package httpd

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/apiclient"
	"github.com/fastpaca/context-store/shard"
)

// Every answer that the server gives here is described, member by member.
func TestAnswersAreDocumented(t *testing.T) {
	o := loadOpenAPI(t)
	s := startStreams(t, nil)
	jsonHead := http.Header{"Content-Type": {"application/json"}}
	keyed := http.Header{"Content-Type": {"application/json"}, "Idempotency-Key": {"k"}}
	msg := `{"role":"user","parts":[{"type":"text","text":"hi"}],"own":1}`
	own := `{"seq":5,"role":"user","parts":[{"type":"text","text":"hi"}],"inserted_at":"2025-01-24T12:00:15.120Z"}`
	seen := map[string]bool{}
	for _, c := range []struct {
		method, path, body string
		header             http.Header
		status             int
	}{
		{"PUT", "/v1/contexts/c", `{"token_budget":100,"trigger_ratio":0.5,"metadata":{"a":1}}`, jsonHead, 201},
		{"PUT", "/v1/contexts/c", ``, nil, 200},
		{"PUT", "/v1/contexts/c", `{"policy":{"strategy":"skip_parts","config":{}}}`, jsonHead, 200},
		{"PUT", "/v1/contexts/c", `{"policy":{"strategy":"x"}}`, jsonHead, 400},
		{"PUT", "/v1/contexts/c", `{"ttl_seconds":3600}`, jsonHead, 200},
		{"PUT", "/v1/contexts/c", `{"ttl_seconds":1.5}`, jsonHead, 400},
		{"PUT", "/v1/contexts/c", `{`, jsonHead, 400},
		{"PUT", "/v1/contexts/c", `x`, http.Header{"Content-Type": {"text/plain"}}, 415},
		{"POST", "/v1/contexts/c", `{}`, jsonHead, 405},
		{"POST", "/v1/contexts/new/create", `{}`, jsonHead, 201},
		{"POST", "/v1/contexts/new/create", `{}`, jsonHead, 412},
		{"PUT", "/v1/contexts/new", `{}`, http.Header{"Content-Type": {"application/json"}, "If-None-Match": {"*"}}, 412},
		{"GET", "/v1/contexts/c", ``, nil, 200},
		{"GET", "/v1/contexts/none", ``, nil, 404},
		{"GET", "/v1/contexts", ``, nil, 200},
		{"GET", "/v1/contexts?limit=1", ``, nil, 200},
		{"GET", "/v1/contexts?metadata[a]=1&prefix=c&status=active&order=id", ``, nil, 200},
		{"GET", "/v1/contexts?user=u1", ``, nil, 400},
		{"GET", "/v1/contexts?limit=0", ``, nil, 400},
		{"GET", "/v1/contexts?cursor=x", ``, nil, 400},
		{"POST", "/v1/contexts", `{}`, jsonHead, 405},
		{"GET", "/v1/events?cursor=x", ``, nil, 400}, // its events are checked in feed_test.go
		{"PATCH", "/v1/contexts/c/metadata", `{"metadata":{"a":null,"b":2}}`, jsonHead, 200},
		{"PATCH", "/v1/contexts/c/metadata", `{}`, jsonHead, 400},
		{"PATCH", "/v1/contexts/c/metadata", `{"metadata":{"c":3},"if_metadata_version":0}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/messages", `{"message":` + msg + `}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/messages", `{"message":` + msg + `}`, keyed, 201},
		{"POST", "/v1/contexts/c/messages", `{"message":` + msg + `}`, keyed, 201},
		{"POST", "/v1/contexts/c/messages", `{"messages":[` + msg + `]}`, keyed, 409},
		{"POST", "/v1/contexts/c/messages", `{"messages":[` + msg + `,` + msg + `]}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/messages", `{"message":` + msg + `,"if_version":77}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/messages", `{"message":{}}`, jsonHead, 400},
		{"POST", "/v1/contexts/c/messages?import=true", `{"message":` + own + `}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/messages?import=true", `{"message":` + own + `}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/messages?import=true", `{"message":` + msg + `}`, jsonHead, 400},
		{"POST", "/v1/contexts/new/messages?create=true&incarnation=true", `{"messages":[` + msg + `]}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/messages?import=perhaps", `{"message":` + own + `}`, jsonHead, 400},
		{"GET", "/v1/contexts/c/messages", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages?from_seq=1&limit=1", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages?limit=x", ``, nil, 400},
		{"GET", "/v1/contexts/c/tail", ``, nil, 200},
		{"GET", "/v1/contexts/c/context", ``, nil, 200},
		{"GET", "/v1/contexts/c/context?budget_tokens=1", ``, nil, 200},
		{"POST", "/v1/contexts/c/compact", `{"replacement":[{"role":"system","parts":[{"type":"text","text":"sum"}]}]}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/compact", `{"replacement":[1]}`, jsonHead, 400},
		{"GET", "/v1/contexts/c/context?if_version=0", ``, nil, 409},
		{"GET", "/v1/contexts/c/context", ``, nil, 200},
		{"POST", "/v1/contexts/c/context/preview", `{"messages":[` + msg + `]}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/context/preview", `{"messages":[],"unsaved_id":"x"}`, jsonHead, 409},
		{"GET", "/v1/contexts/c/context?scope=all", ``, nil, 200},
		{"GET", "/v1/contexts/c/context?explain=true", ``, nil, 200},
		{"GET", "/v1/contexts/c/context?scope=some", ``, nil, 400},
		{"POST", "/v1/contexts/c/messages", `{"message":{"role":"user","content":"Is the A-19 in stock?"}}`, jsonHead, 201},
		{"GET", "/v1/contexts/c/context?budget_tokens=1", ``, nil, 422},
		{"POST", "/v1/contexts/c/summaries/claim", ``, nil, 409},
		{"POST", "/v1/contexts/c/messages", `{"message":{"role":"assistant","content":"Yes."}}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/summaries/claim", `{"ttl_ms":90000}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/summaries/claim", ``, nil, 409},
		{"POST", "/v1/contexts/c/summaries/claim", `{"claim_id":"1000000"}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/summaries/claim", `{"ttl_ms":0}`, jsonHead, 400},
		{"POST", "/v1/contexts/c/summaries", `{"through_seq":6,"messages":[{"role":"user","content":"sum"}]}`, keyed, 200},
		{"POST", "/v1/contexts/c/summaries", `{"through_seq":6,"messages":[{"role":"user","content":"sum"}]}`, keyed, 200},
		{"POST", "/v1/contexts/c/summaries", `{"through_seq":6,"messages":[]}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/summaries", `{"through_seq":8,"messages":[]}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/summaries", `{"through_seq":7}`, jsonHead, 400},
		{"POST", "/v1/contexts/c/usage", `{"used_tokens":10,"input_tokens":70}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/usage", `{"used_tokens":10}`, jsonHead, 400},
		{"GET", "/v1/contexts/c?state=true", ``, nil, 200},
		{"PUT", "/v1/contexts/dated?created_at=2020-01-01T00:00:00Z", ``, nil, 201},
		{"PUT", "/v1/contexts/dated?created_at=yesterday", ``, nil, 400},
		{"POST", "/v1/contexts/dated/import", `{"context":{"last_seq":0,"usage":[[10,70]]}}`, jsonHead, 200},
		{"POST", "/v1/contexts/dated/import", `{"context":{"last_seq":1}}`, jsonHead, 409},
		{"POST", "/v1/contexts/dated/import", `{"context":{"last_seq":0,"summary":{"through_seq":1,"messages":[]}}}`, jsonHead, 400},
		{"PUT", "/v1/contexts/c", `{"token_budget":5,"token_estimator":"anthropic","policy":{"strategy":"budget"}}`, jsonHead, 200},
		{"GET", "/v1/contexts/c/context", ``, nil, 200},
		{"PUT", "/v1/contexts/c/messages/m1", `{"message":` + msg + `}`, jsonHead, 201},
		{"PUT", "/v1/contexts/c/messages/m1", `{"message":` + msg + `}`, keyed, 200},
		{"PUT", "/v1/contexts/c/messages/m1", `{"message":` + msg + `}`, keyed, 200},
		{"PUT", "/v1/contexts/c/messages/m1", `{"message":{"id":"m2"}}`, jsonHead, 400},
		{"GET", "/v1/contexts/c/messages/m1", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages/m1?all=true&limit=1", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages/m2", ``, nil, 404},
		{"GET", "/v1/contexts/c/messages?seq=1", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages?view=live&limit=2", ``, nil, 200},
		{"GET", "/v1/contexts/c/messages?view=dead", ``, nil, 400},
		{"POST", "/v1/contexts/c/messages/upsert", `{"messages":[{"id":"m1","role":"user","content":"Bye."}]}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/messages/upsert", `{"messages":[` + msg + `]}`, jsonHead, 400},
		{"PUT", "/v1/contexts/dated/messages/m1", `{"message":` + msg + `}`, jsonHead, 201},
		{"POST", "/v1/contexts/dated/steps?window=true", apiclient.StepBody("after_seq", 1, "a", "Yes."), jsonHead, 200},
		{"POST", "/v1/contexts/dated/steps", apiclient.StepBody("after_seq", 1, "a", "Yes."), jsonHead, 409},
		{"POST", "/v1/contexts/dated/messages?window=true&budget_tokens=1", `{"message":{"id":null,"role":"user","content":"Is the A-19 in stock?"}}`, jsonHead, 201},
		{"GET", "/v1/contexts/dated/tail", ``, nil, 200},
		{"POST", "/v1/contexts/c/rewrite", `{"from":"m1","messages":[` + msg + `]}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/rewrite", `{"from":"m1"}`, jsonHead, 404},
		{"POST", "/v1/contexts/c/rewrite", `{"from_seq":100}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/fork", `{"id":"d","through_seq":3}`, jsonHead, 201},
		{"POST", "/v1/contexts/c/fork", `{"id":"d","through_seq":4}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/fork", `{"id":"d","through":"none"}`, jsonHead, 404},
		{"POST", "/v1/contexts/c/fork", `{}`, jsonHead, 400},
		{"DELETE", "/v1/contexts/c/messages?seq=7", ``, nil, 200},
		{"DELETE", "/v1/contexts/c/messages?seq=7", ``, nil, 404},
		{"DELETE", "/v1/contexts/c/messages", ``, nil, 400},
		{"DELETE", "/v1/contexts/c", ``, nil, 204},
		{"POST", "/v1/contexts/c/messages", `{"message":` + msg + `}`, jsonHead, 409},
		{"GET", "/v1/contexts/c", ``, nil, 200},
		{"POST", "/v1/contexts/c/restore", ``, nil, 200},
		{"POST", "/v1/contexts/c/restore", ``, nil, 200},
		{"POST", "/v1/contexts/none/restore", ``, nil, 404},
		{"POST", "/v1/contexts/c/drafts/a-1", `{"text":"Yes"}`, jsonHead, 200},
		{"POST", "/v1/contexts/c/drafts/a-1", `{"text":"Yes"}`, jsonHead, 409},
		{"POST", "/v1/contexts/c/drafts/a-1", `{"text":1}`, jsonHead, 400},
		{"GET", "/v1/contexts/c/drafts/a-1", ``, nil, 200},
		{"DELETE", "/v1/contexts/c/drafts/a-1", ``, nil, 204},
		{"POST", "/v1/contexts/c/drafts/a-1", `{"offset":3}`, jsonHead, 410},
		{"GET", "/v1/contexts/c/drafts/a-1/ui-stream", ``, nil, 204},
		{"GET", "/v1/contexts/c/erasure", ``, nil, 404},
		{"GET", "/v1/search?context=c&q=x", ``, nil, 200},
		{"GET", "/v1/search?q=x", ``, nil, 400},
		{"POST", "/v1/contexts/c/messages/m9/purge", ``, nil, 404},
		{"POST", "/v1/contexts/c/messages/m1/purge", ``, nil, 202},
		{"POST", "/v1/contexts/c/messages/purge", ``, nil, 400},
		{"POST", "/v1/contexts/c/messages/purge?seq=1", ``, nil, 202},
		{"GET", "/v1/contexts/c/messages", ``, nil, 200},
		{"POST", "/v1/contexts/none/summaries/purge", ``, nil, 404},
		{"POST", "/v1/contexts/c/purge/if", `{"if_version":999}`, nil, 409},
		{"POST", "/v1/contexts/none/purge", ``, nil, 404},
		{"POST", "/v1/contexts/c/purge", ``, nil, 202},
		{"POST", "/v1/contexts/c/purge", ``, nil, 202},
		{"GET", "/v1/contexts/c/erasure", ``, nil, 200},
		{"GET", "/v1/contexts/c", ``, nil, 404},
		{"POST", "/v1/purges", `{}`, jsonHead, 400}, // its successes are checked in purges_test.go
		{"GET", "/v1/purges/{purge_id}", ``, nil, 404},
		{"POST", "/v1/conversations", ``, nil, 200},
		{"POST", "/v1/conversations", `{`, jsonHead, 400},
		{"GET", "/v1/conversations/new", ``, nil, 200},
		{"GET", "/v1/conversations/none", ``, nil, 404},
		{"POST", "/v1/conversations/new", `{"metadata":{"a":"b"}}`, jsonHead, 200},
		{"POST", "/v1/conversations/new/items", `{"items":[{"id":"msg_i1","role":"assistant","content":"Yes."}]}`, jsonHead, 200},
		{"GET", "/v1/conversations/new/items", ``, nil, 200},
		{"GET", "/v1/conversations/new/items/msg_i1", ``, nil, 200},
		{"DELETE", "/v1/conversations/new/items/msg_i1", ``, nil, 200},
		{"DELETE", "/v1/conversations/new/items/msg_i1", ``, nil, 404},
		{"GET", "/v1/conversations/new/items", ``, nil, 200},
		{"DELETE", "/v1/conversations/new", ``, nil, 200},
		{"POST", "/v1/tokens", `{"contexts":["c"]}`, jsonHead, 409},
		{"POST", "/v1/tokens/revoke", `{"id":"x"}`, jsonHead, 409},
		{"GET", "/v1/cluster", ``, nil, 200},
		{"POST", "/v1/cluster/backup", `{}`, jsonHead, 415},
		{"POST", "/v1/cluster/promote", ``, nil, 200},
		{"POST", "/v1/cluster/promotion", `{"dry_run":true}`, jsonHead, 200},
		{"POST", "/v1/cluster/promotion", `{"dryrun":true}`, jsonHead, 400},
		{"POST", "/v1/cluster/rescue", `{"dry_run":true,"confirm":true}`, jsonHead, 400},
		{"GET", "/health/live", ``, nil, 200},
		{"GET", "/health/ready", ``, nil, 200},
		{"GET", "/metrics", ``, nil, 200},
		{"GET", "/openapi.json", ``, nil, 200},
	} {
		status, h, body := s.request(t, c.method, c.path, c.header, c.body)
		require.Equal(t, c.status, status, "%s %s %s: %s", c.method, c.path, c.body, body)
		path, _, _ := strings.Cut(c.path, "?")
		path = strings.Replace(path, "/drafts/a-1", "/drafts/{key}", 1)
		route := strings.NewReplacer("/contexts/c", "/contexts/{id}", "/contexts/none", "/contexts/{id}", "/contexts/new", "/contexts/{id}", "/contexts/dated", "/contexts/{id}",
			"/conversations/new", "/conversations/{id}", "/conversations/none", "/conversations/{id}", "/items/msg_i1", "/items/{item_id}",
			"/messages/m1", "/messages/{message_id}", "/messages/m2", "/messages/{message_id}", "/messages/m9", "/messages/{message_id}").Replace(path)
		seen[route] = true
		if status != 405 {
			o.checkAnswer(t, c.method, route, status, h.Get("Content-Type"), []byte(body))
		}
	}
	for _, op := range servedOperations() {
		r := op.route
		switch r {
		case routeDrain, routeUndrain, routePeer, routeConsole:
			// Theirs are checked in drain_test.go, peer_test.go and console_test.go.
			continue
		}
		if r != routeStream && r != routeEvents && r != routeFeed { // theirs are checked in their tests
			require.True(t, seen[r.String()], "no answer of %s is checked", r)
		}
	}

	status, h, body := s.get(t, "/v1/openapi.json", nil)
	require.Equal(t, 200, status)
	require.Equal(t, "application/json", h.Get("Content-Type"))
	require.Equal(t, string(openapiJSON), body)
	_, _, text := s.get(t, "/metrics", nil)
	f := parseMetrics(t, text)
	require.Equal(t, 12.0, f["fastpaca_messages_append_total"].samples[`fastpaca_messages_append_total{role="user",source="server"}`])
	require.Contains(t, f["fastpaca_http_requests_total"].samples, `fastpaca_http_requests_total{route="/v1/contexts/{id}",code="201"}`)
	require.Greater(t, f["fastpaca_http_sent_bytes_total"].samples["fastpaca_http_sent_bytes_total"], 1000.0)
}

// notReady is a store that starts.
type notReady struct{ Store }

func (notReady) Ready() (bool, string) { return false, "raft_sync" }

func (notReady) Status() shard.Status {
	return shard.Status{Groups: []shard.GroupStatus{{Shard: 0, Leading: true, Term: 1}, {Shard: 1}}}
}

func TestHealthWhileStarting(t *testing.T) {
	o := loadOpenAPI(t)
	s := startStreams(t, func(c *Config) {
		c.Store = notReady{c.Store}
		c.APIKey = "secret" // health and metrics stay open
	})
	status, h, body := s.get(t, "/health/ready", nil)
	require.Equal(t, 503, status)
	require.Equal(t, `{"status":"starting","reason":"raft_sync"}`, body)
	o.checkAnswer(t, "GET", "/health/ready", status, h.Get("Content-Type"), []byte(body))
	status, _, body = s.get(t, "/health/live", nil)
	require.Equal(t, 200, status)
	require.Equal(t, `{"status":"ok"}`, body)
	status, _, text := s.get(t, "/metrics", nil)
	require.Equal(t, 200, status)
	require.Equal(t, 0.0, parseMetrics(t, text)["fastpaca_ready"].samples["fastpaca_ready"])

	status, _, _ = s.get(t, "/v1/cluster", nil)
	require.Equal(t, 401, status)
	status, h, body = s.get(t, "/v1/cluster", http.Header{"Authorization": {"Bearer secret"}})
	require.Equal(t, 200, status)
	o.checkAnswer(t, "GET", "/v1/cluster", status, h.Get("Content-Type"), []byte(body))
	var c struct {
		Reason string
		Shards struct {
			Count      int
			WithLeader int `json:"with_leader"`
		}
		Leaders []struct{ Leader *string }
	}
	require.NoError(t, json.Unmarshal([]byte(body), &c))
	require.Equal(t, "raft_sync", c.Reason)
	require.Equal(t, 2, c.Shards.Count)
	require.Equal(t, 1, c.Shards.WithLeader)
	require.Nil(t, c.Leaders[1].Leader)
}
