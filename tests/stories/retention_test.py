"""Maximum ages and `--purge`, checked by searching the nodes' files for markers."""

import link_commands_test
from harness import Cluster, Sqlite, Story, main, wait_until
from harness.disk import contains

TABLE = "CREATE TABLE {} (id integer PRIMARY KEY, v text {});"


class Retention(Story):
    def files_with(self, marker):
        """Starts over if a purge replaces a file during the search."""
        while True:
            try:
                return [str(path.relative_to(self.dir)) for name in self.cluster.names
                        for path in (self.dir / name).rglob("*")
                        if path.is_file() and contains(path, marker)]
            except FileNotFoundError:
                continue

    def wait_gone(self, *markers):
        for marker in markers:
            self.wait_equal(lambda: self.files_with(marker), [], f"{marker} to leave the disks")

    def retention(self):
        return self.cluster.ctl("status")["summary"]["retention"]

    def wait_holders(self, *expected):
        self.wait_equal(lambda: {(holder["kind"], holder["about"])
                                 for holder in self.retention()["holders"]}, set(expected))

    def pause(self, sync):
        self.cluster.ctl("sync", "pause", sync, "--yes")
        wait_until(lambda: all(task["state"] == "paused" for task in self.cluster.tasks()
                               if task["name"].startswith(sync + "/")), "the pause")

    def conflicts(self):
        return {c["table"]: c["id"] for c in self.cluster.ctl("conflict", "list")["result"]}

    def start(self, size):
        """Plants markers in two conflicts, a dead letter and the repair journal."""
        self.a, self.b, self.c = a, b, c = [Sqlite(self, name) for name in "abc"]
        for side in a, b:
            side.sql(TABLE.format("item", "") + TABLE.format("deal", ""))
        a.sql(TABLE.format("note", "") + "INSERT INTO note VALUES (1, 'loaded')")
        c.sql(TABLE.format("note", "CHECK (v NOT LIKE 'bad%')") +
              "INSERT INTO note VALUES (1, 'marker-overwritten')")
        self.cluster = Cluster(self, size)
        self.deals = ("synod: 1\nconnections:\n" +
                      "".join(f"  {side.name}: {side.connection()}\n" for side in (a, b, c)) +
                      "syncs:\n  deals: { between: [a, b], tables: [deal], conflicts: { default: queue } }\n")
        self.items = "  items: { between: [a, b], tables: [item] }\n"
        # A scheduled verification would record the rejected row's key, which is another holder.
        self.cluster.apply(self.deals + self.items +
                           "  notes: { from: a, to: c, tables: [note], reconcile: off }\n")
        for table in "deal", "item":
            self.pause(table + "s")
            for side in a, b:
                side.sql(f"INSERT INTO {table} VALUES (1, 'marker-{table}-{side.name}')")
            wait_until(lambda: table in self.conflicts(), "the conflict")
            self.cluster.ctl("sync", "resume", table + "s")
        a.sql("INSERT INTO note VALUES (2, 'bad-marker')")
        wait_until(self.cluster.dead_letters, "the dead letter")
        for marker in "marker-overwritten", "marker-item", "marker-deal", "bad-marker":
            self.assertTrue(self.files_with(marker), marker)

    def test_old_data_leaves_all_nodes_unless_it_is_needed(self):
        self.start(3)
        cluster = self.cluster
        self.assertIsNone(self.retention()["log_age_s"])
        for arguments in ("age", "2s"), ("age", "0s", "-y"), ("log-age", "1GiB", "-y"), ("age",):
            self.assertEqual(cluster.run("limit", "set", *arguments).returncode, 2, arguments)
        down = cluster.ctl("status")["summary"]["leader"]
        ages = cluster.ctl("limit", "set", "age", "2s", "--yes")["summary"]["retention"]
        self.assertEqual([ages[name + "_age_s"] for name in ("log", "journal", "dlq")], [2] * 3)
        cluster.kill(down)
        needed = ("conflicts", "sync deals"), ("dead_letters", "sync notes")
        self.wait_holders(*needed, ("node", "node " + down))
        cluster.start(down)
        self.wait_gone("marker-overwritten", "marker-item")
        self.assertEqual(list(self.conflicts()), ["deal"])
        self.assertIn("1 dead letter holds data older than dlq-age\nnext     synodctl dlq list notes",
                      cluster.run("status").stdout)
        self.assertIn('synod_retention_holders{kind="conflicts"} 1', cluster.run("metrics").stdout)

        self.pause("notes")
        self.a.sql("INSERT INTO note VALUES (3, 'marker-undelivered')")
        self.wait_holders(*needed, ("task", "sync notes"))
        self.assertIn("synodctl sync resume notes", [h["next"] for h in self.retention()["holders"]])
        cluster.ctl("sync", "resume", "notes")
        self.wait_equal(lambda: self.c.sql("SELECT v FROM note WHERE id = 3"), [("marker-undelivered",)])
        cluster.ctl("conflict", "resolve", self.conflicts()["deal"], "--pick", "a", "--yes")
        self.a.sql("DELETE FROM note WHERE id = 2")
        self.wait_holders()
        self.wait_gone("marker-undelivered", "marker-deal", "bad-marker")
        for side in self.a, self.b:
            self.assertEqual(side.sql("SELECT v FROM deal"), [("marker-deal-a",)])

        # Each pass is an entry, so the log grows only if the purges have stopped.
        wait_until(lambda: cluster.run("log", "tail", "-n", 5000).stdout.count("expiry") > 10,
                   "the idle cluster to stop purging")
        self.assertIsNone(cluster.ctl("limit", "reset", "age")["summary"]["retention"]["log_age_s"])

    def test_short_purge_covers_this_removal_and_an_earlier_one(self):
        self.start(1)
        cluster = self.cluster
        markers = "marker-overwritten", "marker-item", "bad-marker"

        def shown():
            rows = str(cluster.ctl("log", "rows", "-n", 1000))
            return rows + "".join(cluster.run(*command.split()).stdout for command in (
                "conflict export", "log tail -n 1000", "history --table item --key 1"))

        cluster.apply(self.deals + self.items, "--prune")
        self.pause("deals")
        self.a.sql("INSERT INTO deal VALUES (2, 'undelivered')")
        self.assertIn("bad-marker", shown())
        self.assertTrue(cluster.ctl("reconcile", "journal")["result"])
        plain, purging = (cluster.ctl("config", "plan", "-f", "-", "--prune", *flags, stdin=self.deals)
                          for flags in ((), ("--purge",)))
        self.assertIn("every sync loses its earlier history", str(purging))
        self.assertNotEqual(plain["summary"]["plan"], purging["summary"]["plan"])

        cluster.apply(self.deals, "--prune", "--purge", wait=False)
        cluster.ctl("backup", "create", self.dir / "backup")
        self.assertFalse(cluster.ctl("reconcile", "journal")["result"])
        text = shown()
        for marker in *markers, "marker-deal":
            self.assertEqual((marker in text, contains(self.dir / "backup", marker)),
                             (marker not in markers,) * 2, marker)
        self.wait_holders(("task", "sync deals"))
        cluster.ctl("sync", "resume", "deals")
        wait_until(lambda: not self.retention()["purging"], "the purge")
        self.assertEqual([self.files_with(marker) for marker in markers], [[]] * 3)
        self.assertEqual(self.b.sql("SELECT v FROM deal WHERE id = 2"), [("undelivered",)])

    def test_link_values_expire_and_a_purge_deletes_the_id_map(self):
        api, db = link_commands_test.Firms(self), Sqlite(self, "db")
        api.add({"name": "A", "note": "marker-replaced"})
        api.add({"name": "B", "note": "marker-kept"})
        db.sql("CREATE TABLE item (id text NOT NULL PRIMARY KEY, name text, note text);"
               "INSERT INTO item VALUES ('marker-key', 'A', 'ours'), ('b', 'B', NULL)")
        self.cluster = Cluster(self)
        head = f"synod: 1\nconnections:\n  db: {db.connection()}\n  api: {api.connection(match=['name'])}\n"
        self.cluster.apply(head + "syncs:\n  s: { from: db, to: api, "
                           "tables: [{ table: item, key: { db: id, api: code } }] }\n")
        self.wait_equal(lambda: api.column("note"), ["ours", "marker-kept"])
        wait_until(lambda: any("state" in path for path in self.files_with("marker-replaced")))
        self.cluster.ctl("limit", "set", "age", "1s", "--yes")
        self.wait_gone("marker-replaced", "marker-kept")
        db.sql("UPDATE item SET name = 'C' WHERE id = 'b'")
        self.wait_equal(lambda: api.column("name"), ["A", "C"])
        self.assertEqual(api.column("note"), ["ours", "marker-kept"])

        self.cluster.ctl("limit", "reset", "age")
        self.cluster.apply(head, "--prune", wait=False)
        self.assertTrue(self.files_with("marker-key"))
        self.cluster.apply(head, "--purge", wait=False)
        self.wait_gone("marker-key")


if __name__ == "__main__":
    main()
