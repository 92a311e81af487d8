package gateway

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestGuide runs the guide's example of each mode with the default settings, and checks what its
// comments promise.
func TestGuide(t *testing.T) {
	dir, python := script.Install(t), script.Python(t)
	g := newRig(t, 1, nil)
	g.useMock(dir)
	page, err := os.ReadFile("../../docs/gateway.md")
	require.NoError(t, err)
	here := strings.NewReplacer("http://localhost:4000", g.URL, "localhost:4000", g.URL).Replace(string(page))
	blocks := map[string][]string{}
	for _, block := range regexp.MustCompile("(?s)```(\\w*)\n(.*?)```").FindAllStringSubmatch(here, -1) {
		blocks[block[1]] = append(blocks[block[1]], block[2])
	}
	g.run(t, dir, python, "-c", strings.Join(blocks["python"], ""))

	f := func(id string, questions ...string) {
		t.Helper()
		var want []string
		for _, question := range questions {
			want = append(want, question, "reply to "+question)
		}
		require.Equal(t, want, spoken(g.History(id)), id)
	}
	f("trip-1", "Plan a trip.", "Find a hostel.")
	f("trip-2", "Go to Rome.")
	f("trip-3", "Plan a trip.", "Go on.")
	f("trip-4", "Plan a trip.", "Find a hotel.")
	require.Equal(t, []string{"Plan a trip.", "reply to Plan a trip.", "Find a hotel."}, g.Last().Texts())

	// The first block of sh starts the server.
	require.Len(t, blocks["sh"], 2)
	require.JSONEq(t, blocks["json"][0], g.run(t, dir, "sh", "-c", blocks["sh"][1]))
}
