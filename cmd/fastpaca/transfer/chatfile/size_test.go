package chatfile

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message/lineartest"
	"github.com/stretchr/testify/require"
)

// repeated returns n copies of a format, in which %[1]d is a number from 1 on, and %[2]d the one
// before.
func repeated(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i+1, i)
	}
	return b.String()
}

// The Makefile knows this name, and does not repeat the test under the race detector.
func TestWorkIsLinear(t *testing.T) {
	if testing.Short() {
		t.Skip("it compares large inputs")
	}
	read := func(head, format, tail string) func(int) {
		return func(n int) {
			lines, _, err := transcribe(head+repeated(n, format)+tail, nil)
			require.NoError(t, err)
			require.NotEmpty(t, lines)
		}
	}
	lineartest.Check(t, map[string]func(int){
		"chats":       read("chat_id,user_id,role,content\n", "%[1]d,%[2]d,user,Q\n", ""),
		"equal time":  read("chat_id,role,content,date\n", "c,user,%[1]d,2025-03-01\nc,assistant,%[2]d,2025-03-01\n", ""),
		"parents":     read("id,parent_id,chat_id,role,content\n", "%[1]d,%[2]d,c,user,Q\n", ""),
		"record":      read(`{"messages":[`, `{"id":%[1]d,"parentId":%[2]d,"role":"user","content":"Q"},`, `{"role":"user","parentId":1,"content":"Q"}]}`),
		"Claude Code": read("", `{"parentUuid":"%[2]d","uuid":"%[1]d","sessionId":"s","type":"user","message":{"content":"Q"}}`+"\n", ""),
		"Codex": read(`{"type":"session_meta","payload":{"id":"s"}}`+"\n",
			`{"type":"response_item","payload":{"role":"user","content":"%[1]d %[2]d"}}`+"\n", ""),
		"ChatGPT": read(`{"id":"c","mapping":{"0":{}`,
			`,"%[1]d":{"parent":"%[2]d","message":{"author":{"role":"tool"},"content":{"parts":["page"]}}}`, `}}`),
	}, ".")
}

// heapMeter measures the live heap when the first conversation is handed out, which is its peak.
type heapMeter struct {
	printer
	heap uint64
}

func liveHeap() uint64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

func (h *heapMeter) Conversation(c *Conversation) error {
	if h.heap == 0 {
		h.heap = liveHeap()
	}
	for m, err := range c.Messages {
		if err != nil || !strings.HasSuffix(value(m.JSON).object().get("content").text(), " end") {
			return fmt.Errorf("the spool returned %.60q: %w", m.JSON, err)
		}
	}
	return nil
}

// The memory for a table or a session depends on the number of rows, not on their text.
func TestTextStaysOutOfMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("it needs a large file")
	}
	const rows, bytesPerRow = 5000, 300
	text := strings.Repeat("word ", 400) + "end"
	for head, format := range map[string]string{
		"id,chat_id,user_id,role,content\n": "%[1]d,c,u,user,%[2]d " + text + "\n",
		"\n":                                `{"parentUuid":"%[2]d","uuid":"%[1]d","sessionId":"s","type":"user","message":{"content":"` + text + `"}}` + "\n",
	} {
		file := head + repeated(rows, format)
		var meter heapMeter
		before := liveHeap()
		_, err := Read(strings.NewReader(file), Options{}, &meter)
		require.NoError(t, err)
		require.NotZero(t, meter.heap)
		require.Less(t, meter.heap, before+2*spoolBuffer+rows*bytesPerRow)
		runtime.KeepAlive(file)
	}
}
