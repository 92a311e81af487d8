#!/bin/sh
# Finds llama-server for the tests of the gateway.
#
#   server.sh install    installs it from conda-forge into the user's cache directory (make test-deps)
#   server.sh path       prints the program's path, or fails if it is missing
#
# Without micromamba, the tests use the llama-server on PATH.
set -eu

build=9222
dir=${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools/llama-$build

if [ "${1:-}" = install ] && [ ! -e "$dir/complete" ] && command -v micromamba >/dev/null; then
	rm -rf "$dir"
	micromamba create -y -q -p "$dir" --override-channels -c conda-forge "llama.cpp=$build=cpu*"
	touch "$dir/complete"
fi
if [ -e "$dir/complete" ]; then
	echo "$dir/bin/llama-server"
elif ! command -v llama-server; then
	echo "the gateway's tests need llama-server of llama.cpp, build $build or later: install it, or install micromamba and run make test-deps" >&2
	exit 1
fi
