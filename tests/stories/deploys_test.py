"""`schema: mirror` follows migrations in which an object changes its role, or one step depends on
another. The judges are the servers' own dumps."""

import threading

from harness import Mariadb, Postgres, SqlError, main, wait_until
from harness.story import DEADLINE_S
from mirror_test import DROPS, ONE_WAY, TWO_WAY, SchemaStory, dump_rows
from soak.lab.link import Link

EVENTS = """
CREATE TABLE event (id int GENERATED ALWAYS AS IDENTITY, day int,
    twice int GENERATED ALWAYS AS (2 * day) STORED, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
CREATE TABLE event_0 PARTITION OF event FOR VALUES FROM (0) TO (10);
CREATE TABLE event_1 PARTITION OF event FOR VALUES FROM (10) TO (20);
INSERT INTO event (day) SELECT generate_series(0, 19);
"""
SHARED_EVENTS = EVENTS.replace("ALWAYS AS IDENTITY", "BY DEFAULT AS IDENTITY")
FILL = """CREATE TABLE event_2 (LIKE event INCLUDING ALL EXCLUDING IDENTITY);
    INSERT INTO event_2 (id, day) VALUES (100, 21), (101, 22)"""
ATTACH = "ALTER TABLE event ATTACH PARTITION event_2 FOR VALUES FROM (20) TO (30)"


class AdditionLink(Link):
    """Holds the requests that add a column until `may_pass` is set."""

    def __init__(self, sandbox, port):
        self.is_holding, self.may_pass = threading.Event(), threading.Event()
        super().__init__(sandbox, port)

    def intercept(self, data, source, target):
        if b"ADD COLUMN" in data:
            self.is_holding.set()
            self.may_pass.wait(DEADLINE_S)
        return data


class Deploys(SchemaStory):
    def begin(self, schema, shape=ONE_WAY, server=Postgres):
        self.open(server(self))
        self.a.sql(schema)
        self.start(shape)
        self.expect_equal()

    def deploy(self, migration):
        self.a.sql(migration)
        self.expect_equal(migration)
        self.expect_no_person()

    def test_padded_column(self):
        self.begin("CREATE TABLE item (id int PRIMARY KEY)")
        self.deploy("ALTER TABLE item ADD code char(5); INSERT INTO item VALUES (1, 'abc')")

    def test_padded_column_across_products(self):
        self.open(Mariadb(self), Postgres(self))
        self.start(ONE_WAY)
        self.a.sql("ALTER TABLE author ADD code char(5); UPDATE author SET code = 'abc'")
        self.wait_equal(lambda: self.b.sql("SELECT to_jsonb(a) ->> 'code' ~ '^abc' FROM author a"),
                        [("t",), ("t",)])
        self.expect_no_person()

    def test_boolean_default_needs_no_backfill(self):
        self.begin("SELECT 1", server=Mariadb)
        self.deploy("ALTER TABLE book ADD lent boolean NOT NULL DEFAULT false")
        self.assertIn("ADD COLUMN lent tinyint(1) DEFAULT '0'", self.cluster.logs())

    def test_short_drop_expression(self):
        self.begin("CREATE VIEW total AS SELECT sum(gross) FROM book")
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION;"
                    "UPDATE book SET gross = 0 WHERE id = 1; UPDATE book SET price = 7")

    def test_drop_expression_in_an_idle_table(self):
        self.begin("SELECT 1")
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION")
        self.deploy("UPDATE book SET gross = 0")

    def test_drop_expression_two_way(self):
        self.begin("SELECT 1", TWO_WAY)
        self.deploy("ALTER TABLE book ALTER gross DROP EXPRESSION; UPDATE book SET gross = id")
        self.b.sql("UPDATE book SET gross = 9")
        self.wait_equal(lambda: self.a.value("SELECT sum(gross) FROM book"), "27")

    def test_drop_expression_in_mariadb(self):
        self.begin("SELECT 1", server=Mariadb)
        self.deploy("ALTER TABLE book MODIFY gross decimal(9, 2); UPDATE book SET gross = id")

    def test_generated_column_is_replaced(self):
        self.begin("SELECT 1")
        self.deploy("ALTER TABLE book DROP gross, ADD gross text; UPDATE book SET gross = 'x'")

    def test_drop_expression_with_evolve(self):
        self.open(Postgres(self))
        self.start("from: a, to: b, schema: evolve", "--create")
        self.wait_equal(lambda: self.b.value("SELECT count(gross) FROM book"), "3")
        self.a.sql("ALTER TABLE book ALTER gross DROP EXPRESSION; UPDATE book SET gross = id")
        self.wait_equal(lambda: self.b.value("SELECT sum(gross) FROM book"), "6")
        self.expect_no_person()

    def test_table_that_cannot_be_created(self):
        self.begin("SELECT 1")
        self.b.sql("CREATE TYPE price AS (amount int)")
        self.a.sql("""CREATE TABLE price (id int PRIMARY KEY);
            CREATE TABLE refund (id int PRIMARY KEY); INSERT INTO refund VALUES (1)""")
        self.wait_equal(lambda: dump_rows(self.b).get("refund"), [("1",)])
        wait_until(lambda: "another object there has its name" in
                   self.cluster.run("status", "-o", "table").stdout, "the reason in status")
        self.b.sql("DROP TYPE price")
        self.deploy("INSERT INTO price VALUES (1)")

    def test_column_with_the_row_type_of_a_new_table(self):
        self.begin("SELECT 1")
        self.deploy("""CREATE TABLE price (id int PRIMARY KEY); INSERT INTO price VALUES (1);
            CREATE TABLE history (id int PRIMARY KEY, was price, earlier price[]);
            INSERT INTO history SELECT 1, p, ARRAY[p] FROM price p""")

    def test_wider_columns_under_a_view(self):
        view = "CREATE VIEW names AS SELECT * FROM person"
        self.begin(f"CREATE TABLE person (id int PRIMARY KEY, name varchar(5), n int); {view}")
        self.deploy(f"""DROP VIEW names;
            ALTER TABLE person ALTER name TYPE varchar(255), ALTER n TYPE bigint; {view};
            INSERT INTO person VALUES (1, repeat('x', 30), 5000000000)""")

    def test_labels_exchange_their_names(self):
        self.begin("UPDATE author SET mood = 'high' WHERE id = 2")
        rename = "ALTER TYPE mood RENAME VALUE '{}' TO '{}';".format
        self.deploy(rename("low", "x") + rename("high", "low") + rename("x", "high") +
                    "INSERT INTO author (name, mood) VALUES ('c', 'low')")
        self.deploy(rename("low", "calm") + "ALTER TYPE mood ADD VALUE 'low'")
        self.deploy("UPDATE author SET mood = 'low' WHERE id = 1")

    def drop_a_label(self, shape):
        """This is the migration that Prisma writes, with the objects that depend on the type."""
        dependents = """CREATE VIEW glad AS SELECT id, mood FROM author WHERE mood = 'high';
            CREATE VIEW n_glad AS SELECT count(*) FROM glad;
            CREATE UNIQUE INDEX glad_name ON author (name) WHERE mood = 'high';
            ALTER TABLE author ADD CONSTRAINT has_mood CHECK (mood <> 'fair' OR id > 0)"""
        self.begin(f"""ALTER TYPE mood ADD VALUE 'fair'; COMMIT; {dependents};
            ALTER TABLE book ADD moods mood[]; UPDATE book SET moods = '{{high}}'""", shape)
        self.b.sql("GRANT SELECT ON n_glad TO PUBLIC")
        self.deploy(f"""DROP VIEW glad CASCADE; DROP INDEX glad_name; UPDATE author SET mood = 'fair';
            CREATE TYPE mood_new AS ENUM ('fair', 'high', 'top');
            ALTER TABLE author DROP CONSTRAINT has_mood, ALTER mood DROP DEFAULT,
                ALTER mood TYPE mood_new USING mood::text::mood_new, ALTER mood SET DEFAULT 'top';
            ALTER TABLE book ALTER moods TYPE mood_new[] USING moods::text::mood_new[];
            DROP TYPE mood; ALTER TYPE mood_new RENAME TO mood; {dependents}""")
        self.assertEqual(self.b.value("SELECT has_table_privilege('public', 'n_glad', 'select')"), "t")
        self.deploy("INSERT INTO author (name) VALUES ('c'); UPDATE book SET moods = '{top}'")

    def deploy_in_an_outage(self, migration):
        name, = self.cluster.processes
        self.cluster.kill(name)
        self.a.sql(migration)
        self.cluster.start(name)
        self.cluster.wait_ready()
        self.expect_equal(migration)
        self.expect_no_person()

    def test_label_takes_the_earlier_name_of_a_new_one(self):
        self.begin("SELECT 1")
        self.deploy_in_an_outage("""BEGIN; ALTER TYPE mood ADD VALUE 'calm'; COMMIT;
            UPDATE author SET mood = 'calm' WHERE id = 1;
            ALTER TYPE mood RENAME VALUE 'calm' TO 'quiet';
            ALTER TYPE mood RENAME VALUE 'low' TO 'calm';
            INSERT INTO author (name, mood) VALUES ('c', 'calm')""")

    def test_domain_gets_another_base_type(self):
        self.begin("""CREATE DOMAIN code AS varchar(5) CHECK (VALUE <> '');
            CREATE TABLE item (id int PRIMARY KEY, code code, earlier code[]);
            INSERT INTO item VALUES (1, 'a', '{b}')""")
        self.deploy("""BEGIN; ALTER DOMAIN code RENAME TO old;
            CREATE DOMAIN code AS varchar(50) CHECK (VALUE <> 'z');
            ALTER TABLE item ALTER code TYPE code,
                ALTER earlier TYPE code[] USING earlier::text[]::code[];
            DROP DOMAIN old; COMMIT; INSERT INTO item VALUES (2, 'much longer', '{much longer}')""")

    def test_tables_exchange_their_names(self):
        self.begin("""CREATE TABLE blue (id int PRIMARY KEY, n int); INSERT INTO blue VALUES (1, 1);
            CREATE TABLE green (LIKE blue INCLUDING ALL); INSERT INTO green VALUES (2, 2)""")
        self.deploy("""BEGIN; ALTER TABLE blue RENAME TO old; ALTER TABLE green RENAME TO blue;
            ALTER TABLE old RENAME TO green; COMMIT""")

    def test_view_becomes_a_table_under_another_view(self):
        total = "CREATE VIEW total AS SELECT count(*) FROM names"
        self.begin(f"CREATE VIEW names AS SELECT id, name FROM author; {total}")
        self.deploy(f"""BEGIN; DROP VIEW names CASCADE;
            CREATE TABLE names AS SELECT id, name FROM author;
            ALTER TABLE names ADD PRIMARY KEY (id); {total}; COMMIT""")

    def test_key_is_absent_for_a_while(self):
        self.begin("CREATE TABLE item (id int PRIMARY KEY, n int); INSERT INTO item VALUES (1, 1)")
        self.deploy_in_an_outage("""ALTER TABLE item REPLICA IDENTITY FULL, DROP CONSTRAINT item_pkey;
            INSERT INTO item VALUES (1, 2); DELETE FROM item WHERE n = 1;
            ALTER TABLE item ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT""")

    def test_short_dropped_label(self):
        self.drop_a_label(ONE_WAY)

    def test_dropped_label_two_way(self):
        self.drop_a_label(TWO_WAY)
        self.b.sql("UPDATE author SET mood = 'high'")
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM glad"), "3")

    def test_dropped_label_that_the_target_uses(self):
        self.begin("SELECT 1")
        self.b.sql("CREATE TABLE diary (mood mood)")
        self.a.sql("""ALTER TYPE mood RENAME TO old; CREATE TYPE mood AS ENUM ('low');
            ALTER TABLE author ALTER mood DROP DEFAULT, ALTER mood TYPE mood USING 'low';
            DROP TYPE old""")
        wait_until(lambda: "diary uses it" in self.notes(), "the reason")
        self.expect_no_person()

    def test_renamed_type_sequence_and_view(self):
        self.begin("CREATE SEQUENCE ticket; CREATE VIEW names AS SELECT name FROM author")
        self.deploy("CREATE INDEX ON author (id) WHERE mood = 'low'")
        identities = ("SELECT '{}'::regtype::oid, '{}'::regclass::oid, '{}'::regclass::oid, "
                      "pg_relation_filenode('author'), 'author_id_idx'::regclass::oid").format
        before = self.b.sql(identities("mood", "ticket", "names"))
        self.deploy("""ALTER TYPE mood RENAME TO temper; ALTER SEQUENCE ticket RENAME TO number;
            ALTER VIEW names RENAME TO people; ALTER SEQUENCE author_id_seq RENAME TO author_number;
            UPDATE author SET mood = 'high'""")
        self.assertEqual(self.b.sql(identities("temper", "number", "people")), before)

    def test_default_gets_the_new_type_of_its_column(self):
        self.begin("ALTER TABLE author ALTER name SET DEFAULT 'x'")
        self.deploy("ALTER TABLE author ALTER name TYPE text, ALTER name SET DEFAULT 'x'")

    def test_other_side_stops_after_a_drop(self):
        self.begin("CREATE TABLE nonce (id int PRIMARY KEY)", TWO_WAY + DROPS)
        self.a.sql("DROP TABLE nonce")
        wait_until(lambda: "no longer exists" in str(self.pending()), "the drop to be noticed")
        self.b.sql("ALTER TABLE nonce ALTER id TYPE text; INSERT INTO nonce VALUES ('a')")
        self.deploy("SELECT 1")

    def test_table_is_renamed_and_then_dropped(self):
        self.begin("CREATE TABLE link (id int PRIMARY KEY)", ONE_WAY + DROPS)
        self.b.sql("BEGIN; LOCK TABLE link IN ACCESS SHARE MODE")
        self.a.sql("ALTER TABLE link RENAME TO links; INSERT INTO links VALUES (1)")
        wait_until(lambda: "renamed to public.links on a" in self.cluster.logs(), "the rename")
        self.a.sql("DROP TABLE links")
        wait_until(lambda: "no longer exists" in self.cluster.logs(), "the drop")
        self.b.sql("COMMIT")
        self.deploy("SELECT 1")

    def test_shared_sequence(self):
        self.begin("SELECT 1")
        self.deploy("CREATE TABLE draft (LIKE book INCLUDING ALL)")

    def tables(self):
        return [table["name"] for table in self.cluster.ctl("sync", "show", "s")["summary"]["tables"]]

    def test_short_attach_and_detach(self):
        self.begin(EVENTS + FILL)
        self.deploy(f"""DELETE FROM event_2 WHERE day = 21; {ATTACH};
            INSERT INTO event (day) VALUES (23); UPDATE book SET price = 2""")
        self.assertNotIn("public.event_2", self.tables())
        self.deploy("ALTER TABLE event DETACH PARTITION event_2; DELETE FROM event_2 WHERE day = 22")
        self.deploy("UPDATE event_2 SET day = 99")

    def check_edited_partition(self, schema, shape):
        self.begin(schema, shape)
        self.deploy_in_an_outage("""ALTER TABLE event DETACH PARTITION event_1;
            DELETE FROM event_1 WHERE day = 11; UPDATE event_1 SET id = 99 WHERE day = 12;
            ALTER TABLE event ATTACH PARTITION event_1 FOR VALUES FROM (10) TO (20)""")

    def test_partition_is_edited_while_it_is_detached(self):
        self.check_edited_partition(EVENTS, ONE_WAY)

    def test_partition_is_edited_while_it_is_detached_two_way(self):
        self.check_edited_partition(SHARED_EVENTS, TWO_WAY)

    def test_attach_while_the_node_is_down(self):
        self.begin(EVENTS + FILL, ONE_WAY + DROPS)
        self.cluster.kill("n1")
        self.a.sql(f"""UPDATE event_2 SET id = id + 9; {ATTACH};
            ALTER TABLE event DETACH PARTITION event_0""")
        self.cluster.start("n1")
        self.deploy("INSERT INTO event (day) VALUES (23); INSERT INTO event_0 (id, day) VALUES (7, 77)")

    def test_attach_while_a_key_change_is_followed(self):
        self.begin(EVENTS + "ALTER TABLE event ADD n int NOT NULL DEFAULT 0", ONE_WAY + DROPS)
        # The revision waits for this lock, so the capture restarts after the attach.
        self.b.sql("BEGIN; LOCK TABLE event")
        self.a.sql("ALTER TABLE event DROP CONSTRAINT event_pkey, ADD PRIMARY KEY (id, n, day), ADD m int")
        self.a.sql("INSERT INTO event (day) VALUES (1)")
        wait_until(lambda: self.a.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), "the revision")
        self.a.sql(f"{FILL}; {ATTACH}")
        self.b.sql("COMMIT")
        self.deploy("SELECT 1")

    def test_attach_two_way(self):
        """The deletes reach the other side while its parent does not have those rows."""
        self.begin(SHARED_EVENTS + FILL, TWO_WAY)
        reader = self.b.server.connect("b")
        self.addCleanup(reader.close)
        reader.run("BEGIN; SELECT FROM event_2")
        self.a.sql(f"{ATTACH}; DELETE FROM event WHERE day > 20; UPDATE book SET price = 2")
        self.wait_equal(lambda: self.b.value("SELECT min(price) FROM book"), "2.00")
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "the resynchronization")
        reader.run("COMMIT")
        self.deploy("INSERT INTO event (day) VALUES (23)")
        self.assertEqual(self.a.sql("SELECT day FROM event_2"), [("23",)])

    def test_partition_is_truncated_on_the_other_side(self):
        self.begin(SHARED_EVENTS, TWO_WAY)
        self.deploy("""CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (20) TO (30);
            INSERT INTO event (day) VALUES (21)""")
        self.b.sql("TRUNCATE event_2")
        self.wait_equal(lambda: self.a.sql("TABLE event_2"), [])

    def test_detach_with_evolve(self):
        self.open(Postgres(self))
        self.a.sql(EVENTS)
        self.start("from: a, to: b, schema: evolve", "--create")
        self.wait_equal(lambda: self.b.value("SELECT count(*) FROM event"), "20")
        self.a.sql("ALTER TABLE event DETACH PARTITION event_0")
        wait_until(lambda: "public.event_0" in self.tables(), "the detached table")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))
        self.expect_no_person()

    def test_short_rows_arrive_before_their_partition(self):
        self.begin(EVENTS + """CREATE TABLE rest PARTITION OF event DEFAULT;
            INSERT INTO event (day) VALUES (99)""")
        self.deploy("""CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (20) TO (30);
            INSERT INTO event (day) VALUES (21)""")

    def test_partition_comes_and_goes_with_its_rows(self):
        self.begin(EVENTS, ONE_WAY + DROPS)
        self.deploy("""CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (20) TO (30);
            INSERT INTO event (day) VALUES (21); DROP TABLE event_2""")

    def test_partition_comes_and_goes_beside_a_default_one(self):
        self.begin(EVENTS + "CREATE TABLE event_rest PARTITION OF event DEFAULT")
        self.deploy_in_an_outage("""
            CREATE TABLE event_2 PARTITION OF event FOR VALUES FROM (20) TO (30);
            INSERT INTO event (day) VALUES (21); DROP TABLE event_2; UPDATE book SET price = 2""")

    def test_converted_column_without_a_key_is_dropped(self):
        self.begin("""CREATE TABLE visit (n int, page text); ALTER TABLE visit REPLICA IDENTITY FULL;
            INSERT INTO visit VALUES (1, 'home'), (2, 'help')""", ONE_WAY + DROPS)
        self.deploy("""ALTER TABLE visit ALTER n TYPE boolean USING n % 2 = 0;
            UPDATE visit SET page = 'start' WHERE page = 'home'; ALTER TABLE visit DROP n""")

    def test_column_is_dropped_while_it_is_put_back(self):
        """The leader cannot tell this target's drop from one that Synod has yet to commit."""
        self.begin("SELECT 1", ONE_WAY + DROPS)
        self.deploy("ALTER TABLE book ADD lent boolean NOT NULL DEFAULT false")
        link = AdditionLink(self.sandbox, self.b.server.port)
        self.cluster.apply(self.define(ONE_WAY + DROPS).replace(
            self.b.connection(), self.b.connection(port=link.port)))
        self.b.sql("ALTER TABLE book DROP lent")
        self.a.sql("UPDATE book SET lent = true")
        wait_until(link.is_holding.is_set, "the addition")
        n_logged = len(self.cluster.logs())
        self.a.sql("ALTER TABLE book DROP lent; UPDATE book SET price = 2")
        wait_until(lambda: "- lent" in self.cluster.logs()[n_logged:], "the drop")
        link.may_pass.set()
        wait_until(lambda: "table_not_followed" in self.cluster.logs()[n_logged:],
                   "the refusal of the addition's revision")
        self.expect_equal()
        self.expect_no_person()

    def test_detach_after_a_rename_and_a_new_key(self):
        self.begin(EVENTS, ONE_WAY + DROPS)
        self.deploy("""ALTER TABLE event DROP CONSTRAINT event_pkey, ADD serial_no serial,
            ADD PRIMARY KEY (serial_no, day); ALTER TABLE event RENAME TO entry;
            ALTER TABLE entry DETACH PARTITION event_1""")
        self.deploy("UPDATE event_1 SET day = 99")

    def test_table_gets_a_cascade_and_is_dropped(self):
        self.begin("CREATE TABLE loan (id int PRIMARY KEY, book_id bigint)", ONE_WAY + DROPS, Mariadb)
        self.cluster.kill("n1")
        self.a.sql("ALTER TABLE loan ADD FOREIGN KEY (book_id) REFERENCES book (id) ON DELETE CASCADE")
        self.a.sql("DROP TABLE loan")
        self.cluster.start("n1")
        self.deploy("UPDATE book SET price = 2")

    def begin_with_an_outdated_label(self, own_objects=""):
        """The target is as if the source had renamed the label just after the type was copied."""
        self.open(Postgres(self))
        self.a.sql("""CREATE TYPE stage AS ENUM ('draft', 'paid');
            CREATE TABLE bill (id int PRIMARY KEY, at stage); INSERT INTO bill VALUES (1, 'draft')""")
        self.b.sql(f"CREATE TYPE stage AS ENUM ('draft', 'open'); {own_objects}")
        self.start(ONE_WAY)

    def test_label_is_renamed_before_the_first_comparison(self):
        self.begin_with_an_outdated_label()
        self.deploy("INSERT INTO bill VALUES (2, 'paid')")

    def test_label_of_an_own_table_is_not_renamed(self):
        self.begin_with_an_outdated_label("CREATE TABLE own AS SELECT 'open'::stage AS at")
        wait_until(lambda: "table own uses it" in self.notes().replace("public.", ""), "the note")
        self.assertEqual(self.b.value("SELECT at FROM own"), "open")

    def check_updated_orphan(self, server, add_key):
        """It is written together with a row whose parent only the target lacks."""
        self.begin("CREATE TABLE team (id int PRIMARY KEY); INSERT INTO team VALUES (1);"
                   "CREATE TABLE player (id int PRIMARY KEY, team_id int, n int);"
                   "INSERT INTO player VALUES (1, 99, 0)", server=server)
        self.deploy(add_key.format(
            "ALTER TABLE player ADD CONSTRAINT of_team FOREIGN KEY (team_id) REFERENCES team (id)"))
        self.b.sql("DELETE FROM team")
        self.a.sql("BEGIN; UPDATE player SET n = 1; INSERT INTO player VALUES (2, 1, 0); COMMIT")
        wait_until(self.cluster.dead_letters, "the waiting row")
        self.b.sql("INSERT INTO team VALUES (1)")
        self.expect_equal("the update")

    def test_updated_orphan(self):
        self.check_updated_orphan(Postgres, "{} NOT VALID")

    def test_updated_orphan_in_mariadb(self):
        self.check_updated_orphan(Mariadb, "SET foreign_key_checks = 0; {}")

    def test_truncate_reaches_a_required_reference(self):
        self.begin("""CREATE TABLE team (id int PRIMARY KEY); INSERT INTO team VALUES (1), (2);
            CREATE TABLE work (id int PRIMARY KEY, team int NOT NULL REFERENCES team ON DELETE SET NULL);
            INSERT INTO work VALUES (1, 1), (2, 2)""", ONE_WAY + DROPS)
        self.deploy("TRUNCATE team CASCADE")

    def test_short_own_objects_of_a_partition(self):
        self.begin(EVENTS + "CREATE INDEX ON event (twice)", ONE_WAY + DROPS)
        self.deploy("""ALTER TABLE event_1 ADD CONSTRAINT early CHECK (day < 20), ALTER day SET DEFAULT 10,
                ALTER twice SET NOT NULL, ADD FOREIGN KEY (id) REFERENCES book NOT VALID;
            CREATE UNIQUE INDEX by_day ON event_1 (day);
            ALTER INDEX event_0_pkey RENAME TO spare; ALTER INDEX event_1_pkey RENAME TO event_0_pkey;
            ALTER INDEX spare RENAME TO event_1_pkey""")
        self.deploy("""ALTER TABLE event ALTER day SET DEFAULT 0; ALTER TABLE event_0 ALTER day DROP DEFAULT;
            ALTER TABLE event_1 DROP CONSTRAINT event_1_id_fkey; DROP INDEX by_day;
            INSERT INTO event (day) VALUES (10)""")

    def test_partition_with_own_objects_is_attached_and_rebuilt(self):
        self.begin(EVENTS, ONE_WAY + DROPS)
        self.deploy(FILL + """; ALTER TABLE event_2 ADD CONSTRAINT late CHECK (day > 20);
            CREATE INDEX by_twice ON event_2 (twice)""")
        self.deploy(ATTACH + """; ALTER TABLE event_2 DROP CONSTRAINT late;
            INSERT INTO event (day) VALUES (20)""")
        self.deploy("ALTER TABLE event ALTER id DROP IDENTITY; ALTER TABLE event ALTER id TYPE text")

    def test_column_is_dropped_just_after_an_attach(self):
        self.begin(EVENTS + "ALTER TABLE event ADD memo text", ONE_WAY + DROPS)
        self.deploy(FILL)
        self.deploy(ATTACH + """; INSERT INTO event (day) VALUES (23);
            ALTER TABLE event DROP memo, ADD note text; INSERT INTO event (day) VALUES (24)""")

    def test_target_keeps_its_own_index_of_a_partition(self):
        self.begin(EVENTS)
        self.b.sql("CREATE INDEX report ON event_1 (twice)")
        self.a.sql("CREATE INDEX by_day ON event_1 (day)")
        wait_until(lambda: self.b.value("SELECT to_regclass('by_day')"), "the source's index")
        self.b.sql("DROP INDEX report")
        self.deploy("SELECT 1")

    def test_target_keeps_its_own_key_of_a_partition(self):
        self.begin("""CREATE TABLE hit (id int NOT NULL, day int NOT NULL, UNIQUE (id, day))
                PARTITION BY RANGE (day);
            CREATE TABLE hit_0 PARTITION OF hit DEFAULT; ALTER TABLE hit REPLICA IDENTITY FULL;
            ALTER TABLE hit_0 REPLICA IDENTITY FULL""")
        self.b.sql("ALTER TABLE hit_0 ADD PRIMARY KEY (id)")
        self.a.sql("CREATE INDEX by_day ON hit_0 (day)")
        wait_until(lambda: self.b.value("SELECT to_regclass('by_day')"), "the source's index")
        self.b.sql("ALTER TABLE hit_0 DROP CONSTRAINT hit_0_pkey")
        self.deploy("SELECT 1")

    def test_attached_table_is_not_replaced_without_drops(self):
        self.begin(EVENTS + FILL)
        self.b.sql("INSERT INTO event_2 (id, day) VALUES (99, 99)")
        self.a.sql(ATTACH)
        wait_until(lambda: "could not attach" in self.cluster.run("status").stdout, "the refusal")
        self.assertEqual(self.b.value("SELECT count(*) FROM event_2 WHERE day = 99"), "1")

    def gain_a_key(self, server):
        self.begin("""CREATE TABLE topic (id int, above int, name text);
            INSERT INTO topic VALUES (1, NULL, 'a'), (2, 1, 'b')"""
                   + "; ALTER TABLE topic REPLICA IDENTITY FULL" * (server is Postgres),
                   ONE_WAY + DROPS, server)
        self.deploy("""ALTER TABLE topic ADD PRIMARY KEY (id);
            ALTER TABLE topic ADD CONSTRAINT above FOREIGN KEY (above) REFERENCES topic (id)""")
        self.deploy("UPDATE topic SET name = 'c' WHERE id = 1")

    def test_table_gets_its_first_key(self):
        self.gain_a_key(Postgres)

    def test_table_gets_its_first_key_in_mariadb(self):
        self.gain_a_key(Mariadb)

    def test_unique_key_allows_null(self):
        self.begin("CREATE TABLE tag (code int NOT NULL UNIQUE, n int); INSERT INTO tag VALUES (1, 1)",
                   ONE_WAY + DROPS, Mariadb)
        self.deploy("ALTER TABLE tag MODIFY code int; INSERT INTO tag VALUES (NULL, 2), (NULL, 2)")

    def test_new_table_is_retyped_in_an_outage(self):
        self.begin("CREATE TABLE item (id int PRIMARY KEY)", ONE_WAY + DROPS, Mariadb)
        self.cluster.kill("n1")
        self.a.sql("""CREATE TABLE box (id int PRIMARY KEY, size text NOT NULL);
            INSERT INTO box VALUES (1, 'small'), (2, 'big'); DELETE FROM box WHERE id = 2;
            UPDATE box SET size = char_length(size); ALTER TABLE box MODIFY size int NOT NULL;
            ALTER TABLE item ADD box_id int,
                ADD FOREIGN KEY (box_id) REFERENCES box (id) ON DELETE CASCADE""")
        self.cluster.start("n1")
        self.deploy("INSERT INTO box VALUES (3, 3)")

    def test_cascade_comes_and_goes_in_an_outage(self):
        self.begin("CREATE TABLE loan (book_id bigint, n int); INSERT INTO loan VALUES (1, 1)",
                   ONE_WAY + DROPS, Mariadb)
        self.cluster.kill("n1")
        self.a.sql("""ALTER TABLE loan ADD CONSTRAINT lent FOREIGN KEY (book_id) REFERENCES book (id)
            ON DELETE SET NULL; DELETE FROM book WHERE id = 1; ALTER TABLE loan DROP FOREIGN KEY lent""")
        self.cluster.start("n1")
        self.deploy("UPDATE loan SET n = 2")

    def test_foreign_key_to_a_table_without_a_key(self):
        """An update arrives as a delete and an insert, which must not cascade."""
        self.begin("""CREATE TABLE topic (code int UNIQUE, name text); ALTER TABLE topic REPLICA IDENTITY FULL;
            CREATE TABLE post (id int PRIMARY KEY, code int);
            INSERT INTO topic VALUES (1, 'a'); INSERT INTO post VALUES (1, 1)""")
        self.a.sql("""ALTER TABLE post ADD FOREIGN KEY (code) REFERENCES topic (code) ON DELETE CASCADE;
            CREATE TABLE vote (id int PRIMARY KEY, code int REFERENCES topic (code) ON DELETE CASCADE);
            INSERT INTO vote VALUES (1, 1)""")
        wait_until(lambda: self.notes().count("is replicated without a key") == 2, "the notes")
        self.a.sql("UPDATE topic SET name = 'b'")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))

    def drop_before_an_insert(self, shape):
        self.begin(SHARED_EVENTS + "CREATE TABLE rest PARTITION OF event DEFAULT", shape + DROPS)
        self.cluster.kill("n1")
        self.a.sql("DROP TABLE event_0")
        self.a.sql("INSERT INTO event (id, day) VALUES (77, 7)")
        reader = self.b.server.connect("b")
        self.addCleanup(reader.close)
        reader.run("BEGIN; SELECT FROM event_0")  # The drop waits until the row has arrived.
        self.cluster.start("n1")
        self.wait_equal(lambda: self.b.sql("SELECT id FROM event_0"), [("77",)])
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "the resynchronization")
        reader.run("COMMIT")

    def test_row_for_the_range_of_a_dropped_partition(self):
        self.drop_before_an_insert(ONE_WAY)
        self.deploy("SELECT 1")

    def test_short_row_for_the_range_of_a_dropped_partition_two_way(self):
        self.drop_before_an_insert(TWO_WAY)
        wait_until(lambda: "it is not empty" in self.notes(), "the note")
        self.b.sql("""BEGIN; ALTER TABLE event DETACH PARTITION event_0;
            INSERT INTO event (id, day) SELECT id, day FROM event_0; DROP TABLE event_0; COMMIT""")
        self.expect_equal("the move")
        self.assertEqual(self.a.sql("SELECT id FROM rest"), [("77",)])

    def test_partition_maintenance(self):
        self.begin(EVENTS + "CREATE TABLE rest PARTITION OF event DEFAULT", ONE_WAY + DROPS)
        self.maintain_partitions(30)

    def test_partition_maintenance_two_way(self):
        self.begin(SHARED_EVENTS, TWO_WAY + DROPS)
        self.maintain_partitions(8)

    def maintain_partitions(self, n_rounds):
        """Each round adds a partition in one of two ways, and detaches or drops the oldest."""
        for n in range(2, 2 + n_rounds):
            bounds = f"FOR VALUES FROM ({n}0) TO ({n + 1}0)"
            add = self.random.choice([
                f"CREATE TABLE event_{n} PARTITION OF event {bounds}",
                f"""CREATE TABLE event_{n} (LIKE event INCLUDING ALL EXCLUDING IDENTITY);
                    INSERT INTO event_{n} (id, day) VALUES (0, {n}1);
                    ALTER TABLE event ATTACH PARTITION event_{n} {bounds}"""])
            remove = self.random.choice(["DROP TABLE", "ALTER TABLE event DETACH PARTITION"])
            self.deploy(f"{add}; INSERT INTO event (day) VALUES ({n}2); {remove} event_{n - 2}")

    def test_plan_names_the_statements_that_fail(self):
        self.begin("CREATE TABLE vote (id int PRIMARY KEY, n int); INSERT INTO vote VALUES (1, 1)")
        plan = self.cluster.run("config", "plan", "-f", "-", "-o", "table", stdin=self.define(ONE_WAY))
        self.assertRegex(plan.stdout, r"(?s)SET UNLOGGED.*primary key.*DEFERRABLE.*REPLICA IDENTITY FULL")
        migration = """ALTER TABLE vote DROP CONSTRAINT vote_pkey; UPDATE vote SET n = 2;
            ALTER TABLE vote ADD PRIMARY KEY (id, n)"""
        for statement in "ALTER TABLE vote SET UNLOGGED", migration:
            self.assertRaises(SqlError, self.a.sql, f"DO $$ BEGIN {statement}; END $$")
        self.deploy(f"ALTER TABLE vote REPLICA IDENTITY FULL; {migration}")

    def compare(self):
        done = self.cluster.run("sync", "compare", "s", "-o", "table")
        return done.returncode, done.stderr

    def verify(self):
        done = self.cluster.run("reconcile", "run", "s", "-o", "table")
        return done.returncode, done.stderr

    def test_short_comparison_includes_the_structure(self):
        self.begin("SELECT 1")
        self.assertEqual(self.compare()[0], 0)
        self.a.sql("""CREATE FUNCTION fold(text) RETURNS text IMMUTABLE RETURN lower($1);
            CREATE UNIQUE INDEX folded ON author (fold(name))""")
        code, error = self.compare()
        self.assertEqual(code, 1, error)
        self.assertIn("b lacks unique index folded of public.author", error)
        wait_until(lambda: "b lacks unique index folded" in self.verify()[1], "the verification")
        self.assertNotEqual(self.verify()[0], 0)
        self.a.sql("DROP FUNCTION fold CASCADE")
        self.assertEqual(self.compare()[0], 0)
        self.wait_equal(lambda: self.verify()[0], 0)
        # The lock keeps the mirror from adding the column.
        self.b.sql("BEGIN; LOCK TABLE book IN ACCESS SHARE MODE")
        self.a.sql("ALTER TABLE book ADD isbn text")
        wait_until(lambda: "isbn" in self.compare()[1], "the missing column")

    def test_generated_column_that_is_not_copied(self):
        self.begin("SELECT 1")
        self.a.sql("""CREATE FUNCTION twice(bigint) RETURNS bigint IMMUTABLE RETURN 2 * $1;
            ALTER TABLE author ADD n bigint GENERATED ALWAYS AS (twice(id)) STORED""")
        code, error = self.compare()
        self.assertEqual(code, 1, error)
        self.assertRegex(error, "b lacks .*column n of public.author")

    def test_comparison_of_mariadb_with_postgres(self):
        self.open(Mariadb(self), Postgres(self))
        self.start(ONE_WAY)
        self.wait_equal(lambda: self.compare()[0], 0)

    def test_comparison_of_postgres_with_mariadb(self):
        """The generated column's expression has no translation."""
        self.open(Postgres(self), Mariadb(self))
        self.start(ONE_WAY)
        wait_until(lambda: "b lacks generated column gross" in self.compare()[1], "the column")
        self.b.sql("ALTER TABLE book ADD gross decimal(9, 3) AS (price * 1.2)")
        self.wait_equal(lambda: self.compare()[0], 0)


if __name__ == "__main__":
    main()
