package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cmd/fastpaca/ask"
	"github.com/fastpaca/context-store/shard"
)

const rescueUsage = `usage: fastpaca rescue [--skip] [--yes] DIR

After a permanent loss of quorum, turns the data directory of a stopped node into a new single-node cluster with
all data of that node. On a single node with corrupt or missing files, it salvages the rest and lists the affected
contexts. It also skips log entries that a bug keeps from being applied. Without --yes it only reports what it would do.
See docs/recovery.md.

`

// rescue makes the directory of a stopped node a cluster of one, after the majority of its cluster
// was lost for good.
func rescue(args []string, stdout, stderr io.Writer) int {
	fs := flag.NewFlagSet("fastpaca rescue", flag.ContinueOnError)
	fs.SetOutput(stderr)
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), rescueUsage)
		fs.PrintDefaults()
	}
	yes := fs.Bool("yes", false, "change the directory; without this flag the command only reports")
	skip := fs.Bool("skip", false, "only skip the log entries that cannot be applied; the node stays in its cluster")
	dirs, code, over := ask.ParseArgs(fs, args, 1)
	if over {
		return code
	}
	if *skip {
		if err := skipEntries(dirs[0], *yes, stdout); err != nil {
			fmt.Fprintf(stderr, "fastpaca rescue: %v\n", err)
			return 1
		}
		return 0
	}
	corrupt, err := salvageDir(dirs[0], *yes, stdout)
	if err == nil && corrupt && !*yes {
		fmt.Fprintln(stdout, "nothing was changed; --yes salvages the rest, and makes this node a single-node cluster. If other nodes of its cluster run, wipe it instead.")
		return 0
	}
	var s *cluster.Survey
	if err == nil {
		s, err = rescueDir(dirs[0], *yes)
	}
	if err != nil {
		fmt.Fprintf(stderr, "fastpaca rescue: %v\n", err)
		return 1
	}
	fmt.Fprintf(stdout, "node %s has %d log entries in all (of several survivors, use the one with the most)\n", s.Name, s.Entries)
	if len(s.Others) > 0 {
		fmt.Fprintf(stdout, "other nodes of its cluster: %s\n", strings.Join(s.Others, ", "))
	}
	if n := len(s.Missing); n > 0 {
		fmt.Fprintf(stdout, "it has no replica of %d of the 257 groups; their contexts would be gone: %s\n", n, numbers(s.Missing))
	}
	if n := len(s.Partial); n > 0 {
		fmt.Fprintf(stdout, "its replica of %d groups may be incomplete: %s\n", n, numbers(s.Partial))
	}
	if !*yes {
		fmt.Fprintln(stdout, "nothing was changed; --yes makes this node a single-node cluster. The other nodes must then be wiped.")
		return 0
	}
	fmt.Fprintf(stdout, "it is a single-node cluster now, %s: start it, then start the others with empty data directories, or drain them\n", s.ClusterID)
	if s.StoreID != "" {
		fmt.Fprintf(stdout, "it keeps the store id %s, so its backups and its archive continue\n", s.StoreID)
		return 0
	}
	fmt.Fprintf(stdout, "if it has an archive, start it with FASTPACA_ARCHIVE_FROM_CLUSTER=%s\n", s.Before)
	return 0
}

// salvageDir reports whether files of the directory are corrupt or missing, or entries cannot be
// applied, and prints what that costs. With yes, it replaces the files by what can be salvaged.
func salvageDir(path string, yes bool, stdout io.Writer) (corrupt bool, err error) {
	dir, err := inspectForRescue(path, yes, stdout)
	if err != nil {
		return false, err
	}
	defer func() { _ = dir.Close() }() // only a lock
	c, problem := cluster.Verify(dir)
	switch {
	case problem != nil:
		return true, salvageFiles(path, c.Faults, problem, yes, stdout)
	case len(c.Faults) == 0:
		return false, nil
	}
	printFaults(stdout, c.Faults)
	if !yes {
		fmt.Fprintln(stdout, "the files are intact: to get past these entries and keep the cluster, use --skip")
		return true, nil
	}
	return true, skipFaults(dir, c.Faults, stdout)
}

// salvageFiles is salvageDir after Verify has found a problem with files.
func salvageFiles(path string, faults []shard.Fault, problem error, yes bool, stdout io.Writer) error {
	opt := shard.Options{Dir: path}
	loss, err := shard.Salvage(opt, faults, false)
	if err != nil || len(loss.Files) == 0 { // for example, the files of a newer version
		return errors.Join(problem, err)
	}
	printLoss(stdout, loss)
	if !yes {
		return nil
	}
	loss, err = shard.Salvage(opt, loss.Skipped, true)
	if err != nil {
		return err
	}
	printSkipped(stdout, loss.Skipped)
	printKept(stdout, loss.Kept)
	return nil
}

func rescueDir(path string, yes bool) (*cluster.Survey, error) {
	if !yes {
		dir, _, err := found.InspectWithCopy(path)
		if err != nil {
			return nil, err
		}
		defer func() { _ = dir.Close() }() // only a lock
		return cluster.Look(dir, shard.Options{})
	}
	dir, err := found.OpenDirectory(path, "")
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }() // only a lock
	return cluster.Rescue(dir, shard.Options{})
}

func numbers[T uint32 | int64](groups []T) string {
	list := make([]string, len(groups))
	for i, g := range groups {
		list[i] = fmt.Sprint(g)
	}
	return some(list, " ")
}
