// Package ring keeps the messages of one conversation in memory for one writer and any number of readers.
//
// The writer is the loop of the shard; readers are request handlers. A reader never takes a lock, never makes the
// writer wait and never sees half of a write: it asks for a [View], a consistent picture of the log, and keeps it for
// as long as it likes. What makes that safe is written down in view.go.
//
//	page.go    slotted pages: the bytes of messages and 32 bytes of facts about each (format pinned by golden files)
//	log.go     Log: the writer's side, and the words that publish it
//	view.go    View and Tail: the reader's side
//	parts.go   the few bytes beside a message that tell which of its parts are tool calls and tool results
//	image.go   pages in and out of snapshots
//	edits.go   how a history reads after messages were replaced and removed
//
// What of the log a model gets to see is worked out by pure functions over a View, in two generations. The rules of a
// shard say which one its commands and reads use. The first cuts by messages and tokens:
//
//	window.go  Window, and what appends, policies and compactions make of it
//	plan.go    the part of it that fits a ceiling
//	pairs.go   the rule that a tool result never stays without its call
//
// The second cuts in units that model providers accept:
//
//	facts.go      what the log keeps of a message besides its bytes
//	select.go     Selection: the part of a window that fits a ceiling
//	steps.go      where a step of an exchange begins
//	clean.go      single messages that no provider accepts
//	selection.go  what a Selection serves
//	trim.go       what policies and summaries leave of a window
//	strip.go      windows without some kinds of parts
//	recount.go    messages that older versions have counted too high
//	rewrite.go    windows after an edit
//	ids.go        the calls of a step that wait for results
//	work.go       the limit on the work of one selection
//
// State machine version 3 (Options.Keep) adds to the second:
//
//	select_options.go   the settings of a Selection
//	select_grid.go      cuts that follow from the messages and the settings alone
//	select_outline.go   what stays before a cut: questions, final replies, pinned messages
//	select_results.go   shortened and cleared tool results
//	select_late.go      late results and cancelled calls
//	select_unknown.go   calls and results in messages of unknown shapes
//	select_thinking.go  the signed thinking that a cut has invalidated
//	select_widen.go     windows with messages that a policy has cut
//
// The package knows messages by internal/message alone. It reads no clock and uses no random source: equal calls give
// equal bytes, page boundaries included, whether a log was written, or restored from a snapshot and then written on.
package ring
