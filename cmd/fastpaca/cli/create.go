package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"github.com/fastpaca/context-store/client"
)

var createCommand = command{
	name: "create", args: "ID", about: "create a conversation", min: 1, max: 1,
	more: "It fails if the conversation exists.",
	setup: func(fs *flag.FlagSet) func(context.Context, *call) error {
		var settings client.Settings
		fields := metadata{}
		fs.Int64Var(&settings.TokenBudget, "budget", 0, "token budget in `TOKENS`; default: the server's")
		fs.StringVar(&settings.Policy.Strategy, "policy", "", "`STRATEGY` of the policy, such as budget; default: the server's")
		fs.Var(fields, "metadata", "`field=value` of the metadata, stored as a string; repeatable")
		return func(ctx context.Context, c *call) error {
			settings.Metadata = fields
			info, err := c.client.Conversation(c.args[0]).Create(ctx, &settings)
			if errors.Is(err, client.ErrExists) {
				return errors.New("a conversation with this id already exists")
			}
			return c.printInfo(info, "created", err)
		}
	},
}

var undeleteCommand = command{
	name: "undelete", args: "ID", about: "restore a soft-deleted conversation", min: 1, max: 1,
	more: "A purged conversation can be restored only from a backup: see fastpaca help restore.",
	setup: func(*flag.FlagSet) func(context.Context, *call) error {
		return func(ctx context.Context, c *call) error {
			info, err := c.client.Conversation(c.args[0]).Restore(ctx)
			return c.printInfo(info, "restored", err)
		}
	},
}

// printInfo reports the outcome of a request that returns a conversation.
func (c *call) printInfo(info *client.Info, outcome string, err error) error {
	if err != nil {
		return err
	}
	if c.json {
		return c.printJSON(info)
	}
	_, err = fmt.Fprintf(c.out, "%s is %s\n", line(info.ID), outcome)
	return err
}
