package gateway

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/diskfind"
)

func TestTwoOwnersWithOpenAIsSDK(t *testing.T) {
	dir := script.Install(t)
	g := newRig(t, 3, nil)
	g.run(t, dir, append([]string{"node", "owners.js"}, g.server.URLs...)...)
	require.NotContains(t, testnode.JSON(g.Logs("conv_")), "secret-of-ann")

	filesWith := g.filesWithSecrets(t)
	require.Empty(t, filesWith["ann"])
	require.GreaterOrEqual(t, len(filesWith["bob"]), 3, "the search finds text that was not erased")
}

// filesWithSecrets stops the nodes, and returns their files that have the text of ann and of bob.
func (g *rig) filesWithSecrets(t *testing.T) map[string][]string {
	g.server.Kill() // so that no file changes during the search
	filesWith := map[string][]string{}
	require.NoError(t, filepath.WalkDir(g.server.Dir(), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		file, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, name := range []string{"ann", "bob"} {
			found, err := diskfind.Contains(path, file, []byte("secret-of-"+name))
			require.NoError(t, err)
			if found {
				filesWith[name] = append(filesWith[name], path)
			}
		}
		return nil
	}))
	return filesWith
}
