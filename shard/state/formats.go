package state

// Later state machine versions add optional parts to the stored formats, so data without such a
// part opens unchanged. Each part is described in the file that is named here.
//
// Version 3 adds to commands:
//
//   - after a put or append, the defaults for a new context (policy_defaults.go);
//   - after an edit, an import of edits or a message purge, the tokens of removed messages that
//     were already cut (policy_skew.go);
//   - in a policy, keep_first, the settings for tool results, and the bit for summarize
//     (command.go);
//   - merged metadata in a put, if_version in a purge, and a summary change in an edit or message
//     purge (command.go, summary_change.go);
//   - the filter of a purge, a planned claim, and holding a TTL (purge_match.go, summary_plan.go,
//     ttl_renew.go);
//   - a dated put, and imported state with purged ids and stale thinking (import_state.go);
//   - the steps of a restore, and an append to a soft-deleted context (apply_recover.go).
//
// It adds to snapshots and backups:
//
//   - a context's cuts, optionally followed by its settled usage (policy_cuts.go). In a backup, a
//     flag says that their offset counts from the end of the log (policy_skew.go);
//   - a context's purged ids, prior version, TTL renewal, summary due time, and the mark of a
//     planned claim (snapshot_more.go);
//   - after the list of purges, their versions, and then their batches (erasures.go).
//
// Version 4 needs no migration, since the stored window of a context is its first tally. It adds:
//
//   - to the aux of a message, notes from intake (ring/note.go);
//   - to commands, facts of restored messages, the missing start of a summarized conversation, and
//     the purge of a corrupt context (command_edit.go, command.go, purge_unread.go);
//   - to commands and exports, the tally of an import (import_tally.go);
//   - to snapshots and backups, the field "tally" (tallying.go);
//   - to snapshots and exports, hashes of purged message ids that also hold in other contexts
//     (purged_ids.go);
//   - to message purges, snapshots and backups, encrypted fingerprints (purged_prints.go).
//
// Version 5 needs no migration. It adds pieces to the records and stubs of idle contexts
// (pieces.go). After a summary, the head may have copies of the newest question and of the exchange
// before it, in the form of pinned messages. The oldest usage report may be that of an empty
// request (usage.go). The budget in a put, a snapshot or a backup has a bit that says whether a
// client has chosen it (policy_config.go).
//
// Version 6 adds the command that marks a forked id, and the marks to snapshots (fork_marks.go). Its
// migration is the raise itself, which notes that the forks of all contexts so far are unknown.
// Backups have no marks, since their shards are from different moments: a restore notes the same.
//
// Version 6 also adds hollow pages to the records and pieces of the cold tier (pieces.go). An older record
// stays valid, and gets them when its context next changes. A large message may have a second note (ring/key.go),
// which Apply never reads.
//
// Version 7 needs no migration. It adds a cutoff to the filter of a purge (purge_match.go). A context
// that is restored by itself gets a time of renewal also if it has no TTL (apply_recover.go).
// The note of a message with whole tool steps says how it ends (ring/note.go). Older messages lack
// that, and are judged by their flags.
//
// Version 8 adds nothing to commands and backups. The next snapshot of a large shard moves its index to
// the cold tier, in parts (parts.go).
//
// Version 9 needs no migration: a context adopts the current defaults with its next write (adoption.go). It adds:
//
//   - to commands, clauses (clauses.go), and the mark of current defaults (policy_defaults.go);
//   - to a policy, the bit for a pin that is a default (command.go);
//   - to the budget in a snapshot or a backup, the bits of its Stage (policy_config.go);
//   - to a context there, the key of its fingerprints and the time of its newest message (snapshot_more.go).
//     The index entry of an idle context has that time too (snapshot_cold.go);
//   - to the receipt of a purge, whether a client has requested it (erasures.go);
//   - to exports, the field "defaults" (adoption.go).
//
// Version 10 needs no migration: a context adopts the current edition with its next write (edition.go). It adds:
//
//   - to the defaults in a command, and to the budget in a snapshot or a backup, the Edition;
//   - to a policy, the bit for a limit that holds (command.go);
//   - to commands, four clauses (clauses.go);
//   - to a context in a snapshot or a backup, the members "counting", "pin", "boundary" and "restored" (snapshot_more.go);
//   - to the records of the cold tier, pieces in place of large copies. The next snapshot rewrites older records (large_copies.go);
//   - to restores, steps for large fields (staged.go) and for receipts (lost_receipts.go);
//   - to exports, the fields "counting" and "summary.compact", and the pin in the tally (import_state.go).
