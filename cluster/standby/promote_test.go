package standby

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/edit"
)

// notesAndRows is an archive with notes and a table of contexts, but without messages. The tests of
// cmd/fastpaca/node and jepsen promote beside real ones.
type notesAndRows struct {
	archive.Recoverable
	mu    sync.Mutex
	notes map[string][]byte
	rows  []archive.ContextRow
}

func (*notesAndRows) Owner(context.Context) (string, error)                           { return "", nil }
func (*notesAndRows) List(context.Context, string, func(*archive.Listed) error) error { return nil }

func (a *notesAndRows) Note(_ context.Context, key string) ([]byte, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.notes[key], nil
}

func (a *notesAndRows) SetNote(_ context.Context, key string, value []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.notes[key] = value
	return nil
}

func (a *notesAndRows) SwapNote(ctx context.Context, key string, _, value []byte) (bool, error) {
	return true, a.SetNote(ctx, key, value)
}

func (a *notesAndRows) Notes(_ context.Context, from, to string, f func(string, []byte) error) error {
	a.mu.Lock()
	notes := maps.Clone(a.notes)
	a.mu.Unlock()
	for _, key := range slices.Sorted(maps.Keys(notes)) {
		if key < from || key >= to {
			continue
		}
		if err := f(key, notes[key]); err != nil {
			return err
		}
	}
	return nil
}

func (a *notesAndRows) ListContexts(_ context.Context, _ string, f func(*archive.ContextRow) error) error {
	for i := range a.rows {
		if err := f(&a.rows[i]); err != nil {
			return err
		}
	}
	return nil
}

// rig is a store of one node, and the archive of its lost original.
type rig struct {
	t        *testing.T
	node     *cluster.Node
	archive  *notesAndRows
	promoter *Promoter
}

func newRig(t *testing.T) *rig { return openRig(t, t.TempDir(), 0) }

func openRig(t *testing.T, path string, parkAfter time.Duration) *rig {
	dir, err := found.OpenDirectory(path, "")
	require.NoError(t, err)
	node, err := cluster.Open(cluster.Options{
		Dir: dir, Advertise: "127.0.0.1:1", Shard: shard.Options{SegmentBytes: 4 << 20, ParkAfter: parkAfter}, RepeatInSummary: edit.RepeatInSummary,
	})
	require.NoError(t, err)
	r := &rig{t: t, node: node, archive: &notesAndRows{notes: map[string][]byte{}}}
	a := &Archive{Store: r.archive, Named: r.archive, Claim: archive.NewClaim(r.archive, node.StoreID, "")}
	r.promoter = NewPromoter(node, a, func(string, ...any) {})
	t.Cleanup(func() {
		r.promoter.Close()
		require.NoError(t, node.Close())
		require.NoError(t, dir.Close())
	})
	require.Eventually(t, func() bool {
		for id := range uint32(state.Shards) {
			if node.Shard() == nil || node.Shard().Rules(id) < state.NewestRules {
				return false
			}
		}
		return true
	}, time.Minute, 5*time.Millisecond)
	// The original has run on.
	r.archive.notes[markKey(node)] = []byte(`{"count":9,"nonce":1,"ms":1}`)
	return r
}

func (r *rig) do(cmd []byte) {
	r.t.Helper()
	require.NoError(r.t, (&promotion{Promoter: r.promoter}).submit(&cluster.Found{}, cmd))
}

// withMessages completes a command with messages, each given as "text" or "id:text".
func withMessages(cmd []byte, messages ...string) []byte {
	state.SetCount(cmd, len(messages))
	for _, m := range messages {
		fields := fmt.Sprintf(`"role":"user","content":%q`, m)
		if id, text, ok := strings.Cut(m, ":"); ok {
			fields = fmt.Sprintf(`"id":%q,"role":"user","content":%q`, id, text)
		}
		cmd = state.AppendMessage(cmd, &state.Message{Fields: []byte(fields), Tokens: 1})
	}
	return cmd
}

func (r *rig) add(id string, messages ...string) {
	r.do(withMessages(state.BeginAppend(nil, state.AppendHeader{ID: []byte(id), Create: true}), messages...))
}

func (r *rig) compact(id string, messages ...string) {
	r.do(withMessages(state.BeginCompact(nil, state.AppendHeader{ID: []byte(id)}), messages...))
}

func (r *rig) found(id string) cluster.Found {
	own, err := lookup(r.node, id)
	require.NoError(r.t, err)
	return own
}

// summary returns the texts of a context's summary.
func (r *rig) summary(id string) (texts []string) {
	var v state.View
	require.Equal(r.t, state.CodeOK, r.node.Read([]byte(id), &v))
	for _, m := range v.Ext.Head.SummaryMsgs() {
		var message struct{ Content string }
		require.NoError(r.t, json.Unmarshal(m.JSON, &message))
		texts = append(texts, message.Content)
	}
	return texts
}

// tick returns a time after all writes so far, and before all later ones.
func tick() int64 {
	time.Sleep(2 * time.Millisecond)
	defer time.Sleep(2 * time.Millisecond)
	return time.Now().UnixMilli()
}

// journal adds a purge of the lost period, and returns its id. fields are those that not every
// record has.
func (r *rig) journal(id, fields string) string {
	hash, ms, group := archive.HashID(id), tick(), state.Of([]byte(id))
	if strings.Contains(fields, "summary") {
		hash = "~" + hash
	}
	r.archive.notes[fmt.Sprintf("purges/%013d-%03d-0", ms, group)] =
		fmt.Appendf(nil, `[{"shard":%d,"context":%q,"index":1000,"purged_ms":%d%s}]`, group, hash, ms, fields)
	return fmt.Sprintf("%d-1000-%d", group, ms)
}

func keyField(id, message string) string {
	return fmt.Sprintf(`,"key":"%x"`, state.MessageKey([]byte(id), []byte(message)))
}

func (r *rig) enterStandby() {
	tick()
	r.node.EnterStandby(place.Requested)
	require.NoError(r.t, r.node.ShareStandby())
	require.NoError(r.t, (&promotion{Promoter: r.promoter}).fenceShards())
}

func (r *rig) promote(opt Options) (report Report) {
	for report.State == "" || report.State == "running" {
		text, err := r.promoter.Promote(opt)
		require.NoError(r.t, err)
		require.NoError(r.t, json.Unmarshal(text, &report))
	}
	return report
}

const firstMessage = `,"seqs":[{"From":1,"To":1}]`

func TestPurgesReachTheSummary(t *testing.T) {
	r := newRig(t)
	want := map[string][]string{}
	for id, c := range map[string]struct {
		log, summary []string
		purge        string
		left         []string
	}{
		"whole":        {[]string{"a"}, []string{"secret", "b"}, `,"summary":true` + keyField("whole", ""), nil},
		"by id":        {[]string{"m1:secret", "m2:b"}, []string{"m1:shortened", "m2:b"}, firstMessage + keyField("by id", "m1"), []string{"b"}},
		"by text":      {[]string{"secret", "b"}, []string{"secret", "b"}, firstMessage, []string{"b"}},
		"summary only": {[]string{"a"}, []string{"s:secret", "b"}, `,"summary":true` + keyField("summary only", "s"), []string{"b"}},
		"no copy":      {[]string{"secret", "b"}, []string{"b"}, firstMessage, []string{"b"}},
	} {
		r.add(id, c.log...)
		r.compact(id, c.summary...)
		r.journal(id, c.purge)
		want[id] = c.left
	}
	r.add("newer", "a")
	r.journal("newer", `,"summary":true`+keyField("newer", ""))
	r.compact("newer", "written after the purge")
	want["newer"] = []string{"written after the purge"}

	r.enterStandby()
	report := r.promote(Options{})
	require.Equal(t, "promoted", report.State, report.Error)
	require.EqualValues(t, 5, report.Purges)
	for id, texts := range want {
		require.Equal(t, texts, r.summary(id), id)
	}
	var v state.View
	r.node.Read([]byte("by id"), &v)
	require.EqualValues(t, 1, v.PurgedSeq([]byte("m1")), "a stale client cannot store it again")
}

// TestJournalOfEarlierRelease has records as commit 39acc05 writes them: without keys.
func TestJournalOfEarlierRelease(t *testing.T) {
	r := newRig(t)
	r.add("gone", "secret")
	r.add("copied", "m1:secret", "m2:b")
	r.compact("copied", "m1:secret", "m2:b")
	r.journal("gone", "")
	r.journal("copied", firstMessage)
	r.enterStandby()
	require.Equal(t, "promoted", r.promote(Options{}).State)
	require.False(t, r.found("gone").Exists)
	require.Equal(t, []string{"b"}, r.summary("copied"))
}

func TestDryRunAndSkippedPurges(t *testing.T) {
	r := newRig(t)
	r.add("mistake", "a")
	r.add("meant", "a")
	mistake, meant := r.journal("mistake", ""), r.journal("meant", "")
	r.enterStandby()
	plan := r.promote(Options{DryRun: true})
	require.Equal(t, "planned", plan.State, plan.Error)
	require.Len(t, plan.Steps, 2)
	require.Equal(t, []string{meant, mistake}, []string{plan.Steps[0].Purge, plan.Steps[1].Purge})
	require.Contains(t, r.promote(Options{SkipPurges: []string{mistake + "0"}}).Error, "no purge")
	require.True(t, r.found("meant").Exists)
	require.Equal(t, place.Requested, r.node.Recovery().Standby)

	require.Equal(t, "promoted", r.promote(Options{SkipPurges: []string{mistake}}).State)
	require.False(t, r.found("meant").Exists)
	require.NotContains(t, fmt.Sprintf("%s", r.archive.notes), `"`+archive.HashID("mistake"), "an older release would repeat it")
	r.enterStandby()
	require.Equal(t, "promoted", r.promote(Options{}).State)
	require.True(t, r.found("mistake").Exists, "no later promotion repeats it")
}

func TestSkippedPeriod(t *testing.T) {
	r := newRig(t)
	for _, id := range []string{"before", "first", "redacted", "second", "after"} {
		r.add(id, "a")
	}
	r.journal("before", "")
	from := time.UnixMilli(tick())
	r.journal("first", "")
	r.journal("redacted", firstMessage)
	r.journal("second", "")
	to := time.UnixMilli(tick()).Add(time.Microsecond) // never a whole second
	r.journal("after", "")
	r.enterStandby()

	plan := r.promote(Options{DryRun: true, SkipFrom: from, SkipTo: to})
	require.EqualValues(t, 2, plan.Skipped, plan.Error)
	require.Len(t, plan.Steps, 3)
	require.Contains(t, plan.Warning, "repeat those erasures")
	require.Len(t, r.promote(Options{DryRun: true}).Steps, 5, "the dry run has marked nothing")
	wrongZone := Options{SkipFrom: from.Add(time.Hour), SkipTo: to.Add(time.Hour)}
	require.Contains(t, r.promote(wrongZone).Error, "no whole context")

	report := r.promote(Options{SkipFrom: from, SkipTo: to})
	require.Equal(t, []uint64{2, 3}, []uint64{report.Skipped, report.Purges}, report.Error)
	require.Equal(t, plan.Warning, report.Warning)
	r.enterStandby()
	require.Equal(t, "promoted", r.promote(Options{}).State)
	for id, stays := range map[string]bool{"before": false, "first": true, "second": true, "after": false} {
		require.Equal(t, stays, r.found(id).Exists, id)
	}
	require.NotEmpty(t, r.found("redacted").Erased)
}

func TestEndsOfAPeriod(t *testing.T) {
	second := time.Unix(5, 0)
	period := Options{SkipFrom: second, SkipTo: second}
	require.NoError(t, period.Check())
	for ms, want := range map[int64]bool{4999: false, 5000: true, 5999: true, 6000: false} {
		require.Equal(t, want, period.inPeriod(&archive.PurgeRecord{PurgedMs: ms}), ms)
	}
	for _, bad := range []Options{{SkipFrom: second}, {SkipTo: second}, {SkipFrom: second, SkipTo: time.Unix(4, 0)}} {
		require.Error(t, bad.Check())
	}
}

func TestAttributesOfTheLostPeriod(t *testing.T) {
	r := newRig(t)
	put := func(id, metadata string, ttl uint64) {
		r.do(state.EncodePut(nil, &state.Put{ID: []byte(id), HasMetadata: true, Metadata: []byte(metadata), HasTTL: true, TTLSeconds: ttl}))
	}
	const old, lost, standby = `{"user":"old"}`, `{"user":"lost"}`, `{"user":"standby"}`
	row := func(id, status string, ttl uint64) *archive.ContextRow {
		now := tick()
		created := now
		if own := r.found(id); own.Exists {
			created = own.CreatedMs
		}
		r.archive.rows = append(r.archive.rows, archive.ContextRow{
			ID: id, Metadata: []byte(lost), Status: status, CreatedMs: created, UpdatedMs: now, HasTTL: true, TTLSeconds: ttl,
		})
		return &r.archive.rows[len(r.archive.rows)-1]
	}
	for _, id := range []string{"changed", "deleted", "restored", "stale row", "predecessor", "appended", "set in standby"} {
		put(id, old, 5000)
	}
	r.do(state.EncodeDelete(nil, []byte("restored")))
	row("changed", "active", 0)
	row("deleted", "tombstoned", 5000)
	row("restored", "active", 4000)
	row("stale row", "tombstoned", 0).UpdatedMs = 1
	row("predecessor", "tombstoned", 0).CreatedMs = 1
	row("appended", "active", 4000)
	row("set in standby", "active", 0)
	row("empty", "tombstoned", 3000)
	row("purged", "active", 0)
	r.journal("purged", "")
	r.enterStandby()
	r.add("appended", "a")
	put("set in standby", standby, 5000)

	require.Len(t, r.promote(Options{DryRun: true}).Steps, 6)
	report := r.promote(Options{})
	require.Equal(t, []uint64{5, 1}, []uint64{report.Updated, report.Created}, report.Error)
	for id, want := range map[string]string{
		"changed": lost + " 0 false", "deleted": lost + " 5000 true", "restored": lost + " 4000 false",
		"stale row": old + " 5000 false", "predecessor": old + " 5000 false",
		"appended": lost + " 5000 false", "set in standby": standby + " 0 false", "empty": lost + " 3000 true",
	} {
		own := r.found(id)
		require.Equal(t, want, fmt.Sprint(string(own.Metadata), " ", own.TTLSeconds, " ", own.Deleted), id)
	}
	require.False(t, r.found("purged").Exists)

	// A write that was planned for one incarnation does not reach the next.
	seen := r.found("changed")
	r.do(encodePurge("changed"))
	put("changed", standby, 0)
	require.ErrorIs(t, (&promotion{Promoter: r.promoter}).submit(&seen, encodePurge("changed")), errRaced)
	require.True(t, r.found("changed").Exists)
}

func TestMetadataPatch(t *testing.T) {
	for _, c := range [][3]string{
		{``, `{}`, ``},
		{`{"b":1e2,"a":{"y":"\u00e9\u0000","x":[1.0]}}`, `{"a": {"x": [1.0], "y": "é\ufffd"}, "b": 100}`, ``},
		{`{"user":9007199254740992,"gone":1}`, `{"new": "<", "user": 9007199254740993}`, `{"gone":null,"new":"<","user":9007199254740993}`},
	} {
		require.Equal(t, c[2], string(metadataPatch([]byte(c[0]), []byte(c[1]))), c[0])
	}
}
