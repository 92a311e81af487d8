#!/bin/sh
# Manages the Python environments of the tests and benchmarks, in the user's cache directory.
#
#   test-envs.sh                 creates those of the tests (make test-deps)
#   test-envs.sh install NAME    creates an environment if it is missing, and prints its interpreter
#   test-envs.sh path NAME       prints an environment's interpreter, or fails if it is missing
#   test-envs.sh upgrade         rewrites the lock files with the latest releases
#
# uv installs the dependency groups of pyproject.toml from PyPI, in the versions of requirements.lock.
# The programs of e2e/programs pin their own dependencies, so their environments have lock files there.
# An interpreter that is not on PATH, as python3.10 for example, comes from conda-forge.
set -eu

script=$0
here=$(cd "$(dirname "$0")" && pwd)
tools=${XDG_CACHE_HOME:-$HOME/.cache}/fastpaca/tools
programs=$(cd "$here/../../e2e/programs" && pwd)
lock=$here/requirements.lock
program_locks=$programs
# make test-latest has lock files of its own, so that the checkout stays unchanged.
if [ -n "${FASTPACA_TEST_LATEST:-}" ]; then
	program_locks=$tools/latest
	mkdir -p "$program_locks"
	lock=$program_locks/requirements.lock
fi
oldest=3.10
newest=3.15

# spec prints the Python version and the dependency group of an environment.
spec() {
	case $1 in
	oldest) echo $oldest test ;;
	newest) echo $newest dev ;;
	bench-adapters) echo $newest bench-adapters ;;
	bench-turns) echo "$(cat "$here/../../bench/apps/python/.python-version")" bench-turns ;;
	frameworks) echo $newest frameworks ;;
	# Open WebUI supports no later Python.
	open-webui) echo 3.12 open-webui ;;
	*) echo "unknown environment '$1': use oldest, newest, bench-adapters, bench-turns, frameworks or open-webui" >&2 && exit 2 ;;
	esac
}

# directory changes with the packages, so that a new version creates a new environment.
directory() {
	wanted=$(spec "$1") || exit
	groups=$(sed -n '/^\[dependency-groups\]/,/^\[/p' "$here/pyproject.toml")
	if [ -e "$program_locks/$1.lock" ]; then
		sum=$(echo "$wanted" | cat - "$program_locks/$1.lock" | cksum | cut -d ' ' -f 1)
	else
		sum=$(echo "$wanted $groups" | cat - "$lock" | cksum | cut -d ' ' -f 1)
	fi
	echo "$tools/python-$1-$sum"
}

# interpreter prints the path of a version of Python.
interpreter() {
	# It is run, not only looked up: pyenv has a shim also for a version that is not selected.
	if "python$1" -c 'import ensurepip, sys; print(sys.executable)' 2>/dev/null; then
		return
	fi
	prefix=$tools/cpython-$1
	if [ ! -e "$prefix/complete" ]; then
		if ! command -v micromamba >/dev/null; then
			echo "the Python tests need python$1 with its venv module, or micromamba: install one of them" >&2
			exit 1
		fi
		rm -rf "$prefix"
		micromamba create -y -q -p "$prefix" --override-channels -c conda-forge "python=$1" >&2 || exit
		touch "$prefix/complete"
	fi
	echo "$prefix/bin/python"
}

# run_uv runs the locked version of uv, which pip installs first.
run_uv() {
	version=$(sed -n 's/^uv==//p' "$here/requirements.lock")
	home=$tools/uv-$version
	if [ ! -x "$home/bin/uv" ]; then
		base=$(interpreter $newest)
		"$base" -m venv --clear "$home"
		"$home/bin/pip" install -q "uv==$version" >&2
	fi
	(cd "$here" && UV_PYTHON_DOWNLOADS=never "$home/bin/uv" --quiet "$@" >&2)
}

install() {
	dir=$(directory "$1")
	if [ -e "$dir/complete" ]; then
		return
	fi
	wanted=$(spec "$1")
	python=$(interpreter "${wanted% *}")
	rm -rf "$dir"
	run_uv venv --no-project --python "$python" "$dir"
	if [ -e "$program_locks/$1.lock" ]; then
		run_uv pip sync --python "$dir/bin/python" --only-binary :all: "$program_locks/$1.lock"
	else
		# The tests write no bytecode, so each process would compile the frameworks again.
		run_uv pip install --python "$dir/bin/python" --compile-bytecode --only-binary :all: \
			--constraints "$lock" --group "${wanted#* }"
	fi
	touch "$dir/complete"
}

path() {
	dir=$(directory "$1")
	if [ ! -e "$dir/complete" ]; then
		echo "the Python environment '$1' is missing: run make test-deps, or $script install $1" >&2
		exit 1
	fi
	echo "$dir/bin/python"
}

case ${1:-} in
'')
	install oldest
	install newest
	;;
install)
	install "${2:-}"
	path "$2"
	;;
path)
	path "${2:-}"
	;;
upgrade)
	python=$(interpreter $newest)
	run_uv pip compile --upgrade --universal --python "$python" --python-version $oldest --no-annotate \
		--group installer --group dev --group bench-adapters --group bench-turns \
		--custom-compile-command 'sdk/python/test-envs.sh upgrade' --output-file "$lock"
	for name in frameworks open-webui; do
		wanted=$(spec $name)
		run_uv pip compile --upgrade --python "$python" --python-version "${wanted% *}" --no-annotate --only-binary :all: \
			--excludes "$programs/excluded.in" "$programs/$name.in" \
			--custom-compile-command 'sdk/python/test-envs.sh upgrade' --output-file "$program_locks/$name.lock"
	done
	;;
*)
	echo "unknown command '$1': use install, path or upgrade" >&2
	exit 2
	;;
esac
