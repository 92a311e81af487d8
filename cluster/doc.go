// Package cluster makes one cluster of several nodes. Node is the shell that puts the parts together.
//
// How it comes to a cluster (package found has the rules):
//
//	discover.go     rounds of questions over the network    seeds.go       from seeds to addresses
//	whereabouts.go  finding members whose address changed
//
// What it does once it has one:
//
//	node.go         Node, its life                          placement.go   the applied map
//	route.go        requests to where they are served       serve.go       the other end
//	decide.go       changes of the map                      status.go      GET /v1/cluster, by report.go
//	orchestrate.go  a leader's duties                       coordinate.go  the coordinator's; forget.go
//	handover.go     the way out                             rescue.go      one directory becomes a cluster
//	rebuild.go      replicas that lost entries              copied.go      two copies of one directory
//	standby.go      a restored store waits for promotion    restored.go    its first start
//	shardcall.go    calls of backups and promotions         health.go      probes of the other nodes
//	ready.go        readiness                               second_cluster.go  a lost first disk
//	witnesses.go    lists without a round in each shard
//	separate_store.go  seeds that lead to another cluster
//	rescue_groups.go   groups that have lost their quorum for good, by rescue_census.go
//
// Below it, cluster/peer carries bytes between nodes, and cluster/place decides which shard lives where.
// cluster/steer makes the decisions of the loops here, and is shared with the simulation.
package cluster
