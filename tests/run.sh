#!/bin/sh
# sh tests/run.sh [TIER | LABEL...]   installs what the tests need, builds, runs them
#
#   quick        unit tests and a few end-to-end tests, in the optimised build
#   (none)       what a push must pass, with sanitizers; tests/tiers.txt lists it
#   full         every test but the long campaigns
#   nightly      those as well (hours)
#   unit it ...  only the tests with these labels, in the optimised build
#
# Installs Debian packages (with sudo when not root), writes only to ./build and
# to temporary folders. Safe to run twice. What fails is run again, alone. Ends
# with "N passed, N failed".
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh
. tests/servers.sh

# With the minutes and seconds since the run began.
: "${SYNOD_TESTS_BEGAN:=$(date +%s)}"
export SYNOD_TESTS_BEGAN
say() {
	seconds=$(($(date +%s) - SYNOD_TESTS_BEGAN))
	printf '\n== %d:%02d %s\n' $((seconds / 60)) $((seconds % 60)) "$*"
}

passed=0
failed=0
unsteady=
jobs=$(nproc)

count() { wc -w | tr -d ' '; }

# build PRESET
build() {
	say "$1: build"
	cmake --preset "$1" >"build/$1.configure.log" 2>&1 ||
		{ cat "build/$1.configure.log"; exit 1; }
	cmake --build --preset "$1" >"build/$1.build.log" 2>&1 ||
		{ tail -n 60 "build/$1.build.log"; exit 1; }
}

# A part is a preset, or PRESET.spare for its tests with that label. Each has its
# folder below build/, for two runs of ctest cannot keep their notes in one.
choose_part() {
	part=$1
	junit=$PWD/build/$part.junit.xml
	list=build/$part/Testing/Temporary/LastTestsFailed.log
}

# run_part PART CTEST-ARGUMENTS...: count_part tells what came of it.
run_part() {
	choose_part "$1"
	shift
	say "$part: tests"
	if [ "$part" != "${part%.spare}" ]; then
		mkdir -p "build/$part"
		echo "subdirs(../${part%.spare})" >"build/$part/CTestTestfile.cmake"
	fi
	rm -f "$junit" "$list"
	ctest --test-dir "build/$part" --output-on-failure --no-tests=error \
		--output-junit "$junit" "$@" || [ -s "$list" ] || rm -f "$junit"
}

# count_part PART: only when nothing else runs any more.
count_part() {
	choose_part "$1"
	# A run that left no report has failed as a whole.
	if [ ! -s "$junit" ]; then
		failed=$((failed + 1))
		return
	fi
	good=$(grep -c '^	<testcase .* status="run">$' "$junit" || true)
	passed=$((passed + good))
	bad=$(failed_tests)
	[ -z "$bad" ] || run_again
}

# Each with a blank behind it, as ctest keeps them.
failed_tests() {
	[ ! -e "$list" ] || sed 's/^[0-9]*://' "$list" | tr '\n' ' '
}

# What failed among others may be right and only in need of a machine of its own:
# then it passes three times alone, and is named, for it should need none.
run_again() {
	say "$part: what failed, again, three times alone"
	still=
	# By name: numbers are others where some were left out.
	again=$(echo "${bad% }" | sed 's/\./\\./g; s/ /|/g')
	ctest --test-dir "build/$part" --output-on-failure --no-tests=error \
		-R "^($again)\$" --repeat until-fail:3 || still=$(failed_tests)
	for name in $bad; do
		case " $still" in
		*" $name "*) ;;
		*) unsteady="$unsteady ${part%.spare}:$name" ;;
		esac
	done
	n_bad=$(echo "$bad" | count)
	n_still=$(echo "$still" | count)
	passed=$((passed + n_bad - n_still))
	failed=$((failed + n_still))
}

# begin_beside STEP [ARGUMENT]: one of the two steps below, while this script goes
# on. It gets a session of its own, so that all of it can be ended, and weighed.
begin_beside() {
	beside_log=build/$1.log
	setsid sh tests/run.sh "--$1" "${2:-}" >"$beside_log" 2>&1 &
	beside=$!
}

# Once it has ended, its number may be that of a stranger.
is_beside_running() {
	[ -n "$beside" ] && grep -qs "^PPid:.$$\$" "/proc/$beside/status"
}

# weigh PID NICE: Linux shares the cores among sessions first, whatever the
# priority of their processes, and each backend of PostgreSQL is a session.
weigh() {
	{ echo "$2" >"/proc/$1/autogroup"; } 2>/dev/null || true
}

await_beside() {
	! is_beside_running || weigh "$beside" 0
	code=0
	wait "$beside" || code=$?
	beside=
	cat "$beside_log"
	[ "$code" -eq 0 ] || exit 1
}

# step_servers TIER
step_servers() {
	say "servers"
	mariadb_install
	[ "$1" != quick ] || return 0
	couchdb_install
	kafka_install
	duckdb_install
	playwright_install
	kinesis_install
	mongodb_install
	elasticsearch_install
	[ "$1" != push ] || return 0
	mariadb11_install
	mysql_install 8.4 mysql
	postgres_install 13 18
	trackers_install
	writers_install
	confluent_install
	scripting_install
	apicurio_install
	openapi_install
	keycloak_install
	kubernetes_install
	vault_install
	mongosh_install
	debezium_mongodb_install
	opensearch_install
	[ "$1" = nightly ] || return 0
	s3_install
	mysql_install 8.0 mysql80
	mysql_install 9 mysql9
	postgres_install 14 16 17 17.4
}

# names CTEST-ARGUMENTS...: of the tests that these select, one a line.
names() {
	ctest --test-dir build/release -N "$@" | sed -n 's/^ *Test *#[0-9]*: //p'
}

# listed TIER-PATTERN: the tests that tests/tiers.txt names for these tiers.
listed() {
	awk -v tiers="^($1)\$" '$1 ~ tiers { for (i = 2; i <= NF; i++) print $i }' \
		tests/tiers.txt
}

# pattern_of TIER: a regular expression for the names of its tests.
pattern_of() {
	case $1 in
	quick) names -L 'unit|fuzz' -LE spare && listed quick ;;
	push) names -L 'unit|fuzz' && listed 'quick|push' ;;
	full) names -LE nightly ;;
	nightly) names ;;
	esac | sed 's/\./\\./g' | paste -sd '|' | sed 's/.*/^(&)$/'
}

# A test that was renamed must not leave its tier in silence.
check_listed() {
	unknown=$(listed 'quick|push' | grep -vxF "$(names)") || return 0
	printf 'tests/tiers.txt names tests that do not exist:\n%s\n' "$unknown"
	exit 1
}

# Unit tests spend much of their time in fsync. Not for end-to-end tests, whose
# nodes reserve 256 MiB of disk each; nor where the memory is small, or programs
# may not be run from it.
use_memory_for_files() {
	[ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] || return 0
	! grep -q '^[^ ]* /dev/shm .*noexec' /proc/mounts || return 0
	free_kib=$(df -Pk /dev/shm | awk 'NR == 2 { print $4 }')
	[ "$free_kib" -ge $((8 << 20)) ] || return 0
	memory=$(mktemp -d -p /dev/shm)
	chmod 1777 "$memory" # servers run as other users
	export TMPDIR="$memory"
}

# step_spare TIER. Tests with real servers wait most of the time, and many of them
# at once would be unsteady. What only computes gets the time in which a core has
# nothing to do.
step_spare() {
	weigh $$ 19
	chrt --idle --pid 0 $$ || renice -n 19 -p $$ || true
	export CMAKE_BUILD_PARALLEL_LEVEL="$jobs"
	# If one cannot be built, its tests say so.
	releases=$(cat tests/releases.txt)
	[ "$1" != push ] || releases=$(tail -n 1 tests/releases.txt)
	for commit in $releases; do
		sh tests/e2e/released.sh "$PWD" "$commit" true >/dev/null 2>&1 || true
	done
	build asan
	build tsan
	run_part release.spare -L spare -R "$(pattern_of "$1")" -j "$jobs"
	# What only reads the sources is the same in each build.
	[ "$1" = push ] ||
		run_part asan.spare -L spare -L 'unit|fuzz' -E tidy -j "$jobs"
}

# run_all_builds TIER
run_all_builds() {
	parts="release release.spare asan tsan"
	[ "$1" = push ] || parts="$parts asan.spare"
	begin_beside spare "$1"
	run_part release -LE spare -R "$(pattern_of "$1")" -j "$((jobs + 1))"
	say "what runs on spare time ($beside_log)"
	await_beside
	use_memory_for_files
	run_part asan -L 'unit|fuzz' -LE spare -E '^docs' -j "$((jobs + 2))"
	run_part tsan -L threads -j "$((jobs + 2))"
}

case ${1:-} in
--servers | --spare)
	"step_${1#--}" "$2"
	exit
	;;
esac

case ${*:-push} in
quick | push | full | nightly) tier=${1:-push} labels= ;;
unit) tier=quick labels=unit ;;
*) tier=full labels="^($(echo "$*" | tr ' ' '|'))\$" ;;
esac

beside=
memory=
trap '! is_beside_running || kill -TERM "-$beside"; rm -rf ${memory:+"$memory"}' EXIT
trap 'exit 130' INT TERM HUP

say "packages"
packages_install build test java
# Debian's would conflict with a Node.js from elsewhere.
command -v npm >/dev/null || packages_install node
case $tier in full | nightly) packages_install full ;; esac
[ "$tier" != nightly ] || packages_install nightly
mkdir -p build
begin_beside servers "$tier"
build release
await_beside
check_listed

parts=release
if [ -n "$labels" ]; then
	run_part release -L "$labels" -LE nightly -j "$jobs"
elif [ "$tier" = quick ]; then
	use_memory_for_files
	run_part release -R "$(pattern_of quick)" -j "$((jobs + 2))"
else
	run_all_builds "$tier"
fi
for each in $parts; do
	count_part "$each"
done

say "done"
[ -z "$unsteady" ] || printf '\nunsteady, passed alone:%s\n' "$unsteady"
printf '\n%d passed, %d failed\n' "$passed" "$failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
