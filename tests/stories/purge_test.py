"""A purge on three nodes: state snapshots, restarts and continued replication."""

from harness import Cluster, Sqlite, Story, main, wait_until
from harness.disk import contains

TABLES = "item", "idle", "first", "second"
ITEMS = "SELECT id FROM item ORDER BY id"


class Purge(Story):
    def define(self, removable, *flags):
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n  b: {self.b.connection()}\n"
            "syncs:\n  s: { between: [a, b], tables: [item, idle], reconcile: off }\n" +
            "".join(f"  {name}: {{ from: a, to: b, tables: [{name}] }}\n" for name in removable),
            *flags)

    def files_with(self, marker, names):
        try:
            return [str(path.relative_to(self.dir)) for name in names
                    for path in (self.dir / name).rglob("*")
                    if path.is_file() and contains(path, marker)]
        except FileNotFoundError as replaced:
            return [replaced.filename]

    def is_purging(self):
        return self.cluster.ctl("status")["summary"]["retention"]["purging"]

    def write_both_sides(self):
        for side in self.a, self.b:
            self.items.append((str(len(self.items)),))
            side.sql(f"INSERT INTO item VALUES ({self.items[-1][0]}, '')")

    def check_replication(self):
        self.write_both_sides()
        for side in self.a, self.b:
            self.wait_equal(lambda: side.sql(ITEMS), self.items)

    def test_a_node_behind_the_purge_gets_a_snapshot_that_is_purged_later(self):
        self.a, self.b, self.items = Sqlite(self, "a"), Sqlite(self, "b"), []
        for table in TABLES:
            self.a.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, v text)")
            self.b.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, v text CHECK (v = ''))")
        self.cluster = cluster = Cluster(self, 3, "limits: { log: 64MiB, state: 64MiB }")
        self.define(["first", "second"])
        for table in "first", "second":
            self.a.sql(f"INSERT INTO {table} VALUES (1, 'marker-{table}')")
        self.wait_equal(lambda: len(cluster.dead_letters()), 2)
        self.check_replication()
        cluster.ctl("sync", "pause", "s", "--table", "idle", "--yes")
        wait_until(lambda: "n3/state/data.mdb" in self.files_with("marker-first", ["n3"]))
        cluster.kill("n3")
        cluster.wait_ready()
        self.check_replication()

        # Neither idle tasks nor a paused table without changes hold it back.
        self.define(["second"], "--prune", "--purge")
        self.wait_equal(lambda: self.files_with("marker-first", ["n1", "n2"]), [])
        self.assertTrue(self.is_purging())
        for name in "n1", "n2":  # They still have the entries in memory.
            cluster.restart(name)
        cluster.start("n3")
        wait_until(lambda: not self.is_purging(), "the first purge")
        self.assertIn("event=image_install", cluster.logs())
        self.assertEqual(self.files_with("marker-first", cluster.names), [])
        self.assertIn("/images/", str(self.files_with("marker-second", cluster.names)))

        (self.dir / "n3/incoming/image").write_text("an abandoned transfer of marker-second")
        obstacle = self.dir / "n2/state/compact.mdb"
        obstacle.mkdir()
        self.define([], "--prune", "--purge")
        wait_until(lambda: "compact.mdb: Is a directory" in cluster.run("status", node="n1").stdout,
                   "status to name the problem of n2")
        obstacle.rmdir()
        wait_until(lambda: self.write_both_sides() or not self.is_purging(), "the second purge")
        self.assertEqual(self.files_with("marker-second", cluster.names), [])
        cluster.restart_owner("s/b/apply")
        cluster.ctl("sync", "resume", "s", "--table", "idle")
        self.a.sql("INSERT INTO idle VALUES (1, '')")
        self.wait_equal(lambda: self.b.sql("SELECT id FROM idle"), [("1",)])
        self.check_replication()
        self.assertNotRegex(cluster.logs(), "gap_healed|copy_mended|log_short")


if __name__ == "__main__":
    main()
