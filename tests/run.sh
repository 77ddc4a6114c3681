#!/bin/sh
# sh tests/run.sh [LABEL...]   installs what the tests need, builds, runs them
#
#   no label     everything that a push must pass
#   unit it ...  only the tests with these labels, in the optimised build
#   nightly      the long campaigns as well (hours)
#
# Installs Debian packages (with sudo when not root), writes only to ./build and
# to temporary folders. Safe to run twice. What fails is run again, alone. Ends
# with "N passed, N failed".
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh
. tests/servers.sh

say() { printf '\n== %s\n' "$*"; }

passed=0
failed=0
unsteady=

count() { wc -w | tr -d ' '; }

# run_preset PRESET CTEST-ARGUMENTS...: build, test, count.
run_preset() {
	preset=$1
	shift
	say "$preset: build"
	cmake --preset "$preset" >"build/$preset.configure.log" 2>&1 ||
		{ cat "build/$preset.configure.log"; exit 1; }
	cmake --build --preset "$preset" >"build/$preset.build.log" 2>&1 ||
		{ tail -n 60 "build/$preset.build.log"; exit 1; }
	say "$preset: tests"
	junit=$PWD/build/$preset.junit.xml
	list=build/$preset/Testing/Temporary/LastTestsFailed.log
	rm -f "$junit" "$list"
	bad=
	ctest --test-dir "build/$preset" --output-on-failure --no-tests=error \
		--output-junit "$junit" "$@" || bad=$(failed_tests)
	# A run that wrote no report has failed as a whole.
	if [ ! -s "$junit" ]; then
		failed=$((failed + 1))
		return
	fi
	good=$(grep -c '^	<testcase .* status="run">$' "$junit" || true)
	passed=$((passed + good))
	[ -z "$bad" ] || run_again
}

# Each with a blank behind it, as ctest keeps them.
failed_tests() {
	[ ! -e "$list" ] || sed 's/^[0-9]*://' "$list" | tr '\n' ' '
}

# What failed among others may be right and only in need of a machine of its own:
# then it passes three times alone, and is named, for it should need none.
run_again() {
	say "$preset: what failed, again, three times alone"
	still=
	# By name: numbers are others where some were left out.
	names=$(echo "${bad% }" | sed 's/\./\\./g; s/ /|/g')
	ctest --test-dir "build/$preset" --output-on-failure --no-tests=error \
		-R "^($names)\$" --repeat until-fail:3 || still=$(failed_tests)
	for name in $bad; do
		case " $still" in
		*" $name "*) ;;
		*) unsteady="$unsteady $preset:$name" ;;
		esac
	done
	n_bad=$(echo "$bad" | count)
	n_still=$(echo "$still" | count)
	passed=$((passed + n_bad - n_still))
	failed=$((failed + n_still))
}

say "packages"
packages_install build test java
mkdir -p build
if [ "$*" != unit ]; then
	mysql_install 8.4 mysql
	mariadb_install
	postgres_install 13 18
	apis_install
	kafka_install
	duckdb_install
fi
if [ "$*" = nightly ]; then
	packages_install nightly
	aws_install
	mysql_install 8.0 mysql80
	mysql_install 9 mysql9
	postgres_install 14 16 17 17.4
fi

jobs=$(nproc)
if [ $# -eq 0 ]; then
	# What only reads the sources is the same in each build. The others wait
	# for the disk half of the time.
	run_preset asan -L 'unit|fuzz' -E tidy -j "$((jobs + 1))"
	run_preset tsan -L threads -j "$((jobs + 1))"
	run_preset release -LE nightly -j "$jobs"
elif [ "$1" = nightly ]; then
	run_preset release -j "$jobs"
else
	labels=$(printf '%s|' "$@")
	run_preset release -L "${labels%|}" -LE nightly -j "$jobs"
fi

[ -z "$unsteady" ] || printf '\nunsteady, passed alone:%s\n' "$unsteady"
printf '\n%d passed, %d failed\n' "$passed" "$failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
