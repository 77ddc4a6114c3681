"""Collections that an application has shaped: their keys, types and indexes."""

import datetime
import json
import uuid

from harness import Cluster, Postgres, Story, main, wait_until
from harness.mongodb import Mongodb, bson

BOTH = "between: [sql, docs]"


class Documents(Story):
    def open(self, ddl, **options):
        self.db = Mongodb(self, **options).database("shop")
        self.t = self.db.collection("t")
        self.sql = Postgres(self).database("sql")
        self.sql.sql(ddl)
        self.cluster = Cluster(self)

    def start(self, way, tables="t"):
        """Applies the sync, and returns its plan on one line."""
        self.text = (f"synod: 1\nconnections:\n  sql: {self.sql.connection()}\n"
                     f"  docs: {self.db.connection()}\n"
                     f"syncs:\n  s: {{ {way}, tables: [{tables}] }}\n")
        plan = self.plan()
        self.cluster.apply(self.text)
        return plan

    def plan(self):
        done = self.cluster.plan(self.text)
        return " ".join((done.stdout + done.stderr).split())

    def status(self):
        return " ".join(self.cluster.run("status").stdout.split())

    def notices(self):
        """Returns all notices as text. `status` shows only the first one."""
        return json.dumps(self.cluster.ctl("sync", "show", "s")["summary"].get("notices", []))

    def expect_rows(self, columns, rows):
        self.wait_equal(lambda: self.sql.sql(f"SELECT {columns} FROM t ORDER BY 1"), rows)

    def expect_exactly(self, document):
        """Compares BSON types and field order, too."""
        self.wait_equal(lambda: bson.encode(self.t.find_one(document["_id"]) or {}),
                        bson.encode(document))

    def verify(self):
        for command in ("sync", "compare"), ("reconcile", "run"):
            done = self.cluster.run(*command, "s")
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_short_natural_key_in_both_directions(self):
        self.open("CREATE TABLE t (email text PRIMARY KEY, name text);"
                  "INSERT INTO t VALUES ('a', 'A'), ('c', 'C')")
        a = {"name": "A", "email": "a", "own": 1}
        self.t.insert_many([a, {"email": "b", "name": "B"}])
        self.assertIn("no unique index", self.start(BOTH, "{ table: t, key: email }"))
        self.expect_rows("*", [("a", "A"), ("b", "B"), ("c", "C")])
        self.assertIsInstance(wait_until(lambda: self.t.find_one({"email": "c"}))["_id"],
                              bson.ObjectId)
        self.sql.sql("UPDATE t SET email = 'd', name = 'D' WHERE email = 'a'")
        self.expect_exactly({**a, "email": "d", "name": "D"})
        self.t.update_one({"email": "b"}, {"$set": {"email": "e"}})
        self.t.delete_one({"email": "c"})
        self.t.insert_one({"email": "e", "name": "duplicate"})
        self.expect_rows("*", [("d", "D"), ("e", "duplicate")])
        self.t.delete_one({"name": "duplicate"})
        self.expect_rows("*", [("d", "D"), ("e", "B")])
        self.verify()
        self.sql.sql("DELETE FROM t")
        self.wait_equal(lambda: self.t.count_documents({}), 0)
        self.assertIn("nothing to change", self.plan())
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_compound_natural_key_of_a_source(self):
        self.open("CREATE TABLE t (shop text, item_no int, _id text, PRIMARY KEY (shop, item_no))")
        self.t.create_index(["shop", "itemNo"], unique=True)
        self.t.insert_many([{"shop": f"s{i % 3}", "itemNo": i} for i in range(6000)]
                           + [{"shop": "s0"}, {"shop": 5, "itemNo": 1}])
        self.assertIn("key field is missing", self.start("from: docs, to: sql, names: alike"))
        self.expect_rows("count(_id)", [("6000",)])
        self.t.delete_many({"itemNo": {"$gte": 5990}})
        self.expect_rows("count(*)", [("5990",)])
        # Rows without a readable key share one dead letter.
        self.assertEqual(len(self.cluster.dead_letters()), 1)
        self.verify()

    def test_natural_key_of_a_target(self):
        self.open("CREATE TABLE t (sku text PRIMARY KEY, n int); INSERT INTO t VALUES ('a', 2)")
        a = {"sku": "a", "own": True, "n": 1.0}
        self.t.insert_many([a, {"draft": True}])
        self.start("from: sql, to: docs")
        self.expect_exactly({**a, "n": 2.0})
        self.verify()
        self.t.insert_many([{"sku": "b"}, {"sku": "b"}])
        self.sql.sql("INSERT INTO t VALUES ('b', 1); UPDATE t SET sku = 'z' WHERE sku = 'a'")
        self.expect_exactly({**a, "sku": "z", "n": 2.0})
        self.assertIn("several documents", json.dumps(wait_until(self.cluster.dead_letters)))

    def win_against_deletes(self, key):
        self.open("CREATE TABLE t (code int PRIMARY KEY, n bigint)")
        documents = [{"own": [i], key: i, "n": bson.Int64(0)} for i in range(3)]
        self.t.insert_many(documents)
        self.start(BOTH)
        self.expect_rows("count(*)", [("3",)])
        self.verify()
        self.cluster.kill("n1")
        self.sql.sql("DELETE FROM t WHERE code IN (0, 2)")
        self.t.delete_one({key: 1})
        self.t.update_one({key: 0}, {"$inc": {"n": 1}})
        self.sql.sql("UPDATE t SET n = 1")
        self.cluster.start("n1")
        self.expect_rows("n", [("1",), ("1",)])
        for document in documents[:2]:
            self.expect_exactly({**document, "n": bson.Int64(1)})
        # A new row does not inherit from a deleted document.
        self.sql.sql("INSERT INTO t VALUES (2, 5)")
        self.assertNotIn("own", wait_until(lambda: self.t.find_one({"n": 5})))
        self.assertNotIn("pre_image_not_found", self.cluster.logs())

    def win_without_pre_image(self, key):
        self.verify()
        self.cluster.kill("n1")
        self.t.database.command("collMod", "t", changeStreamPreAndPostImages={"enabled": False})
        self.t.delete_one({key: 2})
        self.t.database.command("collMod", "t", changeStreamPreAndPostImages={"enabled": True})
        self.sql.sql("UPDATE t SET n = 6 WHERE code = 2")
        self.cluster.start("n1")
        document = wait_until(lambda: self.t.find_one({"n": 6}))
        # The apply task stores its notice before it writes. The capture task reports on its own.
        self.assertIn("unmapped fields", self.notices())
        wait_until(lambda: "had no pre-image" in self.notices(), "the notice of the capture task")
        self.assertRegex(self.status(), r"pre-image.* \(sync show lists 1 more\)")
        self.cluster.ctl("sync", "acknowledge", "s")
        self.wait_equal(self.notices, "[]", "the notices to go")
        return document

    def test_update_wins_against_delete(self):
        self.win_against_deletes("_id")
        # The pre-image of the key's earlier delete is of another document.
        self.assertEqual(self.win_without_pre_image("_id"), {"_id": 2, "n": 6})

    def test_natural_update_wins_against_delete(self):
        self.win_against_deletes("code")
        self.win_without_pre_image("code")

    def test_a_document_that_never_existed_has_lost_nothing(self):
        self.open("CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)")
        self.start(f"{BOTH}, initial: {{ load: none }}")
        wait_until(lambda: self.sql.sql("UPDATE t SET n = n + 1 RETURNING n") and self.t.find_one(1))
        self.assertNotIn("unmapped fields", self.notices())

    def test_a_rule_clears_a_field_that_the_update_did_not_change(self):
        self.open("CREATE TABLE t (id int PRIMARY KEY, n int, email text);"
                  "ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 1, 'a')")
        self.start("from: sql, to: docs, quality: "
                   "[{ name: consent, check: row.n > 0, on_fail: null, fields: [email] }]")
        self.expect_exactly({"_id": 1, "n": 1, "email": "a"})
        self.verify()
        self.sql.sql("UPDATE t SET n = 0")
        self.expect_exactly({"_id": 1, "n": 0})

    def test_own_edits_survive_updates_of_a_collection(self):
        self.db = Mongodb(self).database("shop")
        self.sql, self.t, self.cluster = self.db.server.database("source"), self.db["t"], Cluster(self)
        source = self.sql["t"]
        source.insert_one({"_id": "k", "a": "old", "b": "old"})
        self.assertIn("without changeStreamPreAndPostImages", self.start(
            "from: sql, to: docs", "{ table: t, types: { a: text, b: text } }"))
        source.database.command("collMod", "t", changeStreamPreAndPostImages={"enabled": True})
        self.assertNotIn("own edits", self.plan())
        wait_until(lambda: self.t.update_one({}, {"$set": {"b": "own"}}).matched_count)
        source.update_one({}, {"$set": {"a": "new"}})
        self.expect_exactly({"_id": "k", "a": "new", "b": "own"})
        self.text = self.text.replace("to: docs", "to: docs, history: true")
        self.assertRegex(self.plan(), "keeps history .* own edits")

    def test_converted_values_are_not_written_back(self):
        self.open("""CREATE TABLE t (id int PRIMARY KEY, name text, rating text,
            price numeric(10,2), day date, at timestamptz(0), ratio real, lon float8, lat float8,
            skus text[], costs numeric(6,2)[], ids uuid[], times timestamptz[],
            active bool NOT NULL DEFAULT false, tags text[] NOT NULL DEFAULT '{}')""")
        at = datetime.datetime(2009, 4, 1, 7, 0, 0, 600000)
        document = {"_id": 1, "name": "a", "rating": 5, "price": 0.1 + 0.2, "day": at, "at": at,
                    "ratio": 1 / 3, "geo": {"type": "Point", "xy": [13.4, 52]},
                    "items": [{"sku": "x", "n": 1}], "costs": [1.5, 2], "times": [at],
                    "ids": [bson.Binary.from_uuid(uuid.UUID(int=7))]}
        self.t.insert_one(document)
        self.start(f"{BOTH}, lossy: allow", """{ table: t, fields: [all,
            { docs: geo.xy.0, sql: lon }, { docs: geo.xy.1, sql: lat },
            { docs: items.sku, sql: skus }] }""")
        self.expect_rows("rating, price, day, lon, skus, active",
                         [("5", "0.30", "2009-04-01", "13.4", "{x}", "f")])
        self.sql.sql("""UPDATE t SET name = 'b', lat = 53, skus = '{y}', costs[1] = 2.5;
            INSERT INTO t (id, lon, lat, ids, times) SELECT 2, 1, 2, ids, times FROM t""")
        document.update(name="b", geo={"type": "Point", "xy": [13.4, 53]},
                        items=[{"sku": "y", "n": 1}], costs=[2.5, 2])
        self.expect_exactly(document)
        new = self.t.find_one(2)
        self.assertEqual((new["geo"], new["ids"]), ({"xy": [1, 2]}, document["ids"]))
        self.verify()
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_a_missing_field_gets_a_computed_default(self):
        self.open("CREATE TABLE t (id int PRIMARY KEY, n int, at timestamp NOT NULL DEFAULT now())")
        self.t.insert_many([{"_id": 1}, {"_id": 2, "at": datetime.datetime(2009, 4, 1)}])
        self.assertNotIn("dead letters", self.start("from: docs, to: sql"))
        self.expect_rows("count(*)", [("2",)])
        self.t.insert_one({"_id": 3})
        self.expect_rows("id, at > '2010-01-01'", [("1", "t"), ("2", "f"), ("3", "t")])
        rows = self.sql.sql("SELECT id, 5, at FROM t ORDER BY 1")
        self.t.update_many({}, {"$set": {"n": 5}})
        self.expect_rows("*", rows)
        self.verify()
        self.sql.sql("UPDATE t SET n = 0 WHERE id = 1; UPDATE t SET at = now() WHERE id = 2")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.expect_rows("*", rows)
        self.sql.sql("DELETE FROM t WHERE id = 3")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.expect_rows("count(*)", [("3",)])
        self.verify()
        self.assertIn("nothing to change", self.plan())
        self.assertEqual(self.cluster.dead_letters(), [])

    def compute_defaults(self, way):
        self.open("CREATE TABLE t (id int PRIMARY KEY, n int, m int,"
                  " at timestamp(3) NOT NULL DEFAULT now());"
                  "ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 1, 0, '2009-04-01')")
        self.t.insert_many([{"_id": i, "n": 0} for i in range(1, 12)])
        self.assertNotIn("dead letters", self.start(way))
        self.t.insert_one({"_id": 0})
        self.expect_rows("count(*), min(at)", [("12", "2009-04-01 00:00:00")])
        self.verify()
        times = self.sql.sql("SELECT id, at FROM t ORDER BY 1")
        self.cluster.kill("n1")
        self.t.update_many({"_id": {"$lt": 5}}, {"$set": {"n": 5}})
        self.t.update_one({"_id": 3}, {"$set": {"at": datetime.datetime(2001, 1, 1)}})
        self.sql.sql("UPDATE t SET m = 7 WHERE id IN (2, 3, 5)")
        self.cluster.start("n1")
        self.wait_equal(lambda: self.sql.sql("SELECT id, n, m FROM t WHERE m = 7 ORDER BY 1"),
                        [("2", "5", "7"), ("3", "5", "7"), ("5", "0", "7")])
        times[3] = ("3", "2001-01-01 00:00:00")
        self.expect_rows("id, at", times)
        wait_until(lambda: "at" in self.t.find_one(5), "the default in the document")
        self.verify()
        self.assertIn("nothing to change", self.plan())
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_computed_defaults_in_both_directions(self):
        self.compute_defaults(BOTH)

    def test_computed_defaults_with_the_collection_first(self):
        self.compute_defaults("between: [docs, sql]")

    def test_whole_documents_keep_types_and_order(self):
        self.open("CREATE TABLE t (_id text PRIMARY KEY, document jsonb)")
        document = {"_id": "a", "views": bson.Int64(1), "size": {"width": 2.0, "h": 3}, "v": 1}
        self.t.insert_one(document)
        self.start(f"{BOTH}, lossy: allow")
        self.expect_rows("_id", [("a",)])
        self.sql.sql("""UPDATE t SET document = document || '{"v": 2}'""")
        self.expect_exactly({**document, "v": 2})
        self.verify()

    def test_the_plan_predicts_dead_letters(self):
        self.open("CREATE TABLE t (id int PRIMARY KEY, name varchar(3) NOT NULL, n numeric(4,1))")
        self.t.insert_many([{"_id": 1, "name": "a", "extra": {"x": 1}}, {"_id": 2},
                            {"_id": 3, "name": "long"}, {"_id": 4, "name": 4, "n": 0.25}])
        plan = self.start("from: docs, to: sql")
        self.assertRegex(plan, "2 of 4 sampled [a-z ]* column name")
        self.assertRegex(plan, "1 of 4 sampled [a-z ]* column n:")
        self.assertIn("extra (object)", plan)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3)
        self.expect_rows("id", [("1",)])
        fields = {field["name"]: field["native"] for field in
                  self.cluster.ctl("connection", "schema", "docs", "t", "--all")["result"]}
        self.assertEqual((fields["name"], fields["extra.x"]), ("string|int", "int"))

        self.assertIn("with rounding", self.start("from: docs, to: sql, lossy: allow"))
        wait_until(lambda: self.t.update_one({"_id": 4}, {"$inc": {"again": 1}})
                   and self.sql.value("SELECT max(n) FROM t") == "0.3", "the rounded value")

    def test_expired_documents_are_not_missing(self):
        self.open("""CREATE TABLE t (id int PRIMARY KEY, at timestamptz(3)); INSERT INTO t
            SELECT i, now() + (i - 5.5) * interval '1 day' FROM generate_series(1, 10) i""",
                  arguments=["--setParameter", "ttlMonitorSleepSecs=1"])
        self.t.create_index("at", expireAfterSeconds=60)
        self.assertIn("TTL index", self.start("from: sql, to: docs"))
        self.wait_equal(lambda: self.t.distinct("_id"), [6, 7, 8, 9, 10])
        self.verify()
        self.db.server.client.admin.command("setParameter", 1, ttlMonitorEnabled=False)
        self.t.drop()
        self.t.create_index("at", expireAfterSeconds=60)
        self.wait_equal(lambda: self.t.distinct("_id"), [6, 7, 8, 9, 10])


if __name__ == "__main__":
    main()
