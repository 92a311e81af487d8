#!/bin/sh
# Finds Helm for the tests of the chart. It is not built from source, which takes minutes.
#
#   helm.sh install    installs it from conda-forge into the user's cache directory (make test-deps)
#   helm.sh path       prints the program's path, or fails if it is missing
#
# Without micromamba, the tests use the helm on PATH.
set -eu

version=3.19.0
dir=${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools/helm-$version

if [ "${1:-}" = install ] && [ ! -e "$dir/complete" ] && command -v micromamba >/dev/null; then
	rm -rf "$dir"
	micromamba create -y -q -p "$dir" --override-channels -c conda-forge "kubernetes-helm=$version"
	touch "$dir/complete"
fi
if [ -e "$dir/complete" ]; then
	echo "$dir/bin/helm"
elif ! command -v helm; then
	echo "the chart's tests need Helm $version or later: install it, or install micromamba and run make test-deps" >&2
	exit 1
fi
