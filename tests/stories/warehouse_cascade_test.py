"""MariaDB's unlogged cascades reach targets that cannot repeat them.

Cascades.start() begins with empty tables and without verification, so neither the
comparison after an initial load nor a repair can make a case pass.
"""

import json
import random
import threading

from harness import SEED, Cluster, Mariadb, Story, main, wait_until
from harness.iceberg import Lake, in_order
from harness.systems import Duckdb, Mysql

BOTH = "ON DELETE CASCADE ON UPDATE CASCADE"
SCHEMA = f"""
CREATE TABLE customer (id int PRIMARY KEY, code varchar(10) NOT NULL UNIQUE);
CREATE TABLE orders (id int PRIMARY KEY, customer int,
    FOREIGN KEY (customer) REFERENCES customer (id) {BOTH});
CREATE TABLE line (order_id int, n int, PRIMARY KEY (order_id, n),
    FOREIGN KEY (order_id) REFERENCES orders (id) {BOTH});
CREATE TABLE note (order_id int, n int, k int, PRIMARY KEY (order_id, n, k),
    FOREIGN KEY (order_id, n) REFERENCES line (order_id, n) {BOTH});
CREATE TABLE ticket (id int PRIMARY KEY, code varchar(10),
    FOREIGN KEY (code) REFERENCES customer (code) ON DELETE SET NULL ON UPDATE CASCADE);
CREATE TABLE folder (id int PRIMARY KEY, parent int,
    FOREIGN KEY (parent) REFERENCES folder (id) ON DELETE CASCADE)"""
TABLES = {"customer": ["id", "code"], "orders": ["id", "customer"],
          "line": ["order_id", "n"], "note": ["order_id", "n", "k"],
          "ticket": ["id", "code"], "folder": ["id", "parent"]}
# Tickets spell their customer's code in another way, and a folder's ID is lower
# than its parent's, so that a scan meets each child first.
ROWS = """
INSERT INTO customer SELECT seq, concat('café', seq) FROM seq_1_to_9;
INSERT INTO orders SELECT seq, seq DIV 10 FROM seq_10_to_99;
INSERT INTO line SELECT id, seq FROM orders, seq_1_to_2;
INSERT INTO note SELECT order_id, n, 1 FROM line;
INSERT INTO ticket (id, code) SELECT id, concat('CAFE', id) FROM customer;
INSERT INTO folder SELECT seq, nullif(seq + 1, 13) FROM seq_12_to_1 ORDER BY seq DESC"""


class DuckdbTarget:
    def __init__(self, story, **options):
        self.file, self.options = Duckdb(story, "duckdb"), options
        self.file.path = story.dir / "mart.duckdb"

    def connection(self, cluster):
        return {"type": "duckdb", "path": str(self.file.path), "every": "300ms",
                "library": str(Duckdb.HOME / "lib/libduckdb.so"), "deletes": "remove",
                **self.options}

    def rows(self, table, columns):
        cells = ", ".join(f"{name}::text AS {name}" for name in columns)
        return [tuple(row.values()) for row in self.file.sql(
            f"SELECT {cells} FROM {table}", "-readonly")]


class IcebergTarget:
    def __init__(self, story, **options):
        self.lake, self.options = Lake(story, directory=True), options

    def connection(self, cluster):
        return json.loads(self.lake.connection(cluster, **{"every": "300ms", **self.options}))

    def rows(self, table, columns):
        return self.lake.rows(table, columns)


class SqlTarget:
    def __init__(self, story, name, **options):
        self.db, self.options = story.server.database(name), options

    def connection(self, cluster):
        return {**self.db.options(), **self.options}

    def rows(self, table, columns):
        live = "WHERE NOT _synod_deleted" if "deletes" in self.options else ""
        return self.db.sql(f"SELECT {', '.join(columns)} FROM {table} {live}")


class Cascades(Story):
    def setUp(self):
        super().setUp()
        self.server = Mariadb(self)
        self.source = self.server.database("shop")
        self.source.sql(SCHEMA)
        self.tables, self.options = dict(TABLES), {}

    def definition(self, tables="all"):
        return json.dumps({
            "synod": 1,
            "connections": {"shop": self.source.options(), **{
                name: target.connection(self.cluster)
                for name, target in self.targets.items()}},
            "syncs": {"s": {"from": "shop", "to": list(self.targets), "tables": tables,
                            "reconcile": "off", **self.options}}})

    def start(self, nodes=1, tables="all", **targets):
        self.targets = targets
        self.cluster = Cluster(self, nodes)
        self.cluster.apply(self.definition(tables), "--create")
        self.wait()
        self.source.sql(ROWS)

    def wait(self, *args, code=0):
        done = self.cluster.run("sync", "wait", "s", "--wait", "100s", *args, timeout=120)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def assert_equal(self, *tables):
        for table in tables or self.tables:
            columns = self.tables[table]
            expected = in_order(self.source.sql(f"SELECT {', '.join(columns)} FROM {table}"))
            for name, target in self.targets.items():
                self.assertEqual(in_order(target.rows(table, columns)), expected,
                                 f"{table} in {name}")
        return True

    def write(self, statements, *tables):
        """The targets must be equal as soon as `sync wait` returns."""
        self.source.sql(statements)
        self.wait()
        self.assert_equal(*tables)

    def assert_quiet(self):
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertNotIn("gap_found", self.cluster.logs())
        wait_until(lambda: self.cluster.run("status", "--exit-code").returncode == 0,
                   "a healthy status")

    def run_all_actions(self):
        self.wait()
        self.write("DELETE FROM customer WHERE id = 1; DELETE FROM folder WHERE id = 8;"
                   "UPDATE orders SET id = 200 WHERE id = 20;"
                   "UPDATE orders SET id = 201 WHERE id = 200;"
                   "UPDATE customer SET id = 30 WHERE id = 3;"
                   "UPDATE customer SET code = 'new' WHERE id = 4;"
                   # The parent returns without its children.
                   "REPLACE INTO orders VALUES (50, 5);"
                   # An order returns under another customer, without its lines.
                   "DELETE FROM customer WHERE id = 6; INSERT INTO orders VALUES (60, 7)")
        self.assertEqual(self.source.sql(
            "SELECT (SELECT count(*) FROM note), (SELECT count(*) FROM folder), count(code) "
            "FROM ticket"), [("138", "4", "7")])
        self.assert_quiet()

    def test_short_all_actions_reach_duckdb(self):
        self.start(mart=DuckdbTarget(self, every="1h"))
        self.run_all_actions()

    def test_all_actions_reach_iceberg(self):
        self.start(lake=IcebergTarget(self, every="1h"))
        plan = self.cluster.plan(self.definition()).stdout
        self.assertIn("they arrive after their transaction", plan)
        self.assertNotIn("stay unchanged", plan)
        self.run_all_actions()

    def test_marked_deletes_beside_a_replica_that_cascades(self):
        marks = SqlTarget(self, "marks", deletes="mark")
        self.start(marks=marks, replica=SqlTarget(self, "replica"))
        self.run_all_actions()
        self.assertEqual(marks.db.value(
            "SELECT count(*) FROM line WHERE _synod_deleted AND order_id < 20"), "20")

    def test_history_tables_record_the_cascades(self):
        target = SqlTarget(self, "dwh", history_tables="line")
        self.start(dwh=target)
        self.run_all_actions()
        self.assertEqual(in_order(target.db.sql(
            "SELECT order_id, n FROM line_history WHERE year(_synod_valid_to) = 9999")),
            in_order(self.source.sql("SELECT order_id, n FROM line")))
        self.assertNotIn("does not record", self.cluster.plan(self.definition()).stdout)
        target.db.sql(f"ALTER TABLE line ADD FOREIGN KEY (order_id) REFERENCES orders (id) {BOTH}")
        self.assertIn("the history table does not record",
                      self.cluster.plan(self.definition()).stdout)

    def test_evolve_adds_no_key_that_kept_rows_would_break(self):
        marked = SqlTarget(self, "marked", deletes="mark")
        history = SqlTarget(self, "history", history_tables="line")
        self.options = {"schema": "evolve"}
        self.start(marked=marked, history=history)
        self.wait_equal(lambda: self.cluster.logs().count('"index code of ticket" result=done'), 2)
        self.run_all_actions()
        self.assertNotIn("FOREIGN KEY", str(marked.db.sql("SHOW CREATE TABLE ticket")))
        self.assertNotIn("FOREIGN KEY", str(history.db.sql("SHOW CREATE TABLE line")))
        self.assertNotIn("Missing index", self.cluster.logs())

    def test_no_wait_is_needed_and_the_source_is_not_scanned(self):
        def rows_read():
            return int(self.source.value(
                "SELECT coalesce(sum(rows_read), 0) FROM information_schema.table_statistics "
                "WHERE table_schema = 'shop' AND table_name IN ('line', 'note')"))

        self.start(lake=IcebergTarget(self))
        self.write("INSERT INTO line SELECT 99, seq FROM seq_3_to_20000", "line")
        self.source.sql("SET GLOBAL userstat = 1")
        for order in 10, 11, 12:
            self.source.sql(f"DELETE FROM orders WHERE id = {order}")
            wait_until(lambda: not self.targets["lake"].lake.rows(
                "note", ["n"], f"order_id = {order}"), "the notes to go")
        self.write("UPDATE orders SET id = 200 WHERE id = 20", "orders")
        self.assertIn(rows_read(), range(1, 100))
        self.assert_equal()
        self.assert_quiet()

    def test_a_parent_is_deleted_right_after_the_initial_load(self):
        self.source.sql(ROWS)
        self.targets, self.cluster = {"mart": DuckdbTarget(self)}, Cluster(self)
        self.cluster.apply(self.definition())
        self.wait()
        self.write("DELETE FROM customer WHERE id = 1; UPDATE orders SET id = 200 WHERE id = 20")

    def test_kill_and_failover(self):
        self.start(3, lake=IcebergTarget(self))
        self.wait()
        # The catalog keeps the check from reading, so each owner dies before its end.
        catalog = self.targets["lake"].lake.catalog
        for customer in 1, 2:
            catalog.freeze()
            self.source.sql(f"DELETE FROM customer WHERE id = {customer}")
            self.assertEqual(self.cluster.run("sync", "wait", "s", "--wait", "2s").returncode, 7)
            owner = self.cluster.owner("shop/capture")
            self.cluster.kill(owner)
            catalog.thaw()
            wait_until(self.assert_equal, "the targets to equal the source")
            self.cluster.start(owner)
            self.cluster.wait_ready()
        self.source.sql("DELETE FROM customer WHERE id = 3")
        for name in self.cluster.names:
            self.cluster.kill(name)
        for name in self.cluster.names:
            self.cluster.start(name)
        self.cluster.wait_ready()
        self.write("DELETE FROM folder WHERE id = 3")
        self.assert_quiet()

    def keep_deleting(self, stopping, gone):
        """Order IDs are never reused, and `gone` lists those that no longer exist."""
        rng, live, last = random.Random(SEED), list(range(10, 100)), 100
        while not stopping.wait(0.02):
            old, last = live.pop(rng.randrange(len(live))), last + 1
            self.source.sql(
                f"UPDATE orders SET id = {last} WHERE id = {old}" if rng.random() < 0.3 else
                f"BEGIN; DELETE FROM orders WHERE id = {old};"
                f"INSERT INTO orders VALUES ({last}, 1);"
                f"INSERT INTO line VALUES ({last}, 1), ({last}, 2);"
                f"INSERT INTO note VALUES ({last}, 1, 1); COMMIT")
            live.append(last)
            gone.append(str(old))

    def test_a_hold_begins_while_parents_are_deleted(self):
        self.start(lake=IcebergTarget(self), mart=DuckdbTarget(self, every="1h"))
        stopping, gone = threading.Event(), []
        writer = threading.Thread(target=self.keep_deleting, args=(stopping, gone))
        job = f"cd {self.dir}; touch held; while [ -e held ]; do sleep 0.05; done"
        writer.start()
        try:
            for _ in range(3):
                goal = len(gone) + 30
                wait_until(lambda: len(gone) >= goal, "more deletes")
                before, results = set(gone), []
                holder = threading.Thread(target=lambda: results.append(
                    self.wait("--hold", "--", "sh", "-c", job)))
                holder.start()
                try:
                    wait_until((self.dir / "held").exists, "the job")
                    for target in self.targets.values():
                        for table in "line", "note":
                            orders = {order for order, in target.rows(table, ["order_id"])}
                            self.assertTrue(orders)
                            self.assertEqual(orders & before, set())
                finally:
                    (self.dir / "held").unlink(missing_ok=True)
                    holder.join()
                self.assertEqual(len(results), 1)
        finally:
            stopping.set()
            writer.join()
        self.wait()
        self.assert_equal()
        self.assert_quiet()

    def test_tables_that_need_a_comparison(self):
        """Neither a table without a key nor a floating-point reference can be traced."""
        self.source.sql(
            f"CREATE TABLE tag (order_id int, FOREIGN KEY (order_id) REFERENCES orders (id) {BOTH});"
            "CREATE TABLE size (id int PRIMARY KEY, inches double UNIQUE);"
            "CREATE TABLE shoe (id int PRIMARY KEY, inches double,"
            f"FOREIGN KEY (inches) REFERENCES size (inches) {BOTH})")
        self.tables.update(tag=["order_id"], shoe=["id"])
        self.start(lake=IcebergTarget(self))
        self.write("INSERT INTO tag VALUES (10), (10), (11);"
                   "INSERT INTO size VALUES (1, 7.5), (2, 8); INSERT INTO shoe SELECT * FROM size")
        self.write("DELETE FROM size WHERE id = 1; DELETE FROM orders WHERE id = 10")
        self.assert_quiet()

    def test_a_table_that_cannot_be_checked_is_reported(self):
        """DuckDB's reader refuses a decimal key."""
        self.source.sql("CREATE TABLE fee (amount decimal(9, 2) PRIMARY KEY, customer int,"
                        f"CONSTRAINT payer FOREIGN KEY (customer) REFERENCES customer (id) {BOTH})")
        self.start(mart=DuckdbTarget(self))
        self.write("INSERT INTO fee VALUES (1.5, 1)")
        self.source.sql("DELETE FROM customer WHERE id = 1")
        self.assertRegex(self.wait(code=5).stderr, r"table \S*fee in mart may have rows")
        wait_until(lambda: "fee in mart may have rows" in " ".join(
            self.cluster.run("status").stdout.split()), "the report in status")
        wait_until(lambda: self.assert_equal("orders", "line", "note"), "the other tables")
        self.cluster.restart("n1")
        self.source.sql("DELETE FROM customer WHERE id = 2")
        self.wait(code=5)
        wait_until(lambda: self.assert_equal("orders", "line", "note"), "the other tables")
        self.cluster.apply(self.definition(list(TABLES)))
        self.write("DELETE FROM customer WHERE id = 3")
        self.assert_quiet()

    def test_cascades_pass_through_tables_that_keep_deleted_rows(self):
        mart = DuckdbTarget(self)
        self.start(mart=mart, tables=[
            {"table": name, "deletes": "keep"} if name in ("orders", "ticket", "folder") else name
            for name in TABLES])
        self.wait()
        self.write("DELETE FROM customer WHERE id = 1; DELETE FROM folder WHERE id = 8",
                   "line", "note", "ticket")
        self.assertEqual([len(mart.rows(name, ["id"])) for name in ("orders", "folder")], [90, 12])
        self.assert_quiet()

    def test_a_cascade_moves_rows_into_and_out_of_a_filter(self):
        mart = DuckdbTarget(self)
        self.start(mart=mart, tables=[
            {"table": name, "where": {"shop": "customer > 4"}} if name == "orders" else name
            for name in TABLES])
        self.wait()
        self.write("UPDATE customer SET id = 30 WHERE id = 3;"
                   "UPDATE customer SET id = 3 WHERE id = 5", "customer")
        self.assertEqual(in_order(mart.rows("orders", TABLES["orders"])), in_order(
            self.source.sql("SELECT id, customer FROM orders WHERE customer > 4")))

    def test_a_foreign_key_is_added_later(self):
        self.source.sql("DROP TABLE ticket; CREATE TABLE ticket"
                        "(id int PRIMARY KEY, code varchar(10), customer int, KEY (customer))")
        self.options["schema"] = "evolve"
        self.start(marks=SqlTarget(self, "marks", deletes="mark"))
        self.write("UPDATE ticket SET customer = id")
        self.source.sql(
            f"ALTER TABLE ticket ADD FOREIGN KEY (customer) REFERENCES customer (id) {BOTH}")
        wait_until(lambda: "table ticket was resynchronized" in self.cluster.logs().partition(
            "foreign key ticket_ibfk_1")[2], "the new key")
        self.wait()
        self.write("DELETE FROM customer WHERE id = 1")

    def test_a_cascade_reaches_replayed_dead_letters(self):
        def replay(n_left):
            self.cluster.run("dlq", "replay", "--all", "--yes")
            self.wait_equal(lambda: len(self.cluster.dead_letters()), n_left)

        mart = DuckdbTarget(self)
        self.options["quality"] = [{"name": "few", "table": "line", "check": "row.n < 7"}]
        self.start(mart=mart)
        self.wait()
        self.source.sql("INSERT INTO line VALUES (10, 7), (11, 7), (12, 7);"
                        "INSERT INTO note VALUES (10, 7, 1), (12, 7, 1);"
                        "DELETE FROM orders WHERE id = 10;"
                        "UPDATE orders SET id = 200 WHERE id = 11")
        wait_until(lambda: self.assert_equal("orders") and not {
            ("10", "1"), ("11", "1")} & set(mart.rows("line", TABLES["line"])), "the first check")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 4)
        replay(4)
        self.options.clear()
        self.cluster.apply(self.definition())
        replay(0)
        self.wait()
        self.assert_equal()
        self.assert_quiet()

    def test_an_idle_mysql_has_begun_a_new_binlog_file(self):
        """The check's lookups wait for the end of the binlog, where no commit follows."""
        self.source = Mysql(self).database("shop")
        self.source.sql(SCHEMA)
        self.targets, self.cluster = {"mart": DuckdbTarget(self)}, Cluster(self)
        self.cluster.apply(self.definition())
        self.wait()
        self.write("INSERT INTO customer VALUES (1, 'a'); INSERT INTO orders VALUES (10, 1)")
        self.write("DELETE FROM customer; FLUSH LOCAL BINARY LOGS")

    def test_the_wait_names_tables_that_are_left_out(self):
        self.source.sql("CREATE TABLE visit (id int PRIMARY KEY) ENGINE = MyISAM")
        self.start(mart=DuckdbTarget(self))
        self.assertRegex(self.wait().stderr, r"sync s does not replicate table \S*visit")


if __name__ == "__main__":
    main()
