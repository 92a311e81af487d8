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
	"github.com/fastpaca/context-store/cmd/fastpaca/transfer/chatfile"
)

const importUsage = `usage: fastpaca import [flags] [FILE...]

Reads conversations into a store: an export of fastpaca, OpenAI-style JSONL, a JSON array of messages, ShareGPT,
a ChatGPT or Claude export (conversations.json or the zip file), a session of Codex or Claude Code,
or a messages table as CSV or JSON.
It is safe to repeat: messages that the store already has are compared and skipped.

`

// Import runs fastpaca import and returns its exit code.
func Import(args []string, _, stderr io.Writer) int {
	fs := flag.NewFlagSet("fastpaca import", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), importUsage)
		fs.PrintDefaults()
	}
	flags := ask.NewFlags(fs)
	m := &importer{bar: newProgress(stderr, "import")}
	file := m.define(fs)
	// The first parse counts the files. It has flags of its own, since some cannot be set twice.
	count := flag.NewFlagSet(fs.Name(), flag.ContinueOnError)
	ask.NewFlags(count)
	new(importer).define(count)
	files, _ := ask.Parse(count, args) // ParseArgs reports the error
	if _, code, done := ask.ParseArgs(fs, args, len(files)); done {
		return code
	}
	c, err := flags.Client()
	if len(files) > 0 && *file != "-" {
		err = errors.New("specify the files as arguments, or one with -i")
	} else if len(files) == 0 {
		files = []string{*file}
	}
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca import: %v\n", err)
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	m.api = newTransferAPI(c, m.bar.say)
	defer m.api.close()
	m.bar.start()
	err = m.files(ctx, files)
	m.bar.close()
	switch {
	case err != nil && ctx.Err() != nil:
		fmt.Fprintln(stderr, "fastpaca import: interrupted; run the same command to resume")
		return 1
	case err == nil || m.bar.contexts.Load() > 0:
		m.report(stderr)
	}
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca import: %v\n", err)
		return 1
	}
	return 0
}

// define defines the flags of an import, and returns that of the file.
func (m *importer) define(fs *flag.FlagSet) (file *string) {
	fs.BoolVar(&m.dryRun, "dry-run", false, "show how the file is read, compare it with the store if that responds, and write nothing")
	fs.Var(&m.only, "context", "`ID` of a conversation in the file to import; repeatable; default: all")
	fs.StringVar(&m.prefix, "prefix", "", "`TEXT` to prefix each id with")
	fs.StringVar(&m.id, "id", "", "`ID` for a file with one conversation; default: the file's, or a hash of the messages")
	m.settings.define(fs)
	m.reading = chatfile.Options{Columns: map[string]string{}, Roles: map[string]string{}}
	fs.Func("column", "`MEANING=NAME` of a column or field, for "+strings.Join(chatfile.Meanings, ", ")+"; an empty name disables it",
		func(s string) error {
			meaning, name, ok := strings.Cut(s, "=")
			if !ok || !slices.Contains(chatfile.Meanings, meaning) {
				return fmt.Errorf("write it like role=sender, for one of %s", strings.Join(chatfile.Meanings, ", "))
			}
			m.reading.Columns[meaning] = name
			return nil
		})
	fs.Func("role", "`NAME=ROLE` says that a role of the file is "+strings.Join(chatfile.Roles, ", "), func(s string) error {
		name, role, _ := strings.Cut(s, "=")
		if !slices.Contains(chatfile.Roles, role) {
			return fmt.Errorf("write it like customer=user, with one of %s", strings.Join(chatfile.Roles, ", "))
		}
		m.reading.Roles[strings.ToLower(strings.TrimSpace(name))] = role
		return nil
	})
	return fs.String("i", "-", "`FILE` to read; - is standard input")
}

// report prints what the import has done.
func (m *importer) report(w io.Writer) {
	for _, note := range []struct {
		count  int
		format string
	}{
		{m.read.Empty, "left out %d messages without content\n"},
		{m.read.Branches, "left out %d messages of abandoned branches, such as regenerated replies\n"},
		{m.read.Deleted, "left out %d deleted messages\n"},
		{m.read.Subagents, "left out %d messages of subagents\n"},
		{m.read.Tied, "kept the order of the file for %d messages with equal times; --column order=NAME gives another\n"},
		{m.duplicates, "left out %d conversations that the file has twice\n"},
		{int(m.renewed.Load()), "the ttl_seconds of %d contexts had run out since the export; they count from now\n"},
	} {
		if note.count > 0 {
			fmt.Fprintf(w, note.format, note.count)
		}
	}
	m.policies.print(w)
	if m.dryRun {
		printColumns(w, m.read.Columns)
	}
	if m.firstID != "" {
		fmt.Fprintf(w, "read the file as %s; its first conversation has the id %q\n", m.read.Format, m.firstID)
	}
	if m.preview != nil {
		m.preview.print(w)
	}
	format := "imported %d contexts with %d messages; %d of them were there already\n"
	if m.dryRun {
		format = "would import %d contexts with %d messages; %d of them are there already; nothing was written\n"
	}
	fmt.Fprintf(w, format, m.bar.contexts.Load(), m.bar.messages.Load(), m.skipped.Load())
}
