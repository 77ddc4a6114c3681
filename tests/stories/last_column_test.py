"""SQLite leaves little trace of a last column that is dropped and added again. Other migrations
must not be taken for that."""

import itertools

import columns_test
from columns_test import DROP_AND_ADD
from harness import Sqlite, Story, main, wait_until


class LastColumn(Story):
    start = columns_test.Columns.start
    expect = columns_test.Columns.expect
    events = columns_test.Columns.events
    assert_settled = columns_test.Columns.assert_settled

    def test_short_tells_other_migrations_from_a_new_last_column(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for name in "uv":
            a.sql(f"CREATE TABLE {name} (i, j); CREATE INDEX {name}i ON {name} (i);"
                  f"CREATE INDEX {name}j ON {name} (j); CREATE VIEW {name}v AS SELECT 1")
        self.start([a, b], "y int, x int", "1, 1, NULL", "from: a, to: b, tables: [t]")
        keys = itertools.count(2)

        def migrate(statements, is_down):
            if is_down:
                self.cluster.kill("n1")
            key = next(keys)
            a.sql(f"BEGIN; {statements}; UPDATE t SET y = {key}; COMMIT")
            if is_down:
                self.cluster.start("n1")
            self.expect([b], "y", str(key))

        for n, is_down in ("u", False), ("v", True):
            for statements in (
                    f"DROP INDEX {n}i", f"ALTER TABLE {n} ADD k; ALTER TABLE {n} ADD l",
                    f"CREATE TABLE new (i, j); DROP TABLE {n}; ALTER TABLE new RENAME TO {n};"
                    f"CREATE INDEX {n}j ON {n} (j)", f"DROP VIEW {n}v; DROP TABLE {n}"):
                migrate(statements, is_down)
                self.assertNotIn("gap_", self.events(), statements)
        # Other statements must not hide a column that has really lost its values.
        for is_down in False, True:
            a.sql("CREATE TABLE w (i); CREATE INDEX wi ON w (i); UPDATE t SET x = 7")
            self.expect([b], "x", "7")
            if is_down:
                self.cluster.kill("n1")
            a.sql(f"BEGIN; DROP TABLE w; {DROP_AND_ADD[0]}; COMMIT")
            if is_down:
                self.cluster.start("n1")
            self.expect([b], "x", "-")

    def test_does_not_suspect_a_column_that_add_column_cannot_make(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE u (id int PRIMARY KEY,\n  x int);"
                     "INSERT INTO u VALUES (1, NULL)")
        self.start([a, b], "y int, x int UNIQUE", "1, 1, NULL", "from: a, to: b, tables: [t, u]")
        a.sql("BEGIN; CREATE TABLE w (i); DROP TABLE w; UPDATE t SET y = 2; COMMIT")
        self.expect([b], "y", "2")
        self.assert_settled()

    def test_rebuilds_one_table_and_suspects_no_other(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        create = "CREATE TABLE {} (id int PRIMARY KEY, n int NOT NULL)"
        for side in a, b:
            side.sql(create.format("u"))
        self.start([a, b], "y int, x int", "1, 1, NULL", "between: [a, b], tables: [t, u]")
        for key in 1, 2:
            a.sql(f"BEGIN; {create.format('new')}; INSERT INTO new SELECT * FROM u;"
                  f"INSERT INTO new VALUES ({key}, 1); DROP TABLE u;"
                  "ALTER TABLE new RENAME TO u; COMMIT")
            wait_until(lambda: self.cluster.logs().count("resynchronized the 1 table") >= key)
        self.assertNotIn("last column", self.cluster.logs())


if __name__ == "__main__":
    main()
