"""A one-way mirror replaces a table by a new copy if it cannot alter it in place. The judges are
the servers' own dumps."""

import threading

from harness import Cluster, Mariadb, Postgres, main, wait_until
from mirror_test import DROPS, ONE_WAY, SchemaStory, dump_rows

ITEMS = """
CREATE TABLE item (id int PRIMARY KEY, name varchar(20) NOT NULL UNIQUE, parent_id int,
    author_id bigint, CONSTRAINT named CHECK (name <> ''),
    CONSTRAINT item_author FOREIGN KEY (author_id) REFERENCES author (id) ON DELETE SET NULL,
    CONSTRAINT item_parent FOREIGN KEY (parent_id) REFERENCES item (id));
CREATE TABLE part (id int PRIMARY KEY, item_id int,
    CONSTRAINT part_item FOREIGN KEY (item_id) REFERENCES item (id) ON DELETE CASCADE);
INSERT INTO item VALUES (1, 'a', NULL, 1), (2, 'b', 1, 2); INSERT INTO part VALUES (1, 1), (2, 2);
"""
RESTORE_KEYS = """
ALTER TABLE item ADD CONSTRAINT item_parent FOREIGN KEY (parent_id) REFERENCES item (id);
ALTER TABLE part ADD CONSTRAINT part_item FOREIGN KEY (item_id) REFERENCES item (id)
    ON DELETE CASCADE;
INSERT INTO item VALUES ('abc', 'c', '1', 1); INSERT INTO part VALUES (3, 'abc')
"""
POSTGRES_TEXT_KEY = """
ALTER TABLE part DROP CONSTRAINT part_item, ALTER item_id TYPE text;
ALTER TABLE item DROP CONSTRAINT item_parent, ALTER id TYPE text, ALTER parent_id TYPE text;
""" + RESTORE_KEYS
MARIADB_TEXT_KEY = """
ALTER TABLE part DROP FOREIGN KEY part_item; ALTER TABLE item DROP FOREIGN KEY item_parent;
ALTER TABLE part MODIFY item_id varchar(9);
ALTER TABLE item MODIFY id varchar(9), MODIFY parent_id varchar(9);
""" + RESTORE_KEYS
ACCOUNTS = """CREATE TABLE account (email text PRIMARY KEY, visit serial);
    INSERT INTO account SELECT 'e' || generate_series(1, 20);"""
EVENTS = """CREATE TABLE event (id int, kind int, PRIMARY KEY (id, kind)) PARTITION BY LIST (kind);
    CREATE TABLE event_1 PARTITION OF event FOR VALUES IN (1);
    CREATE TABLE event_2 PARTITION OF event FOR VALUES IN (2);"""
NEW_KEY = """ALTER TABLE account DROP CONSTRAINT account_pkey, ADD id serial PRIMARY KEY;
    INSERT INTO account VALUES ('new')"""


class RebuiltTables(SchemaStory):
    def begin(self, schema, shape=ONE_WAY + DROPS, server=Postgres, size=1):
        self.open(server(self))
        self.a.sql(schema)
        self.start(shape, size=size)
        self.expect_equal()

    def working_tables(self):
        return [name for name, in self.b.sql(
            "SELECT table_name FROM information_schema.tables WHERE table_type = 'BASE TABLE' "
            "AND (table_name LIKE 'synod_old%' OR table_name LIKE 'synod_new%' "
            "OR table_name LIKE 'synod_kept%')")]

    def expect_finished(self, what):
        self.expect_equal(what)
        self.wait_equal(self.working_tables, [])
        self.expect_no_person()
        self.wait_equal(self.notes, "")

    def deploy(self, migration):
        self.a.sql(migration)
        self.expect_finished(migration)

    def test_short_key_type(self):
        view = "CREATE VIEW names AS SELECT name FROM item"
        self.begin(ITEMS + view)
        self.deploy(POSTGRES_TEXT_KEY)
        self.deploy("DELETE FROM item WHERE id = 'abc'; ALTER TABLE item ADD note text")
        self.assertEqual(self.b.value("SELECT count(*) FROM names"), "2")

    def test_key_type_in_mariadb(self):
        self.begin(ITEMS, server=Mariadb)
        self.deploy(MARIADB_TEXT_KEY)
        self.deploy("DELETE FROM item WHERE id = 'abc'")

    def test_key_type_across_products(self):
        self.open(Mariadb(self), Postgres(self))
        self.a.sql(ITEMS)
        self.start(ONE_WAY + DROPS)
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM part"), "2")
        self.a.sql(MARIADB_TEXT_KEY)
        for table in "item", "part":
            self.wait_equal(lambda name=table: dump_rows(self.b)[name], dump_rows(self.a)[table])
        self.wait_equal(self.working_tables, [])
        self.expect_no_person()

    def test_old_table_is_kept_until_its_drop_is_approved(self):
        self.begin(ACCOUNTS, ONE_WAY)
        self.b.sql("""CREATE ROLE reader; GRANT SELECT, UPDATE (email) ON account TO reader;
            GRANT USAGE ON account_visit_seq TO reader""")
        self.a.sql(NEW_KEY)
        self.expect_equal()
        change, = wait_until(self.pending, "the pending drop")
        kept, = self.working_tables()
        self.assertIn(kept, change["reason"])
        self.assertEqual(self.b.value(f"SELECT count(*) FROM {kept}"), "20")
        self.assertEqual(self.b.sql("""SELECT has_table_privilege('reader', 'account', 'select'),
            has_column_privilege('reader', 'account', 'email', 'update'),
            has_column_privilege('reader', 'account', 'visit', 'update'),
            has_sequence_privilege('reader', 'account_visit_seq', 'usage')"""),
                         [("t", "t", "f", "t")])
        self.cluster.apply(self.define(ONE_WAY))
        self.cluster.ctl("schema", "approve", str(change["id"]), "-y")
        self.deploy("UPDATE account SET visit = 0")

    def test_copy_lacks_a_column(self):
        self.begin("CREATE TABLE tag (id serial PRIMARY KEY); INSERT INTO tag DEFAULT VALUES")
        self.deploy("ALTER TABLE tag DROP id, ADD code serial PRIMARY KEY")

    def test_new_partitioning(self):
        self.begin(ACCOUNTS)
        for modulus in 2, 3:
            parts = "".join(f"""CREATE TABLE account_{i} PARTITION OF account
                FOR VALUES WITH (MODULUS {modulus}, REMAINDER {i});""" for i in range(modulus))
            self.deploy(f"""CREATE TEMPORARY TABLE saved AS TABLE account; DROP TABLE account;
                CREATE TABLE account (email text PRIMARY KEY, visit serial) PARTITION BY HASH (email);
                {parts} INSERT INTO account TABLE saved; DROP TABLE saved""")

    def test_new_column_order(self):
        self.begin(ACCOUNTS)
        self.deploy("""CREATE TABLE copy AS SELECT visit, email FROM account; DROP TABLE account;
            ALTER TABLE copy RENAME TO account; ALTER TABLE account ADD PRIMARY KEY (email)""")

    def test_dead_letters_of_the_old_table(self):
        self.begin("CREATE TABLE event (id int PRIMARY KEY) PARTITION BY RANGE (id)")
        self.deploy("DROP TABLE event; CREATE TABLE event (id int PRIMARY KEY);"
                    "INSERT INTO event VALUES (1)")

    def test_migrations_after_capture_has_stopped(self):
        self.begin("CREATE TABLE tag (id int PRIMARY KEY); CREATE TABLE note (id int PRIMARY KEY)",
                   server=Mariadb)
        self.deploy("""ALTER TABLE tag MODIFY id varchar(9); INSERT INTO tag VALUES ('a'); DROP TABLE tag;
            DROP TABLE note; CREATE TABLE note (id int, n int); INSERT INTO note VALUES (1, 1), (1, 1)""")

    def wait_for_copy(self):
        """Returns a session whose lock prevents the swap."""
        reader = self.b.server.connect("b")
        self.addCleanup(reader.close)
        self.a.sql(NEW_KEY)
        wait_until(lambda: "it is rebuilt" in self.cluster.logs(), "the copy")
        reader.run("BEGIN; SELECT count(*) FROM account")
        return reader

    def test_cutover_and_comparison_wait_for_the_swap(self):
        self.begin(ACCOUNTS)
        reader = self.wait_for_copy()
        wait_until(lambda: "could not replace table" in self.notes(), "the failed swap")
        self.assertNotEqual(self.cluster.run("sync", "compare", "s").returncode, 0)
        self.assertNotEqual(
            self.cluster.run("sync", "cutover", "s", "-y", "--wait", "3s").returncode, 0)
        reader.run("COMMIT")
        self.expect_finished("the rebuild")

    def test_dropped_before_the_swap(self):
        self.begin(ACCOUNTS, ONE_WAY)
        reader = self.wait_for_copy()
        self.a.sql("DROP TABLE account")
        wait_until(self.pending, "the pending drop")
        reader.run("COMMIT")
        self.a.sql("CREATE TABLE probe (id int PRIMARY KEY)")
        wait_until(lambda: "probe" in dump_rows(self.b), "the new table")
        self.assertEqual(self.b.sql("SELECT id FROM account WHERE email = 'e1'"), [(None,)])
        self.cluster.ctl("schema", "approve", str(self.pending()[0]["id"]), "-y")
        self.expect_finished("the drop")

    def test_dropped_before_the_swap_with_consent(self):
        self.begin(ACCOUNTS)
        reader = self.wait_for_copy()
        self.a.sql("DROP TABLE account")
        reader.run("COMMIT")
        self.expect_finished("the drop")

    def test_access_stays_the_same(self):
        self.begin(ACCOUNTS + EVENTS)
        self.b.sql("""CREATE ROLE app; CREATE ROLE analyst; CREATE ROLE tenant;
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO analyst;
            ALTER TABLE account OWNER TO app, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
            REVOKE DELETE ON account FROM app; GRANT SELECT ON event_1 TO tenant;
            ALTER TABLE event_2 ENABLE ROW LEVEL SECURITY""")
        query = """SELECT relname, relowner, relrowsecurity, relforcerowsecurity,
            array(SELECT a::text FROM unnest(coalesce(relacl, acldefault('r', relowner))) a ORDER BY 1)
            FROM pg_class WHERE relname ~ '^(account|event|event_.)$' ORDER BY 1"""
        before = self.b.sql(query)
        reader = self.wait_for_copy()
        self.assertEqual(self.b.value(
            f"SELECT has_table_privilege('analyst', '{self.working_tables()[0]}', 'select')"), "f")
        reader.run("COMMIT")
        self.a.sql("ALTER TABLE event ALTER id TYPE text; INSERT INTO event VALUES ('x', 1)")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))
        self.assertEqual(self.b.sql(query), before)

    def test_own_objects_of_a_partition_or_after_the_start(self):
        self.begin(ACCOUNTS + EVENTS)
        self.b.sql("CREATE POLICY hidden ON event_1 USING (false)")
        reader = self.wait_for_copy()
        reader.run("CREATE INDEX report ON account (visit); ALTER TABLE account ADD memo text; COMMIT")
        self.a.sql("ALTER TABLE event ALTER id TYPE text; INSERT INTO event VALUES ('x', 1)")
        for name in "own index public.report", "own policy hidden":
            wait_until(lambda text=name: text in self.notes(), name)
        self.b.sql("DROP INDEX report; DROP POLICY hidden ON event_1")
        wait_until(lambda: "own column memo" in self.notes(), "the column")
        self.b.sql("ALTER TABLE account DROP memo")
        self.expect_finished("the rebuilds")

    def test_table_that_is_listed_by_a_quoted_name(self):
        self.open(Postgres(self))
        self.a.sql('CREATE SCHEMA "Sales"; CREATE TABLE "Sales"."Item" (id int PRIMARY KEY)')
        self.cluster = Cluster(self)
        self.cluster.apply(self.define(ONE_WAY + DROPS).replace("all }", """['"Sales"."Item"'] }"""))
        self.a.sql("""ALTER TABLE "Sales"."Item" ALTER id TYPE text;
            INSERT INTO "Sales"."Item" VALUES ('x')""")
        self.wait_equal(lambda: self.b.sql('TABLE "Sales"."Item"'), [("x",)])
        self.expect_no_person()

    def test_copy_of_an_interrupted_attempt_is_removed(self):
        self.begin(ACCOUNTS)
        tables = self.cluster.ctl("sync", "show", "s")["summary"]["tables"]
        number = 1 + [table["name"] for table in tables].index("public.account")
        self.b.sql(f"""ALTER INDEX account_pkey RENAME TO synod_kept_1;
            CREATE TABLE synod_new_{number} (id int CONSTRAINT account_pkey PRIMARY KEY)""")
        self.a.sql("CREATE INDEX ON account (visit)")
        self.expect_finished("the rebuild")

    def test_copy_of_a_dropped_table_is_removed(self):
        self.begin(ACCOUNTS)
        tables = self.cluster.ctl("sync", "show", "s")["summary"]["tables"]
        number = 1 + [table["name"] for table in tables].index("public.account")
        self.a.sql("DROP TABLE account")
        self.b.sql(f"CREATE TABLE synod_new_{number} (id int)")
        self.expect_finished("the drop")

    def test_view_joins_two_rebuilt_tables(self):
        view = "CREATE VIEW parts AS SELECT part.id, name FROM part JOIN item ON item.id = item_id"
        self.begin(ITEMS + view)
        self.deploy(f"""BEGIN; DROP VIEW parts; ALTER TABLE part ALTER id TYPE text;
            {POSTGRES_TEXT_KEY}; {view}; COMMIT""")

    def test_evolve_keeps_the_old_table(self):
        self.open(Mariadb(self), Postgres(self))
        self.a.sql("CREATE TABLE tag (id int PRIMARY KEY); INSERT INTO tag VALUES (1), (2)")
        self.start("from: a, to: b, schema: evolve", "--create")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM tag"), "2")
        self.a.sql("ALTER TABLE tag MODIFY id varchar(9); INSERT INTO tag VALUES ('abc')")
        self.wait_equal(lambda: dump_rows(self.b)["tag"], dump_rows(self.a)["tag"])
        wait_until(self.pending, "the pending drop")
        kept, = self.working_tables()
        self.assertEqual(self.b.value(f"SELECT count(*) FROM {kept}"), "2")

    def test_own_index_prevents_it(self):
        self.begin(ACCOUNTS)
        self.b.sql("CREATE INDEX report ON account (visit)")
        self.a.sql(NEW_KEY)
        wait_until(lambda: "a copy would lose the target's own index report" in self.notes(),
                   "the reason")
        self.assertEqual(self.working_tables(), [])
        self.b.sql("DROP INDEX report")
        self.expect_finished("the rebuild")

    def check_own_foreign_key(self, server, migration):
        self.begin(ITEMS, server=server)
        self.b.sql("CREATE TABLE own (item_id int, FOREIGN KEY (item_id) REFERENCES item (id))")
        self.a.sql(migration)
        wait_until(lambda: "own depends on the table" in self.notes(), "the reason")
        self.b.sql("INSERT INTO own VALUES (1); DROP TABLE own")
        self.expect_finished("the rebuild")

    def test_own_foreign_key_prevents_it(self):
        self.check_own_foreign_key(Postgres, POSTGRES_TEXT_KEY)

    def test_own_foreign_key_prevents_it_in_mariadb(self):
        self.check_own_foreign_key(Mariadb, MARIADB_TEXT_KEY)

    def test_killed_under_a_writer(self):
        self.begin(ACCOUNTS + "INSERT INTO account SELECT 'f' || generate_series(1, 20000)", size=3)
        is_done = threading.Event()

        def write():
            while not is_done.wait(0.02):
                self.a.sql("""UPDATE account SET visit = visit + 1 WHERE email = 'e1';
                    INSERT INTO account VALUES (gen_random_uuid())""")

        thread = threading.Thread(target=write)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(is_done.set)
        self.a.sql(NEW_KEY)
        for stage in "it is rebuilt", 'step=replace object="table':
            wait_until(lambda name=stage: name in self.cluster.logs(), stage)
            self.cluster.restart_owner("s/b/apply")
        is_done.set()
        thread.join()
        # The diff in the message of a failed assertEqual would take minutes.
        wait_until(lambda: dump_rows(self.b) == dump_rows(self.a), "equal rows")
        self.expect_finished("the rebuild")


if __name__ == "__main__":
    main()
