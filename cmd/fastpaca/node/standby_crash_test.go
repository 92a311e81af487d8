package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// crashingArchive simulates kill -9 of a promotion right after a call to the archive: it copies the
// data directory, and fails every later call. Each kind of call on each key does so once.
type crashingArchive struct {
	*crashes
	archive.Recoverable
}

type crashes struct {
	t         *testing.T
	mu        sync.Mutex
	seen      map[string]bool
	dir, copy string // copy is set by the crash
	armed     bool
}

var errCrashed = errors.New("crashed")

func (c *crashes) call(what string, f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.copy != "" {
		return errCrashed
	}
	if err := f(); err != nil || !c.armed || c.seen[what] {
		return err
	}
	c.seen[what] = true
	// A copy stands for a crash only if the node has written nothing meanwhile.
	for c.copy = c.t.TempDir(); ; os.RemoveAll(c.copy) {
		before := listFiles(c.dir)
		time.Sleep(20 * time.Millisecond)
		if os.CopyFS(c.copy, os.DirFS(c.dir)) == nil && listFiles(c.dir) == before {
			return errCrashed
		}
	}
}

func listFiles(dir string) string {
	var list strings.Builder
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			fmt.Fprintln(&list, path, info.Size(), info.ModTime())
		}
		return nil
	})
	return list.String()
}

func (a crashingArchive) Read(ctx context.Context, id string, from, to uint64, page archive.Page, yield func(*archive.Row) error) error {
	what := "read " + id
	if page.Rows == 1 {
		what = "read the first row"
	}
	return a.call(what, func() error { return a.Recoverable.Read(ctx, id, from, to, page, yield) })
}

func (a crashingArchive) Put(ctx context.Context, rows []archive.Row, after ...archive.Tip) (n int, err error) {
	err = a.call("put", func() (err error) { n, err = a.Recoverable.Put(ctx, rows, after...); return err })
	return n, err
}

func (a crashingArchive) PurgeAll(ctx context.Context, purges ...archive.Purge) error {
	what := "purge"
	for _, x := range purges {
		what += " " + x.ID
	}
	return a.call(what, func() error { return a.Recoverable.PurgeAll(ctx, purges...) })
}

func (a crashingArchive) SetNote(ctx context.Context, key string, value []byte) error {
	return a.call("note "+key+string(value), func() error { return a.Recoverable.SetNote(ctx, key, value) })
}

func (a crashingArchive) DropNotes(ctx context.Context, from, to string) error {
	return a.call("drop "+from, func() error { return a.Recoverable.DropNotes(ctx, from, to) })
}

func TestPromotionCrashSweep(t *testing.T) {
	suite.Need(t, suite.Archive)
	suite.Sequential(t)
	pg, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(pg.Stop)
	env := map[string]string{"DATABASE_URL": pg.URL(pg.NewDatabase(t)), "FASTPACA_WAL_SEGMENT_BYTES": "4194304", "FASTPACA_MAX_BODY_BYTES": "1000000"}
	lost, repo := startServer(t, t.TempDir(), env), openRepository(t, t.TempDir())
	for _, id := range []string{"continued", "diverged", "deleted", "purged"} {
		lost.add(id, "one")
	}
	lost.write("DELETE", "deleted", "")
	lost.settle()
	lost.backUp(repo, backup.Options{})
	lost.write("POST", "deleted/restore", "")
	for _, id := range []string{"continued", "diverged", "deleted", "created"} {
		lost.add(id, "lost", "secret")
	}
	lost.settle()
	lost.write("POST", "continued/messages/purge?seq=3", "")
	lost.write("POST", "purged/purge", "")
	lost.awaitErased("continued", "purged")
	lost.stop()

	m, err := repo.Manifest(context.Background(), "")
	require.NoError(t, err)
	c := &crashes{t: t, seen: map[string]bool{}, dir: t.TempDir()}
	require.NoError(t, repo.Restore(context.Background(), m, c.dir, nil, nil))
	start := func() *archivingServer {
		return startServer(t, c.dir, env, func(s *settings) {
			s.archive.wrap = func(store archive.Recoverable) archive.Recoverable { return crashingArchive{c, store} }
		})
	}
	s := start()
	s.add("diverged", "during the standby")
	for {
		s.awaitStandby("restored")
		c.mu.Lock()
		c.armed = true
		c.mu.Unlock()
		r := s.promote()
		c.mu.Lock()
		c.armed = false
		crashed := c.copy
		c.mu.Unlock()
		if crashed == "" {
			require.Equal(t, "promoted", r.State, r.Error)
			break
		}
		s.stop()
		if r.State == "promoted" { // a background task has crashed, after the promotion
			crashed = c.dir
		}
		c.dir, c.copy = crashed, ""
		if s = start(); r.State == "promoted" {
			break
		}
	}
	require.GreaterOrEqual(t, len(c.seen), 8, c.seen)

	list := string(s.call("GET", "/v1/contexts?prefix=diverged.&status=tombstoned", "", 200))
	_, aside, _ := strings.Cut(list, `"id":"`)
	aside, _, _ = strings.Cut(aside, `"`)
	require.Equal(t, 1, strings.Count(list, "diverged.recovered"), list)
	for id, want := range map[string][]string{
		"continued": {"one", "lost", ""}, "created": {"lost", "secret"}, "deleted": {"one", "lost", "secret"},
		"diverged": {"one", "during the standby"}, aside: {"", "lost", "secret"},
	} {
		require.Equal(t, want, s.texts(id), id)
		status := string(s.call("GET", "/v1/contexts/"+id, "", 200))
		require.Equal(t, id == "deleted" || id == aside, strings.Contains(status, "tombstoned"), status)
	}
	require.NotContains(t, s.window("continued"), "erased")
	require.False(t, s.exists("purged"))
	s.settle()
	require.NotContains(t, s.log.String(), "archive_context_stuck")
}
