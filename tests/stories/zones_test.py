"""Three zones that are 40 ms apart, with real databases in two of them."""

import signal
import statistics
import subprocess
import sys
import threading
import time

from harness import (SOURCE, Mariadb, Postgres, SqlError, Story, main,
                     wait_until)
from harness.zones import Network, ZonedCluster

TABLE = "CREATE TABLE item (id bigint PRIMARY KEY, qty bigint)"
IDS = "SELECT id FROM item ORDER BY id"
HOME = {"berlin/capture": "n1", "stock/berlin/apply": "n1",
        "paris/capture": "n2", "stock/paris/apply": "n2"}
ONE_WAY = "from: berlin\n    to: [paris]"


class Writer(threading.Thread):
    """Inserts every second key, and remembers the acknowledged ones."""

    def __init__(self, story, database, first):
        super().__init__()
        self.database, self.next_id = database, first
        self.acknowledged = []
        self._stopping = threading.Event()
        database.sql("SELECT 1")
        self.start()
        story.addCleanup(self.stop)

    def run(self):
        while not self._stopping.wait(0.05):
            try:
                self.database.sql(f"INSERT INTO item VALUES ({self.next_id}, 1)")
                self.acknowledged.append(str(self.next_id))
            except SqlError:
                pass
            self.next_id += 2

    def stop(self):
        self._stopping.set()
        self.join()


class ZonesStory(Story):
    def setUp(self):
        super().setUp()
        self.network = Network(self, round_trip_s=0.040)

    def start_databases(self, second=Postgres, table=TABLE):
        self.berlin = Postgres(self).database("berlin")
        self.paris = second(self).database("paris")
        self.ports = {}
        for database, zone in (self.berlin, "a"), (self.paris, "b"):
            database.sql(table)
            self.ports[database] = self.network.expose(database.server.port, zone)

    def definition(self, sides="between: [berlin, paris]", berlin=None):
        berlin = {"port": self.ports[self.berlin], **(berlin or {})}
        return f"""
synod: 1
connections:
  berlin: {self.berlin.connection(**berlin)}
  paris: {self.paris.connection(port=self.ports[self.paris])}
syncs:
  stock:
    {sides}
    tables: [item]
"""

    def tasks(self, key):
        return {task["name"]: task[key] for task in self.cluster.tasks()}

    def problems(self):
        return [problem["text"] for problem in
                self.cluster.ctl("status")["summary"]["problems"]]

    def leader(self):
        return self.cluster.ctl("status")["summary"]["leader"]

    def wait_home(self, home=HOME):
        self.wait_equal(lambda: self.tasks("node"), home, "tasks to settle")
        self.cluster.wait_running()

    def wait_for_rows(self, writer, target, count=20):
        """Waits until `count` more rows have reached the target."""
        at = len(writer.acknowledged) + count
        wait_until(lambda: len(writer.acknowledged) > at and target.value(
            f"SELECT id FROM item WHERE id = {writer.acknowledged[at]}"),
            f"new rows in {target.name}")

    def assert_nothing_lost(self, writers):
        for writer in writers:
            writer.stop()
        wait_until(lambda: self.berlin.sql(IDS) == self.paris.sql(IDS),
                   "equal tables")
        present = {row[0] for row in self.berlin.sql(IDS)}
        for writer in writers:
            self.assertLessEqual(set(writer.acknowledged), present)
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertEqual(self.cluster.ctl("conflict", "list")["result"], [])

    def test_tasks_settle_and_survive_the_loss_of_a_zone(self):
        self.start_databases(Mariadb)
        self.cluster = cluster = ZonedCluster(self, self.network, "abc")
        cluster.apply(self.definition())
        writers = Writer(self, self.berlin, 1), Writer(self, self.paris, 2)
        self.wait_home()
        self.wait_equal(lambda: set(self.tasks("placement").values()),
                        {"nearest"})
        self.assertIn("placed   paris/capture on n2: near its connection",
                      cluster.run("sync", "show", "stock", "-o", "table").stdout)

        # By count, n3 would get a task. 700 rows span a further measurement.
        epochs = self.tasks("epoch")
        cluster.ctl("node", "transfer-leader", "--to", "n3", "--yes")
        self.wait_for_rows(writers[0], self.paris, 700)
        self.assertEqual(self.tasks("epoch"), epochs)

        # The zone's database outlives its node.
        cluster.kill("n2")
        self.wait_for_rows(writers[1], self.berlin)
        self.wait_equal(lambda: self.tasks("placement")["paris/capture"],
                        "fallback")
        cluster.start("n2")
        self.wait_home()

        # The zone of the leader is cut off while its clients write, and fails.
        cluster.ctl("node", "transfer-leader", "--to", "n1", "--yes")
        self.network.cut("a")
        wait_until(lambda: "n1" not in self.tasks("node").values(), "failover")
        cluster.kill("n1")
        self.berlin.server.crash()
        at = len(writers[1].acknowledged)
        wait_until(lambda: len(writers[1].acknowledged) > at + 100, "writes")
        self.berlin.server.start()
        wait_until(lambda: self.berlin.sql("SELECT 1"))
        cluster.start("n1")
        self.network.restore("a")
        self.wait_home()
        self.wait_for_rows(writers[0], self.paris)
        self.assert_nothing_lost(writers)

    def test_short_a_declared_zone_decides_and_attracts_the_leader(self):
        self.start_databases()
        self.cluster = cluster = ZonedCluster(self, self.network, "abc")
        cluster.apply(self.definition(ONE_WAY, {"zone": "typo"}))
        wait_until(lambda: any("berlin (zone typo)" in text
                               for text in self.problems()), "a note")
        zone = "c" if self.leader() == "n1" else "a"
        node = {"a": "n1", "c": "n3"}[zone]
        definition = self.definition(ONE_WAY, {"zone": zone})
        self.assertIn(f"zone typo -> {zone}", cluster.plan(definition).stdout)
        cluster.apply(definition)
        self.wait_home({"berlin/capture": node, "stock/paris/apply": "n2"})
        self.assertEqual(self.tasks("placement")["berlin/capture"], "zone")
        self.wait_equal(self.leader, node, "the leader to follow the source")

        # An operator's choice outlasts the time in which it would move.
        cluster.ctl("node", "transfer-leader", "--to", "n2", "--yes")
        writer = Writer(self, self.berlin, 1)
        self.wait_for_rows(writer, self.paris, 300)
        self.assertEqual(self.leader(), "n2")
        self.assert_nothing_lost([writer])

    def test_voters_spread_unless_their_roles_are_pinned(self):
        self.cluster = cluster = ZonedCluster(self, self.network, "aabc", 3)

        def nodes(key):
            return [row[key] for row in cluster.ctl("node", "list")["result"]]

        def voter_zones():
            return sorted(zone for zone, role in zip(nodes("zone"), nodes("role"))
                          if role == "voter")

        def warnings():
            return [text for text in self.problems() if "if zone" in text]

        warning = "the cluster will lose quorum if zone a fails: it has 2 of " \
                  "the 3 voters"
        self.wait_equal(warnings, [warning])
        cluster.start("n4")
        cluster.ctl("node", "add", "n4", cluster.addresses["n4"], "--standby")
        cluster.ctl("node", "demote", "n4", "--yes")
        self.wait_equal(warnings, [
            warning + "; Synod does not exchange n1 for n4 because node promote "
            "or node demote pinned the role of n4"])
        self.assertEqual(nodes("role_pinned"), [False, False, False, True])
        cluster.ctl("node", "demote", "n4", "--unpin", "--yes")
        self.wait_equal(voter_zones, ["a", "b", "c"], "an exchange")
        self.wait_equal(warnings, [])
        self.assertIn("spreading the voters over zones",
                      cluster.run("events").stdout)

        cluster.labels["n3"] = {"zone": "c", "rack": "2"}
        cluster.write_node_file("n3")
        cluster.processes["n3"].send_signal(signal.SIGHUP)
        wait_until(lambda: "zone=c" in (text := cluster.run(
            "node", "list", "-o", "table", node="n1").stdout) and
            "rack=2" in text, "the reloaded labels")
        wait_until(lambda: "zone c fails" in str(warnings()), "a warning")

    def upgrade_from(self, commit):
        found = subprocess.run(
            ["sh", SOURCE / "tests/e2e/released.sh", SOURCE, commit,
             "printenv", "SYNOD_RELEASED"], text=True, capture_output=True,
            check=False)
        if found.returncode == 77:
            self.skipTest(found.stdout)
        self.assertEqual(found.returncode, 0, found.stdout)
        released = found.stdout.strip() + "/build/demo/node/synodd"
        self.start_databases()
        self.cluster = cluster = ZonedCluster(
            self, self.network, "abc",
            programs={name: released for name in ("n1", "n2", "n3")})
        cluster.apply(self.definition())
        writers = Writer(self, self.berlin, 1), Writer(self, self.paris, 2)
        declared = self.definition(berlin={"zone": "a"})
        for name in cluster.names:
            del cluster.programs[name]
            cluster.restart(name)
            wait_until(lambda: cluster.is_ready(name), f"/readyz of {name}")
            wait_until(lambda: cluster.ctl(
                "node", "transfer-leader", "--to", name, "--yes"), "a transfer")
            self.wait_for_rows(writers[0], self.paris)
            self.wait_for_rows(writers[1], self.berlin)
            if name == "n1":
                plan = cluster.run("config", "plan", "-f", "-", stdin=declared,
                                   node=name)
                self.assertIn("'zone' requires all nodes to be upgraded",
                              plan.stdout + plan.stderr)
        wait_until(lambda: cluster.plan(declared).returncode in (0, 2), "zones")
        cluster.apply(declared)
        self.wait_home()
        self.assert_nothing_lost(writers)

    def test_upgrade_from_feature_version_2(self):
        self.upgrade_from("4f8aa62")

    def test_upgrade_from_feature_version_3(self):
        self.upgrade_from("6977305e")

    def test_latency(self):
        """Prints the table in docs/operations/zones.md."""
        self.start_databases(table="CREATE TABLE item (id bigint PRIMARY KEY, "
                             "sent timestamptz DEFAULT clock_timestamp())")
        self.cluster = cluster = ZonedCluster(self, self.network, "abc")
        cluster.apply(self.definition(ONE_WAY))
        last = 0
        for capture, apply, leader in ("121", "123", "122", "321", "131", "331",
                                       "333"):
            for task, node in (("berlin/capture", capture),
                               ("stock/paris/apply", apply)):
                cluster.ctl("sync", "move", task, "--to", f"n{node}", "--yes")
            cluster.ctl("node", "transfer-leader", "--to", f"n{leader}", "--yes")
            cluster.wait_running()
            latencies = []
            for last in range(last + 1, last + 61):
                time.sleep(self.random.uniform(0.03, 0.07))
                self.berlin.sql(f"INSERT INTO item VALUES ({last})")
                latencies.append(self.wait_visible(last))
            print(f"capture n{capture}, apply n{apply}, leader n{leader}: median "
                  f"{statistics.median(latencies[10:]):.0f} ms", file=sys.stderr)
        self.assertEqual(self.paris.sql(IDS), self.berlin.sql(IDS))

    def wait_visible(self, key):
        """Returns the milliseconds from the insert until paris shows the row."""
        return float(wait_until(lambda: self.paris.value(f"""
            DO $$ BEGIN FOR i IN 1..1000 LOOP
                EXIT WHEN EXISTS (SELECT FROM item WHERE id = {key});
                PERFORM pg_sleep(0.001);
            END LOOP; END $$;
            SELECT 1000 * extract(epoch FROM clock_timestamp() - sent)
            FROM item WHERE id = {key}"""), f"row {key}"))


if __name__ == "__main__":
    main()
