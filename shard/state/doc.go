// Package state is the state machine of one shard: the conversations that a log of commands has
// made.
//
// Equal logs give equal machines on every replica. So Apply looks at the command and the state and
// at nothing else: this package has no goroutine and no clock, and it reaches files only through
// walfs. Package shard runs it: it replicates the log, applies it, and writes the files.
//
// Read it in this order:
//
//	command.go        the commands, as the log has them
//	machine.go        Apply
//	apply_*.go        one file for each group of commands
//	rules.go          why a newer build does not change a window by itself
//	context.go        one conversation, and the View that readers get of it
//	view_window.go    the LLM context as one read serves it
//	policy*.go        what leaves the window when it is too large
//	snapshot_*.go     the state as a file
//	parking.go        idle conversations are on disk only: in the snapshot, or in the cold tier
package state
