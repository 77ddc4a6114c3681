"""MongoDB and a SQL database, both written by applications."""

import collections
import random
import threading

from harness import SEED, Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.mongodb import Mongodb, pymongo

ITEM = "CREATE TABLE item (id integer PRIMARY KEY, name text, n integer)"
OWN_ROWS, COUNTERS = 40, 3

# Records what Synod writes to the rows of MongoDB's application.
AUDIT = """
    CREATE TABLE audit (seq serial, id int, n int);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
        BEGIN INSERT INTO public.audit (id, n) VALUES (NEW.id, NEW.n); RETURN NULL; END $$;
    CREATE TRIGGER audit AFTER INSERT OR UPDATE ON item
        FOR EACH ROW WHEN (NEW.id < 0) EXECUTE FUNCTION audit();
    ALTER TABLE item ENABLE ALWAYS TRIGGER audit"""


class Writer(threading.Thread):
    """Calls write(random, n) with n = 1, 2, ... until it is stopped, but
    only so far beyond the last advance(), so that a slow machine keeps up."""

    AHEAD = 80

    def __init__(self, story, write):
        super().__init__(daemon=True)
        self.write, self.n, self.error = write, 0, None
        self.limit = self.AHEAD
        self.stopping = threading.Event()
        story.addCleanup(self.stop)
        self.start()

    def run(self):
        chance = random.Random(f"{SEED} {self.write.__name__}")
        try:
            while not self.stopping.wait(0.02):
                if self.n < self.limit:
                    self.write(chance, self.n + 1)
                    self.n += 1
        except Exception as error:
            self.error = error

    def advance(self, count):
        goal = self.n + count
        self.limit = goal + self.AHEAD
        wait_until(lambda: self.n >= goal or self.error, "the writer")
        assert not self.error, repr(self.error)

    def stop(self):
        self.stopping.set()
        self.join()


class TwoWay(Story):
    def open(self, **options):
        self.mongo = Mongodb(self, **options)
        self.db = self.mongo.database("shop")

    def start(self, sql, tables="item", size=1):
        self.sql = sql
        self.cluster = Cluster(self, size)
        self.cluster.apply(
            f"synod: 1\nconnections:\n  sql: {sql.connection()}\n"
            f"  docs: {self.db.connection()}\n"
            f"syncs:\n  s: {{ between: [sql, docs], tables: [{tables}] }}\n")

    def rows(self):
        return {int(id): (name, n and int(n))
                for id, name, n in self.sql.sql("SELECT id, name, n FROM item")}

    def documents(self):
        return {d["_id"]: (d.get("name"), d.get("n")) for d in self.db["item"].find()}

    def expect(self, rows):
        self.wait_equal(lambda: (self.rows(), self.documents()), (rows, rows))

    def conflicts(self):
        return self.cluster.ctl("conflict", "list", "--all")["result"]

    def take_turns(self, sql):
        self.open()
        self.db.collection("item").insert_one({"_id": 1, "name": "doc", "n": 1, "own": 1})
        sql.sql(f"{ITEM}; INSERT INTO item VALUES (2, 'row', 2)")
        self.start(sql)
        self.expect({1: ("doc", 1), 2: ("row", 2)})

        for n in range(3, 9, 2):
            sql.sql(f"UPDATE item SET n = {n}")
            self.expect({1: ("doc", n), 2: ("row", n)})
            self.db["item"].update_many({}, {"$inc": {"n": 1}})
            self.expect({1: ("doc", n + 1), 2: ("row", n + 1)})
        self.db["item"].delete_one({"_id": 2})
        sql.sql("UPDATE item SET id = 3 WHERE id = 1")
        self.expect({3: ("doc", 8)})
        self.assertEqual(self.conflicts(), [])

        # Concurrent changes of different fields are merged.
        self.cluster.kill("n1")
        sql.sql("UPDATE item SET name = 'merged'")
        self.db["item"].update_one({"_id": 3}, {"$set": {"n": 9}})
        self.cluster.start("n1")
        self.expect({3: ("merged", 9)})
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_short_sqlite(self):
        self.take_turns(Sqlite(self, "sql"))

    def test_disabled_images_are_reported(self):
        self.take_turns(Sqlite(self, "sql"))
        self.assertNotIn("images_missing", self.cluster.logs())
        self.db["item"].database.command(
            "collMod", "item", changeStreamPreAndPostImages={"enabled": False})
        self.db["item"].update_one({"_id": 3}, {"$set": {"n": 10}})
        self.expect({3: ("merged", 10)})
        wait_until(lambda: "images_missing" in self.cluster.logs(), "the event")

    def test_mariadb(self):
        self.take_turns(Mariadb(self).database("db"))

    def test_a_write_that_changes_nothing_still_locks_its_document(self):
        self.open()
        self.db.collection("item")
        self.db.collection("strict", validator={"$jsonSchema": {
            "additionalProperties": False, "properties": {"_id": {}, "n": {}, "own": {}}}})
        sql = Postgres(self).database("sql")
        sql.sql(f"{ITEM}; CREATE TABLE strict (id int PRIMARY KEY, n int)")
        self.start(sql, "item, strict")

        for table in "item", "strict":
            self.db[table].insert_one({"_id": 1, "n": 1, "own": 1})
            self.wait_equal(lambda: sql.value(f"SELECT n FROM {table}"), "1")
            with self.mongo.client.start_session() as session, session.start_transaction():
                self.db[table].update_one({"_id": 1}, {"$set": {"own": 2}}, session=session)
                sql.sql(f"UPDATE {table} SET n = 2; UPDATE {table} SET n = 1;"
                        f"INSERT INTO {table} (id) VALUES (2)")
                wait_until(lambda: "WriteConflict" in self.cluster.run("status").stdout,
                           "Synod to meet the application's lock")
            self.wait_equal(lambda: list(self.db[table].find().sort("_id")),
                            [{"_id": 1, "n": 1, "own": 2}, {"_id": 2}])
            self.cluster.wait_running()
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_a_lost_resume_token_is_repaired(self):
        self.open(arguments=["--oplogSize", "1", "--syncdelay", "1"])
        self.db.collection("item").insert_many([{"_id": i, "n": i} for i in (1, 2, 3)])
        sql = Postgres(self).database("sql")
        sql.sql(ITEM)
        self.start(sql)
        self.expect({1: (None, 1), 2: (None, 2), 3: (None, 3)})
        sql.sql("UPDATE item SET name = 'x' WHERE id = 3")
        self.expect({1: (None, 1), 2: (None, 2), 3: ("x", 3)})

        self.cluster.kill("n1")
        self.db["item"].update_one({"_id": 1}, {"$set": {"n": 10}})
        self.db["item"].delete_one({"_id": 2})
        self.db["item"].insert_one({"_id": 4, "n": 4})
        sql.sql("INSERT INTO item VALUES (5, 'sql', 5)")
        oplog = self.mongo.client.local["oplog.rs"]
        last = oplog.find_one(sort=[("$natural", -1)])["ts"]

        def is_overwritten():
            self.mongo.client.other.filler.insert_one({"text": "x" * 200000})
            return oplog.find_one()["ts"] > last
        wait_until(is_overwritten, "the oplog to roll over")
        self.cluster.start("n1")

        self.expect({1: (None, 10), 3: ("x", 3), 4: (None, 4), 5: ("sql", 5)})
        self.db["item"].delete_one({"_id": 5})
        self.expect({1: (None, 10), 3: ("x", 3), 4: (None, 4)})

    def test_a_frozen_primary_is_left(self):
        self.open(size=3)
        item = self.db.collection("item")
        item.insert_many([{"_id": i, "n": i} for i in (1, 2)])
        sql = Postgres(self).database("sql")
        sql.sql(f"{ITEM}; INSERT INTO item VALUES (3, 'sql', 3)")
        self.start(sql)
        self.expect({1: (None, 1), 2: (None, 2), 3: ("sql", 3)})

        self.mongo.freeze_primary()
        sql.sql("DELETE FROM item WHERE id = 1")
        wait_until(lambda: self.mongo.client.primary == ("127.0.0.1", self.mongo.primary()),
                   "the application to find the new primary")
        item.update_one({"_id": 2}, {"$set": {"n": 20}})
        self.expect({2: (None, 20), 3: ("sql", 3)})
        self.assertNotIn("gap_found", self.cluster.logs())

    def test_writers_on_both_sides_with_crashes_and_failovers(self):
        """Each application has rows of its own, whose n only rises, and inserts
        and deletes others. Both increment the same counters."""
        self.open(size=3)
        item, counter = self.db.collection("item"), self.db.collection("counter")
        counter.insert_many([{"_id": i, "n": 0} for i in range(COUNTERS)])
        item.insert_many([{"_id": -i, "name": "docs", "n": 0} for i in range(1, OWN_ROWS + 1)])
        sql = Postgres(self).database("sql")
        sql.sql(f"""{ITEM}; CREATE TABLE counter (id int PRIMARY KEY, n int NOT NULL);
            ALTER TABLE counter REPLICA IDENTITY FULL; {AUDIT};
            INSERT INTO item SELECT i, 'sql', 0 FROM generate_series(1, {OWN_ROWS}) i""")
        since = self.db.db.command("ping")["operationTime"]
        self.start(sql, "item, { table: counter, conflicts: "
                   "{ fields: { n: { merge: add-deltas } } } }", size=3)
        expected = {i: ("sql" if i > 0 else "docs", 0)
                    for i in range(-OWN_ROWS, OWN_ROWS + 1) if i}
        self.expect(expected)
        self.wait_equal(lambda: sql.value("SELECT count(*) FROM counter"), str(COUNTERS))

        def plan(chance, n, sign, name):
            own, new = sign * chance.randint(1, OWN_ROWS), sign * (OWN_ROWS + n)
            old = sign * (OWN_ROWS + n - 2) if n % 3 == 0 else 0
            expected[own] = expected[new] = (name, n)
            expected.pop(old, None)
            return own, new, old, chance.randrange(COUNTERS)

        def write_sql(chance, n):
            own, new, old, which = plan(chance, n, 1, "sql")
            sql.sql(f"""UPDATE item SET n = {n} WHERE id = {own};
                INSERT INTO item VALUES ({new}, 'sql', {n}); DELETE FROM item WHERE id = {old};
                UPDATE counter SET n = n + 1 WHERE id = {which}""")

        def write_documents(chance, n):
            own, new, old, which = plan(chance, n, -1, "docs")

            def write(session):
                item.update_one({"_id": own}, {"$set": {"n": n}}, session=session)
                item.insert_one({"_id": new, "name": "docs", "n": n}, session=session)
                item.delete_one({"_id": old}, session=session)
                counter.update_one({"_id": which}, {"$inc": {"n": 1}}, session=session)
            with self.mongo.client.start_session() as session:
                session.with_transaction(write, write_concern=pymongo.WriteConcern("majority"))

        writers = [Writer(self, write_sql), Writer(self, write_documents)]

        def replicate_some():
            for writer in writers:
                writer.advance(10)
            marks = [OWN_ROWS + writer.n for writer in writers]
            wait_until(lambda: item.find_one({"_id": {"$gte": marks[0]}}) and sql.value(
                f"SELECT 1 FROM item WHERE id <= {-marks[1]}"), "changes in both directions")

        faults = [lambda task=task: self.cluster.restart_owner(task) for task in
                  ("docs/capture", "s/docs/apply", "sql/capture", "s/sql/apply")]
        faults += [self.mongo.step_down, lambda: self.mongo.start(self.mongo.kill_primary())]
        self.random.shuffle(faults)
        for fault in faults:
            replicate_some()
            for writer in writers:
                writer.advance(3)
            fault()
        replicate_some()
        for writer in writers:
            writer.stop()
            self.assertIsNone(writer.error)

        self.expect(expected)
        total = sum(writer.n for writer in writers)
        self.wait_equal(lambda: (int(sql.value("SELECT sum(n) FROM counter")),
                                 sum(d["n"] for d in counter.find())), (total, total))
        self.assertEqual(self.cluster.run("sync", "compare", "s").returncode, 0)
        self.assertEqual([c for c in self.conflicts() if "counter" not in c["table"]], [])
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assert_rising((int(id), int(n)) for id, n in
                           sql.sql("SELECT id, n FROM audit ORDER BY seq"))
        self.assert_rising(self.versions_written(since))

    def versions_written(self, since):
        """What Synod wrote to the documents of the SQL application."""
        self.db["item"].insert_one({"_id": 0})
        with self.db["item"].watch(start_at_operation_time=since,
                                   full_document="required") as stream:
            for event in stream:
                key = event["documentKey"]["_id"]
                if key == 0:
                    return
                if key > 0 and event["operationType"] != "delete":
                    yield key, event["fullDocument"]["n"]

    def assert_rising(self, versions):
        by_key = collections.defaultdict(list)
        for key, n in versions:
            by_key[key].append(n)
        self.assertGreater(len(by_key), 2 * OWN_ROWS)
        self.assertEqual({key: ns for key, ns in by_key.items() if ns != sorted(set(ns))}, {},
                         "a version was written twice or out of order")


if __name__ == "__main__":
    main()
