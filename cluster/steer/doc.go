// Package steer makes the decisions by which a node keeps its cluster in shape. The server (package
// cluster) and the simulation (jepsen/sim) both run it. It has no clock, network, goroutine or
// lock: the caller passes in the time and what it knows (Node), and serializes its calls.
//
//	health.go       whether this node is fit to lead; link.go measures its peers
//	disk.go         how its disk compares with theirs
//	clock.go        the time that most nodes agree on
//	ready.go        whether this node is ready, which also means that the next one may stop
//	quorum.go       which groups have a leader, or can elect one
//	zones.go        the zones of the nodes; tolerance.go says what the cluster can lose
//	leads.go        a leader's duty: the membership of its groups follows the map
//	balance.go      leaderships are spread over the nodes that are fit
//	coordinator.go  the coordinator's duty: the map follows the nodes
//
// Times are durations since any moment of a monotonic clock.
//
// # Unfit to lead
//
// A request waits for its shard's leader, but only for the faster of two followers. So a sick node
// is harmless once it leads nothing. Each node probes every other one several times a second, and
// the two exchange a Note. A node decides about itself, from its own state and from what its peers
// tell it, and its notes announce the result. All nodes therefore balance by the same verdicts.
// A wrong or late verdict costs latency, never data.
package steer
