"""In a bidirectional mirror, the migrated side `a` decides. What the other sides lose by that is
in the conflict journal. The judges are the servers' own rows and dumps."""

import contextlib
import json
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness import Mariadb, Postgres, main, wait_until
from mirror_test import DROPS, TWO_WAY, SchemaStory, dump_rows, dump_schema, is_postgres
from soak.lab.link import Link

SESSION = "CREATE TABLE session (id int PRIMARY KEY, token varchar(20))"
LOGIN = """CREATE TABLE login (id int PRIMARY KEY, session_id int,
    CONSTRAINT of_session FOREIGN KEY (session_id) REFERENCES session (id))"""
SESSIONS = f"{SESSION}; INSERT INTO session VALUES (1, 'revoked'), (2, 'revoked'), (3, 'revoked')"
NOTES = """CREATE TABLE note (id int PRIMARY KEY, subject varchar(20), n int);
    INSERT INTO note VALUES (1, 'one', 1), (2, 'two', 2), (3, 'three', 3)"""
TASKS = """CREATE TABLE task (id int PRIMARY KEY, priority varchar(9), n int, title varchar(20));
    INSERT INTO task VALUES (1, 'low', 0, 't'), (2, 'high', 1, 't'), (3, '7', 2, 't'),
        (4, NULL, 3, 't')"""
PRICES = """CREATE TABLE price (id int PRIMARY KEY, n text);
    INSERT INTO price VALUES (1, '10'), (2, '20')"""
TO_CENTS = "ALTER TABLE price ALTER n TYPE int USING n::int * 100"


class TwoWayStory(SchemaStory):
    server = None

    def begin(self, schema, shape=TWO_WAY + DROPS, has_third=False):
        server = self.server(self)
        new_server = (lambda: server) if self.server is Postgres else (lambda: self.server(self))
        self.a, self.b = server.database("a"), new_server().database("b")
        self.others = [self.b, new_server().database("c")] if has_third else [self.b]
        self.a.sql(f"CREATE TABLE other (id int PRIMARY KEY); {schema}")
        self.start(shape.replace("[a, b]", "[a, b, c]") if has_third else shape)
        self.expect_equal()
        # The first rows are at rest once both captures have passed them.
        for n, side in enumerate([*self.others, self.a]):
            side.sql(f"INSERT INTO other VALUES ({n})")
            self.wait_equal(lambda: {s.value("SELECT count(*) FROM other")
                                     for s in [self.a, *self.others]}, {str(n + 1)})

    def define(self, shape, **options):
        third = "".join(f"  c: {side.connection(**options)}\n" for side in self.others[1:])
        return super().define(shape, **options).replace("syncs:\n", third + "syncs:\n")

    @contextlib.contextmanager
    def outage(self):
        """What the sides write meanwhile is concurrent."""
        name, = self.cluster.processes
        self.cluster.kill(name)
        yield
        self.cluster.start(name)
        self.cluster.wait_ready()

    def expect_rows(self, table, *rows):
        """All sides end with these rows and the migrated side's schema, without an operator."""
        wanted = sorted((tuple(v if v is None else str(v) for v in row) for row in rows), key=str)
        for side in self.others:
            self.wait_equal(lambda s=side: dump_schema(s), dump_schema(self.a), "the schema")
        self.wait_equal(lambda: [dump_rows(side)[table] for side in [self.a, *self.others]],
                        [wanted] * (1 + len(self.others)), "the rows")
        self.expect_no_person()
        self.assertEqual(self.cluster.ctl("conflict", "list", "--open")["result"], [])
        self.assertEqual(dump_rows(self.a)[table], wanted)
        for side in self.others:
            self.assertEqual(dump_rows(side), dump_rows(self.a))

    def find_conflicts(self, text):
        """Returns the journal's entries that show this value."""
        return [c for c in self.cluster.ctl("conflict", "list", "--all")["result"]
                if text in json.dumps(self.cluster.ctl("conflict", "show", c["id"]))]

    def alter(self, postgres, mariadb):
        self.a.sql(postgres if is_postgres(self.a) else mariadb)


class RecreatedTables:
    def test_recreated(self):
        self.begin(SESSIONS)
        self.a.sql(f"DROP TABLE session; {SESSION}; INSERT INTO session VALUES (9, 'new')")
        self.expect_rows("session", (9, "new"))
        lost = self.find_conflicts("revoked")
        self.assertEqual(len(lost), 3)
        for conflict in lost:
            self.cluster.ctl("conflict", "undo", conflict["id"], "--yes")
        self.expect_rows("session", (1, "revoked"), (2, "revoked"), (3, "revoked"), (9, "new"))

    def test_recreated_in_an_outage(self):
        """The other side's writes stay, and the journal shows that they brought a row back."""
        self.begin(SESSIONS, has_third=True)
        with self.outage():
            self.a.sql(f"DROP TABLE session; {SESSION}")
            self.b.sql("UPDATE session SET token = 'edited' WHERE id = 2;"
                       "INSERT INTO session VALUES (8, 'added')")
        self.expect_rows("session", (2, "edited"), (8, "added"))
        self.assertTrue(self.find_conflicts("edited"))

    def test_recreated_with_a_counter(self):
        """The new table's first row has the key of a row that the other side updates."""
        counter = "serial" if self.server is Postgres else "int AUTO_INCREMENT"
        create = (f"CREATE TABLE ticket (id {counter} PRIMARY KEY, token varchar(20));"
                  "INSERT INTO ticket (token) VALUES ('{}')").format
        self.begin(create("old"))
        with self.outage():
            self.b.sql("UPDATE ticket SET token = 'edited'")
            self.a.sql(f"DROP TABLE ticket; {create('new')}")
        wait_until(lambda: self.find_conflicts("edited"), "the conflict")
        wait_until(lambda: dump_rows(self.b) == dump_rows(self.a), "equal rows")
        self.expect_no_person()
        self.assertEqual(self.cluster.ctl("conflict", "list", "--open")["result"], [])

    def test_rebuild_brings_back_a_deleted_row(self):
        self.begin(SESSIONS)
        with self.outage():
            self.alter("ALTER TABLE session ALTER id TYPE text",
                       "ALTER TABLE session MODIFY id varchar(9)")
            self.b.sql("DELETE FROM session WHERE id = 2")
        self.expect_rows("session", (1, "revoked"), (2, "revoked"), (3, "revoked"))
        self.assertEqual(len(self.find_conflicts("may have been deleted there")), 1)

    def test_rows_are_replaced_with_the_same_unique_values(self):
        self.begin("CREATE TABLE seat (id int PRIMARY KEY, code int UNIQUE, guest varchar(20));"
                   "INSERT INTO seat VALUES (1, 1, NULL)")
        with self.outage():
            self.a.sql("DELETE FROM seat; INSERT INTO seat VALUES (2, 1, NULL)")
            self.b.sql("UPDATE seat SET guest = 'edited'")
        self.expect_rows("seat", (2, 1, None))
        self.assertTrue(self.find_conflicts("edited"))

    def test_triggers_of_the_migrated_side(self):
        """They fire for the other side's writes, and change the written row and other tables."""
        self.begin(f"""{NOTES}; CREATE TABLE total (id int PRIMARY KEY, n int);
            INSERT INTO total VALUES (1, 0), (2, 0)""")
        body = """BEGIN UPDATE total SET n = n + 1 WHERE id = 1; DELETE FROM total WHERE id = 2;
            INSERT INTO total VALUES (10 + NEW.id, 0);"""
        trigger = "CREATE TRIGGER counted BEFORE UPDATE ON note FOR EACH ROW"
        self.alter(f"""CREATE FUNCTION count_note() RETURNS trigger LANGUAGE plpgsql
                       AS $$ {body} NEW.n := 99; RETURN NEW; END $$;
                       {trigger} EXECUTE FUNCTION count_note()""",
                   f"{trigger} {body} SET NEW.n = 99; END")
        self.b.sql("UPDATE note SET subject = 'edited' WHERE id = 3")
        rows = {"note": [("1", "one", "1"), ("2", "two", "2"), ("3", "edited", "99")],
                "total": [("1", "1"), ("13", "0")]}
        for side in self.a, self.b:
            self.wait_equal(lambda s=side: {name: dump_rows(s)[name] for name in rows}, rows)
        self.expect_no_person()

    def test_recreated_after_a_pause(self):
        self.begin(SESSIONS, TWO_WAY)
        self.a.sql("DROP TABLE session")
        wait_until(self.pending, "the drop to await its approval")
        self.a.sql(f"{SESSION}; INSERT INTO session VALUES (9, 'new')")
        self.expect_rows("session", (9, "new"))
        self.assertEqual(len(self.find_conflicts("revoked")), 3)

    def test_recreated_with_children(self):
        self.begin(f"{SESSIONS}; {LOGIN}; INSERT INTO login VALUES (1, 1), (2, 2)")
        self.a.sql(f"DROP TABLE login; DROP TABLE session; {SESSION}; {LOGIN};"
                   "INSERT INTO session VALUES (9, 'new'); INSERT INTO login VALUES (2, 9)")
        self.expect_rows("session", (9, "new"))
        self.expect_rows("login", (2, 9))

    def test_recreated_under_children(self):
        self.begin(f"{SESSIONS}; {LOGIN}; INSERT INTO login VALUES (1, 1)")
        self.alter(f"DROP TABLE session CASCADE; {SESSION}",
                   f"ALTER TABLE login DROP FOREIGN KEY of_session; DROP TABLE session; {SESSION}")
        self.expect_rows("session")
        self.expect_rows("login", (1, 1))

    def test_recreated_with_a_narrower_key(self):
        self.begin(SESSIONS.replace("int PRIMARY KEY, token varchar(20)",
                                    "int, token varchar(20), PRIMARY KEY (id, token)"))
        self.a.sql(f"DROP TABLE session; {SESSION}; INSERT INTO session VALUES (9, 'new')")
        self.expect_rows("session", (9, "new"))

    def test_recreated_on_the_other_side(self):
        self.begin(SESSIONS)
        self.b.sql(f"DROP TABLE session; {SESSION}")
        self.expect_rows("session", (1, "revoked"), (2, "revoked"), (3, "revoked"))


class RejectedVersions:
    def require_column(self):
        self.a.sql("ALTER TABLE note ADD document int; UPDATE note SET document = id WHERE id < 3;"
                   "DELETE FROM note WHERE document IS NULL")
        self.alter("ALTER TABLE note ALTER document SET NOT NULL",
                   "ALTER TABLE note MODIFY document int NOT NULL")

    def expect_lost(self, *values):
        for value in values:
            self.assertIn("migration", [c["rule"] for c in self.find_conflicts(value)], value)

    def test_required_column(self, has_third=False):
        self.begin(NOTES, TWO_WAY + ", conflicts: { delete_vs_update: update-wins }", has_third)
        with self.outage():
            self.require_column()
            self.b.sql("UPDATE note SET subject = 'edited' WHERE id = 3;"
                       "UPDATE note SET subject = 'kept' WHERE id = 1;"
                       "INSERT INTO note VALUES (4, 'added', 4)")
        self.expect_rows("note", (1, "kept", 1, 1), (2, "two", 2, 2))
        self.expect_lost("edited", "added")

    def test_required_column_on_three_sides(self):
        self.test_required_column(has_third=True)

    def test_required_column_under_repeated_updates(self):
        self.begin(NOTES)
        with self.outage():
            self.require_column()
            self.b.sql("INSERT INTO note VALUES (4, 'added', 4)")
            for subject in "first", "second", "last":
                self.b.sql(f"UPDATE note SET subject = '{subject}' WHERE id = 4")
        self.expect_rows("note", (1, "one", 1, 1), (2, "two", 2, 2))
        self.expect_lost("last")

    def test_required_column_under_a_new_child(self):
        self.begin(f"""{NOTES}; CREATE TABLE reply (id int PRIMARY KEY, note_id int, body text,
                           FOREIGN KEY (note_id) REFERENCES note (id))""")
        with self.outage():
            self.require_column()
            self.b.sql("INSERT INTO reply VALUES (1, 3, 'orphaned'), (2, 1, 'kept')")
        self.expect_rows("note", (1, "one", 1, 1), (2, "two", 2, 2))
        self.expect_rows("reply", (2, 1, "kept"))
        self.expect_lost("orphaned")

    def test_new_constraints(self):
        self.begin(NOTES)
        with self.outage():
            self.a.sql("ALTER TABLE note ADD CONSTRAINT small CHECK (n < 10), ADD UNIQUE (subject)")
            self.b.sql("UPDATE note SET n = 4711 WHERE id = 1; INSERT INTO note VALUES (4, 'two', 4)")
        self.expect_rows("note", (1, "one", 1), (2, "two", 2), (3, "three", 3))
        self.expect_lost("4711", "two")

    def test_new_constraint_with_a_new_column(self):
        self.begin(NOTES)
        with self.outage():
            self.a.sql("ALTER TABLE note ADD document int, ADD CONSTRAINT small CHECK (n < 10);"
                       "UPDATE note SET document = id WHERE id > 1")
            self.b.sql("UPDATE note SET n = 4711 WHERE id < 3")
        self.expect_rows("note", (1, "one", 1, None), (2, "two", 2, 2), (3, "three", 3, 3))
        self.expect_lost("4711")

    def test_rejection_without_a_migration(self):
        """Only the migrated side has the trigger, so the row waits for an operator."""
        self.begin(NOTES)
        self.alter("""CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS
                          'BEGIN RAISE ''refused''; END';
                      CREATE TRIGGER refuse BEFORE INSERT ON note FOR EACH ROW
                          WHEN (NEW.n = 4) EXECUTE FUNCTION refuse()""",
                   "CREATE TRIGGER refuse BEFORE INSERT ON note FOR EACH ROW "
                   "SET NEW.id = IF(NEW.n = 4, NULL, NEW.id)")
        self.b.sql("INSERT INTO note VALUES (4, 'added', 4)")
        first, = wait_until(self.cluster.dead_letters, "the dead letter")
        seen = time.monotonic()
        wait_until(lambda: time.monotonic() > seen + 8, "two rounds of lookups")
        self.assertEqual([letter["id"] for letter in self.cluster.dead_letters()], [first["id"]])
        self.assertEqual(self.b.value("SELECT subject FROM note WHERE id = 4"), "added")


class ConvertedColumns:
    def number_priorities(self):
        case = "CASE priority WHEN 'low' THEN 1 WHEN 'high' THEN 2 WHEN '7' THEN 7 END"
        self.alter(f"ALTER TABLE task ALTER priority TYPE int USING {case}",
                   f"UPDATE task SET priority = {case}; ALTER TABLE task MODIFY priority int")

    def test_converted(self):
        self.begin(TASKS)
        self.number_priorities()
        self.expect_rows("task", (1, 1, 0, "t"), (2, 2, 1, "t"), (3, 7, 2, "t"), (4, None, 3, "t"))
        self.b.sql("UPDATE task SET priority = 9 WHERE id = 1")
        self.expect_rows("task", (1, 9, 0, "t"), (2, 2, 1, "t"), (3, 7, 2, "t"), (4, None, 3, "t"))

    def test_converted_under_writes(self, has_third=False):
        self.begin(TASKS, TWO_WAY, has_third)
        with self.outage():
            self.number_priorities()
            self.b.sql("""UPDATE task SET title = 'kept' WHERE id = 1;
                          UPDATE task SET priority = 'urgent' WHERE id = 2;
                          INSERT INTO task VALUES (5, 'someday', 4, 't')""")
        self.expect_rows("task", (1, 1, 0, "kept"), (2, 2, 1, "t"), (3, 7, 2, "t"),
                         (4, None, 3, "t"))
        self.assertTrue(self.find_conflicts("urgent"))
        self.assertTrue(self.find_conflicts("someday"))

    def test_backfill_overtakes_a_rejected_value(self):
        """That is a race, so several tables take part."""
        names = [f"task{n}" for n in range(4)]
        self.begin("".join(f"CREATE TABLE {name} (id int PRIMARY KEY, n varchar(20));"
                           f"INSERT INTO {name} VALUES (1, '10');" for name in names))
        with self.outage():
            for name in names:
                self.alter(f"ALTER TABLE {name} ALTER n TYPE int USING n::int",
                           f"ALTER TABLE {name} MODIFY n int")
                self.b.sql(f"UPDATE {name} SET n = 'lost in {name}'")
        for name in names:
            self.expect_rows(name, (1, 10))
            self.assertTrue(self.find_conflicts(f"lost in {name}"), name)

    @contextlib.contextmanager
    def writer(self):
        """The other side updates all titles all the time. Yields those that it has written."""
        done, titles = threading.Event(), []

        def write():
            while not done.is_set():
                titles.append(str(len(titles)))
                self.b.sql(f"UPDATE task SET title = '{titles[-1]}'")

        with ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                wait_until(lambda: len(titles) > 3, "the first writes")
                yield titles
            finally:
                done.set()
            writer.result()

    def test_converted_under_a_writer(self):
        self.begin(TASKS)
        with self.writer() as titles:
            self.number_priorities()
            self.wait_equal(lambda: self.b.value("SELECT priority FROM task WHERE id = 2"), "2")
        self.expect_rows("task", *((id, priority, id - 1, titles[-1])
                                   for id, priority in ((1, 1), (2, 2), (3, 7), (4, None))))

    def test_converted_on_three_sides(self):
        self.test_converted_under_writes(has_third=True)


class ReusedNames:
    def replace_title(self, side):
        side.sql("ALTER TABLE task DROP title; ALTER TABLE task ADD title varchar(20)")

    def expect_notice(self, text):
        wait_until(lambda: re.search(f"table \\S*task.*column title .*{text}",
                                     self.cluster.run("status").stdout), "the notice")
        self.cluster.ctl("sync", "acknowledge", "s", "--yes")
        self.wait_equal(lambda: dump_rows(self.b), dump_rows(self.a))
        self.expect_no_person()

    def test_replaced_column(self):
        self.begin(TASKS)
        self.replace_title(self.a)
        self.expect_rows("task", (1, "low", 0, None), (2, "high", 1, None), (3, "7", 2, None),
                         (4, None, 3, None))

    def test_replaced_column_meets_a_change(self):
        """The lock keeps the other side's change in flight until the column is replaced."""
        self.begin(TASKS)
        self.a.sql("BEGIN; LOCK TABLE task" if is_postgres(self.a) else "LOCK TABLES task WRITE")
        self.b.sql("UPDATE task SET title = 'outdated' WHERE id = 1")
        wait_until(lambda: "outdated" in self.cluster.run(
            "history", "--table", "task", "--key", "1").stdout, "its capture")
        self.replace_title(self.a)
        self.a.sql("COMMIT" if is_postgres(self.a) else "UNLOCK TABLES")
        if is_postgres(self.a):  # Its column numbers show that the change is for the old column.
            self.expect_rows("task", (1, "low", 0, None), (2, "high", 1, None), (3, "7", 2, None),
                             (4, None, 3, None))
        else:
            self.expect_notice("may have got values")

    def test_replaced_column_without_a_mirror(self):
        self.begin(TASKS, TWO_WAY)
        self.cluster.apply(self.define("between: [a, b]"))
        self.replace_title(self.a)
        self.wait_equal(lambda: self.a.value("SELECT count(title) FROM task"), "4")
        self.expect_notice("gets the values that the other sides have")


class OnPostgres(RecreatedTables, RejectedVersions, ConvertedColumns, ReusedNames, TwoWayStory):
    server = Postgres

    def test_renamed_while_another_table_is_published(self):
        self.begin(NOTES)
        # The rename commits together with the statement that publishes the new table.
        self.a.sql(f"""CREATE FUNCTION migrate() RETURNS event_trigger LANGUAGE plpgsql
                SECURITY DEFINER AS 'BEGIN ALTER TABLE IF EXISTS public.note RENAME TO memo; END';
            CREATE EVENT TRIGGER migrate ON ddl_command_end WHEN TAG IN ('ALTER PUBLICATION')
                EXECUTE FUNCTION migrate(); {SESSIONS}""")
        wait_until(lambda: self.a.value("SELECT to_regclass('memo')"), "the rename")
        self.a.sql("DROP FUNCTION migrate CASCADE; DELETE FROM memo WHERE id > 1")
        self.expect_rows("memo", (1, "one", 1))
        self.assertIn("public.note is renamed to public.memo on a", self.cluster.logs())

    def pass_changes(self):
        """After these, rewritten rows no longer count as changes that are yet to be captured."""
        for n, (side, other) in enumerate([(self.a, self.b), (self.b, self.a)] * 2, 10):
            side.sql(f"INSERT INTO other VALUES ({n})")
            self.wait_equal(lambda s=other: s.value("SELECT max(id) FROM other"), str(n))

    def recode_before_an_update(self, declared, shape=None):
        """The update reaches the migrated side before that side's next periodic check."""
        self.begin(TASKS)
        if shape:
            self.cluster.apply(self.define(shape))
        self.b.sql("UPDATE task SET title = 'first' WHERE id = 4")
        self.wait_equal(lambda: self.a.value("SELECT title FROM task WHERE id = 4"), "first")
        self.a.sql(f"ALTER TABLE task ALTER n TYPE {declared} USING n * 100")
        self.pass_changes()
        self.b.sql("UPDATE task SET title = 'kept' WHERE id = 2")
        self.wait_equal(lambda: [side.sql("SELECT n, title FROM task ORDER BY id")
                                 for side in (self.a, self.b)],
                        [[("0", "t"), ("100", "kept"), ("200", "t"), ("300", "first")]] * 2)
        self.expect_no_person()

    def test_recoded_to_a_wider_type(self):
        self.recode_before_an_update("bigint")

    def test_recoded_in_one_type(self):
        self.recode_before_an_update("int")

    def test_recoded_without_a_mirror(self):
        self.recode_before_an_update("bigint", "between: [a, b]")

    def test_recoded_without_old_values(self):
        """The update does not say which columns it has written, so it wins as a whole."""
        self.begin("CREATE TABLE item (id int PRIMARY KEY, n int, m int);"
                   "INSERT INTO item VALUES (1, 47, 0), (2, 48, 0)")
        self.b.sql("ALTER TABLE item REPLICA IDENTITY DEFAULT")
        self.a.sql("ALTER TABLE item ALTER n TYPE bigint USING n * 101")
        self.pass_changes()
        self.b.sql("UPDATE item SET m = 1 WHERE id = 1")
        self.wait_equal(lambda: self.a.value("SELECT m FROM item WHERE id = 1"), "1")
        self.wait_equal(lambda: self.b.value("SELECT n FROM item WHERE id = 2"), "4848")
        self.expect_equal()
        wait_until(lambda: self.b.value("SELECT n FROM item WHERE id = 1") == "4747"
                   or self.find_conflicts("4747"), "the converted value")

    def test_recoded_under_a_writer(self):
        self.begin(TASKS)
        with self.writer() as titles:
            self.a.sql("ALTER TABLE task ALTER n TYPE bigint USING n * 100")
            self.wait_equal(lambda: self.b.value("SELECT n FROM task WHERE id = 2"), "100")
        self.expect_rows("task", *((n + 1, priority, n * 100, titles[-1])
                                   for n, priority in enumerate(("low", "high", "7", None))))

    def test_column_is_dropped_while_it_is_added(self):
        """The other side has the column although Synod never learns that it was added there."""
        self.begin(TASKS, TWO_WAY)
        link = Link(self.sandbox, self.b.server.port)
        self.cluster.apply(self.define(TWO_WAY).replace(
            self.b.connection(), self.b.connection(port=link.port)))
        with link.cut():
            self.a.sql("ALTER TABLE task ADD note int; UPDATE task SET note = 1")
            wait_until(lambda: "+ note" in self.cluster.logs(), "the addition")
            self.b.sql("ALTER TABLE task ADD note int")
            self.a.sql("ALTER TABLE task DROP note; UPDATE task SET n = 0")
            wait_until(lambda: "- note" in self.cluster.logs(), "the drop")
        change, = wait_until(self.pending, "the drop to await its approval")
        # It is refused if it meets the revision for the other side's report.
        wait_until(lambda: self.cluster.run("schema", "approve", change["id"], "--yes").returncode == 0
                   or not self.pending(), "the approval")
        self.expect_equal()
        self.expect_no_person()

    def test_renamed_and_reused_meets_a_change(self):
        self.begin(TASKS)
        self.a.sql("BEGIN; LOCK TABLE task")
        self.b.sql("UPDATE task SET title = 'edited' WHERE id = 1")
        wait_until(lambda: "edited" in self.cluster.run(
            "history", "--table", "task", "--key", "1").stdout, "its capture")
        self.a.sql("ALTER TABLE task RENAME title TO caption; ALTER TABLE task ADD title text; COMMIT")
        self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), "the schema")
        for side in (self.a, self.b):
            self.wait_equal(lambda s=side: s.value(
                "SELECT concat(caption, '/', title) FROM task WHERE id = 1"), "edited/")
        self.expect_no_person()

    def test_replaced_row_under_a_unique_expression(self):
        self.begin("""CREATE TABLE seat (id int PRIMARY KEY, code text, guest text);
            CREATE UNIQUE INDEX ON seat (lower(code)); INSERT INTO seat VALUES (1, 'a', NULL)""")
        with self.outage():
            self.a.sql("""DELETE FROM seat; ALTER TABLE seat ADD zone int NOT NULL;
                INSERT INTO seat VALUES (2, 'A', NULL, 1)""")
            self.b.sql("UPDATE seat SET guest = 'edited'")
        self.expect_rows("seat", (2, "A", None, 1))

    def test_partitioned_tables(self):
        def partitioned(name):
            return f"""CREATE TABLE {name} (id int PRIMARY KEY, body text) PARTITION BY RANGE (id);
                CREATE TABLE {name}_low PARTITION OF {name} FOR VALUES FROM (0) TO (10);
                INSERT INTO {name} VALUES (1, 'one')"""

        self.begin(partitioned("early"))
        self.a.sql(partitioned("late"))
        self.expect_rows("late", (1, "one"))
        self.b.sql("UPDATE early SET body = 'edited'; UPDATE late SET body = 'edited'")
        self.expect_rows("late", (1, "edited"))

    def test_short_required_column(self):
        self.test_required_column()

    def test_integer_becomes_boolean(self):
        self.begin(TASKS)
        self.a.sql("ALTER TABLE task ALTER n TYPE boolean USING n > 1")
        self.expect_rows("task", (1, "low", "f", "t"), (2, "high", "f", "t"), (3, "7", "t", "t"),
                         (4, None, "t", "t"))

    def test_column_returns_with_its_old_type(self):
        self.begin(f"{TASKS}; ALTER TABLE task ADD pending boolean NOT NULL DEFAULT false")
        with self.outage():
            self.b.sql("ALTER TABLE task DROP pending, ADD state boolean")
            self.a.sql("""CREATE TYPE state AS ENUM ('open', 'done');
                ALTER TABLE task ALTER pending DROP DEFAULT;
                ALTER TABLE task ALTER pending TYPE state
                    USING CASE WHEN id < 3 THEN 'open' ELSE 'done' END::state;
                ALTER TABLE task RENAME pending TO state""")
        self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), "the schema")
        self.wait_equal(lambda: [side.sql("SELECT state FROM task ORDER BY id")
                                 for side in (self.a, self.b)],
                        [[("open",), ("open",), ("done",), ("done",)]] * 2)

    def test_converted_and_renamed(self):
        self.begin(f"{TASKS}; ALTER TABLE task ADD pending boolean NOT NULL DEFAULT false")
        with self.outage():
            # The column numbers of a replaced table cannot identify the renamed column.
            self.b.sql("""CREATE TABLE copy (LIKE task INCLUDING ALL);
                INSERT INTO copy SELECT * FROM task; DROP TABLE task;
                ALTER TABLE copy RENAME TO task; ALTER INDEX copy_pkey RENAME TO task_pkey;
                ALTER TABLE task RENAME pending TO state""")
            self.a.sql("""CREATE TYPE state AS ENUM ('open', 'done');
                ALTER TABLE task ALTER pending DROP DEFAULT;
                ALTER TABLE task ALTER pending TYPE state
                    USING CASE WHEN id < 3 THEN 'open' ELSE 'done' END::state;
                ALTER TABLE task RENAME pending TO state""")
        self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), "the schema")
        self.wait_equal(lambda: [side.sql("SELECT state FROM task ORDER BY id")
                                 for side in (self.a, self.b)],
                        [[("open",), ("open",), ("done",), ("done",)]] * 2)

    def test_required_column_has_no_cast(self):
        self.begin(f"{TASKS}; ALTER TABLE task ALTER n SET NOT NULL, ALTER n SET DEFAULT 0;"
                   "CREATE INDEX ON task (n)")
        self.a.sql("""ALTER TABLE task ALTER n DROP DEFAULT, ALTER n TYPE date
                          USING date '2030-01-01' + n""")
        self.expect_rows("task", (1, "low", "2030-01-01", "t"), (2, "high", "2030-01-02", "t"),
                         (3, "7", "2030-01-03", "t"), (4, None, "2030-01-04", "t"))

    def expect_no_gap_on_the_other_side(self):
        """Only Synod has altered it, which is no uncaptured write."""
        self.assertNotRegex(self.cluster.logs(), "task=b/capture .*code=gap")

    def test_old_values_fit_the_new_type(self):
        """The migrated side would accept the numbers that the writer's rows still have."""
        self.begin(TASKS)
        with self.writer() as titles:
            self.a.sql("ALTER TABLE task ALTER n TYPE text USING 'n' || n")
            self.wait_equal(lambda: self.b.value("SELECT n FROM task WHERE id = 2"), "n1")
        self.expect_rows("task", *((n + 1, priority, f"n{n}", titles[-1])
                                   for n, priority in enumerate(("low", "high", "7", None))))
        self.expect_no_gap_on_the_other_side()

    def test_required_column_is_converted_under_a_writer(self):
        """Synod changes the other side's column with several statements."""
        self.begin(f"{TASKS}; ALTER TABLE task ALTER n SET NOT NULL, ALTER n SET DEFAULT 0")
        with self.writer() as titles:
            self.a.sql("""ALTER TABLE task ALTER n DROP NOT NULL, ALTER n DROP DEFAULT,
                              ALTER n TYPE text USING 'n' || n""")
            self.wait_equal(lambda: self.b.value("SELECT n FROM task WHERE id = 2"), "n1")
        self.expect_rows("task", *((n + 1, priority, f"n{n}", titles[-1])
                                   for n, priority in enumerate(("low", "high", "7", None))))
        self.expect_no_gap_on_the_other_side()

    def test_other_side_reports_the_type_first(self):
        self.begin(TASKS)
        self.b.sql("ALTER TABLE task ALTER n TYPE text")
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "its resynchronization")
        with self.writer() as titles:
            self.a.sql("ALTER TABLE task ALTER n TYPE text USING 'n' || n")
            self.wait_equal(lambda: self.b.value("SELECT n FROM task WHERE id = 2"), "n1")
        self.expect_rows("task", *((n + 1, priority, f"n{n}", titles[-1])
                                   for n, priority in enumerate(("low", "high", "7", None))))

    def expect_cast_notice(self):
        """Row 3 has 12 instead of 1200."""
        self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), "the schema")
        self.wait_equal(lambda: [side.sql("SELECT n FROM price ORDER BY id")
                                 for side in (self.a, self.b)], [[("1000",), ("2000",), ("12",)]] * 2)
        self.assertIn("column n was written on another side", self.cluster.run("status").stdout)
        self.cluster.ctl("sync", "acknowledge", "s", "--yes")
        self.b.sql("UPDATE price SET n = 1200 WHERE id = 3")
        self.expect_rows("price", (1, 1000), (2, 2000), (3, 1200))

    def test_value_that_is_cast_at_capture_is_reported(self):
        self.begin(PRICES, TWO_WAY)
        self.b.sql("CREATE VIEW blocks_the_alter AS SELECT n FROM price")
        self.a.sql(TO_CENTS)
        wait_until(lambda: "blocks_the_alter" in self.cluster.run("status").stdout
                   + self.cluster.logs(), "the attempt to alter b")
        self.b.sql("INSERT INTO price VALUES (3, '12')")
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM price"), "3")
        self.b.sql("DROP VIEW blocks_the_alter")
        self.expect_cast_notice()

    def test_value_that_is_cast_on_delivery_is_reported(self):
        self.begin(PRICES, TWO_WAY)
        self.a.sql("BEGIN; LOCK TABLE price")
        self.b.sql("INSERT INTO price VALUES (3, '12')")
        wait_until(lambda: "insert" in self.cluster.run(
            "history", "--table", "price", "--key", "3").stdout, "its capture")
        self.a.sql(f"{TO_CENTS}; COMMIT")
        self.expect_cast_notice()

    def test_cast_gives_other_values(self):
        """The other side's update has a value that can be cast, but that it did not write."""
        self.begin(TASKS)
        with self.outage():
            self.a.sql("ALTER TABLE task ALTER n TYPE text USING 'n' || nullif(n, 0)")
            self.b.sql("UPDATE task SET title = 'kept' WHERE id < 3")
        self.expect_rows("task", (1, "low", None, "kept"), (2, "high", "n1", "kept"),
                         (3, "7", "n2", "t"), (4, None, "n3", "t"))


class OnMariadb(RecreatedTables, RejectedVersions, ConvertedColumns, ReusedNames, TwoWayStory):
    server = Mariadb

    def expect_cascade(self, parent):
        self.expect_rows("login", (1, 1), (2, 2))
        self.a.sql(f"DELETE FROM {parent} WHERE id = 1")
        self.expect_rows("login", (2, 2))

    def test_parent_of_a_cascade_is_renamed(self):
        self.begin(f"{SESSIONS}; {LOGIN[:-1]} ON DELETE CASCADE);"
                   "INSERT INTO login VALUES (1, 1), (2, 2)")
        with self.outage():
            self.a.sql("RENAME TABLE session TO visit")
        self.expect_cascade("visit")

    def test_parent_of_a_cascade_is_new(self):
        self.begin("CREATE TABLE login (id int PRIMARY KEY, session_id int);"
                   "INSERT INTO login VALUES (1, 1), (2, 2)")
        self.a.sql(f"{SESSIONS}; ALTER TABLE login ADD CONSTRAINT of_session "
                   "FOREIGN KEY (session_id) REFERENCES session (id) ON DELETE CASCADE")
        self.expect_cascade("session")

    def test_replaced_in_one_statement(self):
        self.begin(SESSIONS)
        self.a.sql(SESSION.replace("CREATE", "CREATE OR REPLACE"))
        self.expect_rows("session")

    def test_modify_changes_values(self):
        self.begin(TASKS)
        self.a.sql("ALTER IGNORE TABLE task MODIFY priority int")
        self.expect_rows("task", (1, 0, 0, "t"), (2, 0, 1, "t"), (3, 7, 2, "t"), (4, None, 3, "t"))


if __name__ == "__main__":
    main()
