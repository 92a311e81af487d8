// Command runner reads the logs of `go test -json` that the Makefile keeps, and reports skipped and slow tests.
// It also prepares make test-mac.
//
//	runner skips LIST LOG...   fail if a test never ran and is not in LIST
//	runner slowest LOG...      list the slowest tests
//	runner all-shards LOG...   print the arguments of go test for the tests that suite.AllShards skipped
//	runner as-mac OUT DIR...   write an overlay with the source files of macOS, and print the packages that it changes
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	var err error
	switch args := os.Args[1:]; {
	case len(args) > 2 && args[0] == "skips":
		err = checkSkipFiles(args[1], args[2:])
	case len(args) > 1 && args[0] == "slowest":
		err = printSlowest(args[1:], os.Stdout)
	case len(args) > 1 && args[0] == "all-shards":
		err = printAllShards(args[1:], os.Stdout)
	case len(args) > 2 && args[0] == "as-mac":
		err = writeMacOverlay(args[1], args[2:], os.Stdout)
	default:
		err = errors.New("usage: runner {skips LIST | slowest | all-shards} LOG [LOG ...], or runner as-mac OUT DIR [DIR ...]")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func checkSkipFiles(listPath string, logs []string) error {
	list, err := os.ReadFile(listPath)
	if err != nil {
		return err
	}
	if err := checkSkips(logs, string(list), os.Stdout); err != nil {
		return fmt.Errorf("%s: %w", listPath, err)
	}
	return nil
}
