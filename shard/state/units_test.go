package state

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// talk is a machine with one context, of state machine version 3. Package window tests version 4.
type talk struct {
	t     *testing.T
	m     *Machine
	index uint64
	log   [][]byte
	msgs  []string // all that was appended
}

var talkID = []byte("talk")

func newTalk(t *testing.T, p Put) *talk {
	k := &talk{t: t, m: NewMachine(0)}
	k.apply(EncodeRaiseRules(nil, RulesKeep))
	p.ID = talkID
	k.apply(EncodePut(nil, &p))
	return k
}

func (k *talk) apply(cmd []byte) *Result {
	k.t.Helper()
	var res Result
	k.index++
	StampTime(cmd, testTime+int64(k.index))
	k.log = append(k.log, slices.Clone(cmd))
	require.NoError(k.t, k.m.Apply(k.index, cmd, &res))
	return &res
}

func clientMessage(s string, tokens uint32) *Message {
	m := &Message{Fields: []byte(s[1 : len(s)-1]), Tokens: tokens, Flags: FlagNoMetadata}
	return m
}

func (k *talk) append(tokens uint32, msgs ...string) *Result {
	k.t.Helper()
	cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: len(msgs)})
	for _, s := range msgs {
		cmd = AppendMessage(cmd, clientMessage(s, tokens))
	}
	k.msgs = append(k.msgs, msgs...)
	res := k.apply(cmd)
	require.Equal(k.t, CodeOK, res.Code)
	return res
}

func (k *talk) view() *View {
	var v View
	k.m.Lookup(talkID).View(&v)
	return &v
}

func (k *talk) replace(begin func([]byte, AppendHeader) []byte, h AppendHeader, msgs ...string) *Result {
	h.ID, h.Count = talkID, len(msgs)
	cmd := begin(nil, h)
	for _, s := range msgs {
		cmd = AppendMessage(cmd, clientMessage(s, 10))
	}
	return k.apply(cmd)
}

func (k *talk) summarize(through uint64, msgs ...string) *Result {
	return k.replace(BeginSummarize, AppendHeader{Through: through}, msgs...)
}

// answer is GET .../context.
type answer struct {
	Version    uint64
	Messages   []json.RawMessage
	Used       uint64 `json:"used_tokens"`
	Needs      bool   `json:"needs_compaction"`
	OverBudget bool   `json:"over_budget"`
	Truncated  int
	Stable     int `json:"stable_messages"`
	Segments   []struct {
		Type     string
		From, To uint64
	}
}

func (a answer) texts() (out []string) {
	for _, m := range a.Messages {
		out = append(out, string(m))
	}
	return out
}

func (k *talk) window(ceiling uint64) (a answer) {
	k.t.Helper()
	b := k.view().AppendWindow(nil, ceiling)
	require.NoError(k.t, json.Unmarshal(b, &a), string(b))
	return a
}

// check compares a window with the rules of the providers.
func (k *talk) check(what, shape string, a answer) {
	k.t.Helper()
	window := a.texts()
	what = fmt.Sprintf("%s: %v of\n%s", what, convtest.Seqs(window), strings.Join(k.msgs, "\n"))
	require.NoError(k.t, convtest.Check(shape, k.msgs, window), what)
	newest, _ := convtest.Newest(k.msgs)
	if newest > 0 {
		require.Contains(k.t, convtest.Seqs(window), newest, what)
	}
}

// reload replaces the machine by one that was loaded from its snapshot.
func (k *talk) reload() {
	k.t.Helper()
	b := snapshotOf(k.t, k.m)
	m, _, err := LoadMachine(bytes.NewReader(b))
	require.NoError(k.t, err)
	require.Equal(k.t, b, snapshotOf(k.t, m), "a loaded machine writes the snapshot it came from")
	k.m = m
}

// same checks that a machine that was never reloaded has the same state.
func (k *talk) same() {
	k.t.Helper()
	other := NewMachine(0)
	var res Result
	for i, cmd := range k.log {
		require.NoError(k.t, other.Apply(uint64(i+1), slices.Clone(cmd), &res))
	}
	require.Equal(k.t, snapshotOf(k.t, other), snapshotOf(k.t, k.m), "two runs over one log")
}

// TestPoliciesBreakNoRule appends conversations of every shape under every policy, with budgets so
// small that each message may cut the window, and looks at the window after each.
func TestPoliciesBreakNoRule(t *testing.T) {
	suite.Sequential(t)
	seeds := rounds(12) // version 3 is frozen and pinned
	if testing.Short() {
		seeds = min(seeds, 8)
	}
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range uint64(seeds) {
				rng := rand.New(rand.NewPCG(seed, 7))
				limit := 1 + uint32(seed)%12
				policy := []Policy{
					{Strategy: LastN, Limit: limit},
					{Strategy: SkipParts, Limit: limit + 5, SkipKinds: DefaultSkipKinds()},
					{Strategy: Budget, Limit: DefaultKeepPPB},
					{Strategy: SkipParts, Limit: limit + 5, SkipKinds: []string{"reasoning"}},
				}[seed%4]
				k := newTalk(t, Put{HasBudget: true, TokenBudget: 10 + rng.Uint64N(200), HasPolicy: true, Policy: policy})
				what := fmt.Sprintf("seed %d, %s %d", seed, policy.Strategy, limit)
				for _, s := range convtest.Rich(rng, shape, 1+rng.IntN(6)) {
					k.append(1+rng.Uint32N(30), s)
					k.check(what, shape, k.window(1<<40))
					k.check(what, shape, k.window(0))
					if rng.IntN(10) == 0 {
						k.reload()
					}
				}
				k.same()
			}
		})
	}
}

const toldSummary = `{"role":"user","content":"Summary."}`

// TestSummariesBreakNoRule summarizes conversations of every shape at every seq, also between a
// call and its result, while messages go on arriving, and with messages that are evicted.
func TestSummariesBreakNoRule(t *testing.T) {
	suite.Sequential(t)
	seeds := rounds(6)
	if testing.Short() {
		seeds = min(seeds, 5)
	}
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range uint64(seeds) {
				rng := rand.New(rand.NewPCG(seed, 340))
				k := newTalk(t, Put{HasBudget: true, TokenBudget: 100 + rng.Uint64N(500)})
				covered, what := uint64(0), ""
				look := func() {
					t.Helper()
					for _, ceiling := range []uint64{0, 1 << 40, 1 + rng.Uint64N(200)} {
						a := k.window(ceiling)
						seqs := convtest.Seqs(a.texts())
						said := fmt.Sprintf("seed %d, %s, ceiling %d: %v of\n%s", seed, what, ceiling, seqs, strings.Join(k.msgs, "\n"))
						require.NoError(t, convtest.Check(shape, k.msgs, a.texts()), said)
						if newest, _ := convtest.Newest(k.msgs); uint64(newest) > covered {
							require.Contains(t, seqs, newest, said)
						}
					}
				}
				for _, s := range convtest.Rich(rng, shape, 2+rng.IntN(4)) {
					k.append(1+rng.Uint32N(30), s)
					look()
					last := uint64(len(k.msgs))
					switch rng.IntN(8) {
					case 0:
						through := 1 + rng.Uint64N(last)
						what += fmt.Sprintf(", summary %d at %d", through, last)
						res := k.summarize(through, toldSummary)
						if through <= covered {
							requireConflict(t, ConflictSummarized, res)
							require.Equal(t, covered, res.Through)
							break
						}
						require.Equal(t, CodeOK, res.Code)
						covered = through
						look()
					case 1:
						what += fmt.Sprintf(", compaction at %d", last)
						require.Equal(t, CodeOK, k.replace(BeginCompact, AppendHeader{}, toldSummary).Code)
						covered = last
						look()
					case 2:
						require.Equal(t, CodeOK, k.apply(EncodeAckArchived(nil, talkID, last, rng.Uint64N(3))).Code)
					case 3:
						k.reload()
						look()
					}
				}
				k.same()
			}
		})
	}
}

// What the product promises about summaries, in small.
func TestSummaryThroughSeq(t *testing.T) {
	k := newTalk(t, Put{})
	k.append(10, `{"role":"system","content":"Be kind."}`, `{"role":"user","content":"Hello."}`, `{"role":"assistant","content":"Hi."}`,
		`{"role":"user","content":"This came while the summary was written."}`)
	require.Equal(t, CodeOK, k.summarize(3, toldSummary).Code)
	a := k.window(0)
	require.Equal(t, []int{1, 0, 4}, convtest.Seqs(a.texts()), "instructions outlive a summary")
	require.Contains(t, string(k.view().AppendWindow(nil, 0)),
		`"segments":[{"type":"live","from_seq":1,"to_seq":1},{"type":"summary","from_seq":2,"to_seq":3},{"type":"live","from_seq":4,"to_seq":4}]`)

	res := k.summarize(3, toldSummary)
	requireConflict(t, ConflictSummarized, res)
	require.Equal(t, uint64(3), res.Through)
	res = k.summarize(9, toldSummary)
	require.Equal(t, CodeSeqConflict, res.Code)
	require.Equal(t, uint64(4), res.LastSeq)
}

func requireConflict(t *testing.T, want Conflict, res *Result) {
	t.Helper()
	require.Equal(t, CodeConflict, res.Code)
	require.Equal(t, want, res.Conflict)
}

// The keys of appends and of summaries are apart.
func TestSummaryKeys(t *testing.T) {
	k := newTalk(t, Put{})
	h := AppendHeader{ID: talkID, HasKey: true, Key: [16]byte{1}, BodyHash: [16]byte{1}, Count: 1}
	hello := clientMessage(`{"role":"user","content":"Hello."}`, 5)
	require.Equal(t, CodeOK, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Code)
	h.BodyHash[0] = 2
	require.Equal(t, CodeKeyReused, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Code)
	h.Through = 1
	for again := range 2 {
		res := k.replace(BeginSummarize, h, toldSummary)
		require.Equal(t, CodeOK, res.Code)
		require.Equal(t, again == 1, res.Deduplicated)
		require.Equal(t, uint64(2), res.Version)
	}
	require.True(t, k.replace(BeginCompact, h, toldSummary).Deduplicated, "one name space for both ways to replace a window")
	h.BodyHash[0] = 1
	require.True(t, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Deduplicated)
	k.reload()
	require.Equal(t, CodeKeyReused, k.replace(BeginSummarize, h, toldSummary).Code)
}

func TestClaims(t *testing.T) {
	k := newTalk(t, Put{})
	claim := func(ms int64, ttl, id uint64) *Result {
		cmd := EncodeClaim(nil, talkID, ttl, id)
		k.index++
		StampTime(cmd, ms)
		var res Result
		require.NoError(t, k.m.Apply(k.index, cmd, &res))
		return &res
	}
	summarize := func(ms int64, through, id uint64) *Result {
		cmd := AppendMessage(BeginSummarize(nil, AppendHeader{ID: talkID, Through: through, Claim: id, Count: 1}), clientMessage(toldSummary, 5))
		k.index++
		StampTime(cmd, ms)
		var res Result
		require.NoError(t, k.m.Apply(k.index, cmd, &res))
		return &res
	}
	now := int64(testTime) + 1000
	k.append(10, `{"role":"user","content":"Hello."}`)
	requireConflict(t, ConflictSummarized, claim(now, 100, 0))
	k.append(10, `{"role":"assistant","content":"Hi."}`, `{"role":"user","content":"And now?"}`)

	first := claim(now, 100, 0)
	require.Equal(t, CodeOK, first.Code)
	require.Equal(t, uint64(2), first.Through)
	require.Equal(t, now+100, first.UntilMs)
	var w Window
	first.View.WindowThrough(nil, first.Through, &w)
	require.Equal(t, 2, w.Messages)
	busy := claim(now+50, 100, 0)
	requireConflict(t, ConflictClaimed, busy)
	require.Equal(t, now+100, busy.UntilMs)
	renewed := claim(now+90, 100, first.Claim)
	require.Equal(t, CodeOK, renewed.Code)
	require.Equal(t, [3]uint64{first.Claim, first.Through, uint64(now + 190)}, [3]uint64{renewed.Claim, renewed.Through, uint64(renewed.UntilMs)})
	k.reload()
	requireConflict(t, ConflictClaimed, claim(now+189, 100, 0))

	requireConflict(t, ConflictClaimLost, claim(now+190, 100, first.Claim))
	// The clock is set back.
	requireConflict(t, ConflictClaimLost, claim(now+100, 100, first.Claim))
	requireConflict(t, ConflictClaimLost, summarize(now+100, 2, first.Claim))

	second := claim(now+190, 100, 0)
	require.Equal(t, CodeOK, second.Code)
	requireConflict(t, ConflictClaimLost, claim(now+191, 100, first.Claim))
	requireConflict(t, ConflictClaimLost, summarize(now+191, 2, first.Claim))
	require.Equal(t, uint64(2), k.view().Version)
	require.Equal(t, CodeOK, summarize(now+192, 2, second.Claim).Code)
	requireConflict(t, ConflictClaimLost, summarize(now+193, 3, second.Claim))
	requireConflict(t, ConflictSummarized, claim(now+194, 100, 0))
}

func TestUsageReports(t *testing.T) {
	k := newTalk(t, Put{HasBudget: true, TokenBudget: 10_000, HasPolicy: true, Policy: Policy{Strategy: Manual}})
	for range 50 {
		k.append(100, `{"role":"user","content":"Hello."}`)
	}
	version := k.view().Version
	before := k.window(0)
	require.Equal(t, uint64(5000), before.Used)
	require.False(t, before.Needs)

	// One report sets the overhead.
	require.Equal(t, CodeOK, k.apply(EncodeReportUsage(nil, talkID, before.Used, 7084)).Code)
	k.reload()
	a := k.window(0)
	require.Equal(t, uint64(7084), a.Used)
	require.True(t, a.Needs, "70%% of the budget are reached")
	require.Equal(t, version, a.Version, "a report makes no version")
	require.Contains(t, string(k.view().AppendContext(nil)), `"used_tokens":7084`)

	// A ceiling is the provider's, too.
	a = k.window(4084)
	require.LessOrEqual(t, a.Used, uint64(4084))
	require.LessOrEqual(t, len(a.Messages), 20)
	require.Greater(t, len(a.Messages), 5)
	small := k.view()
	var w Window
	small.Window(2000, &w)
	require.Equal(t, uint64(2184), w.Needed)
	small.Window(w.Needed, &w)
	require.Zero(t, w.Needed)
	require.Equal(t, 1, w.Messages)

	// Several set the scale, too: the provider counts 1.2 tokens for each of ours, and 2000 beside
	// them.
	for _, messages := range []uint64{10, 20, 30, 40, 50, 15, 25, 35, 45} {
		used := k.view().Ext.Usage.Theirs(100 * messages)
		k.apply(EncodeReportUsage(nil, talkID, used, 2000+120*messages))
	}
	u := k.view().Ext.Usage
	require.InDelta(t, 2000, float64(u.Overhead), 60)
	require.InDelta(t, 1_200_000, float64(u.ScalePPM), 20_000)
	require.InDelta(t, 8000, float64(k.window(0).Used), 50)
	k.same()
}

// Two workers have read their windows before the first of them reports.
func TestUsageReportsCross(t *testing.T) {
	k := newTalk(t, Put{})
	k.append(100, `{"role":"user","content":"Hello."}`, `{"role":"assistant","content":"Hi."}`)
	for _, used := range []uint64{200, 100} {
		k.apply(EncodeReportUsage(nil, talkID, used, 3000+used))
	}
	require.Equal(t, uint64(3200), k.window(0).Used)
}

// storedBefore is a message as servers of the first rules have encoded it: only types that begin
// with "tool" were calls or results.
func storedBefore(t *testing.T, s string, tokens uint32) *Message {
	var m struct {
		Role  string
		Parts []json.RawMessage
	}
	require.NoError(t, json.Unmarshal([]byte(s), &m))
	out := clientMessage(s, tokens)
	if m.Role == "system" {
		out.Flags |= ring.FlagSystem
	}
	var parts []ring.Part
	tools, left := false, tokens
	for _, raw := range m.Parts {
		var p struct {
			Type, ID        string
			ToolCallID      string `json:"tool_call_id"`
			ToolCallIDCamel string `json:"toolCallId"`
		}
		require.NoError(t, json.Unmarshal(raw, &p))
		part := ring.Part{Tokens: uint32(int(tokens) * len(raw) / len(s))}
		if len(parts) == len(m.Parts)-1 {
			part.Tokens = left
		}
		left -= part.Tokens
		if strings.HasPrefix(p.Type, "tool") {
			part.Kind, tools = ring.PartCall, true
			if strings.Contains(p.Type, "result") {
				part.Kind = ring.PartResult
			}
			part.ID = jsonscan.Hash([]byte(`"` + cmp.Or(p.ToolCallID, p.ToolCallIDCamel, p.ID) + `"`))
		}
		parts = append(parts, part)
	}
	if tools || len(parts) > 1 {
		out.Aux = ring.AppendAux(nil, parts)
	}
	return out
}

// TestRulesRaisedAnywhere raises the rules in the middle of conversations that older servers have
// begun. Before, every byte is as it was; after, no window breaks a rule.
func TestRulesRaisedAnywhere(t *testing.T) {
	suite.Sequential(t)
	for _, shape := range []string{"fastpaca", "responses-parts", "ai-sdk"} {
		t.Run(shape, func(t *testing.T) {
			for seed := range uint64(rounds(60)) {
				rng := rand.New(rand.NewPCG(seed, 1))
				k := &talk{t: t, m: NewMachine(0)}
				limit := 1 + rng.Uint32N(20)
				policy := Policy{Strategy: Strategy(seed % 3), Limit: limit, SkipKinds: DefaultSkipKinds()}
				k.apply(EncodePut(nil, &Put{ID: talkID, HasBudget: true, TokenBudget: 50 + rng.Uint64N(300), HasPolicy: true, Policy: policy}))
				msgs := convtest.Rich(rng, shape, 2+rng.IntN(5))
				raised := rng.IntN(len(msgs))
				for i, s := range msgs {
					tokens := 1 + rng.Uint32N(30)
					if i < raised {
						k.msgs = append(k.msgs, s)
						k.apply(AppendMessage(BeginAppend(nil, AppendHeader{ID: talkID, Count: 1}), storedBefore(t, s, tokens)))
						if rng.IntN(12) == 0 {
							k.replace(BeginCompact, AppendHeader{}, toldSummary)
						}
						require.Equal(t, uint32(snapshotVersion), binary.LittleEndian.Uint32(snapshotOf(t, k.m)[8:]))
						continue
					}
					if i == raised {
						k.apply(EncodeRaiseRules(nil, RulesUnits))
						require.Equal(t, uint32(snapshotRules), binary.LittleEndian.Uint32(snapshotOf(t, k.m)[8:]))
					}
					k.append(tokens, s)
					what := fmt.Sprintf("seed %d, %s %d, raised at %d", seed, policy.Strategy, limit, raised+1)
					if _, user := convtest.Newest(k.msgs); user <= raised {
						// The call of this result may have left the window by the first rules.
						require.NoError(t, convtest.Check(shape, k.msgs, k.window(0).texts()), what)
						continue
					}
					k.check(what, shape, k.window(1<<40))
					k.check(what, shape, k.window(0))
					if rng.IntN(10) == 0 {
						k.reload()
						require.Equal(t, uint32(RulesUnits), k.m.Rules())
					}
				}
				k.same()
			}
		})
	}
}

// A photo that an older server has counted as text does not empty the window.
func TestOldMediaAreCountedAnew(t *testing.T) {
	var photo bytes.Buffer
	require.NoError(t, png.Encode(&photo, image.NewGray(image.Rect(0, 0, 640, 480)))) // 410 tokens
	data := base64.StdEncoding.EncodeToString(append(photo.Bytes(), make([]byte, 100_000)...))
	for _, strategy := range []Strategy{Manual, LastN, Budget} {
		k := &talk{t: t, m: NewMachine(0)}
		k.apply(EncodePut(nil, &Put{ID: talkID, HasBudget: true, TokenBudget: 5000, HasPolicy: true, Policy: Policy{Strategy: Manual}}))
		old := func(tokens uint32, s string) {
			k.msgs = append(k.msgs, s)
			k.apply(AppendMessage(BeginAppend(nil, AppendHeader{ID: talkID, Count: 1}), storedBefore(t, s, tokens)))
		}
		old(5, `{"role":"user","parts":[{"type":"text","text":"Hello."}]}`)
		old(5, `{"role":"assistant","parts":[{"type":"text","text":"Hi."}]}`)
		old(120_000, `{"role":"user","parts":[{"type":"text","text":"What is this?"},{"type":"image","source":{"type":"base64","media_type":"image/png","data":"`+data+`"}}]}`)
		require.Empty(t, k.window(0).Messages, "the first rules take it as it is counted")

		k.apply(EncodeRaiseRules(nil, RulesUnits))
		k.apply(EncodePut(nil, &Put{ID: talkID, HasPolicy: true, Policy: Policy{Strategy: strategy, Limit: DefaultKeepPPB}}))
		a := k.window(0)
		require.Equal(t, []int{1, 2, 3}, convtest.Seqs(a.texts()))
		require.Less(t, a.Used, uint64(600))
		k.append(10, `{"role":"assistant","content":"A grey picture."}`, `{"role":"user","content":"And now?"}`)
		a = k.window(0)
		require.Equal(t, []int{1, 2, 3, 4, 5}, convtest.Seqs(a.texts()))
		require.False(t, a.Needs)
	}
}

// TestEqualLogsGiveEqualUnits mixes all commands, with snapshots in between at any point.
func TestEqualLogsGiveEqualUnits(t *testing.T) {
	suite.Sequential(t)
	for seed := range uint64(rounds(60)) {
		rng := rand.New(rand.NewPCG(seed, 8))
		shape := convtest.Shapes()[rng.IntN(len(convtest.Shapes()))]
		k := newTalk(t, Put{HasBudget: true, TokenBudget: 200})
		for i, s := range convtest.Rich(rng, shape, 10) {
			k.append(1+rng.Uint32N(30), s)
			last := uint64(i + 1)
			switch rng.IntN(14) {
			case 0, 1:
				policy := Policy{Strategy: Strategy(rng.IntN(4)), Limit: 1 + rng.Uint32N(20), SkipKinds: DefaultSkipKinds(), Config: []byte(`{}`)}
				if policy.Strategy == Budget {
					policy.Limit = 1 + rng.Uint32N(RatioOne)
				}
				k.apply(EncodePut(nil, &Put{ID: talkID, HasBudget: true, TokenBudget: 20 + rng.Uint64N(300), HasPolicy: true, Policy: policy}))
			case 2:
				k.summarize(1+rng.Uint64N(last), toldSummary)
			case 3:
				k.replace(BeginCompact, AppendHeader{}, toldSummary, `{"role":"assistant","content":"Understood."}`)
			case 4:
				k.apply(EncodeClaim(nil, talkID, 5, 0))
			case 5:
				used := k.window(0).Used
				k.apply(EncodeReportUsage(nil, talkID, used, used*uint64(5+rng.IntN(15))/10+rng.Uint64N(50)))
			case 6:
				k.apply(EncodeAckArchived(nil, talkID, last, rng.Uint64N(5)))
			case 7:
				k.reload()
			}
			a := k.window(0)
			require.NoError(t, convtest.Check(shape, k.msgs, a.texts()), "seed %d, %s: %v", seed, shape, convtest.Seqs(a.texts()))
			if !a.OverBudget {
				require.LessOrEqual(t, a.Used, k.view().Ext.Config.TokenBudget)
			}
		}
		k.same()
	}
}

// TestSummaryOfWhatIsCovered: a compaction covers all messages, also those that one before it has
// covered, or that came after the compaction of an empty context.
func TestSummaryOfWhatIsCovered(t *testing.T) {
	k := newTalk(t, Put{})
	compact := func() { k.replace(BeginCompact, AppendHeader{}, `{"role":"user","content":"Summary"}`) }
	compact()
	k.append(1, `{"role":"user","content":"a"}`, `{"role":"assistant","content":"b"}`)
	compact()
	require.Equal(t, ConflictSummarized, k.summarize(2, `{"role":"user","content":"c"}`).Conflict)
	compact()
	require.Equal(t, ConflictSummarized, k.summarize(1, `{"role":"user","content":"c"}`).Conflict)
	k.append(1, `{"role":"user","content":"d"}`)
	require.Equal(t, CodeOK, k.summarize(3, `{"role":"user","content":"e"}`).Code)
}
