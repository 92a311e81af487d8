package inputs

import (
	"encoding/binary"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
)

var record = flag.Bool("record", false, "TestRecord writes the missing files of shard/state/testdata/pinned")

// TestRecord makes logs for TestPinnedLogs in shard/state. Without -record it makes one of each
// served version and discards it, which shows that a new version can be recorded.
func TestRecord(t *testing.T) {
	dir, logs := t.TempDir(), 1
	if *record {
		dir, logs = "../../shard/state/testdata/pinned", 60
	}
	for version := uint32(state.ServedRules); version <= state.NewestRules; version++ {
		path := filepath.Join(dir, fmt.Sprintf("%d.zst", version))
		if _, err := os.Stat(path); err == nil {
			continue // pinned already
		}
		var file []byte
		for seed := range uint64(logs) {
			for _, cmd := range recordLog(t, version, 1000*uint64(version)+seed) {
				file = binary.LittleEndian.AppendUint32(file, uint32(len(cmd)))
				file = append(file, cmd...)
			}
			file = binary.LittleEndian.AppendUint32(file, 0)
		}
		packer, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, packer.EncodeAll(file, nil), 0o644))
	}
}

// recordLog returns the log of one sequence. Every fourth begins with the previous release's version.
func recordLog(t *testing.T, version uint32, seed uint64) [][]byte {
	src := unusual.Seeded(seed)
	first := version
	if seed%4 == 3 {
		first = state.ServedRules
	}
	r := NewRun(first)
	g := unusual.New(src, "c")
	for i := range Operations {
		if i == Operations/2 {
			r.Raise(version)
		}
		r.Step(g)
	}
	if seed%2 == 1 {
		r.purgeByAge("c")
	}
	require.NoError(t, r.failed, "seed %d", seed)
	purgeTurn(t, r)
	purgeUnread(t, r)
	if seed%10 == 0 {
		runLongTask(t, r)
	}
	if seed%5 == 0 {
		markForks(t, r)
	}
	require.NoError(t, r.Close(), "seed %d", seed)
	return r.Log
}

// purgeTurn purges a question and its reply in the context c. The reply has the record of a turn,
// so the purges store fingerprints, which those of the generator never do.
func purgeTurn(t *testing.T, r *Run) {
	const turn = `{"messages":[{"id":"question","role":"user","content":"My PIN is 1234."},` +
		`{"id":"reply","role":"assistant","content":"Noted.","metadata":{"fastpaca_turn":{"sent":[]}}}]}`
	for _, request := range []unusual.Request{
		{Method: http.MethodPost, Path: "/v1/contexts/c/messages?create=true", Body: turn},
		{Method: http.MethodPost, Path: "/v1/contexts/c/messages/reply/purge"},
		{Method: http.MethodPost, Path: "/v1/contexts/c/messages/question/purge"},
	} {
		status, body := r.Send(request)
		require.Less(t, status, 300, "%s: %s", request, body)
	}
}

// runLongTask does in the context c what the generator hardly does: it reports the usage of many
// windows of about one size, and claims and summarizes in the running exchange.
func runLongTask(t *testing.T, r *Run) {
	post := func(path, body string) {
		request := unusual.Request{Method: http.MethodPost, Path: "/v1/contexts/c" + path, Body: body}
		status, response := r.Send(request)
		require.Less(t, status, 300, "%s: %s", request, response)
	}
	const question, reply = `{"role":"user","content":"Go on."}`, `{"role":"assistant","content":"Wait."}`
	// The id was purged, so only a first question creates it.
	post("/messages?create=true", `{"context":{"policy":{"strategy":"manual","config":{"keep_first":1}}},"message":`+question+`}`)
	post("/messages", `{"messages":[`+strings.Join([]string{reply, question, reply, reply, reply}, ",")+`]}`)
	post("/summaries", `{"through_seq":4,"messages":[`+question+`]}`)
	post("/summaries/claim", "")
	post("/messages", `{"messages":[`+strings.Join([]string{question, reply, question, reply, reply}, ",")+`]}`)
	r.Send(unusual.Request{Method: http.MethodPut, Path: "/v1/contexts/c", Body: `{"policy":"summarize"}`})
	post("/summaries", `{"through_seq":10,"messages":[`+question+`]}`)
	post("/usage", `{"used_tokens":1000,"input_tokens":2000}`)
	post("/usage", `{"used_tokens":3000,"input_tokens":3500}`)
	for i := range 10 {
		post("/usage", fmt.Sprintf(`{"used_tokens":%d,"input_tokens":%d}`, 6000+i, 6000+2*i))
	}
}

// purgeUnread purges the context c as a leader does that has found it corrupt.
func purgeUnread(t *testing.T, r *Run) {
	cmd, ok := r.steady.machine.PurgeUnread(state.EncodePurge(nil, []byte("c")))
	require.True(t, ok)
	request := &shard.Request{Cmd: cmd}
	r.do(request)
	require.Equal(t, state.CodeOK, request.Result.Code)
}

// markForks changes the fork marks in each way: by a fork, an import, a rescue, and the purge of a
// context from before that.
func markForks(t *testing.T, r *Run) {
	for _, cmd := range [][]byte{
		state.EncodeMarkForked(nil, []byte("c")),
		state.EncodePut(nil, &state.Put{ID: []byte("imported"), HasCreated: true, CreatedMs: 1000}),
		state.EncodePurge(nil, []byte("imported")),
		state.EncodePut(nil, &state.Put{ID: []byte("c")}),
		state.EncodeFence(nil, 0),
		state.EncodePurge(nil, []byte("c")),
	} {
		request := &shard.Request{Cmd: cmd}
		r.do(request)
		require.Equal(t, state.CodeOK, request.Result.Code)
	}
}
