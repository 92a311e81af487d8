package lint

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"slices"
	"strings"
	"testing"
)

// levelsOf are the names under which the source has the levels that operators must know.
var levelsOf = map[string]string{"LevelWarn": "warn", "LevelError": "error", "warn": "warn", "fail": "error"}

// loggedEvent is one place that logs at warning level or above. typ and text are empty if they are
// not literals there.
type loggedEvent struct{ level, typ, text string }

// eventAt recognizes the ways in which the server logs an event.
func eventAt(n ast.Node) (e loggedEvent, ok bool) {
	switch n := n.(type) {
	case *ast.KeyValueExpr: // "type": {warn, "text"}, in the node's event table
		row, _ := n.Value.(*ast.CompositeLit)
		if row != nil && len(row.Elts) == 2 {
			e = loggedEvent{levelsOf[lastName(row.Elts[0])], textOf(n.Key), textOf(row.Elts[1])}
		}
	case *ast.ReturnStmt: // return level, "type", "text"
		if len(n.Results) == 3 {
			e = loggedEvent{levelsOf[lastName(n.Results[0])], textOf(n.Results[1]), textOf(n.Results[2])}
		}
	case *ast.CallExpr:
		first := firstCall(n)
		if len(first.Args) < 2 {
			return e, false
		}
		e = loggedEvent{level: levelsOf[lastName(first.Args[0])], typ: textOf(first.Args[1])}
		switch {
		case lastName(n.Fun) == "Send" && len(n.Args) == 1: // Line(level, "type").Str(...).Send("text")
			e.text = textOf(n.Args[0])
		case len(first.Args) > 2: // say(level, "type", "text", ...)
			e.text = textOf(first.Args[2])
		}
	}
	return e, e.level != ""
}

// firstCall returns a() of the chain a().b().c().
func firstCall(call *ast.CallExpr) *ast.CallExpr {
	if method, ok := call.Fun.(*ast.SelectorExpr); ok {
		if before, ok := method.X.(*ast.CallExpr); ok {
			return firstCall(before)
		}
	}
	return call
}

// computedEvents has the events of the functions that compute a type or a text, and so hide it from
// eventAt.
var computedEvents = map[string][]loggedEvent{
	"cmd/fastpaca/node.remind": {
		{"warn", "certificate_ends_soon", "a TLS certificate of this node expires soon: replace its file"},
		{"error", "certificate_ended", "a TLS certificate of this node has expired: replace its file"},
	},
	"internal/ops.start": {
		{"error", "log_dropped", "log lines were dropped because the sink is too slow"},
		{"error", "audit_dropped", "audit lines were dropped because the sink is too slow"},
	},
	"cmd/fastpaca/node.gatewayWarning": {
		{"warn", "gateway_failed", "a step of a gateway turn failed; msg names the step, and error the cause"},
	},
	"httpd/stream.closed": {{"warn", "stream_closed", "a stream was closed because its client read too slowly"}},
	// These use a level, but log no event.
	"internal/ops.Notice":             nil,
	"internal/ops.makeSentence":       nil,
	"cmd/fastpaca/node.terminalLevel": nil,
}

// eventsOf returns the events of a declaration. It is not complete if the declaration uses a level
// for something that eventAt cannot read.
func eventsOf(declaration ast.Decl) (events []loggedEvent, complete bool) {
	complete = true
	ast.Inspect(declaration, func(n ast.Node) bool {
		if e, ok := eventAt(n); ok {
			events = append(events, e)
			complete = complete && e.typ != "" && e.text != ""
			return false
		}
		if constants, ok := n.(*ast.GenDecl); ok && constants.Tok == token.CONST {
			return false // the levels themselves, and their short names
		}
		if name, ok := n.(*ast.Ident); ok && strings.HasPrefix(name.Name, "Level") && levelsOf[name.Name] != "" {
			complete = false
		}
		return true
	})
	return events, complete
}

func TestLogEventsReference(t *testing.T) {
	fset, sources := serverSources(t)
	unused := maps.Clone(computedEvents)
	var logged []loggedEvent
	for _, s := range sources {
		for _, declaration := range s.file.Decls {
			name := s.pkg
			if function, ok := declaration.(*ast.FuncDecl); ok {
				name += "." + function.Name.Name
			}
			events, complete := eventsOf(declaration)
			if !complete {
				computed, listed := computedEvents[name]
				if !listed {
					t.Errorf("%s: log the level, type and text as literals, or add %q to computedEvents", fset.Position(declaration.Pos()), name)
				}
				delete(unused, name)
				events = append(events, computed...)
			}
			for _, e := range events {
				if e.typ != "" && e.text != "" {
					logged = append(logged, e)
				}
			}
		}
	}
	for name := range unused {
		t.Errorf("remove %q from computedEvents", name)
	}
	checkGenerated(t, "docs/log-events.md", eventTable(t, logged))
}

// advice says when and how an operator should react to a type of event.
type advice struct{ urgency, remedy string }

// urgencies are those that docs/log-events.md explains.
var urgencies = []string{"now", "soon", "if repeated"}

// readAdvice returns the advice by type of event.
func readAdvice(t *testing.T) map[string]advice {
	all := map[string]advice{}
	for _, line := range dataLines(t, "events.txt") {
		types, rest, _ := strings.Cut(line, " | ")
		urgency, remedy, _ := strings.Cut(rest, " | ")
		for typ := range strings.FieldsSeq(types) {
			all[typ] = advice{urgency, remedy}
		}
	}
	return all
}

// eventTable returns the lines of the reference. It requires advice for exactly these events.
func eventTable(t *testing.T, events []loggedEvent) []string {
	adviceFor := readAdvice(t)
	unused := maps.Clone(adviceFor)
	var rows []string
	for _, e := range events {
		a := adviceFor[e.typ]
		delete(unused, e.typ)
		// Many messages end with their remedy: "node.json could not be written; check its disk".
		meaning, ownRemedy, _ := strings.Cut(e.text, "; ")
		remedy := cmp.Or(a.remedy, ownRemedy)
		if !slices.Contains(urgencies, a.urgency) || remedy == "" {
			t.Errorf("give %s a remedy and one of the urgencies %q in testdata/events.txt", e.typ, urgencies)
		}
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s | %s | %s |", e.typ, e.level, a.urgency, meaning, remedy))
	}
	for typ := range unused {
		t.Errorf("remove %s from testdata/events.txt", typ)
	}
	slices.Sort(rows)
	head := []string{"", "| `type` | `level` | urgency | meaning | remedy |", "| --- | --- | --- | --- | --- |"}
	return append(head, slices.Compact(rows)...)
}
