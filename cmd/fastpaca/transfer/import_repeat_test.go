package transfer

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// Each line of earlier-imports.txt has a file, and the context that an earlier release made of it.
func TestRepeatOfAnEarlierImport(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	for i, line := range strings.Split(strings.TrimSpace(sample(t, "earlier-imports.txt")), "\n") {
		var c struct {
			Name, File, ID string
			Messages       []json.RawMessage
		}
		require.NoError(t, json.Unmarshal([]byte(line), &c))
		prefix := fmt.Sprint(i, "-")
		s.do("PUT", contextPath(prefix+c.ID), "{}")
		for _, m := range c.Messages {
			s.do("POST", contextPath(prefix+c.ID)+"/messages", `{"message":`+string(m)+`}`)
		}
		t.Run(c.Name, func(t *testing.T) {
			code, said := s.importText(c.File, "--prefix", prefix)
			require.Zero(t, code, said)
			require.Contains(t, said, fmt.Sprintf("%d messages; %[1]d of them were there already", len(c.Messages)))
		})
	}
}

func TestRepeatWithOtherMessages(t *testing.T) {
	s := openTestStore(t, shard.Options{})
	chat := func(fields string) string { return `{"id":"c","messages":[{"role":"assistant",` + fields + `}]}` }
	code, said := s.importText(chat(`"content":"A","reasoning":"R","app":"web"`))
	require.Zero(t, code, said)
	for _, fields := range []string{
		`"content":"B","reasoning":"R","app":"web"`,
		`"content":"A","reasoning":"R","app":"ios"`,
		`"content":"A","app":"web"`,
		`"content":"A","reasoning":"R","app":"web","name":"bot"`,
	} {
		code, said = s.importText(chat(fields))
		require.Equal(t, 1, code, fields)
		require.Contains(t, said, "message 1 differs")
	}
}
