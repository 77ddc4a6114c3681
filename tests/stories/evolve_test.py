"""`schema: evolve` follows a migration history without a person, and destroys no data."""

import json
import subprocess

from harness import BUILD, Cluster, Mariadb, Postgres, Sqlite, main, wait_until
from harness.mongodb import Mongodb
from harness.search import SearchServer
from mirror_test import MARIADB_HISTORY, POSTGRES_HISTORY, SchemaStory, is_postgres, list_tables

# The products print these in different ways, or compute them.
SKIPPED = {"born", "price", "gross", "active"}


class Evolve(SchemaStory):
    def expect_rows(self, what):
        for table in set(list_tables(self.a)) - {"sale_1", "sale_2"}:
            columns = {name for name, in self.a.sql(
                "SELECT column_name FROM information_schema.columns "
                f"WHERE table_name = '{table}' AND table_schema IN ('a', 'public')")}
            query = f"SELECT {', '.join(columns - SKIPPED)} FROM {table} ORDER BY id"
            self.wait_equal(lambda text=query: self.b.sql(text), self.a.sql(query), what)

    def replay(self):
        self.start("from: a, to: b, schema: evolve", "--create")
        self.expect_rows("the load")
        for migration in POSTGRES_HISTORY if is_postgres(self.a) else MARIADB_HISTORY:
            self.a.sql(migration)
            self.expect_rows(migration)
        self.expect_no_person()
        self.assertEqual(self.b.sql("SELECT isbn FROM book ORDER BY id"), [("2",), ("3",), (None,)])
        self.assertEqual(self.b.value("SELECT count(*) FROM rating"), "2")
        self.assertEqual(self.b.value("SELECT count(*) FROM author WHERE active = '1'"), "4")

    def test_postgres(self):
        self.open(Postgres(self))
        self.replay()

    def test_postgres_to_mariadb(self):
        self.open(Postgres(self), Mariadb(self))
        self.replay()

    def test_mariadb_to_postgres(self):
        self.open(Mariadb(self), Postgres(self))
        self.replay()

    def test_short_postgres_to_sqlite(self):
        self.open(Postgres(self))
        self.b = Sqlite(self, "b")
        self.replay()

    def test_lagging_target_gets_the_last_rows_of_a_dropped_table(self):
        self.open(Postgres(self))
        self.a.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
        self.start("from: a, to: b, schema: evolve", "--create")
        self.expect_rows("the load")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.a.sql("INSERT INTO t VALUES (2)")
        self.a.sql("DROP TABLE t")
        self.wait_equal(lambda: len(self.pending()), 1)
        self.cluster.ctl("sync", "resume", "s")
        self.expect_no_person()
        self.assertEqual(self.b.value("SELECT count(*) FROM t"), "2")

    def start_with_two_tables(self):
        self.a, self.b = Postgres(self).database("a"), Sqlite(self, "b")
        self.a.sql("""CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);
                      CREATE TABLE u (id int PRIMARY KEY)""")
        self.start("from: a, to: b, schema: evolve", "--create")
        self.expect_rows("the load")

    def test_dropped_table_leaves_an_idle_sync(self):
        """No row follows the drop, so no write makes the target report its position."""
        self.start_with_two_tables()
        self.a.sql("DROP TABLE t")
        self.wait_equal(lambda: len(self.pending()), 1)
        self.expect_no_person()

    def test_target_gets_the_held_rows_of_a_dropped_table(self):
        """A target's table is also missing for a moment while it follows a rename."""
        self.start_with_two_tables()
        self.b.sql("ALTER TABLE t RENAME TO elsewhere")
        self.a.sql("INSERT INTO t VALUES (2)")
        self.wait_equal(lambda: "held for b" in self.cluster.run("status").stdout, True)
        self.a.sql("DROP TABLE t")
        self.wait_equal(lambda: len(self.pending()), 1)
        self.b.sql("ALTER TABLE elsewhere RENAME TO t")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM t"), "2")
        self.expect_no_person()

    def test_drop_does_not_override_the_pause_of_an_operator(self):
        self.start_with_two_tables()
        self.cluster.ctl("sync", "pause", "s", "--table", "public.t", "--yes")
        self.a.sql("INSERT INTO t VALUES (2)")
        self.a.sql("DROP TABLE t")
        self.wait_equal(lambda: "tables_left_out" in self.cluster.logs(), True)
        self.a.sql("INSERT INTO u VALUES (1)")
        self.expect_rows("a later change")
        self.assertEqual(self.b.value("SELECT count(*) FROM t"), "1")
        self.cluster.ctl("sync", "resume", "s", "--table", "public.t", "--yes")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM t"), "2")
        self.wait_equal(lambda: "no longer exists on its source" in self.cluster.logs(), True)
        self.expect_no_person()

    def expect_late(self, *rows):
        self.wait_equal(lambda: self.b.sql("SELECT * FROM late ORDER BY id"), list(rows))
        self.expect_no_person()

    def test_new_table_gains_a_column_while_it_is_excluded(self):
        """The check of the deferrable key fails only after Synod has created the copy."""
        self.open(Postgres(self))
        self.start("from: a, to: b, schema: evolve", "--create")
        self.expect_rows("the load")
        self.a.sql("CREATE TABLE late (id int PRIMARY KEY DEFERRABLE); INSERT INTO late VALUES (1)")
        wait_until(lambda: "late is excluded" in self.cluster.logs(), "the table to be excluded")
        self.assertIn("late", list_tables(self.b))
        self.a.sql("""ALTER TABLE late DROP CONSTRAINT late_pkey, ADD PRIMARY KEY (id);
                      ALTER TABLE late ADD note text; UPDATE late SET note = 'x'""")
        self.expect_late(("1", "x"))

    def join_narrow_table(self):
        self.b.sql("CREATE TABLE late (id int PRIMARY KEY)")
        self.a.sql("""CREATE TABLE late (id int PRIMARY KEY, note text);
                      INSERT INTO late VALUES (1, 'x')""")

    def test_new_table_lacks_a_column_on_the_target(self):
        self.open(Mariadb(self))
        self.start("from: a, to: b, schema: evolve", "--create")
        self.expect_rows("the load")
        self.join_narrow_table()
        self.expect_late(("1", "x"))

    def expect_narrow_table(self):
        """Capture would report a new column before it delivers the second row."""
        self.expect_late(("1",))
        self.a.sql("INSERT INTO late VALUES (2, 'y')")
        self.expect_late(("1",), ("2",))

    def test_named_table_may_lack_a_column(self):
        self.open(Postgres(self))
        self.cluster = Cluster(self)
        self.cluster.apply(self.define("from: a, to: b, schema: evolve, missing_tables: wait")
                           .replace("tables: all", "tables: [author, late]"), "--create")
        self.join_narrow_table()
        self.expect_narrow_table()

    def test_table_that_the_plan_left_out_may_lack_a_column(self):
        self.open(Postgres(self))
        self.a.sql("""CREATE TABLE late (id int PRIMARY KEY, note text);
                      INSERT INTO late VALUES (1, 'x')""")
        self.b.sql("CREATE TABLE author (id bigint PRIMARY KEY)")
        self.start("from: a, to: b, schema: evolve")
        self.b.sql("CREATE TABLE late (id int PRIMARY KEY)")
        self.expect_narrow_table()

    def replay_without_ddl(self, connection, read):
        """read(table) returns the target's row with the lowest key."""
        self.a, self.cluster = Postgres(self).database("a"), Cluster(self)
        self.a.sql("""CREATE TABLE t (id int PRIMARY KEY, y text, n int);
                      INSERT INTO t VALUES (1, 'first', 0)""")
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n  b: {connection}\n"
            "syncs:\n  s: { from: a, to: b, tables: all, schema: evolve }\n")

        def expect(table="t", **values):
            self.wait_equal(lambda: {name: read(table).get(name) for name in values}, values)

        expect(y="first")
        self.a.sql("ALTER TABLE t DROP y, ADD y int NOT NULL DEFAULT 7")
        expect(y=7, y_dropped="first")
        self.a.sql("""ALTER TABLE t ADD z text; UPDATE t SET z = 'new';
                      CREATE TABLE u (id int PRIMARY KEY, n int); INSERT INTO u VALUES (1, 5)""")
        expect("u", n=5)
        expect(y=7, z="new")
        self.a.sql("ALTER TABLE t DROP y; UPDATE t SET n = 1")
        expect(y=7, y_dropped="first", n=1)
        self.a.sql("ALTER TABLE t RENAME z TO y; UPDATE t SET y = y || 'er'")
        expect(y="newer", y_dropped="first", y_dropped2=7)
        self.a.sql("ALTER TABLE t ALTER n TYPE float8 USING n / 2.0")
        expect(n=0.5)
        self.a.sql("INSERT INTO t (id, y) VALUES (0, 'inserted')")
        expect(y="inserted")
        self.a.sql("UPDATE t SET y = 'updated'; UPDATE u SET n = 6")
        self.a.sql("DROP TABLE u")
        expect(y="updated", y_dropped=None, y_dropped2=None)
        self.wait_equal(lambda: "public.u" in self.cluster.run("sync", "show", "s").stdout, False)
        expect("u", n=6)
        self.expect_no_person()

    def test_duckdb(self):
        home, path = BUILD.parent / "duckdb", self.dir / "b.duckdb"

        def read(table):
            command = [home / "bin/duckdb", "-readonly", "-json", path,
                       f"SELECT * FROM public.{table} ORDER BY id"]
            done = subprocess.run(command, text=True, capture_output=True, check=False)
            return json.loads(done.stdout)[0] if '"id"' in done.stdout else {}

        self.replay_without_ddl(
            f"{{ type: duckdb, path: {path}, library: {home}/lib/libduckdb.so, every: 1s }}", read)

    def test_mongodb(self):
        b = Mongodb(self).database("b")
        self.replay_without_ddl(b.connection(),
                                lambda table: b[table].find_one(sort=[("_id", 1)]) or {})

    def test_opensearch(self):
        server = SearchServer.shared("opensearch")
        self.replay_without_ddl(
            f"{{ type: opensearch, url: '{server.url}', index: '{{table}}' }}",
            lambda table: (server.get(table, 0).get("_source")
                           or server.get(table, 1).get("_source", {})))


if __name__ == "__main__":
    main()
