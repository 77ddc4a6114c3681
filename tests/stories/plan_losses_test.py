"""What a plan says about existing rows and unwritten changes. Each count is
compared with what then happens in the databases."""

import json
import threading

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from net_batches_test import closed_window
from rest import PAGE, Rest

TABLE = "CREATE TABLE {} (id integer NOT NULL PRIMARY KEY, name text)"
FORWARD = "from: a, to: b, tables: [item]"
REVERSE = "from: b, to: a, tables: [item]"
BATCHED = FORWARD + ", " + closed_window()
USAGE = 2


def fill(db, ids, name, table="item"):
    db.sql(f"INSERT INTO {table} VALUES " + ",".join(f"({i}, '{name}')" for i in ids))


def rows(db, table="item"):
    return dict(db.sql(f"SELECT id, name FROM {table}"))


class PlanStory(Story):
    def start(self, *kinds, size=1):
        servers = {kind: kind(self) for kind in set(kinds) - {Sqlite}}
        self.dbs = {name: servers[kind].database(name) if kind in servers else kind(self, name)
                    for name, kind in zip("abc", kinds)}
        for db in self.dbs.values():
            db.sql(TABLE.format("item"))
        self.cluster = Cluster(self, size, PAGE)
        return self.dbs.values()

    def text(self, sync, name="s"):
        return "synod: 1\nconnections:\n" + "".join(
            f"  {key}: {db.connection()}\n" for key, db in self.dbs.items()) + (
            f"syncs:\n  {name}: {{ {sync}, reconcile: off }}\n" if sync else "")

    def config(self, verb, sync, *flags, name="s"):
        return self.cluster.run("config", verb, "-f", "-", "--prune", *flags,
                                stdin=self.text(sync, name))

    def lines(self, sync, kind, *flags):
        done = self.config("plan", sync, "-o", "json", *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [line for line in json.loads(done.stdout)["result"] if line["class"] == kind]

    def apply(self, sync, *flags, **options):
        done = self.config("apply", sync, *flags, **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done

    def wait_same(self, a, b):
        wait_until(lambda: rows(a) == rows(b), "equal rows")


class Overwrites(PlanStory):
    def counts(self, sync, *flags):
        return [(line["target"], line["overwritten"], line["deleted"], line["accuracy"])
                for line in self.lines(sync, "overwrite", *flags)]

    def check(self, sync, target, overwritten, deleted):
        """The plan has these counts, asks, and with --yes does just that."""
        before = rows(target)
        self.assertEqual(self.counts(sync), [(target.name, overwritten, deleted, "exact")])
        asked = self.config("apply", sync)
        self.assertEqual(asked.returncode, USAGE, asked)
        self.assertIn(f"overwrites {overwritten} existing row" if overwritten
                      else f"deletes {deleted} row", asked.stderr)
        self.assertTrue(rows(target) == before)
        self.apply(sync, "--yes")

        def effect():
            now = rows(target)
            return (sum(now.get(key, name) != name for key, name in before.items()),
                    len(before.keys() - now.keys()))
        self.wait_equal(effect, (overwritten, deleted))
        self.assertEqual(self.counts(sync), [])

    def test_short_first_load_new_target_and_reload(self):
        a, b, c = self.start(Postgres, Mariadb, Sqlite)
        fill(a, range(1, 101), "test")
        self.assertEqual(self.counts(FORWARD), [])
        fill(b, range(1, 31), "test")
        fill(b, range(101, 1500), "real")
        self.assertEqual(self.counts(FORWARD), [])
        fill(b, range(31, 91), "real")
        self.assertEqual(self.counts(FORWARD + ", initial: { load: none }"), [])
        self.assertEqual(self.counts("from: b, to: a, tables: [item]"), [("a", 60, 0, "exact")])
        self.check(FORWARD, b, 60, 0)

        fill(c, range(98, 110), "own")
        self.check("from: a, to: [b, c], tables: [item]", c, 3, 0)
        self.wait_equal(lambda: len(rows(c)), 109)
        a.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.check("from: a, to: c, tables: [{ table: item, where: { a: id <= 80 } }]",
                   c, 0, 29)

    def test_short_equal_rows_ask_nothing_and_the_api_agrees(self):
        a, b = self.start(Sqlite, Sqlite)
        for db in a, b:
            fill(db, range(10), "same")
            db.sql(TABLE.format("more"))
            fill(db, range(7), db.name, "more")
        self.apply(FORWARD)
        sync = "from: a, to: b, tables: [item, more]"
        api = Rest(self.cluster)
        problem = api.call("config.apply", expect=428, definition=self.text(sync))
        self.assertIn("overwrites 7 existing rows", problem["detail"])
        api.call("config.apply", definition=self.text(sync), **problem["confirmation"])
        self.wait_equal(lambda: rows(b, "more"), rows(a, "more"))

    def test_short_load_keeps_extra_rows(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, [1, 2], "same")
        fill(b, [1], "same")
        self.assertNotIn("the load keeps", str(self.lines(FORWARD, "promise")))
        fill(b, [3], "own")
        self.assertIn("keeps any rows that only b has", self.apply(FORWARD).stdout)
        self.wait_equal(lambda: rows(b), {**rows(a), "3": "own"})
        self.cluster.run("reconcile", "run", "s")
        b.sql("DELETE FROM item WHERE id = 1")
        self.assertIn("keeps any rows that only a has", str(self.lines(REVERSE, "promise")))

    def test_short_one_way_closes_conflicts(self):
        a, b = self.start(Postgres, Postgres)
        fill(a, [1], "same")
        self.apply("between: [a, b], tables: [item], conflicts: { default: queue }")
        self.wait_same(a, b)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        for db in a, b:
            db.sql(f"UPDATE item SET name = '{db.name}'")
        self.cluster.ctl("sync", "resume", "s")
        found = wait_until(lambda: self.cluster.ctl("conflict", "list")["result"], "a conflict")
        for name, n in ("public.item", len(found)), ("item", len(found)), ("tem", 0):
            listed = self.cluster.ctl("conflict", "list", "s", "--table", name)
            self.assertEqual(len(listed["result"]), n)
        self.assertIn("open conflicts are closed", str(self.lines(FORWARD, "reload")))

    def test_short_cut_over_with_cascading_updates(self):
        a, b = self.start(Sqlite, Sqlite)
        a.sql("INSERT INTO item VALUES (1, 'new')")
        b.sql("CREATE UNIQUE INDEX u ON item (name); INSERT INTO item VALUES (1, 'old'), (2, 'own');"
              "CREATE TABLE login (name text PRIMARY KEY REFERENCES item (name) "
              "ON UPDATE CASCADE ON DELETE CASCADE); INSERT INTO login SELECT name FROM item")
        self.apply(FORWARD + ", mode: shadow")
        self.assertEqual(self.lines(FORWARD, "irreversible"), [])
        self.assertIn("delete 1 row, and may update", self.apply(FORWARD, "--yes").stdout)
        self.wait_same(a, b)
        self.assertIn("is being resynchronized", self.cluster.logs())
        self.assertNotIn("was truncated", self.cluster.logs())

    def test_cut_over_from_shadow_mode(self):
        a, b = self.start(Mariadb, Postgres)
        fill(a, range(20), "new")
        fill(b, range(15, 28), "old")
        self.apply(FORWARD + ", mode: shadow")
        self.check(FORWARD, b, 5, 8)

    def dependents(self, kind):
        a, b = self.start(Sqlite, kind)
        fill(a, [1], "same")
        fill(b, [1, 2, 3], "same")
        for table, key, parent, action in (("note", "PRIMARY KEY", "item", "CASCADE"),
                                           ("tag", "", "note", "CASCADE"),
                                           ("ticket", "PRIMARY KEY", "item", "SET NULL"),
                                           ("spared", "PRIMARY KEY", "ticket", "CASCADE")):
            b.sql(f"CREATE TABLE {table} (id integer {key}, name integer, FOREIGN KEY (name) "
                  f"REFERENCES {parent} (id) ON DELETE {action});"
                  f"INSERT INTO {table} VALUES (1, 1), (2, 2), (3, 2), (4, 3)")
        b.sql("INSERT INTO tag VALUES (2, 2)")
        self.apply(FORWARD + ", mode: shadow")
        self.assertEqual(
            {line["table"].split(".")[-1]: (line["overwritten"], line["deleted"], line["accuracy"])
             for line in self.lines(FORWARD, "overwrite")},
            {"item": (0, 2, "exact"), "note": (0, 3, "exact"), "tag": (0, 4, "exact"),
             "ticket": (3, 0, "exact")})
        self.apply(FORWARD, "--yes")
        self.wait_same(a, b)
        self.assertEqual([b.value(f"SELECT count(name) FROM {table}")
                          for table in ("note", "tag", "ticket", "spared")], list("1114"))

    def test_short_dependents(self):
        self.dependents(Sqlite)

    def test_dependents_postgres(self):
        self.dependents(Postgres)

    def test_dependents_mariadb(self):
        self.dependents(Mariadb)

    def test_uncounted_dependents_are_named(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(b, range(10100), "old")
        b.sql("CREATE TABLE note (id integer REFERENCES item ON DELETE CASCADE);"
              "INSERT INTO note VALUES (10099)")
        self.apply(FORWARD + ", mode: shadow")
        line = self.lines(FORWARD, "overwrite")[-1]
        self.assertEqual((line["table"], line["accuracy"]), ("note", "unknown"))

    def test_short_resume_and_approval_count(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, range(5), "a")
        self.apply(FORWARD + ", schema: pause")
        self.wait_same(a, b)
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        b.sql("UPDATE item SET name = 'own' WHERE id < 2; INSERT INTO item VALUES (9, 'own')")
        done = self.cluster.run("sync", "resume", "s", "--table", "item")
        self.assertEqual(done.returncode, 0, done)
        self.assertNotIn("overwritten", done.stderr)
        # Only a table that was not captured is resynchronized.
        a.sql("DROP TABLE item")
        wait_until(lambda: "is paused" in self.cluster.run("status").stdout, "the pause")
        a.sql("CREATE TABLE item (id integer NOT NULL PRIMARY KEY, name text, size integer)")
        a.sql("INSERT INTO item (id, name) VALUES (0, 'a'), (1, 'a'), (2, 'a'), (3, 'a'), (4, 'a')")
        change, = wait_until(lambda: self.cluster.ctl("schema", "pending")["result"], "the change")
        for verb in "show", "approve":
            self.assertIn("2 rows in b will be overwritten, and 1 deleted",
                          self.cluster.run("schema", verb, str(change["id"])).stderr)
        self.cluster.ctl("schema", "approve", str(change["id"]), "--yes")
        self.wait_same(a, b)

    def test_cut_over_by_flags(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, range(200), "new")
        fill(b, range(300), "old")
        self.apply(FORWARD + ", flags: { item: off }")
        share = FORWARD + ", flags: { item: 30% }"
        (_, overwritten, deleted, _), = self.counts(share)
        self.assertTrue(0 < overwritten < 200 and 0 < deleted < 100)
        self.check(share, b, overwritten, deleted)
        asked = self.cluster.run("flag", "set", "s", "item", "on")
        self.assertIn(f"overwrites {200 - overwritten} existing rows. "
                      f"It deletes {100 - deleted} rows", asked.stderr)

    def test_bidirectional_loads(self):
        a, b = self.start(Postgres, Postgres)
        fill(a, range(10), "a")
        fill(b, range(6, 20), "b")
        pair = "between: [a, b], tables: [item]"
        self.assertEqual(self.counts(pair), [("b", 4, 0, "at_most")])
        self.check(pair + ", initial: { authority: b }", a, 4, 0)

    def test_a_new_column_counts_where_it_has_values(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, range(10), "a")
        self.apply("from: a, to: b, tables: [{ a: item, b: item, except: [name] }]")
        self.wait_equal(lambda: len(rows(b)), 10)
        b.sql("UPDATE item SET name = 'own' WHERE id < 3")
        self.assertEqual(self.counts(FORWARD), [("b", 3, 0, "exact")])

    def test_a_target_at_a_new_address(self):
        a, b, other = self.start(Sqlite, Sqlite, Sqlite)
        fill(a, range(10), "a")
        fill(other, range(6, 15), "own")
        self.apply(FORWARD)
        self.wait_same(a, b)
        self.wait_equal(lambda: self.lines(None, "unwritten"), [])
        other.name = "b"
        self.dbs = {"a": a, "b": other}
        self.check(FORWARD, other, 4, 5)

    def test_a_target_that_cannot_be_counted_asks(self):
        a, b, c = self.start(Sqlite, Sqlite, Sqlite)
        c.sql("DROP TABLE item")
        for db in a, b:
            fill(db, range(3), db.name)
        sync = "from: a, to: [b, c], tables: [item]"
        self.assertEqual(self.counts(sync, "--create"), [("b", None, None, "unknown")])
        self.assertEqual(self.config("apply", sync, "--create").returncode, USAGE)

    def test_rows_that_exceed_the_journal(self):
        a, b = self.start(Postgres, Postgres)
        load = ("INSERT INTO item SELECT i, repeat('{}', 10000) "
                "FROM generate_series({}, 20000) i ON CONFLICT DO NOTHING; ANALYZE item")
        a.sql(load.format("a", 19991))
        b.sql(load.format("b", 1))
        self.assertEqual(self.counts(FORWARD), [("b", 10, 0, "exact")])
        self.assertEqual(self.lines(FORWARD, "irreversible"), [])
        a.sql(load.format("a", 1))
        asked = self.config("apply", FORWARD)
        self.assertRegex(asked.stdout, r"20000 rows in b will be overwritten(?s:.*)first 256 MiB")
        self.assertIn("journal may not hold all old rows", asked.stderr)


class UnwrittenChanges(PlanStory):
    def replicate(self, sync, *kinds, size=1):
        a, *targets = self.start(*kinds, size=size)
        fill(a, range(10), "old")
        self.apply(sync)
        for db in targets:
            self.wait_same(a, db)
        self.wait_equal(lambda: self.lines(None, "unwritten"), [])
        return a, *targets

    def wait_count(self, sync, kind, count):
        self.wait_equal(lambda: [line["unwritten"] for line in self.lines(sync, kind)], [count])

    def assert_no_reversal(self, reason):
        done = self.config("apply", REVERSE, "--yes")
        self.assertNotEqual(done.returncode, 0, done)
        self.assertIn(reason, done.stdout)

    def reverse(self, a, b, **options):
        expected = {**rows(a), "999": "back"}
        self.apply(REVERSE, "--yes", **options)
        fill(b, [999], "back")
        self.wait_equal(lambda: (rows(a), rows(b)), (expected, expected))

    def test_short_a_reversal_delivers_the_batch(self):
        a, b = self.replicate(BATCHED, Postgres, Sqlite, size=3)
        a.sql("UPDATE item SET name = 'new' WHERE id < 5")
        self.wait_count(REVERSE, "unwritten", 5)
        self.assertNotIn("new", rows(b).values())
        a.sql("DELETE FROM item WHERE id = 9")
        self.reverse(a, b)

    def test_a_reversal_under_other_names_needs_a_running_sync(self):
        a, b = self.replicate(FORWARD, Mariadb, Sqlite)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        a.sql("UPDATE item SET name = 'new' WHERE id < 4")
        self.dbs = {"old": a, "new": b}
        done = self.config("apply", "from: new, to: old, tables: [item]", "--yes", name="back")
        self.assertNotEqual(done.returncode, 0, done)
        self.assertIn("4 captured changes because the sync is paused", done.stdout)
        self.dbs = {"a": a, "b": b}
        self.cluster.ctl("sync", "resume", "s")
        self.reverse(a, b, name="back")

    def test_a_paused_table_catches_up_before_a_reversal(self):
        a, b = self.replicate(FORWARD, Sqlite, Sqlite)
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        a.sql("UPDATE item SET name = 'new'")
        self.assert_no_reversal("the table is paused")
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.reverse(a, b)

    def test_dead_letters_block_a_reversal(self):
        a, b = self.replicate(FORWARD, Sqlite, Postgres)
        b.sql("ALTER TABLE item ADD CONSTRAINT good CHECK (name <> 'bad')")
        a.sql("UPDATE item SET name = 'bad' WHERE id < 2")
        self.wait_count(None, "discarded", 2)
        self.assert_no_reversal("2 changes in the dead-letter queue")
        b.sql("ALTER TABLE item DROP CONSTRAINT good")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_equal(self.cluster.dead_letters, [])
        self.reverse(a, b)

    def test_a_writer_blocks_a_reversal(self):
        a, b = self.replicate("between: [a, b], tables: [item]", Postgres, Postgres)
        stop = threading.Event()

        def write():
            while not stop.wait(0.005):
                a.sql("UPDATE item SET name = random() WHERE id = 1")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            self.assert_no_reversal("stop the applications")
        finally:
            stop.set()
            writer.join()
        self.reverse(a, b)

    def test_short_a_removal_delivers_or_counts(self):
        a, b, c = self.replicate("from: a, to: [b, c], tables: [item], " + closed_window(),
                                 Sqlite, Sqlite, Sqlite)
        fill(a, range(10, 13), "new")
        self.apply(FORWARD, "--yes")
        self.assertEqual(rows(c), rows(a))
        self.wait_same(a, b)
        self.cluster.wait_running()
        self.wait_equal(lambda: self.lines(None, "unwritten"), [])
        self.cluster.ctl("sync", "pause", "s", "--yes")
        fill(a, range(20, 26), "late")
        self.wait_count(None, "discarded", 6)
        self.assertIn("discards up to 6 unwritten changes", self.config("apply", None).stderr)
        done = self.apply(None, "--yes", "-o", "json")
        self.assertEqual(json.loads(done.stdout)["summary"]["changes_discarded"], 6)

    def test_a_removed_table_gets_its_last_changes(self):
        a, b = self.replicate(BATCHED, Postgres, Sqlite)
        for db in a, b:
            db.sql(TABLE.format("more"))
        self.apply(BATCHED.replace("[item]", "[item, more]"))
        self.cluster.wait_running()
        fill(a, range(10, 5000), "new")
        self.apply(BATCHED.replace("[item]", "[more]"), "--yes")
        self.wait_same(a, b)

    def test_a_site_that_leaves_sends_its_last_changes(self):
        a, b, c = self.start(Sqlite, Sqlite, Sqlite)
        text = (f"synod: 1\nconnections:\n  a: {a.connection()}\n"
                f"  shop: {b.connection(path=str(self.dir / '$site.db'), sites=['b', 'c'])}\n"
                "syncs:\n  s: { between: [a, shop], tables: [item] }\n")
        self.cluster.apply(text)
        fill(c, range(30000), "sold")
        self.cluster.apply(text.replace('["b", "c"]', '["b"]'))
        self.wait_same(a, c)

    def test_a_dead_target_can_be_removed(self):
        a, b = self.replicate(FORWARD, Sqlite, Postgres)
        b.server.crash()
        fill(a, range(10, 14), "new")
        del self.dbs["b"]
        self.wait_count(None, "discarded", 4)
        self.assertIn("discarded up to 4 unwritten changes", self.apply(None, "--yes").stderr)


if __name__ == "__main__":
    main()
