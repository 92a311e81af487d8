package node

import "github.com/fastpaca/context-store/internal/ops"

// event is a kind of thing that the packages below tell of: its level, and what it means for an operator in a
// sentence. The values that come with it say where and which.
type event struct {
	level ops.Level
	text  string
}

// eventTable is every kind. One that is missing is logged as info without a sentence; a test finds it.
func eventTable() map[string]event {
	const info, warn, fail = ops.LevelInfo, ops.LevelWarn, ops.LevelError
	return map[string]event{
		// The node and its log.
		"snapshot_failed":        {warn, "a snapshot could not be written and will be retried; the log grows until it works"},
		"snapshot_not_removed":   {warn, "an old snapshot file could not be removed and still uses disk space"},
		"history_failed":         {warn, "old messages could not be written to a history file and stay in memory; retrying"},
		"history_damaged":        {fail, "a history file is corrupt or missing; its messages are fetched from the other replicas"},
		"history_healed":         {info, "the shard's history is repaired"},
		"history_not_healed":     {warn, "the messages of a corrupt history file could not be fetched from another replica; retrying"},
		"erase_failed":           {warn, "purged contexts could not be removed from the files of a shard; retrying"},
		"purge_reserve_released": {warn, "the disk is full, so a purge uses the space that is reserved for it"},
		"purge_reserve_failed":   {warn, "the file that reserves disk space for purges could not be changed; retrying"},
		"park_failed":            {warn, "a file of idle contexts could not be written or compacted; nothing is lost; retrying"},
		"idle_context_corrupt": {
			fail, "idle contexts cannot be read from disk; other replicas repair them, and a single node needs a backup or fastpaca rescue; check the disk",
		},
		"idle_context_repaired": {info, "corrupt idle contexts were repaired"},
		"index_part_rebuilt":    {warn, "a corrupt or missing part of the index was rebuilt without loss; check the disk"},
		"scrub_found_corruption": {
			fail, "a snapshot or history file is corrupt; other replicas repair it, and a single node needs a backup or fastpaca rescue; check the disk",
		},
		"history_remove_failed": {
			warn, "an obsolete history file could not be removed and still uses disk space; the next start tries again",
		},
		"clock_ahead": {
			warn, "this machine's clock jumped ahead; messages are dated without the jump for a minute, in case it is wrong; check the time synchronisation",
		},
		"clock_behind": {
			warn, "this machine's clock is behind the timestamps of earlier messages: it was ahead then, or is wrong now; check the time synchronisation",
		},
		"shutdown_incomplete": {warn, "writes in flight did not finish in time; all acknowledged writes are on disk"},
		"data_removed":        {fail, "the data directory was deleted or moved: writes are rejected, and what was deleted is lost at the next start; run fastpaca export now"},
		"wal_full":            {warn, "no disk space for the log: other nodes take over the shards; appends that no other node can serve get storage_full"},
		"wal_has_room":        {info, "the log has disk space again: appends are accepted"},
		"wal_no_space":        {warn, "the disk has no space for the next log segment; retrying every second"},
		"wal_no_descriptors":  {warn, "the process has no file descriptors left for the log; raise the limit of open files"},
		"wal_torn_tail":       {info, "the log ended in an unfinished write, as after a crash; it was never acknowledged"},
		"wal_foreign_file":    {warn, "a file in the log's directory does not belong to the log and is ignored"},
		"wal_reclaim_failed":  {warn, "an old log segment could not be released yet and will be retried"},
		"wal_recycle_failed":  {warn, "an old log segment could not be reused; a new one is created"},
		"wal_remove_failed":   {warn, "an old log segment could not be removed; the next start does it"},
		"wal_erase_failed":    {warn, "purged text could not be overwritten in the log; it is retried, or the log is rewritten"},
		"wal_truncate_failed": {warn, "a log segment could not be truncated and keeps its disk space"},
		"wal_carry_failed":    {warn, "live entries could not be copied out of an old segment, which is kept; retrying"},
		"wal_close_failed":    {warn, "a log segment could not be closed; what is in it is on disk"},

		// Groups.
		"apply_failed":  {fail, "a bug keeps a log entry from being applied: its shard is stopped here; see docs/recovery.md, and please report it"},
		"apply_stuck":   {fail, "a log entry does not finish, and blocks other shards of this node; if that lasts, see docs/recovery.md"},
		"apply_resumed": {info, "the log entry that blocked other shards has finished"},

		"apply_waits_for_disk": {fail, "a write waits for a read from the disk, and blocks other shards of this node"},
		"disk_read_hangs":      {warn, "a read from the disk has not returned for 2 s"},

		"group_diverged": {fail, "another node's history contradicts what is on this disk: the group is stopped here; copy this node's data, then replace it"},
		"replica_rebuilding": {
			warn, "this disk lost entries that it had confirmed, or is an old copy: the replica stops voting until it has fetched them from the others; check the disk",
		},
		"replica_rebuilt": {info, "a replica that had lost entries is rebuilt and votes again"},
		"replica_not_rebuilt": {
			fail, "this disk has lost confirmed entries too often to be rebuilt: the replica stays stopped; replace the disk, then this node's data",
		},
		"rebuild_failed":          {warn, "a replica that lost entries could not be reset; retrying"},
		"entry_too_long":          {fail, "an entry is larger than this node's log accepts: the group is stopped here; give all nodes the same segment size"},
		"group_membership_failed": {info, "a change of a group's replicas was rejected and will be retried"},
		"forget_failed":           {warn, "the data of a group that left this node could not be deleted and will be retried"},
		"log_read_failed":         {fail, "the log could not be read for a follower, which waits; check this node's disk"},
		"placement_unreadable":    {warn, "the leader sent a placement map that this version cannot read, and it was rejected; start the version that the leader runs"},
		"snapshot_installed":      {info, "a snapshot from another node was installed"},

		// The cluster.
		"cluster_founded": {info, "the nodes named here formed a cluster"},
		"cluster_joined":  {info, "this node joined a cluster; replicas will be moved to it"},
		"join_refused":    {info, "the cluster cannot admit this node yet; retrying"},
		"api_key_missing": {
			warn, "a node without an API key cannot join or form a cluster with nodes that have one; set FASTPACA_API_KEY on all nodes",
		},
		"source_rejected": {
			warn, "a node without a cluster secret does not accept this node's address; " +
				"set FASTPACA_CLUSTER_SECRET on all nodes, or list this machine in that node's FASTPACA_OPEN_TO",
		},
		"join_too_old":      {warn, "a node was rejected because it does not support the cluster's state machine version; start the version that the other nodes run"},
		"rules_raised":      {info, "the cluster switched to a newer state machine version; rollback to an older build is no longer possible"},
		"founding_given_up": {info, "the nodes could not agree on forming a cluster; retrying"},
		"waiting_for_nodes": {warn, "this node has no cluster yet, and too few others respond to form one; start them, or check FASTPACA_CLUSTER_SEED"},
		"cluster_of_one": {
			info, "FASTPACA_CLUSTER_SEED names only this node and FASTPACA_CLUSTER_SIZE is 1: it forms a single-node cluster, which other nodes can join",
		},
		"seeds_name_only_this_node": {
			warn, "FASTPACA_CLUSTER_SEED names only this node, which waits for others that name it; name them here, too, or, for a single-node cluster, " +
				"set FASTPACA_CLUSTER_SIZE=1",
		},
		"promise_stuck": {
			warn, "this node began to form a cluster with nodes that do not respond; start them, or, if they are permanently lost, empty the data directories",
		},
		"other_cluster": {warn, "an address leads to a node of another cluster, which is ignored; check FASTPACA_CLUSTER_SEED"},
		"two_clusters":  {warn, "the seeds lead to two clusters; name the nodes of one only in FASTPACA_CLUSTER_SEED"},
		"name_taken":    {warn, "two nodes have the same FASTPACA_NODE_NAME; rename one and empty its data directory"},
		"node_unfit":    {warn, "this node is unfit to lead, and hands its shards to fitter nodes; docs/troubleshooting.md explains the reason"},
		"node_fit":      {info, "this node is fit to lead again"},
		"group_rescued": {warn, "a rescue continues this group from this node's replica; writes that only the lost nodes had are gone"},
		"unused_store":  {info, "this node's own store was never used, and FASTPACA_CLUSTER_SEED leads to another one; it starts again as an empty node"},
		"separate_store": {
			fail, "this node is a store of its own, but FASTPACA_CLUSTER_SEED leads to another one, so it is not ready, and rejects writes; " +
				"keep the data of one store, and restart the other nodes with empty data directories",
		},
		"second_cluster": {
			fail, "this node has lost its data and formed a second cluster, so it has stopped serving; " +
				"set FASTPACA_CLUSTER_SEED to the other nodes, and restart it with an empty data directory",
		},
		"node_removed":  {warn, "the cluster has removed this node, which can be stopped; to bring it back, empty its data directory"},
		"node_drained":  {info, "a drained node has no replicas left, is removed, and can be stopped"},
		"replicas_move": {info, "a shard's replicas are being moved"},
		"address_unreachable": {
			warn, "a node cannot be reached at its advertised address; set or correct its FASTPACA_ADVERTISE",
		},
		"address_learned": {info, "the other nodes reach this one at another address than it had guessed; it now advertises that address"},
		"address_changed": {info, "a node's address has changed"},
		"decision_failed": {info, "a decision about nodes or placement was superseded or had no quorum; retrying"},
		"exchange_failed": {warn, "a request from another node failed"},
		"identity_failed": {fail, "node.json could not be written: this node can neither form nor join a cluster; check its disk"},
		"report_failed":   {info, "a node did not report the state of its groups; retrying"},

		// Connections between nodes.
		"peer_connected":        {info, "the connections to a node are up"},
		"peer_lost":             {warn, "the connections to a node are lost; retrying"},
		"peer_connect_failed":   {info, "a node cannot be reached; retrying"},
		"peer_connect_rejected": {fail, "a node runs, but a new connection to it is rejected; correct the secret, the certificates or the release before any node restarts"},
		"peer_refused":          {warn, "a connection to /internal/peer was rejected"},
		"peer_snapshot_failed":  {warn, "a snapshot to another node was interrupted and is sent again"},
		"peer_answer_too_large": {fail, "a response to another node exceeds the size limit"},

		// Restored and copied stores.
		"standby": {
			warn, "the store is in standby: TTL expiry is held and the archive is read-only; if this copy is to replace the original, run fastpaca promote",
		},
		"archive_ahead":    {fail, "the archive has writes that this store does not have: it is an outdated copy, or another copy is running; it enters standby"},
		"promoted":         {info, "the store has left standby: contexts expire, and the archive is written to"},
		"promotion_failed": {warn, "the store stays in standby; fix the cause and run fastpaca promote again"},
		"context_diverged": {warn, "a context was continued both during the standby and in the lost period; the lost messages are in a soft-deleted context"},

		// The archive.
		"archive_failed":        {warn, "the archive does not accept messages; they stay on the nodes until it does"},
		"archive_recovered":     {info, "the archive accepts messages again"},
		"archive_unreadable":    {fail, "messages that should be archived cannot be read here; check this node's disk, and in a cluster stop the node so that others archive them"},
		"archive_context_stuck": {warn, "the archive rejects the messages of one context, which stay on the nodes; retrying"},
		"archive_keeps_purged_text": {
			warn, "the bucket may keep old versions of objects, with text that purges remove; add a lifecycle rule that expires them (docs/archive.md)",
		},
		"archive_purge_failed": {
			warn, "purged contexts could not be deleted from the archive, which keeps their text until that works; retrying",
		},
		"archive_lost_purges": {
			warn, "purged text was back in the archive, as after a failover or the restore of a backup; the node has erased it again",
		},
		"archive_lost_rows": {
			warn, "the archive has lost messages that it had confirmed, as after a failover or the restore of a backup; the nodes send them again",
		},
		"archive_lost_for_good": {
			fail, "messages that the archive has lost are not on the nodes any more; restore a newer backup of the archive, or copy the rows from one",
		},
		"archive_contexts_failed": {
			warn, "the table fastpaca_contexts is not kept up to date, but messages are archived; grant the role its privileges or " +
				"apply archive/pg/migrations/optional/contexts.sql",
		},
	}
}

// logEvents is the Logf of the packages below. A value under the key "level" goes before the table.
func logEvents(say ops.LogFunc) func(typ string, kv ...any) {
	table := eventTable()
	return func(typ string, kv ...any) {
		e, known := table[typ]
		if !known {
			e.level = ops.LevelInfo
		}
		if len(kv) >= 2 && kv[0] == "level" {
			if text, ok := kv[1].(string); ok {
				if level, err := ops.ParseLevel(text); err == nil {
					e.level, kv = level, kv[2:]
				}
			}
		}
		say(e.level, typ, e.text, kv...)
	}
}
