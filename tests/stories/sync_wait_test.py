"""`synodctl sync wait` and its hold, judged by reading the targets directly."""

import json
import os
import random
import signal
import subprocess
import threading
from pathlib import Path

from harness import SEED, Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.systems import Duckdb

SCHEMA = """
CREATE TABLE account (id int PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE entry (id int PRIMARY KEY, amount int NOT NULL, memo text);
CREATE TABLE head (id int PRIMARY KEY, n int NOT NULL)"""
# At a transaction boundary, the first two are equal, and so are the last two.
TOTALS = """SELECT (SELECT n FROM head) AS a, (SELECT count(*) FROM entry) AS b,
    (SELECT sum(balance) FROM account) AS c, (SELECT coalesce(sum(amount), 0) FROM entry) AS d"""
# The job runs until the test creates the file `done`.
JOB = "echo $$ > pid.new; mv pid.new pid; while [ ! -e done ]; do sleep 0.05; done"


class Writer(threading.Thread):
    """Books entries. With `large`, some transactions take several log entries."""

    def __init__(self, story, db, large=False):
        super().__init__()
        self.db, self.large, self.committed = db, large, int(db.value("SELECT n FROM head"))
        self.stopping = threading.Event()
        self.start()
        story.writers.append(self)

    def run(self):
        rng = random.Random(SEED)
        while not self.stopping.wait(0.01):
            count, memo = (40, "x" * 30000) if self.large and rng.random() < 0.03 else (1, "")
            amount, n = rng.randrange(1, 100), self.committed
            rows = ", ".join(f"({n + i + 1}, {amount}, '{memo}')" for i in range(count))
            self.db.sql(f"BEGIN; UPDATE head SET n = {n + count}; INSERT INTO entry VALUES {rows};"
                        f"UPDATE account SET balance = balance + {amount * count} "
                        f"WHERE id = {rng.randrange(1, 4)}; COMMIT")
            self.committed = n + count

    def advance(self, count=30):
        goal = self.committed + count
        wait_until(lambda: self.committed >= goal, "more transactions")

    def stop(self):
        self.stopping.set()
        self.join()


class SyncWait(Story):
    def setUp(self):
        super().setUp()
        self.writers = []

    def tearDown(self):
        """The cleanups close the writers' sessions, so it must come first."""
        for writer in self.writers:
            writer.stop()

    def start(self, source=None, nodes=1, keys="", intervals=False, rows=0, wait=True):
        self.server = Postgres(self)
        self.source = source or self.server.database("shop")
        self.replica = self.server.database("replica")
        for db in self.source, self.replica:
            db.sql(SCHEMA)
        self.source.sql("INSERT INTO account VALUES (1, 0), (2, 0), (3, 0);"
                        f"INSERT INTO head VALUES (1, {rows})")
        if rows:
            self.source.sql(f"INSERT INTO entry SELECT generate_series(1, {rows}), 0")
        self.targets = {"replica": self.replica.connection()}
        self.duckdb = intervals and Duckdb(self, "duckdb")
        if intervals:
            self.duckdb.path = self.dir / "mart.duckdb"
            self.targets["mart"] = json.dumps({
                "type": "duckdb", "path": str(self.duckdb.path), "every": "1h",
                "library": str(Duckdb.HOME / "lib/libduckdb.so"), "deletes": "remove"})
            self.targets["files"] = json.dumps({
                "type": "files", "path": str(self.dir / "files"), "format": "ndjson",
                "every": "1h"})
            (self.dir / "files").mkdir()
        self.cluster = Cluster(self, nodes)
        self.cluster.apply(self.definition(keys), wait=wait)

    def definition(self, keys):
        connections = {"shop": self.source.connection(), **self.targets}
        return ("synod: 1\nconnections:\n" +
                "".join(f"  {name}: {text}\n" for name, text in connections.items()) +
                f"syncs:\n  books: {{ from: shop, to: [{', '.join(self.targets)}], "
                f"tables: [account, entry, head], {keys} }}\n")

    def position(self):
        """Asserts that all targets are at the same source transaction, and returns the
        number of entries that the source had then."""
        totals = [int(x) for x in self.replica.sql(TOTALS)[0]]
        self.assertEqual(totals[0::2], totals[1::2])
        if self.duckdb:
            row, = self.duckdb.sql("USE public;" + TOTALS, "-readonly")
            self.assertEqual([int(x) for x in row.values()], totals)
            ids = {json.loads(line)["id"] for path in (self.dir / "files").rglob("*.ndjson")
                   if "entry" in str(path.parent) for line in path.read_text().splitlines()}
            self.assertEqual(len(ids), totals[0])
        return totals[0]

    def wait(self, *args, code=0):
        done = self.cluster.run("sync", "wait", "books", *args, cwd=self.dir)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def spawn_wait(self, *args):
        endpoints = ",".join(f"ipc://{self.dir}/{n}.sock" for n in self.cluster.names)
        (self.dir / "wait.log").unlink(missing_ok=True)
        return self.spawn("wait", [SYNODCTL, "sync", "wait", "books", *args], cwd=self.dir,
                          env={**os.environ, "SYNODCTL_ENDPOINT": endpoints,
                               "XDG_CONFIG_HOME": self.dir})

    def output(self):
        return (self.dir / "wait.log").read_text()

    def hold(self):
        """Returns the holder once its job runs."""
        for name in "pid", "done":
            (self.dir / name).unlink(missing_ok=True)
        holder = self.spawn_wait("--hold", "--", "sh", "-c", JOB)
        wait_until(lambda: (self.dir / "pid").exists() or holder.poll() is not None, "the job")
        self.assertIsNone(holder.poll(), self.output())
        return holder

    def finish(self, holder, code=0):
        (self.dir / "done").touch()
        self.assertEqual(holder.wait(120), code, self.output())

    def is_job_running(self):
        stat = Path(f"/proc/{(self.dir / 'pid').read_text().strip()}/stat")
        try:
            return ") Z " not in stat.read_text()
        except OSError:
            return False

    def await_capture(self, writer):
        """Waits until the change log has more transactions than it had."""
        writer.advance()
        lsn = self.source.value("SELECT pg_current_wal_lsn()")
        wait_until(lambda: self.source.value(
            f"SELECT bool_and(confirmed_flush_lsn >= '{lsn}') FROM pg_replication_slots") == "t",
            "the slot to advance")

    def check_hold(self, writer):
        before = writer.committed
        holder = self.hold()
        held = self.position()
        self.assertGreaterEqual(held, before)
        self.await_capture(writer)
        self.assertEqual(self.position(), held)
        return holder, held

    def leader(self):
        return next(node["name"] for node in self.cluster.ctl("node", "list")["result"]
                    if node["state"] == "leader")

    def test_short_all_targets_stop_at_one_transaction(self):
        self.start(intervals=True, rows=3000, wait=False)
        writer = Writer(self, self.source, large=True)
        for _ in range(3):
            self.finish(self.check_hold(writer)[0])
        writer.advance()
        writer.stop()
        row, = self.cluster.ctl("sync", "wait", "books")["result"]
        self.assertEqual(self.position(), writer.committed)
        self.assertEqual(sorted(row["targets"]), ["files", "mart", "replica"])

    def test_short_the_exit_code_is_that_of_the_job_unless_the_hold_is_lost(self):
        self.start()
        writer = Writer(self, self.source)
        self.assertEqual(self.wait("--hold", "--", "echo", "-n", "out").stdout, "out")
        done = self.wait("-o", "json", "--hold", "--", "sh", "-c", "echo out; exit 42", code=42)
        self.assertIn("exited with 42", json.loads(done.stdout)["error"]["text"])
        self.wait("--hold", "--", "./missing", code=127)
        self.wait("--hold", code=2)
        self.wait("--", "touch", "ran", code=2)

        holder = self.hold()
        self.assertIn("books is held while a job", self.cluster.run("status", "-o", "table").stdout)
        self.assertIn("which holds the sync",
                      self.wait("--wait", "1s", "--hold", "--", "touch", "ran", code=7).stderr)
        holder.terminate()
        self.assertEqual(holder.wait(120), 128 + signal.SIGTERM)

        holder = self.hold()
        self.cluster.ctl("sync", "resume", "books")
        self.finish(holder, code=4)
        self.assertIn("did not stay held", self.output())
        writer.stop()
        self.wait()
        self.assertEqual(self.position(), writer.committed)
        self.assertFalse((self.dir / "ran").exists())

    def test_batches_are_written_at_once(self):
        self.start(keys="batch_every: 24h")
        writer = Writer(self, self.source, large=True)
        for _ in range(3):
            self.finish(self.check_hold(writer)[0])
            before = writer.committed
            self.wait()
            self.assertGreaterEqual(self.position(), before)

    def check_source(self, source):
        self.start(source)
        writer = Writer(self, self.source, large=True)
        for _ in range(3):
            before = writer.committed
            holder = self.hold()
            held = self.position()
            self.assertGreaterEqual(held, before)
            writer.advance(100)
            self.assertEqual(self.position(), held)
            self.finish(holder)

    def test_from_mariadb(self):
        self.check_source(Mariadb(self).database("shop"))

    def test_from_sqlite(self):
        self.check_source(Sqlite(self, "shop"))

    def test_virtual_tables_are_named(self):
        shop, replica = Sqlite(self, "shop"), Sqlite(self, "replica")
        table = "CREATE TABLE {} (id integer PRIMARY KEY)"
        shop.sql("CREATE VIRTUAL TABLE diary USING fts5(body);"
                 "CREATE VIRTUAL TABLE unwanted USING fts5(body)")
        for db in shop, replica:
            db.sql(table.format("note"))
        self.cluster = Cluster(self)
        text = (f"synod: 1\nconnections:\n  shop: {shop.connection()}\n"
                f"  replica: {replica.connection()}\nsyncs:\n"
                "  books: { from: shop, to: replica, tables: all, except: [unwanted] }\n")
        self.assertRegex(self.cluster.plan(text).stdout, "diary.*virtual table")
        self.cluster.apply(text)
        self.assertIn("does not replicate table diary;", self.wait().stderr)
        self.cluster.ctl("verify", "run", "books")

        # The revision for a new table keeps the warning.
        for db in replica, shop:
            db.sql(table.format("later"))
        shop.sql("INSERT INTO later VALUES (1)")
        wait_until(lambda: replica.sql("SELECT * FROM later"), "the new table")
        self.assertIn("does not replicate table diary;", self.wait().stderr)
        self.assertNotIn("diary is excluded", self.cluster.logs())

    def test_a_migration_is_awaited(self):
        self.start(keys="schema: mirror", rows=500)
        for change in ("ADD COLUMN a int; UPDATE entry SET a = id",
                       "ADD COLUMN b int DEFAULT 3; UPDATE entry SET b = 4 WHERE id = 1",
                       "RENAME COLUMN a TO c; UPDATE entry SET c = -c",
                       "ALTER COLUMN c TYPE bigint; UPDATE entry SET c = 5000000000"):
            self.source.sql(f"ALTER TABLE entry {change}")
            self.wait()
            query = "SELECT to_jsonb(entry) FROM entry ORDER BY id"
            self.assertEqual(self.replica.sql(query)[:2], self.source.sql(query)[:2])
            self.assertTrue(self.replica.sql(query) == self.source.sql(query))
        # The target keeps a dropped column until an operator approves, which delays no row.
        self.source.sql("ALTER TABLE entry DROP COLUMN b; UPDATE entry SET c = 7")
        self.wait()
        self.assertEqual(self.replica.sql("SELECT DISTINCT c FROM entry"), [("7",)])

    def test_a_hold_outlasts_its_lease_the_leader_and_the_owners(self):
        self.start(nodes=3, intervals=True)
        writer = Writer(self, self.source, large=True)
        holder, held = self.check_hold(writer)
        for target in self.targets:
            self.cluster.restart_owner(f"books/{target}/apply")
            self.cluster.restart(self.leader())
            self.cluster.wait_running()
            self.await_capture(writer)
            self.assertEqual(self.position(), held)
        writer.stop()
        self.wait("--wait", "35s", code=7)
        self.assertEqual({task["state"] for task in self.cluster.tasks()}, {"running"})
        self.assertEqual(self.position(), held)
        self.finish(holder)
        self.wait()
        self.assertEqual(self.position(), writer.committed)

    def test_a_wait_outlasts_the_leader_and_the_owner(self):
        self.start(nodes=3)
        writer = Writer(self, self.source, large=True)
        self.wait()
        self.replica.sql("BEGIN; LOCK head")
        writer.advance()
        before = writer.committed
        holder = self.spawn_wait("--hold", "--", "sh", "-c", JOB)
        wait_until(lambda: "the backlog of replica" in self.output(), "a progress note")
        self.cluster.restart(self.leader())
        self.cluster.kill(self.cluster.owner("books/replica/apply"))
        self.assertFalse((self.dir / "pid").exists())
        self.replica.sql("COMMIT")
        wait_until((self.dir / "pid").exists, "the job")
        held = self.position()
        self.assertGreaterEqual(held, before)
        self.await_capture(writer)
        self.assertEqual(self.position(), held)
        self.finish(holder)

    def test_the_hold_of_a_killed_or_frozen_holder_expires(self):
        self.start()
        for number in signal.SIGKILL, signal.SIGSTOP:
            holder = self.hold()
            self.source.sql("UPDATE account SET balance = 0;"
                            f"INSERT INTO entry VALUES ({number}, 0, ''); UPDATE head SET n = n + 1")
            holder.send_signal(number)
            self.wait_equal(self.position, int(self.source.value("SELECT n FROM head")))
            self.assertEqual(self.is_job_running(), number == signal.SIGSTOP)
        (self.dir / "done").touch()
        wait_until(lambda: not self.is_job_running(), "the job to succeed")
        holder.send_signal(signal.SIGCONT)
        self.finish(holder, code=4)
        events = self.cluster.ctl("events", "--type", "sync_hold_lost")["result"]
        self.assertEqual(len(events), 2)

    def test_a_resynchronization_is_awaited(self):
        self.start(rows=20000, wait=False)
        self.wait()
        self.assertEqual(self.position(), 20000)
        self.cluster.kill("n1")
        wait_until(lambda: self.source.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"), "the slot")
        writer = Writer(self, self.source)
        writer.advance()
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.finish(self.check_hold(writer)[0])

    def refusal(self):
        """Returns the message, which must be the same with and without a job."""
        message = self.wait(code=5).stderr.splitlines()[-2]
        self.assertIn(message, self.wait("--hold", "--", "touch", "ran", code=5).stderr)
        self.assertFalse((self.dir / "ran").exists())
        return message

    def test_it_fails_while_an_operator_is_needed(self):
        self.start()
        self.wait()
        self.replica.sql("ALTER TABLE entry ADD CONSTRAINT small CHECK (amount < 1000)")
        self.source.sql("INSERT INTO entry VALUES (1, 1000, ''); UPDATE head SET n = 1;"
                        "UPDATE account SET balance = 1000 WHERE id = 1")
        self.assertRegex(self.refusal(), "entry are in the dead-letter queue")
        self.replica.sql("ALTER TABLE entry DROP CONSTRAINT small")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait()
        self.assertEqual(self.position(), 1)

        self.replica.sql("ALTER TABLE entry RENAME TO away")
        self.source.sql("INSERT INTO entry VALUES (2, 0, ''); UPDATE head SET n = 2")
        self.assertRegex(self.refusal(), "entry is held for replica")
        self.replica.sql("ALTER TABLE away RENAME TO entry")
        wait_until(lambda: self.wait(), "the retry of the table")
        self.assertEqual(self.position(), 2)

        for flags, text in ([], "it is paused"), (["--table", "head"], "head is paused"):
            self.cluster.ctl("sync", "pause", "books", "--yes", *flags)
            self.assertIn(text, self.refusal())
            self.cluster.ctl("sync", "resume", "books", *flags)
            self.wait()
        self.cluster.apply(self.definition("mode: shadow"))
        self.assertIn("shadow mode", self.refusal())

    def test_a_bidirectional_sync_can_be_awaited_but_not_held(self):
        sides = Sqlite(self, "a"), Sqlite(self, "b")
        for db in sides:
            db.sql(SCHEMA)
        self.cluster = Cluster(self)
        self.cluster.apply(
            f"synod: 1\nconnections: {{ a: {sides[0].connection()}, b: {sides[1].connection()} }}\n"
            "syncs: { books: { between: [a, b], tables: all } }\n")
        for i, db in enumerate(sides):
            db.sql(f"INSERT INTO head VALUES ({i}, 0)")
        self.wait()
        self.assertEqual([len(db.sql("SELECT * FROM head")) for db in sides], [2, 2])
        self.assertIn("cannot be held", self.wait("--hold", "--", "true", code=2).stderr)


if __name__ == "__main__":
    main()
