"""The documented limits of single connectors, and of the import of a Debezium connector."""

import hmac
import json
import subprocess
import urllib.error
import urllib.request

from absent_test import FIELDS, LISTED, WRITTEN, People
from harness import Cluster, Mariadb, MockApi, Response, Sqlite, main, route, wait_until
from harness.cluster import SYNODCTL
from harness.limits import MIB, LimitStory, definition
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
