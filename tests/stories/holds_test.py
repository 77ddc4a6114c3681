"""A table that is paused, or that one target cannot write, waits in the log."""

import csv
import json

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from rebuilt_two_way_test import LagLink
from soak.lab.redis import Redis

TABLES = ("CREATE TABLE item (id integer PRIMARY KEY, n integer, body text);"
          "CREATE TABLE other (id integer PRIMARY KEY)")
ITEMS = "SELECT id, n, length(body) FROM item ORDER BY id"
FAMILY = ("CREATE TABLE orders (id integer PRIMARY KEY);"
          "CREATE TABLE line (id integer PRIMARY KEY, o integer NOT NULL"
          " REFERENCES orders {}); CREATE INDEX ON line (o)")
LINES = "SELECT orders.id, line.id FROM orders LEFT JOIN line ON o = orders.id ORDER BY 1, 2"


class Holds(Story):
    def setUp(self):
        super().setUp()
        self.server = Postgres(self)
        self.connections = {}
        self.a, self.b = self.add(self.server.database("a")), self.add(self.server.database("b"))
        self.n_markers = 0

    def add(self, side):
        side.sql(TABLES)
        self.connections[side.name] = side.connection()
        return side

    def add_stream(self):
        self.redis = Redis(self.sandbox)
        self.connections["r"] = json.dumps({
            "type": "redis", "host": "127.0.0.1", "port": self.redis.port,
            "stream": "s", "tombstones": False})

    def events(self, table):
        values = (json.loads(value) for _, value in self.redis.read_stream("s", "0"))
        values = (value.get("payload", value) for value in values)
        return [(v["op"], (v["after"] or v["before"] or {}).get("id"))
                for v in values if v["source"]["table"] == table]

    def start(self, shape, tables="item, other", **options):
        self.cluster = Cluster(self, **options)
        self.define(shape, tables)
        self.pass_marker(self.b)
        wait_until(lambda: {t["state"] for t in self.tables().values()} == {"followed"})

    def define(self, shape, tables, *flags):
        self.cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {name}: {text}\n" for name, text in self.connections.items()) +
            f"syncs:\n  s: {{ {shape}, tables: [{tables}], reconcile: off }}\n", *flags)

    def tables(self):
        tables = self.cluster.ctl("sync", "show", "s")["summary"]["tables"]
        return {table["name"].split(".")[-1]: table for table in tables}

    def pause(self, *tables):
        for table in tables:
            self.cluster.ctl("sync", "pause", "s", "--table", table, "--yes")

    def resume(self, *tables):
        for table in tables:
            self.cluster.ctl("sync", "resume", "s", "--table", table)

    def pass_marker(self, target, source=None):
        """Waits until another table has overtaken all earlier changes."""
        self.n_markers += 1
        (source or self.a).sql(f"INSERT INTO other VALUES ({self.n_markers})")
        wait_until(lambda: target.sql(f"SELECT 1 FROM other WHERE id = {self.n_markers}"),
                   f"the marker on {target.name}")

    def finish(self, query, *targets):
        expected = self.a.sql(query)
        for target in targets or [self.b]:
            wait_until(lambda: target.sql(query) == expected, f"equal rows on {target.name}")
        wait_until(lambda: not any(t["held_for"] for t in self.tables().values()), "no hold")
        self.wait_equal(self.cluster.dead_letters, [])
        self.assertNotRegex(self.cluster.logs(), "gap_healed|copy_mended")

    def test_short_every_kind_of_change_waits(self):
        self.add_stream()
        for side in self.a, self.b:
            side.sql("CREATE TABLE bag (n integer); ALTER TABLE bag REPLICA IDENTITY FULL")
        self.start("from: a, to: [b, r]", "item, other, bag")
        self.a.sql("INSERT INTO item VALUES (1, 1)")
        self.pass_marker(self.b)
        self.pause("item", "bag")
        for statement in ("TRUNCATE item", "INSERT INTO item VALUES (2, 2); DELETE FROM item",
                          "INSERT INTO item VALUES (3, 3, repeat(md5('x'), 70000))",
                          "INSERT INTO item VALUES (4, 4)", "UPDATE item SET id = 5 WHERE id = 4",
                          "INSERT INTO bag VALUES (7), (7), (8)", "DELETE FROM bag WHERE n = 8"):
            self.a.sql(statement)
        self.pass_marker(self.b)
        self.cluster.restart("n1")
        self.pass_marker(self.b)
        self.assertEqual(self.b.sql("SELECT id FROM item UNION SELECT n FROM bag"), [("1",)])
        self.assertEqual(self.events("item"), [("c", 1)])
        self.assertEqual(self.tables()["item"]["held_for"], ["b", "r"])
        self.resume("item", "bag")
        self.finish(ITEMS)
        self.assertEqual(self.b.sql("SELECT n FROM bag"), [("7",), ("7",)])
        self.assertEqual([event for event in self.events("item") if event[0] != "t"], [
            ("c", 1), ("c", 2), ("d", 2), ("c", 3), ("c", 4), ("d", 4), ("c", 5)])

    def test_short_one_target_is_unfit(self):
        c = self.add(Sqlite(self, "c"))
        self.b.sql("CREATE ROLE writer LOGIN; GRANT ALL ON DATABASE b TO writer;"
                   "GRANT ALL ON SCHEMA public TO writer; GRANT ALL ON item, other TO writer")
        self.connections["b"] = self.b.connection(user="writer")
        self.start("from: a, to: [b, c], alerts: { failing_warn: 1s, fire_after: 0s }")
        for n, (damage, code, repair) in enumerate((
                ("REVOKE INSERT ON item FROM writer", "permission", "GRANT ALL ON item TO writer"),
                ("ALTER TABLE item RENAME TO away", "schema", "ALTER TABLE away RENAME TO item"))):
            self.b.sql(damage)
            self.a.sql(f"DELETE FROM item; INSERT INTO item VALUES ({n}, 1)")
            self.pass_marker(self.b)
            self.wait_equal(lambda: c.sql(ITEMS), self.a.sql(ITEMS))
            wait_until(lambda: f"held for b: {code}" in self.cluster.run("status").stdout)
            self.assertEqual(self.tables()["item"]["held_for"], ["b"])
            wait_until(lambda: "has been failing" in self.cluster.run("status").stdout, "the alert")
            self.b.sql(repair)
            self.finish(ITEMS)

    def test_short_conflicts_are_resolved_as_after_lag(self):
        m = self.add(Mariadb(self).database("m"))
        for side in self.a, self.b:
            side.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.start("between: [a, b, m], conflicts: { fields: { n: { merge: add-deltas } } }")
        self.a.sql("INSERT INTO item VALUES (1, 0), (2, 0)")
        self.finish(ITEMS, self.b, m)
        self.pause("item")
        # Each marker's echo is later than the held changes of its target.
        for source, target in [(self.a, self.b), (self.b, m), (m, self.a)] * 2:
            source.sql("UPDATE item SET n = n + 1")
            self.pass_marker(target, source)
        m.sql("DELETE FROM item WHERE id = 2")
        self.resume("item")
        for side in [self.a, self.b, m] * 10:
            side.sql("UPDATE item SET n = n + 1 WHERE id = 1")
        self.wait_equal(lambda: self.a.sql("SELECT n FROM item WHERE id = 1"), [("36",)])
        self.finish(ITEMS, self.b, m)

    def start_family(self, shape, action):
        for side in self.a, self.b:
            side.sql(FAMILY.format(action))
        self.start(shape, "other, orders, line")
        self.a.sql("INSERT INTO orders VALUES (1), (2); INSERT INTO line VALUES (1, 1)")
        self.finish(LINES)

    def test_short_children_wait_for_a_held_parent(self):
        self.start_family("from: a, to: b", "ON DELETE CASCADE")
        for change, order in (("INSERT INTO orders VALUES (3)", 3),
                              ("DELETE FROM orders WHERE id = 2; INSERT INTO orders VALUES (2)", 2)):
            self.pause("orders")
            self.a.sql(f"INSERT INTO line VALUES ({order}0, 1)")
            self.pass_marker(self.b)
            self.assertEqual(self.b.sql(LINES), self.a.sql(LINES))
            self.a.sql(f"{change}; INSERT INTO line VALUES ({order}, {order})")
            self.pass_marker(self.b)
            self.assertIn("foreign key", self.tables()["line"]["reason"])
            self.assertEqual(self.cluster.dead_letters(), [])
            self.resume("orders")
            self.finish(LINES)

    def test_retries_leave_time_for_other_tables_while_capture_lags(self):
        """Each retry opens a session, which first waits for the target's capture."""
        link = LagLink(self.sandbox, self.server.port)
        self.connections["b"] = self.b.connection(port=link.port)
        self.start("between: [a, b]")
        self.b.sql(f"INSERT INTO item VALUES (1, 1, '{link.MARK}')")
        wait_until(link.is_holding.is_set, "the capture to lag")
        self.b.sql("ALTER TABLE item DROP CONSTRAINT item_pkey")
        self.a.sql("INSERT INTO item VALUES (2, 2, 'held')")
        self.pass_marker(self.b)
        self.assertIn("held for b", self.cluster.run("status").stdout)
        self.assertEqual(self.cluster.logs().count("event=capture_not_confirmed"), 1)

    def test_a_delete_waits_for_held_children(self):
        self.start_family("between: [a, b]", "")
        self.pause("line")
        self.a.sql("DELETE FROM line; DELETE FROM orders WHERE id = 1")
        self.pass_marker(self.b)
        self.assertEqual(self.tables()["orders"]["held_for"], ["b"])
        self.resume("line")
        self.finish(LINES)
        self.assertEqual(self.a.sql("SELECT id FROM orders"), [("2",)])

    def test_dead_letters_keep_their_order(self):
        self.b.sql("ALTER TABLE item ADD CONSTRAINT one CHECK (n <> 1), ADD CONSTRAINT two CHECK (n <> 2)")
        self.start("from: a, to: b")
        self.a.sql("INSERT INTO item VALUES (1, 1)")
        wait_until(self.cluster.dead_letters)
        self.pause("item")
        self.b.sql("ALTER TABLE item DROP CONSTRAINT one")
        self.a.sql("UPDATE item SET body = 'before'; INSERT INTO item VALUES (2, 2)")
        self.pass_marker(self.b)
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.a.sql("UPDATE item SET body = 'after' WHERE id = 1")
        self.pass_marker(self.b)
        self.resume("item")
        self.wait_equal(lambda: (self.b.sql(ITEMS), len(self.cluster.dead_letters())),
                        ([("1", "1", "5")], 1))
        self.b.sql("ALTER TABLE item DROP CONSTRAINT two")
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.finish(ITEMS)

    def test_short_a_released_truncate_waits_for_its_refill(self):
        self.a.sql("INSERT INTO item SELECT i, 0 FROM generate_series(1, 2000) i")
        self.start("from: a, to: b, refill: { tables: all, pause: 1s }")
        self.finish(ITEMS)
        self.pause("item")
        self.a.sql("TRUNCATE item")
        self.a.sql("INSERT INTO item VALUES (1, 1)")
        self.pass_marker(self.b)
        self.resume("item")
        # The restart finds a checkpoint at a release that the cluster has not heard of.
        wait_until(lambda: self.b.sql("SELECT 1 FROM item WHERE n = 1"), "the release")
        self.assertEqual(self.b.sql("SELECT count(*) FROM item"), [("2000",)])
        self.b.sql("ALTER TABLE item RENAME TO away")
        self.cluster.restart("n1")
        wait_until(lambda: self.tables()["item"]["paused"], "the hold")
        self.pass_marker(self.b)
        self.b.sql("ALTER TABLE away RENAME TO item")
        self.a.sql("INSERT INTO item SELECT i, 1 FROM generate_series(2, 1500) i")
        self.finish(ITEMS)

    def test_a_release_survives_failovers(self):
        self.add_stream()
        self.b.sql("CREATE TABLE audit (seq serial, id integer, txn bigint DEFAULT txid_current());"
                   "CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS"
                   " 'BEGIN INSERT INTO public.audit (id) VALUES (NEW.id); RETURN NULL; END';"
                   "CREATE TRIGGER audit AFTER INSERT OR UPDATE ON item FOR EACH ROW"
                   " EXECUTE FUNCTION audit(); ALTER TABLE item ENABLE ALWAYS TRIGGER audit")
        self.start("from: a, to: [b, r]", size=3)
        self.pause("item")
        last = 0
        for n, size in enumerate([300] * 20 + [20000] + [300] * 30):
            self.a.sql(f"INSERT INTO item SELECT {last} + i, {n} FROM generate_series(1, {size}) i")
            last += size
            if n == 40:
                self.pass_marker(self.b)
                self.resume("item")
                wait_until(lambda: self.b.sql("SELECT 1 FROM item LIMIT 1"))
            if n in (40, 43, 46):
                self.cluster.restart_owner(self.random.choice(["s/b/apply", "s/r/apply"]))
        self.finish(ITEMS)
        self.assertEqual(self.b.value("SELECT count(*) FROM audit"), str(last))
        self.assertEqual(self.b.sql("SELECT n FROM audit JOIN item USING (id) GROUP BY n"
                                    " HAVING count(DISTINCT txn) > 1"), [], "split transactions")
        wait_until(lambda: self.events("item") == [("c", i + 1) for i in range(last)],
                   "each event once and in order")

    def test_files_get_each_change_once(self):
        folder = self.dir / "export"
        folder.mkdir()
        self.connections["f"] = f"{{ type: files, path: {folder}, format: csv, every: 1s }}"

        def ids(table):
            return [int(row["id"]) for path in sorted(folder.glob(f"*{table}/**/[!.]*.csv"))
                    for row in csv.DictReader(path.read_text().splitlines())]

        self.start("from: a, to: [b, f]")
        self.pause("item")
        for n in range(10):
            self.a.sql(f"INSERT INTO item SELECT {n} * 1000 + i FROM generate_series(0, 999) i")
        self.pass_marker(self.b)
        wait_until(lambda: self.n_markers in ids("other"), "the marker's file")
        self.assertEqual(ids("item"), [])
        self.resume("item")
        self.cluster.restart("n1")
        self.finish(ITEMS)
        wait_until(lambda: ids("item") == list(range(10000)), "each row once and in order")

    def test_a_load_waits(self):
        self.start("from: a, to: b", "other")
        self.a.sql("INSERT INTO item SELECT generate_series(1, 120000); ANALYZE item")
        self.b.sql("CREATE FUNCTION deny() RETURNS trigger LANGUAGE plpgsql AS"
                   " 'BEGIN RAISE insufficient_privilege; END';"
                   "CREATE TRIGGER deny BEFORE INSERT ON item FOR EACH ROW EXECUTE FUNCTION deny();"
                   "ALTER TABLE item ENABLE ALWAYS TRIGGER deny")
        self.define("from: a, to: b", "other, item")
        wait_until(lambda: self.tables()["item"]["held_for"])
        self.a.sql("DELETE FROM item WHERE id < 10")
        self.pass_marker(self.b)
        self.b.sql("DROP TRIGGER deny ON item")
        self.finish("SELECT count(*), sum(id) FROM item")

    def test_a_full_log_is_released(self):
        for side in self.a, self.b:
            side.sql("CREATE TABLE wide (id integer PRIMARY KEY, body text)")
        self.start("from: a, to: b, backlog: { at_limit: hold }", "item, other, wide",
                   node_lines="limits: { log: 64MiB }")
        self.pause("item")
        # The log compresses this to 10,000 bytes.
        text = "(SELECT string_agg(md5(random() || '.' || i + k), '') " \
               "FROM generate_series(1, 600) k)"
        for n in range(42):
            self.a.sql(f"INSERT INTO item SELECT {n} * 100 + i, 0, {text}"
                       " FROM generate_series(1, 100) i")
        # The log fills up within this transaction, which the release must not wait for.
        self.a.sql(f"INSERT INTO wide SELECT i, {text} FROM generate_series(1, 2000) i")
        wait_until(lambda: "store_full" in self.cluster.run("events").stdout, "a full log")
        self.resume("item")
        self.finish(ITEMS)
        self.finish("SELECT count(*) FROM wide")


if __name__ == "__main__":
    main()
