package cli

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
)

// inputMax bounds a text from standard input. The server's own limit is lower by default.
const inputMax = 64 << 20

// text returns the text of a message: the argument at this index, or else the standard input.
func (c *call) text(at int) (string, error) {
	if len(c.args) > at && c.args[at] != "-" {
		return c.args[at], nil
	}
	if len(c.args) <= at && isTerminal(c.stdin) {
		return "", usagef("TEXT is missing; give it in quotes, or pipe it in")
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

var appendCommand = command{
	name: "append", args: "ID [TEXT]", about: "append a message", min: 1, max: 2,
	more: "Without TEXT it reads standard input.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		role := fs.String("role", "user", "`ROLE` of the message: user, assistant or system")
		raw := fs.Bool("raw", false, "TEXT is JSON: a message in your provider's format, or a list of them")
		create := fs.Bool("create", false, "create the conversation if it does not exist")
		key := fs.String("key", "", "idempotency `KEY`: repeating the command with it appends nothing")
		return func(ctx context.Context, c *call) error {
			text, err := c.text(1)
			if err != nil {
				return err
			}
			all, err := messages(text, *role, *raw)
			if err != nil {
				return err
			}
			opts := &client.WriteOptions{Key: *key}
			if *create {
				opts.Create = &client.Settings{}
			}
			done, err := c.client.Conversation(c.args[0]).Append(ctx, all, opts)
			if errors.Is(err, client.ErrNotFound) {
				return errors.New("no conversation has this id; --create creates it")
			}
			return c.printWritten(done, err)
		}
	},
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

var compactCommand = command{
	name: "compact", args: "ID [TEXT]", about: "replace older messages in the window with your summary", min: 1, max: 2,
	more: "The history is unchanged. Without TEXT it reads standard input.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		keep := fs.Int64("keep", 0, "`COUNT` of the newest messages to keep after the summary")
		role := fs.String("role", "system", "`ROLE` of the summary")
		raw := fs.Bool("raw", false, "TEXT is JSON: a message in your provider's format, or a list of them")
		return func(ctx context.Context, c *call) error {
			if *keep < 0 {
				return usagef("--keep must not be negative")
			}
			chat := c.client.Conversation(c.args[0])
			info, err := chat.Info(ctx) // before the text: later messages are in no summary of it
			if err != nil {
				return err
			}
			if info.LastSeq <= *keep {
				return fmt.Errorf("the conversation has %d messages, so there is nothing to summarize", info.LastSeq)
			}
			text, err := c.text(1)
			if err != nil {
				return err
			}
			all, err := messages(text, *role, *raw)
			if err != nil {
				return err
			}
			return c.printWritten(chat.Summarize(ctx, client.Summary{ThroughSeq: info.LastSeq - *keep, Messages: all}, nil))
		}
	},
}

var rmCommand = command{
	name: "rm", args: "ID...", about: "soft-delete conversations; --purge erases them", min: 1, max: -1,
	more: "Without --purge they stay readable, and fastpaca undelete restores them.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		purge := fs.Bool("purge", false, "erase the content from all disks of the cluster; this cannot be undone")
		return func(ctx context.Context, c *call) error {
			for _, id := range c.args {
				if err := c.remove(ctx, id, *purge); errors.Is(err, client.ErrNotFound) {
					return fmt.Errorf("%s: no conversation has this id", id)
				} else if err != nil {
					return err
				}
			}
			return nil
		}
	},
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
	e, err := chat.Purge(ctx)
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
