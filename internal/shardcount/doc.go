// Package shardcount has the number of shards, for the state machine and the placement map.
//
// The number is part of the data format, so it is no setting. The build tag fewshards lowers it for
// the short tests of whole nodes, whose cost grows with the number of Raft
// groups. The server does not compile with that tag.
package shardcount
