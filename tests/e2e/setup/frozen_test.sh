#!/bin/sh
# The only node is stopped by SIGSTOP while it has rows locked in its targets:
# between two pieces of a large transaction, in the middle of a COPY, and before
# a COMMIT. The servers free these rows by themselves. When the node goes on,
# everything arrives.
# shellcheck disable=SC2154
. "$1/tests/e2e/setup/rig.sh"

databases lite long wide
databases pg between_pieces within_copy
databases my m
echo 'create table t (id integer primary key, v text)' | lite long
echo 'create table t (id integer primary key, v text)' | lite wide

# The second row waits for the gate to open: the first one is locked by then.
for db in between_pieces within_copy; do
	pg $db <<'END'
create table gate ();
create function passes(id int) returns boolean language plpgsql as $$ begin
	while id = 2 and not exists (select from public.gate) loop
		perform pg_sleep(0.05);
	end loop;
	return true;
end $$;
create table t (id int primary key check (public.passes(id)), v text);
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
definition <<'END' | lab_apply
long: { from: long, to: [between_pieces, m], tables: [t] }
wide: { from: wide, to: within_copy, tables: [t] }
END
exec 7>"$lab/gate"
echo "select 'is closed' where get_lock('gate', 10);" >&7
lab_wait 30 "no gate" grep -q 'is closed' "$lab/gate.out"

# DB ROWS BYTES: the last row has so many, more than a socket takes at once.
fill() {
	echo "with recursive s(i) as (values (1) union all select i + 1 from s where i < $2)
		insert into t select i, hex(randomblob(iif(i = $2, $3, 8) / 2)) from s" | lite "$1"
}
fill long 30000 8
fill wide 400 16000000
arrives pg a "select count(*) from pg_stat_activity where wait_event = 'PgSleep'
	and application_name like 'synod:%'" 2
arrives my m "select count(*) from information_schema.processlist
	where state = 'User sleep'" 1
node=$(cat "$lab/n1.pid")
kill -STOP "$node"
exec 7>&-
for db in between_pieces within_copy; do
	echo 'insert into gate default values' | pg $db
done
state() {
	echo "select concat_ws(' ', state, wait_event) from pg_stat_activity
		where datname = '$1' and application_name like 'synod:%' and xact_start is not null"
}
arrives pg a "$(state between_pieces)" 'idle in transaction ClientRead'
arrives pg a "$(state within_copy)" 'active ClientRead'

insert="insert into t values (1, 'of the application')"
pids=
for db in between_pieces within_copy; do
	echo "set lock_timeout = '25s'; $insert" | pg $db &
	pids="$pids $!"
done
echo "set innodb_lock_wait_timeout = 25; $insert" | my m &
was_blocked=
for pid in $pids $!; do wait "$pid" || was_blocked=yes; done
kill -CONT "$node"
[ -z "$was_blocked" ] || lab_fail "the application waited for a frozen node"

arrives pg between_pieces 'select count(*) from t' 30000
arrives pg within_copy 'select count(*) from t' 400
arrives my m 'select count(*) from t' 30000
