package inputs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// importCopy exports a context and imports it under another id, as `fastpaca import` does. It
// returns false if the context is missing, empty or deleted.
func importCopy(r *Run, id, to string) bool {
	do := func(method, id, below, body string, args ...any) (int, []byte) {
		return r.Send(unusual.Request{Method: method, Path: "/v1/contexts/" + id + below, Body: fmt.Sprintf(body, args...)})
	}
	status, exported := do("GET", id, "?state=true&edits=true", "")
	var c struct {
		LastSeq int `json:"last_seq"`
		Status  string
		Edits   json.RawMessage
	}
	if status != http.StatusOK || json.Unmarshal(exported, &c) != nil || c.LastSeq == 0 || c.Status != "active" {
		return false
	}
	do("PUT", to, "", "%s", exported)
	for seq := 1; seq <= c.LastSeq; {
		_, page := do("GET", id, fmt.Sprintf("/messages?from_seq=%d&limit=7", seq), "")
		var log struct{ Messages []json.RawMessage }
		if json.Unmarshal(page, &log) != nil || len(log.Messages) == 0 {
			return false
		}
		for _, message := range log.Messages {
			do("POST", to, "/messages?import=true", `{"message":%s}`, message)
		}
		seq += len(log.Messages)
	}
	if c.Edits != nil {
		do("POST", to, "/rewrite", `{"edits":%s}`, c.Edits)
	}
	status, _ = do("POST", to, "/import", `{"context":%s}`, exported)
	return status == http.StatusOK
}

// numbering is what a fork may have of its own, since it has no gaps.
var numbering = regexp.MustCompile(`"(version|seq)":\d+,| seq \d+|call_\d+_|,"segments":\[.*\]}$`)

// TestCopiesServeTheSameWindow compares whole responses of a context, its fork and its import.
func TestCopiesServeTheSameWindow(t *testing.T) {
	t.Parallel()
	compared := uint64(0)
	for seed := *first; seed < *first+max(*sequences/4, 1); seed++ {
		r := NewRun(state.NewestRules)
		src := unusual.Seeded(seed)
		g := unusual.New(src, "c")
		g.StayInContext()
		for range 1 + src.IntN(Operations) {
			g.Step(r.Send)
		}
		if importCopy(r, "c", "import") {
			status, body := r.Send(unusual.Request{Method: "POST", Path: "/v1/contexts/c/fork", Body: `{"id":"fork"}`})
			require.Equal(t, http.StatusCreated, status, "seed %d: %s", seed, body)
			for _, query := range []string{"", "?scope=all", "?budget_tokens=40", "?budget_tokens=500&format=anthropic"} {
				read := func(id string) []byte {
					_, body := r.Send(unusual.Request{Method: "GET", Path: "/v1/contexts/" + id + "/context" + query})
					return numbering.ReplaceAll(body, nil)
				}
				want := read("c")
				for _, id := range []string{"import", "fork"} {
					if got := read(id); !bytes.Equal(got, want) {
						t.Errorf("seed %d: the %s has another window%s:\n%s", seed, id, query, difference(want, got))
					}
				}
			}
			compared++
		}
		require.NoError(t, r.Close(), "seed %d", seed)
	}
	require.GreaterOrEqual(t, compared, *sequences/8)
}
