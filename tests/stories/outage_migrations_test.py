"""Migrations that run while Synod is down lose no change and resynchronize nothing."""

import re

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main

MIGRATIONS = (
    ("ADD COLUMN points bigint DEFAULT 7", "points = {n}"),
    ("RENAME COLUMN points TO score", "score = {n}"),
    ("DROP COLUMN hint", "name = 'name {n}'"),
    ("ADD COLUMN bio varchar(40)", "bio = 'bio {n}'"),
    ("RENAME COLUMN name TO title", "title = 'title {n}'"),
)
ROWS = "SELECT id, title, score, bio FROM account ORDER BY id"


def migrate(side, first_ids):
    """After each migration, updates, deletes and inserts a row for each of the IDs."""
    for step, (migration, update) in enumerate(MIGRATIONS):
        side.sql(f"ALTER TABLE account {migration}")
        for n in (first + step for first in first_ids):
            side.sql(f"UPDATE account SET {update.format(n=n)} WHERE id = {n}")
            side.sql(f"DELETE FROM account WHERE id = {n + 5}")
            side.sql(f"INSERT INTO account (id) VALUES ({n + 100})")


class OutageMigrations(Story):
    def check(self, database, is_bidirectional):
        a, b = database("a"), database("b")
        model = Sqlite(self, "model")  # Synod never touches it.
        for side in a, b, model:
            side.sql("CREATE TABLE account"
                     " (id bigint PRIMARY KEY, name varchar(40), hint varchar(40))")
        for side in a, model:
            side.sql("INSERT INTO account VALUES " +
                     ", ".join(f"({n}, 'old', 'secret')" for n in range(30)))
        sides = "between: [a, b]" if is_bidirectional else "from: a, to: b"
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
            f"syncs:\n  s: {{ {sides}, tables: [account], reconcile: off }}\n")
        self.wait_equal(lambda: b.sql("SELECT count(*) FROM account"), [("30",)])

        cluster.kill("n1")
        ids_on_b = [10] if is_bidirectional else []
        migrate(a, [0])
        migrate(b, ids_on_b)
        migrate(model, [0] + ids_on_b)
        cluster.start("n1")

        for side in a, b:
            self.wait_equal(lambda: side.sql(ROWS), model.sql(ROWS), f"the rows of {side.name}")
        for side in a, model:
            side.sql("UPDATE account SET bio = 'last', score = 0 WHERE id = 29")
        self.wait_equal(lambda: b.sql(ROWS), model.sql(ROWS), "a later change")
        self.assertEqual(cluster.dead_letters(), [])
        self.assertEqual(re.findall(r".*\b(?:gap_\w+|table_paused)\b.*",
                                    cluster.logs()), [])

    def test_short_postgres_bidirectional(self):
        self.check(Postgres(self).database, True)

    def test_short_mariadb_bidirectional(self):
        self.check(Mariadb(self).database, True)

    def test_short_sqlite_bidirectional(self):
        self.check(lambda name: Sqlite(self, name), True)

    def test_postgres_one_way(self):
        self.check(Postgres(self).database, False)

    def test_mariadb_one_way(self):
        self.check(Mariadb(self).database, False)

    def test_sqlite_one_way(self):
        self.check(lambda name: Sqlite(self, name), False)


if __name__ == "__main__":
    main()
