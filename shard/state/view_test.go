package state

import (
	"fmt"
	"math"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// story is a machine with one context, to be told command by command.
type story struct {
	t     testing.TB
	m     *Machine
	index uint64
	res   Result
}

func newStory(t testing.TB, put Put) *story { return newStoryAt(t, NewestRules, put) }

func newStoryAt(t testing.TB, rules uint32, put Put) *story {
	s := &story{t: t, m: machineAt(0, rules)}
	put.ID = []byte("s")
	s.do(EncodePut(nil, &put))
	require.True(t, s.res.Created)
	return s
}

func (s *story) do(cmd []byte) *Result {
	s.index++
	StampTime(cmd, testTime)
	require.NoError(s.t, s.m.Apply(s.index, cmd, &s.res))
	return &s.res
}

func (s *story) append(msgs ...tMsg) *Result {
	return s.do(encode(BeginAppend(nil, AppendHeader{ID: []byte("s")}), msgs))
}

func (s *story) compact(msgs ...tMsg) *Result {
	return s.do(encode(BeginCompact(nil, AppendHeader{ID: []byte("s")}), msgs))
}

func (s *story) view() *View {
	v := &View{}
	s.m.Lookup([]byte("s")).View(v)
	return v
}

// TestContextJSON pins the JSON of a context byte for byte, since clients receive it unchanged.
func TestContextJSON(t *testing.T) {
	m := newestMachine(0)
	var res Result
	put := EncodePut(nil, &Put{
		ID: []byte("support-123"), HasBudget: true, TokenBudget: 1_000_000,
		HasPolicy:   true,
		Policy:      Policy{Strategy: LastN, Limit: 400, Config: []byte(`{"limit":400}`)},
		HasMetadata: true, Metadata: []byte(`{"project":"support"}`),
	})
	StampTime(put, testTime-15120)
	require.NoError(t, m.Apply(1, put, &res))
	require.Equal(t, `{"id":"support-123","status":"active","token_budget":1000000,"trigger_ratio":0.7,`+
		`"policy":{"strategy":"last_n","config":{"limit":400}},"metadata":{"project":"support"},"metadata_version":0,`+
		`"version":0,"last_seq":0,"archived_seq":0,"used_tokens":0,`+
		`"created_at":"2025-01-24T12:00:00.000Z","updated_at":"2025-01-24T12:00:00.000Z","last_message_at":"2025-01-24T12:00:00.000Z"}`, string(res.View.AppendContext(nil)))

	cmd := encode(BeginAppend(nil, AppendHeader{ID: []byte("support-123")}), []tMsg{text("user", 42)})
	StampTime(cmd, testTime)
	require.NoError(t, m.Apply(2, cmd, &res))
	del := EncodeDelete(nil, []byte("support-123"))
	StampTime(del, testTime+1)
	require.NoError(t, m.Apply(3, del, &res))
	require.NoError(t, m.Apply(4, EncodeDelete(nil, []byte("support-123")), &res))
	require.Equal(t, CodeOK, res.Code, "deleting again")
	var v View
	m.Lookup([]byte("support-123")).View(&v)
	require.Equal(t, `{"id":"support-123","status":"tombstoned","token_budget":1000000,"trigger_ratio":0.7,`+
		`"policy":{"strategy":"last_n","config":{"limit":400}},"metadata":{"project":"support"},"metadata_version":0,`+
		`"version":1,"last_seq":1,"archived_seq":0,"used_tokens":42,`+
		`"created_at":"2025-01-24T12:00:00.000Z","updated_at":"2025-01-24T12:00:15.121Z","last_message_at":"2025-01-24T12:00:15.120Z"}`, string(v.AppendContext(nil)))
	require.Equal(t, `{"messages":[{"seq":1,"role":"user","parts":[{"type":"text"}],"token_count":42,"metadata":{},`+
		`"inserted_at":"2025-01-24T12:00:15.120Z"}],"version":1}`, string(v.AppendTailEnd(v.AppendMessages([]byte(`{"messages":[`), 1, v.Last))))
	require.Equal(t, "support-123", v.ID())
}

func TestRatioJSON(t *testing.T) {
	for ppb, want := range map[uint64]string{
		RatioOne: "1", 1: "0.000000001", 700_000_000: "0.7", 123_456_789: "0.123456789", 50_000_000: "0.05", 999_999_999: "0.999999999",
	} {
		require.Equal(t, want, string(AppendRatio(nil, ppb)))
	}
}

func TestAboveIsExact(t *testing.T) {
	for _, c := range []struct {
		used, budget, ratio uint64
		want                bool
	}{
		{0, 1, 1, false},
		{7, 10, 700_000_000, false},
		{8, 10, 700_000_000, true},
		{5600, 8000, 700_000_000, false},
		{5601, 8000, 700_000_000, true},
		{math.MaxUint64, math.MaxUint64, RatioOne, false},
		{math.MaxUint64, math.MaxUint64, RatioOne - 1, true},
		{1 << 53, 1<<53 - 1, RatioOne, true}, // floats would not tell
		{math.MaxUint64, 1, 1, true},
	} {
		require.Equal(t, c.want, above(c.used, c.budget, c.ratio), "%+v", c)
	}
}

func TestCompactionRanges(t *testing.T) {
	s := newStory(t, Put{HasBudget: true, TokenBudget: 100, HasPolicy: true, Policy: Policy{Strategy: Manual, Config: []byte("{}")}})
	for range 6 {
		s.append(text("user", 10))
	}
	require.Equal(t, uint64(7), s.compact(text("assistant", 7)).Version)
	s.append(text("user", 10))
	const at = "2025-01-24T12:00:15.120Z"
	require.Equal(t, []string{text("assistant", 7).json(0, at), text("user", 10).json(7, at)}, storedMessages(s.view()))
	require.Equal(t, ring.Range{From: 1, To: 6}, summaryRange(s.view()))
	require.EqualValues(t, 17, s.view().Used)

	s.compact()
	require.Empty(t, storedMessages(s.view()))
	require.Equal(t, [2]uint64{1, 7}, [2]uint64{s.view().Ext.Compactions[1].From, s.view().Ext.Compactions[1].To})
	s.compact(text("user", 1))
	require.Equal(t, [2]uint64{1, 7}, [2]uint64{s.view().Ext.Compactions[2].From, s.view().Ext.Compactions[2].To}, "it covers all messages, although the window was empty")
}

// What the client sent comes back byte for byte, whatever it looks like.
func TestMessagesAreKeptAsSent(t *testing.T) {
	s := newStory(t, Put{})
	fields := `"id" : "x", "parts":[ {"type":"text","text":"\u0041é\n","n":1.50E+3} ], "role":"user","metadata":{"b":1,"a":2}`
	s.do(AppendMessage(BeginAppend(nil, AppendHeader{ID: []byte("s"), Count: 1}), &Message{Fields: []byte(fields), Tokens: math.MaxUint32}))
	require.Equal(t, fmt.Sprintf(`{"seq":1,%s,"token_count":4294967295,"inserted_at":"2025-01-24T12:00:15.120Z"}`, fields),
		string(s.view().AppendMessages(nil, 1, 1)))
}
