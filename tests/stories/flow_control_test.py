"""Databases and transactions that are larger than the log or the state."""

import json

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

QUOTA_MIB = 16
TABLE = "CREATE TABLE {} (id integer {}, n integer, v text)"
# Each of these makes about 1 KiB that compresses to no less than half.
TEXT = {"postgresql": "(SELECT string_agg(md5(i || '.' || j), '') FROM generate_series(1, 32) j)",
        "mariadb": "hex(random_bytes(512))", "sqlite": "hex(randomblob(512))"}
SERIES = {
    "postgresql": "generate_series({}, {}) i",
    "mariadb": "(SELECT seq AS i FROM seq_{}_to_{}) s",
    "sqlite": "(WITH RECURSIVE s(i) AS (SELECT {} UNION ALL "
              "SELECT i + 1 FROM s WHERE i < {}) SELECT i FROM s)"}
ROWS_PER_QUOTA = QUOTA_MIB * 1024


def fill(database, first, last, table="t"):
    kind = database.options()["type"]
    database.sql(f"INSERT INTO {table} SELECT i, 0, {TEXT[kind]} "
                 f"FROM {SERIES[kind].format(first, last)}")


def summary(database, table="t"):
    return database.sql(f"SELECT count(*), sum(id), sum(n), min(v), max(v) FROM {table}")


class FlowControl(Story):
    def start(self, store, databases, syncs):
        """Runs the syncs beside a small one, whose changes must always arrive."""
        self.neighbors = Sqlite(self, "near"), Sqlite(self, "far")
        for side in self.neighbors:
            side.sql("CREATE TABLE u (id integer PRIMARY KEY)")
        direction = ({"between": ["near", "far"]} if store == "state"
                     else {"from": "near", "to": "far"})
        self.definition = {
            "synod": 1,
            "connections": {d.name: d.options() for d in (*databases, *self.neighbors)},
            "syncs": {name: {"tables": ["t"], "reconcile": "off", **sync} for name, sync in {
                **syncs, "other": {**direction, "tables": ["u"]}}.items()}}
        self.cluster = Cluster(self, node_lines=f"limits: {{ {store}: {QUOTA_MIB}MiB }}")
        self.apply()

    def apply(self):
        self.cluster.apply(json.dumps(self.definition), wait=False)

    def pair(self, server, key="PRIMARY KEY"):
        sides = [server.database(name) if server else Sqlite(self, name) for name in "ab"]
        for side in sides:
            side.sql(TABLE.format("t", key))
            if isinstance(server, Postgres):
                side.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        return sides

    def check_neighbor(self):
        near, far = self.neighbors
        near.sql("INSERT INTO u VALUES (NULL)")
        query = "SELECT count(*) FROM u"
        self.wait_equal(lambda: far.value(query), near.value(query), "the other sync")

    def problems(self):
        return " ".join(f"{task['name']}: {task.get('problem')} {task.get('hint')}"
                        for task in self.cluster.tasks())

    def wait_problem(self, text):
        wait_until(lambda: self.assertIn(text, self.problems()) or True, "the problem")

    def events(self):
        return {event["type"] for event in self.cluster.ctl("events", "-n", "500")["result"]}

    def wait_same(self, source, target, table="t"):
        expected = summary(source, table)
        self.wait_equal(lambda: summary(target, table), expected, "all rows")

    def load(self, store, source, target, sync):
        fill(source, 1, 3 * ROWS_PER_QUOTA)
        self.start(store, (source, target), {"s": sync})
        self.check_neighbor()
        self.wait_same(source, target)
        self.assertFalse(self.events() & {"store_full", "backlog_skipped", "dead_letter"})

    def test_short_bidirectional_load_larger_than_the_state(self):
        self.load("state", *self.pair(Postgres(self)), {"between": ["a", "b"]})

    def test_bidirectional_load_in_mariadb(self):
        self.load("state", *self.pair(Mariadb(self)), {"between": ["a", "b"]})

    def test_load_from_sqlite(self):
        self.load("log", *self.pair(None), {"from": "a", "to": "b"})

    def test_load_without_a_key_is_written_once(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        for side in source, target:
            side.sql(TABLE.format("t", ""))
        target.sql("CREATE SEQUENCE writes; ALTER TABLE t ADD CHECK "
                   "(nextval('writes') % 50 <> 0 OR pg_sleep(0.005) IS NOT NULL)")
        self.load("log", source, target, {"from": "a", "to": "b"})
        self.assertEqual(target.value("SELECT last_value FROM writes"), str(3 * ROWS_PER_QUOTA))

    def test_short_a_stopped_target_delays_no_other_load(self):
        source, target = self.pair(Postgres(self))
        second = Sqlite(self, "c")
        for side in source, second:
            side.sql(TABLE.format("w", "PRIMARY KEY"))
        self.start("log", (source, target, second),
                   {"s": {"from": "a", "to": "c", "tables": ["w"]}})
        self.cluster.wait_running()
        for side in source, second, target:
            side.sql(TABLE.format("first", "PRIMARY KEY") + ";" +
                     TABLE.format("later", "PRIMARY KEY"))
        fill(source, 1, 2 * ROWS_PER_QUOTA, "first")
        fill(source, 1, 10, "later")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.definition["syncs"]["s"]["tables"].append("first")
        self.definition["syncs"]["z"] = {"from": "a", "to": "b", "tables": ["later"]}
        self.apply()
        self.wait_same(source, target, "later")
        self.assertFalse(self.events() & {"store_full", "backlog_warning"})
        self.cluster.ctl("sync", "resume", "s")
        self.wait_same(source, second, "first")

    def test_repair_larger_than_the_log(self):
        source, target = self.pair(Postgres(self))
        self.start("log", (source, target), {"s": {"from": "a", "to": "b"}})
        for first in range(0, 3 * ROWS_PER_QUOTA, 1024):
            fill(source, first + 1, first + 1024)
        self.wait_same(source, target)
        earlier = self.cluster.logs().count("event=store_full")
        target.sql("TRUNCATE t")
        self.check_neighbor()
        self.wait_same(source, target)
        self.assertEqual(self.cluster.logs().count("event=store_full"), earlier)

    def differing_pair(self):
        source, target = self.pair(Postgres(self))
        for side in source, target:
            fill(side, 1, 2 * ROWS_PER_QUOTA)
        target.sql("UPDATE t SET n = -1; ANALYZE t")
        return source, target

    def test_load_overwrites_more_than_the_state(self):
        source, target = self.differing_pair()
        self.start("state", (), {})
        self.definition["connections"].update(a=source.options(), b=target.options())
        self.definition["syncs"]["s"] = {"from": "a", "to": "b", "tables": ["t"]}
        wait_until(lambda: "holds only the first 4 MiB" in
                   self.cluster.plan(json.dumps(self.definition)).stdout, "the plan's warning")
        self.apply()
        self.wait_same(source, target)
        self.assertNotIn("store_full", self.events())

    def test_short_load_finds_more_conflicts_than_the_state_holds(self):
        a, b = self.pair(Postgres(self))
        for side in a, b:
            fill(side, 1, ROWS_PER_QUOTA)
        b.sql("UPDATE t SET n = -1")
        self.start("state", (a, b), {"s": {"between": ["a", "b"]}})
        self.wait_same(a, b)
        self.assertIn("conflicts_trimmed", self.events())
        self.assertTrue(self.cluster.ctl("conflict", "list", "s")["result"])

    def test_repair_overwrites_more_than_the_state(self):
        source, target = self.differing_pair()
        self.start("state", (source, target),
                   {"s": {"from": "a", "to": "b", "initial": {"load": "none"}}})
        self.cluster.wait_running()
        # Each repair stops where it could no longer be undone.
        wait_until(lambda: self.cluster.run("reconcile", "repair", "s", "--yes").returncode == 0,
                   "the last repair", 900)
        self.wait_same(source, target)
        self.check_neighbor()
        self.assertNotIn("store_full", self.events())

    def test_both_sides_fill_the_state(self):
        a, b = self.pair(Postgres(self))
        self.start("state", (a, b), {"s": {"between": ["a", "b"],
                                           "backlog": {"at_limit": "hold"}}})
        self.cluster.wait_running()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        last = 0
        while self.problems().count("cluster state is nearly full") < 2:
            self.assertLess(last, 2 * ROWS_PER_QUOTA, "the sources were never held")
            if "nearly full" not in self.problems():
                for side in a, b:
                    fill(side, last + 1, last + 100)
                    last += 100
            else:
                for side in a, b:
                    last += 1
                    fill(side, last, last)
        self.check_neighbor()
        self.cluster.ctl("sync", "resume", "s")
        for side in a, b:
            self.wait_equal(lambda db=side: db.value("SELECT count(*) FROM t"), str(last))

    def oversize(self, store, sync):
        source, target = self.pair(Postgres(self))
        self.start(store, (source, target), {"s": sync})
        self.cluster.wait_running()
        fill(source, 1, 3 * ROWS_PER_QUOTA)
        self.wait_problem("a transaction of a does not fit")
        self.assertIn(f"synodctl limit set {store} SIZE", self.problems())
        self.check_neighbor()
        self.assertEqual(target.value("SELECT count(*) FROM t"), "0")
        return source, target

    def backlog_warning(self):
        status = self.cluster.run("status").stdout
        return "the backlog of b" in status and status

    def splits(self):
        return str(self.cluster.ctl("events", "--type", "transaction_split")["result"])

    def test_short_a_higher_limit_keeps_a_transaction_whole(self):
        source, target = self.oversize("log", {"from": "a", "to": "b"})
        status = wait_until(self.backlog_warning, "the backlog warning")
        self.assertIn("nothing is skipped while that waits", status)
        self.cluster.ctl("limit", "set", "log", "256MiB", "--yes")
        wait_until(lambda: target.value("SELECT count(*) FROM t") != "0", "the transaction")
        self.assertEqual(summary(target), summary(source))
        wait_until(lambda: "does not fit" not in self.problems(), "the end of the report")

    def split(self, store, sync):
        source, target = self.oversize(store, sync)
        self.definition["syncs"]["s"]["backlog"] = {"large_transactions": "split"}
        self.apply()
        self.wait_same(source, target)
        self.assertIn("the sync has `large_transactions: split`", self.splits())
        self.assertFalse(self.events() & {"backlog_skipped", "dead_letter"})

    def test_split_in_the_log(self):
        self.split("log", {"from": "a", "to": "b"})

    def test_split_in_the_state(self):
        self.split("state", {"between": ["a", "b"]})

    def test_split_before_other_syncs_stop(self):
        source, target = self.oversize("log", {"from": "a", "to": "b"})
        near, far = self.neighbors

        def write_next_door():
            near.sql("INSERT INTO u SELECT NULL FROM " + SERIES["sqlite"].format(1, 5000))
            self.check_neighbor()
            return summary(target) == summary(source)
        wait_until(write_next_door, "the transaction", 600)
        self.assertIn("the log is 85% full and every other sync would stop; no change is lost",
                      self.splits())


if __name__ == "__main__":
    main()
