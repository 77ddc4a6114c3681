"""Writes before, during and after a lost position all count."""

import json
import time

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from soak.lab.link import Link
from soak.lab.redis import Redis


class StreamLink(Link):
    """Can swallow the replication stream, while other sessions keep working."""

    COM_BINLOG_DUMP = b"\x00\x12"  # After its sequence number.
    swallows_stream = False
    stream_delay = 0  # Seconds before a new stream starts.
    _streams = ()  # An old one can outlive the start of the next.

    def intercept(self, data, source, target):
        if data[3:5] == self.COM_BINLOG_DUMP or b"START_REPLICATION" in data:
            self._streams += (target,)
            time.sleep(self.stream_delay)
        return b"" if self.swallows_stream and source in self._streams else data


def purge_binlog(side):
    def is_purged():
        side.sql("FLUSH BINARY LOGS")
        newest = side.value("SHOW MASTER STATUS")
        return len(side.sql(f"PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS")) <= 2

    side.sql("FLUSH BINARY LOGS")
    wait_until(is_purged, "the purge")


def drop_slot(side):
    wait_until(lambda: side.sql("SELECT pg_drop_replication_slot(slot_name), 1"
                                " FROM pg_replication_slots WHERE NOT active"), "the slot")


def notices_after_gap(cluster):
    wait_until(lambda: "gap_healed" in cluster.run("events", "-n", "500").stdout, "the end")
    return [line for line in cluster.run("status", "-o", "table").stdout.splitlines()
            if "writes may be missing" in line]


def pause_sync(cluster):
    cluster.ctl("sync", "pause", "s", "--yes")
    wait_until(lambda: all(task["state"] != "running" for task in cluster.tasks()
                           if task["name"].endswith("/apply")), "the pause")


def is_caught_up(cluster, name):
    task, = (task for task in cluster.tasks() if task["name"] == name)
    return task["state"] == "running" and task["behind"] == 0


def drop_triggers(side):
    for name, in side.sql("SELECT name FROM sqlite_master WHERE type = 'trigger'"):
        side.sql(f'DROP TRIGGER "{name}"')


class LostPosition(Story):
    def check(self, a, lose_position):
        b = Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY, n int, of_a int, of_b int)")
        if a.options()["type"] == "postgresql":
            a.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        a.sql("INSERT INTO t VALUES (1, 0, 0, 0)")
        b.sql("INSERT INTO t VALUES (2, 0, 0, 0)")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection()}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t], conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }} }}
""")

        def write(keys):
            a.sql(f"UPDATE t SET n = n + 1, of_a = of_a + 1 WHERE id IN ({keys})")
            b.sql(f"UPDATE t SET n = n + 100, of_b = of_b + 1 WHERE id IN ({keys})")

        def expect(row):
            for side in a, b:
                self.wait_equal(lambda: [" ".join(values) for values in side.sql(
                    "SELECT n, of_a, of_b FROM t")], [row, row], side.name)

        def wait_for(text, *command):
            wait_until(lambda: text in cluster.run(*command).stdout, text)

        expect("0 0 0")
        pause_sync(cluster)
        write("1")
        wait_for("update_update", "conflict", "list")
        cluster.kill("n1")
        lose_position(lambda: write("1, 2"))
        cluster.start("n1")
        wait_for("gap_left", "events", "-n", "500")
        write("2")
        cluster.ctl("sync", "resume", "s")
        wait_for("gap_healed", "events", "-n", "500")
        expect("202 2 2")

        # The capture of an idle side must not be waited for in vain.
        cluster.restart("n1")
        b.sql("UPDATE t SET n = n + 1")
        expect("203 2 2")
        self.assertNotIn("capture_not_confirmed", str(cluster.logs()))

    def test_short_dropped_slot(self):
        a = Postgres(self).database("a")

        def drop(write):
            write()
            drop_slot(a)
        self.check(a, drop)

    def test_purged_binlog(self):
        a = Mariadb(self).database("a")

        def purge(write):
            write()
            purge_binlog(a)
        self.check(a, purge)

    def check_hidden_rename(self, identify, totals=("6311", "6311"), has_backlog=False):
        """Both sides increment a counter while Synod cannot identify it on one of them.

        With a backlog, an increment precedes the table's pause in the log and is still unwritten.
        """
        a, b = Mariadb(self).database("a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY, n int)")
        a.sql("INSERT INTO t VALUES (1, 5000)")
        cluster = Cluster(self)
        text = f"""synod: 1
connections: {{ a: {a.connection()}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t], conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }} }}
"""
        cluster.apply(text)

        def expect(*values):
            for side, total in zip((a, b), values):
                self.wait_equal(lambda side=side: [row[1] for row in side.sql("SELECT * FROM t")],
                                [total], side.name)

        expect("5000", "5000")
        b.sql("UPDATE t SET n = n + 1000")
        expect("6000", "6000")
        if has_backlog:
            pause_sync(cluster)
            b.sql("UPDATE t SET n = n + 100")
            wait_until(lambda: "n=6100" in cluster.run("log", "rows", "-n", "100").stdout,
                       "the capture")
        cluster.kill("n1")
        a.sql("ALTER TABLE t RENAME COLUMN n TO m; UPDATE t SET m = m + 1")
        if not has_backlog:
            b.sql("UPDATE t SET n = n + 100")
        purge_binlog(a)
        cluster.start("n1")
        wait_until(lambda: "cannot tell" in cluster.run("schema", "pending").stdout,
                   "the question")
        if has_backlog:
            cluster.ctl("sync", "resume", "s")
            wait_until(lambda: is_caught_up(cluster, "s/a/apply"), "the apply task")
            self.assertEqual(a.value("SELECT m FROM t"), "6001")
        a.sql("UPDATE t SET m = m + 10")
        b.sql("UPDATE t SET n = n + 200")
        self.assertIn("decide that first",
                      cluster.run("sync", "resume", "s", "--table", "t").stderr)
        identify(a, b, cluster, text)
        expect(*totals)
        wait_until(lambda: cluster.run("status", "--exit-code").returncode == 0, "health")
        expect(*totals)

    def test_short_a_hidden_rename_of_a_counter_follows_the_other_side(self):
        self.check_hidden_rename(lambda a, b, *_: b.sql("ALTER TABLE t RENAME COLUMN n TO m"))

    def test_a_hidden_rename_of_a_counter_is_undone(self):
        self.check_hidden_rename(lambda a, *_: a.sql("ALTER TABLE t RENAME COLUMN m TO n"))

    def test_a_hidden_rename_of_a_counter_is_declared(self):
        self.check_hidden_rename(lambda _a, _b, cluster, text: cluster.apply(
            text.replace("[t]", "[{ table: t, fields: [all, { a: m, b: n }] }]")))

    def check_new_column(self, verb, has_backlog=False):
        def decide(_a, _b, cluster, _text):
            change = cluster.run("schema", "pending", "-o", "name").stdout.strip()
            cluster.ctl("schema", verb, change, "--yes")
        self.check_hidden_rename(decide, totals=("6011", "6300"), has_backlog=has_backlog)

    def test_a_new_column_does_not_reach_the_counter_that_it_replaced(self):
        self.check_new_column("approve")

    def test_a_rejected_new_column_does_not_reach_the_counter(self):
        self.check_new_column("reject")

    def test_a_backlog_does_not_reach_a_new_column(self):
        self.check_new_column("reject", has_backlog=True)

    def test_a_backlog_reaches_a_renamed_counter(self):
        self.check_hidden_rename(lambda a, b, *_: b.sql("ALTER TABLE t RENAME COLUMN n TO m"),
                                 has_backlog=True)

    def test_a_hidden_rename_is_asked_for_if_a_broker_gets_the_table(self):
        a = Mariadb(self).database("a")
        a.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
        redis = Redis(self.sandbox)
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection()}, out: {{ type: redis, host: 127.0.0.1, port: {redis.port} }} }}
syncs:
  s: {{ from: a, to: out, tables: [t] }}
""")
        wait_until(lambda: "read" in cluster.run("log", "rows").stdout, "the load")
        cluster.kill("n1")
        a.sql("ALTER TABLE t RENAME COLUMN n TO m")
        purge_binlog(a)
        cluster.start("n1")
        wait_until(lambda: "cannot tell" in cluster.run("schema", "pending").stdout,
                   "the question")

    def test_a_mirror_drops_the_old_column_once_the_new_one_is_approved(self):
        a, b = Mariadb(self).database("a"), Postgres(self).database("b")
        a.sql("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1)")
        redis = Redis(self.sandbox)
        cluster = Cluster(self)
        cluster.apply(json.dumps({
            "synod": 1,
            "connections": {"a": a.options(), "b": b.options(),
                            "out": {"type": "redis", "host": "127.0.0.1", "port": redis.port}},
            "syncs": {"s": {"from": "a", "to": ["b", "out"], "tables": ["t"],
                            "schema": "mirror", "schema_drops": "allow"}}}), "--create")
        self.wait_equal(lambda: b.sql("SELECT * FROM t"), [("1", "1")])
        cluster.kill("n1")
        a.sql("ALTER TABLE t RENAME COLUMN n TO m; UPDATE t SET m = 2")
        purge_binlog(a)
        cluster.start("n1")
        wait_until(lambda: "cannot tell" in cluster.run("schema", "pending").stdout,
                   "the question")
        for change in cluster.run("schema", "pending", "-o", "name").stdout.split():
            cluster.run("schema", "approve", change, "--yes")
        self.wait_equal(lambda: b.sql("SELECT * FROM t"), [("1", "2")])

    def test_a_write_that_was_overwritten_unseen_is_reported(self):
        """A REPLACE has no old row, and beside a rejected row it awaits no capture."""
        a, b = Mariadb(self).database("a"), Sqlite(self, "b")
        link = StreamLink(self.sandbox, a.server.port)
        for side in a, b:
            side.sql("CREATE TABLE busy (id int PRIMARY KEY, v int)")
            side.sql("CREATE TABLE quiet (id int PRIMARY KEY, v int)")
        a.sql("ALTER TABLE busy ADD CHECK (v >= 0)")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection(port=link.port)}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [busy, quiet] }}
""")

        def replicate(source, target, table, value):
            source.sql(f"REPLACE INTO {table} VALUES (1, {value})")
            self.wait_equal(lambda: [row[0] for row in target.sql(f"SELECT v FROM {table}")],
                            [str(value)], target.name)

        for value in range(4):
            replicate(b, a, "quiet", value)
            replicate(a, b, "busy", value)
        link.swallows_stream = True
        a.sql("UPDATE busy SET v = 10")
        b.sql("REPLACE INTO busy VALUES (1, 20), (2, -1)")
        self.wait_equal(lambda: a.value("SELECT v FROM busy"), "20", a.name)
        cluster.kill("n1")
        purge_binlog(a)
        link.swallows_stream = False
        b.sql("INSERT INTO quiet VALUES (2, 0)")  # The next owner moves the checkpoint.
        cluster.start("n1")
        notices = notices_after_gap(cluster)
        self.assertEqual(len(notices), 1)
        self.assertIn("busy on a", notices[0])

    def check_late_capture(self, a):
        """An application would increment the older value that a restarted node writes."""
        b = Sqlite(self, "b")
        link = StreamLink(self.sandbox, a.server.port)
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY, of_a int, of_b int)")
        if a.options()["type"] == "postgresql":
            a.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        b.sql("INSERT INTO t VALUES (1, 0, 0)")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection(port=link.port)}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t] }}
""")

        def expect(row):
            for side in a, b:
                self.wait_equal(lambda: [" ".join(values) for values in side.sql(
                    "SELECT of_a, of_b FROM t")], [row], side.name)

        expect("0 0")
        b.sql("UPDATE t SET of_b = of_b + 1")
        expect("0 1")
        a.sql("UPDATE t SET of_a = of_a + 1")
        expect("1 1")
        cluster.kill("n1")
        a.sql("UPDATE t SET of_a = of_a + 1")
        b.sql("UPDATE t SET of_b = of_b + 1")
        link.stream_delay = 3
        cluster.start("n1")
        self.wait_equal(lambda: a.value("SELECT of_b FROM t"), "2", "the other side's change")
        a.sql("UPDATE t SET of_a = of_a + 1")
        expect("3 2")
        self.assertNotIn("capture_not_confirmed", str(cluster.logs()))

    def test_short_late_capture_of_postgresql(self):
        self.check_late_capture(Postgres(self).database("a"))

    def test_late_capture_of_mariadb(self):
        self.check_late_capture(Mariadb(self).database("a"))

    def hide_skipped_counters(self, n_rows):
        """Both sides increment each row, and a gap hides that Synod has skipped it on one."""
        a, b = Postgres(self).database("a"), Sqlite(self, "b")
        link = StreamLink(self.sandbox, a.server.port)
        for side in a, b:
            side.sql("CREATE TABLE t (id text PRIMARY KEY, n int)")
        a.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        a.sql("INSERT INTO t SELECT lpad(i::text, 200, 'k'), 0"
              f" FROM generate_series(1, {n_rows}) i")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection(port=link.port)}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t], conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }} }}
""")

        def replicate(source, target, key):
            source.sql(f"INSERT INTO t VALUES ('{key}', 0)")
            wait_until(lambda: target.sql(f"SELECT 1 FROM t WHERE id = '{key}'"), key)

        self.wait_equal(lambda: b.value("SELECT count(*) FROM t"), str(n_rows), "the load")
        for turn in range(4):
            replicate(b, a, f"b{turn}")
            replicate(a, b, f"a{turn}")
        link.swallows_stream = True
        a.sql("UPDATE t SET n = n + 1 WHERE id LIKE 'k%'")
        b.sql("UPDATE t SET n = n + 100 WHERE id LIKE 'k%'")
        replicate(b, a, "later")
        replicate(b, a, "last")
        self.assertEqual(a.value("SELECT max(n) FROM t"), "1")
        cluster.kill("n1")
        drop_slot(a)
        link.swallows_stream = False
        cluster.start("n1")
        return (a, b), notices_after_gap(cluster)

    def test_skipped_counters_are_merged_after_a_gap(self):
        sides, notices = self.hide_skipped_counters(10)
        self.assertEqual(notices, [])
        for side in sides:
            self.wait_equal(lambda side=side: side.value("SELECT count(*) FROM t WHERE n = 101"),
                            "10", side.name)

    def test_more_skipped_counters_than_a_checkpoint_holds_are_reported(self):
        _, notices = self.hide_skipped_counters(100)
        self.assertEqual(len(notices), 1)
        self.assertIn("t on a", notices[0])

    def test_short_dropped_triggers(self):
        a = Sqlite(self, "a")

        def drop(write):
            drop_triggers(a)
            write()
        self.check(a, drop)


class UniqueConflict(Story):
    """A row of an open unique conflict is missing after a lost position."""

    TABLE = "CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE)"

    def stop_in_conflict(self, write):
        self.a, self.b = Sqlite(self, "a"), Postgres(self).database("b")
        for side in self.a, self.b:
            side.sql(self.TABLE)
        self.a.sql("INSERT INTO t VALUES (1, 'ann')")
        self.b.sql("INSERT INTO t VALUES (2, 'bob')")
        self.cluster = Cluster(self)
        self.cluster.apply(f"""synod: 1
connections: {{ a: {self.a.connection()}, b: {self.b.connection()} }}
syncs: {{ s: {{ between: [a, b], tables: [t] }} }}
""")
        self.expect("1 ann, 2 bob", self.a, self.b)
        self.cluster.kill("n1")
        self.a.sql(write)
        self.b.sql("UPDATE t SET email = 'eve' WHERE id = 2")
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.cluster.kill("n1")

    def expect(self, rows, *sides):
        for side in sides:
            self.wait_equal(lambda side=side: ", ".join(
                map(" ".join, side.sql("SELECT * FROM t ORDER BY id"))), rows, side.name)

    def test_short_a_row_whose_value_was_reused_stays_deleted(self):
        self.stop_in_conflict("UPDATE t SET email = 'eve' WHERE id = 1")
        drop_triggers(self.a)
        self.a.sql("DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (3, 'eve')")
        self.cluster.start("n1")
        self.expect("2 eve", self.b)
        wait_until(lambda: "id=3" in self.cluster.run("dlq", "list").stdout, "the rejection")
        self.b.sql("UPDATE t SET email = 'bob' WHERE id = 2")
        self.expect("2 bob, 3 eve", self.a, self.b)
        self.wait_equal(self.cluster.dead_letters, [])
        self.wait_equal(lambda: self.cluster.ctl("conflict", "list", "--open")["result"], [])
        # If row 1 had been sent back to its side, it would have collided with row 3 there.
        journal = map(json.loads, self.cluster.run("conflict", "export").stdout.splitlines())
        self.assertEqual({frozenset(conflict[version]["row"]["id"] for version in "ab")
                          for conflict in journal if conflict["kind"] == "unique"},
                         {frozenset("12"), frozenset("23")})

    def test_a_row_that_was_lost_with_its_database_is_kept(self):
        self.stop_in_conflict("INSERT INTO t VALUES (3, 'eve')")
        for path in self.dir.glob("a.db*"):
            path.unlink()
        self.a = Sqlite(self, "a")
        self.a.sql(self.TABLE.replace(" UNIQUE", ""))  # It must accept both rows.
        self.cluster.start("n1")
        self.expect("1 ann, 2 eve, 3 eve", self.a)
        self.b.sql("UPDATE t SET email = 'bob' WHERE id = 2")
        self.expect("1 ann, 2 bob, 3 eve", self.a, self.b)


if __name__ == "__main__":
    main()
