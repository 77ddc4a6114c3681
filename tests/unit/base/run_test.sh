#!/bin/sh
# run_test.sh TOP: what tests/run.sh makes of tests that pass, fail, and do now the
# one and now the other. Its house is a small one whose tests are shell commands.
set -eu

top=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir -p "$dir/tests"
cp "$top/tests/run.sh" "$dir/tests"
echo 'packages_install() { :; }' >"$dir/tests/packages.sh"
sed -n 's/^\([a-z0-9_]*_install()\) .*/\1 { :; }/p' "$top/tests/servers.sh" \
	>"$dir/tests/servers.sh"
: >"$dir/tests/releases.txt"
: >"$dir/tests/tiers.txt"
cat >"$dir/CMakePresets.json" <<'END'
{ "version": 6,
  "configurePresets": [
    { "name": "release", "generator": "Ninja",
      "binaryDir": "${sourceDir}/build/${presetName}" },
    { "name": "asan", "inherits": "release" },
    { "name": "tsan", "inherits": "release" } ],
  "buildPresets": [ { "name": "release", "configurePreset": "release" },
    { "name": "asan", "configurePreset": "asan" },
    { "name": "tsan", "configurePreset": "tsan" } ] }
END

# Fails in the runs that it is told, counted from 1.
cat >"$dir/fails_in.sh" <<'END'
echo run >>"$1.runs"
n=$(wc -l <"$1.runs")
shift
for bad in "$@"; do
	[ "$n" -ne "$bad" ] || exit 1
done
END

# run NAME:RUNS...: tests, each with the runs in which it fails ("_" between
# them). What was printed is in $dir/out, the exit code in $code.
run() {
	{
		echo 'cmake_minimum_required(VERSION 3.25)'
		echo 'project(small LANGUAGES NONE)'
		echo 'enable_testing()'
		for test in "$@"; do
			name=${test%%:*}
			runs=$(echo "${test#*:}" | tr _ ' ')
			echo "add_test(NAME $name COMMAND" \
				"sh $dir/fails_in.sh $dir/$name $runs)"
			echo "set_tests_properties($name PROPERTIES LABELS unit)"
		done
		[ -z "$more" ] || echo "$more"
	} >"$dir/CMakeLists.txt"
	rm -rf "$dir/build" "$dir"/*.runs
	code=0
	sh "$dir/tests/run.sh" ${label:+"$label"} >"$dir/out" 2>&1 || code=$?
}

# expect CODE LAST-LINE [UNSTEADY]
expect() {
	said=$(sed -n 's/^unsteady, passed alone: //p' "$dir/out")
	if [ "$code" -ne "$1" ] || [ "$(tail -n 1 "$dir/out")" != "$2" ] ||
		[ "$said" != "${3:-}" ]; then
		cat "$dir/out"
		echo "expected exit code $1, '$2', unsteady: ${3:-none}"
		exit 1
	fi
}

more=
label=unit
run a.good: b.good:
expect 0 "2 passed, 0 failed"
[ "$(wc -l <"$dir/a.good.runs")" -eq 1 ]

run a.good: a.once:1
expect 0 "2 passed, 0 failed" release:a.once
[ "$(wc -l <"$dir/a.once.runs")" -eq 4 ]
[ "$(wc -l <"$dir/a.good.runs")" -eq 1 ]

# Good twice is not enough; and the names of others do not speak for it.
run a.good: a.on:1 a.once:1_4 a.bad:1_2_3_4
expect 1 "2 passed, 2 failed" release:a.on

# What was skipped is neither; what has no program has failed.
more="add_test(NAME a.skipped COMMAND sh -c \"exit 77\")
add_test(NAME a.gone COMMAND /no/such/program)
set_tests_properties(a.skipped a.gone PROPERTIES LABELS unit
  SKIP_RETURN_CODE 77)"
run a.good:
expect 1 "1 passed, 1 failed"

# The full tier: each test runs once in each of its builds, and what fails on
# spare time counts as anywhere.
label=full
more="set_tests_properties(a.threads PROPERTIES LABELS threads)
set_tests_properties(a.spare a.bad PROPERTIES LABELS \"unit;spare\")"
run a.good: a.threads: a.spare:1 a.bad:1_3
expect 1 "7 passed, 1 failed" release:a.spare
[ "$(wc -l <"$dir/a.good.runs")" -eq 2 ]
[ "$(wc -l <"$dir/a.threads.runs")" -eq 2 ]
[ "$(wc -l <"$dir/a.spare.runs")" -eq 5 ]

# ran TIER NAME...: exactly these tests are in the tier.
ran() {
	label=$1
	shift
	run a.unit: a.threads: a.spare: a.quick: a.push: a.pushed: a.night:
	[ "$code" -eq 0 ]
	[ "$(cd "$dir" && echo *.runs | sed 's/a\.\([a-z]*\)\.runs/\1/g')" = "$*" ]
}
printf 'quick a.quick\npush a.push\n' >"$dir/tests/tiers.txt"
more="set_tests_properties(a.threads PROPERTIES LABELS threads)
set_tests_properties(a.spare PROPERTIES LABELS spare)
set_tests_properties(a.quick a.push a.pushed a.night PROPERTIES LABELS it)
set_property(TEST a.spare a.threads APPEND PROPERTY LABELS unit)
set_property(TEST a.night APPEND PROPERTY LABELS nightly)"
ran quick quick threads unit
ran "" push quick spare threads unit
ran full push pushed quick spare threads unit
ran nightly night push pushed quick spare threads unit

# A name in the list that no test has fails the run.
more=
label=quick
run a.quick:
[ "$code" -eq 1 ]
grep -qx a.push "$dir/out"
: >"$dir/tests/tiers.txt"

label=
# So does a build that fails on spare time.
more="if(CMAKE_BINARY_DIR MATCHES asan$)
message(FATAL_ERROR broken)
endif()"
run a.good:
[ "$code" -eq 1 ]
grep -q '^ *broken$' "$dir/out"
echo "tests/run.sh tells what passed, what failed and what is unsteady"
