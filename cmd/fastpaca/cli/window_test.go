package cli

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/stretchr/testify/require"
)

func TestContextShowsQuestionsWithoutTheirReplies(t *testing.T) {
	for facts, want := range map[string]string{
		`"omitted_replies":[1]`:                          "read:keep.",
		`"omitted_replies":[1],"open_calls":[{"seq":4}]`: "read:keep.",
		`"open_calls":[{"seq":4}]`:                       "read:.",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(w, `{"messages":[{"seq":1,"role":"user","content":"read:%s."}],%s}`, r.FormValue("open_calls"), facts)
		}))
		var out bytes.Buffer
		status := cmdline.Run(cmdline.Root(&out, &out, Commands()...), []string{"context", "--addr", server.URL, "chat"})
		server.Close()
		require.Zero(t, status)
		require.Contains(t, out.String(), want, facts)
	}
}
