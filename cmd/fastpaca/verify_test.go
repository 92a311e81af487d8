package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// single is a single node in this process.
type single struct {
	*cluster.Node
	t   *testing.T
	dir *found.Directory
}

func openSingle(t *testing.T, path string, opt shard.Options) *single {
	t.Helper()
	dir, err := found.OpenDirectory(path, "")
	require.NoError(t, err)
	opt.SegmentBytes = 4 << 20
	n, err := cluster.Open(cluster.Options{Dir: dir, Advertise: "127.0.0.1:1", Shard: opt})
	require.NoError(t, err)
	require.Eventually(t, func() bool { ok, _ := n.Ready(); return ok }, time.Minute, time.Millisecond)
	return &single{n, t, dir}
}

func (n *single) close() {
	require.NoError(n.t, n.Close())
	require.NoError(n.t, n.dir.Close())
}

func (n *single) do(id string, cmd []byte) {
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	r.Cmd = append(r.Cmd[:0], cmd...)
	n.Do(state.Of([]byte(id)), r)
	require.Equal(n.t, state.CodeOK, r.Result.Code)
}

// say appends the message that has this index, with if_version.
func (n *single) say(id string, i int) string {
	text := fmt.Sprintf("%s says %04d, %x", id, i, state.MessageKey([]byte(id), []byte{byte(i), byte(i >> 8)}))
	if id == "long" { // several pages
		text += strings.Repeat(".", 500)
	}
	cmd := state.BeginAppend(nil, state.AppendHeader{ID: []byte(id), Count: 1, HasIfVersion: true, IfVersion: uint64(i)})
	n.do(id, state.AppendMessage(cmd, &state.Message{Fields: fmt.Appendf(nil, `"role":%q,"content":%q`, []string{"user", "assistant"}[i%2], text), Tokens: 500}))
	return text
}

// texts returns the content of each message of a context; nil if there is no such context.
func (n *single) texts(id string) (texts []string) {
	var v state.View
	if n.Read([]byte(id), &v) == state.CodeNotFound {
		return nil
	}
	for seq := uint64(1); seq <= v.Last; {
		page, next, err := n.Shard().Messages([]byte("["), []byte(id), seq, v.Last, 1<<20)
		require.NoError(n.t, err)
		var messages []struct{ Content string }
		require.NoError(n.t, json.Unmarshal(append(page, ']'), &messages))
		for _, m := range messages {
			texts = append(texts, m.Content)
		}
		seq = next
	}
	return texts
}

// filledDir returns a stopped node. Context "long" is in the cold tier, and its log
// is gone. "alice" and "bob" are in the log only, "bob" in the newest segment.
func filledDir(t *testing.T) (path string, want map[string][]string) {
	path, want = t.TempDir(), map[string][]string{}
	fill := func(n *single, id string, count int) {
		policy := state.Policy{Strategy: state.LastN, Limit: 10, Config: []byte(`{"limit":10}`)}
		n.do(id, state.EncodePut(nil, &state.Put{ID: []byte(id), HasPolicy: true, Policy: policy}))
		for i := range count {
			want[id] = append(want[id], n.say(id, i))
		}
	}
	n := openSingle(t, path, shard.Options{TailKeep: 10, SpillBytes: 1 << 10, SnapshotBytes: 4 << 10})
	fill(n, "long", 300)
	require.Eventually(t, func() bool { return len(files(t, path, "history/*.hist")) > 0 }, 20*time.Second, time.Millisecond)
	// A purge snapshots its shard, and scrubs the log.
	other := "x"
	for i := 0; state.Of([]byte(other)) != state.Of([]byte("long")); i++ {
		other = fmt.Sprint("x", i)
	}
	for range 50 { // after which "long" counts as idle
		n.do(other, state.EncodePut(nil, &state.Put{ID: []byte(other)}))
	}
	n.do(other, state.EncodePurge(nil, []byte(other)))
	require.Eventually(t, func() bool { e, _ := n.Erasure([]byte(other)); return e.DoneMs > 0 }, time.Minute, time.Millisecond)
	fill(n, "alice", 10)
	n.close()
	n = openSingle(t, path, shard.Options{})
	fill(n, "bob", 10)
	n.close()
	return path, want
}

func files(t *testing.T, dir, pattern string) []string {
	paths, err := filepath.Glob(filepath.Join(dir, pattern))
	require.NoError(t, err)
	return paths
}

// contents returns the files below dir.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var b []byte
			b, err = os.ReadFile(path)
			all[path] = string(b)
		}
		return err
	}))
	return all
}

// harm changes the last file of a pattern that contains text; at is where that begins.
func harm(pattern, text string, change func(b []byte, at int) []byte) func(*testing.T, string) string {
	return func(t *testing.T, dir string) string {
		for _, path := range slices.Backward(files(t, dir, pattern)) {
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			if at := bytes.Index(b, []byte(text)); at >= 0 {
				if b = change(b, at); b == nil {
					require.NoError(t, os.Remove(path))
				} else {
					require.NoError(t, os.WriteFile(path, b, 0o600))
				}
				return filepath.Base(path)
			}
		}
		t.Fatalf("no file %s has %q", pattern, text)
		return ""
	}
}

func xor(offset int, mask byte) func([]byte, int) []byte {
	return func(b []byte, at int) []byte { b[at+offset] ^= mask; return b }
}

func command(args ...string) (code int, said string) {
	var out bytes.Buffer
	code = run(args, &out, &out)
	return code, out.String()
}

func TestVerifyAndSalvageSweep(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it corrupts every file")
	}
	source, stored := filledDir(t)
	before := contents(t, source)
	code, said := command("verify", source)
	require.Zero(t, code, said)
	require.Contains(t, said, "is intact: 3 contexts")
	require.True(t, fmt.Sprint(before) == fmt.Sprint(contents(t, source)), "verify has changed a file")

	const log, repaired = "wal/*.wal", `context "alice": nothing is lost`
	snapshot := fmt.Sprintf("snap/%03d-*.snap", state.Of([]byte("long")))
	idle := fmt.Sprintf("idle/%03d-*.hist", state.Of([]byte("long")))
	const restored = `context "long": it is restored from its newest intact copy`
	// The snapshot may still have the messages of the newest history file.
	oldest := filepath.Join("history", filepath.Base(files(t, source, fmt.Sprintf("history/%03d-*.hist", state.Of([]byte("long"))))[0]))
	remove := func([]byte, int) []byte { return nil }
	for name, c := range map[string]struct {
		harm func(*testing.T, string) string
		said string
		id   string                  // the only context that changes
		left func([]string) []string // how; nil: some messages become empty
	}{
		"flipped bit":    {harm: harm(log, "alice says 0004", xor(3, 4)), said: repaired},
		"segment header": {harm: harm(log, "alice says 0004", func(b []byte, _ int) []byte { clear(b[:40]); return b }), said: "no context is affected"},
		"corrupt record": {harm(log, "alice says 0004", xor(3, 0x55)), `context "alice": the content of messages 5 to 5 is lost`, "alice",
			func(s []string) []string { return slices.Concat(s[:4], []string{""}, s[5:]) }},
		"zeroed records": {harm(log, "alice says 0004", func(b []byte, at int) []byte {
			clear(b[bytes.Index(b, []byte("alice says 0003"))+100 : at+20])
			clear(b[at-90 : at])
			return b
		}), `context "alice": 1 writes after version 4 are lost`, "alice", func(s []string) []string { return slices.Delete(s, 4, 5) }},
		"lost creation": {harm(log, "bob", func(b []byte, at int) []byte { clear(b[at-24 : at+3]); return b }),
			`context "bob": its creation is lost`, "bob", slices.Clone[[]string]},
		"truncated segment": {harm(log, "bob says 0007", func(b []byte, at int) []byte { return b[:at] }), "not all that is lost can be named", "bob",
			func(s []string) []string { return s[:7] }},
		"missing segment":   {harm(log, "bob says", remove), "the newest writes are lost", "bob", func([]string) []string { return nil }},
		"bit in snapshot":   {harm: harm(snapshot, "long", xor(20, 1)), said: "no context is affected"},
		"corrupt snapshot":  {harm(snapshot, "long", xor(20, 0x55)), restored, "long", slices.Clone[[]string]},
		"missing snapshot":  {harm(snapshot, "long", remove), restored, "long", slices.Clone[[]string]},
		"bit in idle file":  {harm: harm(idle, "fphist", xor(200, 1)), said: "no context is affected"},
		"corrupt idle file": {harm(idle, "fphist", xor(200, 0x55)), `context "long": it is lost`, "long", func([]string) []string { return nil }},
		"corrupt history":   {harm(oldest, "long", xor(60, 0x55)), `context "long": the content of`, "long", nil},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			require.NoError(t, os.CopyFS(dir, os.DirFS(source)))
			file := c.harm(t, dir)
			for _, args := range [][]string{{"verify", dir}, {"rescue", dir}, {"verify", dir}, {"rescue", "--yes", dir}} {
				code, said := command(args...)
				require.Equal(t, args[0] == "verify", code == 1, "%v: %s", args, said)
				require.Contains(t, said, file)
				require.Contains(t, said, c.said)
				require.NotContains(t, strings.ReplaceAll(said, fmt.Sprintf("context %q", c.id), ""), `context "bob"`)
			}
			code, said := command("verify", dir)
			require.Zero(t, code, said)
			n := openSingle(t, dir, shard.Options{})
			defer n.close()
			for id, want := range stored {
				got := n.texts(id)
				if want = slices.Clone(want); id == c.id && c.left != nil {
					want = c.left(want)
				} else if id == c.id {
					require.Contains(t, got, "")
					for i := range want[:len(want)-10] {
						if got[i] == "" {
							want[i] = ""
						}
					}
				}
				require.Equal(t, want, got, id)
			}
			n.say("alice", len(n.texts("alice")))
			code, said = command("verify", dir)
			require.Equal(t, 1, code)
			require.Contains(t, said, "is in use")
		})
	}
}

// A rescue that is killed while it moves directories leaves one that does not start, and is
// completed by the same command.
func TestInterruptedSalvage(t *testing.T) {
	dir := t.TempDir()
	n := openSingle(t, dir, shard.Options{})
	n.do("a", state.EncodePut(nil, &state.Put{ID: []byte("a")}))
	want := n.say("a", 0)
	n.close()
	for _, sub := range []string{"wal", "snap", "history"} {
		require.NoError(t, os.CopyFS(filepath.Join(dir, "rescue.new", sub), os.DirFS(filepath.Join(dir, sub))))
	}
	// The old log still works, but what a node wrote to it now would be lost when the rescue ends.
	_, err := found.OpenDirectory(dir, "")
	require.ErrorContains(t, err, "rescue was interrupted")
	require.NoError(t, os.Mkdir(filepath.Join(dir, "rescue.old"), 0o750))
	require.NoError(t, os.Rename(filepath.Join(dir, "wal"), filepath.Join(dir, "rescue.old", "wal")))
	_, err = found.OpenDirectory(dir, "")
	require.ErrorContains(t, err, "rescue was interrupted")
	code, said := command("rescue", "--yes", dir)
	require.Zero(t, code, said)
	require.Len(t, files(t, dir, "rescue.*"), 1)
	n = openSingle(t, dir, shard.Options{})
	defer n.close()
	require.Equal(t, []string{want}, n.texts("a"))
}
