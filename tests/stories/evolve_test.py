"""`schema: evolve` follows a migration history without a person, and destroys no data."""

import subprocess

from harness import BUILD, Cluster, Mariadb, Postgres, Sqlite, main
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

    def test_postgres_to_sqlite(self):
        self.open(Postgres(self))
        self.b = Sqlite(self, "b")
        self.replay()

    def test_duckdb(self):
        home, path = BUILD.parent / "duckdb", self.dir / "b.duckdb"
        self.a, self.cluster = Postgres(self).database("a"), Cluster(self)
        self.a.sql("CREATE TABLE t (id int PRIMARY KEY, y date); INSERT INTO t VALUES (1, '2026-01-02')")
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n"
            f"  b: {{ type: duckdb, path: {path}, library: {home}/lib/libduckdb.so, every: 1s }}\n"
            "syncs:\n  s: { from: a, to: b, tables: all, schema: evolve }\n")

        def expect(columns, row, table="t"):
            command = [home / "bin/duckdb", "-readonly", "-csv", "-noheader", path,
                       f"SELECT {columns} FROM public.{table}"]
            self.wait_equal(lambda: subprocess.run(command, text=True, capture_output=True,
                                                   check=False).stdout.strip(), row)

        expect("y", "2026-01-02")
        self.a.sql("ALTER TABLE t DROP y, ADD y int NOT NULL DEFAULT 7")
        expect("y, y_dropped", "7,2026-01-02")
        self.a.sql("""ALTER TABLE t ADD z text; UPDATE t SET z = 'new';
                      CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (5)""")
        expect("id", "5", "u")
        expect("y, z", "7,new")
        self.a.sql("ALTER TABLE t DROP y; ALTER TABLE t RENAME z TO y; UPDATE t SET y = y || 'er'")
        expect("y, y_dropped, y_dropped2", "newer,2026-01-02,7")
        self.expect_no_person()


if __name__ == "__main__":
    main()
