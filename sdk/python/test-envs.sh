#!/bin/sh
# Manages the Python environments of the tests, in the user's cache directory.
#
#   test-envs.sh              creates the missing ones (make test-deps)
#   test-envs.sh path NAME    prints an environment's interpreter, or fails if it is missing
#
# Packages come from conda-forge if micromamba is installed. Otherwise they come from pip's index,
# which needs python3.10, python3.12 and python3.15 on PATH.
set -eu

# spec prints the Python version and the packages of an environment. LangGraph has its own because
# conda-forge's langsmith conflicts with current releases of openai-agents.
spec() {
	case $1 in
	oldest) echo 3.10 httpx==0.28.1 hatchling==1.32.0 python-build==1.6.1 ruff==0.16.9 \
		openai==2.29.0 openai-agents==0.10.5 anthropic==0.86.0 ;;
	langgraph) echo 3.12 httpx==0.28.1 langgraph==1.1.3 langchain==1.2.13 \
		langchain-openai==1.1.11 mypy==1.20.0 ;;
	providers) echo 3.12 openai==2.29.0 anthropic==1.4.0 ;; # this anthropic needs Python 3.11
	newest) echo 3.15 httpx==0.28.1 ;;
	*) echo "unknown environment '$1': use oldest, langgraph, providers or newest" >&2 && exit 2 ;;
	esac
}

# directory changes with the spec, so that a new pin creates a new environment.
directory() {
	packages=$(spec "$1") || exit
	sum=$(echo "$packages" | cksum | cut -d ' ' -f 1)
	echo "${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools/python-$1-$sum"
}

create() {
	dir=$1 version=$2
	shift 2
	rm -rf "$dir"
	if command -v micromamba >/dev/null; then
		micromamba create -y -q -p "$dir" --override-channels -c conda-forge "python=$version" pip "$@"
	elif command -v "python$version" >/dev/null; then
		"python$version" -m venv "$dir"
		# conda-forge's python-build is pip's build.
		echo "$@" | sed 's/python-build/build/' | xargs "$dir/bin/pip" install -q
	else
		echo "the Python tests need micromamba or python$version: install one of them" >&2
		exit 1
	fi
	touch "$dir/complete"
}

if [ "${1:-}" = path ]; then
	dir=$(directory "${2:-}")
	if [ ! -e "$dir/complete" ]; then
		echo "the Python environment '$2' is missing: run make test-deps, or $0" >&2
		exit 1
	fi
	echo "$dir/bin/python"
	exit
fi

for name in oldest langgraph providers newest; do
	dir=$(directory $name)
	# shellcheck disable=SC2046 # the spec is a list of words
	[ -e "$dir/complete" ] || create "$dir" $(spec $name)
done
