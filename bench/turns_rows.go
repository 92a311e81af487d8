package main

import (
	"slices"

	"github.com/fastpaca/context-store/bench/apps"
)

// kindPrevious is the server of -previous.
const kindPrevious = "previous"

// language is one of the applications.
type language struct {
	name        string
	command     func(apps.Commands) []string
	warmUpTurns int
}

var (
	inGo     = &language{"Go", func(c apps.Commands) []string { return c.Go }, 240}
	inPython = &language{"Python", func(c apps.Commands) []string { return c.Python }, 120}
	// Node.js compiles its hot functions during the first thousands of turns.
	inTypeScript = &language{"TypeScript", func(c apps.Commands) []string { return c.TypeScript }, 2500}
)

// turnsStore is a way for an application to keep its chats.
type turnsStore struct {
	name     string
	argument string // STORE of package apps
	server   string // its kind
}

var (
	withRedis     = turnsStore{nameRedis, "redis", kindRedis}
	withKept      = turnsStore{nameRedis + " and kept windows", "kept", kindRedis}
	withOurs      = turnsStore{nameOurs, "fastpaca", kindOurs}
	withNodeFetch = turnsStore{nameOurs + " with `nodeFetch()`", "node-fetch", kindOurs}
	withPrevious  = turnsStore{nameOurs + ", previous server", "fastpaca", kindPrevious}
	withGateway   = turnsStore{nameOurs + "'s gateway", "gateway", kindOurs}
)

// turnsRow is one application with one store.
type turnsRow struct {
	language *language
	store    turnsStore
	// sdkArgument passes the window to the provider's SDK. If it is empty, a turn ends with the serialized request.
	sdkArgument string

	app   *apps.Process
	costs []turnsCost // by case
}

// turnsGroups returns the rows. Those of a group are compared with its first, and the last group uses the SDK.
func turnsGroups(previous bool) [][]*turnsRow {
	rows := func(l *language, sdkArgument string, stores ...turnsStore) (group []*turnsRow) {
		for _, s := range stores {
			group = append(group, &turnsRow{language: l, store: s, sdkArgument: sdkArgument})
		}
		return group
	}
	inGoRows := rows(inGo, "", withRedis, withKept, withOurs)
	if previous {
		inGoRows = append(inGoRows, rows(inGo, "", withPrevious)...)
	}
	return [][]*turnsRow{
		inGoRows,
		rows(inTypeScript, "", withRedis, withKept, withOurs, withNodeFetch),
		rows(inPython, "", withRedis, withKept, withOurs),
		slices.Concat(
			rows(inPython, "extra_body", withRedis, withKept, withOurs),
			rows(inPython, "messages", withRedis, withOurs, withGateway),
		),
	}
}

func (r *turnsRow) group() string {
	if r.sdkArgument != "" {
		return r.language.name + " with the SDK"
	}
	return r.language.name
}

func (r *turnsRow) name() string {
	switch {
	case r.store == withGateway:
		return r.store.name // it passes no window
	case r.sdkArgument != "":
		return r.store.name + ", `" + r.sdkArgument + "=`"
	default:
		return r.language.name + ", " + r.store.name
	}
}

// command returns the command line of the row's application.
func (r *turnsRow) command(commands apps.Commands, store *server, modelURL string) []string {
	command := slices.Concat(r.language.command(commands), []string{r.store.argument, store.Addr.String()})
	switch {
	case r.store == withGateway:
		return append(command, r.sdkArgument, "http://"+store.Addr.String()+"/v1")
	case r.sdkArgument != "":
		return append(command, r.sdkArgument, modelURL)
	default:
		return command
	}
}
