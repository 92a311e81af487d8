package conformance

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
)

// TestAIChat has useChat and streamText of the npm package ai keep chats in the server: version 7
// on one node, version 6 on three, which are also killed in the middle of an answer.
func TestAIChat(t *testing.T) {
	dir := installClient(t)
	seven := aiSeven(t, dir)
	t.Parallel()
	run := func(dir string, server *script.Server, tests ...string) {
		t.Helper()
		require.NoError(t, server.Start(nil))
		node(t, dir, server.Env(), append([]string{"--test", "--test-concurrency=1", "--test-timeout=180000"}, tests...)...)
	}
	run(seven, script.NewServer(t), "chat.test.js", "steps.test.js", "large.test.js", "background.test.js", "unfinished.test.js", "erased.test.js", "recall.test.js", "old-files.test.js")
	run(dir, script.NewServer(t), "ai/steps.test.js") // it counts requests, which a cluster may make it repeat
	run(dir, script.NewCluster(t, 3), "ai/chat.test.js", "ai/kill.test.js", "ai/erased.test.js", "ai/recall.test.js")
}

// TestAITypes checks the adapter's source, and a program that gives its owner to the client,
// against versions 6 and 7. The package is built with version 7.
func TestAITypes(t *testing.T) {
	dir := installClient(t)
	sources := []string{filepath.Join(dir, "src"), filepath.Join(aiSeven(t, dir), "src")}
	const program = `import type { ChatOptions } from './ai.js';
		import type { FastpacaClient } from './client.js';
		declare const client: FastpacaClient;
		const owner: ChatOptions['owner'] = { user: 'u7', org: null };
		client.get('chat-1', owner);
		client.contexts({ metadata: owner });`
	for _, source := range sources {
		require.NoError(t, os.RemoveAll(source))
		require.NoError(t, os.CopyFS(source, os.DirFS("../../sdk/typescript/src")))
		require.NoError(t, os.WriteFile(filepath.Join(source, "program.ts"), []byte(program), 0o644))
	}
	t.Parallel()
	for _, source := range sources {
		node(t, dir, nil, "node_modules/typescript7/bin/tsc", "--strict", "--skipLibCheck", "--noEmit",
			"--target", "es2025", "--module", "nodenext", filepath.Join(source, "program.ts"))
	}
}

// runWithEachAI runs a test file of the directory ai with versions 6 and 7, each on a new server.
func runWithEachAI(t *testing.T, dir string, env []string, file string) {
	t.Helper()
	for _, tests := range []string{filepath.Join(dir, "ai"), aiSeven(t, dir)} {
		server := script.NewServer(t)
		require.NoError(t, server.Start(nil))
		node(t, tests, append(server.Env(), env...), "--test", "--test-timeout=180000", file)
	}
}

var sevenOnce sync.Once

// aiSeven returns a directory below dir with the same tests, where ai is version 7, with its providers.
func aiSeven(t *testing.T, dir string) string {
	t.Helper()
	seven := filepath.Join(dir, "ai7")
	sevenOnce.Do(func() {
		require.NoError(t, os.RemoveAll(seven))
		require.NoError(t, os.CopyFS(seven, os.DirFS(filepath.Join(dir, "ai"))))
		own := filepath.Join(seven, "node_modules/@fastpaca/fastpaca")
		require.NoError(t, os.CopyFS(own, os.DirFS(filepath.Join(dir, "node_modules/@fastpaca/fastpaca"))))
		require.NoError(t, os.Symlink(filepath.Join(dir, "node_modules/ai7"), filepath.Join(seven, "node_modules/ai")))
		require.NoError(t, os.Mkdir(filepath.Join(seven, "node_modules/@ai-sdk"), 0o755))
		for _, provider := range []string{"openai", "anthropic"} {
			require.NoError(t, os.Symlink(filepath.Join(dir, "node_modules/ai7-"+provider), filepath.Join(seven, "node_modules/@ai-sdk", provider)))
		}
	})
	return seven
}
