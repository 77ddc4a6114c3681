"""A real dbt project runs under `sync wait --hold` while the source is written.

The Iceberg case follows docs/guides/nightly-load-to-dbt.md. It takes the commands
and files from that page, and replaces only the addresses and the time.
"""

import datetime
import json
import random
import re
import subprocess
import textwrap
import threading

from harness import BUILD, SEED, SOURCE, Cluster, Postgres, main, wait_until
from harness.cluster import SYNODCTL
from harness.iceberg import Lake
from harness.replicate import ReplicateStory, url

DBT = BUILD.parent / "dbt/bin"
SCHEMA = """CREATE TABLE orders (id bigint PRIMARY KEY, total bigint NOT NULL);
    CREATE TABLE payments (id bigint PRIMARY KEY, amount bigint NOT NULL)"""
# The second model reads its table later than the first. Without a hold, it sees more rows.
PROJECT = {
    "dbt_project.yml": "name: shop\nprofile: shop\nflags: { send_anonymous_usage_stats: false }\n"
                       "models: { +materialized: table }\n",
    "models/ordered.sql": "select max(id) as last, sum(total) as total "
                          "from {{ source('shop', 'orders') }} where {{ env_var('LIVE') }}",
    "models/paid.sql": "-- depends_on: {{ ref('ordered') }}\n"
                       "select max(id) as last, sum(amount) as total "
                       "from {{ source('shop', 'payments') }} where {{ env_var('LIVE') }}",
    "tests/totals_agree.sql": "select * from {{ ref('ordered') }} "
                              "except select * from {{ ref('paid') }}",
}
OLD_JOB = """
import json, sys, pyarrow
from pyiceberg.catalog import load_catalog
catalog = load_catalog("lake", uri=sys.argv[1])
catalog.create_namespace("nightly")
for name, columns in json.load(sys.stdin).items():
    rows = pyarrow.table(columns)
    catalog.create_table(f"nightly.{name}", rows.schema).append(rows)
"""


class Shop(threading.Thread):
    """Each transaction adds an order with its payment, and some also cancel an earlier one.
    totals[N] is the sum of all orders after order N."""

    def __init__(self, db):
        super().__init__()
        self.db, self.totals, self.stopping = db, [0], threading.Event()
        self.random, self.open = random.Random(SEED), {}
        db.sql(SCHEMA)
        for _ in range(5):
            self.order()

    def order(self):
        key = len(self.totals)
        amount = self.open[key] = self.random.randrange(1, 1000)
        gone = self.random.choice(list(self.open)[:-1]) if key % 7 == 0 else 0
        self.open.pop(gone, None)
        self.db.sql(f"BEGIN; INSERT INTO orders VALUES ({key}, {amount});"
                    f"DELETE FROM orders WHERE id = {gone}; DELETE FROM payments WHERE id = {gone};"
                    f"INSERT INTO payments VALUES ({key}, {amount}); COMMIT")
        self.totals.append(sum(self.open.values()))

    def run(self):
        while not self.stopping.wait(0.005):
            self.order()

    def stop(self):
        self.stopping.set()
        if self.is_alive():
            self.join()


class Dbt(ReplicateStory):
    def setUp(self):
        super().setUp()
        if not (DBT / "dbt").exists():
            self.skipTest("dbt is not installed")
        self.env.update(PATH=f"{SYNODCTL.parent}:{DBT}:{self.env['PATH']}", DO_NOT_TRACK="1",
                        AWS_EC2_METADATA_DISABLED="true", no_proxy="127.0.0.1",
                        XDG_CONFIG_HOME=str(self.dir), LIVE="true")
        self.server = Postgres(self)
        self.source = self.server.database("shop")
        self.shop = Shop(self.source)

    def tearDown(self):
        self.shop.stop()

    def write_project(self, profiles, sources):
        for name, text in {**PROJECT, "profiles.yml": profiles,
                           "models/sources.yml": sources}.items():
            (self.dir / name).parent.mkdir(exist_ok=True)
            (self.dir / name).write_text(text)

    def shell(self, script, code=0, stdin=""):
        done = subprocess.run(["sh", "-ec", script], cwd=self.dir, env=self.env, text=True,
                              input=stdin, capture_output=True, timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def check_build(self, command, read_model):
        """The models must have the source's totals as of one commit after the start."""
        before = len(self.shop.totals) - 1
        self.assertIn("PASS=3 ", self.shell(command))
        (last, total), paid = ([int(x) for x in read_model(name)] for name in ("ordered", "paid"))
        self.assertEqual(paid, [last, total])
        self.assertGreaterEqual(last, before)
        self.assertEqual(total, self.shop.totals[last])
        self.assertGreater(len(self.shop.totals) - 1, last, "nothing was written meanwhile")

    def build_on_postgresql(self, times):
        warehouse = self.server.database("warehouse")
        warehouse.sql(SCHEMA)
        options = warehouse.options()
        self.write_project(json.dumps({"shop": {"target": "prod", "outputs": {"prod": {
            "type": "postgres", "host": "127.0.0.1", "port": options["port"], "password": "",
            "user": options["user"], "dbname": "warehouse", "schema": "marts"}}}}),
            "sources: [{ name: shop, schema: public, tables: [{ name: orders }, "
            "{ name: payments }] }]")
        self.shop.start()
        Cluster(self).apply(
            f"synod: 1\nconnections:\n  shop: {self.source.connection()}\n"
            f"  warehouse: {warehouse.connection()}\n"
            "syncs: { replica: { from: shop, to: warehouse, tables: all } }\n", wait=False)
        self.env["SYNODCTL_ENDPOINT"] = f"ipc://{self.dir}/n1.sock"
        for _ in range(times):
            self.check_build("synodctl sync wait replica --hold -- dbt build",
                             lambda name: warehouse.sql(f"SELECT * FROM marts.{name}")[0])

    def test_short_a_build_sees_one_commit(self):
        self.build_on_postgresql(1)

    def test_on_postgresql(self):
        self.build_on_postgresql(2)
        self.assertIn("FAIL 1 totals_agree",
                      self.shell("synodctl sync wait replica && dbt build", code=1))

    def read_guide(self, lake):
        """Returns an iterator over the guide's code blocks."""
        storage = lake.catalog.storage.options()
        text = (SOURCE / "docs/guides/nightly-load-to-dbt.md").read_text()
        for printed, actual in (
                ("https://lake.example.com", lake.catalog.url),
                ("region: eu-central-1", f"endpoint: {storage['endpoint']}"),
                ("02:00", '"$RUN"')):
            self.assertIn(printed, text)
            text = text.replace(printed, actual)
        self.env.update({f"PYICEBERG_CATALOG__LAKE__S3__{key}": storage[option] for key, option in (
            ("ENDPOINT", "endpoint"), ("REGION", "region"), ("ACCESS_KEY_ID", "access_key"),
            ("SECRET_ACCESS_KEY", "secret_key"))})
        return iter(re.findall(r"(?ms)^```\w+\n(?:# excerpt: \S+\n)?(.*?)^```", text))

    def add_to_definition(self, after, lines):
        path = self.dir / "warehouse.yaml"
        indent = " " * (len(after) - len(after.lstrip()) + 2)
        self.assertIn(f"\n{after}\n", path.read_text())
        path.write_text(path.read_text().replace(
            f"\n{after}\n", f"\n{after}\n{textwrap.indent(lines, indent)}", 1))

    def run_old_job(self, lake):
        """It gets one total wrong."""
        keys, amounts = list(self.shop.open), list(self.shop.open.values())
        (self.dir / "job.py").write_text(OLD_JOB)
        self.shell(f"{DBT}/python job.py {lake.catalog.url}", stdin=json.dumps({
            "orders": {"id": keys, "total": [-777, *amounts[1:]]},
            "payments": {"id": keys, "amount": amounts}}))

    def read_mart(self, name):
        return json.loads(self.shell(
            f"{DBT}/python -c \"import duckdb; "
            f"print(list(duckdb.connect('marts.duckdb').sql('FROM {name}').fetchall()[0]))\""))

    def test_the_guide_on_iceberg(self):
        lake = Lake(self)
        lake.namespace = "shop"
        blocks = self.read_guide(lake)
        self.run_old_job(lake)
        storage = lake.catalog.storage.options()
        self.env.update(AWS_ACCESS_KEY_ID=storage["access_key"], AWS_REGION=storage["region"],
                        AWS_SECRET_ACCESS_KEY=storage["secret_key"])
        process = self.start(url(self.source), f"iceberg+{lake.catalog.url}?namespace=shop"
                             f"&path={lake.path}&endpoint={storage['endpoint']}")
        self.env["SYNODCTL_ENDPOINT"] = re.search(
            r"SYNODCTL_ENDPOINT='?([^'\s]+)", self.logs[process].read_text())[1]
        self.shell(next(blocks))
        exported = (self.dir / "warehouse.yaml").read_text()

        self.add_to_definition("connections:", next(blocks))
        self.add_to_definition("syncs:", next(blocks))
        self.shell(next(blocks))
        report = next(blocks)

        def find_fault():
            self.env["RUN"] = f"{datetime.datetime.now(datetime.timezone.utc):%FT%TZ}"
            return "-777" in self.shell(report, code=6)
        wait_until(find_fault, "the old job's fault")
        (self.dir / "warehouse.yaml").write_text(exported)
        self.shell(next(blocks))

        self.add_to_definition("  target:", next(blocks).removeprefix("type: iceberg\n"))
        self.shell(next(blocks))
        self.env["LIVE"] = "not coalesce(_synod_deleted, false)"
        self.shop.start()
        self.shell(next(blocks))
        build = next(blocks)
        self.write_project(next(blocks), next(blocks))
        self.assertEqual(list(blocks), [])
        for _ in range(2):
            self.check_build(build, self.read_mart)
        self.assertIn(("t",), lake.rows("orders", ["_synod_deleted"]))
        self.assertIn("orders_history", lake.tables())


if __name__ == "__main__":
    main()
