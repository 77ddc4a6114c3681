"""A bidirectional mirror rebuilds a table from the side's own rows, and then lets the migrated side
win. The judges are the servers' own dumps, and the conflict journal for the rows that lose."""

import subprocess
import threading

from harness import Mariadb, Postgres, main, wait_until
from harness.story import DEADLINE_S
from mirror_test import DROPS, TWO_WAY, SchemaStory, dump_schema, is_postgres
from rebuilt_tables_test import ACCOUNTS, ITEMS, MARIADB_TEXT_KEY, NEW_KEY, POSTGRES_TEXT_KEY
from soak.lab.link import Link

TOTALS = """CREATE TABLE total (id int PRIMARY KEY, site int NOT NULL, name text);
    INSERT INTO total VALUES (1, 1, 'first'), (2, 2, 'second')"""
SITE_KEY = "ALTER TABLE total DROP id, ADD PRIMARY KEY (site)"
THREE_WAY = TWO_WAY.replace("[a, b]", "[a, b, c]")


class LagLink(Link):
    """Holds back a replication stream from the row that has MARK, until it is released."""
    MARK = "capture lags"

    def __init__(self, sandbox, port):
        self.is_holding, self.is_released = threading.Event(), threading.Event()
        super().__init__(sandbox, port)
        sandbox.on_exit(self.is_released.set)

    def intercept(self, data, source, target):
        if self.MARK.encode() in data:
            self.is_holding.set()
            self.is_released.wait()
        return data


class RebuildStory(SchemaStory):
    server = link = None

    def define(self, shape, **options):
        text = super().define(shape, **options)
        if shape.startswith(THREE_WAY):
            text = text.replace("syncs:", f"  c: {self.c.connection(**options)}\nsyncs:")
        return text.replace(self.b.connection(),
                            self.b.connection(port=self.link.port)) if self.link else text

    def begin(self, schema, shape=TWO_WAY + DROPS, may_lag=False):
        # The key range of a MariaDB side is a setting of its server.
        self.open(self.server(self), self.server(self) if self.server is Mariadb else None)
        self.a.sql(schema)
        self.c = self.a.server.database("c") if shape.startswith(THREE_WAY) else None
        self.link = LagLink(self.sandbox, self.b.server.port) if may_lag else None
        self.start(shape)
        self.expect_equal()

    def kept_tables(self):
        return [name for name, in self.b.sql("SELECT tablename FROM pg_tables" if is_postgres(self.b)
                                             else "SHOW TABLES")
                if name.startswith(("synod_old", "synod_new"))]

    def deploy(self, migration, write):
        """The other side writes while the node is down, so the write meets the migration."""
        self.cluster.kill("n1")
        self.a.sql(migration)
        self.b.sql(write)
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.expect_equal(migration)

    def collide_after_the_revision(self, write):
        self.change_key_during(write)
        self.expect_equal(write)
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT * FROM total ORDER BY 1"),
                         [("1", "first"), ("2", "second")])
        self.assertTrue(self.is_journaled("only b"))

    def change_key_during(self, write, **options):
        """The write is captured by the new key, and its lock keeps that key from b until then."""
        self.begin(TOTALS, **options)
        self.b.sql(f"BEGIN; {write}")
        self.a.sql("ALTER TABLE total DROP id, ADD PRIMARY KEY (site)")
        wait_until(lambda: "the key on a is now" in self.cluster.logs(), "the revision")
        self.b.sql("COMMIT")

    def expect_without_rebuild(self, *rows):
        self.wait_equal(lambda: self.a.sql("SELECT site, name FROM total ORDER BY 1"), list(rows))
        self.expect_equal("the new key")
        self.expect_no_person()
        self.assertEqual(self.b.sql("SELECT site, name FROM total ORDER BY 1"), list(rows))
        self.assertNotIn("is rebuilt on", self.cluster.logs())

    def remove_held_duplicate(self, removal, *rows):
        self.change_key_during("INSERT INTO total VALUES (3, 1, 'only b')")
        wait_until(lambda: "wait for the rebuild" in self.cluster.run("status").stdout, "the hold")
        # The last write shows when the hold has been released.
        self.b.sql(f"BEGIN; {removal}; UPDATE total SET name = 'last' WHERE site = 2; COMMIT")
        self.expect_without_rebuild(*rows)

    def delete_duplicate(self):
        self.remove_held_duplicate("DELETE FROM total WHERE name = 'only b'",
                                   ("1", "first"), ("2", "last"))

    def move_duplicate(self):
        self.remove_held_duplicate("UPDATE total SET site = 3 WHERE name = 'only b'",
                                   ("1", "first"), ("2", "last"), ("3", "only b"))

    def remove_rows_without_a_hold(self):
        self.change_key_during("""INSERT INTO total VALUES (3, 1, 'only b'), (4, 4, 'moved');
            DELETE FROM total WHERE id IN (2, 3); UPDATE total SET site = 5 WHERE id = 4""")
        self.expect_without_rebuild(("1", "first"), ("5", "moved"))

    def delete_earlier_duplicate(self):
        self.begin("""CREATE TABLE total (id int PRIMARY KEY, site int NOT NULL, name text);
            INSERT INTO total VALUES (1, 1, 'first'), (2, 2, 'second'), (3, 1, 'earlier')""")
        self.b.sql("BEGIN; DELETE FROM total WHERE id = 3")
        self.a.sql("DELETE FROM total WHERE id = 3; ALTER TABLE total DROP id, ADD PRIMARY KEY (site)")
        wait_until(lambda: "the key on a is now" in self.cluster.logs(), "the revision")
        self.b.sql("UPDATE total SET name = 'last' WHERE id = 2; COMMIT")
        self.expect_without_rebuild(("1", "first"), ("2", "last"))

    def update_duplicate_during(self, *migration):
        """The lock keeps the delete from b. The update of row 2 conflicts with nothing."""
        self.begin(f"{TOTALS}, (3, 1, 'earlier')")
        self.b.sql("BEGIN; UPDATE total SET name = 'only b' WHERE id = 3")
        for statement in migration:
            self.a.sql(statement)
        wait_until(lambda: "the key on a is now" in self.cluster.logs(), "the revision")
        self.b.sql("UPDATE total SET name = 'last' WHERE id = 2; COMMIT")

    def update_deleted_duplicate(self):
        self.update_duplicate_during("DELETE FROM total WHERE id = 3", SITE_KEY)
        self.wait_equal(lambda: self.a.value("SELECT name FROM total WHERE site = 2"), "last")
        self.expect_remaining_row()

    def expect_remaining_row(self):
        self.expect_equal("the new key")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT name FROM total WHERE site = 1"), [("first",)])
        self.assertTrue(self.is_journaled("only b"))

    def hold_capture(self):
        self.b.sql(f"INSERT INTO author (name) VALUES ('{LagLink.MARK}')")
        wait_until(self.link.is_holding.is_set, "the capture to lag")

    def hold_duplicate(self, **options):
        self.change_key_during("INSERT INTO total VALUES (3, 1, 'only b')", may_lag=True, **options)
        wait_until(lambda: "wait for the rebuild" in self.cluster.run("status").stdout, "the hold")
        self.hold_capture()

    def release_capture(self):
        self.b.sql("UPDATE total SET name = 'last' WHERE site = 2")
        self.link.is_released.set()
        self.expect_without_rebuild(("1", "first"), ("2", "last"))
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM author"), "3")

    def delete_before_the_key_step(self, is_killed=False, **options):
        self.hold_duplicate(**options)
        self.b.sql("DELETE FROM total WHERE id = 3")
        self.wait_equal(lambda: dump_schema(self.b), dump_schema(self.a), "the key step")
        # The revision for this column reads the catalog of b.
        self.a.sql("ALTER TABLE total ADD n int")
        wait_until(lambda: "total: + n " in self.cluster.logs(), "the next revision")
        if is_killed:
            self.cluster.kill("n1")
            self.cluster.start("n1")
            self.cluster.wait_ready()
        self.release_capture()

    def migrate_both_by_hand(self):
        """The revision for the key of a finds that key in the catalog of b."""
        self.begin(TOTALS, may_lag=True)
        self.hold_capture()
        self.b.sql("INSERT INTO total VALUES (3, 1, 'only b')")
        self.b.sql("DELETE FROM total WHERE id = 3")
        self.b.sql(SITE_KEY)
        self.a.sql(SITE_KEY)
        wait_until(lambda: "the key on a is now" in self.cluster.logs(), "the revision")
        self.release_capture()

    def revert_key(self):
        """Side b has the newest key all along, so its stream shows no change."""
        self.begin(TOTALS)
        self.b.sql("BEGIN; INSERT INTO total VALUES (3, 1, 'only b')")
        drop = "DROP CONSTRAINT total_pkey" if is_postgres(self.a) else "DROP PRIMARY KEY"
        self.a.sql(f"ALTER TABLE total {drop}, ADD PRIMARY KEY (site)")
        wait_until(lambda: "the key on a is now (site)" in self.cluster.logs(), "the new key")
        self.a.sql(f"ALTER TABLE total {drop}, ADD PRIMARY KEY (id)")
        wait_until(lambda: "the key on a is now (id)" in self.cluster.logs(), "the old key")
        wait_until(lambda: "gap_healed task=a/" in self.cluster.logs(), "the final comparison")

    def expect_finished(self):
        self.wait_equal(self.kept_tables, [])
        self.expect_no_person()

    def is_journaled(self, text):
        return any(text in str(self.cluster.ctl("conflict", "show", str(conflict["id"])))
                   for conflict in self.cluster.ctl("conflict", "list", "--all")["result"])

    def write_on_both(self, statement):
        self.a.sql(statement.format("from a"))
        self.b.sql(statement.format("from b"))
        query = f"SELECT * FROM {statement.split()[2]}"
        self.wait_equal(lambda: sum("from " in str(row) for row in self.a.sql(query)), 2)
        self.expect_equal(statement)
        self.expect_no_person()


class OnPostgres(RebuildStory):
    server = Postgres

    def test_short_key_gets_another_type(self):
        self.begin(ITEMS)
        self.deploy(POSTGRES_TEXT_KEY + "; DELETE FROM item WHERE id = '2'",
                    "INSERT INTO item VALUES (9, 'only b')")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT id FROM item ORDER BY 1"), [("1",), ("abc",)])
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO item VALUES ('{0}', '{0}')")

    def test_key_is_a_unique_index(self):
        self.begin("""CREATE TABLE link (a int NOT NULL, b int NOT NULL);
            CREATE UNIQUE INDEX pair ON link (a, b); ALTER TABLE link REPLICA IDENTITY FULL;
            INSERT INTO link VALUES (1, 2)""")
        self.deploy("ALTER TABLE link ALTER a TYPE text USING 'n' || a", "SELECT 1")
        self.expect_finished()

    def test_key_is_recoded(self):
        self.begin("""CREATE TABLE tag (id serial PRIMARY KEY, name text UNIQUE, n serial);
            INSERT INTO tag (name) VALUES ('x'), ('y')""",
                   "between: [b, a], schema: mirror, schema_from: a" + DROPS)
        self.b.sql("INSERT INTO tag (name) VALUES ('z')")
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM tag"), "3")
        self.deploy("""ALTER TABLE tag ALTER id DROP DEFAULT, ALTER id TYPE uuid USING md5(name)::uuid,
            ALTER id SET DEFAULT gen_random_uuid(), ADD rank int NOT NULL DEFAULT 0;
            ALTER TABLE tag ALTER rank DROP DEFAULT""", "UPDATE tag SET name = 'only b' WHERE id = 1")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT name FROM tag ORDER BY 1"), [("x",), ("y",), ("z",)])
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO tag (name, rank) VALUES ('{}', 1)")

    def test_update_of_a_made_up_key_is_reported(self):
        self.begin("CREATE TABLE tag (id int PRIMARY KEY, name text); INSERT INTO tag VALUES (1, 'x')")
        self.a.sql("ALTER TABLE tag ALTER id TYPE uuid USING md5(name)::uuid")

        def is_reported():
            self.b.sql("UPDATE tag SET name = random() WHERE length(id::text) > 9")
            return "copy the update to the other row" in self.cluster.run("status").stdout
        wait_until(is_reported, "the notice")

    def test_update_of_a_colliding_row_is_reported(self):
        self.begin("""CREATE TABLE total (id int, site int, name text, PRIMARY KEY (id, site));
            INSERT INTO total VALUES (1, 1, 'first'), (2, 2, 'second')""")
        self.cluster.kill("n1")
        self.a.sql("ALTER TABLE total DROP id, ADD PRIMARY KEY (site)")
        self.b.sql("INSERT INTO total VALUES (3, 1, 'only b')")
        self.cluster.start("n1")
        self.cluster.wait_ready()

        def is_reported():
            self.b.sql("UPDATE total SET name = random() WHERE site < 0")
            return "temporary key" in self.cluster.run("status").stdout
        wait_until(is_reported, "the notice")

    def test_new_key_column(self):
        self.begin(ACCOUNTS)
        self.deploy(NEW_KEY, "INSERT INTO account VALUES ('only b')")
        self.expect_finished()
        self.assertEqual(self.a.value("SELECT count(DISTINCT email) FROM account"),
                         self.a.value("SELECT count(*) FROM account"))
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO account VALUES ('{}')")

    def test_write_to_a_dropped_key(self):
        self.begin("""CREATE TABLE profile (url text PRIMARY KEY, bio text);
            INSERT INTO profile VALUES ('x', 'first'), ('y', 'second')""")
        self.deploy("ALTER TABLE profile DROP url, ADD id serial PRIMARY KEY",
                    "UPDATE profile SET bio = 'only b' WHERE url = 'x'")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT bio FROM profile ORDER BY id"), [("first",), ("second",)])
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO profile VALUES ('{}')")

    def test_change_is_in_flight_when_its_key_is_dropped(self):
        self.begin("""CREATE TABLE vote (id int PRIMARY KEY, voter int NOT NULL UNIQUE, name text);
            INSERT INTO vote VALUES (1, 7, 'first')""")
        self.a.sql("BEGIN; LOCK TABLE vote")
        self.b.sql("UPDATE vote SET name = 'only b'")
        wait_until(lambda: "lock timeout" in self.cluster.logs(), "the write to wait")
        self.a.sql("ALTER TABLE vote DROP id, ADD PRIMARY KEY (voter); COMMIT")
        self.expect_equal("the new key")
        self.assertTrue(self.is_journaled("only b"))

    def test_own_rows_collide_under_the_new_key(self):
        self.begin("""CREATE TABLE total (id int PRIMARY KEY, site int NOT NULL, name text);
            INSERT INTO total VALUES (1, 1, 'first'), (2, 2, 'second')""")
        self.deploy("ALTER TABLE total DROP id, ADD PRIMARY KEY (site)",
                    "UPDATE total SET site = 1, name = 'only b' WHERE id = 2")
        self.assertEqual(self.a.sql("TABLE total ORDER BY 1"), [("1", "first"), ("2", "second")])
        self.assertTrue(self.is_journaled("only b"))

    def test_duplicate_is_deleted(self):
        self.delete_duplicate()

    def test_duplicate_from_before_the_migration_is_deleted(self):
        self.delete_earlier_duplicate()

    def test_deleted_duplicate_is_updated(self):
        self.update_deleted_duplicate()

    def test_lagging_delete_precedes_the_key_step(self):
        """The step may follow a 15 s wait for the capture. With only two sides, a rebuild would
        begin after 20 s and could overtake it."""
        self.delete_before_the_key_step(shape=THREE_WAY + DROPS)

    def test_lagging_delete_is_read_after_a_kill(self):
        self.delete_before_the_key_step(is_killed=True, shape=THREE_WAY + DROPS)

    def test_lagging_delete_precedes_a_manual_key_change(self):
        self.migrate_both_by_hand()

    def test_key_change_is_reverted(self):
        self.revert_key()

    def test_duplicate_gets_another_key(self):
        self.move_duplicate()

    def test_duplicate_and_other_rows_are_removed_at_once(self):
        self.remove_rows_without_a_hold()

    def test_late_update_collides(self):
        self.collide_after_the_revision("UPDATE total SET site = 1, name = 'only b' WHERE id = 2")

    def test_lagging_delete_and_key_change_are_one_transaction(self):
        self.hold_duplicate()
        self.b.sql(f"BEGIN; DELETE FROM total WHERE id = 3; {SITE_KEY}; COMMIT")
        # A new stream describes the table again before the delete.
        self.cluster.restart("n1")
        self.cluster.wait_ready()
        self.release_capture()

    def test_deleted_duplicate_is_updated_during_one_transaction(self):
        """The delete is then captured by the new key, and may follow the update in the log."""
        self.update_duplicate_during(f"BEGIN; DELETE FROM total WHERE id = 3; {SITE_KEY}; COMMIT")
        self.expect_remaining_row()

    def test_late_insert_collides(self):
        self.collide_after_the_revision("INSERT INTO total VALUES (3, 1, 'only b')")

    def test_late_insert_that_only_conflicts_needs_no_rebuild(self):
        self.begin("CREATE TABLE total (id int PRIMARY KEY, site int NOT NULL, name text)")
        self.b.sql("BEGIN; LOCK TABLE total")
        self.a.sql("""ALTER TABLE total DROP id, ADD PRIMARY KEY (site);
            INSERT INTO total VALUES (1, 'from a')""")
        wait_until(lambda: "the key on a is now" in self.cluster.logs(), "the revision")
        self.b.sql("INSERT INTO total VALUES (3, 1, 'from b'), (4, 2, 'only b'); COMMIT")
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM total"), "2")
        self.expect_equal("the new key")
        self.expect_no_person()
        self.assertNotIn("is rebuilt on", self.cluster.logs())

    def test_referenced_table(self):
        self.begin(ACCOUNTS + """CREATE TABLE login (id int PRIMARY KEY, email text REFERENCES account);
            INSERT INTO login VALUES (1, 'e1')""")
        self.deploy("""ALTER TABLE account DROP CONSTRAINT account_pkey CASCADE, ADD UNIQUE (email),
            ADD id serial PRIMARY KEY; ALTER TABLE login ADD FOREIGN KEY (email)
            REFERENCES account (email) ON DELETE CASCADE""", "INSERT INTO login VALUES (2, 'e2')")
        self.expect_finished()
        self.assertEqual(self.a.value("SELECT count(*) FROM login"), "2")

    def test_old_table_waits_for_approval(self):
        self.begin(ITEMS, TWO_WAY)
        self.deploy(POSTGRES_TEXT_KEY, "SELECT 1")
        wait_until(self.pending, "the drop to wait")
        self.assertEqual(len(self.kept_tables()), 1)
        self.cluster.ctl("schema", "approve", str(self.pending()[0]["id"]), "-y")
        self.expect_finished()


class OnMariadb(RebuildStory):
    server = Mariadb
    NONCES = """CREATE TABLE nonce (nonce char(36) PRIMARY KEY, note text);
        INSERT INTO nonce VALUES ('x', 'first'), ('y', 'second')"""
    OTHER_NONCES = """DROP TABLE nonce;
        CREATE TABLE nonce (state varchar(50) PRIMARY KEY, nonce text NOT NULL, note text);
        INSERT INTO nonce VALUES ('s', 'n', 'new')"""

    def test_short_recreated_with_another_key(self):
        self.begin(self.NONCES)
        self.deploy(self.OTHER_NONCES, "INSERT INTO nonce VALUES ('z', 'only b')")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT * FROM nonce"), [("s", "n", "new")])
        self.assertNotIn("gap_found task=b/", self.cluster.logs())
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO nonce VALUES ('{}', 'n', NULL)")

    def test_key_gets_another_type(self):
        self.begin(ITEMS)
        self.deploy(MARIADB_TEXT_KEY + "; DELETE FROM item WHERE id = '2'",
                    "INSERT INTO item (id, name) VALUES (9, 'only b')")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT id FROM item ORDER BY 1"), [("1",), ("abc",)])
        self.assertEqual(self.a.sql("SELECT id FROM part ORDER BY 1"), [("1",), ("3",)])
        self.assertTrue(self.is_journaled("only b"))
        self.write_on_both("INSERT INTO item (id, name) VALUES ('{0}', '{0}')")

    def test_own_rows_collide_under_the_new_key(self):
        self.begin("""CREATE TABLE total (id int PRIMARY KEY, site int unsigned NOT NULL, name text);
            INSERT INTO total VALUES (1, 1, 'first'), (2, 2, 'second')""")
        self.deploy("ALTER TABLE total DROP id, ADD PRIMARY KEY (site)",
                    "UPDATE total SET site = 1, name = 'only b' WHERE id = 2")
        self.expect_finished()
        self.assertEqual(self.a.sql("SELECT * FROM total ORDER BY 1"),
                         [("1", "first"), ("2", "second")])
        self.assertTrue(self.is_journaled("only b"))

    def test_duplicate_is_deleted(self):
        self.delete_duplicate()

    def test_duplicate_from_before_the_migration_is_deleted(self):
        self.delete_earlier_duplicate()

    def test_deleted_duplicate_is_updated(self):
        self.update_deleted_duplicate()

    def test_lagging_delete_precedes_the_key_step(self):
        self.delete_before_the_key_step()

    def test_lagging_delete_is_read_after_a_kill(self):
        self.delete_before_the_key_step(is_killed=True)

    def test_lagging_delete_precedes_a_manual_key_change(self):
        self.migrate_both_by_hand()

    def test_key_change_is_reverted(self):
        self.revert_key()

    def test_duplicate_gets_another_key(self):
        self.move_duplicate()

    def test_duplicate_and_other_rows_are_removed_at_once(self):
        self.remove_rows_without_a_hold()

    def test_late_update_collides(self):
        self.collide_after_the_revision("UPDATE total SET site = 1, name = 'only b' WHERE id = 2")

    def test_last_write_before_the_swap_is_journaled(self):
        self.begin(f"{self.NONCES}; ALTER TABLE nonce ADD n int DEFAULT 0", TWO_WAY)
        self.a.sql(self.OTHER_NONCES)
        wait_until(lambda: "is paused" in self.cluster.run("status").stdout, "the pause")
        # A writer is waiting whenever the table is locked, and fails once column n is gone.
        subprocess.run(self.b.client, text=True, capture_output=True, timeout=DEADLINE_S, check=False,
                       input="""DELIMITER //
            LOOP UPDATE nonce SET n = n + 1, note = concat('<', n, '>') WHERE nonce = 'x'; END LOOP //""")
        last = self.b.value(f"SELECT note FROM {self.kept_tables()[0]} WHERE nonce = 'x'")
        wait_until(lambda: self.is_journaled(last), "the journal entry")


if __name__ == "__main__":
    main()
