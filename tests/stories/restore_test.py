"""synodctl restore on real databases. The test keeps its own record of every
side at a time T, and compares the sides with it after the restore."""

import json
import signal
import subprocess
import threading
from datetime import datetime, timezone

from harness import (BUILD, SEED, Cluster, Mariadb, Postgres, SqlError, Sqlite,
                     Story, main, wait_until)

SHOP = """
CREATE TABLE customer (id int PRIMARY KEY, email varchar(40) UNIQUE,
                       country varchar(2));
CREATE TABLE orders (id int PRIMARY KEY, customer_id int NOT NULL, total int,
  FOREIGN KEY (customer_id) REFERENCES customer (id) ON DELETE CASCADE)
"""
SHOP_ROWS = """
INSERT INTO customer VALUES (1, 'ann', 'DE'), (2, 'bob', 'FR'), (3, 'cy', 'DE'),
                            (4, 'di', 'FR'), (5, 'ed', 'US');
INSERT INTO orders VALUES (10, 1, 100), (11, 1, 110), (20, 2, 200), (30, 3, 300)
"""
# A cascade, a unique value in a new row, an order that moves to a new customer,
# a key change and a swap of unique values.
ACCIDENT = """
DELETE FROM customer WHERE id = 1;
INSERT INTO customer VALUES (6, 'ann', 'DE');
INSERT INTO orders VALUES (60, 6, 600);
UPDATE orders SET customer_id = 6, total = 0 WHERE id = 20;
UPDATE orders SET id = 31 WHERE id = 30;
UPDATE customer SET email = 'x' WHERE id = 4;
UPDATE customer SET email = 'di' WHERE id = 5;
UPDATE customer SET email = 'ed' WHERE id = 4
"""
BOTH = ("--table", "orders", "--table", "customer")


class Restore(Story):
    def databases(self, *kinds):
        """Returns the databases a, b, ...; those of a kind share a server."""
        servers = {kind: kind(self) for kind in set(kinds) - {Sqlite}}
        self.sides = [Sqlite(self, name) if kind is Sqlite
                      else servers[kind].database(name)
                      for name, kind in zip("abc", kinds)]
        for side, kind in zip(self.sides, kinds):
            if kind is Sqlite:
                side.sql("PRAGMA foreign_keys = ON")
        return self.sides

    def create(self, statements, rows=""):
        for side in self.sides:
            side.sql(statements)
        if rows:
            self.sides[0].sql(rows)

    def sync(self, two_way, tables, size=1, source=None, lines="", files=False):
        names = [side.name for side in self.sides]
        connections = {side.name: side.connection() for side in self.sides}
        connections["a"] = source or connections["a"]
        if files:
            names.append("lake")
            (self.dir / "lake").mkdir()
            connections["lake"] = json.dumps(
                {"type": "files", "path": str(self.dir / "lake"),
                 "format": "ndjson", "every": "1s"})
        ways = (f"between: {names}" if two_way
                else f"from: a\n    to: {names[1:]}")
        self.cluster = Cluster(self, size)
        self.cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {name}: {text}\n" for name, text in connections.items())
            + f"syncs:\n  shop:\n    {ways}\n    tables: {tables}\n    {lines}\n")

    def settle(self):
        wait_until(lambda: self.cluster.ctl("reconcile", "run", "shop"),
                   "equal sides")

    def now(self):
        """Returns a time at which all sides are equal and nothing is written."""
        self.settle()
        at = datetime.now(timezone.utc).isoformat()
        self.settle()
        return at

    def record(self, *queries):
        queries = queries or ("SELECT * FROM customer ORDER BY id",
                              "SELECT * FROM orders ORDER BY id")
        return [[side.sql(query) for query in queries] for side in self.sides]

    def restore(self, at, *args):
        """Returns the summary of a restore that must succeed."""
        return self.cluster.ctl("restore", "--at", at, "--yes", *args)["summary"]

    def undo(self, summary):
        self.cluster.ctl("reconcile", "undo", summary["id"], "--yes")

    def refused(self, code, text, *args):
        done = self.cluster.run("restore", *args)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertIn(text, done.stdout + done.stderr)
        return done

    # -- every type ------------------------------------------------------------
    def samples(self, kind):
        """Returns the setup, and the literals of each column declaration."""
        lines = subprocess.run([BUILD / "tests/it/types/type_samples", kind,
                                str(SEED)], check=True, text=True,
                               capture_output=True).stdout.splitlines()
        setup, *rest = [(word, bytes.fromhex(text).decode()) for word, text in
                        (line.split(" ") for line in lines)]
        columns = []
        for word, text in rest:
            if word == "column":
                columns.append((text, []))
            else:
                columns[-1][1].append(text)
        return setup[1], columns

    def fill(self, side, columns, rows, shift):
        """Sets each cell of the rows to a sample that its column accepts."""
        for i, (_, literals) in enumerate(columns):
            for row in rows:
                try:
                    side.sql(f"UPDATE t SET c{i} = "
                             f"{literals[(row + shift) % len(literals)]} "
                             f"WHERE id = {row}")
                except SqlError:
                    pass

    def check_types(self, kind, two_way):
        name, exact = {
            Postgres: ("postgresql", "{0}::text"),
            Mariadb: ("mariadb", "HEX(CAST({0} AS BINARY))"),
            Sqlite: ("sqlite", "hex({0}), typeof({0}), quote({0})")}[kind]
        setup, columns = self.samples(name)
        a, b = self.databases(kind, kind)
        self.create(f"{setup}; CREATE TABLE t (id integer PRIMARY KEY, " +
                    ", ".join(f"c{i} {c[0]}" for i, c in enumerate(columns)) +
                    ")", "INSERT INTO t (id) VALUES " +
                    ", ".join(f"({row})" for row in range(46)))
        query = "SELECT id, " + ", ".join(
            f"c{i} * 1e0" if c[0].startswith("float") else exact.format(f"c{i}")
            for i, c in enumerate(columns)) + " FROM t ORDER BY id"
        # Rows from the load and from the stream; row 45 is all NULL.
        self.fill(a, columns, range(0, 45, 2), 0)
        self.sync(two_way, "[t]")
        self.settle()
        self.fill(b if two_way else a, columns, range(1, 45, 2), 0)
        at = self.now()
        past = self.record(query)
        for i, (declaration, _) in enumerate(columns):
            self.assertNotEqual(a.value(f"SELECT count(c{i}) FROM t"), "0",
                                declaration)

        a.sql("DELETE FROM t WHERE id % 3 = 1; "
              "INSERT INTO t (id) VALUES (100), (101)")
        self.fill(a, columns, [*range(0, 46, 3), *range(2, 46, 3), 100], 7)
        self.settle()
        latest = self.record(query)
        summary = self.restore(at, "--table", "t")
        self.assertEqual(self.record(query), past)
        self.assertEqual([summary["plan"][0][count] for count in
                          ("inserts", "updates", "deletes")], [15, 31, 2])
        self.undo(summary)
        self.assertEqual(self.record(query), latest)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_types_postgresql_bidirectional(self):
        self.check_types(Postgres, True)

    def test_types_postgresql_one_way(self):
        self.check_types(Postgres, False)

    def test_types_mariadb_bidirectional(self):
        self.check_types(Mariadb, True)

    def test_types_mariadb_one_way(self):
        self.check_types(Mariadb, False)

    def test_types_sqlite_bidirectional(self):
        self.check_types(Sqlite, True)

    def test_types_sqlite_one_way(self):
        self.check_types(Sqlite, False)

    # -- several tables --------------------------------------------------------
    def check_family(self, two_way, *kinds):
        self.databases(*kinds)
        self.create(SHOP)
        self.sync(two_way, "[customer, orders]")
        # A cascade soon after a load of rows would resynchronize MariaDB.
        self.settle()
        self.sides[0].sql(SHOP_ROWS)
        at = self.now()
        past = self.record()
        self.sides[0].sql(ACCIDENT)
        self.settle()
        latest = self.record()
        summary = self.restore(at, *BOTH)
        self.assertEqual(self.record(), past)
        self.undo(summary)
        self.assertEqual(self.record(), latest)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_family_bidirectional(self):
        self.check_family(True, Mariadb, Postgres, Sqlite)

    def test_family_from_postgresql(self):
        self.check_family(False, Postgres, Sqlite)

    def test_family_from_mariadb(self):
        self.check_family(False, Mariadb, Sqlite)

    def test_family_from_sqlite(self):
        self.check_family(False, Sqlite, Sqlite)

    def test_unlogged_cascades_before_the_time_are_not_undone(self):
        a, _ = self.databases(Mariadb, Sqlite)
        self.create(SHOP.replace("CASCADE", "CASCADE ON UPDATE CASCADE"))
        self.sync(False, "[customer, orders]")
        self.settle()
        a.sql(SHOP_ROWS + "; INSERT INTO orders VALUES (40, 4, 400)")
        a.sql("DELETE FROM customer WHERE id = 4")
        self.restore(self.now(), "--table", "orders")
        # The keys come back, so no foreign key would reject the old orders.
        a.sql("DELETE FROM customer WHERE id = 1; "
              "UPDATE customer SET id = 7 WHERE id = 2; "
              "INSERT INTO customer VALUES (1, 'gil', 'DE'), (2, 'hal', 'FR'); "
              "INSERT INTO orders VALUES (12, 1, 120)")
        at = self.now()
        past = self.record()
        a.sql("DELETE FROM customer WHERE id IN (1, 3)")
        self.settle()
        self.refused(1, "cascade", *BOTH, "--at", at, "--yes")
        self.cluster.run("restore", *BOTH, "--at", at, "--yes", "--skip-unknown")
        self.wait_equal(self.record, past)

    def check_referenced(self, two_way):
        a, _ = self.databases(Sqlite, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        self.sync(two_way, "[customer, orders]")
        at = self.now()
        past = self.record()
        a.sql("INSERT INTO customer VALUES (6, 'fay', 'DE'); "
              "INSERT INTO orders VALUES (60, 6, 600)")
        self.settle()
        latest = self.record()
        self.refused(4, "rejected", "--table", "customer", "--at", at, "--yes")
        self.assertEqual(self.record(), latest)
        self.restore(at, "--table", "orders")
        if not two_way:
            self.restore(at, "--table", "customer")
        self.wait_equal(self.record, past)

    def test_delete_does_not_cascade_bidirectional(self):
        self.check_referenced(True)

    def test_delete_does_not_cascade_one_way(self):
        self.check_referenced(False)

    # -- tables that are not the same everywhere, or any more ------------------
    def test_each_site_gets_its_own_rows_back(self):
        a, b, c = self.databases(Sqlite, Sqlite, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        self.sync(True, "[{table: customer, holds: "
                        "{b: country = 'DE', c: country = 'FR'}}]")
        at = self.now()
        past = self.record()
        b.sql("UPDATE customer SET country = 'FR' WHERE id = 1; "
              "INSERT INTO customer VALUES (6, 'fay', 'DE')")
        c.sql("DELETE FROM customer WHERE id = 4")
        a.sql("UPDATE customer SET country = 'DE' WHERE id = 5")
        self.settle()
        latest = self.record()
        summary = self.restore(at, "--table", "customer")
        self.assertEqual(self.record(), past)
        self.undo(summary)
        self.assertEqual(self.record(), latest)

    def test_row_that_entered_the_filter_is_not_deleted(self):
        a, b = self.databases(Sqlite, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        self.sync(False, "[{table: customer, where: {a: country = 'DE'}}]")
        at = self.now()
        a.sql("UPDATE customer SET country = 'FR' WHERE id = 1; "
              "UPDATE customer SET country = 'DE' WHERE id = 2")
        args = ("--table", "customer", "--at", at, "--yes")
        self.refused(1, "filter may have hidden", *args)
        self.refused(4, "cannot be restored", *args, "--skip-unknown")
        for side in (a, b):
            self.assertEqual(side.sql("SELECT id FROM customer WHERE country = "
                                      "'DE' ORDER BY id"),
                             [("1",), ("2",), ("3",)])

    def test_added_column_keeps_its_values(self):
        a, b = self.databases(Sqlite, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        self.sync(False, "[customer]", lines="schema: evolve")
        at = self.now()
        a.sql("ALTER TABLE customer ADD COLUMN vip int; "
              "UPDATE customer SET country = 'IT' WHERE id = 3")
        wait_until(lambda: b.sql("SELECT vip FROM customer"), "the new column")
        self.settle()
        a.sql("UPDATE customer SET vip = 1, email = 'x' WHERE id = 4; "
              "DELETE FROM customer WHERE id = 5")
        self.restore(at, "--table", "customer")
        self.assertEqual(
            self.record("SELECT * FROM customer WHERE id > 2 ORDER BY id"),
            [[[("3", "cy", "DE", None), ("4", "di", "FR", "1"),
               ("5", "ed", "US", None)]]] * 2)

    def test_short_rows_from_before_a_new_primary_key_are_not_deleted(self):
        a, b = self.databases(Postgres, Postgres)
        self.create("CREATE TABLE t (id int PRIMARY KEY, k int NOT NULL, v text)",
                    "INSERT INTO t VALUES (1, 1, 'old'), (2, 2, 'old')")
        self.sync(False, "[t]")
        before = self.now()
        for side in (b, a):
            side.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, k)")
        a.sql("INSERT INTO t VALUES (1, 3, 'old')")
        self.wait_equal(lambda: len(b.sql("TABLE t")), 3)
        args = ("--table", "t", "--yes", "--at", self.now())
        a.sql("UPDATE t SET v = 'new'")
        self.settle()
        self.refused(1, "primary key has changed", *args[:-1], before)
        self.refused(1, "change of the primary key", *args)
        self.refused(4, "cannot be restored", *args, "--skip-unknown")
        self.assertEqual(self.record("SELECT v FROM t ORDER BY k"),
                         [[[("new",), ("new",), ("old",)]]] * 2)

    # -- the command -----------------------------------------------------------
    def test_plan_filter_and_later_change(self):
        a, b = self.databases(Sqlite, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        self.sync(True, "[customer, orders]")
        at = self.now()
        b.sql("UPDATE customer SET email = upper(email); "
              "UPDATE customer SET country = 'IT' WHERE id = 1; "
              "UPDATE customer SET country = 'DE' WHERE id = 2")
        self.settle()
        latest = self.record()
        args = ("--table", "customer", "--at", at)
        self.refused(2, "--yes", *args)
        for where in ("row.country == 'DE'", "country = 'DE'"):
            plan = self.cluster.ctl("restore", *args, "--where", where,
                                    "--dry-run")
            self.assertEqual(
                {row["key"]: (row["before"][0], row["after"][0])
                 for row in plan["result"]},
                {f"id={i + 1}": (f'email="{name.upper()}"', f'email="{name}"')
                 for i, name in enumerate(("ann", "bob", "cy"))})
        self.assertLess(plan["summary"]["earliest"], plan["summary"]["at"])
        self.assertEqual(self.record(), latest)

        b.sql("UPDATE customer SET email = 'new' WHERE id = 3")
        restore_id = plan["summary"]["id"]
        self.refused(4, "changed since the plan", "--plan", restore_id)
        for side in (a, b):
            self.assertEqual(side.sql("SELECT email, country FROM customer "
                                      "ORDER BY id"),
                             [("ann", "DE"), ("bob", "FR"), ("new", "DE"),
                              ("DI", "FR"), ("ED", "US")])
        journal = self.cluster.ctl("reconcile", "journal")["result"][-1]
        self.assertEqual((journal["kind"], journal["updated"], journal["where"]),
                         ("restore", 2, "country = 'DE'"))
        audit = self.cluster.run("audit", "list", "-o", "tsv").stdout
        self.assertIn("tables=customer", audit)
        self.assertIn(f"id={restore_id}", audit)

        a.sql("UPDATE customer SET email = 'newer' WHERE id = 1")
        done = self.cluster.run("reconcile", "undo", restore_id, "--yes")
        self.assertEqual(done.returncode, 4, done.stderr)
        self.assertIn("changed since the restore", done.stdout)
        self.assertEqual(b.sql("SELECT email FROM customer WHERE id < 3 "
                               "ORDER BY id"), [("newer",), ("BOB",)])

    def test_refusals(self):
        a, _ = self.databases(Sqlite, Sqlite)
        self.create(SHOP + "; CREATE TABLE notes (note text)", SHOP_ROWS)
        self.sync(False, "[customer, notes]", lines="initial: {load: none}")
        wait_until(lambda: a.sql("INSERT INTO notes VALUES ('x')") or
                   self.sides[1].sql("SELECT * FROM notes"), "replication")
        at = datetime.now(timezone.utc).isoformat()
        self.cluster.run("reconcile", "run", "shop")
        a.sql("UPDATE customer SET country = 'IT' WHERE id = 5; "
              "INSERT INTO customer VALUES (6, 'fay', 'DE')")
        latest = self.record()[0]
        table = ("--table", "customer", "--yes", "--at")
        self.refused(1, "nothing was restored", *table, "2h ago")
        self.refused(2, "future", *table, "2999-01-01")
        self.refused(2, "not a time", *table, "yesterday")
        self.refused(2, "did you mean 'country'", *table, at, "--where",
                     "contry = 'DE'")
        self.refused(2, "named twice", *table, at, "--table", "customer")
        self.refused(1, "does not exist", "--table", "nope", "--at", at)
        self.refused(1, "has no key", "--table", "notes", "--at", at)
        self.assertIn("id=5", self.refused(1, "--skip-unknown", *table,
                                           at).stdout)
        self.assertEqual(self.record()[0], latest)

    # -- the source of a one-way sync ------------------------------------------
    def check_grant(self, source):
        self.sync(False, "[customer]", source=source)
        at = self.now()
        past = self.record()
        self.sides[0].sql("UPDATE customer SET country = NULL")
        done = self.refused(1, "GRANT", "--table", "customer", "--at", at,
                            "--dry-run")
        grant = done.stderr[done.stderr.index("GRANT"):]
        self.sides[0].sql(grant[:grant.index(";")])
        self.restore(at, "--table", "customer")
        self.assertEqual(self.record(), past)

    def test_grant_postgresql(self):
        a, _ = self.databases(Postgres, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        a.sql("CREATE ROLE reader LOGIN REPLICATION; "
              "GRANT CREATE ON DATABASE a TO reader; "
              "ALTER TABLE customer OWNER TO reader; "
              "REVOKE INSERT, UPDATE, DELETE ON customer FROM reader")
        self.check_grant(a.connection(user="reader"))

    def test_grant_mariadb(self):
        a, _ = self.databases(Mariadb, Sqlite)
        self.create(SHOP, SHOP_ROWS)
        a.sql("CREATE USER reader@'127.0.0.1'; GRANT SELECT, REPLICATION SLAVE, "
              "BINLOG MONITOR ON *.* TO reader@'127.0.0.1'")
        self.check_grant(a.connection(user="reader"))

    def test_files_trigger_and_large_value(self):
        a, _ = self.databases(Postgres, Sqlite)
        self.create("CREATE TABLE doc (id int PRIMARY KEY, n int, body text)",
                    "INSERT INTO doc VALUES (1, 1, repeat('old', 700000)), "
                    "(2, 2, 'b'), (3, 3, repeat('big', 700000))")
        self.sync(False, "[doc]", files=True)
        at = self.now()
        query = "SELECT * FROM doc ORDER BY id"
        past = self.record(query)
        a.sql("UPDATE doc SET body = repeat('new', 700000) WHERE id = 1; "
              "UPDATE doc SET n = 9 WHERE id > 1; "
              "CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS "
              "$$BEGIN new.body = 'stamped'; RETURN new; END$$; "
              "CREATE TRIGGER stamp BEFORE UPDATE ON doc FOR EACH ROW "
              "WHEN (new.n = 2) EXECUTE FUNCTION stamp()")
        self.settle()
        latest = self.record(query)
        done = self.cluster.run("restore", "--table", "doc", "--at", at, "-y",
                                "-o", "json")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("stored 1 row with other values", done.stderr)
        for side in past:
            side[0][1] = ("2", "2", "stamped")
        self.assertTrue(self.record(query) == past)
        wait_until(lambda: any(b"stamped" in path.read_bytes() for path in
                               (self.dir / "lake").rglob("*.ndjson")),
                   "the restored rows in the files")
        self.undo(json.loads(done.stdout)["summary"])
        self.assertTrue(self.record(query) == latest)

    def test_sqlite_source_keeps_its_journal_mode(self):
        a, b = self.databases(Sqlite, Sqlite)
        a.sql("PRAGMA journal_mode = DELETE; CREATE TABLE t (id INTEGER PRIMARY "
              "KEY, body TEXT, size INTEGER AS (length(body)));"
              "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n "
              "WHERE i < 400) INSERT INTO t SELECT i, hex(randomblob(5000)) "
              "FROM n")
        b.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, body TEXT, size INTEGER)")
        self.sync(False, "[t]")
        at = self.now()
        past = self.record("SELECT * FROM t ORDER BY id")
        a.sql("UPDATE t SET body = ''")
        self.restore(at, "--table", "t")
        self.assertTrue(self.record("SELECT * FROM t ORDER BY id") == past)
        self.assertEqual(a.value("PRAGMA journal_mode"), "delete")

    # -- applications and failures in the middle -------------------------------
    def start_items(self, two_way, n_rows, size):
        """Damages all rows, and returns a plan to restore them."""
        a, _ = self.databases(Postgres, Postgres)
        self.create("CREATE TABLE item (id int PRIMARY KEY, n int, note text)",
                    "INSERT INTO item SELECT i, i, 'old' "
                    f"FROM generate_series(1, {n_rows}) i")
        self.sync(two_way, "[item]", size)
        at = self.now()
        self.past = self.record("SELECT * FROM item ORDER BY id")
        a.sql("UPDATE item SET n = 0, note = 'bad'")
        return self.restore(at, "--table", "item", "--dry-run")["id"]

    def journal(self, restore_id):
        return self.cluster.ctl("reconcile", "journal", restore_id, "--limit",
                                1)["summary"]["repair"][0]

    def test_open_transaction_of_an_application_wins(self):
        restore_id = self.start_items(False, 3, 1)
        a, b = self.sides
        a.sql("BEGIN; UPDATE item SET note = 'mine' WHERE id = 2")
        done = []
        thread = threading.Thread(target=lambda: done.append(
            self.cluster.run("restore", "--plan", restore_id)))
        thread.start()
        # The restore has read the row as planned, and waits to write it.
        while thread.is_alive() and not b.sql(
                "SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'"):
            pass
        a.sql("COMMIT")
        thread.join()
        self.assertEqual(done[0].returncode, 4, done[0].stderr)
        self.assertIn("changed since the plan", done[0].stdout)
        self.assertEqual(self.record("SELECT note FROM item ORDER BY id"),
                         [[[("old",), ("mine",), ("old",)]]] * 2)

    def check_kill(self, two_way):
        n_rows = 6000
        restore_id = self.start_items(two_way, n_rows, 3)
        a, _ = self.sides
        latest = self.record("SELECT * FROM item ORDER BY id")
        # The lock holds the restore at a row that is not in its first write.
        key = self.cluster.ctl("reconcile", "journal", restore_id, "--limit",
                               2000)["result"][-1]["key"]
        a.sql(f"BEGIN; SELECT FROM item WHERE {key} FOR UPDATE")
        command = self.spawn("synodctl", [
            BUILD / "node/ctl/synodctl", "restore", "--plan", str(restore_id),
            "--endpoint", f"ipc://{self.dir}/n1.sock"])
        wait_until(lambda: self.journal(restore_id)["updated"], "first rows")
        command.send_signal(signal.SIGINT)
        self.assertEqual(command.wait(), 7)
        self.cluster.kill(self.cluster.owner("a/capture"))
        self.assertLess(wait_until(lambda: self.journal(restore_id))["updated"],
                        n_rows)
        a.sql("COMMIT")
        self.wait_equal(lambda: self.journal(restore_id)["state"], "finished")
        self.assertEqual(self.journal(restore_id)["updated"], n_rows)
        self.settle()
        self.assertTrue(self.record("SELECT * FROM item ORDER BY id") ==
                        self.past)
        self.undo({"id": restore_id})
        self.assertTrue(self.record("SELECT * FROM item ORDER BY id") == latest)

    def test_kill_bidirectional(self):
        self.check_kill(True)

    def test_kill_one_way(self):
        self.check_kill(False)


if __name__ == "__main__":
    main()
