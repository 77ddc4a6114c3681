"""The documented number of tables, with 40 columns each, through the life of a mirror.
SYNOD_TABLES lowers the number, and skips the refusal above the limit."""

import os
import tarfile

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until

LIMIT = 4096
N_TABLES = int(os.environ.get("SYNOD_TABLES", LIMIT))
N_COLUMNS = 40
SLOW_S = 900  # For the steps that read or create all tables.
WORDS = """account address agent amount approval asset audit balance bank batch billing branch
budget campaign carrier category channel charge claim company contact contract cost country coupon
credit currency customer delivery department deposit device discount dispute district document
employee expense export facility fee forecast freight fund grade gross import incident insurance
inventory invoice item journal language lease ledger license limit line loan location margin market
member net note offer order origin owner package parent partner payment payroll period plan policy
price priority product profile project purchase quota quote rate reason receipt refund region
request reserve return revenue review risk route salary sales schedule segment service shipment
source stock store supplier target tax team term ticket total transfer unit vendor
warehouse""".split()
ENDINGS = {"id": "bigint", "code": "varchar(16)", "name": "varchar(80)", "text": "text",
           "date": "date", "count": "int NOT NULL DEFAULT 0", "value": "decimal(14, 2)",
           "flag": "boolean", "ref": "varchar(40)", "status": "varchar(12) DEFAULT 'new'"}
COMMON = {"version": "int", "created_by": "varchar(40)", "created_on": "date",
          "updated_by": "varchar(40)", "updated_on": "date"}


class ManyTables(Story):
    def create_table(self):
        """Nearly half of all column names occur only once in the schema."""
        name = "_".join(self.random.sample(WORDS, 2)) + f"_{len(self.tables)}"
        key = self.random.choice(["bigint", "serial"])
        columns = {"id": f"{key} PRIMARY KEY", **COMMON}
        while len(columns) < N_COLUMNS:
            ending = self.random.choice(list(ENDINGS))
            words = self.random.sample(WORDS, self.random.choice([1, 2, 2]))
            columns["_".join([*words, ending])] = ENDINGS[ending]
        self.a.sql(f"CREATE TABLE {name} ({', '.join(map(' '.join, columns.items()))});"
                   f"INSERT INTO {name} (id, version) VALUES (1, 1)")
        self.tables.append(name)

    def define(self, tables):
        return (f"synod: 1\nconnections:\n  a: {self.a.connection()}\n  b: {self.b.connection()}\n"
                f"syncs:\n  s: {{ from: a, to: b, schema: mirror, tables: {tables} }}\n")

    def expect_equal(self, tables):
        for table in tables:
            query = f"SELECT * FROM {table} ORDER BY id"
            wait_until(lambda q=query: self.b.sql(q) == self.a.sql(q), table, SLOW_S)

    def update(self, tables):
        for table in tables:
            self.a.sql(f"UPDATE {table} SET version = version + 1")

    def add_column(self, table):
        self.a.sql(f"ALTER TABLE {table} ADD added varchar(9); UPDATE {table} SET added = 'new'")

    def expect_refusal(self):
        self.create_table()
        for tables in "all", f"[{', '.join(self.tables)}]":
            done = self.cluster.plan(self.define(tables))
            self.assertNotEqual(done.returncode, 0)
            self.assertRegex(done.stdout + done.stderr, r"(?s)4097.*4096")
        self.a.sql(f"DROP TABLE {self.tables.pop()}")

    def expect_left_out(self):
        self.create_table()
        wait_until(lambda: "limit of 4096 tables" in self.cluster.run("status").stdout,
                   "the new table to be left out")

    def open(self, server, n_tables):
        self.a, self.b = server.database("a"), server.database("b")
        self.tables = []
        for _ in range(n_tables):
            self.create_table()
        self.cluster = Cluster(self)

    def live(self, server):
        self.open(server, N_TABLES)
        if N_TABLES == LIMIT:
            self.expect_refusal()
        self.cluster.ctl("config", "apply", "-f", "-", "-y", stdin=self.define("all"),
                         timeout=SLOW_S)
        self.expect_equal(self.tables)
        self.update(self.tables)
        self.expect_equal(self.tables)

        live, offline = self.tables[::N_TABLES // 2], self.tables[1]
        for table in live:
            self.add_column(table)
        self.expect_equal(live)

        # Only the stored position knows the columns that the first update had.
        self.cluster.kill("n1")
        self.update([offline])
        self.a.sql(f"ALTER TABLE {offline} RENAME COLUMN created_by TO author")
        self.add_column(offline)
        self.cluster.start("n1")
        self.update(live)
        self.expect_equal(self.tables)

        self.cluster.ctl("backup", "create", self.dir / "backup")
        self.cluster.ctl("backup", "verify", self.dir / "backup")
        self.cluster.ctl("debug", "bundle", self.dir / "bundle.tar.gz", timeout=SLOW_S)
        with tarfile.open(self.dir / "bundle.tar.gz") as bundle:
            self.assertTrue(any(name.endswith("definition.json") for name in bundle.getnames()))
        self.cluster.ctl("sync", "show", "s")
        self.wait_equal(lambda: self.cluster.ctl("status")["summary"]["health"], "OK")
        self.assertEqual(self.cluster.dead_letters(), [])
        if N_TABLES == LIMIT:
            self.expect_left_out()

    def count_calls(self, text):
        return int(self.a.value("SELECT coalesce(sum(calls), 0) FROM pg_stat_statements "
                                f"WHERE strpos(query, '{text}') > 0"))

    def is_catalog_spared(self):
        """Watches the source during the next few checks for DDL."""
        check = "where not pg_is_in_recovery"
        n_checks, n_scans = self.count_calls(check), self.count_calls("pg_rewrite")
        wait_until(lambda: self.count_calls(check) > n_checks + 8, "more checks")
        return self.count_calls("pg_rewrite") == n_scans

    def test_short_an_idle_catalog_is_not_scanned(self):
        self.open(Postgres(self, shared_preload_libraries="pg_stat_statements",
                           autovacuum="off"), 2)
        self.a.sql("CREATE SCHEMA stats; CREATE EXTENSION pg_stat_statements SCHEMA stats;"
                   "SET search_path = public, stats")
        self.cluster.apply(self.define("all"))
        self.expect_equal(self.tables)
        wait_until(self.is_catalog_spared, "checks that do not scan the catalog")
        self.assertGreater(self.count_calls("pg_rewrite"), 0)
        self.a.sql(f"CREATE INDEX late ON {self.tables[0]} (version);"
                   f"ALTER TABLE {self.tables[1]} ADD added int")
        self.wait_equal(lambda: self.b.sql(
            "SELECT to_regclass('late'), count(*) FROM pg_attribute WHERE attname = 'added'"),
            [("late", "1")])

    def test_postgres(self):
        self.live(Postgres(self, shared_buffers="256MB"))

    def test_mariadb(self):
        self.live(Mariadb(self, sync_binlog=0, innodb_flush_log_at_trx_commit=0,
                          innodb_buffer_pool_size="512M"))


if __name__ == "__main__":
    main()
