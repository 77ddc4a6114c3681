"""`status` reports what brokers and MongoDB lose, and what consumers of change events miss."""

import json

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.kafka import KafkaStory
from harness.mongodb import Mongodb
from harness.systems import JetStream, Mqtt, RedisStreams

ITEM = "CREATE TABLE item (id integer PRIMARY KEY, n integer)"


class Notices(Story):
    """The sync is named s."""

    def define(self, connections, sync):
        self.cluster = getattr(self, "cluster", None) or Cluster(self)
        self.cluster.apply(json.dumps(
            {"synod": 1, "connections": connections, "syncs": {"s": sync}}))

    def notices(self):
        return self.cluster.ctl("sync", "show", "s")["summary"].get("notices", [])

    def assert_no_notice(self):
        self.assertEqual(self.notices(), [])

    def acknowledge(self, text):
        """Waits for a notice about the table item, which must outlast a restart."""
        def is_shown():
            shown = " ".join(self.cluster.run("status").stdout.split())
            self.assertRegex(shown, f"table (public\\.|shop\\.)?item( on \\w+)?: [^;]*{text}")
            return True
        wait_until(is_shown, "the notice")
        self.cluster.restart("n1")
        self.cluster.wait_running()
        wait_until(is_shown, "the notice")
        self.assertEqual(len(self.notices()), 1)
        self.assertNotEqual(self.cluster.run("status", "--exit-code").returncode, 0)
        self.cluster.ctl("sync", "acknowledge", "s")
        self.wait_equal(self.notices, [])
        self.wait_equal(lambda: self.cluster.run("status", "--exit-code").returncode, 0)


class Ingest(Notices):
    def ingest(self, options):
        if not hasattr(self, "db"):
            self.db = Sqlite(self, "db")
            self.db.sql(ITEM)
        self.define({"bus": options, "db": self.db.options()},
                    {"from": "bus", "to": "db", "tables": [
                        {"bus": "item", "db": "item", "key": "id", "fields": ["id", "n"]}]})

    def wait_ids(self, *ids):
        self.wait_equal(lambda: [int(key) for key, in self.db.sql("SELECT id FROM item")],
                        list(ids))


def message(key):
    return json.dumps({"id": key, "n": 0})


class Brokers(Ingest):
    def test_short_nats_stream_loses_messages(self):
        bus = JetStream(self, "nats")
        bus.open("item")
        del bus.options["subject"]
        self.ingest({**bus.options, "lost": "skip"})
        bus.publish(message(1))
        self.wait_ids(1)
        self.assert_no_notice()

        self.cluster.kill("n1")
        bus.publish(message(2))
        bus.request("$JS.API.STREAM.PURGE.item", "")
        bus.publish(message(3))
        self.cluster.start("n1")
        self.wait_ids(1, 3)
        self.acknowledge("the stream discarded them")

        self.cluster.kill("n1")
        for key in 4, 5:
            bus.publish(message(key))
        bus.request("$JS.API.STREAM.MSG.DELETE.item", '{"seq": 4}')
        self.cluster.start("n1")
        self.wait_ids(1, 3, 5)
        self.acknowledge("deleted from the stream")

    def test_mqtt_broker_loses_the_session(self):
        def serve(name, command, **options):
            brokers.append(spawn(name, command, **options))
        brokers, spawn, self.spawn = [], self.spawn, serve
        bus = Mqtt(self, "mqtt")
        bus.table, self.spawn = "item", spawn
        self.ingest({"type": "mqtt", "host": "127.0.0.1", "port": bus.port})
        bus.publish(message(1))
        self.wait_ids(1)
        self.cluster.restart("n1")
        bus.publish(message(2))
        self.wait_ids(1, 2)
        self.assert_no_notice()

        brokers[0].kill()
        brokers[0].wait()
        bus.serve("/usr/sbin/mosquitto", "-c", "mosquitto.conf")
        bus.publish(message(3))
        self.wait_ids(1, 2, 3)
        self.acknowledge("the broker lost Synod's session")


class Targets(Notices):
    def stream(self, options, tables=("item", "part")):
        if not hasattr(self, "db"):
            self.db, self.n_rows = Sqlite(self, "db"), 0
            self.db.sql(f"{ITEM}; {ITEM.replace('item', 'part')}")
        self.define({"db": self.db.options(), "bus": options},
                    {"from": "db", "to": "bus", "tables": tables})

    def insert(self, table="item"):
        self.n_rows += 1
        self.db.sql(f"INSERT INTO {table} VALUES ({self.n_rows}, 0)")
        self.cluster.ctl("sync", "wait", "s")

    def lose_messages(self, replace, text):
        """The target loses the messages of item under an idle task, just before a write, and
        while no task runs."""
        self.insert()
        self.assert_no_notice()
        replace()
        self.acknowledge(text)

        self.insert()
        self.assert_no_notice()
        replace()
        self.insert()
        self.acknowledge(text)

        self.insert()
        self.assert_no_notice()
        self.cluster.kill("n1")
        replace()
        self.cluster.start("n1")
        self.acknowledge(text)
        self.cluster.restart("n1")
        self.insert()
        self.assert_no_notice()

    def remove_table(self, options, replace, text):
        """A removed table gets no notice, but the table that shared its topic does."""
        self.stream(options, ["part"])
        self.stream(options)
        self.insert()
        self.stream(options, ["item"])
        self.cluster.ctl("sync", "wait", "s")
        self.cluster.kill("n1")
        replace()
        self.cluster.start("n1")
        self.insert()
        self.assertEqual([notice["table"] for notice in self.notices()], ["item"])
        self.assertIn(text, self.notices()[0]["text"])


class Redis(Targets):
    def test_redis_stream_is_evicted(self):
        def evict():
            bus.server.call("DEL item")
            # Except for the first time, a consumer creates the stream again.
            if self.n_rows > 4:
                bus.server.call("XGROUP CREATE item readers $ MKSTREAM")
            # The last time, the user lacks the optional permission.
            if self.n_rows > 5:
                bus.server.call("ACL SETUSER default -xlen")
        bus = RedisStreams(self, "redis")
        bus.open("item")
        self.stream(bus.options)
        self.insert("part")
        self.insert()
        # A write does not read the stream's entries.
        bus.server.call("CONFIG RESETSTAT")
        self.insert()
        self.assertNotIn("xinfo", bus.server.call("INFO commandstats"))
        bus.server.call("XTRIM item MAXLEN 0")
        self.lose_messages(evict, "stream item was evicted or deleted")

    def test_redis_stream_outlives_a_table(self):
        bus = RedisStreams(self, "redis")
        bus.open("item")
        self.remove_table({**bus.options, "stream": "both"},
                          lambda: bus.server.call("DEL both"), "stream both was evicted")

    def test_redis_stream_outlives_a_primary_key(self):
        db = Postgres(self).database("shop")
        db.sql(f"{ITEM}; INSERT INTO item VALUES (1, 0)")
        bus = RedisStreams(self, "redis")
        bus.open("item")
        self.define({"db": db.options(), "bus": bus.options},
                    {"from": "db", "to": "bus", "tables": ["item"]})
        self.cluster.ctl("sync", "wait", "s")
        db.sql("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (id, n)")
        wait_until(lambda: "config rev 2" in self.cluster.run("status").stdout, "the new key")
        self.cluster.kill("n1")
        bus.server.call("DEL item")
        self.cluster.start("n1")
        self.acknowledge("stream item was evicted or deleted")


class Kafka(Ingest, Targets, KafkaStory):
    def recreate(self, topic="item"):
        self.broker.delete_topics([topic])
        self.broker.create_topic(topic)

    def test_kafka_target_topic_is_recreated(self):
        self.stream(json.loads(self.broker.connection(topic="{table}")))
        self.insert()
        self.broker.expire_records("item")
        # The topic of part has had no message, so it loses nothing.
        self.cluster.kill("n1")
        self.recreate("part")
        self.cluster.start("n1")
        self.lose_messages(self.recreate, "topic item was deleted and created again")

    def test_kafka_target_topic_outlives_a_table(self):
        self.remove_table(json.loads(self.broker.connection(topic="both")),
                          lambda: self.recreate("both"), "topic both was deleted")

    def test_kafka_routed_topic_is_recreated(self):
        self.stream(json.loads(self.broker.connection(
            delivery="quick", routes={"table": "item", "expression": "'routed'"})))
        self.insert()
        self.cluster.restart("n1")
        self.insert()
        self.assert_no_notice()
        self.recreate("routed")
        self.acknowledge("topic routed was deleted and created again")

        self.cluster.kill("n1")
        self.recreate("routed")
        self.cluster.start("n1")
        self.insert()
        self.acknowledge("topic routed was deleted and created again")

    def test_kafka_source_topic_is_recreated(self):
        self.broker.create_topic("item")
        self.ingest(json.loads(self.broker.connection(lost="skip")))
        for key in 1, 2:
            self.broker.produce("item", None, message(key))
        self.wait_ids(1, 2)
        self.assert_no_notice()
        self.cluster.kill("n1")
        self.broker.delete_topics(["item"])
        self.broker.create_topic("item")
        self.broker.produce("item", None, message(3))
        self.cluster.start("n1")
        self.wait_ids(1, 2, 3)
        self.acknowledge("messages were skipped")

    def test_kafka_compacted_topic_rejects_a_truncate(self):
        db = Postgres(self).database("shop")
        db.sql(f"{ITEM}; INSERT INTO item VALUES (1, 0)")
        events = self.broker.connection(
            topic="items", truncates=True, topic_config={"cleanup.policy": "compact"})
        self.define({"db": db.options(), "bus": json.loads(events)},
                    {"from": "db", "to": "bus", "tables": ["item"]})
        self.broker.wait_records(1, "items")
        self.assert_no_notice()
        db.sql("TRUNCATE item; INSERT INTO item VALUES (2, 0)")
        self.broker.wait_records(2, "items")
        self.acknowledge("rejected a TRUNCATE")


class Images(Notices):
    def test_mongodb_change_has_no_pre_image(self):
        docs = Mongodb(self).database("shop")
        docs.collection("item")
        db = Sqlite(self, "db")
        db.sql(ITEM)
        self.define({"db": db.options(), "docs": json.loads(docs.connection())},
                    {"between": ["db", "docs"], "tables": ["item"]})

        def write(n):
            docs["item"].update_one({"_id": 1}, {"$set": {"n": n}}, upsert=True)
            self.wait_equal(lambda: db.value("SELECT n FROM item"), str(n))
        write(1)
        write(2)
        self.assert_no_notice()
        docs["item"].database.command(
            "collMod", "item", changeStreamPreAndPostImages={"enabled": False})
        write(3)
        self.acknowledge("had no pre-image")


class Rewrites(Notices):
    def stream(self, server):
        self.db, self.n_rows = server.database("shop"), 0
        self.db.sql("CREATE TABLE item (id integer PRIMARY KEY, n integer, cents integer, "
                    "price decimal(8, 3), name varchar(40))")
        bus = RedisStreams(self, "redis")
        bus.open("item")
        self.define({"db": self.db.options(), "bus": bus.options},
                    {"from": "db", "to": "bus", "tables": ["item"]})
        self.alter()

    def alter(self, *changes):
        """A row follows each change at once, so the stream may show it before the catalog
        does. The restart makes the capture read the catalog."""
        for change in changes or [None]:
            self.n_rows += 1
            self.db.sql((f"ALTER TABLE item {change};" if change else "") +
                        f"INSERT INTO item (id, cents, price) VALUES ({self.n_rows}, 7, 1.125)")
        self.cluster.ctl("sync", "wait", "s")
        self.cluster.restart("n1")
        self.cluster.wait_running()
        self.cluster.ctl("sync", "wait", "s")

    def test_postgres_rewrites_values(self):
        self.stream(Postgres(self))
        self.alter("ALTER n TYPE bigint")
        self.alter("ALTER name TYPE varchar(20)", "ADD tax integer DEFAULT 19",
                   "ALTER price TYPE decimal(12, 4)", "ALTER cents SET NOT NULL")
        self.db.sql("ALTER TABLE item ALTER id TYPE bigint")
        self.alter()
        self.db.sql("VACUUM FULL item")
        self.alter()
        self.assert_no_notice()
        for change in "cents TYPE integer USING cents * 100", "price TYPE decimal(12, 1)":
            self.alter(f"ALTER {change}")
            self.acknowledge("ALTER TABLE may have changed values")
            self.alter()
            self.assert_no_notice()

    def test_mariadb_rewrites_values(self):
        self.stream(Mariadb(self))
        self.alter("MODIFY n bigint", "MODIFY name varchar(20)", "ADD tax integer DEFAULT 19",
                   "MODIFY price decimal(12, 4)", "MODIFY cents smallint NOT NULL", "FORCE")
        self.assert_no_notice()
        self.alter("MODIFY price decimal(12, 1)")
        self.acknowledge("ALTER TABLE may have changed values")


if __name__ == "__main__":
    main()
