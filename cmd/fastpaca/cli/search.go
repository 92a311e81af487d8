package cli

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/client"
)

var searchCommand = command{
	name: "search", args: "WORDS...", about: "search messages by keywords", min: 1, max: -1,
	more: "A phrase in double quotes must match: fastpaca search '\"in stock\"'.\n" +
		"Without --context, --metadata or --prefix it searches all active conversations.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		opts := client.SearchOptions{Metadata: metadata{}}
		fs.StringVar(&opts.Context, "context", "", "`ID` of the one conversation to search")
		fs.Var(metadata(opts.Metadata), "metadata", "`field=value` filter on metadata; repeatable")
		fs.StringVar(&opts.Prefix, "prefix", "", "`PREFIX` of the ids of the conversations")
		fs.StringVar(&opts.Cursor, "cursor", "", "`CURSOR` of a partial search, to search the rest")
		fs.IntVar(&opts.Limit, "n", 20, "`COUNT` of hits, at most 100")
		return func(ctx context.Context, c *call) error {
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
		}
	},
}

func (c *call) printHits(result *client.SearchResult) {
	for _, h := range result.Hits {
		where := fmt.Sprintf("message %d, %s", h.Seq, h.Role)
		if h.Seq == 0 {
			where = h.Role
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
