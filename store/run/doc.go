// Package run reads and writes runs: replies that a framework sees as one message, and that are
// stored step by step. It is pure; store.Op.WriteStep and package edit commit its results.
//
// Each step is an ordinary message of the log, with the id of its reply and a mark:
//
//	{"seq":7,"fastpaca_step":0,"fastpaca_offset":0,"role":"assistant","id":"a1","parts":[...]}
//	{"seq":8,"fastpaca_step":1,"fastpaca_offset":912,"role":"assistant","id":"a1","parts":[...]}
//
// A run is a sequence of neighbors in the live view that have one id and rising step numbers.
// The offset counts the bytes of the earlier steps, so a write checks MaxBytes without reading them.
//
// The state machine knows nothing of runs. So a step costs one append, a summary can end inside a
// run, each model call has its own record, and a window changes only at its end. Snapshots, forks,
// exports and the archive copy steps like other messages, since the mark names no seq.
//
// Steps are joined where a request names a message, or reads the live view or a window. The joined
// message has the parts of all steps, and the other fields of the last one, its seq included. So it
// stands at the place of its last step, and a fork through it is complete.
//
// Two alternatives to steps were rejected. A command that extends a stored message would make the log
// mutable, and a message larger than any entry. Joining in the client would show released clients
// several messages with one id.
//
// # Messages during a run
//
// Steps are neighbors, so a step moves the messages that have arrived after its run: one command
// removes them, and appends the step and their copies. Package edit traces the copies for purges
// and deletes, and store.Reader.Follow for cursors.
//
// A step and a message may each fill a log entry. The move then has a Placeholder in place of the step,
// and a second command replaces that. Both leave a valid chat. After a crash between them the reply
// ends with an empty step, which the retry replaces.
//
// So a message is stored again at each step, and all that move must fit into one entry. Each design
// without copies adds more than it removes, since stored copies have to be traced in any case:
//
//   - Inserting into ring.Edits. A place is a seq, so there is none between two neighbors. Shifting the
//     later messages puts them at places above their seqs. The tally, spills and windows rely on the
//     opposite, and the cursors, events and exports of released clients on places that stay.
//   - Leaving the steps apart, and ordering them in each read. Cuts, summaries, rewrites and forks name
//     a prefix of the places, which would no longer be a prefix of the chat.
//   - A copy that refers to its original. Every reader of the log, the archive's too, would have to
//     resolve it.
//
// # Finding steps
//
// Live finds the ends of a run by ring.Key, which a large message has beside its body. The server's
// features read steps; only responses to clients join them.
package run
