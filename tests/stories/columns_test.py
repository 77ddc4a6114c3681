"""Columns are added, dropped, renamed and retyped on one side at a time."""

import itertools
import json
import os
import signal

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until


def renames(*pairs):
    return "".join("ALTER TABLE t RENAME COLUMN %s TO %s;" % tuple(pair.split()) for pair in pairs)


# Each migration reuses a name of (x, y), and leaves the listed columns.
RENAME_AND_ADD = renames("x old") + "ALTER TABLE t ADD x int", "old, x, y"
SWAP = renames("x tmp", "y x", "tmp y")[:-1], "x, y"
SHIFT = renames("y z", "x y")[:-1], "y, z"
REPLACE = "ALTER TABLE t DROP COLUMN x;" + renames("y x")[:-1], "x"
ROTATE = "ALTER TABLE t DROP COLUMN y;" + renames("x y") + "ALTER TABLE t ADD x int", "x, y"
DROP_AND_ADD = "ALTER TABLE t DROP COLUMN x; ALTER TABLE t ADD x int", "x, y"

FILTER = ", where: { a: zone = 1 }"
WIDER_KEY = ("ALTER TABLE t ALTER zone SET DEFAULT 2, DROP CONSTRAINT t_pkey,"
             " ADD PRIMARY KEY (id, zone)")
RELABEL = "ALTER TYPE level RENAME VALUE 'hi' TO 'high'"


class Columns(Story):
    def start(self, sides, columns, row, sync):
        """Creates the table `t` on all sides, with one row on the first."""
        for side in sides:
            side.sql(f"CREATE TABLE t (id int PRIMARY KEY, {columns})")
            if side.options()["type"] == "postgresql":
                side.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        sides[0].sql(f"INSERT INTO t VALUES ({row})")
        self.text = "synod: 1\nconnections:\n" + "".join(
            f"  {side.name}: {side.connection()}\n" for side in sides)
        if "lake" in sync:
            (self.dir / "lake").mkdir()
            self.text += f"  lake: {{ type: files, path: {self.dir}/lake, every: 1s }}\n"
        self.text += f"syncs:\n  s: {{ {sync}, reconcile: off }}\n"
        self.cluster = Cluster(self)
        self.cluster.apply(self.text)
        self.expect(sides, "id", "1")

    def postgres(self, names):
        self.server = Postgres(self)
        return [self.server.database(name) for name in names]

    def expect(self, sides, columns, *rows):
        def read(side):
            return [" ".join(value or "-" for value in row)
                    for row in side.sql(f"SELECT {columns} FROM t ORDER BY id")]
        for side in sides:
            self.wait_equal(lambda: read(side), list(rows), f"{columns} on {side.name}")

    def lake(self, last):
        """Returns the text of all files, once it contains `last`."""
        def read():
            text = "".join(path.read_text() for path in (self.dir / "lake").rglob("*.ndjson"))
            return last in text and text
        return wait_until(read, f"{last} in the files")

    def pending(self, reason):
        return wait_until(lambda: next(
            (str(row["id"]) for row in self.cluster.ctl("schema", "pending")["result"]
             if reason in row["reason"]), None), f"a pending change: {reason}")

    def events(self):
        return json.dumps(self.cluster.ctl("events", "-n", "500"))

    def assert_no_change(self, text=None):
        plan = self.cluster.plan(text or self.text)
        self.assertIn("nothing to change", (plan.stdout + plan.stderr).lower())

    def assert_settled(self):
        self.wait_equal(lambda: self.cluster.ctl("schema", "pending")["result"], [])
        self.wait_equal(self.cluster.dead_letters, [])
        self.assertNotIn("gap_", self.events())

    def concurrently(self, *writes):
        self.cluster.ctl("sync", "pause", "s", "--yes")
        wait_until(lambda: all(task["state"] != "running" for task in self.cluster.tasks()
                               if task["name"].endswith("/apply")), "the pause")
        for side, statement in writes:
            side.sql(statement)
        self.cluster.ctl("sync", "resume", "s")

    def check_counter(self, a, b):
        self.start([a, b], "qty int, fax int", "1, 100, 5", "between: [a, b], tables: [t],"
                   " conflicts: { fields: { qty: { merge: add-deltas } } }")
        a.sql("ALTER TABLE t RENAME COLUMN qty TO stock")
        self.pending("renamed from qty")
        b.sql("ALTER TABLE t DROP COLUMN fax")
        self.concurrently((a, "UPDATE t SET stock = stock - 10"),
                          (b, "UPDATE t SET qty = qty - 1"))
        self.expect([a], "stock, fax", "89 5")
        self.expect([b], "qty", "89")
        self.assertIn("renamed from qty", self.cluster.run("status").stdout)
        self.assertIn("schema_pending", self.events())
        self.assert_no_change()
        self.assert_no_change(self.text.replace("qty", "stock"))

        b.sql("ALTER TABLE t ADD COLUMN fax int; ALTER TABLE t RENAME COLUMN qty TO stock")
        self.expect([a, b], "stock, fax", "89 5")
        self.assert_settled()
        self.assert_no_change()

    def test_short_a_rule_follows_its_column(self):
        self.check_counter(*self.postgres("ab"))

    def test_a_rule_follows_on_mariadb_and_sqlite(self):
        self.check_counter(Mariadb(self).database("a"), Sqlite(self, "b"))

    def test_short_nothing_hidden_leaks(self):
        a, b = self.postgres("ab")
        self.start([a, b], "pin text, mail text, n int", "1, 'SECRET', 'SECRET', 1", """
    from: a, to: [b, lake], quality: [{ name: q, check: row.n < 9, on_fail: null, fields: [n] }],
    tables: [{ table: t, except: [pin], where: { a: "row.n ~= 0" },
      fields: [all, { column: mail, to_b: "'x'", to_lake: "'x'" }] }]""")
        a.sql("ALTER TABLE t RENAME pin TO code; ALTER TABLE t RENAME mail TO email;"
              "ALTER TABLE t RENAME n TO m; INSERT INTO t VALUES (2, 'SECRET', 'SECRET', 0),"
              " (3, 'SECRET', 'SECRET', 9)")
        self.expect([b], "*", "1 - x 1", "3 - x -")
        self.assert_no_change()
        self.assert_no_change(self.text.replace("[pin]", "[code]").replace("mail,", "email,"))

        b.sql("ALTER TABLE t RENAME pin TO code; ALTER TABLE t RENAME mail TO email;"
              "ALTER TABLE t RENAME n TO m; ALTER TABLE t ADD bio text")
        a.sql("ALTER TABLE t DROP email, ADD bio text; ALTER TABLE t ADD email text;"
              "INSERT INTO t VALUES (4, 'SECRET', 1, 'hello', 'SECRET')")
        self.expect([b], "id, code, bio, nullif(email, 'x')", "1 - - -", "3 - - -", "4 - hello -")
        self.assertNotIn("SECRET", self.lake("hello"))
        self.assert_settled()
        self.assert_no_change()

    def test_short_a_definition_does_not_overtake_a_rename(self):
        a, = self.postgres("a")
        self.start([a], "pin text, mail text, n int", "1, 'SECRET', 'SECRET', 4710", """
    from: a, to: lake, tables: [{ table: "t*", except: [pin],
      fields: [all, { column: mail, to_lake: "'x'" }] }]""")
        self.lake("4710")
        sender = int(wait_until(lambda: a.value("SELECT max(active_pid) FROM pg_replication_slots")))
        os.kill(sender, signal.SIGSTOP)
        try:
            for migration, hidden in (
                    (renames("mail email") + "ALTER TABLE t ADD mail text", "mail"),
                    (renames("pin code")[:-1], "pin")):
                a.sql(migration)
                plan = self.cluster.plan(self.text)
                self.assertNotEqual(plan.returncode, 0)
                self.assertIn(f"masked column {hidden}",
                              " ".join((plan.stdout + plan.stderr).split()))
        finally:
            os.kill(sender, signal.SIGCONT)
        a.sql("UPDATE t SET n = 4711")
        self.lake("4711")
        self.cluster.apply(self.text)
        a.sql("UPDATE t SET n = 4712")
        self.assertNotIn("SECRET", self.lake("4712"))

    def check_masked_name(self, migration, masked):
        a, = self.postgres("a")
        self.start([a], "x text, y text", "1, 'SECRET', 'first'", """from: a, to: lake,
    tables: [{ table: t, fields: [all, { column: x, to_lake: "'-'" }] }]""")
        self.lake("first")
        a.sql(migration)
        self.pending(f"still means column {masked}")
        self.cluster.apply(self.text.replace("column: x", f"column: {masked}"))
        a.sql("UPDATE t SET x = '47114711'")
        self.assertNotIn("SECRET", self.lake("47114711"))
        self.wait_equal(lambda: self.cluster.ctl("schema", "pending")["result"], [])

    def test_a_masked_name_is_reused(self):
        self.check_masked_name(RENAME_AND_ADD[0], "old")

    def test_a_masked_name_is_swapped(self):
        self.check_masked_name(SWAP[0], "y")

    def test_short_a_filter_follows_a_new_type(self):
        a, b, c = sides = self.postgres("abc")
        self.start(sides, "zone int, n int", "1, 1, 1", "from: a, to: [b, c, lake], tables: ["
                   "{ table: t, where: { a: n < 5 }, holds: { c: zone = 1 } }]")
        for side in c, b, a:
            side.sql("ALTER TABLE t ALTER n TYPE numeric")
        a.sql("INSERT INTO t VALUES (2, 1, 47.11), (3, 2, 3.125), (4, 1, 4.0625)")
        self.expect([b], "id", "1", "3", "4")
        self.expect([c], "id", "1", "4")
        self.assertNotIn("47.11", self.lake("4.0625"))
        self.assert_no_change()

        # These values might have been recoded, so an operator has to confirm the filter.
        for side in c, b, a:
            side.sql("ALTER TABLE t ALTER zone TYPE text")
        a.sql("INSERT INTO t VALUES (5, '1', 2.0625), (6, 'x', 1), (7, '1', 1)")
        a.sql("DELETE FROM t WHERE id = 5")
        self.cluster.ctl("schema", "approve", self.pending("schema: a: column zone"), "--yes")
        self.expect([b], "id", "1", "3", "4", "6", "7")
        self.expect([c], "id", "1", "4", "7")
        self.lake("2.0625")
        self.assert_no_change(self.text.replace("zone = 1", "zone = '1'"))

    def test_a_recoded_filter_reports_the_missed_deletes(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "zone int, v text", "1, 1, 'first'",
                   "from: a, to: [b, lake], tables: [{ table: t, where: { a: zone = 1 } }]")
        self.lake("first")
        for side in b, a:
            side.sql("ALTER TABLE t ALTER zone TYPE text USING 'z' || zone")
        a.sql("DELETE FROM t; INSERT INTO t VALUES (2, 'z1', 'second')")
        self.pending("schema: a: column zone")
        self.cluster.apply(self.text.replace("zone = 1", "zone = 'z1'"))
        self.expect([b], "id", "2")
        self.assertRegex(self.cluster.run("status").stdout, "lake.*a reload brings no deletes")

    def test_filters_of_both_sides_follow_a_new_type(self):
        a, b = sides = self.postgres("a")[0], Mariadb(self).database("b")
        self.start(sides, "n int", "1, 1",
                   "between: [a, b], tables: [{ table: t, where: { a: n < 5, b: n < 7 } }]")
        a.sql("ALTER TABLE t ALTER n TYPE numeric(20, 2); INSERT INTO t VALUES (2, 6), (3, 3)")
        self.expect([b], "id", "1", "3")
        b.sql("INSERT INTO t VALUES (4, 8), (5, 4)")
        self.expect([a], "id", "1", "2", "3", "5")
        b.sql("ALTER TABLE t MODIFY n numeric(20, 2); INSERT INTO t VALUES (6, 7.5), (7, 4.5)")
        self.expect([a], "id", "1", "2", "3", "5", "7")
        self.expect([b], "id", "1", "3", "4", "5", "6", "7")
        self.assert_no_change()

    def withhold(self, a, b, settings, migration):
        """Migrates the source, and makes changes that no target may get yet."""
        for side in a, b:
            side.sql("CREATE TABLE u (id int PRIMARY KEY, v text)")
        self.start([a, b], "zone int, v text", "1, 1, 'first'",
                   f"from: a, to: [b, lake], tables: [u, {{ table: t{settings} }}]")
        self.lake("first")
        a.sql("UPDATE t SET v = 'earlier'")
        a.sql(migration)
        change = self.pending("but")
        self.cluster.run("sync", "resume", "s", "--table", "t", "--yes")
        a.sql("INSERT INTO t (id, v) VALUES (2, 'SECRET'), (3, 'kept')")
        a.sql("DELETE FROM t WHERE id < 3")
        a.sql("INSERT INTO u VALUES (1, 'later')")
        self.lake("earlier")
        self.assertNotIn("SECRET", self.lake("later"))
        wait_until(lambda: b.sql("SELECT * FROM u"), "the other table")
        self.assertNotEqual(self.cluster.run("schema", "approve", change, "--yes").returncode, 0)
        self.expect([b], "v", "earlier")
        return change

    def check_release(self, b, settings):
        self.cluster.apply(self.text.replace(settings, ""))
        self.expect([b], "v", "kept")
        self.lake("SECRET")
        self.lake('"delete"')
        self.assertNotIn("sync acknowledge", self.cluster.run("status").stdout)

    def check_removed_filter(self, a, b):
        self.withhold(a, b, FILTER, "ALTER TABLE t DROP COLUMN zone")
        self.check_release(b, FILTER)

    def test_short_changes_wait_for_the_removal_of_a_filter(self):
        self.check_removed_filter(*self.postgres("ab"))

    def test_changes_wait_on_mariadb(self):
        self.check_removed_filter(Mariadb(self).database("a"), Sqlite(self, "b"))

    def test_changes_wait_on_sqlite(self):
        self.check_removed_filter(Sqlite(self, "a"), Sqlite(self, "b"))

    def test_changes_wait_after_an_unfit_type(self):
        a, b = self.postgres("ab")
        settings, migration = ", where: { a: zone < 2 }", "ALTER TABLE t ALTER zone TYPE text"
        self.start([a, b], "zone int, v text", "1, 1, 'first'",
                   f"from: a, to: [b, lake], tables: [{{ table: t{settings} }}]")
        self.lake("first")
        a.sql(migration)
        a.sql("INSERT INTO t VALUES (2, '10', 'SECRET'), (3, '1', 'kept')")
        a.sql("DELETE FROM t WHERE id < 3")
        self.pending("has another type, but")
        b.sql(migration)
        self.expect([b], "v", "first")
        self.check_release(b, settings)

    def test_changes_wait_across_a_key_change(self):
        a, b = self.postgres("ab")
        self.withhold(a, b, FILTER, "ALTER TABLE t DROP COLUMN zone")
        for side in a, b:
            side.sql("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, v)")
        wait_until(lambda: "is now (id, v)" in self.events(), "the new key")
        a.sql("INSERT INTO t VALUES (3, 'brief'); DELETE FROM t WHERE v = 'brief'")
        wait_until(lambda: "brief" in self.cluster.run(
            "log", "rows", "-n", "100", "-o", "json").stdout)
        self.check_release(b, FILTER)
        self.lake("brief")

    def withhold_in_cutover(self, is_shadow):
        a, b = sides = self.postgres("ab")
        self.start(sides, "zone int, v text", "1, 1, 'first'",
                   f"from: a, to: b, tables: [{{ table: t{FILTER} }}], flags: {{ t.v: off }}")
        if is_shadow:
            self.cluster.apply(self.text.replace("flags:", "mode: shadow, flags:"))
        a.sql("ALTER TABLE t DROP zone; INSERT INTO t VALUES (2, 'kept'); DELETE FROM t WHERE id = 1")
        wait_until(lambda: "kept" in self.cluster.run(
            "log", "rows", "-n", "100", "-o", "json").stdout)
        self.pending("but")
        self.expect([b], "id, v", "1 -")
        self.cluster.apply(self.text.replace(FILTER, ""))
        self.expect([b], "id, v", "2 -")

    def test_changes_wait_with_flags(self):
        self.withhold_in_cutover(is_shadow=False)

    def test_changes_wait_in_shadow_mode(self):
        self.withhold_in_cutover(is_shadow=True)

    def check_discard(self, a, b):
        self.expect([b], "v", "kept")
        a.sql("UPDATE t SET v = 'final'")
        self.assertNotIn("SECRET", self.lake("final"))
        self.assertIn("sync acknowledge", self.cluster.run("status").stdout)
        self.cluster.ctl("sync", "acknowledge", "s", "--yes")
        wait_until(lambda: "health   OK" in self.cluster.run("status").stdout, "good health")

    def test_short_unfiltered_changes_do_not_pass_a_new_filter(self):
        a, b = self.postgres("ab")
        self.withhold(a, b, FILTER, "ALTER TABLE t DROP COLUMN zone")
        self.cluster.apply(self.text.replace("zone = 1", "id > 2"))
        self.check_discard(a, b)

    def test_unfiltered_changes_do_not_pass_a_new_mask(self):
        a, b = self.postgres("ab")
        self.withhold(a, b, FILTER, "ALTER TABLE t DROP COLUMN zone")
        self.cluster.apply(self.text.replace(
            FILTER, ", fields: [all, { column: v, to_b: lower(v), to_lake: lower(v) }]"))
        self.check_discard(a, b)

    def test_unfiltered_changes_do_not_pass_a_restored_filter(self):
        a, b = self.postgres("ab")
        change = self.withhold(a, b, FILTER, "ALTER TABLE t DROP COLUMN zone")
        a.sql("ALTER TABLE t ADD zone int DEFAULT 1")
        wait_until(lambda: "exists again" in self.cluster.run("schema", "show", change).stdout)
        self.cluster.ctl("schema", "approve", change, "--yes")
        self.check_discard(a, b)

    def with_enum(self):
        sides = self.postgres("ab")
        for side in sides:
            side.sql("CREATE TYPE level AS ENUM ('lo', 'hi')")
        return sides

    def check_lost_label(self, sides, column, migration, sync):
        a, b = sides
        self.start(sides, f"e {column}, n int", "1, 'hi', 0", sync)
        a.sql(migration + "; UPDATE t SET n = 1; INSERT INTO t VALUES (2, 'high', 2), (3, 'lo', 3)")
        change = self.pending("enum label")
        self.assertNotEqual(self.cluster.run("schema", "approve", change, "--yes").returncode, 0)
        self.assertNotEqual(self.cluster.plan(self.text).returncode, 0)
        self.expect([b], "id, n", "1 0")
        b.sql(migration)
        self.cluster.apply(self.text.replace("'hi'", "'high'"))
        if "between" in sync:
            self.cluster.ctl("sync", "resume", "s", "--table", "t", "--yes")
        self.expect([b], "id, n", "1 1", "2 2")

    def test_short_a_filter_loses_its_label(self):
        self.check_lost_label(self.with_enum(), "level", RELABEL, "from: a, to: b, tables: ["
                              "{ table: t, where: { a: e = 'hi', on_leave: delete } }]")

    def test_holds_loses_its_label(self):
        self.check_lost_label(self.with_enum(), "level", RELABEL,
                              "from: a, to: b, tables: [{ table: t, holds: { b: e = 'hi' } }]")

    def test_a_bidirectional_filter_loses_its_label(self):
        self.check_lost_label(self.with_enum(), "level", RELABEL, "between: [a, b], tables: ["
                              "{ table: t, where: { a: e = 'hi', on_leave: delete } }]")

    def test_a_filter_loses_its_label_on_mariadb(self):
        server = Mariadb(self)
        self.check_lost_label(
            [server.database(name) for name in "ab"], "enum('lo', 'hi')",
            "ALTER IGNORE TABLE t MODIFY e enum('lo', 'high'); UPDATE t SET e = 'high'",
            "from: a, to: b, tables: [{ table: t, where: { a: e = 'hi', on_leave: delete } }]")

    def test_a_filter_lists_both_labels(self):
        a, b = sides = self.with_enum()
        self.start(sides, "e level", "1, 'hi'", """from: a, to: b, tables: [
    { table: t, where: { a: "e in ('hi', 'high')" } }]""")
        for side in b, a:
            side.sql(RELABEL + "; ALTER TYPE level RENAME VALUE 'lo' TO 'low'")
        a.sql("INSERT INTO t VALUES (2, 'low'), (3, 'high')")
        self.expect([b], "id", "1", "3")
        self.assert_settled()
        self.assert_no_change()

    def test_a_filter_meets_swapped_labels(self):
        """No row changes, so only a verification can find that the filter selects others."""
        a, _ = sides = self.with_enum()
        self.start(sides, "e level", "1, 'hi'",
                   "from: a, to: b, tables: [{ table: t, where: { a: e = 'hi' } }]")
        self.cluster.apply(self.text.replace(", reconcile: off", ""))
        self.cluster.ctl("reconcile", "run", "s")
        a.sql(f"{RELABEL}; ALTER TYPE level RENAME VALUE 'lo' TO 'hi';"
              "ALTER TYPE level RENAME VALUE 'high' TO 'lo'")
        self.wait_equal(lambda: self.cluster.ctl("status")["summary"]["health"], "WARN")
        self.assertRegex(self.cluster.run("status").stdout, "1 row differs .* table public.t")

    def test_a_filter_meets_a_label_that_was_renamed_back(self):
        a, b = sides = self.with_enum()
        self.start(sides, "e level", "1, 'hi'",
                   "from: a, to: b, tables: [{ table: t, where: { a: e = 'hi' } }]")
        a.sql(f"BEGIN; {RELABEL}; INSERT INTO t VALUES (2, 'high'), (3, 'lo');"
              "ALTER TYPE level RENAME VALUE 'high' TO 'hi'; COMMIT")
        self.expect([b], "id, e", "1 hi", "2 hi")

    def test_dead_letters_with_an_old_label_are_rewritten(self):
        a, b = sides = self.with_enum()
        self.start(sides, "e level, n int", "1, 'hi', 0", "between: [a, b], tables: [t]")
        a.sql(RELABEL)
        b.sql("UPDATE t SET n = 1; INSERT INTO t VALUES (2, 'hi', 2)")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        b.sql(RELABEL)
        b.sql("UPDATE t SET e = e")
        self.expect(sides, "e, n", "high 1", "high 2")
        self.assert_settled()

    def check_required(self, sides, migration):
        a, *others = sides
        self.start(sides, "v int NOT NULL", "1, 1",
                   f"from: a, to: [{', '.join(side.name for side in others)}], tables: [t]")
        a.sql(migration + "; INSERT INTO t (id) VALUES (2)")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), len(others))
        for side in others:
            side.sql(migration)
        self.expect(others, "id", "1", "2")
        self.wait_equal(self.cluster.dead_letters, [])

    def test_short_rows_wait_for_a_nullable_column(self):
        self.check_required(self.postgres("ab"), "ALTER TABLE t ALTER v DROP NOT NULL")

    def test_rows_wait_for_the_drop_of_a_required_column(self):
        self.check_required([*self.postgres("ab"), Mariadb(self).database("c"), Sqlite(self, "d")],
                            "ALTER TABLE t DROP COLUMN v")

    def test_an_obsolete_column_is_not_added(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "n int", "1, 1", "from: a, to: b, tables: [t], schema: evolve")
        self.cluster.kill("n1")
        a.sql("ALTER TABLE t ADD x int; INSERT INTO t VALUES (2, 2, 2); ALTER TABLE t DROP x;"
              "ALTER TABLE t ADD x text; INSERT INTO t VALUES (3, 3, 'three')")
        self.cluster.start("n1")
        self.expect([b], "id", "1", "2", "3")
        self.expect([b], "x", "-", "-", "three")

    def check_hidden_key(self, settings):
        a, b = self.postgres("ab")
        self.withhold(a, b, settings, WIDER_KEY)
        b.sql("UPDATE t SET zone = 1;" + WIDER_KEY)
        self.check_release(b, settings)

    def test_short_changes_wait_for_an_excluded_key(self):
        self.check_hidden_key(", except: [zone]")

    def test_changes_wait_for_a_masked_key(self):
        self.check_hidden_key(', fields: [all, { column: zone, to_b: "0", to_lake: "0" }]')

    def test_an_excluded_key_is_reverted(self):
        a, b = self.postgres("ab")
        self.withhold(a, b, ", except: [zone]", WIDER_KEY)
        a.sql(WIDER_KEY.replace("id, zone", "id"))
        self.cluster.ctl("schema", "approve", self.pending("reloaded"), "--yes")
        self.check_discard(a, b)
        self.expect([b], "zone", "-")
        self.assertNotIn("zone", self.lake("final"))

    def test_short_a_replica_is_altered_when_it_is_back(self):
        a, b, c = sides = self.postgres("abc")
        self.start(sides, "name varchar(3)", "1, 'one'",
                   "from: a, to: [b, c], tables: [t], schema: evolve, retry: { max: 1s }")
        c.disconnect()
        self.server.admin.sql("ALTER DATABASE c ALLOW_CONNECTIONS false")
        self.server.admin.sql(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = 'c'")
        a.sql("ALTER TABLE t ADD unit text DEFAULT 'EUR', ALTER name TYPE varchar(9);"
              "ALTER TABLE t ALTER unit DROP DEFAULT; INSERT INTO t VALUES (2, 'second', 'USD')")
        self.expect([b], "*", "1 one EUR", "2 second USD")
        self.server.admin.sql("ALTER DATABASE c ALLOW_CONNECTIONS true")
        self.expect([c], "*", "1 one EUR", "2 second USD")
        self.assert_settled()
        self.assert_no_change()

    def test_a_locked_replica_does_not_stop_capture(self):
        a, b = self.postgres("ab")
        self.start([a, b], "n int DEFAULT 0", "1, 1",
                   "from: a, to: [b, lake], tables: [t], schema: evolve")
        b.sql("BEGIN; LOCK TABLE t")
        a.sql("ALTER TABLE t ADD bio text; UPDATE t SET bio = 'hello'")
        self.lake("hello")
        b.sql("COMMIT")
        self.expect([b], "*", "1 1 hello")
        self.assert_settled()

    def test_short_an_operator_decides(self):
        a, b = self.postgres("ab")
        self.start([a, b], "n int", "1, 1", "from: a, to: [b, lake], tables: [t], schema: pause")
        a.sql("ALTER TABLE t ADD pin text; INSERT INTO t VALUES (2, 4711, 'SECRET')")
        change = self.pending("pin")
        self.expect([b], "id", "1")
        self.cluster.ctl("schema", "reject", change, "--yes")
        self.expect([b], "*", "1 1", "2 4711")
        a.sql("ALTER TABLE t ADD bio text; UPDATE t SET bio = 'hello'; DELETE FROM t WHERE id = 1")
        self.cluster.ctl("schema", "approve", self.pending("bio"), "--yes")
        self.expect([b], "*", "2 4711 hello")
        self.assertNotIn("SECRET", self.lake("hello"))
        self.assert_settled()
        self.assert_no_change()

    def test_two_of_three_sides_share_a_column(self):
        a, b, c = sides = self.postgres("abc")
        self.start(sides, "n int", "1, 1", "between: [a, b, c], tables: [t]")
        c.sql("ALTER TABLE t ADD phone text; UPDATE t SET phone = 'c'")
        b.sql("ALTER TABLE t ADD phone text")
        a.sql("UPDATE t SET n = 2")
        self.expect([b, c], "*", "1 2 c")
        self.assert_no_change()
        a.sql("ALTER TABLE t ADD phone text")
        self.expect(sides, "*", "1 2 c")
        self.assert_settled()
        self.assert_no_change()

    def test_sides_have_different_types(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "zip int", "1, 10", "between: [a, b], tables: [t]")
        a.sql("ALTER TABLE t ALTER zip TYPE text; INSERT INTO t VALUES (2, '20')")
        self.pending("now has type text")
        b.sql("INSERT INTO t VALUES (3, 30)")
        self.expect(sides, "zip", "10", "20", "30")
        self.assert_no_change()
        a.sql("INSERT INTO t VALUES (4, 'N1')")
        wait_until(self.cluster.dead_letters, "the value that is no number")
        b.sql("ALTER TABLE t ALTER zip TYPE text")
        self.expect([b, a], "zip", "10", "20", "30", "N1")
        self.wait_equal(lambda: self.cluster.ctl("schema", "pending")["result"], [])

    def test_waiting_changes_survive_a_retype_and_a_rename(self):
        a, b, c = sides = self.postgres("abc")
        self.start(sides, "zip int", "1, 10", "between: [a, b, c], tables: [t]")
        self.cluster.ctl("sync", "pause", "s", "--table", "t", "--yes")
        b.sql("INSERT INTO t VALUES (2, 20)")
        a.sql("ALTER TABLE t ALTER zip TYPE text; ALTER TABLE t RENAME zip TO code")
        self.pending("now has type text")
        self.cluster.ctl("sync", "resume", "s", "--table", "t")
        self.expect([a, c, b], "*", "1 10", "2 20")

    def test_a_mask_outlives_its_field(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "ssn text", "1, 'SECRET'", "from: a, to: b,"
                   """ tables: [{ table: t, fields: [all, { column: ssn, to_b: "'x'" }] }]""")
        b.sql("ALTER TABLE t DROP ssn")
        a.sql("ALTER TABLE t RENAME ssn TO tax; INSERT INTO t VALUES (2, 'SECRET')")
        self.expect([b], "id", "1", "2")
        self.cluster.ctl("schema", "approve", self.pending(""), "--yes")
        b.sql("ALTER TABLE t ADD tax text, ADD n int")
        a.sql("ALTER TABLE t ADD n int; UPDATE t SET n = 1")
        self.expect([b], "*", "1 - 1", "2 - 1")

    def test_a_replica_is_migrated_first(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "name text NOT NULL, fax int", "1, 'one', 1",
                   "from: a, to: b, tables: [t]")
        migration = "ALTER TABLE t RENAME name TO title; ALTER TABLE t DROP fax"
        b.sql(migration)
        a.sql("INSERT INTO t VALUES (2, 'two', 2)")
        self.expect([b], "title", "one", "two")
        a.sql(migration)
        self.assert_settled()
        self.assert_no_change()

    def check_reused_names(self, migrations, replicas_first):
        """Runs each migration on a table of its own, with writes after every step."""
        a, b = self.postgres("ab")
        replicas = [b, Mariadb(self).database("m"), Sqlite(self, "q")]
        tables = {f"t{i}": migration for i, migration in enumerate(migrations)}
        columns = dict.fromkeys(tables, "x, y")
        numbers = itertools.count(10)

        def write():
            for table, names in columns.items():
                values = ", ".join(str(next(numbers)) for _ in names.split())
                a.sql(f"INSERT INTO {table} (id, {names}) VALUES ({next(numbers)}, {values});"
                      f"UPDATE {table} SET ({names}) = ROW({values}) WHERE id = 2")
            self.expect(replicas, "n", a.value("UPDATE t SET n = n + 1 RETURNING n"))

        def compare():
            for side, (table, names) in itertools.product(replicas, columns.items()):
                query = f"SELECT id, {names} FROM {table} ORDER BY id"
                self.wait_equal(lambda: side.sql(query), a.sql(query), f"{table} on {side.name}")

        for table in tables:
            for side in [a, *replicas]:
                side.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, x int, y int)")
            a.sql(f"INSERT INTO {table} VALUES (1, 1, 2), (2, 3, 4)")
        self.start([a, *replicas], "n int", "1, 1",
                   f"from: a, to: [b, m, q], tables: [t, {', '.join(tables)}]")
        compare()
        for side in [*replicas, a] if replicas_first else [a, *replicas]:
            for table, (statements, names) in tables.items():
                side.sql(statements.replace(" t ", f" {table} "))
                if side is a:
                    columns[table] = names
            write()
            # A PostgreSQL source resynchronizes after a swap, which must not hide a later fault.
            if side is a and SWAP in migrations:
                wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        compare()
        write()
        compare()
        self.wait_equal(lambda: self.cluster.ctl("schema", "pending")["result"], [])
        self.wait_equal(self.cluster.dead_letters, [])
        self.assertNotIn("column", self.cluster.run("status").stdout)
        self.assert_no_change()

    def test_short_names_are_reused_on_the_source_first(self):
        self.check_reused_names([RENAME_AND_ADD, SWAP], replicas_first=False)

    def test_names_are_reused_in_other_ways(self):
        self.check_reused_names([SHIFT, REPLACE, ROTATE, DROP_AND_ADD], replicas_first=False)

    def test_names_are_reused_on_the_replicas_first(self):
        self.check_reused_names([RENAME_AND_ADD, SWAP, SHIFT, REPLACE, ROTATE, DROP_AND_ADD],
                                replicas_first=True)

    def add_again(self, sides, types=("int", "varchar(9)"), is_source_first=True, more=""):
        """Drops x and adds it with another type. The files must not wait for a replica."""
        a, *replicas = sides
        migration = f"ALTER TABLE t DROP COLUMN x; ALTER TABLE t ADD x {types[1]}"
        old = "'old'" if types[0] != "int" else "1"
        self.start(sides, f"y int, x {types[0]}", f"1, 1, {old}",
                   f"from: a, to: [{', '.join(b.name for b in replicas)}, lake], tables: [t]{more}")
        for b in [] if is_source_first else replicas:
            b.sql(migration)
        a.sql(f"INSERT INTO t VALUES (2, 2, {old})")
        self.lake('"id":2')
        a.sql(f"{migration}; INSERT INTO t VALUES (3, 3, '333');"
              "UPDATE t SET x = '111' WHERE id = 1")
        for value in "333", "111":
            self.lake(f'"x":{value}' if types[1] == "int" else f'"x":"{value}"')
        for b in replicas if is_source_first and "evolve" not in more else []:
            b.sql(migration)
        a.sql("INSERT INTO t VALUES (4, 4, '444')")
        self.expect(replicas, "id, x", "1 111", "2 -", "3 333", "4 444")
        self.assert_settled()
        self.assert_no_change()

    def test_short_a_column_is_added_again_with_another_type(self):
        self.add_again(self.postgres("ab"))

    def test_a_column_is_added_again_as_a_number(self):
        self.add_again(self.postgres("ab"), ("varchar(9)", "int"), more=", schema: evolve")

    def test_a_column_is_added_again_on_the_replicas_first(self):
        self.add_again([*self.postgres("ab"), Sqlite(self, "c")], is_source_first=False)

    def test_a_column_is_added_again_on_mariadb(self):
        self.add_again([Mariadb(self).database("a"), *self.postgres("b"), Sqlite(self, "c")])

    def test_a_column_is_added_again_on_sqlite(self):
        self.add_again([Sqlite(self, "a"), *self.postgres("b"), Mariadb(self).database("c")])

    def test_a_column_is_added_while_a_replica_has_another_of_its_name(self):
        a, b = self.postgres("ab")
        self.start([a, b], "y int", "1, 1", "from: a, to: [b, lake], tables: [t]")
        b.sql("ALTER TABLE t ADD x int")
        a.sql("ALTER TABLE t ADD x text; INSERT INTO t VALUES (2, 2, 'new')")
        self.lake('"x":"new"')
        self.expect([b], "id, x", "1 -", "2 -")
        b.sql("ALTER TABLE t ALTER x TYPE text")
        self.expect([b], "id, x", "1 -", "2 new")
        self.assert_settled()

    def test_names_are_reused_by_key_columns_and_other_types(self):
        a, b = self.postgres("ab")
        sides = [a, b, Mariadb(self).database("m"), Sqlite(self, "q")]
        self.start(sides, "no int, x int, y text", "1, 7, 3, 'one'",
                   "from: a, to: [b, m, q], tables: [t]")
        migration = renames("id tmp", "no id", "tmp no") + SWAP[0]
        a.sql(migration + "; INSERT INTO t VALUES (2, 8, 4, 'two')")
        self.expect([b], "id, no, x, y", "1 7 3 one", "2 8 4 two")
        for side in sides[1:]:
            side.sql(migration)
        a.sql("INSERT INTO t VALUES (3, 9, 5, 'three')")
        self.expect(sides, "no, id, y, x", "1 7 3 one", "2 8 4 two", "3 9 5 three")
        self.wait_equal(lambda: self.cluster.ctl("schema", "pending")["result"], [])

    def test_keys_times_and_holds_follow(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "zone int, at int", "1, 1, 1", "between: [a, b],"
                   " tables: [{ table: t, holds: { b: zone = 1 },"
                   " conflicts: { default: { last-write-wins: at } } }]")
        migration = ("ALTER TABLE t RENAME id TO no; ALTER TABLE t RENAME zone TO region;"
                     "ALTER TABLE t RENAME at TO edited")
        a.sql(migration + "; INSERT INTO t VALUES (2, 2, 2), (3, 1, 3)")
        self.expect([b], "id", "1", "3")
        self.concurrently((b, "UPDATE t SET at = 9"), (a, "UPDATE t SET edited = 5"))
        self.wait_equal(lambda: a.value("SELECT sum(edited) FROM t"), "23")
        self.assert_no_change()
        b.sql(migration + "; DELETE FROM t WHERE no = 1")
        self.assert_settled()
        self.assert_no_change()

    def test_a_reference_follows(self):
        a, b = sides = self.postgres("ab")
        for side, number in zip(sides, (1, 7)):
            side.sql("CREATE TABLE land (id serial PRIMARY KEY, code text NOT NULL UNIQUE);"
                     "ALTER TABLE land REPLICA IDENTITY FULL;"
                     f"INSERT INTO land VALUES ({number}, 'DE')")
        self.start(sides, "land int REFERENCES land", "1, 1", "from: a, to: b, tables: ["
                   "{ table: land, key: code },"
                   " { table: t, fields: [all, { column: land, by: code }] }]")
        a.sql("ALTER TABLE land RENAME code TO iso; ALTER TABLE t RENAME land TO country;"
              "INSERT INTO t VALUES (2, 1)")
        self.expect([b], "*", "1 7", "2 7")
        self.assert_no_change()

    def test_a_required_column_is_dropped(self):
        a, b = sides = self.postgres("ab")
        self.start(sides, "n int, fax int NOT NULL", "1, 1, 1", "from: a, to: b, tables: [t]")
        a.sql("ALTER TABLE t DROP fax; INSERT INTO t VALUES (2, 2); UPDATE t SET n = 3")
        self.pending("was dropped")
        wait_until(lambda: self.cluster.dead_letters() or
                   "held" in self.cluster.run("status").stdout, "the rejected row")
        b.sql("ALTER TABLE t DROP fax")
        self.expect([b], "*", "1 3", "2 3")
        self.assert_settled()

    def test_short_sqlite_records_writes_after_unseen_renames(self):
        a, b = sides = Sqlite(self, "a"), Sqlite(self, "b")
        self.start(sides, "qty int, code text UNIQUE, unused int", "1, 100, 'a', 0",
                   "between: [a, b], tables: [t],"
                   " conflicts: { fields: { qty: { merge: add-deltas } } }")
        self.cluster.kill("n1")
        b.sql("UPDATE t SET qty = qty - 1")
        a.sql(renames("id no", "qty stock") + "ALTER TABLE t DROP COLUMN unused;"
              "UPDATE t SET stock = stock - 10; UPDATE t SET stock = stock - 20;"
              "INSERT INTO t VALUES (2, 2, 'b'); REPLACE INTO t VALUES (3, 3, 'b')")
        self.cluster.start("n1")
        self.expect([b], "id, qty", "1 69", "3 3")
        self.wait_equal(lambda: a.value("SELECT sum(stock) FROM t"), "72")
        self.assertNotIn("gap_found", self.events())

    def test_a_counter_is_renamed_with_another_column(self):
        a, _ = sides = Sqlite(self, "a"), Sqlite(self, "b")
        self.start(sides, "qty int, price int", "1, 100, 5", "between: [a, b], tables: [t],"
                   " conflicts: { fields: { qty: { merge: add-deltas } } }")
        a.sql("BEGIN IMMEDIATE; CREATE TABLE new (id int PRIMARY KEY, stock int, cost int);"
              "INSERT INTO new SELECT * FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t; COMMIT")
        wait_until(lambda: "column qty is a counter" in self.cluster.run("status").stdout,
                   "the notice")

    def test_an_unknown_identity_is_asked_for(self):
        a, b = sides = Sqlite(self, "a"), Sqlite(self, "b")
        self.start(sides, "qty int", "1, 100", "between: [a, b], tables: [t],"
                   " conflicts: { fields: { qty: { merge: add-deltas } } }")
        a.sql("BEGIN IMMEDIATE; CREATE TABLE new (id int PRIMARY KEY, stock int);"
              "INSERT INTO new SELECT * FROM t; DROP TABLE t; ALTER TABLE new RENAME TO t; COMMIT")
        self.pending("cannot tell")
        self.cluster.apply(self.text.replace(
            "[t]", "[{ table: t, fields: [all, { a: stock, b: qty }] }]"))
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        self.concurrently((a, "UPDATE t SET stock = stock - 10"),
                          (b, "UPDATE t SET qty = qty - 1"))
        self.expect(sides, "*", "1 89")


if __name__ == "__main__":
    main()
