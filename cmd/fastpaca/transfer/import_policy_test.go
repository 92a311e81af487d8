package transfer

import (
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

func TestImportWithBudgetNamesThePolicy(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	s.do("PUT", "/v1/contexts/limited-c", `{"policy":{"strategy":"skip_parts","config":{"limit":50}}}`)
	s.do("PUT", "/v1/contexts/summarized-c", `{"policy":"summarize"}`)
	export := string(s.export())
	// An export that was written by hand may name the policy as in a request.
	byName := regexp.MustCompile(`"policy":\{"strategy":"summarize".*?\}\}`).ReplaceAllString(export, `"policy":"manual"`)

	const (
		chat    = `{"id":"c","messages":[{"role":"user","content":"Hi"}]}`
		remedy  = "; add --policy budget to use the whole budget"
		limited = "1 context has the policy skip_parts, which keeps only 50 messages once the window nears its budget" + remedy
		another = "; --policy chooses another"
	)
	for _, c := range []struct {
		file, flags string
		want        []string
	}{
		{chat, "--prefix new- --budget 9000", []string{"1 context has the policy last_n, which keeps only 200 messages once the window nears its budget" + remedy}},
		{chat, "--prefix limited- --budget 9000", []string{limited}},
		{chat, "--prefix dry- --budget 9000 --dry-run", []string{"1 context has the server's default policy" + another}},
		{chat, "--prefix chosen- --budget 9000 --policy last_n", nil},
		{chat, "--prefix plain-", nil},
		{export, "--prefix copy- --budget 9000", []string{limited, "1 context has the policy summarize" + another}},
		{byName, "--prefix named- --budget 9000 --dry-run", []string{"1 context has the policy manual" + another, limited}},
		{byName, "--prefix named- --budget 9000", []string{"1 context has the policy manual" + another, limited}},
	} {
		code, said := s.importText(c.file, strings.Fields(c.flags)...)
		require.Zero(t, code, said)
		require.Equal(t, c.want, regexp.MustCompile(`.*policy.*`).FindAllString(said, -1), c.flags)
	}
}
