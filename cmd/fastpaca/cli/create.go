package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/client"
	"github.com/urfave/cli/v3"
)

func createCommand() *cli.Command {
	fields := metadata{}
	settings := client.Settings{Metadata: fields}
	return &cli.Command{
		Name: "create", ArgsUsage: "ID", Usage: "create a conversation",
		Description: "It fails if the conversation exists.",
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "budget", Destination: &settings.TokenBudget, DefaultText: "the server's", Usage: "token budget in `TOKENS`"},
			&cli.StringFlag{Name: "policy", Destination: &settings.Policy.Strategy, DefaultText: "the server's", Usage: "`STRATEGY` of the policy, such as budget"},
			&cli.StringFlag{Name: "metadata", Validator: fields.add, Usage: "`field=value` of the metadata, stored as a string; repeatable"},
		},
		Action: action(func(ctx context.Context, c *call) error {
			info, err := c.client.Conversation(c.args[0]).Create(ctx, &settings)
			if errors.Is(err, client.ErrExists) {
				return errors.New("a conversation with this id already exists")
			}
			return c.printInfo(info, "created", err)
		}),
	}
}

func undeleteCommand() *cli.Command {
	return &cli.Command{
		Name: "undelete", ArgsUsage: "ID", Usage: "restore a soft-deleted conversation",
		Description: "A purged conversation can be restored only from a backup: see fastpaca help restore.",
		Action: action(func(ctx context.Context, c *call) error {
			info, err := c.client.Conversation(c.args[0]).Restore(ctx)
			return c.printInfo(info, "restored", err)
		}),
	}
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
