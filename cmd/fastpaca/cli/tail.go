package cli

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/fastpaca/context-store/client"
	"github.com/urfave/cli/v3"
)

// historyPage is how many messages a request asks for.
const historyPage = 1000

func tailCommand() *cli.Command {
	return &cli.Command{
		Name: "tail", ArgsUsage: "ID", Usage: "print the last messages; -f follows new ones",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "f", Usage: "follow new messages until Ctrl-C"},
			&cli.Int64Flag{Name: "n", Value: 10, Validator: notNegative[int64], Usage: "`COUNT` of recent messages to print first"},
			allFlag(),
		},
		Action: action(func(ctx context.Context, c *call) error {
			count := c.flags.Int64("n")
			chat := c.client.Conversation(c.args[0])
			filter := &recordFilter{hides: !c.flags.Bool("all") && !c.json}
			entries := count
			if filter.hides && entries > 0 {
				info, err := chat.Info(ctx)
				if err != nil {
					return err
				}
				end, err := filter.findEnd(ctx, chat, info.LastSeq, count)
				if err != nil {
					return err
				}
				entries = count + end.hidden
			}
			version, err := history(ctx, chat, entries, filter.pass(c.printMessage))
			if err != nil || !c.flags.Bool("f") {
				return err
			}
			if err := c.out.Flush(); err != nil {
				return err
			}
			err = c.follow(ctx, version, filter)
			if ctx.Err() != nil { // Ctrl-C is how it ends
				return nil
			}
			return err
		}),
	}
}

// history passes the last messages to each, and returns a version of the conversation: its events
// after that are those of later messages.
func history(ctx context.Context, chat *client.Conversation, last int64, each func(client.Message) error) (version int64, err error) {
	if last == 0 {
		info, err := chat.Info(ctx)
		if err != nil {
			return 0, err
		}
		return info.Version, nil
	}
	opts := client.HistoryOptions{Log: true, From: -last, PageSize: int(min(last, historyPage))}
	for {
		page, err := chat.Page(ctx, &opts)
		if err != nil {
			return 0, err
		}
		for _, m := range page.Messages {
			if err := each(m); err != nil {
				return 0, err
			}
		}
		if page.NextSeq == 0 {
			return page.Version, nil
		}
		opts.From = page.NextSeq
	}
}

// follow prints what happens to the conversation after a version.
func (c *call) follow(ctx context.Context, version int64, filter *recordFilter) error {
	patient := &client.Client{Addr: c.client.Addr, Key: c.client.Key}
	for event, err := range patient.Conversation(c.args[0]).Events(ctx, &client.EventsOptions{After: &version}) {
		if err != nil {
			return err
		}
		if err := c.printEvent(&event, filter); err != nil {
			return err
		}
		if err := c.out.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func (c *call) printEvent(e *client.Event, filter *recordFilter) error {
	if e.Type == client.EventMessage && e.Message != nil {
		return filter.pass(c.printMessage)(*e.Message)
	}
	if c.json { // a line is a message
		return nil
	}
	note := ""
	switch e.Type {
	case client.EventEdit:
		for _, r := range append(e.Removed, e.Erased...) {
			if filter.hasHidden(r.FromSeq, r.ToSeq) {
				continue
			}
			note += fmt.Sprintf("-- messages %d to %d were replaced, removed or purged\n", r.FromSeq, r.ToSeq)
		}
	case client.EventCompaction:
		note = fmt.Sprintf("-- messages %d to %d left the window\n", e.Range.FromSeq, e.Range.ToSeq)
	case client.EventTombstoned:
		note = "-- the conversation was deleted\n"
	case client.EventReset:
		return errors.New("messages are missing here: the stream could not be resumed; run the command again")
	}
	_, err := c.out.WriteString(note)
	return err
}

// printMessage prints a message: a line about it, and its text below.
func (c *call) printMessage(m client.Message) error {
	if c.json {
		return c.printJSON(m)
	}
	fmt.Fprintln(c.out, c.screen.grey(headOf(m)+m.InsertedAt.Local().Format(", 2006-01-02 15:04:05")))
	columns := c.screen.columns - 2
	if !c.screen.terminal { // grep wants whole lines
		columns = math.MaxInt
	}
	for _, l := range wrap(bodyOf(m), columns, 0) {
		fmt.Fprintf(c.out, "  %s\n", l)
	}
	return c.writable()
}

// writable returns the error of the output, if it has one: a full disk should end a long command.
func (c *call) writable() error {
	_, err := c.out.Write(nil)
	return err
}

// headOf names a message: "12 user, 8 tokens".
func headOf(m client.Message) string {
	tokens := "tokens"
	if m.TokenCount == 1 {
		tokens = "token"
	}
	if m.Seq == 0 {
		return fmt.Sprintf("%s, %d %s", line(m.Role), m.TokenCount, tokens)
	}
	return fmt.Sprintf("%d %s, %d %s", m.Seq, line(m.Role), m.TokenCount, tokens)
}
