// Package standby keeps a restored or copied store from harming its archive, and promotes it.
//
//	guard.go         finds out whether the archive is ahead of the store
//	promote.go       the steps of a promotion
//	purges.go        purges of the lost period are repeated
//	attributes.go    so are its changes of metadata, soft deletion and TTL
//	plan.go          the dry run
//	adopt.go         messages of the lost period are adopted
//	diverged.go      contexts that were continued both here and in the lost period
//	copy.go          archived rows become commands
//	from_archive.go  a data directory is built from the archive alone
//
// The state of standby itself is in package cluster.
//
// A running store writes a mark to its archive every two flush intervals, and each node reads it
// once per interval.
//
// A promotion keeps the seqs and times of the messages that it adopts. It repeats purges from the
// archive's journal, which has hashes in place of ids, including purges of summaries and of the
// copies that compact keeps. The versions that follow are derived from the clock.
package standby
