package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

// printAllShards prints the arguments with which go test runs the tests that suite.AllShards
// skipped, or nothing if there are none.
func printAllShards(logs []string, out io.Writer) error {
	tests := map[string]test{}
	for _, log := range logs {
		if err := readLog(log, tests); err != nil {
			return err
		}
	}
	names, packages := map[string]bool{}, map[string]bool{}
	for _, t := range tests {
		if t.needsAllShards {
			parent, _, _ := strings.Cut(t.name, "/") // a subtest may depend on those before it
			names[parent] = true
			packages["./"+t.pkg] = true
		}
	}
	if len(names) == 0 {
		return nil
	}
	pattern := strings.Join(slices.Sorted(maps.Keys(names)), "|")
	_, err := fmt.Fprintf(out, "-run ^(%s)$ %s\n", pattern, strings.Join(slices.Sorted(maps.Keys(packages)), " "))
	return err
}
