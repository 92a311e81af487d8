// Package selector chooses the messages of a window that fit a ceiling, in units that model
// providers accept. It runs at read time only, so it may change without a new state machine
// version.
//
//	select.go      Selection: the part of a window that fits a ceiling
//	contract.go    what every cut and summary leaves
//	previous.go    the forms in which the previous exchange stays
//	options.go     its settings
//	grid.go        cuts that follow from the messages and the settings alone
//	outline.go     what stays before a cut: questions, final replies, pinned messages
//	steps.go       where a step of an exchange begins
//	results.go     shortened and cleared tool results
//	clean.go       single messages that no provider accepts
//	late.go        late results and cancelled calls
//	later.go       tools that run in the background, or answer twice
//	references.go  programs, and items that need their reasoning
//	tools.go       messages that add or remove tools
//	unknown.go     calls and results in messages of unknown shapes
//	ids.go         the calls of a step that wait for results
//	recount.go     messages that older versions have counted too high
//	thinking.go    the signed thinking that a cut has invalidated
//	changed.go     when the contract last moved the cut
//	selection.go   what a Selection serves
//	explain.go     why it lacks the other messages
//	memo.go        rewritten messages and outlines, kept from one read to the next
//	work.go        the limit on the work of one selection
//
// Before a selection:
//
//	horizon.go     how far back it looks
//	resume.go      the step that a summary has covered too early
//	compaction.go  the messages that Claude's compaction block replaces
//	strip.go       windows without some kinds of parts
//	trim.go        what a policy leaves of a window
//	boundaries.go  where a claim may end
//
// At intake:
//
//	facts.go  what the log keeps of a message beside its bytes
//	note.go   what the policy would save in a message
package selector
