package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

const module = "github.com/fastpaca/context-store/"

// allowedSkip is a line of the list: a package, a pattern of test names, and a reason.
type allowedSkip struct{ pkg, pattern, reason string }

func parseSkipList(list string) ([]allowedSkip, error) {
	var all []allowedSkip
	for i, line := range strings.Split(list, "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) < 3 {
			return nil, fmt.Errorf("line %d: want a package, a test and a reason", i+1)
		}
		if _, err := path.Match(fields[1], ""); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
		all = append(all, allowedSkip{fields[0], fields[1], strings.Join(fields[2:], " ")})
	}
	return all, nil
}

// test is a test of the logs.
type test struct {
	pkg, name string
	reason    string // its last line of output, which for a skipped test says why
	seconds   float64
	ran       bool
	skipped   bool

	needsAllShards bool
}

// readLog adds the tests of a log to tests. `go doc cmd/test2json` describes the events.
func readLog(file string, tests map[string]test) error {
	log, err := os.Open(file)
	if err != nil {
		return err
	}
	defer log.Close()
	for d := json.NewDecoder(log); d.More(); {
		var e struct {
			Action, Package, Test, Output string
			Elapsed                       float64
		}
		if err := d.Decode(&e); err != nil {
			return fmt.Errorf("read %s: %w", file, err)
		}
		if e.Test == "" {
			continue
		}
		key := e.Package + " " + e.Test
		t := tests[key]
		t.pkg, t.name = strings.TrimPrefix(e.Package, module), e.Test
		line := strings.TrimSpace(e.Output)
		if strings.HasSuffix(line, suite.NeedsAllShards) {
			t.needsAllShards = true
		}
		switch {
		case e.Action == "pass" || e.Action == "fail":
			t.ran = true
			t.seconds = e.Elapsed
		case e.Action == "skip":
			t.skipped = true
		case line != "" && !strings.HasPrefix(line, "--- SKIP"):
			t.reason = line
		}
		tests[key] = t
	}
	return nil
}

// neverRan returns the tests that were skipped every time, sorted by name. A test that
// `make test` skipped and a later suite ran is not among them.
func neverRan(logs []string) ([]test, error) {
	tests := map[string]test{}
	for _, log := range logs {
		if err := readLog(log, tests); err != nil {
			return nil, err
		}
	}
	if len(tests) == 0 {
		return nil, errors.New("the test logs are empty")
	}
	var skipped []test
	for _, key := range slices.Sorted(maps.Keys(tests)) {
		if tests[key].skipped && !tests[key].ran {
			skipped = append(skipped, tests[key])
		}
	}
	return skipped, nil
}

// checkSkips prints the listed tests that never ran, and returns an error for any others.
func checkSkips(logs []string, list string, out io.Writer) error {
	allowed, err := parseSkipList(list)
	if err != nil {
		return err
	}
	skipped, err := neverRan(logs)
	if err != nil {
		return err
	}
	var unlisted []string
	for _, r := range skipped {
		i := slices.IndexFunc(allowed, func(a allowedSkip) bool {
			matches, _ := path.Match(a.pattern, r.name) // parseSkipList has checked the pattern
			return a.pkg == r.pkg && matches
		})
		if i < 0 {
			unlisted = append(unlisted, fmt.Sprintf("%s %s (%s)", r.pkg, r.name, r.reason))
		} else {
			fmt.Fprintf(out, "skipped  %s %s: %s\n", r.pkg, r.name, allowed[i].reason)
		}
	}
	if len(unlisted) > 0 {
		return errors.New("these tests never ran; make them run, or list them with a reason:\n  " +
			strings.Join(unlisted, "\n  "))
	}
	return nil
}
