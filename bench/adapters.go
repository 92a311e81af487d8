package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/bench/apps"
)

var adaptersScenario = scenario{
	"adapters", "CPU of application and store for an exchange through each adapter, beside its rival", 900, 120, adapters,
}

const (
	// toolLoopCalls is the number of tool calls in an exchange of the tool loop.
	toolLoopCalls = 3
	// fillExchanges bounds a scene that fills a chat, so that it ends within the applications' timeout.
	fillExchanges = 20
)

// adapterCase is one kind of chats, and a column of the tables.
type adapterCase struct {
	history   int // exchanges before the measured ones; 0: each of those begins a chat
	toolCalls int // of each exchange
}

func (c adapterCase) name() string {
	switch {
	case c.history == 0:
		return "new chat"
	case c.toolCalls > 0:
		return fmt.Sprintf("tool loop, %d exchanges", c.history)
	}
	return fmt.Sprintf("%d exchanges", c.history)
}

// adaptersBench is the scenario.
type adaptersBench struct {
	*bench
	commands apps.FrameworkCommands
	previous apps.FrameworkCommands // with the clients of -previous
	cases    []adapterCase
	budget   int // tokens

	rounds, exchangesOfRound int
}

// adapters measures what the users of a framework pay for an exchange, with our adapter and with the
// store that they would pick instead.
func adapters(b *bench) error {
	b.stepOf(0.1, "building the applications")
	commands, err := apps.BuildFrameworks(b.ctx)
	if err != nil {
		return err
	}
	// The long chat has about twice the budget, and that of the tool loop about as much as it.
	short, long := b.pickInt(50, 4), b.pickInt(500, 40)
	a := &adaptersBench{
		bench: b, commands: commands, budget: b.pickInt(100_000, 8000),
		cases:  []adapterCase{{}, {history: short}, {history: long}, {history: short, toolCalls: toolLoopCalls}},
		rounds: b.pickInt(9, 3), exchangesOfRound: b.pickInt(3, 1),
	}
	groups := adapterGroups()
	if b.opt.previous != "" {
		if err := a.addPreviousRelease(groups); err != nil {
			return err
		}
	}
	for _, group := range groups {
		b.stepOf(0.9/float64(len(groups)), "%s", group.name)
		if err := a.measureGroup(group); err != nil {
			return fmt.Errorf("%s: %w", group.name, err)
		}
	}
	a.showAdapters(groups)
	return nil
}

// addPreviousRelease adds a row after each of ours, with the clients and the server of -previous.
func (a *adaptersBench) addPreviousRelease(groups []*adapterGroup) error {
	clients, err := a.exportSourcesOf(a.opt.previous, "sdk/python/src", "sdk/typescript/src")
	if err != nil {
		return err
	}
	a.previous, err = apps.BuildFrameworksWith(a.ctx, clients)
	if err != nil {
		return err
	}
	for _, group := range groups {
		var rows []*adapterRow
		for _, row := range group.rows {
			rows = append(rows, row)
			if row.store == storeAdapter || row.store == storeSaveChat {
				rows = append(rows, &adapterRow{name: row.name + ", previous release", store: row.store, isPrevious: true})
			}
		}
		group.rows = rows
	}
	return nil
}

// measureGroup measures the rows of a framework. Each has one process and a new store for all cases.
func (a *adaptersBench) measureGroup(group *adapterGroup) error {
	for _, row := range group.rows {
		stop, err := a.startRow(group, row)
		if err != nil {
			return err
		}
		defer stop()
	}
	// Node.js compiles its hot functions during the first exchanges.
	for range a.pickInt(8, 1) {
		if err := a.fill(group, a.newChat(1), a.pickInt(8, 2)); err != nil {
			return fmt.Errorf("warm-up: %w", err)
		}
	}
	for _, c := range a.cases {
		if err := a.measureCase(group, c); err != nil {
			return fmt.Errorf("%s: %w", c.name(), err)
		}
	}
	return nil
}

func (a *adaptersBench) newChat(toolCalls int) *adapterChat {
	a.seq++
	return newAdapterChat(a.seq, a.budget, toolCalls)
}

// fill plays exchanges that are not measured. A saver needs them all, since it stores each step.
func (a *adaptersBench) fill(group *adapterGroup, chat *adapterChat, exchanges int) error {
	for left := exchanges; left > 0; left -= fillExchanges {
		a.prog.Note("%d exchanges to fill", left)
		if _, err := a.playAll(group, chat, min(left, fillExchanges)); err != nil {
			return err
		}
	}
	return nil
}

// measureCase adds a cell to each row of the group.
func (a *adaptersBench) measureCase(group *adapterGroup, c adapterCase) error {
	chat := a.newChat(c.toolCalls)
	if err := a.fill(group, chat, c.history); err != nil {
		return err
	}
	cells := make([]adapterCell, len(group.rows))
	for i := range cells {
		cells[i] = make(adapterCell, a.rounds)
	}
	for round := range a.rounds {
		for range a.exchangesOfRound {
			if c.history == 0 {
				chat = a.newChat(c.toolCalls)
			}
			costs, err := a.playAll(group, chat, 1)
			if err != nil {
				return err
			}
			for i, cost := range costs {
				cells[i][round].add(cost)
			}
		}
	}
	for i, row := range group.rows {
		row.cells = append(row.cells, cells[i])
	}
	return nil
}

// playAll has each row play the next exchanges of a chat, and returns their costs. Our adapter goes
// first, because its windows set the size of the others'.
func (a *adaptersBench) playAll(group *adapterGroup, chat *adapterChat, exchanges int) (costs []adapterCost, _ error) {
	scene := chat.nextScene(exchanges)
	for i, row := range group.rows {
		cost, windows, err := a.play(row, scene)
		if err != nil {
			return nil, err
		}
		switch {
		case i == 0:
			err = chat.matchWindows(scene, windows)
		case row.store == storeAdapter:
			// The previous release cuts its own windows, which must not set the size of the others'.
			own := scene
			own.Exchanges = slices.Clone(scene.Exchanges)
			err = chat.matchWindows(own, windows)
		default:
			err = chat.checkWindows(scene, windows)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", row.name, err)
		}
		costs = append(costs, cost)
	}
	return costs, nil
}

// play measures one scene in one row, and returns the sizes of its windows.
func (a *adaptersBench) play(row *adapterRow, scene apps.Scene) (cost adapterCost, windows [][]int, _ error) {
	requestsBefore, err := a.requestsOf(row)
	if err != nil {
		return cost, nil, err
	}
	before, err := cpuByProcess(row.storePID)
	if err != nil {
		return cost, nil, err
	}
	played, err := row.app.Play(scene)
	if err != nil {
		return cost, nil, err
	}
	after, err := cpuByProcess(row.storePID)
	if err != nil {
		return cost, nil, err
	}
	requests, err := a.requestsOf(row)

	cost.turns = len(scene.Exchanges)
	cost.requests = requests - requestsBefore
	cost.application = time.Duration(played.CPU * float64(time.Second))
	for pid, cpu := range after {
		cost.store += cpu - before[pid]
	}
	for _, size := range slices.Concat(played.Windows...) {
		cost.calls++
		cost.bytes += size
	}
	return cost, played.Windows, err
}

// requestsOf returns the number of API requests that our server has served so far, or 0 for a rival.
func (a *adaptersBench) requestsOf(row *adapterRow) (int, error) {
	if row.ours == nil {
		return 0, nil
	}
	metrics, err := a.call(row.ours, http.MethodGet, "/metrics", nil, http.StatusOK)
	lines := slices.DeleteFunc(strings.Split(string(metrics), "\n"), func(line string) bool {
		return !strings.Contains(line, `route="/v1/`)
	})
	sum, _ := sampleSum(strings.Join(lines, "\n"), "fastpaca_http_requests_total") // missing before the first request
	return int(sum), err
}
