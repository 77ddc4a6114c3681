"""The whole migration histories of Django, Wagtail and Oscar run on a source while rows are
written, and need no person."""

import contextlib
import itertools
import json
import re
import subprocess
import sys
import threading
import uuid
from pathlib import Path

from harness import Mariadb, Postgres, SqlError, main
from mirror_test import DROPS, ONE_WAY, TWO_WAY, SchemaStory, is_postgres, list_tables
from moves.schemas import home

EVOLVE = "from: a, to: b, schema: evolve"
# Data migrations interpret these tables and columns, so arbitrary values would break them.
RESERVED = {"django_migrations", "django_content_type", "auth_permission", "wagtailcore_locale",
            "wagtailcore_collection", "heartbeat"}
VALUES = {"permission_type": "add", "object_id": "1"}
# These migrations add required columns or references that existing rows cannot satisfy.
NEEDS_EMPTY = re.compile("0002_auto_20140827|customise_indexentry|switch_query_model")


def quote(db, names):
    return ", ".join(f'"{name}"' if is_postgres(db) else f"`{name}`" for name in names)


def list_columns(db):
    """Returns table -> column -> (type, length, is nullable, is an identity)."""
    identity = "(is_identity = 'YES')::int" if is_postgres(db) else "extra = 'auto_increment'"
    tables = {table: {} for table in list_tables(db)}
    for table, column, *details in db.sql(
            "SELECT table_name, column_name, data_type, character_maximum_length, is_nullable, "
            f"{identity} FROM information_schema.columns "
            f"WHERE table_schema IN ('public', '{db.name}')"):
        tables.get(table, {})[column] = details
    return tables


def list_references(db, table):
    if is_postgres(db):
        return [re.match(r"FOREIGN KEY \((\w+)\) REFERENCES (\w+)\((\w+)\)", text).groups()
                for text, in db.sql("SELECT pg_get_constraintdef(oid) FROM pg_constraint "
                                    f"WHERE contype = 'f' AND conrelid = '{table}'::regclass")]
    return db.sql("SELECT column_name, referenced_table_name, referenced_column_name "
                  f"FROM information_schema.key_column_usage WHERE table_name = '{table}' "
                  "AND table_schema = database() AND referenced_table_name IS NOT NULL")


def normalize(value):
    """Returns the same text for a value of either product."""
    if value and value.startswith('{"'):
        return json.dumps(json.loads(value), sort_keys=True)
    time = re.fullmatch(r"(.{10} \d\d:\d\d:\d\d)\.?(\d*?)0*(\+00)?", value or "")
    return time[1] + time[2] if time else {"t": "1", "f": "0", None: "NULL"}.get(value, value)


def read_rows(db, table, columns):
    return sorted(tuple(map(normalize, row))
                  for row in db.sql(f"SELECT {quote(db, columns)} FROM {table}"))


class DjangoHistory(SchemaStory):
    def make_value(self, kind, length):
        n = next(self.numbers)
        if kind in ("text", "longtext", "jsonb"):
            page_type = self.a.value("SELECT coalesce(min(id), 0) FROM django_content_type")
            return json.dumps({"title": str(n), "content_type": int(page_type)})
        if re.match("date|timestamp", kind):
            return f"2026-02-{n % 28 + 1}"
        fixed = {"boolean": "0", "tinyint": "0", "uuid": uuid.UUID(int=n, version=4)}
        return fixed.get(kind, str(n)[-int(length or 9):])

    def insert(self, db, tables):
        """The application's constraints refuse some of these rows."""
        for table in sorted(set(tables) & set(self.columns) - RESERVED):
            row = {name: f"'{VALUES.get(name) or self.make_value(kind, length)}'"
                   for name, (kind, length, _, identity) in self.columns[table].items()
                   if identity == "0"}
            for column, parent, key in list_references(self.a, table):
                value = db.value(f"SELECT {key} FROM {parent} ORDER BY 1 DESC LIMIT 1")
                row[column] = f"'{value}'" if value else "NULL"
            statement = f"INSERT INTO {table} ({quote(db, row)}) VALUES ({', '.join(row.values())})"
            with contextlib.suppress(SqlError):
                if db is self.b:  # It gets a new constraint some seconds after the rows.
                    self.a.sql(f"BEGIN; {statement}; ROLLBACK")
                db.sql(statement)
                self.n_inserted += 1

    def empty(self, table):
        for child in set(self.columns) - {table}:
            if any(parent == table for _, parent, _ in list_references(self.a, child)):
                self.empty(child)
        self.a.sql(f"DELETE FROM {table}")

    def beat(self, sides, stop):
        while not stop.wait(0.05):
            sides[self.n_beats % len(sides)].sql(f"INSERT INTO heartbeat VALUES ({self.n_beats})")
            self.n_beats += 1

    def expect_rows(self, tables, what):
        for table in sorted(set(tables) & set(self.columns) - self.left_out):
            def compare(name=table):
                return set(read_rows(self.a, name, self.columns[name])).symmetric_difference(
                    read_rows(self.b, name, self.columns[name]))
            self.wait_equal(compare, set(), f"{table} after {what}")

    def expect_types(self, tables, what):
        """Rows can read equal while b has an old type, and a write on b then raises a notice."""
        def list_types(columns):
            return {(table, name, kind) for table in tables
                    for name, (kind, *_) in columns.get(table, {}).items()}
        self.wait_equal(lambda: list_types(self.columns) - list_types(list_columns(self.b)), set(),
                        f"the types after {what}")

    def migrate(self, app, is_two_way, waits):
        previous, named = "the start", []
        for line in app.stdout:
            before, self.columns = self.columns, list_columns(self.a)
            changed = {name for name in self.columns if self.columns[name] != before.get(name)}
            self.insert(self.a, changed.union(named))
            if waits:
                self.expect_rows(changed.union(named) - {"heartbeat"}, previous)
            if waits and is_two_way:
                # A data migration names no tables, so b may still lack the parent rows that it
                # added. insert() would then write NULL, which a later migration can forbid.
                parents = {parent for table in changed
                           for _, parent, _ in list_references(self.a, table)}
                self.expect_rows(parents - changed, previous)
                self.expect_types(changed, previous)
                self.insert(self.b, changed)
                self.expect_rows(changed - {"heartbeat"}, f"{previous}, written on b")
            previous, named = json.loads(line)
            self.insert(self.a, named)
            for table in set(named) & set(self.columns) if NEEDS_EMPTY.search(previous) else ():
                self.empty(table)
            print(file=app.stdin, flush=True)
        self.assertEqual(app.wait(), 0, previous)

    def replay(self, application, shape, servers, waits=True):
        """With `waits`, the sides must be equal after each migration."""
        self.command = ["env", f"PYTHONPATH={home(application)}", sys.executable,
                        Path(__file__).with_name("django_app.py"), application]
        self.a, self.b = servers[0].database("a"), servers[-1].database("b")
        self.numbers, self.columns, self.n_inserted, self.n_beats = itertools.count(1000), {}, 0, 0
        self.left_out = {"django_migrations"} if shape == EVOLVE else set()
        self.a.sql("CREATE TABLE heartbeat (id bigint PRIMARY KEY)")
        self.start(shape + ("" if shape == EVOLVE else DROPS), "--create")
        stop = threading.Event()
        writer = threading.Thread(
            target=self.beat, args=([self.a, self.b] if shape == TWO_WAY else [self.a], stop))
        writer.start()
        with subprocess.Popen([*self.command, self.a.connection()], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as app:
            try:
                self.migrate(app, shape == TWO_WAY, waits)
            finally:
                app.kill()
                stop.set()
                writer.join()
        self.columns = list_columns(self.a)
        self.expect_rows(self.columns, "the whole history")
        self.assertEqual(int(self.b.value("SELECT count(*) FROM heartbeat")), self.n_beats)
        self.assertGreater(self.n_inserted, 20 if application == "django" else 100)
        if shape != EVOLVE and is_postgres(self.a) == is_postgres(self.b):
            self.expect_equal("the whole history")
        self.expect_no_person()
        if shape == ONE_WAY:
            self.cluster.ctl("sync", "cutover", "s", cwd=self.dir)
            subprocess.run([*self.command, self.b.connection(), "use"], check=True)

    def test_short_django_mirror(self):
        self.replay("django", ONE_WAY, [Postgres(self)], waits=False)

    def test_wagtail_evolve(self):
        self.replay("wagtail", EVOLVE, [Postgres(self)])

    def test_wagtail_evolve_to_mariadb(self):
        self.replay("wagtail", EVOLVE, [Postgres(self), Mariadb(self)])

    def test_wagtail_mirror(self):
        self.replay("wagtail", ONE_WAY, [Postgres(self)])

    def test_wagtail_mirror_at_once(self):
        self.replay("wagtail", ONE_WAY, [Postgres(self)], waits=False)

    def test_wagtail_two_way(self):
        self.replay("wagtail", TWO_WAY, [Postgres(self)])

    def test_wagtail_two_way_at_once(self):
        self.replay("wagtail", TWO_WAY, [Postgres(self)], waits=False)

    def test_oscar_evolve(self):
        self.replay("oscar", EVOLVE, [Mariadb(self)])

    def test_oscar_evolve_to_postgres(self):
        self.replay("oscar", EVOLVE, [Mariadb(self), Postgres(self)])

    def test_oscar_mirror(self):
        self.replay("oscar", ONE_WAY, [Mariadb(self)])

    def test_oscar_mirror_at_once(self):
        self.replay("oscar", ONE_WAY, [Mariadb(self)], waits=False)

    def test_oscar_move_to_postgres(self):
        self.replay("oscar", ONE_WAY, [Mariadb(self), Postgres(self)], waits=False)

    def test_oscar_two_way(self):
        self.replay("oscar", TWO_WAY, [Mariadb(self), Mariadb(self)])


if __name__ == "__main__":
    main()
