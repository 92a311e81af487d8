// Package window builds what a model gets to see of a context, for reads, recall, gateway turns
// and claims alike. It runs on a view, outside the shard's loop, and changes no state.
//
//	build.go     Request, and Build: the messages that fit
//	turn.go      room for the tools and instructions of a gateway turn
//	messages.go  the messages of a Window, as stored or in a provider's format
//	facts.go     the flags and the aux that intake stores beside a message
package window
