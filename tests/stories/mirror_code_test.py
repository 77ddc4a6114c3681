"""`schema_code: allow`: a mirror also follows functions, triggers, policies and the like. The
judges are the servers' own dumps, in which only the condition of a mirrored trigger may differ."""

import re
import subprocess

from harness import Cluster, Mariadb, Postgres, main, wait_until
from harness.replicate import ReplicateStory, url
from mirror_test import (DROPS, MARIADB_SCHEMA, ONE_WAY, POSTGRES_SCHEMA, TWO_WAY, SchemaStory,
                         dump_rows, dump_schema, is_postgres)

CODE = ", schema_code: allow"
GUARD = re.escape("(current_setting('application_name'::text) !~~ 'synod:%'::text)")
POSTGRES_CODE = """
CREATE TABLE audit (id serial PRIMARY KEY, what text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO audit (what) VALUES (TG_OP); RETURN NULL; END';
CREATE FUNCTION fold(text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT lower($1)';
CREATE TRIGGER noted AFTER INSERT OR UPDATE ON book FOR EACH ROW EXECUTE FUNCTION note();
CREATE INDEX folded ON author (fold(name));
COMMENT ON TABLE book IS 'it''s a book';
"""
POSTGRES_WRITE = "INSERT INTO book (author_id, title) VALUES (1, 'w'); UPDATE book SET price = 3"
POSTGRES_HISTORY = [
    """CREATE OR REPLACE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
           'BEGIN INSERT INTO audit (what) VALUES (fold(TG_OP)); RETURN NULL; END';
       CREATE TRIGGER priced AFTER UPDATE OF price ON book FOR EACH ROW
           WHEN (new.price > 1 OR new.title = 'x') EXECUTE FUNCTION note();
       CREATE TRIGGER once AFTER UPDATE ON book EXECUTE FUNCTION note();
       CREATE PROCEDURE tidy(n int) LANGUAGE sql AS 'DELETE FROM audit WHERE id < n';
       CREATE FUNCTION shout(t text) RETURNS text IMMUTABLE LANGUAGE sql AS 'SELECT fold(t)';
       ALTER TABLE book ALTER title SET DEFAULT shout('T'), ADD CHECK (shout(title) <> 'no');
       CREATE VIEW titles AS SELECT id, shout(title) FROM book;
       CREATE FUNCTION all_titles() RETURNS SETOF titles LANGUAGE sql AS 'TABLE titles';
       CREATE MATERIALIZED VIEW prices AS SELECT id, price, shout(title) FROM book;
       CREATE UNIQUE INDEX prices_id ON prices (id);
       ALTER TABLE book ENABLE ROW LEVEL SECURITY;
       CREATE POLICY cheap ON book AS RESTRICTIVE USING (price < 5 AND shout(title) > '');
       COMMENT ON TABLE book IS NULL; COMMENT ON COLUMN book.price IS 'net';
       COMMENT ON FUNCTION shout IS 'quiet'; COMMENT ON TRIGGER priced ON book IS 'p';
       COMMENT ON INDEX folded IS 'i'; COMMENT ON POLICY cheap ON book IS 'c'""",
    # The objects that use a column are dropped and created again for its new type.
    """DROP TRIGGER priced ON book; DROP POLICY cheap ON book; DROP MATERIALIZED VIEW prices;
       ALTER TABLE book DROP gross; ALTER TABLE book ALTER price TYPE numeric(12, 2);
       CREATE TRIGGER priced AFTER UPDATE OF price ON book FOR EACH ROW
           WHEN (new.price > 1 OR new.title = 'x') EXECUTE FUNCTION note();
       CREATE POLICY cheap ON book AS RESTRICTIVE USING (price < 5 AND shout(title) > '');
       CREATE MATERIALIZED VIEW prices AS SELECT id, price, shout(title) FROM book""",
    # So are those that use a function, for its new result.
    """DROP FUNCTION shout CASCADE;
       CREATE FUNCTION shout(t text) RETURNS varchar IMMUTABLE LANGUAGE sql AS 'SELECT upper(t)';
       CREATE INDEX shouted ON book (shout(title)); ALTER TABLE book ALTER title SET DEFAULT shout('T');
       CREATE VIEW titles AS SELECT id, shout(title) FROM book;
       CREATE FUNCTION all_titles() RETURNS SETOF titles LANGUAGE sql AS 'TABLE titles'""",
    """ALTER FUNCTION note RENAME TO log_it; ALTER TABLE book DISABLE TRIGGER once;
       ALTER TABLE book RENAME price TO cost; ALTER TABLE book RENAME cost TO price;
       ALTER TABLE author ADD age int;
       CREATE TRIGGER aged AFTER UPDATE OF age ON author FOR EACH ROW EXECUTE FUNCTION log_it()""",
    """ALTER TABLE author DROP age CASCADE; UPDATE author SET mood = 'high';
       DROP FUNCTION log_it, fold CASCADE; DROP PROCEDURE tidy;
       ALTER TABLE book DISABLE ROW LEVEL SECURITY""",
]
MARIADB_CODE = """
CREATE TABLE audit (id int AUTO_INCREMENT PRIMARY KEY, what text);
CREATE FUNCTION fold(t text) RETURNS text DETERMINISTIC RETURN lower(t);
CREATE TRIGGER noted AFTER INSERT ON book FOR EACH ROW INSERT INTO audit (what) VALUES ('a\\'b');
CREATE TRIGGER raised BEFORE UPDATE ON book FOR EACH ROW SET NEW.price = NEW.price + 1
"""
MARIADB_HISTORY = [
    """CREATE OR REPLACE FUNCTION fold(t text) RETURNS text DETERMINISTIC RETURN upper(t);
       CREATE PROCEDURE tidy(n int) BEGIN DELETE FROM audit WHERE id < n; SELECT 'é'; END;
       CREATE TRIGGER earlier AFTER INSERT ON book FOR EACH ROW PRECEDES noted
           BEGIN INSERT INTO audit (what) VALUES (fold(NEW.title)); END;
       CREATE SQL SECURITY INVOKER VIEW titles AS SELECT fold(title) AS t FROM book""",
    """ALTER TABLE book ADD isbn text; CREATE OR REPLACE TRIGGER raised BEFORE UPDATE ON book
           FOR EACH ROW BEGIN SET NEW.isbn = concat(OLD.isbn, 'x');
               IF NEW.id < 0 THEN INSERT INTO absent VALUES (unknown()); END IF; END""",
    """DROP TRIGGER raised; ALTER TABLE book DROP isbn; DROP TRIGGER earlier; DROP VIEW titles;
       DROP FUNCTION fold; DROP PROCEDURE tidy""",
]


def dump_code(db):
    """Returns the statements of a dump that has the code, and how many triggers skip replicated rows."""
    port = str(db.server.port)
    command = (["pg_dump", "-sOx", "-n", "public", "--no-publications", "-U", "postgres", "-p", port]
               if is_postgres(db) else
               ["mariadb-dump", "--no-defaults", "-dtR", "--compact", "--skip-lock-tables", "-uroot",
                "-P", port])
    text = subprocess.run([*command, "-h", "127.0.0.1", db.name], text=True, capture_output=True,
                          check=False).stdout
    text, n_alone = re.subn(rf"WHEN \({GUARD}\) ", "", text)
    text, n_first = re.subn(rf"WHEN \(\({GUARD} AND (.*)\)\) EXECUTE", r"WHEN (\1) EXECUTE", text)
    text, n_wrapped = re.subn(r"(?s)IF @@skip_replication = 0 THEN (.*?)\n; END IF", r"\1", text)
    text = re.sub(r"(?m)^(--|\\| +(START WITH|(NO )?M(IN|AX)VALUE)).*| AUTO_INCREMENT=\d+|`"
                  r"|(PRECEDES|FOLLOWS) \S+", "", text)
    return ([" ".join(statement.split()) for statement in text.split(";\n")
             if "synod" not in statement and "REPLICA IDENTITY" not in statement],
            n_alone + n_first + n_wrapped)


class CodeStory(SchemaStory):
    def begin(self, schema, shape=ONE_WAY + DROPS + CODE, server=Postgres):
        self.open(server(self))
        self.a.sql(schema)
        self.start(shape)
        self.expect_same_code()

    def expect_same_code(self, what="the load"):
        lines = dump_code(self.a)[0]
        n_triggers = sum(len(re.findall(r"\bTRIGGER \w+ (BEFORE|AFTER)", line)) for line in lines)
        self.wait_equal(lambda: dump_code(self.b)[0], lines, what)
        self.assertEqual(dump_code(self.b)[1], n_triggers, what)
        if not is_postgres(self.a):
            self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), what)
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a), what)

    def deploy(self, migration, write=POSTGRES_WRITE):
        """The second write meets the triggers on the target."""
        self.a.sql(f"{migration}; {write}")
        self.expect_same_code(migration)
        self.a.sql(write)
        self.expect_same_code(migration)
        self.expect_no_person()
        self.wait_equal(self.notes, "")

    def expect_status(self, *texts):
        def missing():
            status = self.cluster.run("status", "-o", "table").stdout
            return [text for text in texts if text not in " ".join(status.split())]
        self.wait_equal(missing, [])


class MirroredCode(CodeStory):
    def test_short_postgres(self):
        self.begin(POSTGRES_CODE)
        self.deploy(POSTGRES_HISTORY[0])

    def test_postgres_by_step(self):
        self.begin(POSTGRES_CODE)
        for migration in POSTGRES_HISTORY:
            self.deploy(migration)
            if "VIEW prices AS" in migration:
                self.assertNotEqual(self.b.value("SELECT count(*) FROM prices"), "0")

    def test_postgres_while_the_node_is_down(self):
        self.begin(POSTGRES_CODE)
        self.deploy(POSTGRES_HISTORY[0])
        self.cluster.kill("n1")
        for migration in POSTGRES_HISTORY[1:-1]:
            self.a.sql(f"{migration}; {POSTGRES_WRITE}")
        self.cluster.start("n1")
        self.deploy("SELECT 1")

    def test_postgres_two_way(self):
        """The setup script gives the source's first trigger its condition."""
        self.begin(POSTGRES_CODE, TWO_WAY + CODE)
        trigger = "CREATE OR REPLACE TRIGGER twice AFTER INSERT ON book {} EXECUTE FUNCTION note()"
        self.a.sql(trigger.format("FOR EACH ROW"))
        self.expect_status("trigger twice of public.book is not replicated: the source's trigger")
        self.a.sql(trigger.format(
            "FOR EACH ROW WHEN (current_setting('application_name') NOT LIKE 'synod:%')"))
        self.expect_same_code()
        for side in self.a, self.b:
            side.sql("INSERT INTO book (author_id) VALUES (1)")
        for side in self.a, self.b:
            self.wait_equal(lambda db=side: [len(dump_rows(db)[t]) for t in ("book", "audit")], [5, 4])

    def test_mariadb(self):
        self.begin(MARIADB_CODE, server=Mariadb)
        for migration in MARIADB_HISTORY:
            self.deploy(migration)

    def test_trigger_on_a_partitioned_table(self):
        """Moving rows out of the default partition does not fire it either."""
        self.begin(POSTGRES_CODE + """
            CREATE TABLE sale (id int PRIMARY KEY) PARTITION BY RANGE (id);
            CREATE TABLE rest PARTITION OF sale DEFAULT;
            CREATE TRIGGER sold AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION note();
            CREATE TRIGGER unsold AFTER DELETE ON rest FOR EACH ROW EXECUTE FUNCTION note()""")
        self.b.sql("INSERT INTO sale VALUES (1); DELETE FROM audit")
        self.a.sql("CREATE TABLE sale_1 PARTITION OF sale FOR VALUES FROM (0) TO (9)")
        wait_until(lambda: "sale_1" in dump_rows(self.b), "the partition")
        self.assertEqual(self.b.sql("SELECT what FROM audit"), [])

    def test_rebuild(self):
        self.begin(POSTGRES_CODE + """
            CREATE TABLE item (id int PRIMARY KEY, n int); INSERT INTO item VALUES (1, 1);
            CREATE TRIGGER noted AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION note();
            ALTER TABLE item ENABLE ROW LEVEL SECURITY; CREATE POLICY some_n ON item USING (n > 0);
            CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM item;
            CREATE FUNCTION double(item) RETURNS int LANGUAGE sql AS 'SELECT 2 * $1.n';
            COMMENT ON COLUMN item.n IS 'n'""")
        self.deploy("ALTER TABLE item ALTER id TYPE text", "INSERT INTO item SELECT random(), 2")

    def test_rebuild_in_mariadb(self):
        self.begin(MARIADB_CODE + """; CREATE TABLE item (id int PRIMARY KEY, n int);
            CREATE TRIGGER counted BEFORE INSERT ON item FOR EACH ROW SET NEW.n = NEW.n + 1""",
                   server=Mariadb)
        self.deploy("ALTER TABLE item MODIFY id varchar(40)", "INSERT INTO item SELECT uuid(), 2")

    def rename_and_drop(self, server, schema, new_trigger):
        self.begin(schema, server=server)
        write = "INSERT INTO tome (author_id) VALUES (1)"
        self.deploy(f"ALTER TABLE book RENAME TO tome; {new_trigger}", write)
        self.deploy("DROP TABLE tome", "UPDATE author SET mood = 'high'")

    def test_table_is_renamed_and_dropped(self):
        self.rename_and_drop(Postgres, POSTGRES_CODE, """CREATE OR REPLACE TRIGGER noted
            AFTER INSERT ON tome FOR EACH ROW EXECUTE FUNCTION note()""")

    def test_table_is_renamed_and_dropped_in_mariadb(self):
        self.rename_and_drop(Mariadb, MARIADB_CODE, """CREATE OR REPLACE TRIGGER raised
            BEFORE INSERT ON tome FOR EACH ROW SET NEW.price = NEW.price + 2""")

    def test_list_of_tables(self):
        """Only the functions that the table needs are copied, also from another schema."""
        self.open(Postgres(self))
        self.a.sql("""CREATE SCHEMA util; CREATE FUNCTION util.inner_part() RETURNS int RETURN 1;
            CREATE FUNCTION unused() RETURNS int RETURN 1;
            CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS
                'BEGIN NEW.name := util.inner_part(); RETURN NEW; END';
            CREATE TRIGGER stamped BEFORE INSERT ON author FOR EACH ROW EXECUTE FUNCTION stamp()""")
        self.cluster = Cluster(self, 1)
        self.cluster.apply(self.define(ONE_WAY + CODE).replace("tables: all", "tables: [author]"))
        self.wait_equal(lambda: dump_code(self.b)[1], 1)
        self.assertEqual(self.b.sql("SELECT proname FROM pg_proc WHERE oid >= 16384 ORDER BY 1"),
                         [("inner_part",), ("stamp",)])
        self.wait_equal(self.notes, "")

    def test_check_whose_function_changes(self):
        limit = ("CREATE OR REPLACE FUNCTION fits(n numeric) RETURNS bool IMMUTABLE "
                 "RETURN n < {};").format
        self.begin(limit(10) + "ALTER TABLE book ADD CHECK (fits(price))")
        self.deploy(limit(100), "UPDATE book SET price = 50 + id")
        self.deploy("UPDATE book SET price = 60; UPDATE book SET price = 2;" + limit(5))

    def test_own_objects_stay(self):
        self.begin(POSTGRES_CODE)
        self.b.sql("""CREATE FUNCTION mine() RETURNS int RETURN 1;
            CREATE TRIGGER mine AFTER DELETE ON author FOR EACH ROW EXECUTE FUNCTION note();
            COMMENT ON TABLE author IS 'mine'""")
        self.a.sql("CREATE FUNCTION mine() RETURNS int RETURN 2; DROP FUNCTION note CASCADE")
        self.wait_equal(lambda: self.b.sql("SELECT tgname FROM pg_trigger WHERE NOT tgisinternal"),
                        [("mine",)])
        self.expect_status("function public.mine() is not replicated: the target has its own",
                           "function public.note() is not replicated: the source has dropped it")
        self.assertEqual(self.b.sql("SELECT mine(), obj_description('author'::regclass)"),
                         [("1", "mine")])

    def test_definer_in_postgres(self):
        """A failure is named and retried, and the other objects and the rows go on."""
        self.open(Postgres(self), Postgres(self))
        self.start(ONE_WAY + CODE)
        self.a.sql("""CREATE ROLE app; CREATE FUNCTION plain() RETURNS int RETURN 1;
            CREATE FUNCTION who() RETURNS name SECURITY DEFINER RETURN current_user;
            ALTER FUNCTION who OWNER TO app; REVOKE ALL ON FUNCTION who FROM PUBLIC;
            UPDATE book SET price = 4""")
        self.expect_status('could not add function public.who()', 'role "app" does not exist')
        self.assertEqual(self.b.sql("SELECT plain(), to_regproc('who'), min(price) FROM book"),
                         [("1", None, "4.00")])
        self.b.sql("CREATE ROLE app SUPERUSER")
        self.expect_status("its owner is a superuser only on the target")
        self.b.sql("ALTER ROLE app NOSUPERUSER")
        self.expect_same_code()
        self.assertEqual(
            self.b.sql("SELECT who(), has_function_privilege('public', 'who()', 'execute')"),
            [("app", "f")])

    def test_superuser_runs_no_code_of_other_roles(self):
        self.begin(POSTGRES_CODE + "CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app")
        self.a.sql("""SET ROLE app; CREATE FUNCTION ok(text) RETURNS bool IMMUTABLE RETURN true;
            CREATE FUNCTION unnest(int[]) RETURNS int RETURN 1;
            CREATE FUNCTION idle() RETURNS int RETURN 1; RESET ROLE;
            ALTER TABLE book ADD CONSTRAINT fine CHECK (ok(title))""")
        self.expect_status(
            "function public.ok(text) is not replicated: Synod would run it as a superuser",
            "function public.unnest(integer[]) is not replicated",
            "check constraint fine of public.book is not replicated")
        self.wait_equal(lambda: self.b.sql("SELECT to_regproc('idle'), to_regproc('ok')"),
                        [("idle", None)])

    def test_role_that_only_owns_the_tables(self):
        self.open(Postgres(self))
        self.a.sql(POSTGRES_CODE + "CREATE ROLE writer LOGIN; ALTER DATABASE b OWNER TO writer")
        connection = self.b.connection
        self.b.connection = lambda: connection(user="writer")
        self.start(ONE_WAY + CODE)
        self.deploy(POSTGRES_HISTORY[0])
        self.a.sql("ALTER TABLE book FORCE ROW LEVEL SECURITY")
        self.expect_status("forced row-level security of public.book is not replicated")

    def test_definer_in_mariadb(self):
        """A trigger whose definer is missing would reject every replicated row."""
        self.open(Mariadb(self), Mariadb(self))
        self.start(ONE_WAY + CODE)
        self.a.sql("""CREATE USER app; GRANT ALL ON a.* TO app; CREATE DEFINER = app TRIGGER raised
            BEFORE UPDATE ON book FOR EACH ROW SET NEW.price = NEW.price + 1""")
        self.expect_status("could not add trigger raised of book", "lacks the TRIGGER privilege")
        self.b.sql("CREATE USER app; GRANT ALL ON b.* TO app")
        self.deploy("SELECT 1")
        self.assertEqual(self.b.value("SELECT definer FROM information_schema.triggers"), "app@%")


class ReplicatedCode(ReplicateStory):
    def move(self, server, schema, code, history):
        """The code follows while rows stream, and the cutover leaves the source's own triggers."""
        a, b = server.database("a"), server.database("b")
        a.sql(f"{schema}; {code}")
        process = self.start(url(a), url(b))
        a.sql(f"{history[0]}; {POSTGRES_WRITE}")
        self.wait_equal(lambda: dump_code(b), (dump_code(a)[0], 3))
        a.sql(POSTGRES_WRITE)
        self.stop(process)
        self.replicate(url(a), url(b), "--once")
        self.assertEqual(dump_code(b), dump_code(a))
        self.assertEqual(dump_rows(b), dump_rows(a))

    def test_replicate_postgres(self):
        self.move(Postgres(self), POSTGRES_SCHEMA, POSTGRES_CODE, POSTGRES_HISTORY)

    def test_replicate_mariadb(self):
        self.move(Mariadb(self), MARIADB_SCHEMA, MARIADB_CODE, MARIADB_HISTORY)


class ReportedCode(CodeStory):
    def report(self, server, schema, migration, *texts):
        self.open(server(self))
        self.a.sql(schema)
        self.start(ONE_WAY + CODE)
        self.expect_same_code()
        self.cluster.apply(self.define(ONE_WAY))
        self.wait_equal(self.notes, "")
        before = dump_code(self.b)
        self.a.sql(migration)
        self.expect_status(*texts)
        self.assertEqual(dump_code(self.b), before)
        self.cluster.apply(self.define(ONE_WAY + CODE))
        self.deploy("SELECT 1")

    def test_short_status_names_the_differences(self):
        self.report(
            Postgres, POSTGRES_CODE + "CREATE MATERIALIZED VIEW n AS SELECT count(*) FROM book",
            """CREATE OR REPLACE FUNCTION fold(text) RETURNS text IMMUTABLE RETURN upper($1);
               DROP TRIGGER noted ON book; CREATE POLICY every ON book USING (true);
               DROP MATERIALIZED VIEW n; COMMENT ON TABLE book IS 'new'""",
            "function public.fold(text) is not replicated: it has changed on the source",
            "trigger noted of public.book is not replicated: the source has dropped it",
            "policy every of public.book is not replicated: the target lacks it",
            "materialized view public.n is not replicated: the source has dropped it",
            "the comment of public.book is not replicated: it has changed on the source")

    def test_status_in_mariadb(self):
        self.report(
            Mariadb, MARIADB_CODE,
            """CREATE OR REPLACE FUNCTION fold(t text) RETURNS text DETERMINISTIC RETURN t;
               DROP TRIGGER noted; CREATE PROCEDURE tidy() DELETE FROM audit""",
            "function fold is not replicated: it has changed on the source",
            "trigger noted of book is not replicated: the source has dropped it",
            "procedure tidy is not replicated: the target lacks it")


TYPES = """CREATE DOMAIN stars AS int NOT NULL DEFAULT 1 CONSTRAINT few CHECK (VALUE < 4);
    CREATE TYPE place AS (x int, y text);
    CREATE TABLE spot (id serial PRIMARY KEY, n stars, at place);
    INSERT INTO spot (at) VALUES ((1, 'a'))"""


class TypesAndViews(CodeStory):
    def test_domain(self):
        self.begin(TYPES, ONE_WAY)
        self.deploy("""ALTER DOMAIN stars DROP CONSTRAINT few;
            ALTER DOMAIN stars ADD CONSTRAINT few CHECK (VALUE < 9)""",
                    "INSERT INTO spot (n) VALUES (8)")
        self.deploy("ALTER DOMAIN stars DROP NOT NULL; ALTER DOMAIN stars DROP CONSTRAINT few",
                    "INSERT INTO spot (n) VALUES (NULL), (99)")
        self.deploy("""INSERT INTO spot (n) VALUES (0); UPDATE spot SET n = 2;
            ALTER DOMAIN stars SET NOT NULL; ALTER DOMAIN stars SET DEFAULT 2;
            ALTER DOMAIN stars ADD CHECK (VALUE > 1)""", "INSERT INTO spot DEFAULT VALUES")

    def test_composite_type(self):
        self.begin(TYPES, ONE_WAY + DROPS)
        self.deploy("""INSERT INTO spot (at) VALUES ((2, 'b,"c')), ((NULL, NULL));
            ALTER TYPE place ADD ATTRIBUTE z int""", "INSERT INTO spot (at) VALUES ((3, 'c', 4))")
        self.deploy("ALTER TYPE place RENAME ATTRIBUTE z TO h", "UPDATE spot SET at.h = 5")
        self.deploy("ALTER TYPE place DROP ATTRIBUTE h, ADD ATTRIBUTE w int", "SELECT 1")
        self.deploy("ALTER TYPE place DROP ATTRIBUTE x", "INSERT INTO spot (at) VALUES (('d', 6))")

    def test_types_with_evolve(self):
        self.open(Postgres(self))
        self.a.sql(TYPES)
        self.start("from: a, to: b, schema: evolve", "--create")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))
        # The mirror records which types it follows before it adds an index.
        wait_until(lambda: self.b.value("SELECT to_regclass('book_title')"), "the index")
        self.a.sql("""ALTER DOMAIN stars DROP CONSTRAINT few; ALTER TYPE place ADD ATTRIBUTE z int;
            INSERT INTO spot (n, at) VALUES (7, (1, 'a', 2))""")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))
        self.expect_no_person()

    def test_view_keeps_its_owner_and_grants(self):
        views = "CREATE VIEW names AS SELECT id, name FROM author; CREATE VIEW outer_names AS TABLE names"
        query = """SELECT relname, relowner::regrole, coalesce(relacl, acldefault('r', relowner)),
                obj_description(oid),
                (SELECT array_agg(attacl::text) FROM pg_attribute WHERE attrelid = oid AND attnum > 0)
            FROM pg_class WHERE relkind = 'v' AND oid >= 16384 ORDER BY 1"""
        self.begin(views, ONE_WAY)
        self.b.sql("""CREATE ROLE keeper; CREATE ROLE reader; ALTER VIEW names OWNER TO keeper;
            GRANT SELECT ON names TO reader WITH GRANT OPTION; COMMENT ON VIEW names IS 'ours';
            GRANT SELECT (name) ON outer_names TO reader""")
        before = self.b.sql(query)
        self.b.sql("ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC")
        self.a.sql(f"DROP VIEW names CASCADE; ALTER TABLE author ALTER name TYPE text; {views}")
        self.wait_equal(lambda: self.b.value("SELECT pg_typeof(name) FROM author"), "text")
        self.wait_equal(lambda: self.b.sql(query), before)
        self.expect_no_person()


if __name__ == "__main__":
    main()
