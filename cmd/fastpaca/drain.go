package main

import (
	"context"
	"fmt"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/urfave/cli/v3"
)

func drainCommand() *cli.Command {
	return &cli.Command{
		Name: "drain", ArgsUsage: "NAME", Usage: "move all replicas off a node",
		Description: "The node keeps serving meanwhile, and can then be removed. --addr can be any node.",
		Flags:       ask.Flags(),
		Action: changeNode((*client.Client).Drain,
			"is being drained; `fastpaca status` shows when it holds no replica any more and can be stopped"),
	}
}

func undrainCommand() *cli.Command {
	return &cli.Command{
		Name: "undrain", ArgsUsage: "NAME", Usage: "cancel a drain",
		Description: "The node can hold replicas again. --addr can be any node.",
		Flags:       ask.Flags(),
		Action:      changeNode((*client.Client).Undrain, "is active again"),
	}
}

// changeNode returns an action that applies change to the node that the argument names.
func changeNode(change func(*client.Client, context.Context, string) error, outcome string) cli.ActionFunc {
	return func(ctx context.Context, cmd *cli.Command) error {
		c, err := ask.ClientOfAll(cmd)
		if err != nil {
			return err
		}
		name := cmd.Args().First()
		if err := change(c, ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, ask.ExplainOne(c, err))
		}
		fmt.Fprintln(cmd.Writer, name, outcome)
		return nil
	}
}
