// Command bench measures fastpaca against what the machine can do at all, in one go on one machine, and prints every
// claim of PERF.md with its target.
//
//	go run ./bench                     all of it, about twenty minutes
//	go run ./bench -quick              five minutes; rougher, same shape
//	go run ./bench -only appends,lengths
//	go run ./bench -perf all           the speed tables of PERF.md as Markdown; -list shows its sections
//
// Every server is a process of its own with the same GOMAXPROCS: the floors (this program executed again), and ours.
// Floor and ours take turns, round by round, and the claims are medians of the ratios of each round. PERF.md says how
// each figure is obtained and why.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/bench/floor"
	"github.com/fastpaca/context-store/bench/report"
)

// floorCommand is the hidden subcommand that turns this program into a floor server.
const floorCommand = "_floor"

func main() {
	if len(os.Args) > 1 && os.Args[1] == floorCommand {
		if err := floorMain(os.Args[2:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

func floorMain(args []string) error {
	fs := flag.NewFlagSet(floorCommand, flag.ContinueOnError)
	log := fs.String("log", "", "file to log POST bodies to; empty: the plain floor")
	size := fs.Int64("size", 64<<20, "bytes of the log written ahead")
	gosched := fs.Bool("gosched", false, "yield before draining the queue")
	if err := fs.Parse(args); err != nil {
		return err
	}
	return floor.Main(os.Stdout, *log, floor.LogOptions{Size: *size, Gosched: *gosched})
}

// options are the flags.
type options struct {
	quick    bool
	strict   bool
	only     string
	perf     string
	bin      string
	previous string
	commit   string
	dir      string
	out      string
	charts   string
	maxprocs int
	list     bool
	keep     bool
	profiles string
	replies  int
	replace  replaceOptions
	portkey  string
	python   string
	steady   steadyOptions

	recordings string
	billSets   string
}

// scenario is one part of the benchmark.
type scenario struct {
	name    string
	about   string
	seconds float64 // expected, of a full run and of a quick one, for the progress bar
	quick   float64
	run     func(*bench) error
}

// scenarios in the order they run.
func scenarios() []scenario {
	return []scenario{
		// These two need other programs. They come first, so that a missing one ends the run early.
		turnsScenario, productionScenario,
		{"appends", "appends at 1, 16, 64, 256 connections against the durable floor; with a key against without", 90, 20, appends},
		{"cluster", "the same on three nodes, round-robin over them, replicated and synced on a quorum", 75, 17, clusterAppends},
		{"halfload", "latency of appends at half load (open loop) against a bare fdatasync and the floor", 24, 6, halfLoad},
		{"lengths", "a window read and an append at 10 to 1 million messages of history, one node and three", 200, 35, lengths},
		{"lists", "first pages of a user's conversations among 1 million contexts on disk", 100, 20, lists},
		{"drafts", "1,000 readers of an answer that is being written; appends beside 1,000 such answers", 75, 20, drafts},
		{"gateway", "time added to the first token of a 100,000-token request; memory of 500 concurrent streams", 20, 15, gateway},
		{"costs", "billed tokens, cache share and invalid requests of one agent run, by window and setting", 90, 25, costs},
	}
}

// optionalScenarios run only where -only names them.
func optionalScenarios() []scenario {
	return []scenario{
		wholeScenario, firstTokenScenario, stepsScenario, recallScenario, steadyScenario, nodesScenario, overloadScenario,
		backoffScenario, floodScenario, residentScenario, peersScenario, replaceScenario, recordedScenario, adaptersScenario,
		billScenario, beginScenario, distantScenario,
	}
}

// parseOptions prints its error. Of a flag that occurs twice, the last value counts.
func parseOptions(args []string) (o options, err error) {
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.BoolVar(&o.quick, "quick", false, "a short run: fewer rounds, a tenth of the data")
	fs.BoolVar(&o.strict, "strict", false, "exit with status 2 where a target is missed")
	fs.StringVar(&o.only, "only", "", "comma-separated scenarios; default all (see -list)")
	fs.StringVar(&o.bin, "bin", "", "measure this fastpaca binary; default: build ./cmd/fastpaca")
	fs.StringVar(&o.previous, "previous", "", "turns, adapters, production, overload, begin, distant: also measure this `binary` of the previous release; default: it is left out")
	fs.StringVar(&o.commit, "previous-commit", "", "adapters, overload: the `commit` with the clients of -previous; default: the one in its version")
	fs.StringVar(&o.dir, "dir", "bench/out", "where data directories go while it runs; must be on a real disk")
	fs.StringVar(&o.out, "out", "bench/out/result.json", "machine-readable result")
	fs.StringVar(&o.charts, "charts", "bench/out", "write charts into this `directory`")
	fs.IntVar(&o.maxprocs, "gomaxprocs", runtime.NumCPU(), "GOMAXPROCS of every server")
	fs.BoolVar(&o.list, "list", false, "list the scenarios and stop")
	fs.BoolVar(&o.keep, "keep", false, "keep data directories and logs")
	fs.StringVar(&o.profiles, "profiles", "", "write the CPU profile of every server into this `directory`")
	fs.IntVar(&o.replies, "whole-replies", 100, "whole: replies that stream at the same time")
	o.replace.register(fs)
	fs.StringVar(&o.portkey, "portkey", "", "first: the program of Portkey's gateway; default: it is left out")
	fs.StringVar(&o.python, "python", "", "turns: an interpreter with the group bench-turns of sdk/python/pyproject.toml; default: sdk/python/test-envs.sh installs one")
	o.steady.register(fs)
	fs.StringVar(&o.recordings, "recordings", "bench/out/recordings", "recorded, bill: the `directory` with a clone of each set, as OWNER/NAME")
	fs.StringVar(&o.billSets, "bill-sets", "", "bill: only the tables whose title matches this `expression`, such as \"tau2, Claude\"")
	fs.StringVar(&o.perf, "perf", "", "measure these comma-separated `sections` of PERF.md, or all, and print their tables as Markdown")
	err = fs.Parse(args)
	return o, err
}

func run(ctx context.Context, args []string) int {
	o, err := parseOptions(args)
	if err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return 0
		}
		return 1
	}
	if o.perf != "" {
		if err := measurePerf(ctx, os.Stdout, o, args); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			return 1
		}
		return 0
	}
	picked, err := pick(o.only)
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	if o.list {
		if o.only == "" {
			picked = append(picked, optionalScenarios()...)
		}
		for _, s := range picked {
			fmt.Printf("%-13s %s\n", s.name, s.about)
		}
		return 0
	}
	rep, err := measureAll(ctx, o, picked)
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	if err := rep.Print(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		return 1
	}
	fmt.Printf("\n%.0f s; raw rounds in %s\n", rep.Meta.Seconds, o.out)
	if o.strict && rep.Missed() > 0 {
		return 2
	}
	return 0
}

// pick resolves -only.
func pick(only string) ([]scenario, error) {
	all := scenarios()
	if only == "" {
		return all, nil
	}
	all = append(all, optionalScenarios()...)
	var names []string
	for _, s := range all {
		names = append(names, s.name)
	}
	want := strings.Split(only, ",")
	for _, w := range want {
		if !slices.Contains(names, w) {
			return nil, fmt.Errorf("-only: there is no scenario %q; there are %s", w, strings.Join(names, ", "))
		}
	}
	return slices.DeleteFunc(all, func(s scenario) bool { return !slices.Contains(want, s.name) }), nil
}

// measureAll runs the picked scenarios and writes the result file. What was measured before an error is not reported:
// a run with an error proves nothing.
func measureAll(ctx context.Context, o options, picked []scenario) (*report.Report, error) {
	start := time.Now()
	total := 0.0
	for i := range picked {
		if o.quick {
			picked[i].seconds = picked[i].quick
		}
		total += picked[i].seconds
	}
	b, err := newBench(ctx, o, total+3)
	if err != nil {
		return nil, err
	}
	defer b.close()
	b.rep.Meta = metadata(o)
	b.step("building fastpaca", 3)
	if err := b.build(); err != nil {
		return nil, err
	}
	for _, s := range picked {
		b.rep.Meta.Scenarios = append(b.rep.Meta.Scenarios, s.name)
		b.begin(s)
		if err := s.run(b); err != nil {
			if ctx.Err() != nil {
				return nil, errors.New("interrupted")
			}
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		b.stopAll()
	}
	b.rep.Meta.Seconds = time.Since(start).Seconds()
	b.rep.Meta.Notes = b.notes
	return b.rep, b.rep.WriteFile(filepath.Clean(o.out))
}
