package httpd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestSlowCommitShowsInItsPhase(t *testing.T) {
	const delay = 50 * time.Millisecond
	g := newRig(t)
	g.ok(201, "PUT", "/v1/contexts/c", "")
	slow := g.hooked(func(int64) state.Code {
		time.Sleep(delay)
		return state.CodeOK
	})
	slow.ok(201, "POST", "/v1/contexts/c/messages?window=true&format=openai", `{"message":`+textMessage("hello")+`}`)

	const name = "fastpaca_turn_phase_duration_seconds"
	families := parseMetrics(t, slow.do("GET", "/metrics", "").body)
	samples, sum := families[name].samples, 0.0
	for _, phase := range []string{"prepare", "commit", "select", "render"} {
		require.EqualValues(t, 1, samples[name+`_count{phase="`+phase+`"}`], phase)
		sum += samples[name+`_sum{phase="`+phase+`"}`]
	}
	require.GreaterOrEqual(t, samples[name+`_sum{phase="commit"}`], delay.Seconds())
	const request = "fastpaca_http_request_duration_seconds"
	require.LessOrEqual(t, sum, families[request].samples[request+`_sum{route="/v1/contexts/{id}/messages"}`], "no time counts twice")
}
