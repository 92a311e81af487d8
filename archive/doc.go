// Package archive keeps every message for ever in a store outside of the cluster, and reads it back.
//
//	adapter.go    Store: what Postgres and S3 must do, and the errors they speak in
//	columns.go    role, parts and metadata out of a stored message
//	archiver.go   the archiver: from the shards into the store, then the acknowledgement through the log
//	gather.go     which rows go into the next batch
//	stats.go      what it counts, and the series it is shown as
//	source.go     the shards as the archiver sees them
//	catalog.go    the table of contexts, for analysts and promotions; catalog_batch.go: who may replace a row
//	purges.go     purged contexts leave the store
//	purge_audit.go  and leave it again after it has gone back in time: witness.go notices, purge_sweep.go finds them
//	notes.go      what a restored store needs of an archive; journal.go: the purges that it repeats
//	byid.go       a store that cannot purge
//
//	pg            the adapter for Postgres
//	s3            the adapter for S3
//	conformance   the test that every adapter passes
//	testserver    real servers for the tests
//
// There is no queue between the shards and the store that a crash could lose: the archiver asks the shards what lies
// between archived_seq and last_seq, stores it, and moves archived_seq by a command in the shard's log. Whatever
// happens between storing and acknowledging is repaired by doing both again, because storing a row twice is storing it
// once.
//
// # Cost
//
// The record of an idle context is read only to archive it. Scans for new messages walk the index in
// memory, and use about 5% of a core at most. Checking for lost messages reads the stubs in the
// snapshots and uses 1%, and archiving a row takes 20 µs. The backlog in the metrics is 5 s old, or up
// to 30 s with millions of waiting contexts. The series of tail sizes and window tokens cover the
// contexts in memory, and are updated every 30 s.
package archive
