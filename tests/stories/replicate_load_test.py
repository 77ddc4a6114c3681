"""`synodctl replicate` loads a large table before its indexes, within the limits that it is
given."""

import signal

from harness import Mariadb, Postgres, SqlError, main, wait_until
from harness.replicate import ReplicateStory, kind, url

N_ROWS = 30000
TABLES = """
CREATE TABLE parent (id int PRIMARY KEY, code varchar(40) NOT NULL, note varchar(300),
    CONSTRAINT one_code UNIQUE (code));
CREATE TABLE child (id int PRIMARY KEY, code varchar(40), note varchar(300));
INSERT INTO parent SELECT seq, md5(concat(seq)), repeat('n', 300) FROM {series};
INSERT INTO child SELECT * FROM parent;
CREATE INDEX by_code ON child (code);
ALTER TABLE child ADD CONSTRAINT has_parent FOREIGN KEY (code) REFERENCES parent (code)
"""
INDEXES = {
    "postgresql": "SELECT indexname FROM pg_indexes WHERE schemaname = 'public'",
    "mariadb": "SELECT index_name FROM information_schema.statistics "
               "WHERE table_schema = database()",
}


def fill(db):
    is_mariadb = kind(db) == "mariadb"
    db.sql(TABLES.format(
        series=f"seq_1_to_{N_ROWS}" if is_mariadb else f"generate_series(1, {N_ROWS}) seq"))
    if is_mariadb:
        db.sql("ANALYZE TABLE parent, child")
    return db


def count_secondary_indexes(db):
    return sum("code" in name for name, in db.sql(INDEXES[kind(db)]))


class Load(ReplicateStory):
    def check_load(self, source, target):
        command = url(source), url(target), "--once"
        process = self.start(*command, "--rate", "2000", "--workers", "3", until="Loading")
        wait_until(lambda: target.value("SELECT count(*) FROM parent") != "0", "the first rows")
        self.stop(process, signal.SIGKILL)
        self.assertLess(int(target.value("SELECT count(*) FROM parent")), N_ROWS)
        self.assertEqual(count_secondary_indexes(target), 0)
        done = self.replicate(*command, "--rate", "10000000")
        self.assertIn(f"Verified {2 * N_ROWS} rows in 2 tables: equal", done.stderr)
        self.assertEqual(count_secondary_indexes(target), 2)
        for table in "parent", "child":
            query = f"SELECT count(*), sum(id), max(code) FROM {table}"
            self.assertEqual(target.sql(query), source.sql(query))
        for change in ("INSERT INTO parent SELECT -1, code, note FROM parent WHERE id = 1",
                       "UPDATE child SET code = 'none' WHERE id = 1"):
            self.assertRaises(SqlError, target.sql, change)
        if kind(target) == "postgresql":
            self.assertEqual(target.value(
                "SELECT count(DISTINCT tablename) FROM pg_stats WHERE schemaname = 'public'"), "2")
            self.assertEqual(target.value("SELECT count(*) FROM pg_constraint "
                                          "WHERE contype = 'f' AND convalidated"), "1")

    def test_short_postgres(self):
        server = Postgres(self)
        target = server.database("b")
        self.check_load(fill(server.database("a")), target)
        self.assertEqual(target.value(
            "SELECT contype FROM pg_constraint WHERE conname = 'one_code'"), "u")

    def test_other_pairings(self):
        postgres, mariadb = Postgres(self), Mariadb(self)
        for i, (source, target) in enumerate(
                [(mariadb, postgres), (mariadb, mariadb), (postgres, mariadb)]):
            with self.subTest(i):
                self.check_load(fill(source.database(f"a{i}")), target.database(f"b{i}"))

    def test_orphans_of_a_large_table_are_reported(self):
        source, target = fill(Mariadb(self).database("a")), Postgres(self).database("b")
        source.sql("SET foreign_key_checks = 0; DELETE FROM parent WHERE id <= 2")
        done = self.replicate(url(source), url(target), "--once")
        self.assertRegex(done.stderr, r"rows that violate foreign key has_parent.*\(2\)")
        self.assertEqual(target.value("SELECT count(*) FROM child"), str(N_ROWS))


if __name__ == "__main__":
    main()
