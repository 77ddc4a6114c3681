"""Shadow mode on real databases: a read-only account, the cut-over under
writers, and the way back."""

import itertools
import subprocess
import threading

from harness import (Cluster, Mariadb, Postgres, Sqlite, Story, main,
                     wait_until)

TABLES = """
CREATE TABLE customer (id bigint PRIMARY KEY, name varchar({length}) {null},
                       points bigint, notes text);
CREATE TABLE invoice (id bigint PRIMARY KEY, customer bigint,
                      FOREIGN KEY (customer) REFERENCES customer (id))"""

DEFINITION = """
synod: 1
connections:
  crm: {source}
  dwh: {target}
syncs:
  move:
    from: crm
    to: dwh
    mode: {mode}
    quality:
      - {{ name: positive, check: row.points >= 0 }}
    tables:
      - customer
      - invoice
{more}"""


class Shadow(Story):
    def begin(self, target, size=1, **account):
        """The target has a stale row, lacks some, and has one of its own."""
        self.source, self.target = self.pg.database("crm"), target
        self.account = account
        self.source.sql(TABLES.format(length=40, null=""))
        self.source.sql("""
            ALTER TABLE customer ALTER notes SET STORAGE EXTERNAL;
            INSERT INTO customer SELECT i, 'c' || i, 0, repeat('n', 4000)
            FROM generate_series(1, 20) i;
            INSERT INTO invoice VALUES (1, 1), (2, 20)""")
        target.sql(TABLES.format(length=8, null="NOT NULL"))
        target.sql("""
            INSERT INTO customer VALUES (1, 'stale', 0, ''), (999, 'x', 0, '');
            INSERT INTO invoice VALUES (999, 999)""")
        self.cluster = Cluster(self, size)

    def setUp(self):
        super().setUp()
        self.pg = Postgres(self)

    def definition(self, mode, more=""):
        return DEFINITION.format(
            source=self.source.connection(), mode=mode, more=more,
            target=self.target.connection(**self.account))

    def run_setup(self, mode):
        path = self.dir / "move.yaml"
        path.write_text(self.definition(mode))
        script = self.cluster.run("connection", "setup", "dwh", "-f", path)
        subprocess.run(self.target.client, input=script.stdout, text=True,
                       check=True)

    def show(self):
        return self.cluster.ctl("sync", "show", "move")["summary"]

    def counts(self):
        return {t["table"].split(".")[-1]:
                (t["written"], t["deleted"], t["refused"])
                for t in self.show()["dry_run"]}

    def wait_switched(self, mode):
        def state():
            sync = self.show()["sync"][0]
            return sync["mode"], sync["switching"]
        self.wait_equal(state, (mode, False))

    @staticmethod
    def rows(database):
        return [database.sql(f"SELECT * FROM {table} ORDER BY id")
                for table in ("customer", "invoice")]

    def wait_sides_equal(self):
        self.wait_equal(lambda: self.rows(self.target), self.rows(self.source))
        self.wait_equal(self.cluster.dead_letters, [])

    def check_dry_run(self, n_too_long=1):
        before = self.rows(self.target)
        plan = self.cluster.plan(self.definition("shadow"))
        self.assertEqual(plan.returncode, 0, plan.stdout + plan.stderr)
        self.cluster.apply(self.definition("shadow"))
        self.wait_equal(self.counts,
                        {"customer": (20, 0, 0), "invoice": (2, 0, 0)})
        self.source.sql("""
            INSERT INTO customer VALUES (31, 'much too long', 0), (32, NULL, 0),
                                        (33, 'ok', -1), (34, 'ok', 0);
            DELETE FROM customer WHERE id > 30""")
        expected = {"customer": (22 - n_too_long, 4, 2 + n_too_long),
                    "invoice": (2, 0, 0)}
        self.wait_equal(self.counts, expected)
        self.cluster.restart_owner("move/dwh/apply")
        self.cluster.wait_running()
        self.cluster.ctl("connection", "test", "dwh")
        self.cluster.run("reconcile", "run", "move")
        self.assertIn("shadow mode", self.cluster.run(
            "reconcile", "repair", "move", "--yes").stderr)
        wait_until(lambda: self.cluster.run("check", "sync").returncode == 0,
                   "the sync to be healthy")
        self.assertEqual(self.counts(), expected)
        self.assertEqual(self.rows(self.target), before)
        return plan.stdout

    def start_writer(self):
        """Each transaction adds a point, so a sum identifies a moment."""
        stop = threading.Event()

        def write():
            for i in itertools.count(100):
                self.source.sql(f"""
                    UPDATE customer SET points = points + 1
                    WHERE id = {1 + i % 20};
                    INSERT INTO invoice VALUES ({1000 + i}, {1 + i % 20});
                    DELETE FROM invoice WHERE id = {990 + i}""")
                if stop.wait(0.1):
                    return

        writer = threading.Thread(target=write)
        writer.start()

        def finish():
            stop.set()
            writer.join()
        self.addCleanup(finish)
        return finish

    def points(self, database):
        return int(database.value("SELECT sum(points) FROM customer"))

    def wait_more_points(self, database):
        points = self.points(database)
        wait_until(lambda: self.points(database) > points + 5, "more writes")

    def test_postgres_cuts_over_and_goes_back(self):
        self.pg.admin.sql("CREATE ROLE reader LOGIN")
        self.begin(self.pg.database("dwh"), size=3, user="reader")
        cluster, target = self.cluster, self.target
        self.run_setup("shadow")
        self.assertEqual(target.sql(
            "SELECT DISTINCT privilege_type FROM "
            "information_schema.role_table_grants WHERE grantee = 'reader'"),
            [("SELECT",)])

        self.assertIn("needed to go live", self.check_dry_run())
        self.assertIsNone(target.value(
            "SELECT 1 FROM pg_namespace WHERE nspname LIKE '%synod%'"))
        self.assertNotEqual(cluster.plan(self.definition("live")).returncode, 0)
        self.run_setup("live")
        self.assertIn("only the target has are DELETED",
                      " ".join(cluster.plan(self.definition("live"))
                               .stdout.split()))

        finish = self.start_writer()
        cluster.apply(self.definition("live"), wait=False)
        self.wait_switched("live")
        self.wait_more_points(target)

        # The task lags at the switch, and then loses its node.
        cluster.ctl("sync", "pause", "move", "--yes")
        self.wait_more_points(self.source)
        least = self.points(self.source)
        self.wait_more_points(self.source)
        cluster.apply(self.definition("shadow"), wait=False)
        most = self.points(self.source)
        self.wait_more_points(self.source)
        self.assertTrue(self.show()["sync"][0]["switching"])
        cluster.restart_owner("move/dwh/apply")
        cluster.ctl("sync", "resume", "move")
        self.wait_switched("shadow")
        stopped = self.rows(target)
        self.assertTrue(least <= self.points(target) <= most)
        self.assertIn("the old job may run again", cluster.run(
            "sync", "show", "move", "-o", "table").stdout)
        counted = self.counts()
        wait_until(lambda: self.counts() != counted, "more counted changes")
        self.assertEqual(self.rows(target), stopped)

        target.sql("DELETE FROM invoice; DELETE FROM customer WHERE id > 10")
        for mode in ("live", "shadow", "live"):
            cluster.apply(self.definition(mode), wait=False)
        self.wait_switched("live")
        finish()
        self.wait_sides_equal()
        events = [e["type"] for e in cluster.ctl("events", "-n", 1000)["result"]
                  if e["type"] in ("sync_shadow", "sync_live")]
        self.assertEqual(events, ["sync_shadow", "sync_live"] * 3)

    def mode_line(self):
        return self.cluster.run("sync", "show", "move", "-o",
                                "table").stdout.splitlines()[1]

    def switch(self, mode):
        self.cluster.apply(self.definition(mode), wait=False)
        self.wait_switched(mode)
        return self.mode_line()

    def test_going_back_needs_the_writing_account(self):
        self.begin(self.pg.database("dwh"))
        cluster, target = self.cluster, self.target
        target.sql("CREATE ROLE reader LOGIN;"
                   "GRANT SELECT ON customer, invoice TO reader")
        self.account = {"user": "reader"}
        read_only = self.definition("shadow")
        self.account = {}
        cluster.apply(read_only)
        self.switch("live")

        def check_refused():
            done = cluster.run("config", "apply", "-f", "-", "-y",
                               stdin=read_only)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("go back with the account that can write",
                          done.stdout)

        cluster.ctl("sync", "pause", "move", "--yes")
        self.source.sql("INSERT INTO invoice VALUES (3, 1)")
        check_refused()
        cluster.apply(self.definition("shadow"), wait=False)
        check_refused()
        cluster.ctl("sync", "resume", "move")
        self.wait_switched("shadow")
        cluster.apply(read_only)
        self.assertIn("the old job may run again", self.mode_line())

    def test_going_back_says_what_the_target_lacks(self):
        self.begin(self.pg.database("dwh"))
        cluster = self.cluster

        def make_dead_letter():
            self.source.sql("UPDATE customer SET name = 'much too long' "
                            "WHERE id = 5")
            wait_until(cluster.dead_letters, "a dead letter")

        def discard():
            cluster.ctl("dlq", "discard", cluster.dead_letters()[0]["id"],
                        "--yes")
            self.wait_equal(cluster.dead_letters, [])

        def check_incomplete(line, reason):
            self.assertIn(f"dwh may lack earlier changes because {reason}; "
                          "run the old job in full", line)
            self.assertTrue(self.show()["sync"][0]["incomplete"])

        def cut_over():
            self.source.sql("UPDATE customer SET name = 'c5' WHERE id = 5")
            self.switch("live")
            self.wait_sides_equal()

        letters = "dead letters were not written"
        cluster.apply(self.definition("shadow"))
        cut_over()
        make_dead_letter()
        check_incomplete(self.switch("shadow"), letters)
        discard()
        check_incomplete(self.mode_line(), letters)

        cut_over()
        make_dead_letter()
        discard()
        check_incomplete(self.switch("shadow"), letters)

        cluster.ctl("sync", "pause", "move", "--yes")
        for mode in ("live", "shadow"):
            cluster.apply(self.definition(mode), wait=False)
        cluster.ctl("sync", "resume", "move")
        self.wait_switched("shadow")
        check_incomplete(self.mode_line(), "a resynchronization was canceled")

        cut_over()
        self.assertIn("the switch is complete", self.switch("shadow"))
        self.assertFalse(self.show()["sync"][0]["incomplete"])

    def test_plans_say_what_stops_and_what_is_deleted(self):
        self.begin(self.pg.database("dwh"))
        cluster = self.cluster
        for database in (self.source, self.target):
            database.sql("CREATE TABLE note (n int); INSERT INTO note VALUES "
                         "(1); ALTER TABLE note REPLICA IDENTITY FULL;"
                         "CREATE TABLE lead (id int PRIMARY KEY)")
        more = "      - note\n      - {table: lead, where: {crm: id > 5}}\n"
        self.assertIn("the cut-over replaces all its rows",
                      cluster.plan(self.definition("shadow", more)).stdout)
        cluster.apply(self.definition("shadow", more))
        self.wait_equal(lambda: {f["state"] for f in self.show()["flags"]},
                        {"in effect"})
        self.wait_equal(lambda: cluster.run("sync", "show", "move", "-o", "table")
                        .stdout.splitlines()[0].split()[-1], "shadow")
        done = cluster.run("flag", "set", "move", "invoice", "off")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("-f the active", done.stderr)
        self.assertEqual({f["state"] for f in self.show()["flags"]},
                         {"in effect"})
        self.assertIn("`where` excludes are DELETED",
                      cluster.plan(self.definition("live", more)).stdout)

        cluster.apply(self.definition("live", more), wait=False)
        for stale in (self.definition("shadow", more), self.definition(
                "live", more + "    flags: {invoice: 50%}")):
            self.assertIn("Confirmation is required", cluster.run(
                "config", "apply", "-f", "-", stdin=stale).stderr)
        cluster.ctl("flag", "set", "move", "invoice", "off")

    def test_mariadb_needs_only_select(self):
        mariadb = Mariadb(self)
        self.begin(mariadb.database("dwh"), user="reader")
        self.target.sql("CREATE USER reader; GRANT SELECT ON dwh.* TO reader")
        position = self.target.sql("SHOW MASTER STATUS")
        self.assertIn("needed to go live", self.check_dry_run())
        self.assertEqual(self.target.sql("SHOW MASTER STATUS"), position)
        self.target.sql("GRANT ALL ON dwh.* TO reader")
        self.cluster.apply(self.definition("live"), wait=False)
        self.wait_sides_equal()

    def test_short_sqlite_file_stays_as_it_is(self):
        self.begin(Sqlite(self, "dwh"))
        self.target.sql("PRAGMA journal_mode = DELETE")
        content = self.target.path.read_bytes()
        self.target.path.chmod(0o444)  # This has no effect on root.
        self.check_dry_run(n_too_long=0)  # SQLite does not enforce lengths.
        self.assertEqual(self.target.path.read_bytes(), content)
        self.target.path.chmod(0o644)
        self.cluster.apply(self.definition("live"), wait=False)
        self.wait_sides_equal()

    def test_no_ddl_reaches_the_target(self):
        self.begin(self.pg.database("dwh"))
        cluster = self.cluster
        self.source.sql("CREATE TABLE lead (id bigint PRIMARY KEY)")
        created = cluster.run("config", "apply", "-f", "-", "--create", "-y",
                              stdin=self.definition("shadow", "      - lead"))
        self.assertIn("creates nothing in shadow mode",
                      created.stdout + created.stderr)
        cluster.apply(self.definition("shadow", "    schema: evolve"))
        self.source.sql("ALTER TABLE invoice ADD total bigint;"
                        "INSERT INTO invoice VALUES (3, 1, 5)")
        wait_until(lambda: "shadow mode does not alter" in str(cluster.ctl("schema", "pending")),
                   "the pending change")
        self.assertEqual(self.target.sql(
            "SELECT table_name, count(*) FROM information_schema.columns "
            "WHERE table_schema NOT IN ('pg_catalog', 'information_schema') "
            "GROUP BY 1 ORDER BY 1"), [("customer", "4"), ("invoice", "2")])

        self.target.sql("ALTER TABLE invoice ADD total bigint")
        self.wait_equal(lambda: cluster.ctl("schema", "pending")["result"], [])
        cluster.apply(self.definition("live", "    schema: evolve"), wait=False)
        self.wait_sides_equal()


if __name__ == "__main__":
    main()
