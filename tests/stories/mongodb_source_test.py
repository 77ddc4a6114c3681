"""MongoDB as a source: the initial load, the change stream and its failures."""

import datetime
import json
import shutil
import threading
import uuid

from harness import Cluster, Postgres, Story, main, wait_until
from harness.mongodb import Mongodb, bson, pymongo

ITEM = "CREATE TABLE item (id bigint PRIMARY KEY, n bigint, note text)"
LONG_NAME = "v" * 1000


class MongodbSource(Story):
    def start(self, size=1, arguments=()):
        self.server = Mongodb(self, size=size, arguments=arguments)
        self.shop = self.server.database("shop")
        self.pg = Postgres(self).database("copy")
        self.cluster = Cluster(self)

    def definition(self, tables, more=""):
        return f"""
synod: 1
connections:
  shop: {self.shop.connection()}
  copy: {self.pg.connection()}
syncs:
  s: {{ from: shop, to: [copy], tables: {tables} {more} }}
"""

    def start_items(self, count, **options):
        self.start(**options)
        self.pg.sql(ITEM)
        self.items = self.shop.collection("item", images=False)
        self.items.insert_many({"_id": i, "n": 0} for i in range(count))

    def wait_items(self):
        expected = [(str(d["_id"]), str(d["n"]))
                    for d in self.items.find({}, {"n": 1}).sort("_id")]
        self.wait_equal(
            lambda: self.pg.sql("SELECT id, n FROM item ORDER BY id"), expected)

    def status(self):
        return self.cluster.run("status").stdout

    def test_short_columns_follow_the_target(self):
        self.start()
        self.pg.sql("""CREATE TABLE orders (id text PRIMARY KEY, total numeric,
            placed timestamptz, city text, tags jsonb, token uuid, paid boolean,
            misspelled text)""")
        orders = self.shop.collection("orders", images=False)
        first = bson.ObjectId("65a000000000000000000001")
        orders.insert_one({
            "_id": first, "total": bson.Decimal128("12.50"), "paid": True,
            "placed": datetime.datetime(2024, 2, 29, 12, 0, 0, 5000),
            "address": {"city": "Zürich"}, "tags": ["a", {"b": bson.Int64(1)}],
            "token": bson.Binary.from_uuid(uuid.UUID(int=7))})
        definition = self.definition(
            "[{ table: orders, fields: [all, { shop: address.city, copy: city }] }]")
        self.assertIn("has the field misspelled", self.cluster.plan(definition).stdout)
        self.cluster.apply(definition)

        def rows():
            return self.pg.sql("""SELECT id, total, placed AT TIME ZONE 'UTC', city,
                tags, token, paid FROM orders ORDER BY id COLLATE "C" """)
        loaded = (str(first), "12.50", "2024-02-29 12:00:00.005", "Zürich",
                  '["a", {"b": 1}]', str(uuid.UUID(int=7)), "t")
        self.wait_equal(rows, [loaded])

        orders.insert_many([{"_id": "bad", "total": "twelve"}, {"_id": "gone"},
                            {"_id": "nulls", "total": None, "tags": None}])
        orders.update_one({"_id": first}, {"$set": {"address.city": "Bern"},
                                           "$unset": {"paid": 1}})
        orders.delete_one({"_id": "gone"})
        self.wait_equal(rows, [(*loaded[:3], "Bern", *loaded[4:6], None),
                               ("nulls", None, None, None, "null", None, None)])
        letters = wait_until(self.cluster.dead_letters)
        self.assertEqual(len(letters), 1)
        self.assertIn("BSON type string does not fit", json.dumps(letters))

    def test_load_under_writers_with_mixed_ids(self):
        self.start()
        things = self.shop.collection("things", images=False)
        ids = [bson.MinKey(), None, 1.5, bson.Decimal128("2.5"), {"a": 1}, True,
               b"\0", datetime.datetime(2020, 1, 1), bson.Timestamp(1, 2),
               bson.MaxKey(), "65a000000000000000000001", '{"_id":5}',
               bson.ObjectId("65a000000000000000000001"),
               *range(3, 300), *map(str, range(300)),
               *(bson.ObjectId() for _ in range(300))]
        things.insert_many({"_id": key, "tag": i, "n": 0} for i, key in enumerate(ids))
        stop = threading.Event()

        def write():
            while not stop.is_set():
                i = self.random.randrange(len(ids))
                if self.random.random() < 0.1:
                    things.delete_one({"_id": ids[i]})
                else:
                    things.update_one({"_id": ids[i]}, {"$inc": {"n": 1}, "$set": {"tag": i}},
                                      upsert=True)
        writer = threading.Thread(target=write)
        plan = self.cluster.run("config", "plan", "--create", "-f", "-",
                                stdin=self.definition("[things]"))
        self.assertEqual(plan.returncode, 0, plan.stdout + plan.stderr)
        self.assertNotIn("sampled documents", plan.stdout)
        writer.start()
        try:
            self.cluster.apply(self.definition("[things]", ", initial: { chunk: 3 }"),
                               "--create")
            wait_until(lambda: int(self.pg.value("SELECT count(*) FROM things")) > 30)
            self.cluster.restart("n1")
            wait_until(lambda: int(self.pg.value("SELECT count(*) FROM things")) > 600)
        finally:
            stop.set()
            writer.join()
        self.wait_equal(
            lambda: sorted((int(tag), int(n)) for tag, n in self.pg.sql(
                "SELECT document->>'tag', document->>'n' FROM things")),
            sorted((d["tag"], d["n"]) for d in things.find()))
        self.assertEqual(self.cluster.dead_letters(), [])

    def start_things(self):
        self.start(arguments=["--setParameter", "writePeriodicNoops=false"])
        self.things = self.shop.collection("things", images=False)
        self.things.insert_one({"_id": "loaded", "n": 0})
        self.cluster.apply(self.definition("[things]"), "--create")
        self.wait_things()

    def wait_things(self):
        self.wait_equal(
            lambda: sorted(int(n) for n, in self.pg.sql("SELECT document->>'n' FROM things")),
            sorted(d["n"] for d in self.things.find()))

    def test_resumes_after_an_id_of_each_numeric_type(self):
        """Without its _typeBits, the server misreads or rejects such a resume token."""
        self.start_things()
        for n, key in enumerate([bson.Int64(1 << 40), bson.Int64(-1 << 40), 1.5, 1e300,
                                 bson.Decimal128("2.5"), {"a": [bson.Decimal128("0.1")]}], 1):
            self.things.insert_one({"_id": key, "n": n})
            self.wait_things()
            self.cluster.kill("n1")
            self.things.insert_one({"_id": f"after {n}", "n": -n})
            self.cluster.start("n1")
            self.wait_things()
            self.assertNotIn("gap_found", self.cluster.logs(), key)

    def test_a_restore_that_lacks_the_event_of_the_token_is_a_gap(self):
        self.start_things()
        port, = self.server.ports
        home, backup = self.dir / f"mongodb-{port}", self.dir / "backup"
        self.server.kill(port)
        shutil.copytree(home, backup)
        self.server.start(port)
        self.server.primary()
        self.things.insert_one({"_id": bson.Decimal128("2.5"), "n": 1})
        self.wait_things()
        self.cluster.kill("n1")
        self.server.kill(port)
        shutil.rmtree(home)
        backup.rename(home)
        # The term is the same again, and the last write is after the position.
        self.server.start(port)
        self.server.primary()
        self.addCleanup(self.server.client.close)  # It is slow once the server is gone.
        self.things.insert_one({"_id": "restored", "n": 2})
        self.cluster.start("n1")
        wait_until(lambda: "gap_found" in self.cluster.logs(), "the gap")
        self.wait_things()

    def test_collection_to_collection_keeps_types(self):
        self.start()
        things, copy = self.shop["things"], self.server.database("copy")
        things.insert_many([
            {"_id": bson.Int64(1), "a": [1, 1.0, bson.Int64(1), bson.Decimal128("1.0")]},
            {"_id": {"b": bson.ObjectId()}, "at": datetime.datetime(1960, 1, 1)},
            {"_id": "gone"}])
        self.cluster.apply(self.definition("all").replace(
            self.pg.connection(), copy.connection()))
        things.update_one({"_id": 1}, {"$set": {"r": bson.Regex("a", "i")}})
        things.delete_one({"_id": "gone"})

        def encoded(collection):
            return [bson.encode(d) for d in collection.find().sort("_id")]
        self.wait_equal(lambda: encoded(copy["things"]), encoded(things))

    def test_large_transaction_and_large_event(self):
        self.start_items(1)
        self.pg.sql("""CREATE TABLE seen (xid bigint);
            CREATE FUNCTION see() RETURNS trigger LANGUAGE plpgsql AS
            'BEGIN INSERT INTO public.seen VALUES (txid_current()); RETURN NULL; END';
            CREATE TRIGGER see AFTER INSERT ON item FOR EACH ROW WHEN (NEW.n = 7)
                EXECUTE FUNCTION see();
            ALTER TABLE item ENABLE ALWAYS TRIGGER see""")
        self.shop.db.command("collMod", "item", changeStreamPreAndPostImages={"enabled": True})
        self.cluster.apply(self.definition("[item]"))
        self.wait_items()
        with self.server.client.start_session() as session:
            with session.start_transaction():
                self.items.insert_one({"_id": -1, "n": 0}, session=session)
                session.abort_transaction()
            with session.start_transaction():
                self.items.insert_many(({"_id": i, "n": 7, "note": "x" * 300}
                                        for i in range(1, 4501)), session=session)
        self.wait_items()
        self.assertEqual(self.pg.sql("SELECT count(*), count(DISTINCT xid) FROM seen"),
                         [("4500", "1")])
        # The event has the value twice: in the update, and in the post-image.
        self.items.update_one({"_id": 0}, {"$set": {"note": "y" * (15 << 20)}})
        self.wait_equal(lambda: self.pg.value("SELECT length(note) FROM item WHERE id = 0"),
                        str(15 << 20))
        self.cluster.restart("n1")
        self.items.delete_one({"_id": 0})
        self.wait_items()
        self.assertNotIn("gap_found", self.cluster.logs())

    def test_short_an_update_description_above_the_limit(self):
        """It repeats the path for each element, so it cannot even be split."""
        self.start_items(2)
        self.items.update_many({}, {"$set": {LONG_NAME: [0]}})
        self.cluster.apply(self.definition("[item]"))
        self.wait_items()
        for n, count in (1, 20_000), (2, 50_000):
            self.items.update_one({"_id": 0}, {"$set": {"n": n},
                                               "$push": {LONG_NAME: {"$each": [1] * count}}})
            self.items.update_one({"_id": 1}, {"$set": {"n": n}})
            self.wait_items()
        self.assertNotIn("gap_found", self.cluster.logs())

    def test_an_event_that_cannot_be_sent_is_a_gap(self):
        self.start()
        self.pg.sql("CREATE TABLE item (id text PRIMARY KEY, n bigint)")
        self.items = self.shop.collection("item")
        self.items.insert_one({"_id": "a", "n": 0, LONG_NAME: [0]})
        self.cluster.apply(self.definition("[item]"))
        self.wait_items()
        self.items.update_one({"_id": "a"}, {"$set": {"n": 2},
                                             "$push": {LONG_NAME: {"$each": [1] * 150_000}}})
        self.wait_items()
        # Each part of an event has the resume token, which contains the _id.
        self.items.insert_one({"_id": "b" * 20_000, "n": 0, "own": "x" * ((16 << 20) - 26_000)})
        self.items.update_one({"_id": "a"}, {"$set": {"n": 1}})
        self.wait_equal(lambda: self.pg.value("SELECT n FROM item WHERE id = 'a'"), "1")
        for code in 16490, 7182500:
            self.assertIn(f"too large even in parts (error {code})", self.cluster.logs())

    def test_drop_and_rename_pause_the_table(self):
        self.start_items(3)
        self.pg.sql("CREATE TABLE other (id int PRIMARY KEY)")
        other = self.shop.collection("other", images=False)
        self.cluster.apply(self.definition("[item, other]"))
        self.wait_items()
        self.items.rename("old")
        other.insert_one({"_id": 1})
        wait_until(lambda: "was renamed to old" in self.status(), "the pause")
        self.wait_equal(lambda: self.pg.sql("SELECT id FROM other"), [("1",)])

        self.items.insert_many([{"_id": 2, "n": 5}, {"_id": 9, "n": 9}])
        self.cluster.ctl("sync", "resume", "s", "--table", "item", "-y")
        self.wait_items()

        self.server.client.drop_database("shop")
        wait_until(lambda: all(f"table {name} of s is paused" in self.status()
                               for name in ("item", "other")), "both pauses")
        self.assertEqual(self.pg.value("SELECT count(*) FROM item"), "2")
        self.items.insert_one({"_id": 4, "n": 4})
        self.cluster.ctl("sync", "resume", "s", "--table", "item", "-y")
        self.wait_items()

    def test_lost_resume_token_is_repaired(self):
        self.start_items(50, arguments=["--oplogSize", "1", "--syncdelay", "1"])
        self.cluster.apply(self.definition("[item]"))
        self.wait_items()
        self.cluster.kill("n1")
        self.items.delete_many({"_id": {"$lt": 10}})
        self.items.update_many({"_id": {"$gt": 40}}, {"$set": {"n": 1}})
        self.items.insert_one({"_id": 100, "n": 2})
        oplog = self.server.client.local["oplog.rs"]
        last = oplog.find_one(sort=[("$natural", -1)])["ts"]

        def has_rolled_over():
            self.shop["filler"].insert_one({"x": self.random.randbytes(300000)})
            return oplog.find_one()["ts"] > last
        wait_until(has_rolled_over, "the oplog to lose the position")
        self.cluster.start("n1")
        self.wait_items()
        self.assertIn("gap_found", self.cluster.logs())
        self.items.insert_one({"_id": 101, "n": 3})
        self.wait_items()

    def test_a_slow_scan_of_the_oplog_is_awaited(self):
        self.start_items(1, arguments=["--setParameter", "enableTestCommands=1"])
        self.cluster.apply(self.definition("[item]"))
        self.wait_items()
        admin = self.server.client.admin
        before = admin.command("configureFailPoint", "failCommand", mode="alwaysOn", data={
            "failCommands": ["getMore"], "appName": "synod",
            "blockConnection": True, "blockTimeMS": 12000})["count"]
        admin.command("waitForFailPoint", "failCommand", timesEntered=before + 1,
                      maxTimeMS=60000)
        self.items.insert_one({"_id": 1, "n": 1})
        self.wait_items()

    def test_failover(self):
        self.start_items(20, size=3)
        self.cluster.apply(self.definition("[item]"))
        for fail in (self.server.step_down, self.server.kill_primary):
            self.items.update_many({}, {"$inc": {"n": 1}})
            fail()

            def write():
                try:
                    return self.items.update_many({}, {"$inc": {"n": 1}})
                except pymongo.errors.AutoReconnect:
                    return None
            wait_until(write, "the new primary")
            self.wait_items()
        self.assertNotIn("gap_found", self.cluster.logs())
        # From one live member, the driver discovers the dead one, too.
        seed = f"127.0.0.1:{self.server.primary()}"
        done = self.cluster.plan(self.definition("[item]").replace(self.server.hosts, seed))
        self.assertNotIn("MongoDB", done.stdout + done.stderr)
        self.assertIn(seed, done.stdout)

    def test_bad_definitions_are_explained(self):
        self.start_items(1)
        self.shop.db.create_collection("recent", viewOn="item", pipeline=[])
        for tables, message in [
                ("[{ shop: itme, copy: item }]", "did you mean 'item'"),
                ("[{ shop: recent, copy: item }]", "has no change stream"),
                ("[{ table: item, key: { shop: code, copy: id } }]", "other than _id"),
                ("[{ table: item, fields: [{ shop: a.$b, copy: n }] }]", "begins with $")]:
            done = self.cluster.plan(self.definition(tables))
            self.assertIn(message, done.stdout + done.stderr)
        for options, message in [
                ({"host": f"127.0.0.1:{self.port()}"}, "no MongoDB primary is reachable"),
                ({"ca": "/nonexistent.pem", "tls": "verify-full"}, "could not use the files"),
                ({"after_token": "nonsense"}, "is not a resume token"),
                ({"host": "user:hunter2@127.0.0.1"}, "option host must be a list")]:
            done = self.cluster.plan(self.definition("[item]").replace(
                self.shop.connection(), self.shop.connection(**options)))
            self.assertIn(message, done.stdout + done.stderr)


if __name__ == "__main__":
    main()
