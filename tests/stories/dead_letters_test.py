"""Replays of dead letters."""

from harness import Cluster, Sqlite, Story, main, wait_until


class DeadLetters(Story):
    def test_a_removed_tables_dead_letter_is_not_reported_as_replayed(self):
        src, dst = Sqlite(self, "src"), Sqlite(self, "dst")
        for side, check in (src, ""), (dst, " CHECK (n > 0)"):
            side.sql(f"CREATE TABLE t (id integer PRIMARY KEY, n integer{check});"
                     "CREATE TABLE u (id integer PRIMARY KEY)")
        src.sql("INSERT INTO t VALUES (4711, 0)")
        cluster = Cluster(self)
        definition = (
            f"synod: 1\nconnections:\n  src: {src.connection()}\n"
            f"  dst: {dst.connection()}\n"
            "syncs:\n  s: { from: src, to: dst, tables: [%s] }\n")
        cluster.apply(definition % "t, u")
        wait_until(lambda: "4711" in cluster.run("dlq", "list").stdout, "the dead letter")
        cluster.apply(definition % "u", "--prune")

        one = cluster.run("dlq", "replay", "1", "--yes")
        every = cluster.run("dlq", "replay", "--all", "--yes")

        self.assertIn("its table was removed from the sync", one.stderr)
        self.assertNotEqual(one.returncode, 0)
        self.assertIn("no dead letters that can be replayed", every.stderr)
        self.assertIn("4711", cluster.run("dlq", "list").stdout)
        self.assertEqual(cluster.run("dlq", "discard", "1", "--yes").returncode, 0)

    def test_one_replay_writes_chains_of_different_lengths(self):
        def rows(side):
            return side.value("SELECT group_concat(n) FROM (SELECT n FROM t ORDER BY n)")

        def n_letters():
            return len(cluster.run("dlq", "list", "--all", "-o", "name").stdout.split())

        src, dst = Sqlite(self, "src"), Sqlite(self, "dst")
        for side in src, dst:
            side.sql("CREATE TABLE t (n integer)")
        dst.sql("CREATE TABLE allowed (n integer); CREATE TRIGGER closed BEFORE INSERT ON t "
                "WHEN new.n > 0 AND NOT EXISTS (SELECT 1 FROM allowed) "
                "BEGIN SELECT raise(ABORT, 'closed'); END")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection()}\n"
                      "syncs:\n  s: { from: src, to: dst, tables: [t] }\n")
        src.sql("INSERT INTO t VALUES (0)")
        self.wait_equal(lambda: rows(dst), "0")
        # Without a key, identical rows form a chain, and each of them is replayed.
        values = [n for n in (3, 1, 5, 2, 4) for _ in range(n)]
        src.sql(";".join(f"INSERT INTO t VALUES ({n})" for n in values))
        self.wait_equal(n_letters, len(values))

        dst.sql("INSERT INTO allowed VALUES (1)")
        cluster.ctl("dlq", "replay", "--all", "--yes")

        self.wait_equal(n_letters, 0)
        self.assertEqual(rows(dst), rows(src))


if __name__ == "__main__":
    main()
