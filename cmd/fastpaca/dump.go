package main

import (
	"context"
	"os"
	"path/filepath"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/urfave/cli/v3"
)

func walCommand() *cli.Command {
	dump := &cli.Command{
		Name: "dump", ArgsUsage: "DIR", Usage: "print the log of a stopped node",
		Description: "DIR is a data directory or the wal directory in it.",
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "shard", Value: -1, DefaultText: "all", Usage: "only the records of shard `N`"},
			&cli.Uint64Flag{Name: "from", Usage: "first `SEGMENT` to print"},
			&cli.BoolFlag{Name: "records", Usage: "print every record, not only a summary of each segment"},
			&cli.IntFlag{Name: "data", Usage: "`BYTES` of each entry's command to print (they hold message contents)"},
		},
		Action: walDump,
	}
	return &cli.Command{Name: "wal", Usage: "inspect the write-ahead log", Commands: []*cli.Command{dump}}
}

// walDump prints a log for people. It only reads, and works on a directory whose node does not
// start.
func walDump(_ context.Context, cmd *cli.Command) error {
	opt := wal.DumpOptions{Group: cmd.Int64("shard"), From: cmd.Uint64("from"), Data: cmd.Int("data")}
	opt.Records = cmd.Bool("records") || opt.Data > 0
	if opt.Group >= state.Shards {
		return cmdline.Usagef("--shard %d: shards are numbered from 0 to %d", opt.Group, state.Shards-1)
	}
	dir := cmd.Args().First()
	if st, err := os.Stat(filepath.Join(dir, "wal")); err == nil && st.IsDir() {
		dir = filepath.Join(dir, "wal")
	}
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	return wal.Dump(cmd.Writer, wal.OS(), dir, opt)
}
