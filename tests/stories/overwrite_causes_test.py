"""Overwrites that no load of a confirmed plan causes directly: those of flags,
of foreign keys and of automatic actions."""

import hashlib

from harness import Mariadb, Postgres, Sqlite, main, wait_until
from plan_losses_test import TABLE, PlanStory, fill, rows

SYNC = "from: a, to: b, tables: "


class JournalStory(PlanStory):
    def text(self, sync, name="s"):
        return super().text(sync, name).replace(", reconcile: off", "")

    def define(self, tables):
        self.cluster.apply(self.text(SYNC + tables))

    def journal(self):
        return self.cluster.ctl("reconcile", "journal")["result"]

    def undo_all(self):
        for entry in reversed(self.journal()):
            self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")


class Truncates(JournalStory):
    def verify(self, tables):
        self.define(tables)
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        # A task that starts reads that result before it writes.
        self.cluster.restart("n1")
        self.cluster.wait_ready()

    def counts(self):
        return [sum(e[what] for e in self.journal()) for what in ("updated", "deleted")]

    def truncate(self, target, n_refilled):
        a, b = self.start(Postgres, target)
        for db in a, b:
            fill(db, range(100, 600), "same")
        fill(b, [1, 9001, 9002], "own")
        self.verify("[item]")
        for night in "first", "second":
            a.sql("BEGIN; TRUNCATE item; INSERT INTO item "
                  f"SELECT g, '{night}' FROM generate_series(1, {n_refilled}) g; COMMIT")
            self.wait_same(a, b)
            self.assertEqual(self.counts(), [1, 2] if n_refilled else [0, 3])
        self.cluster.ctl("reconcile", "undo", str(self.journal()[0]["id"]), "--yes", "--force")
        self.assertEqual(rows(b), {**rows(a), "1": "own", "9001": "own", "9002": "own"})

    def test_short_truncate(self):
        self.truncate(Postgres, 0)

    def test_short_truncate_and_refill(self):
        self.truncate(Sqlite, 300)

    def test_truncate_and_large_refill(self):
        self.truncate(Postgres, 9000)

    def test_truncate_after_a_new_column(self):
        a, b = self.start(Postgres, Sqlite)
        for db in a, b:
            fill(db, range(5), "same")
        fill(b, [7], "own")
        for db in a, b:
            db.sql("ALTER TABLE item ADD size integer")
        a.sql("UPDATE item SET size = 1")
        self.verify("[{ table: item, fields: [name] }]")
        self.verify("[{ table: item, fields: [name, size] }]")
        a.sql("TRUNCATE item")
        self.wait_same(a, b)
        self.assertEqual(self.counts()[1], 1)

    def test_truncate_cascades(self):
        """Only `part` has its foreign key at the source too."""
        a, b = self.start(Postgres, Postgres)
        actions = {"part": "CASCADE", "note": "CASCADE", "ticket": "SET NULL"}
        for db in a, b:
            fill(db, range(50), "same")
            for table, action in actions.items():
                key = f"REFERENCES item ON DELETE {action}" if db is b or table == "part" else ""
                db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, name integer {key})")
            fill(db, range(5), 3, "part")
        for table in actions:
            b.sql(f"INSERT INTO {table} VALUES (7, 3), (8, NULL)")
        self.verify("[item, part, note, ticket]")
        a.sql("TRUNCATE item CASCADE")
        self.wait_same(a, b)
        self.assertEqual(self.counts(), [1, 3])
        fill(a, [3], "again")
        self.wait_same(a, b)
        self.undo_all()
        for table in actions:
            self.assertEqual((len(rows(b, table)), rows(b, table)["7"]), (2, "3"))

    def test_truncate_without_a_key(self):
        """Only a cut-over accepts such a target, and it has removed and journaled its own rows."""
        a, b = self.start(Postgres, Postgres)
        for db in a, b:
            db.sql("ALTER TABLE item DROP CONSTRAINT item_pkey, REPLICA IDENTITY FULL")
            fill(db, range(5), "same")
        fill(b, [7], "own")
        self.define("[item], mode: shadow")
        self.define("[item]")
        self.wait_same(a, b)
        a.sql("TRUNCATE item")
        self.wait_same(a, b)
        self.undo_all()
        self.assertEqual(rows(b), {"7": "own"})


class Causes(JournalStory):
    def raise_flag(self, flag):
        a, b = self.start(Sqlite, Sqlite)
        theirs = [i for i in range(40) if int(
            hashlib.sha256(str(i).encode()).hexdigest()[:8], 16) % 100 >= 50]
        fill(a, range(40), "loaded")
        self.define(f"[item], flags: {{ {flag}: 50% }}")
        wait_until(lambda: rows(b), "the load")
        self.cluster.ctl("reconcile", "run", "s")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        b.sql("REPLACE INTO item VALUES " + ",".join(f"({i}, 'job')" for i in theirs))
        a.sql("UPDATE item SET name = 'earlier'")
        self.cluster.ctl("flag", "set", "s", flag, "on", "--yes")
        a.sql("UPDATE item SET name = 'streamed'")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_same(a, b)
        self.cluster.ctl("reconcile", "run", "s")
        self.undo_all()
        self.assertEqual([i for i in range(40) if rows(b)[str(i)] == "job"], theirs)

    def test_short_table_flag(self):
        self.raise_flag("item")

    def test_field_flag(self):
        self.raise_flag("item.name")

    def test_short_delete_cascades_to_an_older_row(self):
        a, b = self.start(Sqlite, Sqlite)
        for db in a, b:
            db.sql("CREATE TABLE part (id integer PRIMARY KEY, "
                   "name integer REFERENCES item (id) ON DELETE CASCADE)")
            fill(db, [1, 2, 3], "same")
        fill(b, [7], 3, "part")
        self.define("[item, part]")
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        # A task that starts reads that result before it writes.
        self.cluster.restart("n1")
        self.cluster.wait_ready()
        for key in 2, 3:
            self.assertEqual(self.journal(), [])
            a.sql(f"DELETE FROM item WHERE id = {key}")
            self.wait_same(a, b)
        self.assertEqual(rows(b, "part"), {})
        self.undo_all()
        self.assertEqual((set(rows(b)), rows(b, "part")), ({"1", "3"}, {"7": "3"}))

    def test_short_mask_of_another_side_outlives_the_sync(self):
        a, b, _ = self.start(Sqlite, Sqlite, Sqlite)
        fill(a, [1], "secret")
        fill(b, [1], "old secret")
        self.cluster.apply(self.text("""from: a, to: [b, c], tables: [{ table: item, fields:
            [id, { a: name, b: name, c: name, to_c: "mask(v, 0, 1)" }] }]"""))
        self.wait_same(a, b)
        self.apply(None, "--yes")
        # A removed table is forgotten by a revision 4,096 entries later.
        self.cluster.ctl("log", "append", "-", stdin="x\n" * 4200)
        self.cluster.apply(self.text(None) + "# Later.\n", wait=False)
        shown = str(self.cluster.ctl("reconcile", "journal", str(self.journal()[0]["id"])))
        self.assertIn("name=(withheld)", shown)
        self.assertNotIn("secret", shown)
        self.undo_all()
        self.assertEqual(rows(b), {"1": "old secret"})

    def remove_column(self, options):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, [1, 2], "private")
        fill(b, [9], "own")
        self.define("[item]")
        self.wait_equal(lambda: len(rows(b)), 3)
        done = self.apply(SYNC + f"[{{ table: item, except: [name]{options} }}]", "--yes")
        wait_until(lambda: rows(b)["1"] is None and "9" not in rows(b), "the cleared column")
        self.cluster.ctl("reconcile", "undo", str(self.journal()[-1]["id"]), "--yes")
        return rows(b), done.stdout

    def test_short_cleared_column_spares_own_rows(self):
        found, plan = self.remove_column("")
        self.assertEqual(found, {"1": None, "2": None, "9": "own"})
        self.assertRegex(plan, r"not\s+journaled")

    def test_cleared_column_does_not_return(self):
        found, _ = self.remove_column(", where: { a: id < 2 }")
        self.assertEqual(found, {"1": None, "2": None, "9": None})

    def test_short_second_reload_still_clears_the_column(self):
        a, b = self.start(Sqlite, Sqlite)
        fill(a, [1], "private")
        for side in (a, b):
            side.sql("ALTER TABLE item ADD phone text")
        self.define("[item]")
        self.wait_equal(lambda: len(rows(b)), 1)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        for columns in ("name", "name, phone"):
            self.cluster.apply(self.text(SYNC + f"[{{ table: item, except: [{columns}] }}]"),
                               wait=False)
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: rows(b), {"1": None})

    def test_truncation_outlasts_a_restart(self):
        a, b = self.start(Postgres, Sqlite)
        b.sql("ALTER TABLE item ADD parent integer REFERENCES item (id)")
        fill(a, range(9), "a")
        self.define("[item], reconcile: { repair: never }")
        self.wait_same(a, b)
        self.cluster.ctl("reconcile", "run", "s")
        a.server.crash()
        start = self.cluster.ctl("log", "append", "x")["result"][0]["index"]
        b.sql("DELETE FROM item")
        wait_until(lambda: self.assertRegex(
            self.cluster.run("log", "tail", "--from", str(start), "-n", "999").stdout,
            "(?s)verify.*sights") or True, "the suspicion")
        self.cluster.kill("n1")
        b.sql("INSERT INTO item (id, name) VALUES (3, 'a')")
        a.server.start()
        self.cluster.start("n1")
        self.wait_same(a, b)

    def update_sets_null(self, kind):
        a, b = self.start(Sqlite, kind)
        for db, name in (a, "test"), (b, "real"):
            db.sql("CREATE TABLE account (id integer PRIMARY KEY, name varchar(9) UNIQUE)")
            fill(db, [1], name, "account")
        b.sql("CREATE TABLE mail (id integer PRIMARY KEY, name varchar(9), "
              "FOREIGN KEY (name) REFERENCES account (name) ON UPDATE SET NULL)")
        fill(b, [5], "real", "mail")
        self.define("[account]")
        wait_until(lambda: rows(b, "mail") != {"5": "real"}, "the load")
        self.undo_all()
        self.assertEqual(rows(b, "mail"), {"5": "real"})

    def test_short_update_sets_null(self):
        self.update_sets_null(Sqlite)

    def test_update_sets_null_postgres(self):
        self.update_sets_null(Postgres)

    def test_update_sets_null_mariadb(self):
        self.update_sets_null(Mariadb)

    def delete_sets_null(self, kind):
        a, b = self.start(Sqlite, kind)
        fill(a, [1], "same")
        fill(b, [1, 2, 3], "same")
        b.sql("""CREATE TABLE mail (sender integer, receiver integer, body varchar(9),
              FOREIGN KEY (sender) REFERENCES item (id) ON DELETE SET NULL,
              FOREIGN KEY (receiver) REFERENCES item (id) ON DELETE SET NULL);
            INSERT INTO mail VALUES (2, 1, 'x'), (2, 1, 'x'), (3, 1, 'x'), (NULL, 1, 'x'),
              (2, 3, 'both'), (2, 1, 'edited')""")
        mails = "SELECT * FROM mail ORDER BY 3, 1"
        old = b.sql(mails)
        self.define("[item], mode: shadow")
        self.define("[item]")
        self.wait_same(a, b)
        b.sql("UPDATE mail SET body = 'later' WHERE body = 'edited'")
        undo = "reconcile", "undo", str(self.journal()[0]["id"]), "--yes"
        self.assertEqual(self.cluster.run(*undo, "--force").returncode, 4)
        self.assertEqual(b.sql(mails), [old[0], (None, "1", "later"), *old[2:]])
        b.sql("UPDATE mail SET body = 'edited' WHERE body = 'later'")
        self.cluster.ctl(*undo)
        self.assertEqual(b.sql(mails), old)

    def test_short_delete_sets_null(self):
        self.delete_sets_null(Sqlite)

    def test_delete_sets_null_postgres(self):
        self.delete_sets_null(Postgres)

    def test_delete_sets_null_mariadb(self):
        self.delete_sets_null(Mariadb)

    def test_automatic_timestamp(self):
        a, b = self.start(Sqlite, Mariadb)
        fill(a, [1], "test")
        fill(b, [1], "real")
        b.sql("ALTER TABLE item ADD own integer, "
              "ADD at datetime DEFAULT '2020-01-01' ON UPDATE CURRENT_TIMESTAMP")
        self.define("[item]")
        self.wait_same(a, b)
        b.sql("UPDATE item SET own = 7")
        self.undo_all()
        self.assertEqual(b.sql("SELECT name, own, year(at) FROM item"), [("real", "7", "2020")])


class FullJournal(JournalStory):
    def setUp(self):
        super().setUp()
        self.a, self.b = self.start(Postgres, Postgres)

    def enlarge(self, table):
        self.b.sql(f"DELETE FROM {table}; INSERT INTO {table} SELECT i, repeat('x', 2000000) "
                   "FROM generate_series(0, 149) i")

    def n_large(self, table):
        return int(self.b.value(f"SELECT count(*) FROM {table} WHERE octet_length(name) > 9"))

    def assert_waits(self, table, older=()):
        wait_until(lambda: not self.n_large(table) or "journal cannot hold"
                   in self.cluster.run("status").stdout, "the wait", 180)
        self.assertTrue(self.n_large(table))
        self.assertEqual(self.journal()[:len(older)], list(older))
        held = self.journal()[-1]
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.assertEqual(self.journal()[-1]["by"], held["by"])
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: self.n_large(table), 0)

    def test_planned_load_continues(self):
        fill(self.a, range(150), "small")
        self.enlarge("item")
        self.apply(SYNC + "[item]", "--yes")
        wait_until(lambda: not self.n_large("item"), "the load", 180)

    def test_joining_table_waits(self):
        self.define("all")
        self.b.sql(TABLE.format("late"))
        self.enlarge("late")
        self.a.sql(TABLE.format("late") + "; INSERT INTO late SELECT generate_series(0, 149)")
        self.assert_waits("late")

    def test_later_plan_does_not_confirm_a_reload(self):
        fill(self.a, range(150), "small")
        fill(self.b, [1], "real")
        self.define("[item]")
        self.wait_same(self.a, self.b)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        older = self.journal()
        self.enlarge("item")
        self.dbs["c"] = Sqlite(self, "c")
        self.dbs["c"].sql(TABLE.format("item"))
        wider = self.text("from: a, to: [b, c], tables: [item]")
        self.cluster.apply(wider, wait=False)
        self.cluster.apply(wider + "# Only a comment.\n", wait=False)
        self.cluster.ctl("sync", "resume", "s")
        self.assert_waits("item", older)

    def test_resumed_table_waits(self):
        fill(self.a, range(150), "small")
        self.define("[item]")
        self.wait_same(self.a, self.b)
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        self.enlarge("item")
        self.cluster.kill("n1")
        wait_until(lambda: self.a.sql(
            "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots"))
        self.cluster.start("n1")
        self.cluster.wait_ready()
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.assert_waits("item")


if __name__ == "__main__":
    main()
