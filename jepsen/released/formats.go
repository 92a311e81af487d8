package released

// The versions of the stored formats and of the peer protocol. The tests of this package open files
// written by the commit that each version is pinned to. TestNumbersOfDocs of cmd/lint compares the
// versions with their constants.
//
//	| format | version | described in | pinned to |
//	| log | 1 | `wal` | e33e265 |
//	| log | 2 `wal.formatVersion` | `wal` | a39b9c2 |
//	| end marker of the log | 1 `wal.endVersion` | `wal` | 39acc05 |
//	| erase journal of the log, and erased entries | 1 `wal.journalVersion` | `wal` | 39acc05 |
//	| snapshot | 1 `state.snapshotVersion` | `shard/state` | a39b9c2 |
//	| snapshot | 2 `state.snapshotRules` | `shard/state` | 8efc48e |
//	| snapshot | 3 `state.snapshotCold` | `shard/state` | 39acc05 |
//	| placement map | 2 `place.snapshotVersionRules` | `cluster/place` | 8efc48e |
//	| placement map | 3 `place.snapshotVersionRevoked` | `cluster/place` | 9e3cb70 |
//	| placement map | 4 `place.snapshotVersionRecovery` | `cluster/place` | 39acc05 |
//	| backup | 1 `backup.formatVersion` | `cluster/backup` | 39acc05 |
//	| history file, also in `idle/` | 1 `history.formatVersion` | `shard/history` | a39b9c2 |
//	| command | 1 `state.commandVersion` | `shard/state` | a39b9c2 |
//	| identity (`node.json`) | 2 `found.IdentityVersion` | `cluster/found` | a39b9c2 |
//	| peer protocol | 2 `peer.protocolVersion` | `cluster/peer` | a39b9c2 |
//	| export | 1 `exportVersion` | `cmd/fastpaca/transfer` | a39b9c2 |
//	| archive in Postgres | 1 | `archive/pg/migrations` | a39b9c2 |
//	| archive in S3 | 1 | `archive/s3` | a39b9c2 |
//	| archive in S3 | 2 `s3.versionPurges` | `archive/s3` | 9e3cb70 |
//	| journal of purges in the archive | 1 | `archive` | next release |
//	| state machine | 0 | `shard/state` | a39b9c2 |
//	| state machine | 1 | `shard/state` | 8efc48e |
//	| state machine | 2 | `shard/state` | 9e3cb70 |
//	| state machine | 3 | `shard/state` | 39acc05 |
//	| state machine | 4 `state.RulesTally` | `shard/state` | next release |
//
// Some versions are also pinned in their packages: by TestEndMarkerFormat and TestJournalFormat,
// the fixture in snapshot_cold_test.go, map_recovery.golden, the backup in
// cmd/fastpaca/node/testdata, and testdata/pinned/4.* of shard/state. The archive's journal has
// optional fields that older readers skip (TestJournalOfEarlierRelease).
//
// The optional parts that state machine versions 3 and 4 add to commands, snapshots and backups are
// listed in shard/state/formats.go, and the records of the LangGraph savers in
// sdk/typescript/src/langgraph-records.ts.
