package recovery

import (
	"context"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/urfave/cli/v3"
)

// restoreFlags are the flags of fastpaca restore.
type restoreFlags struct {
	node        *cli.Command // has the flags of package ask
	dir, id     string
	fromArchive bool
	dryRun      bool
	skipCorrupt bool
	contexts    []string
	idFiles     []string
	context     backup.ContextOptions
}

// namesContexts takes a single empty --context for none, as a script passes it for a whole store.
func (f *restoreFlags) namesContexts() bool {
	return len(f.idFiles) > 0 || len(f.contexts) > 0 && !slices.Equal(f.contexts, []string{""})
}

// collect returns a validator that keeps each value of a flag as it is. Ids may have commas and spaces.
func collect(values *[]string) func(string) error {
	return func(value string) error {
		*values = append(*values, value)
		return nil
	}
}

// RestoreCommand returns fastpaca restore.
func RestoreCommand() *cli.Command {
	var f restoreFlags
	oneDir := cmdline.Once()
	return &cli.Command{
		Name: "restore", ArgsUsage: "[SRC]", Usage: "restore a backup to a data directory, or named contexts to a running store",
		Description: `
  fastpaca restore SRC --raft-data-dir DIR             a whole store, to an empty directory
  fastpaca restore SRC --context ID [--addr URL]       named contexts, to a running store
  fastpaca restore SRC --contexts-from FILE            the same, with the ids of purge --write-ids
  fastpaca restore --from-archive --raft-data-dir DIR  what the archive has, without a backup

SRC is a directory or s3://BUCKET/PREFIX. --from-archive reads the server's variables for the
archive, such as DATABASE_URL. An interrupted restore resumes. See docs/backup.md.`,
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "raft-data-dir", Destination: &f.dir, Validator: oneDir, Usage: "the empty `DIR` to restore to"},
			&cli.StringFlag{Name: "data-dir", Destination: &f.dir, Validator: oneDir, Usage: "short for --raft-data-dir `DIR`"},
			&cli.StringFlag{Name: "backup", Destination: &f.id, Validator: cmdline.Once(), DefaultText: "the newest", Usage: "`ID` of the backup, as fastpaca backup --list shows it"},
			&cli.BoolFlag{Name: "from-archive", Destination: &f.fromArchive, Usage: "recover from the archive alone"},
			&cli.BoolFlag{Name: "dry-run", Destination: &f.dryRun, Usage: "read and check the whole backup, and write nothing"},
			&cli.BoolFlag{Name: "skip-corrupt", Destination: &f.skipCorrupt, Usage: "leave out and name the contexts whose data in the backup are corrupt or missing"},
			&cli.StringFlag{Name: "context", Validator: collect(&f.contexts), Usage: "restore only the context with this `ID`, to a running store; repeatable"},
			&cli.StringFlag{Name: "contexts-from", Validator: collect(&f.idFiles), Usage: "like --context for each line of this `FILE`; - is standard input"},
			&cli.StringFlag{Name: "as", Destination: &f.context.As, Validator: cmdline.Once(), Usage: "with one --context: restore it under this `ID`"},
			&cli.BoolFlag{Name: "replace", Destination: &f.context.Replace, Usage: "with --context: purge the context that has the id now, once its replacement is loaded"},
			&cli.BoolFlag{Name: "allow-missing", Destination: &f.context.AllowMissing, Usage: "with --context: restore it even without messages that were only in the archive"},
		}, ask.Flags()...),
		Action: action(func(c *command, ctx context.Context, cmd *cli.Command) error {
			f.node = cmd
			if err := f.check(cmd.Args().Slice()); err != nil {
				return err
			}
			return c.restore(ctx, &f, cmd.Args().Slice())
		}),
	}
}

func (f *restoreFlags) check(rest []string) error {
	named := f.namesContexts()
	switch {
	case f.fromArchive && (len(rest) > 0 || named || f.id != "" || f.dryRun || f.dir == ""):
		return cmdline.UsageError("--from-archive takes --raft-data-dir DIR and nothing else")
	case f.skipCorrupt && (f.fromArchive || named || f.dryRun):
		return cmdline.UsageError("--skip-corrupt is for the restore of a whole backup to --raft-data-dir DIR")
	case !f.fromArchive && len(rest) != 1:
		return cmdline.UsageError("name one source: a directory or s3://BUCKET/PREFIX; see fastpaca restore -h")
	case named && (f.dir != "" || f.dryRun):
		return cmdline.UsageError("--context restores to a running store: leave out --raft-data-dir and --dry-run")
	case !named && (f.context.As != "" || f.context.Replace || f.context.AllowMissing):
		return cmdline.UsageError("--as, --replace and --allow-missing need --context ID")
	case !named && f.dir == "" && !f.dryRun:
		return cmdline.UsageError("say where to restore to: --raft-data-dir DIR for the whole store, or --context ID for one context")
	}
	return nil
}

func (c *command) restore(ctx context.Context, f *restoreFlags, rest []string) error {
	if f.fromArchive {
		return c.fromArchive(ctx, f.dir)
	} else if f.dryRun {
		return c.verify(ctx, rest[0], f.id)
	}
	repo, err := openRepository(rest[0])
	if err != nil {
		return cmdline.UsageError(err.Error())
	}
	m, err := repo.Manifest(ctx, f.id)
	if err != nil {
		return err
	}
	if f.namesContexts() {
		return c.restoreContexts(ctx, f, repo, m)
	}
	return c.restoreStore(ctx, f, repo, m)
}

func (c *command) restoreStore(ctx context.Context, f *restoreFlags, repo *backup.Repository, m *backup.Manifest) error {
	var lost func(backup.Loss)
	if f.skipCorrupt {
		lost = c.printLoss
	}
	err := repo.Restore(ctx, m, f.dir, c.progress, lost)
	switch {
	case backup.IsCorrupt(err) && !f.skipCorrupt:
		return fmt.Errorf("%w; fastpaca restore --dry-run names the affected contexts, and --skip-corrupt restores the others", err)
	case err != nil:
		return err
	case c.lastCause != "":
		c.printf("backup %s is restored to %s, except for what is named above", m.ID, f.dir)
	default:
		c.describe("is restored to "+f.dir, m)
	}
	c.printf(nextSteps)
	return nil
}

const nextSteps = "Start a node on the directory. It is in standby: TTL expiry is held and the archive is read-only.\n" +
	"If it is to replace the original store, run fastpaca promote before clients use it."

func (c *command) fromArchive(ctx context.Context, dir string) error {
	store, err := node.OpenArchive()
	if err != nil {
		return cmdline.UsageError(err.Error())
	}
	defer store.Close()
	got, err := standby.FromArchive(ctx, store, dir, func(id string, missing uint64) {
		c.printf("context %q: the archive lacks %d messages, which are restored as erased messages", id, missing)
	}, c.progress)
	if err != nil {
		return err
	}
	c.printf("recovered %d contexts with %d messages to %s; left out %d purged contexts", got.Contexts, got.Messages, dir, got.Purged)
	c.printf("Not recovered, because an archive does not have them:\n" +
		"  - messages that were not archived yet, and contexts without an archived message\n" +
		"  - budgets and policies: every context has the defaults; the promotion takes TTLs from Postgres\n" +
		"  - summaries, compactions, usage reports and idempotency keys\n" +
		"  - edits: replaced and removed messages are in the live view again")
	if got.WithoutMetadata > 0 {
		c.printf("  - the metadata and soft deletion of %d contexts", got.WithoutMetadata)
	}
	c.printf(nextSteps)
	return nil
}
