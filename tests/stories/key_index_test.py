"""Brokers and files get the deletes of a lost position, or status says that they may not."""

import json
import subprocess

from harness import Cluster, Postgres, Sqlite, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.consumer import Consumer

LONG = "k" * 900


class KeyIndex(Story):
    def start(self, settings="", tables="[item]", node_lines="", **options):
        self.consumer = Consumer(self)
        (self.dir / "lake").mkdir()
        self.cluster = Cluster(self, node_lines=node_lines)
        self.head = f"""
synod: 1
connections:
  src: {self.src.connection()}
  bus: {self.consumer.connection(**options)}
  lake: {{ type: files, path: {self.dir}/lake, format: ndjson, every: 1s }}
syncs:
  out:
    from: src
    to: [bus, lake]
    tables: {tables}
    """
        self.plan = " ".join(self.cluster.plan(self.head + settings).stdout.split())
        self.cluster.apply(self.head + settings)

    def create(self, src, n_rows=9):
        self.src = src
        src.sql("CREATE TABLE item (id text PRIMARY KEY NOT NULL, v integer NOT NULL)")
        src.sql("INSERT INTO item WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 "
                f"FROM n WHERE i < {n_rows}) SELECT 'k' || i, i FROM n")

    def lose_position(self, statements):
        self.cluster.kill("n1")
        if isinstance(self.src, Sqlite):
            for (name,) in self.src.sql("SELECT name FROM sqlite_master WHERE type = 'trigger'"):
                self.src.sql(f'DROP TRIGGER "{name}"')
        else:
            wait_until(lambda: not self.src.sql("SELECT 1 FROM pg_replication_slots WHERE active"))
            self.src.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
        self.src.sql(statements)
        before = self.cluster.logs().count("gap_healed")
        self.cluster.start("n1")
        wait_until(lambda: self.cluster.logs().count("gap_healed") > before, "the resync")

    def show(self, key):
        return self.cluster.ctl("sync", "show", "out")["summary"].get(key, [])

    def wait_index(self, *expected):
        self.wait_equal(lambda: [(x["state"], x["keys"]) for x in self.show("key_indexes")],
                        list(expected))

    def wait_consumer(self, where="1 = 1"):
        expected = sorted(map(tuple, self.src.sql(f"SELECT id, v FROM item WHERE {where}")))
        self.wait_equal(lambda: self.consumer.rows("item"), expected)

    def deleted_in_files(self):
        rows = (json.loads(line) for path in (self.dir / "lake").glob("*item/**/*json*")
                for line in path.read_text().splitlines())
        return sorted(row["id"] for row in rows if "delete" in row.values())

    def notices(self):
        return sorted((n["table"], n["target"]) for n in self.show("notices"))

    def status(self):
        return " ".join(self.cluster.run("status", "-o", "table").stdout.split())

    def test_short_deletes_of_a_lost_slot_arrive(self):
        subprocess.run([SYNODCTL, "encryption", "keygen", self.dir / "ring"],
                       check=True, capture_output=True)
        self.create(Postgres(self).database("src"))
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.start(tables="[{ table: item, where: { src: v < 100 } }]", truncates=True,
                   node_lines=f"encryption: {{ key: {self.dir}/ring }}")
        self.assertIn("per million rows", self.plan)
        self.wait_consumer()
        self.src.sql("TRUNCATE item")
        self.src.sql(f"INSERT INTO item VALUES ('{LONG}', 1), ('old', 2), ('enters', 200), "
                     "('leaves', 3), ('outside', 300), ('stays@example.com', 4)")
        self.src.sql("UPDATE item SET id = 'new' WHERE id = 'old'")
        self.src.sql("UPDATE item SET v = 5 WHERE id = 'enters'")
        self.wait_consumer("v < 100")
        self.wait_index(("complete", 5))

        self.lose_position(f"DELETE FROM item WHERE id IN ('{LONG}', 'new', 'enters', 'outside');"
                           "UPDATE item SET v = 400 WHERE id = 'leaves';"
                           "INSERT INTO item VALUES ('born', 6)")

        self.wait_consumer("v < 100")
        deleted = sorted([LONG, "old", "new", "enters", "leaves"])
        self.assertEqual(self.consumer.deleted("item"), deleted)
        self.wait_equal(self.deleted_in_files, deleted)
        self.wait_index(("complete", 2))
        self.assertEqual(self.notices(), [])
        self.assertNotIn(b"stays@example", (self.dir / "n1/state/data.mdb").read_bytes())

    def test_short_a_scan_builds_the_index_without_a_load(self):
        self.create(Sqlite(self, "src"), 12000)
        self.start("initial: { load: none }")
        self.wait_index(("complete", 12000))
        self.assertEqual(self.consumer.events("item"), [])

        self.lose_position("DELETE FROM item WHERE v IN (2, 9999)")

        self.wait_equal(lambda: self.consumer.deleted("item"), ["k2", "k9999"])
        self.assertEqual(self.notices(), [])

    def test_short_a_notice_stays_until_it_is_acknowledged(self):
        self.create(Sqlite(self, "src"))
        self.start("key_index: false")
        self.wait_consumer()
        self.lose_position("DELETE FROM item WHERE v = 2")
        self.cluster.restart("n1")
        self.cluster.apply(self.head)
        self.wait_index(("complete", 8))

        self.assertEqual(self.notices(), [("item", "bus"), ("item", "lake")])
        self.assertIn("deletes may be missing", self.status())
        self.assertEqual(self.cluster.run("check", "sync", "out").returncode, 1)
        self.assertIn('synod_loss_notices{sync="out"} 2', self.cluster.run("metrics").stdout)
        self.cluster.ctl("sync", "acknowledge", "out", "--table", "item")
        self.wait_equal(self.notices, [])
        self.assertNotIn("may be missing", self.status())
        self.assertIn("acknowledge", self.cluster.run("audit", "list").stdout)
        self.assertIn("has no notice", self.cluster.run("sync", "acknowledge", "out").stderr)

    def test_integer_keys_that_share_records(self):
        self.src = Sqlite(self, "src")
        self.src.sql("CREATE TABLE item (id integer PRIMARY KEY, v integer NOT NULL)")
        ids = [*range(-200, 200), -2**63, 2**63 - 1]
        self.src.sql("INSERT INTO item VALUES " + ",".join(f"({i}, 0)" for i in ids))
        self.start()
        self.wait_consumer()
        gone = sorted(map(str, self.random.sample(ids[:-2], 100) + ids[-2:]))

        self.lose_position(f"DELETE FROM item WHERE id IN ({','.join(gone)})")

        self.wait_equal(lambda: self.consumer.deleted("item"), gone)

    def test_a_replaced_table_loses_its_other_rows(self):
        self.create(Postgres(self).database("src"))
        self.start()
        self.wait_consumer()

        self.src.sql("CREATE TABLE fresh (LIKE item INCLUDING ALL);"
                     "INSERT INTO fresh SELECT * FROM item WHERE v > 2;"
                     "DROP TABLE item; ALTER TABLE fresh RENAME TO item")

        self.wait_equal(lambda: self.consumer.deleted("item"), ["k1", "k2"])
        self.assertEqual(self.notices(), [])
        self.assertNotRegex(self.cluster.logs(),
                            r"not re-sent to \w+\b(?! unless the table was replaced)")

    def test_tables_that_no_index_can_serve_raise_a_notice(self):
        self.create(Postgres(self).database("src"))
        self.src.sql("CREATE TABLE visit (id integer, v integer); INSERT INTO visit VALUES (1, 1);"
                     "ALTER TABLE visit REPLICA IDENTITY FULL;"
                     "ALTER TABLE item REPLICA IDENTITY FULL")
        self.start(tables="[item, visit]", message_keys={"item": "v"})
        self.wait_consumer()
        wait_until(lambda: self.consumer.events("visit"))

        self.lose_position("DELETE FROM visit")

        self.assertEqual(self.notices(), [("public.item", "bus"), ("public.visit", "bus"),
                                          ("public.visit", "lake")])

    def test_an_index_that_does_not_fit_is_dropped(self):
        self.create(Sqlite(self, "src"), 36000)
        self.src.sql(f"UPDATE item SET id = id || '{LONG[:450]}'")
        self.start(node_lines="limits: { state: 16MiB }")
        self.wait_index(("dropped", 0))
        self.assertIn("does not fit into the state", self.status())
        self.src.sql("DELETE FROM item WHERE v = 1")
        wait_until(lambda: self.show("sync")[0]["state"] == "running")

        self.cluster.ctl("limit", "set", "state", "128MiB")

        self.wait_index(("complete", 35999))


if __name__ == "__main__":
    main()
