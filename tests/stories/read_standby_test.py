"""Loads, verifications and capture use a streaming standby of PostgreSQL. The
servers' own statistics show who was read."""

import json
import random
import threading

from harness import Cluster, Postgres, SqlError, Sqlite, Story, main, wait_until
from harness.search import installation
from soak.lab.server import run_setup

TABLES = """
    CREATE TABLE item (id int PRIMARY KEY, n int NOT NULL, body text);
    ALTER TABLE item ALTER body SET STORAGE EXTERNAL;
    CREATE TABLE still (id int PRIMARY KEY, body text)"""
CONTENTS = """SELECT (SELECT count(*) FROM item), (SELECT count(*) FROM still),
    (SELECT md5(string_agg(i::text, '' ORDER BY id)) FROM item i)"""
FALLBACK = "loads and verifications read the primary"


class StandbyStory(Story):
    SERVER, GRANT = Postgres, ""

    def start_servers(self, n_items=2000, n_still=5000, **settings):
        """Synod's role is no superuser. Every tenth item has a TOAST value,
        which the stream omits from an update."""
        self.primary = self.SERVER(self, autovacuum="off")
        self.shop, self.copy = self.primary.database("shop"), Postgres(self).database("copy")
        self.shop.sql(f"""CREATE ROLE synod LOGIN REPLICATION;
            ALTER DATABASE shop OWNER TO synod; {self.GRANT}
            SET ROLE synod; {TABLES}; RESET ROLE;
            INSERT INTO item SELECT i, 0, repeat(md5(i::text), CASE i % 10 WHEN 0 THEN 80
                ELSE 1 END) FROM generate_series(1, {n_items}) i;
            INSERT INTO still SELECT i, repeat(md5(i::text), 8)
                FROM generate_series(1, {n_still}) i""")
        self.copy.sql(TABLES)
        self.n_items, self.n_still = n_items, n_still
        self.standby = self.follow(self.primary, **settings)
        self.cluster = Cluster(self)

    def follow(self, upstream, name="shop", **settings):
        """Returns a database on a new standby of a server."""
        server = self.SERVER(self, **{"hot_standby_feedback": "on", **settings})
        db = server.database(name)
        server.crash()
        run_setup(*server._launcher(), "follow", server.home,
                  f"host=127.0.0.1 port={upstream.port} user=postgres")
        server.admin.disconnect()
        server.start()
        return db

    def definition(self, sync="", **options):
        options = {"user": "synod", "standby": f"127.0.0.1:{self.standby.server.port}",
                   **options}
        shop = self.shop.connection(**{k: v for k, v in options.items() if v})
        return (f"synod: 1\nconnections:\n  shop: {shop}\n  copy: {self.copy.connection()}\n"
                "syncs:\n  s: { from: shop, to: copy, tables: [item, still], "
                f"reconcile: off, {sync} }}\n")

    def plan(self, text):
        done = self.cluster.run("config", "plan", "-f", "-", "-o", "json", stdin=text)
        return "\n".join(f"{line['class']}: {line['text']}"
                         for line in json.loads(done.stdout)["result"])

    def start_writer(self, db=None):
        """Returns the function that stops it. Its transactions overlap."""
        stop, n_ids = threading.Event(), self.n_items + 100

        def write(numbers):
            while not stop.is_set():
                a, b, c = (numbers.randint(1, n_ids) for _ in range(3))
                try:
                    (db or self.shop).sql(
                        f"UPDATE item SET n = n + 1 WHERE id IN ({a}, {a - a % 10});"
                        f"DELETE FROM item WHERE id = {b}; SELECT pg_sleep(0.005);"
                        f"INSERT INTO item VALUES ({c}, 0, 'new') ON CONFLICT DO NOTHING")
                except SqlError as error:
                    assert "deadlock" in str(error), error

        threads = [threading.Thread(target=write, daemon=True,
                                    args=(random.Random(self.random.random()),))
                   for _ in range(2)]
        for thread in threads:
            thread.start()

        def finish():
            stop.set()
            for thread in threads:
                thread.join()
        self.addCleanup(finish)
        return finish

    def count(self, table):
        return int(self.copy.value(f"SELECT count(*) FROM {table}"))

    def wait_loaded(self):
        self.wait_equal(lambda: self.count("still"), self.n_still)

    def wait_same(self):
        expected = self.shop.sql(CONTENTS)
        self.wait_equal(lambda: self.copy.sql(CONTENTS), expected)

    def rows_read(self, db, table="still"):
        return int(db.value("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables "
                            f"WHERE relname = '{table}'"))

    def pause_replay(self):
        self.standby.sql("SELECT pg_wal_replay_pause()")
        self.wait_equal(lambda: self.standby.value(
            "SELECT pg_get_wal_replay_pause_state()"), "paused")

    def wait_status(self, text):
        wait_until(lambda: self.assertIn(text, self.cluster.run("status").stdout) or True,
                   f"status to say {text}")

    def verify(self):
        return self.cluster.run("reconcile", "run", "s").returncode


class Reads(StandbyStory):
    def load_under_writers(self):
        finish = self.start_writer()
        self.cluster.apply(self.definition())
        self.wait_loaded()
        wait_until(lambda: self.rows_read(self.standby) >= self.n_still, "the standby's reads")
        self.assertLess(self.rows_read(self.shop), self.n_still / 5)
        finish()
        self.wait_same()
        self.assertNotIn("standby_unusable", self.cluster.logs())

    def test_short_load_in_chunks(self):
        self.start_servers(recovery_min_apply_delay="200ms")
        self.load_under_writers()

    def test_load_in_spans(self):
        self.start_servers(n_items=30000, n_still=40000, recovery_min_apply_delay="200ms",
                           log_statement="all")
        self.load_under_writers()
        log = (self.dir / f"{self.standby.server.name}.log").read_text()
        self.assertRegex(log, r'copy \(select .*"item"')

    def test_bidirectional_load(self):
        self.start_servers(recovery_min_apply_delay="500ms")
        for db in self.shop, self.copy:
            db.sql("ALTER TABLE item REPLICA IDENTITY FULL;"
                   "ALTER TABLE still REPLICA IDENTITY FULL")
        writers = [self.start_writer(), self.start_writer(self.copy)]
        self.cluster.apply(self.definition("initial: { chunk: 20 }").replace(
            "from: shop, to: copy", "between: [shop, copy]"))
        self.wait_loaded()
        wait_until(lambda: self.rows_read(self.standby) >= self.n_still, "the standby's reads")
        for finish in writers:
            finish()
        wait_until(lambda: self.copy.sql(CONTENTS) == self.shop.sql(CONTENTS), "equal sides")

    def test_short_a_commit_that_the_standby_lacks(self):
        """The standby's own snapshot would count the transaction as visible,
        because a later one has ended."""
        self.start_servers(n_items=3000, n_still=10)
        slow = self.primary.connect("shop")
        self.addCleanup(slow.close)
        text = self.definition("initial: { chunk: 5 }")
        self.cluster.apply(text, wait=False)
        wait_until(lambda: self.count("item"), "the load to begin")

        slow.run("BEGIN; UPDATE item SET n = 7 WHERE id IN (2999, 3000);"
                 "DELETE FROM item WHERE id = 2998")
        self.shop.sql("UPDATE item SET n = 1 WHERE id = 1")
        self.wait_equal(lambda: self.standby.value("SELECT n FROM item WHERE id = 1"), "1")
        self.pause_replay()
        slow.run("COMMIT")
        self.assertLess(self.count("item"), 2900, "the load was too fast for this test")
        wait_until(lambda: self.count("item") >= 2999, "the load to end")
        self.standby.sql("SELECT pg_wal_replay_resume()")
        self.wait_same()

    def test_a_paused_standby_is_left_for_the_primary(self):
        self.start_servers()
        self.pause_replay()
        self.shop.sql("UPDATE item SET n = 1; DELETE FROM item WHERE id < 10")
        self.assertRegex(self.plan(self.definition()), "warning: standby .* behind the primary")
        self.cluster.apply(self.definition())
        self.wait_status(FALLBACK)
        self.wait_same()
        self.assertEqual(self.rows_read(self.standby, "item"), 0)

    def test_the_standby_dies_during_a_load(self):
        self.start_servers(n_items=30000, n_still=100000)
        finish = self.start_writer()
        self.cluster.apply(self.definition(), wait=False)
        wait_until(lambda: self.standby.value(
            "SELECT 1 FROM pg_stat_activity WHERE application_name = 'synod:load'"), "the load")
        self.standby.server.crash()
        self.wait_loaded()
        finish()
        self.wait_same()
        self.assertIn("standby_unusable", self.cluster.logs())

    def test_short_servers_that_are_no_standby(self):
        self.start_servers()
        self.copy.server.admin.sql("CREATE ROLE synod LOGIN")
        self.copy.server.database("shop")
        for port, problem in ((self.primary.port, "is not in recovery"),
                              (self.port(), "Connection refused"),
                              (self.copy.server.port, "belongs to another PostgreSQL cluster")):
            text = self.definition(standby=f"127.0.0.1:{port}")
            self.assertRegex(self.plan(text), f"warning: .* will read the primary: .*{problem}")
        for options, problem in (({"standby": "127.0.0.1:x"}, "HOST:PORT"),
                                 ({"standby": "", "capture_from": "standby"}, "requires option")):
            done = self.cluster.plan(self.definition(**options))
            self.assertIn(problem, done.stdout + done.stderr)
        self.cluster.apply(text)
        self.wait_same()
        self.wait_status("another PostgreSQL cluster")

    def test_short_verification(self):
        self.start_servers(recovery_min_apply_delay="500ms")
        self.cluster.apply(self.definition())
        self.wait_loaded()
        wait_until(lambda: self.rows_read(self.standby) >= self.n_still, "the load's reads")
        finish = self.start_writer()
        self.assertEqual(self.verify(), 0)
        finish()
        wait_until(lambda: self.rows_read(self.standby) >= 2 * self.n_still, "the scan")
        self.assertLess(self.rows_read(self.shop), self.n_still / 5)

        self.copy.sql("UPDATE still SET body = 'edited' WHERE id = 77")
        self.assertEqual(self.verify(), 6)
        self.assertNotIn("standby_unusable", self.cluster.logs())

    def test_comparison_with_the_standby_of_a_target(self):
        self.start_servers()
        standby = self.follow(self.copy.server, "copy", recovery_min_apply_delay="500ms")
        self.cluster.apply(self.definition().replace(
            self.copy.connection(),
            self.copy.connection(standby=f"127.0.0.1:{standby.server.port}")))
        self.wait_loaded()
        self.assertEqual(self.cluster.run("sync", "compare", "s").returncode, 0)
        wait_until(lambda: self.rows_read(standby) >= self.n_still, "the scan")
        # A delete, or an edit of a row that was written last, would be noticed
        # and repaired before the comparison has confirmed it.
        self.copy.sql("UPDATE still SET body = 'edited' WHERE id = 77")
        self.assertEqual(self.cluster.run("sync", "compare", "s").returncode, 6)
        self.assertNotIn("standby_unusable", self.cluster.logs())

    def test_verification_with_paused_replay(self):
        """The standby and the target agree, and the primary differs from both."""
        self.start_servers()
        self.cluster.apply(self.definition())
        self.wait_same()
        self.pause_replay()
        # An edit of the target would be noticed and repaired before the verification.
        self.copy.sql("ALTER TABLE item ADD CHECK (id <> 5 OR n <> 1)")
        self.shop.sql("UPDATE item SET n = 1 WHERE id = 5")
        wait_until(self.cluster.dead_letters, "the rejection")
        self.assertEqual(self.verify(), 6)
        self.wait_status(FALLBACK)

    def test_verification_without_a_key(self):
        self.start_servers(recovery_min_apply_delay="500ms")
        self.shop.sql("ALTER TABLE still DROP CONSTRAINT still_pkey, REPLICA IDENTITY FULL;"
                      "CREATE INDEX ON still (id)")
        self.copy.sql("ALTER TABLE still DROP CONSTRAINT still_pkey")
        self.cluster.apply(self.definition())
        self.wait_loaded()
        self.assertEqual(self.verify(), 0)
        wait_until(lambda: self.rows_read(self.standby) >= self.n_still, "the scan")
        self.copy.sql("DELETE FROM still WHERE id = 77")
        self.assertEqual(self.verify(), 6)

    def test_capture_needs_version_16(self):
        self.start_servers()
        if int(self.shop.value("SHOW server_version_num")) >= 160000:
            self.skipTest("the server can decode on a standby")
        self.assertRegex(self.plan(self.definition(capture_from="standby")),
                         "check failed: .* needs PostgreSQL 16")


class Capture(StandbyStory):
    GRANT = "GRANT EXECUTE ON FUNCTION pg_log_standby_snapshot() TO synod;"

    def setUp(self):
        super().setUp()
        self.SERVER = type("Postgres18", (Postgres,),
                           {"PREFIX": installation("postgres18").resolve()})

    def capture(self, **options):
        self.cluster.apply(self.definition(capture_from="standby", **options))

    def slots(self, db):
        return db.sql("SELECT active FROM pg_replication_slots WHERE slot_type = 'logical'")

    def change(self):
        self.shop.sql("UPDATE item SET n = n + 1 WHERE id % 100 = 0")
        self.wait_same()

    def assert_position_kept(self):
        self.assertNotRegex(self.cluster.logs(), "(?i)resynchroniz|gap")

    def test_short_the_slot_is_on_the_standby(self):
        self.start_servers(recovery_min_apply_delay="200ms")
        self.assertIn("sessions: 1 for capture and 2 on the standby",
                      self.plan(self.definition(capture_from="standby")))
        finish = self.start_writer()
        self.capture()
        self.wait_loaded()
        self.cluster.restart("n1")
        finish()
        self.change()
        self.assertEqual((self.slots(self.shop), self.slots(self.standby)), ([], [("t",)]))
        for db, n in (self.shop, "1"), (self.standby, "2"):
            self.wait_equal(lambda: db.value(
                "SELECT count(*) FROM pg_stat_activity WHERE usename = 'synod'"), n)
        self.assert_position_kept()

        self.cluster.apply("synod: 1", "--prune", wait=False)
        self.wait_equal(lambda: self.slots(self.standby), [])

    def test_a_role_that_may_not_log_snapshots(self):
        self.GRANT = ""
        self.start_servers()
        self.assertIn("may not call pg_log_standby_snapshot",
                      self.plan(self.definition(capture_from="standby")))
        self.capture()
        self.change()

    def test_the_standby_crashes_and_pauses(self):
        self.start_servers()
        self.capture()
        finish = self.start_writer()
        self.wait_loaded()
        self.standby.server.crash()
        self.standby.disconnect()
        self.standby.server.start()
        self.pause_replay()
        self.wait_status("changes are captured late")
        self.standby.sql("SELECT pg_wal_replay_resume()")
        finish()
        self.change()
        wait_until(lambda: "captured late" not in self.cluster.run("status").stdout,
                   "the warning to end")
        self.assert_position_kept()

    def promote(self, db):
        self.primary.crash()
        db.sql("SELECT pg_promote()")
        self.shop = db
        db.sql("UPDATE item SET n = -1 WHERE id = 1")

    def test_the_standby_is_promoted(self):
        self.start_servers()
        self.capture()
        self.change()
        self.promote(self.standby)
        self.capture()
        self.change()
        self.cluster.apply(self.definition(standby=""))
        self.change()
        self.assert_position_kept()

    def test_a_promoted_standby_beside_its_primary_is_refused(self):
        self.start_servers()
        self.capture()
        self.change()
        self.standby.sql("SELECT pg_promote()")
        self.standby.sql("INSERT INTO item VALUES (-1, 0, 'not on the primary')")
        self.wait_status("is not in recovery")
        self.wait_same()

    def test_another_standby_is_promoted(self):
        self.start_servers()
        successor, self.standby = self.standby, self.follow(self.standby.server)
        self.capture()
        self.change()
        self.promote(successor)
        self.capture()
        self.change()
        self.cluster.restart("n1")
        self.change()
        self.assert_position_kept()

    def test_an_invalidated_slot_is_a_lost_position(self):
        self.start_servers()
        self.capture()
        self.change()
        self.cluster.kill("n1")
        self.standby.server.crash()
        self.standby.disconnect()
        self.shop.sql("UPDATE item SET n = 9 WHERE id < 50; DELETE FROM item WHERE id = 60")
        self.wait_equal(lambda: self.shop.value(
            "SELECT active FROM pg_replication_slots"), "f")
        self.shop.sql("SELECT pg_drop_replication_slot('standby'),"
                      "pg_create_physical_replication_slot('standby', true)")
        for statement in ("CREATE TABLE passing (id int)", "DROP TABLE passing",
                          "VACUUM pg_class", "UPDATE item SET n = 9 WHERE id = 70"):
            self.shop.sql(statement)
        self.standby.server.start()
        self.wait_equal(lambda: self.standby.value(
            "SELECT conflicting FROM pg_replication_slots"), "t")
        self.cluster.start("n1")
        self.change()
        self.assertIn("the primary removed catalog rows", self.cluster.logs())

    def test_the_slot_moves_there_and_back(self):
        self.start_servers()
        self.cluster.apply(self.definition())
        finish = self.start_writer()
        self.wait_loaded()
        for server, slots in ("standby", ([], [("t",)])), ("primary", ([("t",)], [])):
            text = self.definition(capture_from=server)
            self.assertIn("loses the replication position", self.plan(text))
            self.cluster.apply(text)
            self.wait_equal(lambda: (self.slots(self.shop), self.slots(self.standby)), slots)
        finish()
        self.change()

    def test_feedback_is_required(self):
        self.start_servers(hot_standby_feedback="off")
        self.assertRegex(self.plan(self.definition(capture_from="standby")),
                         "check failed: .* hot_standby_feedback is off")


class HostOption(Story):
    def test_short_a_port_in_host_is_explained(self):
        a, b = Postgres(self).database("a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id integer PRIMARY KEY)")
        cluster, path, port = Cluster(self), self.dir / "port.yaml", a.options()["port"]
        for host, bare in ((f"127.0.0.1:{port}", "127.0.0.1"), (f"[::1]:{port}", "::1"),
                           (f"127.0.0.1,localhost:{port}", "localhost")):
            path.write_text(json.dumps({
                "synod": 1, "connections": {"a": {**a.options(), "host": host}, "b": b.options()},
                "syncs": {"s": {"from": "a", "to": "b", "tables": ["t"]}}}))
            result = cluster.run("config", "plan", "-f", str(path))
            self.assertNotEqual(result.returncode, 0)
            self.assertIn(f"write `host: {bare}` and `port: {port}`", result.stdout + result.stderr)


if __name__ == "__main__":
    main()
