"""A sync with marked deletes and history tables, and checks that suit every target.

The oracle is a journal that the test keeps: the source's rows after each of its
commits. A history table must pass through exactly these states.
"""

import datetime
import json
import threading

from .cluster import Cluster
from .databases import Mariadb, Postgres, Sqlite
from .iceberg import Lake
from .story import Story, wait_until
from .systems import Duckdb

FOREVER = datetime.datetime(9999, 12, 31)
TICK = datetime.timedelta(microseconds=1)
TRACKED = {"deletes": "mark", "synced_at": "_synod_synced_at",
           "deleted_at": "_synod_deleted_at", "history_tables": "all"}
TABLES = {"account": ["id", "email", "balance", "note"],
          "line": ["account", "tag", "amount"]}
KEYS = {"account": 1, "line": 2}
SCHEMA = """
CREATE TABLE account (id integer PRIMARY KEY, email varchar(60) UNIQUE, balance integer,
                      note text);
CREATE TABLE line (account integer, tag varchar(10), amount integer,
                   PRIMARY KEY (account, tag))"""
REFERENCE = """;
ALTER TABLE line ADD FOREIGN KEY (account) REFERENCES account ON UPDATE CASCADE ON DELETE CASCADE"""
# PostgreSQL stores this out of line, and omits it from an update.
LARGE = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 200) n)"


def moment(text):
    return datetime.datetime.fromisoformat(text).replace(tzinfo=None)


def is_set(flag):
    return flag in ("t", "1", "true")


class SqlTarget:
    def __init__(self, database):
        self.db = database

    def connection(self, cluster, **options):
        return {**self.db.options(), **options}

    def rows(self, table, columns):
        try:
            return self.db.sql(f"SELECT {', '.join(columns)} FROM {table}")
        except Exception as error:  # The table may not exist yet.
            raise AssertionError(error) from error


class DuckdbTarget:
    def __init__(self, story):
        self.file = Duckdb(story, "duckdb")
        self.file.path = story.dir / "mart.duckdb"
        self.schema = "public"

    def connection(self, cluster, **options):
        return {"type": "duckdb", "path": str(self.file.path), "every": "300ms",
                "library": str(Duckdb.HOME / "lib/libduckdb.so"), **options}

    def rows(self, table, columns):
        cells = ", ".join(
            f"make_timestamp(epoch_us({name}))::text AS {name}"
            if name.endswith(("_at", "_from", "_to")) else f"{name}::text AS {name}"
            for name in columns)
        return [tuple(row.values()) for row in self.file.sql(
            f"SELECT {cells} FROM {self.schema}.{table}", "-readonly")]


class IcebergTarget:
    def __init__(self, story):
        self.lake = Lake(story, directory=True)

    def connection(self, cluster, **options):
        return json.loads(self.lake.connection(cluster, **options))

    def rows(self, table, columns):
        return self.lake.rows(table, columns)


class HistoryStory(Story):
    def setUp(self):
        super().setUp()
        self.postgres = Postgres(self, track_commit_timestamp="on")
        self.source = self.postgres.database("shop")
        self.tables = dict(TABLES)
        self.journal = []  # It has (commit time or None, state) for each commit.

    def open_targets(self, *kinds):
        make = {"postgresql": lambda: SqlTarget(self.postgres.database("dwh")),
                "mariadb": lambda: SqlTarget(Mariadb(self).database("dwh")),
                "sqlite": lambda: SqlTarget(Sqlite(self, "dwh")),
                "duckdb": lambda: DuckdbTarget(self),
                "iceberg": lambda: IcebergTarget(self)}
        self.targets = {kind: make[kind]() for kind in kinds}

    def definition(self, options=None, **sync):
        options = TRACKED if options is None else options
        connections = {name: target.connection(self.cluster, **options)
                       for name, target in self.targets.items()}
        return json.dumps({
            "synod": 1, "connections": {"shop": self.source.options(), **connections},
            "syncs": {"s": {"from": "shop", "to": list(self.targets),
                            "tables": list(self.tables), **sync}}})

    def start(self, *kinds, size=1, options=None, **sync):
        self.open_targets(*kinds)
        self.cluster = Cluster(self, size)
        self.cluster.apply(self.definition(options, **sync), "--create")
        self.wait_current(options)

    def state(self):
        return {table: set(self.source.sql(f"SELECT {', '.join(columns)} FROM {table}"))
                for table, columns in self.tables.items()}

    def commit(self, statements):
        """Runs one transaction, and adds its result to the journal."""
        if self.source.options()["type"] == "postgresql":
            xid = self.source.value(f"BEGIN; {statements}; SELECT txid_current()")
            self.source.sql("COMMIT")
            at = moment(self.source.value(f"SELECT pg_xact_commit_timestamp('{xid}')"))
        else:
            self.source.sql(f"BEGIN; {statements}; COMMIT")
            at = None
        self.journal.append((at, self.state()))

    def versions(self, target, table):
        period = ["_synod_valid_from", "_synod_valid_to"]
        return [(row[:-2], moment(row[-2]), moment(row[-1]))
                for row in target.rows(f"{table}_history", self.tables[table] + period)]

    def live(self, target, table, has_marks=True):
        if not has_marks:
            return sorted(target.rows(table, self.tables[table]), key=str)
        rows = target.rows(table, self.tables[table] + ["_synod_deleted"])
        return sorted((row[:-1] for row in rows if not is_set(row[-1])), key=str)

    def wait_current(self, options=None):
        """Waits until the tables and their current versions equal the source."""
        options = TRACKED if options is None else options
        for name, target in self.targets.items():
            for table, rows in self.state().items():
                expected = sorted(rows, key=str)
                self.wait_equal(lambda: self.live(target, table, options.get("deletes") == "mark"),
                                expected, f"{table} on {name}")
                if "history_tables" in options:
                    self.wait_equal(lambda: sorted(
                        (row for row, _, end in self.versions(target, table) if end == FOREVER),
                        key=str), expected, f"the current versions of {table} on {name}")

    def assert_periods(self, table, versions):
        ends = {}
        for row, begin, end in sorted(versions, key=lambda version: version[1]):
            key = row[:KEYS.get(table, 1)]
            self.assertLess(begin, end, f"{table} {key} has an empty period")
            self.assertLessEqual(ends.get(key, begin), begin, f"{table} {key} overlaps")
            ends[key] = end

    def assert_history(self, options=None):
        """The states of all tables, instant by instant, are those of the journal."""
        self.commit(f"INSERT INTO line VALUES (-1, '{len(self.journal)}', 0)")
        self.wait_current(options)
        self.assertEqual(self.cluster.dead_letters(), [])
        for name, target in self.targets.items():
            with self.subTest(name):
                self.assert_states({table: self.versions(target, table) for table in self.tables})

    def assert_states(self, history):
        def as_of(at):
            return {table: {row for row, begin, end in versions if begin <= at < end}
                    for table, versions in history.items()}

        def changes(states):
            return [state for i, state in enumerate(states) if not i or state != states[i - 1]]

        def assert_state(at, state):
            for table, rows in as_of(at).items():
                self.assertFalse(rows != state[table], (
                    f"{table} as of {at} has {str(rows - state[table]):.300} and lacks "
                    f"{str(state[table] - rows):.300}; the nearest instants are "
                    f"{sorted(map(str, sorted(instants, key=lambda x: abs(x - at))[:5]))}"))

        instants = sorted({at for versions in history.values() for version in versions
                           for at in version[1:]} - {FOREVER})
        for table, versions in history.items():
            self.assert_periods(table, versions)
        for i, (at, state) in enumerate(self.journal):
            if at:
                assert_state(at, state)
            if at and i:
                assert_state(at - TICK, self.journal[i - 1][1])
        expected = changes([state for _, state in self.journal])
        actual = changes([as_of(at) for at in [instants[0] - TICK, *instants]])
        self.assertEqual(actual[-len(expected):], expected)

    def random_change(self):
        key, other, n = (self.random.randrange(1, 12) for _ in range(3))
        return self.random.choice([
            f"INSERT INTO account SELECT {key}, NULL, {n}, 'new' "
            f"WHERE NOT EXISTS (SELECT 1 FROM account WHERE id = {key})",
            f"INSERT INTO line SELECT {key}, 't', {n} "
            f"WHERE NOT EXISTS (SELECT 1 FROM line WHERE account = {key})",
            f"UPDATE account SET balance = balance + 1 WHERE id IN ({key}, {other})",
            f"UPDATE account SET note = {LARGE} || {n} WHERE id = {key}",
            f"UPDATE line SET amount = {n} WHERE account >= {key}",
            f"UPDATE account SET id = {other} WHERE id = {key} "
            f"AND NOT EXISTS (SELECT 1 FROM account WHERE id = {other})",
            f"DELETE FROM account WHERE id = {key}",
            f"DELETE FROM line WHERE account = {key}"])

    def commit_randomly(self, n):
        for _ in range(n):
            self.commit("; ".join(self.random_change()
                                  for _ in range(self.random.randrange(1, 6))))

    def commit_hard_cases(self):
        for statements in [
                f"INSERT INTO account VALUES (2, 'b', 20, {LARGE}), (3, 'c', 30, NULL); "
                "INSERT INTO line VALUES (2, 'x', 5), (3, 'x', 6)",
                "UPDATE account SET balance = 21 WHERE id = 2",
                "UPDATE account SET id = 4 WHERE id = 2",
                "UPDATE account SET id = 5 WHERE id = 3",
                "UPDATE account SET balance = balance",
                "DELETE FROM account WHERE id = 5",
                "INSERT INTO account VALUES (5, 'again', 1, NULL)",
                "DELETE FROM account WHERE id = 5",
                "INSERT INTO account VALUES (6, 'again', 1, 'reuses a unique value')",
                "UPDATE account SET balance = 2 WHERE id = 6; "
                "UPDATE account SET balance = 3 WHERE id = 6",
                "INSERT INTO account VALUES (7, 'g', 7, NULL); DELETE FROM account WHERE id = 7",
                "DELETE FROM account WHERE id = 6; INSERT INTO account VALUES (6, 'f', 4, NULL)",
                "UPDATE account SET id = 8 WHERE id = 4; UPDATE account SET id = 2 WHERE id = 8",
                "INSERT INTO line VALUES (6, 'y', 1); TRUNCATE line; "
                "INSERT INTO line VALUES (3, 'x', 7)",
                "TRUNCATE line"]:
            self.commit(statements)

    def check_hard_cases(self, *kinds, options=None):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 10, 'loaded')")
        self.start(*kinds, options=options)
        self.commit_hard_cases()
        self.commit_randomly(30)
        self.assert_history(options)
        # The same again, now as a backlog that is written in one group.
        self.cluster.ctl("sync", "pause", "s", "-y")
        self.commit("TRUNCATE account, line")
        self.commit_hard_cases()
        self.commit_randomly(30)
        self.cluster.ctl("sync", "resume", "s")
        self.assert_history(options)
        self.assert_equal_by_synod()

    def assert_equal_by_synod(self):
        done = self.cluster.run("sync", "compare", "s")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def check_marks(self, *kinds):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y'),"
                        "(3, 'c', 3, 'z')")
        options = {**TRACKED, "index": "_synod_index"}
        del options["history_tables"]
        self.start(*kinds, options=options)
        columns = ["id", "note", "_synod_deleted", "_synod_deleted_at", "_synod_synced_at",
                   "_synod_index"]

        def read(target):
            return {int(row[0]): row[1:] for row in target.rows("account", columns)}
        before = {name: read(target) for name, target in self.targets.items()}
        self.commit(f"DELETE FROM account WHERE id = 1; UPDATE account SET note = {LARGE} "
                    "WHERE id = 2")
        self.commit("UPDATE account SET id = 4 WHERE id = 2")
        self.commit("INSERT INTO line VALUES (1, 'a', 1); TRUNCATE line")
        self.commit("INSERT INTO line VALUES (1, 'b', 1)")
        self.wait_current(options)
        for name, target in self.targets.items():
            was, now = before[name], read(target)
            self.assertEqual({key: is_set(row[1]) for key, row in now.items()},
                             {1: True, 2: True, 3: False, 4: False}, name)
            self.assertEqual(now[1][0], "x", "a marked row keeps its values")
            self.assertEqual([key for key in now if now[key][2] is None and key < 3], [])
            self.assertEqual(now[3], was[3], "an untouched row stays as it was")
            self.assertGreater(moment(now[1][3]), moment(was[1][3]))
            self.assertGreater(int(now[1][4]), int(was[1][4]))
        self.assert_equal_by_synod()
        self.commit("INSERT INTO account VALUES (1, NULL, NULL, NULL)")
        self.wait_current(options)
        for target in self.targets.values():
            self.assertIsNone(read(target)[1][2])

    def check_erasure(self, *kinds):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y'),"
                        "(3, 'c', 3, 'z')")
        self.start(*kinds)
        self.commit("UPDATE account SET balance = balance + 1")
        self.commit("DELETE FROM account WHERE id = 2")
        self.wait_current()
        self.source.sql("DELETE FROM account WHERE id = 1")
        for key in (1, 2):
            self.cluster.run("erase", "--table", "account", "--key", f"id={key}", "-y")
        for name, target in self.targets.items():
            for table, n in (("account", 1), ("account_history", 2)):
                self.wait_equal(lambda: list(target.rows(table, ["id"])), [("3",)] * n,
                                f"{table} on {name}")

    def check_large_transaction(self, *kinds):
        self.source.sql(SCHEMA)
        self.start(*kinds)
        self.commit("INSERT INTO account SELECT n, NULL, 0, repeat(md5(n::text), 30) "
                    "FROM generate_series(1, 12000) n; INSERT INTO line VALUES (1, 'a', 1);"
                    "UPDATE account SET balance = 1 WHERE id % 2 = 0")
        self.commit("UPDATE account SET balance = 2 WHERE id > 100; "
                    "DELETE FROM account WHERE id % 3 = 0; UPDATE line SET amount = 2")
        self.commit("TRUNCATE account")
        self.assert_history()

    def check_kills(self, *kinds):
        self.source.sql(SCHEMA)
        self.start(*kinds, size=3)
        for _ in range(2):
            for name in self.targets:
                writer = threading.Thread(target=self.commit_randomly, args=(40,))
                writer.start()
                wait_until(lambda n=len(self.journal): len(self.journal) > n + 10
                           or not writer.is_alive(), "some commits")
                self.cluster.restart_owner(f"s/{name}/apply")
                writer.join()
        self.assert_history()

    def check_schema_changes(self, *kinds, mode="evolve"):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y')")
        self.start(*kinds, schema=mode)
        self.commit("UPDATE account SET balance = 5 WHERE id = 1")
        self.wait_current()
        for statements, columns in [
                ("ALTER TABLE account ADD city text, ADD level integer DEFAULT 3; "
                 "UPDATE account SET city = 'Ulm' WHERE id = 1", "email balance note city level"),
                ("ALTER TABLE account RENAME email TO mail; "
                 "UPDATE account SET mail = 'c' WHERE id = 1", "mail balance note city level"),
                ("ALTER TABLE account ALTER balance TYPE bigint; "
                 "UPDATE account SET balance = 5000000000", "mail balance note city level"),
                ("ALTER TABLE account DROP note; UPDATE account SET city = 'Bonn'",
                 "mail balance city level")]:
            self.tables["account"] = ["id", *columns.split()]
            self.source.sql(statements)
            self.wait_current()
        self.tables["account"] = ["id", "mail", "balance", "note", "city"]
        for name, target in self.targets.items():
            versions = sorted(self.versions(target, "account"), key=lambda version: version[1])
            self.assert_periods("account", versions)
            rows = [row[1:] for row, _, _ in versions if row[0] == "1"]
            rows = [row for i, row in enumerate(rows) if row not in rows[:i]]
            self.assertEqual(rows.pop()[3], "Bonn")  # It may lack the dropped column.
            self.assertEqual(rows, [
                ("a", "1", "x", None), ("a", "5", "x", None), ("a", "5", "x", "Ulm"),
                ("c", "5", "x", "Ulm"), ("c", "5000000000", "x", "Ulm")], name)

    def check_renamed_table(self, *kinds):
        options = {**TRACKED, "history_tables": "account, line"}
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 0, 'x')")
        self.start(*kinds, options=options, schema="evolve")
        for old, new in ("account", "client"), ("client", "customer"):
            self.source.sql(f"ALTER TABLE {old} RENAME TO {new}")
            self.tables[new] = self.tables.pop(old)
            self.wait_current({"deletes": "mark"})
            self.source.sql(f"UPDATE {new} SET balance = balance + 1")
            self.wait_current(options)
        for target in self.targets.values():
            self.assertEqual(sorted(row[2] for row, _, _ in self.versions(target, "customer")),
                             ["0", "1", "2"])

    def check_existing_sync(self, *kinds):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y')")
        plain = {"deletes": "remove"}
        self.start(*kinds, options=plain)
        self.cluster.apply(self.definition())
        self.wait_current()  # No change has arrived since.
        self.commit("DELETE FROM account WHERE id = 2")
        self.assert_history()
        # The history catches up after a time without it, and marked rows go.
        self.cluster.apply(self.definition(plain))
        self.source.sql("DELETE FROM line; UPDATE account SET balance = 9")
        self.wait_current(plain)
        self.cluster.apply(self.definition())
        self.wait_current()
        for target in self.targets.values():
            versions = self.versions(target, "account")
            self.assert_periods("account", versions)
            self.assertEqual(sorted(row[:3] for row, _, _ in versions),
                             [("1", "a", "1"), ("1", "a", "9"), ("2", "b", "2")])

    def check_new_definition(self, *kinds):
        """Excluding a column gives the table a new ID while changes wait in the log."""
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y')")
        self.start(*kinds)
        self.commit("UPDATE account SET balance = 3")
        self.wait_current()
        self.cluster.ctl("sync", "pause", "s", "-y")
        self.commit("DELETE FROM account WHERE id = 2; UPDATE account SET balance = 4")
        end = self.source.value("SELECT pg_current_wal_lsn()")
        self.wait_equal(lambda: self.source.value(
            f"SELECT bool_and(confirmed_flush_lsn >= '{end}') FROM pg_replication_slots"), "t")
        entry = {**dict.fromkeys(["shop", *kinds], "account"), "except": ["email"]}
        self.cluster.apply(self.definition(tables=[entry, "line"]), "--prune", wait=False)
        self.cluster.ctl("sync", "resume", "s")
        self.tables["account"] = ["id", "balance", "note"]
        self.wait_current()
        self.journal.clear()
        self.commit("UPDATE account SET balance = 5")
        self.assert_history()
        for target in self.targets.values():
            if isinstance(target, DuckdbTarget):
                self.assertEqual(set(target.rows("account_history", ["email"])), {(None,)})
            else:
                self.assertRaisesRegex(Exception, "email", target.rows, "account_history",
                                       ["email"])

    def check_types(self, *kinds):
        values = {
            "numeric(12, 4)": "1.5", "numeric": "1.10", "real": "0.1", "float8": "1e-300",
            "boolean": "true", "char(5)": "'ab'", "text": "''", "bytea": r"'\x00ff'",
            "date": "'2020-02-29'", "time": "'23:59:59.000001'", "uuid": "gen_random_uuid()",
            "timestamp": "'1969-12-31 23:59:59.5'", "timestamptz": "'2020-01-01 00:00+05'",
            "jsonb": """'{"b": 1.0, "a": []}'""", "integer[]": "'{1,NULL}'", "mood": "'ok'"}
        columns = [f"c{i}" for i in range(len(values))]
        self.tables = {"item": ["n"]}
        self.source.sql(
            "CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE item (id uuid, day date, n integer, "
            + "".join(f"{name} {kind}, " for name, kind in zip(columns, values))
            + "PRIMARY KEY (id, day)); INSERT INTO item VALUES "
            f"(gen_random_uuid(), '2020-01-01', 1, {', '.join(values.values())})")
        self.start(*kinds)
        for statement in ("UPDATE item SET n = n", "UPDATE item SET n = 2"):
            self.source.sql(statement)
        self.wait_current()
        for name, target in self.targets.items():
            row, = target.rows("item", columns)
            self.assertNotIn(None, row)
            self.assertEqual(list(target.rows("item_history", columns)), [row, row], name)


LOCAL = ("postgresql", "mariadb", "sqlite", "duckdb")
