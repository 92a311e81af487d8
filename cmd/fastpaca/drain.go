package main

import (
	"context"
	"flag"
	"fmt"
	"io"

	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
)

// drain empties a node, undrain takes that back. verb is which.
func drain(verb string, args []string, stdout, stderr io.Writer) int {
	about := "Moves all replicas and leaderships off the node, so that it can be removed. It keeps serving meanwhile."
	done := "%s is being drained; `fastpaca status` shows when it holds no replica any more and can be stopped\n"
	if verb == "undrain" {
		about = "Cancels a drain: the node can hold replicas again."
		done = "%s is active again\n"
	}
	fs := flag.NewFlagSet("fastpaca "+verb, flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.Usage = func() {
		fmt.Fprintf(fs.Output(), "usage: fastpaca %s [flags] NAME\n\n%s\n--addr can be any node.\n\n", verb, about)
		fs.PrintDefaults()
	}
	flags := ask.NewFlags(fs)
	names, code, over := ask.ParseArgs(fs, args, 1)
	if over {
		return code
	}
	c, err := flags.ClientOfAll()
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca %s: %v\n", verb, err)
		return 2
	}
	call := c.Drain
	if verb == "undrain" {
		call = c.Undrain
	}
	if err := call(context.Background(), names[0]); err != nil {
		fmt.Fprintf(stderr, "fastpaca %s: %s: %v\n", verb, names[0], ask.ExplainOne(c, err))
		return 1
	}
	fmt.Fprintf(stdout, done, names[0])
	return 0
}
