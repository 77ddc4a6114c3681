"""Migrations that run while Synod is down lose no change and resynchronize nothing."""

import re
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

MIGRATIONS = (
    ("ADD COLUMN points bigint DEFAULT 7", "points = {n}"),
    ("RENAME COLUMN points TO score", "score = {n}"),
    ("DROP COLUMN hint", "name = 'name {n}'"),
    ("ADD COLUMN bio varchar(40)", "bio = 'bio {n}'"),
    ("RENAME COLUMN name TO title", "title = 'title {n}'"),
)
ROWS = "SELECT id, title, score, bio FROM account ORDER BY id"
ITEM = "(id bigint, zone bigint NOT NULL, name varchar(40), secret varchar(40), PRIMARY KEY ({}))"
WIDEN_KEY = "ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (id, zone)"


def migrate(side, first_ids):
    """After each migration, updates, deletes and inserts a row for each of the IDs."""
    for step, (migration, update) in enumerate(MIGRATIONS):
        side.sql(f"ALTER TABLE account {migration}")
        for n in (first + step for first in first_ids):
            side.sql(f"UPDATE account SET {update.format(n=n)} WHERE id = {n}")
            side.sql(f"DELETE FROM account WHERE id = {n + 5}")
            side.sql(f"INSERT INTO account (id) VALUES ({n + 100})")
REBUILD_WITH_WIDER_KEY = (f"BEGIN IMMEDIATE; CREATE TABLE fresh {ITEM.format('id, zone')};"
                          "INSERT INTO fresh SELECT * FROM item;"
                          "DROP TABLE item; ALTER TABLE fresh RENAME TO item; COMMIT")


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

    def replicate_and_stop(self, database, sides, setup="SELECT 1"):
        a, b = database("a"), database("b")
        for side in a, b:
            side.sql(f"CREATE TABLE item {ITEM.format('id')}; {setup}")
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
            f"syncs:\n  s: {{ {sides}, tables: [{{ table: item, except: [secret] }}] }}\n")
        a.sql("INSERT INTO item VALUES (1, 1, 'old', 'secret')")
        self.wait_equal(lambda: b.sql("SELECT name FROM item"), [("old",)])
        cluster.kill("n1")
        return a, b, cluster

    def test_short_key_changes_while_capture_starts(self):
        a, b, cluster = self.replicate_and_stop(
            Postgres(self).database, "from: a, to: b", "ALTER TABLE item REPLICA IDENTITY FULL")
        b.sql(WIDEN_KEY)
        locks = "SELECT 1 FROM pg_locks WHERE relation = 'synod.checkpoint'::regclass AND "
        # The lock stops capture between its two reads of the catalog.
        with ThreadPoolExecutor() as pool:
            migration = pool.submit(a.sql, f"""
                SET statement_timeout = '60s';
                DO $$ BEGIN
                    LOCK synod.checkpoint;
                    WHILE NOT EXISTS ({locks} NOT granted) LOOP PERFORM pg_sleep(0.05); END LOOP;
                    {WIDEN_KEY};
                END $$""")
            wait_until(lambda: a.sql(locks + "granted AND mode = 'AccessExclusiveLock'"))
            cluster.start("n1")
            migration.result()
        a.sql("INSERT INTO item VALUES (1, 2, 'new', '')")
        self.wait_equal(lambda: b.sql("SELECT name FROM item ORDER BY zone"), [("old",), ("new",)])

    def rename_during_key_change(self, database, widen_key):
        a, b, cluster = self.replicate_and_stop(database, "between: [a, b]")
        a.sql(widen_key)
        b.sql("ALTER TABLE item RENAME COLUMN name TO title")
        b.sql("UPDATE item SET title = 'new'")
        cluster.start("n1")
        wait_until(lambda: "is now (id, zone)" in str(cluster.ctl("config", "history")))
        wait_until(lambda: "renamed to title on b" in cluster.logs())
        a.sql("ALTER TABLE item RENAME COLUMN name TO title")
        b.sql(widen_key.replace("name", "title"))
        b.sql("INSERT INTO item VALUES (2, 1, 'last', '')")
        self.wait_equal(lambda: a.sql("SELECT title FROM item ORDER BY id"), [("new",), ("last",)])

    def test_rename_during_key_change_postgres(self):
        self.rename_during_key_change(Postgres(self).database, WIDEN_KEY)

    def test_rename_with_a_backlog_under_the_old_key(self):
        a, b, cluster = self.replicate_and_stop(Postgres(self).database, "between: [a, b]")
        a.sql("CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS"
              " $$ BEGIN RAISE insufficient_privilege USING MESSAGE = 'not today'; END $$;"
              "CREATE TRIGGER deny BEFORE UPDATE ON item FOR EACH ROW EXECUTE FUNCTION deny();"
              "ALTER TABLE item ENABLE ALWAYS TRIGGER deny")
        b.sql("UPDATE item SET name = 'new'")
        cluster.start("n1")
        wait_until(lambda: "held for a" in cluster.run("status").stdout)
        for side in a, b:
            side.sql(WIDEN_KEY)
        wait_until(lambda: "is now (id, zone)" in str(cluster.ctl("config", "history")))
        for side in a, b:
            side.sql("ALTER TABLE item RENAME COLUMN name TO title")
        a.sql("DROP TRIGGER deny ON item")
        b.sql("INSERT INTO item VALUES (2, 1, 'last', '')")
        self.wait_equal(lambda: a.sql("SELECT title FROM item ORDER BY id"), [("new",), ("last",)])

    def test_rename_during_key_change_sqlite(self):
        self.rename_during_key_change(lambda name: Sqlite(self, name), REBUILD_WITH_WIDER_KEY)

    def test_unread_sqlite_records_survive_a_key_change(self):
        a, b, cluster = self.replicate_and_stop(lambda name: Sqlite(self, name), "between: [a, b]")
        a.sql("INSERT INTO item VALUES (2, 1, 'of a', '')")
        b.sql("UPDATE item SET name = 'of b'")
        for side in a, b:
            side.sql(REBUILD_WITH_WIDER_KEY)
        cluster.start("n1")
        for side in a, b:
            self.wait_equal(lambda: side.sql("SELECT name FROM item ORDER BY id"),
                            [("of b",), ("of a",)])

    def test_excluded_column_gives_up_its_name(self):
        a, b, cluster = self.replicate_and_stop(Mariadb(self).database, "from: a, to: b")
        for side in b, a:
            side.sql("ALTER TABLE item CHANGE secret former varchar(40),"
                     " ADD secret varchar(40) AFTER id, ADD bio varchar(40)")
        a.sql("UPDATE item SET secret = 'one', former = 'two', bio = 'bio'")
        cluster.start("n1")
        self.wait_equal(lambda: b.sql("SELECT concat_ws(' ', secret, former, bio) FROM item"),
                        [("bio",)])

    def test_reload_before_capture_reaches_a_swap_with_an_excluded_column(self):
        a, b, cluster = self.replicate_and_stop(
            Postgres(self).database, "from: a, to: b", "ALTER TABLE item REPLICA IDENTITY FULL")
        for old, new in ("name", "spare"), ("secret", "name"), ("spare", "secret"):
            a.sql(f"ALTER TABLE item RENAME {old} TO {new}")
        for side in a, b:
            side.sql("ALTER TABLE item ADD bio text")
        a.sql("UPDATE item SET bio = 'first'")
        obstacle = a.server.connect("a")
        self.addCleanup(obstacle.close)
        obstacle.run("BEGIN; LOCK synod.checkpoint")
        cluster.start("n1")
        cluster.wait_ready()
        cluster.ctl(
            "config", "apply", "--yes", "-f", "-",
            stdin=f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\nsyncs:\n"
            "  s: { from: a, to: b, tables: [{ table: item, except: [secret], where: { a: zone > 0 } }] }")
        obstacle.run("COMMIT")
        a.sql("INSERT INTO item VALUES (2, 1, 'new', 'secret', 'last')")
        self.wait_equal(lambda: b.sql("SELECT bio FROM item ORDER BY id"), [("first",), ("last",)])
        self.assertNotIn("secret", str(b.sql("TABLE item")))


if __name__ == "__main__":
    main()
