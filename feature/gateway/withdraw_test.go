package gateway

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core/coretest"
)

func TestWithdrawalSparesAnotherWritersMessage(t *testing.T) {
	const page = `{"version":3,"messages":[{"seq":1,"role":"user","content":"a"},
		{"seq":2,"role":"user","content":"b","metadata":{"gateway_declined":true}},
		{"seq":3,"role":"assistant","content":"","metadata":{"gateway_declined":true}},
		{"seq":4,"role":"user","content":"note"}]}`
	var writes []string
	store := coretest.Script(func(r *http.Request) (int, string) {
		if r.Method != http.MethodGet {
			writes = append(writes, r.Method+" "+r.URL.RawQuery)
		}
		return http.StatusOK, page
	}).Store()
	require.NoError(t, (&pendingTurn{store: store, id: "c"}).withdraw(t.Context(), withdrawal{stored: 2, marked: 2}))
	require.Equal(t, []string{"DELETE seq=2", "DELETE seq=3"}, writes)
}
