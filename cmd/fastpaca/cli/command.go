package cli

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

// Commands returns the commands for conversations, in the order of help.
func Commands() []*cli.Command {
	all := []*cli.Command{
		lsCommand(), searchCommand(), showCommand(), tailCommand(), contextCommand(), createCommand(), appendCommand(),
		compactCommand(), rmCommand(), undeleteCommand(), purgeCommand(), topCommand(), benchCommand(),
	}
	for _, cmd := range all {
		cmd.Category = "conversations"
		cmd.Flags = slices.Concat(cmd.Flags, ask.OutputFlags(), ask.Flags())
	}
	return all
}

// call is one run of a command.
type call struct {
	flags  *cli.Command
	args   []string
	stdin  io.Reader
	out    *bufio.Writer
	errs   io.Writer
	screen screen
	json   bool
	client *client.Client
}

// action runs f with a client and buffered output, until Ctrl-C.
func action(f func(context.Context, *call) error) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		store, err := ask.ClientOfAll(cmd)
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		context.AfterFunc(ctx, stop) // a second Ctrl-C ends it at once
		c := &call{
			flags: cmd, args: cmd.Args().Slice(), client: store, json: ask.WantsJSON(cmd),
			stdin: cmd.Reader, out: bufio.NewWriter(cmd.Writer), errs: cmd.ErrWriter, screen: screenOf(cmd.Writer),
		}
		err = f(ctx, c)
		if flushErr := c.out.Flush(); err == nil && flushErr != nil {
			err = fmt.Errorf("the output cannot be written: %w", flushErr)
		}
		return explain(ctx, err)
	}
}

// explain words the error of a command for people, in one line.
func explain(ctx context.Context, err error) error {
	switch {
	case err == nil || errors.As(err, new(cmdline.UsageError)):
		return err
	case ctx.Err() != nil:
		return errors.New("interrupted")
	case errors.Is(err, client.ErrNotFound):
		return errors.New("no conversation has this id; `fastpaca ls` lists them")
	}
	return errors.New(line(ask.Explain(err).Error()))
}

// notNegative validates a flag that counts.
func notNegative[T int | int64](n T) error {
	if n < 0 {
		return errors.New("it must not be negative")
	}
	return nil
}

// printJSON prints v as a line. Text of users stays JSON, so that programs can read it.
func (c *call) printJSON(v any) error {
	e := json.NewEncoder(c.out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}
