package transfer

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
)

// names is a flag that may be given several times.
type names []string

func (n *names) String() string { return strings.Join(*n, ",") }
func (n *names) Set(s string) error {
	if !slices.Contains(*n, s) {
		*n = append(*n, s)
	}
	return nil
}

const exportUsage = `usage: fastpaca export [flags]

Writes contexts with their whole histories as lines of JSON, for fastpaca import or any other program.
With -o, a finished export in FILE is replaced once the new one is complete, and an unfinished one is resumed.

`

// Export runs fastpaca export and returns its exit code.
func Export(args []string, stdout, stderr io.Writer) int {
	fs := flag.NewFlagSet("fastpaca export", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), exportUsage)
		fs.PrintDefaults()
	}
	flags := ask.NewFlags(fs)
	var only names
	fs.Var(&only, "context", "`ID` of a context to export; repeatable; default: all")
	var metadata metadataFlag
	fs.Var(&metadata, "metadata", "`field=value` that the metadata of a context must have, such as its owner; up to four fields")
	file := fs.String("o", "-", "`FILE` to write; - is standard output")
	skipLost := fs.Bool("skip-lost", false, "write empty placeholders for messages that the archive has lost, and leave out corrupt contexts, instead of failing")
	if _, code, done := ask.ParseArgs(fs, args, 0); done {
		return code
	}
	c, err := flags.Client()
	if only != nil && metadata != nil {
		err = errors.New("choose contexts with either --context or --metadata")
	}
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca export: %v\n", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	bar := newProgress(stderr, "export")
	x := &exporter{api: newTransferAPI(c, bar.say), bar: bar, only: only, metadata: metadata, skipLost: *skipLost}
	defer x.api.close()
	bar.start()
	if *file == "-" {
		err = x.stream(ctx, stdout)
	} else {
		err = x.file(ctx, *file)
	}
	bar.close()
	switch {
	case err != nil && ctx.Err() != nil && *file != "-":
		fmt.Fprintf(stderr, "fastpaca export: interrupted; run the same command to resume %s\n", *file)
		return 1
	case err != nil:
		fmt.Fprintf(stderr, "fastpaca export: %v\n", err)
		return 1
	}
	if x.vanished > 0 {
		fmt.Fprintf(stderr, "left out %d contexts that were purged or expired during the export\n", x.vanished)
	}
	fmt.Fprintf(stderr, "exported %d contexts with %d messages\n", bar.contexts.Load(), bar.messages.Load())
	return 0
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
	vanished int // contexts that were listed, and gone before they were read
}
