"""MariaDB's nontransactional tables and prefix keys as sources of Iceberg.

The syncs do not verify, so no repair can make a case pass.
"""

import contextlib
import itertools
import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from harness import SEED, Cluster, Mariadb, main
from harness.databases import SqlError
from harness.iceberg_story import IcebergStory
from harness.systems import Mysql

TABLES = {
    "myisam": "(id int PRIMARY KEY, n int) ENGINE = MyISAM",
    "aria": "(id int PRIMARY KEY, n int) ENGINE = Aria",
    "heap": "(id int PRIMARY KEY, n int) ENGINE = MEMORY",
    "myisam_bag": "(id int, n int) ENGINE = MyISAM",
    "aria_bag": "(id int, n int) ENGINE = Aria",
    "heap_bag": "(id int, n int) ENGINE = MEMORY",
    "prefix": "(id varchar(200), n int, PRIMARY KEY (id(10)))"}
N_ROWS = 2000


class MysqlTables(IcebergStory):
    def setUp(self):
        super().setUp()
        self.server = Mariadb(self)
        self.src = self.server.database(self.lake.namespace)
        self.keys = itertools.count(N_ROWS + 1)
        for table, shape in TABLES.items():
            self.src.sql(f"CREATE TABLE {table} {shape};"
                         f"INSERT INTO {table} SELECT seq, 0 FROM seq_1_to_{N_ROWS}")

    def stream(self):
        self.start(sync={"initial": {"chunk": 50}, "reconcile": "off"})

    @contextlib.contextmanager
    def writing(self):
        def write():
            rng = random.Random(SEED)
            while not stop.wait(0.002):
                table, key = rng.choice(list(TABLES)), rng.randrange(N_ROWS)
                self.src.sql(rng.choice((
                    f"INSERT INTO {table} VALUES ({next(self.keys)}, 0)",
                    f"UPDATE {table} SET n = n + 1 WHERE id % 97 = {key % 97}",
                    f"UPDATE {table} SET id = {next(self.keys)} WHERE id = '{key}'",
                    f"DELETE FROM {table} WHERE id = '{key}'")))

        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            job = pool.submit(write)
            try:
                yield
            finally:
                stop.set()
        job.result()

    def assert_streamed(self):
        self.wait_tables(*TABLES)
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertNotIn("gap_found", str(self.cluster.logs()))

    def test_short_load_under_writers(self):
        with self.writing():
            self.stream()
            self.cluster.ctl("sync", "wait", "s")
        self.assert_streamed()
        self.cluster.ctl("reconcile", "run", "s")
        self.cluster.ctl("connection", "test", "src")

    def test_kill_during_the_load(self):
        self.cluster = Cluster(self)
        with self.writing():
            self.cluster.apply(self.definition(
                sync={"initial": {"chunk": 50, "rate": 3000}, "reconcile": "off"}), wait=False)
            for table in "aria_bag", "myisam":
                self.wait_equal(lambda: table in self.lake.tables() and
                                bool(self.lake.rows(table)), True, f"rows in {table}")
                self.cluster.restart_owner("src/capture")
            self.cluster.ctl("sync", "wait", "s")
        self.assert_streamed()

    def test_rollbacks_failed_statements_and_a_restart(self):
        self.stream()
        self.wait_tables(*TABLES)
        self.src.sql("BEGIN;" + "".join(
            f"UPDATE {table} SET n = 7 WHERE id < 9;" for table in ("prefix", *TABLES)) +
            "ROLLBACK")
        for table in "myisam", "aria", "heap":
            with self.assertRaises(SqlError):
                self.src.sql(f"INSERT INTO {table} VALUES (-1, 0), (1, 0), (-2, 0)")
            self.assertEqual(self.src.value(f"SELECT min(id) FROM {table}"), "-1")
        self.assert_streamed()

        self.src.sql("FLUSH TABLES")  # Otherwise MyISAM needs a repair.
        self.server.crash()
        self.server.start()
        self.src.disconnect()
        for table in "heap", "heap_bag":  # The test must not open them first.
            self.wait_equal(lambda: self.lake.rows(table), [], f"{table} to be emptied")
        for table in TABLES:
            self.src.sql(f"INSERT INTO {table} VALUES (-5, 5)")
        self.assert_streamed()

    def test_verification_finds_changes_that_are_not_in_the_binlog(self):
        self.stream()
        self.wait_tables(*TABLES)
        self.src.sql("SET sql_log_bin = 0;" + "".join(
            f"DELETE FROM {table} WHERE id = '5'; UPDATE {table} SET n = 1 WHERE id = '6';"
            for table in TABLES) + "SET sql_log_bin = 1")
        done = self.cluster.run("reconcile", "run", "s")
        self.assertNotEqual(done.returncode, 0, done.stdout)
        with self.writing():
            self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.assert_streamed()

    def test_keys_that_differ_after_the_default_sort_length(self):
        self.src.sql("CREATE TABLE link (id text, PRIMARY KEY (id(2000))) CHARSET latin1;"
                     "INSERT INTO link SELECT concat(repeat('x', 1500), sha2(seq, 256)) "
                     "FROM seq_1_to_300")
        self.stream()
        self.wait_tables("link")

    def test_what_the_plan_refuses(self):
        self.cluster = Cluster(self)
        self.src.sql("CREATE TABLE wide (a text, b int, PRIMARY KEY (a(9), b));"
                     "CREATE TABLE large (id int) ENGINE = MyISAM;"
                     "INSERT INTO large SELECT seq FROM seq_1_to_100001")
        for table, text in ("wide", "key order"), ("large", "100000 rows"):
            done = self.cluster.plan(self.definition([table]))
            self.assertIn(text, done.stdout + done.stderr)
            self.assertNotIn("ENGINE = InnoDB", done.stdout + done.stderr)
        for table, text in (("myisam", "resynchronizes the table after each restart"),
                            ("myisam_bag", "no key and exceeds 100000 rows or 64 MiB"),
                            ("heap", "loses its rows when the server restarts")):
            done = self.cluster.plan(self.definition([table]))
            self.assertIn(text, done.stdout + done.stderr)
        self.src.sql("CREATE USER reader@'127.0.0.1'; GRANT SELECT, REPLICATION SLAVE, "
                     "BINLOG MONITOR ON *.* TO reader@'127.0.0.1'")
        done = self.cluster.plan(self.definition(["heap_bag"]).replace('"root"', '"reader"'))
        self.assertIn("lacks LOCK TABLES", done.stdout + done.stderr)

        # A database does not get these tables, even while Iceberg does.
        self.src.sql("CREATE TABLE plain (id int PRIMARY KEY)")
        copy = self.server.database("copy")
        for table, shape in {"plain": "(id int PRIMARY KEY)",
                             "myisam": "(id int PRIMARY KEY, n int)"}.items():
            copy.sql(f"CREATE TABLE {table} {shape}")
        self.stream()
        self.src.sql("INSERT INTO heap SELECT seq, 0 FROM seq_5000_to_110000")
        definition = json.loads(self.definition(
            sync={"initial": {"chunk": 50}, "reconcile": "off"}))
        definition["connections"]["copy"] = copy.options()
        definition["syncs"]["c"] = {"from": "src", "to": "copy", "tables": "all"}
        self.cluster.apply(json.dumps(definition))
        self.assertRegex(self.cluster.run("sync", "wait", "c").stderr,
                         r"does not replicate .*myisam")
        self.assertEqual(copy.value("SELECT count(*) FROM myisam"), "0")
        self.wait_tables("myisam")


class OnMariadb(IcebergStory):
    SERVER, ENGINES = Mariadb, ("myisam", "aria")

    def setUp(self):
        super().setUp()
        self.server = self.SERVER(self)
        self.src = self.server.database(self.lake.namespace)

    def restart(self, end):
        end()
        self.server.process.wait()
        self.server.start()
        self.src.disconnect()
        self.cluster.ctl("sync", "wait", "s")

    def test_a_restart_brings_changes_that_are_not_in_the_binlog(self):
        tables = {name + end: f"(id int {key}, n int) ENGINE = {name}" for name in self.ENGINES
                  for end, key in (("", "PRIMARY KEY"), ("_bag", ""))}
        for table, shape in tables.items():
            self.src.sql(f"CREATE TABLE {table} {shape};"
                         f"INSERT INTO {table} VALUES (1, 0), (2, 0), (3, 0)")
        self.start(sync={"reconcile": "off"})
        self.wait_tables(*tables)
        self.src.sql("SET sql_log_bin = 0;" + "".join(
            f"DELETE FROM {table} WHERE id = 1; UPDATE {table} SET n = 1 WHERE id = 2;"
            f"INSERT INTO {table} VALUES (4, 0);" for table in tables) + "FLUSH TABLES")
        self.restart(self.server.crash)
        for table in tables:
            self.lake.assert_equal(self.src, table)

        # A clean restart raises no alarm.
        self.restart(self.server.process.terminate)
        self.assertIn("myisam was resynchronized with its source; 0 rows", self.cluster.logs())
        self.wait_tables(*tables)
        self.assert_healthy()
        self.assertNotIn("gap_found", self.cluster.logs())

    def test_a_prefix_key_is_in_another_order_than_the_whole_keys(self):
        """A sharp s equals "ss", but as a prefix of one character it follows "s"."""
        def add_words(numbers):
            self.src.sql("INSERT INTO word VALUES " + ", ".join(
                f"('ssa', {n}), (concat(_utf8mb4 x'c39f', 'a'), {n}), ('ssb', {n} + 500)"
                for n in numbers))

        self.src.sql("CREATE TABLE word (w varchar(9) CHARACTER SET utf8mb4 "
                     "COLLATE utf8mb4_unicode_ci, n int, PRIMARY KEY (w(1), n))")
        add_words(range(20))
        self.start(sync={"initial": {"chunk": 3}, "reconcile": "off"})
        self.wait_tables("word")
        self.src.sql("SET sql_log_bin = 0")
        add_words(range(20, 40))
        self.src.sql("SET sql_log_bin = 1; DELETE FROM word WHERE n = 1 AND w LIKE 's%'")
        self.cluster.ctl("repair", "run", "s", "--yes")
        self.wait_tables("word")
        self.cluster.ctl("verify", "run", "s")


class OnMysql(OnMariadb):
    SERVER, ENGINES = Mysql, ("myisam",)


if __name__ == "__main__":
    main()
