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
//	machine.go        Machine and Apply, for the loop; its Reader, for any goroutine
//	apply_*.go        one file for each group of commands
//	rules.go          why a newer build does not change the effect of a command by itself
//	context.go        one conversation, and the View that readers get of it
//	tallying.go       what Apply keeps of a window; package window derives the rest
//	clauses.go        what a command may carry beside its own effect
//	policy_*.go       policies, and what a context remembers about its cuts
//	legacy_*.go       how Apply calls the frozen selectors, for versions 0 to 3
//	snapshot_*.go     the state as a file
//	formats.go        what each state machine version adds to commands and snapshots
//	pieces.go         the messages of an idle conversation, in parts that are written once
//	parking.go        idle conversations are on disk only: in the snapshot, or in the cold tier
//	load.go           they return to memory; heads.go does that without their messages
//	read_ahead.go     the reads of a load or a list that may start together
package state
