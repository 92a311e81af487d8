package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
)

const (
	// receiptPoll is the pause between reads of a receipt, with --wait.
	receiptPoll = time.Second
	// purgeTimeout bounds a call with its retries.
	purgeTimeout = 2 * time.Minute
)

var purgeCommand = command{
	name: "purge", about: "erase all conversations with given metadata, such as those of a user",
	more: "This cannot be undone: try --dry-run first. For single conversations, use rm --purge.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		filter := client.PurgeFilter{Metadata: map[string]string{}}
		fs.Func("metadata", "`field=value` that the metadata must have; up to four different fields", func(pair string) error {
			name, value, ok := strings.Cut(pair, "=")
			if _, repeated := filter.Metadata[name]; !ok || repeated {
				return errors.New("write it as field=value, once for each field")
			}
			filter.Metadata[name] = value
			return nil
		})
		var receiptID string
		fs.Func("prefix", "only conversations whose id starts with `TEXT`", setOnce(&filter.Prefix))
		fs.Func("status", "filter by status: `active` or tombstoned (soft-deleted)", setOnce(&filter.Status))
		fs.Func("receipt", "purge nothing, and show the receipt with this `ID`", setOnce(&receiptID))
		dryRun := fs.Bool("dry-run", false, "list the matches, and purge nothing")
		wait := fs.Bool("wait", false, "wait until the text has left all nodes and the archive")
		return func(ctx context.Context, c *call) (err error) {
			// A large purge takes several requests, and a wait should survive a
			// failover.
			c.client.NoRetry, c.client.Timeout = false, purgeTimeout
			var receipt *client.PurgeReceipt
			switch {
			case receiptID != "" && (*dryRun || len(filter.Metadata) > 0 || filter.Prefix+filter.Status != ""):
				return usagef("--receipt cannot be combined with a filter or --dry-run")
			case receiptID != "":
				receipt, err = c.client.PurgeReceipt(ctx, receiptID)
			case len(filter.Metadata) == 0:
				return usagef("--metadata is missing")
			case *dryRun:
				return c.previewPurge(ctx, filter)
			default:
				receipt, err = c.client.PurgeConversations(ctx, filter)
			}
			if err != nil {
				return err
			}
			return c.showReceipt(ctx, receipt, *wait)
		}
	},
}

// setOnce parses a flag that must not be empty, as it is for an unset shell variable, or repeated.
func setOnce(to *string) func(string) error {
	return func(value string) error {
		if value == "" || *to != "" {
			return errors.New("give it once, with a value that is not empty")
		}
		*to = value
		return nil
	}
}

func (c *call) previewPurge(ctx context.Context, filter client.PurgeFilter) error {
	preview, err := c.client.PreviewPurge(ctx, filter)
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(preview)
	}
	for _, id := range preview.IDs {
		fmt.Fprintln(c.out, line(id))
	}
	count := fmt.Sprint(preview.Count)
	if preview.Partial {
		count = "at least " + count
	}
	_, err = fmt.Fprintf(c.out, "matches: %s; nothing was purged\n", count)
	return err
}

// showReceipt prints a receipt, with wait once it is done.
func (c *call) showReceipt(ctx context.Context, r *client.PurgeReceipt, wait bool) (err error) {
	if wait && r.DoneAt == nil {
		// The id must not be lost if the wait is interrupted.
		fmt.Fprintf(c.errs, "waiting for the receipt %s\n", line(r.ID))
	}
	for wait && r.DoneAt == nil {
		select {
		case <-ctx.Done():
		case <-time.After(receiptPoll):
		}
		if r, err = c.client.PurgeReceipt(ctx, r.ID); err != nil {
			return err
		}
	}
	if c.json {
		return c.printJSON(r)
	}
	fmt.Fprintf(c.out, "receipt: %s\npurged:  %d\n", line(r.ID), r.Count)
	if r.DoneAt != nil {
		fmt.Fprintf(c.out, "done:    %s\n", r.DoneAt.Local().Format(time.DateTime))
	} else {
		fmt.Fprintf(c.out, "pending: %s\n", line(strings.Join(r.LeftOn, ", ")))
	}
	if r.ArchiveError != "" {
		fmt.Fprintf(c.out, "archive: %s\n", line(r.ArchiveError))
	}
	if len(r.ArchiveRetention) > 0 {
		fmt.Fprintf(c.out, "the archive's bucket may keep old versions (%s)\n", line(strings.Join(r.ArchiveRetention, ", ")))
	}
	return nil
}
