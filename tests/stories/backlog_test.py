"""A target that is down, paused or held does not fill the log, and ends equal."""

import re

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.consumer import Consumer

SCHEMA = """
CREATE TABLE item (id integer PRIMARY KEY, v integer NOT NULL);
CREATE TABLE note (id integer PRIMARY KEY, v integer NOT NULL);
CREATE TABLE bulk (id integer PRIMARY KEY, v integer NOT NULL, pad text)
"""


class Backlog(Story):
    def start(self, settings="", src=None, dst=None, size=1, schema=SCHEMA,
              tables="[item, note]"):
        """The sync `busy` fills the log, and shows that capture continues."""
        self.src, self.dst = src or Sqlite(self, "src"), dst or Sqlite(self, "dst")
        self.other = Sqlite(self, "other")
        for db in self.src, self.dst, self.other:
            db.sql(SCHEMA if db is self.other else schema)
        for table in "item", "note":
            self.src.sql(f"INSERT INTO {table} VALUES (1, 0), (2, 0), (3, 0), (4, 0), (5, 0)")
        self.src.sql("INSERT INTO bulk VALUES " + ",".join(f"({i}, 0, '')" for i in range(64)))
        self.consumer = Consumer(self)
        self.cluster = Cluster(self, size, node_lines="limits: { log: 16MiB }")
        self.head = f"""
synod: 1
connections:
  src: {self.src.connection()}
  dst: {self.dst.connection()}
  other: {self.other.connection()}
  bus: {self.consumer.connection()}
syncs:
  busy: {{ from: src, to: other, tables: [bulk], reconcile: off }}
  out:
    from: src
    to: [dst, bus]
    tables: {tables}
    reconcile: off
    retry: {{ max: 1s }}
    """
        self.cluster.apply(self.head + settings)
        self.wait_level()

    def write_mib(self, count):
        for _ in range(count):
            # The log compresses each row to its random bytes.
            pads = " ".join(f"WHEN {i} THEN '{self.random.randbytes(16384).hex()}'"
                            for i in range(64))
            self.src.sql(f"UPDATE bulk SET v = v + 1, pad = CASE id {pads} END")
            query = "SELECT min(v) FROM bulk"
            self.wait_equal(lambda: self.other.value(query), self.src.value(query))

    def wait_level(self):
        for table in "item", "note":
            query = f"SELECT id, v FROM {table}"
            expected = sorted(map(tuple, self.src.sql(query)))
            self.wait_equal(lambda: sorted(map(tuple, self.dst.sql(query))), expected)
            self.wait_equal(lambda: self.consumer.rows(table), expected)

    def show(self):
        return self.cluster.ctl("sync", "show", "out")["summary"]

    def wait_states(self, dst, bus):
        self.wait_equal(lambda: [b["state"] for b in self.show()["backlogs"]], [dst, bus])

    def finish(self):
        self.wait_level()
        self.wait_states("ok", "ok")
        self.assertNotIn("notices", self.show())
        self.wait_equal(self.cluster.dead_letters, [])

    def change_items(self):
        self.src.sql("DELETE FROM item WHERE id = 1; UPDATE item SET v = 7 WHERE id = 2;"
                     "UPDATE item SET id = 30 WHERE id = 3; INSERT INTO item VALUES (6, 6)")

    def test_short_a_paused_sync_does_not_stop_capture(self):
        self.start(src=Postgres(self).database("src"))
        self.cluster.ctl("sync", "pause", "out", "--yes")
        self.change_items()
        self.src.sql("TRUNCATE note; INSERT INTO note VALUES (2, 2)")
        self.write_mib(7)
        self.wait_states("warning", "warning")
        self.assertIn("the backlog of bus", self.cluster.run("status", "-o", "table").stdout)
        self.assertIn('synod_backlog_state{sync="out",side="bus"} 1',
                      self.cluster.run("metrics").stdout)

        self.write_mib(24)

        self.wait_states("skipped", "skipped")
        self.src.sql("DELETE FROM item WHERE id = 4")
        self.cluster.restart("n1")
        self.write_mib(1)
        self.cluster.ctl("sync", "resume", "out")
        self.finish()

    def test_short_only_a_paused_table_is_resynchronized(self):
        self.start("backlog: { limit: 2MiB }")
        self.cluster.ctl("sync", "pause", "out", "--table", "item", "--yes")
        self.change_items()

        # The targets are idle, and the log is far from full.
        self.write_mib(3)
        self.wait_equal(lambda: self.cluster.run("events", "-n", "200")
                        .stdout.count("backlog_skipped") >= 2, True)
        self.write_mib(17)

        self.src.sql("DELETE FROM item WHERE id = 4; DELETE FROM note WHERE id = 4")
        self.cluster.ctl("sync", "resume", "out", "--table", "item")
        self.finish()
        self.assertEqual([e["op"] for e in self.consumer.events("note")], list("rrrrrd"))

    def compared(self):
        """Returns the tables of the replica that were resynchronized."""
        return sorted(set(re.findall(r"dst: table (\w+) was resynchronized", self.cluster.logs())))

    def skip_after(self, change, table="item"):
        """First makes the state learn that the replica is well past the other table's changes.
        A task reports its checkpoint before its first write."""
        self.write_mib(1)
        for value in 1, 2:
            self.cluster.restart("n1")
            self.src.sql(f"UPDATE {table} SET v = {value} WHERE id = 5")
            self.wait_level()
        self.cluster.ctl("sync", "pause", "out", "--yes")
        change()
        self.write_mib(3)
        self.wait_states("skipped", "skipped")

    def test_short_a_quiet_table_is_not_resynchronized(self):
        self.start("backlog: { limit: 2MiB }")
        self.skip_after(self.change_items)
        self.cluster.ctl("sync", "resume", "out")
        self.finish()
        self.assertEqual(self.compared(), ["item"])

    def test_a_table_that_changes_after_the_skip_is_resynchronized(self):
        self.start("backlog: { limit: 2MiB }")
        self.skip_after(self.change_items)
        self.src.sql("DELETE FROM note WHERE id = 2")
        self.write_mib(1)
        self.cluster.ctl("sync", "resume", "out")
        self.finish()
        self.assertEqual(self.compared(), ["item", "note"])

    def test_a_quiet_table_that_a_cascade_reaches_is_resynchronized(self):
        """MariaDB does not log the delete of the child, and the parent ends as it was."""
        self.start("backlog: { limit: 2MiB }", Mariadb(self).database("src"),
                   Postgres(self).database("dst"), schema=SCHEMA + """;
                   ALTER TABLE note ADD FOREIGN KEY (id) REFERENCES item (id) ON DELETE CASCADE""")
        self.skip_after(lambda: self.src.sql(
            "DELETE FROM item WHERE id = 1; INSERT INTO item VALUES (1, 0)"))
        self.cluster.ctl("sync", "resume", "out")
        self.wait_equal(lambda: self.dst.value("SELECT min(id) FROM note"), "2")
        self.wait_states("ok", "ok")

    def test_a_parent_that_was_busy_is_not_resynchronized_with_its_child(self):
        self.start("backlog: { limit: 2MiB }", schema=SCHEMA.replace(
            "note (id integer PRIMARY KEY",
            "note (id integer PRIMARY KEY REFERENCES item (id) ON DELETE CASCADE"))
        for value in range(64):
            self.src.sql(f"UPDATE item SET v = {value}")
            self.wait_level()
        self.skip_after(lambda: self.src.sql("DELETE FROM note WHERE id = 2"), "note")
        self.cluster.ctl("sync", "resume", "out")
        self.finish()
        self.wait_equal(self.compared, ["note"])

    def test_a_restored_replica_is_resynchronized_in_full(self):
        self.start("backlog: { limit: 2MiB }")
        backup = self.dir / "backup.db"
        self.dst.sql(f"VACUUM INTO '{backup}'")
        self.src.sql("DELETE FROM note WHERE id = 2")
        self.wait_level()
        self.skip_after(self.change_items)
        self.cluster.kill("n1")
        self.dst.disconnect()
        for path in self.dir.glob("dst.db*"):
            path.unlink()
        backup.rename(self.dst.path)
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.cluster.ctl("sync", "resume", "out")
        self.wait_level()

    def test_a_dead_broker_is_skipped_alone(self):
        self.start("backlog: { limit: 2MiB }", size=3)
        self.consumer.server.crash()
        self.change_items()
        self.write_mib(3)
        self.wait_states("ok", "skipped")
        self.cluster.restart_owner("src/capture")
        self.src.sql("DELETE FROM item WHERE id = 4")
        self.write_mib(1)
        self.consumer.server.start()
        self.finish()

    def test_a_dead_replica_is_skipped_alone(self):
        server = Postgres(self)
        self.start(dst=server.database("dst"))
        self.dst.disconnect()
        server.crash()
        self.change_items()
        self.write_mib(20)
        self.wait_states("skipped", "ok")
        server.start()
        self.finish()
        self.assertEqual([e["op"] for e in self.consumer.events("item")].count("r"), 5)

    def lose_position(self):
        self.cluster.kill("n1")
        for (name,) in self.src.sql("SELECT name FROM sqlite_master WHERE type = 'trigger'"):
            self.src.sql(f'DROP TRIGGER "{name}"')
        self.change_items()
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "the resynchronization")

    def test_short_a_gap_does_not_wait_for_a_skipped_broker(self):
        self.start("backlog: { limit: 1MiB }")
        self.consumer.server.crash()
        self.src.sql("DELETE FROM item WHERE id = 4")
        self.write_mib(2)
        self.wait_states("ok", "skipped")
        self.lose_position()
        self.wait_replica()
        self.consumer.server.start()
        self.finish()

    def test_a_gap_does_not_wait_if_all_targets_are_skipped(self):
        server = Postgres(self)
        self.start("backlog: { limit: 1MiB }", dst=server.database("dst"))
        self.dst.disconnect()
        server.crash()
        self.consumer.server.crash()
        self.src.sql("DELETE FROM item WHERE id = 4")
        self.write_mib(2)
        self.wait_states("skipped", "skipped")
        self.lose_position()
        server.start()
        self.consumer.server.start()
        self.finish()

    def wait_consumer(self, table):
        self.wait_equal(lambda: self.consumer.rows(table),
                        sorted(map(tuple, self.src.sql(f"SELECT id, v FROM {table}"))))

    def status(self):
        return self.cluster.run("status", "-o", "table").stdout

    def test_short_a_gap_does_not_wait_for_a_dead_replica(self):
        server = Postgres(self)
        self.start("backlog: { at_limit: hold }", dst=server.database("dst"))
        self.dst.disconnect()
        server.crash()
        self.lose_position()
        self.wait_consumer("item")
        self.cluster.restart("n1")
        server.start()
        self.finish()

    def test_a_gap_keeps_the_backlog_of_a_dead_broker(self):
        self.start()
        self.consumer.server.crash()
        self.src.sql("UPDATE note SET v = 1 WHERE id = 1; UPDATE note SET v = 2 WHERE id = 1;"
                     "DELETE FROM item WHERE id = 4")
        self.wait_replica()
        self.lose_position()
        self.wait_replica()
        self.cluster.restart("n1")
        self.consumer.server.start()
        self.finish()
        self.assertEqual([e["op"] for e in self.consumer.events("note")][:7], list("rrrrruu"))

    def test_a_gap_keeps_the_own_rows_of_a_dead_replica(self):
        server = Postgres(self)
        self.start(dst=server.database("dst"))
        self.cluster.apply(self.head + "initial: { load: none }")
        self.dst.sql("INSERT INTO note VALUES (99, 0)")
        self.dst.disconnect()
        server.crash()
        self.lose_position()
        self.assertIn("a target that was unavailable", self.status())
        server.start()
        wait_until(lambda: self.cluster.logs().count("copy_mended") >= 2, "both comparisons")
        self.assertEqual(self.dst.value("SELECT v FROM item WHERE id = 6"), "6")
        self.assertEqual(self.dst.value("SELECT v FROM note WHERE id = 99"), "0")

    def create(self, db, table):
        db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, v integer NOT NULL)")

    def start_with_pattern(self, settings=""):
        """The replica lacks the table new_own from the start."""
        server, src = Postgres(self), Sqlite(self, "src")
        self.create(src, "new_own")
        self.start(settings, src, server.database("dst"), tables="[item, note, new_*]")
        self.assertIn("new_own: it does not exist on dst", self.status())
        return server

    def test_short_a_new_table_does_not_wait_for_a_dead_replica(self):
        server = self.start_with_pattern()
        self.create(self.dst, "new_a")
        self.dst.disconnect()
        server.crash()
        self.create(self.src, "new_a")
        self.src.sql("INSERT INTO new_a VALUES (1, 1), (2, 2)")
        self.wait_consumer("new_a")
        self.src.sql("DELETE FROM new_a WHERE id = 1")
        self.cluster.restart("n1")
        server.start()
        self.wait_equal(lambda: self.dst.sql("SELECT * FROM new_a"), [("2", "2")])
        self.finish()
        self.assertIn("new_own: it does not exist on dst", self.status())
        self.cluster.ctl("sync", "compare", "out")

    def test_a_new_table_does_not_wait_for_a_dead_broker(self):
        self.start_with_pattern()
        self.consumer.server.crash()
        for db in self.dst, self.src:
            self.create(db, "new_a")
        self.src.sql("INSERT INTO new_a VALUES (2, 2)")
        self.wait_equal(lambda: self.dst.sql("SELECT * FROM new_a"), [("2", "2")])
        self.consumer.server.start()
        self.wait_consumer("new_a")
        self.finish()

    def test_a_new_table_is_held_for_a_replica_that_lacks_it(self):
        self.start_with_pattern()
        self.create(self.src, "new_a")
        self.src.sql("INSERT INTO new_a VALUES (1, 1), (2, 2)")
        self.wait_consumer("new_a")
        wait_until(lambda: "held for dst" in self.status(), "the hold")
        self.cluster.apply(self.head + "backlog: { limit: 8MiB }")
        self.src.sql("DELETE FROM new_a WHERE id = 1")
        self.wait_consumer("new_a")
        self.assertEqual([e["op"] for e in self.consumer.events("new_a")], list("rrd"))

        self.src.sql("UPDATE item SET v = 3 WHERE id = 5")
        self.wait_level()
        self.lose_position()
        self.wait_level()
        self.create(self.dst, "new_a")
        self.wait_equal(lambda: self.dst.sql("SELECT * FROM new_a"), [("2", "2")])
        self.finish()

    def test_a_sync_that_holds_names_a_table_that_a_replica_lacks(self):
        self.start_with_pattern("backlog: { at_limit: hold }")
        self.create(self.src, "new_z")
        wait_until(lambda: "new_z" in self.status(), "the note")
        self.assertRegex(self.status(), "health +OK")
        self.assertEqual(self.consumer.events("new_z"), [])

    def start_postgres(self, settings):
        server = Postgres(self)
        self.start(settings, server.database("src"), server.database("dst"))

    def change_key(self):
        for db in self.src, self.dst:
            db.sql("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (id, v)")
        self.src.sql("INSERT INTO item VALUES (9, 9)")
        wait_until(lambda: "the key on src is now" in self.cluster.run("events").stdout)

    def wait_replica(self):
        query = "SELECT id, v FROM item ORDER BY id"
        self.wait_equal(lambda: self.dst.sql(query), self.src.sql(query))

    def skip_around_rekey(self, mib_before, mib_after):
        self.start_postgres("backlog: { limit: 3MiB }")
        self.cluster.ctl("sync", "pause", "out", "--table", "item", "--yes")
        self.change_items()
        self.write_mib(mib_before)
        if not mib_after:
            self.wait_skips()
        self.change_key()
        self.write_mib(mib_after)
        self.wait_skips()
        self.cluster.ctl("sync", "resume", "out", "--table", "item")
        self.wait_replica()
        self.wait_states("ok", "ok")
        # No key index has the deletes under the old key.
        self.assertEqual([n["target"] for n in self.show()["notices"]], ["bus"])

    def wait_skips(self):
        # An idle task may not report for a long time that it has passed the pause.
        self.src.sql("UPDATE note SET v = v + 1")
        wait_until(lambda: self.cluster.run("events").stdout.count("backlog_skipped") >= 2)

    def test_rekey_after_a_skip_keeps_the_resynchronization(self):
        self.skip_around_rekey(4, 0)

    def test_rekey_before_a_skip_resynchronizes_the_table(self):
        self.skip_around_rekey(2, 2)

    def reject_row_and_rekey(self, settings):
        self.start_postgres(settings)
        self.dst.sql("ALTER TABLE item ADD CONSTRAINT small CHECK (v < 100)")
        self.src.sql("UPDATE item SET v = 100 WHERE id = 1")
        wait_until(self.cluster.dead_letters)
        self.change_key()
        self.wait_equal(lambda: self.dst.value("SELECT max(id) FROM item"), "9")
        return str(self.cluster.dead_letters()[0]["id"])

    def test_rekey_moves_a_replayed_dead_letter_to_the_new_key(self):
        old = self.reject_row_and_rekey("")
        self.cluster.ctl("dlq", "replay", old, "--yes")
        wait_until(lambda: [x for x in self.cluster.dead_letters() if str(x["id"]) != old])
        self.dst.sql("ALTER TABLE item DROP CONSTRAINT small")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_replica()
        self.wait_equal(self.cluster.dead_letters, [])

    def test_rekey_refuses_a_replay_that_no_comparison_may_replace(self):
        old = self.reject_row_and_rekey("backlog: { at_limit: hold }")
        self.assertIn("has another key", self.cluster.run("dlq", "replay", old, "--yes").stderr)
        self.assertEqual(len(self.cluster.dead_letters()), 1)

    def test_related_tables_end_equal_while_the_source_writes(self):
        server = Postgres(self)
        self.start("backlog: { limit: 1MiB }", server.database("src"), server.database("dst"),
                   schema=SCHEMA + """; ALTER TABLE note ADD item_id integer REFERENCES item;
                                        ALTER TABLE item ADD code integer UNIQUE""")

        def replace_family(n):
            self.src.sql(f"DELETE FROM note WHERE item_id = {n - 10};"
                         f"DELETE FROM item WHERE id = {n - 10};"
                         f"INSERT INTO item VALUES ({n}, 0, {n % 10});"
                         f"INSERT INTO note SELECT {n} * 1000 + id, 0, id FROM item;"
                         "UPDATE item SET v = v + 1")

        for n in range(100, 136):
            replace_family(n)
            if n == 112:
                self.wait_level()
                self.cluster.ctl("sync", "pause", "out", "--yes")
            elif n == 130:
                self.write_mib(2)
                self.wait_states("skipped", "skipped")
                self.cluster.ctl("sync", "resume", "out")
                wait_until(lambda: self.show()["backlogs"][0]["state"] != "skipped")
        self.finish()

    def test_a_table_that_a_target_cannot_write_is_skipped(self):
        self.start()
        self.dst.sql("ALTER TABLE item RENAME TO away")
        self.change_items()
        self.write_mib(20)
        self.dst.sql("ALTER TABLE away RENAME TO item")
        self.finish()

    def test_without_a_key_index_a_skip_raises_a_notice(self):
        self.start("backlog: { limit: 1MiB }\n    key_index: false")
        self.cluster.ctl("sync", "pause", "out", "--yes")
        self.src.sql("DELETE FROM item WHERE id = 1; DELETE FROM note WHERE id = 1")
        self.write_mib(2)
        self.wait_states("skipped", "skipped")
        self.cluster.ctl("sync", "resume", "out")
        self.wait_states("ok", "ok")
        self.assertEqual([n["target"] for n in self.show()["notices"]], ["bus", "bus"])

    def test_short_a_sync_that_holds_keeps_every_change(self):
        self.start("backlog: { limit: 1MiB, at_limit: hold }")
        plan = self.cluster.plan(self.head + "backlog: { limit: 1MiB }")
        self.assertNotIn("backlog", plan.stdout)
        self.cluster.ctl("sync", "pause", "out", "--yes")
        for value in 1, 2:
            self.src.sql(f"UPDATE item SET v = {value} WHERE id = 1")
            self.write_mib(2)
            self.wait_states("warning", "warning")
        self.cluster.ctl("sync", "resume", "out")
        self.finish()
        self.assertEqual([e["op"] for e in self.consumer.events("item")], list("rrrrruu"))
        wait_until(lambda: "backlog_cleared" in self.cluster.run("events").stdout)


if __name__ == "__main__":
    main()
