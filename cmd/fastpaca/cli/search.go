package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

func searchCommand() *cli.Command {
	opts := client.SearchOptions{Metadata: metadata{}}
	return &cli.Command{
		Name: "search", ArgsUsage: "[WORDS...]", Usage: "search messages by keywords",
		Description: `A phrase in double quotes must match: fastpaca search '"in stock"'. 'kuber*' also finds Kubernetes.
With --after or --before the words are optional, and without words the newest messages come first.
Without --context, --metadata or --prefix it searches all active conversations.`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "context", Destination: &opts.Context, Usage: "`ID` of the one conversation to search"},
			&cli.StringFlag{Name: "metadata", Validator: metadata(opts.Metadata).add, Usage: "`field=value` filter on metadata; repeatable"},
			&cli.StringFlag{Name: "prefix", Destination: &opts.Prefix, Usage: "`PREFIX` of the ids of the conversations"},
			&cli.StringFlag{Name: "cursor", Destination: &opts.Cursor, Usage: "`CURSOR` of a partial search, to search the rest"},
			&cli.StringFlag{Name: "after", Destination: &opts.After, Usage: "`TIME` from which on messages count: RFC 3339, or a date in UTC"},
			&cli.StringFlag{Name: "before", Destination: &opts.Before, Usage: "`TIME` before which messages count"},
			&cli.IntFlag{Name: "per-context", Destination: &opts.PerContext, HideDefault: true, Usage: "`COUNT` of hits in one conversation, at most"},
			&cli.IntFlag{Name: "n", Destination: &opts.Limit, Value: 20, Usage: "`COUNT` of hits, at most 100"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			if len(c.args) == 0 && opts.After == "" && opts.Before == "" {
				return cmdline.Usagef("give the words to search for, or a period with --after or --before")
			}
			if opts.Context == "" {
				opts.Status = "active"
			}
			result, err := c.client.Search(ctx, strings.Join(c.args, " "), &opts)
			if err != nil {
				return err
			}
			if c.json {
				return c.printJSON(result)
			}
			c.printHits(result)
			return nil
		}),
	}
}

func (c *call) printHits(result *client.SearchResult) {
	for _, h := range result.Hits {
		where := fmt.Sprintf("message %d, %s", h.Seq, h.Role)
		if h.Seq == 0 {
			where = h.Role
		}
		if h.MessageID != "" {
			where += ", id " + h.MessageID
		}
		if !h.InsertedAt.IsZero() {
			where += ", " + h.InsertedAt.Format(time.RFC3339)
		}
		if h.Title != "" && h.Seq > 0 {
			where += `, in "` + h.Title + `"`
		}
		fmt.Fprintf(c.out, "%s: %s\n  %s\n", line(h.ContextID), line(where), line(h.Snippet))
	}
	switch {
	case result.Next != "":
		fmt.Fprintf(c.errs, "only the newest conversations were searched; for the rest add --cursor %s\n", line(result.Next))
	case result.Partial:
		fmt.Fprintln(c.errs, "some old messages could not be read, and were not searched")
	case len(result.Hits) == 0:
		fmt.Fprintln(c.errs, "no message matches")
	}
}
