package transfer

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/urfave/cli/v3"
)

// names is a flag that may be given several times.
type names []string

func (n *names) add(s string) error {
	if !slices.Contains(*n, s) {
		*n = append(*n, s)
	}
	return nil
}

// ExportCommand returns fastpaca export.
func ExportCommand() *cli.Command {
	var only names
	var metadata metadataFlag
	return &cli.Command{
		Name: "export", Usage: "write contexts with their histories to a file of JSON lines",
		Description: `The file is for fastpaca import or any other program.
With -o, a finished export in FILE is replaced once the new one is complete, and an unfinished one is resumed.`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "o", Value: "-", Usage: "`FILE` to write; - is standard output"},
			&cli.StringFlag{Name: "context", Validator: only.add, DefaultText: "all", Usage: "`ID` of a context to export; repeatable"},
			&cli.StringFlag{Name: "metadata", Validator: metadata.add, Usage: "`field=value` that the metadata of a context must have, such as its owner; up to four fields"},
			&cli.BoolFlag{Name: "skip-lost", Usage: "write empty placeholders for messages that the archive has lost, and leave out corrupt contexts and unavailable shards, instead of failing"},
		}, ask.Flags()...),
		Action: func(ctx context.Context, cmd *cli.Command) error { return runExport(ctx, cmd, only, metadata) },
	}
}

func runExport(ctx context.Context, cmd *cli.Command, only []string, metadata map[string]string) error {
	if only != nil && metadata != nil {
		return cmdline.UsageError("choose contexts with either --context or --metadata")
	}
	c, err := ask.Client(cmd)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGTERM, os.Interrupt)
	defer stop()
	file, stderr := cmd.String("o"), cmd.ErrWriter
	bar := newProgress(stderr, "export")
	x := &exporter{api: newTransferAPI(c, bar.say), bar: bar, only: only, metadata: metadata, skipLost: cmd.Bool("skip-lost")}
	x.api.watch = &ask.ShardWatch{Client: c, Every: time.Second}
	defer x.api.close()
	bar.start()
	if file == "-" {
		err = x.stream(ctx, cmd.Writer)
	} else {
		err = x.file(ctx, file)
	}
	bar.close()
	switch {
	case err != nil && ctx.Err() != nil && file != "-":
		return fmt.Errorf("interrupted; run the same command to resume %s", file)
	case someShardsDown(err) && !x.skipLost:
		return fmt.Errorf("%w; --skip-lost exports everything else", err)
	case err != nil:
		return err
	}
	if x.missing.Len() > 0 {
		fmt.Fprintln(stderr, "warning:", describeMissing(x.missingShards()))
	}
	if x.vanished > 0 {
		fmt.Fprintf(stderr, "left out %d contexts that were purged or expired during the export\n", x.vanished)
	}
	fmt.Fprintf(stderr, "exported %d contexts with %d messages\n", bar.contexts.Load(), bar.messages.Load())
	return nil
}

// exporter is one run of export.
type exporter struct {
	api      *transferAPI
	bar      *progress
	only     []string          // nil: all
	metadata map[string]string // that a context must have; nil: any
	skipLost bool

	out      output
	buf      []byte // a line
	from     resumePoint
	vanished int            // contexts that were listed, and gone before they were read
	missing  state.ShardSet // that were down when they were to be listed or read
	corrupt  []string       // contexts that were left out
}
