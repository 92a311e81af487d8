package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
)

// command is a row of the table of commands.
type command struct {
	name  string
	args  string // as help shows them
	about string // one sentence, for the list of commands
	more  string // for the help of the command
	min   int    // number of arguments
	max   int    // below 0: any number
	// setup defines the flags, and returns the function that runs with their values.
	setup func(fs *flag.FlagSet) func(ctx context.Context, c *call) error
}

// commands returns the table of commands, in the order of help.
func commands() []command {
	return []command{
		lsCommand, searchCommand, showCommand, tailCommand, contextCommand, createCommand, appendCommand, compactCommand,
		rmCommand, undeleteCommand, purgeCommand, topCommand, benchCommand,
	}
}

// Program is what the commands of this package know of the rest of the program.
type Program struct {
	Usage string   // the list of the other commands
	Names []string // their names
	// Run runs a command line.
	Run func(args []string, stdout, stderr io.Writer) int
}

// call is one run of a command.
type call struct {
	args   []string
	stdin  io.Reader
	out    *bufio.Writer
	errs   io.Writer
	screen screen
	json   bool
	client *client.Client
}

// usageError is a command that was used wrongly.
type usageError struct{ words string }

func (e *usageError) Error() string { return e.words }

func usagef(format string, args ...any) error { return &usageError{fmt.Sprintf(format, args...)} }

// Run runs a command that is not one of p.Names, and returns its exit code: 0 fine, 1 failed,
// 2 used wrongly.
func Run(p *Program, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	switch args[0] {
	case "help", "--help", "-help", "-h":
		return help(p, args[1:], stdout, stderr)
	case "completion":
		return completion(args[1:], stdout, stderr)
	case completeCommand:
		complete(p, args[1:], stdout)
		return 0
	}
	for _, cmd := range commands() {
		if cmd.name == args[0] {
			return cmd.run(args[1:], stdin, stdout, stderr)
		}
	}
	fmt.Fprintf(stderr, "fastpaca: unknown command %q%s; `fastpaca help` lists the commands\n", args[0], ask.Meant(args[0], names(p)))
	return 2
}

// names returns the names of all commands.
func names(p *Program) []string {
	all := slices.Clone(p.Names)
	for _, cmd := range commands() {
		all = append(all, cmd.name)
	}
	return append(all, "help", "completion")
}

// run parses the command line and runs the command.
func (cmd *command) run(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	fs := flag.NewFlagSet(cmd.name, flag.ContinueOnError)
	action := cmd.setup(fs)
	addr := ask.NewFlags(fs)
	output := fs.String("output", "text", "`FORMAT` of the output: text or json")
	rest, err := ask.Parse(fs, args)
	if errors.Is(err, flag.ErrHelp) {
		cmd.help(stdout, fs)
		return 0
	}
	switch {
	case err != nil:
		err = &usageError{err.Error()}
	case len(rest) < cmd.min:
		err = usagef("%s is missing", strings.Trim(strings.Fields(cmd.args)[len(rest)], "[]."))
	case cmd.max >= 0 && len(rest) > cmd.max:
		err = usagef("unexpected argument %q", rest[cmd.max])
	case *output != "text" && *output != "json":
		err = usagef("--output %q is neither text nor json", *output)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends it at once
	c := &call{args: rest, stdin: stdin, out: bufio.NewWriter(stdout), errs: stderr, screen: screenOf(stdout), json: *output == "json"}
	if err == nil {
		if c.client, err = addr.ClientOfAll(); err != nil {
			err = &usageError{err.Error()}
		}
	}
	if err == nil {
		err = action(ctx, c)
		if flushErr := c.out.Flush(); err == nil && flushErr != nil {
			err = fmt.Errorf("the output cannot be written: %w", flushErr)
		}
	}
	return cmd.exit(ctx, err, stderr)
}

// exit prints an error in one line, and returns the exit code.
func (cmd *command) exit(ctx context.Context, err error, stderr io.Writer) int {
	var wrong *usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &wrong):
		fmt.Fprintf(stderr, "fastpaca %s: %s; usage: fastpaca %s\n", cmd.name, line(wrong.words), cmd.usage())
		return 2
	case ctx.Err() != nil:
		fmt.Fprintf(stderr, "fastpaca %s: interrupted\n", cmd.name)
	case errors.Is(err, client.ErrNotFound):
		fmt.Fprintf(stderr, "fastpaca %s: no conversation has this id; `fastpaca ls` lists them\n", cmd.name)
	default:
		fmt.Fprintf(stderr, "fastpaca %s: %s\n", cmd.name, line(ask.Explain(err).Error()))
	}
	return 1
}

func (cmd *command) usage() string {
	return strings.TrimSpace(cmd.name + " [flags] " + cmd.args)
}

// printJSON prints v as a line. Text of users stays JSON, so that programs can read it.
func (c *call) printJSON(v any) error {
	e := json.NewEncoder(c.out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
