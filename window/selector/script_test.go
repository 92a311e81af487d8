package selector

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// scripted returns the window of a conversation with one word for each message, as in
// "system user call=a,b result=a:40". A message has 10 tokens, or those after the colon. "summary"
// covers the messages before it. "x~y" is the message x with the stored facts of y.
func scripted(t *testing.T, script string) (*ring.Tail, ring.Window) {
	var log ring.Log[struct{}]
	var describer reader
	w := ring.Window{LiveFrom: 1}
	var lead []ring.HeadMsg
	for word := range strings.FieldsSeq(script) {
		word, size, _ := strings.Cut(word, ":")
		tokens, err := strconv.Atoi(cmp.Or(size, "10"))
		require.NoError(t, err)
		msg := ring.HeadMsg{Seq: log.Last() + 1, Tokens: uint32(tokens)}
		if word == "summary" {
			msg.Seq = 0
		}
		encode := func(word string) []byte {
			return fmt.Appendf(nil, `{"seq":%d,%s,"token_count":%d}`, msg.Seq, fieldsOf(t, word), tokens)
		}
		word, readAs, _ := strings.Cut(word, "~")
		msg.JSON = encode(cmp.Or(readAs, word))
		describer.Describe(&msg)
		msg.JSON = encode(word)
		switch word {
		case "system":
			lead = append(lead, msg)
		case "summary":
			msgs := append(slices.Clone(lead), msg)
			w.Head = &ring.Head{Msgs: msgs, Tokens: ring.TokensOf(msgs), Lead: len(lead), Summary: 1}
			w.LiveFrom = log.Last() + 1
			continue
		}
		log.Append(msg.JSON, msg.Aux, ring.Meta{Tokens: msg.Tokens, Flags: msg.Flags, Version: 1})
	}
	log.SealVersion(1, 0, false)
	var v ring.View[struct{}]
	log.Pending(&v)
	w.Used = ring.Tokens(&v, w)
	return &v.Tail, w
}

func fieldsOf(t *testing.T, word string) string {
	kind, ids, _ := strings.Cut(word, "=")
	if kind == "call" {
		var calls []string
		for id := range strings.SplitSeq(ids, ",") {
			calls = append(calls, `{"id":"`+id+`","type":"function","function":{"name":"f","arguments":"{}"}}`)
		}
		return `"role":"assistant","content":null,"tool_calls":[` + strings.Join(calls, ",") + `]`
	}
	fields, known := map[string]string{
		"system":     `"role":"system","content":"Be kind."`,
		"summary":    `"role":"user","content":"Summary."`,
		"user":       `"role":"user","content":"Go on."`,
		"reply":      `"role":"assistant","content":"Done."`,
		"blank":      `"role":"assistant","content":""`,
		"result":     `"role":"tool","tool_call_id":"` + ids + `","content":"Found."`,
		"reasoning":  `"type":"reasoning","id":"rs_1","summary":[]`,
		"compaction": `"type":"compaction","encrypted_content":"gAAA"`,
		// Claude's code that the provider runs, and a tool of the application.
		"program": `"role":"assistant","content":[{"type":"server_tool_use","id":"` + ids + `","name":"code_execution","input":{}}]`,
		"output": `"role":"assistant","content":[{"type":"code_execution_tool_result","tool_use_id":"` + ids + `","content":{}},` +
			`{"type":"text","text":"Done."}]`,
		"use":        `"role":"assistant","content":[{"type":"tool_use","id":"` + ids + `","name":"f","input":{}}]`,
		"own-result": `"role":"assistant","content":[{"type":"tool_result","tool_use_id":"` + ids + `","content":"7"}]`,
		// Ollama's calls have no ids.
		"unnamed-call":   `"role":"assistant","content":"","tool_calls":[{"function":{"name":"f"}}]`,
		"unnamed-result": `"role":"tool","tool_name":"f","content":"7"`,
		"asks-approval": `"role":"assistant","content":[{"type":"tool-call","toolCallId":"c"},` +
			`{"type":"tool-approval-request","approvalId":"a","toolCallId":"c"}]`,
		"approval": `"role":"tool","content":[{"type":"tool-approval-response","approvalId":"a","approved":true}]`,
		// TanStack AI's finished calls, and the AI SDK's open ones for which 0.12.0 took them.
		"tanstack": `"role":"assistant","parts":[{"type":"tool-call","id":"c","name":"f","arguments":"{}","state":"complete"},` +
			`{"type":"tool-result","toolCallId":"c","content":"7","state":"complete"}]`,
		"tanstack-output": `"role":"assistant","parts":[{"type":"tool-call","id":"c","name":"f","arguments":"{}","state":"complete","output":7}]`,
		"two-open": `"role":"assistant","parts":[{"type":"tool-a","state":"input-available"},` +
			`{"type":"tool-b","toolCallId":"c","state":"input-available"}]`,
		"one-open": `"role":"assistant","parts":[{"type":"tool-a","state":"input-available"}]`,
	}[kind]
	require.True(t, known, word)
	return fields
}

// emptyPlan returns the plan for a script, in which nothing stays yet.
func emptyPlan(t *testing.T, script string, o Options) (*plan, ring.Window) {
	tail, w := scripted(t, script)
	o.Origin = w.LiveFrom
	p := new(plan)
	p.Use(o)
	p.beginPlan(tail, w)
	return p, w
}

// keptPositions returns the positions of a plan in their order.
func keptPositions(p *plan) (list []int) {
	for _, k := range p.kept {
		for pos := k.lo; pos < k.hi; pos++ {
			list = append(list, pos)
		}
	}
	return list
}
