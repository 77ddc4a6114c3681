"""A large database with foreign keys passes through a small log and state, while
applications write and a node is killed. It prints the figures of
docs/operations/sizing.md.

SYNOD_SIZE_MB is the size of the data. The quotas are those of the figures at
10,000 MB, and shrink with it.
"""

import contextlib
import hashlib
import json
import os
import re
import sys
import threading
import time
import unittest
from pathlib import Path

from harness import Cluster, Mariadb, Postgres, Story, kafka, main, wait_until

SIZE_MB = int(os.environ.get("SYNOD_SIZE_MB", 1250))
SHORT_SIZE_MB = 64  # This is four times the smallest log.
NODE_MIB_MAX = 192
TIMEOUT_S = max(600, SIZE_MB)
ROW_BYTES, NOTE_BYTES, FILL_ROWS = 1900, 920, 20_000
# Each table's percentage of the rows, and the table that it refers to.
TABLES = {"customer": (5, None), "purchase": (30, "customer"), "item": (65, "purchase")}
POSTGRES = {"shared_buffers": "256MB", "max_wal_size": "2GB"}
MARIADB = {"innodb_buffer_pool_size": "512M", "innodb_log_file_size": "512M"}
ROW_HASH = {
    "postgresql": "('x' || left(md5(concat_ws(',', id, parent, n, note)), 8))::bit(32)::bigint",
    "mariadb": "CAST(conv(left(md5(concat_ws(',', id, parent, n, note)), 8), 16, 10) AS UNSIGNED)"}


def type_of(database):
    return database.options()["type"]


def create_tables(database):
    for table, (_, parent) in TABLES.items():
        key = f", FOREIGN KEY (parent) REFERENCES {parent} (id)" if parent else ""
        database.sql(f"CREATE TABLE {table} (id bigint PRIMARY KEY, parent bigint NOT NULL, "
                     f"n bigint NOT NULL, note text NOT NULL{key})")


def count_rows(size_mb, table):
    return size_mb * 10**6 // ROW_BYTES * TABLES[table][0] // 100


def fill(database, size_mb):
    """The notes are random hexadecimal digits, which compress to one half."""
    n_parents = 1
    for table in TABLES:
        n_rows = count_rows(size_mb, table)
        if type_of(database) == "mariadb":
            for first in range(1, n_rows + 1, FILL_ROWS):
                database.sql(
                    f"SET STATEMENT sql_log_bin = 0 FOR INSERT INTO {table} "
                    f"SELECT seq, 1 + seq % {n_parents}, 0, hex(random_bytes({NOTE_BYTES})) "
                    f"FROM seq_{first}_to_{min(n_rows, first + FILL_ROWS - 1)}")
        else:
            database.sql(f"""DO $$ DECLARE pool bytea := (SELECT string_agg(sha512(int8send(i)), '')
                FROM generate_series(1, 500000) i); BEGIN
                SET LOCAL session_replication_role = replica;
                INSERT INTO {table} SELECT i, 1 + i % {n_parents}, 0,
                    encode(substr(pool, (1 + i * 7919 % 31000000)::int, {NOTE_BYTES}), 'hex')
                FROM generate_series(1::bigint, {n_rows}) i; END $$""")
        n_parents = n_rows


def digest(database):
    return {table: tuple(map(int, database.sql(
        f"SELECT count(*), sum({ROW_HASH[type_of(database)]}) FROM {table}")[0]))
        for table in TABLES}


def read_memory_mib(pid):
    """Returns what the process owns, without the files that it has mapped."""
    with contextlib.suppress(OSError, TypeError):
        status = Path(f"/proc/{pid}/status").read_text()
        return int(re.search(r"RssAnon:\s*(\d+)", status)[1]) / 1024
    return 0


class ProductionSize(Story):
    size_mb = SIZE_MB

    def setUp(self):
        super().setUp()
        self.stop, self.threads, self.failures, self.node_mib = threading.Event(), [], [], 0

    def n_rows(self, table):
        return count_rows(self.size_mb, table)

    def repeat(self, action, period_s):
        """Calls action(N) in a thread until self.stop is set."""
        def run():
            count = 0
            try:
                while not self.stop.wait(period_s):
                    count += 1
                    action(count)
            except AssertionError as error:
                self.failures.append(error)
        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def stop_threads(self):
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def doCleanups(self):
        """The threads must end before their sessions."""
        self.stop_threads()
        return super().doCleanups()

    def start_writer(self, database, changes_old_rows):
        first = self.n_rows("item") * (2 if changes_old_rows else 3) * 1000

        def write(count):
            new, old = first + count, self.random.randint(1, self.n_rows("customer"))
            statements = [f"INSERT INTO {table} VALUES ({new}, {new}, 0, 'new')"
                          for table in TABLES]
            if changes_old_rows:
                statements += [
                    f"UPDATE customer SET n = n + 1 WHERE id = {old}",
                    f"UPDATE purchase SET parent = {old} WHERE id = {new}",
                    f"DELETE FROM item WHERE id = {self.random.randint(1, self.n_rows('item'))}"]
            database.sql("; ".join(["BEGIN", *statements, "COMMIT"]))
        self.repeat(write, 0.02)

    def start_neighbor(self, source, target):
        """Another sync of the same source. Its target notes when rows arrive."""
        stamp = "datetime(6)" if type_of(source) == "mariadb" else "timestamp"
        source.sql(f"CREATE TABLE beat (id bigint PRIMARY KEY, sent {stamp})")
        target.sql("CREATE TABLE beat (id bigint PRIMARY KEY, sent timestamp, "
                   "arrived timestamp DEFAULT clock_timestamp())")
        self.definition["connections"].update(
            {side.name: side.options() for side in (source, target)})
        self.definition["syncs"]["neighbor"] = {
            "from": source.name, "to": target.name, "tables": ["beat"]}
        self.cluster.apply(json.dumps(self.definition))
        self.repeat(lambda count: source.sql(
            f"INSERT INTO beat VALUES ({count}, current_timestamp(6))"), 0.05)

    def sample_memory(self, _):
        for process in list(self.cluster.processes.values()):
            self.node_mib = max(self.node_mib, read_memory_mib(process.pid))

    def move(self, source, neighbor, target_options, sync, has_row, second_writer=None):
        """has_row(TABLE, ID) tells how far the load is."""
        create_tables(source)
        if second_writer:
            for side in source, second_writer:
                side.sql(";".join(f"ALTER TABLE {t} REPLICA IDENTITY FULL" for t in TABLES))
        fill(source, self.size_mb)
        log_mib = max(16, 512 * self.size_mb // 10_000)
        self.cluster = Cluster(self, 3, f"limits: {{ log: {log_mib}MiB, "
                                        f"state: {max(16, log_mib // 2)}MiB }}")
        self.definition = {"synod": 1, "connections": {}, "syncs": {}}
        self.start_neighbor(source, neighbor)
        self.start_writer(source, True)
        self.repeat(self.sample_memory, 0.1)

        began = time.monotonic()
        self.definition["connections"]["b"] = target_options
        self.definition["syncs"]["large"] = {**sync, "tables": list(TABLES)}
        self.cluster.apply(json.dumps(self.definition), wait=False)

        def wait_row(table, share):
            wait_until(lambda: has_row(table, int(self.n_rows(table) * share)),
                       f"{share:.0%} of {table}", TIMEOUT_S)
        wait_row("purchase", 0.5)
        if second_writer:
            self.start_writer(second_writer, False)
        victim = self.cluster.owner("a/capture")
        self.cluster.kill(victim)
        wait_row("item", 0.5)
        self.cluster.start(victim)
        wait_row("item", 0.99)
        wait_until(lambda: "loading" not in self.cluster.run("status").stdout,
                   "the end of the load", TIMEOUT_S)
        took_s = time.monotonic() - began
        self.stop_threads()
        self.assertEqual(self.failures, [])
        self.report_figures(source, neighbor, took_s)

    def report_figures(self, source, neighbor, took_s):
        count = "SELECT count(*) FROM beat"
        self.wait_equal(lambda: neighbor.value(count), source.value(count), "the neighbor")
        lags = neighbor.value(
            "SELECT percentile_disc('{0.5, 0.99, 1}'::float[]) WITHIN GROUP "
            "(ORDER BY round(extract(epoch FROM arrived - sent), 2)) FROM beat")
        print(f"\n{self.size_mb} MB in {took_s:.0f} s; largest node {self.node_mib:.0f} MiB; "
              f"the neighbor's P50, P99 and maximum lag {lags} s", file=sys.stderr)
        self.assertLessEqual(self.node_mib, NODE_MIB_MAX)
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertNotRegex(self.cluster.logs(), "event=(store_full|backlog_skipped)")

    def move_to_database(self, source, sync):
        server = Postgres(self, **POSTGRES)
        target = server.database("b")
        create_tables(target)
        self.move(source, server.database("c"), target.options(), sync,
                  lambda table, first: target.sql(
                      f"SELECT 1 FROM {table} WHERE id BETWEEN {first} AND {first + 99}"),
                  target if "between" in sync else None)
        newest = f"SELECT count(*) FROM purchase WHERE id > {self.n_rows('purchase')}"
        wait_until(lambda: source.value(newest) == target.value(newest), "the last changes")
        self.assertEqual(digest(target), digest(source))

    def test_short_mariadb_to_postgresql(self):
        self.size_mb = SHORT_SIZE_MB
        self.move_to_database(Mariadb(self).database("a"), {"from": "a", "to": "b"})

    def test_mariadb_to_postgresql(self):
        self.move_to_database(Mariadb(self, **MARIADB).database("a"), {"from": "a", "to": "b"})

    def test_bidirectional_postgresql(self):
        self.move_to_database(Postgres(self, **POSTGRES).database("a"), {"between": ["a", "b"]})

    @unittest.skipUnless(kafka.IS_INSTALLED, "Kafka or confluent-kafka is not installed")
    def test_postgresql_to_kafka(self):
        server, broker = Postgres(self, **POSTGRES), kafka.Broker(self)
        source = server.database("a")
        self.move(source, server.database("c"), json.loads(broker.connection(prefix="shop")),
                  {"from": "a", "to": "b"},
                  lambda table, count: broker.count_offsets(f"shop.public.{table}") >= count)
        expected = digest(source)
        for table in TABLES:
            wait_until(lambda t=table: self.assertEqual(
                digest_topic(broker, f"shop.public.{t}"), expected[t]) or True, table)


def digest_topic(broker, topic):
    """Like digest, for the last record of each key."""
    rows = {}
    for record in broker.stream(topic):
        event = json.loads(record.value) if record.value else {}
        row = event.get("payload", event).get("after")
        if row:
            text = f"{row['id']},{row['parent']},{row['n']},{row['note']}"
            rows[record.key] = int(hashlib.md5(text.encode()).hexdigest()[:8], 16)
        else:
            rows.pop(record.key, None)
    return len(rows), sum(rows.values())


if __name__ == "__main__":
    main()
