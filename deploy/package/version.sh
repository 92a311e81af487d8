#!/bin/sh
# Prints the version of a release as semantic version, which nfpm turns into one that dpkg and rpm
# sort rightly.
# usage: version.sh VERSION TIME, with VERSION as `git describe --tags --always --dirty` says it,
# and the commit's time
#
#   v1.2.3               1.2.3
#   v1.3.0-rc1           1.3.0-rc1                   before 1.3.0
#   v1.2.3-4-gabcdef0    1.2.3+4.gabcdef0            after 1.2.3, before 1.2.4
#   abcdef0              0.13.0-dev+TIME.abcdef0     without a tag: before that release, the newest last
set -eu

version=$(printf %s "$1" | sed -E 's/-dirty$/.dirty/')
case "$version" in
v[0-9]*.[0-9]*.[0-9]* | [0-9]*.[0-9]*.[0-9]*)
	printf '%s\n' "$version" | sed -E 's/^v//; s/-([0-9]+)-g([0-9a-f]+)/+\1.g\2/; /\+/!s/\.dirty$/+dirty/'
	;;
*) printf '0.13.0-dev+git%s.%s\n' "$2" "$version" ;;
esac
