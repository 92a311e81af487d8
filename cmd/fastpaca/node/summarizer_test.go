package node

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer"
	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/stretchr/testify/require"
)

// mockModel summarizes by listing the tags of a transcript, such as "#a1", after "SUMMARY".
type mockModel struct {
	url string

	mu       sync.Mutex
	requests []string
	given    atomic.Int64 // held calls that got a reply
	// before runs first, with the number of the call from 1 on. It returns true if it has
	// replied.
	before func(n int, w http.ResponseWriter, r *http.Request) bool
}

var tagPattern = regexp.MustCompile(`#[a-z]+[0-9]+`)

func newMockModel(t *testing.T) *mockModel {
	m := &mockModel{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet { // it states no limit
			http.NotFound(w, r)
			return
		}
		body, _ := io.ReadAll(r.Body)
		m.mu.Lock()
		m.requests = append(m.requests, string(body))
		n, before := len(m.requests), m.before
		m.mu.Unlock()
		if before != nil && before(n, w, r) {
			return
		}
		text := "SUMMARY " + strings.Join(tagPattern.FindAllString(string(body), -1), " ")
		if r.URL.Path == "/v1/messages" {
			fmt.Fprintf(w, `{"content":[{"type":"text","text":%q}],"stop_reason":"end_turn","usage":{"input_tokens":7,"cache_read_input_tokens":69993,"output_tokens":3}}`, text)
		} else {
			writeCompletion(w, text, "stop")
		}
	}))
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

func writeCompletion(w io.Writer, text, finish string) {
	fmt.Fprintf(w, `{"choices":[{"message":{"content":%q},"finish_reason":%q}],"usage":{"prompt_tokens":70000,"completion_tokens":3}}`, text, finish)
}

func (m *mockModel) set(before func(n int, w http.ResponseWriter, r *http.Request) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.before = before
}

// calls returns the requests that contain text.
func (m *mockModel) calls(text string) (requests []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.requests {
		if strings.Contains(r, text) {
			requests = append(requests, r)
		}
	}
	return requests
}

// hold makes calls wait until release is called or the caller gives up.
func (m *mockModel) hold() (release func()) {
	gate := make(chan struct{})
	m.set(func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		select {
		case <-gate:
		case <-r.Context().Done():
		}
		if r.Context().Err() != nil {
			return true
		}
		m.given.Add(1)
		return false
	})
	return func() { close(gate) }
}

func (m *mockModel) env(more ...string) map[string]string {
	env := maps.Clone(withoutArchive)
	maps.Copy(env, map[string]string{
		"FASTPACA_OPENAI_BASE_URL": m.url + "/v1", "FASTPACA_SUMMARY_MODEL": "mock", "FASTPACA_SUMMARY_CALLS_PER_MINUTE": "10000",
		// Without a pin, a window has the tag of each message once.
		"FASTPACA_DEFAULT_POLICY": `{"strategy":"summarize","config":{"keep_first":0}}`, "FASTPACA_DEFAULT_TOKEN_BUDGET": "10000",
	})
	for i := 0; i < len(more); i += 2 {
		env[more[i]] = more[i+1]
	}
	return env
}

// chat appends the messages from..to, of 1000 tokens each, with the ids id1... and tags #id1....
func (s *archivingServer) chat(id string, from, to int, padding ...string) {
	var list []string
	for i := from; i <= to; i++ {
		list = append(list, fmt.Sprintf(`{"id":"%s%d","role":%q,"content":"#%[1]s%[2]d %[4]s","token_count":1000}`,
			id, i, [...]string{"assistant", "user"}[i%2], strings.Join(padding, "")))
	}
	s.retry("POST", id+"/messages?create=true", `{"messages":[`+strings.Join(list, ",")+`]}`)
}

// retry repeats a request as a client does, since a busy machine makes a cluster hold elections.
func (s *archivingServer) retry(method, path, body string) (response string) {
	s.t.Helper()
	key := rand.Text()
	s.await("a response to "+path, func() bool {
		req, err := http.NewRequest(method, s.base+"/v1/contexts/"+path, strings.NewReader(body))
		require.NoError(s.t, err)
		req.Header.Set("Idempotency-Key", key)
		resp, err := http.DefaultClient.Do(req)
		require.NoError(s.t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(s.t, err)
		response = string(text)
		if resp.StatusCode == http.StatusServiceUnavailable || resp.StatusCode == http.StatusGatewayTimeout {
			return false
		}
		require.Less(s.t, resp.StatusCode, 300, "%s %s: %s", method, path, text)
		return true
	})
	return response
}

func (s *archivingServer) window(id string) string {
	return s.retry("GET", id+"/context", "")
}

// summarized waits until a window has a summary and needs no other, and returns its tags.
func (s *archivingServer) summarized(id string) []string {
	s.t.Helper()
	var text string
	s.await("the summary of "+id, func() bool {
		var w client.Window
		text = s.window(id)
		require.NoError(s.t, json.Unmarshal([]byte(text), &w))
		return !w.NeedsCompaction && len(w.Segments) > 1 && w.Segments[0].Type == "summary" && w.Segments[0].ToSeq+2 >= w.Segments[1].FromSeq
	})
	return tagPattern.FindAllString(text, -1)
}

func (s *archivingServer) summaryCalls(outcome string) float64 {
	return s.series(regexp.QuoteMeta(`fastpaca_summary_calls_total{outcome="` + outcome + `"}`))
}

func TestSummarizerSettings(t *testing.T) {
	const openAI, anthropic = "--openai-base-url=http://localhost:1", "--anthropic-base-url=http://localhost:1"
	for args, want := range map[string]upstream.Protocol{
		"--summary-model=claude-x " + openAI: upstream.OpenAI, "--summary-model=m " + anthropic: upstream.Anthropic,
		"--summary-model=claude-x " + openAI + " " + anthropic:                       upstream.Anthropic,
		"--summary-model=m " + openAI + " " + anthropic:                              upstream.OpenAI,
		"--summary-model=m --summary-provider=anthropic " + openAI + " " + anthropic: upstream.Anthropic,
	} {
		s, _, err := loadWith(strings.Fields(args), nil)
		require.NoError(t, err)
		require.Equal(t, want, s.summaries.protocol(&s.upstreams), args)
	}
	_, _, err := loadWith([]string{"--summary-model=m", "--summary-provider=anthropic", openAI}, nil)
	require.ErrorContains(t, err, "FASTPACA_ANTHROPIC_BASE_URL")
	_, _, err = loadWith([]string{"--summary-model=m"}, nil)
	require.ErrorContains(t, err, "FASTPACA_OPENAI_BASE_URL")
}

func TestSummarizerSkipsNoMessage(t *testing.T) {
	t.Parallel()
	m := newMockModel(t)
	s := startServer(t, t.TempDir(), m.env("FASTPACA_OPENAI_BASE_URL", "", "FASTPACA_ANTHROPIC_BASE_URL", m.url, "FASTPACA_SUMMARY_PROMPT", "Keep part numbers."))
	s.write("PUT", "off", `{"policy":{"strategy":"budget"}}`)
	s.chat("off", 1, 20)
	release := m.hold()
	for i := range 14 { // a replica keeps 500 messages before the window in memory
		s.chat("a", 50*i+1, 50*i+50, strings.Repeat("long ", 1500))
	}
	s.await("history files", func() bool { return s.series("fastpaca_history_written_bytes_total") > 0 })
	s.await("the first call", func() bool { return s.series("fastpaca_summary_calls_in_flight") == 1 })
	require.Contains(t, s.window("a"), "#a700", "the ordinary cut serves meanwhile")
	require.Equal(t, 1.0, s.series("fastpaca_summaries_due"))
	release()
	require.Equal(t, numbered("#a", 1, 700), s.summarized("a"))
	s.await("no backlog", func() bool { return s.series("fastpaca_summaries_due") == 0 })
	require.Empty(t, m.calls("#off"))
	require.Less(t, len(m.calls("")), 35, "about 30 messages a call")
	require.Equal(t, m.calls(""), m.calls("Keep part numbers."))
	s.await("the metrics", func() bool { return s.summaryCalls("stored") == float64(len(m.calls(""))) })
	require.Equal(t, 70_000*s.summaryCalls("stored"), s.series(`fastpaca_summary_tokens_total\{kind="input"\}`))
}

func TestSummarizerStoresNoBadReply(t *testing.T) {
	t.Parallel()
	m := newMockModel(t)
	s := startServer(t, t.TempDir(), m.env())
	bad := map[string]func(w http.ResponseWriter){
		"empty":          func(w http.ResponseWriter) { writeCompletion(w, "<think>BAD</think> ", "stop") },
		"truncated":      func(w http.ResponseWriter) { writeCompletion(w, "BAD", "length") },
		"not_shorter":    func(w http.ResponseWriter) { writeCompletion(w, strings.Repeat("BAD ", 5000), "stop") },
		"rejected":       func(w http.ResponseWriter) { http.Error(w, `{"error":{"message":"BAD"}}`, 400) },
		"provider_error": func(w http.ResponseWriter) { w.WriteHeader(500) },
	}
	var outcomes []string
	for outcome := range bad {
		outcomes = append(outcomes, outcome)
	}
	m.set(func(n int, w http.ResponseWriter, _ *http.Request) bool {
		if n <= len(bad) {
			bad[outcomes[n-1]](w)
		}
		return n <= len(bad)
	})
	ids := []string{"a", "b", "c", "d", "e"}
	for _, id := range ids {
		s.chat(id, 1, 8)
	}
	for _, id := range ids {
		require.Equal(t, numbered("#"+id, 1, 8), s.summarized(id))
	}
	for outcome := range bad {
		require.Equal(t, 1.0, s.summaryCalls(outcome), outcome)
	}
	require.Contains(t, s.log.String(), "summary_failed")
	require.NotContains(t, s.log.String(), "BAD")
}

func TestSummarizerBackoffOutlastsARestart(t *testing.T) {
	t.Parallel()
	m, dir := newMockModel(t), t.TempDir()
	m.set(func(n int, w http.ResponseWriter, _ *http.Request) bool {
		if n == 1 {
			w.Header().Set("Retry-After", "600")
			w.WriteHeader(429)
		}
		return n == 1
	})
	s := startServer(t, dir, m.env())
	s.chat("a", 1, 8)
	s.await("the failure", func() bool { return s.summaryCalls("provider_error") == 1 })
	s.chat("b", 1, 8)
	s.stop()
	require.Len(t, m.calls(""), 1)
	s = startServer(t, dir, m.env())
	require.Equal(t, numbered("#b", 1, 8), s.summarized("b"))
	require.Len(t, m.calls("#a"), 1)
}

// The context becomes due without a summarizer, and is idle when the last snapshot is written.
func TestSummarizerFindsIdleContextsAfterARestart(t *testing.T) {
	t.Parallel()
	m, dir := newMockModel(t), t.TempDir()
	s := startServer(t, dir, m.env("FASTPACA_SUMMARY_MODEL", "", "FASTPACA_PARK_AFTER_MS", "50"))
	s.chat("due", 1, 8)
	s.chat("short", 1, 2)
	s.await("parking", func() bool { return s.series("fastpaca_shard_contexts_parked") == 2 })
	require.Equal(t, 1.0, s.series("fastpaca_summaries_due"))
	s.stop()
	s = startServer(t, dir, m.env())
	s.await("the summary", func() bool { return s.summaryCalls("stored") == 1 })
	require.Equal(t, 1.0, s.series("fastpaca_shard_contexts_parked"), "the other context stays on disk")
	require.Equal(t, numbered("#due", 1, 8), s.summarized("due"))
}

func TestSummarizerWithEditsForksAndPurges(t *testing.T) {
	t.Parallel()
	m, dir := newMockModel(t), t.TempDir()
	s := startServer(t, dir, m.env())
	release := m.hold()
	s.chat("a", 1, 12)
	s.await("the call", func() bool { return len(m.calls("")) == 1 })
	s.write("PUT", "a/messages/a3", `{"message":{"role":"user","content":"#new3","token_count":1000}}`)
	release()
	want := numbered("#a", 1, 12)
	want[2] = "#new3"
	require.Equal(t, want, s.summarized("a"))
	require.Equal(t, 1.0, s.summaryCalls("discarded"))

	s.write("POST", "a/fork", `{"id":"fork"}`)
	require.Equal(t, want, s.summarized("fork"))
	require.Len(t, m.calls(""), 2, "the fork has the summary of its source")

	// The fork's summary is withdrawn although the fork no longer has the policy.
	s.write("PUT", "fork", `{"policy":{"strategy":"manual"}}`)
	for _, id := range []string{"a", "fork"} {
		s.write("POST", id+"/messages/a3/purge", "")
		require.NotContains(t, s.window(id), "#new3")
	}
	require.Equal(t, append(want[:2], want[3:]...), s.summarized("a"))
	s.awaitErased("a", "fork")
	s.stop()
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		text, _ := os.ReadFile(path)
		require.False(t, bytes.Contains(text, []byte("#new3")), path)
		return err
	}))
}

func TestSummarizerAndTTL(t *testing.T) {
	t.Parallel()
	m := newMockModel(t)
	s := startServer(t, t.TempDir(), m.env())
	release := m.hold()
	s.chat("a", 1, 8)
	s.await("the call", func() bool { return len(m.calls("")) == 1 })
	s.write("PUT", "a", `{"ttl_seconds":1}`)
	s.await("expiry", func() bool { return !s.exists("a") })
	s.write("POST", "a/messages?create=true", `{"message":{"role":"user","content":"#other1"}}`)
	release()
	s.await("the reply", func() bool { return s.summaryCalls("discarded") == 1 })
	require.Equal(t, []string{"#other1"}, tagPattern.FindAllString(s.window("a"), -1))
	require.Zero(t, s.series("fastpaca_summaries_due"))
}

func TestSummarizerAfterImportAndRestore(t *testing.T) {
	t.Parallel()
	m := newMockModel(t)
	source := startServer(t, t.TempDir(), m.env("FASTPACA_SUMMARY_CALLS_PER_MINUTE", "1"))
	source.chat("done", 1, 14)
	source.write("DELETE", "done/messages/done1", "")
	want := source.summarized("done")
	defer m.hold()() // the others stay without a summary, however long the backup takes
	for _, id := range []string{"a", "b", "c", "d"} {
		source.chat(id, 1, 8)
	}
	file, repo := filepath.Join(t.TempDir(), "export.jsonl"), openRepository(t, t.TempDir())
	var out bytes.Buffer
	require.Zero(t, cmdline.Run(cmdline.Root(&out, &out, transfer.ExportCommand()), []string{"export", "--addr", source.base, "-o", file}), &out)
	source.backUp(repo, backup.Options{})

	imported := newMockModel(t)
	began := time.Now()
	target := startServer(t, t.TempDir(), imported.env("FASTPACA_SUMMARY_CALLS_PER_MINUTE", "2"))
	require.Zero(t, cmdline.Run(cmdline.Root(&out, &out, transfer.ImportCommand()), []string{"import", "--addr", target.base, file}), &out)
	require.Equal(t, want, target.summarized("done"))
	target.await("the allowed calls", func() bool { return target.summaryCalls("stored") >= 2 })

	restored := newMockModel(t)
	standby := restoreAndStart(t, repo, restored.env())
	standby.awaitStandby("restored")
	time.Sleep(600 * time.Millisecond) // two polls
	require.Empty(t, restored.calls(""), "a standby does not call the model")
	calls := len(imported.calls(""))
	minutes := 1 + int(time.Since(began)/time.Minute)
	require.LessOrEqual(t, calls, 2*minutes, "the cap holds")
	require.Empty(t, imported.calls("#done"))
	require.Equal(t, "promoted", standby.promote().State)
	require.Equal(t, numbered("#a", 1, 8), standby.summarized("a"))
	require.Empty(t, restored.calls("#done"))

	// An older export still has the summary that this purge withdraws.
	exported := target.call("GET", "/v1/contexts/done?state=true", "", 200)
	require.Contains(t, string(exported), "#done3")
	target.write("POST", "done/messages/done3/purge", "")
	target.write("POST", "done/import", `{"context":`+string(exported)+`}`)
	require.NotContains(t, target.window("done"), "#done3")
}

func TestSummarizerInACluster(t *testing.T) {
	t.Parallel()
	m := newMockModel(t)
	var addrs []string
	for range 3 {
		port, err := proc.FreePort()
		require.NoError(t, err)
		addrs = append(addrs, fmt.Sprint("127.0.0.1:", port))
	}
	env := m.env("FASTPACA_CLUSTER_SEED", strings.Join(addrs, ","), "FASTPACA_SUMMARY_CONCURRENCY", "16")
	var nodes []*archivingServer
	for _, addr := range addrs {
		nodes = append(nodes, launchServer(t, addr, t.TempDir(), env))
	}
	for _, s := range nodes {
		s.ready()
		s.await("the newest rules", func() bool { return s.series("fastpaca_rules") == s.series("fastpaca_rules_newest") })
	}
	ids, release := strings.Split("abcdefghijkl", ""), m.hold()
	for i, id := range ids {
		nodes[i%3].chat(id, 1, 8)
	}
	nodes[0].await("a call for each", func() bool { return len(m.calls("")) >= len(ids) })

	// The busiest node stops, and the new leaders repeat the calls that it has canceled.
	inFlight := func(i int) int { return int(nodes[i].series("fastpaca_summary_calls_in_flight")) }
	for i := range nodes {
		if inFlight(i) > inFlight(2) {
			nodes[i], nodes[2] = nodes[2], nodes[i]
		}
	}
	canceled := inFlight(2)
	nodes[2].stop()
	nodes[0].await("the repeated calls", func() bool { return len(m.calls("")) >= len(ids)+canceled })
	release()
	for _, id := range ids {
		require.Equal(t, numbered("#"+id, 1, 8), nodes[1].summarized(id))
	}
	require.EqualValues(t, len(ids), m.given.Load(), "no call was repeated while it was in flight")
}
