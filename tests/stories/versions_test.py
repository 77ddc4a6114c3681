"""A change is read with the columns that its table had at the commit, and a
running sync keeps the text of its definition."""

import json

from harness import Cluster, Postgres, Sqlite, Story, main, wait_until
from soak.lab.redis import Redis

REVISIONS_KEPT = 100


class WaitingChanges(Story):
    """One table of PostgreSQL goes to a Redis stream and to files."""

    def start(self, columns, table="", sync=""):
        self.src = Postgres(self).database("src")
        self.src.sql(f"CREATE TABLE item (id int PRIMARY KEY, {columns}); "
                     "ALTER TABLE item REPLICA IDENTITY FULL; "
                     "INSERT INTO item (id) VALUES (0)")
        self.redis = Redis(self.sandbox)
        (self.dir / "lake").mkdir()
        self.cluster = Cluster(self)
        self.apply(table, sync)
        wait_until(lambda: self.events() and self.lines(), "the initial load")

    def apply(self, table="", sync=""):
        self.cluster.apply(f"""synod: 1
connections:
  src: {self.src.connection()}
  bus: {{ type: redis, host: 127.0.0.1, port: {self.redis.port}, sync_s: 1,
         stream: '{{table}}', schemas: true }}
  lake: {{ type: files, path: {self.dir / "lake"}, every: 1s }}
syncs:
  shop: {{ from: src, to: [bus, lake], tables: [{{ table: item, {table} }}],
          {sync} }}
""", wait=False)

    def events(self):
        values = (json.loads(value)
                  for _, value in self.redis.read_stream("item", "0"))
        return [value for value in values if isinstance(value, dict)]

    def lines(self):
        return sorted((json.loads(line)
                       for path in self.dir.glob("lake/*item/**/*.ndjson")
                       for line in path.read_text().splitlines()),
                      key=lambda line: line["_synod_sequence"])

    def history(self, key):
        return self.cluster.ctl("history", "--table", "item", "--key",
                                key)["result"]

    def insert(self, key, values):
        self.src.sql(f"INSERT INTO item VALUES ({key}, {values})")
        wait_until(lambda: self.history(key), f"the capture of row {key}")

    def expect_inserts(self, rows):
        self.wait_equal(lambda: [e["payload"]["after"] for e in self.events()
                                 if e["payload"]["op"] == "c"], rows)
        self.wait_equal(lambda: [
            {name: value for name, value in line.items() if name[0] != "_"}
            for line in self.lines() if line["_synod_op"] == "insert"], rows)

    def test_short_each_change_keeps_its_columns(self):
        self.start("price smallint DEFAULT 7, note text")
        self.cluster.ctl("sync", "pause", "shop", "-y")
        self.insert(1, "1, 'kept'")
        self.src.sql("ALTER TABLE item RENAME price TO cost")
        self.insert(2, "2, 'too'")
        self.src.sql("ALTER TABLE item DROP note, ALTER cost SET DEFAULT 8")
        self.insert(3, "3")
        self.src.sql("ALTER TABLE item ADD note int")
        self.insert(4, "4, 44")
        self.cluster.restart("n1")
        self.cluster.ctl("sync", "resume", "shop")
        self.expect_inserts([{"id": 1, "price": 1, "note": "kept"},
                             {"id": 2, "cost": 2, "note": "too"},
                             {"id": 3, "cost": 3},
                             {"id": 4, "cost": 4, "note": 44}])
        self.assertEqual([e["schema"]["fields"][1]["fields"][1]["default"]
                          for e in self.events()[1:]], [7, 7, 8, 8])
        self.assertRegex(json.dumps(self.history(1)[0]), "price.*note.*kept")
        self.assertRegex(self.cluster.run("log", "rows", "-n", 200, "-o",
                                          "table").stdout, "price.*kept")

    def test_types_and_labels_within_one_transaction(self):
        self.start("n smallint")
        self.src.sql("CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE item ADD m mood")
        self.cluster.ctl("sync", "pause", "shop", "--table", "item", "-y")
        self.insert(1, "1, 'ok'")
        self.src.sql("ALTER TYPE mood ADD VALUE 'sad'")
        self.src.sql("BEGIN; INSERT INTO item VALUES (2, 2, 'sad'); "
                     "ALTER TABLE item ALTER n TYPE text; "
                     "INSERT INTO item VALUES (3, 'x', 'ok'); "
                     "ALTER TABLE item RENAME n TO s; COMMIT")
        self.insert(4, "'y', 'ok'")
        self.cluster.ctl("sync", "resume", "shop", "--table", "item", "-y")
        self.expect_inserts([{"id": 1, "n": 1, "m": "ok"},
                             {"id": 2, "n": 2, "m": "sad"},
                             {"id": 3, "n": "x", "m": "ok"},
                             {"id": 4, "s": "y", "m": "ok"}])
        first, *_, last = (json.dumps(e["schema"]) for e in self.events()[1:])
        self.assertRegex(first, 'int16.*"allowed": "ok"')
        self.assertIn('"allowed": "ok,sad"', last)

    def test_short_later_masks_and_exclusions_apply(self):
        self.start("mail text, pin text, name text")
        self.cluster.ctl("sync", "pause", "shop", "-y")
        self.insert(1, "'a@x', '1234', 'ann'")
        self.src.sql("ALTER TABLE item RENAME mail TO email")
        self.insert(2, "'b@x', '5678', 'bob'")
        self.apply("except: [pin], fields: [all, { column: email, "
                   "to_bus: 'mask(v, 1, 0)', to_lake: 'mask(v, 1, 0)' }]")
        self.assertNotRegex(json.dumps(self.history(1)), "@x|1234")
        self.cluster.ctl("sync", "resume", "shop")
        self.expect_inserts([{"id": 1, "mail": "a**", "name": "ann"},
                             {"id": 2, "email": "b**", "name": "bob"}])

    def test_a_dropped_column_stays_masked(self):
        self.start("mail text, name text",
                   "fields: [all, { column: mail, "
                   "to_bus: 'mask(v, 1, 0)', to_lake: 'mask(v, 1, 0)' }]")
        self.cluster.ctl("sync", "pause", "shop", "-y")
        self.insert(1, "'a@x', 'ann'")
        self.src.sql("ALTER TABLE item DROP mail")
        self.insert(2, "'bob'")
        self.assertNotIn("@x", json.dumps(self.history(1)))
        self.cluster.ctl("sync", "resume", "shop")
        self.expect_inserts([{"id": 1, "mail": "a**", "name": "ann"},
                             {"id": 2, "name": "bob"}])

    def test_short_a_dead_letter_keeps_its_columns(self):
        self.start("price int, note text",
                   sync="quality: [{ name: even, check: row.id ~= 1 }]")
        self.insert(1, "1, 'kept'")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.src.sql("ALTER TABLE item RENAME price TO cost")
        self.insert(2, "2, 'too'")
        self.src.sql("ALTER TABLE item DROP note")
        self.insert(3, "3")
        shown = self.cluster.ctl("dlq", "show",
                                 self.cluster.dead_letters()[0]["id"])
        self.assertRegex(json.dumps(shown), "price.*note.*kept")
        self.apply()
        self.cluster.ctl("dlq", "replay", "--all", "-y")
        self.expect_inserts([{"id": 2, "cost": 2, "note": "too"},
                             {"id": 3, "cost": 3},
                             {"id": 1, "price": 1, "note": "kept"}])


class DefinitionTexts(Story):
    def start(self, env=None):
        self.src, self.dst, self.other = (
            Sqlite(self, name) for name in ("src", "dst", "other"))
        self.create("item")
        self.other.sql("CREATE TABLE t (id integer PRIMARY KEY)")
        self.cluster = Cluster(self, env=env)
        self.shop = (f"synod: 1\nconnections:\n  src: {self.src.connection()}\n"
                     f"  dst: {self.dst.connection()}\n"
                     "syncs:\n  shop: { from: src, to: dst, tables: all }\n")
        self.cluster.apply(self.shop)
        for i in range(REVISIONS_KEPT + 2):
            self.cluster.apply(f"# {i}\nsynod: 1\nconnections:\n"
                               f"  other: {self.other.connection()}\n", wait=False)

    def create(self, table):
        for database in (self.dst, self.src):
            database.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY)")

    def expect_new_table_to_join(self):
        self.create("refund")
        self.src.sql("INSERT INTO refund VALUES (1)")
        self.wait_equal(lambda: self.dst.value("SELECT count(*) FROM refund"),
                        "1")

    def test_a_running_sync_keeps_its_text(self):
        self.start()
        wait_until(lambda: self.cluster.run("config", "export", 2).returncode,
                   "a text that nothing needs to be deleted")
        self.assertIn("shop", self.cluster.run("config", "export", "--all").stdout)
        self.expect_new_table_to_join()

    def test_a_text_that_was_deleted_is_reported(self):
        def is_reported():
            return "deleted the text" in self.cluster.run("status").stdout

        self.start(env={"SYNOD_LEVEL": "4"})
        wait_until(is_reported, "status to report the missing text")
        self.cluster.apply(self.shop)
        self.wait_equal(is_reported, False)
        self.expect_new_table_to_join()


if __name__ == "__main__":
    main()
