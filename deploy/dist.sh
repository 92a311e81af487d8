#!/bin/sh
# Writes a release into DIR: for each target an archive with binary, licence and manual, for Linux
# also a .deb and an .rpm, then the Helm chart, and the checksums of all. The same commit gives the
# same bytes.
# `make dist` calls it.
# usage: dist.sh DIR VERSION OS/ARCHITECTURE...
set -eu

cd "$(dirname "$0")/.."
mkdir -p "$1"
out=$(cd "$1" && pwd)
linked=$2
shift 2
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || echo 0)}
VERSION=$(deploy/package/version.sh "$linked" "$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d%H%M%S)")
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT
export SOURCE_DATE_EPOCH VERSION STAGE

run_make() { ${MAKE:-make} --no-print-directory "$@" VERSION="$linked" BIN="$STAGE/fastpaca" PREFIX=/usr DESTDIR="$STAGE/root"; }

cp -R LICENSE README.md CHANGELOG.md PERF.md docs "$STAGE"
for target in "$@"; do
	os=${target%/*}
	export ARCH="${target#*/}"
	GOOS=$os GOARCH=$ARCH run_make build
	tar --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --sort=name --mode=u=rwX,go=rX -C "$STAGE" \
		-czf "$out/fastpaca_${VERSION}_${os}_$ARCH.tar.gz" fastpaca LICENSE README.md CHANGELOG.md PERF.md docs
	if [ "$os" = linux ]; then
		run_make install
		for format in deb rpm; do
			${GO:-go} tool -modfile=deploy/tools/go.mod nfpm package -f deploy/package/nfpm.yaml -p $format -t "$out"
		done
	fi
done
# As `helm package` does it, which would stamp the archive with the time.
cp -R deploy/helm/fastpaca "$STAGE"/chart
sed -e "s/^version: .*/version: $VERSION/" -e "s/^appVersion: .*/appVersion: \"$linked\"/" \
	deploy/helm/fastpaca/Chart.yaml >"$STAGE/chart/Chart.yaml"
tar --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" --sort=name --mode=u=rwX,go=rX \
	--transform='s|^chart|fastpaca|' -C "$STAGE" -czf "$out/fastpaca-$VERSION.tgz" chart

cd "$out"
rm -f SHA256SUMS
sha256sum -- * >"$STAGE/SHA256SUMS"
cp "$STAGE/SHA256SUMS" .
