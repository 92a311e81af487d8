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
// Two alternatives were rejected. A command that extends a stored message would make the log
// mutable, and a message larger than any entry. Joining in the client would show released clients
// several messages with one id.
package run
