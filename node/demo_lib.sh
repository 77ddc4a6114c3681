# shellcheck shell=sh disable=SC2154
# Sourced by node/demo.sh, which sets output, kind, home, bin, ctl, port_base:
# nodes, databases and waits of the demo.

say() { [ "$output" = json ] || printf '%s\n' "$*"; }
at='the preparation'
step() {
	at="step $1"
	say ""
	say "$(printf '%s  %-66s %s' "$1" "$2" "$3")"
}
now_ms() { echo $(($(date +%s%N) / 1000000)); }
seconds() { printf '%d.%03d' $(($1 / 1000)) $(($1 % 1000)); }
since() { echo "$(seconds $(($(now_ms) - $1))) s"; }
nap() { sleep "0.$(printf '%03d' "$1")"; }
# The last word, in the form that was asked for. JSON wants neither " nor \ nor
# control characters in a text: ' and / stand for the first two.
tell_failure() {
	if [ "$output" = json ]; then
		printf '{"ok":false,"error":"%s"}\n' \
			"$(printf %s "$*" | tr '\042\134' '\047\057' | tr -s '[:cntrl:]' ' ')"
	else
		printf 'demo: error: %s\n      logs: %s/n*.log\n' "$*" "$home" >&2
	fi
}
is_told=no
fail() {
	is_told=yes
	tell_failure "$@"
	exit 1
}
# Whatever ends the script: who reads JSON gets an object, and nobody writes on.
writer=
finish() {
	code=$?
	[ $code -eq 0 ] || [ -z "$writer" ] || kill "$writer" 2>/dev/null || true
	[ $code -eq 0 ] || [ $is_told = yes ] ||
		tell_failure "$at failed with exit code $code"
}

# wait_for SECONDS WHAT COMMAND...: until it succeeds.
wait_for() {
	limit=$(($(now_ms) + $1 * 1000))
	what=$2
	shift 2
	until "$@" >/dev/null 2>&1; do
		[ "$(now_ms)" -lt "$limit" ] || fail "timed out waiting for $what"
		nap 2
	done
}

# -- nodes ------------------------------------------------------------------------
endpoint() { echo "ipc://$home/n$1.sock"; }
endpoints() { echo "$(endpoint 1),$(endpoint 2),$(endpoint 3)"; }
on() { node=$1; shift; "$ctl" --endpoint "$(endpoint "$node")" "$@"; }
on_any() { "$ctl" --endpoint "$(endpoints)" "$@"; }
# As it can be pasted: what has a space stands in quotes.
quoted() {
	for word; do
		case $word in
		*' '*) printf ' "%s"' "$word" ;;
		*) printf ' %s' "$word" ;;
		esac
	done
}
run_ctl() {
	say "     \$ synodctl$(quoted "$@")"
	result=$(on_any "$@" 2>&1) || fail "synodctl $*: $result"
}

page_port() { echo $((port_base + 10 * ($1 - 1) + 6)); }

# Of a node that runs.
page_address() {
	if [ "$victim" = n1 ]; then set -- 2; else set -- 1; fi
	echo "http://127.0.0.1:$(page_port "$1")/"
}

write_node_file() {
	cat >"$home/n$1.yaml" <<YAML
synod: 1
name: n$1
cluster: demo
data: $home/n$1
members:
  n1: 127.0.0.1:$port_base
  n2: 127.0.0.1:$((port_base + 10))
  n3: 127.0.0.1:$((port_base + 20))
admin: { socket: $home/n$1.sock }
http: { listen: "127.0.0.1:$((port_base + 10 * ($1 - 1) + 5))" }
page: { listen: "127.0.0.1:$(page_port "$1")" }
limits: { log: 4GiB, state: 1GiB }
YAML
	[ "$kind" != api ] ||
		echo "outbound: { allow: [127.0.0.1] }" >>"$home/n$1.yaml"
}

# The pid may have been reused. The node file identifies the process, whichever
# build it came from.
is_ours() {
	[ -s "$home/n$1.pid" ] &&
		grep -qsF "$home/n$1.yaml" "/proc/$(cat "$home/n$1.pid")/cmdline"
}

stop_node() {
	is_ours "$1" || return 0
	pid=$(cat "$home/n$1.pid")
	kill -TERM "$pid" 2>/dev/null || true
	tries=0
	while kill -0 "$pid" 2>/dev/null; do
		tries=$((tries + 1))
		[ $tries -lt 100 ] || kill -KILL "$pid"
		nap 100
	done
	rm -f "$home/n$1.pid"
}

start_node() {
	"$bin/synodd" --config "$home/n$1.yaml" >>"$home/n$1.log" 2>&1 &
	echo $! >"$home/n$1.pid"
}

leader_of() {
	on "$1" node list -o tsv --no-headers 2>/dev/null |
		awk '$0 ~ /leader/ { print $1; exit }'
}
has_leader() { [ -n "$(leader_of "$1")" ]; }

# Tasks, one a line: name, node, state.
sync=stock
tasks() { on_any sync show "$sync" -o tsv --no-headers 2>/dev/null; }
all_run() {
	tasks >"$home/tasks" && [ -s "$home/tasks" ] &&
		! awk -F '\t' '$3 != "running" { bad = 1 } END { exit !bad }' "$home/tasks"
}
owner_of() { tasks | awk -F '\t' -v task="$1" '$1 == task { print $2; exit }'; }
owned_by_another() {
	owner=$(owner_of berlin/capture)
	[ -n "$owner" ] && [ "$owner" != "$victim" ]
}

# -- databases ----------------------------------------------------------------------
pg_launcher=$PWD/bench/servers/postgres.sh
pg_port() { if [ "$1" = berlin ]; then echo $((port_base + 40)); else echo $((port_base + 50)); fi; }

start_postgres() {
	{
		sh "$pg_launcher" init "$home/$1.pg"
		sh "$pg_launcher" start "$home/$1.pg" -p "$(pg_port "$1")"
		PGHOST=127.0.0.1 PGPORT=$(pg_port "$1") psql -qX -U postgres -c \
			"CREATE ROLE synod LOGIN REPLICATION" -c \
			"CREATE DATABASE $1 OWNER synod"
		PGHOST=127.0.0.1 PGPORT=$(pg_port "$1") psql -qX -U postgres \
			-d "$1" -c "ALTER SCHEMA public OWNER TO synod"
	} >"$home/$1.pg.log" 2>&1 || fail "PostgreSQL for $1 did not start; see $home/$1.pg.log"
}

stop_postgres() {
	[ -s "$home/$1.pg/data/postmaster.pid" ] || return 0
	sh "$pg_launcher" stop "$home/$1.pg" fast >/dev/null 2>&1 || true
}

start_databases() {
	[ "$kind" = postgres ] || return 0
	start_postgres berlin
	start_postgres paris
}

# sql DATABASE STATEMENT
sql() {
	if [ "$kind" = postgres ]; then
		psql -qXAt -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$(pg_port "$1")" \
			-U synod -d "$1" -c "$2"
	else
		sqlite3 -cmd ".timeout 10000" "$home/$1.db" "$2"
	fi
}

# Statements from standard input, each as it comes.
sql_session() {
	if [ "$kind" = postgres ]; then
		psql -qXAt -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$(pg_port "$1")" \
			-U synod -d "$1"
	else
		sqlite3 -bail -cmd ".timeout 10000" "$home/$1.db"
	fi
}

show_sql() {
	if [ "$kind" = postgres ]; then
		say "     \$ psql -h 127.0.0.1 -p $(pg_port "$1") -U synod -d $1 -c \"$2\""
	else
		say "     \$ sqlite3 $home/$1.db \"$2\""
	fi
}

show_file() { [ "$output" = json ] || sed 's/^/     | /' "$1"; }

# In a two-way sync PostgreSQL has to tell whole rows where a text may be stored
# apart.
prepare_table() {
	if [ "$kind" = postgres ]; then
		sql "$1" "ALTER TABLE $2 REPLICA IDENTITY FULL"
	else
		sql "$1" "PRAGMA journal_mode = WAL" >/dev/null
	fi
}

create_audit() {
	hit="INSERT INTO audit VALUES (NEW.sku, 1) ON CONFLICT (sku) DO UPDATE SET hits = audit.hits + 1"
	sql "$1" "CREATE TABLE audit (sku varchar(20) PRIMARY KEY, hits bigint NOT NULL)"
	if [ "$kind" = postgres ]; then
		sql "$1" "CREATE FUNCTION hit() RETURNS trigger LANGUAGE plpgsql SET search_path = public AS \$\$ BEGIN $hit; RETURN NULL; END \$\$"
		sql "$1" "CREATE TRIGGER audit AFTER INSERT OR UPDATE ON items FOR EACH ROW EXECUTE FUNCTION hit()"
	else
		sql "$1" "CREATE TRIGGER audit_i AFTER INSERT ON items BEGIN $hit; END"
		sql "$1" "CREATE TRIGGER audit_u AFTER UPDATE ON items BEGIN $hit; END"
	fi
}

write_definition() {
	if [ "$kind" = postgres ]; then
		berlin="{ type: postgresql, host: 127.0.0.1, port: $(pg_port berlin), database: berlin, user: synod, tls: disable }"
		paris="{ type: postgresql, host: 127.0.0.1, port: $(pg_port paris), database: paris, user: synod, tls: disable }"
	else
		berlin="{ type: sqlite, path: $home/berlin.db }"
		paris="{ type: sqlite, path: $home/paris.db }"
	fi
	cat >"$1" <<YAML
synod: 1
connections:
  berlin: $berlin
  paris: $paris
syncs:
  stock:
    between: [berlin, paris]
    tables: [items]
YAML
}

answers() { [ "$(sql "$1" "$2")" = "$3" ]; }
has_rows() { [ "$(sql "$1" "SELECT count(*) FROM items")" -ge "$2" ]; }
# Rows of the writer are numbered: one behind the last that was there at the
# kill was written after it.
arrived_behind() {
	[ "$(sql paris "SELECT count(*) FROM items WHERE sku > 'W-$(printf %06d "$1")' AND sku LIKE 'W-%'")" -gt 0 ]
}
arrived_all() { [ "$(sql paris "SELECT count(*) FROM items WHERE sku LIKE 'W-%'")" -ge "$1" ]; }

# write_rows DATABASE FIRST LAST: one transaction a row, each by a client of its
# own, as an application would.
# One session, a transaction a row: to start a client for each would take longer
# than to write it.
write_rows() {
	i=$2
	while [ "$i" -le "$3" ]; do
		echo "INSERT INTO items VALUES ('W-$(printf %06d "$i")', 'written $i', $i);"
		nap 10
		i=$((i + 1))
	done | sql_session "$1"
}

show_what_next() {
	cat <<TEXT

The demo is still running ($victim is down). Things to try:
   export SYNODCTL_ENDPOINT=$(endpoints)
   export PATH=$bin/ctl:$bin:\$PATH
   $(page_address)            the console (read-only)
   synodctl console token                a login link for the console
   synodctl status                    cluster health and next steps
   synodctl sync show stock           the tables and tasks of the sync
   synodctl conflict list             conflicts and how they were resolved
   synodctl events --follow           failovers, elections, conflicts
   curl http://127.0.0.1:$((port_base + 5))/metrics
TEXT
	if [ "$kind" = postgres ]; then
		echo "   psql -h 127.0.0.1 -p $(pg_port berlin) -U synod -d berlin    one side; the other: -p $(pg_port paris) -d paris"
	else
		echo "   sqlite3 $home/berlin.db            one side; the other: paris.db"
	fi
	cat <<TEXT
   $bin/synodd --config $home/$victim.yaml &    restart $victim
   sh node/demo.sh down               stop and remove everything
TEXT
}
