package main

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
)

// slowestShown is the number of tests that printSlowest lists.
const slowestShown = 20

// printSlowest lists the slowest tests of the logs, each with the make target that ran it.
func printSlowest(logs []string, out io.Writer) error {
	type run struct {
		test
		target string
	}
	var runs []run
	for _, log := range logs {
		tests := map[string]test{}
		if err := readLog(log, tests); err != nil {
			return err
		}
		// The time of a test excludes its parallel subtests, so the slowest of a family stands for it.
		families := map[string]test{}
		for _, t := range tests {
			t.name, _, _ = strings.Cut(t.name, "/")
			key := t.pkg + " " + t.name
			if t.seconds > families[key].seconds {
				families[key] = t
			}
		}
		for _, t := range families {
			runs = append(runs, run{t, strings.TrimSuffix(filepath.Base(log), ".jsonl")})
		}
	}
	slices.SortFunc(runs, func(a, b run) int { return cmp.Compare(b.seconds, a.seconds) })
	for _, r := range runs[:min(len(runs), slowestShown)] {
		fmt.Fprintf(out, "%5.0f s  %-14s %s %s\n", r.seconds, r.target, r.pkg, r.name)
	}
	return nil
}
