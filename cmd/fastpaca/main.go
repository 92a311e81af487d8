// Command fastpaca is the Fastpaca Context Store: the server, and the tools of its operator.
package main

import (
	"io"
	"os"

	conversations "github.com/fastpaca/context-store/cmd/fastpaca/cli"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/demo"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/fastpaca/context-store/cmd/fastpaca/recovery"
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer"
	"github.com/urfave/cli/v3"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run is main without the process, for tests.
func run(args []string, stdout, stderr io.Writer) int {
	return cmdline.Run(tree(stdout, stderr), args)
}

// tree returns all commands, in the order of help. It is good for one run.
func tree(stdout, stderr io.Writer) *cli.Command {
	build := node.Build{Version: version}
	commands := []*cli.Command{
		node.Command(build), demo.Command(build),
		statusCommand(), drainCommand(), undrainCommand(), keyCommand(), rescueCommand(), verifyCommand(),
		recovery.BackupCommand(), recovery.RestoreCommand(), recovery.PromoteCommand(),
		transfer.ExportCommand(), transfer.ImportCommand(),
		walCommand(), versionCommand(),
	}
	commands = append(commands, conversations.Commands()...)
	commands = append(commands, conversations.CompletionCommands(tree)...)
	for _, cmd := range commands {
		cmd.Before = dropRoot
	}
	return cmdline.Root(stdout, stderr, commands...)
}
