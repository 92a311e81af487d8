package jepsen

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/stretchr/testify/require"
)

var purgedOnAFullDisk = []string{"first-secret", "second-secret"}

func awaitReserve(n *node) {
	require.Eventually(n.t, func() bool {
		info, err := os.Stat(filepath.Join(n.dir, "purge.reserve"))
		return err == nil && info.Size() >= 24<<20
	}, 30*time.Second, 20*time.Millisecond)
}

// requireErased waits for the receipt of a context that node.fill made, and searches all files.
func requireErased(n *node, id string) {
	require.Eventually(n.t, func() bool {
		var receipt struct {
			DoneAt *string `json:"done_at"`
		}
		code, err := n.call("GET", "/v1/contexts/"+id+"/erasure", nil, &receipt)
		return err == nil && code == http.StatusOK && receipt.DoneAt != nil
	}, time.Minute, 50*time.Millisecond)
	require.NoError(n.t, filepath.WalkDir(n.dir, func(path string, _ fs.DirEntry, _ error) error {
		file, err := os.ReadFile(path)
		if err != nil {
			return nil // a directory, or removed since
		}
		found, err := diskfind.Contains(path, file, []byte(id+" 0 "))
		require.False(n.t, found, path)
		return err
	}))
}

// purgeOnAFullDisk takes every free byte before each purge, so the second needs the reserve back.
func purgeOnAFullDisk(n *node, ballast string) {
	for _, id := range purgedOnAFullDisk {
		fillDisk(n.t, ballast+id)
		defer os.Remove(ballast + id)
		n.must(http.StatusAccepted, "POST", "/v1/contexts/"+id+"/purge", nil, nil)
		requireErased(n, id)
	}
}

// Every route stops showing a context at the moment when its TTL has passed.
func TestExpiredContextsDisappearAtOnce(t *testing.T) {
	suite.Need(t, suite.E2E)
	n := newNode(t, t.TempDir(), "FASTPACA_ERASE_DEADLINE_MS=2000", "FASTPACA_WAL_SEGMENT_BYTES=4194304", "FASTPACA_MAX_BODY_BYTES=1048576")
	n.start()
	routes := []string{"", "/context", "/tail", "/messages", "/events", "list"}
	due := make([]time.Time, len(routes))
	for i := range routes {
		n.fill(fmt.Sprint("brief-", i), 1, 10)
	}
	for i := range routes {
		n.must(http.StatusOK, "PUT", fmt.Sprint("/v1/contexts/brief-", i), map[string]any{"ttl_seconds": 1}, nil)
		due[i] = time.Now().Add(time.Second + time.Millisecond)
		time.Sleep(30 * time.Millisecond)
	}
	for i, route := range routes {
		time.Sleep(time.Until(due[i]))
		if route != "list" {
			n.must(http.StatusNotFound, "GET", fmt.Sprint("/v1/contexts/brief-", i, route), nil, nil)
			continue
		}
		var list struct{ Contexts []any }
		n.must(http.StatusOK, "GET", "/v1/contexts", nil, &list)
		require.NotNil(t, list.Contexts)
		require.Empty(t, list.Contexts)
	}
	requireErased(n, "brief-0")
}
