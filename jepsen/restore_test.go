package jepsen

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// fastpaca runs a command of the program and returns its output.
func fastpaca(t *testing.T, args ...string) (string, error) {
	out, err := exec.Command(binary(t), args...).CombinedOutput()
	t.Logf("fastpaca %s: %s", args[0], out)
	return string(out), err
}

// killWhen starts a command, and kills it with SIGKILL as soon as a file matches the pattern.
func killWhen(t *testing.T, pattern string, args ...string) {
	cmd := exec.Command(binary(t), args...)
	require.NoError(t, cmd.Start())
	require.Eventually(t, func() bool {
		found, _ := filepath.Glob(pattern)
		return len(found) > 0
	}, 2*time.Minute, time.Millisecond)
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait(), "it had finished")
}

// insist repeats a request that fails because of an election, and returns the body of the response.
func (n *node) insist(method, path, body string) (status int, text json.RawMessage) {
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if status, _ = n.call(method, "/v1/contexts/"+path, []byte(body), &text); status != 0 && status < 500 {
			break
		}
	}
	return status, text
}

// edit gives a context edits, a purged message, a summary and a TTL. Every step can be repeated.
func (n *node) edit(id string) {
	n.insist("PUT", id, `{"ttl_seconds":3600,"metadata":{"user":"`+id+`"}}`)
	for i, m := range []string{"a", "b", "c", "d", "b", "e"} {
		n.insist("PUT", id+"/messages/"+m, fmt.Sprintf(`{"message":{"id":%q,"role":"user","content":"text %d"}}`, m, i))
	}
	n.insist("DELETE", id+"/messages/c", "")
	n.insist("POST", id+"/messages/d/purge", "")
	n.insist("POST", id+"/summaries", `{"through_seq":1,"messages":[{"role":"user","content":"so far"}]}`)
}

var archivedSeq = regexp.MustCompile(`"archived_seq":\d+`)

// reads returns what clients can read of a context.
func (n *node) reads(id string) (all string) {
	for _, path := range []string{"", "/context", "/messages", "/messages?view=live"} {
		status, text := n.insist("GET", id+path, "")
		all += fmt.Sprintln(status, archivedSeq.ReplaceAllString(string(text), ""))
	}
	return all
}

// TestDisaster backs up five nodes under load, destroys them all, restores to one node, grows it to
// three and promotes it. The backup and the restore are each killed once.
func TestDisaster(t *testing.T) {
	suite.Need(t, suite.E2E)
	t.Parallel() // mostly waits for the cluster
	pg, err := testserver.StartPostgres()
	require.NoError(t, err)
	defer pg.Stop()
	env := []string{
		"FASTPACA_ARCHIVER_ENABLED=true", "DATABASE_URL=" + pg.URL(pg.NewDatabase(t)), "FASTPACA_ARCHIVE_FLUSH_INTERVAL_MS=200",
	}
	c := newCluster(t, 5, env...)
	c.pause = 50 * time.Millisecond
	c.start()
	ws, want := c.writers("w", 6), map[string]string{}
	for i := range 12 {
		id, n := fmt.Sprint("edited-", i), c.nodes[i%5]
		if n.edit(id); i%4 == 3 {
			n.insist("POST", id+"/purge", "")
		}
		want[id] = n.reads(id)
	}
	require.Contains(t, want["edited-0"], `"erased":true`)
	fill(t, c.nodes[0], ws, 5)
	before := make([]*clusterWriter, len(ws))
	for i, w := range ws {
		before[i] = &clusterWriter{id: w.id, acked: maps.Clone(w.acked)}
	}

	stop := make(chan struct{})
	load := c.load(ws, stop)
	var churn sync.WaitGroup
	churn.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(c.pause):
			}
			id, n := fmt.Sprint("churn-", i), c.nodes[i%5]
			if n.edit(id); i%2 == 0 {
				n.insist("POST", id+"/purge", "")
			} else {
				n.insist("PUT", id, `{"ttl_seconds":1}`)
			}
		}
	})
	dest := filepath.Join(t.TempDir(), "backups")
	killWhen(t, dest+"/objects/*", "backup", dest, "--addr", c.nodes[3].url(""))
	out, err := fastpaca(t, "restore", dest, "--raft-data-dir", t.TempDir())
	require.Error(t, err)
	require.Contains(t, out, "no complete backup")
	_, err = fastpaca(t, "backup", dest, "--addr", c.nodes[4].url(""))
	require.NoError(t, err)

	// The lost period: whatever reaches the archive comes back with the promotion.
	c.nodes[1].insist("POST", "edited-0/purge", "")
	close(stop)
	load.Wait()
	churn.Wait()
	require.Eventually(t, func() bool {
		var receipt struct {
			Done *string `json:"done_at"`
		}
		_, _ = c.nodes[0].call("GET", "/v1/contexts/edited-0/erasure", nil, &receipt)
		for _, w := range ws {
			var got struct {
				Last     uint64 `json:"last_seq"`
				Archived uint64 `json:"archived_seq"`
			}
			if status, _ := c.nodes[0].call("GET", "/v1/contexts/"+w.id, nil, &got); status != http.StatusOK || got.Archived < got.Last {
				return false
			}
		}
		return receipt.Done != nil
	}, 3*time.Minute, 100*time.Millisecond)
	for _, n := range c.nodes {
		n.proc.Kill()
		require.NoError(t, os.RemoveAll(n.dir))
	}

	// The new nodes have the names and addresses of the first three.
	c.nodes = c.nodes[:3]
	first := c.nodes[0]
	killWhen(t, first.dir+"/snap/*.snap", "restore", dest, "--raft-data-dir", first.dir)
	require.Contains(t, first.refuses(), "unfinished restore")
	_, err = fastpaca(t, "restore", dest, "--raft-data-dir", first.dir)
	require.NoError(t, err)
	c.serve(c.nodes...)
	c.start()
	c.settled(3)
	for _, n := range c.nodes {
		out, err = fastpaca(t, "status", "--addr", n.url(""))
		require.NoError(t, err)
		require.Contains(t, out, "standby      restored")
		for id, text := range want {
			require.Equal(t, text, n.reads(id), id)
		}
	}
	c.check(before)

	_, err = fastpaca(t, "promote", "--addr", c.nodes[2].url(""))
	require.NoError(t, err)
	c.check(ws)
	status, _ := first.insist("GET", "edited-0", "")
	require.Equal(t, http.StatusNotFound, status, "the purge of the lost period is repeated")
	fill(t, c.nodes[1], ws, 2)
	c.check(ws)

	_, err = fastpaca(t, "restore", dest, "--context", "edited-0", "--addr", c.nodes[1].url(""))
	require.NoError(t, err)
	require.Contains(t, c.nodes[2].reads("edited-0"), "so far")
	out, err = fastpaca(t, "backup", dest, "--keep", "1", "--addr", first.url(""))
	require.NoError(t, err)
	require.Contains(t, out, "deleted backup")
	_, err = fastpaca(t, "restore", dest, "--dry-run")
	require.NoError(t, err)
}
