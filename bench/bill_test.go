package main

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func claudeCodeSession(t *testing.T) *timedChat {
	line := func(second int, kind, fields string) string {
		return fmt.Sprintf(`{"type":%q,"timestamp":"2026-01-01T00:00:%02dZ",%s}`, kind, second, fields)
	}
	recordings, err := parseClaudeCode([]byte(strings.Join([]string{
		line(0, "user", `"message":{"content":"<system-reminder>"}`),
		line(1, "user", `"message":{"content":"Fix a_1.go"}`),
		line(2, "assistant", `"message":{"id":"m","content":[{"type":"tool_use","id":"a","name":"read","input":{"path":"a_1.go"}}]}`),
		line(3, "user", `"message":{"content":[{"type":"tool_result","tool_use_id":"a","content":"A"}]}`),
		line(4, "assistant", `"message":{"id":"m","content":[{"type":"tool_use","id":"b","name":"read","input":{"path":"b_2.go"}}]}`),
		line(5, "user", `"message":{"content":"Stop"}`),
		line(6, "user", `"isSidechain":true,"message":{"content":"Of a subagent"}`),
		line(7, "user", `"message":{"content":[{"type":"tool_result","tool_use_id":"b","content":"B"}]}`),
		line(7, "user", `"message":{"content":[{"type":"tool_result","tool_use_id":"unanswered","content":"Too early"}]}`),
		line(8, "assistant", `"message":{"id":"n","content":[{"type":"text","text":"Done"},{"type":"tool_use","id":"unanswered","input":{}}]}`),
	}, "\n")))
	require.NoError(t, err)
	return newTimedChat(recordings[0])
}

func TestASessionBecomesValidRequests(t *testing.T) {
	chat := claudeCodeSession(t)
	var texts, typed []string
	for _, b := range chat.blocks {
		texts = append(texts, b.text)
		if b.isTyped {
			typed = append(typed, b.text)
		}
	}
	require.Equal(t, []string{"<system-reminder>", "Fix a_1.go", `{"path":"a_1.go"}`, `{"path":"b_2.go"}`, "A", "B", "Stop", "Done"}, texts)
	require.Equal(t, []string{"Fix a_1.go", "Stop"}, typed)
	require.Len(t, chat.calls, 2)
	require.Equal(t, modelCall{2, valueSet{"a_1.go": true}}, chat.calls[0].modelCall)
	require.Equal(t, 6*time.Second, chat.calls[1].time.Sub(chat.calls[0].time))
}

func TestEachProtocolKeepsTheBlocks(t *testing.T) {
	blocks := withoutTimes(claudeCodeSession(t).blocks)
	for _, api := range []*modelAPI{messagesAPI, responsesAPI, chatAPI} {
		r := &billRun{counted: map[block]*countedBlock{}}
		for _, b := range blocks {
			r.counted[b] = r.newBlock(b, 1)
		}
		request, err := newRequestReader(r).read([]byte(jsonText(api.request(nil, api.messages(blocks)))))
		require.NoError(t, err)
		var got []block
		for _, b := range request.blocks {
			got = append(got, b.block)
		}
		require.Equal(t, blocks, got, api.path)
	}
}

// agentRun returns a task of 1,000 tokens, and steps whose results have 20,000. The last call follows a pause.
func agentRun(r *billRun, steps int, pause time.Duration) *timedChat {
	chat := &timedChat{}
	at := time.Unix(1_700_000_000, 0)
	add := func(b block, tokens int) {
		chat.blocks = append(chat.blocks, timedBlock{b, at, b.kind == userBlock})
		r.counted[b] = r.newBlock(b, tokens)
	}
	add(block{kind: userBlock, text: "task"}, 1000)
	for step := range steps {
		add(block{kind: callBlock, id: fmt.Sprint(step), text: "{}"}, 0)
		add(block{kind: resultBlock, id: fmt.Sprint(step), text: strings.Repeat("r", 60_000)}, 20_000)
		chat.calls = append(chat.calls, timedCall{modelCall: modelCall{at: len(chat.blocks)}, time: at})
	}
	chat.calls[steps-1].time = at.Add(pause)
	return chat
}

func TestWindowsOfRivals(t *testing.T) {
	suite.Sequential(t)
	// The tokens of the windows after 6 and after 10 steps.
	want := map[string][]int{
		"whole history, no breakpoints": {121_000, 201_000},
		"whole history":                 {121_000, 201_000},
		"lower bound":                   {121_000, 201_000},
		"sliding window":                {100_000, 100_000},
		"context editing":               {81_050, 81_150},
		"the provider's compaction":     {121_000, 63_000},
		"opencode":                      {121_000, 43_000},
		"openclaw":                      {64_075, 43_000},
		"Mastra's observational memory": {30_100, 38_100},
	}
	for _, way := range rivalWays() {
		var got []int
		for _, steps := range []int{6, 10} {
			r := &billRun{provider: claudeProvider, counted: map[block]*countedBlock{}}
			requests, err := way.requests(r, agentRun(r, steps, time.Hour))
			require.NoError(t, err)
			tokens := 0
			for _, b := range requests[steps-1].blocks {
				tokens += b.tokens
			}
			got = append(got, tokens)
		}
		require.Equal(t, want[way.name], got, way.name)
	}
}

func TestAPauseCostsTheCache(t *testing.T) {
	const hit, miss = 21_000*1.25 + 21_000*0.05 + 20_000*1.25, 21_000*1.25 + 41_000*1.25
	for _, c := range []struct {
		provider *billedProvider
		pause    time.Duration
		want     float64
	}{
		{claudeProvider, claudeProvider.lifetime, hit},
		{claudeProvider, claudeProvider.lifetime + time.Second, miss},
		{openAIProvider, openAIProvider.lifetime, hit},
		{openAIProvider, openAIProvider.lifetime + time.Second, miss},
	} {
		r := &billRun{provider: c.provider, counted: map[block]*countedBlock{}}
		score, err := r.score(rivalWays()[1], []*timedChat{agentRun(r, 2, c.pause)}, false)
		require.NoError(t, err)
		require.InDelta(t, c.want, score.billed, 1e-6, "%s after %v", c.provider.name, c.pause)
	}
}

func TestEachWayInIsBilled(t *testing.T) {
	b := newRealBench(t)
	chat := claudeCodeSession(t)
	chat.blocks[0].text = strings.Repeat("Enough words for an entry. ", 500)
	for _, provider := range []*billedProvider{claudeProvider, openAIProvider} {
		r, err := b.startBillRun(provider)
		require.NoError(t, err)
		defer r.close()
		require.NoError(t, r.count(withoutTimes(chat.blocks)))
		whole, err := r.score(rivalWays()[1], []*timedChat{chat}, false)
		require.NoError(t, err)
		require.Less(t, whole.billed, whole.tokens)
		for _, way := range waysIn(provider) {
			score, err := r.score(way, []*timedChat{chat}, false)
			require.NoError(t, err, way.name)
			require.Equal(t, whole.tokens, score.tokens, "%s sends the whole chat", way.name)
			if strings.HasSuffix(way.name, provider.protocol.path) || strings.HasSuffix(way.name, "cache=true") {
				require.InEpsilon(t, whole.billed, score.billed, 0.05, "the breakpoints of %s count", way.name)
			}
		}
	}
}

func TestTheGatewaySeesThePauses(t *testing.T) {
	r, err := newRealBench(t).startBillRun(claudeProvider)
	require.NoError(t, err)
	defer r.close()
	chat := &timedChat{}
	for n := range 8 {
		at := time.Unix(1_700_000_000, 0).Add(time.Duration(n) * 10 * time.Minute)
		question := timedBlock{block{kind: userBlock, text: fmt.Sprint("Question ", n)}, at, true}
		reply := timedBlock{block{kind: replyBlock, text: fmt.Sprint("Reply ", n)}, at, false}
		chat.blocks = append(chat.blocks, question, reply)
		chat.calls = append(chat.calls, timedCall{modelCall: modelCall{at: 2*n + 1}, end: 2*n + 2, time: at})
	}
	requests, err := r.throughGateway(chat, messagesAPI)
	require.NoError(t, err)
	require.Len(t, requests[7].blocks, 15)
	require.Contains(t, jsonText(requests[7].blocks[14].mark), `"1h"`)
}
