package node

import (
	"io"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/wal"
)

// writeMetrics renders what the node, its log and its connections count. The series of HTTP and streams are
// httpd's own.
func writeMetrics(w io.Writer, withIDs bool, node *cluster.Node, lag *lagSampler, arch *archiving, certs *certificates) {
	var s shard.Stats
	node.Stats(&s)
	var p peer.Stats
	node.PeerStats(&p)
	m := &ops.MetricsWriter{W: w}
	walMetrics(m, &s.WAL)
	raftMetrics(m, &s, &p, lag.sample())
	peerMetrics(m, &p)
	shardMetrics(m, &s)
	m.Gauge("fastpaca_shards_unavailable", "Shards that this node can serve neither itself nor through others.", float64(node.UnavailableShards()))
	m.Gauge("fastpaca_warnings", "Faults of this node's set-up, such as an unfinished rotation; fastpaca status lists them.", float64(len(node.Warnings())))
	tolerance := node.Tolerance()
	for _, failure := range []steer.Tolerance{steer.CanLoseNode, steer.CanLoseZone} {
		m.Gauge(`fastpaca_can_lose{failure="`+failure.String()+`"}`, "1 if every shard would keep its quorum without any one node, or zone.",
			bit(tolerance >= failure))
	}
	unfit := node.Unfit()
	for reason := steer.Fit + 1; reason < steer.Reasons; reason++ {
		m.Gauge(`fastpaca_unfit{reason="`+reason.String()+`"}`, "1 while this node is unfit to lead shards, by reason.", bit(reason == unfit))
	}
	const diskHelp = "Longest wait for a read, or for a sync of the log, in the last 3 s, in steps of 0.05."
	m.Gauge(`fastpaca_disk_wait_seconds{operation="read"}`, diskHelp, s.Disk.Reads.Longest.Seconds())
	m.Gauge(`fastpaca_disk_wait_seconds{operation="sync"}`, diskHelp, s.Disk.Syncs.Longest.Seconds())
	rules, newest := node.Rules()
	m.Gauge("fastpaca_rules", "State machine version that this node's shards use.", float64(rules))
	m.Gauge("fastpaca_rules_newest", "Newest state machine version that this node supports.", float64(newest))
	historyMetrics(m, &s)
	idleMetrics(m, &s)
	recoveryMetrics(m, node.Recovery(), time.Now())
	arch.metrics(m, withIDs)
	certs.metrics(m)
}

func walMetrics(m *ops.MetricsWriter, s *wal.Stats) {
	m.Counter("fastpaca_wal_batches_total", "Batches made durable.", s.Batches)
	m.Counter("fastpaca_wal_records_total", "Records written.", s.Records)
	m.Counter("fastpaca_wal_bytes_total", "Bytes written to the log, without the zeros written ahead.", s.Bytes)
	m.Counter("fastpaca_wal_block_bytes_total", "Bytes of the 4 KiB blocks that log writes made dirty, counted at each sync: what goes to the disk.", s.BlockBytes)
	m.Counter("fastpaca_wal_payload_bytes_total", "Bytes of commands written to the log.", s.PayloadBytes)
	m.Counter("fastpaca_wal_zeroed_bytes_total", "Zeros written ahead to make new segments.", s.ZeroedBytes)
	m.Counter("fastpaca_wal_carried_bytes_total", "Bytes copied forward out of old segments.", s.CarriedBytes)
	bounds := make([]float64, wal.SyncBuckets-1)
	for i := range bounds {
		bounds[i] = wal.SyncBucket(i).Seconds()
	}
	m.Histogram("fastpaca_wal_fsync_duration_seconds", "Duration of fdatasync on the commit path, or of the write that is one.", bounds, s.SyncLatency[:], float64(s.SyncNanos)/1e9)
	m.Counter("fastpaca_wal_rotations_total", "Segments begun.", s.Rotations)
	m.Counter("fastpaca_wal_segments_recycled_total", "Segments reused.", s.Recycled)
	m.Gauge("fastpaca_wal_segments", "Segments that hold live log.", float64(s.SegmentsLive))
	m.Gauge("fastpaca_wal_live_bytes", "Size of the live log segments; a restart reads them.", float64(s.LiveBytes))
	m.Gauge("fastpaca_wal_full", "1 while there is no disk space for appends.", bit(s.Full))
	m.Counter("fastpaca_wal_snapshot_requests_total", "Shards asked for a snapshot because they pin old segments.", s.SnapshotAsks)
	m.Gauge("fastpaca_wal_replay_seconds", "Time the last start took to read the log.", s.ReplayTook.Seconds())
	m.Gauge("fastpaca_wal_replay_bytes", "Bytes of log that the last start read.", float64(s.ReplayBytes))
}

func shardMetrics(m *ops.MetricsWriter, s *shard.Stats) {
	m.Gauge("fastpaca_shard_inflight_bytes", "Bytes of writes between arrival and apply.", float64(s.InflightBytes))
	m.Gauge("fastpaca_shard_state_bytes", "Bytes of the contexts in memory.", float64(s.StateBytes))
	m.Gauge("fastpaca_shard_index_bytes", "Memory of the index of all stored contexts, which no eviction frees.", float64(s.IndexBytes))
	m.Gauge("fastpaca_shard_contexts", "Contexts of the shards that this node holds, tombstones included.", float64(s.Contexts))
	m.Gauge("fastpaca_shard_contexts_parked", "Contexts that are on disk only.", float64(s.Parked))
	m.Counter("fastpaca_shard_parks_total", "Idle contexts written to the cold tier.", s.Parks)
	m.Counter("fastpaca_shard_park_errors_total", "Files of idle contexts that could not be written or compacted.", s.ParkErrors)
	m.Counter("fastpaca_clock_jumps_total", "Times that this machine's clock jumped by 10 s or more.", s.ClockJumps)
	m.Counter("fastpaca_shard_timeouts_total", "Writes that failed with raft_timeout.", s.Timeouts)
	m.Counter("fastpaca_shard_snapshots_total", "Snapshots written.", s.Snapshots)
	m.Counter("fastpaca_shard_snapshot_bytes_total", "Bytes of snapshot files written.", s.SnapshotBytes)
	m.Counter("fastpaca_shard_snapshot_errors_total", "Snapshots that failed.", s.SnapshotErrors)
	m.Gauge("fastpaca_erasure_oldest_seconds", "Age of the oldest purge or expiry whose receipt is not done; 0 if there is none.", s.OldestErasure.Seconds())
	m.Gauge("fastpaca_erasure_deadline_seconds", "Time within which expired contexts should leave the files.", s.EraseDeadline.Seconds())
	m.Counter("fastpaca_erasure_yielded_seconds_total", "Time for which late expiries yielded to requests, because the node was short of CPU.",
		uint64(s.ExpiriesYielded.Seconds()))
	m.Gauge("fastpaca_background_debt", "How far background work is behind, from 0 to 1. At 1 it no longer yields to requests.", s.Debt)
	m.Gauge("fastpaca_shard_replay_seconds", "Time the last start took to rebuild the state.", s.Replay.Took.Seconds())
}

func historyMetrics(m *ops.MetricsWriter, s *shard.Stats) {
	h := &s.History
	m.Gauge("fastpaca_history_messages", "Messages in history files, those that lie in two files counted twice.", float64(h.Messages))
	m.Gauge("fastpaca_history_files", "History files.", float64(h.Files))
	m.Gauge("fastpaca_history_bytes", "Size of the history files.", float64(h.Bytes))
	m.Counter("fastpaca_history_written_bytes_total", "Bytes of history files written for messages that left memory.", h.WrittenBytes)
	m.Counter("fastpaca_history_merged_bytes_total", "Bytes written by merging history files.", h.MergedBytes)
	m.Counter("fastpaca_history_reads_total", "Blocks of history files read for clients.", h.Reads)
	m.Counter("fastpaca_history_healed_total", "Times that a shard's corrupt history was repaired from other replicas.", s.HistoryHealed)
	m.Counter("fastpaca_history_errors_total", "Cold files that could not be written or read.", s.HistoryErrors)
}

func idleMetrics(m *ops.MetricsWriter, s *shard.Stats) {
	m.Gauge("fastpaca_idle_files", "Files of idle contexts.", float64(s.Idle.Files))
	m.Gauge("fastpaca_idle_bytes", "Size of the files of idle contexts.", float64(s.Idle.Bytes))
	m.Counter("fastpaca_idle_written_bytes_total", "Bytes of idle contexts written by snapshots, transfers and repairs.", s.Idle.WrittenBytes)
	m.Counter("fastpaca_idle_compacted_bytes_total", "Bytes written by compacting files of idle contexts.", s.Idle.CompactedBytes)
	m.Counter("fastpaca_idle_erased_bytes_total", "Bytes overwritten in files of idle contexts after purges.", s.Idle.ErasedBytes)
	m.Gauge("fastpaca_idle_corrupt_contexts", "Idle contexts and parts of the index that are corrupt on this node and not repaired.", float64(s.Corrupt))
	m.Counter("fastpaca_idle_misjudged_total", "Times that data in use was taken for garbage, and kept by the last check.", s.Misjudged)
	m.Counter("fastpaca_idle_repaired_total", "Corrupt idle contexts and parts of the index that were repaired.", s.Repaired)
	m.Counter("fastpaca_index_parts_written_total", "Parts of the index that snapshots of large shards have written.", s.PartsWritten)
	m.Counter("fastpaca_index_parts_reused_total", "Unchanged parts of the index that snapshots did not write again.", s.PartsReused)
	m.Counter("fastpaca_index_parts_erased_total", "Old parts of the index that were overwritten after purges.", s.Idle.ErasedParts)
	m.Counter("fastpaca_scrubs_total", "Completed checks of all snapshots and cold files.", s.Scrubs)
	m.Counter("fastpaca_scrub_read_bytes_total", "Bytes of cold files that checks for corruption have read.", s.ScrubbedBytes)
}

func bit(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
