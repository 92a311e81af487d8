// Package route decides which node serves a request, and whether a failed write may have been applied.
//
// Any node accepts any request, but only the leader of a shard's Raft group can propose a write. A
// replica can serve a linearizable read only after ReadIndex. Meanwhile leaders change, responses are
// lost, and replicas move. A node without a replica of a group hears nothing of its elections.
//
// # Invariants
//
//  1. Once an attempt may have reached a leader, Forward returns CodeTimeout or sets unknown, however
//     the later attempts end. Any other failure means that nothing was proposed.
//  2. A request that may have been proposed is sent again only if its caller says that it is idempotent.
//  3. Follow serves a read only after a quorum that includes the leader has confirmed the term, and the
//     local replica has applied the leader's commit index. That term and index are the read point.
//     There are no leader leases.
//  4. That confirmation is requested after the read has arrived. So reads share the next call to a
//     node, but never the call in flight.
//  5. The replica that is read is the one that has caught up. If it was dropped meanwhile, even "not
//     found" is left to the leader. So is a context whose TTL has ended.
//  6. A witness is the term of a follower, read after the request has arrived. It stands in for the
//     leader's round of heartbeats only in a group where two nodes are a quorum.
//  7. Leader hints and the clock affect only liveness. A wrong hint costs a round trip, because a node
//     that does not lead rejects the request. Every search for a leader ends by its deadline.
//
// # Files
//
//	router.go         Router, and its environment: tests script it, and start no node
//	leader.go         the search for a leader (7)
//	forward.go        requests to the leader (1, 2); forward_later.go is the fast path of appends
//	deadline.go       the time that a forwarded request has left
//	points.go         reads from the local replica (3 to 5)
//	barrier.go        ReadIndex through the leader, for groups of any size
//	witnesses.go      reads of many shards (6)
//	streams.go        connections to the node that serves a stream
//
// raft/read.go has the proofs for reads, and cluster/peer/kinds.go the formats of the calls.
package route
