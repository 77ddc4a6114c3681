"""Incremental snapshots on request, for databases and for Kafka."""

import json
import re
import threading
from collections import Counter

from harness import (Cluster, Mariadb, Postgres, Sqlite, Story, main,
                     wait_until)
from harness.kafka import (THEIRS, KafkaStory, assert_same_records,
                           debezium_config)
from harness.mongodb import Mongodb
from mocks.salesforce import Salesforce

ITEM = ("CREATE TABLE item (id int PRIMARY KEY, version int NOT NULL, "
        "country varchar(8), note text)")
COUNTRIES = ["'DE'", "'de'", "'FR'", "NULL"]


def fill(db, count):
    for first in range(1, count + 1, 2000):
        db.sql("INSERT INTO item VALUES " + ",".join(
            f"({i}, 0, {COUNTRIES[i % 4]}, '{'n' * 200}')"
            for i in range(first, min(first + 2000, count + 1))))


def without_load(connections, chunk=5000, **syncs):
    """Each sync is given as the flow mapping of its sides and tables."""
    return "synod: 1\nconnections:\n" + "".join(
        f"  {name}: {text}\n" for name, text in connections.items()
    ) + "syncs:\n" + "".join(
        f"  {name}: {{ {text}, initial: {{ load: none, chunk: {chunk} }}, reconcile: off }}\n"
        for name, text in syncs.items())


def snapshot(cluster, sync, *flags):
    """Returns the rows of `snapshot list` once the target has everything."""
    return cluster.ctl("sync", "snapshot", sync, *flags, "--wait")["result"]


def listed(cluster, number):
    return next(row for row in cluster.ctl("snapshot", "list")["result"]
                if row["id"] == number)


def ids(db, table="item"):
    return sorted(int(row[0]) for row in db.sql(f"SELECT id FROM {table}"))


class Databases(Story):
    def start(self, source, count, targets=("one",)):
        source.sql(ITEM)
        fill(source, count)
        self.targets = {name: Sqlite(self, name) for name in targets}
        for target in self.targets.values():
            target.sql(ITEM)
        self.connections = {"shop": source.connection(), **{
            name: db.connection() for name, db in self.targets.items()}}
        self.cluster = Cluster(self)
        return self.targets[targets[0]]

    def assert_refused(self, message, *args):
        done = self.cluster.run(*args)
        self.assertIn(done.returncode, (1, 2), done.stderr)
        self.assertIn(message, " ".join(done.stderr.split()))

    def test_short_only_the_named_target_gets_the_matching_rows(self):
        shop = Sqlite(self, "shop")
        one = self.start(shop, 40, ("one", "two", "other"))
        one.sql("INSERT INTO item VALUES (4, 9, 'XX', ''), (99, 9, 'DE', '')")
        self.cluster.apply(without_load(
            self.connections, copies="from: shop, to: [one, two], tables: [item]",
            second="from: shop, to: other, tables: [item]"))
        self.assert_refused("several targets", "sync", "snapshot", "copies",
                            "--table", "item")
        [row] = snapshot(self.cluster, "copies", "--table", "item", "--to", "one",
                         "--where", "country = 'DE' and id <= 20")
        self.assertEqual((row["state"], row["rows"], row["to"]),
                         ("finished", 5, "one"))
        self.assertEqual(ids(one), [4, 8, 12, 16, 20, 99])
        self.assertEqual(one.value("SELECT country FROM item WHERE id = 4"), "DE")
        shop.sql("INSERT INTO item VALUES (100, 0, NULL, '')")
        for name in ("two", "other"):
            self.wait_equal(lambda: ids(self.targets[name]), [100])
        self.assertTrue(any(
            r["request"] == "snapshot start" and "target=one" in r["arguments"]
            for r in self.cluster.ctl("audit", "list")["result"]))

    def test_several_tables_for_a_site_that_holds_a_part(self):
        shop = Sqlite(self, "shop")
        one = self.start(shop, 8, ("one", "two"))
        two = self.targets["two"]
        for db in (shop, one, two):
            db.sql("CREATE TABLE cart (id int PRIMARY KEY)")
        shop.sql("INSERT INTO cart VALUES (1), (2), (3)")
        two.sql("INSERT INTO item VALUES (4, 9, 'FR', '')")
        self.cluster.apply(without_load(
            self.connections, copies="from: shop, to: [one, two], tables: [cart, "
            "{ table: item, holds: { one: country = 'DE', two: country = 'FR' } }]"))
        rows = snapshot(self.cluster, "copies", "--to", "one", "--table", "item",
                        "--where", "id > 1", "--table", "cart", "--where", "id < 3")
        self.assertEqual([row["table"] for row in rows], ["item", "cart"])
        self.assertEqual((ids(one), ids(one, "cart")), ([4, 8], [1, 2]))
        shop.sql("INSERT INTO cart VALUES (9)")
        self.wait_equal(lambda: ids(two, "cart"), [9])
        self.assertEqual(ids(two), [4])

    def test_bad_requests_are_refused(self):
        shop = Sqlite(self, "shop")
        one = self.start(shop, 1, ("one", "two"))
        for db in (shop, one):
            db.sql("CREATE TABLE visit (page text)")
        for db in (shop, self.targets["two"]):
            db.sql("CREATE TABLE stock (id int PRIMARY KEY)")
        self.cluster.apply(without_load(
            self.connections, copy="from: shop, to: one, tables: [item, visit]",
            pair="between: [shop, two], tables: [stock]"))
        item = ["copy", "--table", "item"]
        for message, args in [
                ("--table", ["copy"]),
                ("nope", ["nope", "--table", "item"]),
                ("nope", ["copy", "--table", "nope"]),
                ("named twice", [*item, "--table", "item"]),
                ("not a target", [*item, "--to", "two"]),
                ("no key", [*item, "--table", "visit"]),
                ("bidirectional", ["pair", "--table", "stock"]),
                ("colour", [*item, "--where", "colour = 'red'"]),
                ("expected", [*item, "--where", "id = 1; DROP TABLE item"]),
                ("item", [*item, "--where", ""]),
                ("number of conditions",
                 [*item, "--where", "id = 1", "--where", "id = 2"])]:
            with self.subTest(args):
                self.assert_refused(message, "sync", "snapshot", *args)
        self.assert_refused("does not exist", "snapshot", "wait", "1")
        self.assert_refused("no snapshot with ID 1", "snapshot", "cancel", "1")
        self.assertEqual(self.cluster.ctl("snapshot", "list")["result"], [])

    def test_it_waits_for_a_paused_sync_and_can_be_cancelled(self):
        one = self.start(Sqlite(self, "shop"), 10)
        cluster = self.cluster
        cluster.apply(without_load(
            self.connections, copy="from: shop, to: one, tables: [item]"))
        cluster.ctl("sync", "pause", "copy", "--yes")
        first, second = (
            cluster.ctl("sync", "snapshot", "copy", "--table", "item", "--where",
                        where)["result"][0]["id"] for where in ("id < 4", "id > 8"))
        row = listed(cluster, first)
        self.assertEqual((row["state"], row["problem"]),
                         ("waiting", "the sync is paused"))
        self.assertEqual(cluster.run("snapshot", "wait", str(first), "--wait",
                                     "100ms").returncode, 7)
        cluster.ctl("snapshot", "cancel", str(first))
        self.assert_refused("was cancelled", "snapshot", "wait", str(first))
        cluster.ctl("sync", "resume", "copy")
        cluster.ctl("snapshot", "wait", str(second))
        self.assertEqual(ids(one), [9, 10])

    def start_api(self, load):
        crm, copy = Salesforce(self), Sqlite(self, "copy")
        for name in ("Acme", "Bolt", "Cog"):
            crm.put("Account", Name=name)
        copy.sql("CREATE TABLE Account (Synod_Key__c text NOT NULL PRIMARY KEY, "
                 "Name text)")
        self.cluster = Cluster(self)
        self.cluster.secret("salesforce", "secret")
        self.cluster.apply(f"""
synod: 1
connections:
  copy: {copy.connection()}
  crm: {{ type: http, api: salesforce, limit: 200/s,
         vars: {{ origin: '{crm.url}', client: synod }} }}
syncs:
  copy: {{ from: crm, to: copy, tables: [{{ table: Account, fields: [Name] }}],
          initial: {{ load: {load} }} }}
""")
        return copy

    def test_an_api_as_the_source(self):
        copy = self.start_api("merge")
        self.wait_equal(lambda: copy.value("SELECT count(*) FROM Account"), "3")
        copy.sql("DELETE FROM Account")
        snapshot(self.cluster, "copy", "--table", "Account", "--where", "Name > 'B'")
        self.assertEqual(copy.sql("SELECT Name FROM Account ORDER BY 1"),
                         [("Bolt",), ("Cog",)])

    def test_an_api_without_a_load(self):
        copy = self.start_api("none")
        [row] = snapshot(self.cluster, "copy", "--table", "Account")
        self.assertEqual(row["rows"], 3)
        self.assertEqual(copy.value("SELECT count(*) FROM Account"), "3")

    def check_conditions(self, source, columns, rows, cases):
        """The source filters the rows, and must not lose any by that."""
        copy = source.server.database("copy")
        for db in (source, copy):
            db.sql(f"CREATE TABLE mixed (id int, part varchar(4), {columns}, "
                   "PRIMARY KEY (id, part))")
        source.sql("INSERT INTO mixed VALUES " + ",".join(
            f"({i + 1}, 'p', {row})" for i, row in enumerate(rows)))
        cluster = Cluster(self)
        cluster.apply(without_load(
            {"shop": source.connection(), "copy": copy.connection()},
            copy="from: shop, to: copy, tables: [mixed]"))
        started = [cluster.ctl("sync", "snapshot", "copy", "--table", "mixed",
                               "--where", where)["result"][0]["id"]
                   for where in cases]
        self.assertEqual({where: cluster.ctl("snapshot", "wait", str(number))[
            "result"][0]["rows"] for where, number in zip(cases, started)}, cases)

    ROWS = ["'a', 1.50, '2024-01-01', true, 'red'",
            "'B', 2.25, '2024-06-01', false, 'blue'",
            "'it''s', NULL, NULL, NULL, NULL",
            "'é', 10, '2025-01-01', true, 'red'"]
    CASES = {
        "name = 'a'": 1, "name = 'b'": 0, "name != 'A'": 4, "name < 'a'": 1,
        "name > 'z'": 1, "name in ('it''s', 'é', '☃')": 2,
        "name = 'a'' or ''1''=''1'": 0, "name = 'a\\'": 0,
        "price >= 2.25": 2, "price is null": 1, "day is not null": 3,
        "day < '2024-06-01' or id in (3, 99999999999)": 2, "open = true": 2,
        "open != true": 1, "colour = 'red' and id > 1": 1, "colour < 'red'": 1,
        "row.id % 2 == 0 and row.name ~= 'B'": 1}

    def test_postgres_conditions(self):
        shop = Postgres(self).database("shop")
        self.check_conditions(
            shop, 'name text COLLATE "und-x-icu", price numeric(6,2), day date, '
            "open boolean, colour varchar(5)", self.ROWS, self.CASES)

    def test_mariadb_conditions(self):
        self.check_conditions(
            Mariadb(self).database("shop"),
            "name varchar(9) COLLATE latin1_german1_ci, price decimal(6,2), "
            "day date, open boolean, colour enum('red', 'blue')",
            self.ROWS, self.CASES)

    def check_transfer(self, shop, sent):
        """sent() counts the bytes or the rows that the server has returned."""
        one = self.start(shop, 20000)
        shop.sql("UPDATE item SET country = 'IS' WHERE id IN (7, 12345, 20000)")
        self.cluster.apply(without_load(
            self.connections, copy="from: shop, to: one, tables: [item]"))
        before = sent()
        snapshot(self.cluster, "copy", "--table", "item", "--where", "country = 'IS'")
        self.assertEqual(ids(one), [7, 12345, 20000])
        return sent() - before

    def test_postgres_sends_only_matching_rows(self):
        shop = Postgres(self, shared_preload_libraries="pg_stat_statements"
                        ).database("shop")
        shop.sql("CREATE EXTENSION pg_stat_statements")
        self.assertLess(self.check_transfer(shop, lambda: int(shop.value(
            "SELECT coalesce(sum(rows), 0) FROM pg_stat_statements "
            "WHERE query LIKE '%item% as r%'"))), 100)

    def test_mariadb_sends_only_matching_rows(self):
        shop = Mariadb(self).database("shop")
        self.assertLess(self.check_transfer(shop, lambda: int(shop.sql(
            "SHOW GLOBAL STATUS LIKE 'Rows_sent'")[0][1])), 1000)

    def test_mongodb_sends_only_matching_documents(self):
        server, copy = Mongodb(self), Sqlite(self, "copy")
        shop = server.database("shop")
        shop.collection("item").insert_many(
            {"_id": i, "version": i % 5000, "note": "n" * 200,
             "country": "IS" if i in (7, 1000, 12345, 19999) else "DE"}
            for i in range(20000))
        copy.sql(ITEM)
        cluster = Cluster(self)
        cluster.apply(without_load(
            {"shop": shop.connection(), "copy": copy.connection()},
            copy="from: shop, to: copy, tables: [item]"))

        def sent():
            return server.client.admin.command("serverStatus")[
                "metrics"]["document"]["returned"]
        before = sent()
        snapshot(cluster, "copy", "--table", "item", "--where",
                 "country in ('IS', 'NO') or version >= 4999 and id < 10000")
        self.assertEqual(ids(copy), [7, 1000, 4999, 9999, 12345, 19999])
        self.assertLess(sent() - before, 1000)
        [row] = snapshot(cluster, "copy", "--table", "item", "--where",
                         "row.id % 4 == 0")
        self.assertEqual(row["rows"], 5000)

    def test_a_row_does_not_overtake_a_commit_that_waits_for_a_standby(self):
        """Such a commit is in the stream, and readers still see the old row."""
        shop = Postgres(self, synchronous_commit="local",
                        synchronous_standby_names="absent").database("shop")
        one = self.start(shop, 2)
        self.cluster.apply(without_load(
            self.connections, copy="from: shop, to: one, tables: [item]"))
        writer = threading.Thread(target=shop.sql, daemon=True, args=(
            "SET synchronous_commit = on; UPDATE item SET version = 1 WHERE id = 1",))
        writer.start()
        self.wait_equal(lambda: one.sql("SELECT version FROM item"), [("1",)])
        number = self.cluster.ctl("sync", "snapshot", "copy", "--table",
                                  "item")["result"][0]["id"]
        wait_until(lambda: "older transactions" in (
            listed(self.cluster, number)["problem"] or ""), "the report")
        shop.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity "
                 "WHERE wait_event = 'SyncRep'")
        writer.join()
        self.cluster.ctl("snapshot", "wait", str(number))
        self.assertEqual(one.sql("SELECT version FROM item ORDER BY id"),
                         [("1",), ("0",)])


class Writer(threading.Thread):
    """Raises the versions of rows, deletes some, and inserts new ones."""

    def __init__(self, story, db, count):
        super().__init__(daemon=True)
        self.db, self.count, self.random = db, count, story.random
        self.ended = threading.Event()
        self.error = None
        story.addCleanup(self.join)
        story.addCleanup(self.ended.set)
        self.start()

    def run(self):
        try:
            while not self.ended.wait(0.01):
                first = self.random.randrange(self.count)
                self.count += 1
                self.db.sql(
                    "UPDATE item SET version = version + 1 WHERE id BETWEEN "
                    f"{first} AND {first + 5}; DELETE FROM item WHERE id = {first}; "
                    f"INSERT INTO item VALUES ({self.count}, 0, NULL, '')")
        except AssertionError as error:
            self.error = error

    def stop(self):
        self.ended.set()
        self.join()
        assert not self.error, self.error


class Events(KafkaStory):
    ROWS = 40000

    def replay(self, topic):
        """Returns the versions by ID that a consumer ends with, and how often
        each ID was read. No event may take a row back."""
        versions, deleted, reads = {}, set(), Counter()
        for record in self.broker.read(topic):
            key = json.loads(record.key)["id"]
            event = record.value and json.loads(record.value)
            if not event:
                continue
            self.assertNotIn(key, deleted)
            if event["op"] == "d":
                versions.pop(key, None)
                deleted.add(key)
                continue
            self.assertGreaterEqual(event["after"]["version"], versions.get(key, 0))
            versions[key] = event["after"]["version"]
            if event["op"] == "r":
                self.assertEqual(event["source"]["snapshot"], "incremental")
                reads[key] += 1
        return versions, reads

    def check_under_writers(self, shop):
        shop.sql(ITEM)
        fill(shop, self.ROWS)
        cluster = Cluster(self, 3)
        cluster.apply(without_load(
            {"shop": shop.connection(),
             "events": self.broker.connection(prefix="shop", topic="items")},
            chunk=20,  # Each chunk is a commit, so the snapshot outlasts two restarts.
            events="from: shop, to: events, tables: [item]"))
        writer = Writer(self, shop, self.ROWS)
        number = cluster.ctl("sync", "snapshot", "events", "--table",
                             "item")["result"][0]["id"]
        seen = 0
        for _ in range(2):
            seen = wait_until(lambda: (rows := listed(cluster, number)["rows"]) > seen
                              and rows, "more rows")
            cluster.restart_owner("shop/capture")
        self.assertLess(seen, self.ROWS * 0.9, "it ended before the second kill")
        wait_until(lambda: listed(cluster, number)["state"] == "finished",
                   "the snapshot", 300)
        writer.stop()
        shop.sql("INSERT INTO item VALUES (0, 0, NULL, '')")
        expected = {int(key): int(version)
                    for key, version in shop.sql("SELECT id, version FROM item")}
        versions, reads = wait_until(
            lambda: 0 in (found := self.replay("items"))[0] and found, "the last row")
        self.assertTrue(versions == expected, sorted(
            versions.items() ^ expected.items())[:20])
        self.assertEqual(reads.most_common(1)[0][1], 1)
        self.assertEqual(listed(cluster, number)["rows"], len(reads))

    def test_postgres_under_writers_and_kills(self):
        self.check_under_writers(Postgres(self).database("shop"))

    def test_mariadb_under_writers_and_kills(self):
        self.check_under_writers(Mariadb(self).database("shop"))

    def test_sqlite_under_writers_and_kills(self):
        self.check_under_writers(Sqlite(self, "shop"))

    def test_mongodb_under_a_writer_and_a_kill(self):
        shop = Mongodb(self).database("shop")
        items = shop.collection("item")
        keys = [i if i % 2 else f"key{i}" for i in range(self.ROWS)]
        items.insert_many({"_id": key, "n": n, "version": 0}
                          for n, key in enumerate(keys))
        cluster = Cluster(self)
        cluster.apply(without_load(
            {"shop": shop.connection(),
             "events": self.broker.connection(prefix="shop", topic="items")},
            events="from: shop, to: events, tables: [item]"))
        number = cluster.ctl("sync", "snapshot", "events", "--table",
                             "item")["result"][0]["id"]

        def write_and_look():
            items.update_many({"_id": {"$in": self.random.sample(keys, 50)}},
                              {"$inc": {"version": 1}})
            return listed(cluster, number)
        wait_until(lambda: write_and_look()["rows"], "the first rows")
        cluster.restart_owner("shop/capture")
        wait_until(lambda: write_and_look()["state"] == "finished", "the snapshot", 300)
        expected = {item["n"]: item["version"] for item in items.find()}

        def read_all():
            events = [json.loads(r.value) for r in self.broker.read("items")]
            documents = (json.loads(event["after"]) for event in events)
            return {d["n"]: d["version"] for d in documents} == expected and events
        reads = [e for e in wait_until(read_all, "an equal topic") if e["op"] == "r"]
        self.assertEqual({e["source"]["snapshot"] for e in reads}, {"incremental"})
        self.assertEqual(len({json.loads(e["after"])["n"] for e in reads}), len(reads))

    def test_a_topic_cannot_be_read_again(self):
        copy = Sqlite(self, "copy")
        copy.sql(ITEM)
        self.broker.create_topic("item")
        self.broker.produce("item", {"id": 1}, {"op": "c", "after": {
            "id": 1, "version": 0, "country": "DE", "note": ""}})
        cluster = Cluster(self)
        cluster.apply(f"""
synod: 1
connections: {{ events: {self.broker.connection()}, copy: {copy.connection()} }}
syncs: {{ copy: {{ from: events, to: copy, tables: [item] }} }}
""")
        self.assertIn("cannot read rows again", cluster.run(
            "sync", "snapshot", "copy", "--table", "item").stderr)

    def start_debezium(self, shop, schema):
        shop.sql(f"{ITEM}; CREATE TABLE dbz_signal (id varchar(42) PRIMARY KEY, "
                 "type varchar(32), data varchar(2048))")
        fill(shop, 12)
        self.connect.add("shop", debezium_config(shop, "shop", {
            "snapshot.mode": "no_data", "provide.transaction.metadata": "true",
            "table.include.list": f"{schema}.item,{schema}.dbz_signal",
            "signal.data.collection": f"{schema}.dbz_signal"}))
        topic = f"{THEIRS}shop.{schema}.item"

        def is_streaming():
            shop.sql("UPDATE item SET version = version + 1 WHERE id = 1")
            return self.broker.read(topic)
        wait_until(is_streaming, "Debezium's first change")
        return topic

    def reads(self, topic, count):
        return wait_until(lambda: len(found := [
            r for r in self.broker.read(topic) if re.search(rb'"op":"r"', r.value)
        ]) >= count and found, f"{count} snapshot events in {topic}")

    def check_beside_debezium(self, shop, schema):
        theirs = self.start_debezium(shop, schema)
        cluster = Cluster(self)
        cluster.apply(without_load(
            {"shop": shop.connection(), "events": self.broker.connection(
                prefix="shop", transaction_metadata=True)},
            events="from: shop, to: events, tables: [item]"))
        shop.sql("UPDATE item SET note = 'new' WHERE id = 2")
        for count, where in (12, None), (15, "country = 'FR'"):
            signal = {"data-collections": [f"{schema}.item"], "type": "incremental"}
            if where:
                signal["additional-conditions"] = [
                    {"data-collection": f"{schema}.item", "filter": where}]
            data = json.dumps(signal).replace("'", "''")
            shop.sql(f"INSERT INTO dbz_signal VALUES ('{count}', "
                     f"'execute-snapshot', '{data}')")
            snapshot(cluster, "events", "--table", "item",
                     *(["--where", where] if where else []))
            # Debezium's GTID is that of its own write to the signal table.
            assert_same_records(self.reads(theirs, count),
                                self.reads(theirs.removeprefix(THEIRS), count),
                                ignore=[r"value\.source\.gtid"])

    def test_postgres_beside_debezium(self):
        self.check_beside_debezium(Postgres(self).database("shop"), "public")

    def test_mariadb_beside_debezium(self):
        self.check_beside_debezium(Mariadb(self).database("shop"), "shop")

    def test_after_taking_over_a_slot(self):
        shop = Postgres(self).database("shop")
        self.start_debezium(shop, "public")
        [offset] = wait_until(lambda: self.connect.stop("shop")["offsets"])
        shop.sql("UPDATE item SET version = 1000 WHERE id = 3; "
                 "DELETE FROM item WHERE id = 4")
        cluster = Cluster(self)
        cluster.apply(without_load({
            "shop": shop.connection(
                after_slot="dbz_shop", after_publication="dbz_shop",
                after_lsn=offset["offset"]["lsn_commit"]),
            "events": self.broker.connection(prefix="shop", topic="items")},
            events="from: shop, to: events, tables: [item]"))
        wait_until(lambda: self.replay("items")[0].get(3) == 1000, "the takeover")
        self.assertFalse(self.replay("items")[1])
        snapshot(cluster, "events", "--table", "item")
        versions, reads = self.replay("items")
        self.assertEqual(versions, {int(key): int(version) for key, version in
                                    shop.sql("SELECT id, version FROM item")})
        self.assertEqual(sorted(reads.elements()), ids(shop))


if __name__ == "__main__":
    main()
