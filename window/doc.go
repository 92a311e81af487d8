// Package window builds what a model gets to see of a context, for reads, recall, gateway turns
// and claims alike. It runs on a view, outside the shard's loop, and changes no state.
//
//	build.go     Request, and Build: the messages that fit
//	turn.go      room for the tools and instructions of a gateway turn
//	claim.go     the messages of a claim, and where it ends
//	selected.go  the choice between derived and the selectors of versions 0 to 3
//	derived.go   a selection, and the numbers that describe it
//	policy.go    the messages that it selects from
//	liveview.go  loading those that are older than the tally's window
//	memo.go      the cache of rewritten messages and outlines
//	explain.go   why the other messages are missing
//	messages.go  the messages of a Window, as stored or in a provider's format
//	since.go     those of them that a caller does not hold yet
//	intake.go    the facts that a command carries for each message
//	tools.go     the changes of tools that a summary keeps
//	import.go    the older messages that an import or a summary brings to the tally
package window
