package window

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestExampleOfTheManual stores the chat in the table of docs/window.md, and compares each column of
// that table with a window.
func TestExampleOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../docs/window.md")
	require.NoError(t, err)
	require.Contains(t, string(page), "a budget of 1,000 tokens")
	require.Contains(t, string(page), message.ReplyOmitted)
	rows := regexp.MustCompile(`(?m)^\| \d+ \| (\w+)[^|]*\| (\d+) \|(.*)\|$`).FindAllStringSubmatch(string(page), -1)
	require.NotEmpty(t, rows)
	totals := "| | `used_tokens` | |"
	for column := range strings.Count(rows[0][3], "|") + 1 {
		k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
		var want, got []string
		for i, row := range rows {
			cell := strings.TrimSpace(strings.Split(row[3], "|")[column])
			if cell == "" {
				break // not written yet
			}
			tokens, _ := strconv.Atoi(row[2]) // digits
			k.append(uint32(tokens), role(row[1]).json(i+1))
			want, got = append(want, cell), append(got, "cut")
		}
		w := buildAs(t, k.view(), k.history(new(int)), 0, message.Options{Format: "openai"})
		var seq uint64
		add := func(json []byte, _ uint64) {
			seq = message.SeqOf(json)
			got[seq-1] = fmt.Sprint(tokensIn(t, string(json)))
		}
		w.each(add, func(notes []message.StandIn) {
			if len(notes) == 0 {
				return
			}
			require.Contains(t, string(w.AppendFacts(nil)), fmt.Sprintf(`"omitted_replies":[%d]`, seq))
			reply := seq
			for role(rows[reply][1]) != asReply {
				reply++
			}
			got[reply] = fmt.Sprint("note: ", message.ReplyStandInTokens)
		})
		require.Equal(t, want, got, "column %d", column)
		totals += fmt.Sprintf(" **%d** |", w.Used())
	}
	require.Contains(t, string(page), totals)
}
