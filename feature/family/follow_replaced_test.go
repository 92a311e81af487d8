package family

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/core/coretest"
)

func TestPurgeSearchesNoCopiesOfEachReplacedVersion(t *testing.T) {
	question := func(seq int, text string) string {
		return fmt.Sprintf(`{"seq":%d,"role":"user","content":%q}`, seq, text)
	}
	var sought []string
	store := coretest.Script(func(r *http.Request) (int, string) {
		if strings.HasSuffix(r.URL.Path, core.MovesPath) {
			seq := r.URL.Query().Get("seq")
			sought = append(sought, seq)
			if seq != "2" && seq != "9" {
				return 200, `{"seqs":[` + seq + `]}`
			}
			return 200, `{"seqs":[2,9],"live":9}`
		}
		return 200, `{"messages":[` + question(8, "purged") + "," + question(9, "purged too?") + `]}`
	}).Store()
	var replaced []loggedMessage
	for i, text := range []string{"purged", "purged too?", "purged", "purged once"} {
		replaced = append(replaced, parseLogged([]byte(question(i+1, text))))
	}

	rest, err := withoutMoved(t.Context(), store.Chat("chat"), replaced)
	require.NoError(t, err)
	require.Equal(t, []loggedMessage{replaced[0], replaced[2], replaced[3]}, rest)
	require.Equal(t, []string{"8", "9", "2"}, sought)
}
