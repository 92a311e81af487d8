package conformance

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestLangGraph has LangGraph's tests for checkpoint savers try ours on the real server: the 718
// that its command runs, and 8 that savers may leave out. Its node leads some threads, and forwards
// the requests of the others.
func TestLangGraph(t *testing.T) {
	dir := installClient(t)
	t.Parallel()
	server := script.NewCluster(t, 3)
	require.NoError(t, server.Start(nil))
	report := filepath.Join(t.TempDir(), "report.json")
	node(t, dir, server.Env(), "node_modules/vitest/vitest.mjs", "run", "--globals", "--testTimeout=60000", "--hookTimeout=60000",
		"--reporter=default", "--reporter=json", "--outputFile="+report, "langgraph.test.ts")
	b, err := os.ReadFile(report)
	require.NoError(t, err)
	var tests struct{ NumTotalTests, NumPassedTests int }
	require.NoError(t, json.Unmarshal(b, &tests))
	require.Equal(t, 718+8, tests.NumTotalTests)
	require.Equal(t, tests.NumTotalTests, tests.NumPassedTests, "some were skipped")
}

// TestRestoredMessages continues threads whose messages would be stored in another form today.
func TestRestoredMessages(t *testing.T) {
	dir, server := installClient(t), script.NewServer(t)
	t.Parallel()
	require.NoError(t, server.Start(nil))
	saver := filepath.Join(installRelease(t, dir, "1acf861"), "node_modules/@fastpaca/fastpaca/dist/langgraph.js")
	t.Log(node(t, dir, append(server.Env(), "RELEASED_SAVER="+saver), "langgraph/restored.test.js"))
	t.Log(node(t, dir, append(server.Env(), "RELEASED_SAVER="+saver, "NO_CACHE=1"), "langgraph/restored.test.js"))
}
