"""Scheduled verifications and cascade checks read little, and only when they may.

MariaDB counts the rows that are read from each table. A comparison reads all sides, so its count
covers the checks of both.
"""

import time
from datetime import datetime, timedelta, timezone

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until
from soak.lab.link import Link

N_SHOPS = 100


def window(start, end):
    return f'window: "{start:%H:%M}-{end:%H:%M}"'


def closed_window():
    now = datetime.now(timezone.utc)
    return window(now + timedelta(hours=6), now + timedelta(hours=7))


class SlowLink(Link):
    """Delays each query that reads the table `line`."""

    delay_s = 0

    def intercept(self, data, source, target):
        if b"`line`" in data and b"SELECT" in data:
            time.sleep(self.delay_s)
        return data


class ReadBudget(Story):
    def start(self, n_lines, settings, referenced="id", size=1, **postgres):
        """Shop N has sale N, with five lines. The other lines belong to sale 0."""
        server = Mariadb(self, userstat=1)
        self.a, self.b = server.database("a"), Postgres(self, **postgres).database("b")
        self.link = SlowLink(self.sandbox, server.port)
        for side in self.a, self.b:
            side.sql(f"""
                CREATE TABLE clock (id int PRIMARY KEY);
                CREATE TABLE shop (id int PRIMARY KEY);
                CREATE TABLE sale (id int PRIMARY KEY, number int UNIQUE, note int,
                                   shop int REFERENCES shop (id) ON DELETE CASCADE);
                CREATE TABLE line (id int PRIMARY KEY,
                                   sale int REFERENCES sale ({referenced}) ON DELETE CASCADE)""")
        self.b.sql("CREATE INDEX ON sale (shop); CREATE INDEX ON line (sale)")
        # The lines that are lost have the highest keys, so a scan finds them last.
        self.b.sql(f"""
            INSERT INTO shop SELECT generate_series(0, {N_SHOPS});
            INSERT INTO sale SELECT id, id, 0, id FROM shop;
            INSERT INTO line SELECT n, CASE WHEN n > {n_lines - 5 * N_SHOPS}
                THEN 1 + n % {N_SHOPS} ELSE 0 END FROM generate_series(1, {n_lines}) n""")
        self.cluster = Cluster(self, size)
        self.define(settings)
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM line"), str(n_lines))
        self.shop = 0

    def define(self, settings):
        self.cluster.apply(f"""synod: 1
connections:
  a: {self.a.connection(port=self.link.port)}
  b: {self.b.connection()}
syncs:
  s: {{ between: [a, b], tables: [shop, sale, line], reconcile: {settings} }}
  clock: {{ from: a, to: b, tables: [clock], reconcile: {{ every: 1s, share: 100% }} }}
""")

    def lines_read(self):
        return int(self.a.value("SELECT coalesce(sum(rows_read), 0) FROM"
                                " information_schema.table_statistics WHERE table_name = 'line'"))

    def state(self, sync, table):
        rows = self.cluster.ctl("reconcile", "status", sync)["result"]
        return next(row for row in rows if row["table"].endswith(table))

    def let_schedule_run(self, n_runs=4):
        """Shows that a's capture has had time to read, and that its other sync is not starved."""
        for _ in range(n_runs):
            last = self.state("clock", "clock")["verified"]
            wait_until(lambda t=last: self.state("clock", "clock")["verified"] != t,
                       "a verification of the other sync")

    def cross(self, meanwhile=lambda: None):
        """A sale returns to a without its lines, and no change in the log names those."""
        self.shop += 1
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.a.sql(f"DELETE FROM shop WHERE id = {self.shop}")
        self.b.sql(f"UPDATE sale SET shop = 0 WHERE id = {self.shop}")
        meanwhile()
        self.cluster.ctl("sync", "resume", "s")
        wait_until(lambda: self.a.sql(f"SELECT 1 FROM sale WHERE id = {self.shop}"), "the sale")

    def has_lines(self):
        return self.a.value(f"SELECT count(*) FROM line WHERE sale = {self.shop}") == "5"

    def wait_restored(self):
        """Each look of the test itself reads at most five rows."""
        wait_until(self.has_lines, "the lost lines")

    def count_check(self, meanwhile=lambda: None):
        before = self.lines_read()
        self.cross(meanwhile)
        self.wait_restored()
        return self.lines_read() - before

    def pass_initial_load(self):
        """A check scans the tables if the initial load is among its log entries."""
        wait_until(lambda: self.count_check() < 500, "a check without a scan")

    def pending_scans(self):
        events = self.cluster.ctl("events")["result"]
        return [e for e in events if "cascade_scan_pending" in e.values()]

    def test_short_a_check_reads_only_the_children_of_changed_keys(self):
        self.start(5000, "off")
        self.pass_initial_load()
        # Sale 0 has 4,500 lines, but MariaDB's log shows that the update keeps its shop.
        n_read = self.count_check(lambda: self.a.sql("UPDATE sale SET note = 1 WHERE id = 0"))
        print(f"a check read {n_read} of 5000 lines")
        self.assertLess(n_read, 500)

    def test_postgresql_finds_the_children_of_several_keys_by_index(self):
        self.start(5000, "off", session_preload_libraries="auto_explain",
                   **{"auto_explain.log_min_duration": 0})
        self.pass_initial_load()

        def cross_another():
            self.shop += 1
            self.a.sql(f"DELETE FROM shop WHERE id = {self.shop}")
            self.b.sql(f"UPDATE sale SET shop = 0 WHERE id = {self.shop}")
        self.count_check(cross_another)
        plans = next(self.dir.glob("postgresql*.log")).read_text()
        self.assertRegex(plans, r"(Recheck Cond: .*sale = \d+\) OR|Index Cond: .*sale = ANY)")
        self.assertNotRegex(plans, r"Filter: .*sale = \d+\) OR")

    def test_the_place_in_the_log_survives_a_failover(self):
        self.start(5000, "off", size=3)
        self.pass_initial_load()
        self.count_check()

        def fail_over():
            for task in "a/capture", "b/capture":
                self.cluster.restart_owner(task)

        self.assertLess(self.count_check(fail_over), 500)

    def test_many_changes_are_checked_in_parts(self):
        self.start(100000, "off")
        self.pass_initial_load()

        def add_lines():
            for first in range(200000, 225000, 5000):
                self.b.sql(f"INSERT INTO line SELECT n, {N_SHOPS}"
                           f" FROM generate_series({first}, {first + 4999}) n")

        before = self.lines_read()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        add_lines()
        self.cross()
        self.wait_restored()
        self.assertLess(self.lines_read() - before, 100000)
        self.assertEqual(self.pending_scans(), [])

    def test_a_parent_with_too_many_children_is_scanned(self):
        self.start(12000, "off")
        self.pass_initial_load()
        self.define(f"{{ {closed_window()} }}")
        self.cross(lambda: self.b.sql(f"UPDATE sale SET shop = {N_SHOPS} WHERE id = 0"))
        wait_until(self.pending_scans, "the event")
        self.assertIn("too many rows", str(self.pending_scans()))
        self.define("off")
        self.wait_restored()

    def test_short_status_names_the_window_that_a_table_waits_for(self):
        self.start(10, "off")
        times = closed_window()
        self.define(f"{{ every: 1s, {times} }}")
        self.wait_equal(lambda: self.state("s", "line")["reason"],
                        "waiting for reconcile.window, " + times.split('"')[1] + " UTC")
        self.define("{ every: 1s }")
        self.wait_equal(lambda: self.state("s", "line")["reason"], None)

    def test_short_validate_rejects_a_bad_window(self):
        self.cluster = Cluster(self)
        path = self.dir / "windows.yaml"
        for settings, message in (
                ("reconcile: { window: night }", "'window' must be two different times"),
                ("batch_window: 25:00-06:00", "'batch_window' must be two different times"),
                ("batch_window: 06:00-07:00, reconcile: { window: 22:00-06:00 }",
                 "does not overlap")):
            path.write_text(
                f"synod: 1\nsyncs:\n  s: {{ from: a, to: b, tables: [t], {settings} }}\n")
            result = self.cluster.run("config", "validate", "-f", str(path))
            self.assertEqual(result.returncode, 2)
            self.assertIn(message, result.stdout + result.stderr)

    def test_only_scans_wait_for_the_window(self):
        self.start(5000, "off")
        self.pass_initial_load()
        self.define(f"{{ every: 1s, {closed_window()} }}")
        before = self.lines_read()
        self.count_check()
        self.let_schedule_run()
        self.assertLess(self.lines_read() - before, 500)
        next_run = datetime.fromisoformat(self.state("s", "line")["next"].replace("Z", "+00:00"))
        self.assertGreater(next_run, datetime.now(timezone.utc) + timedelta(hours=5))
        self.cluster.ctl("reconcile", "run", "s")
        self.assertGreater(self.lines_read() - before, 5000)

    def test_a_scan_for_cascades_waits_for_the_window(self):
        """The log has no value of the unique column that the lines reference."""
        self.start(5000, f"{{ {closed_window()} }}", referenced="number")
        before = self.lines_read()
        self.cross()
        wait_until(self.pending_scans, "the event")
        self.let_schedule_run()
        self.cluster.restart("n1")
        self.let_schedule_run()
        self.assertLess(self.lines_read() - before, 500)
        self.assertFalse(self.has_lines())
        self.define("off")
        self.wait_restored()

    def test_a_scan_for_cascades_keeps_its_rest_and_place(self):
        n_lines = 30000
        self.start(n_lines, "{ share: 1%, every: 100h }", referenced="number")
        self.cluster.ctl("reconcile", "run", "s")
        self.link.delay_s = 0.15
        before = self.lines_read()
        self.cross()
        wait_until(lambda: len(self.pending_scans()) == 2, "the first turn of both sides")
        self.let_schedule_run()
        n_first = self.lines_read() - before
        self.assertTrue(4000 < n_first < 2 * n_lines, n_first)

        self.cluster.restart("n1")
        self.let_schedule_run(6)
        self.assertLess(self.lines_read() - before, n_first + 500)

        self.link.delay_s = 0
        self.define("{ share: 100%, every: 100h }")
        self.wait_restored()
        self.let_schedule_run(6)
        self.assertLess(self.lines_read() - before, 2 * n_lines + n_first // 2)

    def test_a_verification_pauses_at_the_end_of_the_window(self):
        n_lines = 40000
        self.start(n_lines, "off")
        wait_until(lambda: 35 <= datetime.now().second < 45, "the end of a minute")
        now = datetime.now(timezone.utc)
        end = now.replace(second=0, microsecond=0) + timedelta(minutes=1)
        self.link.delay_s = 0.3
        before = self.lines_read()
        self.define(f"{{ every: 1s, share: 30%, {window(now - timedelta(hours=1), end)} }}")
        wait_until(lambda: datetime.now(timezone.utc) > end, "the end of the window")
        self.let_schedule_run()
        n_first = self.lines_read() - before
        self.assertTrue(2000 < n_first < n_lines, n_first)
        self.let_schedule_run()
        self.assertEqual(self.lines_read() - before, n_first)

        self.link.delay_s = 0
        self.define("{ share: 100% }")
        wait_until(lambda: self.state("s", "line")["verified"], "the rest of the table")
        self.assertEqual(self.state("s", "line")["rows"], n_lines)
        self.assertLess(self.lines_read() - before, n_lines + n_first // 2)

    def test_a_slow_table_is_verified_less_often_by_default(self):
        self.start(10000, "on")
        self.link.delay_s = 0.5
        self.cluster.ctl("reconcile", "run", "s")

        def interval():
            state = self.state("s", "line")
            verified, due = (datetime.fromisoformat(state[key].replace("Z", "+00:00"))
                             for key in ("verified", "next"))
            return due - verified

        # Ten pages take at least five seconds, and each second counts for 2.8 hours.
        self.assertGreater(interval(), timedelta(hours=13))
        self.define("{ every: 6h }")
        self.assertEqual(interval(), timedelta(hours=6))


if __name__ == "__main__":
    main()
