package transfer

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

func TestExportKeepsTheLastCopyOfWhatIsLost(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.long("a", 5)
	s.long("b", 5)
	for name, loss := range map[string]struct {
		status int
		body   string
	}{
		"messages": {410, `{"error":"messages_lost","message":"messages 1 to 2 are lost"}`},
		"context":  {500, `{"error":"context_corrupt","message":"corrupt"}`},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "x")
			api := s.hooked(func(r *http.Request) *http.Response {
				if !strings.HasSuffix(r.URL.Path, "/a/messages") || r.URL.Query().Get("from_seq") != "1" {
					return nil
				}
				return errorResponse(r, loss.status, loss.body)
			})
			exportTheRest := func() error {
				return (&exporter{api: api, bar: quiet(), skipLost: true}).file(t.Context(), file)
			}
			exportFile(t, s, file)
			whole := readFile(t, file)
			require.ErrorContains(t, exportTheRest(), `context "a"`)
			require.Equal(t, whole, readFile(t, file))
			rest := readFile(t, file+partialSuffix)
			require.Contains(t, exportedIDs(t, rest), "b")

			// An export that was interrupted after it had passed the loss.
			require.NoError(t, os.WriteFile(file+partialSuffix, rest[:len(rest)-5], 0o600))
			require.ErrorContains(t, exportTheRest(), `context "a"`)
			require.Equal(t, whole, readFile(t, file))

			// A nightly export continues once its previous file has the same gaps.
			require.NoError(t, os.Rename(file+partialSuffix, file))
			s.long(name, 1)
			require.NoError(t, exportTheRest())
			require.Contains(t, exportedIDs(t, readFile(t, file)), name)
		})
	}
}
