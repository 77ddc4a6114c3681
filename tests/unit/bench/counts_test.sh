#!/bin/sh
# Drains a small backlog of one workload. A valid history must cause no error in
# the target, and must not cost a statement or a round trip for each row. No time
# is asserted.
# counts_test.sh SYNOD_BENCH SYNODD WORKLOAD
set -u
bench=$1
synodd=$2
workload=$3
TMPDIR=$(mktemp -d)
export TMPDIR
chmod 755 "$TMPDIR"
trap 'rm -rf "$TMPDIR"' EXIT
failed=0

# at_most FIGURE CEILING
at_most() {
	value=$(sed -n "\$s/.*\"$1\":{\"median\":\([^,}]*\).*/\1/p" "$TMPDIR/out")
	[ -n "$value" ] && awk "BEGIN { exit !($value <= $2) }" && return
	echo "FAIL: $1 is ${value:-missing}, and the ceiling is $2"
	failed=1
}

"$bench" drain --workload "$workload" --rows 10000 --changes 20000 --counts \
	--synodd "$synodd" -o json >"$TMPDIR/out" || exit 1
# A busy machine makes smaller groups, so the ceilings leave room. The backlog is
# large enough that one periodic catalog check hardly counts.
at_most target_errors 0
at_most statements_per_1000 100
at_most round_trips_per_1000 25
exit $failed
