package node

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// sharedArchive is an archive that several copies of a store are configured with.
type sharedArchive struct {
	t     *testing.T
	env   map[string]string
	store archive.Recoverable
}

func eachArchive(t *testing.T, test func(t *testing.T, newArchive func() *sharedArchive)) {
	firstArchives(t, 2, test)
}

// firstArchives runs a test with Postgres and, if count is 2, with S3.
func firstArchives(t *testing.T, count int, test func(t *testing.T, newArchive func() *sharedArchive)) {
	suite.Need(t, suite.Archive)
	open := func(t *testing.T, env map[string]string) *sharedArchive {
		env["FASTPACA_ARCHIVE_KEEP_MS"] = "1"
		cfg, _, err := loadWith(nil, env)
		require.NoError(t, err)
		store, err := openStore(&cfg.archive, os.LookupEnv)
		require.NoError(t, err)
		t.Cleanup(store.Close)
		return &sharedArchive{t, env, store}
	}
	t.Run("postgres", func(t *testing.T) {
		pg, err := testserver.StartPostgres()
		require.NoError(t, err)
		t.Cleanup(pg.Stop)
		test(t, func() *sharedArchive { return open(t, map[string]string{"DATABASE_URL": pg.URL(pg.NewDatabase(t))}) })
	})
	if count < 2 {
		return
	}
	t.Run("s3", func(t *testing.T) {
		s3, err := testserver.StartS3()
		require.NoError(t, err)
		t.Cleanup(s3.Stop)
		t.Setenv("AWS_ACCESS_KEY_ID", testserver.AccessKey)
		t.Setenv("AWS_SECRET_ACCESS_KEY", testserver.SecretKey)
		t.Setenv("AWS_REGION", testserver.Region)
		t.Setenv("AWS_ENDPOINT_URL_S3", "http://"+s3.Addr())
		test(t, func() *sharedArchive {
			return open(t, map[string]string{
				"FASTPACA_ARCHIVE_ADAPTER": "s3", "FASTPACA_S3_BUCKET": s3.NewBucket(t), "FASTPACA_S3_ENDPOINT": "http://" + s3.Addr(),
			})
		})
	})
}

// rows returns all messages of the archive by the names of their contexts.
func (a *sharedArchive) rows() map[string][]string {
	all, ctx := map[string][]string{}, context.Background()
	require.NoError(a.t, a.store.List(ctx, "", func(c *archive.Listed) error {
		return a.store.Read(ctx, c.Name, 1, c.Last, archive.Page{Rows: 1000, Bytes: 1 << 30}, func(r *archive.Row) error {
			all[c.Name] = append(all[c.Name], string(r.Message))
			return nil
		})
	}))
	return all
}

// backups returns a repository of the same kind as the archive.
func (a *sharedArchive) backups() *backup.Repository {
	if bucket := a.env["FASTPACA_S3_BUCKET"]; bucket != "" {
		return openRepository(a.t, "s3://"+bucket+"/backups/of/test/")
	}
	return openRepository(a.t, a.t.TempDir())
}

// settle waits until the archive has all messages and purges.
func (s *archivingServer) settle() {
	s.t.Helper()
	s.await("archiving", func() bool {
		var page struct {
			Contexts []struct {
				Last     uint64 `json:"last_seq"`
				Archived uint64 `json:"archived_seq"`
			}
		}
		require.NoError(s.t, json.Unmarshal(s.call("GET", "/v1/contexts?limit=1000", "", 200), &page))
		for _, c := range page.Contexts {
			if c.Last != c.Archived {
				return false
			}
		}
		return true
	})
}

func (s *archivingServer) awaitErased(ids ...string) {
	s.t.Helper()
	for _, id := range ids {
		s.await("the purge of "+id, func() bool {
			return strings.Contains(string(s.call("GET", "/v1/contexts/"+id+"/erasure", "", 200)), `"done_at":"`)
		})
	}
}

func (s *archivingServer) awaitStandby(reason string) {
	s.t.Helper()
	s.await("standby", func() bool {
		return strings.Contains(string(s.call("GET", "/v1/cluster", "", 200)), `"standby":"`+reason+`"`)
	})
	require.Equal(s.t, 1.0, s.series("fastpaca_standby"))
}

func (s *archivingServer) exists(id string) bool {
	return statusOf(s.t, "GET", s.base+"/v1/contexts/"+id) == http.StatusOK
}

// texts is history for contexts with erased messages, which it returns as "".
func (s *archivingServer) texts(id string) (texts []string) {
	var page struct {
		Messages []struct{ Parts []struct{ Text string } }
	}
	require.NoError(s.t, json.Unmarshal(s.call("GET", "/v1/contexts/"+id+"/messages?limit=1000", "", 200), &page))
	for _, m := range page.Messages {
		if texts = append(texts, ""); len(m.Parts) > 0 {
			texts[len(texts)-1] = m.Parts[0].Text
		}
	}
	return texts
}

// TestCopiesDoNoHarm starts outdated copies of a store beside it, with its settings.
func TestCopiesDoNoHarm(t *testing.T) {
	archives := 2
	if testing.Short() {
		archives = 1
	}
	firstArchives(t, archives, func(t *testing.T, newArchive func() *sharedArchive) {
		a, dir := newArchive(), t.TempDir()
		production, repo := startServer(t, dir, a.env), a.backups()
		production.add("in-use", "a")
		production.add("other", "b")
		production.settle()
		production.backUp(repo, backup.Options{})
		// The copies get a TTL that has passed when they start. Production takes it back, which
		// leaves no trace among the archived messages.
		production.write("PUT", "in-use", `{"ttl_seconds":2}`)
		due := time.Now().Add(2 * time.Second)
		production.stop()
		copied, unmarked := t.TempDir(), t.TempDir()
		require.NoError(t, os.CopyFS(copied, os.DirFS(dir)))
		require.NoError(t, os.CopyFS(unmarked, os.DirFS(dir)))
		held := maps.Clone(a.env)
		held["FASTPACA_STANDBY"] = "true" // or it might expire the context before the next write
		production = startServer(t, dir, held)
		production.awaitStandby("requested")
		production.write("PUT", "in-use", `{"ttl_seconds":0}`)
		require.Equal(t, "promoted", production.promote().State)
		time.Sleep(time.Until(due))

		// The witness is an ordinary node with an archive of its own, and gets each write after the
		// copy. Once it has archived them, a copy that archives would have, too.
		witness := startServer(t, t.TempDir(), newArchive().env)
		misuse := func(s *archivingServer, reason string) {
			before := a.rows()
			s.awaitStandby(reason)
			for _, node := range []*archivingServer{s, witness} {
				node.add("other", "only on the copy")
				node.add("new", "only on the copy")
				node.write("POST", "other/purge", "")
			}
			witness.settle()
			witness.awaitErased("other")
			s.await("a purge that only the archive lacks", func() bool {
				return strings.Contains(string(s.call("GET", "/v1/contexts/other/erasure", "", 200)), `"left_on":["archive"]`)
			})
			require.True(t, s.exists("in-use"))
			if reason == "restored" {
				require.Contains(t, s.promote().Error, "another copy of this store is running")
			}
			s.stop()
			require.Equal(t, before, a.rows())
		}
		misuse(restoreAndStart(t, repo, a.env), "restored")
		s := startServer(t, copied, a.env)
		misuse(s, "archive_ahead")
		require.Contains(t, s.log.String(), `"type":"archive_ahead"`)
		require.Zero(t, production.series("fastpaca_standby"))
		production.add("other", "production goes on")
		production.settle()
		require.Len(t, a.rows()["other"], 2)

		// Older releases write no marks. Then the messages show that the archive is ahead.
		production.stop()
		require.NoError(t, a.store.DropNotes(context.Background(), "mark/0", "mark/g"))
		s = startServer(t, unmarked, a.env)
		misuse(s, "archive_ahead")
		require.Contains(t, s.log.String(), `"context_id":"other"`)
	})
}

func TestPromotion(t *testing.T) {
	archives := 2
	if testing.Short() {
		archives = 1
	}
	firstArchives(t, archives, func(t *testing.T, newArchive func() *sharedArchive) {
		a := newArchive()
		lost, repo := startServer(t, t.TempDir(), a.env), a.backups()
		for _, id := range []string{"continued", "purged", "redacted", "reborn", "diverged", "deleted", "purged-here", "idle"} {
			lost.add(id, "one", "two")
		}
		lost.write("DELETE", "deleted", "")
		lost.write("PUT", "long", `{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":3}}}`)
		lost.spill("long")
		lost.settle()
		lost.await("trimming", func() bool { return lost.series("fastpaca_history_messages") == 0 })
		require.NotZero(t, lost.backUp(repo, backup.Options{}).ArchiveOnly)

		version := lost.add("continued", "three")
		for _, id := range []string{"diverged", "long", "purged-here", "created", "came-and-went"} {
			lost.add(id, "lost")
		}
		lost.write("POST", "deleted/restore", "")
		lost.add("deleted", "lost")
		lost.settle()
		long := lost.history("long")
		lost.write("POST", "redacted/messages/purge?seq=1", "")
		for _, id := range []string{"purged", "reborn", "came-and-went"} {
			lost.write("POST", id+"/purge", "")
		}
		lost.add("reborn", "second life")
		lost.awaitErased("purged", "reborn", "came-and-went", "redacted")
		lost.settle()
		lost.stop()

		t.Run("from the archive alone", func(t *testing.T) {
			dir, before := t.TempDir(), a.rows()
			got, err := standby.FromArchive(context.Background(), a.store, dir, func(id string, _ uint64) { t.Error("a gap in", id) }, nil)
			require.NoError(t, err)
			require.EqualValues(t, 9, got.Contexts)
			s := startServer(t, dir, a.env)
			s.awaitStandby("restored")
			require.Equal(t, long, s.history("long"))
			require.Equal(t, []string{"", "two"}, s.texts("redacted"))
			require.Equal(t, []string{"second life"}, s.texts("reborn"))
			require.False(t, s.exists("purged"))
			s.requireMessageTime("continued")
			s.requireMessageTime("redacted")
			s.stop()
			require.Equal(t, before, a.rows())
		})

		s := restoreAndStart(t, repo, a.env)
		require.Equal(t, long[:400], s.history("long"), "the archive can be read in standby")
		s.add("diverged", "during the standby")
		s.add("long", "during the standby")
		s.write("POST", "purged-here/purge", "")
		r := s.promote()
		require.Equal(t, "promoted", r.State, r.Error)
		require.EqualValues(t, []uint64{2, 4, 3, 2}, []uint64{r.Created, r.Adopted, r.Purges, r.Diverged})
		for _, id := range []string{"continued", "created", "deleted", "idle", "redacted"} {
			s.requireMessageTime(id)
		}
		slices.Sort(r.Recovered)
		want := map[string][]string{
			"continued": {"one", "two", "three"}, "created": {"lost"}, "deleted": {"one", "two", "lost"}, "idle": {"one", "two"},
			"redacted": {"", "two"}, "reborn": {"second life"},
			"diverged": {"one", "two", "during the standby"}, r.Recovered[0]: {"", "", "lost"},
			"long": append(long[:400:400], "during the standby"), r.Recovered[1]: append(make([]string, 400), "lost"),
		}
		s.call("POST", "/v1/contexts/continued/messages", fmt.Sprintf(`{"if_version":%d,"message":%s}`, version, textMessage("x")), 409)
		for _, id := range []string{"continued", "reborn", "created"} {
			s.add(id, "after the promotion")
			want[id] = append(want[id], "after the promotion")
		}
		s.awaitErased("purged", "reborn", "purged-here", "redacted")
		s.settle()
		archived := map[string]int{}
		for name, rows := range a.rows() {
			archived[archive.ContextID(name)] += len(rows)
		}
		for id, texts := range want {
			require.True(t, slices.Equal(texts, s.texts(id)), "%s: %.200q", id, s.texts(id))
			require.Equal(t, len(texts), archived[id], id)
		}
		require.Len(t, archived, len(want))
		for _, id := range []string{"purged", "purged-here", "came-and-went"} {
			require.False(t, s.exists(id), id)
		}
		require.NotContains(t, s.log.String(), "archive_context_stuck")
		require.NotContains(t, s.log.String(), "archive_lost")
	})
}

// withKey sends the API key with requests that have no other credentials.
type withKey string

func (k withKey) RoundTrip(r *http.Request) (*http.Response, error) {
	if r = r.Clone(r.Context()); r.Header.Get("Authorization") == "" {
		r.Header.Set("Authorization", "Bearer "+string(k))
	}
	return http.DefaultTransport.RoundTrip(r)
}

// TestRevokedTokensStayRevoked: one revocation is in the backup, the other only in the archive.
func TestRevokedTokensStayRevoked(t *testing.T) {
	suite.Need(t, suite.Archive)
	pg, err := testserver.StartPostgres()
	require.NoError(t, err)
	t.Cleanup(pg.Stop)
	secret := strings.Repeat("s", 40)
	env := map[string]string{"DATABASE_URL": pg.URL(pg.NewDatabase(t)), "FASTPACA_API_KEY": secret, "FASTPACA_TOKEN_SECRET": secret + "t"}
	http.DefaultClient.Transport = withKey(secret)
	t.Cleanup(func() { http.DefaultClient.Transport = nil })
	lost, repo := startServer(t, t.TempDir(), env), openRepository(t, t.TempDir())
	lost.add("chat", "hello")
	var tokens [3]struct{ Token string }
	for i := range tokens {
		require.NoError(t, json.Unmarshal(lost.call("POST", "/v1/tokens", `{"contexts":["chat"]}`, 200), &tokens[i]))
	}
	lost.call("POST", "/v1/tokens/revoke", `{"token":"`+tokens[0].Token+`"}`, 204)
	m := lost.backUp(repo, backup.Options{})
	lost.call("POST", "/v1/tokens/revoke", `{"token":"`+tokens[1].Token+`"}`, 204)
	store, err := openStore(&archiveSettings{adapter: "postgres", databaseURL: env["DATABASE_URL"]}, os.LookupEnv)
	require.NoError(t, err)
	defer store.Close()
	lost.await("the note", func() bool {
		note, _ := store.Note(context.Background(), "revoked/"+m.StoreID)
		return strings.Count(string(note), "Ends") == 2
	})
	lost.stop()

	s := restoreAndStart(t, repo, env)
	require.EqualValues(t, 1, s.promote().Revoked)
	for i, want := range []int{401, 401, 200} {
		resp, err := (&http.Client{Transport: withKey(tokens[i].Token)}).Get(s.base + "/v1/contexts/chat")
		require.NoError(t, err)
		resp.Body.Close()
		require.Equal(t, want, resp.StatusCode, "token %d", i)
	}
}
