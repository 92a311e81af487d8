package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/models"
	"github.com/fastpaca/context-store/shard/state"
)

const claudesCache = models.CacheClaudeBreakpoints

// readWith returns the window of v for a model with this cache.
func (k *talk) readWith(v *state.View, cache models.Cache) *Window {
	w := &Window{}
	r := Request{Caching: Caching{Kind: cache}, NameStaleThinking: true, Record: true}
	require.NoError(k.t, w.Build(v, k.history(new(int)), &r))
	return w
}

// pausingAgent has the default policy, unless config is another than {}.
func pausingAgent(t *testing.T, seed, budget uint64, config string) *agent {
	policy := state.Policy{Strategy: state.Budget, Limit: state.DefaultKeepPPB, Config: []byte(config)}
	policy.SetDefaultPin(1)
	k := &editor{rng: rand.New(rand.NewPCG(seed, 173)), talk: newTalk(t, settings(budget, policy))}
	return newAgent(k, 0, fmt.Sprint("seed ", seed))
}

func (a *agent) ask(tokens uint32) { a.append(tokens, `{"role":"user","content":"Go on."}`) }

func (a *agent) answer(tokens uint32) { a.append(tokens, `{"role":"assistant","content":"Done."}`) }

// steps appends tool steps of 2,000 tokens each.
func (a *agent) steps(count int) {
	for range count {
		id := fmt.Sprint("t", a.index)
		a.append(100, `{"role":"assistant","content":[{"type":"tool_use","id":"`+id+`","name":"look","input":{}}]}`)
		a.append(1900, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"`+id+`","content":"Found."}]}`)
	}
}

func TestDefaultCutFreesHalfOfALargeBudget(t *testing.T) {
	for name, c := range map[string]struct {
		budget      uint64
		config      string
		least, most uint64 // percent after a cut
	}{
		"default": {100_000, `{}`, 48, 53},
		"small":   {40_000, `{}`, 65, 80},
		"chosen":  {100_000, `{"keep":0.7}`, 65, 80},
	} {
		a := pausingAgent(t, 1, c.budget, c.config)
		a.ask(10)
		cuts, before := 0, uint64(0)
		for range 150 {
			a.steps(1)
			used := a.readWith(a.view(), claudesCache).Used()
			if used < before {
				cuts++
				require.GreaterOrEqual(t, 100*used/c.budget, c.least, name)
				require.LessOrEqual(t, 100*used/c.budget, c.most, name)
			}
			before = used
		}
		require.GreaterOrEqual(t, cuts, 4, name)
	}
}

func TestPauseCutsOldSteps(t *testing.T) {
	for name, c := range map[string]struct {
		cache  models.Cache
		config string
		steps  int
		pause  time.Duration
		isCut  bool
	}{
		"Claude":            {claudesCache, `{}`, 40, 6 * time.Minute, true},
		"Claude, in time":   {claudesCache, `{}`, 40, 4 * time.Minute, false},
		"GPT":               {models.CacheOpenAIBreakpoints, `{}`, 40, 31 * time.Minute, true},
		"GPT, in time":      {models.CacheOpenAIBreakpoints, `{}`, 40, 29 * time.Minute, false},
		"an older GPT":      {models.CachePrefix, `{}`, 40, 24 * time.Hour, false},
		"an unknown model":  {models.CacheUnknown, `{}`, 40, 24 * time.Hour, false},
		"a short run":       {claudesCache, `{}`, 24, 24 * time.Hour, false},
		"a chosen share":    {claudesCache, `{"keep":0.7}`, 40, 24 * time.Hour, false},
		"after earlier cut": {claudesCache, `{}`, 95, 24 * time.Hour, true},
	} {
		a := pausingAgent(t, 1, 100_000, c.config)
		a.ask(10)
		a.steps(c.steps)
		a.answer(10)
		before := a.readWith(a.view(), c.cache).Used()
		a.paused += c.pause
		a.ask(10)
		w := a.readWith(a.view(), c.cache)
		if !c.isCut {
			require.Equal(t, before+10, w.Used(), name)
			continue
		}
		require.InDelta(t, 39_000, w.Used(), 1100, name)
		require.Equal(t, 2, strings.Count(response(w), "Go on."), name)

		// The cut holds until the window is full, whenever it is read.
		for n := range 30 {
			a.steps(1)
			require.Equal(t, w.Used()+2000*uint64(n+1), a.readWith(a.view(), c.cache).Used(), name)
		}
	}
}

func TestPauseTakesNothingFromAChatWithFewTools(t *testing.T) {
	a := pausingAgent(t, 1, 100_000, `{}`)
	for range 8 {
		a.ask(100)
		a.steps(3)
		a.answer(5000)
	}
	a.paused += 24 * time.Hour
	a.ask(100)
	require.Zero(t, a.readWith(a.view(), claudesCache).LeftOut())
}

func TestEntryFollowsThePauses(t *testing.T) {
	const quick, slow, day = time.Minute, 10 * time.Minute, 24 * time.Hour
	times := func(n int, pauses ...time.Duration) []time.Duration { return slices.Repeat(pauses, n) }
	for name, c := range map[string]struct {
		pauses []time.Duration
		want   message.Entry
	}{
		"quick":                 {times(20, quick), message.ShortEntry},
		"one pause":             {append(times(20, quick), slow), message.ShortEntry},
		"two days":              {times(2, day), message.ShortEntry},
		"daily":                 {times(3, day), message.PromptEntry},
		"daily, and then quick": {append(times(9, day), quick), message.ShortEntry},
		"daily sessions":        {times(9, quick, quick, day), message.ShortEntry},
		"slow so far":           {times(5, slow), message.PromptEntry},
		"slow":                  {times(6, slow), message.HourEntry},
		"slow, and then quick":  {append(times(6, slow), times(40, quick)...), message.HourEntry},
		"slow only long ago":    {slices.Concat(times(6, slow), times(40, quick), times(1, slow)), message.ShortEntry},
		"mostly days":           {times(6, slow, day, day, day), message.PromptEntry},
	} {
		a := pausingAgent(t, 1, 100_000, `{}`)
		a.ask(50)
		for _, pause := range c.pauses {
			a.answer(50)
			a.paused += pause
			a.ask(50)
		}
		require.Equal(t, c.want, a.readWith(a.view(), claudesCache).Entry(), name)
		require.NotEqual(t, message.HourEntry, a.readWith(a.view(), models.CacheClaudeFiveMinutes).Entry(), name)
	}
}

func TestSlowChatWithToolsKeepsItsStepsWithinTheHour(t *testing.T) {
	a := pausingAgent(t, 1, 100_000, `{}`)
	for range 40 {
		a.paused += 10 * time.Minute
		a.ask(10)
		require.Zero(t, a.readWith(a.view(), claudesCache).LeftOut())
		a.steps(1)
		a.answer(10)
	}
	a.paused += 2 * time.Hour
	a.ask(10)
	w := a.readWith(a.view(), claudesCache)
	require.Equal(t, message.HourEntry, w.Entry())
	require.Less(t, w.Used(), uint64(42_000))

	// The program's tools may have a breakpoint of five minutes.
	r := Request{Caching: Caching{Kind: claudesCache}, Render: message.Options{Format: "anthropic", Cache: true}}
	require.NoError(t, w.Build(a.view(), a.history(new(int)), &r))
	require.Contains(t, response(w), "cache_control")
	require.NotContains(t, response(w), `"1h"`)
}

func TestNoHourWhereItIsNotReadOrMayBeRejected(t *testing.T) {
	budget := state.Policy{Strategy: state.Budget, Limit: state.DefaultKeepPPB, Config: []byte(`{}`)}
	fine := state.Policy{Strategy: state.Budget, Limit: 950_000_000, Config: []byte(`{"keep":0.95}`)}
	sliding := state.Policy{Strategy: state.LastN, Limit: 30, LimitHolds: true}
	for name, c := range map[string]struct {
		policy    state.Policy
		budget    uint64
		byDefault bool
		want      message.Entry
	}{
		"default":        {budget, 100_000, true, message.HourEntry},
		"room for tools": {budget, 100_000, false, message.PromptEntry},
		"small budget":   {budget, 12_000, true, message.HourEntry},
		"fine grid":      {fine, 12_000, true, message.PromptEntry},
		"small limit":    {sliding, 100_000, true, message.PromptEntry},
	} {
		a := newAgent(&editor{talk: newTalk(t, settings(c.budget, c.policy))}, 0, name)
		a.append(10, `{"role":"system","content":"Be brief."}`)
		a.ask(300)
		for range 30 {
			a.answer(300)
			a.paused += 10 * time.Minute
			a.ask(300)
		}
		var w Window
		r := Request{Caching: Caching{Kind: claudesCache}, Counts: Counts{ByModel: true}}
		r.Render = message.Options{Format: "anthropic", Cache: true, CacheByDefault: c.byDefault}
		require.NoError(t, w.Build(a.view(), a.history(new(int)), &r))
		require.Equal(t, c.want, w.Entry(), name)
	}
}

// Such a program may have a breakpoint of five minutes in its tools or its prompt.
func TestNoHourWithoutAModelOrWithTheParameterCache(t *testing.T) {
	for _, hasPrompt := range []bool{false, true} {
		a := pausingAgent(t, 1, 100_000, `{}`)
		if hasPrompt {
			a.append(10, `{"role":"system","content":"Be brief."}`)
		}
		a.ask(300)
		for range 10 {
			a.answer(300)
			a.paused += 10 * time.Minute
			a.ask(300)
		}
		for _, c := range []struct {
			byModel, byDefault bool
			want               message.Entry
		}{
			{true, true, message.HourEntry},
			{true, false, message.PromptEntry},
			{false, true, message.PromptEntry},
			{false, false, message.PromptEntry},
		} {
			var w Window
			r := Request{Caching: Caching{Kind: claudesCache}, Counts: Counts{ByModel: c.byModel}}
			r.Render = message.Options{Format: "anthropic", Cache: true, CacheByDefault: c.byDefault}
			require.NoError(t, w.Build(a.view(), a.history(new(int)), &r))
			require.Equal(t, c.want, w.Entry(), "%+v, with a stored prompt: %t", c, hasPrompt)
		}
	}
}

func TestSlowToolCostsNoSignedThinking(t *testing.T) {
	for _, thinks := range []bool{false, true} {
		a := pausingAgent(t, 1, 100_000, `{}`)
		a.ask(10)
		a.steps(35)
		a.answer(10)
		a.ask(10)
		call := `{"type":"tool_use","id":"slow","name":"look","input":{}}`
		if thinks {
			call = `{"type":"thinking","thinking":"Hm.","signature":"s"},` + call
		}
		a.append(10, `{"role":"assistant","content":[`+call+`]}`)
		a.paused += 6 * time.Minute
		a.append(10, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"slow","content":"Found."}]}`)
		require.Equal(t, thinks, a.readWith(a.view(), claudesCache).LeftOut() == 0)
	}
}

func TestThinkingStaysValidAcrossPauses(t *testing.T) {
	sent, cutAfterPause := 0, 0
	for seed := range seeds(60) {
		a := pausingAgent(t, seed, 50_000, `{}`)
		a.cache = []models.Cache{claudesCache, models.CacheClaudeFiveMinutes}[seed%2]
		a.stopsEarly = seed%5 == 0
		a.size = func(usual uint32) uint32 {
			if a.rng.IntN(4+int(seed%3)*20) == 0 { // before a question, a result or a reply
				a.paused += []time.Duration{6 * time.Minute, 2 * time.Hour}[a.rng.IntN(2)]
			}
			if seed%4 == 3 && a.rng.IntN(25) == 0 {
				usual = 30_000
			}
			return 1 + a.rng.Uint32N(usual)
		}
		for task := range 14 {
			a.paused += time.Duration(a.rng.IntN(3)/2) * 2 * time.Hour
			a.work(task, 30, 900, nil)
			w := a.readWith(a.view(), a.cache)
			if w.IsCutAfterPause() {
				cutAfterPause++
			}
			// Another replica has no memo, and may have only the tally's messages in memory.
			other := a.readWith(a.from(a.view().LiveFrom), a.cache)
			require.Equal(t, fmt.Sprint(w.StaleThinking(), w.Entry(), response(w)), fmt.Sprint(other.StaleThinking(), other.Entry(), response(other)), a.what)
		}
		sent += a.sent
	}
	require.Greater(t, sent, 100*int(seeds(60)))
	require.Greater(t, cutAfterPause, 2*int(seeds(60)))
}

func TestReplyStoredWithItsQuestionHasNotSeenThePause(t *testing.T) {
	a := pausingAgent(t, 1, 100_000, `{}`)
	a.ask(10)
	a.steps(40)
	a.answer(10)
	a.paused += time.Hour
	a.append(10, `{"role":"user","content":"Go on."}`, `{"role":"assistant","content":"Done."}`)
	a.ask(10)
	w := a.readWith(a.view(), claudesCache)
	require.Equal(t, w.selected.Messages-1, w.StaleThinking().To)
}
