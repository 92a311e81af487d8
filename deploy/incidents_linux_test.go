package deploy

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// An incident follows a healthy time, and ends before the test does, so that the recovery counts too.
const (
	incidentBegins  = 12 // minutes
	incidentMinutes = 45
	watchedMinutes  = 70
	scrapesAMinute  = 2
)

// moment is what a store reports at one scrape.
type moment struct {
	nodes          []nodeMoment
	canLoseNothing bool
	shardsLost     float64
	storeErrors    float64            // share of the appends that get a 503
	calls          map[string]float64 // share of the model calls by outcome; the rest hang
	callErrors     float64            // share of the model calls that get a 5xx
}

type nodeMoment struct{ down, unready, full bool }

// fault changes a healthy moment, at a minute of the incident.
type fault func(m *moment, minute float64)

func noFault(*moment, float64) {}

func brokenLink(m *moment, _ float64) { m.canLoseNothing = true }

func storeErrors(m *moment, _ float64) { m.storeErrors = 0.3 }

func providerHangs(m *moment, _ float64) { m.calls = nil }

func revokedKey(m *moment, _ float64) { m.calls = map[string]float64{"provider_error": 1} }

func providerFails(share float64) fault {
	return func(m *moment, _ float64) {
		m.calls = map[string]float64{"ok": 1 - share, "provider_error": share}
		m.callErrors = share
	}
}

func (m *moment) failWrites(share float64) {
	m.storeErrors, m.callErrors = share, share
	m.calls = map[string]float64{"ok": 1 - share, "failed": share}
}

func deadNodes(count int) fault {
	return func(m *moment, _ float64) {
		m.canLoseNothing = true
		noQuorum := 2*count >= len(m.nodes)
		for i := range m.nodes {
			m.nodes[i].down, m.nodes[i].unready = i < count, noQuorum
		}
		if noQuorum {
			m.shardsLost = 256
		} else if count > 1 {
			m.shardsLost = 77
		}
		m.failWrites(m.shardsLost / 256)
	}
}

func fullDisks(count int) fault {
	return func(m *moment, _ float64) {
		m.canLoseNothing = true
		for i := range count {
			m.nodes[i].full = true
		}
		if 2*count >= len(m.nodes) {
			m.failWrites(1)
		}
	}
}

// rollingRestart stops each node as soon as the one before is back, so no scrape finds all running.
func rollingRestart(minutesEach float64) fault {
	return func(m *moment, minute float64) {
		i := int(minute / minutesEach)
		if i < len(m.nodes) {
			m.nodes[i].down = true
			m.canLoseNothing = true
		}
	}
}

// recurring has a fault for the first minutes of each period.
func recurring(minutes, period float64, f fault) fault {
	return func(m *moment, minute float64) {
		minute = math.Mod(minute, period)
		if minute < minutes {
			f(m, minute)
		}
	}
}

// joinedAt adds a second fault from a minute on.
func (f fault) joinedAt(from float64, second fault) fault {
	return func(m *moment, minute float64) {
		f(m, minute)
		if minute >= from {
			second(m, minute-from)
		}
	}
}

// TestPagesOfIncidents gives the exact pages of each incident, and the warning of a crash loop. An
// alert that ends and fires again counts twice.
func TestPagesOfIncidents(t *testing.T) {
	suite.Need(t, suite.Packages)
	rules := slices.DeleteFunc(allRules(t), func(a alert) bool {
		return a.Labels["severity"] == "warning" && a.Alert != "FastpacaNodeRestarting"
	})
	var series, expected []object
	f := func(name string, nodes int, incident fault, alerts ...string) {
		series = append(series, incidentSeries(name, nodes, incident)...)
		for _, alert := range alerts {
			expected = append(expected, object{"labels": fmt.Sprintf(`{job=%q,alertname="Fastpaca%s"}`, name, alert), "value": 1})
		}
	}
	f("one healthy node", 1, noFault)
	f("two healthy nodes", 2, noFault)
	f("three healthy nodes", 3, noFault)
	f("restart of a single node", 1, rollingRestart(1))
	f("rolling restart", 3, rollingRestart(4))
	f("slowest rolling restart", 3, rollingRestart(9))
	f("slowest rolling restart of five", 5, rollingRestart(9))
	f("upgrade, rollback and upgrade", 3, recurring(6, 15, rollingRestart(2)))

	f("broken link", 3, brokenLink, "NoSpareNode")
	f("broken link among five", 5, brokenLink, "NoSpareNode")
	f("broken link, then an upgrade", 3, fault(brokenLink).joinedAt(12, rollingRestart(1)), "NoSpareNode")
	f("dead node", 3, deadNodes(1), "NoSpareNode")
	f("unready node that votes", 3, func(m *moment, _ float64) { m.nodes[0].unready = true }, "NoSpareNode")
	f("lost quorum", 3, deadNodes(2), "Unavailable")
	f("all down", 3, deadNodes(3), "Unavailable")
	f("two of five dead", 5, deadNodes(2), "ShardsUnavailable")
	f("crash every seven minutes", 3, recurring(4, 7, deadNodes(1)), "NodeRestarting")
	f("CrashLoopBackOff", 3, recurring(5, 6, deadNodes(1)), "NodeRestarting")
	f("one full disk", 3, fullDisks(1), "DiskFull")
	f("full disks", 3, fullDisks(3), "DiskFull")
	f("disks fill in turn", 3, fullDisks(1).joinedAt(15, fullDisks(3)), "DiskFull")
	f("full single node", 1, fullDisks(1), "DiskFull")
	f("errors of the store", 3, storeErrors, "Errors")

	f("provider returns 500", 3, providerFails(1), "ModelCallsFailing")
	f("provider fails a third", 1, providerFails(0.33), "ModelCallsFailing")
	f("provider fails a tenth", 1, providerFails(0.1), "Errors")
	f("provider hovers at a fifth", 1, providerFails(0.1).joinedAt(0, recurring(2, 4, providerFails(0.3))), "Errors")
	f("revoked key", 1, revokedKey, "ModelCallsFailing")
	f("provider hangs", 1, providerHangs, "NoReplies")
	f("provider hangs, and calls time out", 1, fault(providerHangs).joinedAt(10, providerFails(1)), "NoReplies")

	// A page does not hide a second incident.
	f("crash loop and broken link", 3, recurring(4, 7, deadNodes(1)).joinedAt(0, brokenLink), "NodeRestarting", "NoSpareNode")
	f("one full disk and the provider", 3, fullDisks(1).joinedAt(10, revokedKey), "DiskFull", "ModelCallsFailing")
	f("the provider and the store", 3, providerFails(1).joinedAt(10, storeErrors), "ModelCallsFailing", "Errors")
	f("one dead node, then two", 3, deadNodes(1).joinedAt(20, deadNodes(2)), "NoSpareNode", "Unavailable")

	dir := t.TempDir()
	step, end := fmt.Sprint(60/scrapesAMinute, "s"), fmt.Sprint(watchedMinutes, "m")
	onsets := `ALERTS{alertstate="firing"} unless ALERTS offset ` + step
	pages := fmt.Sprintf("sum by (job, alertname) (count_over_time((%s)[%s:%s]))", onsets, end, step)
	out, err := promtool(t, "test", "rules", writeYAML(t, dir, "test", object{
		"rule_files":          []string{writeYAML(t, dir, "rules", object{"groups": []object{{"name": "fastpaca", "rules": rules}}})},
		"evaluation_interval": step,
		"tests": []object{{
			"interval": step, "input_series": series,
			"promql_expr_test": []object{{"expr": pages, "eval_time": end, "exp_samples": expected}},
		}},
	}))
	require.NoError(t, err, strings.ReplaceAll(out, ", {", "\n{"))
}

// incidentSeries returns promtool's input for a store that goes through an incident.
func incidentSeries(job string, nodes int, incident fault) (series []object) {
	for node := range nodes {
		values := map[string][]string{}
		counters := map[string]float64{}
		started := 0
		for scrape := range watchedMinutes*scrapesAMinute + 1 {
			m := moment{nodes: make([]nodeMoment, nodes), canLoseNothing: nodes < 3, calls: map[string]float64{"ok": 1}}
			minute := float64(scrape)/scrapesAMinute - incidentBegins
			if minute >= 0 && minute < incidentMinutes {
				incident(&m, minute)
			}
			if m.nodes[node].down {
				for name := range values {
					values[name] = append(values[name], "stale")
				}
				started = scrape
				clear(counters)
				continue
			}
			samples := m.gauges(node)
			samples["process_start_time_seconds"] = float64(started)
			for name, increase := range m.traffic() {
				counters[name] += increase
				samples[name] = counters[name]
			}
			for name, value := range samples {
				values[name] = append(values[name], fmt.Sprint(value))
			}
		}
		for key, list := range values {
			name, labels, _ := strings.Cut(key, " ")
			series = append(series, object{
				"series": fmt.Sprintf(`%s{job=%q,instance="n%d",%s}`, name, job, node, labels),
				"values": strings.Join(list, " "),
			})
		}
	}
	return series
}

// gauges returns the gauges of a node. A key is a name, a space and the labels.
func (m *moment) gauges(node int) map[string]float64 {
	bit := map[bool]float64{true: 1}
	gauges := map[string]float64{
		"fastpaca_ready":                   bit[!m.nodes[node].unready],
		"fastpaca_wal_full":                bit[m.nodes[node].full],
		"fastpaca_shards_unavailable":      m.shardsLost,
		`fastpaca_can_lose failure="node"`: bit[!m.canLoseNothing],
	}
	for peer, state := range m.nodes {
		if peer != node {
			gauges[fmt.Sprintf(`fastpaca_peer_connected peer="n%d"`, peer)] = bit[!state.down]
		}
	}
	return gauges
}

// traffic returns what a node's counters gain between two scrapes.
func (m *moment) traffic() map[string]float64 {
	const appends, calls = 200, 100
	return map[string]float64{
		`fastpaca_http_requests_total route="/v1/contexts/{id}/messages",code="201"`: appends * (1 - m.storeErrors),
		`fastpaca_http_requests_total route="/v1/contexts/{id}/messages",code="503"`: appends * m.storeErrors,
		`fastpaca_http_requests_total route="/v1/chat/completions",code="200"`:       calls * (1 - m.callErrors),
		`fastpaca_http_requests_total route="/v1/chat/completions",code="500"`:       calls * m.callErrors,

		"fastpaca_gateway_calls_started_total":                  calls,
		`fastpaca_gateway_calls_total outcome="ok"`:             calls * m.calls["ok"],
		`fastpaca_gateway_calls_total outcome="failed"`:         calls * m.calls["failed"],
		`fastpaca_gateway_calls_total outcome="provider_error"`: calls * m.calls["provider_error"],
	}
}
