package generated

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
)

// TestSchemathesis sends valid and invalid requests that schemathesis derives from the document, and
// has it check the responses. Under make test-programs it sends many more.
func TestSchemathesis(t *testing.T) {
	python, server := script.Python(t), script.NewServer(t)
	t.Parallel()
	g := testnode.Attach(t, server.URLs, server.Start, nil)
	chat := testnode.ContextPath("chat")
	g.OK("PUT", chat, nil)
	g.OK("POST", chat+"/messages", `{"messages":[{"id":"m1","role":"user","content":"Hi"},{"id":"m2","role":"assistant","content":"Hello"}]}`)

	examples := "3"
	if os.Getenv("FASTPACA_TEST_PROGRAMS") != "" {
		examples = "50"
	}
	dir := t.TempDir()
	copyInto(t, dir, document, "testdata/schemathesis.toml")
	out := run(t, dir, filepath.Join(filepath.Dir(python), "schemathesis"), "--no-color", "run", "openapi.json",
		"--url", g.URL, "--header", "Authorization: Bearer "+g.Key, "--phases", "examples,fuzzing", "--max-examples", examples)
	require.Regexp(t, `Tested: \d\d`, out)
}
