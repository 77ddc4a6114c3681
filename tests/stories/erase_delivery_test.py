"""What targets receive of an erased row, and of a new row with its key."""

import json

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from overwrite_api_test import TABLE, People
from soak.lab.redis import Redis

MARKER = "secret4711"
PERSON = "CREATE TABLE person (id integer PRIMARY KEY, name text)"
PENDING = 7


def names(database):
    return [row[0] for row in database.sql(
        "SELECT name FROM person WHERE id < 10 ORDER BY id")]


class Delivery(Story):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)

    def define(self, databases, sync, name="s", **others):
        connections = {database.name: database.options() for database in databases}
        self.cluster.apply(json.dumps({
            "synod": 1, "connections": connections | others,
            "syncs": {name: {"tables": ["person"], **sync}}}), "--prune")

    def create(self, *databases):
        for database in databases:
            database.sql(PERSON)
        return databases

    def erase(self, *keys):
        done = self.cluster.run("erase", "--table", "person", "-y", "--wait", "1ms",
                                *(f"--key={key}" for key in keys))
        self.assertIn(done.returncode, (0, PENDING), done.stdout + done.stderr)

    def pause(self):
        self.cluster.ctl("sync", "pause", "s", "-y")
        self.wait_equal(lambda: {task["state"] for task in self.cluster.tasks()
                                 if task["name"].startswith("s/")}, {"paused"})

    def wait_logged(self, text):
        wait_until(lambda: text in self.cluster.run("log", "rows", "-o", "json").stdout, text)

    def is_in_backup(self):
        self.cluster.ctl("backup", "create", self.dir / "backup", "--force")
        return MARKER.encode() in (self.dir / "backup").read_bytes()

    def test_short_paused_targets_get_only_deletes(self):
        a, b = self.create(Mariadb(self).database("a"), Sqlite(self, "b"))
        redis = Redis(self.sandbox)
        self.define([a, b], {"from": "a", "to": ["b", "bus"]}, bus={
            "type": "redis", "host": "127.0.0.1", "port": redis.port, "stream": "people"})
        self.cluster.ctl("sync", "pause", "s", "--table", "person", "-y")
        a.sql(f"""INSERT INTO person VALUES (1, '{MARKER}'), (2, '{MARKER}');
            DELETE FROM person WHERE id = 2; INSERT INTO person VALUES (3, 'stays')""")
        self.wait_logged("stays")
        self.erase(1, 2)
        self.cluster.restart("n1")
        a.sql(f"""UPDATE person SET name = '{MARKER} 2' WHERE id = 1;
            DELETE FROM person WHERE id = 1; INSERT INTO person VALUES (2, 'newcomer')""")
        self.cluster.ctl("sync", "resume", "s", "--table", "person")
        self.wait_equal(lambda: names(b), ["newcomer", "stays"])
        wait_until(lambda: "newcomer" in str(redis.read_stream("people", "0")), "the event")
        events = str(redis.read_stream("people", "0"))
        self.assertNotIn(MARKER, events)
        self.assertEqual(events.count('"op":"d"'), 3)

    def test_concurrent_update_and_new_row(self):
        sides = a, b, c = self.create(
            Sqlite(self, "a"), Postgres(self).database("b"), Mariadb(self).database("c"))
        self.define(sides, {"between": ["a", "b", "c"]})
        a.sql(f"INSERT INTO person VALUES (1, '{MARKER}'), (2, '{MARKER}')")
        self.wait_equal(lambda: names(b) + names(c), [MARKER] * 4)
        self.pause()
        self.erase(1, 2)
        a.sql("DELETE FROM person WHERE id = 2; INSERT INTO person VALUES (2, 'newcomer')")
        # `log rows` hides the new row if its entry also has the delete of the erased one.
        wait_until(lambda: "erased_key_reused" in str(self.cluster.ctl("events")), "the new row")
        for side in (b, c):
            side.sql(f"UPDATE person SET name = '{MARKER} {side.name}'")
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: list(map(names, sides)), [["newcomer"]] * 3)
        b.sql("INSERT INTO person VALUES (1, 'another')")
        self.wait_equal(lambda: list(map(names, sides)), [["another", "newcomer"]] * 3)
        self.assertFalse(self.is_in_backup())
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_source_keeps_the_row(self):
        server = Postgres(self)
        a, b, c = self.create(*map(server.database, "abc"))
        a.sql(f"INSERT INTO person VALUES (1, '{MARKER}'), (2, 'stays')")
        self.define([a, b], {"from": "a", "to": "b",
                             "tables": [{"table": "person", "deletes": "keep"}]})
        self.wait_equal(lambda: names(b), [MARKER, "stays"])
        self.erase(1)
        self.wait_equal(lambda: names(b), ["stays"])
        b.sql("DELETE FROM person")
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        self.cluster.run("reconcile", "repair", "s", "-y")
        self.wait_equal(lambda: names(b), ["stays"])
        self.assertIn("erased_row_present", str(self.cluster.ctl("events")))

        self.cluster.apply("synod: 1", "--prune", wait=False)
        a.sql("""INSERT INTO person SELECT i, repeat('x', 1000)
            FROM generate_series(11, 12010) i; ANALYZE person""")  # Enough for spans.
        self.define([a, c], {"from": "a", "to": "c"}, "again")
        self.wait_equal(lambda: int(c.value("SELECT count(*) FROM person")), 12001)
        self.assertEqual(names(c), ["stays"])
        self.assertIn("its erased rows must be left out", self.cluster.logs())
        self.assertFalse(self.is_in_backup())

    def test_large_value_and_reused_rowid(self):
        a, b = self.create(Sqlite(self, "a"), Sqlite(self, "b"))
        self.define([a, b], {"from": "a", "to": "b"})
        a.sql(f"INSERT INTO person VALUES (1, '{MARKER}' || hex(zeroblob(2000000)))")
        wait_until(lambda: names(b), "the row")
        a.sql("DELETE FROM person")
        self.assertTrue(self.is_in_backup())
        self.erase(1)
        self.wait_equal(self.is_in_backup, False)
        a.sql("INSERT INTO person (name) VALUES ('newcomer')")
        self.wait_equal(lambda: names(b), ["newcomer"])

    def test_api_forgets_the_key(self):
        api, a = People(self), Sqlite(self, "a")
        a.sql(f"""CREATE TABLE person (id text NOT NULL PRIMARY KEY, login text, name text);
            INSERT INTO person VALUES ('{MARKER}', '{MARKER}', 'x'), ('b', 'b', 'stays')""")
        self.define([a], {"between": ["a", "api"], "tables": [
            {"a": "person", "api": "people", "key": "id"}]},
            api={"type": "http", "url": api.url, "tables": {"people": TABLE}})
        self.wait_equal(api.names, {MARKER: "x", "b": "stays"})
        self.assertTrue(self.is_in_backup())
        self.erase(MARKER)
        self.wait_equal(api.names, {"b": "stays"})
        self.wait_equal(self.is_in_backup, False)


if __name__ == "__main__":
    main()
