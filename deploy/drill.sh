#!/bin/sh
# Tries a backup: starts a cluster from it on this machine, writes all that it holds to standard
# output, as fastpaca export does, and removes the cluster.
# usage: drill.sh BACKUP | COPY.tgz...
#
# BACKUP is the directory or the s3:// location of fastpaca backup. COPY is a data directory.
# Give a copy of each node, all made while the whole cluster was stopped. Of copies that were made
# at different moments give one alone: fastpaca rescue makes it a cluster of its own.
#
# The nodes listen on 127.0.0.1, from port DRILL_PORT (4101) on, and need the size of the copies
# below TMPDIR. If the store has an archive, set its variables: the nodes run in standby, so
# they only read it, and nothing expires.
set -eu

test $# -gt 0 || { sed -n '4s/^# //p' "$0" >&2; exit 2; }
port=${DRILL_PORT:-4101}
dir=$(mktemp -d)
pids=
trap 'kill $pids 2>/dev/null || :; wait; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

# The copies know the addresses of the running cluster, which refuses this secret.
FASTPACA_CLUSTER_SECRET=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
FASTPACA_CLUSTER_SEED=
for copy in "$@"; do
	FASTPACA_CLUSTER_SEED=$FASTPACA_CLUSTER_SEED${FASTPACA_CLUSTER_SEED:+,}127.0.0.1:$port
	mkdir "$dir/$port"
	if [ -f "$copy" ]; then
		tar -C "$dir/$port" -xzf "$copy"
	else
		fastpaca restore --raft-data-dir "$dir/$port" -- "$copy" >&2
	fi
	port=$((port + 1))
done
export FASTPACA_CLUSTER_SECRET FASTPACA_CLUSTER_SEED FASTPACA_STANDBY=true
unset FASTPACA_NODE_NAME FASTPACA_ADVERTISE FASTPACA_API_KEY
unset FASTPACA_CLUSTER_TLS_CERT FASTPACA_CLUSTER_TLS_KEY FASTPACA_CLUSTER_TLS_CA

if [ $# = 1 ]; then
	if [ -f "$1" ]; then
		# A rescue changes the cluster's id. In standby the old id only allows reads of the archive.
		FASTPACA_ARCHIVE_FROM_CLUSTER=$(sed -n 's/^  "cluster_id": "\(.*\)",$/\1/p' "$dir"/*/node.json)
		export FASTPACA_ARCHIVE_FROM_CLUSTER
		fastpaca rescue --yes "$dir"/* >&2
	fi
	unset FASTPACA_CLUSTER_SEED FASTPACA_CLUSTER_SIZE
fi
for data in "$dir"/*; do
	fastpaca server --listen "127.0.0.1:${data##*/}" --raft-data-dir "$data" >"$data/drill.log" 2>&1 &
	pids="$pids $!"
done

first=http://127.0.0.1:${DRILL_PORT:-4101}
until reason=$(fastpaca status --check --addr "$first" 2>&1); do
	for pid in $pids; do
		kill -0 "$pid" 2>/dev/null || { tail -n 3 "$dir"/*/drill.log >&2; exit 1; }
	done
	test "$reason" = "${said:-}" || echo "waiting: $reason" >&2
	said=$reason
	sleep 0.2
done
fastpaca export --addr "$first"
