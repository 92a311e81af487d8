package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/urfave/cli/v3"
)

// metadata is a flag of the form member=value that may be given several times.
type metadata map[string]string

func (m metadata) add(s string) error {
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

func lsCommand() *cli.Command {
	opts := client.ListOptions{Metadata: metadata{}}
	return &cli.Command{
		Name: "ls", Aliases: []string{"list"}, ArgsUsage: "[PREFIX]", Usage: "list conversations, most recently updated first",
		Description: "PREFIX filters by id prefix.",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "metadata", Validator: metadata(opts.Metadata).add, Usage: "`field=value` filter on metadata; repeatable"},
			&cli.StringFlag{Name: "status", Destination: &opts.Status, Usage: "filter by `STATUS`: active or tombstoned (soft-deleted)"},
			&cli.StringFlag{Name: "order", Destination: &opts.Order, Value: "-updated_at", Usage: "`FIELD` to sort by: last_message_at, updated_at, created_at or id; a - prefix sorts in descending order"},
			&cli.IntFlag{Name: "n", Value: listPage, Validator: notNegative[int], Usage: "`COUNT` of conversations to list; 0: all"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			opts.Prefix = c.flags.Args().First()
			return c.list(ctx, &opts, c.flags.Int("n"))
		}),
	}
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
