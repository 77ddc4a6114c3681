"""`synodctl shadow report`: what counts as a difference, and what does not."""

import csv
import datetime
import functools
import hashlib
import io
import json
import time

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

TABLE = "CREATE TABLE {} (id bigint NOT NULL PRIMARY KEY, a text, b text)"


def seconds(text):
    return datetime.datetime.fromisoformat(
        text.replace("Z", "+00:00")).timestamp()


def quiet_moment():
    """Returns a time that is further than the report's tolerance from the
    changes before and after this call."""
    moment = time.time() + 2.1
    wait_until(lambda: time.time() > moment + 2.1, "the clock")
    return datetime.datetime.fromtimestamp(
        moment, datetime.timezone.utc).isoformat()


def is_on(key, percent):
    digest = hashlib.sha256(str(key).encode()).digest()
    return int.from_bytes(digest[:4], "big") % 100 < percent


class ShadowReport(Story):
    def create(self, src=None, dst=None, n_rows=9):
        self.src, self.dst = src or Sqlite(self, "src"), dst or Sqlite(self, "dst")
        self.targets = {"dst": self.dst}
        for db in self.src, self.dst:
            db.sql(TABLE.format("t") + "; INSERT INTO t VALUES " + ", ".join(
                f"({i + 1}, 'a', 'b')" for i in range(n_rows)))

    def start(self, settings="mode: shadow", tables="[t]"):
        self.cluster = Cluster(self)
        self.cluster.apply(
            f"synod: 1\nconnections:\n  src: {self.src.connection()}\n" +
            "".join(f"  {name}: {db.connection()}\n"
                    for name, db in self.targets.items()) +
            f"syncs:\n  s: {{ from: src, to: [{', '.join(self.targets)}], "
            f"tables: {tables}, {settings} }}\n")
        wait_until(lambda: "loading" not in self.cluster.run(
            "shadow", "report", "s").stderr, "the initial load")

    def shadow_report(self, code, *args):
        done = self.cluster.run("shadow", "report", "s", *args, "-o", "json")
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        report = json.loads(done.stdout)
        self.rows, self.summary = report["result"], report["summary"]
        self.table = self.summary["tables"][0]
        return {(row["key"], row["kind"], row["field"]) for row in self.rows}

    def row(self, key, field=None):
        return next(row for row in self.rows
                    if (row["key"], row["field"]) == (key, field))

    def check_later_changes_are_no_differences(self, emptying):
        self.start()
        began = time.time()
        self.src.sql("UPDATE t SET a = 'new' WHERE id < 5")
        changed = time.time()
        quiet_moment()
        self.src.sql("UPDATE t SET b = 'newer' WHERE id IN (1, 2, 3);"
                     "DELETE FROM t WHERE id = 5")
        run = quiet_moment()
        self.dst.sql("UPDATE t SET a = 'new' WHERE id BETWEEN 2 AND 4;"
                     "UPDATE t SET b = 'newer' WHERE id IN (2, 3);"
                     "DELETE FROM t WHERE id IN (5, 6);"
                     "UPDATE t SET b = 'wrong' WHERE id = 7")
        # Rows 6 and 7 become equal to the target, but were wrong in the run.
        self.src.sql("UPDATE t SET a = 'late' WHERE id < 3;"
                     "DELETE FROM t WHERE id IN (3, 6);"
                     "UPDATE t SET id = 40 WHERE id = 4;"
                     "UPDATE t SET b = 'wrong' WHERE id = 7;"
                     "INSERT INTO t VALUES (5, 'back', 'b'), (10, 'a', 'b')")
        faults = {("id=1", "changed", "a"), ("id=1", "changed", "b"),
                  ("id=6", "missing", None), ("id=7", "changed", "b")}

        self.assertEqual(self.shadow_report(6, "--as-of", run), faults)
        row = self.row("id=1", "a")
        self.assertEqual((row["value"], row["other_value"]), ('"new"', '"a"'))
        # A MariaDB commit gets the time of its capture, up to 2 s later.
        self.assertTrue(began - 1 <= seconds(row["since"]) <= changed + 2, row)
        self.assertGreater(seconds(self.row("id=1", "b")["since"]), changed + 2)
        self.assertIn("stale", row["note"])
        self.assertIsNone(self.row("id=6")["since"])
        self.assertIn("newer than the run", self.row("id=7", "b")["note"])

        self.src.sql(emptying)
        self.assertEqual(self.shadow_report(6, "--as-of", run), faults)

    def test_later_changes_in_postgres(self):
        server = Postgres(self)
        self.create(server.database("src"), server.database("dst"))
        self.check_later_changes_are_no_differences("TRUNCATE t")

    def test_later_changes_in_mariadb(self):
        self.create(Mariadb(self).database("src"))
        self.check_later_changes_are_no_differences("TRUNCATE t")

    def test_short_later_changes_in_sqlite(self):
        self.create()
        self.check_later_changes_are_no_differences("DELETE FROM t")

    def test_a_job_without_a_snapshot_needs_a_range(self):
        self.create()
        self.start()
        self.src.sql("UPDATE t SET a = 'first'")
        begin = quiet_moment()
        self.src.sql("UPDATE t SET a = 'second'; DELETE FROM t WHERE id = 9")
        quiet_moment()
        self.src.sql("UPDATE t SET a = 'last' WHERE id = 2")
        end = quiet_moment()
        self.src.sql("UPDATE t SET a = 'third'")
        self.dst.sql("UPDATE t SET a = 'first' WHERE id > 2;"
                     "UPDATE t SET a = 'last' WHERE id = 2")

        self.assertEqual(self.shadow_report(6, "--as-of", f"{begin}..{end}"),
                         {("id=1", "changed", "a")})
        self.assertEqual(self.shadow_report(6, "--as-of", begin),
                         {("id=1", "changed", "a"), ("id=2", "changed", "a")})
        self.assertEqual(self.shadow_report(1), set())
        self.assertIn("--as-of START..END", self.table["reason"])

    def test_each_target_has_its_own_run(self):
        self.create()
        other = self.targets["other"] = Sqlite(self, "other")
        other.sql(TABLE.format("t") + "; INSERT INTO t VALUES " + ", ".join(
            f"({i}, 'second', 'b')" for i in range(1, 10)))
        self.dst.sql("UPDATE t SET a = 'first'")
        self.start()
        self.src.sql("UPDATE t SET a = 'first'")
        between = seconds(quiet_moment())
        self.src.sql("UPDATE t SET a = 'second'")

        self.assertEqual(self.shadow_report(0), set())
        times = {t["target"]: seconds(t["as_of"]) for t in self.summary["tables"]}
        self.assertTrue(times["dst"] < between < times["other"], times)
        self.assertIn("assumed that the job read it at",
                      self.cluster.run("shadow", "report", "s").stderr)

    def test_what_the_log_cannot_answer_is_named(self):
        self.create()
        self.start("mode: shadow, initial: { load: none }")
        self.src.sql("UPDATE t SET a = 'known' WHERE id = 1")
        run = quiet_moment()
        self.src.sql("UPDATE t SET a = 'late' WHERE id < 3")
        self.dst.sql("UPDATE t SET a = 'known' WHERE id = 1")

        self.assertEqual(self.shadow_report(7, "--as-of", run),
                         {("id=2", "unknown", None)})
        self.assertEqual((self.table["state"], self.table["unknown"]),
                         ("partial", 1))
        self.assertTrue(self.row("id=2")["note"])

        self.assertEqual(self.shadow_report(1, "--as-of", "1h ago"), set())
        self.assertIn("only since", self.table["reason"])

    def test_a_run_before_the_log_is_not_inferred(self):
        self.create()
        self.src.sql("UPDATE t SET a = 'after the run' WHERE id = 1")
        self.start()
        self.src.sql("UPDATE t SET a = 'logged' WHERE id = 2")

        self.assertIn(("id=1", "unknown", None), self.shadow_report(7))
        self.assertIsNone(self.table["as_of"])
        done = self.cluster.run("reconcile", "diff", "-f",
                                self.dir / "definition.yaml")
        self.assertEqual(done.returncode, 6, done.stderr)
        self.assertIn("2 rows differ", done.stderr)

    def test_unlogged_deletes_are_not_blamed_on_the_job(self):
        """MariaDB logs neither the rows of a cascade nor those of a TRUNCATE."""
        server = Mariadb(self)
        self.create(server.database("src"), server.database("dst"))
        for db in self.src, self.dst:
            db.sql("CREATE TABLE parent (id bigint PRIMARY KEY);"
                   "INSERT INTO parent SELECT id FROM t;"
                   "ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES parent (id)"
                   " ON DELETE CASCADE")
        self.start("mode: shadow, initial: { load: none }", "[t, parent]")
        self.src.sql("UPDATE t SET a = 'logged' WHERE id = 1")
        self.dst.sql("UPDATE t SET a = 'logged' WHERE id = 1")
        run = quiet_moment()

        self.src.sql("DELETE FROM parent WHERE id = 1")
        self.assertEqual(self.shadow_report(7, "--as-of", run, "--table", "t"),
                         {("id=1", "unknown", None)})
        self.src.sql("TRUNCATE t")
        self.assertEqual(self.shadow_report(7, "--as-of", run, "--table", "t"),
                         {(f"id={i}", "unknown", None) for i in range(2, 10)})

    def create_family(self):
        server = Mariadb(self)
        self.create(server.database("src"), server.database("dst"))
        for db in self.src, self.dst:
            db.sql("CREATE TABLE parent (id bigint PRIMARY KEY);"
                   "INSERT INTO parent SELECT id FROM t;"
                   "ALTER TABLE t ADD p bigint, ADD q bigint;"
                   "UPDATE t SET p = id, q = NULLIF(id = 4, 0) * 4;"
                   "ALTER TABLE t ADD FOREIGN KEY (p) REFERENCES parent (id)"
                   " ON UPDATE CASCADE ON DELETE SET NULL,"
                   " ADD FOREIGN KEY (q) REFERENCES parent (id)"
                   " ON DELETE CASCADE")

    def test_cascades_after_a_resynchronization_are_no_differences(self):
        self.create_family()
        self.start(tables="[t, parent]")
        for db in self.src, self.dst:
            db.sql("UPDATE parent SET id = 100 WHERE id = 1")
        done = wait_until(lambda: (done := self.cluster.run(
            "shadow", "report", "s")).returncode == 1 and done, "the cascade")
        self.assertIn("foreign key cascade right after a load", done.stderr)
        self.assertIn("[busy]", done.stderr)
        self.assertIn("no repair is needed", done.stderr)
        wait_until(lambda: "loading" not in self.cluster.run(
            "shadow", "report", "s").stderr, "the resynchronization")
        run = quiet_moment()

        self.src.sql("UPDATE parent SET id = 200 WHERE id = 2;"
                     "UPDATE parent SET id = 500 WHERE id = 5;"
                     "UPDATE parent SET id = 600 WHERE id = 6;"
                     "UPDATE t SET a = 'late' WHERE id = 6;"
                     "DELETE FROM parent WHERE id IN (3, 4)")
        self.dst.sql("UPDATE t SET a = 'wrong' WHERE id = 5;"
                     "DELETE FROM t WHERE id = 7")
        self.assertEqual(self.shadow_report(0, "--as-of", run, "--table",
                                            "parent"), set())
        self.assertEqual(self.shadow_report(6, "--as-of", run, "--table", "t"), {
            ("id=5", "changed", "a"), ("id=7", "missing", None),
            *((f"id={i}", "unknown", None) for i in (2, 3, 4, 6))})
        self.assertIn("cascade", self.row("id=2")["note"])

    def test_logged_versions_tell_faults_from_cascades(self):
        self.create_family()
        for db in self.src, self.dst:
            db.sql("CREATE TABLE kept AS SELECT * FROM t; DELETE FROM t")
        self.start(tables="[t, parent]")
        for db in self.src, self.dst:
            db.sql("INSERT INTO t SELECT * FROM kept;"
                   "UPDATE parent SET id = 100 WHERE id = 1;"
                   "DELETE FROM parent WHERE id = 4")
        run = quiet_moment()
        self.src.sql("UPDATE t SET a = 'late' WHERE id = 1;"
                     "INSERT INTO t (id) VALUES (4)")
        self.dst.sql("UPDATE t SET p = 9 WHERE id = 8;"
                     "INSERT INTO t (id) VALUES (20)")

        self.assertEqual(self.shadow_report(6, "--as-of", run), {
            ("id=1", "unknown", None), ("id=4", "unknown", None),
            ("id=8", "changed", "p"), ("id=20", "extra", None)})

    def test_a_denied_table_costs_only_that_table(self):
        self.create(dst=Postgres(self).database("dst"))
        for db in self.src, self.dst:
            db.sql(TABLE.format("u"))
        self.dst.sql("CREATE USER reader;"
                     "GRANT SELECT ON t TO reader; GRANT SELECT ON u TO reader")
        self.dst.connection = functools.partial(self.dst.connection,
                                                user="reader")
        self.start(tables="[t, u]")
        self.dst.sql("REVOKE SELECT ON t FROM reader")

        self.shadow_report(1)
        self.assertEqual([t["state"] for t in self.summary["tables"]],
                         ["unverifiable", "equal"])
        self.assertRegex(self.table["reason"],
                         "^dst: permission denied for table t .* has SELECT")

    def test_tables_without_a_key_are_equal_if_empty(self):
        self.create()
        for db in self.src, self.dst:
            db.sql("CREATE TABLE bag (a text)")
        self.start(tables="[bag]")
        self.shadow_report(0)
        self.dst.sql("INSERT INTO bag VALUES ('a')")
        self.shadow_report(1)
        self.assertIn("has no key", self.table["reason"])

    def test_a_time_of_day_that_is_still_to_come_is_yesterday(self):
        self.create()
        self.start()
        then = time.time() + 600 - 86400
        self.shadow_report(1, "--as-of",
                           time.strftime("%H:%M:%S", time.localtime(then)))
        self.assertIn(time.strftime("after %Y-%m-%dT%H:%M", time.gmtime(then)),
                      self.table["reason"])

    def test_only_what_flags_switch_off_is_compared(self):
        self.create(n_rows=40)
        for db in self.src, self.dst:
            db.sql(TABLE.format("whole"))
        self.start("flags: { t: 50%, t.b: off }, reconcile: off", "[t, whole]")
        run = quiet_moment()
        self.src.sql("UPDATE t SET a = 'late', b = 'late'")
        on = [key for key in range(1, 41) if is_on(key, 50)]
        off = [key for key in range(1, 41) if key not in on]
        self.wait_equal(lambda: self.dst.value(
            "SELECT count(*) FROM t WHERE a = 'late'"), str(len(on)))
        self.dst.sql(f"UPDATE t SET b = 'wrong' WHERE id = {on[0]};"
                     f"UPDATE t SET a = 'wrong' WHERE id = {off[0]};"
                     f"DELETE FROM t WHERE id = {off[1]}")

        self.assertEqual(self.shadow_report(6, "--as-of", run), {
            (f"id={on[0]}", "changed", "b"), (f"id={off[0]}", "changed", "a"),
            (f"id={off[1]}", "missing", None)})
        self.assertEqual(len(self.summary["tables"]), 1)
        done = self.cluster.run("shadow", "report", "s", "--table", "whole")
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("verify run s", done.stderr)

    def test_large_values_are_compared_by_fingerprint(self):
        self.create()
        large = "UPDATE t SET a = hex(zeroblob(1500000)) || '{}' WHERE id = {}"
        self.src.sql(large.format("x", 1) + ";" + large.format("x", 2))
        self.dst.sql(large.format("x", 1) + ";" + large.format("y", 2))
        self.start()
        run = quiet_moment()
        self.src.sql("UPDATE t SET a = 'small'")

        self.assertEqual(self.shadow_report(6, "--as-of", run),
                         {("id=2", "changed", "a")})

    def test_refusals_pages_and_formats(self):
        self.create(n_rows=2500)
        self.dst.sql("DROP TABLE t;" + TABLE.format("t").replace(
            "a text", "a text NOT NULL"))
        self.start()
        self.src.sql("UPDATE t SET a = NULL WHERE id = 3")
        run = quiet_moment()

        wait_until(lambda: self.shadow_report(6, "--as-of", run) and
                   self.summary["would_refuse"], "the dry run")
        self.assertEqual(len({row["key"] for row in self.rows}), 2500)
        self.assertEqual((len(self.rows), self.table["missing"]), (2500, 2500))
        self.assertEqual((self.table["would_write"], self.table["would_refuse"]),
                         (2500, 1))
        self.assertEqual([r["key"] for r in self.summary["refusals"]], ["id=3"])

        done = self.cluster.run("shadow", "report", "s", "--as-of", run,
                                "--limit", "2", "-o", "csv")
        self.assertEqual(
            [row["kind"] for row in csv.DictReader(io.StringIO(done.stdout))],
            ["missing"] * 2)
        self.assertIn("2500 rows differ; raise --limit", done.stderr)

    def test_bad_input(self):
        self.create()
        self.start()
        for args, text in (
                (["s", "--as-of", "yesterday"], "is not a time"),
                (["s", "--as-of", "1h ago..2h ago"], "ends before it begins"),
                (["s", "--as-of", "1h ago.."], "is not a time"),
                (["s", "--as-of", "2999-01-01"], "in the future"),
                (["s", "--table", "nope"], "nope"),
                (["nope"], "does not exist"), ([], "missing argument")):
            done = self.cluster.run("shadow", "report", *args)
            self.assertIn(done.returncode, (1, 2), args)
            self.assertIn(text, done.stderr)
        self.cluster.ctl("sync", "pause", "s", "--table", "t", "-y")
        self.shadow_report(1)
        self.assertIn("paused", self.table["reason"])


if __name__ == "__main__":
    main()
