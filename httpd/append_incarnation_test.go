package httpd

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature"
)

func TestCreatingAppendNamesItsContext(t *testing.T) {
	type identity struct {
		Incarnation string `json:"incarnation"`
		CreatedAt   string `json:"created_at"`
	}
	identityIn := func(response string) (got identity) {
		require.NoError(t, json.Unmarshal([]byte(response), &got))
		return got
	}
	const path = "/v1/contexts/c/messages?create=true&incarnation=true"
	body := `{"if_version":0,"context":{"token_budget":500},"unknown":1,"messages":[` + textMessage("record") + `]}`
	for name, c := range map[string]struct {
		query   string
		headers []string
	}{
		"plain":         {},
		"with a window": {query: "&window=true"},
		"for an owner":  {query: "&log_only=1", headers: []string{feature.OwnerHeader + `: {"user":"u7"}`}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newRig(t)
			headers := append(c.headers, "Idempotency-Key: k")
			created := identityIn(g.ok(201, "POST", path+c.query, body, headers...))
			require.Equal(t, identityIn(g.ok(200, "GET", "/v1/contexts/c?incarnation=true", "")), created)
			require.Equal(t, created, identityIn(g.ok(201, "POST", path+c.query, body, headers...)), "a retry")
			require.Zero(t, identityIn(g.ok(201, "POST", path, `{"message":`+textMessage("next")+`}`)), "a later append")

			g.ok(202, "POST", "/v1/contexts/c/purge", "")
			recreated := identityIn(g.ok(201, "POST", path+c.query, body, headers...))
			require.NotEqual(t, created.Incarnation, recreated.Incarnation)
		})
	}
}
