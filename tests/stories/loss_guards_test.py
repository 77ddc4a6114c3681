"""Synod stops, or says so, where it would otherwise lose data without a trace."""

import subprocess

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.cluster import SYNODD
from harness.consumer import Consumer
from harness.story import DEADLINE_S

ITEM = "CREATE TABLE item (id int PRIMARY KEY, v int)"


def definition(src, dst, sides, table="item"):
    return (f"synod: 1\nconnections: {{ src: {src}, dst: {dst} }}\n"
            f"syncs: {{ out: {{ {sides}, tables: [{table}] }} }}\n")


class GuardStory(Story):
    def start(self, src, dst, sides="from: src, to: dst", table="item"):
        self.cluster = Cluster(self)
        self.define(src, dst, sides, table)

    def define(self, src, dst, sides="from: src, to: dst", table="item"):
        self.cluster.apply(definition(src, dst, sides, table))

    def wait_status(self, text, node=None):
        def find():
            status = " ".join(self.cluster.run("status", "-o", "table", node=node).stdout.split())
            assert text in status, status
            return status
        return wait_until(find, text)

    def notices(self):
        return self.cluster.ctl("sync", "show", "out")["summary"].get("notices", [])

    def wait_ids(self, db, *ids):
        self.wait_equal(lambda: db.sql("SELECT id FROM item ORDER BY id"),
                        [(str(i),) for i in ids])

    def rescue(self, *flags):
        done = subprocess.run([SYNODD, "--config", self.dir / "n1.yaml", *flags], text=True,
                              capture_output=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start("n1")
        self.cluster.wait_ready()


class FormerPrimary(GuardStory):
    def restart_server(self, command):
        self.server.crash()
        self.src.disconnect()
        subprocess.run(["sh", "-ec", command], cwd=self.server.home, check=True)
        self.server.start()

    def swap_servers(self):
        self.restart_server("mv data was; mv other data; mv was other")

    def fail_over_and_back(self, sides):
        self.server = Postgres(self)
        self.src, self.dst = self.server.database("src"), Sqlite(self, "dst")
        self.src.sql(f"{ITEM}; INSERT INTO item VALUES (1, 0)")
        self.dst.sql(ITEM)
        self.start(self.src.connection(), self.dst.connection(), sides)
        self.wait_ids(self.dst, 1)
        self.restart_server("cp -a data other; touch data/standby.signal")
        self.src.sql("SELECT pg_promote()")
        self.src.sql("INSERT INTO item VALUES (2, 0)")
        self.wait_ids(self.dst, 1, 2)
        self.swap_servers()
        self.src.sql("INSERT INTO item VALUES (9, 0)")
        status = self.wait_status("is a former primary (timeline 1, not 2)")
        self.wait_ids(self.dst, 1, 2)
        return status

    def test_short_a_former_primary_counts_once_its_slot_is_dropped(self):
        status = self.fail_over_and_back("from: src, to: dst")
        self.src.sql(status.split("run there: ")[1].split(")")[0] + ")")
        self.wait_ids(self.dst, 1, 9)

    def test_the_current_primary_gets_what_it_missed(self):
        self.fail_over_and_back("between: [src, dst]")
        self.dst.sql("INSERT INTO item VALUES (3, 0)")
        self.wait_ids(self.src, 1, 3, 9)
        self.swap_servers()
        self.src.sql("INSERT INTO item VALUES (4, 0)")
        self.wait_ids(self.src, 1, 2, 3, 4)
        self.wait_ids(self.dst, 1, 2, 3, 4)


class DeadLetters(GuardStory):
    def setUp(self):
        super().setUp()
        self.inbox, self.dst = self.dir / "inbox", Sqlite(self, "dst")
        self.inbox.mkdir()
        self.dst.sql(f"""{ITEM}; CREATE TRIGGER positive BEFORE INSERT ON item WHEN new.v < 0
                     BEGIN SELECT raise(ABORT, 'negative'); END""")
        (self.inbox / "a.csv").write_text("id,v\n1,1\n2,-2\n3,three\n")
        self.start(f"{{ type: files, path: {self.inbox}, settle: 50ms }}",
                   self.dst.connection(), table="{ src: '*.csv', dst: item }")
        self.wait_ids(self.dst, 1)
        self.wait_equal(lambda: len(self.letter_ids()), 2)

    def letter_ids(self):
        return {letter["id"] for letter in self.cluster.dead_letters()}

    def test_recovery_keeps_the_dead_letters_of_files(self):
        before = self.letter_ids()
        self.cluster.kill("n1")
        self.rescue("--recover", "--yes")
        self.assertLessEqual(before, self.letter_ids())
        self.assertEqual(self.notices(), [])
        (self.inbox / "b.csv").write_text("id,v\n3,3\n")
        self.wait_ids(self.dst, 1, 3)
        self.dst.sql("DROP TRIGGER positive")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_ids(self.dst, 1, 2, 3)
        self.wait_equal(self.letter_ids, set())

    def test_a_restore_reports_the_dead_letters_that_it_drops(self):
        self.cluster.ctl("backup", "create", str(self.dir / "backup"))
        self.cluster.kill("n1")
        (self.dir / "n1").rename(self.dir / "lost")
        self.rescue("--restore", self.dir / "backup")
        self.wait_status("dropped dead letters")
        self.assertEqual(len(self.letter_ids()), 1)


class Events(GuardStory):
    def test_short_a_skipped_truncate_is_reported_unless_it_was_chosen(self):
        src, consumer = Postgres(self).database("src"), Consumer(self)
        src.sql(ITEM)
        self.start(src.connection(), consumer.connection())
        src.sql("TRUNCATE item; INSERT INTO item VALUES (1, 1)")
        self.wait_equal(lambda: consumer.rows("item"), [("1", "1")])
        self.wait_status("a TRUNCATE was not emitted")

        self.define(src.connection(), consumer.connection(truncates=False))
        self.cluster.ctl("sync", "acknowledge", "out", "--yes")
        self.cluster.restart("n1")
        src.sql("TRUNCATE item; INSERT INTO item VALUES (2, 2)")
        self.wait_equal(lambda: consumer.rows("item"), [("1", "1"), ("2", "2")])
        self.assertEqual(self.notices(), [])

    def test_recovery_keeps_a_rejected_event(self):
        src, consumer = Sqlite(self, "src"), Consumer(self)
        src.sql(ITEM)
        self.start(src.connection(), consumer.connection(schemas=True))
        src.sql("INSERT INTO item VALUES (1, 'word'), (2, 2)")
        first = wait_until(self.cluster.dead_letters)[0]["id"]
        self.cluster.kill("n1")
        src.sql("UPDATE item SET v = 1 WHERE id = 1")
        self.rescue("--recover", "--yes")
        wait_until(lambda: "gap_healed" in self.cluster.logs(), "the resynchronization")
        wait_until(lambda: len(self.cluster.dead_letters()) > 1, "the row to wait in line")
        self.cluster.ctl("dlq", "discard", str(first), "--yes")
        self.wait_equal(lambda: consumer.rows("item"), [("1", "1"), ("2", "2")])


class SecondCluster(GuardStory):
    def split(self):
        """Only n1 keeps its data. Returns the target, with all nodes stopped."""
        src, dst = Sqlite(self, "src"), Sqlite(self, "dst")
        src.sql(f"{ITEM}; INSERT INTO item VALUES (1, 0)")
        dst.sql(ITEM)
        self.cluster = cluster = Cluster(self, 3)
        self.define(src.connection(), dst.connection())
        self.wait_ids(dst, 1)
        self.wait_status("config rev 1", "n1")
        for name in cluster.names:
            cluster.kill(name)
        for name in "n2", "n3":
            (self.dir / name).rename(self.dir / f"{name}.lost")
            cluster.start(name)
        cluster.wait_ready()
        src.sql("INSERT INTO item VALUES (2, 0)")
        cluster.start("n1")
        for name in cluster.names:
            status = self.wait_status("empty nodes formed a second cluster", name)
            self.assertIn("Do not erase a node", status)
            self.assertEqual("src (sqlite)" in status, name == "n1", status)
        for name in cluster.names:
            cluster.kill(name)
        return dst

    def test_short_the_member_with_data_is_recovered(self):
        dst = self.split()
        self.rescue("--recover", "--yes")
        self.wait_ids(dst, 1, 2)

    def test_the_original_directories_return(self):
        dst = self.split()
        (self.dir / "n2").rename(self.dir / "n2.second")
        (self.dir / "n2.lost").rename(self.dir / "n2")
        self.cluster.start("n1")
        self.cluster.start("n2")
        self.wait_ids(dst, 1, 2)


class Triggers(GuardStory):
    def test_the_plan_names_a_trigger_that_can_fire_again(self):
        src, dst = Sqlite(self, "src"), Mariadb(self).database("dst")
        src.sql(ITEM)
        dst.sql(f"{ITEM}; CREATE TABLE audit (id int)")
        for event in "insert", "update":
            dst.sql(f"CREATE TRIGGER on_{event} AFTER {event} ON item FOR EACH ROW "
                    "INSERT INTO audit VALUES (NEW.id)")
        self.cluster = Cluster(self)

        def plan(sides):
            done = self.cluster.plan(definition(src.connection(), dst.connection(), sides))
            return " ".join(done.stdout.split())

        both_ways = plan("between: [src, dst]")
        self.assertIn("trigger on_update can fire again", both_ways)
        self.assertNotIn("on_insert", both_ways)
        self.assertNotIn("fire again", plan("from: src, to: dst"))


if __name__ == "__main__":
    main()
