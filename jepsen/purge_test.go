package jepsen

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/stretchr/testify/require"
)

// receipt is the answer to GET .../erasure.
type receipt struct {
	Purged string   `json:"purged_at"`
	Done   *string  `json:"done_at"`
	Left   []string `json:"left_on"`
}

// dirsWith returns the directories of the node that have a file with text in it, also behind
// compression.
func dirsWith(t *testing.T, data, text string) map[string]bool {
	found := map[string]bool{}
	require.NoError(t, filepath.WalkDir(data, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return nil // removed since
		}
		file, err := os.ReadFile(path)
		if err != nil {
			return nil
		}
		has, err := diskfind.Contains(path, file, []byte(text))
		if has {
			found[filepath.Base(filepath.Dir(path))] = true
		}
		return err
	}))
	return found
}

// TestPurgeAndKill: a conversation is on disk in the log, in a snapshot and in history files. It is
// purged, and an old and a new message of another one, too. The server is killed again and again
// while it erases the files. When the receipts say done, nothing of the text is in any file; the
// rest of the other conversation, and a new one of the same name, are whole.
func TestPurgeAndKill(t *testing.T) {
	suite.Need(t, suite.E2E)
	n := newNode(t, filepath.Join(t.TempDir(), "data"),
		"FASTPACA_WAL_SEGMENT_BYTES=4194304", "FASTPACA_MAX_BODY_BYTES=65536", "FASTPACA_SNAPSHOT_LOG_BYTES=65536", "FASTPACA_TAIL_KEEP=20")
	n.start()
	const secret, kept = "my secret is", "the weather is"
	window := map[string]any{"policy": map[string]any{"strategy": "last_n", "config": map[string]any{"limit": 5}}}
	converse := func(id, about string) {
		n.must(http.StatusCreated, "PUT", "/v1/contexts/"+id, window, nil)
		for i := range 30 {
			var batch struct {
				Messages []message `json:"messages"`
			}
			for j := range 20 {
				batch.Messages = append(batch.Messages, text(fmt.Sprint(about, " ", i*20+j, strings.Repeat(" and so on", 250))))
			}
			n.must(http.StatusCreated, "POST", "/v1/contexts/"+id+"/messages", batch, nil)
		}
	}
	converse("gone", secret)
	converse("stays", kept)
	require.Eventually(t, func() bool {
		found := dirsWith(t, n.dir, secret)
		// The last snapshot has put the context into the cold tier, unless it found it active.
		snapshotted := found["snap"] || found["idle"]
		return found["wal"] && snapshotted && found["history"]
	}, 60*time.Second, 50*time.Millisecond)

	var got receipt
	n.must(http.StatusAccepted, "POST", "/v1/contexts/gone/purge", nil, &got)
	require.NotEmpty(t, got.Purged)
	message := map[int]string{8: kept + " 7 ", 600: kept + " 599 "} // by seq
	for seq, text := range message {
		require.NotEmpty(t, dirsWith(t, n.dir, text))
		n.must(http.StatusAccepted, "POST", fmt.Sprint("/v1/contexts/stays/messages/purge?seq=", seq), nil, &got)
	}
	for i := range 5 {
		time.Sleep(time.Duration(i*i) * 20 * time.Millisecond) // somewhere in the pass
		n.proc.Kill()
		n.start()
	}
	converse("gone", "a new life")
	require.Eventually(t, func() bool {
		var other receipt
		n.must(http.StatusOK, "GET", "/v1/contexts/gone/erasure", nil, &got)
		n.must(http.StatusOK, "GET", "/v1/contexts/stays/erasure", nil, &other)
		return got.Done != nil && other.Done != nil
	}, 2*time.Minute, 50*time.Millisecond)
	require.Empty(t, dirsWith(t, n.dir, secret))
	for _, text := range message {
		require.Empty(t, dirsWith(t, n.dir, text))
	}
	for id, about := range map[string]string{"gone": "a new life", "stays": kept} {
		var page struct{ Messages []map[string]any }
		n.must(http.StatusOK, "GET", "/v1/contexts/"+id+"/messages?from_seq=1&limit=1000", nil, &page)
		require.Len(t, page.Messages, 600)
		for i, m := range page.Messages {
			if message[i+1] != "" && id == "stays" {
				require.Equal(t, true, m["erased"])
			} else {
				require.Contains(t, fmt.Sprint(m), fmt.Sprint(about, " ", i, " "))
			}
		}
	}
}
