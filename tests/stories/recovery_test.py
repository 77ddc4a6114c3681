"""A recovery without a certain winner waits for an operator, or journals what it replaces."""

import itertools
import json
import shutil
import subprocess
import time

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.replicas import catch_up, follow, promote, start_server
from harness.replicate import ReplicateStory, url
from harness.story import DEADLINE_S
from lost_position_test import drop_slot, drop_triggers, purge_binlog

SCHEMA = """CREATE TABLE t (id int PRIMARY KEY, v varchar(20));
CREATE TABLE child (id int PRIMARY KEY, t_id int, FOREIGN KEY (t_id) REFERENCES t (id))"""
ORIGINAL = "1 old, 2 old, 3 old, 4 old | 1>1, 2>2"


def rows(side):
    return " | ".join(
        ", ".join(glue.join(row) for row in side.sql(f"SELECT * FROM {table} ORDER BY id"))
        for table, glue in (("t", " "), ("child", ">")))


def lose_position(side):
    {"postgresql": drop_slot, "mariadb": purge_binlog,
     "sqlite": drop_triggers}[side.options()["type"]](side)


class Backup:
    """A physical copy of a side, without replication slots."""

    def __init__(self, story, side):
        self.side, self.path = side, story.dir / "backup"
        if isinstance(side, Sqlite):
            side.sql(f"VACUUM INTO '{self.path}'")
            return
        self.stop()
        subprocess.run(["cp", "-a", side.server.home, self.path], check=True)
        for slot in self.path.glob("**/pg_replslot/*"):
            shutil.rmtree(slot)
        side.server.start()
        if side.server.TYPE == "postgresql":
            side.sql("SELECT pg_switch_wal()")  # The restored server must not catch up.

    def stop(self):
        self.side.disconnect()
        self.side.server.admin.disconnect()
        self.side.server.crash()

    def restore(self):
        if isinstance(self.side, Sqlite):
            self.side.disconnect()
            subprocess.run(self.side.client, input=f".restore {self.path}", text=True, check=True)
            return
        if self.side.server.TYPE == "mariadb":  # Its start time must identify the process.
            wait_until(lambda: int(self.side.sql("SHOW STATUS LIKE 'Uptime'")[0][1]) > 1)
        self.stop()
        shutil.rmtree(self.side.server.home)
        self.path.rename(self.side.server.home)
        self.side.server.start()


class RecoveryStory(Story):
    def database(self, kind, name):
        side = Sqlite(self, name) if kind is Sqlite else kind(self).database(name)
        side.sql(SCHEMA)
        return side

    def begin(self, kinds, direction="between: [a, b]", size=1):
        self.sides = [self.database(kind, name) for kind, name in zip(kinds, "abc")]
        self.define(f"{direction}, recovery: ask", size)

    def define(self, keys, size=1, **source_options):
        self.a, self.b = self.sides[:2]
        self.a.sql("INSERT INTO t VALUES (1, 'old'), (2, 'old'), (3, 'old'), (4, 'old');"
                   "INSERT INTO child VALUES (1, 1), (2, 2)")
        connections = {side.name: side.options() for side in self.sides}
        connections["a"].update(source_options)
        self.cluster = Cluster(self, size)
        self.cluster.apply(f"""synod: 1
connections: {json.dumps(connections)}
syncs:
  s: {{ {keys}, tables: [t, child] }}
""")
        self.expect(ORIGINAL)

    def expect(self, expected):
        for side in self.sides:
            self.wait_equal(lambda side=side: rows(side), expected, side.name)

    def wait_for(self, text, *command):
        def find():
            output = " ".join(self.cluster.run(*command, "-o", "table").stdout.split())
            self.assertIn(text, output)
            return output
        return wait_until(find, text)

    def wait_for_events(self, name, n):
        wait_until(lambda: self.cluster.run("events", "-n", "999").stdout.count(name) >= n, name)

    def stop_cluster(self):
        for name in self.cluster.names:
            self.cluster.kill(name)

    def start_cluster(self):
        for name in self.cluster.names:
            self.cluster.start(name)
        self.cluster.wait_ready()

    def kill_leader(self):
        nodes = self.cluster.run("node", "list", "-o", "tsv").stdout.splitlines()
        self.cluster.restart(next(line.split()[0] for line in nodes if "\tleader" in line))

    def refuse(self, text, *flags):
        done = self.cluster.run("sync", "resume", "s", *flags)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(text, done.stderr)

    def decide(self, choice, n_gaps):
        """The decision is all that survives the next moment."""
        self.cluster.ctl("sync", "resume", "s",
                         *(["--merge"] if choice == "merge" else ["--winner", choice]))
        self.kill_leader()
        self.wait_for_events("gap_healed", n_gaps)

    def assert_journaled(self, *values):
        wait_until(lambda: all(f'"{value}"' in self.cluster.run("conflict", "export").stdout
                               for value in values), f"{values} in the journal")

    def repair_journal(self):
        entries = self.cluster.run("reconcile", "journal", "-o", "name").stdout.split()
        return "".join(self.cluster.run("reconcile", "journal", entry, "-o", "tsv").stdout
                       for entry in entries)

    def assert_replicates(self, *sources):
        for i, side in enumerate(sources):
            side.sql(f"INSERT INTO t VALUES ({90 + i}, 'next')")
        for side in self.sides:
            self.wait_equal(lambda side=side: side.value("SELECT count(*) FROM t WHERE id >= 90"),
                            str(len(sources)), side.name)
        self.expect(rows(self.a))
        self.assertEqual(self.cluster.dead_letters(), [])


class RestoredSource(RecoveryStory):
    NEWER = "1 newer, 3 old, 4 old, 5 newer, 6 newer | 1>1, 3>5"

    def restore(self, kinds, size=1):
        self.begin(kinds, "from: a, to: b", size)
        backup = Backup(self, self.a)
        self.a.sql("UPDATE t SET v = 'newer' WHERE id = 1; DELETE FROM child WHERE id = 2;"
                   "DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (5, 'newer'), (6, 'newer');"
                   "INSERT INTO child VALUES (3, 5)")
        self.expect(self.NEWER)
        backup.restore()
        status = self.wait_for(
            "a may have gone back in time; 6 rows differ "
            "(3 missing in a, 2 only there, 1 changed)",
            "status")
        self.assertIn("synodctl sync resume s --winner a", status)
        self.assertNotIn("resynchronizing", status)

    def check(self, kinds, size=1):
        self.restore(kinds, size)
        self.a.sql("INSERT INTO t VALUES (5, 'reused')")
        self.wait_for("reused", "log", "rows")
        self.kill_leader()
        self.stop_cluster()
        self.start_cluster()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        for flags in [], ["--merge"], ["--winner", "b"]:
            self.refuse("copy the rows that you need back", *flags)
        self.wait_for("6 rows differ", "status")
        compared = json.loads(self.cluster.run("sync", "compare", "s", "-o", "json").stdout)
        self.assertIn("id=6", str(compared))
        self.assertEqual(rows(self.b), self.NEWER)

        self.a.sql("INSERT INTO t VALUES (6, 'newer')")  # The operator saves one row.
        self.decide("a", 1)
        self.expect("1 old, 2 old, 3 old, 4 old, 5 reused, 6 newer | 1>1, 2>2")
        self.assert_replicates(self.a)
        self.refuse("is not waiting", "--winner", "a")
        journal = self.repair_journal()
        self.assertRegex(journal, r"id=1\t.*newer")
        self.assertRegex(journal, r"id=5\t.*newer")

    def test_postgres_with_three_nodes(self):
        self.check((Postgres, Mariadb), size=3)

    def test_mariadb(self):
        self.check((Mariadb, Postgres))

    def test_another_sync_of_the_source_recovers_by_itself(self):
        a, b, c = (self.database(Sqlite, name) for name in "abc")
        a.sql("INSERT INTO t VALUES (1, 'old')")
        self.cluster = Cluster(self)
        self.cluster.apply(f"""synod: 1
connections: {{ a: {a.connection()}, b: {b.connection()}, c: {c.connection()} }}
syncs:
  s: {{ from: a, to: b, tables: [t], recovery: ask }}
  automatic: {{ from: a, to: c, tables: [t] }}
""")
        self.wait_equal(lambda: rows(b) + rows(c), "1 old | " * 2)
        backup = Backup(self, a)
        a.sql("UPDATE t SET v = 'newer'")
        self.wait_equal(lambda: rows(b) + rows(c), "1 newer | " * 2)
        self.stop_cluster()
        backup.restore()
        self.start_cluster()
        self.wait_for("1 row differs", "status")
        self.wait_equal(lambda: rows(c), "1 old | ")
        self.assertEqual(rows(b), "1 newer | ")


class BusyAfterRestore(RecoveryStory):
    """Unrelated writes move the restored server's log past the position before Synod sees it."""

    NEWER = "1 old, 2 old, 3 old, 4 old, 5 newer | 1>1, 2>2"

    def write_newer_row(self):
        self.a.sql("INSERT INTO t VALUES (5, 'newer')")
        self.expect(self.NEWER)
        self.stop_cluster()

    def restore(self, kind, keys, n_transactions):
        self.sides = [self.database(kind, "a"), self.database(Sqlite, "b")]
        self.define(keys)
        self.a.sql("CREATE TABLE unrelated (i int)")
        backup = Backup(self, self.a)
        for _ in range(10):
            self.a.sql("INSERT INTO unrelated VALUES (1)")
        self.write_newer_row()
        backup.restore()
        for _ in range(n_transactions):
            self.a.sql("INSERT INTO unrelated VALUES (1)")
        for _ in range(3):
            self.a.sql("FLUSH BINARY LOGS" if kind is Mariadb else "SELECT pg_switch_wal(), "
                       "pg_logical_emit_message(false, 'unrelated', '')")
        if kind is Mariadb:
            purge_binlog(self.a)
        self.start_cluster()

    def assert_waits(self):
        self.wait_for("1 row differs (1 missing in a", "status")
        self.assertEqual(rows(self.b), self.NEWER)

    def check_merge(self):
        self.assert_waits()
        self.assertIn("its sides are being merged", self.resume("--merge"))
        self.expect(self.NEWER)
        self.assert_replicates(self.a, self.b)

    def resume(self, *flags):
        done = self.cluster.run("sync", "resume", "s", *flags, "-o", "table")
        return " ".join((done.stdout + done.stderr).split())

    def test_postgres_source(self):
        self.restore(Postgres, "from: a, to: b, recovery: ask", 100)
        self.assert_waits()
        self.assertIn("s is paused: recovery needs",
                      self.cluster.run("sync", "compare", "s", "-o", "table").stderr)
        self.refuse("only its source can win", "--winner", "b")
        self.assertIn("a wins, so the targets are being made equal", self.resume("--winner", "a"))
        self.expect(ORIGINAL)

    def test_postgres_side(self):
        self.restore(Postgres, "between: [a, b], recovery: ask", 100)
        self.check_merge()

    def test_mariadb_side(self):
        self.restore(Mariadb, "between: [a, b], recovery: ask", 100)
        self.check_merge()

    def test_an_unassigned_transaction_id_proves_the_restore(self):
        self.restore(Postgres, "between: [a, b]", 0)
        self.expect(self.NEWER)

    def reload_dump(self, drops_database):
        self.begin((Postgres, Sqlite))
        login = ["-h", "127.0.0.1", "-p", str(self.a.server.port), "-U", "postgres"]
        dump = subprocess.run(["pg_dump", *login, "--clean", *["--create"] * drops_database, "a"],
                              check=True, capture_output=True).stdout
        self.write_newer_row()
        self.a.disconnect()
        wait_until(lambda: self.a.server.admin.value(
            "SELECT count(*) FROM pg_stat_activity WHERE datname = 'a'") == "0", "no sessions")
        subprocess.run(["psql", "-Xq", *login, "postgres" if drops_database else "a"], input=dump,
                       check=True, capture_output=True)
        self.start_cluster()
        self.check_merge()

    def test_a_dump_in_a_new_database(self):
        self.reload_dump(drops_database=True)

    def test_a_dump_in_the_same_database(self):
        self.reload_dump(drops_database=False)

    def test_archive_recovery_without_a_target(self):
        self.begin((Postgres, Sqlite))
        backup = Backup(self, self.a)
        (backup.path / "data/recovery.signal").touch()
        with open(backup.path / "data/postgresql.auto.conf", "a") as settings:
            settings.write("restore_command = 'false'\n")
        self.write_newer_row()
        backup.restore()
        self.start_cluster()
        self.check_merge()

    def lose_slot_and_restart(self, keys, is_captured_between):
        self.sides = [self.database(Postgres, "a"), self.database(Sqlite, "b")]
        self.define(keys)
        self.write_newer_row()
        Backup(self, self.a)  # It restarts the server.
        if is_captured_between:
            self.start_cluster()
            self.a.sql("UPDATE t SET v = 'captured' WHERE id = 5")
            wait_until(lambda: "captured" in rows(self.b), "the update")
            self.stop_cluster()
        drop_slot(self.a)
        self.a.sql("DELETE FROM t WHERE id = 5")
        self.start_cluster()

    def test_a_slot_that_is_lost_long_after_a_restart_does_not_wait(self):
        self.lose_slot_and_restart("between: [a, b], recovery: ask", True)
        self.expect(ORIGINAL)

    def test_a_side_that_was_only_restarted_can_win(self):
        self.lose_slot_and_restart("between: [a, b], recovery: ask", False)
        self.assert_waits()
        self.assertIn("a wins, so the other sides", self.resume("--winner", "a"))
        self.expect(ORIGINAL)
        self.assert_replicates(self.a, self.b)

    def test_without_ask_a_restart_is_not_taken_for_a_restore(self):
        self.lose_slot_and_restart("between: [a, b]", False)
        self.expect(ORIGINAL)


class OverwrittenReplica(RecoveryStory):
    """A one-way source goes back in time, and then changes rows that are newer on its replica."""

    NEWER = "1 newer, 2 old, 3 newer, 4 newer, 5 newer | 1>1, 2>2"
    FINAL = "1 later, 2 old, 4 old, 5 reused | 1>1, 2>2"

    def write_newer_rows(self):
        self.a.sql("UPDATE t SET v = 'newer' WHERE id IN (1, 3, 4);"
                   "INSERT INTO t VALUES (5, 'newer')")
        self.expect(self.NEWER)

    def write_later_rows(self):
        self.a.sql("UPDATE t SET v = 'later' WHERE id = 1; DELETE FROM t WHERE id = 3;"
                   "INSERT INTO t VALUES (5, 'reused')")

    def assert_nothing_is_lost(self):
        self.expect(self.FINAL)
        for key in 1, 3, 4, 5:
            self.assertRegex(self.repair_journal(), rf"id={key}\t.*newer")
        self.assert_replicates(self.a)

    def restore_postgres(self):
        self.sides = [self.database(Postgres, "a"), self.database(Postgres, "b")]
        self.define("from: a, to: b")
        backup = Backup(self, self.a)
        self.write_newer_rows()
        return backup

    def test_restored_postgres(self):
        """A lock keeps the comparison from reading the replica before the changes arrive."""
        backup = self.restore_postgres()
        self.b.sql("BEGIN; LOCK TABLE t")
        backup.restore()
        self.wait_for_events("gap_left", 1)
        self.write_later_rows()
        self.wait_for("reused", "log", "rows")
        self.b.sql("COMMIT")
        self.assert_nothing_is_lost()

        self.wait_for_events("gap_healed", 1)
        keys = itertools.count(100)

        def is_journaling_over():
            key = next(keys)
            self.a.sql(f"INSERT INTO t VALUES ({key}, 'probe')")
            wait_until(lambda: "probe" in rows(self.b), "the insert")
            self.a.sql(f"DELETE FROM t WHERE id = {key}")
            wait_until(lambda: "probe" not in rows(self.b), "the delete")
            return f"id={key}\t" not in self.repair_journal()
        wait_until(is_journaling_over, "a change that is not journaled")

    def test_restored_postgres_with_a_restart(self):
        backup = self.restore_postgres()
        self.b.sql("BEGIN; LOCK TABLE t")
        backup.restore()
        self.wait_for_events("gap_left", 1)
        self.write_later_rows()
        self.wait_for("reused", "log", "rows")
        self.stop_cluster()
        self.b.sql("COMMIT")
        self.start_cluster()
        self.assert_nothing_is_lost()

    def test_restored_postgres_with_paused_tables(self):
        """The pause follows the rewind, so the held changes do not show it."""
        backup = self.restore_postgres()
        self.b.sql("BEGIN; LOCK TABLE t")
        backup.restore()
        self.wait_for_events("gap_left", 1)
        for table in "t", "child":
            self.cluster.ctl("sync", "pause", "s", "--table", table, "--yes")
        self.b.sql("COMMIT")
        self.write_later_rows()
        self.wait_for("reused", "log", "rows")
        self.cluster.ctl("sync", "resume", "s", "--table", "t", "--yes")
        self.wait_equal(lambda: self.b.value("SELECT v FROM t WHERE id = 5"), "reused")
        self.cluster.ctl("sync", "resume", "s", "--table", "child", "--yes")
        self.assert_nothing_is_lost()

    def promote_postgres(self, keys):
        self.sides = [self.database(Postgres, "a"), self.database(Postgres, "b")]
        self.define(keys)
        standby = Backup(self, self.a)
        (standby.path / "data/standby.signal").touch()
        self.write_newer_rows()
        self.stop_cluster()
        standby.restore()
        self.a.sql("SELECT pg_promote()")

    def promote_mariadb(self, keys):
        primary, standby = start_server(self, Mariadb), start_server(self, Mariadb)
        self.sides = [primary.database("a"), self.database(Postgres, "b")]
        self.sides[0].sql(SCHEMA)
        follow(standby, primary)
        self.define(keys, host=f"127.0.0.1:{primary.port},127.0.0.1:{standby.port}")
        catch_up(standby, primary)
        standby.admin.sql("STOP REPLICA")
        self.write_newer_rows()
        self.stop_cluster()
        primary.crash()
        promote(standby)
        self.a = self.sides[0] = standby.admin
        self.a.sql("USE a")

    def check_standby_waits(self):
        self.start_cluster()
        self.wait_for("a may have gone back in time; 4 rows differ "
                      "(1 missing in a, 0 only there, 3 changed)", "status")
        self.write_later_rows()
        self.wait_for("reused", "log", "rows")
        self.kill_leader()
        self.refuse("copy the rows that you need back", "--merge")
        self.assertEqual(rows(self.b), self.NEWER)
        self.decide("a", 1)
        self.assert_nothing_is_lost()

    def test_postgres_standby_waits(self):
        self.promote_postgres("from: a, to: b, recovery: ask")
        self.check_standby_waits()

    def test_mariadb_standby_waits(self):
        self.promote_mariadb("from: a, to: b, recovery: ask")
        self.check_standby_waits()

    def test_mariadb_standby_recovers_by_itself(self):
        self.promote_mariadb("from: a, to: b")
        self.write_later_rows()
        self.start_cluster()
        self.assert_nothing_is_lost()


class RestoredSide(RecoveryStory):
    """Both sides write after a's backup, and again while the sync waits."""

    NEWER = "1 by a, 3 by b, 5 new at a, 6 new at b | 1>1, 3>6"
    QUEUED = "7 queued, 8 queued"

    def check(self, kinds, choice):
        self.begin(kinds)
        backup = Backup(self, self.a)
        self.a.sql("UPDATE t SET v = 'by a' WHERE id = 1; DELETE FROM t WHERE id = 4;"
                   "INSERT INTO t VALUES (5, 'new at a')")
        self.b.sql("UPDATE t SET v = 'by b' WHERE id = 3; DELETE FROM child WHERE id = 2;"
                   "DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (6, 'new at b');"
                   "INSERT INTO child VALUES (3, 6)")
        self.expect(self.NEWER)
        self.cluster.ctl("reconcile", "run", "s")  # It waits for the echoes.
        self.stop_cluster()
        backup.restore()
        self.start_cluster()
        status = self.wait_for(
            "a may have gone back in time; 8 rows differ "
            "(3 missing in a, 3 only there, 2 changed)",
            "status")
        self.assertIn("synodctl sync resume s --merge # or --winner a, or --winner b", status)
        self.a.sql("INSERT INTO t VALUES (7, 'queued')")
        self.b.sql("INSERT INTO t VALUES (8, 'queued')")
        self.kill_leader()
        self.refuse("specify either --winner CONNECTION or --merge")
        self.assertEqual(rows(self.a), ORIGINAL.replace(" |", ", 7 queued |"))
        self.assertEqual(rows(self.b), self.NEWER.replace(" |", ", 8 queued |"))

        self.decide(choice, 1)
        expected = {"a": ORIGINAL, "b": self.NEWER,
                    "merge": self.NEWER.replace("5 new", "4 old, 5 new")}[choice]
        self.expect(expected.replace(" |", f", {self.QUEUED} |"))
        self.assert_journaled(*(["by a", "by b", "new at a", "new at b"] if choice == "a"
                                else ["old"]))
        self.assert_replicates(self.a, self.b)

    def test_short_restored_sqlite_wins(self):
        self.check((Sqlite, Sqlite), "a")

    def test_restored_postgres_wins(self):
        self.check((Postgres, Mariadb), "a")

    def test_restored_postgres_loses(self):
        self.check((Postgres, Mariadb), "b")

    def test_restored_postgres_is_merged(self):
        self.check((Postgres, Mariadb), "merge")

    def test_restored_mariadb_wins(self):
        self.check((Mariadb, Postgres), "a")

    def test_restored_mariadb_loses(self):
        self.check((Mariadb, Postgres), "b")


class LostPositions(RecoveryStory):
    AT_A = "1 by a, 2 old, 3 by a, 5 new at a | 1>1, 2>2, 3>5"
    AT_B = "1 old, 3 by b, 4 old, 6 new at b | 1>1, 4>6"

    def write_in_gap(self, side):
        if isinstance(side, Sqlite):
            lose_position(side)
        side.sql(f"UPDATE t SET v = 'by {side.name}' WHERE id = 3;" + (
            "UPDATE t SET v = 'by a' WHERE id = 1; DELETE FROM t WHERE id = 4;"
            "INSERT INTO t VALUES (5, 'new at a'); INSERT INTO child VALUES (3, 5)"
            if side is self.a else
            "DELETE FROM child WHERE id = 2; DELETE FROM t WHERE id = 2;"
            "INSERT INTO t VALUES (6, 'new at b'); INSERT INTO child VALUES (4, 6)"))
        if not isinstance(side, Sqlite):
            lose_position(side)

    def lose_both(self, kinds, size=1):
        self.begin(kinds, size=size)
        self.stop_cluster()
        self.write_in_gap(self.a)
        self.write_in_gap(self.b)
        self.start_cluster()
        self.assertIn("has uncaptured writes", self.wait_for("9 rows differ", "status"))
        self.kill_leader()
        self.wait_for("9 rows differ", "status")
        self.assertEqual((rows(self.a), rows(self.b)), (self.AT_A, self.AT_B))

    def check_winner(self, kinds, winner, size=1):
        self.lose_both(kinds, size)
        self.decide(winner, 2)
        self.expect(self.AT_A if winner == "a" else self.AT_B)
        loser = "b" if winner == "a" else "a"
        self.assert_journaled(f"by {loser}", f"new at {loser}")
        self.assert_replicates(self.a, self.b)
        wait_until(lambda: self.cluster.run("status", "--exit-code").returncode == 0, "health")

    def test_short_second_side_wins(self):
        self.check_winner((Sqlite, Sqlite), "b")

    def test_postgres_wins_with_three_nodes(self):
        self.check_winner((Postgres, Mariadb), "a", size=3)

    def test_mariadb_wins_and_a_plain_lost_slot_does_not_wait(self):
        self.check_winner((Postgres, Mariadb), "b")
        self.stop_cluster()
        self.a.sql("DELETE FROM t WHERE id >= 90; UPDATE t SET v = 'in the gap' WHERE id = 3")
        lose_position(self.a)
        self.start_cluster()
        self.expect(self.AT_B.replace("by b", "in the gap"))
        self.wait_for_events("gap_healed", 3)
        self.assertEqual(self.cluster.run("events", "-n", "999").stdout.count("sync_paused"), 1)

    def test_a_merge_keeps_the_rows_of_both_sides(self):
        self.lose_both((Postgres, Mariadb))
        self.decide("merge", 2)
        wait_until(lambda: rows(self.a) == rows(self.b), "equal sides")
        self.assertRegex(rows(self.a), "5 new at a, 6 new at b .*3>5, 4>6")
        self.assert_journaled("by a", "by b")
        self.assert_replicates(self.a, self.b)


class ThreeSides(RecoveryStory):
    """Every side writes after a's backup, and again while the sync waits."""

    NEWER = "1 by a, 2 by b, 3 by c, 5 new at c | 1>1, 2>2, 3>5"

    def begin_three(self):
        self.begin((Postgres, Mariadb, Sqlite), "between: [a, b, c]")
        self.c = self.sides[2]

    def check_restore(self, choice, expected, *journaled):
        self.begin_three()
        backup = Backup(self, self.a)
        for key, side in enumerate(self.sides, 1):
            side.sql(f"UPDATE t SET v = 'by {side.name}' WHERE id = {key}")
        self.a.sql("DELETE FROM t WHERE id = 4")
        self.c.sql("INSERT INTO t VALUES (5, 'new at c'); INSERT INTO child VALUES (3, 5)")
        self.expect(self.NEWER)
        self.cluster.ctl("reconcile", "run", "s")  # It waits for the echoes.
        self.stop_cluster()
        backup.restore()
        self.start_cluster()
        self.wait_for("a may have gone back in time; 6 rows differ", "status")
        for key, side in enumerate(self.sides, 7):
            side.sql(f"INSERT INTO t VALUES ({key}, 'queued')")
        self.kill_leader()
        self.assertEqual([rows(side) for side in self.sides],
                         [state.replace(" |", f", {key} queued |") for key, state
                          in enumerate((ORIGINAL, self.NEWER, self.NEWER), 7)])
        self.decide(choice, 1)
        self.expect(expected.replace(" |", ", 7 queued, 8 queued, 9 queued |"))
        self.assert_journaled(*journaled)
        self.assert_replicates(*self.sides)

    def test_the_restored_side_wins(self):
        self.check_restore("a", ORIGINAL, "by a", "by b", "by c", "new at c")

    def test_another_side_wins(self):
        self.check_restore("c", self.NEWER, "old")

    def test_the_sides_are_merged(self):
        self.check_restore("merge", self.NEWER.replace("5 new", "4 old, 5 new"), "old")

    def test_the_only_side_without_a_gap_wins(self):
        self.begin_three()
        self.stop_cluster()
        for key, side in enumerate((self.a, self.b), 3):
            side.sql(f"UPDATE t SET v = 'by {side.name}' WHERE id = {key};"
                     f"INSERT INTO t VALUES ({key + 2}, 'new at {side.name}')")
            lose_position(side)
        self.start_cluster()
        self.assertIn("has uncaptured writes", self.wait_for("rows differ", "status"))
        self.assertEqual(rows(self.c), ORIGINAL)
        self.decide("c", 2)
        self.expect(ORIGINAL)
        self.assert_journaled("by a", "by b", "new at a", "new at b")
        self.assert_replicates(*self.sides)


class Generated(ReplicateStory):
    def test_replicate_asks(self):
        source, target = Sqlite(self, "source"), Sqlite(self, "target")
        source.sql("CREATE TABLE t (id int PRIMARY KEY)")
        self.start(url(source), url(target))
        socket = self.data_directories()[0] / "admin.sock"
        self.assertIn("recovery: ask",
                      self.ctl("config", "export", "--endpoint", f"ipc://{socket}").stdout)

    def test_replicate_says_that_it_waits_for_a_decision(self):
        source, target = Sqlite(self, "source"), Sqlite(self, "target")
        source.sql("CREATE TABLE t (id int PRIMARY KEY)")
        process = self.start(url(source), url(target))
        backup = Backup(self, source)
        source.sql("INSERT INTO t VALUES (1)")
        self.wait_equal(lambda: target.value("SELECT count(*) FROM t"), "1")
        self.stop(process)
        backup.restore()
        self.start(url(source), url(target), until="Waiting for your decision on the recovery")

    def test_config_new_asks(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections: {{ a: {a.connection()}, b: {b.connection()} }}\n",
                      wait=False)
        done = cluster.run("config", "new", "--from", "a", "--to", "b", "t")
        self.assertIn("recovery: ask", done.stdout, done.stderr)

    def draft(self, cluster):
        """Returns the first draft that the node does not refuse."""
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in a, b:
            side.sql("CREATE TABLE t (id int PRIMARY KEY)")
        cluster.kill("n1")
        shutil.rmtree(self.dir / "n1")
        cluster.start("n1")
        deadline = time.monotonic() + DEADLINE_S
        while True:  # Any pause would miss the node's first moments.
            done = cluster.run("config", "new", "--from", url(a), "--to", url(b), "t")
            if done.returncode == 0:
                return done
            self.assertLess(time.monotonic(), deadline, done.stderr)

    def test_config_new_asks_on_a_node_that_has_just_started(self):
        self.assertIn("recovery: ask", self.draft(Cluster(self)).stdout)

    def test_config_new_says_why_an_older_cluster_cannot_ask(self):
        done = self.draft(Cluster(self, env={"SYNOD_LEVEL": "5"}))
        self.assertNotIn("recovery: ask", done.stdout)
        self.assertIn("the sync lacks `recovery: ask`", done.stderr)


if __name__ == "__main__":
    main()
