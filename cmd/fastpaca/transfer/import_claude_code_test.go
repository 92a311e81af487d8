package transfer

import (
	"fmt"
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
