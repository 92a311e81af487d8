package jepsen

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/stretchr/testify/require"
)

// TestDrill makes a backup of a whole cluster, and tries it as the manual says: beside the running
// cluster, whose addresses the copies know.
func TestDrill(t *testing.T) {
	suite.Need(t, suite.E2E)
	c := newCluster(t, 3, "FASTPACA_TAIL_KEEP=20")
	c.pause = 20 * time.Millisecond
	c.start()
	ws := c.writers("w", 8)
	fill(t, c.nodes[0], ws, 3)
	c.loops("loop")
	c.long("long")
	want := c.export(c.nodes[1])
	for _, n := range c.nodes {
		require.NoError(t, n.proc.Terminate(30*time.Second))
	}

	p := openPage(t, "docs/recovery.md")
	backup := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.Mkdir(backup, 0o755))
	p.path = map[string]string{"/backup/": backup + "/"}
	for i, n := range c.nodes {
		copied := filepath.Join(backup, "fastpaca-"+strconv.Itoa(i+1)+".tgz")
		out, err := exec.Command("tar", "-C", n.dir, "-czf", copied, ".").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	c.start()

	t.Setenv("PATH", filepath.Join(p.dir, "bin")+":"+os.Getenv("PATH"))
	firstPort, err := proc.FreePorts(3)
	require.NoError(t, err)
	t.Setenv("DRILL_PORT", strconv.Itoa(firstPort))
	stop := make(chan struct{})
	load := c.load(ws, stop)
	p.run(func(b pageBlock) bool { return strings.Contains(b.text, "drill.sh /backup/") })
	require.Equal(t, 2, p.commands)
	close(stop)
	load.Wait()
	c.closeIdle()
	c.check(ws)

	// Of three nodes, and of one that was rescued.
	for _, name := range []string{"all.ndjson", "one.ndjson"} {
		got, err := os.ReadFile(filepath.Join(p.dir, name))
		require.NoError(t, err)
		require.Equal(t, withoutCursors(want), withoutCursors(got), name)
	}
}

// export returns what fastpaca export writes of n's cluster.
func (c *cluster) export(n *node) []byte {
	c.t.Helper()
	cmd := exec.Command(binary(c.t), "export", "--addr", n.url(""))
	var said bytes.Buffer
	cmd.Stderr = &said
	out, err := cmd.Output()
	require.NoError(c.t, err, "%s", said.Bytes())
	return out
}

// withoutCursors returns the lines of an export but for its cursors, which depend on the cluster.
func withoutCursors(export []byte) []string {
	var lines []string
	for line := range strings.Lines(string(export)) {
		if !strings.Contains(line, `"type":"cursor"`) {
			lines = append(lines, line)
		}
	}
	return lines
}
