"""Losses that no change names: `status` reports them, and stays OK without them."""

import json
import re
import threading
import time

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.story import BUILD
from lost_position_test import StreamLink, drop_slot, drop_triggers
from warehouse_cascade_test import DuckdbTarget

LINES, LOST_LINE = 200, 77  # The apply task samples only the first and last rows.
KEY_CACHE_S = 61  # This exceeds ORPHANS_GRAPH_US.


def create(db, table, parent=None, check=""):
    key = f", FOREIGN KEY (parent) REFERENCES {parent} (id) ON DELETE CASCADE" if parent else ""
    db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, parent integer, n integer {check}{key})")


def ids(db, table):
    return sorted(int(key) for key, in db.sql(f"SELECT id FROM {table}"))


class LossStory(Story):
    def define(self, a, b, sync, **options_of_b):
        self.cluster.apply(json.dumps({
            "synod": 1, "connections": {"a": a.options(), "b": b.options() | options_of_b},
            "syncs": {"s": sync}}))

    def status(self):
        return self.cluster.run("status", "-o", "table").stdout

    def events(self):
        return self.cluster.run("events", "-n", "500").stdout

    def notices(self):
        shown = json.loads(self.cluster.run("sync", "show", "s", "-o", "json").stdout)
        return [(notice["table"].split(".")[-1], notice["target"])
                for notice in shown["summary"].get("notices", [])]

    def expect_notice(self, table, target, text):
        self.wait_equal(self.notices, [(table, target)], "the notice")
        wait_until(lambda: text in self.status(), "status to show it")
        self.cluster.ctl("sync", "acknowledge", "s", "--yes")
        self.assertEqual(self.notices(), [])


class Erasure(LossStory):
    """Row 2 is erased, and then the triggers of a are lost."""

    def resynchronize(self, sync, before="", meanwhile=""):
        self.a, self.b = a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            create(db, "person")
        a.sql("INSERT INTO person (id) VALUES (1), (2)")
        self.cluster = Cluster(self)
        self.define(a, b, sync | {"tables": ["person"]})
        self.wait_equal(lambda: ids(b, "person"), [1, 2])
        a.sql(before + "SELECT 1")
        self.cluster.ctl("erase", "--table", "person", "--key=2", "--yes")
        a.sql("INSERT INTO person (id) VALUES (3)")
        self.wait_equal(lambda: ids(b, "person"), [1, 3])
        self.cluster.kill("n1")
        drop_triggers(a)
        a.sql(meanwhile + "INSERT INTO person (id) VALUES (4)")
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        self.wait_equal(lambda: ids(b, "person"), [1, 3, 4])

    def test_short_deleted_new_row_is_reported(self):
        self.resynchronize({"between": ["a", "b"]}, meanwhile="INSERT INTO person (id) VALUES (2);")
        self.wait_equal(lambda: ids(self.a, "person"), [1, 3, 4])
        self.expect_notice("person", None, "has appeared in a without a captured insert")
        self.a.sql("INSERT INTO person (id) VALUES (2)")
        self.wait_equal(lambda: ids(self.b, "person"), [1, 2, 3, 4])
        self.assertEqual(self.notices(), [])

    def test_new_row_of_a_one_way_source_is_reported(self):
        self.resynchronize({"from": "a", "to": "b"}, "DELETE FROM person WHERE id = 2;",
                           "INSERT INTO person (id) VALUES (2);")
        self.expect_notice("person", None, "it is not replicated, so delete it there")

    def test_row_that_the_source_has_kept_is_no_loss(self):
        self.resynchronize({"from": "a", "to": "b"})
        self.assertIn("erased_row_present", self.events())
        self.assertEqual(self.notices(), [])


class RepairJournal(LossStory):
    """A cut-over replaces the rows of b, where Synod may not read table `sale`."""

    def cut_over(self, rows_of_source):
        a, b = Sqlite(self, "a"), Postgres(self).database("b")
        for db in a, b:
            create(db, "shop")
        create(b, "sale", "shop")
        a.sql(f"INSERT INTO shop (id, n) VALUES {rows_of_source}")
        b.sql("INSERT INTO shop (id, n) VALUES (1, 0), (2, 0); INSERT INTO sale VALUES (1, 2, 0);"
              "CREATE ROLE synod LOGIN; GRANT CREATE ON DATABASE b TO synod;"
              "GRANT ALL ON shop TO synod")
        self.cluster = Cluster(self)
        for mode in "shadow", "live":
            self.define(a, b, {"from": "a", "to": "b", "tables": ["shop"], "mode": mode},
                        user="synod")
        self.wait_equal(lambda: b.sql("SELECT id, n FROM shop ORDER BY id"),
                        a.sql("SELECT id, n FROM shop ORDER BY id"))
        return a, b

    def test_cascade_to_an_unreadable_table_is_reported(self):
        _, b = self.cut_over("(1, 1)")
        self.assertEqual(ids(b, "sale"), [])
        self.assertEqual(self.notices(), [("shop", "b")])  # It precedes the delete.
        self.expect_notice("shop", "b", "could not read all of table public.sale")

    def test_updates_and_ordinary_deletes_are_no_loss(self):
        a, b = self.cut_over("(1, 1), (2, 1)")
        self.assertTrue(self.cluster.ctl("reconcile", "journal")["result"])
        self.cluster.ctl("reconcile", "run", "s")
        a.sql("DELETE FROM shop WHERE id = 1")
        self.wait_equal(lambda: ids(b, "shop"), [2])
        self.assertEqual(self.notices(), [])


class ConflictJournal(LossStory):
    def test_rows_beyond_the_journal_are_reported(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            create(db, "shop")
            create(db, "sale", "shop")
        a.sql("INSERT INTO shop (id) VALUES (1)")
        self.cluster = Cluster(self, 1, "limits: { state: 16MiB }\n")
        self.define(a, b, {"between": ["a", "b"], "tables": ["shop", "sale"]})
        self.wait_equal(lambda: ids(b, "shop"), [1])
        b.sql("UPDATE shop SET n = 1")
        self.wait_equal(lambda: a.value("SELECT n FROM shop"), "1")
        self.cluster.kill("n1")
        drop_triggers(a)
        a.sql("INSERT INTO sale (id, parent) VALUES " + ",".join(f"({i}, 1)" for i in range(20000)))
        b.sql("DELETE FROM shop")
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        self.assertIn("cascade_unverified", self.events())
        self.expect_notice("sale", "a", "the conflict journal may lack some of the rows")

    def begin_sales(self, a, actions, **options_of_a):
        """Sale 1 of each table belongs to no shop, and both captures have passed it."""
        b = Sqlite(self, "b")
        for db in a, b:
            create(db, "shop")
            for table, action in actions.items():
                db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, parent integer DEFAULT NULL"
                       f" REFERENCES shop (id) ON DELETE {action})")
        a.sql("INSERT INTO shop (id) VALUES (77)"
              + "".join(f"; INSERT INTO {table} (id) VALUES (1)" for table in actions))
        self.cluster = Cluster(self)
        self.define(b, a, {"between": ["a", "b"], "tables": ["shop", *actions]}, **options_of_a)
        self.wait_equal(lambda: ids(b, "shop"), [77])
        for n, (writer, reader) in enumerate([(b, a), (a, b)] * 2):
            writer.sql(f"UPDATE shop SET n = {n}")
            self.wait_equal(lambda db=reader: db.value("SELECT n FROM shop"), str(n))
        self.cluster.kill("n1")
        return b

    def expect_journaled_reference(self):
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        conflict, = wait_until(lambda: [c for c in self.cluster.ctl("conflict", "list", "--all")["result"]
                                        if c["table"].endswith("sale")], "the journal's entry")
        self.assertRegex(self.cluster.run("conflict", "show", conflict["id"], "-o", "table").stdout,
                         r"parent\s+NULL\s+77")

    def test_cleared_reference_is_journaled(self):
        lost = Sqlite(self, "lost")
        other = self.begin_sales(lost, {"sale": "SET NULL"})
        drop_triggers(lost)
        lost.sql("UPDATE sale SET parent = 77")
        other.sql("DELETE FROM shop")
        self.cluster.start("n1")
        self.expect_journaled_reference()
        self.assertEqual(lost.sql("SELECT parent FROM sale"), [(None,)])
        self.assertEqual(self.notices(), [])

    def delete_before_the_capture_works(self):
        late = Postgres(self).database("late")
        link = StreamLink(self.sandbox, late.server.port)
        other = self.begin_sales(late, {"sale": "SET NULL", "visit": "SET DEFAULT"}, port=link.port)
        late.sql("UPDATE sale SET parent = 77; UPDATE visit SET parent = 77")
        other.sql("DELETE FROM shop")
        link.swallows_stream = True
        self.cluster.start("n1")
        self.wait_equal(lambda: ids(late, "shop"), [])
        self.assertIn("cascade_unverified", self.events())
        self.assertEqual(self.notices(), [])
        self.cluster.kill("n1")
        link.swallows_stream = False
        return late, other

    def test_gap_that_is_noticed_after_the_delete_is_reported(self):
        late, _ = self.delete_before_the_capture_works()
        drop_slot(late)
        self.cluster.start("n1")
        self.expect_journaled_reference()
        self.expect_notice("visit", "b", "before a gap in capture was noticed")

    def test_late_capture_without_a_gap_is_no_loss(self):
        late, other = self.delete_before_the_capture_works()
        late.sql("INSERT INTO shop (id) VALUES (78)")
        self.cluster.start("n1")
        self.wait_equal(lambda: ids(other, "shop"), [78])
        self.assertEqual(self.notices(), [])


class Replay(LossStory):
    """The replica b rejects sales with a negative n."""

    def start(self, a):
        self.a, self.b = a, b = a, Postgres(self).database("b")
        for db in a, b:
            create(db, "shop")
            create(db, "sale", "shop")
            create(db, "line", "sale")
        b.sql("ALTER TABLE sale ADD CONSTRAINT positive CHECK (n >= 0)")
        self.cluster = Cluster(self)
        self.define(a, b, {"from": "a", "to": "b", "tables": ["shop", "sale", "line"]})
        # A cascade soon after a load of rows would cause a resynchronization.
        self.cluster.ctl("sync", "wait", "s")
        a.sql("INSERT INTO shop (id) VALUES (1), (2);"
              "INSERT INTO sale VALUES (1, 2, 0), (2, 1, 0);"
              "INSERT INTO line VALUES " +
              ",".join(f"({i}, {2 if i == LOST_LINE else 1}, 0)" for i in range(LINES)))
        self.wait_equal(lambda: len(ids(b, "line")), LINES)

    def keep_busy(self, table):
        """Without inserts, the apply task would notice that the table has lost a row."""
        stop = threading.Event()

        def write():
            while not stop.wait(0.2):
                self.a.sql(f"INSERT INTO {table} SELECT max(id) + 1, 1, 0 FROM {table}")

        thread = threading.Thread(target=write)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def replay(self, statements):
        self.cluster.ctl("reconcile", "run", "s")
        self.a.sql(statements + "; INSERT INTO shop (id) VALUES (9)")
        wait_until(lambda: 9 in ids(self.b, "shop") and self.cluster.dead_letters(), "the rejection")
        self.b.sql("ALTER TABLE sale DROP CONSTRAINT positive")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_equal(self.cluster.dead_letters, [])

    def expect_difference(self, table):
        wait_until(lambda: re.search(rf"1 row differs between the sides, in table \S*{table}",
                                     self.status()), "a verification")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")

    def test_children_of_a_rejected_move_are_verified(self):
        self.start(Postgres(self).database("a"))
        self.keep_busy("line")
        self.replay("UPDATE sale SET parent = 2, n = -1 WHERE id = 2; DELETE FROM shop WHERE id = 1")
        self.wait_equal(lambda: ids(self.b, "sale"), [1, 2])
        self.assertNotIn(LOST_LINE, ids(self.b, "line"))
        self.expect_difference("line")
        self.assertIn(LOST_LINE, ids(self.b, "line"))

    def test_row_that_a_replay_revives_is_verified(self):
        self.start(Mariadb(self).database("a"))
        self.replay("INSERT INTO shop (id) VALUES (3); INSERT INTO sale VALUES (3, 3, -1);"
                    "DELETE FROM shop WHERE id = 3; INSERT INTO shop (id) VALUES (3)")
        self.wait_equal(lambda: ids(self.b, "sale"), [1, 2, 3])
        self.expect_difference("sale")
        self.assertEqual(ids(self.b, "sale"), [1, 2])


class DroppedKey(LossStory):
    def test_unlogged_cascade_before_a_dropped_key_arrives(self):
        a, b = Mariadb(self).database("a"), DuckdbTarget(self)
        create(a, "shop")
        create(a, "sale", "shop")
        self.cluster = Cluster(self)
        self.cluster.apply(json.dumps({
            "synod": 1, "connections": {"a": a.options(), "b": b.connection(self.cluster)},
            "syncs": {"s": {"from": "a", "to": "b", "tables": "all", "reconcile": "off"}}}),
            "--create")

        def write(statements):
            a.sql(statements)
            self.cluster.ctl("sync", "wait", "s")
            self.assertEqual(sorted(int(key) for key, in b.rows("sale", ["id"])), ids(a, "sale"))

        write("SELECT 1")
        write("INSERT INTO shop (id) VALUES (1), (2), (3); INSERT INTO sale SELECT id, id, 0 FROM shop")
        time.sleep(KEY_CACHE_S)  # The next check reads the foreign keys again.
        write("DELETE FROM shop WHERE id = 2; ALTER TABLE sale DROP FOREIGN KEY sale_ibfk_1")
        write("DELETE FROM shop WHERE id = 3")
        self.assertEqual(ids(a, "sale"), [1, 3])


class WrongClock(LossStory):
    def test_leader_with_a_fast_clock_expires_nothing_early(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            create(db, "shop")
        a.sql("INSERT INTO shop (id, n) VALUES (1, 1)")
        b.sql("INSERT INTO shop (id, n) VALUES (1, 0)")
        self.cluster = cluster = Cluster(self, 3)
        self.define(a, b, {"from": "a", "to": "b", "tables": ["shop"]})
        self.wait_equal(lambda: b.value("SELECT n FROM shop"), "1")
        entry, = cluster.ctl("reconcile", "journal")["result"]
        cluster.env |= {"LD_PRELOAD": str(BUILD / "tests/e2e/libclock_shim.so"),
                        "SYNOD_CLOCK_S": str(7 * 24 * 3600)}
        cluster.restart("n3")
        wait_until(lambda: "clock_off" in self.events(), "the clock to be noticed")
        wait_until(lambda: cluster.run("node", "transfer-leader", "--to", "n3", "-y").returncode == 0,
                   "n3 to lead")
        # The log expires in the same pass, which shows that one has run.
        cluster.ctl("limit", "set", "journal-age", "1d", "--yes")
        cluster.ctl("limit", "set", "log-age", "1s", "--yes")
        a.sql("UPDATE shop SET n = 987654321")
        wait_until(lambda: "987654321" in cluster.run("log", "rows", "-o", "json").stdout, "the change")
        wait_until(lambda: "987654321" not in cluster.run("log", "rows", "-o", "json").stdout, "its end")
        self.assertEqual(cluster.ctl("status")["summary"]["leader"], "n3")
        self.assertEqual([kept["id"] for kept in cluster.ctl("reconcile", "journal")["result"]],
                         [entry["id"]])


if __name__ == "__main__":
    main()
