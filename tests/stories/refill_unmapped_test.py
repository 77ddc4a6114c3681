"""A table that is emptied and refilled in one transaction keeps its unmapped
fields in MongoDB and in HTTP APIs."""

import json

from harness import Cluster, Postgres, Story, main
from harness.mongodb import Mongodb
from overwrite_api_test import TABLE, People

ONE_WAY, BOTH_WAYS = "from: sql, to: other", "between: [sql, other]"
TRUNCATE, DELETE = "TRUNCATE person", "DELETE FROM person"


class Refill(Story):
    """Each refill leaves out one more of the first rows, and adds a last one."""

    def start(self, connection, way, table, n_rows, width=1):
        self.first, self.last, self.width = 1, n_rows, width
        self.pg = Postgres(self).database("shop")
        self.pg.sql("CREATE TABLE person (id text PRIMARY KEY, login text, name text);"
                    f"ALTER TABLE person REPLICA IDENTITY FULL; {self.insert('0')}")
        self.cluster = Cluster(self)
        self.cluster.apply(f"synod: 1\nconnections:\n  sql: {self.pg.connection()}\n"
                           f"  other: {connection}\nsyncs:\n  s: {{ {way}, tables: [{table}] }}\n")
        self.wait_names("0")

    def insert(self, name):
        return (f"INSERT INTO person SELECT g, g, repeat('{name}', {self.width})"
                f" FROM generate_series({self.first}, {self.last}) g")

    def wait_names(self, name):
        expected = {str(i): name * self.width for i in range(self.first, self.last + 1)}
        self.wait_equal(lambda: len(self.names().items() ^ expected.items()), 0)

    def refill(self, *statements):
        n_rows = self.last
        for n, statement in enumerate(statements, 1):
            self.first, self.last = self.first + 1, self.last + 1
            self.pg.sql(f"BEGIN; {statement}; {self.insert(str(n))}; COMMIT")
            self.wait_names(str(n))
            self.assertEqual(self.count_own(), n_rows - n, statement)
        self.assertEqual(self.cluster.run("sync", "compare", "s").returncode, 0)
        self.assertEqual(self.cluster.ctl("conflict", "list", "--all")["result"], [])
        self.assertEqual(self.cluster.ctl("dlq", "list")["result"], [])
        self.pg.sql("DELETE FROM person WHERE id = '9'")
        self.wait_equal(lambda: "9" in self.names(), False)


class Documents(Refill):
    def open(self, way, n_rows, width=1, key="id", unique=None):
        db = Mongodb(self).database("shop")
        self.people = db.collection("person")
        if unique:
            self.people.create_index(unique, unique=True)
        self.start(db.connection(), way, "person" if key == "id" else f"{{ table: person, key: {{ sql: id, other: {key} }} }}",
                   n_rows, width)
        self.people.update_many({}, {"$set": {"own": True}})
        if way == BOTH_WAYS:  # Those updates must not be concurrent with the refill.
            self.people.update_one({"login": "1"}, {"$set": {"name": "seen"}})
            self.wait_equal(lambda: self.pg.value("SELECT name FROM person WHERE id = '1'"), "seen")
            self.cluster.ctl("sync", "wait", "s")

    def names(self):
        return {d["login"]: d["name"] for d in self.people.find()}

    def count_own(self):
        return self.people.count_documents({"own": True})

    def test_short_bidirectional(self):
        self.open(BOTH_WAYS, 50)
        self.refill(TRUNCATE, DELETE)

    def test_natural_key(self):
        self.open(BOTH_WAYS, 50, key="code", unique="code")
        self.refill(TRUNCATE)

    def renumber(self, way, n_rows, width):
        """Each row takes the unique value of another one that returns."""
        self.open(way, n_rows, width, unique="login")
        self.pg.sql(f"BEGIN; {TRUNCATE}; INSERT INTO person SELECT g, {n_rows + 1} - g,"
                    f" repeat('1', {width}) FROM generate_series(1, {n_rows}) g; COMMIT")
        self.wait_names("1")
        self.assertEqual(self.cluster.ctl("dlq", "list")["result"], [])

    def test_unique_values_are_exchanged(self):
        self.renumber(BOTH_WAYS, 50, 1)
        self.assertEqual(self.count_own(), 50)

    def test_unique_values_are_exchanged_in_parts(self):
        self.renumber(BOTH_WAYS, 5000, 3000)

    def test_unique_values_are_exchanged_one_way(self):
        self.renumber(ONE_WAY, 5000, 3000)

    def in_parts(self, way):
        self.open(way, 5000, width=3000)
        self.refill(TRUNCATE, DELETE)
        self.assertIn("transaction_split", self.cluster.logs())

    def test_bidirectional_in_parts(self):
        self.in_parts(BOTH_WAYS)

    def test_one_way_in_parts(self):
        self.in_parts(ONE_WAY)


class Records(Refill):
    def open(self, way, n_rows, width):
        self.api = People(self)
        people = {**TABLE, "changes": {**TABLE["changes"], "every": "2s"}}
        self.start(json.dumps({"type": "http", "url": self.api.url, "tables": {"people": people}}),
                   way, "{ sql: person, other: people, key: id }", n_rows, width)
        with self.api.lock:
            for record in self.api.records.values():
                record["own"] = True

    def names(self):
        return self.api.names()

    def count_own(self):
        with self.api.lock:
            return sum("own" in record for record in self.api.records.values())

    def in_parts(self, way):
        """The rows take more than one group."""
        self.open(way, 120, width=60000)
        self.refill(TRUNCATE, DELETE)
        self.assertEqual(self.api.count("^DELETE"), 3)

    def test_short_one_way_api(self):
        self.in_parts(ONE_WAY)

    def test_bidirectional_api(self):
        self.in_parts(BOTH_WAYS)


if __name__ == "__main__":
    main()
