#!/bin/sh
# sh api_real.sh BUILD PROGRAM SERVER...   runs a test beside real servers with an
# HTTP API: gitea, couchdb, rt, as tests/servers.sh has put them below BUILD.
#
# All of it runs in a network and among processes of its own: RT listens on every
# address, Erlang leaves a daemon behind, and so the ports can be fixed ones
# (tests/e2e/party.c has them, too). 77: skipped.
set -eu

apart() {
	[ "$(id -u)" -eq 0 ] || set -- --map-current-user --keep-caps "$@"
	unshare --net --pid --fork --kill-child --mount-proc "$@"
}

skip() {
	echo "skipped: $*"
	exit 77
}

# It refuses to run as root, and nobody else may be let into the checkout.
start_gitea() {
	mkdir "$dir/gitea"
	cd "$dir/gitea"
	cp "$build/gitea/bin/gitea" .
	cat >app.ini <<-END
		[server]
		HTTP_ADDR = 127.0.0.1
		HTTP_PORT = 3000
		ROOT_URL = http://127.0.0.1:3000/
		OFFLINE_MODE = true
		DISABLE_SSH = true
		[database]
		DB_TYPE = sqlite3
		SQLITE_JOURNAL_MODE = WAL
		SQLITE_TIMEOUT = 20000
		[security]
		INSTALL_LOCK = true
		[cron.update_checker]
		ENABLED = false
		[webhook]
		ALLOWED_HOST_LIST = loopback
		[indexer]
		ISSUE_INDEXER_TYPE = db
	END
	set -- env HOME="$PWD" ./gitea -w "$PWD" -c "$PWD/app.ini"
	if [ "$(id -u)" -eq 0 ]; then
		chown -R nobody .
		set -- setpriv --reuid nobody --regid nogroup --clear-groups "$@"
	fi
	"$@" migrate
	"$@" admin user create --admin --username synod --random-password \
		--email synod@example.org --must-change-password=false
	"$@" admin user generate-access-token --username synod --scopes all \
		--raw | tail -n 1 | tr -d '\n' >"$dir/gitea.secret"
	exec "$@" web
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

start_rt() {
	cp -R "$build/rt/data" "$dir/rt"
	cp "$dir/rt/token" "$dir/rt.secret"
	RT_HOME=$dir/rt exec "$build/rt/bin/perl" \
		"$build/rt/root/usr/share/request-tracker5/libexec/standalone_httpd" \
		--port 8080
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
chmod 711 "$dir"
ip link set lo up
for server; do
	case $server in
	gitea) start_gitea ;;
	couchdb) start_couchdb ;;
	rt) start_rt ;;
	esac >"$dir/$server.log" 2>&1 &
done
"$program" && exit
tail -n 15 "$dir"/*.log
exit 1
