package httpd

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const previewPath = "/v1/contexts/c/context/preview"

type previewedWindow struct {
	Messages   json.RawMessage
	Record     json.RawMessage
	Used       int  `json:"used_tokens"`
	OverBudget bool `json:"over_budget"`
	Kept       int
	ID         string `json:"window_id"`
}

type previewed struct {
	LastSeq int    `json:"last_seq"`
	ID      string `json:"unsaved_id"`
	Version int
	Window  previewedWindow
}

func (g *rig) preview(query, format string, args ...any) (p previewed) {
	g.t.Helper()
	require.NoError(g.t, json.Unmarshal([]byte(g.ok(200, "POST", previewPath+query, fmt.Sprintf(format, args...))), &p))
	return p
}

// plannedChat creates a context with a task and a plan.
func (g *rig) plannedChat(id, config string) {
	g.ok(201, "PUT", "/v1/contexts/"+id, `{"token_budget":1000,"policy":{"strategy":"budget","config":{`+config+`}}}`)
	g.ok(201, "POST", "/v1/contexts/"+id+"/messages", `{"messages":[{"role":"user","content":"TASK"},{"role":"assistant","content":"PLAN"}]}`)
}

const unsavedQuestion = `{"role":"user","content":"go ahead"}`

func unsavedStep(n, tokens int) string {
	return fmt.Sprintf(`{"type":"function_call","call_id":"c%d","name":"read","arguments":"{}"},`+
		`{"type":"function_call_output","call_id":"c%[1]d","output":%q}`, n, strings.Repeat("word ", tokens))
}

func TestPreviewEqualsTheStoredWindow(t *testing.T) {
	g := newRig(t)
	for seed, config := range []string{``, `"keep_first":1,"max_tool_result_tokens":100`, `"keep_tool_results":2`} {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		twin := fmt.Sprint("twin", seed)
		g.plannedChat("c", config)
		g.plannedChat(twin, config)
		g.ok(201, "POST", "/v1/contexts/"+twin+"/messages", `{"message":`+unsavedQuestion+`}`)
		p := g.preview("", `{"messages":[%s],"more":true}`, unsavedQuestion)
		require.Nil(t, p.Window.Messages)
		for n := range 30 {
			const query = "?format=responses&record=true"
			step := unsavedStep(n, 1+random.IntN(300))
			p = g.preview(query, `{"unsaved_id":%q,"messages":[[0,%d],%s]}`, p.ID, 1+2*n, step)
			var stored previewed
			response := g.ok(201, "POST", "/v1/contexts/"+twin+"/messages"+query+"&window=true", `{"messages":[`+step+`]}`)
			require.NoError(t, json.Unmarshal([]byte(response), &stored))
			require.Equal(t, string(stored.Window.Messages), string(p.Window.Messages), "step %d with %s", n, config)
			require.Equal(t, string(stored.Window.Record), string(p.Window.Record), "step %d with %s", n, config)
			require.Equal(t, 2, p.LastSeq)
		}
		require.NotContains(t, g.ok(200, "GET", "/v1/contexts/c/context?format=responses", ""), "go ahead")
		require.Less(t, g.do("POST", "/v1/contexts/c/purge", "").status, 300)
	}
}

func TestPreviewWithoutHistoryHasTheStoredVersion(t *testing.T) {
	g := newRig(t)
	g.plannedChat("c", "")
	const body = `{"history":false,"messages":[%s]}`
	before := g.preview("", body, unsavedQuestion)
	g.ok(200, "DELETE", "/v1/contexts/c/messages/msg_2", "")
	after := g.preview("", body, unsavedQuestion)
	require.Greater(t, after.Version, before.Version)
	var stored struct{ Version int }
	require.NoError(t, json.Unmarshal([]byte(g.ok(200, "GET", "/v1/contexts/c", "")), &stored))
	require.Equal(t, stored.Version, after.Version)
}

func TestPreviewFollowsTheContext(t *testing.T) {
	g := newRig(t)
	g.plannedChat("c", "")
	g.plannedChat("other", "")
	const same = `{"unsaved_id":%q,"messages":[[0,1]]}`
	first := g.preview("?since=", `{"messages":[%s]}`, unsavedQuestion)
	g.refused(409, "conflict", "POST", "/v1/contexts/other/context/preview", fmt.Sprintf(same, first.ID))
	p := g.preview("?since="+first.Window.ID, same, first.ID)
	require.Equal(t, 3, p.Window.Kept)
	g.refused(409, "conflict", "POST", previewPath, fmt.Sprintf(same, first.ID))

	require.Less(t, g.do("POST", "/v1/contexts/other/purge", "").status, 300)
	p = g.preview("", same, p.ID)
	// A list may have a copy of the purged message.
	require.Less(t, g.do("POST", "/v1/contexts/c/messages/purge?seq=2", "").status, 300)
	g.refused(409, "conflict", "POST", previewPath, fmt.Sprintf(same, p.ID))
	p = g.preview("", `{"messages":[%s]}`, unsavedQuestion)
	require.Regexp(t, "TASK.*go ahead", string(p.Window.Messages))
	require.NotContains(t, string(p.Window.Messages), "PLAN")

	g.ok(200, "PUT", "/v1/contexts/c", `{"policy":{"strategy":"budget","config":{"max_tool_result_tokens":100}}}`)
	g.refused(409, "conflict", "POST", previewPath, fmt.Sprintf(same, p.ID))

	p = g.preview("", `{"messages":[%s]}`, unsavedQuestion)
	require.Less(t, g.do("POST", "/v1/contexts/c/purge", "").status, 300)
	g.refused(404, "context_not_found", "POST", previewPath, fmt.Sprintf(same, p.ID))
	g.plannedChat("c", `"max_tool_result_tokens":100`)
	g.refused(409, "conflict", "POST", previewPath, fmt.Sprintf(same, p.ID))
}

// A node that does not lead asks twice for so large a window, with the same id.
func TestPreviewThroughAnyNode(t *testing.T) {
	nodes := newTestCluster(t, 2).nodes
	nodes[0].plannedChat("c", "")
	p := nodes[0].preview("", `{"more":true,"messages":[{"role":"user","content":%q,"token_count":1}]}`, strings.Repeat("x", usualAllowance/32))
	for _, node := range nodes {
		p = node.preview("", `{"unsaved_id":%q,"messages":[[0,1]%s]}`, p.ID, strings.Repeat(",[0,1]", 40))
		require.Greater(t, len(p.Window.Messages), usualAllowance)
	}
}

func TestPreviewWithoutHistory(t *testing.T) {
	g := newRig(t)
	g.plannedChat("c", `"keep_first":1,"max_tool_result_tokens":100`)
	list := `{"role":"user","content":"SUMMARY"},{"role":"user","content":"REDACTED"}`
	list += strings.Repeat(`,{"role":"assistant","content":"-","token_count":200},`+unsavedQuestion, 20)
	p := g.preview("", `{"history":false,"summaries":1,"messages":[%s,%s]}`, list, unsavedStep(1, 2000))
	require.Regexp(t, "SUMMARY.*REDACTED.*tokens omitted", string(p.Window.Messages))
	require.NotRegexp(t, "TASK|from seq", string(p.Window.Messages))
	require.LessOrEqual(t, p.Window.Used, 1000)
}

func TestPreviewBeyondTheBudget(t *testing.T) {
	g := newRig(t)
	g.plannedChat("c", "")
	const query = "?budget_tokens=1000"
	paste := `{"role":"user","content":"-","token_count":2000}`
	require.True(t, g.preview(query, `{"messages":[%s]}`, paste).Window.OverBudget)
	require.True(t, g.preview(query, `{"messages":[%s,%s]}`, paste, unsavedStep(1, 10)).Window.OverBudget)
	require.True(t, g.preview("", `{"messages":[%s,%s]}`, unsavedQuestion, unsavedStep(1, 2000)).Window.OverBudget)

	// The step fits by itself, but not beside the instructions of the request before.
	step := unsavedStep(1, 600)
	require.False(t, g.preview(query, `{"messages":[%s,%s]}`, unsavedQuestion, step).Window.OverBudget)
	p := g.preview(query, `{"messages":[%s],"instructions":%q}`, unsavedQuestion, strings.Repeat("word ", 600))
	response := g.refused(422, "budget_too_small", "POST", previewPath+query, fmt.Sprintf(`{"unsaved_id":%q,"messages":[[0,1],%s]}`, p.ID, step))
	require.Contains(t, string(response.body), "max_tool_result_tokens")
}

func TestPreviewRejectsBadInput(t *testing.T) {
	g := newRig(t)
	g.plannedChat("c", "")
	p := g.preview("", `{"messages":[%s]}`, unsavedQuestion+strings.Repeat(","+unsavedQuestion, 99))
	with := func(list string) string { return fmt.Sprintf(`{"unsaved_id":%q,"messages":[%s]}`, p.ID, list) }
	for _, body := range []string{
		`{}`, `[]`, `{"messages":[],"history":false}`, `{"messages":[],"summaries":-1}`, `{"messages":[[0,1]]}`,
		with(`null`), with(`{}`), with(`[]`), with(`[1,1]`), with(`[-1,1]`), with(`[0,101]`), with(`[0,1,2]`), with(`["0",1]`),
	} {
		g.refused(400, "invalid_message", "POST", previewPath, body)
	}
	g.refused(400, "invalid_query", "POST", previewPath+"?recall_tokens=100", with(""))
	most := "[0,100]" + strings.Repeat(",[0,100]", 99)
	g.refused(413, "payload_too_large", "POST", previewPath, with(most+",[0,1]"))
	require.Contains(t, g.ok(200, "POST", previewPath, with(most)), `"seq":10002`)
}
