// Package shard runs the shards of one node: 256 Raft groups, each with a state machine of its own
// (package state), and the group that holds the placement of shards on nodes.
//
// Read it in this order:
//
//	node.go           the node: Open, Do, Close
//	loop.go           a loop is the only writer of its groups; there is one for each processor
//	group.go          one group: its raft, its state, and the requests that wait for an answer
//	replica_state.go  whether it takes part, and how that can change
//	read.go           linearizable reads
//	second.go         the same from the replica of a follower
//	datadir/          the names of all files; snapshots and marks on the disk
//	recover.go        a start: the snapshots, then the log
//	fault.go          an entry that panics or does not return; skip.go removes it from the log
//	snapshotter.go    snapshots, which let the log be cut and move idle contexts to the cold tier
//	pacing.go         such work yields to requests
//	cpu_shortage.go   without spare CPU, so do late expiries
//	memory.go         the least recently used contexts leave memory
//	loads.go          and return when there is room
//	disk_health.go    how slow the disk is; in abandon.go, requests leave a slow one
//	receive.go        a snapshot comes from the leader
//	upkeep/           workers spill, compact, scrub, repair and erase cold files; upkeep.go connects them
//	purge_archive.go  purged contexts leave the archive
//	rebuild.go        a disk lost what this node had acknowledged
//
// # Snapshots
//
// A snapshot writes the contexts that have changed since the last one: those still being written to
// into the snapshot file, all others into a new cold file. An unchanged idle context costs only its
// index entry, about 70 bytes. A shard takes a snapshot when
//
//   - its log reaches FASTPACA_SNAPSHOT_LOG_BYTES and the size of what the snapshot would write;
//   - it holds the node's log back beyond 192 MiB and the snapshot is cheap, which keeps restarts
//     short;
//   - the WAL reaches FASTPACA_WAL_SOFT_LIMIT_BYTES;
//   - changed contexts wait to leave memory, or something was purged.
//
// A snapshot refers to an idle context by checksum, not by location. Compaction then changes no
// snapshot, and any copy repairs a corrupt one.
//
// Only snapshots move contexts to the cold tier, so the newest snapshot alone says what is garbage.
// The order is: cold file, snapshot file, sync, rename, then truncate the log, then remove the old
// snapshot. A start never falls back to an older snapshot, since the log after it may be gone.
// Snapshot version 3 is written only from state machine version 3 on; the first snapshot after the
// version is raised is its migration.
//
// Before a leader sends a snapshot, it asks which idle contexts and old messages the receiver has,
// and sends only the rest. The receiver keeps the cold files of a broken transfer for ten minutes,
// also across a restart, unless the shard is assigned to another node. The snapshot file itself is
// sent again, and a corrupt one is rejected each time until the shard takes a new one. Corrupt
// history is fetched as messages, because replicas hold equal messages in different files.
//
// # Cold turns
//
// A turn on an evicted context loads it, and a later snapshot evicts it again. The load happens
// outside the loop: on the request's goroutine, and on followers in prefetch.go. From then until it is
// applied, the command holds the context in memory (state/holds.go). A write that waits for memory gives
// its hold up, and loads again afterwards (held.go). A new leader loads like a follower for the entries that
// it had not applied when it was elected.
//
// A stream keeps no context in memory. It waits at a placeholder for the next load (state/placeholders.go).
//
// The eviction writes only what is new. A context's messages are cut into pieces of 32 KiB or a
// little more, at the ends of pages (state/pieces.go). A piece is a record in idle/ like any other,
// named by its checksum. The context's own record has its settings, the checksums of its pieces,
// and less than 32 KiB of the newest messages. A snapshot writes that record, and the pieces that the
// snapshot before did not have. A list reads only that record. A load takes one read more for each
// piece, and a context has no more pieces than its tail and window fill. The files of history/ would
// not do: they have the JSON of messages, but not the tokens, versions and flags that windows need.
//
//   - Garbage: the index entry lists the pieces, so a snapshot still says what is live.
//   - Purges: a piece without the purged text has another checksum. The old one is garbage after
//     the next snapshot, and is overwritten like an old record.
//   - Repair and transfers: replicas cut equal tails into equal pieces, so a piece is fetched, or left
//     out of a transfer, like a record. A snapshot writes a piece again if it is known to be corrupt.
//   - Backups and exports read contexts, not records, and do not change.
//   - Rollback: pieces are written from state machine version 5 on, which no older release opens.
//     Older records stay valid, and are cut into pieces when their context next changes.
//
// # The index in parts
//
// From state machine version 8 on, a large shard keeps its index entries and receipts in the cold tier too,
// and a snapshot writes only the parts that have changed. state/parts.go has the format and its invariants,
// upkeep/garbage.go says what is erased, and parts_damage.go what becomes of a lost part.
//
// # Loads
//
// A context is on disk only, in memory as its head, or in memory with its window and tail. The head is
// the context's own record without the pieces (state/heads.go). Each use names the extent that it needs:
//
//	nothing    finding expired contexts, and the ids of a feed: the catalog has them
//	head       describing, metadata, TTLs, soft deletes, purges; lists and the archive's scans
//	messages   windows, appends, edits, pages, streams, search and backups; see also "Bodies"
//
// Followers and the replay of the log load the same extent for a command as the leader. Where a context
// is never changes a result: a changed head is written as the same record as the whole context would be.
// A context without pieces has no separate head. It is short, or was active at the last snapshot and
// has at most 4 MiB, or has not changed since before state machine version 5.
//
// A load runs once for all who wait for the same record. It first reserves its size, which the index
// entry has, and waits while evictions make room (loads.go). A loop waits neither for room nor for
// another load, since it is the loops that evict. A copy for a search, a feed or a backup counts only
// while it is read from disk; their readers hold one large context at a time.
//
// # Bodies
//
// From state machine version 6 on, the JSON of large messages can leave memory while their context stays,
// whatever its policy and whether or not it has a stream. A snapshot writes each page that is mostly such
// messages as a piece of its own, its body. The context keeps a hollow page (ring/hollow.go), in memory
// and in its record: tokens, sizes, flags, the ids of tool calls, and the small messages. That is all that
// Apply and most of a selection look at, and all that a load reads, beside the newest page.
//
// Bodies in memory are a cache (state/body_cache.go), which counts against the memory limit.
//
//   - In: a window reserves room for the bodies that it serves, loads them, and holds them until it is
//     written. Walks over the history, such as pages, streams, search, spills and backups, read one body at a
//     time past the cache. So does a selection that removes a tool result, since it remembers what is left.
//     That memo outlasts edits and evictions. After a start it has to be read again: the ids and the time of a
//     message are in its body.
//   - Out: the least recently used leave when memory is short, by the same clock as contexts. A body also
//     leaves when its context has grown by 32 messages without using it, or when a purge has replaced it.
//   - Commands: a cut copies the few messages that stay before it. If one of them may be on disk, the command
//     first runs on a copy of the context, outside the loop (state/preload.go). Its hold keeps those bodies
//     cached. The loop reads one itself only if another write to the context came in between and moved the cut.
//   - Errors: a selection looks at messages in too many places to return an error from each. So a failed
//     read panics, and state.CatchUnread makes it an error where the operation began. A snapshot needs only
//     the checksum of a body, so a corrupt one does not stop it.
//   - Garbage, purges, repair and transfers treat a body like any piece. A request whose view outlives its
//     body gets a 503, and its retry succeeds.
//
// Small messages are no bodies: their facts are not much smaller than they are. So state.neededFrom still
// says how far back a context keeps facts and small messages, and the rest moves to history/.
//
// # Limits of the memory accounting
//
// The memory limit is checked once a tick, so the writes between two ticks can exceed it. Some
// requests also read more than they return:
//
//   - A node's first window of an agent's run reads the steps of about two budgets, and up to 10,000
//     older messages to find the dialogue, before the request takes room.
//   - Messages in history/ or the archive have no index of ids and sizes. The first request that names
//     an older message by its id reads them once, and a page reads those that it passes.
//   - A feed's event loads the messages of an idle context that was cut to its budget.
//
// # Purges
//
// Releases before state machine version 3 do not know the erase journal of the WAL. Until the
// cluster has that version, a purge copies the live log and zeroes the old segments instead.
//
// A purge that runs out of space deletes purge.reserve, pauses other background writes for up to 30
// s, compacts the shard's idle files that are due (package history), and allocates the reserve
// again. Each snapshot keeps some of that space, because it takes over the shard's recent writes
// from the WAL.
//
// # Deadlines
//
// The loop fails an overdue write with raft_timeout, and keeps its memory budget until the write is
// applied or lost, so that a hanging disk gets no more work.
package shard
