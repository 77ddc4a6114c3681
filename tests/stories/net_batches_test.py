"""Net batches on real databases: constraints, kill -9 and dead letters."""

import datetime
import re
from collections import Counter

from harness import (Cluster, Mariadb, Postgres, SqlError, Sqlite, Story, main,
                     wait_until)

SCHEMA = """
CREATE TABLE customer (id integer PRIMARY KEY, email varchar(40) NOT NULL UNIQUE,
  points integer NOT NULL, photo {text});
CREATE TABLE invoice (id integer PRIMARY KEY, customer_id integer NOT NULL,
  amount integer NOT NULL, FOREIGN KEY (customer_id) REFERENCES customer (id)
  ON DELETE CASCADE ON UPDATE CASCADE);
CREATE TABLE line (id integer PRIMARY KEY, invoice_id integer,
  quantity integer NOT NULL, FOREIGN KEY (invoice_id) REFERENCES invoice (id)
  ON DELETE SET NULL ON UPDATE CASCADE);
CREATE TABLE visit (page integer NOT NULL)
"""
QUERIES = ["SELECT * FROM customer ORDER BY id", "SELECT * FROM invoice ORDER BY id",
           "SELECT * FROM line ORDER BY id", "SELECT * FROM visit ORDER BY page"]
TASK = "copy/dst/apply"
ROWS, LAST = 30, 1500


def closed_window():
    hour = datetime.datetime.now(datetime.timezone.utc).hour
    return f"batch_window: {(hour + 6) % 24:02}:00-{(hour + 7) % 24:02}:00"


class NetBatches(Story):
    def create(self, src, dst):
        """Fills both sides. Shortly after an initial load from MariaDB, a
        cascade would start a resynchronization and hide errors."""
        self.src, self.dst = src, dst
        for db in src, dst:
            kind = getattr(getattr(db, "server", None), "TYPE", "sqlite")
            db.sql(SCHEMA.format(text="longtext" if kind == "mariadb" else "text"))
            if kind == "postgresql":
                db.sql("ALTER TABLE visit REPLICA IDENTITY FULL")
            ids = range(1, ROWS + 1)
            db.sql("INSERT INTO customer VALUES " + ",".join(
                f"({i}, 'c{i}', 0, NULL)" for i in ids))
            db.sql("INSERT INTO invoice VALUES " + ",".join(f"({i}, {i}, 0)" for i in ids))
            db.sql("INSERT INTO line VALUES " + ",".join(
                f"({i}, NULL, 0)" for i in range(1, LAST + 1)))

    def definition(self, settings, sides="from: src\n    to: dst"):
        return f"""
synod: 1
connections:
  src: {self.src.connection()}
  dst: {self.dst.connection()}
syncs:
  copy:
    {sides}
    tables: [customer, invoice, line, visit]
    reconcile: off
    initial: {{ load: none }}
    {settings}
"""

    def start(self, src, dst, settings, size=1):
        self.create(src, dst)
        self.cluster = Cluster(self, size)
        self.cluster.apply(self.definition(settings))
        wait_until(lambda: self.show()["sync"][0]["state"] == "running")

    def rows(self, db):
        return [db.sql(query) for query in QUERIES]

    def differences(self, expected):
        """A few rows that only one side has. A full diff would take minutes."""
        return [str(row)[:80] for ours, theirs in zip(self.rows(self.dst), expected)
                for row in (Counter(ours) - Counter(theirs)) +
                (Counter(theirs) - Counter(ours))][:10]

    def wait_level(self):
        expected = self.rows(self.src)
        self.wait_equal(lambda: self.differences(expected), [])

    def show(self):
        return self.cluster.ctl("sync", "show", "copy")["summary"]

    def metric(self, name):
        return sum(float(value) for node in self.cluster.processes for value in
                   re.findall(rf"^{name}{{.*}} (\S+)$",
                              self.cluster.run("metrics", node=node).stdout, re.M))

    def events(self):
        return self.cluster.run("events", "-n", "1000", "-o", "tsv").stdout

    def write_now(self, read=None):
        """Asks for batches until the capture has delivered everything."""
        def is_level():
            self.cluster.ctl("sync", "batch", "copy")
            return read() if read else self.rows(self.dst) == self.rows(self.src)
        wait_until(is_level, "the batch")

    def random_statement(self, n):
        a, b = (self.random.randint(1, ROWS + 5) for _ in range(2))
        return self.random.choices(*zip(
            (f"UPDATE customer SET points = {n} WHERE id = {a}", 30),
            (f"UPDATE invoice SET amount = {n} WHERE id = {a}", 30),
            (f"UPDATE line SET quantity = {n} WHERE id = {a}", 30),
            (f"UPDATE customer SET email = 'c{b}' WHERE id = {a}", 6),
            (f"UPDATE customer SET email = 'x{n}' WHERE id = {a}", 3),
            (f"UPDATE invoice SET customer_id = {b} WHERE id = {a}", 5),
            (f"UPDATE line SET invoice_id = {b} WHERE id = {a}", 8),
            (f"UPDATE customer SET id = {b} WHERE id = {a}", 2),
            (f"UPDATE invoice SET id = {b} WHERE id = {a}", 2),
            (f"DELETE FROM customer WHERE id = {a}", 1),
            (f"DELETE FROM invoice WHERE id = {a}", 1),
            (f"INSERT INTO customer VALUES ({a}, 'c{b}', 0, NULL)", 8),
            (f"INSERT INTO invoice VALUES ({a}, {b}, 0)", 8),
            (f"INSERT INTO visit VALUES ({a})", 2),
            (f"DELETE FROM visit WHERE page = {a}", 1)))[0]

    def churn(self, count):
        for n in range(count):
            try:
                self.src.sql(self.random_statement(n))
            except SqlError as error:
                self.assertRegex(str(error), "(?i)duplicate|foreign key")

    def kill_in_a_batch(self, server, is_blocked):
        """The last row is locked, so the batch stops with the rest written."""
        self.start(server.database("src"), server.database("dst"),
                   closed_window(), size=3)
        before = self.rows(self.dst)
        self.churn(500)
        # Random cascades and key changes can prevent most merges. These updates always merge.
        for quantity in range(1, 103):
            self.src.sql(f"UPDATE line SET quantity = {quantity} WHERE id = 99")
        photo = "%030x" % self.random.getrandbits(120)
        self.src.sql(f"INSERT INTO customer VALUES (99, 'big', 0, repeat('{photo}', 70000));"
                     "UPDATE customer SET points = 1 WHERE id = 99")
        for first in range(100, LAST, 100):
            self.src.sql(f"UPDATE line SET quantity = 7 WHERE id > {first}"
                         f" AND id <= {first + 100}")
        self.src.sql(f"UPDATE line SET quantity = 8 WHERE id = {LAST}")
        self.wait_captured()
        self.assertFalse(self.differences(before))
        self.assertEqual(self.cluster.run("check", "sync", "copy").returncode, 0)

        self.dst.sql(f"BEGIN; SELECT * FROM line WHERE id = {LAST} FOR UPDATE")
        owner = self.cluster.owner(TASK)
        self.cluster.ctl("sync", "batch", "copy")
        wait_until(lambda: server.admin.value(is_blocked) != "0", "the lock wait")
        self.cluster.kill(owner)
        # The old session may hold a COMMIT until the next owner ends it.
        wait_until(lambda: any(
            t["name"] == TASK and t["node"] not in (owner, None, "") and
            t["state"] != "starting" for t in self.cluster.tasks()), "the next owner")
        self.assertFalse(self.differences(before))
        self.dst.sql("ROLLBACK")
        # The next owner finds the request in the change log.
        self.wait_level()
        wait_until(lambda: self.metric("synod_netted_changes_total") > 100)
        self.assertNotIn("net_batch_abandoned", self.events())
        self.assertEqual(self.cluster.dead_letters(), [])

    def wait_captured(self):
        """`log rows` shows only the first rows of an entry, so this repeats."""
        def is_captured():
            self.src.sql("INSERT INTO line VALUES (424242, NULL, 0);"
                         "DELETE FROM line WHERE id = 424242")
            return "424242" in self.cluster.run("log", "rows", "-n", "50").stdout
        wait_until(is_captured, "the capture")

    def test_postgres_is_killed_in_a_batch(self):
        self.kill_in_a_batch(Postgres(self), "SELECT count(*) FROM pg_locks WHERE NOT granted")

    def test_mariadb_is_killed_in_a_batch(self):
        self.kill_in_a_batch(Mariadb(self), "SELECT variable_value FROM information_schema."
                             "global_status WHERE variable_name = 'INNODB_ROW_LOCK_CURRENT_WAITS'")

    def test_unreported_cascades_reach_sqlite_at_intervals(self):
        self.start(Mariadb(self).database("src"), Sqlite(self, "dst"), "batch_every: 1s")
        for _ in range(3):
            self.churn(600)
            self.wait_level()
        self.assertGreater(self.metric("synod_netted_changes_total"), 0)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_a_row_returns_after_an_unreported_cascade(self):
        self.start(Mariadb(self).database("src"), Sqlite(self, "dst"),
                   "batch_every: 1h\n    " + closed_window())
        for statement in ("UPDATE line SET quantity = 1 WHERE id = 34",
                          "DELETE FROM customer WHERE id = 4",
                          "INSERT INTO invoice VALUES (4, 5, 0)",
                          "UPDATE line SET invoice_id = 4 WHERE id = 34"):
            self.src.sql(statement)
        wait_until(lambda: "invoice_id=4" in self.cluster.run(
            "log", "rows", "-n", "100", "-o", "wide").stdout, "the capture")

        self.write_now()

    def test_what_cannot_be_netted_is_written_in_order(self):
        server = Postgres(self)
        rule = "quality: [{ name: sane, table: invoice, check: row.amount >= 0, on_fail: dlq }]"
        self.start(server.database("src"), server.database("dst"),
                   closed_window() + "\n    " + rule)
        self.assertRegex(self.cluster.run("sync", "show", "copy", "-o", "table").stdout,
                         r"batches  every 1m.*UTC; the next is due at \d{4}-")
        self.assertEqual(self.show()["batches"][0]["every_s"], 60)

        # A version that a later one replaces is never checked.
        self.src.sql("UPDATE invoice SET amount = -1 WHERE id = 1;"
                     "UPDATE invoice SET amount = 1 WHERE id = 1")
        self.write_now()
        self.assertNotIn("net_batch_abandoned", self.events())

        self.dst.sql("ALTER TABLE customer ADD CONSTRAINT few CHECK (points < 100)")
        self.src.sql("UPDATE customer SET points = 100 WHERE id = 1;"
                     "UPDATE invoice SET amount = -2 WHERE id = 2;"
                     "UPDATE customer SET points = 5 WHERE id = 2")
        self.write_now(lambda: self.dst.value("SELECT points FROM customer WHERE id = 2") == "5")
        self.assertIn("net_batch_abandoned", self.events())
        self.assertEqual(len(self.cluster.dead_letters()), 2)

        self.src.sql("UPDATE customer SET points = 101 WHERE id = 1;"
                     "UPDATE invoice SET amount = 2 WHERE id = 2;"
                     "UPDATE customer SET points = 6 WHERE id = 2")
        self.write_now(lambda: self.dst.value("SELECT points FROM customer WHERE id = 2") == "6")
        self.dst.sql("ALTER TABLE customer DROP CONSTRAINT few")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")

        self.src.sql("UPDATE line SET quantity = 1; TRUNCATE line;"
                     "INSERT INTO line VALUES (1, 1, 1); UPDATE line SET quantity = 2")
        self.src.sql("UPDATE invoice SET amount = 3")
        for db in self.dst, self.src:
            db.sql("ALTER TABLE invoice ADD paid integer")
        self.src.sql("UPDATE invoice SET paid = id; UPDATE invoice SET amount = 4")
        self.write_now()
        self.wait_equal(self.cluster.dead_letters, [])

    def reject_a_row(self):
        self.dst.sql("ALTER TABLE customer ADD CONSTRAINT few CHECK (points < 100) NOT VALID")
        self.src.sql("UPDATE customer SET points = 100 WHERE id = 1")

    def replay_after_the_fix(self):
        self.dst.sql("ALTER TABLE customer DROP CONSTRAINT few")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_level()

    def test_short_a_replay_follows_a_retry_that_has_just_failed(self):
        """The replay must precede the next checkpoint, so this tries several times."""
        self.start(Sqlite(self, "src"), Postgres(self).database("dst"), "")
        for points in range(101, 105):
            self.reject_a_row()
            wait_until(self.cluster.dead_letters)
            self.src.sql(f"UPDATE customer SET points = {points} WHERE id = 1")
            wait_until(lambda: f"c1, {points}," in str(self.cluster.dead_letters()), "the retry")
            self.replay_after_the_fix()
            self.wait_equal(self.cluster.dead_letters, [])

    def test_short_a_replay_releases_a_retry_that_waits_for_a_batch(self):
        self.start(Sqlite(self, "src"), Postgres(self).database("dst"), closed_window())
        self.reject_a_row()
        self.write_now(self.cluster.dead_letters)
        self.src.sql("UPDATE customer SET points = 101 WHERE id = 1")
        self.wait_captured()
        self.cluster.ctl("sync", "batch", "copy")
        wait_until(lambda: "\tletters\t" in self.cluster.run(
            "log", "tail", "-n", "100").stdout, "the retry")
        self.replay_after_the_fix()

    def test_a_target_that_was_down_falls_back(self):
        server = Postgres(self)
        self.start(Postgres(self).database("src"), server.database("dst"),
                   "breaker: { probe: 1s, fallback: { behind: 1s } }")
        self.dst.sql("CHECKPOINT")
        server.crash()
        self.churn(500)
        self.src.sql("SELECT pg_sleep(2)")  # Makes the backlog older than `behind`.
        server.start()
        self.wait_level()
        wait_until(lambda: self.metric("synod_netted_changes_total") > 0)

    def test_the_plan_says_what_is_not_netted(self):
        self.create(Sqlite(self, "src"), Sqlite(self, "dst"))
        self.cluster = Cluster(self)

        def plan(*args):
            done = self.cluster.plan(self.definition(*args))
            return " ".join((done.stdout + done.stderr).split())
        self.assertIn("not its net changes, because it has no key", plan("batch_every: 15m"))
        self.assertIn("two different times of day", plan("batch_window: night"))
        for key in "batch_every: 15m", "breaker: { fallback: { behind: 1m } }":
            self.assertIn("only for one-way syncs", plan(key, "between: [src, dst]"))
        self.cluster.apply(self.definition(""))
        self.assertIn("has no batch_every", self.cluster.run("sync", "batch", "copy").stderr)


if __name__ == "__main__":
    main()
