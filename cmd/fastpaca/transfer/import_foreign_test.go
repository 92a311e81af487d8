package transfer

import (
	"archive/zip"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// importText runs the command on a file with this text.
func (s *testStore) importText(text string, flags ...string) (code int, said string) {
	s.t.Helper()
	name := filepath.Join(s.t.TempDir(), "file")
	require.NoError(s.t, os.WriteFile(name, []byte(text), 0o600))
	var errs bytes.Buffer
	code = Import(append([]string{"--addr", s.base, name}, flags...), io.Discard, &errs)
	return code, errs.String()
}

func sample(t *testing.T, name string) string {
	return string(readFile(t, filepath.Join("chatfile", "testdata", name)))
}

func TestImportOfOtherFormats(t *testing.T) {
	suite.Sequential(t)
	s := openTestStore(t, shard.Options{})
	const call = `"tool_calls":[{"id":`
	for _, c := range []struct {
		file, counts, id string
		window           []string // parts of format=openai, in order
	}{
		{"openai.jsonl", "3 contexts with 8 messages", "ticket-7", []string{`{"role":"user","content":"Grüße aus Köln"}`}},
		{"array.json", "1 contexts with 5 messages", "import-aeed10039c720d67f10184cf", []string{"A-19", call, `"17"`, `"user","content":"Thanks."`}},
		{"rows.jsonl", "2 contexts with 3 messages", "a", []string{"In stock?", `"assistant"`}},
		{"sharegpt.json", "2 contexts with 7 messages", "stock_0", []string{`"system"`, "A-19", call, `"role":"tool"`, "17 pieces"}},
		{"chatgpt.json", "1 contexts with 6 messages", "67c2-aa", []string{"briefly", "in stock?", call, `"role":"tool"`, "17 pieces"}},
		{"chatgpt-tools.json", "1 contexts with 10 messages", "web", []string{"Search results", "first page", "second page", "example.com/a", "a file that"}},
		{"codex.jsonl", "2 contexts with 7 messages", "fork", []string{"in stock?", call, `"17"`, "17 pieces", "Order 10."}},
		{"claude-code.jsonl", "1 contexts with 9 messages", "s1", []string{"in stock?", call, `"c2"`, "17 of A-19", "4 of B-2", "17 pieces", "Ordered 10."}},
		{"claude.json", "2 contexts with 6 messages", "c-1", []string{"sku.txt", "in stock?", call, `"role":"tool"`, "17 pieces"}},
		{"llama-factory.jsonl", "1 contexts with 3 messages", "v", []string{"in stock?", `"name":"lookup"`, "A-19", `"17"`}},
		{"librechat.json", "1 contexts with 5 messages", "libre", []string{"Be brief.", "One moment.", call, "A-19", "17 units", "4 euros", "17 pieces.", "Ordering."}},
		{"open-webui.json", "1 contexts with 3 messages", "webui", []string{"Be brief.", call, "A-19", "17 units", "4 euros", "17 pieces.", "On shelf 3."}},
		{"messages.csv", "2 contexts with 4 messages", "a", []string{"=1+1", "17 pieces"}},
		{"langchain.csv", "1 contexts with 2 messages", "s1", []string{`"user","content":"Hello"`, `"assistant","content":"Hi."`}},
	} {
		text, before := sample(t, c.file), s.export()
		code, said := s.importText(text, "--prefix", c.file, "--dry-run")
		require.Zero(t, code, said)
		require.Contains(t, said, "would import "+c.counts+"; 0 of them")
		require.Equal(t, before, s.export())

		code, said = s.importText(text, "--prefix", c.file)
		require.Zero(t, code, said)
		require.Contains(t, said, "imported "+c.counts+"; 0 of them")
		window := s.do("GET", contextPath(c.file+c.id)+"/context?format=openai", "")
		rest, found := window, false
		for _, part := range c.window {
			_, rest, found = strings.Cut(rest, part)
			require.True(t, found, "%s: no %s in %s", c.file, part, window)
		}

		before = s.export()
		code, said = s.importText(text, "--prefix", c.file)
		require.Zero(t, code, said)
		require.Contains(t, said, c.counts+"; "+strings.Fields(c.counts)[3]+" of them were there already")
		require.Equal(t, string(before), string(s.export()), "a repetition changes nothing")
	}
	require.Contains(t, s.do("GET", "/v1/contexts/chatgpt.json67c2-aa", ""), `"created_at":"2025-03-01T10:00:00.123Z","updated_at":"2025-03-01T10:01:00.500Z"`)
	require.Contains(t, s.do("GET", "/v1/contexts/chatgpt.json67c2-aa/messages/u", ""), `"inserted_at":"2025-03-01T10:00:01.250Z"`)
	require.Contains(t, s.do("GET", "/v1/contexts?metadata[user_id]=u8", ""), `"id":"messages.csvb"`)
}

func TestForeignImportErrors(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	chat := func(id string, texts ...string) string {
		return `{"id":"` + id + `","messages":[{"role":"user","content":"` + strings.Join(texts, `"},{"role":"user","content":"`) + `"}]}` + "\n"
	}
	code, said := s.importText(chat("a", "mine", "Thanks") + chat("b", "one", "SECRET") + chat("deleted", "x"))
	require.Zero(t, code, said)
	s.do("POST", "/v1/contexts/b/messages/purge?seq=2", "")
	s.do("PUT", "/v1/contexts/b", `{"token_budget":77,"metadata":{"mine":true}}`)
	s.do("DELETE", "/v1/contexts/deleted", "")

	file := chat("a", "theirs", "Thanks") + chat("b", "one", "SECRET", "three") + chat("b", "again") + chat("x/y", "slash") +
		`{"id":"half","messages":[{"role":"user","content":"fine"},{"role":"user","content":{"a":1}}]}` + "\n" + chat("deleted", "x") + chat("c", "last")
	for _, flags := range [][]string{{"--dry-run"}, nil} {
		code, said = s.importText(file, flags...)
		require.Equal(t, 1, code)
		for _, want := range []string{
			`line 1: context "a": message 1 differs in the store`, `line 3: the conversation in line 2 has the id "b", too`,
			`line 4: "x/y" cannot be an id`, `line 5: message 2: field "content" must be`, "found 4 errors",
		} {
			require.Contains(t, said, want)
		}
	}
	file = string(s.export())
	require.ElementsMatch(t, []string{"a", "b", "c", "deleted"}, exportedIDs(t, []byte(file)))
	require.NotContains(t, file, "SECRET")
	require.NotContains(t, file, "theirs")
	for _, kept := range []string{"three", `"token_budget":77`, `{"mine":true}`, "tombstoned"} {
		require.Contains(t, file, kept)
	}

	// A dry run needs no store.
	var errs bytes.Buffer
	name := filepath.Join("chatfile", "testdata", "messages.csv")
	require.Zero(t, Import([]string{"--addr", "http://127.0.0.1:1", "--dry-run", "-i", name}, io.Discard, &errs))
	require.Contains(t, errs.String(), "checking only the file")
	require.Contains(t, errs.String(), "would import 2 contexts with 4 messages")
	for _, flags := range [][]string{{"--budget", "0"}, {"--policy", "best"}, {"--metadata", "u7"}, {"-i", "a", "b"}, {"--column", "who=x"}, {"--role", "x=boss"}} {
		require.Equal(t, 2, Import(flags, io.Discard, io.Discard), flags)
	}
}

func TestImportOfSome(t *testing.T) {
	source, s := openTestStore(t, shard.Options{}), openTestStore(t, shard.Options{})
	source.long("a", 2)
	source.long("b", 3)
	file := string(source.export())
	code, said := s.importText(strings.Replace(file, `"role"`, `"rule"`, 2), "--dry-run")
	require.Equal(t, 1, code)
	require.Contains(t, said, `line 3: field "role" is missing`)
	require.Contains(t, said, `line 4: field "role" is missing`)
	code, said = s.importText(file, "--context", "b", "--prefix", "old-")
	require.Zero(t, code, said)
	require.Equal(t, map[string][]string{"old-b": source.contents().messages["b"]}, s.contents().messages)
	code, said = s.importText(file, "--context", "c")
	require.Equal(t, 1, code)
	require.Contains(t, said, `the file has no context ["c"]`)
	code, said = s.importText(sample(t, "array.json"), "--id", "named")
	require.Zero(t, code, said)
	require.Len(t, s.contents().messages["named"], 5)
}

func TestImportOfAZipFile(t *testing.T) {
	var file bytes.Buffer
	w := zip.NewWriter(&file)
	for name, text := range map[string]string{
		"export/conversations-000.json": sample(t, "chatgpt.json"), "export/conversations-001.json": sample(t, "claude.json"), "export/user.json": "{}",
	} {
		f, err := w.Create(name)
		require.NoError(t, err)
		_, err = io.WriteString(f, text)
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	s := openTestStore(t, shard.Options{})
	code, said := s.importText(file.String())
	require.Zero(t, code, said)
	require.Contains(t, said, "imported 3 contexts with 12 messages")
	code, said = s.importText(file.String()[:file.Len()-30])
	require.Equal(t, 1, code)
	require.Contains(t, said, "the zip file is incomplete")
}

// An import of several batches, over a network that loses requests and responses, doubles nothing.
func TestInterruptedForeignImport(t *testing.T) {
	file := "chat_id,role,content\n" + strings.Repeat("a,user,again\nb,user,again\n", 2100)
	s := openTestStore(t, shard.Options{})
	for round := range uint64(4) {
		ctx, kill := context.WithCancel(context.Background())
		m := &importer{api: s.faulty(round, 0.3, []int{4, 8, 12, -1}[round], kill), bar: quiet()}
		if err := m.run(ctx, strings.NewReader(file)); round == 3 {
			require.NoError(t, err)
		}
		kill()
	}
	got := s.contents().messages
	require.Equal(t, []int{2100, 2100}, []int{len(got["a"]), len(got["b"])})
}
