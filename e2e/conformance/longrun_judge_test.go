package conformance

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn/record"
)

var (
	anyMark   = regexp.MustCompile(`<<[a-z]+ \d+>>|call_\d+`)
	replyMark = regexp.MustCompile(`^(?:<<reply |call_)(\d+)`)
	// inlineImage is what makes a search for marks slow.
	inlineImage = []byte("iVBORw0KGgo")
)

// marksOf returns the marks in a JSON text, sorted and each once.
func marksOf(text []byte) (marks []string) {
	for piece := range bytes.SplitSeq(text, []byte(`"`)) {
		if !bytes.Contains(piece, inlineImage) {
			marks = append(marks, anyMark.FindAllString(string(piece), -1)...)
		}
	}
	slices.Sort(marks)
	return slices.Compact(marks)
}

// repliesIn returns the numbers of the calls whose replies have these marks.
func repliesIn(marks []string) (calls []int) {
	for _, mark := range marks {
		if match := replyMark.FindStringSubmatch(mark); match != nil {
			n, _ := strconv.Atoi(match[1])
			calls = append(calls, n)
		}
	}
	return calls
}

func (s *scenario) judge() {
	require.Len(s.t, s.calls, s.steps+2)
	require.EqualValues(s.t, 1, s.deploys.Load(), "the approved tool runs once")
	largest := 0
	for n := range s.calls {
		largest = max(largest, s.judgeCall(n))
	}
	require.Greater(s.t, largest, s.budget/3, "the budget is used")
	s.t.Logf("the largest of %d calls has %d of %d tokens", len(s.calls), largest, s.budget)
	log, live := s.messages(""), s.messages("&view=live")
	s.judgeRecords(log, s.judgeChat(live))
	s.judgeCost(bytesOf(log), bytesOf(live))
}

// sentItem is a message of Chat Completions, or an item of Responses.
type sentItem struct {
	Role, Type      string
	Content, Output any
	CallID          string                `json:"call_id"`
	ToolCallID      string                `json:"tool_call_id"`
	ToolCalls       []struct{ ID string } `json:"tool_calls"`
}

// judgeCall checks that a call is valid, fits, and has the task and the newest step. It returns its tokens.
func (s *scenario) judgeCall(n int) (tokens int) {
	var request struct {
		Instructions    string
		Messages, Input []sentItem
	}
	require.NoError(s.t, json.Unmarshal(s.calls[n].body, &request))
	tokens = s.tokensOf(request.Instructions)
	open, answered := "", []string{}
	for _, item := range append(request.Messages, request.Input...) {
		tokens += s.tokensOf(item.Content) + s.tokensOf(item.Output)
		if item.Role == "tool" || item.Type == "function_call_output" {
			require.Equal(s.t, open, item.CallID+item.ToolCallID, "call %d has a result without its call", n)
			require.NotContains(s.t, answered, open, "call %d has a step twice", n)
			open, answered = "", append(answered, open)
			continue
		}
		require.Empty(s.t, open, "call %d lacks a result", n)
		open = item.CallID
		for _, call := range item.ToolCalls {
			open += call.ID
		}
	}
	require.Empty(s.t, open, "call %d lacks its last result", n)
	require.LessOrEqual(s.t, tokens, s.budget, "call %d", n)
	require.Contains(s.t, marksOf(s.calls[n].body), taskMark, "call %d", n)
	beginsRun := n <= 1 || n-1 == s.killedStep
	if !beginsRun {
		require.Contains(s.t, answered, fmt.Sprint("call_", n-1), "call %d", n)
	}
	return tokens
}

// tokensOf counts content without the server's help. An image has a token for each 32 by 32 pixels.
func (s *scenario) tokensOf(content any) (tokens int) {
	switch content := content.(type) {
	case string:
		const longestWord = 6 // so that base64 counts by its length
		return max(len(strings.Fields(content)), len(content)/longestWord)
	case []any:
		for _, part := range content {
			tokens += s.tokensOf(part)
		}
	case map[string]any:
		if content["image_url"] != nil {
			return s.imageSide * s.imageSide / (32 * 32)
		}
		return s.tokensOf(content["text"])
	}
	return tokens
}

// judgeChat checks that the chat has each finished step. It returns the calls whose replies it has.
func (s *scenario) judgeChat(live [][]byte) []int {
	chat := bytes.Join(live, nil)
	require.Equal(s.t, 1, bytes.Count(chat, []byte(taskMark)), "the task is stored once")
	require.False(s.t, bytes.Contains(chat, []byte(summaryMark)), "a summary is stored as a message")
	require.False(s.t, bytes.Contains(chat, []byte("tokens omitted")), "a result is stored as it was shortened")
	stored := repliesIn(marksOf(chat))
	for n := range s.calls {
		inKilledRun := s.approvalStep < n && n < s.killedStep
		mayBeLost := n == s.killedStep || s.driver.savesAtEnd && inKilledRun
		if !mayBeLost {
			require.Contains(s.t, stored, n, "the chat lacks a reply")
		}
	}
	return stored
}

// judgeRecords checks that each of these calls has a record, and that each record equals its call.
func (s *scenario) judgeRecords(log [][]byte, stored []int) {
	marks := make([][]string, len(log))
	var recorded []int
	summarized := 0
	for i, m := range log {
		marks[i] = marksOf(m)
		r := record.Of(m)
		if r == nil || r.Seq != message.SeqOf(m) {
			continue
		}
		n := slices.Max(repliesIn(marks[i]))
		recorded = append(recorded, n)
		var claimed []string
		for _, seqs := range r.Sent {
			claimed = append(claimed, slices.Concat(marks[seqs[0]-1:seqs[1]]...)...)
		}
		slices.Sort(claimed)
		body := s.calls[n].body
		require.Equal(s.t, marksOf(body), slices.Compact(claimed), "the record of call %d", n)
		require.Zero(s.t, r.NotStored, "the record of call %d", n)
		require.Equal(s.t, bytes.Contains(body, []byte(summaryMark)), r.Summary > 0, "the summary in call %d", n)
		require.Equal(s.t, bytes.Contains(body, []byte("tokens omitted")), len(r.Shortened) > 0, "shortened results in call %d", n)
		if r.Summary > 0 {
			summarized++
		}
	}
	require.Subset(s.t, recorded, stored, "each reply has a record")
	s.t.Logf("%d records are exact, %d of them with a summary", len(recorded), summarized)
}

// judgeCost checks the requests of a step, and in the full form the growth of its cost and of the log.
func (s *scenario) judgeCost(logBytes, chatBytes int) {
	// A cut or a summary may come at any step, and adds to its cost.
	cheapest := func(last int, cost func(n int) int64) int64 {
		least := cost(last)
		for n := max(last-9, 2); n < last; n++ {
			least = min(least, cost(n))
		}
		return least
	}
	requests := func(n int) int64 { return s.calls[n].requests }
	transferred := func(n int) int64 { return s.calls[n].bytes }
	milliseconds := func(n int) int64 { return s.calls[n].at.Sub(s.calls[n-1].at).Milliseconds() }
	var allRequests, allBytes int64
	for _, call := range s.calls {
		allRequests += call.requests
		allBytes += call.bytes
	}
	s.t.Logf("a turn takes %d requests; the run takes %d with %d bytes; the log has %d bytes, and the chat %d",
		requests(1), allRequests, allBytes, logBytes, chatBytes)
	early, late := s.steps/4, s.steps
	for _, n := range []int{early, late} {
		s.t.Logf("step %d takes %d requests, %d bytes and %d ms", n, cheapest(n, requests), cheapest(n, transferred), cheapest(n, milliseconds))
	}
	if s.maxResult == 0 { // in a short run, summaries may disturb every step
		require.LessOrEqual(s.t, cheapest(s.approvalStep, requests), int64(s.driver.requests))
	}
	if !*fullRun {
		return
	}
	require.Less(s.t, cheapest(late, transferred), cheapest(early, transferred)*3/2)
	require.LessOrEqual(s.t, logBytes, 2*chatBytes)
}

// messages returns all pages of the log, or of a view.
func (s *scenario) messages(query string) (all [][]byte) {
	for from := 1; from > 0; {
		var page struct {
			Messages []json.RawMessage
			Next     int `json:"next_seq"`
		}
		require.NoError(s.t, json.Unmarshal(s.api("GET", fmt.Sprintf("/messages?limit=1000&from_seq=%d%s", from, query), ""), &page))
		for _, m := range page.Messages {
			all = append(all, m)
		}
		from = page.Next
	}
	return all
}

func bytesOf(messages [][]byte) (size int) {
	for _, m := range messages {
		size += len(m)
	}
	return size
}
