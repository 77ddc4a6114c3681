"""The topics for transactions, heartbeats and schema changes: side by side with
Debezium, and with nodes and sources that crash."""

import collections
import json
import signal
import threading
import time
import unittest

from harness import Cluster, Mariadb, Postgres, main, registry, wait_until
from harness.kafka import (THEIRS, KafkaStory, assert_same_records,
                           confluent_kafka, debezium_config)

TRANSACTIONS, HEARTBEATS, SCHEMAS = (
    "shop.transaction", "__debezium-heartbeat.shop", "shop")
TABLES = """
    CREATE TABLE orders (id int PRIMARY KEY, total int, note text);
    CREATE TABLE items (id int PRIMARY KEY, amount int);
    CREATE TABLE audit (id int PRIMARY KEY)"""
SEEDS = """INSERT INTO orders VALUES (0, 0, ''); INSERT INTO items VALUES (0, 0);
           INSERT INTO audit VALUES (0)"""
# Four transactions with 11 messages. A changed key counts as two events.
WORKLOAD = [
    "INSERT INTO orders VALUES (1, 10, 'a')",
    """BEGIN; INSERT INTO items VALUES (1, 1), (2, 2); INSERT INTO audit VALUES (1);
       UPDATE orders SET total = 3 WHERE id = 1; COMMIT""",
    "UPDATE items SET id = 3 WHERE id = 2",
    "BEGIN; DELETE FROM items WHERE id = 1; INSERT INTO audit VALUES (2); COMMIT"]
TYPES = """CREATE TABLE types (
    id bigint unsigned AUTO_INCREMENT, part smallint NOT NULL DEFAULT 7,
    tiny tinyint, flag bool DEFAULT true, medium mediumint unsigned,
    filled int(5) zerofill, f float, f2 float(7,3), d double, money decimal(10,2)
    DEFAULT 1.5, bits bit(8) DEFAULT b'101', c char(4) DEFAULT '',
    v varchar(20) DEFAULT 'it''s', latin varchar(9) CHARACTER SET latin1,
    t1 tinytext, t2 text, t3 mediumtext, j json, b1 binary(4), b2 varbinary(8),
    b3 tinyblob, b4 blob, b5 longblob, day date DEFAULT '2020-01-02', t time(6),
    made datetime(3) DEFAULT current_timestamp(3), changed timestamp NOT NULL
    DEFAULT current_timestamp ON UPDATE current_timestamp, y year,
    mood enum('sad','ok','a,b') DEFAULT 'ok', tags set('x','y','z'), u uuid,
    place point, twice int AS (tiny * 2), PRIMARY KEY (id, part))"""


def values(records):
    return [json.loads(record.value) for record in records if record.value]


def place(record):
    """The position of a message in the order of all topics."""
    return tuple(map(int, dict(record.headers)["synod-id"].split(b"-")[2:]))


def transaction_of(transaction_id):
    """PostgreSQL's IDs end with the position of the single message."""
    return transaction_id.split(":")[0]


class MetadataTopics(KafkaStory):
    def definition(self, db, tables="[orders, items, audit]", **options):
        return f"""
synod: 1
connections:
  db: {db.connection()}
  events: {self.broker.connection(prefix="shop", **options)}
syncs:
  shop: {{ from: db, to: events, tables: {tables} }}
"""

    def start(self, server, nodes=1):
        db = server(self).database("app")
        db.sql(f"{TABLES}; {SEEDS}")
        self.rows = "shop.public." if server is Postgres else "shop.app."
        return db, Cluster(self, nodes)

    def both(self, count, *topics):
        return (self.broker.wait_records(count, *(THEIRS + t for t in topics)),
                self.broker.wait_records(count, *topics))

    # -- Side by side with Debezium --------------------------------------------
    def compare_transactions_and_heartbeats(self, server, ignore):
        db, cluster = self.start(server)
        self.connect.add("shop", debezium_config(db, "shop", {
            "provide.transaction.metadata": "true", "heartbeat.interval.ms": "500",
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "key.converter.schemas.enable": "true",
            "value.converter.schemas.enable": "true"}))
        cluster.apply(self.definition(db, transaction_events=True, schemas=True,
                                      heartbeat="500ms"))
        tables = [self.rows + name for name in ("orders", "items", "audit")]
        self.both(3, *tables)
        for statements in WORKLOAD:
            db.sql(statements)

        theirs, ours = self.both(8, TRANSACTIONS)
        assert_same_records(theirs, ours, ignore)
        for records in (theirs, ours):
            self.assertEqual(
                [transaction_of(v["payload"]["id"]) for v in values(records)],
                [transaction_of(v["payload"]["id"]) for v in values(theirs)])
        assert_same_records(*self.both(3 + 11, *tables),
                            [r"value\.source\.snapshot"])
        theirs, ours = self.both(2, HEARTBEATS)
        assert_same_records(theirs[:2], ours[:2])
        self.assertNotIn(SCHEMAS, self.broker.topics())

    def test_postgres_transactions_and_heartbeats_match_debezium(self):
        # Debezium's END has the LSN of the commit, and Synod's of the last event.
        self.compare_transactions_and_heartbeats(Postgres, [r"(key|value)\.id"])

    def test_mariadb_transactions_and_heartbeats_match_debezium(self):
        self.compare_transactions_and_heartbeats(Mariadb, [])

    def test_mariadb_schema_changes_match_debezium(self):
        db, cluster = self.start(Mariadb)
        db.sql(TYPES)
        self.connect.add("shop", debezium_config(db, "shop", {
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "key.converter.schemas.enable": "true",
            "value.converter.schemas.enable": "true"}))
        cluster.apply(self.definition(db, "[orders, items, audit, types]",
                                      schema_changes=True, schemas=True))
        self.both(3, *(self.rows + name for name in ("orders", "items", "audit")))
        count = 12  # SET, three about the database, and two for each table.
        assert_same_records(*self.both(count, SCHEMAS), [
            r"value\.source\.(ts_.s|pos)"])
        snapshot = count
        for statement in [
                "ALTER TABLE orders ADD COLUMN code varchar(10) DEFAULT 'é' AFTER id",
                "CREATE INDEX by_total ON orders (total)",
                "DROP INDEX by_total ON orders",
                "ALTER TABLE app.items MODIFY amount bigint(20) NOT NULL",
                "ALTER TABLE orders DROP COLUMN note",
                "DROP TABLE audit",
                "RENAME TABLE items TO goods"]:
            db.sql(statement)
            count += 1
            theirs, ours = self.both(count, SCHEMAS)
        assert_same_records(theirs[snapshot:], ours[snapshot:])
        db.sql("INSERT INTO goods VALUES (1, 1)")
        self.assertLess(place(ours[-1]),
                        place(self.broker.wait_records(1, self.rows + "goods")[-1]))

    # -- Without Debezium ------------------------------------------------------
    def test_short_postgres_publishes_only_what_is_turned_on(self):
        db, cluster = self.start(Postgres)
        cluster.apply(self.definition(db, transaction_metadata=True))
        db.sql(WORKLOAD[0])
        self.broker.wait_records(4, prefix=self.rows)
        self.assertEqual([t for t in self.broker.topics()
                          if not t.startswith(self.rows)], ["_synod_checkpoint"])

        for option, value, problem in [
                ("heartbeat", "often", "is not an interval"),
                ("schema_topic", "{table}", "unknown placeholder"),
                ("schema_topic", "a b", "option schema_topic"),
                ("schema_topic", "shop.public.items", "already used for")]:
            done = cluster.plan(self.definition(db, schema_changes=True,
                                                **{option: value}))
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(problem, " ".join((done.stdout + done.stderr).split()))

        cluster.apply(self.definition(db, transaction_events=True, heartbeat="200ms",
                                      schema_changes=True))
        self.broker.wait_records(3, SCHEMAS)
        db.sql("""BEGIN; INSERT INTO items VALUES (1, 1);
                  ALTER TABLE items ADD price numeric(8,2) NOT NULL DEFAULT 0;
                  INSERT INTO items VALUES (2, 2, 5); COMMIT""")
        begin, end = self.broker.wait_records(2, TRANSACTIONS)
        self.assertEqual(values([end])[0]["data_collections"],
                         [{"data_collection": "public.items", "event_count": 2}])
        schemas = self.broker.wait_records(4, SCHEMAS)
        self.assertEqual(
            sorted((v["tableChanges"][0]["type"], v["tableChanges"][0]["id"],
                    v["source"]["snapshot"], v["databaseName"], v["schemaName"],
                    v["ddl"]) for v in values(schemas)),
            [("ALTER", '"public"."items"', "false", "app", "public", None)] +
            [("CREATE", f'"public"."{name}"', "true", "app", "public", None)
             for name in ("audit", "items", "orders")])
        table = values(schemas)[-1]["tableChanges"][0]["table"]
        self.assertEqual(table["primaryKeyColumnNames"], ["id"])
        self.assertEqual(
            [(c["name"], c["jdbcType"], c["typeExpression"], c["length"],
              c["scale"], c["optional"]) for c in table["columns"]],
            [("id", 4, "integer", None, None, False),
             ("amount", 4, "integer", None, None, True),
             ("price", 2, "numeric(8,2)", 8, 2, False)])
        rows = self.broker.read(self.rows + "items")
        self.assertEqual(len(rows), 3, "the options must not cause a new load")
        self.assertLess(place(begin), place(rows[1]))
        self.assertLess(place(schemas[-1]), place(rows[2]))
        self.assertLess(place(rows[2]), place(end))
        self.broker.wait_records(2, HEARTBEATS)

    @unittest.skipUnless(registry.IS_INSTALLED, "Apicurio is not installed")
    def test_all_three_can_be_avro(self):
        schemas = registry.Registry(self)
        db, cluster = self.start(Mariadb)
        cluster.apply(self.definition(
            db, encoding="avro", registry=schemas.wait_ready().url,
            transaction_events=True, heartbeat="1s", schema_changes=True))
        self.broker.wait_records(3, prefix=self.rows)
        db.sql(WORKLOAD[0])
        end = schemas.decode(self.broker.wait_records(2, TRANSACTIONS))[1]
        self.assertEqual(end.key, {"id": end.value["id"]})
        self.assertEqual(end.value["data_collections"],
                         [{"data_collection": "app.orders", "event_count": 1}])
        heartbeat = schemas.decode(self.broker.wait_records(1, HEARTBEATS))[0]
        self.assertEqual(heartbeat.key, {"serverName": "shop"})
        last = schemas.decode(self.broker.wait_records(10, SCHEMAS))[-1].value
        self.assertEqual(
            [column["name"] for column in last["tableChanges"][0]["table"]["columns"]],
            ["id", "total", "note"])

    def test_heartbeats_stop_while_nothing_can_flow(self):
        db, cluster = self.start(Mariadb)
        other = Postgres(self).database("app")
        other.sql(TABLES)
        # A second pipeline is the clock: its heartbeats continue.
        cluster.apply(self.definition(db, heartbeat="100ms").replace("syncs:", f"""\
  other: {other.connection()}
  clock: {self.broker.connection(heartbeat="100ms", heartbeat_topic="ticks")}
syncs:
  clock: {{ from: other, to: clock, tables: [audit] }}"""))

        def count(topic):
            return len(self.broker.read(topic))

        def count_failures():
            return cluster.logs().count("task=db/capture state=retrying")

        def wait_ticks(n):
            self.broker.wait_records(count("ticks") + n, "ticks")

        def assert_silence():
            wait_ticks(10)
            before = count(HEARTBEATS)
            wait_ticks(10)
            self.assertEqual(count(HEARTBEATS), before)

        def wait_heartbeats():
            self.broker.wait_records(count(HEARTBEATS) + 3, HEARTBEATS)

        wait_heartbeats()
        cluster.ctl("sync", "pause", "shop", "--yes")
        assert_silence()
        cluster.ctl("sync", "resume", "shop")
        for stop, resume in [
                (db.server.crash, db.server.start),
                (lambda: db.server.process.send_signal(signal.SIGSTOP),
                 lambda: db.server.process.send_signal(signal.SIGCONT))]:
            wait_heartbeats()
            n_failures = count_failures()
            stop()
            wait_until(lambda: count_failures() > n_failures, "the capture to fail")
            assert_silence()
            resume()
        wait_heartbeats()

    # -- Crashes ---------------------------------------------------------------
    def high_watermark(self, topic):
        partition = confluent_kafka.TopicPartition(topic, 0)
        answer = self.broker.admin.list_offsets(
            {partition: confluent_kafka.admin.OffsetSpec.latest()})
        return answer[partition].result().offset

    def check_transactions(self, n_events):
        """Returns the events outside any transaction."""
        rows = self.broker.wait_records(n_events, prefix=self.rows)
        self.assertEqual(len({place(row) for row in rows}), n_events)
        self.assertEqual(len(rows), n_events)
        events, loose = collections.defaultdict(list), []
        for row in sorted(rows, key=place):
            value = json.loads(row.value)
            if value["transaction"]:
                events[transaction_of(value["transaction"]["id"])].append(
                    (place(row), row.topic.removeprefix("shop."), value["transaction"]))
            elif value["op"] != "r":
                loose.append(value)
        markers = self.broker.wait_records(2 * len(events), TRANSACTIONS)
        self.assertEqual(
            [(v["status"], transaction_of(v["id"])) for v in values(markers)],
            [(status, name) for name in events for status in ("BEGIN", "END")])
        for begin, end, own in zip(markers[::2], markers[1::2], events.values()):
            counts = collections.Counter()
            for n, (_, table, block) in enumerate(own, 1):
                counts[table] += 1
                self.assertEqual((block["total_order"], block["data_collection_order"]),
                                 (n, counts[table]))
            summary = json.loads(end.value)
            self.assertEqual(summary["event_count"], len(own))
            self.assertEqual({c["data_collection"]: c["event_count"]
                              for c in summary["data_collections"]}, counts)
            self.assertTrue(place(begin) < own[0][0] <= own[-1][0] < place(end))
        return loose

    def survive_crashes(self, server, series, **options):
        db, cluster = self.start(server, nodes=3)
        orders = self.rows + "orders"
        self.broker.create_topic(orders, config={"max.message.bytes": "20000"})
        cluster.apply(self.definition(
            db, "[orders, audit, { table: items, where: { db: amount >= 0 } }]",
            transaction_events=True, schema_changes=True, **options))
        self.broker.wait_records(3, prefix=self.rows)
        n_schemas = len(self.broker.wait_records(3, SCHEMAS))
        is_done, written = threading.Event(), []

        def write():
            # Every tenth order is too large, and becomes a dead letter.
            while not is_done.is_set():
                n = len(written) + 1
                db.sql(f"""BEGIN; INSERT INTO items VALUES ({2 * n}, 1), ({2 * n + 1}, -1);
                    INSERT INTO orders (id, note)
                    VALUES ({n}, repeat('x', {1 if n % 10 else 30000})); COMMIT""")
                written.append(n)
                time.sleep(0.05)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for n, task in enumerate(["shop/events/apply", "db/capture"]):
                seen = self.high_watermark(orders)
                wait_until(lambda: self.high_watermark(orders) > seen + 15, "progress")
                db.sql(f"ALTER TABLE audit ADD c{n} int")
                cluster.restart_owner(task)
                self.broker.wait_records(n_schemas + n + 1, SCHEMAS)
        finally:
            is_done.set()
            writer.join()

        # This one takes several groups, and starts and ends with a dead letter.
        n_large, n_letters = 24000, len(written) // 10 + 3
        self.check_transactions(3 + 2 * len(written) - len(written) // 10)
        seen = self.high_watermark(orders)
        db.sql(f"""BEGIN; INSERT INTO orders (id, note) SELECT 1000000 + seq,
                   repeat('x', CASE WHEN seq IN (1, 20000) THEN 30000 ELSE 900 END)
                   FROM {series.format(n_large)};
                   INSERT INTO items VALUES (-1, 1), (-2, -1);
                   INSERT INTO orders (id, note) VALUES (-1, repeat('x', 30000)); COMMIT""")
        owner = cluster.owner("shop/events/apply")
        wait_until(lambda: self.high_watermark(orders) > seen + 2000, "the first part")
        cluster.kill(owner)
        self.assertLess(self.high_watermark(orders), seen + n_large - 2,
                        "the node was killed too late")
        cluster.start(owner)
        n_events = 3 + 2 * len(written) + n_large + 2
        wait_until(lambda: self.high_watermark(orders) >= seen + n_large - 2, "the rest")
        self.assertEqual(self.check_transactions(n_events - n_letters), [])
        self.assertEqual(len(cluster.dead_letters()), n_letters)

        admin = confluent_kafka.admin
        resource = admin.ConfigResource("topic", orders, incremental_configs=[
            admin.ConfigEntry("max.message.bytes", "1000000",
                              incremental_operation=admin.AlterConfigOpType.SET)])
        self.broker.admin.incremental_alter_configs([resource])[resource].result()
        self.wait_equal(lambda: self.broker.topic_config(orders)["max.message.bytes"],
                        "1000000")
        cluster.ctl("dlq", "replay", "--all", "--sync", "shop", "--yes")
        self.assertEqual(len(self.check_transactions(n_events)), n_letters)
        changes = values(self.broker.read(SCHEMAS))[n_schemas:]
        self.assertEqual([v["tableChanges"][0]["table"]["columns"][-1]["name"]
                          for v in changes], ["c0", "c1"])

    def test_postgres_survives_kills(self):
        self.survive_crashes(Postgres, "generate_series(1, {}) seq")

    def test_quick_delivery_survives_kills(self):
        self.survive_crashes(Postgres, "generate_series(1, {}) seq", delivery="quick")

    def test_mariadb_survives_kills(self):
        self.survive_crashes(Mariadb, "seq_1_to_{}")


if __name__ == "__main__":
    main()
