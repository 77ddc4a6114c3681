"""The producer against a cluster of three brokers: each codec, leaders that
move, and a broker that is killed."""

import contextlib
import json
import threading

from harness import Cluster, Sqlite, main, wait_until
from harness.kafka import Broker, KafkaStory

PARTITIONS = 6
SETTINGS = {"broker.session.timeout.ms": 6000, "broker.heartbeat.interval.ms": 500,
            "transaction.state.log.replication.factor": 3,
            "transaction.state.log.num.partitions": 3,
            "offsets.topic.replication.factor": 3,
            "default.replication.factor": 3, "min.insync.replicas": 2,
            "replica.lag.time.max.ms": 10000}


class Brokers(KafkaStory):
    @classmethod
    def start_broker(cls):
        first = Broker(cls.shared, SETTINGS).wait_ready()
        cls.others = {node: Broker(cls.shared, SETTINGS, join=(first, node))
                      for node in (2, 3)}
        wait_until(lambda: len(first.admin.list_topics().brokers) == 3, "3 brokers")
        return first

    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)
        self.db = Sqlite(self, "source")
        self.db.sql("CREATE TABLE item (id INTEGER PRIMARY KEY, n INTEGER, note TEXT)")
        self.db.sql("""WITH RECURSIVE s(i) AS (
            SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 50)
            INSERT INTO item SELECT i, 0, printf('%.2000c', 'x') FROM s""")

    def apply(self, targets):
        connections = "".join(
            f"\n  {name}: " + self.broker.connection(
                topic=name, partitions=PARTITIONS, **options)
            for name, options in targets.items())
        self.cluster.apply(f"""
synod: 1
connections:
  source: {self.db.connection()}{connections}
syncs:
  items: {{ from: source, to: [{", ".join(targets)}], tables: [item] }}
""")
        for name in targets:
            self.broker.wait_records(50, name)

    def assert_each_version_once(self, topic, last):
        versions = {}
        for record in self.broker.wait_records(50 * (last + 1), topic):
            row = json.loads(record.value)["after"]
            self.assertEqual(row["note"], "x" * 2000)
            versions.setdefault(row["id"], []).append(row["n"])
        self.assertEqual(versions, {key: list(range(last + 1))
                                    for key in range(1, 51)})

    def test_codecs(self):
        codecs = "gzip", "snappy", "lz4", "zstd"
        self.apply({codec: {"compression": codec} for codec in codecs})
        self.db.sql("UPDATE item SET n = n + 1")
        for codec in codecs:
            self.assert_each_version_once(codec, 1)
            stored = sum(path.stat().st_size for path in
                         self.broker.home.glob(f"data/{codec}-?/*.log"))
            self.assertLess(stored, 100 * 2000 / 2, codec)

    def in_sync(self):
        topics = self.broker.admin.list_topics().topics.values()
        return {len(p.isrs) for t in topics for p in t.partitions.values()}

    @contextlib.contextmanager
    def writing(self):
        """Each update during the block must arrive once."""
        self.apply({"exact": {}, "quick": {"delivery": "quick"}})
        stop = threading.Event()

        def write():
            while not stop.wait(0.25):
                self.db.sql("UPDATE item SET n = n + 1")
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(stop.set)
        yield
        stop.set()
        writer.join()
        last = int(self.db.value("SELECT max(n) FROM item"))
        self.assert_each_version_once("exact", last)
        self.assert_each_version_once("quick", last)

    def crash(self, broker):
        broker.crash()
        wait_until(lambda: self.in_sync() == {2}, "new leaders")

    def test_each_message_arrives_once_while_leaders_change(self):
        from confluent_kafka import ElectionType
        with self.writing():
            for other in self.others.values():
                self.crash(other)
                other.start()
                wait_until(lambda: self.in_sync() == {3}, "the broker to catch up")
                self.broker.admin.elect_leaders(ElectionType.PREFERRED).result()

    def test_short_each_message_arrives_once_without_a_broker(self):
        """The broker stays down, so this case must be the last in the order of names."""
        with self.writing():
            self.crash(self.others[3])


if __name__ == "__main__":
    main()
