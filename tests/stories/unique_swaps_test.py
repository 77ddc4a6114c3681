"""A valid history of unique values reaches an equal target without dead letters."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

ITEMS, TRANSACTIONS, SPARE = 30, 600, 0
STATE = "SELECT id, pos, sold, (SELECT count(*) FROM sale) FROM item ORDER BY id"


class UniqueSwaps(Story):
    def rotate(self, pos, is_deferred):
        """Passes positions around among a few rows, and returns the SQL."""
        ring = self.random.sample(sorted(pos), self.random.randint(2, 4))
        steps = [(row, pos[ring[i - 1]]) for i, row in enumerate(ring)]
        pos.update(steps)
        if not is_deferred:
            steps.insert(0, (ring[-1], SPARE))
        return "".join(f"UPDATE item SET pos = {to} WHERE id = {row};" for row, to in steps)

    def replicate(self, src, dst, sync="from: src, to: dst", deferral="", **dst_options):
        # The CHECK leaves no room for a temporary value of Synod's own.
        for side in src, dst:
            side.sql(f"CREATE TABLE item (id integer PRIMARY KEY, pos integer NOT NULL UNIQUE "
                     f"{deferral}, sold integer, CHECK (pos BETWEEN {SPARE} AND {ITEMS}));"
                     "CREATE TABLE sale (id integer PRIMARY KEY)")
        pos = {row: row for row in range(1, ITEMS + 1)}
        sold = dict.fromkeys(pos, 0)

        def state():
            return [tuple(map(str, (row, pos[row], sold[row], sum(sold.values())))) for row in pos]

        src.sql("INSERT INTO item VALUES " + ", ".join(f"({row}, {row}, 0)" for row in pos))
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  src: {src.connection()}\n"
                      f"  dst: {dst.connection(**dst_options)}\n"
                      f"syncs:\n  s: {{ {sync}, tables: [item, sale] }}\n")
        self.wait_equal(lambda: dst.sql(STATE), state(), "the initial load")
        cluster.ctl("sync", "pause", "s", "--yes")
        history = [state()]
        for sale in range(TRANSACTIONS):
            if sale == TRANSACTIONS - 50:
                cluster.ctl("sync", "resume", "s")
            swap = self.rotate(pos, deferral) if self.random.random() < 0.2 else ""
            row = self.random.choice(sorted(pos))
            sold[row] += 1
            src.sql(f"BEGIN; {swap} UPDATE item SET sold = sold + 1 WHERE id = {row};"
                    f"INSERT INTO sale VALUES ({sale}); COMMIT")
            history.append(state())

        seen = []
        wait_until(lambda: seen.append(dst.sql(STATE)) or seen[-1] not in history[:-1],
                   "the backlog")
        self.assertEqual(seen[-1], history[-1], "a reader saw part of a transaction")
        self.assertNotIn("dead_letter", str(cluster.ctl("events", "-n", "500")["result"]))

    def pair(self, server):
        return server.database("src"), server.database("dst")

    def test_short_postgres(self):
        self.replicate(*self.pair(Postgres(self)))

    def test_several_sessions(self):
        self.replicate(Sqlite(self, "src"), Postgres(self).database("dst"), apply_sessions=4)

    def test_bidirectional(self):
        self.replicate(*self.pair(Postgres(self)), "between: [src, dst]")

    def test_net_batches(self):
        self.replicate(*self.pair(Postgres(self)), "from: src, to: dst, batch_every: 1s")

    def test_deferred_constraint(self):
        self.replicate(*self.pair(Postgres(self)), deferral="DEFERRABLE INITIALLY DEFERRED")

    def test_mariadb(self):
        self.replicate(*self.pair(Mariadb(self)))

    def test_mariadb_bidirectional(self):
        self.replicate(Sqlite(self, "src"), Mariadb(self).database("dst"), "between: [src, dst]")

    def test_sqlite(self):
        self.replicate(Sqlite(self, "src"), Sqlite(self, "dst"))


if __name__ == "__main__":
    main()
