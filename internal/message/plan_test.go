package message_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func renderWith(t testing.TB, r *message.Renderer, o message.Options, plan *message.Plan, window [][]byte) (string, message.Result) {
	t.Helper()
	next := uint64(1)
	for _, m := range window {
		r.Add(m)
		if o.Gateway && message.SeqOf(m) != next {
			r.MarkSeam()
		}
		next = message.SeqOf(m) + 1
	}
	out, result, err := r.Append([]byte("{"), o, plan)
	require.NoError(t, err)
	return string(out) + "}", result
}

// variants returns the options of each format, and of each protocol of the gateway.
func variants() (all []message.Options) {
	for _, format := range message.Formats() {
		all = append(all, message.Options{Format: format})
	}
	for _, format := range []string{"openai", "anthropic", "responses"} {
		all = append(all, message.Options{Format: format, Gateway: true})
	}
	return all
}

// change returns the window after a random append, cut, edit or removal.
func change(rng *rand.Rand, window, all [][]byte, next *int) [][]byte {
	window = slices.Clone(window)
	at := rng.IntN(len(window) + 1)
	switch kind := rng.IntN(12); {
	case kind == 0:
		return slices.Delete(window, min(rng.IntN(3), at), at)
	case kind == 1 && at < len(window):
		return slices.Delete(window, at, at+1)
	case kind == 2 && at < len(window): // the same seq and the same length
		window[at] = []byte(strings.Replace(string(window[at]), "word", "edit", 1))
	case kind == 3:
		return slices.Insert(window, at, []byte(`{"role":"assistant","content":[{"type":"tool_use","name":"f","input":{}},{"type":"text","text":"Summary."}]}`))
	case kind == 4:
		return slices.Insert(window, at, all[rng.IntN(len(all))])
	case kind > 5:
		n := min(1+rng.IntN(3), len(all)-*next)
		window = append(window, all[*next:*next+n]...)
		*next += n
	}
	return window
}

// Whatever window a plan came from, the output is that of a rendering without one.
func TestPlanGivesTheSameOutput(t *testing.T) {
	suite.Sequential(t)
	shapes := convtest.Shapes()
	var reused, fresh message.Renderer
	steps := 40
	if testing.Short() {
		steps = 10
	}
	for _, variant := range variants() {
		format := variant.Format
		for seed := range uint64(len(shapes)) {
			rng := rand.New(rand.NewPCG(seed, 8))
			sent := convtest.Rich(rng, shapes[seed], 3)
			// Ids repeat.
			sent = append(sent, convtest.New(rng, shapes[rng.IntN(len(shapes))], 2)...)
			all := store(sent)
			var plan message.Plan
			var window [][]byte
			for step, next := 0, 0; step < steps; step++ {
				window = change(rng, window, all, &next)
				o := message.Options{Format: format, Gateway: variant.Gateway, Stable: rng.IntN(len(window) + 1), Cache: rng.IntN(2) == 0}
				if rng.IntN(4) == 0 {
					o.StaleThinking = message.Span{From: rng.IntN(3), To: rng.IntN(len(window) + 1)}
				}
				o.Explain = (step+int(seed))%5 < 2 // runs of both kinds of reads
				want, wantResult := renderWith(t, &fresh, o, nil, window)
				got, gotResult := renderWith(t, &reused, o, &plan, window)
				if want != got || !reflect.DeepEqual(wantResult, gotResult) {
					require.Equal(t, want, got, "%s, seed %d, step %d:\n%s", format, seed, step, window)
					require.Equal(t, wantResult, gotResult, "%s, seed %d, step %d:\n%s", format, seed, step, window)
				}
			}
		}
	}
}

// The same for every short window of a few kinds of messages, in orders that no chat has, after
// each message is added or removed.
func TestPlanOfEveryShortWindow(t *testing.T) {
	suite.Sequential(t)
	kinds := []string{
		`{"role":"system","content":"s"}`,
		`{"role":"user","content":"u"}`,
		`{"role":"assistant","content":"a"}`,
		`{"role":"assistant","content":""}`,
		`{"type":"reasoning","summary":[],"encrypted_content":"e"}`,
	}
	var reused, fresh message.Renderer
	check := func(o message.Options, before, after [][]byte) {
		var plan message.Plan
		renderWith(t, &reused, o, &plan, before)
		got, _ := renderWith(t, &reused, o, &plan, after)
		want, _ := renderWith(t, &fresh, o, nil, after)
		if want != got {
			require.Equal(t, want, got, "%s:\n%s\nafter\n%s", o.Format, after, before)
		}
	}
	length := 4
	if testing.Short() {
		length = 3
	}
	for number := range int(math.Pow(float64(len(kinds)), float64(length))) {
		sent := make([]string, length)
		for i := range sent {
			sent[i], number = kinds[number%len(kinds)], number/len(kinds)
		}
		window := store(sent)
		for _, o := range variants() {
			for at := range window {
				shorter := slices.Delete(slices.Clone(window), at, at+1)
				check(o, window, shorter)
				check(o, shorter, window)
			}
		}
	}
}

// agentRun returns an agent's conversation in OpenAI's format, with about 6 KB in each exchange.
func agentRun(exchanges int) [][]byte {
	sent := []string{`{"role":"system","content":"Be kind."}`}
	text := func(n, i int) string { return fmt.Sprint(i, strings.Repeat(` func \"word\" {\n\t}`, n/20)) }
	for i := range exchanges {
		sent = append(sent, `{"role":"user","content":"`+text(200, i)+`"}`)
		for k := range 2 {
			sent = append(sent,
				fmt.Sprintf(`{"role":"assistant","content":null,"tool_calls":[{"id":"call_%d_%d","type":"function","function":{"name":"read_file","arguments":"{\"path\":\"src/1.go\"}"}}]}`, i, k),
				fmt.Sprintf(`{"role":"tool","tool_call_id":"call_%d_%d","content":"%s"}`, i, k, text(2000, i)))
		}
		sent = append(sent, `{"role":"assistant","content":"`+text(1000, i)+`"}`)
	}
	return store(sent)
}

// The ids of earlier calls are searched for a short append, and put into a map for a long one.
func TestAppendedCallsRepeatEarlierIDs(t *testing.T) {
	run := agentRun(20)
	o := message.Options{Format: "anthropic"}
	for _, repeated := range []int{6, len(run) - 1} {
		var plan message.Plan
		renderWith(t, new(message.Renderer), o, &plan, run)
		window := slices.Concat(run, run[1:1+repeated])
		got, _ := renderWith(t, new(message.Renderer), o, &plan, window)
		want, _ := renderWith(t, new(message.Renderer), o, nil, window)
		require.True(t, want == got, "%d messages", repeated)
	}
}

func TestPlanIsSmall(t *testing.T) {
	window := agentRun(70)
	for _, format := range message.Formats() {
		var plan message.Plan
		out, _ := renderWith(t, new(message.Renderer), message.Options{Format: format}, &plan, window)
		require.Less(t, plan.Bytes(), len(out)/4, format)
	}
}

func BenchmarkRender(b *testing.B) {
	run := agentRun(170)
	for _, format := range []string{"openai", "anthropic"} {
		for _, mode := range []string{"first", "again", "turn"} {
			b.Run(format+"/"+mode, func(b *testing.B) {
				var r message.Renderer
				var plan message.Plan
				var dst []byte
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					window := run[:421]
					if mode == "first" {
						plan = message.Plan{}
						// A step with each read, and a cut after 60 of them.
					} else if mode == "turn" {
						cut := i / 60 % 5 * 120
						window = run[cut : cut+301+i%60*2]
					}
					for _, m := range window {
						r.Add(m)
					}
					dst, _, _ = r.Append(dst[:0], message.Options{Format: format}, &plan)
				}
			})
		}
	}
}
