// Package cluster makes one cluster of several nodes. Node is the shell that puts the parts together.
//
// The type discovery finds the cluster (package found has the rules):
//
//	discovery.go    its state and callbacks                 discover.go    rounds of questions over the network
//	seeds.go        from seeds to addresses                 address.go     the advertised address
//	whereabouts.go  members whose address changed           copied.go      two copies of one directory
//	separate_store.go  seeds that lead to another cluster
//	stray.go           no writes while a node may be a separate store
//
// Node does the rest:
//
//	node.go         Node, its life                          placement.go   the applied map
//	serve.go        calls of other nodes                    stream.go      streams from the local replica
//	decide.go       changes of the map                      status.go      GET /v1/cluster, by report.go
//	orchestrate.go  a leader's duties                       coordinate.go  the coordinator's; forget.go
//	handover.go     the way out                             rescue.go      one directory becomes a cluster
//	rebuild.go      replicas that lost entries              admit.go       joins of other nodes
//	standby.go      a restored store waits for promotion    restored.go    its first start
//	shardcall.go    calls of backups and promotions         health.go      probes of the other nodes
//	ready.go        readiness                               second_cluster.go  a lost first disk
//	rescue_groups.go   groups that have lost their quorum for good, by rescue_census.go
//
// Below it, cluster/route decides which node serves a request, cluster/peer carries bytes between nodes
// and lists their calls, and cluster/place decides which shard lives where.
// cluster/steer makes the decisions of the loops here, and is shared with the simulation.
package cluster
