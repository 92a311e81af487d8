package jepsen

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/sdk/script"
)

// TestReadme runs every command of the README against the real server and compares every output
// that it shows.
func TestReadme(t *testing.T) {
	p := openPage(t, "README.md")
	p.run(nil)
	require.GreaterOrEqual(t, p.commands, 10)
	require.GreaterOrEqual(t, p.outputs, 2)

	// "Stop the server, even with kill -9, and start it again: all messages are still there."
	p.kill["make run"]()
	p.start("make run")
	compared := p.outputs
	p.run(func(b pageBlock) bool { return b.kind == "json" || strings.Contains(b.text, "/chat-1/context?") })
	require.Equal(t, compared+1, p.outputs, "the window was not read again")
}

// TestTutorial does the same with the tutorial, once with each of its two back ends.
func TestTutorial(t *testing.T) {
	python := script.Python(t) // it has httpx
	haveProgram(t, "node", "nodejs")
	for language, start := range map[string]string{"Python": "python3 examples/", "JavaScript": "node examples/"} {
		t.Run(language, func(t *testing.T) {
			p := openPage(t, "docs/tutorial.md")
			p.env = append(p.env, "PATH="+filepath.Dir(python)+string(os.PathListSeparator)+os.Getenv("PATH"))
			p.start("bin/fastpaca server --listen 127.0.0.1:4000 --raft-data-dir priv/raft")
			p.run(func(b pageBlock) bool { return !pageServer.MatchString(b.text) || strings.HasPrefix(b.text, start) })
			require.GreaterOrEqual(t, p.commands, 6)
			require.Equal(t, 3, p.outputs)
		})
	}
}

// TestTutorialShowsItsFiles keeps the program in the tutorial equal to that in examples/.
func TestTutorialShowsItsFiles(t *testing.T) {
	page, err := os.ReadFile("../docs/tutorial.md")
	require.NoError(t, err)
	program, err := os.ReadFile("../examples/chat/chat.py")
	require.NoError(t, err)
	shown := strings.Contains(string(page), "```python\n"+string(program)+"```\n")
	require.True(t, shown, "docs/tutorial.md shows another program than examples/chat/chat.py has: copy it")
	// Of the page only the beginning of its script is shown.
	program, err = os.ReadFile("../examples/chat/index.html")
	require.NoError(t, err)
	_, rest, _ := strings.Cut(string(page), "### The page")
	excerpt := pageFence.FindStringSubmatch(rest)
	require.NotNil(t, excerpt)
	require.Contains(t, string(program), excerpt[2], "docs/tutorial.md shows what examples/chat/index.html does not have")
}

// TestRecipePages runs the pages whose commands need only one new store.
func TestRecipePages(t *testing.T) {
	haveProgram(t, "jq", "jq")
	for name, outputs := range map[string]int{"conversations": 2, "deletion": 1} {
		t.Run(name, func(t *testing.T) {
			p := openPage(t, "docs/"+name+".md")
			p.start("bin/fastpaca server --listen 127.0.0.1:4000 --raft-data-dir priv/raft")
			p.run(nil)
			require.Equal(t, outputs, p.outputs)
		})
	}
}

// TestLocalCluster starts the three nodes of the page on deployment.
func TestLocalCluster(t *testing.T) {
	p := openPage(t, "docs/deployment.md")
	p.run(func(b pageBlock) bool { return b.kind == "text" || strings.HasPrefix(b.text, "bin/fastpaca ") })
	require.Equal(t, 4, p.commands)
	require.Equal(t, 1, p.outputs)
}

// TestMessagesPage does the same with the page on messages. internal/message tests its other
// examples.
func TestMessagesPage(t *testing.T) {
	p := openPage(t, "docs/messages.md")
	p.start("bin/fastpaca server --listen 127.0.0.1:4000 --raft-data-dir priv/raft")
	p.run(nil)
	require.Equal(t, 1, p.outputs)
}

// TestAPIPage runs the examples of the API's reference from top to bottom on a new store, as the
// page says.
func TestAPIPage(t *testing.T) {
	p := openPage(t, "docs/api.md")
	p.start("bin/fastpaca server --listen 127.0.0.1:4000 --raft-data-dir priv/raft")
	p.run(nil)
	require.GreaterOrEqual(t, p.commands, 15)
	require.GreaterOrEqual(t, p.outputs, 11)
}
