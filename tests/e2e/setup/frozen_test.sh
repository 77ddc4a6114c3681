#!/bin/sh
# The only node is stopped by SIGSTOP while it has rows locked in its targets:
# between two pieces of a large transaction, and in the middle of a pipeline and
# of a COPY. The servers free these rows by themselves. When the node goes on,
# everything arrives.
# shellcheck disable=SC2154
. "$1/tests/e2e/setup/rig.sh"

targets='between_pieces within_pipeline within_copy'
databases lite long wide
# shellcheck disable=SC2086 # a list of names
databases pg loaded $targets
databases my m
for db in long wide; do
	echo 'create table t (id integer primary key, v text);
		create table u (id integer primary key, v text)' | lite $db
done

# The second row waits for the gate to open: the first one is locked by then.
for db in $targets; do
	pg "$db" <<'END'
create table gate ();
create function passes(id int) returns boolean language plpgsql as $$ begin
	while id = 2 and not exists (select from public.gate) loop
		perform pg_sleep(0.05);
	end loop;
	return true;
end $$;
create table t (id int primary key check (public.passes(id)), v text);
create table u (id int primary key, v text);
END
done
my m <<'END'
create table t (id int primary key, v longtext);
delimiter $$
create trigger waits before insert on t for each row begin
	declare n int default 0;
	while new.id = 2 and n = 0 do
		do sleep(0.05);
		set n = is_free_lock('gate');
	end while;
end $$
END
mkfifo "$lab/gate"
my m <"$lab/gate" >"$lab/gate.out" &
exec 7>"$lab/gate"
echo "select 'is closed' where get_lock('gate', 10);" >&7
lab_wait 30 "no gate" grep -q 'is closed' "$lab/gate.out"

rows() {
	echo "with recursive s(i) as (values (1) union all select i + 1 from s where i < $1)
		insert into t select i, 'x' from s;"
}
large=12000000 # more than a socket takes from a peer that does not read
syncs='long: { from: long, to: [between_pieces, m], tables: [t] }
wide: { from: wide, to: within_pipeline, tables: [t, u] }'
echo "$syncs" | definition | lab_apply
echo "create table t (id int primary key, v text);
	insert into t select i, repeat('x', 1000) from generate_series(1, 25000) i;
	analyze t" | pg loaded
printf '%s\n%s\n' "$syncs" 'loaded: { from: loaded, to: within_copy, tables: [t] }' |
	definition | lab_define
rows 30000 | lite long
echo "begin; $(rows 20) insert into u values (1, hex(zeroblob($large / 2))); commit" |
	lite wide
arrives pg a "select count(*) from pg_stat_activity where wait_event = 'PgSleep'
	and application_name like 'synod:%'" 3
arrives my m "select count(*) from information_schema.processlist
	where state = 'User sleep'" 1
node=$(cat "$lab/n1.pid")
kill -STOP "$node"
exec 7>&-
for db in $targets; do
	echo 'insert into gate default values' | pg "$db"
done
state() {
	echo "select concat_ws(' ', state, wait_event) from pg_stat_activity
		where datname = '$1' and application_name like 'synod:%' and xact_start is not null"
}
arrives pg a "$(state between_pieces)" 'idle in transaction ClientRead'
arrives pg a "$(state within_pipeline)" 'active ClientRead'
arrives pg a "$(state within_copy) and query like 'copy %'" 'active ClientRead'

insert="insert into t values (1, 'of the application')"
pids=
for db in $targets; do
	echo "set lock_timeout = '25s'; $insert" | pg "$db" &
	pids="$pids $!"
done
echo "set innodb_lock_wait_timeout = 25; $insert" | my m &
was_blocked=
for pid in $pids $!; do wait "$pid" || was_blocked=yes; done
kill -CONT "$node"
[ -z "$was_blocked" ] || lab_fail "the application waited for a frozen node"

arrives pg between_pieces 'select count(*) from t' 30000
arrives pg within_pipeline 'select count(*) from t, u' 20
arrives pg within_copy 'select count(*) from t' 25000
arrives my m 'select count(*) from t' 30000
