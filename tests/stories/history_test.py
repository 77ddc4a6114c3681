"""`history`, `sync tap` and `config plan --replay` on real databases."""

import json
import os
import subprocess

from harness import (Cluster, Mariadb, Postgres, Sqlite, Story, main,
                     wait_until)
from harness.cluster import SYNODCTL


def definition(connections, syncs):
    lines = "".join(f"  {name}: {database.connection()}\n"
                    for name, database in connections.items())
    return f"synod: 1\nconnections:\n{lines}syncs:\n{syncs}"


class Tap:
    """A running `sync tap -o jsonl`, which ends with the case."""

    def __init__(self, story, *args, node="n1"):
        self.path = story.dir / f"tap-{story.random.random()}.out"
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(
                [SYNODCTL, "sync", "tap", *args, "-o", "jsonl"], text=True,
                stdout=out, stderr=subprocess.PIPE, stdin=subprocess.DEVNULL,
                env={**os.environ, "SYNODCTL_CONTEXT": "",
                     "SYNODCTL_ENDPOINT": f"ipc://{story.dir}/{node}.sock"})
        story.addCleanup(self.process.communicate)
        story.addCleanup(self.process.kill)
        story.assertIn("from now on", self.process.stderr.readline())

    def lines(self):
        return [json.loads(line)
                for line in self.path.read_text().split("\n")[:-1]]

    def wait(self, count):
        wait_until(lambda: len(self.lines()) >= count, f"{count} tapped changes")
        return self.lines()


class History(Story):
    def start(self, connections, syncs, size=1):
        self.connections = connections
        self.cluster = Cluster(self, size)
        self.apply(syncs)
        wait_until(lambda: self.history("item", 0)["summary"]["earliest"],
                   "the initial load to end")

    def apply(self, syncs):
        self.cluster.apply(definition(self.connections, syncs))

    def arrive(self, database, query, expected):
        self.wait_equal(lambda: database.value(query), expected, query)

    def history(self, table, key, *flags):
        return self.cluster.ctl("history", "--table", table, "--key", key, *flags)

    def events(self, table, key, *flags):
        return [(row["event"], row["connection"], row["changes"])
                for row in self.history(table, key, *flags)["result"]]

    def pair(self, table, replica=None, rows=""):
        server = Postgres(self)
        self.src, self.dst = server.database("src"), server.database("dst")
        self.src.sql(f"{table}; {rows}")
        self.dst.sql(replica or table)
        return {"src": self.src, "dst": self.dst}

    def test_short_a_row_of_a_replica(self):
        table = ("CREATE TABLE item (id int, region text, price int, mail text, "
                 "PRIMARY KEY (id, region))")
        sync = ("  shop: { from: src, to: dst, tables: [{ table: item, fields: "
                "[all, { column: mail, to_dst: sha256(v) }] }] }\n")
        self.start(self.pair(
            table, f"{table}; ALTER TABLE item ADD CHECK (price < 100)",
            "INSERT INTO item VALUES (7, 'EU', 1, 'a@x'), (7, 'US', 5, NULL)"),
            sync)
        price = "SELECT price FROM item WHERE id = 7 AND region = 'EU'"
        change = "UPDATE item SET {} WHERE id = 7 AND region = 'EU'".format
        self.arrive(self.dst, price, "1")
        self.src.sql(change("price = 2, mail = 'b@x'"))
        self.src.sql(change("price = 200"))
        letter, = wait_until(self.cluster.dead_letters)
        life = self.history("item", "7 EU")
        self.assertNotIn("@x", json.dumps(life))
        self.assertTrue(life["summary"]["earliest"])
        self.assertEqual(life["result"][-1]["dead_letter"], letter["id"])
        self.assertIn("item_price_check", life["result"][-1]["note"])
        self.src.sql(change("price = 3"))
        self.arrive(self.dst, price, "3")
        self.src.sql(change("id = 8") + "; TRUNCATE item")
        self.arrive(self.dst, "SELECT count(*) FROM item", "0")
        events = self.events("item", "id=7 region=EU")
        self.assertEqual([e for e in events if e[1] == "src"], [
            ("load", "src", ["price: 1", "mail: (withheld)"]),
            ("update", "src", ["price: 1 -> 2", "mail: (withheld) -> (withheld)"]),
            ("update", "src", ["price: 2 -> 200"]),
            ("update", "src", ["price: 200 -> 3"]),
            ("delete", "src", ["price: was 3", "mail: was (withheld)"])])
        self.assertIn("replay", [event for event, _, _ in events])
        self.assertEqual([event for event, _, _ in self.events("item", "8 EU")],
                         ["insert", "truncate"])
        newest = self.history("item", "7 US", "-n", 1)
        self.assertEqual((newest["summary"]["omitted"], len(newest["result"])),
                         (1, 1))
        self.assertIn("no event", self.cluster.run(
            "history", "--table", "item", "--key", "9").stderr)
        self.assertIn("no sync has a table", self.cluster.run(
            "history", "--table", "itme", "--key", "9").stderr)

        self.connections["copy"] = Sqlite(self, "copy")
        self.connections["copy"].sql(table)
        self.apply(sync + "  copy: { from: src, to: copy, tables: [item] }\n")
        self.assertIn("--sync", self.cluster.run(
            "history", "--table", "item", "--key", "7 EU").stderr)
        self.assertEqual(self.events("item", "7 EU", "--sync", "shop"), events)

    def test_conflicts_of_three_databases(self):
        sides = {"pg": Postgres(self).database("shop"),
                 "my": Mariadb(self).database("shop"),
                 "lite": Sqlite(self, "shop")}
        for database in sides.values():
            database.sql("CREATE TABLE item (id bigint PRIMARY KEY, n bigint)")
        pg, my, lite = sides.values()
        sync = ("  shop: {{ between: [pg, my, lite], tables: [item], "
                "conflicts: {{ default: {} }} }}\n").format
        self.start(sides, sync("{ prefer: pg }"), size=3)
        n = "SELECT n FROM item"
        lite.sql("INSERT INTO item VALUES (1, 1)")
        self.arrive(pg, n, "1")
        self.arrive(my, n, "1")
        tap = Tap(self, "shop", node="n2")
        self.cluster.ctl("sync", "pause", "shop", "-y")
        wait_until(lambda: all(task["state"] == "paused"
                               for task in self.cluster.tasks()
                               if task["name"].endswith("/apply")))
        pg.sql("UPDATE item SET n = 2")
        self.assertEqual(tap.wait(1)[0]["results"],
                         ["my: pending", "lite: pending"])
        my.sql("UPDATE item SET n = 3")
        self.assertEqual(tap.wait(2)[1]["results"],
                         ["pg: lost conflict 1", "lite: lost conflict 1"])
        self.cluster.ctl("sync", "resume", "shop", "-y")
        self.arrive(my, n, "2")
        self.arrive(lite, n, "2")

        # The ledger's decision must outlast the entries that tasks may reread.
        for _ in range(2):
            self.cluster.ctl("log", "append", "-", stdin="x\n" * 5000)
            lite.sql("INSERT INTO item SELECT max(id) + 1, 0 FROM item")
            self.arrive(pg, "SELECT count(*) FROM item",
                        lite.value("SELECT count(*) FROM item"))
        self.cluster.restart("n1")
        lite.sql("UPDATE item SET n = 4 WHERE id = 1")
        self.wait_equal(lambda: self.events("item", 1), [
            ("insert", "lite", ["n: 1"]), ("update", "pg", ["n: 1 -> 2"]),
            ("update", "my", ["n: 2 -> 3"]), ("conflict", None, []),
            ("update", "lite", ["n: 2 -> 4"])])
        lost, conflict = self.history("item", 1)["result"][2:4]
        self.assertIn("not replicated", lost["note"])
        self.assertEqual((conflict["conflict"], conflict["rule"]), (1, "prefer"))
        self.assertIn("pg won over my", conflict["note"])

        replay = self.cluster.ctl(
            "config", "plan", "-f", "-", "--replay", "1h",
            stdin=definition(sides, sync("{ prefer: my }")))["summary"]
        self.assertEqual([(c["id"], c["becomes"])
                          for c in replay["replay_conflicts"]],
                         [(1, "prefer: my")])

    def test_history_true_brings_a_large_table_into_the_log(self):
        sync = "  shop: {{ from: src, to: dst, tables: [item], history: {} }}\n"
        self.start(self.pair(
            "CREATE TABLE item (id int PRIMARY KEY, n int, pad text)",
            rows="INSERT INTO item SELECT i, 0, repeat('x', 1000) "
                 "FROM generate_series(1, 12000) i; ANALYZE item"),
            sync.format("false"))
        self.arrive(self.dst, "SELECT count(*) FROM item", "12000")
        wait_until(lambda: "bypassed" in "".join(
            self.history("item", 9000)["summary"]["notes"]))
        self.assertEqual(self.events("item", 9000), [])
        self.apply(sync.format("true"))
        self.wait_equal(lambda: self.history("item", 9000)["summary"]["notes"], [])
        self.src.sql("UPDATE item SET n = 1 WHERE id = 9000")
        self.wait_equal(lambda: self.events("item", 9000)[1:],
                        [("update", "src", ["n: 0 -> 1"])])

    def test_a_lost_slot_and_a_new_table_id(self):
        sync = "  shop: {{ from: src, to: dst, tables: [{}] }}\n".format
        self.start(self.pair("CREATE TABLE item (id int PRIMARY KEY, n int)",
                             rows="INSERT INTO item VALUES (1, 1)"), sync("item"))
        n = "SELECT n FROM item"
        self.arrive(self.dst, n, "1")
        self.cluster.kill("n1")
        wait_until(lambda: self.src.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"))
        self.src.sql("UPDATE item SET n = 2")
        self.cluster.start("n1")
        self.arrive(self.dst, n, "2")
        self.cluster.wait_running()
        self.apply(sync("{ table: item, where: { src: id < 9 } }"))
        self.src.sql("UPDATE item SET n = 3")
        self.arrive(self.dst, n, "3")
        self.assertEqual(self.events("item", 1)[:2], [
            ("load", "src", ["n: 1"]), ("resync", "src", ["n: 1 -> 2"])])
        self.assertEqual(self.events("item", 1)[-1][2], ["n: 2 -> 3"])

        def gaps():
            missed, reloaded = self.history("item", 1)["summary"]["notes"]
            self.assertIn("may have been missed", missed)
            self.assertIn("compared again", reloaded)
            return "until now" not in missed + reloaded
        wait_until(gaps)

    def test_restores_are_part_of_a_history(self):
        table = "CREATE TABLE {} (id int PRIMARY KEY, n int)".format
        self.start(self.pair(f"{table('item')}; {table('tag')}"),
                   "  both: { between: [src, dst], tables: [item] }\n"
                   "  copy: { from: src, to: dst, tables: [tag] }\n")
        for name in ("item", "tag"):
            n = f"SELECT n FROM {name}"
            wait_until(lambda: self.history(name, 1)["summary"]["earliest"])
            self.src.sql(f"INSERT INTO {name} VALUES (1, 1)")
            self.arrive(self.dst, n, "1")
            at = self.history(name, 1)["result"][0]["time"]
            self.src.sql(f"UPDATE {name} SET n = 2")
            self.arrive(self.dst, n, "2")
            self.cluster.ctl("restore", "--table", name, "--at", at, "-y")
            rows = self.history(name, 1)["result"][2:]
            restore, = (row for row in rows if row["event"] == "restore")
            self.assertIn(f"restore {restore['repair']} to ", restore["note"])
            self.assertIn(["n: 2 -> 1"], [row["changes"] for row in rows])
            self.cluster.ctl("reconcile", "undo", restore["repair"], "-y")
            self.arrive(self.dst, n, "2")
            self.wait_equal(lambda: [
                event for event, _, _ in self.events(name, 1)
                if event in ("restore", "undo")], ["restore", "undo"])

    def test_a_row_that_moves_between_sites(self):
        sides = {name: Sqlite(self, name) for name in ("hub", "one", "two")}
        for database in sides.values():
            database.sql("CREATE TABLE item (id bigint PRIMARY KEY, shop bigint)")
        self.start(sides, """\
  shop:
    between: [hub, one, two]
    tables: [{ table: item, holds: { one: shop = 1, two: shop = 2 } }]
""")
        tap = Tap(self, "shop")
        for count, (shop, results) in enumerate((
                (3, ["one: filtered", "two: filtered"]),
                (1, ["one: applied", "two: filtered"]),
                (2, ["one: removed", "two: applied"]),
                (4, ["one: filtered", "two: removed"])), 1):
            sides["hub"].sql(f"REPLACE INTO item VALUES (7, {shop})")
            self.assertEqual(tap.wait(count)[-1]["results"], results)
        self.assertEqual([changes for _, _, changes in self.events("item", 7)], [
            ["shop: 3"], ["shop: 3 -> 1"], ["shop: 1 -> 2"], ["shop: 2 -> 4"]])

    def test_tap_shows_each_result(self):
        tables = ("CREATE TABLE item (id int PRIMARY KEY, n int{}); "
                  "CREATE TABLE tag (id int PRIMARY KEY)").format
        sync = ("  shop: {{ from: src, to: dst, {} "
                "tables: [item, {{ table: tag, deletes: keep }}] }}\n").format
        self.start(self.pair(tables(""), tables(" CHECK (n < 100)")), sync(""))
        tap = Tap(self, "shop")
        one = Tap(self, "shop", "--table", "item", "--key", "2", "-n", "1")
        self.src.sql("INSERT INTO item VALUES (1, 1), (2, 200); "
                     "INSERT INTO tag VALUES (2); DELETE FROM tag")
        letter, = wait_until(self.cluster.dead_letters)
        refused = [f"dst: dead letter {letter['id']}"]
        self.assertEqual(
            [(line["key"], line["changes"], line["results"])
             for line in tap.wait(4)],
            [("id=1", ["n: 1"], ["dst: applied"]), ("id=2", ["n: 200"], refused),
             ("id=2", [], ["dst: applied"]), ("id=2", [], ["dst: filtered"])])
        self.assertEqual(one.process.wait(), 0)
        self.assertEqual([line["results"] for line in one.lines()], [refused])

        # More than one answer holds, in one transaction.
        self.src.sql("INSERT INTO item SELECT i, 0 FROM generate_series(10, 2509) i")
        self.assertEqual([line["key"] for line in tap.wait(2504)[4:]],
                         [f"id={i}" for i in range(10, 2510)])
        for key, setting, result in ((3, "mode: shadow,", "shadow"),
                                     (4, "flags: { item: off },", "flag off")):
            self.apply(sync(setting))
            self.src.sql(f"INSERT INTO item VALUES ({key}, 0)")
            self.wait_equal(lambda: [
                line["results"] for line in tap.lines()
                if (line["key"], line["event"]) == (f"id={key}", "put")],
                [[f"dst: {result}"]])
        tap.process.terminate()
        self.assertEqual(tap.process.wait(), 0)

    def test_replay_counts_what_would_differ(self):
        table = ("CREATE TABLE item (id int PRIMARY KEY, n int, name {}, "
                 "extra int); ALTER TABLE item REPLICA IDENTITY FULL; "
                 "CREATE TABLE tag (id int PRIMARY KEY)").format
        self.start(self.pair(table("varchar(4)")), """\
  shop:
    from: src
    to: dst
    tables: [{ table: item, fields: [n, name], where: { src: id < 100 } }]
    quality: [{ name: small, check: row.n < 50 }]
""")
        self.src.sql("""INSERT INTO item VALUES (1, 1, 'AB!'), (2, 1, 'ab'),
            (3, 1, 'long'), (4, -1, 'ab'), (5, 60, 'ab'), (6, 1, 'ab'),
            (200, 1, 'ab'); DELETE FROM item WHERE id = 2""")
        self.arrive(self.dst, "SELECT count(*) FROM item", "4")
        planned = definition(self.connections, """\
  shop:
    from: src
    to: dst
    tables:
      - tag
      - table: item
        fields: [n, extra, { column: name, to_dst: "v:sub(-1) == '!' and v or v .. '!'" }]
        where: { src: id <> 6 }
    quality: [{ name: positive, check: row.n > 0 }]
""")
        command = ("config", "plan", "-f", "-", "--replay", "2h")
        before = self.dst.sql("SELECT * FROM item ORDER BY id")
        summary = self.cluster.ctl(*command, stdin=planned)["summary"]
        item, tag = summary["replay"]
        notes = "".join(item.pop("notes"))
        self.assertEqual(item, {
            "sync": "shop", "table": "public.item", "target": "dst",
            "changes": 7, "changed": 1, "filtered": 1, "included": 0,
            "refused": 2, "accepted": 1, "unknown": 0})
        self.assertRegex(notes, "never captured.*: extra")
        self.assertIn("the current `where` excludes", notes)
        self.assertIn("the table is new", tag["notes"][0])
        examples = {x["key"]: f"{x['difference']} {x['text']}"
                    for x in summary["replay_examples"]}
        self.assertEqual(examples["id=2"], 'changed name: "ab" -> "ab!"')
        self.assertRegex(examples["id=3"], "^refused column name")
        self.assertRegex(examples["id=4"], "^refused .*positive")
        self.assertRegex(examples["id=5"], "^accepted .*small")
        self.assertRegex(examples["id=6"], "^filtered .*where")
        done = self.cluster.run(*command, "-o", "table", "--exit-code",
                                stdin=planned)
        self.assertEqual(done.returncode, 6)
        self.assertIn("5 of 7 changes", done.stderr)
        self.assertIn("OTHER VALUES", done.stdout)
        self.assertEqual(self.dst.sql("SELECT * FROM item ORDER BY id"), before)
        self.assertEqual(len(self.cluster.ctl("config", "history")["result"]), 1)


if __name__ == "__main__":
    main()
