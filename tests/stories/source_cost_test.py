"""The plan states what a sync costs its source, and the servers agree."""

import json
import re

from harness import Cluster, Mariadb, Postgres, Sqlite, main
from harness.replicate import ReplicateStory, url

TABLES = """
    CREATE TABLE page (id int PRIMARY KEY, views int NOT NULL, body text);
    CREATE TABLE tag (id int PRIMARY KEY, name text)"""
ROWS = """
    INSERT INTO page SELECT i, 0, (SELECT string_agg(md5(i || '.' || j), ' ')
        FROM generate_series(1, 300) j) FROM generate_series(1, 200) i;
    INSERT INTO tag SELECT i, 'tag ' || i FROM generate_series(1, 200) i;
    ANALYZE"""
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20}


def definition(a, b, sync):
    return (f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
            f"syncs:\n  s: {{ {sync} }}\n")


def size_in(text):
    number, unit = re.search(r"about ([\d.]+) (\w+)", text).groups()
    return float(number) * UNITS[unit]


class SourceCost(ReplicateStory):
    def costs(self, cluster, text, *flags):
        """Returns the lines about connection a, by their first word."""
        done = cluster.run("config", "plan", "-f", "-", "-o", "json", *flags, stdin=text)
        return {re.match(r"\w+", line["text"])[0]: line["text"]
                for line in json.loads(done.stdout)["result"]
                if line["what"] == "connection a" and
                (line["class"] == "estimate" or "(TOAST) values, even" in line["text"])}

    def postgres_pair(self):
        server = Postgres(self, autovacuum="off", full_page_writes="off")
        a, b = server.database("a"), server.database("b")
        a.sql(TABLES + ";" + ROWS)
        return a, b

    def wait_sessions(self, db, n):
        """The watchdog of an apply task connects only for a large write."""
        self.wait_equal(lambda: db.value(
            "SELECT count(*) FROM pg_stat_activity WHERE application_name ~ '^synod($|:)' "
            "AND datname = current_database()"), str(n))

    def test_short_one_way(self):
        a, b = self.postgres_pair()
        cluster = Cluster(self)
        text = definition(a, b, "from: a, to: b, tables: [page, tag], "
                                "reconcile: { every: 12h, share: 2% }")
        costs = self.costs(cluster, text, "--create")

        self.assertEqual(set(costs), {"sessions", "scans", "WAL"})
        self.assertIn("sessions: 2 for capture, 1 for each", costs["sessions"])
        self.assertRegex(costs["scans"], "load reads 2 tables .* every 12h, for at most 2% ")
        size = int(a.value("SELECT pg_table_size('page') + pg_table_size('tag')"))
        self.assertAlmostEqual(size_in(costs["scans"]) / size, 1, delta=0.15)
        self.assertNotIn("FULL", costs["WAL"])

        cluster.apply(text, "--create")
        self.wait_equal(lambda: b.value("SELECT count(*) FROM page"), "200")
        self.wait_sessions(a, 2)
        self.assertEqual(self.costs(cluster, text), {})
        changed = self.costs(cluster, text.replace("12h", "30m"))
        self.assertRegex(changed["scans"], "^scans: verification reads 2 tables .* every 30m")

    def test_short_documents_are_named_with_their_wal(self):
        a, b = self.postgres_pair()
        b.sql(TABLES)
        cluster = Cluster(self)
        text = definition(a, b, "between: [a, b], tables: [page, tag]")
        costs = self.costs(cluster, text)

        self.assertIn("up to 2 for each sync that writes here", costs["sessions"])
        self.assertIn("FULL, 2 tables log", costs["WAL"])
        self.assertRegex(costs["REPLICA"], "in public.page; .* replicate the table one way")
        cluster.apply(text)
        self.wait_equal(lambda: b.value("SELECT count(*) FROM page"), "200")
        self.wait_sessions(a, 3)

        # The other database shares the WAL, and must not write to it now.
        cluster.kill("n1")
        start = a.value("SELECT pg_current_wal_insert_lsn()")
        a.sql("UPDATE page SET views = views + 1")
        wal = int(a.value(f"SELECT pg_current_wal_insert_lsn() - '{start}'")) / 200
        self.assertAlmostEqual(size_in(costs["REPLICA"]) / wal, 1, delta=0.25)

    def test_partitions_are_summed(self):
        a, b = Postgres(self).database("a"), Sqlite(self, "b")
        a.sql("""CREATE TABLE event (id int PRIMARY KEY, note text) PARTITION BY HASH (id);
            CREATE TABLE e0 PARTITION OF event FOR VALUES WITH (MODULUS 2, REMAINDER 0);
            CREATE TABLE e1 PARTITION OF event FOR VALUES WITH (MODULUS 2, REMAINDER 1);
            INSERT INTO event SELECT i, md5(i::text) FROM generate_series(1, 20000) i""")
        costs = self.costs(Cluster(self), definition(
            a, b, "from: a, to: b, tables: [event], reconcile: off"), "--create")

        size = int(a.value("SELECT pg_relation_size('e0') + pg_relation_size('e1')"))
        self.assertAlmostEqual(size_in(costs["scans"]) / size, 1, delta=0.1)
        self.assertIn("scheduled verification is off", costs["scans"])

    def test_a_target_that_cannot_be_read_costs_no_verification(self):
        a, _ = self.postgres_pair()
        costs = self.costs(Cluster(self), (
            f"synod: 1\nconnections:\n  a: {a.connection()}\n"
            f"  b: {{ type: files, path: {self.dir} }}\n"
            "syncs:\n  s: { from: a, to: b, tables: [tag] }\n"))

        self.assertNotIn("verification reads", costs["scans"])

    def test_mariadb(self):
        a, b = Mariadb(self).database("a"), Sqlite(self, "b")
        a.sql("CREATE TABLE tag (id int PRIMARY KEY, name varchar(40));"
              "INSERT INTO tag SELECT seq, md5(seq) FROM seq_1_to_20000; ANALYZE TABLE tag")
        cluster = Cluster(self)
        text = definition(a, b, "from: a, to: b, tables: [tag]")
        costs = self.costs(cluster, text, "--create")

        self.assertEqual(set(costs), {"sessions", "scans", "binary"})
        size = int(a.value("SELECT data_length FROM information_schema.tables "
                           "WHERE table_schema = 'a' AND table_name = 'tag'"))
        self.assertAlmostEqual(size_in(costs["scans"]) / size, 1, delta=0.1)
        cluster.apply(text, "--create")
        self.wait_equal(lambda: b.value("SELECT count(*) FROM tag"), "20000")
        self.wait_equal(lambda: a.value(
            "SELECT count(*) FROM information_schema.processlist "
            "WHERE db = 'a' AND id <> connection_id()"),
            re.match(r"sessions: (\d+)", costs["sessions"])[1])

    def test_replicate(self):
        a, b = self.postgres_pair()
        process = self.start(url(a), url(b), "--bidirectional", until="Plan:")

        for line in ("source cost sessions: 2 for capture",
                     "source cost scans: the initial load reads 2 tables",
                     "source cost WAL: ", "more WAL in public.page"):
            self.expect(process, line)


if __name__ == "__main__":
    main()
