package main

import (
	"errors"
	"fmt"
	"io"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/shard"
)

// skipEntries runs fastpaca rescue --skip: it removes the log entries that cannot be applied, and
// leaves the node a member of its cluster.
func skipEntries(path string, yes bool, stdout io.Writer) error {
	dir, err := inspectForRescue(path, yes, stdout)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }() // only a lock
	c, err := cluster.Verify(dir)
	if err != nil {
		return errors.Join(err, errors.New("--skip needs intact files; see docs/recovery.md, \"Corrupt or missing files\""))
	}
	printFaults(stdout, c.Faults)
	switch {
	case len(c.Faults) == 0:
		fmt.Fprintln(stdout, "every entry of this node's log can be applied: there is nothing to skip")
		return nil
	case !yes:
		fmt.Fprintln(stdout, "nothing was changed; --yes skips the entries above. In a cluster, do that only if their shards had no leader,")
		fmt.Fprintln(stdout, "and on every node before you start any; see docs/recovery.md")
		return nil
	}
	return skipFaults(dir, c.Faults, stdout)
}

// inspectForRescue locks a directory. With yes, it replaces a lost node.json, and completes a
// rescue that was interrupted.
func inspectForRescue(path string, yes bool, stdout io.Writer) (*found.Directory, error) {
	dir, lost, err := found.InspectWithCopy(path)
	if err != nil {
		return nil, err
	}
	if lost {
		fmt.Fprintln(stdout, "node.json is missing or corrupt; its copy in node.json.copy is intact, and nothing is lost")
	}
	if !yes {
		return dir, nil
	}
	if lost {
		if err := dir.Store(dir.Identity); err != nil {
			return nil, errors.Join(err, dir.Close())
		}
	}
	kept, err := shard.FinishSalvage(path)
	if err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	if kept != "" {
		fmt.Fprintln(stdout, "the interrupted rescue is completed, with the changes that it had listed")
		printKept(stdout, kept)
	}
	return dir, nil
}

func skipFaults(dir *found.Directory, faults []shard.Fault, stdout io.Writer) error {
	kept, err := cluster.Skip(dir, faults)
	if err != nil {
		return err
	}
	printSkipped(stdout, faults)
	printKept(stdout, kept)
	return nil
}

func printFaults(w io.Writer, faults []shard.Fault) {
	for i := range faults {
		fmt.Fprintln(w, faults[i].Error())
	}
}

func printSkipped(w io.Writer, faults []shard.Fault) {
	for _, f := range faults {
		fmt.Fprintf(w, "skipped entry %d of shard %d: the %s of context %q has no effect\n", f.Entry, f.Shard, f.Command, f.Context)
	}
}

func printKept(w io.Writer, kept string) {
	fmt.Fprintf(w, "the old files are in %s; delete it once you are satisfied, as purges do not reach it\n", kept)
}
