"""The documented limits of single connectors, and of the import of a Debezium connector."""

import base64
import hmac
import json
import subprocess
import urllib.error
import urllib.request

from absent_test import FIELDS, LISTED, WRITTEN, People
from harness import (Cluster, Mariadb, MockApi, Postgres, Response, Sqlite, main, route,
                     wait_until)
from harness.cluster import SYNODCTL
from harness.kafka import KafkaStory
from harness.limits import MIB, LimitStory, definition, series
from slapd import ADMIN, PASSWORD, PEOPLE, Slapd
from soak.lab.server import launcher


def people(keys, size):
    """Returns a JSON array of `size` bytes."""
    records = [{"id": str(key), "name": "Ann " * (size // len(keys) // 4 - 15), "phone": ""}
               for key in keys]
    records[0]["name"] += "x" * (size - len(json.dumps(records)))
    return json.dumps(records).encode()


class Directory(MockApi):
    body = b"[]"

    @route("GET", "/people")
    def list_people(self, request):
        return Response(200, self.body, {"Content-Type": "application/json"})


class Connectors(LimitStory):
    def wait_letters(self, count, pattern):
        self.wait_equal(lambda: len(self.cluster.dead_letters()), count)
        self.assertRegex(json.dumps(self.cluster.dead_letters()), pattern)

    def replicate_to_api(self, keys):
        self.api, self.db = People(self), Sqlite(self, "db")
        self.api.records.clear()
        self.db.sql("CREATE TABLE people (id text NOT NULL PRIMARY KEY, name text, phone text);"
                    "INSERT INTO people VALUES " + ", ".join(
                        f"('{key}', 'Ann', '555')" for key in keys))
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"db": self.db, "api": {"type": "http", "url": self.api.url, "limit": "500/s",
                                    "tables": {"people": WRITTEN}}},
            s={"from": "db", "to": "api", "tables": ["people"]}))

    def n_records(self, **values):
        with self.api.lock:
            return sum(values.items() <= each.items() for each in self.api.records.values())

    def test_short_key_for_an_api(self):
        self.replicate_to_api(["a" * 400, "b" * 401])
        self.wait_equal(lambda: list(self.api.records), ["a" * 400])
        self.wait_letters(1, "400 bytes")
        self.db.sql("UPDATE people SET name = 'Bob'")
        self.wait_equal(lambda: self.n_records(name="Bob"), 1)
        self.db.sql("DELETE FROM people")
        self.wait_equal(self.n_records, 0)

    def hold_back(self, n_records, n_allowed):
        self.replicate_to_api(f"{key:03}" for key in range(n_records))
        self.wait_equal(self.n_records, n_records)
        self.db.sql(f"UPDATE people SET phone = NULL WHERE id < '{n_allowed:03}'")
        self.wait_equal(lambda: self.n_records(phone=None), n_allowed)
        self.db.sql(f"UPDATE people SET phone = NULL WHERE id = '{n_records - 1:03}'")
        self.wait_letters(1, "max_clears")
        self.db.sql(f"DELETE FROM people WHERE id < '{n_allowed:03}'")
        self.wait_equal(self.n_records, n_records - n_allowed)
        self.db.sql(f"DELETE FROM people WHERE id = '{n_allowed:03}'")
        self.wait_letters(2, "max_deletes")
        self.assertEqual(self.n_records(phone="555"), n_records - n_allowed)

    def test_clears_and_deletes_of_a_small_table(self):
        self.hold_back(50, 20)

    def test_clears_and_deletes_of_a_large_table(self):
        self.hold_back(600, 30)

    def replicate_from_api(self, table):
        self.api, self.db = Directory(self), Sqlite(self, "db")
        self.db.sql("CREATE TABLE people (id text NOT NULL PRIMARY KEY, name text, phone text)")
        self.cluster = Cluster(self, hooks=True)
        self.cluster.secret("hook", "key")
        self.cluster.apply(definition(
            {"db": self.db,
             "api": {"type": "http", "url": self.api.url, "tables": {"people": table}}},
            s={"from": "api", "to": "db", "tables": ["people"]}))

    def test_api_response(self):
        self.replicate_from_api(LISTED)
        self.api.body = people(range(2000), 16 * MIB)
        self.wait_count(self.db, "people", 2000)
        self.api.body = people(range(2001), 16 * MIB + 1)
        wait_until(lambda: "larger than 16 MiB" in self.cluster.run("status").stdout, "the error")
        self.wait_count(self.db, "people", 2000)

    def test_webhook_request(self):
        def post(body):
            request = urllib.request.Request(
                f"{self.cluster.hook_urls['n1']}/hook/api/people", body,
                {"X-Sign": hmac.new(b"key", body, "sha256").hexdigest()})
            try:
                with urllib.request.urlopen(request) as response:
                    return response.status
            except urllib.error.HTTPError as error:
                return error.code

        self.replicate_from_api({"fields": FIELDS, "webhook": {
            "take": "payload", "secret": "secret://hook", "header": "X-Sign"}})
        self.assertEqual(post(people(range(10_000, 20_001), MIB)), 413)
        self.assertLess(post(people(range(10_000), MIB)), 300)
        self.wait_count(self.db, "people", 10_000)

    def test_key_for_ldap(self):
        slapd, db = Slapd(self), Sqlite(self, "db")
        db.sql("CREATE TABLE staff (id text NOT NULL PRIMARY KEY, uid text, cn text, sn text);"
               f"INSERT INTO staff VALUES ('{'a' * 200}', 'ann', 'Ann', 'Lee'),"
               f" ('{'b' * 201}', 'bob', 'Bob', 'Roy')")
        self.cluster = Cluster(self)
        self.cluster.secret("ldap", PASSWORD)
        self.cluster.apply(definition(
            {"db": db, "ldap": {"type": "ldap", "url": slapd.url, "ca": str(slapd.ca),
                                "bind": ADMIN, "password": "secret://ldap", "base": PEOPLE,
                                "rdn": "uid"}},
            s={"from": "db", "to": "ldap", "tables": [{
                "db": "staff", "ldap": "inetOrgPerson", "fields": ["uid", "cn", "sn"],
                "key": {"db": "id", "ldap": "employeeNumber"}}]}))
        self.wait_letters(1, "200 bytes")
        self.wait_equal(lambda: list(slapd.search(PEOPLE, "(employeeNumber=*)")),
                        [f"uid=ann,{PEOPLE}"])

    def test_rows_in_one_message(self):
        def publish(keys):
            rows = [{"id": key, "sensor": f"hall-{key % 7}", "celsius": 21.5} for key in keys]
            return subprocess.run(
                ["mosquitto_pub", "-h", "127.0.0.1", "-p", str(port), "-q", "1", "-r", "-t",
                 "readings", "-s"], input=json.dumps(rows), text=True, capture_output=True,
                check=False).returncode == 0

        port, db = self.port(), Sqlite(self, "db")
        self.spawn("mosquitto", [*launcher("mosquitto"), "/usr/sbin/mosquitto", port],
                   cwd=self.dir)
        db.sql("CREATE TABLE reading (id integer PRIMARY KEY, sensor text, celsius real)")
        wait_until(lambda: publish([0]), "the broker")
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"plant": {"type": "mqtt", "host": "127.0.0.1", "port": port}, "db": db},
            s={"from": "plant", "to": "db", "tables": [{"plant": "readings", "db": "reading"}]}))
        self.assertTrue(publish(range(5000)))
        self.wait_count(db, "reading", 5000)
        self.assertTrue(publish(range(5000, 10_001)))
        self.wait_letters(1, "more than 5000 rows")
        self.wait_count(db, "reading", 5000)

    def test_prepared_transactions(self):
        def commit(name, first, n_mib):
            a.sql(f"XA START '{name}'; INSERT INTO scan SELECT seq, "
                  f"REPEAT(RANDOM_BYTES(1024), 64) FROM seq_{first}_to_{first + 16 * n_mib - 1};"
                  f"XA END '{name}'; XA PREPARE '{name}'; XA COMMIT '{name}'")

        a = Mariadb(self, innodb_log_file_size="256M").database("a")
        b = Sqlite(self, "b")
        a.sql("CREATE TABLE scan (id integer PRIMARY KEY, body longblob)")
        b.sql("CREATE TABLE scan (id integer PRIMARY KEY, body blob)")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b},
                                      s={"from": "a", "to": "b", "tables": ["scan"]}))
        commit("fits", 1, 255)
        self.wait_count(b, "scan", 16 * 255)
        self.assertNotIn("gap", self.cluster.run("events").stdout)
        commit("too-large", 10_000, 257)
        self.wait_count(b, "scan", 16 * 512)
        self.assertIn("gap", self.cluster.run("events").stdout)

    def remember_files(self, n_tables, n_files):
        def deliver(day):
            (self.dir / "new").write_text(f"id,total\n{day},{day}\n")
            (self.dir / "new").rename(inbox / f"t0-{day:04}.csv")

        def append(day, key):
            with open(inbox / f"t0-{day:04}.csv", "a", encoding="utf-8") as file:
                file.write(f"{key},0\n")

        inbox, db = self.dir / "inbox", Sqlite(self, "db")
        inbox.mkdir()
        names = [f"t{i}" for i in range(n_tables)]
        for name in names:
            db.sql(f"CREATE TABLE {name} (id integer PRIMARY KEY, total integer)")
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"inbox": {"type": "files", "path": str(inbox), "settle": "50ms"}, "db": db},
            s={"from": "inbox", "to": "db",
               "tables": [{"inbox": f"{name}-*.csv", "db": name} for name in names]}))
        for day in range(1, n_files + 1):
            deliver(day)
        self.wait_count(db, "t0", n_files)
        append(1, -1)
        self.wait_count(db, "t0", n_files + 1)
        self.assertEqual(self.cluster.dead_letters(), [])

        # The appended row has made file 1 new again, so file 2 is forgotten.
        deliver(n_files + 1)
        self.wait_count(db, "t0", n_files + 2)
        append(2, -2)
        self.wait_letters(1, f"older than the last {n_files} files read")
        self.wait_count(db, "t0", n_files + 2)
        (inbox / "t0-copy.csv").write_bytes((inbox / "t0-0002.csv").read_bytes())
        self.wait_count(db, "t0 WHERE id = -2", 1)

    def test_files_that_a_table_remembers(self):
        self.remember_files(7, 1024)

    def test_files_that_each_of_many_tables_remembers(self):
        self.remember_files(600, 16)


class Kafka(KafkaStory, LimitStory):
    def start(self, source=None, **options):
        self.db = Postgres(self).database("app")
        self.db.sql("CREATE TABLE orders (id integer PRIMARY KEY, tenant integer)")
        self.cluster = Cluster(self)
        self.define(source, **options)

    def define(self, source=None, **options):
        self.cluster.apply(definition(
            {"db": {**self.db.options(), **(source or {})},
             "events": json.loads(self.broker.connection(prefix="shop", **options))},
            s={"from": "db", "to": "events", "tables": ["orders"]}))

    def test_logical_decoding_message(self):
        def emit(prefix, size):
            """The prefix counts towards the size."""
            content = self.random.randbytes(size).hex()[:size - len(prefix)]
            self.db.sql(f"SELECT pg_logical_emit_message(true, '{prefix}', '{content}')")
            return content.encode()

        def wait_contents(count):
            return [base64.b64decode(json.loads(record.value)["message"]["content"])
                    for record in self.broker.wait_records(count, "shop.message")]

        source, topic = {"logical_messages": "capture"}, "{prefix}.message"
        self.broker.create_topic("shop.message", config={"max.message.bytes": 4 * MIB})
        self.start(source, message_topic=topic)
        sent = [emit("invoice", 2 * MIB)]
        self.assertTrue(wait_contents(1) == sent)
        emit("scan", 2 * MIB + 1)
        sent.append(emit("invoice", 100))
        wait_until(lambda: f"{2 * MIB + 1} bytes" in self.cluster.run("status").stdout, "the error")
        self.assertEqual(len(self.broker.read("shop.message")), 1)
        self.define(source, message_topic=topic, message_exclude="scan")
        self.assertTrue(wait_contents(2) == sent)

    def test_routed_topics(self):
        def write(first, n_tenants):
            self.db.sql(f"INSERT INTO orders SELECT i, i - {first} FROM {series(n_tenants, first)}")
            sent.extend((f"tenant.{i}", first + i) for i in range(n_tenants))
            wait_until(lambda: self.broker.count_offsets(f"tenant.{n_tenants - 1}"),
                       "the last topic", timeout=900)
            records = self.broker.wait_records(len(sent), prefix="tenant.")
            self.assertEqual(
                [(record.topic, json.loads(record.value)["after"]["id"]) for record in records],
                sorted(sent))

        def producer_epoch():
            """The broker raises it whenever the task connects."""
            return max(int.from_bytes(record.value[10:12], "big")
                       for record in self.broker.read("__transaction_state")
                       if record.key not in earlier_ids)

        # The cases share the broker, which keeps the transactional IDs of their clusters.
        earlier_ids = {record.key for record in self.broker.read("__transaction_state")}
        sent = []
        self.start(routes={"expression": "'tenant.' .. row.tenant"})
        write(0, 1)
        epoch = producer_epoch()
        write(10_000, 999)
        write(20_000, 1000)
        self.assertEqual(producer_epoch(), epoch)
        write(30_000, 1)
        self.assertGreater(producer_epoch(), epoch)
        self.assertEqual(self.cluster.dead_letters(), [])


class Import(LimitStory):
    CONFIG = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector",
              "database.hostname": "127.0.0.1", "database.user": "debezium",
              "database.dbname": "shop", "topic.prefix": "shop", "plugin.name": "pgoutput"}

    def run_import(self, options):
        return subprocess.run(
            [SYNODCTL, "config", "import-debezium", "-"], text=True, capture_output=True,
            input=json.dumps({**self.CONFIG, **options}), check=False)

    def test_short_names_in_an_imported_list(self):
        def tables(count):
            return self.run_import({"table.include.list": ",".join(
                f"tenant_{i:04}.orders" for i in range(count))})
        done = tables(2048)
        self.assertNotIn("use patterns", " ".join(done.stderr.split()))
        self.assertIn("tenant_2047.orders", done.stdout)
        self.assert_refused(tables(2049), "more than 2048 names")

    def test_short_imported_options(self):
        def options(count):
            return self.run_import({
                f"snapshot.select.statement.overrides.public.t{i}": f"SELECT * FROM t{i}"
                for i in range(count - len(self.CONFIG))})
        self.assertIn("syncs:", options(2000).stdout)
        self.assert_refused(options(2001), "more than 2000 options")


if __name__ == "__main__":
    main()
