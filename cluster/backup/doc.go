// Package backup copies a running store to a directory or an S3 bucket, and restores it.
//
// A backup holds contexts, not files. So it does not depend on the size of the cluster or the
// layout of its disks, and its cost follows what has changed.
//
// # Format, version 1
//
//	backups/<id>.json   the manifest of one complete backup; written last
//	objects/<hash>      named by the first 16 bytes of their SHA-256, in hexadecimal
//	progress.json       the shards that an unfinished backup has stored
//	lock                names the run that may write
//
// A manifest names a root object. The root names one index for each shard. An index lists the
// contexts of the shard, or how they differ from those of a parent index, and says where their data
// are in packs. Roots and indexes are JSON in zstd (format.go). A pack is a sequence of zstd
// frames. Each frame holds the fields of one context or a run of its messages, in the portable form
// of package state, which is independent of the files of a data directory.
//
// Objects are immutable, and backups share them. The next backup lists the stamp of every context,
// and reads only those whose stamp has changed. Of a long context it reads only the new messages.
// It verifies every object that it shares, and reads the contexts of a corrupt one again.
//
// Each context is captured at one moment after the backup began. Different contexts are captured at
// different moments.
//
// # Files
//
//	repository.go  objects and manifests      format.go   what they contain
//	serve.go       the server's side          backup.go   a backup; shard.go: of one shard
//	read.go        reading a shard, verify    restore.go  into a data directory
//	context.go     into a running store       prune.go    retention
//	series.go      which backup to build on   corrupt.go  what a corrupt object costs
//	replace.go     in place of a live context stale.go    contexts that are corrupt in the store
//	memory.go      how many shards at a time  purged_packs.go, repeat_purges.go  purged text
//
// # Restores
//
// A restore holds one context in memory at a time, and writes it to the cold tier. No node starts on an
// unfinished one. The restored node takes the name and address of its first start. Replacing a live context
// loads the backup under a temporary id, purges the current context, which the audit log records,
// loads the backup under its own id, and purges the temporary copy.
package backup
