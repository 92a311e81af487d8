package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/urfave/cli/v3"
)

// keepDaysMax keeps --keep-days within a time.Duration.
const keepDaysMax = 36500

// BackupCommand returns fastpaca backup.
func BackupCommand() *cli.Command {
	return &cli.Command{
		Name: "backup", ArgsUsage: "DEST", Usage: "back up the running store to a directory or an S3 bucket",
		Description: `DEST is a directory or s3://BUCKET/PREFIX, and --addr can be any node.
Only what has changed since the previous backup there is transferred. See docs/backup.md.`,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "full", Usage: "transfer everything again, and share nothing with earlier backups"},
			&cli.BoolFlag{Name: "allow-standby", Usage: "let a store in standby add to the backups in DEST, and delete them"},
			&cli.IntFlag{Name: "keep", DefaultText: "keep all", Usage: "afterwards delete all but the newest `N` backups"},
			&cli.IntFlag{Name: "keep-days", DefaultText: "keep all", Usage: "afterwards delete backups older than `N` days, except those that --keep keeps"},
			&cli.FloatFlag{Name: "max-rate", DefaultText: "no limit", Usage: "read at most this many `MB` per second from the store"},
			&cli.BoolFlag{Name: "list", Usage: "list the backups in DEST instead"},
			&cli.BoolFlag{Name: "list-archived", Usage: "list the messages that the newest backup omits because only the archive has them, as JSON lines"},
			&cli.BoolFlag{Name: "list-contexts", Usage: "list the context ids of the newest backup instead, one per line"},
			&cli.StringFlag{Name: "backup", Usage: "with --list-contexts or --list-archived: the `ID` of another backup than the newest"},
		}, ask.Flags()...),
		Action: action((*command).backup),
	}
}

func (c *command) backup(ctx context.Context, cmd *cli.Command) error {
	opt := backup.Options{Progress: c.progress, Full: cmd.Bool("full"), AllowStandby: cmd.Bool("allow-standby")}
	opt.Keep.Count = cmd.Int("keep")
	days, rate := cmd.Int("keep-days"), cmd.Float("max-rate")
	id, contexts, archived := cmd.String("backup"), cmd.Bool("list-contexts"), cmd.Bool("list-archived")
	repo, err := openRepository(cmd.Args().First())
	switch {
	case err != nil:
		return cmdline.UsageError(err.Error())
	case opt.Keep.Count < 0 || days < 0 || days > keepDaysMax || !(rate == 0 || rate >= 0.001 && rate <= 1e6):
		return cmdline.UsageError("use --keep from 1, --keep-days from 1 to 36500, and --max-rate from 0.001 to 1000000")
	case id != "" && !contexts && !archived:
		return cmdline.UsageError("--backup needs --list-contexts or --list-archived")
	case contexts:
		return c.listContexts(ctx, repo, id)
	case cmd.Bool("list"):
		return c.list(ctx, repo)
	case archived:
		return c.listArchived(ctx, repo, id)
	}
	opt.Keep.Age, opt.BytesPerSecond = time.Duration(days)*24*time.Hour, int64(rate*1e6)
	store, err := connect(ctx, cmd)
	if err != nil {
		return err
	}
	res, err := repo.Backup(ctx, whileAllShardsUp(store), opt)
	if res != nil {
		c.describe("is complete", res.Manifest)
		c.printf("%d contexts were new or changed: read %s, wrote %s in %v", res.ReadContexts,
			size(res.ReadBytes), size(res.WrittenBytes), res.Finished.Sub(res.Started).Round(100*time.Millisecond))
		for _, cause := range res.Replaced {
			c.printf("warning: %v; its data were read from the store again, and older backups may lack them", cause)
		}
		for _, id := range res.Deleted {
			c.printf("deleted backup %s", id)
		}
		if repo.IsVersioned(ctx) {
			c.printf("warning: the bucket has versioning, so deleted backups and their purged text stay in it until a lifecycle rule expires old versions")
		}
	}
	if err == nil {
		err = c.printUnreadable(res.Unreadable)
	}
	return err
}

// whileAllShardsUp is a transport that stops retrying once a shard is down: a backup has all or none.
func whileAllShardsUp(store *client.Client) backup.Transport {
	send := transport(store)
	watch := &ask.ShardWatch{Client: store, Every: time.Second}
	return func(ctx context.Context, body []byte) ([]byte, error) {
		return watch.Do(ctx, state.AllShards(), func(ctx context.Context) ([]byte, error) { return send(ctx, body) })
	}
}

// printUnreadable names the contexts that are corrupt in the store. It returns an error if there
// are any, so that a scheduled backup is noticed.
func (c *command) printUnreadable(contexts []backup.Unreadable) error {
	for _, u := range contexts {
		if u.Kept {
			c.printf("context %q is corrupt in the store; this backup has its copy from the previous one", u.ID)
		} else {
			c.printf("context %q is corrupt in the store, and not in this backup; so no older backup was deleted", u.ID)
		}
	}
	if len(contexts) == 0 {
		return nil
	}
	return fmt.Errorf("%d contexts could not be read; replace them with fastpaca restore --context ID --replace, or purge them", len(contexts))
}

// list prints all backups. It fails at the end if a manifest cannot be read.
func (c *command) list(ctx context.Context, repo *backup.Repository) error {
	ids, err := repo.IDs(ctx)
	if err != nil {
		return err
	}
	if len(ids) == 0 {
		_, err := repo.Manifest(ctx, "") // says that there is none
		return err
	}
	t := tabwriter.NewWriter(c.stdout, 0, 0, 2, ' ', 0)
	defer t.Flush()
	fmt.Fprintln(t, "ID\tCONTEXTS\tMESSAGES\tONLY IN THE ARCHIVE")
	var unreadable error
	for _, id := range ids {
		m, err := repo.Manifest(ctx, id)
		if err != nil {
			unreadable = errors.Join(unreadable, err)
			continue
		}
		fmt.Fprintf(t, "%s\t%d\t%d\t%d\n", m.ID, m.Contexts, m.Messages, m.ArchiveOnly)
	}
	return unreadable
}

func (c *command) listContexts(ctx context.Context, repo *backup.Repository, id string) error {
	m, err := repo.Manifest(ctx, id)
	if err != nil {
		return err
	}
	return repo.Contexts(ctx, m, func(id string) { c.printf("%s", id) })
}

func (c *command) listArchived(ctx context.Context, repo *backup.Repository, id string) error {
	m, err := repo.Manifest(ctx, id)
	if err != nil {
		return err
	}
	return repo.ArchiveOnly(ctx, m, func(id string, from, to uint64) {
		quoted, _ := json.Marshal(id) // strings do not fail
		c.printf(`{"context_id":%s,"from_seq":%d,"to_seq":%d}`, quoted, from, to)
	})
}
