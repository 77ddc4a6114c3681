"""Batches, loads, outages, history and backups at their documented limits."""

import re
import subprocess
import time

from harness import Cluster, Mariadb, Postgres, Sqlite, main, wait_until
from harness.limits import MIB, LimitStory, definition, series
from net_batches_test import closed_window
from soak.lab.link import Link

ONE_WAY = {"from": "a", "to": "b", "reconcile": "off"}
# A row of this sync shows that all earlier changes of the source have been captured.
MARKS = {"from": "a", "to": "c", "tables": ["mark"]}


def document(n_bytes, n_distinct):
    """Returns a PostgreSQL expression for a text that depends on `i`."""
    return (f"(SELECT rpad('', {n_bytes}, string_agg(md5(i || '.' || j), '')) "
            f"FROM generate_series(1, {n_distinct // 32}) j)")


class Work(LimitStory):
    def metric(self, name):
        return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$",
                                         self.cluster.run("metrics").stdout, re.M)))


class NetBatches(Work):
    def write_batch(self, number, mib):
        """One transaction adds so many MiB of invoices, and updates one row 100 times."""
        self.a.sql(f"INSERT INTO invoice SELECT i, {document(64 * 1024, 4096)} "
                   f"FROM {series(mib * 16, number * 10_000)};"
                   + "UPDATE total SET n = n + 1;" * 100)
        self.a.sql(f"INSERT INTO mark VALUES ({number})")
        self.wait_count(self.c, "mark", number)
        self.cluster.ctl("sync", "batch", "s")
        self.wait_count(self.b, f"total WHERE n = {number * 100}", 1)

    def test_transaction_in_a_net_batch(self):
        self.a, self.b, self.c = Postgres(self).database("a"), Sqlite(self, "b"), Sqlite(self, "c")
        for db in self.a, self.c:
            db.sql("CREATE TABLE mark (id integer PRIMARY KEY)")
        for db in self.a, self.b:
            db.sql("CREATE TABLE invoice (id integer PRIMARY KEY, body text);"
                   "CREATE TABLE total (id integer PRIMARY KEY, n integer);"
                   "INSERT INTO total VALUES (1, 0)")
        self.b.sql("CREATE TABLE written (n integer); CREATE TRIGGER t AFTER UPDATE ON total "
                   "BEGIN INSERT INTO written VALUES (new.n); END")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": self.a, "b": self.b, "c": self.c}, marks=MARKS, s={
            **ONE_WAY, "tables": ["invoice", "total"], "initial": {"load": "none"},
            "batch_window": closed_window().split()[1]}))

        # In memory, a row has room to grow by an eighth, so the limit is 113.4 MiB of these.
        self.write_batch(1, 113)
        self.assertEqual(self.b.sql("SELECT n FROM written"), [("100",)])
        self.write_batch(2, 114)
        self.assertEqual(self.b.sql("SELECT n FROM written ORDER BY rowid"),
                         [(str(n),) for n in range(100, 201)])
        query = "SELECT count(*), sum(length(body)), min(body), max(body) FROM invoice"
        self.assertTrue(self.a.sql(query) == self.b.sql(query))


class KeylessLoads(Work):
    ROWS_PER_MIB = 8

    def delete_during_the_load(self, mib):
        """Returns how many MiB the target was sent. The load waits meanwhile,
        because its target is locked and the log is small."""
        server = Postgres(self, max_wal_size="4GB")
        a, b, c = server.database("a"), server.database("b"), Sqlite(self, "c")
        n_rows = 520 * self.ROWS_PER_MIB
        for db in a, b:
            db.sql("CREATE TABLE mail (n integer, body text);"
                   "ALTER TABLE mail REPLICA IDENTITY FULL")
        b.sql("CREATE INDEX ON mail (n); CREATE SEQUENCE writes;"
              "ALTER TABLE mail ADD CHECK (nextval('writes') > 0)")
        for db in a, c:
            db.sql("CREATE TABLE mark (id integer PRIMARY KEY)")
        a.sql(f"INSERT INTO mail SELECT i, {document(MIB // self.ROWS_PER_MIB, 65536)} "
              f"FROM {series(n_rows)}")
        self.cluster = Cluster(self, node_lines="limits: { log: 128MiB }")
        b.sql("BEGIN; LOCK mail IN SHARE MODE")
        self.cluster.apply(definition(
            {"a": a, "b": b, "c": c},
            s={**ONE_WAY, "tables": ["mail"], "backlog": {"at_limit": "hold"}},
            marks=MARKS), wait=False)
        wait_until(lambda: self.metric("synod_store_log_bytes") > 2 * MIB, "the load")

        for last in range(self.ROWS_PER_MIB, mib * self.ROWS_PER_MIB + 1, self.ROWS_PER_MIB):
            a.sql(f"DELETE FROM mail WHERE n <= {last}")
        a.sql("INSERT INTO mark VALUES (1)")
        self.wait_count(c, "mark", 1)
        b.sql("COMMIT")
        query = "SELECT n, md5(body) FROM mail ORDER BY n"
        self.wait_count(b, f"mail WHERE n = {n_rows}", 1)
        self.wait_count(b, "mail", (520 - mib) * self.ROWS_PER_MIB)
        self.assertEqual(b.sql(query), a.sql(query))
        self.assertEqual(self.cluster.dead_letters(), [])
        return int(b.value("SELECT last_value FROM writes")) / self.ROWS_PER_MIB

    def test_keyless_load_continues(self):
        self.assertEqual(self.delete_during_the_load(511), 520)
        self.assertNotIn("the load restarts", self.cluster.logs())

    def test_keyless_load_starts_over(self):
        self.assertLess(self.delete_during_the_load(513), 520)
        self.assertRegex(self.cluster.logs(), "more than 512 MiB .* the load restarts")


class AutoIncrement(Work):
    def collide(self, key_type, n_rows):
        """The sides come closest if their connection IDs differ by two, and the
        last replicated row is at the end of its range."""
        server = Mariadb(self)
        sides = {"a": server.database("a"), "b": Sqlite(self, "b"), "c": server.database("c")}
        a, _, c = sides.values()
        tables = {"fits": 0, "collides": 1}

        def next_key(db, table):
            return int(db.value("SELECT auto_increment FROM information_schema.tables "
                                f"WHERE table_schema = '{db.name}' AND table_name = '{table}'"))

        def insert(db, table, count=1):
            db.sql(f"INSERT INTO {table} (shop) SELECT '{db.name}' FROM seq_1_to_{count}")

        for db in a, c:
            for table in tables:
                db.sql(f"CREATE TABLE {table} (id {key_type} AUTO_INCREMENT PRIMARY KEY, "
                       "shop varchar(8))")
        self.cluster = Cluster(self)
        text = definition(sides, s={"between": ["a", "c"], "tables": list(tables)})
        self.cluster.apply(text)
        for db in a, c:
            script = self.cluster.run("connection", "setup", db.name, "--sql").stdout
            subprocess.run(db.client, input=script, text=True, capture_output=True, check=True)
        room = {}
        for table in tables:
            insert(c, table)
            self.wait_count(a, table, 1)
            a.sql(f"INSERT INTO {table} VALUES ({next_key(a, table) + n_rows - 2}, 'a')")
            self.wait_count(c, table, 2)
            room[table] = next_key(c, table) - next_key(a, table)
            self.assertEqual(room[table], n_rows + 1)

        self.cluster.kill("n1")
        for table, excess in tables.items():
            insert(a, table, room[table] + excess)
            insert(c, table)
        self.cluster.start("n1")
        for db in a, c:
            self.wait_count(db, "fits", room["fits"] + 3)
            self.wait_count(db, "collides", room["collides"] + 3)
        conflict, = wait_until(lambda: self.cluster.ctl("conflict", "list", "--open")["result"],
                               "the conflict")
        self.assertEqual((conflict["table"], conflict["kind"]), ("collides", "insert_insert"))
        self.assertRegex(self.cluster.run("conflict", "show", conflict["id"]).stdout,
                         r'shop\s+("a"\s+"c"|"c"\s+"a")')
        self.wait_equal(lambda: len({db.value("SELECT shop FROM collides ORDER BY id DESC LIMIT 1")
                                     for db in (a, c)}), 1)

    def test_short_inserts_with_int_keys(self):
        self.collide("int", 10)

    def test_inserts_with_bigint_keys(self):
        self.collide("bigint", 100_000)


class History(Work):
    def fill_state(self, percent):
        """Adds dead letters, which are stored in the state, and then lowers its quota."""
        while (used := self.metric("synod_store_state_bytes")) < 10 * MIB:
            self.a.sql("INSERT INTO scan VALUES (NULL, randomblob(200000))")
            count = int(self.a.value("SELECT count(*) FROM scan"))
            self.wait_equal(lambda: len(self.cluster.run(
                "dlq", "list", "--all", "-o", "name").stdout.split()), count)
        self.cluster.ctl("limit", "set", "state", f"{round(used / 1024 * 100 / percent)}KiB", "--yes")

    def test_conflict_decisions_in_a_half_full_state(self):
        def history():
            lines = self.cluster.ctl("history", "--table", "item", "--key", 1)["result"]
            return sorted(line["event"] for line in lines)

        self.a, b, c = (Sqlite(self, name) for name in "abc")
        for db in self.a, b:
            db.sql("CREATE TABLE item (id integer PRIMARY KEY, price integer)")
        self.a.sql("CREATE TABLE scan (id integer PRIMARY KEY, body blob);"
                   "INSERT INTO item VALUES (1, 10)")
        c.sql("CREATE TABLE scan (id integer PRIMARY KEY, body blob CHECK (length(body) < 100))")
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"a": self.a, "b": b, "c": c}, s={"between": ["a", "b"], "tables": ["item"]},
            scans={"from": "a", "to": "c", "tables": ["scan"]}))
        self.wait_count(b, "item", 1)
        self.cluster.kill("n1")
        self.a.sql("UPDATE item SET price = 11")
        b.sql("UPDATE item SET price = 12")
        self.cluster.start("n1")
        self.wait_equal(lambda: len({db.value("SELECT price FROM item") for db in (self.a, b)}), 1)
        # Tasks keep the decisions of the last 4,096 entries for themselves.
        for _ in range(5):
            self.cluster.ctl("log", "append", *range(1000))
        self.a.sql("UPDATE item SET price = 13")
        self.wait_count(b, "item WHERE price = 13", 1)
        events = ["conflict", "load", "update", "update", "update"]
        self.assertEqual(history(), events)

        self.fill_state(47)
        self.assertEqual(history(), events)
        self.fill_state(53)
        self.wait_equal(history, ["conflict", "update"])
        self.assertIn("reaches back to", self.cluster.run(
            "history", "--table", "item", "--key", 1).stderr)


class SlowLink(Link):
    """Passes about 40 KiB a second from the server until `slow_until`."""

    def __init__(self, story, port):
        self.slow_until, self._port = 0, port
        super().__init__(story.sandbox, port)

    def intercept(self, data, source, target):
        while (len(data) > 4096 and time.monotonic() < self.slow_until
               and source.getpeername()[1] == self._port):
            target.sendall(data[:4096])
            data = data[4096:]
            time.sleep(0.1)
        return data


class Backups(Work):
    def test_minute_of_reading(self):
        def caveat(name, slow_s):
            link.slow_until = time.monotonic() + slow_s
            done = self.cluster.ctl("backup", "create", self.dir / name, timeout=300)
            self.cluster.ctl("backup", "verify", self.dir / name)
            return done["result"][0]["caveat"]

        server = Postgres(self)
        a, b, link = server.database("a"), server.database("b"), SlowLink(self, server.port)
        for db in a, b:
            db.sql("CREATE TABLE orders (id integer PRIMARY KEY, note text);"
                   "ALTER TABLE orders REPLICA IDENTITY FULL;"
                   f"INSERT INTO orders SELECT i, 'Order ' || md5(i::text) FROM {series(200_000)}")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": {**a.options(), "port": link.port}, "b": b}, s={
            "between": ["a", "b"], "tables": ["orders"], "initial": {"load": "none"},
            "reconcile": "off"}))
        self.assertIsNone(caveat("complete", 55))
        self.assertGreater((self.dir / "complete").stat().st_size, 16 * 200_000)
        self.assertIn("took more than 60 s", caveat("incomplete", 65))


if __name__ == "__main__":
    main()
