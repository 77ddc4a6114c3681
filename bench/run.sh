#!/bin/sh
# Measure Synod on this machine, beside what others have for the same: throw-away
# servers and nodes on loopback, runs in turn.
#
#   sh bench/run.sh [SCENARIO...]  log failover drain latency snapshot twoway
#                                  events reconcile catchup move scale soak (all)
#   sh bench/run.sh guard          small; fails when a ratio of bench/baseline.json
#                                  is worse than its margin allows
#   sh bench/run.sh baseline       the same, and the ratios are written there
#   sh bench/run.sh profile SCENARIO [OPTION...]
#                                  run `synod-bench SCENARIO OPTION...` under perf
#                                  and print where the CPU time went (as root)
#
# Environment: VS (native, or pglogical), RUNS (5), PERCENT of the full size (100),
# OUT, the folder of the results (build/bench): SCENARIO.json, report.html and
# report.svg.
# Installs the Debian packages that are missing (with sudo when not root).
set -eu
cd "$(dirname "$0")/.."
. tests/packages.sh
. tests/servers.sh
vs=${VS:-native}
runs=${RUNS:-5}
percent=${PERCENT:-100}
out=${OUT:-build/bench}
baseline=bench/baseline.json
goal=report

# reladiff 0.6.0 fails on Python 3.15, so it gets Debian's own Python.
reladiff_make() {
	/usr/bin/python3 -m venv "$home" &&
		"$home/bin/pip" install reladiff==0.6.0 psycopg2-binary
}

case ${1:-} in
guard | baseline)
	goal=$1
	vs=native
	runs=${RUNS:-3}
	percent=5
	out=$out/guard
	set -- drain latency snapshot twoway
	;;
profile)
	goal=profile
	shift
	[ $# -gt 0 ] || set -- latency --rate 200
	;;
'') set -- log failover drain latency snapshot twoway events reconcile catchup move scale soak ;;
esac

packages="build postgres"
[ "$goal" != profile ] || packages="$packages perf"
case " $* " in *" log "*) packages="$packages etcd" ;; esac
case " $* " in *" events "*) packages="$packages java" ;; esac
case " $* " in *" move "*) packages="$packages mariadb movers" ;; esac
case " $* " in *" reconcile "*) packages="$packages reladiff" ;; esac
case "$*" in *sysbench*) packages="$packages mariadb" ;; esac
# shellcheck disable=SC2086 # a list of words
packages_install $packages
# Its package name has the version of the PostgreSQL that is now installed.
[ "$vs" != pglogical ] || packages_install pglogical
case " $* " in *" events "*) kafka_install ;; esac
case " $* " in *" reconcile "*) server_install reladiff reladiff /usr/bin/python3 reladiff_make ;; esac
cmake --preset release >/dev/null
cmake --build --preset release --target synodd synodctl synod-bench
bench=build/release/bench/synod-bench
synodd=build/release/node/synodd

mkdir -p "$out"
if [ "$goal" = profile ]; then
	perf record --quiet -o "$out/perf.data" -- \
		"$bench" "$@"
	for keys in comm comm,dso,symbol; do
		printf '\nCPU time by %s:\n' "$keys"
		perf report -i "$out/perf.data" --stdio --quiet \
			--percent-limit 0.3 --sort "$keys" | grep .
	done
	printf '\nTo explore it: perf report -i %s\n' "$out/perf.data"
	exit
fi
rm -f "$out"/*.json
# Of each run of log and latency.
seconds=$(awk "BEGIN { s = 5 * $percent / 100; print s < 0.5 ? 0.5 : s }")
for scenario; do
	sync # what the last one wrote is not for this one to pay
	against="--vs $vs --runs $runs"
	case $scenario in
	log) options="--vs etcd --runs $runs --seconds $seconds" ;;
	failover) options="--runs $((runs * 6))" ;;
	drain) options="--changes $((10000 * percent)) $against" ;;
	snapshot) options="--rows $((50000 * percent)) $against" ;;
	reconcile) options="--rows $((100000 * percent)) --runs $runs" ;;
	move) options="--rows $((82000 * percent)) --runs $runs" ;;
	catchup) options="--changes $((12000 * percent)) --rows $((1000 * percent))" ;;
	latency)
		options="--seconds $seconds $against"
		[ "$goal" = report ] || options="--rate 200 --seconds 3 --counts $against"
		;;
	twoway)
		options="--changes $((4000 * percent)) --runs $runs"
		# PostgreSQL 15 itself has nothing that goes both ways.
		[ "$vs" = native ] || options="$options --vs $vs"
		;;
	events)
		options="--changes $((3000 * percent)) --seconds $seconds"
		options="$options --vs debezium --runs $runs"
		;;
	soak) options="--seconds $((6 * percent))" ;;
	*) options= ;;
	esac
	# `synodctl replicate` finds the daemon itself.
	[ "$scenario" = move ] || options="$options --synodd $synodd"
	# shellcheck disable=SC2086 # options without spaces
	"$bench" "$scenario" $options -o json >"$out/$scenario.json"
done

if [ "$goal" = report ]; then
	cat "$out"/*.json | "$bench" report >"$out/report.html"
	cat "$out"/*.json | "$bench" report --svg >"$out/report.svg"
	echo "$out/report.html"
else
	write=
	[ "$goal" != baseline ] || write=--write
	cat "$out"/*.json | "$bench" guard --baseline "$baseline" $write
fi
