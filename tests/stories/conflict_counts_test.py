"""The conflict counts of each sync when the journal is long, and after a table is dropped."""

from harness import Cluster, Sqlite, Story, main, wait_until

MANY = 10050


class ConflictCounts(Story):
    def test_short_an_open_conflict_shows_after_many_resolved_ones(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE item (id integer PRIMARY KEY, v text);"
                     "CREATE TABLE deal (id integer PRIMARY KEY, v text)")
        cluster = Cluster(self)
        deals = (f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\nsyncs:\n"
                 "  deals: { between: [a, b], tables: [deal], conflicts: { default: queue } }\n")
        cluster.apply(deals + "  items: { between: [a, b], tables: [item] }\n")
        for sync in "deals", "items":
            cluster.ctl("sync", "pause", sync, "--yes")
        wait_until(lambda: all(task["state"] == "paused" for task in cluster.tasks()
                               if task["name"].endswith("/apply")), "the pause")

        def counts():
            return {sync["name"]: (sync["conflicts"], sync["conflicts_open"])
                    for sync in cluster.ctl("sync", "list")["result"]}

        for side in a, b:
            side.sql(f"WITH RECURSIVE n(i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT {MANY}) "
                     f"INSERT INTO item SELECT i, '{side.name}' FROM n;"
                     f"INSERT INTO deal VALUES (1, '{side.name}'), (2, '{side.name}')")
        self.wait_equal(counts, {"items": (MANY, 0), "deals": (2, 2)})
        for sync in "deals", "items":
            cluster.ctl("sync", "resume", sync)
        cluster.ctl("conflict", "resolve", MANY + 1, "--pick", "a", "--yes")
        self.wait_equal(counts, {"items": (MANY, 0), "deals": (2, 1)})
        cluster.apply(deals, "--prune")
        self.wait_equal(counts, {"deals": (2, 1)})

    def test_short_a_reload_or_a_removal_keeps_the_values_of_an_open_conflict(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in a, b:
            for table in "deal", "item":
                side.sql(f"CREATE TABLE {table} "
                         "(id integer PRIMARY KEY, n integer NOT NULL UNIQUE, note text)")
        cluster = Cluster(self)

        def apply(tables):
            cluster.apply(
                f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\nsyncs:\n"
                f"  s: {{ between: [a, b], tables: {tables}, conflicts: {{ default: queue }} }}\n",
                "--prune")

        def states():
            return {conflict["table"]: conflict["state"]
                    for conflict in cluster.ctl("conflict", "list")["result"]}

        apply("[deal, item]")
        cluster.ctl("sync", "pause", "s", "--yes")
        wait_until(lambda: all(task["state"] == "paused" for task in cluster.tasks()
                               if task["name"].endswith("/apply")), "the pause")
        for side in a, b:
            for table in "deal", "item":
                side.sql(f"INSERT INTO {table} VALUES (1, 1, 'from {side.name}')")
        self.wait_equal(states, {"deal": "open", "item": "open"})
        cluster.ctl("sync", "resume", "s")
        wait_until(lambda: a.sql("SELECT * FROM deal") == b.sql("SELECT * FROM deal"), "equal rows")
        apply("[{ table: deal, key: n }]")
        self.wait_equal(states, {"deal": "resolved", "item": "resolved"})
        for number in 1, 2:
            shown = str(cluster.ctl("conflict", "show", number))
            for text in "note", "from a", "from b", "revision 2":
                self.assertIn(text, shown)
        self.assertEqual(cluster.ctl("sync", "list")["result"][0]["conflicts_open"], 0)


if __name__ == "__main__":
    main()
