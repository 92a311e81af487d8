package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReceiptWaitsForTheFolderOfARescue(t *testing.T) {
	dir := t.TempDir()
	s := startServer(t, dir, map[string]string{"FASTPACA_ARCHIVER_ENABLED": "false"})
	old := filepath.Join(dir, "rescue.old-20260124T120000.000")
	require.NoError(t, os.Mkdir(old, 0o750))
	s.add("chat", "secret")
	s.write("POST", "chat/purge", "")
	receipt := func() string { return string(s.call("GET", "/v1/contexts/chat/erasure", "", 200)) }
	isDone := func() bool { return !strings.Contains(receipt(), `"done_at":null`) }

	for range 25 { // leaders collect the reports once a second
		time.Sleep(100 * time.Millisecond)
		require.False(t, isDone())
	}
	require.Contains(t, receipt(), "(rescue.old-20260124T120000.000)")
	require.Contains(t, string(s.call("GET", "/v1/cluster", "", 200)), "until you delete "+old)

	require.NoError(t, os.Remove(old))
	s.await("the receipt", isDone)
}
