#!/bin/sh
# sh api_real.sh BUILD PROGRAM SERVER...   runs a test beside real servers with an
# HTTP API: gitea, couchdb, rt, as tests/servers.sh has put them below BUILD.
#
# All of it runs in a network and among processes of its own: Erlang leaves a
# daemon behind, and so the ports can be fixed ones (tests/e2e/party.c has them,
# too). 77: skipped.
set -eu

apart() {
	[ "$(id -u)" -eq 0 ] || set -- --map-current-user --keep-caps "$@"
	unshare --net --pid --fork --kill-child --mount-proc "$@"
}

skip() {
	echo "skipped: $*"
	exit 77
}

start_couchdb() {
	printf 'password-of-the-couch' >"$dir/couchdb.secret"
	cat >"$dir/couchdb.ini" <<-END
		[couchdb]
		single_node = true
		database_dir = $dir/couchdb
		view_index_dir = $dir/couchdb
		[log]
		writer = stderr
		[admins]
		synod = $(cat "$dir/couchdb.secret")
	END
	ini="$build/couchdb/lib/couchdb/etc/default.ini $dir/couchdb.ini"
	# Idle schedulers of Erlang would spin.
	HOME=$dir COUCHDB_INI_FILES=$ini ERL_CRASH_DUMP_SECONDS=0 \
		ERL_FLAGS='+sbwt none +sbwtdcpu none +sbwtdio none' \
		exec "$build/couchdb/bin/couchdb"
}

build=$1 program=$2
if [ -z "${SYNOD_SERVERS:-}" ]; then
	shift 2
	for server; do
		[ -e "$build/$server/complete" ] ||
			skip "no $server in $build; sh tests/run.sh gets it"
	done
	apart ip link set lo up || skip "no network of its own for $*"
	SYNOD_SERVERS=$(mktemp -d)
	export SYNOD_SERVERS
	trap 'rm -rf "$SYNOD_SERVERS"' EXIT
	trap 'exit 130' INT TERM HUP
	apart sh "$0" "$build" "$program" "$@"
	exit
fi

shift 2
dir=$SYNOD_SERVERS
launchers=$(dirname "$0")/../../bench/servers
chmod 711 "$dir"
ip link set lo up
for server; do
	case $server in
	gitea) exec sh "$launchers/gitea.sh" "$build/gitea" "$dir/gitea" 3000 ;;
	couchdb) start_couchdb ;;
	rt) exec sh "$launchers/rt.sh" "$build/rt" "$dir/rt" 8080 ;;
	esac >"$dir/$server.log" 2>&1 &
done
"$program" && exit
tail -n 15 "$dir"/*.log
exit 1
