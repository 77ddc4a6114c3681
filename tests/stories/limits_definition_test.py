"""Definitions at their documented limits replicate, and larger ones are rejected."""

import json

from harness import Cluster, Mariadb, Postgres, SqlError, Sqlite, main, wait_until
from harness.limits import MIB, LimitStory, definition

ITEM = "(id integer PRIMARY KEY, name text, price integer)"


class Columns(LimitStory):
    """A survey with one column for each answer."""

    def create(self, db, n_columns):
        kinds = ["integer", "varchar(4)", "smallint", "date"]
        self.columns = [f"answer_to_question_{i:04}" for i in range(1, n_columns)]
        db.sql("CREATE TABLE survey (id integer PRIMARY KEY, " + ", ".join(
            f"{name} {kinds[i % 4]}" for i, name in enumerate(self.columns)) + ")")

    def insert(self, db, key):
        values = [(f"{key + i}", f"'v{key}'", f"{i}", f"'2026-01-{key:02}'")[i % 4]
                  for i in range(len(self.columns))]
        db.sql(f"INSERT INTO survey VALUES ({key}, {', '.join(values)})")

    def wait_same(self, a, b, keys):
        def read():
            rows = [db.sql("SELECT * FROM survey ORDER BY id") for db in (a, b)]
            return [int(row[0]) for row in rows[0]], rows[0] == rows[1]
        self.wait_equal(read, (keys, True))

    def replicate_both_ways(self, a, b, n_columns, merges=True):
        for key, db in enumerate((a, b), 1):
            self.create(db, n_columns)
            self.insert(db, key)
        first, last = self.columns[0], self.columns[::4][-1]
        self.cluster = Cluster(self)
        self.cluster.apply(definition(
            {"a": a, "b": b}, s={"between": ["a", "b"], "tables": ["survey"]}))
        self.wait_same(a, b, [1, 2])
        self.insert(a, 3)
        self.insert(b, 4)
        self.wait_same(a, b, [1, 2, 3, 4])

        self.cluster.kill("n1")
        # An update of row 2 would be a conflict only if b's delete reached the log first.
        a.sql(f"UPDATE survey SET {first} = -1 WHERE id <> 2;"
              "DELETE FROM survey WHERE id = 2")
        b.sql(f"UPDATE survey SET {last} = -2 WHERE id <> 2;"
              "DELETE FROM survey WHERE id = 2")
        self.cluster.start("n1")
        self.wait_same(a, b, [1, 3, 4])
        self.assertEqual(a.sql(f"SELECT {first}, {last} FROM survey WHERE id = 3"),
                         [("-1" if merges else "3", "-2")])
        if not merges:
            conflicts = self.cluster.ctl("conflict", "list")["result"]
            self.assertCountEqual([(each["key"], each["kind"]) for each in conflicts],
                                  [(f"id={key}", "update_update") for key in (1, 3, 4)])
        a.sql("DELETE FROM survey WHERE id = 1")
        b.sql("UPDATE survey SET id = 5 WHERE id = 4")
        self.wait_same(a, b, [3, 5])
        self.cluster.ctl("reconcile", "run", "s")
        self.assertEqual(self.cluster.dead_letters(), [])

    def replicate_and_repair(self, a, b, n_columns):
        for db in a, b:
            self.create(db, n_columns)
        self.insert(a, 1)
        self.cluster = Cluster(self)
        text = definition({"a": a, "b": b},
                          s={"from": "a", "to": "b", "tables": ["survey"]})
        self.cluster.apply(text)
        self.wait_same(a, b, [1])
        for key in range(2, 29):
            self.insert(a, key)
        a.sql(f"UPDATE survey SET {self.columns[-1]} = NULL")
        a.sql("DELETE FROM survey WHERE id > 3")
        self.wait_same(a, b, [1, 2, 3])
        self.cluster.ctl("reconcile", "run", "s")

        b.sql(f"UPDATE survey SET {self.columns[-2]} = NULL WHERE id = 2")
        self.assert_refused(self.cluster.run("reconcile", "run", "s"), self.columns[-2])
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_same(a, b, [1, 2, 3])
        self.assertEqual(self.cluster.dead_letters(), [])

    def pair(self, server):
        return server.database("a"), server.database("b")

    def test_columns_in_sqlite(self):
        self.replicate_both_ways(Sqlite(self, "a"), Sqlite(self, "b"), 1024, merges=False)

    def test_columns_that_sqlite_merges(self):
        self.replicate_both_ways(Sqlite(self, "a"), Sqlite(self, "b"), 900)

    def test_columns_in_postgres(self):
        self.replicate_both_ways(*self.pair(Postgres(self)), 1024)

    def test_columns_in_mariadb(self):
        # InnoDB allows no more.
        self.replicate_both_ways(*self.pair(Mariadb(self)), 1017)

    def test_columns_of_a_sqlite_replica(self):
        self.replicate_and_repair(Sqlite(self, "a"), Sqlite(self, "b"), 1024)

    def test_columns_of_a_postgres_replica(self):
        self.replicate_and_repair(*self.pair(Postgres(self)), 1024)

    def test_columns_of_a_mariadb_replica(self):
        self.replicate_and_repair(*self.pair(Mariadb(self)), 1017)

    def test_one_more_column_than_innodb_allows(self):
        a, b = Postgres(self).database("a"), Mariadb(self).database("b")
        with self.assertRaisesRegex(SqlError, "Too many columns"):
            self.create(b, 1018)
        self.create(a, 1018)
        self.insert(a, 1)
        self.cluster = Cluster(self)

        def apply(table):
            return self.cluster.run("config", "apply", "-f", "-", "-y", "--create", stdin=definition(
                {"a": a, "b": b}, s={"from": "a", "to": "b", "tables": [table]}))
        self.assert_refused(apply("survey"), "could not create the table.*Too many columns")
        done = apply({"table": "survey", "except": self.columns[0]})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.wait_equal(lambda: b.sql(f"SELECT {self.columns[-1]} FROM survey"), [("1017",)])

    def test_one_more_column_must_be_excluded(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            self.create(db, 1025)
        self.cluster = Cluster(self)

        def text(table):
            return definition({"a": a, "b": b},
                              s={"from": "a", "to": "b", "tables": [table]})
        self.assert_rejected(text("survey"), "more than 1024 columns")
        self.cluster.apply(text({"table": "survey", "except": self.columns[0]}))
        self.insert(a, 1)
        self.wait_equal(lambda: b.sql(
            f"SELECT {self.columns[0]}, {self.columns[-1]} FROM survey"),
            [(None, "2026-01-01")])


class Counts(LimitStory):
    def stores(self, count):
        return {f"store-{i:03}": Sqlite(self, f"store{i}") for i in range(count)}

    def test_connections_syncs_and_tasks(self):
        stores = self.stores(128)
        names = list(stores)[:127]
        syncs = {}
        for i in range(256):
            sides = [names[(i + k) % 127] for k in range(4 if i < 129 else 3)]
            syncs[f"prices-{i}"] = {"from": sides[0], "to": sides[1:], "tables": [f"item{i}"]}
            for side in sides:
                stores[side].sql(f"CREATE TABLE item{i} {ITEM}")
            stores[sides[0]].sql(f"INSERT INTO item{i} VALUES (1, 'loaded', {i})")
        used = {name: stores[name] for name in names}
        self.assertEqual(len(used) + sum(1 + len(s["to"]) for s in syncs.values()), 1024)
        self.cluster = Cluster(self)

        self.cluster.apply(definition(used, **syncs))
        for sync in syncs.values():
            stores[sync["from"]].sql(
                f"INSERT INTO {sync['tables'][0]} VALUES (2, 'streamed', 0)")
        for sync in syncs.values():
            for side in sync["to"]:
                self.wait_count(stores[side], sync["tables"][0], 2)

        last = syncs["prices-255"]
        self.assert_rejected(definition(stores, **syncs), "127")
        self.assert_rejected(definition(used, **syncs, more=last), "256")
        last["to"].append(names[50])
        self.assert_rejected(definition(used, **syncs), "1025 tasks; the limit is 1024")

    def test_all_connections_in_one_bidirectional_sync(self):
        stores = self.stores(127)
        for db in stores.values():
            db.sql(f"CREATE TABLE item {ITEM}")
        first, *_, last = stores.values()
        last.sql("INSERT INTO item VALUES (1, 'loaded', 1)")
        self.cluster = Cluster(self)
        self.cluster.apply(definition(stores, s={"between": list(stores), "tables": ["item"]}))
        for db in stores.values():
            self.wait_count(db, "item", 1)

        self.cluster.kill("n1")
        first.sql("UPDATE item SET name = 'renamed'")
        last.sql("UPDATE item SET price = 2")
        self.cluster.start("n1")
        for db in stores.values():
            self.wait_equal(lambda: db.sql("SELECT * FROM item"), [("1", "renamed", "2")])

    def test_nodes(self):
        a, b = self.stores(2).values()
        for db in a, b:
            db.sql(f"CREATE TABLE item {ITEM}")
        self.cluster = Cluster(self, 9)
        self.cluster.apply(definition(
            {"a": a, "b": b}, s={"from": "a", "to": "b", "tables": ["item"]}))
        self.assert_refused(self.cluster.run(
            "node", "add", "n10", f"127.0.0.1:{self.port(2)}", "--no-wait", "-y"), r"\b9\b")
        a.sql("INSERT INTO item VALUES (1, 'streamed', 1)")
        self.wait_count(b, "item", 1)


class Rules(LimitStory):
    def setUp(self):
        super().setUp()
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        self.a.sql(f"CREATE TABLE item {ITEM}")
        self.cluster = Cluster(self)

    def text(self, table="item", **sync):
        return definition({"a": self.a, "b": self.b},
                          s={"from": "a", "to": "b", "tables": [table], **sync})

    def insert(self, prices):
        self.a.sql("INSERT INTO item VALUES " + ", ".join(f"({n}, 'x', {n})" for n in prices))

    def wait_prices(self, prices):
        self.wait_equal(lambda: self.b.sql("SELECT price FROM item ORDER BY 1"),
                        [(str(n),) for n in prices])

    def test_short_comparisons(self):
        def text(count):
            return self.text({"table": "item", "where": {
                "a": " or ".join(f"price = {2 * n}" for n in range(1, count + 1))}})
        self.b.sql(f"CREATE TABLE item {ITEM}")
        self.insert(range(1, 20))
        self.assert_rejected(text(17), "16 comparisons")
        self.cluster.apply(text(16))
        self.insert(range(20, 40))
        self.wait_prices(range(2, 33, 2))

    def test_short_quality_rules(self):
        def text(count):
            return self.text(quality=[{"name": f"not-{n}", "check": f"row.price ~= {n}"}
                                      for n in range(1, count + 1)])
        self.b.sql(f"CREATE TABLE item {ITEM}")
        self.assert_rejected(text(33), "32")
        self.cluster.apply(text(32))
        self.insert([1, 32, 33])
        self.wait_prices([33])
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.assertIn("not-32", json.dumps(self.cluster.dead_letters()))

    def test_short_constants(self):
        columns = ["region", "country", "city", "shop", "till"]

        def text(count):
            return self.text({"table": "item", "fields": [
                "all", *({"column": name, "value": name.upper()} for name in columns[:count])]})
        self.b.sql("CREATE TABLE item (id integer, name text, price integer, till text, "
                   "region text, country text, city text, shop text, "
                   "PRIMARY KEY (region, country, city, shop, id))")
        self.assert_rejected(text(5), "four constants")
        self.cluster.apply(text(4))
        self.insert([1])
        self.wait_equal(lambda: self.b.sql("SELECT region, country, city, shop FROM item"),
                        [("REGION", "COUNTRY", "CITY", "SHOP")])

    def test_short_definition_file(self):
        self.b.sql(f"CREATE TABLE item {ITEM}")
        comments = "".join(f"# Change request {n}: reviewed by the data team.\n"
                           for n in range(30_000))
        text = (self.text() + "\n" + comments)[:MIB - 1] + "\n"
        self.assert_rejected(text + "\n", "1048576|1 MiB")
        self.cluster.apply(text)
        self.insert([1])
        self.wait_prices([1])
        self.cluster.restart("n1")
        self.assertIn("Change request 20000:", self.cluster.run("config", "export").stdout)


class Names(LimitStory):
    def test_names(self):
        """Synod derives names of slots, triggers and checkpoints from these."""
        def name(end):
            return "warehouse_stock_".ljust(62, "x") + end
        table, column = name("t"), name("c")
        server = Postgres(self)
        sides = {name("1"): server.database("a"), name("2"): server.database("b"),
                 name("3"): Mariadb(self).database("c"), name("4"): Sqlite(self, "d")}
        for db in sides.values():
            db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, {column} integer)")
        sync = {"between": list(sides), "tables": [table]}
        self.cluster = Cluster(self)
        self.assert_rejected(definition(sides, **{name("ss"): sync}), "63")
        self.assert_rejected(definition({**sides, name("55"): Sqlite(self, "e")}, s=sync), "63")
        self.cluster.apply(definition(sides, **{name("s"): sync}))
        for key, db in enumerate(sides.values()):
            db.sql(f"INSERT INTO {table} VALUES ({key}, 1)")
        for db in sides.values():
            self.wait_count(db, table, 4)
        self.cluster.restart("n1")
        db.sql(f"DELETE FROM {table} WHERE id = 0")
        for db in sides.values():
            self.wait_count(db, table, 3)
        self.cluster.ctl("reconcile", "run", name("s"))


if __name__ == "__main__":
    main()
