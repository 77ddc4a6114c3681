"""Writes before, during and after a lost position all count."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until


class LostPosition(Story):
    def check(self, a, lose_position):
        b = Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY, n int, of_a int, of_b int)")
        if a.options()["type"] == "postgresql":
            a.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        a.sql("INSERT INTO t VALUES (1, 0, 0, 0)")
        b.sql("INSERT INTO t VALUES (2, 0, 0, 0)")
        cluster = Cluster(self)
        cluster.apply(f"""synod: 1
connections: {{ a: {a.connection()}, b: {b.connection()} }}
syncs:
  s: {{ between: [a, b], tables: [t], conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }} }}
""")

        def write(keys):
            a.sql(f"UPDATE t SET n = n + 1, of_a = of_a + 1 WHERE id IN ({keys})")
            b.sql(f"UPDATE t SET n = n + 100, of_b = of_b + 1 WHERE id IN ({keys})")

        def expect(row):
            for side in a, b:
                self.wait_equal(lambda: [" ".join(values) for values in side.sql(
                    "SELECT n, of_a, of_b FROM t")], [row, row], side.name)

        def wait_for(text, *command):
            wait_until(lambda: text in cluster.run(*command).stdout, text)

        expect("0 0 0")
        cluster.ctl("sync", "pause", "s", "--yes")
        wait_until(lambda: all(task["state"] != "running" for task in cluster.tasks()
                               if task["name"].endswith("/apply")), "the pause")
        write("1")
        wait_for("update_update", "conflict", "list")
        cluster.kill("n1")
        lose_position(lambda: write("1, 2"))
        cluster.start("n1")
        wait_for("gap_left", "events", "-n", "500")
        write("2")
        cluster.ctl("sync", "resume", "s")
        wait_for("gap_healed", "events", "-n", "500")
        expect("202 2 2")

        # The capture of an idle side must not be waited for in vain.
        cluster.restart("n1")
        b.sql("UPDATE t SET n = n + 1")
        expect("203 2 2")
        self.assertNotIn("capture_not_confirmed", str(cluster.logs()))

    def test_short_dropped_slot(self):
        a = Postgres(self).database("a")

        def drop_slot(write):
            write()
            wait_until(lambda: a.sql("SELECT pg_drop_replication_slot(slot_name), 1"
                                     " FROM pg_replication_slots WHERE NOT active"), "the slot")
        self.check(a, drop_slot)

    def test_purged_binlog(self):
        a = Mariadb(self).database("a")

        def is_purged():
            a.sql("FLUSH BINARY LOGS")
            newest = a.value("SHOW MASTER STATUS")
            return len(a.sql(f"PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS")) <= 2

        def purge(write):
            write()
            a.sql("FLUSH BINARY LOGS")
            wait_until(is_purged, "the purge")
        self.check(a, purge)

    def test_short_dropped_triggers(self):
        a = Sqlite(self, "a")

        def drop_triggers(write):
            for name, in a.sql("SELECT name FROM sqlite_master WHERE type = 'trigger'"):
                a.sql(f'DROP TRIGGER "{name}"')
            write()
        self.check(a, drop_triggers)


if __name__ == "__main__":
    main()
