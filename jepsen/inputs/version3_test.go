package inputs

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/shard/state/tally"
	"github.com/stretchr/testify/require"
)

// twins are two stores that get the same requests: one of state machine version 4, one of version
// 3. The changelog lists each reason for which their windows may differ.
type twins struct {
	now, before *Run
	diverged    bool // a claim, a late summary or a rewrite has had another outcome

	maxResult   uint32
	reshortened bool // max_tool_result_tokens has changed
	tools       bool // a message has had a tool call or result
	skipped     bool // the policy has been skip_parts
	lostStart   bool // a summary has come while version 3 or the tally lacked the start
	copies      int
}

var times = regexp.MustCompile(`,"inserted_at":"[^"]*"`)

func (p *twins) send(request unusual.Request) (int, []byte) {
	summary := strings.Contains(request.Path, "/summaries")
	if now, before, ok := p.views(); ok && summary {
		p.lostStart = p.lostStart || now.Cuts().Refill == state.RefillStart || before.Cuts().Refill == state.RefillStart
	}
	status, body := p.now.Send(request)
	oldStatus, oldBody := p.before.Send(request)
	switch {
	case p.diverged, p.keptSummary():
		p.diverged = true
	case summary:
		p.diverged = status != oldStatus || throughSeq(body) != throughSeq(oldBody)
	case strings.HasSuffix(request.Path, "/purge"): // version 3 finds receipts of a purged context
	case status != oldStatus && !p.lostStart:
		p.now.fail(fmt.Errorf("%s: status %d, and %d under version 3", request, status, oldStatus))
	}
	p.observe()
	return status, body
}

// keptSummary reports whether version 3 has dropped a summary for a rewrite of later messages.
func (p *twins) keptSummary() bool {
	now, before, ok := p.views()
	return ok && now.Ext.Origin() > before.Ext.Origin()
}

func throughSeq(body []byte) uint64 {
	var claim struct {
		Through uint64 `json:"through_seq"`
	}
	_ = json.Unmarshal(body, &claim) // an error response has no such field
	return claim.Through
}

func (p *twins) views() (now, before state.View, ok bool) {
	ok = p.now.steady.Read([]byte("c"), &now) == state.CodeOK && p.before.steady.Read([]byte("c"), &before) == state.CodeOK
	return now, before, ok
}

// observe notes what has happened to the context.
func (p *twins) observe() {
	now, _, ok := p.views()
	if !ok {
		*p = twins{now: p.now, before: p.before, diverged: p.diverged, copies: p.copies}
		return
	}
	policy := now.Ext.Config.Policy
	p.skipped = p.skipped || policy.Strategy == state.SkipParts
	for seq := now.First; seq <= now.Last; seq++ {
		msg := now.HeadMsg(seq)
		steps := msg.Flags&(ring.FlagToolCall|ring.FlagToolResult|ring.FlagFollows) != 0
		p.tools = p.tools || steps || bytes.Contains(msg.JSON, []byte(`"toolCallId"`))
	}
	p.reshortened = p.reshortened || policy.MaxResult != p.maxResult
	p.maxResult = policy.MaxResult
}

// correction returns why a read with this query may differ, or "".
func (p *twins) correction(query string) string {
	now, before, _ := p.views()
	policy := now.Ext.Config.Policy
	switch {
	case p.diverged:
		return "a claim, a summary or a rewrite has had another outcome"
	case p.lostStart:
		return "the start stays beside a summary"
	case policy.Strategy == state.SkipParts, policy.Strategy == state.LastN && (p.tools || p.skipped):
		return "a limit of messages among tool steps"
	case p.reshortened && p.tools && now.Cuts().Skew != before.Cuts().Skew:
		return "max_tool_result_tokens has changed"
	case endsInStep(&before), resumes(&now, read(p.now, "c", "?budget_tokens=9000000000000000")):
		return "a summary ends inside a step"
	case lostCompaction(&before):
		return "a provider's compaction returns"
	case policy.Reduces() && strings.Contains(query, "scope=all"):
		return "scope=all with reduced results"
	}
	return ""
}

// lostCompaction reports whether version 3 has cut the newest compaction of a provider, which it
// does if a newer one was removed since.
func lostCompaction(v *state.View) bool {
	edits := v.Ext.Edits
	for place := edits.Down(v.Last); place >= v.Ext.Origin(); place = edits.Down(place - 1) {
		seq := edits.Shown(place)
		if v.Slot(seq).Flags&ring.FlagCompaction == 0 {
			continue
		}
		copied := func(m ring.HeadMsg) bool { return m.Seq == seq }
		return place < v.LiveFrom && (v.Ext.Head == nil || !slices.ContainsFunc(v.Ext.Head.Msgs, copied))
	}
	return false
}

// resumes reports whether a window has the step that the summary of v covers.
func resumes(v *state.View, window []byte) bool {
	step := tally.Waiting(v.Stored(), v.Ext.Origin())
	return slices.ContainsFunc(step, func(m ring.HeadMsg) bool { return slices.Contains(seqs(window), fmt.Sprint(m.Seq)) })
}

// endsInStep reports whether version 3 has kept a part of the step that a summary covers.
func endsInStep(v *state.View) bool {
	origin := v.Ext.Origin()
	if v.Ext.Edits.Up(v.LiveFrom) < origin {
		return true
	}
	h := v.Ext.Head
	return h != nil && slices.ContainsFunc(h.Msgs[h.Lead+h.Summary:], func(m ring.HeadMsg) bool {
		place, _ := v.Ext.Edits.Place(m.Seq)
		return place < origin && (m.Flags&ring.FlagBegins == 0 || v.Ext.Config.Policy.First == 0)
	})
}

// read returns the messages of a window, without their times.
func read(r *Run, id, query string) []byte {
	status, body := r.Send(unusual.Request{Method: http.MethodGet, Path: "/v1/contexts/" + id + "/context" + query})
	var window struct{ Messages json.RawMessage }
	if status != http.StatusOK || json.Unmarshal(body, &window) != nil {
		return fmt.Append(nil, status)
	}
	return times.ReplaceAll(window.Messages, nil)
}

// pathFree returns the window that version 3 gives a context with the messages, the summary and the
// settings of "c", but without its past. Version 3 meant that to be equal to the window of "c".
func (p *twins) pathFree(query string) []byte {
	p.copies++
	id := fmt.Sprint("copy", p.copies)
	importCopy(p.before, "c", id)
	return read(p.before, id, query)
}

// keepsFirstReplies reports whether got is want plus the replies before the first question. Version
// 3 drops these from a window that it has cut, even if an edit has since removed all that was cut.
func (p *twins) keepsFirstReplies(query string, got, want []byte) bool {
	_, before, _ := p.views()
	explain := "?explain=true&" + strings.TrimPrefix(query, "?")
	_, explained := p.now.Send(unusual.Request{Method: http.MethodGet, Path: "/v1/contexts/c/context" + explain})
	var all []json.RawMessage
	if !before.Ext.Trimmed(before.LiveFrom) || cutReason.Match(explained) || json.Unmarshal(got, &all) != nil {
		return false
	}
	var rest [][]byte
	asked := false
	for _, raw := range all {
		var m message.Message
		_ = m.Read(raw) // it is valid JSON
		asked = asked || m.Begins
		if asked || m.Role == message.RoleSystem {
			rest = append(rest, raw)
		}
	}
	return bytes.Equal(jsonscan.AppendList(nil, rest), want)
}

// lacksRoom reports whether version 3 has cut the window for its budget. Version 4 then follows the
// contract, which TestContract of package window checks.
func (p *twins) lacksRoom(query string) bool {
	_, before, _ := p.views()
	c := before.Ext.Config
	ceiling := c.TokenBudget
	if tokens, ok := strings.CutPrefix(query, "?budget_tokens="); ok {
		ceiling, _ = strconv.ParseUint(tokens, 10, 64) // the test has written it
	}
	refills := c.Policy.Strategy == state.Budget || before.Cuts().Refill != state.RefillNone
	return refills && before.Ext.Trimmed(before.LiveFrom) || before.Used > before.Ext.Room(ceiling)
}

var cutReason = regexp.MustCompile(`"reason":"(budget|policy)"`)

// TestWindowsOfVersion3 compares the messages of windows with those of a held upgrade. One
// selector serves both, so they differ only where version 3 has stored another cut.
func TestWindowsOfVersion3(t *testing.T) {
	t.Parallel()
	counts := map[string]int{}
	for seed := *first; seed < *first+max(*sequences/4, 1); seed++ {
		p := &twins{now: NewRun(state.RulesTally), before: NewRun(state.RulesKeep)}
		src := unusual.Seeded(seed)
		g := unusual.New(src, "c")
		g.StayInContext()
		for range Operations {
			g.Step(p.send)
			now, before, ok := p.views()
			if !ok {
				continue
			}
			query := []string{"", "", "?budget_tokens=40", "?budget_tokens=500", "?scope=all"}[src.IntN(5)]
			got, want := read(p.now, "c", query), read(p.before, "c", query)
			why := "equal"
			if !bytes.Equal(got, want) {
				why = p.correction(query)
			}
			if why == "" && p.keepsFirstReplies(query, got, want) {
				why = "version 3 has kept a cut from before an edit"
			}
			if why == "" && p.lacksRoom(query) {
				why = "a cut keeps the contract"
			}
			if why == "" && bytes.Equal(got, p.pathFree(query)) {
				why = "version 3 has depended on the path"
				// The logs have different lengths now, and so claims get other ids.
				p.diverged = true
			}
			if why == "" {
				t.Errorf("seed %d, %s %s%s:\n%v, %s\n%v, %s under version 3", seed, now.Ext.Config.Policy.Name(), now.Ext.Config.Policy.Config,
					query, seqs(got), describe(&now), seqs(want), describe(&before))
				break
			}
			counts[why]++
		}
		require.NoError(t, p.now.Close(), "seed %d", seed)
		require.NoError(t, p.before.Close(), "seed %d", seed)
	}
	t.Log(counts)
	if *sequences >= 100 {
		require.Greater(t, uint64(counts["equal"]), *sequences/4*Operations*2/3)
	}
}

var seqField = regexp.MustCompile(`\{"seq":(\d+)`)

func seqs(messages []byte) (list []string) {
	for _, m := range seqField.FindAllSubmatch(messages, -1) {
		list = append(list, string(m[1]))
	}
	return list
}

// describe returns the stored window of v.
func describe(v *state.View) string {
	var head []uint64
	if h := v.Ext.Head; h != nil {
		for _, m := range h.Msgs {
			head = append(head, m.Seq)
		}
	}
	return fmt.Sprintf("budget %d head %v live %d-%d used %d origin %d %+v", v.Ext.Config.TokenBudget, head, v.LiveFrom, v.Last, v.Used, v.Ext.Origin(), v.Cuts())
}
