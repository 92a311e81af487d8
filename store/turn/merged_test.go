package turn

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFindMerged(t *testing.T) {
	// blocks returns a message with a text block for each word.
	blocks := func(words string) string {
		texts := strings.Join(strings.Fields(words), `"},{"type":"text","text":"`)
		return `{"role":"user","content":[{"type":"text","text":"` + texts + `"}]}`
	}
	for sent, want := range map[string]string{
		blocks("b new"):                            blocks("new"),
		blocks("b c new text"):                     blocks("new text"),
		blocks("b c"):                              blocks("c"), // Match finds the rest
		blocks("b"):                                "",
		blocks("a new"):                            "",
		blocks("new b"):                            "",
		`{"role":"user","content":"b new"}`:        "",
		`{"role":"user","content":[]}`:             "",
		`{"role":"user","content":[7,null,"b"]}`:   "",
		`{"role":"user","content":{"text":"b"}}`:   "",
		`{"role":"assistant","content":["b","c"]}`: "",
		`[]`: "",
	} {
		input := [][]byte{[]byte(sent)}
		prints := testPrints.OfAll(input)
		w := Window{Merged: FindMerged(input, prints, newLog("a A x:b x:c x"))}
		require.Equal(t, want != "", w.HasPurged(), sent)
		if want != "" {
			require.JSONEq(t, want, string(w.Unpurged(input, 0)[0]))
			require.Equal(t, Fingerprint([]byte(want)), prints[0])
		}
	}
}
