package testnode

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// LastSent returns the seqs that the model got in the newest turn, by its record.
func LastSent(live []Doc) (seqs []float64) {
	for _, run := range live[len(live)-1]["metadata"].(Doc)["fastpaca_turn"].(Doc)["sent"].([]any) {
		for seq := run.([]any)[0].(float64); seq <= run.([]any)[1].(float64); seq++ {
			seqs = append(seqs, seq)
		}
	}
	return seqs
}

// orderly is a generated conversation that has one system prompt, and whose roles alternate.
type orderly struct {
	*Rig
	rng  *rand.Rand
	id   string
	said int
}

// OneOf returns a random choice.
func OneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// text returns a text with a tag of its own. Some are pastes that fill most of the budget.
func (o *orderly) text() string {
	o.said++
	return fmt.Sprintf("#m%d.", o.said) + strings.Repeat(" word", OneOf(o.rng, 1, 3, 5, 5, 10, 10, 20, 20, 40, 300))
}

// grow appends some exchanges, each in the format of any protocol.
func (o *orderly) grow() {
	var said []Doc
	for range 1 + o.rng.IntN(3) {
		said = append(said, User(o.text()))
		path := OneOf(o.rng, Paths...)
		for range o.rng.IntN(3) {
			said = append(said, ToolStep(path, fmt.Sprint("call_", o.said), o.text(), "17")...)
		}
		said = append(said, Assistant(OneOf(o.rng, o.text(), o.text(), o.text(), "")))
	}
	for i, m := range said {
		m["id"] = fmt.Sprint("m", o.said, "-", i)
	}
	o.OK("POST", ContextPath(o.id)+"/messages", Doc{"messages": said})
}

// operate applies a random operation to one of the newer messages.
func (o *orderly) operate() {
	live, path := o.Live(o.id), ContextPath(o.id)
	m := OneOf(o.rng, live[max(len(live)-8, 0):]...)
	summary := []Doc{OneOf(o.rng, User, Assistant, System)("Summary.")}
	switch o.rng.IntN(9) {
	case 0, 1:
		o.OK("POST", fmt.Sprint(path, "/messages/purge?seq=", m["seq"]), nil)
	case 2:
		o.OK("DELETE", fmt.Sprint(path, "/messages?seq=", m["seq"]), nil)
	case 3, 4:
		res := o.Do("POST", path+"/summaries", Doc{"through_seq": m["seq"], "messages": summary})
		require.Contains(o.T, []int{200, 201, 409}, res.Status, res.Text) // an earlier one may cover more
	case 5:
		o.OK("POST", path+"/compact", Doc{"replacement": summary})
	case 6:
		o.OK("POST", path+"/rewrite", Doc{"from_seq": m["seq"], "messages": []Doc{Assistant(o.text())}})
	case 7:
		o.OK("PUT", fmt.Sprint(path, "/messages/", live[len(live)-1]["id"]), Doc{"message": Assistant(o.text())})
	case 8:
		o.id += "f"
		o.Eventually(func() bool { return o.OK("POST", path+"/fork", Doc{"id": o.id}).Status != 202 })
	}
}

// ask makes a turn, and checks that the model got the texts that the record lists.
func (o *orderly) ask() *Call {
	path, window := OneOf(o.rng, Paths...), OneOf(o.rng, "", "", "recall_tokens=100")
	o.Next(func(r *Reply) { r.Say("Fine.") })
	body := Prompted(path, OneOf(o.rng, "Be brief.", "Be kind."), User(o.text()))
	o.OK("POST", path, body, "X-Fastpaca-Context", o.id, "X-Fastpaca-Window", window)
	got, live := o.Last(), o.Live(o.id)
	sent := LastSent(live)
	for _, m := range live {
		tag := generatedTag.FindString(fmt.Sprint(m["content"]))
		listed := slices.Contains(sent, m["seq"].(float64))
		if tag != "" && (listed || window == "") {
			require.Equal(o.T, listed, strings.Contains(string(got.Raw), tag+"."), "%s, %s: %s", o.id, tag, got.Raw)
		}
	}
	require.LessOrEqual(o.T, strings.Count(string(got.Raw), "Be brief."), 1, o.id)
	return got
}

// GenerateTurns visits the requests that the model gets in the conversation of a seed.
func (g *Rig) GenerateTurns(seed uint64, visit func(*Call)) {
	o := &orderly{Rig: g, rng: rand.New(rand.NewPCG(seed, 0)), id: fmt.Sprint("seed-", seed)}
	strategies := []string{"budget", "summarize", "last_n", "skip_parts", "manual"}
	strategy := strategies[seed%uint64(len(strategies))]
	config := OneOf(o.rng, Doc{}, Doc{"keep_first": 1}, Doc{"keep_first": 2}, Doc{"keep_tool_results": 1})
	if strategy == "last_n" || strategy == "skip_parts" {
		config["limit"] = 2 + o.rng.IntN(12)
	}
	g.OK("PUT", ContextPath(o.id), Doc{"token_budget": OneOf(o.rng, 500, 1000), "policy": Doc{"strategy": strategy, "config": config}})
	if o.rng.IntN(3) > 0 {
		g.OK("POST", ContextPath(o.id)+"/messages", Doc{"message": System("Be brief.")})
	}
	for range 6 {
		o.grow()
		o.operate()
		visit(o.ask())
	}
}

var generatedTag = regexp.MustCompile(`#m[0-9]+`)
