"""A column that is masked at capture never reaches a node's disk."""

import hashlib
import re

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.disk import contains

MARKER = "zq7marker"
# It fails for some values, and puts them into its error message.
MASK = "from_a: \"starts_with(v, 'bad') and error(v) or sha256(v)\""
COLUMNS = "id int PRIMARY KEY, email {0}, phone {0}, note {0}"
SWAP = ("ALTER TABLE t RENAME email TO tmp; ALTER TABLE t RENAME note TO email;"
        " ALTER TABLE t RENAME tmp TO note")


class CaptureMasks(Story):
    def definition(self, masked=("email",), sync="from: a, to: [b], history: true",
                   table="table: t"):
        fields = "".join(f"{{ column: {name}, {MASK} }}, " for name in masked)
        excluded = "" if "phone" in masked else ", except: [phone]"
        return (f"synod: 1\nconnections:\n  a: {self.a.connection()}\n"
                f"  b: {self.b.connection()}\nsyncs:\n"
                f"  s: {{ {sync}, tables: [{{ {table}, fields: [{fields}all]{excluded} }}] }}\n")

    def create(self, source, text="text"):
        self.a, self.b = source, Sqlite(self, "b")
        self.a.sql(f"CREATE TABLE t ({COLUMNS.format(text)})")
        self.b.sql(f"CREATE TABLE t ({COLUMNS.format('text')})")
        if source.options()["type"] == "postgresql":
            source.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        self.insert(1, MARKER + "loaded")
        self.cluster = Cluster(self, node_lines="log_level: debug")

    def insert(self, key, email):
        self.a.sql(f"INSERT INTO t VALUES ({key}, '{email}', '{MARKER}phone', 'plainnote')")

    def output(self, *args):
        done = self.cluster.run(*args)
        return done.stdout + done.stderr

    def expect_hashes(self, column="email", source=None):
        rows = self.a.sql(f"SELECT {source or column} FROM t ORDER BY id")
        self.wait_equal(lambda: [row[0] for row in self.b.sql(f"SELECT {column} FROM t ORDER BY id")],
                        [hashlib.sha256(row[0].encode()).hexdigest() for row in rows])

    def expect_equal(self):
        wait_until(lambda: self.assertIn(
            "all sides are equal", self.output("reconcile", "run", "s")) or True, "equal sides")

    def files_with(self, text):
        return [str(path) for path in [*(self.dir / "n1").rglob("*"), self.dir / "n1.log"]
                if path.is_file() and contains(path, text)]

    def assert_not_stored(self):
        self.cluster.kill("n1")
        self.assertTrue(self.files_with("plainnote"))
        self.assertEqual(self.files_with(MARKER), [])

    def check_changes(self):
        self.insert(2, MARKER + "streamed")
        self.insert(3, MARKER * 30_000)
        self.a.sql(f"UPDATE t SET email = '{MARKER}updated' WHERE id = 1")
        self.a.sql("UPDATE t SET note = 'other' WHERE id = 3")
        self.a.sql("UPDATE t SET id = 4 WHERE id = 2")
        self.expect_hashes()
        self.expect_equal()

    def check_failures(self):
        self.insert(5, "bad" + MARKER)
        self.insert(6, MARKER * 200_000)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.assertRegex(str(self.cluster.dead_letters()), "capture mask failed.*column email")
        self.output("reconcile", "run", "s")
        self.output("reconcile", "repair", "s", "--yes")
        self.a.sql(f"UPDATE t SET email = '{MARKER}corrected' WHERE id = 5")
        self.a.sql("DELETE FROM t WHERE id = 6")
        self.expect_hashes()

    def check_repair(self):
        self.b.sql("UPDATE t SET email = 'wrong' WHERE id = 1; DELETE FROM t WHERE id = 4")
        self.assertNotIn("all sides are equal", self.output("reconcile", "run", "s"))
        self.output("reconcile", "repair", "s", "--yes")
        self.expect_hashes()
        self.b.sql("UPDATE t SET email = 'wrong' WHERE id = 5")
        self.cluster.ctl("sync", "snapshot", "s", "--table", "t", "--yes")
        self.expect_hashes()

    def check_schema_changes(self):
        text = self.definition(("email", "phone"))
        self.cluster.apply(text)
        self.expect_hashes("phone")
        self.a.sql("ALTER TABLE t RENAME COLUMN email TO mail")
        self.insert(7, MARKER + "renamed")
        self.expect_hashes("email", "mail")
        self.cluster.apply(text)
        self.b.sql("ALTER TABLE t RENAME COLUMN email TO mail")
        self.insert(8, MARKER + "renamed too")
        self.expect_hashes("mail")
        self.expect_equal()

    def check(self):
        self.cluster.apply(self.definition())
        self.expect_hashes()
        self.check_changes()
        self.check_failures()
        self.check_repair()
        self.check_schema_changes()

    def test_short_postgresql(self):
        self.create(Postgres(self).database("a"))
        self.check()
        self.a.sql("DELETE FROM t WHERE id = 3")
        self.a.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (mail)")
        self.insert(9, MARKER + "key")
        wait_until(lambda: "is masked at capture" in self.output("events"), "the pause")
        self.assert_not_stored()

    def test_mariadb(self):
        self.create(Mariadb(self).database("a"), "longtext")
        self.check()
        self.assert_not_stored()

    def test_sqlite(self):
        self.create(Sqlite(self, "a"))
        self.check()
        self.assert_not_stored()

    def check_migration(self, source, migration, columns):
        """`columns` are the new names of email and note. The node is down meanwhile."""
        self.create(source)
        self.b.sql("ALTER TABLE t ADD COLUMN mail text")
        self.cluster.apply(self.definition(sync="from: a, to: [b], schema: evolve"))
        self.expect_hashes()
        self.cluster.kill("n1")
        self.a.sql(migration)
        self.a.sql(f"INSERT INTO t (id, {columns}) VALUES (2, '{MARKER}', 'plainnote')")
        self.cluster.start("n1")
        self.cluster.wait_ready()
        wait_until(lambda: self.b.value("SELECT count(*) FROM t") == "2" or
                   re.search("table_held|sync_paused", self.output("events")), "the migration")
        self.output("reconcile", "run", "s")
        self.assert_not_stored()

    def test_columns_swap_their_names(self):
        self.check_migration(Postgres(self).database("a"), SWAP, "note, email")

    def test_sqlite_columns_swap_their_names(self):
        self.check_migration(Sqlite(self, "a"), SWAP, "note, email")

    def test_a_column_is_renamed_and_retyped(self):
        self.check_migration(Mariadb(self).database("a"),
                             "ALTER TABLE t CHANGE email mail varbinary(99)", "mail, note")

    def test_a_table_is_rebuilt_with_another_column_name(self):
        self.check_migration(Sqlite(self, "a"), f"""
            CREATE TABLE new ({COLUMNS.format('text').replace('email', 'mail')});
            INSERT INTO new SELECT * FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t""",
                             "mail, note")

    def test_a_value_that_does_not_fit_its_column(self):
        self.a, self.b = Sqlite(self, "a"), Postgres(self).database("b")
        for side in self.a, self.b:
            side.sql("CREATE TABLE t (id bigint PRIMARY KEY, born date, phone text, note text)")
        self.insert(1, "1980-05-17")
        self.insert(2, MARKER)
        self.cluster = Cluster(self)
        self.cluster.apply(self.definition(("born",)).replace(
            MASK, "from_a: \"date.trunc(v, 'year')\""))
        self.insert(3, MARKER)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.wait_equal(lambda: self.b.value("SELECT born FROM t"), "1980-01-01")
        self.assert_not_stored()

    def test_the_plan_says_where_a_mask_cannot_hold(self):
        def expect(text, message, is_refused=True):
            done = self.cluster.plan(text)
            self.assertIn(message, " ".join((done.stdout + done.stderr).split()))
            self.assertEqual(done.returncode != 0, is_refused)

        self.create(Postgres(self).database("a"))
        for side in self.a, self.b:
            side.sql("CREATE TABLE heap (email text, phone text)")
        self.b.sql(f"CREATE TABLE u ({COLUMNS.format('text')})")
        expect(self.definition(sync="between: [a, b]"), "in a bidirectional sync")
        expect(self.definition(("id",)), "it is part of the key")
        expect(self.definition(table="table: heap"), "the table has no key")
        expect(self.definition(table="table: t, where: { a: email is not null }"),
               "the row filter uses it")
        (self.dir / "drop").mkdir()
        expect(self.definition(sync="from: a, to: [b]").replace(
            self.a.connection(), f"{{ type: files, path: {self.dir}/drop }}"),
            "not an SQL database")
        expect(self.definition() + "  other: { from: a, to: [b], tables: [{ a: t, b: u }] }\n",
               "sync other stores it in clear", False)
        self.cluster.apply(self.definition(()))
        expect(self.definition(), "was captured in clear until now", False)
        self.cluster.apply(self.definition())
        self.expect_hashes()


if __name__ == "__main__":
    main()
