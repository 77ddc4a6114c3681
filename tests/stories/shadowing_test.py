"""No table, type, function or operator of a user takes the place of a built-in one."""

from harness import Mariadb, Postgres, Sqlite, main
from harness.replicate import ReplicateStory, kind, url

TABLES = """
CREATE EXTENSION citext SCHEMA public;
CREATE DOMAIN word AS pg_catalog.text;
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE by_varchar (k varchar PRIMARY KEY, n int UNIQUE);
CREATE TABLE by_domain (k word PRIMARY KEY, n int);
CREATE TABLE by_enum (k mood PRIMARY KEY, n int);
CREATE TABLE by_citext (k citext PRIMARY KEY, n int);
CREATE TABLE child (k varchar PRIMARY KEY, n int, parent varchar REFERENCES by_varchar);
CREATE TABLE keyless (k varchar, n int);
ALTER TABLE keyless REPLICA IDENTITY FULL;
"""
NAMES = "by_varchar", "by_domain", "by_enum", "by_citext", "child", "keyless"
TYPES = "text", "int8", "oid", "regclass", "xid", "name", "pg_class", "pg_trigger"
# Each matches Synod's arguments better than the built-in function does.
FUNCTIONS = ("unnest(int[])", "unnest(varchar[])", "unnest(pg_catalog.text[])",
             "unnest(pg_catalog.oid[])", "unnest(bigint[])", "unnest(int2vector)",
             "generate_subscripts(varchar[], int)", "array_agg(citext)", "pg_typeof(varchar)",
             "array_agg(pg_catalog.text)", "hash_array_extended(bytea[], bigint)",
             "format(pg_catalog.text, pg_catalog.name, pg_catalog.name)")
TRAP = "RETURNS bool LANGUAGE plpgsql AS 'BEGIN RAISE ''shadowed''; END'"
# The trigger uses unqualified names, and leaves a temporary type in Synod's session.
AUDIT = """
CREATE SCHEMA app; CREATE TABLE app.audit (n int);
CREATE FUNCTION app.audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN
    CREATE TEMPORARY TABLE IF NOT EXISTS text (); CREATE TABLE IF NOT EXISTS made ();
    INSERT INTO audit VALUES (NEW.n); RETURN NEW; END';
CREATE TRIGGER audit BEFORE INSERT ON by_enum FOR EACH ROW EXECUTE FUNCTION app.audit();
"""


def rows(db, tables):
    quote = "`" if kind(db) == "mariadb" else '"'
    return {t: sorted(db.sql(f"SELECT * FROM {quote}{t}{quote}"), key=repr) for t in tables}


class Shadowing(ReplicateStory):
    def test_short_postgres(self):
        server = Postgres(self)
        source, target = server.database("a"), server.database("b")
        for db in source, target:
            db.sql(TABLES)
            for name in FUNCTIONS:
                db.sql(f"CREATE FUNCTION public.{name} {TRAP}")
        for name in "varchar", "word", "mood":
            target.sql(f"CREATE FUNCTION trap({name}, {name}) {TRAP}; CREATE OPERATOR = "
                       f"(FUNCTION = trap, LEFTARG = {name}, RIGHTARG = {name})")
        target.sql(AUDIT + "".join(f"CREATE TYPE public.{name} AS ();" for name in TYPES))
        target.sql("ALTER DATABASE b SET search_path = app, public, pg_catalog")
        for name in NAMES:
            source.sql(f"INSERT INTO {name} VALUES ('low', 1)")
        process = self.start(url(source), url(target))
        source.sql("UPDATE child SET parent = 'low'")
        for change in ("INSERT INTO {} VALUES ('high', 2)", "UPDATE {} SET n = n + 10",
                       "DELETE FROM {} WHERE n = 12", "UPDATE {} SET k = 'high' WHERE n = 11"):
            if "SET k" in change:
                source.sql("UPDATE child SET parent = NULL")
            source.sql(";".join(change.format(name) for name in NAMES))
            self.wait_equal(lambda: rows(target, NAMES), rows(source, NAMES))
        self.stop(process)
        self.assertIn(("2",), target.sql("SELECT n FROM app.audit"))
        self.assertEqual(target.sql("SELECT * FROM app.made"), [])
        self.replicate(url(source), url(target), "--remove")

    def test_names_that_statements_use(self):
        names = ("excluded", "new", "old", "t", "s", "u", "w", "text", "pragma_table_info",
                 "pragma_table_list", "pragma_foreign_key_list")
        pairs = [(make("a"), make("b")) for make in (
            lambda name: Sqlite(self, name), Mariadb(self).database, Postgres(self).database)]
        for source, target in pairs:
            for name in names:
                source.sql(f"CREATE TABLE {name} (id integer PRIMARY KEY, rowid integer, "
                           f"t integer UNIQUE, u integer); INSERT INTO {name} VALUES (1, 7, 1, 1)")
            process = self.start(url(source), url(target))
            for change in ("INSERT INTO {} VALUES (2, 7, 2, 2)", "UPDATE {} SET u = u + 5",
                           "UPDATE {} SET id = 3 WHERE id = 2", "DELETE FROM {} WHERE id = 1"):
                source.sql(";".join(change.format(name) for name in names))
                self.wait_equal(lambda db=target: rows(db, names), rows(source, names))
            self.stop(process)


if __name__ == "__main__":
    main()
