"""Queues, journals and results that are filled to their documented limits."""

import os
import socket
import subprocess

from harness import Cluster, Mariadb, Postgres, Sqlite, main, wait_until
from harness.cluster import SYNODCTL
from harness.limits import MIB, LimitStory, definition, series
from harness.replicas import catch_up, follow, promote, start_server
from harness.story import DEADLINE_S
from harness.systems import Mysql
from rest import JSON_LINES, PAGE, Rest

ONE_WAY = {"from": "a", "to": "b"}
NOW = "SELECT strftime('%Y-%m-%dT%H:%M:%fZ', 'now')"

HISTORY_REQUEST = b"\xda\x04"  # The tag of Request.history in proto/admin.proto.


def read_frame(stream):
    head = stream.read(9)
    assert len(head) == 9, "the connection was closed"
    return head + stream.read(int.from_bytes(head[1:], "big"))


class SlowPlan:
    """Runs `config plan --replay` through a relay, which stops when the node has
    opened the scan and the command asks for its first part."""

    def __init__(self, story, name):
        listener, node = socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)
        listener.bind(str(story.dir / f"{name}.sock"))
        listener.listen()
        listener.settimeout(DEADLINE_S)
        node.connect(str(story.dir / "n1.sock"))
        self.process = story.spawn(
            name, [SYNODCTL, "config", "plan", "-f", story.dir / "planned.json", "--replay", "1h"],
            env={**os.environ, "SYNODCTL_ENDPOINT": f"ipc://{listener.getsockname()}",
                 "SYNODCTL_CONTEXT": "", "XDG_CONFIG_HOME": story.dir})
        with listener:
            client = listener.accept()[0]
        for end in client, node:
            end.settimeout(DEADLINE_S)
        with client, node:
            self.client, self.node = client.makefile("rwb"), node.makefile("rwb")
        for end in self.client, self.node:
            story.addCleanup(end.close)
        self._send(self.node, self.client.read(8))
        self._send(self.client, self.node.read(8))
        # The message follows the length (9 bytes), the number (4) and the header (16).
        while not (request := read_frame(self.client))[29:].startswith(HISTORY_REQUEST):
            self._pass_on(request)
        self.held = request

    @staticmethod
    def _send(stream, data):
        stream.write(data)
        stream.flush()

    def _pass_on(self, request):
        self._send(self.node, request)
        self._send(self.client, read_frame(self.node))

    def finish(self):
        """Returns the exit code."""
        self._pass_on(self.held)
        while self.client.peek():
            self._pass_on(read_frame(self.client))
        return self.process.wait(DEADLINE_S)


class Queues(LimitStory):
    def start(self, sync, check="", body="text"):
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        for db, constraint in (self.a, ""), (self.b, check):
            db.sql("CREATE TABLE orders (id integer PRIMARY KEY, total integer, "
                   f"note {body}{constraint})")
        self.cluster = Cluster(self, node_lines=PAGE)
        self.cluster.apply(definition({"a": self.a, "b": self.b},
                                      s={**sync, "tables": ["orders"]}))

    def insert(self, count, first=1, total="i", note="'Please deliver order ' || i"):
        self.a.sql(f"INSERT INTO orders SELECT i, {total}, {note} FROM {series(count, first)}")

    def wait_full(self):
        wait_until(lambda: "queue accepts no more entries" in self.cluster.run("status").stdout,
                   "the target to stop")

    def n_letters(self):
        return len(self.cluster.run("dlq", "list", "--all", "-o", "name").stdout.split())

    def fill_queue(self, sync):
        self.start(sync, ", CHECK (total > 0)")
        self.insert(100_000, total="-i")
        self.insert(1, 200_000)
        self.wait_count(self.b, "orders", 1)
        self.assertEqual(self.n_letters(), 100_000)

    def test_dead_letters(self):
        self.fill_queue(ONE_WAY)
        self.insert(2, 300_000, total="i - 300000")
        self.wait_full()
        self.assertEqual(self.n_letters(), 100_000)
        self.wait_count(self.b, "orders", 1)

        self.cluster.ctl("dlq", "discard", "--all", "--yes")
        self.a.sql("UPDATE orders SET total = 1 WHERE total <= 0")
        self.wait_count(self.b, "orders", 100_003)

    def test_corrections_empty_a_full_queue(self):
        self.fill_queue(ONE_WAY)
        self.a.sql("UPDATE orders SET total = id")
        self.wait_count(self.b, "orders WHERE total = id", 100_001)
        self.wait_equal(self.n_letters, 0)

    def correct_after_the_stop(self, sync):
        """In the log, the corrections follow rows for which the queue has no room."""
        self.fill_queue(sync)
        self.insert(20_000, 300_000, total="-i")
        self.wait_full()
        self.a.sql("UPDATE orders SET total = id WHERE id > 10")
        # One replay takes 10,000 rows, and each has its own deadline.
        for count in range(10_000, 119_991, 10_000):
            wait_until(lambda: int(self.b.value("SELECT count(*) FROM orders")) >= count,
                       f"{count} rows in orders")
        self.wait_count(self.b, "orders WHERE total = id", 119_991)
        self.wait_equal(self.n_letters, 10)

    def test_corrections_release_a_stopped_replica(self):
        self.correct_after_the_stop(ONE_WAY)

    def test_corrections_release_a_stopped_bidirectional_side(self):
        self.correct_after_the_stop({"between": ["a", "b"]})

    def test_dead_letters_leave_room_in_a_small_state(self):
        self.start(ONE_WAY, ", CHECK (total > 0)")
        self.cluster.ctl("limit", "set", "state", "16MiB", "--yes")
        self.insert(60_000, total="-i")
        self.wait_full()
        self.assertIn(self.n_letters(), range(4000, 8000))
        self.a.sql("UPDATE orders SET total = id")
        wait_until(lambda: self.n_letters() > 12_000, "the reserve")
        self.cluster.ctl("limit", "set", "state", "256MiB", "--yes")
        self.wait_count(self.b, "orders WHERE total = id", 60_000)
        self.wait_equal(self.n_letters, 0)
        self.assertNotIn("store_full", self.cluster.logs())

    def test_status_counts_the_dead_letters_of_each_sync(self):
        def counts():
            return [sync["letters"] for sync in self.cluster.ctl("sync", "list")["result"]]

        self.start(ONE_WAY, ", CHECK (total > 0)")
        self.insert(12_000, total="-i")
        self.wait_equal(self.n_letters, 12_000)
        c = Sqlite(self, "c")
        c.sql("CREATE TABLE orders (id integer PRIMARY KEY, total integer CHECK (total > 0), note text)")
        self.cluster.apply(definition({"a": self.a, "c": c},
                                      t={"from": "a", "to": "c", "tables": ["orders"]}))
        self.wait_equal(self.n_letters, 24_000)
        self.assertEqual(sum(counts()), 24_000)
        self.assertAlmostEqual(counts()[1], 12_000, delta=50)

    def test_full_queue_is_rejected_again(self):
        def first_id():
            return int(self.cluster.run("dlq", "list", "-n", 1, "-o", "name").stdout)

        self.fill_queue(ONE_WAY)
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.insert(1, 200_001)
        self.wait_count(self.b, "orders", 2)
        wait_until(lambda: first_id() > 100_000, "the new dead letters")
        self.wait_equal(self.n_letters, 100_000)

    def test_bytes_of_dead_letters(self):
        self.start(ONE_WAY, ", CHECK (total > 0)", "blob")
        note = f"randomblob({MIB // 2 - 1024})"
        for first in range(1, 2049, 64):
            self.insert(64, first, "-i", note)
        self.insert(1, 5000, note="NULL")
        self.wait_count(self.b, "orders", 1)
        self.assertEqual(self.n_letters(), 2048)

        self.insert(5, 6000, "-i", note)
        self.insert(1, 7000, note="NULL")
        self.wait_full()
        self.wait_count(self.b, "orders", 1)
        self.cluster.ctl("dlq", "discard", "--all", "--yes")
        self.wait_count(self.b, "orders", 2)

    def test_short_rejected_large_transaction_is_not_a_loss(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db, check in (a, ""), (b, " CHECK (total > 0)"):
            db.sql("CREATE TABLE stock (id integer PRIMARY KEY);"
                   f"CREATE TABLE orders (id integer PRIMARY KEY, total integer{check}, note blob)")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b},
                                      s={**ONE_WAY, "tables": ["orders", "stock"]}))
        a.sql("INSERT INTO stock VALUES (1)")
        self.wait_count(b, "stock", 1)
        a.sql(f"INSERT INTO orders SELECT i, -i, randomblob({MIB // 2 - 1024}) FROM {series(64)}")
        a.sql("INSERT INTO stock VALUES (2)")
        self.wait_count(b, "stock", 2)

        # The repair of a real loss shows that the replica has been inspected.
        b.sql("DELETE FROM stock")
        self.wait_count(b, "stock", 2)
        wait_until(lambda: "resynchroniz" not in self.cluster.run("status").stdout, "the repair")
        self.assertNotIn("table orders", self.cluster.logs())
        self.assertEqual(self.n_letters(), 64)

    def test_resolved_conflicts(self):
        def ids():
            done = self.cluster.run("conflict", "list", "--all", "-o", "name")
            return sorted(map(int, done.stdout.split()))

        def collide(condition):
            self.cluster.kill("n1")
            self.a.sql(f"UPDATE orders SET total = -1 WHERE {condition}")
            self.b.sql(f"UPDATE orders SET total = -2 WHERE {condition}")
            self.cluster.start("n1")
            self.wait_count(self.a, "orders WHERE total = -1", 0)

        self.start({"between": ["a", "b"]})
        self.insert(100_001)
        self.wait_count(self.b, "orders", 100_001)
        collide("id <= 100000")
        self.assertTrue(ids() == list(range(1, 100_001)))
        collide("id > 100000")
        self.assertTrue(ids() == list(range(2, 100_002)))

    def test_differing_keys_and_api_responses(self):
        def verify(n_rows):
            self.b.sql(f"UPDATE orders SET total = 0 WHERE id <= {n_rows}")
            self.assert_refused(self.cluster.run("reconcile", "run", "s"), "differ")

        self.start(ONE_WAY)
        api = Rest(self.cluster, validates=False)
        self.insert(50_001)
        self.wait_count(self.b, "orders", 50_001)
        verify(24_000)
        self.assertEqual(len(api.rows("reconcile.report", limit=100_000)), 24_000)
        verify(50_001)
        api.call("reconcile.report", expect=422, limit=100_000)
        streamed = api.call("reconcile.report", headers={"Accept": JSON_LINES}, limit=100_000)
        self.assertEqual(len(streamed), 50_000)
        self.assertRegex(self.cluster.run("reconcile", "status").stdout, "50,?001")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_count(self.b, "orders WHERE total = 0", 0)

    def test_bytes_of_differing_keys(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            db.sql("CREATE TABLE page (url text NOT NULL PRIMARY KEY, views integer)")
        a.sql("INSERT INTO page SELECT 'https://example.com/' || hex(randomblob(190)), 1 "
              f"FROM {series(6000)}")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b}, s={**ONE_WAY, "tables": ["page"]}))
        self.wait_count(b, "page", 6000)
        b.sql("UPDATE page SET views = 0")
        self.assert_refused(self.cluster.run("reconcile", "run", "s"), "6,?000")
        listed = self.cluster.ctl("reconcile", "report", "--limit", 6000)["result"]
        # A record has some bytes besides its key.
        self.assertIn(len(listed), range(2 * MIB // 450, 2 * MIB // 400))

    def test_short_page_of_the_api(self):
        self.start(ONE_WAY, ", CHECK (total > 0)")
        api = Rest(self.cluster, validates=False)
        self.insert(1001, total="-i")
        self.wait_equal(self.n_letters, 1001)
        self.assertEqual(len(api.rows("dlq.list", count=1000)), 1000)
        api.call("dlq.list", expect=400, count=1001)

    def test_rows_of_a_restore(self):
        def restore(count):
            return self.cluster.run("restore", "--table", "orders", "--at", moment,
                                    "--where", f"id <= {count}", "--yes", timeout=900)

        self.start({"between": ["a", "b"]}, body="blob")
        note = f"randomblob({500 * 1024})"
        self.insert(263, note=note)
        self.wait_count(self.b, "orders", 263)
        moment = self.a.value(NOW)
        wait_until(lambda: self.a.value(NOW) > moment, "the next millisecond")
        self.a.sql(f"UPDATE orders SET total = 0, note = {note}")
        self.wait_count(self.b, "orders WHERE total = 0", 263)
        self.assert_refused(restore(263), "do not fit into the repair journal")
        self.wait_count(self.b, "orders WHERE total = 0", 263)
        done = restore(261)
        self.assertEqual(done.returncode, 0, done.stderr)
        for db in self.a, self.b:
            self.wait_count(db, "orders WHERE total = id", 261)

    def test_rows_of_an_erasure(self):
        def erase(text):
            path = self.dir / "keys.csv"
            path.write_text(text)
            return self.cluster.run("erase", "--table", "orders", "-f", path, "--yes",
                                    "--wait", "10m", timeout=900)

        self.start(ONE_WAY)
        self.insert(1_000_001, note="NULL")
        self.wait_count(self.b, "orders", 1_000_001)
        keys = "".join(f"{key}\n" for key in range(1, 1_000_001))
        self.assert_refused(erase(keys + "1000001\n"), "1000000")
        self.assert_refused(erase(keys.ljust(7 * MIB + 1, "\n")), "file is too large")
        done = erase(keys.ljust(7 * MIB, "\n"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.wait_count(self.b, "orders", 1)

    def test_concurrent_history_commands(self):
        def history():
            return self.cluster.run("history", "--table", "orders", "--key", 1)

        self.start(ONE_WAY)
        self.insert(1000)
        self.wait_count(self.b, "orders", 1000)
        planned = self.dir / "planned.json"
        planned.write_text(definition({"a": self.a, "b": self.b}, s={
            **ONE_WAY, "tables": [{"table": "orders", "where": {"a": "total > 10"}}]}))
        plans = [SlowPlan(self, f"plan{i}") for i in range(3)]
        self.assertIn("Please deliver order 1", history().stdout)
        plans.append(SlowPlan(self, "plan3"))
        self.assert_refused(history(), "4 scans of the change log are already running")
        self.assert_refused(self.cluster.run("config", "plan", "-f", planned, "--replay", "1h"),
                            "4 scans of the change log are already running")
        self.assertEqual([plan.finish() for plan in plans], [0] * 4)
        self.assertIn("Please deliver order 1", history().stdout)

    def test_dead_letters_that_alerts_count(self):
        def wait_alert(text):
            wait_until(lambda: text in self.cluster.run("events").stdout, text)

        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for table in "orders", "refunds":
            a.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, total integer)")
            b.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, total integer CHECK (total > 0))")
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"a": a, "b": b}, orders={**ONE_WAY, "tables": ["orders"]},
            refunds={**ONE_WAY, "tables": ["refunds"],
                     "alerts": {"dlq_warn": 1, "dlq_crit": 2, "fire_after": "0s"}}))
        a.sql(f"INSERT INTO orders SELECT i, -i FROM {series(9999)}")
        self.wait_equal(self.n_letters, 9999)
        a.sql("INSERT INTO refunds VALUES (1, -1)")
        wait_alert("the dead-letter queue has 1 change")
        self.assertNotIn("has 2 changes", self.cluster.run("events").stdout)
        # This is the first dead letter that is counted by a sample.
        a.sql("INSERT INTO refunds VALUES (2, -2)")
        self.wait_equal(self.n_letters, 10_001)
        wait_alert("the dead-letter queue has 2 changes")

    def test_rows_with_digests_in_a_backup(self):
        def caveat(name):
            done = self.cluster.ctl("backup", "create", self.dir / name, timeout=900)
            text = done["result"][0]["caveat"]
            if "took more than 60 s" in (text or ""):
                self.skipTest("this machine cannot read the rows within the minute")
            return text

        # Each row takes two of the 8,388,608 digests, and the table takes one.
        n_rows = (4 << 20) - 1
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in self.a, self.b:
            db.sql("CREATE TABLE orders (id integer PRIMARY KEY, total integer, note text);"
                   f"INSERT INTO orders SELECT i, i % 997, 'Order ' || i FROM {series(n_rows)}")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": self.a, "b": self.b}, s={
            "between": ["a", "b"], "tables": ["orders"], "initial": {"load": "none"},
            "reconcile": "off"}))
        self.assertIsNone(caveat("complete"))
        self.assertGreater((self.dir / "complete").stat().st_size, 16 * n_rows)
        self.insert(1, n_rows + 1)
        self.wait_count(self.b, f"orders WHERE id > {n_rows}", 1)
        self.assertIn("the limit of a row inventory", caveat("incomplete"))
        self.cluster.ctl("backup", "verify", self.dir / "incomplete")


class Standby(LimitStory):
    N_ROWS = 10_000

    def restart_server(self, command):
        self.server.crash()
        self.a.disconnect()
        subprocess.run(["sh", "-ec", command], cwd=self.server.home, check=True)
        self.server.start()

    def start_primary(self):
        """Sets self.a, and returns its connection."""
        self.server = Postgres(self)
        self.a = self.server.database("a")
        return self.a

    def detach_standby(self):
        self.restart_server("cp -a data standby; touch standby/standby.signal")

    def promote_standby(self):
        self.restart_server("rm -r data; mv standby data")
        self.a.sql("SELECT pg_promote()")

    def promote_without(self, n_changes):
        """Promotes a standby that lacks that many changes, of which the last deletes row 1."""
        connection, self.b = self.start_primary(), Sqlite(self, "b")
        for db in self.a, self.b:
            db.sql("CREATE TABLE stock (id integer PRIMARY KEY, sold integer)")
        self.a.sql("INSERT INTO stock VALUES " +
                   ",".join(f"({i}, 0)" for i in range(1, self.N_ROWS + 1)))
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": connection, "b": self.b},
                                      s={"between": ["a", "b"], "tables": ["stock"]}))
        self.wait_count(self.b, "stock", self.N_ROWS)
        self.detach_standby()
        for left in range(n_changes - 1, 0, -self.N_ROWS):
            self.a.sql(f"UPDATE stock SET sold = sold + 1 WHERE id <= {left}")
        self.a.sql("DELETE FROM stock WHERE id = 1")
        self.wait_count(self.b, "stock", self.N_ROWS - 1)
        self.sold = self.b.value("SELECT sum(sold) FROM stock")
        # Until its echo is captured, the delete is in flight and is sent again.
        self.cluster.ctl("reconcile", "run", "s")

        self.cluster.kill("n1")
        self.promote_standby()
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.cluster.run("events").stdout, "the repair")
        return self.cluster.run("events").stdout

    def wait_rows(self, count):
        for db in self.a, self.b:
            self.wait_count(db, "stock", count)
            self.wait_equal(lambda: db.value("SELECT sum(sold) FROM stock"), self.sold)

    def test_standby_that_lacks_a_million_changes(self):
        self.assertIn("a standby took over", self.promote_without(1_000_000))
        self.wait_rows(self.N_ROWS - 1)

    def test_standby_that_lacks_more_counts_as_restored(self):
        self.assertNotIn("a standby took over", self.promote_without(1_000_001))
        self.wait_rows(self.N_ROWS)


class MariadbReplica(Standby):
    SERVER = Mariadb

    def start_primary(self):
        self.server, self.replica = (start_server(self, self.SERVER) for _ in range(2))
        self.a = self.server.database("a")
        follow(self.replica, self.server)
        return {**self.a.options(),
                "host": f"127.0.0.1:{self.server.port},127.0.0.1:{self.replica.port}"}

    def detach_standby(self):
        catch_up(self.replica, self.server)
        self.replica.admin.sql("STOP REPLICA")

    def promote_standby(self):
        self.server.crash()
        promote(self.replica)
        self.a = self.replica.admin
        self.a.sql("USE a")


class MysqlReplica(MariadbReplica):
    SERVER = Mysql


if __name__ == "__main__":
    main()
