package recovery

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

// PromoteCommand returns fastpaca promote.
func PromoteCommand() *cli.Command {
	return &cli.Command{
		Name: "promote", Usage: "end the standby of a restored or copied store",
		Description: `It adopts newer messages from the archive, repeats newer purges, and then lets contexts expire and
writes to the archive. Stop the original store first. See docs/backup.md.`,
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", Usage: "list what it would purge and adopt, and change nothing"},
			&cli.StringFlag{Name: "skip-purges", Validator: cmdline.Once(), Usage: "do not repeat the purges in this `FILE`, which has lines of --dry-run"},
			&cli.StringFlag{Name: "skip-purges-from", Validator: cmdline.Once(), Usage: "do not repeat the purges of whole contexts from this `TIME`, such as 2026-01-24T09:30:00Z"},
			&cli.StringFlag{Name: "skip-purges-to", Validator: cmdline.Once(), Usage: "the last `TIME` of that period"},
		}, ask.Flags()...),
		Action: action((*command).promote),
	}
}

func (c *command) promote(ctx context.Context, cmd *cli.Command) (err error) {
	opt := standby.Options{DryRun: cmd.Bool("dry-run")}
	skip := cmd.String("skip-purges")
	if skip != "" {
		opt.SkipPurges, err = readPurgeIDs(skip)
		if err != nil {
			return cmdline.UsageError(err.Error())
		}
	}
	if err := readPeriod(cmd, &opt); err != nil {
		return cmdline.UsageError(err.Error())
	}
	request := client.Request{Path: "/v1/cluster/promote"}
	if opt.DryRun || !opt.SkipFrom.IsZero() || skip != "" {
		request = client.Request{Path: "/v1/cluster/promotion", Body: opt}
	}
	store, err := connect(ctx, cmd)
	if err != nil {
		return err
	}
	for {
		var r standby.Report
		if err := post(ctx, store, request, &r); err != nil {
			return err
		}
		if r.State != "running" { // the node waits for the end before it says so
			return c.promoted(&r)
		}
		c.show(fmt.Sprintf("%d contexts checked, %d messages adopted", r.Checked, r.Adopted))
	}
}

// readPeriod reads the period of purges to skip. An empty value, as from an unset shell variable, is
// an error, since the promotion would repeat all purges.
func readPeriod(cmd *cli.Command, opt *standby.Options) (err error) {
	for name, end := range map[string]*time.Time{"skip-purges-from": &opt.SkipFrom, "skip-purges-to": &opt.SkipTo} {
		if !cmd.IsSet(name) {
			continue
		}
		*end, err = time.Parse(time.RFC3339, cmd.String(name))
		if err != nil {
			return fmt.Errorf("--%s needs a time with its zone, such as 2026-01-24T09:30:00Z", name)
		}
	}
	return opt.Check()
}

func (c *command) promoted(r *standby.Report) error {
	switch r.State {
	case "active":
		c.printf("the store is not in standby")
		return nil
	case "failed":
		return errors.New(r.Error + "; the store stays in standby")
	case "planned":
		c.printPlan(r)
		return nil
	}
	c.printf("the store is promoted: adopted %d messages and %d new contexts, replayed %d purges and %d token revocations",
		r.Adopted, r.Created, r.Purges, r.Revoked)
	if r.Skipped > 0 {
		c.printf("skipped %d purges", r.Skipped)
	}
	if r.Updated > 0 {
		c.printf("%d contexts got newer metadata, soft deletions or TTLs from the archive", r.Updated)
	}
	if r.Adopted > 0 {
		c.printf("an archive has no edits, summaries, budgets or policies: those of the lost period are not recovered")
	}
	if r.Missing > 0 {
		c.printf("the archive lacks %d messages, which are adopted as erased messages", r.Missing)
	}
	if r.Diverged > 0 {
		c.printf("%d contexts were continued during the standby; their lost messages are in soft-deleted contexts:", r.Diverged)
	}
	for _, id := range r.Recovered {
		c.printf("  %q", id)
	}
	if r.Warning != "" {
		c.printf("warning: %s", r.Warning)
	}
	return nil
}
