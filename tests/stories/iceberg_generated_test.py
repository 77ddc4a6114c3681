"""Iceberg tables have the generated columns of a PostgreSQL source."""

import json
import random
from concurrent.futures import ThreadPoolExecutor

from harness import Postgres, main
from harness.cluster import Cluster
from harness.iceberg_story import IcebergStory
from harness.search import installation
from harness.story import SEED, wait_until

LARGE = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) n)"


class Generated(IcebergStory):
    def create_items(self):
        self.src.sql("""
            CREATE TYPE level AS ENUM ('low', 'high');
            CREATE FUNCTION moment(text) RETURNS timestamp IMMUTABLE LANGUAGE plpgsql
                AS 'BEGIN RETURN $1::timestamptz AT TIME ZONE ''UTC''; END';
            CREATE TABLE item (id int PRIMARY KEY, qty int,
                twice numeric(12, 2) GENERATED ALWAYS AS (qty * 2.005) STORED,
                doc jsonb, "Name" text,
                tag varchar(20) GENERATED ALWAYS AS (doc->>'tag') STORED,
                seen timestamp GENERATED ALWAYS AS (moment(doc->>'at')) STORED,
                label text GENERATED ALWAYS AS ("Name" || (doc->>'tag') || id) STORED,
                level level NOT NULL GENERATED ALWAYS AS (
                    CASE WHEN qty > 5 THEN 'high'::level ELSE 'low'::level END) STORED)""")
        self.src.sql(self.insert(1, 9))

    def insert(self, first, last, pad="''"):
        return ('INSERT INTO item (id, qty, doc, "Name") SELECT i, i, jsonb_build_object('
                f"'tag', 't' || i, 'at', '2024-03-10T12:00:00+02', 'pad', {pad}), "
                f"""'é "a\\" {{b}}, ''NULL' FROM generate_series({first}, {last}) i""")

    def start_items(self, **options):
        self.create_items()
        self.start(**options)
        self.wait_tables("item")

    def version(self):
        return int(self.src.sql("SHOW server_version_num")[0][0])

    def assert_evaluated(self):
        self.assertNotIn("generated_columns_not_evaluated", self.cluster.logs())
        self.assert_healthy()

    def test_short_load_stream_and_repair(self):
        self.start_items()
        self.write(self.insert(10, 5000) + "; UPDATE item SET qty = NULL, doc = NULL WHERE id = 1;"
                   "UPDATE item SET id = -id WHERE id = 2; DELETE FROM item WHERE id = 3;"
                   """UPDATE item SET "Name" = '' WHERE id = 4""", "item")
        self.cluster.ctl("reconcile", "run", "s")
        self.lake.edit("delete", "item", "id = 5")
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_tables("item")
        self.assert_evaluated()

    def change_around_large_values(self):
        self.write(self.insert(10, 14, LARGE), "item")
        self.write("""UPDATE item SET qty = 0, "Name" = 'new' WHERE id >= 10""", "item")
        self.write("""UPDATE item SET "Name" = 'moved' WHERE id = 10;"""
                   "UPDATE item SET id = 20 WHERE id = 10; UPDATE item SET id = 30 WHERE id = 20;"
                   "UPDATE item SET qty = 1 WHERE id = 11; DELETE FROM item WHERE id = 11;"
                   + self.insert(40, 40, LARGE) + "; UPDATE item SET qty = 2 WHERE id = 40", "item")
        self.assert_evaluated()

    def test_unchanged_large_input(self):
        self.start_items()
        self.change_around_large_values()

    def test_whole_old_rows(self):
        self.start_items()
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.change_around_large_values()

    def test_history_has_the_values_of_replaced_versions(self):
        self.start_items(history_tables="all")
        columns = ["id", "qty", "twice", "tag", "label", "level"]
        select = f"SELECT {', '.join(columns)} FROM item"
        expected = set(map(tuple, self.src.sql(select)))
        self.cluster.kill("n1")
        for change in (self.insert(10, 10), "UPDATE item SET qty = 2 WHERE id = 10",
                       """UPDATE item SET doc = '{"tag": "x"}' WHERE id IN (1, 10)""",
                       "DELETE FROM item WHERE id = 10"):
            self.src.sql(change)
            expected |= set(map(tuple, self.src.sql(select)))
        self.cluster.start("n1")
        self.wait_equal(lambda: set(self.lake.rows("item_history", columns)), expected,
                        "the history")
        self.assert_evaluated()

    def test_kills_under_writers(self):
        def write(number):
            rng = random.Random(f"{SEED} {number}")
            while is_writing:
                key = number * 1000 + rng.randrange(20)
                self.src.sql(rng.choice([
                    self.insert(key, key, rng.choice(["''", LARGE])) + " ON CONFLICT DO NOTHING",
                    f"""UPDATE item SET qty = qty + 1, "Name" = qty WHERE id / 1000 = {number}""",
                    f"UPDATE item SET doc = doc || jsonb_build_object('tag', qty) WHERE id = {key}",
                    f"DELETE FROM item WHERE id = {key + 1};"
                    f"UPDATE item SET id = id + 1 WHERE id = {key}"]))

        self.create_items()
        is_writing = True
        with ThreadPoolExecutor() as pool:
            jobs = [pool.submit(write, number) for number in (1, 2)]
            try:
                self.start()
                for key in 100, 101, 102:
                    self.src.sql(self.insert(key, key))
                    wait_until(lambda: self.lake.rows("item", ["id"], f"id = {key}"), "a commit")
                    self.cluster.restart("n1")
            finally:
                is_writing = False
        for job in jobs:
            job.result()
        self.wait_tables("item")
        self.assert_evaluated()

    def test_commit_that_other_sessions_do_not_see_yet(self):
        self.src = Postgres(self, synchronous_standby_names="nobody",
                            synchronous_commit="local").database(self.lake.namespace)
        self.start_items()
        waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        with ThreadPoolExecutor() as pool:
            job = pool.submit(self.src.sql, "SET LOCAL synchronous_commit = on;"
                              + self.insert(10, 10, LARGE)
                              + """; UPDATE item SET "Name" = 'late' WHERE id = 10""")
            try:
                wait_until(lambda: self.src.sql(f"SELECT 1 {waiting}"), "the commit to wait")
                wait_until(lambda: self.src.sql(
                    "SELECT 1 FROM pg_stat_replication WHERE sent_lsn >= pg_current_wal_lsn()"),
                    "the stream")
                wait_until(lambda: self.src.sql(
                    "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() "
                    "AND query LIKE 'select pg_current_snapshot(), t.found%' AND query_start > "
                    f"(SELECT max(query_start) {waiting})"), "the capture's lookup")
            finally:
                self.src.sql(f"SELECT pg_cancel_backend(pid) {waiting}")
        job.result()
        self.wait_tables("item")
        self.assert_evaluated()

    def test_virtual_columns(self):
        server = type("Postgres18", (Postgres,), {"PREFIX": installation("postgres18").resolve()})
        self.src = server(self).database(self.lake.namespace)
        self.src.sql("CREATE TABLE t (id int PRIMARY KEY, m int GENERATED ALWAYS AS (n + 1), n int);"
                     "INSERT INTO t (id, n) VALUES (0, 0)")
        self.start()
        self.wait_tables("t")
        self.write("INSERT INTO t (id, n) VALUES (1, 1), (2, 2); UPDATE t SET n = n + 5", "t")
        self.assert_evaluated()

    def migrate(self, is_behind):
        self.start_items()
        touch = "UPDATE item SET id = id + 100 WHERE id = (SELECT min(id) FROM item)"
        changes = ["ADD more int GENERATED ALWAYS AS (qty + 1) STORED",
                   "RENAME qty TO amount", "RENAME tag TO mark",
                   "ALTER twice TYPE numeric(14, 3)",
                   "DROP more, ADD more int GENERATED ALWAYS AS (amount + 2) STORED",
                   "ALTER level DROP EXPRESSION, ALTER level SET DEFAULT 'low'",
                   'DROP "Name" CASCADE']
        if self.version() >= 170000:
            changes.append("ALTER more SET EXPRESSION AS (amount + 3)")
        if is_behind:
            self.cluster.kill("n1")
        for change in changes:
            self.src.sql(touch)
            self.src.sql(f"ALTER TABLE item {change}")
            self.src.sql(touch)
            if not is_behind:
                with self.subTest(change):
                    self.wait_tables("item")
        if is_behind:
            self.cluster.start("n1")
        self.wait_tables("item")
        self.write("UPDATE item SET amount = 77 WHERE id > 105", "item")
        self.assertNotIn("label", self.lake.fields("item"))
        self.assert_healthy()

    def test_migrations(self):
        self.migrate(is_behind=False)

    def test_migrations_ahead_of_the_stream(self):
        self.migrate(is_behind=True)

    def test_new_key(self):
        self.start_items()
        self.write("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (qty, id);"
                   "UPDATE item SET qty = 50 WHERE id = 1", "item")
        self.write("UPDATE item SET qty = qty + 1", "item")
        self.assert_evaluated()

    def test_dropped_key_keeps_the_fields(self):
        self.start_items()
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL, DROP CONSTRAINT item_pkey;"
                     "UPDATE item SET qty = 50 WHERE id < 3")
        self.wait_tables("item")
        self.assertNotIn("+ twice", self.cluster.logs())

    def test_function_that_fails_in_another_session(self):
        self.src.sql("""
            CREATE FUNCTION one() RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1';
            CREATE FUNCTION next(int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                AS 'BEGIN RETURN $1 + one(); END';
            CREATE TABLE t (id int PRIMARY KEY, n int, m int GENERATED ALWAYS AS (next(n)) STORED);
            INSERT INTO t VALUES (0, 0)""")
        self.start()
        self.wait_tables("t")
        self.write("INSERT INTO t VALUES (1, 1), (2, 2); UPDATE t SET n = 5 WHERE id = 1;"
                   "UPDATE t SET id = 3 WHERE id = 2", "t")
        self.assert_healthy()

    def test_partitions_and_composite_key(self):
        self.src.sql("""
            CREATE TABLE t (n int, a text, b int, m int GENERATED ALWAYS AS (n + b) STORED,
                seven int GENERATED ALWAYS AS (7) STORED, PRIMARY KEY (b, a)) PARTITION BY HASH (b);
            CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
            CREATE TABLE t1 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1);
            INSERT INTO t VALUES (0, 'a', 0)""")
        self.start(["t"])
        self.wait_tables("t")
        self.write("INSERT INTO t SELECT i, 'k' || i, i FROM generate_series(1, 50) i;"
                   "UPDATE t SET b = b + 1", "t")
        self.assert_evaluated()

    def test_unsupported_tables_keep_the_warning(self):
        self.src.sql("CREATE TABLE t (n int, m int GENERATED ALWAYS AS (n + 1) STORED);"
                     "ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)")
        self.cluster = Cluster(self)
        self.assertIn("lacks its generated columns (m)", str(self.cluster.plan(self.definition())))
        self.start()
        self.wait_equal(lambda: self.lake.rows("t"), [("1",)], "the row")

    def test_sql_target_computes_them_itself(self):
        table = "CREATE TABLE t (id int PRIMARY KEY, m int GENERATED ALWAYS AS (id + 1) STORED)"
        replica = Postgres(self).database("replica")
        replica.sql(table)
        self.src.sql(table)
        self.cluster = Cluster(self)
        definition = json.loads(self.definition(sync={"to": ["lake", "replica"]}))
        definition["connections"]["replica"] = replica.options()
        self.assertIn("lacks its generated columns (m)",
                      str(self.cluster.plan(json.dumps(definition))))
        self.cluster.apply(json.dumps(definition))
        self.src.sql("INSERT INTO t VALUES (1)")
        self.wait_equal(lambda: replica.sql("TABLE t"), self.src.sql("TABLE t"), "the replica")
        self.wait_equal(lambda: self.lake.rows("t"), [("1",)], "the row")


if __name__ == "__main__":
    main()
