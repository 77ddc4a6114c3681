"""Customers go both ways between an API, PostgreSQL and MariaDB, and on to Kafka, a search
index and DuckDB, with conflicts, a migration and kill -9."""

import json
import random
import subprocess

from chains_test import define
from harness import BUILD, SEED, Cluster, Mariadb, Postgres, main, wait_until
from harness.kafka import KafkaStory
from harness.search import SearchServer
from overwrite_api_test import TABLE, People

CUSTOMER = "CREATE TABLE customer (id varchar(20) {} PRIMARY KEY, login varchar(20), name varchar(40))"
TOPIC = "erp.public.customer"
DUCKDB = BUILD.parent / "duckdb"


class Topology(KafkaStory):
    def setUp(self):
        super().setUp()
        self.api, self.search = People(self), SearchServer.shared("opensearch")
        self.erp, self.shop = Postgres(self).database("erp"), Mariadb(self).database("shop")
        self.erp.sql(CUSTOMER.format("") + "; ALTER TABLE customer REPLICA IDENTITY FULL")
        self.shop.sql(CUSTOMER.format("CHARACTER SET utf8mb4 COLLATE utf8mb4_nopad_bin"))
        self.cluster = Cluster(self, 3)
        self.connections = {
            "crm": json.dumps({"type": "http", "url": self.api.url, "tables": {"customer": TABLE}}),
            "erp": self.erp, "shop": self.shop, "bus": self.broker.connection(prefix="erp"),
            "index": f"{{ type: opensearch, url: '{self.search.url}' }}",
            "mart": f"{{ type: duckdb, path: {self.dir}/mart.duckdb, every: 1s, "
                    f"library: {DUCKDB}/lib/libduckdb.so }}"}

    def apply(self, **syncs):
        self.cluster.apply(define(self.connections, **{
            name: f"{text}, tables: [customer]" for name, text in syncs.items()}))

    def replay_topic(self):
        """Each event must continue from the one before, so none is missing or repeated."""
        names = {}
        for record in self.broker.read(TOPIC):
            if record.value:
                event = json.loads(record.value)
                key = (event["after"] or event["before"])["id"]
                was = names.pop(key, None)
                if event["op"] != "r":
                    self.assertEqual(event["before"] and event["before"]["name"], was, event)
                if event["after"]:
                    names[key] = event["after"]["name"]
        return names

    def read_mart(self, column):
        done = subprocess.run(
            [DUCKDB / "bin/duckdb", "-readonly", "-csv", "-noheader", self.dir / "mart.duckdb",
             f"SELECT id, {column} FROM customer WHERE NOT _synod_deleted"],
            text=True, capture_output=True, check=False)
        return dict(line.split(",") for line in done.stdout.split())

    def expect_equal(self, count):
        def check():
            names = dict(self.erp.sql("SELECT id, name FROM customer"))
            self.assertEqual(len(names), count)
            self.assertEqual(dict(self.shop.sql("SELECT id, name FROM customer")), names)
            self.assertEqual(self.api.names(), names)
            self.assertEqual(self.read_mart("name"), names)
            self.assertEqual({key: row["name"] for key, row in
                              self.search.search("customer").items()}, names)
            self.assertEqual(self.replay_topic(), names)
            return True
        wait_until(check, "all systems to be equal")

    def write_everywhere(self, rng, turn):
        for i in range(10):
            key = f"c{rng.randrange(5)}"
            self.api.add(key, f"crm{turn}.{i}")
            for db in self.erp, self.shop:
                db.sql(f"UPDATE customer SET name = '{db.name}{turn}.{i}' WHERE id = '{key}'")
        self.shop.sql(f"INSERT INTO customer (id, login, name) VALUES ('s{turn}', 's{turn}', 'new')")

    def test_customers(self):
        rng = random.Random(SEED)
        for i in range(6):
            self.api.add(f"c{i}", "first")
        self.apply(sales="between: [erp, crm]", web="between: [erp, shop]")
        self.apply(events="from: erp, to: [bus, index]", reports="from: shop, to: mart")
        self.expect_equal(6)
        for turn, task in enumerate(("erp/capture", "web/erp/apply", "events/bus/apply")):
            self.write_everywhere(rng, turn)
            self.cluster.restart_owner(task)
            if turn == 1:
                for db in self.erp, self.shop:
                    db.sql("ALTER TABLE customer ADD tier int")
        self.shop.sql("DELETE FROM customer WHERE id = 'c5'")
        self.expect_equal(8)
        self.erp.sql("UPDATE customer SET tier = 3 WHERE id = 's0'")
        self.wait_equal(lambda: self.read_mart("tier").get("s0"), "3")
        self.assertTrue(self.cluster.ctl("conflict", "list", "--all")["result"])
        # A change that circled would appear between two that cross all syncs.
        for count, key in (9, "y"), (10, "z"):
            self.api.add(key, "last")
            self.expect_equal(count)
        last = sorted(self.broker.read(TOPIC), key=lambda record: record.timestamp)[-2:]
        self.assertEqual([json.loads(record.key)["id"] for record in last], ["y", "z"])
        self.assertEqual(self.cluster.dead_letters(), [])
        self.expect_refusals()

    def expect_refusals(self):
        """Another file reaches the same index and topic under other names."""
        others = {"shop": self.shop, "far": self.connections["index"].replace("127.0.0.1", "127.1"),
                  "twin": self.broker.connection(topic="erp.public.{table}")}
        for name in "far", "twin":
            sync = f"from: shop, to: {name}, tables: [customer]"
            done = self.cluster.run("config", "plan", "-f", "-", stdin=define(others, more=sync))
            self.assertIn("two writers", done.stdout + done.stderr)


if __name__ == "__main__":
    main()
