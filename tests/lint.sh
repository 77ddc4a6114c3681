#!/bin/sh
# sh tests/lint.sh BUILD [--changed | FILE...]   clang-tidy, with .clang-tidy
#
# BUILD is a folder that was built, such as build/release. Without a FILE: every
# .c file that is built there and that tests/lint.older does not name. --changed:
# of these, the ones that differ from the commit in tests/lint.passed. Update that
# file after either run has passed on a commit.
set -eu
build=$(cd "${1:?usage: sh tests/lint.sh BUILD [FILE...]}" && pwd)
shift
cd "$(dirname "$0")/.."

if ! command -v clang-tidy-14 >/dev/null; then
	echo "skipped: the checks in .clang-tidy are those of clang-tidy 14"
	exit 0
fi

# A line of lint.older is a folder and names in it.
older() {
	awk '!/^#/ { for (i = 2; i <= NF; i++) print $1 $i ".c" }' tests/lint.older
}

built() {
	sed -n 's/^ *"file": "\(.*\.c\)",*$/\1/p' "$build/compile_commands.json" |
		xargs -d '\n' realpath -m --relative-base=. |
		grep -v '^/\|^build/' | sort -u
}

git() { command git -c safe.directory="$PWD" "$@"; }

# changed [--changed]: filters names. All pass where git cannot tell, or where the
# checks are not those of that commit. A header is checked with its source file.
changed() {
	passed=$(cat tests/lint.passed)
	if [ $# -gt 0 ] && git diff --quiet "$passed" -- .clang-tidy 2>/dev/null; then
		grep -xF "$({ git diff --name-only "$passed" &&
			git ls-files -o --exclude-standard; } | sed 's/\.h$/.c/')"
	else
		cat
	fi
}

status=0
if [ $# -eq 0 ] || [ "$1" = --changed ]; then
	for file in $(older); do
		[ -e "$file" ] && continue
		echo "tests/lint.older:1: there is no $file; take its name out"
		status=1
	done
	# shellcheck disable=SC2046 # no name has a blank
	set -- $(built | grep -vxF "$(older)" | changed "$@")
fi
# On stderr it counts what it has found in the headers of libraries.
printf '%s\n' "$@" | xargs -r -n 8 clang-tidy-14 -p "$build" --quiet \
	2>"$build/lint.log" || status=1
[ $status -eq 0 ] || grep -v ' generated\.$' "$build/lint.log" >&2 || true
exit $status
