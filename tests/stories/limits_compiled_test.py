"""Compiled definitions just below their two bounds replicate, and larger ones are rejected."""

import re
import string

from harness import Cluster, Postgres, Sqlite, main, wait_until
from harness.limits import MIB, LimitStory, definition
from many_tables_test import SLOW_S, WORDS


class Compiled(LimitStory):
    def setUp(self):
        super().setUp()
        self.tables = []
        self.cluster = Cluster(self)

    def start_postgres(self):
        server = Postgres(self, shared_buffers="256MB")
        self.a, self.b = server.database("a"), server.database("b")

    def create_table(self, columns):
        name = f"report_{len(self.tables):04}"
        for db in self.a, self.b:
            db.sql(f"CREATE TABLE {name} (id integer PRIMARY KEY, "
                   + ", ".join(f"{column} integer" for column in columns) + ")")
        self.a.sql(f"INSERT INTO {name} (id) VALUES (1)")
        self.tables.append(name)
        self.last_column = columns[-1]

    def apply(self, tables):
        return self.cluster.run("config", "apply", "-f", "-", "-y", timeout=SLOW_S, stdin=definition(
            {"a": self.a, "b": self.b},
            s={"from": "a", "to": "b", "tables": tables, "reconcile": "off"}))

    def expect_refusal(self, limit, unit):
        """All tables are at most 2% too many. Returns their size."""
        done = self.apply(self.tables)
        message = rf"compiled definition has (\d+) {unit}, and the limit is {limit}; remove tables"
        self.assert_refused(done, message)
        size = int(re.search(message, " ".join((done.stdout + done.stderr).split()))[1])
        self.assertLess(size, limit * 1.02)
        return size

    def replicate_below(self, limit, unit):
        """The refusal tells how many tables to leave out."""
        size = self.expect_refusal(limit, unit)
        tables = self.tables[-int(len(self.tables) * limit / size * 0.998):]
        done = self.apply(tables)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        for table in tables:
            wait_until(lambda t=table: self.b.value(f"SELECT id FROM {t}"), table, SLOW_S)
        self.cluster.restart("n1")
        self.a.sql(f"UPDATE {tables[-1]} SET {self.last_column} = 7")
        wait_until(lambda: self.b.value(f"SELECT {self.last_column} FROM {tables[-1]}") == "7",
                   "the update", SLOW_S)
        self.assertEqual(self.cluster.dead_letters(), [])

    def column_names(self, count):
        return ["_".join(self.random.sample(WORDS, 9))[:58] + f"_{i:04}" for i in range(count)]

    def test_size(self):
        """Each tenant has the same wide table, which compresses well."""
        self.start_postgres()
        columns = self.column_names(1000)
        for _ in range(330):
            self.create_table(columns)
        self.replicate_below(64 * MIB, "bytes")

    def test_compressed_size(self):
        """No two columns have the same name."""
        self.start_postgres()
        for _ in range(482):
            self.create_table(self.column_names(250))
        self.replicate_below(3000 * 1024, "bytes after compression")

    def test_short_compressed_size_is_refused(self):
        """Random names reach the limit with the fewest columns."""
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        for _ in range(68):
            self.create_table(["c" + "".join(self.random.choices(string.ascii_letters, k=62))
                               for _ in range(912)])
        self.expect_refusal(3000 * 1024, "bytes after compression")


if __name__ == "__main__":
    main()
