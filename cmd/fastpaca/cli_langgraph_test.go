package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/client"
	"github.com/stretchr/testify/require"
)

// hidesLangGraph writes a thread as the savers do: each message is followed by records, which a
// rewrite removes.
func hidesLangGraph(t *testing.T) {
	post := func(t *testing.T, below, body string) {
		request := client.Request{Method: "POST", Path: "/v1/contexts/graph" + below, Body: json.RawMessage(body)}
		require.NoError(t, (&client.Client{}).Do(t.Context(), request, nil))
	}
	step := func(t *testing.T, i int) {
		records := strings.Repeat(`,{"role":"langgraph","token_count":0,"parts":[{"type":"msgpack","data":"gaF2AQ=="}]}`, 3)
		post(t, "/messages?create=true", fmt.Sprintf(`{"messages":[{"role":"user","content":"Step %d."}%s]}`, i, records))
		post(t, "/rewrite", fmt.Sprintf(`{"from_seq":%d,"messages":[]}`, 4*i+2))
	}
	for i := range 6 {
		step(t, i)
	}
	for _, c := range []struct {
		args           string
		steps, records int
		says           string
	}{
		{"tail", 6, 0, "Step 0."},
		{"tail -n 2", 2, 0, "Step 4."},
		{"tail -n 0", 0, 0, ""},
		{"tail -n 4 --all", 1, 3, "Step 5."},
		{"tail -n 4 --output json", 1, 3, "Step 5."},
		{"show", 12, 0, "HISTORY: 6 messages"}, // in both columns
		{"show -n 0", 12, 0, "--all adds 18 LangGraph records"},
		{"show -n 2", 4, 0, "HISTORY: the last 2 messages"},
		{"show --all", 12, 18, "HISTORY: 24 messages"},
	} {
		out := output(t, c.args+" graph")
		require.Equal(t, c.steps, strings.Count(out, "Step "), "%s\n%s", c.args, out)
		require.Equal(t, c.records, strings.Count(out, "langgraph"), "%s\n%s", c.args, out)
		require.Contains(t, out, c.says, c.args)
	}
	t.Run("follow", func(t *testing.T) { followsLangGraph(t, step) })
}

// followsLangGraph: tail -f also hides the records of the steps that are written while it runs.
func followsLangGraph(t *testing.T, step func(t *testing.T, i int)) {
	tail := fastpaca(t, "tail", "-f", "-n", "1", "graph")
	pipe, err := tail.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, tail.Start())
	defer func() {
		_ = tail.Process.Kill()
		_ = tail.Wait()
	}()
	lines := bufio.NewScanner(pipe)
	for i := 5; i < 8; i++ {
		require.True(t, lines.Scan())
		require.Contains(t, lines.Text(), " user, ", "nothing stands between the messages")
		require.True(t, lines.Scan())
		require.Equal(t, fmt.Sprintf("  Step %d.", i), lines.Text())
		step(t, i+1)
	}
}

// blamesTheBudget: the policy budget cuts only what is over the budget.
func blamesTheBudget(t *testing.T) {
	output(t, "create small --budget 8 --policy budget")
	for range 12 {
		output(t, "append small Hello")
	}
	out := output(t, "show small")
	require.Contains(t, out, "| - over the budget")
	require.NotContains(t, out, "policy")
}

// showsEachStep: all steps of a run are in the window, although that joins them by default.
func showsEachStep(t *testing.T) {
	output(t, "create run --budget 1000")
	output(t, "append run Hello")
	for seq := 1; seq <= 3; seq++ {
		body := fmt.Appendf(nil, `{"after_seq":%d,"message":{"id":"a","role":"assistant","parts":[{"type":"text","text":"Step"}]}}`, seq)
		request := client.Request{Method: "POST", Path: "/v1/contexts/run/steps", Body: json.RawMessage(body)}
		require.NoError(t, (&client.Client{}).Do(t.Context(), request, nil))
	}
	out := output(t, "show run")
	require.Equal(t, 3, strings.Count(out, "|   Step"), out)
}

func output(t *testing.T, args string) string {
	t.Helper()
	var out, errs bytes.Buffer
	require.Zero(t, run(strings.Fields(args), &out, &errs), "%s: %s", args, &errs)
	return out.String()
}
