package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

// inputMax bounds a text from standard input. The server's own limit is lower by default.
const inputMax = 64 << 20

// text returns the text of a message: the argument at this index, or else the standard input.
func (c *call) text(at int) (string, error) {
	if len(c.args) > at && c.args[at] != "-" {
		return c.args[at], nil
	}
	if len(c.args) <= at && IsTerminal(c.stdin) {
		return "", cmdline.Usagef("TEXT is missing; give it in quotes, or pipe it in")
	}
	text, err := io.ReadAll(io.LimitReader(c.stdin, inputMax+1))
	if err != nil {
		return "", fmt.Errorf("the standard input cannot be read: %w", err)
	}
	if len(text) > inputMax {
		return "", fmt.Errorf("the standard input is longer than %d MiB; append it in pieces", inputMax>>20)
	}
	if len(text) == 0 {
		return "", errors.New("the standard input is empty, so nothing was written")
	}
	return strings.TrimSuffix(string(text), "\n"), nil
}

// messages makes messages of a text, which may be their JSON.
func messages(text, role string, isJSON bool) (any, error) {
	if !isJSON {
		return client.Text(role, text), nil
	}
	if !json.Valid([]byte(text)) {
		return nil, errors.New("the text is not valid JSON, which --raw requires; write a message such as {\"role\":\"user\",\"content\":\"Hello\"}, or a list")
	}
	return json.RawMessage(text), nil
}

func appendCommand() *cli.Command {
	return &cli.Command{
		Name: "append", ArgsUsage: "ID [TEXT]", Usage: "append a message",
		Description: "Without TEXT it reads standard input.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "role", Value: "user", Usage: "`ROLE` of the message: user, assistant or system"},
			&cli.BoolFlag{Name: "raw", Usage: "TEXT is JSON: a message in your provider's format, or a list of them"},
			&cli.BoolFlag{Name: "create", Usage: "create the conversation if it does not exist"},
			&cli.StringFlag{Name: "key", Usage: "idempotency `KEY`: repeating the command with it appends nothing"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			text, err := c.text(1)
			if err != nil {
				return err
			}
			all, err := messages(text, c.flags.String("role"), c.flags.Bool("raw"))
			if err != nil {
				return err
			}
			opts := &client.WriteOptions{Key: c.flags.String("key")}
			if c.flags.Bool("create") {
				opts.Create = &client.Settings{}
			}
			done, err := c.client.Conversation(c.args[0]).Append(ctx, all, opts)
			if errors.Is(err, client.ErrNotFound) {
				return errors.New("no conversation has this id; --create creates it")
			}
			return c.printWritten(done, err)
		}),
	}
}

// printWritten says what a write has done.
func (c *call) printWritten(w *client.Written, err error) error {
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(struct {
			Version int64 `json:"version"`
			Seq     int64 `json:"seq,omitzero"`
		}{w.Version, w.Seq})
	}
	again := ""
	if w.Deduplicated {
		again = ", by an earlier command with this key"
	}
	if w.Seq > 0 {
		_, err = fmt.Fprintf(c.out, "message %d is stored%s\n", w.Seq, again)
	} else {
		_, err = fmt.Fprintln(c.out, "the summary is in the window; the history is unchanged")
	}
	return err
}

func compactCommand() *cli.Command {
	return &cli.Command{
		Name: "compact", ArgsUsage: "ID [TEXT]", Usage: "replace older messages in the window with your summary",
		Description: "The history is unchanged. An edit or deletion of a covered message withdraws the summary. Without TEXT it reads standard input.",
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "keep", Validator: notNegative[int64], Usage: "`COUNT` of the newest messages to keep after the summary"},
			&cli.StringFlag{Name: "role", Value: "system", Usage: "`ROLE` of the summary"},
			&cli.BoolFlag{Name: "raw", Usage: "TEXT is JSON: a message in your provider's format, or a list of them"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			keep := c.flags.Int64("keep")
			chat := c.client.Conversation(c.args[0])
			info, err := chat.Info(ctx) // before the text: later messages are in no summary of it
			if err != nil {
				return err
			}
			through, err := seqBeforeNewest(ctx, chat, keep)
			if err != nil {
				return err
			}
			text, err := c.text(1)
			if err != nil {
				return err
			}
			all, err := messages(text, c.flags.String("role"), c.flags.Bool("raw"))
			if err != nil {
				return err
			}
			summary := client.Summary{ThroughSeq: through, Messages: all}
			// The version proves that the summary is newer than any purge.
			written, err := chat.Summarize(ctx, summary, &client.WriteOptions{IfVersion: &info.Version})
			if errors.Is(err, client.ErrConflict) {
				// The chat has gone on. The server accepts the summary unless it may cover a purged message.
				written, err = chat.Summarize(ctx, summary, nil)
			}
			return c.printWritten(written, err)
		}),
	}
}

// seqBeforeNewest returns the seq of the message that precedes the newest count of the live view.
func seqBeforeNewest(ctx context.Context, chat *client.Conversation, count int64) (int64, error) {
	var newer int64
	for message, err := range chat.Messages(ctx, &client.HistoryOptions{Backwards: true}) {
		if err != nil {
			return 0, err
		}
		if newer == count {
			return message.Seq, nil
		}
		newer++
	}
	return 0, fmt.Errorf("the conversation has %d messages, so there is nothing to summarize", newer)
}

func rmCommand() *cli.Command {
	return &cli.Command{
		Name: "rm", Aliases: []string{"delete"}, ArgsUsage: "ID...", Usage: "soft-delete conversations; --purge erases them",
		Description: "Without --purge they stay readable, and fastpaca undelete restores them.",
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "purge", Usage: "erase the content from all disks of the cluster; this cannot be undone"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			for _, id := range c.args {
				if err := c.remove(ctx, id, c.flags.Bool("purge")); errors.Is(err, client.ErrNotFound) {
					return fmt.Errorf("%s: no conversation has this id", id)
				} else if err != nil {
					return err
				}
			}
			return nil
		}),
	}
}

func (c *call) remove(ctx context.Context, id string, purge bool) error {
	chat := c.client.Conversation(id)
	if !purge {
		if err := chat.Delete(ctx); err != nil {
			return err
		}
		if c.json {
			return c.printJSON(map[string]string{"id": id, "status": "tombstoned"})
		}
		_, err := fmt.Fprintf(c.out, "%s is deleted\n", line(id))
		return err
	}
	preview, previewErr := c.previewPurgeOf(ctx, id)
	e, err := chat.Purge(ctx)
	if err == nil || previewErr == nil { // the forks go first, and also if their chat has expired
		c.nameRelatives(preview, previewErr)
	}
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(e)
	}
	state := "GET /v1/contexts/ID/erasure reports when it is erased from all disks"
	if e.DoneAt != nil {
		state = "it was erased at " + e.DoneAt.Local().Format(time.DateTime)
	}
	if len(e.ArchiveRetention) > 0 {
		state += "; the archive's bucket may keep old versions of it (" + line(strings.Join(e.ArchiveRetention, ", ")) + ")"
	}
	_, err = fmt.Fprintf(c.out, "%s is purged; %s\n", line(id), state)
	return err
}
