package state

import "strconv"

// Code is the outcome of a write or a read. The state machine produces OK, NotFound, Tombstoned,
// Conflict, KeyReused, MetadataFull, SeqConflict and Archived; the rest are the runtime's.
// Unavailable is also the answer to a command that the rules of the shard do not know yet.
type Code uint8

const (
	CodeOK         Code = iota
	CodeNotFound        // no such context
	CodeTombstoned      // the context is deleted: reads only
	CodeConflict        // what the client knew is not so any more: Result.Conflict says what
	CodeKeyReused       // the idempotency key was used before with a different body

	CodeTimeout      // outcome unknown: the write may still commit
	CodeUnavailable  // no leader or no quorum; nothing was written
	CodeStorageFull  // the log has no room; nothing was written
	CodeOverloaded   // a queue is full; nothing was written
	CodeShuttingDown // the node stops; nothing was written
	CodeTooLarge     // the command is larger than a log entry may be; nothing was written
	CodeMetadataFull // the context's metadata would pass MetadataMax; nothing was written
	CodeNotLeader    // this node does not lead the group; nothing was written. For the router, never shown to clients
	CodeSeqConflict  // the append's first seq does not match; Result.LastSeq says how; nothing was written
	CodeArchived     // a purge of a context that an archive has messages of; nothing was written
	CodeCorrupt      // the context's record is corrupt, and no replica can repair it; nothing was written
	CodeStray        // the node may be a separate store that was meant to be part of a cluster; nothing was written
)

// Conflict says what a command with CodeConflict has met.
type Conflict uint8

const (
	ConflictVersion    Conflict = iota // if_version does not match
	ConflictSummarized                 // there is a summary through Result.Through already
	ConflictClaimed                    // another worker writes the summary, until Result.UntilMs
	ConflictClaimLost                  // the claim is over, or another one has taken its place
	ConflictExists                     // a put that creates only has found the context
	ConflictMetadata                   // the version of the metadata does not match
	ConflictEdited                     // the live view was edited since Edit.Seen: look again
	ConflictEditsFull                  // the history has as many edits as it may have

	ConflictSummaryLate // a summary covers messages that were removed or purged
	ConflictPurged      // a command with MarkHistory would create a purged id
)

var codeNames = [...]string{
	CodeOK: "ok", CodeNotFound: "not_found", CodeTombstoned: "tombstoned", CodeConflict: "conflict",
	CodeKeyReused: "key_reused", CodeTimeout: "timeout", CodeUnavailable: "unavailable",
	CodeStorageFull: "storage_full", CodeOverloaded: "overloaded", CodeShuttingDown: "shutting_down",
	CodeTooLarge: "too_large", CodeMetadataFull: "metadata_full",
	CodeNotLeader: "not_leader", CodeSeqConflict: "seq_conflict",
	CodeArchived: "archived", CodeCorrupt: "corrupt", CodeStray: "stray",
}

// String is for logs and tests.
func (c Code) String() string {
	if int(c) < len(codeNames) {
		return codeNames[c]
	}
	return "code(" + strconv.Itoa(int(c)) + ")"
}

// Result is the answer to one command. Apply overwrites all of it.
type Result struct {
	Code Code
	// Created: the command made the context. A PUT answers 201 then, and 200 where it updated one.
	Created bool
	// Deduplicated: the idempotency key had been used with the same body. Version, FirstSeq and Count are
	// those of the first answer, nothing was written, and View is captured (its slots have the
	// first answer's token counts while the messages are in memory).
	Deduplicated bool
	// Version is the version that the command made; for commands that make none, the current one.
	Version uint64
	// Conflict is set with CodeConflict.
	Conflict Conflict
	// CurrentVersion and IfVersion are set with ConflictVersion, and with ConflictMetadata for
	// versions of metadata.
	CurrentVersion uint64
	IfVersion      uint64
	// LastSeq is set with CodeSeqConflict: the context's newest message.
	LastSeq uint64
	// Through is the end of the last summary with ConflictSummarized, and what a new claim is for.
	Through uint64
	// Claim is the id of the claim that the command made or renewed. UntilMs is the end of that claim, or of the
	// other worker's with ConflictClaimed, in Unix ms.
	Claim   uint64
	UntilMs int64
	// PurgedMs is the time of a purge, in Unix ms.
	PurgedMs int64
	// FirstSeq and Count: an append's messages got the seqs FirstSeq .. FirstSeq+Count-1.
	FirstSeq uint64
	Count    int
	// View is captured right after a PUT or PATCH was applied, for claims, for deduplicated appends, and
	// for the append of a context's first message. Otherwise it is empty.
	View View
}

// reset makes r the answer of a command that did nothing yet. The View is emptied: a pooled result must
// not keep pages in memory.
func (r *Result) reset() { *r = Result{} }
