package node

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/s3"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// snapshot copies an idle archive, and returns a function that sets it back to the copy.
func (a *sharedArchive) snapshot() (rollBack func()) {
	url := a.env["DATABASE_URL"]
	if url == "" {
		return a.snapshotObjects("data", "index", "notes")
	}
	inTransaction := func(forEachTable string) {
		var sql strings.Builder
		for _, table := range []string{"messages", "fastpaca_births", "fastpaca_contexts", "fastpaca_notes"} {
			sql.WriteString(strings.ReplaceAll(forEachTable, "@", table))
		}
		db, err := pgx.Connect(a.t.Context(), url)
		require.NoError(a.t, err)
		defer db.Close(a.t.Context())
		_, err = db.Exec(a.t.Context(), sql.String())
		require.NoError(a.t, err)
	}
	inTransaction("CREATE TABLE old_@ AS TABLE @;")
	return func() { inTransaction("DELETE FROM @; INSERT INTO @ TABLE old_@ ON CONFLICT DO NOTHING;") }
}

// snapshotObjects is snapshot for some directories of a bucket.
func (a *sharedArchive) snapshotObjects(dirs ...string) (rollBack func()) {
	ctx := a.t.Context()
	objects, err := s3.OpenBucket(s3.Config{
		Bucket: a.env["FASTPACA_S3_BUCKET"], Prefix: "fastpaca/", Endpoint: a.env["FASTPACA_S3_ENDPOINT"],
		Access: testserver.AccessKey, Secret: testserver.SecretKey,
	})
	require.NoError(a.t, err)
	keys := func() (keys []string) {
		for _, dir := range dirs {
			sizes, err := objects.List(ctx, dir)
			require.NoError(a.t, err)
			for _, name := range slices.Sorted(maps.Keys(sizes)) {
				keys = append(keys, dir+"/"+name)
			}
		}
		return keys
	}
	saved := map[string][]byte{}
	for _, key := range keys() {
		saved[key], err = objects.Get(ctx, key)
		require.NoError(a.t, err)
	}
	return func() {
		for _, key := range keys() {
			if data, existed := saved[key]; existed {
				require.NoError(a.t, objects.Put(ctx, key, data))
			} else {
				require.NoError(a.t, objects.Delete(ctx, key))
			}
		}
	}
}

// lists reports whether the table of contexts has an id. Without such a table it returns otherwise.
func (a *sharedArchive) lists(id string, otherwise bool) (found bool) {
	table, hasTable := a.store.(archive.ContextLister)
	if !hasTable {
		return otherwise
	}
	require.NoError(a.t, table.ListContexts(a.t.Context(), "", func(row *archive.ContextRow) error {
		found = found || row.ID == id
		return nil
	}))
	return found
}

// The archive loses only purges, so no missing message gives it away.
func TestPurgesOutliveARollbackOfTheArchive(t *testing.T) {
	eachArchive(t, func(t *testing.T, newArchive func() *sharedArchive) {
		a, dir := newArchive(), t.TempDir()
		s := startServer(t, dir, a.env)
		for _, id := range []string{"purged", "redacted", "recreated", "recreated-empty", "purged-twice"} {
			s.add(id, "secret", "two")
		}
		s.add("restored", "kept")
		s.write("PUT", "only-metadata", `{"metadata":{"name":"secret"}}`)
		s.settle()
		repo := openRepository(t, t.TempDir())
		manifest := s.backUp(repo, backup.Options{}).Manifest
		purge := func(ids ...string) {
			for _, id := range ids {
				s.write("POST", id+"/purge", "")
			}
			s.awaitErased(ids...)
		}
		s.write("POST", "recreated/messages/purge?seq=1", "")
		purge("restored", "recreated", "purged-twice")
		_, _, err := repo.RestoreContext(t.Context(), manifest, s.transport, backup.ContextOptions{ID: "restored"})
		require.NoError(t, err)
		s.add("recreated", "kept")
		s.add("purged-twice", "secret")
		s.settle()
		s.await("the table of contexts", func() bool { return a.lists("only-metadata", true) })

		rollBack := a.snapshot()
		s.write("POST", "redacted/messages/purge?seq=1", "")
		purge("purged", "recreated-empty", "purged-twice", "only-metadata")
		s.awaitErased("redacted")
		s.write("PUT", "recreated-empty", `{}`)
		want := a.rows()
		require.Len(t, want, 3)
		require.NotContains(t, fmt.Sprint(want), "secret")
		require.NotContains(t, s.log.String(), "archive_lost")

		requireRepeated := func() {
			s.await("the repeated purges", func() bool { return a.count() == len(want) && !a.lists("only-metadata", false) })
			s.await("the erased message", func() bool { return maps.EqualFunc(want, a.rows(), slices.Equal) })
			s.await("the rows of live contexts", func() bool { return a.lists("recreated-empty", true) && a.lists("restored", true) })
			journal, err := archive.ReadJournal(t.Context(), a.store, 0)
			require.NoError(t, err)
			require.Contains(t, journal, archive.HashID("purged"), "a promotion would repeat it")
			require.NotContains(t, s.log.String(), "archive_lost_rows")
		}
		rollBack()
		requireRepeated()

		s.stop()
		rollBack()
		require.Contains(t, fmt.Sprint(a.rows()), "secret")
		s = startServer(t, dir, a.env)
		requireRepeated()
	})
}

// count returns the number of contexts with rows. Unlike rows, it works in the middle of a purge.
func (a *sharedArchive) count() (contexts int) {
	require.NoError(a.t, a.store.List(a.t.Context(), "", func(*archive.Listed) error {
		contexts++
		return nil
	}))
	return contexts
}

// An operator stops the store in the middle of a wrong purge. In a bucket, the rows have then left
// their objects, but not the index.
func TestPromotionAfterAWrongPurge(t *testing.T) {
	suite.Need(t, suite.Archive)
	suite.Sequential(t)
	eachArchive(t, func(t *testing.T, newArchive func() *sharedArchive) {
		a := newArchive()
		lost := startServer(t, t.TempDir(), a.env)
		lost.add("meant", "secret")
		lost.add("mistake", "one", "two")
		lost.settle()
		repo := openRepository(t, t.TempDir())
		lost.backUp(repo, backup.Options{})
		want := a.rows()
		delete(want, "meant")
		interrupt := func() {}
		if a.env["DATABASE_URL"] == "" {
			interrupt = a.snapshotObjects("index")
		}
		lost.write("POST", "meant/purge", "")
		from := time.Now().Add(5 * time.Millisecond)
		time.Sleep(10 * time.Millisecond)
		lost.write("POST", "mistake/purge", "")
		lost.awaitErased("meant", "mistake")
		lost.stop()
		interrupt()

		s := restoreAndStart(t, repo, a.env)
		s.call("POST", "/v1/cluster/promotion", `{"skip_purges_from":"2026-01-24T09:30:00Z"}`, 400)
		options, err := json.Marshal(standby.Options{SkipFrom: from, SkipTo: time.Now()})
		require.NoError(t, err)
		report := standby.Report{State: "running"}
		for report.State == "running" {
			require.NoError(t, json.Unmarshal(s.call("POST", "/v1/cluster/promotion", string(options), 200), &report))
		}
		require.Equal(t, "promoted", report.State, report.Error)
		require.False(t, s.exists("meant"))
		require.Equal(t, []string{"one", "two"}, s.texts("mistake"))
		s.await("the messages in the archive", func() bool { return maps.EqualFunc(want, a.rows(), slices.Equal) })
	})
}
