package client

import (
	"bytes"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestIgnoredFieldsAreReportedOnce(t *testing.T) {
	c, _ := mock(t, says(201, appended, "X-Fastpaca-Ignored", "limt"), says(201, appended, "X-Fastpaca-Ignored", "limt, cache, ..."))
	var log bytes.Buffer
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	for range 3 {
		_, err := c.Conversation("a").Append(t.Context(), User("hi"), nil)
		require.NoError(t, err)
	}
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	require.Len(t, lines, 2)
	require.Contains(t, lines[0], "field=limt")
	require.Contains(t, lines[1], "field=cache")
}

func TestGetOrCreateNeverUpdates(t *testing.T) {
	missing := says(404, `{"error":"context_not_found","message":"none"}`)
	exists := says(412, `{"error":"context_exists","message":"exists"}`)
	info := says(200, `{"id":"a","last_seq":0,"metadata":{"title":"Stock"}}`)
	for want, responses := range map[string][]answer{
		"GET /a":                       {info},
		"GET /a POST /a/create":        {missing, info},
		"GET /a POST /a/create GET /a": {missing, exists, info},
	} {
		c, requests := mock(t, responses...)
		got, err := c.Conversation("a").GetOrCreate(t.Context(), &Settings{Metadata: map[string]string{"user": "u7"}})
		require.NoError(t, err)
		require.JSONEq(t, `{"title":"Stock"}`, string(got.Metadata))
		var sent []string
		for _, r := range *requests {
			sent = append(sent, r.method, strings.TrimPrefix(r.path, contextsPath))
		}
		require.Equal(t, want, strings.Join(sent, " "))
	}
}

func TestServerThatIgnoresAParameterIsTooOld(t *testing.T) {
	ignoring := func(name string) *Client {
		c, _ := mock(t, says(200, `{"seq":1,"hits":[],"contexts":[],"messages":[]}`, "X-Fastpaca-Ignored", name))
		c.Logger = slog.New(slog.DiscardHandler)
		return c
	}
	ctx := t.Context()
	_, err := ignoring("per_context").Search(ctx, "kuber*", &SearchOptions{PerContext: 1})
	require.ErrorIs(t, err, ErrServerTooOld)
	_, err = ignoring("updated_before").ConversationsPage(ctx, &ListOptions{UpdatedBefore: time.Now()})
	require.ErrorIs(t, err, ErrServerTooOld)
	_, _, err = ignoring("window").Conversation("a").Turn(ctx, User("x"), nil, nil)
	require.ErrorIs(t, err, ErrServerTooOld)

	_, err = ignoring("format").Conversation("a").Page(ctx, &HistoryOptions{Format: "openai"})
	require.NoError(t, err, "a current server ignores it for a token with the scope view")
	err = ignoring("limt").Do(ctx, Request{Path: contextsPath, Query: url.Values{"limt": {"1"}}}, nil)
	require.NoError(t, err, "the application's own parameter may be a typo")
}

func TestWriteCreatesInOneRequest(t *testing.T) {
	c, requests := mock(t, says(201, appended))
	_, err := c.Conversation("a").Append(t.Context(), User("x"), &WriteOptions{Create: &Settings{TokenBudget: 500}})
	require.NoError(t, err)
	require.Len(t, *requests, 1)
	require.Equal(t, "create=true", (*requests)[0].query)
	require.Contains(t, (*requests)[0].body, `"context":{"token_budget":500}`)
}

func TestDefaultsCanBeTurnedOff(t *testing.T) {
	c, requests := mock(t, says(201, `{"seq":1,"window":{"messages":[]}}`))
	create := &Settings{Policy: Policy{Strategy: "budget", Config: PolicyConfig{Keep: 0.5, KeepFirst: -1}}}
	read := &WindowOptions{Format: "openai", WholeResults: true, OpenCalls: "drop"}
	_, _, err := c.Conversation("a").Turn(t.Context(), User("x"), &WriteOptions{Create: create}, read)
	require.NoError(t, err)
	require.Contains(t, (*requests)[0].query, "open_calls=drop&shorten_results=false")
	require.Contains(t, (*requests)[0].body, `"config":{"keep":0.5,"keep_first":0}`)
}

func TestPolicyKeepsItsPinInARoundTrip(t *testing.T) {
	for _, config := range []string{`{"keep":0.5,"keep_first":0}`, `{"keep":0.5,"keep_first":2}`, `{"keep":0.5}`} {
		stored := says(200, `{"last_seq":0,"policy":{"strategy":"budget","config":`+config+`}}`)
		c, requests := mock(t, stored, stored)
		info, err := c.Conversation("a").Info(t.Context())
		require.NoError(t, err)
		_, err = c.Conversation("a").Put(t.Context(), &Settings{Policy: info.Policy})
		require.NoError(t, err)
		require.Contains(t, (*requests)[1].body, `"config":`+config)
	}
}

func TestStatusAllRestrictsNothing(t *testing.T) {
	c, requests := mock(t, says(200, `{"hits":[]}`), says(200, `{"ids":[],"count":0}`))
	owner := map[string]any{"user": "u7"}
	_, err := c.Search(t.Context(), "x", &SearchOptions{Owner: owner, Status: "all"})
	require.NoError(t, err)
	require.NotContains(t, (*requests)[0].query, "status")
	_, err = c.PreviewPurge(t.Context(), PurgeFilter{Owner: owner, Status: "all"})
	require.NoError(t, err)
	require.NotContains(t, (*requests)[1].body, "status")
}
