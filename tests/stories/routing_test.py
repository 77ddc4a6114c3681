"""Outbox tables, routes, message keys and the settings of new topics: side by
side with Debezium, in the plan, and with nodes that crash."""

import collections
import json
import signal
import threading
import unittest

from harness import Cluster, Mariadb, Postgres, main, wait_until
from harness.kafka import (THEIRS, KafkaStory, assert_same_records,
                           debezium_config)
from harness.mongodb import Mongodb
from harness.story import BUILD

SCRIPTING = sorted((BUILD.parent / "scripting").glob("*.jar"))
EVENT_ROUTER = "io.debezium.transforms.outbox.EventRouter"
SCHEMAS = {f"{part}.converter{key}": value for part in ("key", "value")
           for key, value in (("", "org.apache.kafka.connect.json.JsonConverter"),
                              (".schemas.enable", "true"))}
OUTBOX = """CREATE TABLE outbox (
    id int PRIMARY KEY, aggregatetype varchar(300), aggregateid varchar(40),
    type varchar(40), payload text, part int, version int,
    amount decimal(8,2), made timestamp(3) NULL)"""
ORDERS = "CREATE TABLE orders (id int PRIMARY KEY, region varchar(9), total int)"
PAYLOADS = [
    '{"a": 1, "b": {"c": [1, 2], "d": null, "e": []}, "f": 1.50, "g": "\u00e9\U0001f600"}',
    '{"big": 12345678901, "list": [{"x": 1, "y": "s"}, {"x": 2, "y": "t"}, null]}',
    '{"a": 1, "a": 2, "nested": [[1], [2, null]], "yes": true, "e": 1e2, "o": {}}',
    '{"mixed": [1, 2.5]}', '{"mixed": [1, "a"]}', '{"broken": ', "plain text", "{}"]


def transforms(*chain):
    """Each transform is a pair of its class and its options."""
    config = {"transforms": ",".join(f"t{i}" for i in range(len(chain)))}
    for i, (name, options) in enumerate(chain):
        config[f"transforms.t{i}.type"] = name
        config.update({f"transforms.t{i}.{k}": v for k, v in options.items()})
    return config


def outbox_row(row_id, topic="Order", payload="{}", **more):
    values = {"id": row_id, "aggregatetype": topic, "aggregateid": f"k{row_id % 5}",
              "type": "Created", "payload": payload, **more}
    return (f"INSERT INTO outbox ({', '.join(values)}) VALUES (" + ", ".join(
        "NULL" if v is None else f"'{v}'" for v in values.values()) + ")")


def event_ids(records):
    return [int(dict(record.headers)["id"]) for record in records]


class RoutingStory(KafkaStory):
    CONNECT = {"jars": SCRIPTING}

    def start(self, tables, server=Postgres, nodes=1):
        self.db = server(self).database("app")
        self.db.sql(tables)
        self.cluster = Cluster(self, nodes)

    def definition(self, tables, **options):
        return f"""
synod: 1
connections:
  db: {self.db.connection()}
  events: {self.broker.connection(prefix="shop", **options)}
syncs:
  shop: {{ from: db, to: events, tables: [{tables}] }}
"""

    def ours(self):
        return [name for name in self.broker.topics()
                if not name.startswith((THEIRS, "_"))]

    def wait_ours(self, count):
        def read_enough():
            records = self.broker.read(*self.ours())
            assert len(records) >= count, f"there are {len(records)}"
            return [records]
        return wait_until(read_enough, f"{count} records of Synod")[0]


class SideBySide(RoutingStory):
    def run_both(self, config, definition, n_loaded, workload, n_total):
        """Returns Debezium's records and Synod's."""
        self.connect.add("shop", debezium_config(self.db, "shop", config))
        self.cluster.apply(definition)
        self.broker.wait_records(n_loaded, prefix=THEIRS)
        self.wait_ours(n_loaded)
        for statements in workload:
            self.db.sql(statements)
        theirs = self.broker.wait_records(n_total, prefix=THEIRS)
        ours = self.wait_ours(n_total)
        self.assertEqual((len(theirs), len(ours)), (n_total, n_total))
        self.assertEqual(self.cluster.dead_letters(), [])
        return theirs, ours

    def compare(self, *arguments):
        theirs, ours = self.run_both(*arguments)
        assert_same_records(theirs, ours, ignore=[r"value\.source\.snapshot"])
        return theirs, ours

    def compare_default_outbox(self, server, schema):
        self.start(f"{OUTBOX}; {ORDERS}; {outbox_row(1)};"
                   "INSERT INTO orders VALUES (1, 'eu', 5)", server)
        config = transforms((EVENT_ROUTER, {"predicate": "outbox"})) | {
            "predicates": "outbox", "include.schema.changes": "false",
            "predicates.outbox.type":
                "org.apache.kafka.connect.transforms.predicates.TopicNameMatches",
            "predicates.outbox.pattern": rf"shop\.{schema}\.outbox"}
        theirs, ours = self.run_both(
            config, self.definition("outbox, orders", outbox={"table": "outbox"}), 2, [
                f"""BEGIN; INSERT INTO orders VALUES (2, 'us', 7);
                    {outbox_row(2, 'Customer', PAYLOADS[0])};
                    DELETE FROM outbox WHERE id = 2; COMMIT""",
                "UPDATE outbox SET type = 'Changed'",
                "UPDATE outbox SET id = 3",
                outbox_row(4, payload=None, aggregateid=None),
                "DELETE FROM outbox", outbox_row(5, payload="")], 7)
        assert_same_records(theirs, ours, ignore=[
            r"value\.source\.(snapshot|thread|server_id|gtid|row)"])
        self.assertEqual(self.ours(), ["outbox.event.Customer", "outbox.event.Order",
                                       f"shop.{schema}.orders"])
        self.assertIn("event=outbox_update_skipped", self.cluster.logs())

    def test_short_outbox_with_defaults(self):
        self.compare_default_outbox(Postgres, "public")

    def test_outbox_from_mariadb(self):
        self.compare_default_outbox(Mariadb, "app")

    def compare_expansion(self, theirs, ours, config=None, **options):
        self.start(f"{OUTBOX}; {outbox_row(0)}")
        rows = [outbox_row(i + 1, payload=payload)
                for i, payload in enumerate([*PAYLOADS, None, " ", '{"z": 0}'])]
        self.compare(
            transforms((EVENT_ROUTER, {"table.expand.json.payload": "true", **theirs}))
            | (config or {}),
            self.definition("outbox", **options,
                            outbox={"table": "outbox", "expand_json": True, **ours}),
            1, rows, len(rows) + 1)

    def test_outbox_expands_json(self):
        self.compare_expansion({}, {})

    def test_outbox_expands_json_with_schemas_nulls_and_tombstones(self):
        self.compare_expansion(
            {"table.json.payload.null.behavior": "optional_bytes",
             "table.json.payload.empty.array.behavior": "optional_string",
             "route.tombstone.on.empty.payload": "true"},
            {"json_nulls": "optional_bytes", "json_empty_arrays": "optional_string",
             "tombstones": True}, SCHEMAS, schemas=True)

    def test_outbox_fields_timestamps_and_partitions(self):
        fields = ("type:header:eventType,amount:header,made:header,part:partition,"
                  "type:envelope:kind,amount:envelope,absent:header")
        self.start(f"{OUTBOX}; " + outbox_row(
            1, "a_order", version=1, part=2, amount="-1.50", made="2024-05-06 07:08:09.123"))
        config = transforms(
            (EVENT_ROUTER, {
                "table.field.event.id": "aggregateid", "table.field.event.key": "id",
                "table.field.event.timestamp": "made",
                "table.field.event.schema.version": "version",
                "table.fields.additional.placement": fields,
                "table.field.additional.missing": "ignore",
                "route.topic.regex": "a_(.+)", "route.topic.replacement": "$1.events"}),
            ("org.apache.kafka.connect.transforms.RegexRouter",
             {"regex": r"(?<name>.*)\.events", "replacement": "v2.${name}"}))
        config |= SCHEMAS | {"topic.creation.default.partitions": "3",
                             "topic.creation.default.replication.factor": "1"}
        theirs, ours = self.compare(config, self.definition(
            "outbox", schemas=True, partitions=3,
            routes=[{"match": r"(?<name>.*)\.events", "topic": "v2.${name}"}],
            outbox={"match": r"shop\..*box", "id": "aggregateid", "key": "id",
                    "timestamp": "made", "schema_version": "version", "fields": fields,
                    "missing_fields": "ignore", "route_match": "a_(.+)",
                    "topic": "$1.events"}), 1, [
            outbox_row(2, "a_order", version=1, made="2025-01-01 00:00:00", type=None),
            outbox_row(3, "other", version=2, part=1, made="2025-01-02 00:00:00")], 3)
        self.assertEqual([r.timestamp for r in theirs], [r.timestamp for r in ours])
        self.assertEqual(self.ours(), ["other", "v2.order"])

    def test_outbox_as_strings(self):
        self.start(f"{OUTBOX}; {outbox_row(1, payload=PAYLOADS[0])}")
        converter = "org.apache.kafka.connect.storage.StringConverter"
        self.compare(
            transforms((EVENT_ROUTER, {}))
            | {"key.converter": converter, "value.converter": converter},
            self.definition("outbox", outbox={"table": "outbox"}, encoding="string",
                            key_encoding="string"),
            1, [outbox_row(2, payload=None, aggregateid=None), outbox_row(3)], 3)

    def test_merged_shards_and_topic_settings(self):
        names = ["orders_1", "orders_2", "items_a", "items_b", "logs_1"]
        self.start(";".join(
            f"CREATE TABLE {name} (id int PRIMARY KEY, n int);"
            f"INSERT INTO {name} VALUES (1, 0)" for name in names))
        router = "io.debezium.transforms.ByLogicalTableRouter"
        config = SCHEMAS | transforms(
            (router, {"topic.regex": r"(.*)_\d(?<!logs_1)", "topic.replacement": "$1"}),
            (router, {"topic.regex": "(.*items)_.", "topic.replacement": "$1",
                      "key.field.name": "shard", "key.field.regex": ".*_(.)",
                      "key.field.replacement": "$1"}),
            (router, {"topic.regex": "(.*logs)_1", "topic.replacement": "$1",
                      "key.enforce.uniqueness": "false"})) | {
            "topic.creation.default.partitions": "2",
            "topic.creation.default.replication.factor": "1",
            "topic.creation.default.retention.ms": "86400000",
            "topic.creation.groups": "g", "topic.creation.g.include": ".*s",
            "topic.creation.g.exclude": ".*logs", "topic.creation.g.partitions": "4",
            "topic.creation.g.cleanup.policy": "compact"}
        definition = self.definition(
            ", ".join(names), schemas=True, partitions=2,
            topic_config={"retention.ms": 86400000},
            topic_groups=[{"match": ".*s", "exclude": ".*logs", "partitions": 4,
                           "config": {"cleanup.policy": "compact"}}],
            routes=[{"match": r"(.*)_\d(?<!logs_1)", "topic": "$1", "merge": True},
                    {"match": "(.*items)_.", "topic": "$1", "merge": True,
                     "key_field": "shard", "key_match": ".*_(.)", "key_value": "$1"},
                    {"match": "(.*logs)_1", "topic": "$1", "merge": True,
                     "key_field": "none"}])
        theirs, ours = self.run_both(config, definition, 5, [
            f"UPDATE {name} SET n = 1; UPDATE {name} SET id = 2; DELETE FROM {name}"
            for name in names], 35)
        assert_same_records(theirs, ours, [r"value\.source\.snapshot"], by_key=True)
        self.assertEqual(len(self.ours()), 3)
        for topic in self.ours():
            self.assertEqual(self.broker.topic_config(THEIRS + topic),
                             self.broker.topic_config(topic))
        self.assertEqual(self.broker.topic_config("shop.public.logs")["retention.ms"],
                         "86400000")
        # The keys that are there now are those that Synod writes.
        self.assertEqual(self.cluster.plan(definition).returncode, 0)

    def test_message_keys(self):
        names = ["whole", "partial", "keyless"]
        self.start("""
            CREATE TABLE whole (id int PRIMARY KEY, a text NOT NULL, b int, n int);
            CREATE TABLE partial (id int PRIMARY KEY, a text NOT NULL, b int, n int);
            CREATE TABLE keyless (id int, a text NOT NULL, b int, n int);
            ALTER TABLE whole REPLICA IDENTITY FULL;
            ALTER TABLE keyless REPLICA IDENTITY FULL;""" + ";".join(
                f"INSERT INTO {name} VALUES (1, 'x', 1, 0)" for name in names))
        definition = self.definition(", ".join(names), schemas=True, message_keys={
            "public.(whole|partial)": "b,a", "PUBLIC.keyless": "[ab]"})
        plan = self.cluster.plan(definition).stdout
        self.assertEqual(" ".join(plan.split()).count("does not send the old value"), 1, plan)
        self.compare(SCHEMAS | {"message.key.columns":
                                "public.(whole|partial):b,a;PUBLIC.keyless:[ab]"},
                     definition, 3, [
            statement.format(name) for name in names for statement in (
                "UPDATE {} SET n = 1", "UPDATE {} SET a = 'y'", "UPDATE {} SET id = 2",
                "UPDATE {} SET id = 3, b = NULL", "DELETE FROM {}")], 33)

    def test_partition_routing(self):
        self.start("""CREATE TABLE orders (id bigint PRIMARY KEY, name text, n int, b bool);
                      ALTER TABLE orders REPLICA IDENTITY FULL;
                      INSERT INTO orders VALUES (0, NULL, NULL, NULL)""")
        fields = "change.id,change.name,after.n,before.b,source.table"
        self.compare(
            transforms(("io.debezium.transforms.partitions.PartitionRouting", {
                "partition.payload.fields": fields, "partition.topic.num": "7"})) | {
                "tombstones.on.delete": "false", "topic.creation.default.partitions": "7",
                "topic.creation.default.replication.factor": "1"},
            self.definition("orders", tombstones=False, partitions=7,
                            routes=[{"partition_by": fields, "partitions": 7}]), 1, [
                """INSERT INTO orders SELECT g * -98765432101, md5(g::text) || 'é😀',
                   -g, g % 2 = 0 FROM generate_series(1, 10) g""",
                "UPDATE orders SET n = 5", "DELETE FROM orders"], 33)

    @unittest.skipUnless(SCRIPTING, "debezium-scripting is not installed")
    def test_routing_by_content(self):
        self.start(f"""{ORDERS}; ALTER TABLE orders REPLICA IDENTITY FULL;
                       INSERT INTO orders VALUES (1, 'eu', 1), (2, NULL, 2)""")
        self.compare(
            transforms(("io.debezium.transforms.ContentBasedRouter", {
                "language": "jsr223.groovy", "topic.expression":
                    "def r = value.after ?: value.before; r.total > 99 && value.op == 'u'"
                    " ? topic + '.large' : r.region ? 'orders.' + r.region : null"}))
            | {"tombstones.on.delete": "false"},
            self.definition("orders", tombstones=False, routes={
                "expression": "row.total > 99 and op == 'u' and topic .. '.large' "
                              "or row.region and 'orders.' .. row.region"}), 2, [
                "UPDATE orders SET region = 'us' WHERE id = 1",
                "UPDATE orders SET total = 100 WHERE id = 2",
                "UPDATE orders SET id = 3, region = 'eu' WHERE id = 1",
                "DELETE FROM orders"], 8)


class Alone(RoutingStory):
    def test_plan_checks_the_options_against_the_tables(self):
        self.start(f"{OUTBOX}; {ORDERS}")
        for options, problem in [
                ({"outbox": {"table": "outbx"}}, "option outbox matches no table"),
                ({"outbox": {"tabel": "outbox"}}, "did you mean 'table'"),
                ({"outbox": "outbox"}, "'outbox' must be written as"),
                ({"outbox": {"table": "outbox", "key": "k"}}, "no synced column 'k'"),
                ({"outbox": {"table": "outbox", "timestamp": "type"}}, "must be a timestamp"),
                ({"outbox": {"table": "outbox", "topic": "e.{routedByValue}"}},
                 "not a valid name"),
                ({"partitions": 2, "routes": [{"partition_by": "id", "partitions": 6}]},
                 "would be created with only 2"),
                ({"routes": [{"match": "(", "topic": "x"}]}, "is invalid at offset 1"),
                ({"routes": [{"match": ".*", "topic": "$1"}]}, "refers to a group"),
                ({"routes": [{"topic": "a b"}]}, "at most 249 characters"),
                ({"routes": [{"expression": "row.regin", "table": "orders"}]},
                 "no synced column 'regin'"),
                ({"routes": [{"expression": "row.id ..", "table": "orders"}]}, "rule 1"),
                ({"message_keys": {"order": "id"}}, "'order' matches no table"),
                ({"topic_config": {"retention.mss": 5}}, "retention.mss"),
                ({"topic_groups": [{"match": "["}]}, "topic_groups, entry 1"),
                ({"topic_groups": [{"match": "none", "config": {"cleanup.policy": "x"}}]},
                 "cleanup.policy")]:
            done = self.cluster.plan(self.definition("outbox, orders", **options))
            self.assertNotEqual(done.returncode, 0, options)
            self.assertIn(problem, " ".join((done.stdout + done.stderr).split()))
        done = self.cluster.plan(self.definition(
            "outbox, orders", outbox={"table": "outbox"},
            topic_config={"retention.ms": 5000}, routes=[
                {"match": r"shop\.public\.(.*)", "topic": "cdc.$1"},
                {"table": "orders", "expression": "row.region"},
                {"table": "nothing", "topic": "x"}]))
        for text in ["outbox.event.${routedByValue}", "or else to cdc.orders",
                     "rule 3 matches no table", "each delete becomes a dead letter",
                     "retention.ms=5000"]:
            self.assertIn(text, " ".join(done.stdout.split()))
        for groups, is_warned in ([{"match": "x"}], True), ([{"match": ".*"}], False):
            done = self.cluster.plan(self.definition(
                "outbox, orders", outbox={"table": "outbox"}, truncates=True,
                schema_changes=True, topic_config={"cleanup.policy": "compact"},
                topic_groups=groups))
            for text in ["the last event of each key", "the last schema change",
                         "its message has no key"]:
                self.assertEqual(text in " ".join(done.stdout.split()), is_warned, text)
        self.assertEqual(self.broker.topics(), [])

    def test_a_truncate_does_not_block_a_compacted_topic(self):
        self.start(ORDERS)
        self.cluster.apply(self.definition(
            "orders", truncates=True, topic_config={"cleanup.policy": "compact"}))
        self.db.sql("INSERT INTO orders VALUES (0)")
        self.wait_ours(1)
        self.db.sql("TRUNCATE orders; INSERT INTO orders VALUES (1)")
        self.wait_ours(2)
        # This transaction is written in several pieces.
        self.db.sql("""INSERT INTO orders SELECT generate_series(2, 29999);
            TRUNCATE orders; INSERT INTO orders SELECT generate_series(30000, 59999)""")
        self.assertEqual([json.loads(r.key)["id"] for r in self.wait_ours(60000)],
                         list(range(60000)))
        self.assertIn("truncate_missed", self.cluster.run("events").stdout)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_an_alter_during_an_election_loses_no_outbox_row(self):
        """The capture's new revision goes to a leader that never commits it."""
        self.start(OUTBOX, nodes=3)
        self.cluster.apply(self.definition("outbox", outbox={"table": "outbox"}))
        for i in range(1, 4):
            self.db.sql(outbox_row(2 * i - 1))
            self.wait_ours(2 * i - 1)
            [leader] = [line.split()[0] for line in self.cluster.run(
                "node", "list", "-o", "tsv").stdout.splitlines() if "leader" in line]
            other = next(name for name in self.cluster.names if name != leader)
            self.cluster.ctl("sync", "move", "db/capture", "--to", other, "--yes")
            wait_until(lambda: self.cluster.owner("db/capture") == other, "the move")
            self.cluster.wait_running()
            self.cluster.processes[leader].send_signal(signal.SIGSTOP)
            self.db.sql(f"ALTER TABLE outbox ADD c{i} int")
            self.db.sql(f"{outbox_row(2 * i)}; DELETE FROM outbox")
            try:
                self.assertEqual(event_ids(self.wait_ours(2 * i)), list(range(1, 2 * i + 1)))
            finally:
                self.cluster.restart(leader)

    def test_moved_rows_leave_their_topic(self):
        self.start(f"{ORDERS}; ALTER TABLE orders REPLICA IDENTITY FULL")
        self.cluster.apply(self.definition("orders", routes={
            "expression": "'orders.' .. row.region", "moves": "delete"}))
        self.db.sql("""INSERT INTO orders VALUES (2, NULL, 0), (1, 'eu', 1);
                       UPDATE orders SET total = 2 WHERE id = 1;
                       UPDATE orders SET region = 'us' WHERE id = 1;
                       DELETE FROM orders WHERE id = 1""")
        self.assertEqual(
            [(r.topic[-2:], r.value and json.loads(r.value)["op"]) for r in self.wait_ours(7)],
            [("eu", "c"), ("eu", "u"), ("eu", "d"), ("eu", None),
             ("us", "c"), ("us", "d"), ("us", None)])
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)

    def test_merged_collections_of_mongodb(self):
        self.db = Mongodb(self).database("app")
        self.cluster = Cluster(self)
        shards = [self.db.collection(name) for name in ("a", "b")]
        self.cluster.apply(self.definition("a, b", format="row", deletes="rewrite", routes=[
            {"topic": "all", "merge": True, "key_field": "from"},
            {"expression": "op == 'd' and 'gone'"}]))
        for count, collection in enumerate(shards):
            collection.insert_one({"_id": "x", "n": 1})
            self.wait_ours(count + 1)
        shards[0].delete_one({"_id": "x"})
        self.assertEqual(
            [(r.topic, json.loads(r.key), json.loads(r.value).get("n")) for r in self.wait_ours(3)],
            [("all", {"id": "x", "from": "shop.app.a"}, 1),
             ("all", {"id": "x", "from": "shop.app.b"}, 1),
             ("gone", {"id": "x", "from": "shop.app.a"}, None)])

    def test_a_bad_outbox_row_costs_only_itself(self):
        self.start(OUTBOX)
        self.broker.create_topic("small", config={"max.message.bytes": "2000"})
        self.broker.create_topic("large", config={"max.message.bytes": "20000000"})
        self.broker.create_topic("a.b")
        self.cluster.apply(self.definition("outbox", outbox={
            "table": "outbox", "topic": "$1", "timestamp": "made",
            "fields": "part:partition"}))
        bad = {"not a valid topic name": {"topic": "a b"}, "is NULL": {"topic": None},
               "reserved for checkpoints": {"topic": "_synod_checkpoint"},
               "collides": {"topic": "a_b"}, "for partition 1": {"part": 1},
               "in the future": {"made": "2999-01-01"},
               "accepts at most 2000": {"topic": "small", "payload": "x" * 3000}}
        rows = [outbox_row(1), *(outbox_row(100 + i, **row) for i, row in enumerate(bad.values())),
                *(outbox_row(i, "small", "x" * 900) for i in range(2, 12)),
                outbox_row(12, "large", "x" * 11000000), outbox_row(13)]
        self.db.sql(";".join(rows))
        self.assertEqual(sorted(event_ids(self.wait_ours(13))), list(range(1, 14)))
        letters = json.dumps(self.cluster.dead_letters())
        for text in bad:
            self.assertIn(text, letters)
        self.assertEqual(len(self.cluster.dead_letters()), len(bad))

    def test_a_rejected_outbox_row_outlives_its_delete(self):
        self.start(OUTBOX)
        self.broker.create_topic("a.b")
        self.cluster.apply(self.definition("outbox", outbox={"table": "outbox", "topic": "$1"}))
        self.db.sql(f"""BEGIN; {outbox_row(1, 'a_b')}; DELETE FROM outbox; COMMIT;
                        {outbox_row(2, 'c')}""")
        self.wait_ours(1)
        wait_until(self.cluster.dead_letters, "the dead letter")
        self.broker.delete_topics(["a.b"])
        self.cluster.ctl("dlq", "replay", "--all", "--sync", "shop", "--yes")
        self.assertEqual(event_ids(self.wait_ours(2)), [1, 2])
        self.wait_equal(self.cluster.dead_letters, [])

    def test_a_dropped_routing_column_costs_only_its_table(self):
        self.start(f"{OUTBOX}; {ORDERS}")
        outbox = {"table": "outbox"}
        self.cluster.apply(self.definition("outbox, orders", outbox=outbox, routes={
            "table": "orders", "expression": "row.region"}))
        self.db.sql("ALTER TABLE orders DROP region; INSERT INTO orders VALUES (1, 1)")
        wait_until(lambda: "no synced column 'region'" in json.dumps(
            self.cluster.dead_letters()), "the dead letter")
        self.db.sql(outbox_row(1))
        self.broker.wait_records(1, "outbox.event.Order")
        self.cluster.apply(self.definition("outbox, orders", outbox=outbox))
        self.cluster.ctl("dlq", "replay", "--all", "--sync", "shop", "--yes")
        self.broker.wait_records(1, "shop.public.orders")

    def test_a_deleted_outbox_topic_is_not_replaced_in_silence(self):
        self.start(OUTBOX)
        options = {"outbox": {"table": "outbox"}}
        self.cluster.apply(self.definition("outbox", **options))
        self.db.sql(outbox_row(1))
        self.wait_ours(1)
        self.cluster.kill("n1")
        self.broker.delete_topics(["outbox.event.Order"])
        self.db.sql(outbox_row(2))
        self.cluster.start("n1")
        wait_until(lambda: "was deleted" in self.cluster.run("status").stdout, "the error")
        self.assertEqual(self.ours(), [])
        self.cluster.apply(self.definition("outbox", lost="skip", **options))
        self.assertEqual(event_ids(self.wait_ours(1)), [2])

    def test_a_lost_checkpoint_repeats_no_outbox_message(self):
        self.start(OUTBOX)
        self.cluster.apply(self.definition("outbox", lost="skip", outbox={"table": "outbox"}))
        for i in range(1, 7):
            self.db.sql(outbox_row(i, f"t{i % 3}"))
            self.wait_ours(i)
        self.cluster.kill("n1")
        self.broker.delete_topics(["_synod_checkpoint"])
        self.cluster.start("n1")
        self.db.sql(outbox_row(7, "t0"))
        wait_until(lambda: 7 in event_ids(self.wait_ours(7)), "the last message")
        self.assertEqual(sorted(event_ids(self.wait_ours(7))), list(range(1, 8)))

    def crash_under_a_writer(self, delivery):
        self.start(OUTBOX, nodes=3)
        self.cluster.apply(self.definition("outbox", delivery=delivery, partitions=2,
                                           outbox={"table": "outbox"}))
        written, stop = [], threading.Event()

        def write():
            while not stop.wait(0.01):
                i = len(written) + 1
                # New topics keep appearing.
                topic = f"t{self.random.randrange(2 + min(i // 25, 18))}"
                self.db.sql(f"""BEGIN; {outbox_row(i, topic)};
                                DELETE FROM outbox WHERE id = {i}; COMMIT""")
                written.append(i)
        writer = threading.Thread(target=write)
        writer.start()
        try:
            for _ in range(4):
                self.wait_ours(len(written) + 20)
                self.cluster.restart_owner("shop/events/apply")
        finally:
            stop.set()
            writer.join()
        wait_until(lambda: set(event_ids(self.wait_ours(0))) == set(written), "all rows")
        records = self.wait_ours(0)
        self.assertEqual(sorted(event_ids(records)), written)
        by_key = collections.defaultdict(list)
        for record in records:
            by_key[record.topic, record.key].append(record)
        for ids in map(event_ids, by_key.values()):
            self.assertEqual(ids, sorted(ids))

    def test_outbox_survives_kill_9_with_transactions(self):
        self.crash_under_a_writer("transactions")

    def test_outbox_survives_kill_9_with_quick_delivery(self):
        self.crash_under_a_writer("quick")


if __name__ == "__main__":
    main()
