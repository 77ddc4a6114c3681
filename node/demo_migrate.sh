# shellcheck shell=sh disable=SC2154
# Sourced by node/demo.sh for --migrate: replaces a nightly job between two
# SQLite databases, in the four phases of docs/guides/batch-to-real-time.md.

customers=200

# show_ctl EXIT-CODE ARGUMENT...: runs synodctl and shows what it prints.
show_ctl() {
	expected=$1 code=0
	shift
	say "     \$ synodctl$(quoted "$@")"
	on_any "$@" -o table >"$home/result" 2>&1 || code=$?
	[ $code -eq "$expected" ] ||
		fail "synodctl $* exited with $code: $(cat "$home/result")"
	[ "$output" = json ] || sed 's/^/     /' "$home/result"
}

create_migration_tables() {
	for db in shop dwh; do
		sql $db "PRAGMA journal_mode = WAL;
			CREATE TABLE customer (id bigint NOT NULL PRIMARY KEY,
				name varchar(80), email varchar(80), points bigint);
			CREATE TABLE payment (id bigint NOT NULL PRIMARY KEY,
				amount bigint)" >/dev/null
	done
	sql shop "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < $customers)
		INSERT INTO customer SELECT i, 'Customer ' || i, 'c' || i || '@example.com', 0 FROM n"
	sql dwh "CREATE TABLE audit (id bigint);
		CREATE TRIGGER audit_i AFTER INSERT ON payment BEGIN INSERT INTO audit VALUES (NEW.id); END;
		CREATE TRIGGER audit_u AFTER UPDATE ON payment BEGIN INSERT INTO audit VALUES (NEW.id); END"
	cat >"$home/nightly.sql" <<SQL
ATTACH '$home/shop.db' AS shop;
BEGIN;
REPLACE INTO main.customer SELECT id, substr(name, 1, 20), email, points
  FROM shop.customer WHERE email IS NOT NULL;
INSERT OR IGNORE INTO main.payment SELECT * FROM shop.payment;
COMMIT;
SQL
}

run_job() {
	say "     \$ sqlite3 dwh.db <nightly.sql"
	sql_session dwh <"$home/nightly.sql"
}

# write_migration [LINE]: the definition, with one more line for the sync.
write_migration() {
	cat >"$home/nightly.yaml" <<YAML
synod: 1
connections:
  shop: { type: sqlite, path: $home/shop.db }
  dwh: { type: sqlite, path: $home/dwh.db }
syncs:
  nightly:
    from: shop
    to: dwh
    tables: [customer, payment]
YAML
	for line; do echo "    $line"; done >>"$home/nightly.yaml"
}

# The shop: each payment earns a customer a point.
write_payments() {
	i=1
	while [ ! -e "$home/closed" ]; do
		echo "BEGIN IMMEDIATE; INSERT INTO payment VALUES ($i, $((i % 90 + 10)));
			UPDATE customer SET points = points + 1 WHERE id = $((i % (customers - 20) + 20)); COMMIT;"
		nap 20
		i=$((i + 1))
	done | sql_session shop
}

n_payments() { sql "$1" "SELECT count(*) FROM payment"; }
has_payments() { [ "$(n_payments "$1")" -ge "$2" ]; }
# At least two seconds: the report allows one around the time of the job's run.
let_business_go_on() {
	wait_for 60 "more payments" has_payments shop $(($(n_payments shop) + 100))
}

are_equal() { [ "$(sql shop "SELECT * FROM $1 ORDER BY id")" = "$(sql dwh "SELECT * FROM $1 ORDER BY id")" ]; }
is_reportable() { on_any shadow report nightly --as-of '0s ago' || [ $? -ge 6 ]; }

assess() {
	step 2 "Assess: a nightly job copies the shop's tables to a warehouse" ""
	show_file "$home/nightly.sql"
	run_job
	write_migration "mode: shadow"
	say "     the same flow as a definition, which writes nothing yet:"
	show_file "$home/nightly.yaml"
	show_ctl 0 config plan -f "$home/nightly.yaml"
}

run_in_parallel() {
	step 3 "Run in parallel: the job keeps filling the warehouse" ""
	run_ctl config apply -f "$home/nightly.yaml" --message "shadow mode" -y
	wait_for 30 "the tasks to start" all_run
	wait_for 30 "the initial load" is_reportable
	write_payments &
	writer=$!
	for statement in \
		"UPDATE customer SET name = 'Ada King, Countess of Lovelace' WHERE id = 7" \
		"INSERT INTO customer VALUES (900, 'Walk-in', NULL, 0)" \
		"DELETE FROM customer WHERE id = 12"; do
		show_sql shop "$statement"
		sql shop "$statement"
	done
	let_business_go_on
	run_job
	let_business_go_on
	say "     payments keep coming in, but only the job's three bugs are differences:"
	show_ctl 6 shadow report nightly
	faults=$(grep -c '^[a-z.]*customer  *id=' "$home/result" || true)
	[ "$faults" -eq 3 ] || fail "the report has $faults differences, not 3"
}

cut_over() {
	step 4 "Cut over: stop the job; switch on one table, then the other" ""
	write_migration "mode: live" "flags: { customer: off }"
	tail -n 2 "$home/nightly.yaml" | show_file -
	run_ctl config apply -f "$home/nightly.yaml" --message "payments first" -y
	wait_for 30 "payments in the warehouse" has_payments dwh "$(n_payments shop)"
	show_ctl 0 flag list nightly
	victim=$(owner_of nightly/dwh/apply)
	run_ctl flag set nightly customer on -y
	say "     \$ kill -9 $(cat "$home/$victim.pid")    # $victim, which writes to the warehouse"
	kill -KILL "$(cat "$home/$victim.pid")"
	rm -f "$home/$victim.pid"
	let_business_go_on
	wait_for 30 "payments in the warehouse" has_payments dwh "$(n_payments shop)"
}

retire() {
	step 5 "Retire the batch: Synod verifies the warehouse from now on" ""
	touch "$home/closed"
	wait "$writer" || fail "the writer could not write to the shop"
	writer=
	wait_for 60 "equal customers" are_equal customer
	wait_for 60 "equal payments" are_equal payment
	show_ctl 0 verify run nightly
	written=$(n_payments shop) arrived=$(n_payments dwh)
	twice=$(sql dwh "SELECT count(*) - count(DISTINCT id) FROM audit")
	say "     payments written $written · arrived $arrived · lost $((written - arrived)) · written twice $twice"
	[ "$twice" -eq 0 ] || fail "$twice payments were written twice"
}

tell_migration_story() {
	# shellcheck disable=SC2034 # demo_lib.sh reads it
	sync=nightly
	create_migration_tables
	assess
	run_in_parallel
	cut_over
	retire
	if [ "$output" = json ]; then
		printf '{"ok":true,"faults":%d,"written":%d,"arrived":%d,"lost":%d,"twice":%d,"differences":0}\n' \
			"$faults" "$written" "$arrived" $((written - arrived)) "$twice"
		return
	fi
	cat <<TEXT

The demo is still running ($victim is down). Things to try:
   export SYNODCTL_ENDPOINT=$(endpoints)
   export PATH=$bin/ctl:\$PATH
   synodctl sync show nightly                     the tables and tasks of the sync
   synodctl history --table customer --key 7      the life of a row
   synodctl flag set nightly customer off         give a table back to the job
   sh node/demo.sh down                           stop and remove everything
TEXT
}
