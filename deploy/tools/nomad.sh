#!/bin/sh
# Finds Nomad for the test of deploy/nomad.
#
#   nomad.sh install    installs it from conda-forge into the user's cache directory (make test-nomad-deps)
#   nomad.sh path       prints the program's path, or fails if it is missing
#
# Without micromamba, the test uses the nomad on PATH.
set -eu

version=1.11.3
dir=${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools/nomad-$version

if [ "${1:-}" = install ] && [ ! -e "$dir/complete" ] && command -v micromamba >/dev/null; then
	rm -rf "$dir"
	micromamba create -y -q -p "$dir" --override-channels -c conda-forge "nomad=$version"
	touch "$dir/complete"
fi
if [ -e "$dir/complete" ]; then
	echo "$dir/bin/nomad"
elif ! command -v nomad; then
	echo "the job's test needs Nomad $version or later: install it, or install micromamba and run make test-nomad-deps" >&2
	exit 1
fi
