package jepsen

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/store/turn/record"
)

// TestDemo: the demo ignores the settings of a real node, has samples, and leaves nothing behind.
func TestDemo(t *testing.T) {
	program, tmp := binary(t), t.TempDir()
	demo := exec.CommandContext(t.Context(), program, "demo", "--port", "0")
	demo.Env = []string{"TMPDIR=" + tmp, "FASTPACA_API_KEY=of-a-real-node"}
	out, err := demo.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, demo.Start())
	var search []string
	var console string
	for lines := bufio.NewScanner(out); search == nil && lines.Scan(); {
		if _, address, ok := strings.Cut(lines.Text(), "console  "); ok {
			console = address
		}
		if _, command, ok := strings.Cut(lines.Text(), "search   fastpaca "); ok {
			search = strings.Fields(command)
		}
	}
	require.NotEmpty(t, search)
	hits, err := exec.CommandContext(t.Context(), program, search...).CombinedOutput()
	require.NoError(t, err, "%s", hits)
	require.Contains(t, string(hits), "support-4411: title\n  Refund order 4411\n")

	// The last reply suggests peanuts, and its record says that the budget had cut the allergy.
	var page struct{ Messages []json.RawMessage }
	store := &client.Client{Addr: console}
	require.NoError(t, store.Do(t.Context(), client.Request{Path: "/v1/contexts/dinner-party/messages"}, &page))
	const allergy = 11
	require.Contains(t, string(page.Messages[allergy-1]), "allergic to peanuts")
	turn := record.Of(page.Messages[len(page.Messages)-1])
	require.NotNil(t, turn)
	require.False(t, turn.Sent.Has(allergy))
	require.True(t, turn.LeftOut[record.ReasonBudget].Has(allergy))

	require.NoError(t, demo.Process.Signal(os.Interrupt))
	require.NoError(t, demo.Wait())
	left, err := os.ReadDir(tmp)
	require.NoError(t, err)
	require.Empty(t, left)
}
