package cli

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/client"
)

// metadata is a flag of the form member=value that may be given several times.
type metadata map[string]string

func (m metadata) String() string { return "" }
func (m metadata) Set(s string) error {
	name, value, ok := strings.Cut(s, "=")
	if !ok {
		return fmt.Errorf("write it as field=value")
	}
	m[name] = value
	return nil
}

const (
	listPage     = 100
	titleColumns = 60
)

var lsCommand = command{
	name: "ls", args: "[PREFIX]", about: "list conversations, most recently updated first", max: 1,
	more: "PREFIX filters by id prefix.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		opts := client.ListOptions{Metadata: metadata{}}
		fs.Var(metadata(opts.Metadata), "metadata", "`field=value` filter on metadata; repeatable")
		fs.StringVar(&opts.Status, "status", "", "filter by status: `active` or tombstoned (soft-deleted)")
		fs.StringVar(&opts.Order, "order", "-updated_at", "`FIELD` to sort by: updated_at, created_at or id; a - prefix sorts in descending order")
		count := fs.Int("n", listPage, "`COUNT` of conversations to list; 0: all")
		return func(ctx context.Context, c *call) error {
			if *count < 0 {
				return usagef("-n must not be negative")
			}
			if len(c.args) > 0 {
				opts.Prefix = c.args[0]
			}
			return c.list(ctx, &opts, *count)
		}
	},
}

func (c *call) list(ctx context.Context, opts *client.ListOptions, count int) error {
	listed := 0
	for info, err := range c.client.Conversations(ctx, opts) {
		if err != nil {
			return err
		}
		if count > 0 && listed == count {
			fmt.Fprintf(c.errs, "there are more: -n 0 lists all\n")
			return nil
		}
		if listed++; c.json {
			if err := c.printJSON(&info); err != nil {
				return err
			}
			continue
		}
		if listed == 1 {
			fmt.Fprintf(c.out, "%-16s  %8s  %8s  %s\n", "UPDATED", "MESSAGES", "TOKENS", "ID")
		}
		deleted := ""
		if info.Status != "active" {
			deleted = "  (deleted)"
		}
		updated := info.UpdatedAt.Local().Format("2006-01-02 15:04")
		fmt.Fprintf(c.out, "%s  %8d  %8d  %s%s%s\n", updated, info.LastSeq, info.UsedTokens, line(info.ID), deleted, titleOf(&info))
	}
	return nil
}

// titleOf returns the quoted title in a conversation's metadata, to follow its id, or "".
func titleOf(info *client.Info) string {
	var fields struct {
		Title string `json:"title"`
	}
	if json.Unmarshal(info.Metadata, &fields) != nil || fields.Title == "" {
		return ""
	}
	return `  "` + cut(fields.Title, titleColumns) + `"`
}
