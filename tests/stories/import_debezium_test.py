"""One connector.json goes to the real Debezium and, imported, to Synod."""

import base64
import json
import re
import subprocess

from harness import BUILD, Cluster, Mariadb, Postgres, Story, main, wait_until
from harness.cluster import SYNODCTL
from harness.kafka import (CONNECTORS, JSON_CONVERTER, THEIRS, KafkaStory,
                           assert_same_records, debezium_config)
from harness.mongodb import Mongodb

NOT_HONORED = {"differs", "unsupported", "unknown", "missing"}
TRANSFORMS = "org.apache.kafka.connect.transforms."
EMIT = "SELECT pg_logical_emit_message"
UNWRAP = "io.debezium.transforms.ExtractNewRecordState"
WITH_SCHEMAS = {"key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER}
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


def status(cluster):
    return " ".join(cluster.run("status").stdout.split())


def transform(alias, kind, **options):
    return {f"transforms.{alias}.{name.replace('_', '.')}": value
            for name, value in {"type": kind, **options}.items()}


def chain(*steps):
    """Each step is a class and its options. `on` restricts it to a table."""
    config, predicates = {}, []
    for i, (kind, options) in enumerate(steps):
        options = dict(options)
        if "on" in options:
            predicates.append(options.setdefault("predicate", f"p{i}"))
            config[f"predicates.p{i}.type"] = TRANSFORMS + "predicates.TopicNameMatches"
            config[f"predicates.p{i}.pattern"] = r"shop\.public\." + options.pop("on")
        config.update(transform(
            f"t{i}", kind if "." in kind else TRANSFORMS + kind, **options))
    return {**config, "predicates": ",".join(predicates),
            "transforms": ",".join(f"t{i}" for i in range(len(steps)))}


class Pgvector(Postgres):
    PREFIX = BUILD.parent / "pgvector"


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
        return cluster

    def compare(self, db, options, workload, counts, not_honored=None):
        """`counts` are the records after the snapshot and at the end."""
        config = debezium_config(db, "shop", options)
        self.connect.add("shop", config)
        self.broker.wait_records(counts[0], prefix=THEIRS)
        cluster = self.start_synod(config, not_honored=not_honored)
        self.broker.wait_records(counts[0], prefix="shop")
        db.sql(workload)
        assert_same_records(self.broker.wait_records(counts[1], prefix=THEIRS),
                            self.broker.wait_records(counts[1], prefix="shop"),
                            SNAPSHOT_ORDER, by_key=True)
        return cluster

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

    def test_fields_are_selected_and_masked(self):
        db = Postgres(self).database("crm")
        db.sql("""
            CREATE TABLE item (id serial PRIMARY KEY, name text DEFAULT 'x', pin int,
                               card text, tags int[], ok bool, f real, gone text);
            CREATE TABLE part (id int PRIMARY KEY, code text NOT NULL, n numeric, z int);
            INSERT INTO item VALUES (1, 'Jü"', 7, '4111', '{1}', true, 1.5, 'g');
            INSERT INTO part VALUES (1, 'a', 1.5, 0)""")
        self.compare(db, {**WITH_SCHEMAS, **chain(
            ("ExtractField$Key", dict(field="id", on="item")),
            (UNWRAP, dict(add_fields="op", delete_tombstone_handling_mode="rewrite")),
            ("ReplaceField$Value", dict(exclude="gone", renames="name:title,n:amount")),
            ("ReplaceField$Value", dict(include="amount, code,id", on="part")),
            ("MaskField$Value", dict(fields="pin,tags,ok,f,title,absent")),
            ("MaskField$Value", dict(fields="card", replacement="****")),
            ("InsertField$Value", dict(static_field="site!", static_value="1.50",
                                       topic_field="from")),
            ("ValueToKey", dict(fields="code,site", on="part")),
            ("Cast$Key", dict(spec="string", on="item")),
            ("RegexRouter", dict(regex=r"shop\.public\.(.*)", replacement="shop-$1")),
        )}, """
            INSERT INTO item (id, name) VALUES (2, NULL); DELETE FROM item WHERE id = 1;
            UPDATE item SET id = 3; UPDATE part SET code = 'b'""", (2, 7))

    def test_fields_of_the_envelope(self):
        db = Postgres(self).database("crm")
        for table in "item", "part":
            db.sql(f"CREATE TABLE {table} (id int PRIMARY KEY, n int);"
                   f"INSERT INTO {table} VALUES (1, 2)")
        self.compare(db, {
            "key.converter": "org.apache.kafka.connect.storage.StringConverter",
            **chain(("ExtractField$Key", dict(field="id")),
                    ("ReplaceField$Value", dict(exclude="source,transaction")),
                    ("ExtractField$Value", dict(field="after.n", on="part",
                                                field_syntax_version="V2")))
        }, "DELETE FROM item; DELETE FROM part", (2, 6))

    def test_casts(self):
        types = "boolean int8 int16 int32 INT64 float32 float64 string".split()
        columns = {
            "bigint DEFAULT 300": ["-5000000129", "0", "9223372036854775807"],
            "real": ["0.1", "-1e20", "NaN"], "float8": ["1e300", "-300.9", "1e-5"],
            "numeric(30,8)": ["-12345678901234567890.5", "0", "0.00000012"],
            "text": ["12", "-128", "+7"], "bool": ["t", "f", "t"],
            "date": ["2026-02-28", "1960-01-01", "1970-01-01"],
            "time(3)": ["01:02:03.4", "00:00", "23:59:59"],
            "timestamp(3)": ["2026-01-02 03:04:05.678", "2026-01-02", "1969-01-01 01:00"]}
        cells = [(f"c{i}_{to.lower()}", native, to)
                 for i, native in enumerate(columns) for to in types
                 # Java 17 prints these numbers with a needless digit.
                 if (native, to) != ("timestamp(3)", "float32")]
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id int PRIMARY KEY, data bytea, %s)" % ", ".join(
            f"{name} {native}" for name, native, _ in cells))
        db.sql("INSERT INTO item (id) VALUES (9)")
        spec = "data:string," + ",".join(f"{name}:{to}" for name, _, to in cells)
        self.compare(db, {
            **WITH_SCHEMAS, "time.precision.mode": "connect",
            **chain((UNWRAP, {}), ("Cast$Value", dict(spec=spec)))
        }, "".join(f"INSERT INTO item VALUES ({i}, 'ab', %s);" % ", ".join(
            f"'{columns[native][i]}'" for _, native, _ in cells) for i in range(3)), (1, 4))

    def test_timestamps(self):
        pattern = "yyyy-MM-dd'T'HH:mm:ss.SSSXXX"
        columns = {
            "bigint DEFAULT 5": ["1767225599123456", "-1500", "-62135596800000000"],
            "date": ["2024-02-29", "1582-10-01", "9999-12-31"],
            "time(3)": ["01:02:03.4", "00:00", "23:59:59"],
            "timestamp(3)": ["2000-03-01", "1900-02-28 23:59:59.999", "1969-12-31 01:00"],
            "text": ["2026-01-02T03:04:05.123456Z", "1500-02-29T00:00:00.0-05:30 x",
                     "2026-14-32T25:00:00.000+01:00"]}
        cells = [(f"c{i}_{to.lower()}", native, to) for i, native in enumerate(columns)
                 for to in ("string", "unix", "Date", "Time", "Timestamp")]
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id bigint PRIMARY KEY, %s)" % ", ".join(
            f"{name} {native}" for name, native, _ in cells))
        db.sql("INSERT INTO item (id) VALUES (9)")
        self.compare(db, {**WITH_SCHEMAS, "time.precision.mode": "connect", **chain(
            (UNWRAP, {}), ("ExtractField$Key", dict(field="id")),
            *[("TimestampConverter$Key", dict(target_type=to, unix_precision="seconds",
                                              format="yyyyMMddHHmmssZ 'o''clock'"))
              for to in ("string", "unix", "string")],
            *[("TimestampConverter$Value", dict(
                field=name, target_type=to, format=pattern, unix_precision="microseconds"))
              for name, _, to in cells])
        }, "".join(f"INSERT INTO item VALUES ({i}, %s);" % ", ".join(
            f"'{columns[native][i]}'" for _, native, _ in cells) for i in range(3)), (1, 4))

    def test_plan_checks_transforms_and_their_keys(self):
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id int PRIMARY KEY, code text)")
        self.broker.produce("shop.public.item", "abc", "{}")
        cluster = Cluster(self)
        by_code = [{"key_from": "code"}, {"part": "key", "extract": "code"}]
        for transforms, is_accepted, text in [
                (by_code, True, "outside the primary key"),
                (by_code + [{"mask": "pin"}], True, "entry 3 matches no field"),
                (by_code[:1], False, "keys in a different format"),
                (by_code[1:], False, "field 'code' does not exist")]:
            done = cluster.plan(self.definition(
                db, "item", format="row", key_encoding="string", transforms=transforms))
            self.assertIn(text, " ".join((done.stdout + done.stderr).split()))
            self.assertEqual(done.returncode == 0, is_accepted, done)

    def definition(self, db, tables, **options):
        return (f"synod: 1\nconnections:\n  db: {db.connection()}\n"
                f"  shop: {self.broker.connection(**options)}\n"
                f"syncs:\n  s: {{ from: db, to: shop, tables: [{tables}] }}\n")

    def partitioned(self):
        db = Postgres(self).database("crm")
        db.sql("""
            CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1);
            CREATE TABLE sale (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
            CREATE TABLE sale_1 PARTITION OF sale FOR VALUES FROM (0) TO (10);
            CREATE TABLE sale_2 PARTITION OF sale FOR VALUES FROM (10) TO (20);
            INSERT INTO sale VALUES (1, 1), (11, 1)""")
        return db

    def test_partitions(self):
        db = self.partitioned()
        cluster = self.compare(db, {
            "table.whitelist": "public.item",  # It has no effect.
            "table.exclude.list": "public.sale"}, """
            INSERT INTO sale VALUES (2, 2); UPDATE sale SET n = 3 WHERE id = 11;
            UPDATE sale SET id = 12 WHERE id = 1""", (3, 8))
        db.sql("""CREATE TABLE sale_3 PARTITION OF sale FOR VALUES FROM (20) TO (30);
                  INSERT INTO sale VALUES (21, 1); DROP TABLE sale_1;
                  INSERT INTO sale VALUES (13, 1)""")
        self.broker.wait_records(1, "shop.public.sale_3")
        self.broker.wait_records(4, "shop.public.sale_2")
        wait_until(lambda: "sale_1" not in str(cluster.ctl("sync", "show", "shop")["summary"]["tables"]),
                   "the dropped partition to leave", 90)
        cluster.wait_running()

    def test_partition_and_its_root_are_refused(self):
        done = Cluster(self).plan(self.definition(self.partitioned(), "sale, sale_1"))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("a partition of public.sale",
                      " ".join((done.stdout + done.stderr).split()))

    def test_heartbeat_query(self):
        db = Postgres(self).database("crm")
        self.check_heartbeat_query(db, "shop.public.beat")

    def test_heartbeat_query_on_mariadb(self):
        self.check_heartbeat_query(Mariadb(self).database("crm"), "shop.crm.beat")

    def check_heartbeat_query(self, db, topic):
        db.sql("CREATE TABLE beat (id int PRIMARY KEY, n int); INSERT INTO beat VALUES (1, 0)")
        cluster = self.start_synod(debezium_config(db, "shop", {
            "heartbeat.interval.ms": "100",
            "heartbeat.action.query": "SELECT * FROM later;\nUPDATE beat SET n = n + 1;"}))
        wait_until(lambda: "heartbeat_query failed" in status(cluster), "the warning")
        self.assertIn("later", status(cluster))
        self.assertNotIn("not replicating", status(cluster))
        self.assertIn("heartbeat_query_failed", cluster.logs())
        self.broker.wait_records(1, topic)
        db.sql("CREATE TABLE later (id int PRIMARY KEY)")
        counts = [json.loads(record.value)["after"]["n"]
                  for record in self.broker.wait_records(5, topic)]
        self.assertEqual(counts[:5], [0, 1, 2, 3, 4])
        wait_until(lambda: "heartbeat_query" not in status(cluster), "the warning to end")

    def test_unknown_types(self):
        scalars = """spot stretch int4multirange tsquery jsonpath pg_lsn xid xid8 tid
            regclass interval money xml point box line lseg path polygon circle bit(3)
            varbit name "char" amount place size tsvector macaddr8 tstzrange isbn ean13
            cube ltree lquery oid timetz""".split()
        columns = [f'"{name.replace(chr(34), "")}{suffix}" {name}{suffix}'
                   for name in scalars for suffix in ("", "[]")]
        db = Postgres(self).database("crm")
        db.sql(f"""
            CREATE EXTENSION isn; CREATE EXTENSION cube; CREATE EXTENSION ltree;
            CREATE TYPE spot AS (n int); CREATE TYPE size AS ENUM ('s');
            CREATE TYPE stretch AS RANGE (subtype = float8);
            CREATE DOMAIN amount AS int; CREATE DOMAIN place AS spot;
            CREATE TABLE item (id int PRIMARY KEY, {", ".join(columns)});
            INSERT INTO item VALUES (1, '(1)')""")
        self.compare(db, WITH_SCHEMAS, "UPDATE item SET spot = '(2)'; DELETE FROM item", (1, 4))

    def with_extension(self, extension):
        db = (Pgvector if extension == "vector" else Postgres)(self).database("crm")
        if db.value("SELECT count(*) FROM pg_available_extensions "
                    f"WHERE name = '{extension}'") == "0":
            self.skipTest(f"PostgreSQL lacks the extension {extension}")
        db.sql(f"CREATE EXTENSION {extension}")
        return db

    def compare_unchanged(self, extension, values):
        db = self.with_extension(extension)
        db.sql(f"CREATE TABLE item AS SELECT 1 id, 0 n, {values} FROM generate_series(1, 3000) i;"
               "ALTER TABLE item ADD PRIMARY KEY (id)")
        self.compare(db, {"table.include.list": "public.item"}, "UPDATE item SET n = 1", (1, 2))

    def test_unchanged_geometry(self):
        line = "ST_MakeLine(ST_Point(random(), random()))"
        self.compare_unchanged("postgis", f"{line} a, {line}::geography b")

    def test_unchanged_vector(self):
        self.compare_unchanged("vector", ", ".join(
            f"array_agg(i)::vector::{name} AS {name}"
            for name in ("vector", "halfvec", "sparsevec")))

    def compare_extension(self, extension, columns):
        db = self.with_extension(extension)
        values = ", ".join(f"'{value}'" for value in columns.values())
        db.sql("CREATE TABLE item (id int PRIMARY KEY, %s);"
               % ", ".join(f"c{i} {native}" for i, native in enumerate(columns)))
        db.sql(f"INSERT INTO item VALUES (1, {values})")
        return self.compare(
            db, {**WITH_SCHEMAS, "table.include.list": "public.item"},
            f"INSERT INTO item VALUES (2, {values}); DELETE FROM item WHERE id = 1", (1, 4))

    def test_postgis(self):
        self.compare_extension("postgis", {
            "geometry": "LINESTRING Z(1 2 3,4 5 6)", "geography NOT NULL": "POINT(1 2)",
            "geometry(Point,4326) NOT NULL": "SRID=4326;POINT(1 2)",
            "geometry DEFAULT 'POINT(0 0)'": "POLYGON EMPTY", "geography[]": "{POINT(1 2)}",
            "geometry[]": "{POINT(1 2):NULL:SRID=3857;POINT(1 3)}", "box2d": "BOX(0 0,1 1)"})

    def test_pgvector(self):
        many = ",".join(f"{i * i}:{i}" for i in range(1, 15))
        self.compare_extension("vector", {
            "vector(3)": "[0.1,1e20,-1e-5]", "halfvec": "[0.1,2]", "sparsevec(3)": "{}/3",
            "sparsevec": "{1:0.1,17:2,3:4,40:1}/50", "sparsevec(200)": "{%s}/200" % many,
            "sparsevec(9)": "{1:1,4:1,6:1}/9", "vector[]": '{"[1,2]"}',
            "halfvec[]": '{"[1,2]"}', "sparsevec[]": '{"{1:1}/2"}'})

    def test_rare_arrays(self):
        cluster = self.compare_extension("isn", {
            "box[]": "{(1,1),(0,0);(2,2),(0,0)}", "bit(3)[]": "{101}", "bit[]": "{1}",
            "isbn[]": "{978-0-393-04002-9}", "tsvector[]": "{a b,c:1}"})
        done = cluster.plan((self.dir / "definition.yaml").read_text())
        self.assertIn("in c0, c1, c2: values are always emitted as null",
                      " ".join(done.stdout.split()))

    def compare_messages(self, options, count):
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        config = debezium_config(db, "shop", {**WITH_SCHEMAS, **options})
        self.connect.add("shop", config)
        self.broker.wait_records(1, THEIRS + "shop.public.item")
        self.start_synod(config)
        self.broker.wait_records(1, "shop.public.item")
        db.sql(f"""{EMIT}(true, 'box', 'ü'); INSERT INTO item VALUES (2);
                   {EMIT}(true, 'boxes', 'x'); {EMIT}(true, 'Box', '\\x00ff'::bytea);
                   INSERT INTO item VALUES (3); {EMIT}(true, 'box', '')""")
        db.sql(f"BEGIN; {EMIT}(true, 'box', 'x'); {EMIT}(false, 'audit', 'a'); ROLLBACK")
        db.sql(f"{EMIT}(true, 'box', 'alone')")
        topics = "shop.public.item", "shop.message"
        # Debezium gives a nontransactional message the time of the last commit.
        assert_same_records(
            self.broker.wait_records(count, *(THEIRS + topic for topic in topics)),
            self.broker.wait_records(count, *topics), [r"value\.source\.ts_.s"])

    def test_messages_in_transactions(self):
        self.compare_messages({"message.prefix.include.list": "box,au.*",
                               "provide.transaction.metadata": "true"}, 8)
        self.assertEqual([json.loads(record.value)["payload"]["event_count"] for record in
                          self.broker.wait_records(4, "shop.transaction")], [None, 5, None, 1])

    def test_messages_beside_flat_rows(self):
        self.compare_messages({"message.prefix.exclude.list": "synod,audit",
                               "binary.handling.mode": "hex", **chain((UNWRAP, {}))}, 8)

    def test_messages_arrive_once(self):
        db = Postgres(self).database("crm")
        db.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (0)")
        cluster = self.start_synod(debezium_config(
            db, "shop", {"provide.transaction.metadata": "true"}))
        self.broker.wait_records(1, "shop.public.item")
        sent, n_rows = [], 1
        # The larger transactions need several log entries.
        for turn, (n, size, rows) in enumerate(
                [(3, 9, 1), (400, 50000, 0), (3, 9, 0), (9000, 99, 1), (400, 50000, 1)]):
            db.sql(f"""DO $$ BEGIN PERFORM pg_logical_emit_message(false, 'a', '{turn}');
                FOR i IN 0..{n - 1} LOOP
                  INSERT INTO item SELECT {n_rows} + i LIMIT {rows};
                  PERFORM pg_logical_emit_message(true, 'a', rpad('{turn}.' || i, {size}));
                END LOOP; END $$""")
            sent += [str(turn), *(f"{turn}.{i}" for i in range(n))]
            n_rows += n * rows
            cluster.restart_owner("shop-db/capture")
        db.sql(f"{EMIT}(true, 'huge', repeat('x', 3000000)); {EMIT}(true, 'a', 'end')")
        wait_until(lambda: "prefix 'huge'" in status(cluster), "the error")
        cluster.apply(re.sub(r"( *)message_topic:", r"\1message_exclude: huge\n\g<0>",
                             (self.dir / "definition.yaml").read_text()))
        self.assertEqual(
            [base64.b64decode(json.loads(record.value)["message"]["content"]).decode().strip()
             for record in self.broker.wait_records(len(sent) + 1, "shop.message")],
            sent + ["end"])
        self.assertEqual([json.loads(record.value)["after"]["id"] for record in
                          self.broker.read("shop.public.item")], list(range(n_rows)))

    def test_listed_table_is_created_later(self):
        self.check_later_table(Postgres(self).database("crm"), "public")

    def test_listed_table_is_created_later_on_mariadb(self):
        self.check_later_table(Mariadb(self).database("crm"), "crm")

    def check_later_table(self, db, schema):
        db.sql("CREATE TABLE item (id int PRIMARY KEY); INSERT INTO item VALUES (1)")
        cluster = self.start_synod(debezium_config(db, "shop", {
            "table.include.list": f"{schema}.item,{schema}.later,{schema}.never",
            "column.mask.with.3.chars": f"{schema}.later.card", "snapshot.mode": "no_data"}))
        db.sql("""CREATE TABLE Later (id int PRIMARY KEY, card text);
                  INSERT INTO Later VALUES (1, '4111')""")
        wait_until(lambda: "without its earlier changes" in cluster.run("events").stdout,
                   "the table to be added", 90)
        db.sql("INSERT INTO Later VALUES (2, '5500')")
        rows = [json.loads(record.value)["after"]
                for record in self.broker.wait_records(2, prefix="shop.")]
        self.assertEqual({row["id"]: row["card"] for row in rows}, {1: "***", 2: "***"})
        done = cluster.plan((self.dir / "definition.yaml").read_text())
        self.assertIn("never: it does not exist", " ".join(done.stdout.split()))
        self.assertNotRegex(done.stdout, r"(?m)^ *[-+~] ")

    def test_old_heartbeat_prefix_is_ignored(self):
        db = self.partitioned()
        config = debezium_config(db, "shop", {
            "heartbeat.interval.ms": "100", "heartbeat.topics.prefix": "old"})
        self.connect.add("shop", config)
        self.start_synod(config)
        for prefix in THEIRS, "":
            self.broker.wait_records(1, prefix + "__debezium-heartbeat.shop")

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
        self.take_over("CREATE TABLE item (id int PRIMARY KEY)", {})

    def test_taking_over_a_partition_with_plain_keys(self):
        self.take_over("""
            CREATE TABLE whole (id int PRIMARY KEY) PARTITION BY RANGE (id);
            CREATE TABLE item PARTITION OF whole DEFAULT""",
            chain(("ExtractField$Key", dict(field="id"))))

    def take_over(self, schema, options):
        db = Postgres(self).database("crm")
        db.sql(f"{schema}; INSERT INTO item VALUES (1)")
        config = debezium_config(db, "shop", options)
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
