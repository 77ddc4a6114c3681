"""Syncs that are set up in the console without YAML (tests/page/wizard.mjs)."""

import json
import os
import shutil
import subprocess

from crm_erp_test import NetSuiteSide, SalesforceSide
from harness import SOURCE, Cluster, Mariadb, Postgres, Sqlite, Story, main
from harness.kafka import Broker
from harness.web import PROXIED_PAGE, page_url
from harness.zones import Network, ZonedCluster
from mocks.salesforce import Salesforce

PLAYWRIGHT = SOURCE / "build/playwright/node_modules"


class BrowserStory(Story):
    def setUp(self):
        if not (PLAYWRIGHT.exists() and shutil.which("chromium")):
            self.skipTest("Chromium or playwright-core is not installed")
        super().setUp()

    def browse(self, scenario, **given):
        created = self.cluster.ctl("token", "create", "ada", "--role", "admin")
        given.update(url=page_url(self.cluster, "n1"),
                     token=created["result"][0]["token"])
        done = subprocess.run(
            ["node", SOURCE / "tests/page/wizard.mjs", scenario, json.dumps(given)],
            env={**os.environ, "NODE_PATH": PLAYWRIGHT}, text=True,
            capture_output=True, check=False, timeout=600)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class ZonedClusterWithConsole(ZonedCluster):
    def write_node_file(self, name):
        path = super().write_node_file(name)
        path.write_text(f"{path.read_text()}{PROXIED_PAGE}\n")
        return path


class Overview(BrowserStory):
    def test_broken_link(self):
        network = Network(self, 0)
        self.cluster = ZonedClusterWithConsole(self, network, ["a", "b", "c"])
        self.wait_equal(lambda: self.cluster.ctl("status")["summary"]["failures_tolerated"], 1)
        network.cut_links.add(frozenset("bc"))
        self.browse("links")


class Console(BrowserStory):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self, node_lines=PROXIED_PAGE)

    def secrets(self):
        return {row["name"]: sorted(user.split()[1] for user in row["used_by"])
                for row in self.cluster.ctl("secret", "list")["result"]}

    def test_erase(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for side in (a, b):
            side.sql("CREATE TABLE person (id integer PRIMARY KEY)")
        a.sql("INSERT INTO person VALUES (7), (8)")
        self.cluster.apply(json.dumps({
            "synod": 1, "connections": {"a": a.options(), "b": b.options()},
            "syncs": {"s": {"from": "a", "to": "b", "tables": ["person"]}}}))
        self.wait_equal(lambda: len(b.sql("SELECT id FROM person")), 2)
        self.browse("erase")
        self.assertEqual(b.sql("SELECT id FROM person"), a.sql("SELECT 8"))

    def test_postgres_to_kafka(self):
        broker = Broker(self)
        server = Postgres(self)
        shop = server.database("shop")
        shop.sql("""CREATE TABLE customer (id int PRIMARY KEY, name text);
            INSERT INTO customer VALUES (1, 'Ada'), (2, 'Bob');
            CREATE TABLE item (id int PRIMARY KEY);
            INSERT INTO item SELECT generate_series(1, 3000); ANALYZE item""")
        broker.wait_ready()
        self.browse("kafka", brokers=broker.brokers, database=(
            f"postgres://postgres:hush@127.0.0.1:{server.port}/shop?sslmode=disable"))

        def values(n, topic, column):
            return [json.loads(record.value)["after"][column]
                    for record in broker.wait_records(n, topic)]

        self.assertCountEqual(values(3000, "live.public.item", "id"), range(1, 3001))
        broker.wait_records(2, "crm.customer")
        shop.sql("UPDATE customer SET name = 'Eve' WHERE id = 2")
        self.assertCountEqual(values(3, "crm.customer", "name"), ["Ada", "Bob", "Eve"])
        self.assertEqual(self.secrets(), {"console.shop.password": ["shop"]})
        self.assertNotIn("hush", str(self.cluster.ctl("config", "export")))

    def test_short_template(self):
        crm, erp = SalesforceSide(self), NetSuiteSide(self)
        # The node gets the credentials only from the forms.
        key = (self.cluster.secrets / "netsuite").rename(self.dir / "key.pem")
        (self.cluster.secrets / "salesforce").unlink()
        # This connection has a name that the template uses, and must survive.
        other, copy = Sqlite(self, "other"), Sqlite(self, "copy")
        for database in (other, copy):
            database.sql("CREATE TABLE unrelated (id INTEGER PRIMARY KEY)")
        self.cluster.apply(f"synod: 1\nconnections:\n  erp: {other.connection()}\n",
                           wait=False)
        acme = {"name": "Acme", "street": "Road 1", "city": "Bonn", "country": "DE"}
        deal = crm.add_deal(crm.put_account(**acme), "Bolts")
        crm.add_line(deal, "BOLT", 3, 2.5)
        crm.win(deal)
        branch = Salesforce(self)
        branch.put("Account", Name="Zeta")
        self.browse("template", salesforce=crm.api.url, netsuite=erp.api.url,
                    branch=branch.url, key=str(key), copy=str(copy.options()["path"]))

        self.wait_equal(lambda: list(erp.customers().values()), [acme])
        self.wait_equal(lambda: list(erp.orders().values()),
                        [("Bolts", *erp.customers(), "2026-03-31", [("BOLT", 3, 2.5)])])
        self.wait_equal(lambda: "Zeta" in str(copy.sql("SELECT Name FROM Account")), True)
        self.assertEqual(self.secrets(), {"console.sales.secret": ["sales", "salesforce"],
                                          "console.erp-2.private_key": ["erp-2"]})


class RowCounts(Story):
    def test_row_counts(self):
        cluster = Cluster(self)
        sides = {"a": Postgres(self, autovacuum="off").database("a"),
                 "b": Mariadb(self).database("b")}
        sides["a"].sql("CREATE TYPE mood AS ENUM ('up', 'down')")
        for side, mood in zip(sides.values(), ("mood", "ENUM('up', 'down')")):
            side.sql(f"""CREATE TABLE pair (day date, mood {mood}, tag varchar(9),
                PRIMARY KEY (tag, mood, day))""")
            side.sql("INSERT INTO pair VALUES ('2026-01-01', 'up', 'x')")
            side.sql("CREATE TABLE big (id int PRIMARY KEY)")
        sides["a"].sql("""INSERT INTO big SELECT generate_series(1, 5000);
            CREATE TABLE net (ip inet PRIMARY KEY); INSERT INTO net VALUES ('::1');
            CREATE TABLE keyless (n int)""")
        listed = cluster.ctl("config", "new", "--from", "a", "--to", "b", *(
            f"--set={name}.{key}={value}" for name, side in sides.items()
            for key, value in side.options().items()))

        self.assertEqual({
            row["from"]: [n and (n["count"], n["estimated"]) for n in details["rows"]]
            for row, details in zip(listed["result"], listed["summary"]["details"])
        }, {"public.pair": [(1, False), (1, False)],
            "public.big": [(1000, True), (0, False)],  # It has no statistics.
            "public.net": [(1, False), None], "public.keyless": [None, None]})


if __name__ == "__main__":
    main()
