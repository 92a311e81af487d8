package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/suite"
)

const module = "github.com/fastpaca/context-store/"

// slowSeconds is the time from which a test is named in its package's line.
const slowSeconds = 20

// event is a line of `go test -json`; see `go doc cmd/test2json`.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// result is a line of the test log.
type result struct {
	Action, Package, Test string
	Reason                string  `json:",omitempty"` // of a skip
	Seconds               float64 `json:",omitempty"`
}

// progress is the state of a package whose tests are running.
type progress struct {
	output   map[string][]string // of unfinished tests; "" is the package's own
	deferred int                 // tests that suite.Need skipped
	slow     []string
}

type reporter struct {
	out     io.Writer
	log     *json.Encoder
	running map[string]*progress
	failed  []string
}

// report reads the events of `go test -json`. It prints one line per package and the output of
// failed tests, and writes every result to log. The error lists the failures.
func report(events io.Reader, out, log io.Writer) error {
	r := reporter{out: out, log: json.NewEncoder(log), running: map[string]*progress{}}
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			fmt.Fprintf(out, "%s", line)
		} else if err := r.handle(e); err != nil {
			return err
		}
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
	}
	if len(r.failed) > 0 {
		return errors.New("FAILED:\n  " + strings.Join(r.failed, "\n  "))
	}
	return nil
}

func (r *reporter) handle(e event) error {
	if e.Action == "build-output" {
		fmt.Fprint(r.out, e.Output)
		return nil
	}
	e.Package = strings.TrimPrefix(e.Package, module)
	p := cmp.Or(r.running[e.Package], &progress{output: map[string][]string{}})
	r.running[e.Package] = p
	switch e.Action {
	case "output":
		if !strings.HasPrefix(e.Output, "=== ") {
			p.output[e.Test] = append(p.output[e.Test], e.Output)
		}
	case "pass", "fail", "skip":
		if e.Test != "" {
			return r.finishTest(p, e)
		}
		delete(r.running, e.Package)
		return r.finishPackage(p, e)
	}
	return nil
}

func (r *reporter) finishTest(p *progress, e event) error {
	output := p.output[e.Test]
	delete(p.output, e.Test)
	res := result{Action: e.Action, Package: e.Package, Test: e.Test, Seconds: e.Elapsed}
	switch e.Action {
	case "fail":
		fmt.Fprint(r.out, strings.Join(output, ""))
		r.failed = append(r.failed, e.Package+" "+e.Test)
	case "skip":
		res.Reason = skipReason(output)
		if strings.Contains(res.Reason, suite.SkipPrefix) {
			p.deferred++
		} else {
			fmt.Fprintf(r.out, "skip  %s %s: %s\n", e.Package, e.Test, res.Reason)
		}
	}
	if e.Elapsed >= slowSeconds && !strings.Contains(e.Test, "/") {
		p.slow = append(p.slow, fmt.Sprintf("%s %.0fs", e.Test, e.Elapsed))
	}
	return r.log.Encode(res)
}

// skipReason returns the last line that a skipped test logged.
func skipReason(output []string) string {
	for _, line := range slices.Backward(output) {
		if line = strings.TrimSpace(line); !strings.HasPrefix(line, "--- SKIP") {
			return line
		}
	}
	return ""
}

func (r *reporter) finishPackage(p *progress, e event) error {
	switch e.Action {
	case "skip": // no test files
	case "pass":
		notes := p.slow
		if p.deferred > 0 {
			notes = append(notes, fmt.Sprintf("%d left to other suites", p.deferred))
		}
		line := fmt.Sprintf("ok    %-28s %6.1fs  %s", e.Package, e.Elapsed, strings.Join(notes, ", "))
		fmt.Fprintln(r.out, strings.TrimSpace(line))
	case "fail":
		// After a panic or a timeout, the stack traces belong to a test that never finished.
		for _, test := range slices.Sorted(maps.Keys(p.output)) {
			fmt.Fprint(r.out, strings.Join(p.output[test], ""))
		}
		r.failed = append(r.failed, e.Package)
		return r.log.Encode(result{Action: e.Action, Package: e.Package})
	}
	return nil
}
