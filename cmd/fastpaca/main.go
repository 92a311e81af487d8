// Command fastpaca is the Fastpaca Context Store: the server, and the tools of its operator.
package main

import (
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/fastpaca/context-store/cmd/fastpaca/cli"
	"github.com/fastpaca/context-store/cmd/fastpaca/demo"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/fastpaca/context-store/cmd/fastpaca/recovery"
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

const help = `fastpaca stores every message of every LLM conversation, and returns the part that fits the budget.

usage:
  fastpaca server [flags]       run a node (fastpaca server -h lists the flags)
  fastpaca demo [--port PORT]   run a throwaway node with sample conversations
  fastpaca status [flags]       show the cluster: nodes, leaders, lag, moves; --check for health checks
  fastpaca drain [flags] NAME   move all replicas off a node
  fastpaca undrain [flags] NAME cancel a drain
  fastpaca key new [flags] NAME create an API key, and its line for FASTPACA_API_KEYS_FILE
  fastpaca rescue [--yes] DIR   force a new cluster from one node after quorum loss, or salvage corrupt files;
                                with --skip, only get past log entries that cannot be applied
  fastpaca verify PATH          check a backup, or the data directory of a stopped node
  fastpaca backup [flags] DEST  back up the running store to a directory or an S3 bucket
  fastpaca restore [flags] SRC  restore a backup to a data directory, or one context to a running store
  fastpaca promote [flags]      end the standby of a restored store
  fastpaca export [flags]       write contexts with their histories to a file of JSON lines
  fastpaca import [flags]       import an export, or conversations in other formats
  fastpaca wal dump [flags] DIR print the log of a stopped node
  fastpaca version              print the version
`

// program is what the commands of package cli know of those here.
func program() *cli.Program {
	return &cli.Program{
		Usage: help,
		Names: []string{"server", "demo", "status", "drain", "undrain", "key", "rescue", "verify", "backup", "restore", "promote", "export", "import", "wal", "version"},
		Run:   run,
	}
}

// run is main without the process, for tests. Exit codes: 0 fine, 1 failed, 2 used wrongly.
func run(args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 {
		fmt.Fprint(stderr, cli.Usage(program()))
		return 2
	}
	if last := args[len(args)-1]; len(args) > 1 && slices.Contains([]string{"-h", "-help", "--help"}, last) {
		stderr = stdout // help that somebody asked for is no error
	}
	switch args[0] {
	case "server":
		return node.Run(node.Build{Version: version}, args[1:], stdout, stderr)
	case "demo":
		return demo.Run(node.Build{Version: version}, args[1:], stdout, stderr)
	case "status":
		return status(args[1:], stdout, stderr)
	case "drain", "undrain":
		return drain(args[0], args[1:], stdout, stderr)
	case "key":
		return key(args[1:], stdout, stderr)
	case "rescue":
		return rescue(args[1:], stdout, stderr)
	case "backup":
		return recovery.Backup(args[1:], stdout, stderr)
	case "restore":
		return recovery.Restore(args[1:], stdout, stderr)
	case "promote":
		return recovery.Promote(args[1:], stdout, stderr)
	case "verify":
		return verify(args[1:], stdout, stderr)
	case "export":
		return transfer.Export(args[1:], stdout, stderr)
	case "import":
		return transfer.Import(args[1:], stdout, stderr)
	case "wal":
		if len(args) > 1 && args[1] == "dump" {
			return walDump(args[2:], stdout, stderr)
		}
		fmt.Fprintln(stderr, "usage: fastpaca wal dump [flags] DIR")
		return 2
	case "version", "--version", "-v":
		fmt.Fprintf(stdout, "fastpaca %s\n", version)
		return 0
	default:
		return cli.Run(program(), args, os.Stdin, stdout, stderr)
	}
}
