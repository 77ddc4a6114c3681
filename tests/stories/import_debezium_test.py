"""One connector.json goes to the real Debezium and, imported, to Synod."""

import json
import subprocess

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.kafka import (CONNECTORS, JSON_CONVERTER, THEIRS, KafkaStory,
                           assert_same_records, debezium_config)
from harness.mongodb import Mongodb

NOT_HONORED = {"differs", "unsupported", "unknown", "missing"}
TRANSFORMS = "org.apache.kafka.connect.transforms."
# Which row is the first or last of a snapshot depends on the order of tables.
SNAPSHOT_ORDER = [r"value\.source\.snapshot"]


def run_import(*args, stdin=b""):
    return subprocess.run([SYNODCTL, "config", "import-debezium", *map(str, args)],
                          input=stdin, capture_output=True, check=False)


def import_json(config, *flags):
    done = run_import("-", "-o", "json", *flags, stdin=json.dumps(
        {"name": "shop", "config": config}).encode())
    report = json.loads(done.stdout)
    assert done.returncode == (6 if report["summary"]["not_honored"] else 0), done
    return report


def statuses(report, wanted=NOT_HONORED):
    return {row["option"]: row["status"] for row in report["result"]
            if row["status"] in wanted}


def transform(alias, kind, **options):
    return {f"transforms.{alias}.{name.replace('_', '.')}": value
            for name, value in {"type": kind, **options}.items()}


class CommandLine(Story):
    CONNECTOR = {
        "connector.class": CONNECTORS["postgresql"], "topic.prefix": "shop",
        "database.hostname": "db1", "database.dbname": "crm",
        "database.user": "${env:PGUSER}", "database.password": "hunter2"}

    def test_short_report_and_exit_code(self):
        text = json.dumps({**self.CONNECTOR, "skipped.operations": "d"}, indent=1)
        windows = text.replace("\n", "\r\n").encode("utf-16")
        done = run_import("-", "--quiet", stdin=windows)
        self.assertEqual(done.returncode, 6)
        for name in b"database.user", b"skipped.operations", b"bootstrap.servers":
            self.assertIn(name, done.stderr)
            self.assertIn(b"#   " + name, done.stdout)

        done = run_import("-", "--brokers", "k1:9092", "--set", "database.user=cdc",
                          "--set", "skipped.operations=t", stdin=windows)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"synodctl secret set shop-db", done.stderr)
        self.assertNotIn(b"hunter2", done.stdout + done.stderr)
        subprocess.run([SYNODCTL, "config", "validate", "-"], input=done.stdout,
                       check=True, capture_output=True)

    def test_short_bad_input(self):
        for args, text in [([self.dir / "absent"], b"No such file"),
                           (["-", "--set", "x"], b"KEY=VALUE"),
                           (["-", "--worker", "-"], b"only one file")]:
            done = run_import(*args, stdin=json.dumps(self.CONNECTOR).encode())
            self.assertEqual((done.returncode, done.stdout), (2, b""))
            self.assertIn(text, done.stderr)

    def test_short_invalid_value_is_reported(self):
        report = import_json({**self.CONNECTOR, "database.user": "cdc",
                              "database.port": "70000"}, "--brokers", "k1:9092")
        self.assertEqual(statuses(report), {"(definition)": "unsupported"})


class BesideDebezium(KafkaStory):
    def options_of(self, plugin, prefix=""):
        """All options of a plugin, with their defaults if they have any."""
        def example(name):
            return name.replace("(d+)", "3").replace("([^.]+)", "MD5").replace("(.+)", "s")
        return {prefix + example(option["name"]): option["default_value"] or "x"
                for option in self.connect.ask("GET", f"/connector-plugins/{plugin}/config")}

    def assert_all_known(self, config):
        report = import_json(config)
        self.assertEqual(statuses(report, {"unknown"}), {})
        listed = [row["option"] for row in report["result"]]
        self.assertEqual({name: listed.count(name) for name in config},
                         dict.fromkeys(config, 1))

    def test_every_option_is_known(self):
        for connector in CONNECTORS.values():
            options = self.options_of(connector)
            self.assertGreater(len(options), 100)
            self.assert_all_known({**options, "connector.class": connector})
        for plugin in self.connect.ask("GET", "/connector-plugins?connectorsOnly=false"):
            if plugin["type"] == "transformation":
                self.assert_all_known({
                    "connector.class": CONNECTORS["postgresql"], "transforms": "t",
                    **self.options_of(plugin["class"], "transforms.t."),
                    "transforms.t.type": plugin["class"]})

    def start_synod(self, config, *flags, not_honored=None):
        worker = self.dir / "worker.properties"
        worker.write_text(f"bootstrap.servers={self.broker.brokers}\n" + "".join(
            f"{part}.converter={JSON_CONVERTER}\n{part}.converter.schemas.enable=false\n"
            for part in ("key", "value")))
        report = import_json(config, "--worker", worker, *flags)
        self.assertEqual(statuses(report), not_honored or {})
        cluster = Cluster(self)
        for secret in report["summary"]["secrets"]:
            cluster.secret(secret["name"], config[secret["option"]])
        cluster.apply(report["summary"]["definition"])

    def compare(self, db, options, workload, counts, not_honored=None):
        """`counts` are the records after the snapshot and at the end."""
        config = debezium_config(db, "shop", options)
        self.connect.add("shop", config)
        self.broker.wait_records(counts[0], prefix=THEIRS)
        self.start_synod(config, not_honored=not_honored)
        self.broker.wait_records(counts[0], prefix="shop")
        db.sql(workload)
        assert_same_records(self.broker.wait_records(counts[1], prefix=THEIRS),
                            self.broker.wait_records(counts[1], prefix="shop"),
                            SNAPSHOT_ORDER, by_key=True)

    def test_tables_and_columns(self):
        db = Postgres(self).database("crm")
        db.sql("""
            CREATE TABLE "Customer" (id int PRIMARY KEY, name text, card text,
                                     email text, pin text, total numeric(8,2));
            ALTER TABLE "Customer" REPLICA IDENTITY FULL;
            CREATE TABLE item (id int PRIMARY KEY, data bytea);
            CREATE TABLE secret (id int PRIMARY KEY);
            CREATE SCHEMA sales;
            CREATE TABLE sales.order_1 (id int PRIMARY KEY, pin text, day date);
            INSERT INTO "Customer" VALUES (1, 'Jürgen', '4111', 'j@x.org', '12', 1.5);
            INSERT INTO item VALUES (1, '\\xcafe'); INSERT INTO secret VALUES (1);
            INSERT INTO sales.order_1 VALUES (1, '34', '2026-01-02')""")
        hashed = "column.mask.hash.v2.SHA-256.with.salt.it's"
        self.compare(db, {
            "database.password": "hunter2",
            "table.include.list": r"public\.(customer|item),public.log_.*,sales.order_.*",
            "column.exclude.list": r".*\.pin",
            "column.truncate.to.3.chars": "public.customer.name",
            "column.mask.with.5.chars": "public.customer.card",
            hashed: "public.customer.email",
            "decimal.handling.mode": "string", "binary.handling.mode": "hex",
            "time.precision.mode": "isostring", "skipped.operations": "none",
        }, """
            INSERT INTO secret VALUES (2); INSERT INTO "Customer" (id) VALUES (2);
            UPDATE "Customer" SET name = 'Al' WHERE id = 1;
            DELETE FROM "Customer" WHERE id = 1;
            UPDATE sales.order_1 SET pin = '56'; TRUNCATE item""",
            (3, 9), {hashed: "differs"})

    def test_transforms_on_mariadb(self):
        db = Mariadb(self).database("crm")
        db.sql("""
            CREATE TABLE item (id int PRIMARY KEY, name varchar(20));
            CREATE TABLE part (id int PRIMARY KEY, code int NOT NULL);
            CREATE TABLE audit_log (id int PRIMARY KEY);
            INSERT INTO item VALUES (1, 'a'); INSERT INTO part VALUES (1, 7)""")
        self.compare(db, {
            "table.exclude.list": "crm.audit_.*", "include.schema.changes": "false",
            "message.key.columns": "crm.part:code",
            "value.converter": JSON_CONVERTER,
            "topic.creation.default.partitions": "2",
            "topic.creation.default.replication.factor": "-1",
            "topic.creation.default.cleanup.policy": "compact",
            "transforms": "unwrap,route,team",
            **transform("unwrap", "io.debezium.transforms.ExtractNewRecordState",
                        add_fields="op,table", delete_tombstone_handling_mode="rewrite"),
            **transform("route", TRANSFORMS + "RegexRouter", regex=r"(\w+)\.crm\.(.*)",
                        replacement="$1-$2", predicate="part", negate="true"),
            **transform("team", TRANSFORMS + "InsertHeader", header="team",
                        value_literal="sales"),
            "predicates": "part", "predicates.part.pattern": r".*\.(part)",
            "predicates.part.type": TRANSFORMS + "predicates.TopicNameMatches",
        }, """
            INSERT INTO audit_log VALUES (1); INSERT INTO item VALUES (2, 'b'), (3, 'c');
            DELETE FROM item WHERE id = 1; INSERT INTO part VALUES (2, 8)""", (2, 6))
        self.assertEqual(self.broker.topics("shop"), ["shop-item", "shop.crm.part"])
        self.assertEqual(self.broker.topic_config("shop-item")["cleanup.policy"], "compact")

    def test_two_databases(self):
        server = Mariadb(self)
        for name in "crm", "erp", "other":
            db = server.database(name)
            db.sql("CREATE TABLE Item (id int PRIMARY KEY); INSERT INTO Item VALUES (1)")
        self.start_synod(debezium_config(db, "shop", {
            "database.include.list": "crm,erp", "table.include.list": r".*\.item"}))
        self.broker.wait_records(2, "shop.crm.Item", "shop.erp.Item")
        db.sql("ALTER TABLE erp.Item ADD name text; INSERT INTO erp.Item VALUES (2, 'b')")
        self.wait_equal(lambda: sum(b"ADD name" in record.value
                                    for record in self.broker.read("shop")), 1)
        self.assertEqual(self.broker.topics("shop."), ["shop.crm.Item", "shop.erp.Item"])

    def test_mongodb(self):
        server = Mongodb(self)
        for name in "item", "audit":
            server.database("crm")[name].insert_one({"_id": 1})
        self.start_synod({
            "connector.class": "io.debezium.connector.mongodb.MongoDbConnector",
            "mongodb.connection.string": server.uri, "topic.prefix": "shop",
            "collection.include.list": "crm.i.*"})
        [record] = self.broker.wait_records(1, "shop.crm.item")
        self.assertEqual(json.loads(json.loads(record.value)["after"]), {"_id": 1})
        self.assertEqual(self.broker.topics("shop"), ["shop.crm.item"])

    def test_outbox(self):
        db = Postgres(self).database("crm")
        db.sql("""
            CREATE TABLE outbox (id int PRIMARY KEY, kind text NOT NULL,
                                 aggregateid text NOT NULL, type text, payload jsonb);
            CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)""")
        self.compare(db, {
            "key.converter": "org.apache.kafka.connect.json.JsonConverter",
            "transforms": "box", "predicates": "box",
            **transform("box", "io.debezium.transforms.outbox.EventRouter",
                        predicate="box", route_by_field="kind",
                        route_topic_replacement="shop.events.${routedByValue}",
                        table_expand_json_payload="true",
                        table_fields_additional_placement="type:header:eventType"),
            "predicates.box.pattern": r"shop\.public\.outbox",
            "predicates.box.type": TRANSFORMS + "predicates.TopicNameMatches",
        }, """
            INSERT INTO outbox VALUES (1, 'order', '7', 'placed', '{"n": 2}');
            DELETE FROM outbox; INSERT INTO item VALUES (2)""", (1, 3))

    def test_short_taking_over(self):
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        config = debezium_config(db, "shop")
        self.connect.add("shop", config, topic_prefix="")
        self.broker.wait_records(1, "shop.public.item")
        db.sql("INSERT INTO item VALUES (2)")
        self.broker.wait_records(2, "shop.public.item")
        offsets = self.dir / "offsets.json"
        offsets.write_text(json.dumps(self.connect.stop("shop")))
        wait_until(lambda: db.value("SELECT active FROM pg_replication_slots") == "f")
        db.sql("INSERT INTO item VALUES (3)")
        self.start_synod(config, "--offsets", offsets)

        def events():
            values = [json.loads(r.value) for r in self.broker.read("shop.public.item")]
            return sorted({(value["after"]["id"], value["op"]) for value in values})
        self.wait_equal(events, [(1, "r"), (2, "c"), (3, "c")])


if __name__ == "__main__":
    main()
