// Package shard runs the shards of one node: 256 Raft groups, each with a state machine of its own
// (package state), and the group that holds the placement of shards on nodes.
//
// Read it in this order:
//
//	node.go           the node: Open, Do, Close
//	loop.go           a loop is the only writer of its groups; there is one for each processor
//	group.go          one group: its raft, its state, and the requests that wait for an answer
//	read.go           linearizable reads
//	second.go         the same from the replica of a follower
//	recover.go        a start: the snapshots, then the log
//	fault.go          an entry that panics or does not return; skip.go removes it from the log
//	snapshotter.go    snapshots, which let the log be cut and move idle contexts to the cold tier
//	compactor.go      garbage leaves the cold tier
//	scrubber.go       corruption is found; heal.go and repair.go repair it
//	spiller.go        old messages move from memory to history files
//	receive.go        a snapshot comes from the leader
//	eraser.go         purged contexts leave the files
//	purge_archive.go  and the archive
//	rebuild.go        a disk lost what this node had acknowledged
package shard
