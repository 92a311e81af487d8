package httpd

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/run"
	"github.com/fastpaca/context-store/store/turn/record"
)

func stepBody(field string, seq uint64, id, text string) string {
	return fmt.Sprintf(`{%q:%d,"message":%s}`, field, seq, msg(id, "assistant", text))
}

// addSteps stores a step for each text, and returns the seq of the last one.
func (c *chatRig) addSteps(after uint64, id string, texts ...string) uint64 {
	c.t.Helper()
	for _, text := range texts {
		response := c.ok(200, "POST", c.base+"/steps", stepBody("after_seq", after, id, text))
		after = jsonscan.ParseFields([]byte(response)).Number("seq")
	}
	return after
}

func (c *chatRig) addQuestion(id string) uint64 {
	response := c.ok(201, "POST", c.base+"/messages?create=true", `{"message":`+msg(id, "user", id)+`}`)
	return jsonscan.ParseFields([]byte(response)).Number("seq")
}

func (c *chatRig) getFields(path string) jsonscan.Fields {
	c.t.Helper()
	return jsonscan.ParseFields([]byte(c.ok(200, "GET", c.base+path, "")))
}

// joinedTexts returns the text of each message of a page.
func joinedTexts(page jsonscan.Fields) (all []string) {
	for _, message := range jsonscan.List(page.Get("messages")) {
		text := ""
		for _, part := range jsonscan.List(jsonscan.Lookup(message, "parts")) {
			text += jsonscan.String(jsonscan.Lookup(part, "text"))
		}
		all = append(all, text)
	}
	return all
}

func (c *chatRig) liveTexts() string {
	return strings.Join(joinedTexts(c.getFields("/messages?view=live")), " ")
}

// chatWithRun returns the chat "q1 ABC q2", whose reply has the id a and the seqs 2 to 4.
func chatWithRun(g *rig, id string) *chatRig {
	c := &chatRig{g, "/v1/contexts/" + id}
	c.addSteps(c.addQuestion("q1"), "a", "A", "B", "C")
	c.addQuestion("q2")
	return c
}

func TestRunIsOneMessage(t *testing.T) {
	g := newRig(t)
	other := `{"message":` + msg("a", "assistant", "X") + `}`
	for i, step := range []struct{ method, path, body, want string }{
		{"PUT", "/messages/a", other, "q1 X q2"},
		{"POST", "/messages/upsert", other, "q1 X q2"},
		{"DELETE", "/messages/a", "", "q1 q2"},
		{"DELETE", "/messages?seq=4", "", "q1 q2"},
		{"POST", "/messages/a/purge", "", "q1 q2"},
		{"POST", "/messages/purge?seq=4", "", "q1 q2"},
		{"POST", "/rewrite", `{"from":"a"}`, "q1"},
		{"POST", "/rewrite", `{"from_seq":4}`, "q1"},
		{"POST", "/steps", stepBody("replace_seq", 2, "a", "X"), "q1 XBC q2"},
		{"POST", "/steps", stepBody("after_seq", 4, "a", "D"), "q1 ABCD q2"},
	} {
		for _, summarized := range []bool{false, true} {
			c := chatWithRun(g, fmt.Sprintf("c%d-%t", i, summarized))
			c.ok(200, "POST", c.base+"/steps", stepBody("replace_seq", 3, "a", "B")) // the newest seq is in the middle
			if summarized {
				c.ok(200, "POST", c.base+"/summaries", `{"through_seq":2,"messages":[`+msg("s", "user", "s")+`]}`)
			}
			c.do(step.method, c.base+step.path, step.body).want(t, 200, 202)
			require.Equal(t, step.want, c.liveTexts(), step)
			if !summarized {
				require.Equal(t, step.want, strings.Join(joinedTexts(c.getFields("/context")), " "), step)
			}
			if strings.Contains(step.path, "purge") {
				require.NotRegexp(t, `"[ABC]"`, c.ok(200, "GET", c.base+"/messages", ""), step)
			}
		}
	}

	c := chatWithRun(g, "read")
	whole := c.getFields("/messages/a").Get("message")
	require.Equal(t, jsonscan.List(c.getFields("/messages?view=live").Get("messages"))[1], whole)
	require.NotContains(t, string(whole), "fastpaca_")
	require.Contains(t, c.ok(200, "PUT", c.base+"/messages/a", `{"message":`+string(whole)+`}`), `"skipped"`)
	require.Equal(t, []string{"q1", "A", "B", "C", "q2"}, joinedTexts(c.getFields("/messages?view=live&steps=true")))
	require.Equal(t, []string{"q1", "ABC", "q2"}, joinedTexts(c.getFields("/messages?view=live&format=ai-sdk&from_seq=-2")))
	for query, want := range map[string]int{"": 3, "order=asc": 3, "after=a": 1, "after=a&order=asc": 1} {
		page := c.ok(200, "GET", "/v1/conversations/read/items?"+query, "")
		require.Len(t, jsonscan.List(jsonscan.Lookup([]byte(page), "data")), want, query)
	}
	c.fork("read", `{"id":"copy","through":"a"}`)
	c.base = "/v1/contexts/copy"
	c.addSteps(4, "a", "D")
	require.Equal(t, "q1 ABCD", c.liveTexts())
}

func TestWindowJoinsRuns(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	require.JSONEq(t, string(c.getFields("/messages?view=live").Get("messages")), string(c.getFields("/context").Get("messages")))
	for query, seqs := range map[string]string{"ai-sdk": "[1,4,5]", "ai-sdk&steps=true": "[1,2,3,4,5]"} {
		require.Equal(t, seqs, string(c.getFields("/context?explain=true&format="+query).Get("seqs")), query)
	}
	saved := c.ok(200, "POST", c.base+"/messages/upsert", `{"messages":`+string(c.getFields("/context?format=ai-sdk").Get("messages"))+`}`)
	require.Equal(t, 3, strings.Count(saved, "skipped"))

	for i, format := range []string{"", "&format=ai-sdk"} {
		c = chatWithRun(c.rig, fmt.Sprint("c", i))
		last := c.addSteps(5, "b", "D")
		held := c.getFields("/context?record=true&since=" + format)
		require.Equal(t, []string{"q1", "ABC", "q2", "D"}, joinedTexts(held))
		require.EqualValues(t, 4, held.Number("stable_messages"))
		require.Equal(t, "[[1,6]]", string(held.Object("record").Get("sent")))

		// Messages that only share an id are no run.
		c.addSteps(last, "b", "E")
		twins := `{"messages":[` + msg("t", "assistant", "X") + "," + msg("t", "assistant", "Y") + `]}`
		response := c.ok(201, "POST", c.base+"/messages?window=true&since="+held.Text("window_id")+format, twins)
		changed := jsonscan.ParseFields([]byte(response)).Object("window")
		require.EqualValues(t, 3, changed.Number("kept"))
		require.Equal(t, []string{"DE", "X", "Y"}, joinedTexts(changed))
	}
}

func TestCutWindowJoinsItsSteps(t *testing.T) {
	c := newChat(t)
	c.ok(200, "PUT", c.base, `{"token_budget":400,"policy":{"strategy":"budget","config":{"max_tool_result_tokens":50}}}`)
	const step = `{"after_seq":%d,"message":{"id":"a","role":"assistant","parts":[{"type":"step-start"},` +
		`{"type":"tool-read","toolCallId":"same","state":"output-available","input":{},"output":%q}]}}`
	for seq := c.addQuestion("q"); seq <= 9; seq++ {
		c.ok(200, "POST", c.base+"/steps", fmt.Sprintf(step, seq, strings.Repeat("word ", 200)))
	}
	steps := len(joinedTexts(c.getFields("/context?steps=true"))) - 1
	require.True(t, 1 < steps && steps < 9, steps)
	for _, query := range []string{"", "?format=ai-sdk"} {
		messages := jsonscan.List(c.getFields("/context" + query).Get("messages"))
		require.Len(t, messages, 2)
		require.Equal(t, steps, strings.Count(string(messages[1]), "tokens omitted"))
	}
	// Adapters of other frameworks look up the calls and results by the seq of the joined message.
	require.Equal(t, "[1"+strings.Repeat(",10", 2*steps)+"]", string(c.getFields("/context?format=openai&explain=true").Get("seqs")))
}

func TestPagesOfRuns(t *testing.T) {
	c := newChat(t)
	random := rand.New(rand.NewPCG(1, 2))
	var want []string
	for n := range 8 {
		question := fmt.Sprint("q", n)
		steps := strings.Split("ABCDE"[:1+random.IntN(5)], "")
		seq := c.addSteps(c.addQuestion(question), fmt.Sprint("a", n), steps...)
		if random.IntN(2) == 0 {
			c.ok(200, "POST", c.base+"/steps", stepBody("replace_seq", seq+1-uint64(len(steps)), fmt.Sprint("a", n), "A"))
		}
		want = append(want, question, strings.Join(steps, ""))
	}
	for limit := 1; limit <= 5; limit++ {
		page := func(name string, seq any) jsonscan.Fields {
			return c.getFields(fmt.Sprintf("/messages?view=live&limit=%d&%s=%d", limit, name, seq))
		}
		var forward, backward []string
		for from := uint64(1); from > 0; {
			p := page("from_seq", from)
			forward, from = append(forward, joinedTexts(p)...), p.Number("next_seq")
		}
		for before := uint64(1000); before > 0; {
			p := page("before_seq", before)
			backward, before = slices.Concat(joinedTexts(p), backward), p.Number("prev_seq")
		}
		require.Equal(t, want, forward)
		require.Equal(t, want, backward)
		for back := limit; back <= len(want); back++ {
			require.Equal(t, want[len(want)-back:][:limit], joinedTexts(page("from_seq", -back)))
		}
	}
}

func TestStepsAreRejected(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	for _, body := range []string{
		stepBody("after_seq", 1, "a", "again"), stepBody("after_seq", 3, "a", "again"), stepBody("after_seq", 2, "b", "splits"),
		stepBody("after_seq", 9, "a", "beyond"), stepBody("replace_seq", 1, "a", "question"),
		`{"after_id":"q1",` + stepBody("after_seq", 5, "b", "of another chat")[1:],
		`{"if_version":1,` + stepBody("after_seq", 4, "a", "stale")[1:],
	} {
		c.refused(409, "conflict", "POST", c.base+"/steps", body)
	}
	for _, body := range []string{
		`{}`, stepBody("after_seq", 0, "a", "x"), stepBody("after_seq", 4, "", "x"), `{"after_seq":4,"message":` + msg("a", "user", "x") + `}`,
		`{"after_seq":4,"message":{"id":"a","role":"assistant","content":"x"}}`,
		`{"replace_seq":4,` + stepBody("after_seq", 4, "a", "x")[1:], `{"record":1,` + stepBody("after_seq", 4, "a", "x")[1:],
	} {
		c.refused(400, "invalid_message", "POST", c.base+"/steps", body)
	}
	for i, full := range []run.Mark{{ID: "b", Step: run.MaxSteps - 1}, {ID: "c", Offset: run.MaxBytes - 100}} {
		last := full.Attach(jsonscan.ParseFields([]byte(msg(full.ID, "assistant", full.ID))))
		c.ok(201, "POST", c.base+"/messages", `{"message":`+string(last)+`}`)
		rejection := c.refused(413, "payload_too_large", "POST", c.base+"/steps", stepBody("after_seq", uint64(6+i), full.ID, "x"))
		require.Contains(t, rejection.message(), "continue in a new reply")
	}
	require.Equal(t, "q1 ABC q2 b c", c.liveTexts())
}

func TestStepsOnAnyNode(t *testing.T) {
	for i, g := range newTestCluster(t, 3).nodes {
		c := &chatRig{g, fmt.Sprint("/v1/contexts/c", i)}
		c.addQuestion("q")
		for key, body := range []string{`{"record":{"sent":[[1,1]]},` + stepBody("after_seq", 1, "a", "A")[1:], stepBody("replace_seq", 2, "a", "B")} {
			for range 2 { // the second is a retry
				text := c.do("POST", c.base+"/steps?window=true", body, fmt.Sprint("Idempotency-Key: k", key)).want(t, 200)
				response := jsonscan.ParseFields([]byte(text))
				require.EqualValues(t, 2+key, response.Number("seq"))
				require.Equal(t, []string{"q", "AB"[key:][:1]}, joinedTexts(response.Object("window")))
			}
		}
		want := &record.Record{Seq: 3, Source: record.SourceClient, Sent: record.Seqs{{1, 1}}}
		require.Equal(t, want, record.Of(c.getFields("/messages/a").Get("message")))
	}
}

// TestRunIsRestoredByItsLastStep undoes a regeneration as clients do that know no steps.
func TestRunIsRestoredByItsLastStep(t *testing.T) {
	c := newChat(t)
	c.addQuestion("q")
	const count = 600 // more than one command restores
	var steps [][]byte
	for n := range uint64(count) {
		steps = append(steps, run.Mark{ID: "a", Step: n}.Attach(jsonscan.ParseFields([]byte(msg("a", "assistant", fmt.Sprint(n))))))
	}
	c.ok(201, "POST", c.base+"/messages", `{"messages":`+string(jsonscan.AppendList(nil, steps))+`}`)
	before := c.liveTexts()
	c.ok(200, "POST", c.base+"/rewrite", `{"from":"a"}`)
	body := fmt.Sprintf(`{"from":"q","messages":[%s,%s]}`, msg("q", "user", "q"), c.getFields(fmt.Sprint("/messages?seq=", count+1)).Get("message"))
	for range 2 { // the second is a retry
		c.do("POST", c.base+"/rewrite", body, "Idempotency-Key: k").want(t, 200)
		require.Equal(t, before, c.liveTexts())
	}

	// They append what does not fit into the rewrite.
	c.ok(200, "POST", c.base+"/rewrite", `{"from":"a"}`)
	body = fmt.Sprintf(`{"messages":[%s,%s]}`, c.loggedMessage(count+1), msg("q2", "user", "q2"))
	for range 2 {
		c.do("POST", c.base+"/messages", body, "Idempotency-Key: rest").want(t, 201)
		require.Equal(t, before+" q2", c.liveTexts())
	}
}

func TestRunIsRestoredStepByStep(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	c.ok(200, "POST", c.base+"/rewrite", `{"from":"a"}`)
	for _, seq := range []int{2, 3, 3, 4, 4} { // with retries
		c.do("POST", c.base+"/messages", `{"messages":[`+c.loggedMessage(seq)+`]}`, fmt.Sprint("Idempotency-Key: k", seq)).want(t, 201)
	}
	require.Equal(t, "q1 ABC", c.liveTexts())
}

func TestStepsWaitForTheUpgrade(t *testing.T) {
	c := &chatRig{storeAt(t, state.RulesContract), "/v1/contexts/chat"}
	c.refused(404, "not_found", "POST", c.base+"/steps", stepBody("after_seq", c.addQuestion("q"), "a", "A"))
	require.Equal(t, "q", c.liveTexts())
}

func TestPurgeBySeqErasesAllOfAReplacedRun(t *testing.T) {
	g := newRig(t)
	for seq := 2; seq <= 4; seq++ {
		c := chatWithRun(g, fmt.Sprint("c", seq))
		c.ok(200, "POST", c.base+"/steps", stepBody("replace_seq", 3, "a", "B"))
		c.ok(200, "PUT", c.base+"/messages/a", `{"message":`+msg("a", "assistant", "X")+`}`)
		c.do("POST", fmt.Sprint(c.base, "/messages/purge?seq=", seq), "").want(t, 200, 202)
		require.NotRegexp(t, `"[ABC]"`, c.ok(200, "GET", c.base+"/messages", ""), seq)
		require.Equal(t, "q1 X q2", c.liveTexts())
	}
}

// loggedMessage returns a message of the log, as the server has written it.
func (c *chatRig) loggedMessage(seq int) string {
	return string(c.getFields(fmt.Sprint("/messages?seq=", seq)).Get("message"))
}

func TestRewriteMayLeaveOutSteps(t *testing.T) {
	g := newRig(t)
	for want, first := range map[string]int{"AC": 2, "BC": 3} {
		c := chatWithRun(g, want)
		c.ok(200, "POST", c.base+"/rewrite", fmt.Sprintf(`{"from":"a","messages":[%s,%s]}`, c.loggedMessage(first), c.loggedMessage(4)))
		require.Equal(t, "q1 "+want, c.liveTexts())
	}
}

// A program that knows no steps reads one from the tail or a window, changes it, and saves it by its id.
func TestSavedStepReplacesOnlyItself(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	c.ok(200, "PUT", c.base+"/messages/a", `{"message":`+strings.Replace(c.loggedMessage(4), `"C"`, `"Z"`, 1)+`}`)
	require.Equal(t, "q1 ABZ q2", c.liveTexts())

	var step map[string]any
	require.NoError(t, json.Unmarshal([]byte(strings.Replace(c.loggedMessage(3), `"B"`, `"Y"`, 1)), &step))
	delete(step, "token_count")
	sorted, err := json.MarshalIndent(map[string]any{"message": step}, "", " ")
	require.NoError(t, err)
	for _, status := range []string{"replaced", "skipped"} {
		require.Contains(t, c.ok(200, "POST", c.base+"/messages/upsert", string(sorted)), status)
		require.Equal(t, "q1 AYZ q2", c.liveTexts())
	}
}

func TestReplacedStepKeepsTheWholeCopyInASummary(t *testing.T) {
	c := newChat(t)
	last := c.addSteps(c.addQuestion("q"), "a", "A", "B")
	c.ok(200, "POST", c.base+"/compact", `{"replacement":`+string(c.getFields("/messages?view=live").Get("messages"))+`}`)
	c.addSteps(last, "a", "C")
	c.ok(200, "POST", c.base+"/steps", stepBody("replace_seq", last, "a", "Y"))
	c.ok(200, "POST", c.base+"/steps", stepBody("replace_seq", last-1, "a", "X"))
	require.Equal(t, []string{"q", "XYC"}, joinedTexts(c.getFields("/context")))
	require.Equal(t, "q XYC", c.liveTexts())
}

func TestUpsertOfAWindowWithSteps(t *testing.T) {
	c := chatWithRun(newRig(t), "chat")
	path := c.base + "/messages/upsert"
	window := `{"messages":` + string(c.getFields("/context?format=ai-sdk&steps=true").Get("messages")) + `}`
	require.Equal(t, 5, strings.Count(c.ok(200, "POST", path, window), "skipped"))
	for range 2 { // the second is a retry
		response := c.do("POST", path, strings.Replace(window, `"B"`, `"Y"`, 1), "Idempotency-Key: k").want(t, 200)
		require.Contains(t, string(jsonscan.List(jsonscan.Lookup([]byte(response), "results"))[2]), "replaced")
		require.Equal(t, "q1 AYC q2", c.liveTexts())
	}
	whole, step := msg("a", "assistant", "X"), c.loggedMessage(4)
	for _, pair := range []string{step + "," + step, whole + "," + step, step + "," + whole} {
		c.refused(400, "invalid_message", "POST", path, `{"messages":[`+pair+`]}`)
	}
	c.ok(200, "PUT", c.base+"/messages/a", `{"message":`+whole+`}`)
	c.refused(409, "conflict", "POST", path, window)
	require.Equal(t, "q1 X q2", c.liveTexts())

	c.base = "/v1/contexts/copy"
	c.addQuestion("q1")
	c.ok(200, "POST", c.base+"/messages/upsert", window)
	require.Equal(t, "q1 ABC q2", c.liveTexts())
}
