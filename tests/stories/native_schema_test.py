"""`synodctl replicate` within one product. The servers' own dumps are the judges."""

import json
import re
import shutil
import signal
import subprocess
import threading

from harness import Mariadb, Postgres, SqlError, Sqlite, main
from harness.cluster import SYNODCTL, SYNODD
from harness.replicate import ReplicateStory, kind, url

POSTGRES = """
CREATE SCHEMA ext; CREATE EXTENSION citext SCHEMA ext; CREATE EXTENSION pg_trgm SCHEMA ext;
CREATE SCHEMA api; CREATE SEQUENCE api.invoice; SELECT setval('api.invoice', 41);
CREATE FUNCTION api.twice(a int) RETURNS int IMMUTABLE
    BEGIN ATOMIC SELECT CASE WHEN a # 0 > 0 THEN 2 * a END; END;
CREATE FUNCTION new_code() RETURNS text LANGUAGE sql AS $$
-- Name: x; Type: TABLE; Schema: public
SELECT 'a;b' $$;
CREATE TABLE item (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email ext.citext UNIQUE,
    code text NOT NULL DEFAULT new_code(), n int CHECK (api.twice(n) > 0),
    state varchar(5) CHECK (state IN ('a', 'b')));
CREATE INDEX by_code ON item USING gin (code ext.gin_trgm_ops);
CREATE TABLE audit (item int, what text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO public.audit VALUES (NEW.id, TG_OP); RETURN NEW; END';
REVOKE ALL ON FUNCTION note FROM PUBLIC;
CREATE TRIGGER note AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION note();
COMMENT ON TRIGGER note ON item IS 'Writes the audit table.';
CREATE TABLE pay (id int, year int, item int, PRIMARY KEY (id, year)) PARTITION BY LIST (year);
CREATE TABLE "Pay 1" PARTITION OF pay FOR VALUES IN (1); CREATE INDEX ON pay (item);
CREATE UNIQUE INDEX one ON "Pay 1" (item); ALTER TABLE "Pay 1" ADD FOREIGN KEY (item) REFERENCES item;
CREATE TABLE big (id int PRIMARY KEY, item int REFERENCES item, v text);
CREATE INDEX ON big (api.twice(id)); CREATE INDEX ON big (v);
CREATE UNLOGGED TABLE cache (id serial PRIMARY KEY, item int REFERENCES item);
CREATE VIEW grouped AS SELECT id, code FROM item GROUP BY id;
CREATE RULE keep AS ON DELETE TO audit DO INSTEAD NOTHING;
INSERT INTO item (email, n) VALUES ('Ann@example.org', 1); INSERT INTO pay VALUES (1, 1, 1);
INSERT INTO big SELECT g, 1, md5(g::text) FROM generate_series(1, 20000) g;
INSERT INTO cache (item) VALUES (1); SELECT lo_from_bytea(7000, 'large');
CREATE MATERIALIZED VIEW api.total AS SELECT count(*) FROM item;
ALTER TABLE item OWNER TO app; GRANT SELECT (code) ON item TO reader;
ALTER TABLE item ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON item TO reader USING (n > 5);
ALTER DATABASE a SET search_path = api, public
"""
MARIADB = r"""
CREATE SEQUENCE numbers;
CREATE TABLE item (id int PRIMARY KEY DEFAULT nextval(numbers), path varchar(20) DEFAULT 'a\\b',
    seen datetime NOT NULL DEFAULT '0000-00-00 00:00:00', FULLTEXT KEY (path)) COMMENT 'Items';
CREATE TABLE audit (id int AUTO_INCREMENT PRIMARY KEY, item int,
    CONSTRAINT known FOREIGN KEY (item) REFERENCES item (id) ON DELETE CASCADE);
CREATE TABLE search (word varchar(9)) ENGINE = MyISAM;
CREATE TABLE merged (word varchar(9)) ENGINE = MRG_MyISAM UNION = (search);
CREATE FUNCTION twice(a int) RETURNS int DETERMINISTIC BEGIN SET a = 2 * a; RETURN a; END;
CREATE VIEW z_inner AS SELECT twice(id) AS n FROM item; CREATE VIEW a_outer AS SELECT * FROM z_inner;
SET sql_mode = 'ANSI_QUOTES';
CREATE TRIGGER note AFTER INSERT ON item FOR EACH ROW INSERT INTO "audit" (item) VALUES (NEW.id);
SET sql_mode = '';
CREATE EVENT tidy ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO DELETE FROM search;
INSERT INTO item () VALUES (); INSERT INTO search VALUES ('one')
"""
SQLITE = """
CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT, state STRING CHECK (state IN ('a', 'b')),
    name TEXT COLLATE NOCASE UNIQUE);
CREATE TABLE audit (item INTEGER REFERENCES item);
CREATE INDEX part ON item (lower(name)) WHERE state = 'a'; CREATE VIEW names AS SELECT name FROM item;
CREATE TRIGGER note AFTER INSERT ON ITEM BEGIN INSERT INTO audit VALUES (NEW.id); END;
INSERT INTO item (state) VALUES ('a'); PRAGMA user_version = 7
"""


def dump(db):
    o = db.options()
    if kind(db) == "sqlite":
        return db.sql("SELECT sql FROM sqlite_schema ORDER BY name") + db.sql("PRAGMA user_version")
    command = (["pg_dump", "-s", url(db)] if kind(db) == "postgresql" else
               ["mariadb-dump", "--no-defaults", "-dRE", "--compact", "-h127.0.0.1",
                f"-P{o['port']}", "-uroot", o["database"]])
    text = subprocess.run(command, text=True, capture_output=True, check=True).stdout
    return re.sub(r"(?m)^(\\|DO SETVAL|SELECT SETVAL).*|`[ab]`\.", "", text).splitlines()


class NativeSchema(ReplicateStory):
    maxDiff = None

    def postgres_pair(self, sql):
        server = Postgres(self)
        source = server.database("a")
        source.sql("CREATE ROLE app; CREATE ROLE reader")
        source.sql(sql)
        return source, server.database("b")

    def move_while_writing(self, source, target, insert):
        """Streams an insert that fires a trigger, and then finishes the move."""
        process = self.start(url(source), url(target))
        source.sql(insert)
        self.wait_equal(lambda: target.value("SELECT count(*) FROM item"), "2")
        self.stop(process)
        done = self.replicate(url(source), url(target), "--once")
        self.assertNotIn("Not copied", done.stderr)
        self.assertEqual(dump(target), dump(source))
        target.disconnect()
        self.assertEqual(target.value("SELECT count(*) FROM audit"), "2")
        target.sql(insert)
        self.assertEqual(target.value("SELECT count(*) FROM audit"), "3")
        return self.logs[process].read_text()

    def test_short_postgres(self):
        source, target = self.postgres_pair(POSTGRES)
        before = dump(source)
        plan = self.move_while_writing(source, target, "INSERT INTO item (n) VALUES (2)")
        self.assertIn("installs the source's code (2 extensions, 3 functions, 1 trigger", plan)
        self.assertEqual(dump(source), before)
        self.assertEqual(target.sql("""SELECT nextval('invoice'), (SELECT * FROM total),
            lo_get(7000), (SELECT count(*) FROM cache), nextval('cache_id_seq')"""),
                         [("42", "2", r"\x6c61726765", "1", "2")])

    def test_short_mariadb(self):
        server = Mariadb(self)
        source, target = server.database("a"), server.database("b")
        source.sql(MARIADB)
        self.move_while_writing(source, target, "INSERT INTO item () VALUES ()")
        self.assertEqual(target.sql("SELECT * FROM merged"), [("one",)])
        self.assertEqual(source.sql("SELECT * FROM search"), [("one",)])
        target.sql("DROP DATABASE a; INSERT INTO item () VALUES (); SELECT * FROM a_outer")

    def test_short_sqlite(self):
        source, target = Sqlite(self, "a"), Sqlite(self, "b")
        source.sql(SQLITE)
        self.move_while_writing(source, target, "INSERT INTO item (state) VALUES ('b')")

    def test_code_that_changes_while_rows_stream(self):
        source, target = self.postgres_pair("""CREATE TABLE item (id int PRIMARY KEY);
            CREATE POLICY own ON item USING (true);
            CREATE FUNCTION rate() RETURNS int LANGUAGE sql AS 'SELECT 1'""")
        self.stop(self.start(url(source), url(target)))
        source.sql("""CREATE OR REPLACE FUNCTION rate() RETURNS int LANGUAGE sql AS 'SELECT 2';
            ALTER POLICY own ON item USING (id > 0);
            CREATE UNLOGGED TABLE late (id serial PRIMARY KEY); INSERT INTO late DEFAULT VALUES""")
        self.replicate(url(source), url(target), "--once")
        self.assertEqual(dump(target), dump(source))
        self.assertEqual(target.sql("SELECT rate(), * FROM late"), [("2", "1")])

    def finish_after(self, source, target, migration):
        self.stop(self.start(url(source), url(target)))
        source.sql(migration)
        output = self.replicate(url(source), url(target), "--once").stderr
        self.assertNotIn("no longer has", output)
        self.assertEqual(dump(target), dump(source))

    def test_what_postgres_drops_or_revokes_while_rows_stream(self):
        source, target = self.postgres_pair("""CREATE ROLE "to ""b"; CREATE TYPE "A t" AS (n int);
            CREATE TABLE item (id int PRIMARY KEY, n int); CREATE TABLE "to" (id int PRIMARY KEY);
            ALTER TABLE item ENABLE ROW LEVEL SECURITY; ALTER TABLE "to" ENABLE ROW LEVEL SECURITY;
            CREATE POLICY everyone ON item USING (true); CREATE POLICY own ON item USING (id > 0);
            CREATE FUNCTION "a (rate"("A t", b int = 1) RETURNS int LANGUAGE sql AS 'SELECT 1';
            CREATE FUNCTION "a (rate"() RETURNS int LANGUAGE sql AS 'SELECT 1';
            CREATE PROCEDURE tidy(a int, OUT b int) LANGUAGE sql AS 'SELECT 1';
            CREATE VIEW kept AS SELECT "a (rate"(NULL) AS n; CREATE VIEW old AS SELECT 1 AS n;
            CREATE MATERIALIZED VIEW total AS SELECT * FROM old; GRANT SELECT ON old TO PUBLIC;
            GRANT SELECT, DELETE ON item TO reader; GRANT UPDATE (n) ON item TO reader;
            GRANT SELECT ON "to" TO app WITH GRANT OPTION; GRANT INSERT ON "to" TO "to ""b";
            SET ROLE app; GRANT SELECT ON "to" TO reader; RESET ROLE;
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader""")
        self.finish_after(source, target, """DROP POLICY everyone ON item;
            ALTER TABLE "to" DISABLE ROW LEVEL SECURITY; DROP VIEW old CASCADE;
            CREATE OR REPLACE VIEW kept AS SELECT 2 AS n; DROP FUNCTION "a (rate"("A t", int);
            DROP PROCEDURE tidy; REVOKE DELETE ON item FROM reader;
            REVOKE GRANT OPTION FOR SELECT ON "to" FROM app CASCADE;
            REVOKE ALL ON "to" FROM "to ""b";
            ALTER DEFAULT PRIVILEGES REVOKE SELECT ON TABLES FROM reader""")

    def test_what_mariadb_and_sqlite_drop_while_rows_stream(self):
        server = Mariadb(self)
        source, target = server.database("a"), server.database("b")
        schema = "CREATE TABLE item (id int PRIMARY KEY); CREATE VIEW old AS SELECT 1 AS n"
        source.sql(f"{schema}; CREATE FUNCTION rate() RETURNS int DETERMINISTIC RETURN 1")
        self.finish_after(source, target, "DROP VIEW old; DROP FUNCTION rate")
        source, target = Sqlite(self, "c"), Sqlite(self, "d")
        source.sql(schema)
        self.finish_after(source, target, "DROP VIEW old")

    def test_without_code_the_target_is_not_ready(self):
        source, target = self.postgres_pair("""
            CREATE FUNCTION new_code() RETURNS text LANGUAGE sql AS 'SELECT ''x''';
            CREATE TABLE item (id int PRIMARY KEY, code text NOT NULL DEFAULT new_code());
            ALTER TABLE item ENABLE ROW LEVEL SECURITY; INSERT INTO item VALUES (1)""")
        output = self.replicate(url(source), url(target), "--once", "--no-code", code=1).stderr
        self.assertNotIn("is ready", output)
        self.assertEqual(output.count("essential: "), 2, output)
        self.assertEqual(target.sql("SELECT 1 FROM pg_proc WHERE proname = 'new_code'"), [])
        subprocess.run(target.client, input=(self.dir / "b-finish.sql").read_text(), text=True,
                       check=True)
        self.assertEqual(dump(target), dump(source))

    def kill_cutover(self):
        source, target = self.postgres_pair("""CREATE TABLE item (id serial PRIMARY KEY, n int);
            CREATE TRIGGER same BEFORE UPDATE ON item FOR EACH ROW
                EXECUTE FUNCTION suppress_redundant_updates_trigger();
            INSERT INTO item DEFAULT VALUES; SELECT lo_from_bytea(7000, 'a')""")
        self.stop(self.start(url(source), url(target)))
        # The lock holds up the trigger, which is created after the replication is removed.
        target.sql("BEGIN; LOCK TABLE item IN ROW EXCLUSIVE MODE")
        cutover = self.start(url(source), url(target), "--once", until="Waiting for a lock")
        self.stop(cutover, signal.SIGKILL)
        target.sql("ROLLBACK")
        return source, target

    def test_a_killed_cutover_is_finished(self):
        source, target = self.kill_cutover()
        self.assertIn("is ready", self.replicate(url(source), url(target), "--once").stderr)
        self.assertEqual(dump(target), dump(source))
        self.assertEqual(target.sql("INSERT INTO item DEFAULT VALUES RETURNING id, lo_get(7000)"),
                         [("2", r"\x61")])

    def test_a_write_after_a_killed_cutover_is_an_error(self):
        source, target = self.kill_cutover()
        source.sql("UPDATE item SET n = 1")
        target.sql("SELECT lo_put(7000, 0, 'b')")
        output = self.replicate(url(source), url(target), "--once", code=6).stderr
        self.assertIn("no longer verified as equal: public.item, large objects", output)
        self.assertEqual(target.value("SELECT lo_get(7000)"), r"\x62")
        self.assertNotIn("is ready", output)
        self.assertEqual(dump(target), dump(source))

    def test_a_delete_of_every_large_object_after_a_killed_cutover_is_an_error(self):
        source, target = self.kill_cutover()
        source.sql("SELECT lo_unlink(7000)")
        output = self.replicate(url(source), url(target), "--once", code=6).stderr
        self.assertIn("no longer verified as equal: large objects", output)

    def test_a_table_that_is_copied_at_the_cutover_gets_its_new_column(self):
        source, target = self.postgres_pair("""CREATE TABLE item (id int PRIMARY KEY);
            CREATE UNLOGGED TABLE cache (id int); INSERT INTO cache VALUES (1)""")
        self.finish_after(source, target, "ALTER TABLE cache ADD n int DEFAULT 7")
        self.assertEqual(target.sql("SELECT * FROM cache"), [("1", "7")])

    def test_without_code_a_deferrable_key_is_listed(self):
        source, target = self.postgres_pair("CREATE TABLE item (id int PRIMARY KEY DEFERRABLE)")
        output = self.replicate(url(source), url(target), "--once", "--no-code").stderr
        self.assertIn("primary key item_pkey of public.item: it is not deferrable", output)

    def test_grants_of_mariadb(self):
        source, target = Mariadb(self).database("a"), Mariadb(self).database("b")
        for side in source, target:
            side.sql("CREATE USER caller")
        grant = "GRANT EXECUTE ON PROCEDURE tidy TO caller"
        source.sql(f"""CREATE TABLE item (id int PRIMARY KEY); CREATE PROCEDURE tidy() SELECT 1;
            {grant}; GRANT SELECT, DELETE ON item TO caller""")
        self.finish_after(source, target, f"""CREATE OR REPLACE PROCEDURE tidy() SELECT 2; {grant};
            REVOKE DELETE ON item FROM caller""")
        self.assertEqual(str(target.sql("SHOW GRANTS FOR caller")).replace("`b`", "`a`"),
                         str(source.sql("SHOW GRANTS FOR caller")))

    def test_grants_on_routines_that_cannot_be_read_are_named(self):
        source, target = Mariadb(self).database("a"), Mariadb(self).database("b")
        source.sql("""CREATE TABLE item (id int PRIMARY KEY); CREATE USER app;
            GRANT ALL ON a.* TO app;
            GRANT REPLICATION SLAVE, BINLOG MONITOR, RELOAD ON *.* TO app;
            CREATE DEFINER = app PROCEDURE tidy() SELECT 1""")
        output = self.replicate(url(source, "app"), url(target), "--once").stderr
        self.assertRegex(output, "not copied .*grants on routines: .*procs_priv")

    def test_the_privilege_to_bypass_row_security_is_named(self):
        source, target = self.postgres_pair("""ALTER ROLE app LOGIN REPLICATION;
            ALTER DATABASE a OWNER TO app; CREATE TABLE item (id int PRIMARY KEY);
            ALTER TABLE item OWNER TO app, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY""")
        script = self.replicate(url(source, "app"), url(target), "--sql").stdout
        source.sql(re.search("ALTER ROLE .* BYPASSRLS;", script)[0])
        output = self.replicate(url(source, "app"), url(target), "--once").stderr
        source.sql(re.search("run as a superuser: (.*)", output)[1])
        self.assertEqual(source.value("SELECT rolbypassrls FROM pg_roles WHERE rolname = 'app'"), "f")

    def test_grants_that_only_the_target_has(self):
        source, target = self.postgres_pair("""CREATE TABLE old (id int PRIMARY KEY, note text);
            GRANT SELECT, UPDATE (note) ON old TO reader;
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader""")
        process = self.start(url(source), url(target))
        source.sql("""CREATE TABLE secret (id int PRIMARY KEY, n int);
            REVOKE ALL ON secret FROM reader; GRANT SELECT (id) ON secret TO reader;
            ALTER TABLE old RENAME note TO memo; REVOKE UPDATE (memo) ON old FROM reader""")
        self.wait_equal(lambda: target.sql("SELECT memo FROM old, secret"), [])
        self.stop(process)
        self.replicate(url(source), url(target), "--once")
        self.assertEqual(dump(target), dump(source))

    def test_dropped_tables_and_columns(self):
        source, target = self.postgres_pair("""CREATE TABLE gone (id int PRIMARY KEY);
            CREATE TABLE item (id int PRIMARY KEY, ssn text); INSERT INTO item VALUES (1, '1');
            CREATE MATERIALIZED VIEW total AS SELECT 1 AS n""")
        self.finish_after(source, target, """DROP TABLE gone; ALTER TABLE item DROP ssn;
            DROP MATERIALIZED VIEW total; CREATE MATERIALIZED VIEW total AS SELECT 2 AS n""")
        self.assertEqual(target.value("TABLE total"), "2")

    def test_tables_and_columns_that_are_dropped_during_the_cutover(self):
        source, target = self.postgres_pair("""CREATE TABLE gone (id int PRIMARY KEY);
            CREATE TABLE item (id serial PRIMARY KEY, ssn text)""")
        is_asked_to_stop = threading.Event()

        def write_and_migrate():
            while not is_asked_to_stop.wait(0.05):
                source.sql("INSERT INTO item (ssn) VALUES ('1')")
            source.sql("""DROP TABLE gone; ALTER TABLE item DROP ssn;
                INSERT INTO item DEFAULT VALUES""")

        writer = threading.Thread(target=write_and_migrate)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(is_asked_to_stop.set)
        cutover = self.start(url(source), url(target), "--once", until="still being written")
        is_asked_to_stop.set()
        self.expect(cutover, "The target is ready")
        self.assertEqual(dump(target), dump(source))

    def test_copied_tables_that_are_altered_while_rows_stream(self):
        server = Mariadb(self)
        source, target = server.database("a"), server.database("b")
        source.sql("""CREATE TABLE item (id int PRIMARY KEY);
            CREATE TABLE log (id int, KEY (id)) ENGINE = MyISAM; INSERT INTO log VALUES (1)""")
        self.finish_after(source, target, "ALTER TABLE log ADD n int DEFAULT 5")
        self.assertEqual(target.sql("SELECT * FROM log"), [("1", "5")])
        source, target = self.postgres_pair("""CREATE TABLE item (id serial PRIMARY KEY);
            CREATE UNLOGGED TABLE cache (id serial PRIMARY KEY, old text, item int REFERENCES item);
            CREATE INDEX ON cache (item); GRANT SELECT ON cache TO reader""")
        self.finish_after(source, target, "ALTER TABLE cache DROP old")

    def test_a_missing_pg_dump_is_named(self):
        source, target = self.postgres_pair("""CREATE TABLE item (id int PRIMARY KEY);
            CREATE FUNCTION rate() RETURNS int LANGUAGE sql AS 'SELECT 1'""")
        if not shutil.which("bwrap"):
            self.skipTest("bwrap is missing")
        self.env["PATH"] = str(SYNODD.parent)
        plan = self.ctl("--dev-bind", "/", "/", "--tmpfs", "/usr/lib/postgresql", SYNODCTL,
                        "replicate", url(source), url(target), code=2,
                        program=shutil.which("bwrap")).stderr
        self.assertRegex(plan, r"install the package postgresql-client-\d+")
        self.assertRegex(plan, "not copied .*function public.rate")

    def test_limited_owner_with_forced_row_security(self):
        source, target = self.postgres_pair("""CREATE TABLE item (id serial PRIMARY KEY);
            INSERT INTO item DEFAULT VALUES; CREATE ROLE "Zed" LOGIN; ALTER TABLE item OWNER TO "Zed";
            ALTER TABLE item ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY""")
        target.sql('ALTER DATABASE b OWNER TO "Zed"')
        self.replicate(url(source), url(target, "Zed"), "--once")
        self.assertEqual(dump(target), dump(source))
        self.assertEqual(target.value("INSERT INTO item DEFAULT VALUES RETURNING id"), "2")

    def test_limited_account_cannot_see_triggers(self):
        source, target = Mariadb(self).database("a_1"), Sqlite(self, "b")
        source.sql(r"""CREATE TABLE item (id int PRIMARY KEY); CREATE USER reader;
            GRANT SELECT, EVENT ON `a\_1`.* TO reader; GRANT TRIGGER ON other.* TO reader;
            GRANT REPLICATION SLAVE, BINLOG MONITOR ON *.* TO reader""")
        done = self.replicate(url(source, "reader"), url(target), "--once", "-o", "json")
        self.assertIn("not copied  any triggers", done.stderr)
        self.assertEqual(json.loads(done.stdout)["summary"]["missing"],
                         ["any triggers", "any routines", "any grants to other accounts"])

    def test_limited_account_sees_grants_with_select_on_mysql(self):
        source, target = Mariadb(self).database("a"), Sqlite(self, "b")
        source.sql("""CREATE TABLE item (id int PRIMARY KEY); CREATE USER app, report;
            GRANT ALL ON a.* TO app; GRANT SELECT ON item TO report;
            GRANT REPLICATION SLAVE, BINLOG MONITOR ON *.* TO app""")
        self.assertRegex(self.replicate(url(source, "app"), url(target), "--once").stderr,
                         r"not copied  any grants to other accounts: .* SELECT privilege on mysql\.\*")
        source.sql("GRANT SELECT ON mysql.* TO app")
        done = self.replicate(url(source, "app"), url(Sqlite(self, "c")), "--once", "-o", "json")
        self.assertEqual(json.loads(done.stdout)["summary"]["missing"], ["grants"])

    def test_roles_that_the_target_lacks(self):
        source, target = Postgres(self).database("a"), Postgres(self).database("b")
        source.sql("""CREATE ROLE gone; CREATE ROLE app; CREATE TABLE item (id int PRIMARY KEY);
            ALTER TABLE item OWNER TO gone; GRANT SELECT ON item TO app""")
        target.sql("CREATE ROLE app")
        self.assertIn("gone", self.replicate(url(source), url(target), "--once").stderr)
        target.sql("SET ROLE app; SELECT * FROM item")

    def test_all_obstacles_are_reported_before_any_change(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""CREATE TABLE box (id int PRIMARY KEY, xmin int);
            CREATE TABLE fine (id int PRIMARY KEY); CREATE TABLE cell (ctid int PRIMARY KEY)""")
        before = dump(source), dump(target)
        output = self.replicate(url(source), url(target), "--once", code=1).stderr
        for word in "xmin", "ctid", "nothing was changed":
            self.assertIn(word, output)
        self.assertEqual((dump(source), dump(target)), before)
        self.assertEqual(self.data_directories(), [])

    def test_a_counter_outside_the_primary_key(self):
        source = Postgres(self).database("a")
        source.sql("""CREATE TABLE pay (year int, id serial, PRIMARY KEY (year, id));
            INSERT INTO pay VALUES (1, 0), (1, DEFAULT)""")
        for target in Mariadb(self).database("b"), Sqlite(self, "b"):
            self.replicate(url(source), url(target), "--once")
            target.sql("INSERT INTO pay (year) VALUES (2)")
            self.assertEqual(target.sql("SELECT * FROM pay ORDER BY id"),
                             [("1", "0"), ("1", "1"), ("2", "2")])

    def test_a_key_need_not_be_the_first_column(self):
        source, target = self.postgres_pair("CREATE TABLE item (n int, id int PRIMARY KEY)")
        self.assertEqual(self.replicate(url(source), url(target), "--sql").stdout, "")

    def test_rows_that_violate_a_foreign_key(self):
        mariadb, postgres = Mariadb(self), Postgres(self)
        for i, (source, unchecked) in enumerate((
                (mariadb.database("a"), "SET foreign_key_checks = 0"),
                (postgres.database("a"), "SET session_replication_role = replica"),
                (Sqlite(self, "a"), "PRAGMA foreign_keys = OFF"))):
            source.sql(f"""CREATE TABLE client (id integer PRIMARY KEY);
                CREATE TABLE invoice (id integer PRIMARY KEY, client integer,
                    FOREIGN KEY (client) REFERENCES client (id) ON DELETE CASCADE);
                INSERT INTO client VALUES (1); {unchecked};
                INSERT INTO invoice VALUES (1, 1), (2, 2)""")
            for target in (mariadb.database(f"b{i}"), postgres.database(f"b{i}"),
                           Sqlite(self, f"b{i}")):
                with self.subTest(source=kind(source), target=kind(target)):
                    output = self.replicate(url(source), url(target), "--once").stderr
                    self.assertRegex(
                        output, "violate foreign key .*invoice|foreign key .*invoice.* violate")
                    self.assertEqual(target.value("SELECT count(*) FROM invoice"), "2")
                    enforce = "PRAGMA foreign_keys = ON;" if kind(target) == "sqlite" else ""
                    with self.assertRaises(SqlError):
                        target.sql(f"{enforce} INSERT INTO invoice VALUES (3, 3)")


if __name__ == "__main__":
    main()
