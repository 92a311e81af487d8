package httpd

import (
	"github.com/VictoriaMetrics/metrics"

	"github.com/fastpaca/context-store/shard/state"
)

// forwardMetrics counts requests on their way between nodes.
type forwardMetrics struct {
	sent     [len(forwardResults)]*metrics.Counter
	served   *metrics.Counter
	refused  *metrics.Counter
	rerouted *metrics.Counter

	followed, notFollowed *metrics.Counter
}

// forwardResults are the result labels of what was sent: how Router.Forward can end, the last for all others.
var forwardResults = [...]struct {
	code  state.Code
	label string
}{
	{state.CodeOK, "answered"},
	{state.CodeNotLeader, "leading_now"},
	{state.CodeUnavailable, "no_leader"},
	{state.CodeTimeout, "lost"},
	{state.CodeOverloaded, "refused"},
}

func (m *forwardMetrics) init(set *metrics.Set) {
	for i, r := range forwardResults {
		m.sent[i] = set.NewCounter(`fastpaca_http_forwarded_total{result="` + r.label + `"}`)
	}
	m.served = set.NewCounter("fastpaca_http_forwarded_served_total")
	m.refused = set.NewCounter("fastpaca_http_forwarded_refused_total")
	m.rerouted = set.NewCounter("fastpaca_http_rerouted_total")
	m.followed = set.NewCounter(`fastpaca_http_followed_total{result="answered"}`)
	m.notFollowed = set.NewCounter(`fastpaca_http_followed_total{result="forwarded"}`)
}

// answered counts a request of another node. reroute: it was sent back, since this node does not
// lead its shard.
func (m *forwardMetrics) answered(reroute bool) {
	if reroute {
		m.refused.Inc()
	} else {
		m.served.Inc()
	}
}

// count counts the end of one Forward.
func (m *forwardMetrics) count(c state.Code) {
	for i := range forwardResults {
		if forwardResults[i].code == c || i == len(forwardResults)-1 {
			m.sent[i].Inc()
			return
		}
	}
}
