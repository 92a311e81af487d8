package gateway

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var seamSeeds = flag.Uint64("seam-seeds", 30, "the conversations of TestRolesAlternate")

// strictOrder is what the templates of Mistral and Gemma accept, in the letters of roleOrder.
var strictOrder = regexp.MustCompile(`^s?(u(cr+)*a)*u(cr+)*$`)

// oneReply matches the items of Responses that a server makes one message with calls.
var oneReply = regexp.MustCompile(`a?c+`)

// roleOrder returns a letter for each message: system, user, assistant, call or result.
func (c *call) roleOrder() (order string) {
	if c.body["system"] != nil || c.body["instructions"] != nil {
		order = "s"
	}
	for _, element := range c.list() {
		m := element.(doc)
		parts, _ := m["content"].([]any)
		has := func(typ string) bool {
			return slices.ContainsFunc(parts, func(p any) bool { return p.(doc)["type"] == typ })
		}
		switch {
		case m["type"] == "reasoning":
		case m["tool_calls"] != nil, m["type"] == "function_call", has("tool_use"):
			order += "c"
		case has("tool_result") && has("text"):
			order += "ru"
		case m["role"] == "tool", m["type"] == "function_call_output", has("tool_result"):
			order += "r"
		default:
			order += m["role"].(string)[:1]
		}
	}
	if c.URL.Path == responses {
		return oneReply.ReplaceAllString(order, "c")
	}
	return order
}

func system(text string) doc { return doc{"role": "system", "content": text} }

// prompted returns a request with a system prompt, as its protocol usually has one.
func prompted(path, prompt string, said ...doc) doc {
	switch path {
	case messages:
		return doc{"model": "m", "system": prompt, "messages": said}
	case responses:
		return doc{"model": "m", "instructions": prompt, "input": said}
	}
	return doc{"model": "m", "messages": append([]doc{system(prompt)}, said...)}
}

// toolStep returns a call with some text, and its result.
func toolStep(path, id, text, result string) []doc {
	switch path {
	case messages:
		return []doc{
			{"role": "assistant", "content": []doc{{"type": "text", "text": text}, {"type": "tool_use", "id": id, "name": "lookup", "input": doc{}}}},
			toolResult(path, id, result),
		}
	case responses:
		return []doc{assistant(text), {"type": "function_call", "call_id": id, "name": "lookup", "arguments": "{}"}, toolResult(path, id, result)}
	}
	calls := []doc{{"id": id, "type": "function", "function": doc{"name": "lookup", "arguments": "{}"}}}
	return []doc{{"role": "assistant", "content": text, "tool_calls": calls}, toolResult(path, id, result)}
}

func toolResult(path string, id any, text string) doc {
	return map[string]doc{
		chat:      {"role": "tool", "tool_call_id": id, "content": text},
		messages:  {"role": "user", "content": []doc{{"type": "tool_result", "tool_use_id": id, "content": text}}},
		responses: {"type": "function_call_output", "call_id": id, "output": text},
	}[path]
}

// live returns the messages of the live view.
func (g *rig) live(id string) (all []doc) {
	for _, m := range g.ok("GET", contextPath(id)+"/messages?view=live&limit=1000", nil).body["messages"].([]any) {
		all = append(all, m.(doc))
	}
	return all
}

// lastSent returns the seqs that the model got in the newest turn, by its record.
func lastSent(live []doc) (seqs []float64) {
	for _, run := range live[len(live)-1]["metadata"].(doc)["fastpaca_turn"].(doc)["sent"].([]any) {
		for seq := run.([]any)[0].(float64); seq <= run.([]any)[1].(float64); seq++ {
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// orderly is a generated conversation that has one system prompt, and whose roles alternate.
type orderly struct {
	*rig
	rng  *rand.Rand
	id   string
	said int
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// text returns a text with a tag of its own. Some are pastes that fill most of the budget.
func (o *orderly) text() string {
	o.said++
	return fmt.Sprintf("#m%d.", o.said) + strings.Repeat(" word", oneOf(o.rng, 1, 3, 5, 5, 10, 10, 20, 20, 40, 300))
}

// grow appends some exchanges, each in the format of any protocol.
func (o *orderly) grow() {
	var said []doc
	for range 1 + o.rng.IntN(3) {
		said = append(said, user(o.text()))
		path := oneOf(o.rng, protocols...)
		for range o.rng.IntN(3) {
			said = append(said, toolStep(path, fmt.Sprint("call_", o.said), o.text(), "17")...)
		}
		said = append(said, assistant(oneOf(o.rng, o.text(), o.text(), o.text(), "")))
	}
	for i, m := range said {
		m["id"] = fmt.Sprint("m", o.said, "-", i)
	}
	o.ok("POST", contextPath(o.id)+"/messages", doc{"messages": said})
}

// operate applies a random operation to one of the newer messages.
func (o *orderly) operate() {
	live, path := o.live(o.id), contextPath(o.id)
	m := oneOf(o.rng, live[max(len(live)-8, 0):]...)
	summary := []doc{oneOf(o.rng, user, assistant, system)("Summary.")}
	switch o.rng.IntN(9) {
	case 0, 1:
		o.ok("POST", fmt.Sprint(path, "/messages/purge?seq=", m["seq"]), nil)
	case 2:
		o.ok("DELETE", fmt.Sprint(path, "/messages?seq=", m["seq"]), nil)
	case 3, 4:
		res := o.do("POST", path+"/summaries", doc{"through_seq": m["seq"], "messages": summary})
		require.Contains(o.t, []int{200, 201, 409}, res.status, res.text) // an earlier one may cover more
	case 5:
		o.ok("POST", path+"/compact", doc{"replacement": summary})
	case 6:
		o.ok("POST", path+"/rewrite", doc{"from_seq": m["seq"], "messages": []doc{assistant(o.text())}})
	case 7:
		o.ok("PUT", fmt.Sprint(path, "/messages/", live[len(live)-1]["id"]), doc{"message": assistant(o.text())})
	case 8:
		o.id += "f"
		o.eventually(func() bool { return o.ok("POST", path+"/fork", doc{"id": o.id}).status != 202 })
	}
}

// ask makes a turn, and checks that the model got the texts that the record lists.
func (o *orderly) ask() *call {
	path, window := oneOf(o.rng, protocols...), oneOf(o.rng, "", "", "recall_tokens=100")
	o.next(func(r *reply) { r.say("Fine.") })
	body := prompted(path, oneOf(o.rng, "Be brief.", "Be kind."), user(o.text()))
	o.ok("POST", path, body, "X-Fastpaca-Context", o.id, "X-Fastpaca-Window", window)
	got, live := o.last(), o.live(o.id)
	sent := lastSent(live)
	for _, m := range live {
		tag := tagPattern.FindString(fmt.Sprint(m["content"]))
		listed := slices.Contains(sent, m["seq"].(float64))
		if tag != "" && (listed || window == "") {
			require.Equal(o.t, listed, strings.Contains(string(got.raw), tag+"."), "%s, %s: %s", o.id, tag, got.raw)
		}
	}
	require.LessOrEqual(o.t, strings.Count(string(got.raw), "Be brief."), 1, o.id)
	return got
}

// generateTurns visits the requests that the model gets in the conversation of a seed.
func (g *rig) generateTurns(seed uint64, visit func(*call)) {
	o := &orderly{rig: g, rng: rand.New(rand.NewPCG(seed, 0)), id: fmt.Sprint("seed-", seed)}
	strategies := []string{"budget", "summarize", "last_n", "skip_parts", "manual"}
	strategy := strategies[seed%uint64(len(strategies))]
	config := oneOf(o.rng, doc{}, doc{"keep_first": 1}, doc{"keep_first": 2}, doc{"keep_tool_results": 1})
	if strategy == "last_n" || strategy == "skip_parts" {
		config["limit"] = 2 + o.rng.IntN(12)
	}
	g.ok("PUT", contextPath(o.id), doc{"token_budget": oneOf(o.rng, 500, 1000), "policy": doc{"strategy": strategy, "config": config}})
	if o.rng.IntN(3) > 0 {
		g.ok("POST", contextPath(o.id)+"/messages", doc{"message": system("Be brief.")})
	}
	for range 6 {
		o.grow()
		o.operate()
		visit(o.ask())
	}
}

func TestRolesAlternate(t *testing.T) {
	g := newRig(t, 1)
	for seed := range *seamSeeds {
		g.generateTurns(seed, func(c *call) {
			require.Regexp(t, strictOrder, c.roleOrder(), "seed %d: %s", seed, strings.ReplaceAll(string(c.raw), " word", ""))
		})
	}
}

func TestSeamsOfRequests(t *testing.T) {
	g := newRig(t, 1)
	g.each("prompt", func(g *rig, path, id string) {
		// The budget has room for the prompt only once.
		long := "Sell parts." + strings.Repeat(" word", 600)
		g.ok("PUT", contextPath(id), doc{"token_budget": 1000, "policy": "budget"})
		g.ok("POST", contextPath(id)+"/messages", doc{"messages": []doc{system(long), user("q"), assistant("a")}})
		for _, prompt := range []string{long, "Be brief."} {
			res := g.ok("POST", path, prompted(path, prompt, user("more")), "X-Fastpaca-Context", id)
			require.Regexp(g.t, "^s(ua)+u$", g.last().roleOrder())
			require.Equal(g.t, 1, strings.Count(string(g.last().raw), long))
			require.Contains(g.t, string(g.last().raw), prompt)
			require.Subset(g.t, lastSent(g.live(id)), []float64{1, 2, 3})
			if path == responses {
				require.Equal(g.t, prompt, res.body["instructions"])
			}
		}
	})
	g.each("replaced", func(g *rig, path, id string) {
		g.ok("POST", chat, prompted(chat, "Old.", user("a")), "X-Fastpaca-Context", id)
		g.ok("POST", path, prompted(path, "New.", user("b")), "X-Fastpaca-Context", id)
		require.Equal(g.t, "suau", g.last().roleOrder())
		require.NotContains(g.t, string(g.last().raw), "Old.")
		require.Equal(g.t, []float64{2, 3, 4}, lastSent(g.live(id)))
		g.turn(responses, id, doc{"instructions": ""}, "c")
		require.Contains(g.t, string(g.last().raw), "Old.")
	})
	g.each("second-prompt", func(g *rig, path, id string) {
		g.ok("POST", contextPath(id)+"/messages?create=true", doc{"messages": []doc{system("First."), system("Second.")}})
		g.ok("POST", path, prompted(path, "Second.", user("q")), "X-Fastpaca-Context", id)
		require.Equal(g.t, "su", g.last().roleOrder())
		require.Equal(g.t, 1, strings.Count(string(g.last().raw), "Second."))
		require.Equal(g.t, []float64{1, 2, 3}, lastSent(g.live(id)))
	})
	g.each("purged-copy", func(g *rig, path, id string) {
		said := []string{"q1", "re: q1", "secret", "a2", "q3", "re: q3", "q4"}
		recorded := []string{"X-Fastpaca-Context", id, "X-Fastpaca-History", "record"}
		g.ok("POST", path, request(path, nil, said[:5]...), recorded...)
		g.ok("POST", contextPath(id)+"/messages/purge?seq=3", nil)
		g.ok("POST", path, request(path, nil, said...), recorded...)
		require.Regexp(g.t, strictOrder, g.last().roleOrder())
		require.NotContains(g.t, string(g.last().raw), "secret")
	})
	g.each("own-order", func(g *rig, path, id string) {
		g.ok("POST", path, prompted(path, "Be brief.", user("a"), user("b")), "X-Fastpaca-Context", id)
		g.ok("POST", path, prompted(path, "Be kind.", user("c")), "X-Fastpaca-Context", id)
		require.Equal(g.t, "suuau", g.last().roleOrder())
	})
}
