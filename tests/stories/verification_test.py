"""Verification between tables whose columns have different types."""

import json

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.systems import Mysql

# Each has the source's type, PostgreSQL's and MySQL's lossy one, values, and a wrong value.
FRACTIONS = ("00.0004", "00.0005", "00.0015", "00.9996", "59.9995")
ROUNDED = {
    "price": ("numeric", "numeric(8,2)", "decimal(8,2)",
              ["12.345", "-12.345", "12.344999", "999.995", "-0.004", "0.005", "7", "0.1"], "12.34"),
    "hundreds": ("numeric(8,1)", "numeric(6,-2)", None,
                 ["150", "149.9", "-950", "49", "-5", "0.5"], "100"),
    "ratio": ("float8", None, "float",
              ["0.1", "1.0000000596046448", "16777217", "-3.3e20", "0"], "0.1001"),
    "seen": ("timestamp", "timestamp(3)", "datetime(3)",
             [f"{year}-12-31 23:59:{s}" for year in (2026, 1999, 1960) for s in FRACTIONS],
             "2026-12-31 23:59:00.001"),
    "opens": ("time", "time(3)", "time(3)", [f"10:00:{s}" for s in FRACTIONS], "10:00:00.001"),
    "took": ("interval", "interval(3)", None,
             [f"{sign}10:00:{s}" for sign in "+-" for s in FRACTIONS], "10:00:00.001"),
    "hours": ("interval", "interval day to hour", None, ["2 days 3:59", "-3:59"], "2 days 4:00"),
    "years": ("interval", "interval year", None, ["23 months 5 days", "-23 months"], "2 years"),
    "flags": ("varbit", "bit(3)", "bit(3)", ["101"], "100"),
    "host": ("inet", "varchar(40)", "varchar(40)", ["10.0.0.1"], "10.0.0.2"),
}


class Verification(Story):
    def test_a_key_outside_the_targets_range_is_missing(self):
        src, dst = Sqlite(self, "src"), Postgres(self).database("dst")
        src.sql("CREATE TABLE t (id bigint NOT NULL PRIMARY KEY, a text);"
                "INSERT INTO t VALUES (1, 'a'), (9999999999, 'b')")
        dst.sql("CREATE TABLE t (id integer PRIMARY KEY, a text)")
        cluster = Cluster(self)
        cluster.apply(
            f"synod: 1\nconnections:\n  src: {src.connection()}\n"
            f"  dst: {dst.connection()}\n"
            "syncs:\n  s: { from: src, to: dst, tables: [t] }\n")
        wait_until(lambda: "9999999999" in cluster.run("dlq", "list").stdout,
                   "the dead letter")

        done = cluster.run("reconcile", "run", "s", "-o", "json")
        self.assertEqual(done.returncode, 6, done.stdout + done.stderr)
        rows = json.loads(done.stdout)["result"]
        self.assertEqual([(row["key"], row["kind"]) for row in rows],
                         [("id=9999999999", "missing")])


class LossyColumns(Story):
    """The servers round the values. Row 0 of each table is then changed by the least amount."""

    def check(self, server):
        postgres = Postgres(self)
        src = postgres.database("src")
        dst = (postgres if server is Postgres else server(self)).database("dst")
        wrong = {}
        for name, (exact, of_postgres, of_mysql, values, other) in ROUNDED.items():
            if not (lossy := of_postgres if server is Postgres else of_mysql):
                continue
            wrong[name] = f"b'{other}'" if name == "flags" else f"'{other}'"
            src.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, v {exact}); INSERT INTO {name} VALUES "
                    + "".join(f"({i}, '{v}'), " for i, v in enumerate(values)) + "(99, NULL)")
            dst.sql(f"CREATE TABLE {name} (id int PRIMARY KEY, v {lossy})")
        cluster = Cluster(self)
        cluster.apply(json.dumps({
            "synod": 1, "connections": {"src": src.options(), "dst": dst.options()},
            "syncs": {"s": {"from": "src", "to": "dst", "tables": list(wrong), "lossy": "allow",
                            "reconcile": {"repair": "propose"}}}}))
        cluster.ctl("sync", "wait", "s")

        def differences():
            rows = json.loads(cluster.run("verify", "run", "s", "-o", "json").stdout)["result"]
            return sorted((row["table"].split(".")[-1], row["key"]) for row in rows)

        self.assertEqual(differences(), [])
        dst.sql("; ".join(f"UPDATE {name} SET v = {v} WHERE id = 0" for name, v in wrong.items()))
        self.assertEqual(differences(), sorted((name, "id=0") for name in wrong))
        cluster.ctl("repair", "run", "s", "--yes")
        self.assertEqual(dst.value("SELECT v FROM price WHERE id = 0"), "12.35")
        self.assertEqual(differences(), [])
        return cluster, dst

    def test_postgresql_and_an_undo(self):
        cluster, dst = self.check(Postgres)
        repair, = cluster.ctl("repair", "journal")["result"]
        cluster.ctl("repair", "undo", repair["id"], "--yes")
        self.wait_equal(lambda: dst.value("SELECT v FROM price WHERE id = 0"), "12.34")

    def test_mariadb(self):
        self.check(Mariadb)

    def test_mysql(self):
        self.check(Mysql)


if __name__ == "__main__":
    main()
