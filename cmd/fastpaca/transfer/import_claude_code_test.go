package transfer

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// claudeCodeFile returns a session for a list such as "u1 c1<u1", where c1 has the parent u1. The
// letter of an entry says what it is. Its text has its name in brackets, and r1 is the result of c1.
func claudeCodeFile(entries string) string {
	const queue = `"type":"attachment","attachment":{"type":"queued_command",`
	kinds := map[byte]string{
		'u': `"uuid":"NAME","type":"user","message":{"content":"[NAME]"}`,
		'a': `"uuid":"NAME","type":"assistant","message":{"content":"[NAME]"}`,
		'c': `"uuid":"NAME","type":"assistant","message":{"content":[{"type":"tool_use","id":"tNUMBER","name":"read","input":{"f":"[NAME]"}}]}`,
		'r': `"uuid":"NAME","type":"user","message":{"content":[{"type":"tool_result","tool_use_id":"tNUMBER","content":"[NAME]"}]}`,
		'm': `"uuid":"NAME","type":"user","isMeta":true,"message":{"content":"[NAME]"}`,
		'l': `"uuid":"NAME","type":"user","message":{"content":"<command-name>/[NAME]</command-name>"}`,
		'o': `"uuid":"NAME","type":"user","message":{"content":"<local-command-stdout>[NAME]</local-command-stdout>"}`,
		'h': `"uuid":"NAME","type":"user","message":{"content":[{"type":"text","text":"<bash-input>[NAME]</bash-input>"}]}`,
		'y': `"uuid":"NAME","type":"user","message":{"content":"<user-memory-input>[NAME]</user-memory-input>"}`,
		's': `"uuid":"NAME","type":"system"`,
		'q': `"uuid":"NAME",` + queue + `"commandMode":"prompt","prompt":"[NAME]"}`,
		'b': `"uuid":"NAME",` + queue + `"prompt":[{"type":"text","text":"[NAME]"}]}`,
		'n': `"uuid":"NAME",` + queue + `"commandMode":"task-notification","prompt":"[NAME]"}`,
		'x': queue + `"commandMode":"prompt","prompt":"[NAME]"}`,
	}
	var file strings.Builder
	for _, entry := range strings.Fields(entries) {
		name, parent, _ := strings.Cut(entry, "<")
		fields := strings.NewReplacer("NAME", name, "NUMBER", name[1:]).Replace(kinds[name[0]])
		fmt.Fprintf(&file, `{"sessionId":"s","parentUuid":%q,%s}`+"\n", parent, fields)
	}
	return file.String()
}

func TestEmptyFilesAmongOthers(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	var empty []string
	for _, text := range []string{"", "\ufeff\r\n"} {
		name := filepath.Join(t.TempDir(), "session.jsonl")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		empty = append(empty, name)
	}
	code, said := s.importText(claudeCodeFile("u1"), empty...)
	require.Zero(t, code, said)
	require.Contains(t, said, "skipped 2 empty files")

	// A failed export must not look like a finished import.
	for _, others := range [][]string{nil, empty} {
		code, said = s.importText("", others...)
		require.Equal(t, 1, code, said)
		require.Contains(t, said, "empty")
	}
}

func TestClaudeCodeWindow(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	const typedInStep = "u1 c1<u1 r1<c1 q1<r1 a1<q1 u2<a1"
	for i, c := range []struct{ name, before, purged, file, want, said string }{
		{name: "typed during a step", file: typedInStep, want: "u1 c1 r1 q1 a1 u2"},
		{name: "typed as blocks, beside the chain", file: "u1 c1<u1 r1<c1 b1<r1 a1<r1", want: "u1 c1 r1 b1 a1"},
		{name: "typed without ids", file: "u1 c1<u1 r1<c1 x1 x2 a1<r1", want: "u1 c1 r1 x1 x2 a1"},
		{name: "typed and rewound", file: "u1 a1<u1 u2<a1 q1<u2 u3<a1", want: "u1 a1 u3", said: "2 messages of abandoned"},
		{name: "a notification", file: "u1 n1<u1 a1<n1", want: "u1 a1", said: `left out 1 attachments of the type "queued_command"`},
		{name: "a result before its call", file: "u1 r1<c1 c1<u1", want: "u1 c1 r1"},
		{name: "parallel calls", file: "u1 c1<u1 r2<c2 c2<c1 r1<c1 a1<r1", want: "u1 c1 c2 r2 r1 a1"},
		{name: "backwards", file: "a1<r2 r2<c2 c2<c1 r1<c1 c1<u1 u1", want: "u1 c1 c2 r1 r2 a1"},
		{name: "a cycle", file: "u1 a1<u1 s1<a2 u2<s1 a2<u2 u3<a2", want: "u1 a1 u2 a2 u3", said: "left out 1 notices"},
		{name: "commands on one notice", file: "m1 l1<m1 u1<l1 a1<u1 h1<m1 l2<m1 o2<l2 u2<o2", want: "m1 l1 u1 a1 h1 l2 o2 u2"},
		{name: "a note for the memory", file: "m1 l1<m1 u1<l1 a1<u1 y1<m1 u2<y1", want: "m1 l1 u1 a1 y1 u2"},
		{name: "only commands", file: "m1 l1<m1 o1<l1 l2<m1", want: "m1 l1 o1 l2"},
		{name: "a command beside the chain", file: "u1 a1<u1 l1<a1 o1<l1 u2<a1", want: "u1 a1 l1 o1 u2"},
		{name: "a last command on an old entry", file: "u1 a1<u1 u2<a1 a2<u2 m1<a1 l1<m1 h1", want: "u1 a1 u2 a2 m1 l1 h1"},
		{name: "a rewind, a command and a prompt", file: "u1 a1<u1 u2<a1 a2<u2 m1<a1 l1<m1 u3<l1", want: "u1 a1 m1 l1 u3"},
		{name: "a rewind past a command", file: "m1 l1<m1 u1<l1 a1<u1 u2<a1 l2<m1 u3<a1", want: "m1 l1 u1 a1 u3"},
		{name: "a rewound command with a reply", file: "u1 a1<u1 l1<a1 m1<l1 a2<m1 l2<a1 a3<l2", want: "u1 a1 l2 a3"},
		{name: "commands after 0.8.0", before: "m1 l2<m1 q1<l2", file: "m1 l1<m1 l2<m1 q1<l2 u1<q1", want: "m1 l2 q1 u1", said: "earlier release"},
		{name: "commands after 0.7.0", before: "m1 l2<m1 u1<l2", file: "m1 l1<m1 l2<m1 q1<l2 u1<q1", want: "m1 l2 u1", said: "earlier release"},
		{name: "a session that has grown", before: "u1 c1<u1 r1<c1", file: typedInStep, want: "u1 c1 r1 q1 a1 u2"},
		{name: "a purged prompt", before: typedInStep, purged: "q1", file: typedInStep + " a2<u2", want: "u1 c1 r1 a1 u2 a2"},
		{name: "an earlier release", before: "u1 c1<u1 r1<c1 a1<r1", file: typedInStep, want: "u1 c1 r1 a1 u2", said: "earlier release"},
		{name: "an earlier release and a purge", before: "u1 c1<u1 r1<c1 a1<r1", purged: "a1", file: typedInStep, want: "u1 c1 r1 u2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			id := fmt.Sprint(i)
			if c.before != "" {
				code, said := s.importText(claudeCodeFile(c.before), "--id", id)
				require.Zero(t, code, said)
			}
			if c.purged != "" {
				s.do("POST", contextPath(id)+"/messages/"+c.purged+"/purge", "")
			}
			for range 2 {
				code, said := s.importText(claudeCodeFile(c.file), "--id", id)
				require.Zero(t, code, said)
				require.Contains(t, said, c.said)
			}
			window := s.do("GET", contextPath(id)+"/context", "")
			var names []string
			for _, match := range regexp.MustCompile(`\[([a-z]\d)\]`).FindAllStringSubmatch(string(window), -1) {
				names = append(names, match[1])
			}
			require.Equal(t, c.want, strings.Join(names, " "))
		})
	}
}
