// Package history is the cold tier: immutable, compressed files on the local disk for what has left
// a shard's memory. One file format holds both kinds of data: messages older than the in-memory
// tail (Store), and the records of idle contexts (Idle, see idle.go).
//
// A message is written here once, when it leaves the tail, and is never changed. Files are written whole,
// synced, renamed and their directory synced before anything counts on them; a file is either there and
// complete or not there at all. Every block, index page and footer has a checksum, and a mismatch is an error that names
// file and offset: never a wrong answer.
//
// Each write to a shard is one generation: 1, 2, 3 ... A file covers a range of generations, and says so in its
// name. Merging replaces neighbours by one file that covers all of theirs; a crash between the birth of the merged file
// and the removal of its parts leaves files that another one covers, which the next start removes. A range that nobody
// covers is a lost file, and stops the start by name.
//
// The same message may lie in two files: a node that crashed after a write here and before its snapshot
// brings it back into memory and writes it again. Copies are equal byte for byte (a committed message never changes),
// so that readers take any and merges keep one.
//
// # Compaction
//
// Compaction rewrites the idle files of a shard that are half garbage or a third erased, and merges
// 16 small files of similar size, which copies a context that stays idle at most three times. Merges
// of history files rewrite a message at most twice.
//
// # Why not Pebble
//
// In an LSM tree a deleted value stays until compactions have passed through every level that holds
// a version of it. Forcing that for each purge rewrites whole tables of other conversations, needs
// free space, and leaves no simple proof that the text is gone. Here a dead context is overwritten
// in place. Pebble would also bring a second WAL, and goroutines that the deterministic simulation
// cannot step. We take from it the separation of large values from their index and compaction by
// garbage ratio, and from VictoriaMetrics immutable parts that are merged by size.
package history
