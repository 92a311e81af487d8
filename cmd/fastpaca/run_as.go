package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/fastpaca/context-store/cmd/fastpaca/process"
	"github.com/urfave/cli/v3"
)

// dropRoot runs before every command. The image starts as root, because Docker creates a missing
// host directory for root, and names its user in FASTPACA_RUN_AS. This is no entry point script,
// since `docker exec` and the health check would bypass one.
func dropRoot(ctx context.Context, cmd *cli.Command) (context.Context, error) {
	value := os.Getenv("FASTPACA_RUN_AS")
	if value == "" || os.Geteuid() != 0 {
		return ctx, nil
	}
	id, err := strconv.Atoi(value)
	if err != nil || id < 0 {
		return ctx, cmdline.Usagef("FASTPACA_RUN_AS: %q is not a numeric user id, such as 65532", value)
	}
	// The health check runs every few seconds, and reads no files.
	if cmd.Name != "status" {
		process.GiveDirectory(cmp.Or(cmd.String("raft-data-dir"), cmd.String("data-dir"), os.Getenv("FASTPACA_RAFT_DATA_DIR")), id)
	}
	if err := process.BecomeUser(id); err != nil {
		return ctx, fmt.Errorf("cannot switch from root to user %d (%w); start the container as that user, with --user %[1]d:%[1]d or runAsUser", id, err)
	}
	return ctx, nil
}
