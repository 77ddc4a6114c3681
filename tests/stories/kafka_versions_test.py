"""The same cases against Kafka 2.8, 3.9 and the current release."""

import json
import unittest

from harness import Cluster, Sqlite, Story, main, wait_until
from harness.kafka import IS_INSTALLED, Broker, ZooKeeperBroker, release_home

TARGETS = {"gzip": "transactions", "zstd": "transactions",
           "snappy": "quick", "lz4": "quick"}
TABLE = "CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER, note TEXT)"


class Cases:
    RELEASE = ""
    BROKER = Broker

    def start(self, properties):
        if not (IS_INSTALLED and (release_home(self.RELEASE) / "complete").exists()):
            raise unittest.SkipTest(f"Kafka {self.RELEASE} is not installed")
        self.broker = self.BROKER(self, properties, release=self.RELEASE)
        self.cluster = Cluster(self)
        self.db = Sqlite(self, "source")
        self.db.sql(f"{TABLE}; INSERT INTO item VALUES (1, 0, 'a'), (2, 0, 'b')")

    def definition(self, targets, copy=None):
        connections = {"source": self.db.connection(), **{
            codec: self.broker.connection(topic=codec, compression=codec,
                                          delivery=delivery, partitions=2)
            for codec, delivery in targets.items()}}
        syncs = {"out": {"from": "source", "to": list(targets), "tables": ["item"]}}
        if copy:
            connections.update(events=self.broker.connection(), copy=copy.connection())
            syncs["back"] = {"from": "events", "to": "copy",
                             "tables": [{"events": "zstd", "copy": "item"}]}
        return "synod: 1\nconnections:\n" + "".join(
            f"  {name}: {text}\n" for name, text in connections.items()
        ) + f"syncs: {json.dumps(syncs)}\n"

    def each_change_arrives_once(self):
        self.start({"message.max.bytes": 200000, "broker.session.timeout.ms": 6000})
        self.cluster.apply(self.definition(TARGETS))
        self.broker.wait_records(2 * len(TARGETS), *TARGETS)
        # These rows fit only when they are compressed.
        self.db.sql("UPDATE item SET n = 1, note = printf('%.300000c', 'x')")
        for n, fault in enumerate([lambda: self.cluster.restart("n1"),
                                   self.broker.crash, self.broker.start], 2):
            fault()
            self.db.sql(f"UPDATE item SET n = {n}")
        for topic in TARGETS:
            rows = [json.loads(record.value)["after"]
                    for record in self.broker.wait_records(10, topic)]
            for key in 1, 2:
                self.assertEqual([row["n"] for row in rows if row["id"] == key],
                                 [0, 1, 2, 3, 4], topic)

        self.db.sql("INSERT INTO item VALUES (3, 0, hex(randomblob(300000)))")
        wait_until(lambda: len(self.cluster.dead_letters()) == len(TARGETS))
        self.assertIn("after compression", str(self.cluster.dead_letters()))

        copy = Sqlite(self, "copy")
        copy.sql(TABLE)
        self.cluster.apply(self.definition(TARGETS, copy))
        self.wait_equal(lambda: str(copy.value(
            "SELECT sum(n + length(note)) FROM item")), "600008")

    def test_plan_needs_enough_brokers_for_transactions(self):
        self.start({"transaction.state.log.replication.factor": 3})
        done = self.cluster.plan(self.definition({"none": "transactions"}))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("transaction.state.log.replication.factor", done.stdout + done.stderr)
        self.cluster.apply(self.definition({"none": "quick"}))
        self.broker.wait_records(2, "none")


class Kafka28(Cases, Story):
    RELEASE = "2.8"
    BROKER = ZooKeeperBroker

    def test_short_each_change_arrives_once(self):
        self.each_change_arrives_once()


class Kafka39(Cases, Story):
    RELEASE = "3.9"

    def test_each_change_arrives_once(self):
        self.each_change_arrives_once()


class Current(Cases, Story):
    def test_each_change_arrives_once(self):
        self.each_change_arrives_once()


if __name__ == "__main__":
    main()
