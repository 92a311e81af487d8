// Package found tells who a node is, and brings a node without a cluster to one.
//
//	directory.go    the data directory and its lock
//	identity.go     node.json, the node's identity
//	genesis.go      the first nodes of a cluster
//	discovery.go    founding and joining, a step machine; founding.go, promise.go and joining.go
//	                are its parts
//	api_key.go      nodes with and without an API key
//	exchange.go     the questions and answers of nodes that have no cluster yet
//
// The step machine has no clock and no network. Package cluster asks other nodes for it.
//
// Among the nodes that can reach each other, the one with the lowest name forms the cluster in two
// phases. All groups then have all voters from their first entry, so that no write is ever
// acknowledged by less than a quorum. A wiped disk gets a new raft id, so that no node votes twice
// in a term.
package found
