package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

var recordBackup = flag.Bool("record-backup", false, "record the fixture of a new backup format")

var withoutArchive = map[string]string{
	"FASTPACA_ARCHIVER_ENABLED": "false", "FASTPACA_WAL_SEGMENT_BYTES": "4194304", "FASTPACA_MAX_BODY_BYTES": "1000000",
}

func (s *archivingServer) transport(ctx context.Context, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, "POST", s.base+"/v1/cluster/backup", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/octet-stream")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); resp.StatusCode != 200 {
		return nil, fmt.Errorf("%d %s", resp.StatusCode, body)
	}
	return body, err
}

func openRepository(t *testing.T, location string) *backup.Repository {
	repo, err := backup.Open(location, func(name string) (string, error) { return os.Getenv(name), nil })
	require.NoError(t, err)
	return repo
}

func (s *archivingServer) backUp(repo *backup.Repository, opt backup.Options) *backup.Result {
	s.t.Helper()
	res, err := repo.Backup(context.Background(), s.transport, opt)
	require.NoError(s.t, err)
	return res
}

// restoreAndStart starts a server on the newest backup.
func restoreAndStart(t *testing.T, repo *backup.Repository, env map[string]string) *archivingServer {
	t.Helper()
	m, err := repo.Manifest(context.Background(), "")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, repo.Restore(context.Background(), m, dir, nil, nil))
	return startServer(t, dir, env)
}

func (s *archivingServer) promote() (r standby.Report) {
	s.t.Helper()
	for r.State == "" || r.State == "running" {
		require.NoError(s.t, json.Unmarshal(s.call("POST", "/v1/cluster/promote", "", 200), &r))
	}
	return r
}

// write sends a request that has to succeed, and returns the version in the response.
func (s *archivingServer) write(method, path, body string, header ...string) uint64 {
	s.t.Helper()
	req, err := http.NewRequest(method, s.base+"/v1/contexts/"+path, strings.NewReader(body))
	require.NoError(s.t, err)
	if len(header) > 0 {
		req.Header.Set(header[0], header[1])
	}
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	require.Less(s.t, resp.StatusCode, 300, "%s %s: %s", method, path, text)
	var out struct{ Version uint64 }
	_ = json.Unmarshal(text, &out)
	return out.Version
}

func textMessage(text string) string {
	return fmt.Sprintf(`{"role":"user","parts":[{"type":"text","text":%q}]}`, text)
}

func (s *archivingServer) add(id string, texts ...string) uint64 {
	s.t.Helper()
	var list []string
	for _, text := range texts {
		list = append(list, textMessage(text))
	}
	return s.write("POST", id+"/messages?create=true", `{"messages":[`+strings.Join(list, ",")+`]}`)
}

func numbered(prefix string, from, to int) (texts []string) {
	for i := from; i <= to; i++ {
		texts = append(texts, fmt.Sprint(prefix, i))
	}
	return texts
}

// noise returns texts that do not compress well.
func noise(r *rand.Rand, count, size int) (texts []string) {
	for range count {
		var b strings.Builder
		for b.Len() < size {
			fmt.Fprintf(&b, "%x ", r.Uint32())
		}
		texts = append(texts, b.String())
	}
	return texts
}

// fillEveryKind gives the store a context in each state that a backup has to carry.
func (s *archivingServer) fillEveryKind() {
	s.write("PUT", "empty", `{"token_budget":1234,"metadata":{"user":"ünï \"x\""},"ttl_seconds":3000000000}`)
	s.write("POST", "keyed/messages?create=true", `{"message":`+textMessage("once")+`}`, "Idempotency-Key", "k1")
	s.write("PATCH", "keyed/metadata", `{"metadata":{"a":1}}`)
	s.add("summary", numbered("s", 1, 9)...)
	s.write("POST", "summary/summaries", `{"through_seq":6,"messages":[`+textMessage("so far")+`]}`)
	s.write("POST", "summary/usage", `{"used_tokens":20,"input_tokens":300}`)
	s.add("compacted", "a", "b")
	s.write("POST", "compacted/compact", `{"replacement":[`+textMessage("short")+`]}`)
	s.write("PUT", "tools", `{"token_budget":40,"policy":{"strategy":"skip_parts","config":{"limit":5}}}`)
	for i := range 8 {
		s.write("POST", "tools/messages", fmt.Sprintf(`{"messages":[{"role":"assistant","parts":[{"type":"text","text":"looking"},
			{"type":"tool_call","id":"c%d","name":"f","args":{}}]},{"role":"tool","parts":[{"type":"tool_result","id":"c%[1]d","content":"ok"}]}]}`, i))
	}
	for i := range 5 {
		s.write("PUT", fmt.Sprintf("edited/messages/m%d?create=true", i), fmt.Sprintf(`{"message":{"id":"m%d","role":"user","content":"v1"}}`, i))
	}
	s.write("PUT", "edited/messages/m1", `{"message":{"id":"m1","role":"user","content":"v2"}}`)
	s.write("DELETE", "edited/messages/m2", "")
	s.write("POST", "edited/messages/m3/purge", "")
	s.write("POST", "edited/fork", `{"id":"forked"}`)
	s.add("deleted", "hidden")
	s.write("DELETE", "deleted", "")
	for _, id := range []string{"purged", "reborn"} {
		s.add(id, "first life")
		s.write("POST", id+"/purge", "")
	}
	// These two outgrow memory, so their oldest messages are in history files.
	for _, id := range []string{"long", "reborn"} {
		s.write("PUT", id, `{"token_budget":100,"policy":{"strategy":"last_n","config":{"limit":3}}}`)
	}
}

// spill makes contexts so long that their oldest messages move to history files.
func (s *archivingServer) spill(ids ...string) {
	// A counter, because archived files may be trimmed between two looks at a gauge.
	const written = "fastpaca_history_written_bytes_total"
	for _, id := range ids {
		before := s.series(written)
		for range 8 {
			s.add(id, numbered(strings.Repeat("long ", 1500), 1, 50)...)
		}
		s.await("history files", func() bool { return s.series(written) > before })
	}
}

// reads returns what clients can read of a context.
func (s *archivingServer) reads(id string) map[string]string {
	all := map[string]string{}
	for _, path := range []string{"", "/context", "/messages?limit=1000", "/messages?limit=1000&view=live", "/tail?limit=3"} {
		all[path] = string(s.call("GET", "/v1/contexts/"+url.PathEscape(id)+path, "", 200))
	}
	return all
}

// readAll returns what clients can read of the store.
func (s *archivingServer) readAll() map[string]map[string]string {
	var list []byte
	// A slow server ends a page early.
	s.await("a page with all contexts", func() bool {
		list = s.call("GET", "/v1/contexts?limit=1000", "", 200)
		return !strings.Contains(string(list), `"next_cursor":"`)
	})
	var page struct{ Contexts []struct{ ID string } }
	require.NoError(s.t, json.Unmarshal(list, &page))
	all := map[string]map[string]string{"/": {"list": string(list)}}
	for _, c := range page.Contexts {
		all[c.ID] = s.reads(c.ID)
	}
	return all
}

func requireSameReads(t *testing.T, want, got map[string]map[string]string) {
	t.Helper()
	require.Len(t, got, len(want))
	for id := range want {
		for path, text := range want[id] {
			require.True(t, text == got[id][path], "%s%s\nwant %.900s\n got %.900s", id, path, text, got[id][path])
		}
	}
}

// firstEvent returns the beginning of a stream, through the first event with an id.
func (s *archivingServer) firstEvent(path string) string {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, "GET", s.base+path, nil)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	var got []byte
	for buf := make([]byte, 4096); ; {
		if m := regexp.MustCompile(`(?s)^.*?\nid: \S+\n.*?\n`).Find(got); m != nil {
			return string(m)
		}
		n, err := resp.Body.Read(buf)
		require.NoError(s.t, err, "%s", got)
		got = append(got, buf[:n]...)
	}
}

func TestBackupAndRestore(t *testing.T) {
	ctx := context.Background()
	original := startServer(t, t.TempDir(), withoutArchive)
	original.fillEveryKind()
	original.spill("long", "reborn")
	original.write("POST", "long/messages/purge?seq=2", "")
	repo := openRepository(t, filepath.Join(t.TempDir(), "new", "directory"))
	require.Equal(t, -1.0, original.series("fastpaca_backup_age_seconds"))
	first := original.backUp(repo, backup.Options{})
	require.GreaterOrEqual(t, original.series("fastpaca_backup_age_seconds"), 0.0)
	require.Zero(t, first.ArchiveOnly)

	// The second backup is incremental, and has changes that make no version, too.
	original.add("long", "more")
	original.write("POST", "summary/usage", `{"used_tokens":320,"input_tokens":350}`)
	original.write("POST", "forked/purge", "")
	second := original.backUp(repo, backup.Options{})
	want := original.readAll()
	reread := 0
	for id := range want {
		sharedItsPack := id != "/" && state.Of([]byte(id)) == state.Of([]byte("forked"))
		if id == "long" || id == "summary" || sharedItsPack {
			reread++
		}
	}
	require.EqualValues(t, reread, second.ReadContexts)
	_, err := repo.Verify(ctx, "", nil)
	require.NoError(t, err)

	feed := regexp.MustCompile(`id: (\S+)`).FindStringSubmatch(original.firstEvent("/v1/events?cursor=0"))
	lost := original.add("keyed", "lost")
	s := restoreAndStart(t, repo, withoutArchive)
	requireSameReads(t, want, s.readAll())
	require.Contains(t, string(s.call("GET", "/v1/cluster", "", 200)), `"standby":"restored"`)
	s.await("the log line", func() bool { return strings.Contains(s.log.String(), `"type":"standby"`) })
	s.call("GET", "/v1/contexts/purged/erasure", "", 200)

	t.Run("idempotency keys survive", func(t *testing.T) {
		s.write("POST", "keyed/messages?create=true", `{"message":`+textMessage("once")+`}`, "Idempotency-Key", "k1")
		require.Equal(t, []string{"once"}, s.history("keyed"))
	})
	t.Run("versions and cursors of the lost period never match", func(t *testing.T) {
		s.write("POST", "keyed/messages", fmt.Sprintf(`{"if_version":%d,"message":%s}`, lost-1, textMessage("new")))
		s.call("POST", "/v1/contexts/keyed/messages", fmt.Sprintf(`{"if_version":%d,"message":%s}`, lost, textMessage("stale")), 409)
		version := s.add("keyed", "newer")
		require.Equal(t, version+1, s.add("keyed", "newest"))
		require.Contains(t, s.firstEvent(fmt.Sprint("/v1/contexts/keyed/events?cursor=", lost)), `"type":"reset"`)
		require.Contains(t, s.firstEvent(fmt.Sprint("/v1/contexts/keyed/events?cursor=", version)), "newest")
		require.Contains(t, s.firstEvent("/v1/events?cursor="+feed[1]), `"type":"reset"`)
		require.EqualValues(t, 1, s.add("fresh", "a new context counts from 1"))
		require.Equal(t, "promoted", s.promote().State)
		require.Equal(t, "active", s.promote().State)
		require.NotContains(t, string(s.call("GET", "/v1/cluster", "", 200)), "standby")
	})
	t.Run("one context", func(t *testing.T) {
		// A restored context has a new version and, if it has a TTL, a new updated_at.
		volatile := regexp.MustCompile(`"version":\d+|"id":"[a-z]+(-copy)?"|"ttl_seconds".*"updated_at":"[^"]*"`)
		for id, reads := range want {
			if id == "/" {
				continue
			}
			opt := backup.ContextOptions{ID: id}
			_, _, err := repo.RestoreContext(ctx, second.Manifest, original.transport, opt)
			require.ErrorContains(t, err, "--replace")
			if opt.Replace = len(id)%2 == 0; !opt.Replace {
				opt.As = id + "-copy"
			}
			_, _, err = repo.RestoreContext(ctx, second.Manifest, original.transport, opt)
			require.NoError(t, err, id)
			for path, text := range original.reads(id + strings.TrimPrefix(opt.As, id)) {
				a, b := volatile.ReplaceAllString(reads[path], ""), volatile.ReplaceAllString(text, "")
				require.True(t, a == b, "%s%s\nwant %.900s\n got %.900s", id, path, a, b)
			}
		}
		original.await("the audit line of a replacement", func() bool {
			return regexp.MustCompile(`"type":"purge".*/v1/cluster/backup.*"context_id":"long"`).MatchString(original.log.String())
		})
		original.add("long", "it goes on")
		require.Len(t, original.history("reborn"), 400)
	})
	t.Run("the restored store continues the series", func(t *testing.T) {
		res := s.backUp(repo, backup.Options{Keep: backup.Retention{Count: 1}})
		require.Equal(t, []string{first.ID, second.ID}, res.Deleted)
		require.Less(t, res.ReadContexts, res.Contexts)
		_, err := repo.Verify(ctx, "", nil)
		require.NoError(t, err)
	})
}

func TestIncrementalBackupIsSmall(t *testing.T) {
	s, r := startServer(t, t.TempDir(), withoutArchive), rand.New(rand.NewPCG(1, 1))
	contexts, rounds, ratio := 500, 4, int64(20)
	if testing.Short() {
		contexts, rounds, ratio = 100, 1, 3
	}
	for i := range contexts {
		s.add(fmt.Sprint("c", i), noise(r, 10, 1000)...)
	}
	// The conversations that change tend to be the long ones.
	for range rounds {
		s.add("c0", noise(r, 100, 5000)...)
	}
	repo := openRepository(t, t.TempDir())
	full := s.backUp(repo, backup.Options{})
	// Each shard's listing describes its own encoding, whatever has changed.
	idle := s.backUp(repo, backup.Options{})
	require.Zero(t, idle.ReadContexts)
	require.Less(t, idle.ReadBytes, int64(state.Shards*1536+contexts*32))
	for i := range 5 {
		s.add(fmt.Sprint("c", i), "one more")
	}
	next := s.backUp(repo, backup.Options{})
	require.EqualValues(t, 5, next.ReadContexts)
	// The same five changes are a larger share of a smaller store.
	require.Less(t, next.WrittenBytes, full.WrittenBytes/ratio)
	require.Less(t, next.ReadBytes-idle.ReadBytes, full.ReadBytes/ratio/2)
}

func TestInterruptedAndDamagedBackups(t *testing.T) {
	suite.AllShards(t)
	ctx := context.Background()
	s := startServer(t, t.TempDir(), withoutArchive)
	for i := range 40 {
		s.add(fmt.Sprint("c", i), fmt.Sprint("text ", i))
	}
	location := t.TempDir()
	repo := openRepository(t, location)
	var requests atomic.Int32
	_, err := repo.Backup(ctx, func(ctx context.Context, body []byte) ([]byte, error) {
		if requests.Add(1) > 200 {
			return nil, errors.New("the network is gone")
		}
		return s.transport(ctx, body)
	}, backup.Options{})
	require.ErrorContains(t, err, "network")
	_, err = repo.Manifest(ctx, "")
	require.ErrorContains(t, err, "no complete backup")
	require.Equal(t, -1.0, s.series("fastpaca_backup_age_seconds"))

	for i := range 40 {
		if i%8 == 0 {
			s.add(fmt.Sprint("c", i), "written between the two runs")
		}
	}
	res := s.backUp(repo, backup.Options{})
	require.Less(t, res.ReadContexts, uint64(30), "it resumes")
	require.Equal(t, backup.Totals{Contexts: 40, Messages: 45}, res.Totals)

	// No object is superfluous, and the corruption of any of them is noticed.
	objects, _ := filepath.Glob(filepath.Join(location, "objects", "*"))
	for i := 0; i < len(objects); i += 19 {
		data, _ := os.ReadFile(objects[i])
		data[len(data)/2] ^= 1
		require.NoError(t, os.WriteFile(objects[i], data, 0o600))
		_, err = repo.Verify(ctx, "", nil)
		require.ErrorContains(t, err, filepath.Base(objects[i])+" is corrupt")
		data[len(data)/2] ^= 1
		require.NoError(t, os.WriteFile(objects[i], data, 0o600))
	}

	// A restore that fails leaves a directory on which no node starts. The next one resumes.
	missing := objects[0]
	if filepath.Base(missing) == res.Root {
		missing = objects[1]
	}
	require.NoError(t, os.Rename(missing, missing+".away"))
	dir := t.TempDir()
	require.ErrorIs(t, repo.Restore(ctx, res.Manifest, dir, nil, nil), os.ErrNotExist)
	log := ops.NewLogger(io.Discard, ops.LevelInfo)
	defer log.Close()
	require.ErrorContains(t, runOnce(t, dir, nil, log, func() bool { return false }), "unfinished restore")
	next := s.backUp(repo, backup.Options{})
	_, err = repo.Verify(ctx, next.ID, nil)
	require.NoError(t, err, "the next backup replaces what is missing")
	require.NoError(t, os.Rename(missing+".away", missing))
	require.ErrorContains(t, repo.Restore(ctx, next.Manifest, dir, nil, nil), "holds a restore of backup "+res.ID)
	require.NoError(t, repo.Restore(ctx, res.Manifest, dir, nil, nil))
	restored := startServer(t, dir, withoutArchive)
	requireSameReads(t, s.readAll(), restored.readAll())
	require.ErrorContains(t, repo.Restore(ctx, res.Manifest, dir, nil, nil), "not empty")

	other := t.TempDir()
	require.NoError(t, os.CopyFS(other, os.DirFS("testdata/backup-v1")))
	_, err = openRepository(t, other).Backup(ctx, s.transport, backup.Options{})
	require.ErrorContains(t, err, "holds backups of store")
	_, err = s.transport(ctx, []byte("not a request"))
	require.ErrorContains(t, err, "400")
}

// TestBackupOfVersion1 restores a backup that the first release with backups wrote. The fixture
// never changes.
func TestBackupOfVersion1(t *testing.T) {
	suite.AllShards(t)
	const location, reads = "testdata/backup-v1", "testdata/backup-v1.reads.zst"
	repo := openRepository(t, location)
	if *recordBackup {
		s := startServer(t, t.TempDir(), withoutArchive)
		s.fillEveryKind()
		s.spill("long")
		s.add("reborn", "second life")
		s.backUp(repo, backup.Options{})
		s.add("keyed", "in the second backup")
		s.backUp(repo, backup.Options{Keep: backup.Retention{Count: 1}})
		text, _ := json.Marshal(s.readAll())
		encoder, _ := zstd.NewWriter(nil)
		require.NoError(t, os.WriteFile(reads, encoder.EncodeAll(text, nil), 0o644))
	}
	packed, err := os.ReadFile(reads)
	require.NoError(t, err)
	decoder, _ := zstd.NewReader(nil)
	defer decoder.Close()
	text, err := decoder.DecodeAll(packed, nil)
	require.NoError(t, err)
	var want map[string]map[string]string
	require.NoError(t, json.Unmarshal(text, &want))
	got := restoreAndStart(t, repo, withoutArchive).readAll()
	require.Len(t, got, len(want))
	for id := range want {
		for path := range want[id] {
			var a, b any
			require.NoError(t, errors.Join(json.Unmarshal([]byte(want[id][path]), &a), json.Unmarshal([]byte(got[id][path]), &b)))
			if fields, ok := a.(map[string]any); ok {
				delete(fields, "truncated") // that release did not count what the policy had cut
			}
			require.True(t, holds(b, a), "%s%s\nwant %.900s\n got %.900s", id, path, want[id][path], got[id][path])
		}
	}
}

// holds reports whether got has everything that want has. Later releases may add fields.
func holds(got, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		got, ok := got.(map[string]any)
		for name := range want {
			ok = ok && holds(got[name], want[name])
		}
		return ok
	case []any:
		got, ok := got.([]any)
		for i := range want {
			ok = ok && len(got) == len(want) && holds(got[i], want[i])
		}
		return ok && len(got) == len(want)
	}
	return got == want
}
