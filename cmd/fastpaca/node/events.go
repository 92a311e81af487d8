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
		"snapshot_failed":      {warn, "a snapshot could not be written and is tried again; the log grows until it works"},
		"snapshot_not_removed": {warn, "an old snapshot file could not be removed and takes up room"},
		"history_failed":       {warn, "old messages could not be written to a history file and stay in memory; it is tried again"},
		"history_damaged":      {fail, "a history file is damaged or missing; what was in it is fetched from the other replicas"},
		"history_healed":       {info, "the shard's history is whole again"},
		"history_not_healed":   {warn, "what a damaged history file held could not be fetched from another replica; it is tried again"},
		"erase_failed":         {warn, "purged contexts could not be removed from the files of a shard; it is tried again"},
		"park_failed":          {warn, "contexts that nobody touches could not be written to disk and stay in memory; it is tried again"},
		"history_remove_failed": {
			warn, "a history file that others cover could not be removed and takes up room; the next start tries again",
		},
		"clock_ahead": {
			warn, "this machine's clock jumped ahead; messages are dated without the jump for a minute, in case it is wrong; check the time synchronisation",
		},
		"clock_behind": {
			warn, "this machine's clock is behind the times that it gave to messages before: it was ahead then, or is wrong now; check the time synchronisation",
		},
		"shutdown_incomplete": {warn, "writes under way were not answered in time; what was acknowledged is on disk"},
		"data_removed":        {fail, "the data directory was deleted or moved: writes are rejected, and what was deleted is lost at the next start; run fastpaca export now"},
		"wal_full":            {warn, "there is no room for the log: other nodes lead the shards until there is; appends for which no other node can answer storage_full"},
		"wal_has_room":        {info, "there is room for the log again: appends are taken"},
		"wal_no_space":        {warn, "the disk has no room for the next log segment; it is tried again every second"},
		"wal_no_descriptors":  {warn, "the process has no file descriptors left for the log; raise the limit of open files"},
		"wal_torn_tail":       {info, "the log ended in an unfinished write, as after a crash; it was never acknowledged"},
		"wal_foreign_file":    {warn, "a file in the log's directory is not the log's; it is left alone"},
		"wal_reclaim_failed":  {warn, "an old log segment could not be given up yet and is tried again"},
		"wal_recycle_failed":  {warn, "an old log segment could not be used again; a new one is made"},
		"wal_remove_failed":   {warn, "an old log segment could not be removed; the next start does it"},
		"wal_truncate_failed": {warn, "a log segment could not be shortened and keeps its room"},
		"wal_carry_failed":    {warn, "live log could not be copied out of an old segment, which stays; it is tried again"},
		"wal_erase_failed":    {warn, "purged text could not be overwritten in the log; it is tried again, or the log is rewritten"},
		"wal_close_failed":    {warn, "a log segment could not be closed; what is in it is on disk"},

		// Groups.
		"group_diverged": {fail, "another node's history contradicts what is on this disk: the group is stopped here; replace this node's data"},
		"replica_rebuilding": {
			warn, "this disk lost entries that it had confirmed, or is an old copy: the replica gives up its vote until it has them again from the others; check the disk",
		},
		"replica_rebuilt": {info, "a replica that had lost entries has them again, and votes"},
		"replica_not_rebuilt": {
			fail, "this disk has lost confirmed entries too often to be filled again: the replica stays stopped; replace the disk, then this node's data",
		},
		"rebuild_failed":          {warn, "a replica that lost entries could not begin again and tries it once more"},
		"entry_too_long":          {fail, "an entry is longer than this node's log takes: the group is stopped here; give all nodes the same segment size"},
		"group_membership_failed": {info, "a change of a group's replicas was refused and is tried again"},
		"forget_failed":           {warn, "the data of a group that left this node could not be given up and is tried again"},
		"log_read_failed":         {fail, "the log could not be read for a follower, which waits; look at this node's disk"},
		"placement_unreadable":    {warn, "the leader sent a placement map that this version cannot read: it was refused; start the version that the leader runs"},
		"snapshot_installed":      {info, "a group's state came from another node"},

		// The cluster.
		"cluster_founded":   {info, "the nodes named here founded a cluster"},
		"cluster_joined":    {info, "this node joined a cluster; its replicas come as they are moved"},
		"join_refused":      {info, "the cluster does not take this node just now; it asks again"},
		"join_too_old":      {warn, "a node asked to join whose version is older than the cluster's rules, and was refused; start the version that the other nodes run"},
		"rules_raised":      {info, "all nodes know the newer rules for windows, which are in force from now on; the nodes cannot go back to an older version any more"},
		"founding_given_up": {info, "the nodes could not agree on founding a cluster just now and try again"},
		"waiting_for_nodes": {warn, "this node has no cluster yet, and too few others answer to found one; start them, or look at FASTPACA_CLUSTER_SEED"},
		"cluster_of_one": {
			info, "FASTPACA_CLUSTER_SEED names only this node and FASTPACA_CLUSTER_SIZE is 1: it founds a cluster of one, which other nodes can join",
		},
		"seeds_name_only_this_node": {
			warn, "FASTPACA_CLUSTER_SEED names only this node, which waits for others that name it; name them here, too, or, for a cluster of one, " +
				"set FASTPACA_CLUSTER_SIZE=1",
		},
		"promise_stuck": {
			warn, "this node has promised to found a cluster with nodes that do not answer; start them, or, if they are lost for good, empty the data directories",
		},
		"other_cluster": {warn, "an address leads to a node of another cluster, which is left alone; look at FASTPACA_CLUSTER_SEED"},
		"two_clusters":  {warn, "the seeds lead to two clusters; name the nodes of one only in FASTPACA_CLUSTER_SEED"},
		"name_taken":    {warn, "two nodes have the same FASTPACA_NODE_NAME; rename one and empty its data directory"},
		"node_removed":  {warn, "the cluster has removed this node, which can be stopped; to bring it back, empty its data directory"},
		"node_drained":  {info, "a drained node holds nothing any more, is removed, and can be stopped"},
		"replicas_move": {info, "a shard shall have other replicas"},
		"address_unreachable": {
			warn, "a node cannot be reached at the address that it tells the others, as in a container behind a published port; set its FASTPACA_ADVERTISE",
		},
		"address_changed": {info, "a node is reached at another address now"},
		"decision_failed": {info, "a decision about nodes or placement was overtaken or found no quorum; it is thought over again"},
		"exchange_failed": {warn, "another node's question could not be answered"},
		"identity_failed": {fail, "node.json could not be written: this node can neither found nor join a cluster; look at its disk"},
		"report_failed":   {info, "a node did not say how its groups are doing; it is asked again"},

		// Connections between nodes.
		"peer_connected":        {info, "the connections to a node are up"},
		"peer_lost":             {warn, "the connections to a node are lost; they are tried again"},
		"peer_connect_failed":   {info, "a node cannot be reached; it is tried again and again"},
		"peer_refused":          {warn, "a connection to /internal/peer was refused"},
		"peer_snapshot_failed":  {warn, "a snapshot to another node broke off and is sent again"},
		"peer_answer_too_large": {fail, "an answer to another node is larger than may be sent"},

		// Restored and copied stores.
		"standby": {
			warn, "the store is in standby: TTL expiry is held and the archive is read-only; if this copy is to replace the original, run fastpaca promote",
		},
		"archive_ahead":    {fail, "the archive has writes that this store does not have: it is an outdated copy, or another copy is running; it enters standby"},
		"promoted":         {info, "the store has left standby: contexts expire, and the archive is written to"},
		"promotion_failed": {warn, "the store stays in standby; fix the cause and run fastpaca promote again"},
		"context_diverged": {warn, "a context was continued both during the standby and in the lost period; the lost messages are in a soft-deleted context"},

		// The archive.
		"archive_failed":        {warn, "the archive does not take messages; they stay on the nodes until it does"},
		"archive_recovered":     {info, "the archive takes messages again"},
		"archive_unreadable":    {fail, "messages that should be archived cannot be read here; look at this node's disk, or give its leaderships to another"},
		"archive_context_stuck": {warn, "the archive refuses the messages of one context, which stay on the nodes; it is tried again"},
		"archive_keeps_purged_text": {
			warn, "the bucket may keep old versions of objects, with text that purges remove; have them expire (docs/archive.md)",
		},
		"archive_purge_failed": {
			warn, "purged contexts could not be deleted from the archive, which keeps their text until that works; it is tried again",
		},
		"archive_lost_rows": {
			warn, "the archive has lost messages that it had confirmed, as after a failover or the restore of a backup; the nodes send them again",
		},
		"archive_lost_for_good": {
			fail, "messages that the archive has lost are not on the nodes any more; restore a newer backup of the archive, or copy the rows from one",
		},
		"archive_contexts_failed": {
			warn, "the table fastpaca_contexts is not kept up to date, but messages are archived; give the role its rights or " +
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
