"""A side of a bidirectional sync that is down or paused does not fill the log."""

import re

from backfill_test import wait_captured
from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from soak.lab.sql import SqlError

TABLES = {
    "team": "code integer UNIQUE, boss integer, FOREIGN KEY (boss) REFERENCES team (id)",
    "member": "team integer NOT NULL, v integer, FOREIGN KEY (team) REFERENCES team (id)",
    "stock": "n integer NOT NULL",
    "note": "x integer, y integer",
}


class Sides(Story):
    """Each write also goes to `record`, a database that Synod does not know."""

    def create(self, **sides):
        self.sides = sides
        self.a, self.b = sides["a"], sides["b"]
        self.record, self.src, self.dst = (Sqlite(self, x) for x in ("record", "src", "dst"))
        for db in self.record, *sides.values():
            for table, columns in TABLES.items():
                db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, {columns})")
                if "postgres" in db.connection():
                    db.sql(f"ALTER TABLE {table} REPLICA IDENTITY FULL")
        for db in self.src, self.dst:
            db.sql("CREATE TABLE bulk (id integer PRIMARY KEY, v integer, pad text)")
        self.src.sql("INSERT INTO bulk VALUES " + ",".join(f"({i}, 0, '')" for i in range(64)))
        self.write(self.a, "INSERT INTO stock VALUES (1, 0), (2, 0)",
                   "INSERT INTO note VALUES (1, 0, 0), (2, 0, 0), (3, 0, 0), (4, 0, 0)")
        self.serial = 10 ** 6
        self.teams = {db: [] for db in sides.values()}
        self.cluster = Cluster(self, node_lines="limits: { log: 16MiB }")

    def definition(self, backlog):
        everything = {**self.sides, "src": self.src, "dst": self.dst}
        return f"""
synod: 1
connections: {{ {", ".join(f"{k}: {db.connection()}" for k, db in everything.items())} }}
syncs:
  busy: {{ from: src, to: dst, tables: [bulk], reconcile: off }}
  s:
    between: [{", ".join(self.sides)}]
    tables: [{", ".join(TABLES)}]
    conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }}
    reconcile: off
    retry: {{ max: 1s }}
    backlog: {{ {backlog} }}
"""

    def start(self, backlog="limit: 2MiB", **sides):
        self.create(**sides)
        self.cluster.apply(self.definition(backlog))
        self.wait_rows()
        self.work(8)
        self.wait_rows()

    def pause_when_settled(self):
        """The sides are equal before the last rows have been confirmed."""
        self.wait_equal(lambda: self.metric("rows_in_flight"), 0)
        self.cluster.ctl("sync", "pause", "s", "--yes")

    def write(self, db, *statements):
        def commit(target):
            try:
                target.sql(";".join(["BEGIN", *statements, "COMMIT"]))
                return True
            except SqlError as error:
                self.assertIn("deadlock", str(error).lower())
                target.sql("ROLLBACK")
                return False

        wait_until(lambda: commit(db))
        commit(self.record)

    def work(self, rounds, *sides):
        """Each side replaces its own teams, and all count. Keys descend, so that their order
        is the wrong one for the foreign keys."""
        for _ in range(rounds):
            for db in sides or self.sides.values():
                self.serial -= 2
                new, teams = self.serial, self.teams[db]
                code, statements = new, []
                if len(teams) > 4:
                    old, code = teams.pop(self.random.randrange(len(teams)))
                    statements = [f"DELETE FROM member WHERE team = {old + 1}",
                                  f"DELETE FROM member WHERE team = {old}",
                                  f"DELETE FROM team WHERE id = {old}",
                                  f"DELETE FROM team WHERE id = {old + 1}"]
                teams.append((new, code))
                other = self.random.choice(teams)[0]
                self.write(db, *statements,
                           f"INSERT INTO team VALUES ({new + 1}, NULL, NULL)",
                           f"INSERT INTO team VALUES ({new}, {code}, {new + 1})",
                           f"INSERT INTO member VALUES ({new}, {new}, 0), ({new + 1}, {other}, 0)",
                           f"UPDATE member SET v = v + 1, team = {new + 1} WHERE id = {other}",
                           f"UPDATE stock SET n = n + {self.random.randrange(1, 99)}")

    def write_mib(self, count, wait=True):
        for _ in range(count):
            # The log compresses each row to its random bytes.
            pads = " ".join(f"WHEN {i} THEN '{self.random.randbytes(16384).hex()}'"
                            for i in range(64))
            self.src.sql(f"UPDATE bulk SET v = v + 1, pad = CASE id {pads} END")
            if wait:
                wait_until(self.is_busy_current, "the capture of another sync")

    def is_busy_current(self):
        query = "SELECT min(v) FROM bulk"
        return self.dst.value(query) == self.src.value(query)

    def wait_rows(self, *sides, tables=TABLES):
        def rows(db, table):
            return [tuple(row) for row in db.sql(f"SELECT * FROM {table} ORDER BY id")]

        for db in sides or self.sides.values():
            for table in tables:
                self.wait_equal(lambda: rows(db, table), rows(self.record, table),
                                f"table {table} of {db.name}")

    def show(self):
        return self.cluster.ctl("sync", "show", "s")["summary"]

    def states(self):
        return [b["state"] for b in self.show()["backlogs"]]

    def metric(self, name):
        text = self.cluster.run("metrics").stdout
        return int(re.search(rf"^synod_{re.escape(name)} (\d+)", text, re.M)[1])

    def skip_all(self):
        self.write_mib(3)
        self.wait_equal(self.states, ["skipped"] * len(self.sides))

    def finish(self):
        self.wait_rows()
        self.wait_equal(self.states, ["ok"] * len(self.sides))
        self.wait_equal(self.cluster.dead_letters, [])
        self.wait_equal(lambda: self.metric("rows_in_flight"), 0)
        self.wait_rows()
        self.assertNotIn("notices", self.show())
        self.assertNotIn("state=blocked", self.cluster.logs())

    def test_short_both_sides_write_while_the_sync_is_skipped(self):
        self.start(a=Postgres(self).database("a"), b=Sqlite(self, "b"))
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.write(self.a, "UPDATE note SET x = 1 WHERE id < 3", "DELETE FROM note WHERE id = 3")
        self.work(5)
        self.skip_all()
        self.write(self.b, "UPDATE note SET y = 2 WHERE id = 1",
                   "UPDATE note SET x = 2 WHERE id = 2", "UPDATE note SET id = 9 WHERE id = 4")
        self.work(5)
        self.cluster.ctl("sync", "resume", "s")
        self.work(5)
        self.finish()

    def skip_key_change_in_a_backfill(self, *statements):
        """b alone has a y in row 2, whose key a changes to 9 before y has been read."""
        server = Postgres(self)
        self.create(a=server.database("a"), b=server.database("b"))
        whole = self.definition("limit: 2MiB")
        self.cluster.apply(whole.replace("note", "{ table: note, except: [y] }"))
        self.wait_rows(tables=["stock"])
        self.wait_equal(lambda: len(self.b.sql("SELECT id FROM note")), 4)
        self.b.sql("UPDATE note SET y = 987654321 WHERE id = 2")
        self.write(self.b, "UPDATE stock SET n = 1")
        self.wait_rows(tables=["stock"])
        self.pause_when_settled()
        self.cluster.apply(whole, wait=False)
        wait_until(lambda: "backfilling" in str(self.show()["tables"]), "the backfill")
        self.write(self.a, "UPDATE note SET id = 9 WHERE id = 2", *statements)
        wait_captured(self.a)
        self.skip_all()
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: {table["state"] for table in self.show()["tables"]}, {"followed"})

    def test_value_that_a_resent_key_change_replaces_is_journaled(self):
        self.skip_key_change_in_a_backfill("UPDATE note SET id = 10 WHERE id = 9",
                                           "UPDATE note SET y = 1 WHERE id = 10")
        self.finish()
        self.assertIn("987654321", self.cluster.run("conflict", "export").stdout)

    def test_resent_key_change_whose_old_key_is_reused_raises_a_notice(self):
        self.skip_key_change_in_a_backfill("UPDATE note SET y = 1 WHERE id = 9",
                                           "INSERT INTO note VALUES (2, 0, 0)")
        self.wait_rows()
        self.assertIn("column y may have been replaced", self.cluster.run("status").stdout)

    def test_a_dead_side_of_three_returns_and_the_node_is_killed(self):
        server = Postgres(self)
        self.start(a=Sqlite(self, "a"), b=server.database("b"), c=Mariadb(self).database("c"))
        live = self.a, self.sides["c"]
        # These writes stay in the WAL of the dead side.
        self.cluster.kill("n1")
        self.work(5, self.b)
        self.write(self.b, "UPDATE note SET y = 2 WHERE id = 1", "DELETE FROM note WHERE id = 2")
        self.b.sql("CHECKPOINT")
        self.b.disconnect()
        server.crash()
        self.cluster.start("n1")
        self.write(self.a, "UPDATE note SET x = 1 WHERE id = 1", "DELETE FROM note WHERE id = 3")
        for first in range(100, 40100, 2000):
            self.write(self.a, "INSERT INTO note VALUES " +
                       ",".join(f"({i}, {i}, 0)" for i in range(first, first + 2000)))
            self.work(2, *live)
            self.write_mib(1)
        self.wait_equal(self.states, ["ok", "skipped", "ok"])

        server.start()
        wait_until(lambda: self.states()[1] != "skipped")
        self.cluster.restart("n1")
        wait_until(lambda: self.work(1) or int(self.b.value("SELECT count(*) FROM note")) > 100)
        self.cluster.restart("n1")
        self.work(10)
        self.finish()

    def test_a_paused_table_is_skipped_and_its_child_waits(self):
        server = Postgres(self)
        self.start(a=server.database("a"), b=server.database("b"))
        self.cluster.ctl("sync", "pause", "s", "--table", "team", "--yes")
        self.write(self.a, "INSERT INTO team VALUES (1, 1, NULL)")
        self.write_mib(3)
        wait_until(lambda: self.states()[1] == "resynchronizing")
        self.write(self.a, "INSERT INTO member VALUES (1, 1, 0)")
        for _ in range(6):
            self.work(2)
            self.write_mib(3)
        self.wait_rows(tables=["stock"])
        self.assertEqual(self.cluster.dead_letters(), [])
        self.cluster.ctl("sync", "resume", "s", "--table", "team")
        self.work(5)
        self.finish()

    def test_truncates_and_swapped_unique_values_arrive(self):
        server = Postgres(self)
        self.start(a=server.database("a"), b=server.database("b"))
        self.cluster.ctl("sync", "pause", "s", "--yes")
        (x, x_code), (y, y_code) = self.teams[self.a][:2]
        self.write(self.a, f"UPDATE team SET code = NULL WHERE id = {x}")
        self.a.sql("TRUNCATE note, member")
        self.record.sql("DELETE FROM note; DELETE FROM member")
        self.write(self.a, "INSERT INTO note VALUES " +
                   ",".join(f"({i}, 1, 1)" for i in range(3, 9000)))
        self.skip_all()
        self.write(self.a, f"UPDATE team SET code = {x_code} WHERE id = {y}",
                   f"UPDATE team SET code = {y_code} WHERE id = {x}")
        self.write(self.b, "INSERT INTO note VALUES (0, 2, 2)")
        self.cluster.ctl("sync", "resume", "s")
        self.finish()

    def test_a_column_added_meanwhile_is_backfilled(self):
        server = Postgres(self)
        self.start(a=server.database("a"), b=server.database("b"))
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.skip_all()
        self.write(self.a, "ALTER TABLE note ADD z integer")
        self.write(self.a, "UPDATE note SET z = id WHERE id < 4")
        self.b.sql("ALTER TABLE note ADD z integer")
        self.write(self.b, "UPDATE note SET x = 5 WHERE id > 2")
        self.write_mib(1)
        self.cluster.ctl("sync", "resume", "s")
        self.finish()

    def test_rows_enter_and_leave_the_part_that_a_side_holds(self):
        self.create(a=Sqlite(self, "a"), b=Sqlite(self, "b"))
        self.cluster.apply(self.definition("limit: 2MiB")
                           .replace("note]", "{ table: note, holds: { b: x = 0 } }]"))
        self.write(self.a, "UPDATE note SET x = 1 WHERE id = 4")
        self.wait_equal(lambda: self.b.value("SELECT sum(id) FROM note"), "6")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.write(self.a, "UPDATE note SET x = 1 - x WHERE id > 2")
        self.skip_all()
        self.write(self.a, "DELETE FROM note WHERE id = 2", "UPDATE note SET y = 3 WHERE id = 3",
                   "INSERT INTO note VALUES (5, 1, 0), (6, 0, 0)")
        self.write(self.b, "UPDATE note SET y = 7 WHERE id = 1")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(self.states, ["ok", "ok"])
        self.wait_rows(self.a)
        self.record.sql("DELETE FROM note WHERE x = 1")
        self.wait_rows(self.b)
        self.wait_equal(lambda: self.metric("rows_in_flight"), 0)

    def test_reusing_a_key_raises_a_notice_if_the_columns_differ(self):
        self.start(a=Sqlite(self, "a"), b=Sqlite(self, "b"))
        self.b.sql("ALTER TABLE note ADD z integer; UPDATE note SET z = 1")
        wait_until(lambda: "revision 2" in self.cluster.run("events").stdout)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.write(self.a, "DELETE FROM note WHERE id = 1", "INSERT INTO note VALUES (1, 5, 5)",
                   "DELETE FROM stock WHERE id = 1", "INSERT INTO stock VALUES (1, 5)")
        self.skip_all()
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(self.states, ["ok", "ok"])
        self.assertEqual([(n["table"], n["target"]) for n in self.show()["notices"]],
                         [("note", "b")])

    def test_cascades_follow_a_key_that_changed_twice(self):
        server = Postgres(self)
        self.create(a=server.database("a"), b=server.database("b"))
        for db in self.a, self.b:
            db.sql("ALTER TABLE member ADD FOREIGN KEY (v) REFERENCES stock ON DELETE CASCADE")
        self.assertIn("holds the change log", self.cluster.plan(self.definition("")).stdout)
        self.cluster.apply(self.definition("limit: 2MiB, at_limit: resync"))
        self.wait_rows()
        self.b.sql("CREATE TABLE own (id int REFERENCES note ON UPDATE CASCADE ON DELETE CASCADE);"
                   "INSERT INTO own VALUES (1)")
        self.pause_when_settled()
        self.write(self.a, "UPDATE note SET id = 7 WHERE id = 1")
        self.skip_all()
        self.write(self.a, "UPDATE note SET id = 8 WHERE id = 7")
        self.wait_equal(lambda: self.metric("rows_in_flight"), 3)
        self.cluster.ctl("sync", "resume", "s")
        self.finish()
        self.assertEqual(self.b.value("SELECT max(id) FROM own"), "8")

    def test_the_state_does_not_grow_with_further_changes_of_a_row(self):
        self.start(a=Sqlite(self, "a"), b=Sqlite(self, "b"))
        self.pause_when_settled()
        self.skip_all()
        self.write(self.a, "INSERT INTO note VALUES " +
                   ",".join(f"({i}, 0, 0)" for i in range(5, 2000)))
        sizes = []
        for key in range(1, 41):
            self.write(self.a, "UPDATE note SET x = x + 1 WHERE id > 4",
                       f"INSERT INTO note VALUES (-{key}, 0, 0)")
            self.wait_equal(lambda: self.metric("rows_in_flight"), 1995 + key)
            sizes.append(self.metric("store_state_bytes"))
        self.assertLess(sizes[-1] - sizes[10], 128 << 10)
        self.cluster.ctl("sync", "resume", "s")
        self.finish()

    def test_a_sync_that_holds_warns_and_then_stops_capture(self):
        self.start("at_limit: hold", a=Sqlite(self, "a"), b=Sqlite(self, "b"))
        self.assertNotIn("backlog", self.cluster.plan(self.definition("")).stdout)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.work(5)
        self.write_mib(4)
        self.assertEqual(self.states(), ["ok", "ok"])
        self.write_mib(2)
        self.wait_equal(self.states, ["warning", "warning"])
        self.assertIn("all capture stops", self.cluster.run("status", "-o", "table").stdout)
        self.assertIn("backlog_warning", self.cluster.run("events").stdout)
        self.assertGreater(self.metric('backlog_bytes{sync="s",side="b"}'), 5 << 20)
        self.write_mib(12, wait=False)
        wait_until(lambda: self.metric('store_full{store="log"}'))
        self.assertFalse(self.is_busy_current())
        self.work(5)
        self.cluster.ctl("sync", "resume", "s")
        wait_until(self.is_busy_current)
        self.finish()
        self.assertNotIn("backlog_skipped", self.cluster.run("events", "-n", "500").stdout)

    def test_a_sync_with_unreported_cascades_holds_the_log(self):
        server = Mariadb(self)
        self.create(a=server.database("a"), b=server.database("b"))
        self.assertNotIn("holds the change log", self.cluster.plan(self.definition("")).stdout)
        for db in self.a, self.b:
            db.sql("ALTER TABLE member ADD FOREIGN KEY (v) REFERENCES note (id) ON DELETE CASCADE")
        self.assertIn("holds the change log", self.cluster.plan(self.definition("")).stdout)
        self.cluster.apply(self.definition(""))
        self.assertEqual([b["at_limit"] for b in self.show()["backlogs"]], ["hold", "hold"])


if __name__ == "__main__":
    main()
