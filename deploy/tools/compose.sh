#!/bin/sh
# Finds Docker Compose for the test of the image. Debian 12's is too old for compose.yaml.
#
#   compose.sh install    installs it from conda-forge into the user's cache directory (make test-image-deps)
#   compose.sh path       prints the program's path, or fails if it is missing
#
# Without micromamba, the test uses the plugin that comes with Docker.
set -eu

dir=${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools/compose

if [ "${1:-}" = install ] && [ ! -e "$dir/bin/docker-compose" ] && command -v micromamba >/dev/null; then
	rm -rf "$dir"
	micromamba create -y -q -p "$dir" --override-channels -c conda-forge docker-compose
fi
for program in "$dir/bin/docker-compose" /usr/libexec/docker/cli-plugins/docker-compose; do
	if command -v "$program"; then exit; fi
done
echo "the image's test needs Docker Compose 2 or later: install it, or install micromamba and run make test-image-deps" >&2
exit 1
