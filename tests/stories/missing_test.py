"""`sync cutover` lists all that the source has and the target lacks, refuses a target that lacks
something essential, and writes a file with which the products' own clients can finish the move."""

import json
import subprocess

from harness import Cluster, Mariadb, Postgres, SqlError, Sqlite, main
from mirror_test import ONE_WAY, SchemaStory

POSTGRES = """
CREATE SCHEMA api; CREATE EXTENSION pgcrypto;
CREATE TYPE pair AS (a int, b text);
CREATE FUNCTION api.price() RETURNS int LANGUAGE sql AS 'SELECT 1';
CREATE FUNCTION api.price(int) RETURNS int LANGUAGE sql AS 'SELECT $1';
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
REVOKE EXECUTE ON FUNCTION api.price() FROM PUBLIC;
CREATE SEQUENCE api.invoice; SELECT setval('api.invoice', 70);
CREATE TABLE item (id serial PRIMARY KEY, price int NOT NULL DEFAULT api.price(),
    state varchar(9) CHECK (state IN ('new', 'old')), CONSTRAINT dear CHECK (api.price(price) > 0));
INSERT INTO item DEFAULT VALUES;
COMMENT ON COLUMN item.state IS 'it''s';
CREATE TRIGGER "two
lines" BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION stamp();
ALTER TABLE item DISABLE TRIGGER "two
lines";
CREATE TABLE pay (id int, year int, item int, PRIMARY KEY (id, year)) PARTITION BY LIST (year);
CREATE TABLE pay_1 PARTITION OF pay FOR VALUES IN (1);
CREATE UNIQUE INDEX once ON pay_1 (item);
ALTER TABLE pay_1 ADD CONSTRAINT known FOREIGN KEY (item) REFERENCES item;
CREATE VIEW mixed AS SELECT id FROM item UNION ALL SELECT NULL::int;
CREATE MATERIALIZED VIEW api.total AS SELECT count(*) FROM item;
CREATE POLICY own ON item USING (state IN ('new', 'old'));
ALTER TABLE item ENABLE ROW LEVEL SECURITY
"""


class Missing(SchemaStory):
    def cut_over(self, *flags, code=0):
        """Returns whether each missing object is essential."""
        done = self.cluster.run("sync", "cutover", "s", "-o", "json", *flags, cwd=self.dir)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertEqual("is not ready" in done.stderr, code != 0, done.stderr)
        return {item["object"]: item["is_essential"] for item in json.loads(done.stdout)["result"]
                if item["status"] == "missing"}

    def feed(self, client, script):
        done = subprocess.run(client, input=script, text=True, capture_output=True, check=False)
        self.assertEqual(done.returncode, 0, script + done.stderr)

    def finish(self):
        path = self.dir / "s-finish.sql"
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        self.feed(self.b.client, path.read_text())

    def open_postgres(self):
        server = Postgres(self)
        self.a, self.b = server.database("a"), server.database("b")
        self.a.sql(POSTGRES)

    def test_short_postgres_is_finished_by_hand(self):
        self.open_postgres()
        self.a.sql("ALTER DATABASE a SET search_path = public, api")
        self.start(ONE_WAY, "--create")
        self.wait_equal(lambda: self.b.value("""SELECT convalidated FROM pg_constraint
            WHERE conname = 'known' AND to_regclass('once') IS NOT NULL"""), "t")
        missing = self.cut_over(code=1)
        self.assertEqual({name for name, is_essential in missing.items() if is_essential}, {
            "the default of column price of public.item", "row-level security of public.item",
            "policy own of public.item"})
        self.assertLessEqual({
            "schema api", "extension pgcrypto", "composite type public.pair", "function api.price()",
            "function api.price(integer)", "function public.stamp", "sequence api.invoice",
            "check constraint dear of public.item", "trigger two\nlines of public.item",
            "materialized view api.total", "database setting search_path", "comments", "grants"},
            set(missing))
        self.finish()
        self.assertEqual(self.cut_over(), {})
        self.assertEqual(self.b.value("SELECT nextval('api.invoice')"), "71")
        self.b.sql("INSERT INTO item DEFAULT VALUES")
        self.assertRaises(SqlError, self.b.sql, "INSERT INTO pay VALUES (1, 1, 9)")

    def test_postgres_after_a_dump(self):
        self.open_postgres()
        self.feed(self.b.client, subprocess.run(
            ["pg_dump", "-s", "-U", "postgres", "-h", "127.0.0.1", "-p", str(self.a.server.port), "a"],
            text=True, capture_output=True, check=True).stdout)
        self.start("from: a, to: b")
        self.assertEqual(self.cut_over(), {"the contents of api.total": False})
        self.a.sql("""SELECT lo_create(0); ALTER TABLE item FORCE ROW LEVEL SECURITY;
                      ALTER VIEW mixed SET (security_barrier)""")
        self.b.sql("""REFRESH MATERIALIZED VIEW api.total; ALTER POLICY own ON item USING (true);
                      ALTER TABLE item ENABLE TRIGGER USER; DROP INDEX once;
                      ALTER TABLE pay_1 DROP CONSTRAINT known""")
        self.assertEqual(self.cut_over(code=1), {
            "large objects": True, "forced row-level security of public.item": True,
            "policy own of public.item": True, "security_barrier of public.mixed": True,
            "view public.mixed": False, "trigger two\nlines of public.item": False,
            "unique index once on public.pay_1 of public.pay": False,
            "foreign key known on public.pay_1 of public.pay": False})

    def test_nothing_is_reversed_unless_the_target_is_ready(self):
        self.open(Postgres(self))
        self.a.sql("SELECT lo_create(0)")
        self.start(ONE_WAY, "--create")
        self.assertEqual(self.cut_over("--reverse", "--yes", code=1), {"large objects": True})
        self.a.sql("INSERT INTO author (name) VALUES ('later')")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM author"), "3")

    def test_mariadb_is_finished_by_hand(self):
        self.open(Mariadb(self), Mariadb(self))
        self.feed(self.a.client, """
            CREATE FUNCTION twice(n int) RETURNS int DETERMINISTIC RETURN 2 * n;
            CREATE EVENT sweep ON SCHEDULE EVERY 1 DAY DO DELETE FROM book WHERE price > 99;
            DELIMITER //
            CREATE TRIGGER named BEFORE INSERT ON book FOR EACH ROW BEGIN SET NEW.title = 'it''s'; END//
            """)
        self.start(ONE_WAY, "--create")
        self.assertEqual(self.cut_over(),
                         {"function twice": False, "event sweep": False, "trigger named of book": False})
        self.finish()
        self.assertEqual(self.cut_over(), {})
        self.b.sql("INSERT INTO book (author_id) VALUES (twice(1))")
        self.assertEqual(self.b.value("SELECT title FROM book WHERE id = 4"), "it's")

    def test_sqlite_virtual_tables(self):
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        self.a.sql("""
            CREATE TABLE note (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT);
            INSERT INTO note VALUES (1, 'kept'), (9, 'gone'); DELETE FROM note WHERE id = 9;
            CREATE VIRTUAL TABLE search USING fts5(body, content=note);
            CREATE VIRTUAL TABLE diary USING fts5(body); INSERT INTO diary VALUES ('the only copy');
            PRAGMA user_version = 7""")
        self.b.sql("CREATE TABLE note (id INTEGER PRIMARY KEY AUTOINCREMENT, body TEXT)")
        self.cluster = Cluster(self, 1)
        self.cluster.apply(self.define("from: a, to: b"))
        self.assertEqual(self.cut_over(code=1), {
            "virtual table search": False, "virtual table diary": False,
            "the rows of virtual table diary": True, "database setting user_version": False})
        self.finish()
        self.b.sql("INSERT INTO diary VALUES ('the only copy')")
        self.assertEqual(self.cut_over(), {})
        self.assertEqual(str(self.b.value("SELECT seq FROM sqlite_sequence WHERE name = 'note'")), "9")


if __name__ == "__main__":
    main()
