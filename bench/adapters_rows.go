package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/bench/apps"
)

// The values of STORE in package apps, beside kindRedis.
const (
	storeAdapter  = "fastpaca"
	storeSaveChat = "save-chat"
	storePostgres = "postgres"
)

// adapterGroup is one framework in one language.
type adapterGroup struct {
	name      string
	framework string // FRAMEWORK of package apps
	command   func(apps.FrameworkCommands) []string
	// rows begins with our adapter, and ends with the rival.
	rows []*adapterRow
}

// adapterRow is one application with its store.
type adapterRow struct {
	name, store string
	isPrevious  bool // it has the clients and the server of -previous

	app      *apps.Process
	storePID int
	ours     *server       // nil for a rival
	cells    []adapterCell // by case
}

func adapterGroups() []*adapterGroup {
	typeScript := func(c apps.FrameworkCommands) []string { return c.TypeScript }
	python := func(c apps.FrameworkCommands) []string { return c.Python }
	return []*adapterGroup{
		{
			name: "LangGraph, TypeScript", framework: "langgraph", command: typeScript,
			rows: []*adapterRow{{name: nameOurs, store: storeAdapter}, {name: "Postgres saver", store: storePostgres}},
		},
		{
			name: "LangGraph, Python", framework: "langgraph", command: python,
			rows: []*adapterRow{{name: nameOurs, store: storeAdapter}, {name: "Postgres saver", store: storePostgres}},
		},
		{
			name: "Agents SDK, TypeScript", framework: "agents", command: typeScript,
			rows: []*adapterRow{{name: nameOurs, store: storeAdapter}, {name: "Redis session", store: kindRedis}},
		},
		{
			name: "Agents SDK, Python", framework: "agents", command: python,
			rows: []*adapterRow{{name: nameOurs, store: storeAdapter}, {name: "SQLAlchemy session", store: storePostgres}},
		},
		{
			name: "AI SDK", framework: "ai", command: typeScript,
			rows: []*adapterRow{
				{name: "`answerChat`", store: storeAdapter},
				{name: "`loadChat` and `saveChat`", store: storeSaveChat},
				{name: "Postgres rows", store: storePostgres},
			},
		},
	}
}

// startRow starts a row's store and application, and returns the function that stops both.
func (a *adaptersBench) startRow(group *adapterGroup, row *adapterRow) (stop func(), _ error) {
	address, stopStore, err := a.startStoreOf(row)
	if err != nil {
		return nil, err
	}
	commands := a.commands
	if row.isPrevious {
		commands = a.previous
	}
	row.app, err = apps.Start(a.ctx, slices.Concat(group.command(commands), []string{group.framework, row.store, address}))
	if err != nil {
		stopStore()
		return nil, err
	}
	return func() {
		row.app.Stop()
		stopStore()
	}, nil
}

func (a *adaptersBench) startStoreOf(row *adapterRow) (address string, stop func(), _ error) {
	switch row.store {
	case storePostgres:
		pg, err := testserver.StartPostgres()
		if err != nil {
			return "", nil, err
		}
		row.storePID = pg.PID()
		return pg.URL("postgres"), pg.Stop, nil
	case kindRedis:
		redis, err := a.startRedis()
		if err != nil {
			return "", nil, err
		}
		row.storePID = redis.PID()
		return redis.Addr.String(), func() { a.stop(redis.server) }, nil
	default:
		bin := a.bin
		if row.isPrevious {
			bin = a.opt.previous
		}
		err := a.withBinary(bin, func() (err error) {
			row.ours, err = a.startOurs("")
			return err
		})
		if err != nil {
			return "", nil, err
		}
		row.storePID = row.ours.PID()
		return row.ours.Addr.String(), func() { a.stop(row.ours) }, nil
	}
}

// cpuByProcess returns the CPU of a server and of each of its children: Postgres has one for each connection.
func cpuByProcess(pid int) (map[int]time.Duration, error) {
	own, err := preciseCPU(pid)
	if err != nil {
		return nil, err
	}
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", pid, pid))
	if err != nil {
		return nil, err
	}
	used := map[int]time.Duration{pid: own}
	for field := range strings.FieldsSeq(string(children)) {
		child, _ := strconv.Atoi(field) // the kernel writes numbers
		cpu, err := preciseCPU(child)
		if err == nil { // or else it has just ended, as a vacuum's worker does
			used[child] = cpu
		}
	}
	return used, nil
}
