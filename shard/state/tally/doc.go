// Package tally is the arithmetic that Apply keeps of a window from state machine version 4 on. It
// looks at positions, token counts and the facts that intake has stored, never inside a message.
// It is frozen: TestPinnedLogs of package state fails if a result changes.
//
// The tally is no selector. It says which messages stay in memory, where a window begins that is
// limited by a count, and about how many tokens the window has. Package window decides what a model
// gets. See docs/architecture.md, "What is replicated, and what is derived".
//
//	walk.go     exchanges and steps, by flags
//	cut.go      the cuts of last_n and budget, and the copies that stay before them
//	skip.go     what skip_parts has removed
//	summary.go  summaries, and where a claim ends
//	edit.go     edits, and messages that a command brings back
package tally
