"""A bidirectional sync runs in shadow mode beside another tool, and takes over."""

import datetime
import json
import os
import signal

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

SCHEMA = """
CREATE TABLE item (id integer PRIMARY KEY, n integer);
CREATE TABLE part (id integer PRIMARY KEY, item integer,
                   FOREIGN KEY (item) REFERENCES item (id) ON DELETE CASCADE);
INSERT INTO item VALUES (1, 0), (2, 0), (3, 0);
INSERT INTO part VALUES (1, 1), (2, 2)
"""


class Shadow(Story):
    def text(self, mode):
        return (f"synod: 1\nconnections:\n  a: {self.a.connection()}\n  b: {self.b.connection()}\n"
                f"syncs:\n  s: {{ between: [a, b], tables: all, mode: {mode},"
                " conflicts: { fields: { n: { merge: add-deltas } } } }\n")

    def copy(self, statement):
        """An application's write, and the old tool's copy of it."""
        self.a.sql(statement)
        self.b.sql(statement)

    def differences(self, *args):
        done = self.cluster.run("shadow", "report", "s", "--table", "item", "-o", "json", *args)
        self.assertIn(done.returncode, (0, 6), done.stderr)
        return {row["key"]: row["kind"] for row in json.loads(done.stdout)["result"]}

    def differences_now(self):
        return self.differences("--as-of", datetime.datetime.now(datetime.timezone.utc).isoformat())

    def expect(self, query, *rows):
        for db in self.a, self.b:
            self.wait_equal(lambda db=db: db.sql(query), [tuple(map(str, row)) for row in rows])

    def start(self, other):
        self.a, self.b = Postgres(self).database("a"), other
        self.copy(SCHEMA)
        self.a.sql("ALTER TABLE item REPLICA IDENTITY FULL; ALTER TABLE part REPLICA IDENTITY FULL")
        self.cluster = Cluster(self)
        self.cluster.apply(self.text("shadow"))
        self.wait_equal(self.differences, {})

    def take_over(self):
        for _ in range(20):
            self.copy("UPDATE item SET n = n + 1 WHERE id = 1")
        self.copy("DELETE FROM part WHERE id = 2; DELETE FROM item WHERE id = 2")
        self.b.sql("UPDATE item SET n = 7 WHERE id = 3")
        self.cluster.restart("n1")
        self.wait_equal(self.differences_now, {"id=3": "changed"})
        self.assertEqual(self.a.value("SELECT n FROM item WHERE id = 3"), "0")
        self.a.sql("UPDATE item SET n = 7 WHERE id = 3")
        self.wait_equal(self.differences_now, {})

        self.cluster.apply(self.text("live"))
        wait_until(lambda: self.cluster.run("reconcile", "run", "s").returncode == 0, "the load")
        self.assertEqual(self.cluster.ctl("conflict", "list", "--all")["result"], [])
        self.a.sql("UPDATE item SET n = n + 100 WHERE id = 1")
        self.b.sql("UPDATE item SET n = n + 1000 WHERE id = 1")
        self.expect("SELECT id, n FROM item ORDER BY id", (1, 1120), (3, 7))
        self.expect("SELECT id FROM part", (1,))
        done = self.cluster.plan(self.text("shadow"))
        self.assertIn("can only start in shadow mode", done.stdout + done.stderr)

    def test_short_sqlite(self):
        self.start(Sqlite(self, "b"))
        self.take_over()

    def test_mariadb_with_a_migration(self):
        self.start(Mariadb(self).database("b"))
        self.copy("ALTER TABLE item ADD note integer; UPDATE item SET note = id")
        self.take_over()
        self.b.sql("UPDATE item SET note = 9 WHERE id = 3")
        self.expect("SELECT note FROM item ORDER BY id", (1,), (9,))

    def test_cut_over_follows_the_authority(self):
        self.start(Sqlite(self, "b"))
        self.a.sql("UPDATE item SET n = 1 WHERE id = 1; INSERT INTO item VALUES (4, 4)")
        self.b.sql("UPDATE item SET n = 2 WHERE id = 2; INSERT INTO item VALUES (5, 5)")
        live = self.text("live, initial: { authority: b }")
        plan = " ".join(self.cluster.plan(live).stdout.split())
        self.assertIn("rows in a will be overwritten to match b", plan)
        self.assertNotIn("to match a", plan)
        self.cluster.apply(live)
        self.expect("SELECT id, n FROM item ORDER BY id", (1, 0), (2, 2), (3, 0), (4, 4), (5, 5))

    def test_cut_over_waits_for_the_captures(self):
        self.start(Sqlite(self, "b"))
        sender = int(self.a.value("SELECT active_pid FROM pg_replication_slots"))
        os.kill(sender, signal.SIGSTOP)
        try:
            self.copy("UPDATE item SET n = n + 100")
            done = self.cluster.run("config", "apply", "--yes", "-f", "-", stdin=self.text("live"))
        finally:
            os.kill(sender, signal.SIGCONT)
        self.assertIn("has not caught up", " ".join((done.stdout + done.stderr).split()))
        self.assertEqual(self.cluster.ctl("sync", "list")["result"][0]["mode"], "shadow")
        self.cluster.apply(self.text("live"))
        self.a.sql("UPDATE item SET n = n + 1")
        self.expect("SELECT DISTINCT n FROM item", (101,))

    def test_setup_leaves_key_generators_alone(self):
        server = Mariadb(self)
        self.a, self.b = server.database("a"), server.database("b")
        self.copy("CREATE TABLE item (id int AUTO_INCREMENT PRIMARY KEY, n int)")
        cluster = Cluster(self)

        def script(mode):
            return cluster.run("connection", "setup", "b", "--sql", "-f", "-", stdin=self.text(mode)).stdout

        self.assertRegex(script("live"), "(?m)^CALL .* AUTO_INCREMENT")
        self.assertNotRegex(script("shadow"), "(?m)^CALL .* AUTO_INCREMENT")

    def test_lost_slot(self):
        self.start(Sqlite(self, "b"))
        self.cluster.kill("n1")
        wait_until(lambda: not self.a.sql("SELECT 1 FROM pg_replication_slots WHERE active"))
        self.a.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
        self.cluster.start("n1")
        self.take_over()


if __name__ == "__main__":
    main()
