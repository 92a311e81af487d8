package transfer

import (
	"bytes"
	"io"
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

func TestImportNamesWhatNoModelGets(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	for _, c := range []struct{ file, id, report, unsent string }{
		{sample(t, "librechat.json"), "libre", `no model gets 1 parts of the type "error"`, "overloaded|\"think\""},
		{sample(t, "open-webui.json"), "webui", `kept as metadata: "files" "title"`, "skus.pdf|Thought for|Tool Executed"},
		{"chat_id,role,content,agent_id\n7,user,Q1,sales\n7,user,Q2,billing\n", "7", `warning: "agent_id" changes`, "sales"},
		{`{"id":"own","messages":[{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/a.png"}},{"type":"sticker"}]}]}`,
			"own", `1 parts of the type "sticker"`, "sticker"},
	} {
		code, said := s.importText(c.file)
		require.Zero(t, code, said)
		require.Contains(t, said, c.report)
		for _, format := range []string{"openai", "anthropic", "gemini", "responses"} {
			require.NotRegexp(t, c.unsent, string(s.do("GET", contextPath(c.id)+"/context?format="+format, "")), format)
		}
	}
	require.Contains(t, string(s.do("GET", contextPath("own")+"/context?format=openai", "")), "example.com/a.png")
}

func TestImportOfADirectory(t *testing.T) {
	var said bytes.Buffer
	require.Equal(t, 1, Import([]string{"--addr", openTestStore(t, shard.Options{}).base, t.TempDir()}, io.Discard, &said))
	require.Contains(t, said.String(), "is a directory")
}
