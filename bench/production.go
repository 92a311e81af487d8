package main

import (
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fastpaca/context-store/bench/report"
)

var productionScenario = scenario{
	"production", "three nodes with TLS, an archive, cold chats, expiries and a backup; a restart; the cost of an expiry", 200, 90, production,
}

const (
	// sizeFactor is how many times the large store has the chats of the small one.
	sizeFactor      = 10
	expiriesASecond = 6
	// productionTokens is the budget of each chat.
	productionTokens = 32_000
)

// productionPlan is the size of the scenario.
type productionPlan struct {
	chats, activeChats int      // of the large store
	rate               int      // turns a second
	settings           []string // of the nodes
	// The load runs through these three phases.
	warmUp, withBackup, afterRestart time.Duration
	// For the cost of an expiry, chats rest until they are archived and on disk only, and then expire
	// for some time. Idle nodes are measured after that.
	rest, expiring, idle time.Duration
}

// productionResult is what one release has shown.
type productionResult struct {
	release                  string
	withBackup, afterRestart loadResult
	small, large             expiryCost
}

// production measures a cluster with all that a production set-up has turned on. The releases run one
// after the other.
func production(b *bench) error {
	plan := productionPlan{
		chats: b.pickInt(30_000, 3000), activeChats: 200, rate: 100,
		// With the default of five minutes, no chat would leave memory during the run.
		settings: []string{"FASTPACA_PARK_AFTER_MS=5000"},
		warmUp:   b.pickTime(10*time.Second, 5*time.Second), withBackup: b.pickTime(30*time.Second, 10*time.Second),
		afterRestart: b.pickTime(time.Minute, 15*time.Second),
		rest:         12 * time.Second, expiring: b.pickTime(20*time.Second, 5*time.Second), idle: b.pickTime(10*time.Second, 3*time.Second),
	}
	type release struct{ name, bin string }
	releases := []release{{"this release", b.bin}}
	if b.opt.previous != "" {
		releases = append(releases, release{"previous release", b.opt.previous})
	}
	var results []productionResult
	for _, r := range releases {
		result := productionResult{release: r.name}
		err := b.withBinary(r.bin, func() error { return b.measureProduction(plan, &result, 1/float64(len(releases))) })
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		results = append(results, result)
	}
	b.showProduction(plan, results)
	return nil
}

// measureProduction fills in the result of b.bin. share is its part of the scenario's time.
func (b *bench) measureProduction(plan productionPlan, result *productionResult, share float64) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	b.stepOf(0.2*share, "%s: filling", result.release)
	small, err := b.startSite(a, plan.chats/sizeFactor, plan.activeChats/sizeFactor, plan.settings)
	if err != nil {
		return err
	}
	defer small.stop()
	large, err := b.startSite(a, plan.chats, plan.activeChats, plan.settings)
	if err != nil {
		return err
	}
	defer large.stop()
	var both errgroup.Group
	both.Go(small.fill)
	both.Go(large.fill)
	if err := both.Wait(); err != nil {
		return err
	}

	// Both stores run at once, so that a change in the machine's speed does not pass for an effect of their size.
	b.stepOf(0.3*share, "%s: the cost of an expiry", result.release)
	both.Go(func() error { return small.measureExpiries(plan, &result.small) })
	both.Go(func() error { return large.measureExpiries(plan, &result.large) })
	if err := both.Wait(); err != nil {
		return err
	}
	small.stop()

	b.stepOf(0.5*share, "%s: turns", result.release)
	if err := large.measureLoad(plan, result); err != nil {
		return err
	}
	return large.checkStored()
}

// showProduction adds the tables to the report.
func (b *bench) showProduction(plan productionPlan, results []productionResult) {
	number := func(v float64) string { return report.Number(v, "") }
	chats := func(n int) string { return number(float64(n)) + " chats" }
	b.rep.Table(fmt.Sprintf("%d store turns and %d expiries a second, among %s", plan.rate, expiriesASecond, chats(plan.chats)),
		"", "server", "p50, ms", "p99, ms", "slowest, ms", "CPU, ms", "the event took, s")
	loadRow := func(name, release string, r loadResult) {
		cpu := r.cpu.Seconds() * 1000 / float64(len(r.outcomes))
		p50, p99, slowest := quantileMs(r.outcomes, 0.5), quantileMs(r.outcomes, 0.99), quantileMs(r.outcomes, 1)
		b.rep.Row(name, release, number(p50), number(p99), number(slowest), number(cpu), number(r.eventTook.Seconds()))
	}
	for _, r := range results {
		loadRow(fmt.Sprintf("%.0f s with a backup", plan.withBackup.Seconds()), r.release, r.withBackup)
	}
	for _, r := range results {
		loadRow(fmt.Sprintf("the first %.0f s after a restart", plan.afterRestart.Seconds()), r.release, r.afterRestart)
	}

	small, large := chats(plan.chats/sizeFactor), chats(plan.chats)
	b.rep.Table("An expiry, on all three nodes together", "server", "CPU among "+small+", ms", "among "+large, "KB written among "+small, "among "+large)
	for _, r := range results {
		b.rep.Row(r.release, number(r.small.cpuMs), number(r.large.cpuMs), number(r.small.kilobytes), number(r.large.kilobytes))
	}
}
