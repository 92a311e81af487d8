package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
)

func TestSearchOfAPeriod(t *testing.T) {
	queries := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		queries <- r.URL.RawQuery
		_, _ = io.WriteString(w, `{"hits":[{"context_id":"c","seq":2,"role":"user","snippet":"Hi",
			"inserted_at":"2026-01-20T12:00:15.120Z","message_id":"m2","title":"Trip"}]}`)
	}))
	defer server.Close()
	var out bytes.Buffer
	args := []string{"search", "--addr", server.URL, "--after", "2026-01-20", "--before", "2026-01-21", "--per-context", "1"}
	require.Zero(t, cmdline.Run(cmdline.Root(&out, &out, Commands()...), args), out.String())
	require.Equal(t, "after=2026-01-20&before=2026-01-21&limit=20&per_context=1&q=&status=active", <-queries)
	require.Equal(t, "c: message 2, user, id m2, 2026-01-20T12:00:15Z, in \"Trip\"\n  Hi\n", out.String())

	require.Equal(t, 2, cmdline.Run(cmdline.Root(&out, &out, Commands()...), args[:3]), "neither words nor a period")
	require.Empty(t, queries)
}
