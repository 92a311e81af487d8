package message_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// requireStable reads the window after each message. What one says is stable begins the next. It
// returns the shares of stable messages.
func requireStable(t *testing.T, to string, sent []string) (stable, all int) {
	t.Helper()
	stored := store(sent)
	var before []string
	for n := range stored {
		out, prefix, err := message.Render([]byte("{"), to, slices.Values(stored[:n+1]), n+1)
		require.NoError(t, err)
		now := messages(t, string(out)+"}")
		if system, _, apart := strings.Cut(string(out), `"messages":`); apart && prefix > 0 {
			now = append([]string{system}, now...) // a provider reads it first
			prefix++
		}
		require.GreaterOrEqual(t, len(now), max(prefix, len(before)))
		if !slices.Equal(before, now[:len(before)]) {
			require.Equal(t, before, now[:len(before)], "for %s, message %d\n%s", to, n+1, strings.Join(sent[:n+1], "\n"))
		}
		before = now[:prefix]
		stable, all = stable+prefix, all+len(now)
	}
	return stable, all
}

func TestRenderStable(t *testing.T) {
	suite.Sequential(t)
	shapes := convtest.Shapes()
	for _, to := range message.Formats() {
		stable, all := 0, 0
		for seed := range uint64(9) {
			rng := rand.New(rand.NewPCG(seed, 6))
			var sent []string
			for range 1 + rng.IntN(3) { // ids repeat in the next conversation
				sent = append(sent, convtest.New(rng, shapes[(int(seed)+rng.IntN(2))%len(shapes)], 1+rng.IntN(3))...)
			}
			s, a := requireStable(t, to, sent)
			stable, all = stable+s, all+a
		}
		require.Greater(t, stable*100, all*85, to)
	}
}

// TestRenderStableLateResult: the user speaks while tools run.
func TestRenderStableLateResult(t *testing.T) {
	for _, to := range message.Formats() {
		sent := []string{
			`{"role":"user","content":"Look both up."}`,
			`{"role":"assistant","content":null,"tool_calls":[{"id":"a","type":"function","function":{"name":"f","arguments":"{}"}},{"id":"b","type":"function","function":{"name":"f","arguments":"{}"}}]}`,
			`{"role":"tool","tool_call_id":"b","content":"2"}`,
			`{"role":"user","content":"Hurry."}`,
			`{"role":"tool","tool_call_id":"a","content":"1"}`,
			`{"role":"assistant","content":"Done."}`,
			`{"role":"system","content":"It is late."}`,
			`{"role":"user","content":"Thanks."}`,
		}
		requireStable(t, to, sent)
		for n := range sent {
			answer := render(t, to, store(sent[:n+1]))
			require.NoError(t, convtest.Ready(to, answer), "%s: %s", to, answer)
		}
	}
}
