"""MongoDB to Kafka, side by side with Debezium's MongoDB connector."""

import datetime
import json
import uuid

from harness import BUILD, Cluster, main
from harness.kafka import THEIRS, KafkaStory, assert_same_records
from harness.mongodb import Mongodb, bson

JARS = (BUILD.parent / "debezium-mongodb/jars").resolve()


def all_types():
    return {
        "double": [1.0, -0.0, 1e7, 1.5e-5, 0.1], "int": -7, "long": bson.Int64(7),
        "huge": 1 << 62, "bool": True, "null": None, "empty": {}, "none": [],
        "text": 'q"\\\n\t\x01\x7f é ー नमस्ते 😀 \u2028/',
        "nested": {"a": [1, {"b": "c"}], "ä.x": 1},
        "bytes": b"\0\xff", "uuid": bson.Binary.from_uuid(uuid.UUID(int=9)),
        "custom": bson.Binary(b"x", 0x8a), "oid": bson.ObjectId("65a000000000000000000001"),
        "dates": [datetime.datetime(2024, 2, 29, 1, 2, 3, 120000),
                  datetime.datetime(2024, 1, 1), datetime.datetime(1960, 1, 1)],
        "regex": bson.Regex("^a.\\d", "im"), "code": bson.Code("f()"),
        "scoped": bson.Code("g()", {"x": 1}), "time": bson.Timestamp(5, 6),
        "decimal": [bson.Decimal128(x) for x in ("1.50", "-1E+30", "NaN")],
        "min": bson.MinKey(), "max": bson.MaxKey(),
        "ref": bson.DBRef("other", 1)}


def deprecated_types():
    """pymongo cannot make undefined, a symbol or a DBPointer."""
    body = (b"\x10_id\0\x63\0\0\0" + b"\x06u\0" + b"\x0es\0\2\0\0\0x\0" +
            b"\x0cp\0\4\0\0\0a.b\0" + bytes(range(12)) + b"\0")
    return bson.raw_bson.RawBSONDocument((len(body) + 4).to_bytes(4, "little") + body)


class MongodbDebezium(KafkaStory):
    CONNECT = {"base": JARS}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = Mongodb(cls.shared)

    def prepare(self, name, images):
        self.db = self.server.database(name)
        self.items = self.db.collection("item", images=images)
        self.items.insert_many([{"_id": 0, "n": 0}, {"_id": 1, "n": 0}])
        self.topic = f"p.{name}.item"
        self.cluster = Cluster(self)

    def start_debezium(self, options=None):
        if not JARS.exists():
            self.skipTest("Debezium's MongoDB connector is missing")
        self.connect.add(self.db.name, {
            "connector.class": "io.debezium.connector.mongodb.MongoDbConnector",
            "mongodb.connection.string": self.server.uri, "topic.prefix": "p",
            "database.include.list": self.db.name, "poll.interval.ms": "50",
            **(options or {})})
        self.broker.wait_records(2, THEIRS + self.topic)

    def start_synod(self, source=None, target=None, more=""):
        self.cluster.apply(f"""
synod: 1
connections:
  db: {self.db.connection(**(source or {}))}
  bus: {self.broker.connection(prefix="p", **(target or {}))}
syncs:
  s: {{ from: db, to: [bus], tables: [item] {more} }}
""")

    def start_both(self, theirs=None, source=None, target=None):
        self.start_debezium(theirs)
        self.start_synod(source, target)
        self.broker.wait_records(2, self.topic)

    def wait_both(self, count):
        return (self.broker.wait_records(count, THEIRS + self.topic),
                self.broker.wait_records(count, self.topic))

    def compare(self, count):
        theirs, ours = self.wait_both(count)
        # Each reader takes its snapshot at another place of the oplog.
        assert_same_records(theirs[:2], ours[:2], ignore=[r"value\.source\.ord"])
        assert_same_records(theirs[2:], ours[2:])
        self.assertEqual([r.key for r in theirs], [r.key for r in ours])

    def change(self):
        """Makes 9 records, a tombstone among them."""
        self.items.insert_one({"_id": 5, "a": list(range(50)), "b": 1, "c": {"d": 1},
                               "padding": "x" * 500})
        self.items.update_one({"_id": 5}, {"$set": {"c.d": 2}, "$unset": {"b": 1}})
        self.items.update_one({"_id": 5}, [{"$set": {"a": {"$slice": ["$a", 40]}}}])
        self.items.update_one({"_id": 5}, {"$set": all_types()})
        self.items.replace_one({"_id": 5}, {"z": 1})
        with self.server.client.start_session() as session, session.start_transaction():
            self.items.insert_one({"_id": 6}, session=session)
            self.items.update_one({"_id": 0}, {"$inc": {"n": 1}}, session=session)
        self.items.delete_one({"_id": 5})

    def test_types_and_keys(self):
        self.prepare("types", images=False)
        self.start_both()
        ids = [bson.ObjectId(), "text é ー 😀", 2.5, bson.Int64(1 << 40), True, None,
               {"a": 1, "b": ["x", bson.Int64(2)]}, b"ab", bson.Decimal128("7.50"),
               bson.Binary.from_uuid(uuid.UUID(int=1)), bson.Timestamp(1, 2),
               datetime.datetime(2024, 1, 1, 0, 0, 0, 500000), bson.MaxKey()]
        for key in ids:
            self.items.insert_one({"_id": key})
        self.items.insert_one({"_id": 2, **all_types()})
        self.items.insert_one(deprecated_types())
        self.items.update_one({"_id": 1}, {"$set": all_types()})
        self.items.delete_one({"_id": ids[0]})
        self.compare(2 + len(ids) + 5)

    def test_pre_images_with_schemas(self):
        self.prepare("images", images=True)
        mode = "change_streams_update_full_with_pre_image"
        self.start_both(
            {"capture.mode": mode, "capture.mode.full.update.type": "post_image",
             **{f"{part}.converter": "org.apache.kafka.connect.json.JsonConverter"
                for part in ("key", "value")}},
            {"capture_mode": mode}, {"schemas": True})
        self.change()
        self.compare(11)

    def test_updates_without_documents(self):
        self.prepare("changes", images=False)
        self.start_both({"capture.mode": "change_streams"},
                        {"capture_mode": "change_streams"})
        self.change()
        self.compare(11)

    def test_format_row(self):
        self.prepare("flat", images=True)
        self.start_both(
            {"capture.mode.full.update.type": "post_image", "transforms": "flat",
             "transforms.flat.type":
                 "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState"},
            target={"format": "row"})
        fields = {name: value for name, value in all_types().items() if name not in (
            "nested", "scoped", "min", "max", "ref")}
        key = self.items.insert_one({**fields, "inner": {"a": [{"b": 1}]}}).inserted_id
        self.items.update_one({"_id": 1}, {"$set": {"n": 2}})
        self.items.delete_one({"_id": key})
        self.compare(5)

    def test_continues_after_debezium(self):
        self.prepare("cutover", images=False)
        self.start_debezium()
        self.items.insert_one({"_id": 2})
        self.broker.wait_records(3, THEIRS + self.topic)
        token = self.connect.stop(self.db.name)["offsets"][0]["offset"]["resume_token"]
        self.items.insert_many([{"_id": 3}, {"_id": 4}])
        self.start_synod({"after_token": token}, more=", initial: { load: none }")
        self.assertEqual([r.key for r in self.broker.wait_records(2, self.topic)],
                         [b'{"id":"3"}', b'{"id":"4"}'])

    def test_short_updates_have_their_own_document(self):
        """Debezium's lookup would give all of these the last version."""
        self.prepare("race", images=False)
        self.start_synod()
        self.broker.wait_records(2, self.topic)
        self.cluster.kill("n1")
        for n in range(1, 21):
            self.items.update_one({"_id": n % 2}, {"$set": {"n": n}})
        self.items.delete_one({"_id": 0})
        self.cluster.start("n1")
        updates = self.broker.wait_records(24, self.topic)[2:22]
        self.assertEqual([json.loads(json.loads(r.value)["after"])["n"] for r in updates],
                         list(range(1, 21)))

    def test_short_an_update_description_above_the_limit(self):
        self.prepare("push", images=True)
        name = "v" * 1000
        self.items.update_many({}, {"$set": {name: [0]}})
        self.start_synod()
        self.broker.wait_records(2, self.topic)
        self.items.update_one({"_id": 0}, {"$push": {name: {"$each": [1] * 20_000}}})
        self.items.update_one({"_id": 1}, {"$set": {"n": 1}})
        updates = lambda: [json.loads(r.value)["updateDescription"]
                           for r in self.broker.wait_records(3, self.topic)[2:]]
        self.assertIn('{"n": 1}', [u and u["updatedFields"] for u in updates()])
        self.assertIn("updateDescription exceeds", self.cluster.run("dlq", "list", "-o", "json").stdout)
        self.assertNotIn("gap_found", self.cluster.logs())


if __name__ == "__main__":
    main()
