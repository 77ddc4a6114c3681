"""A real Iceberg REST catalog with SeaweedFS, and engines that read its tables.

These are slow to start, so the cases of a file share them, and each case uses
its own namespace.
"""

import atexit
import datetime
import decimal
import functools
import itertools
import json
import struct
import unittest

from soak.lab import iceberg
from soak.lab.sandbox import SetupError
from soak.lab.sql import SqlError

from .story import BUILD, Story, wait_until

iceberg.INSTALLED = BUILD.parent
_numbers = itertools.count(1)


def _require(*names):
    try:
        for name in names:
            iceberg.installed(name)
    except SetupError as error:
        raise unittest.SkipTest(str(error)) from error


@functools.cache
def shared_catalog():
    """Returns the catalog that ends with the process."""
    _require("iceberg", "seaweedfs", "pyiceberg")
    story = Story()
    story.setUp()
    atexit.register(story.doCleanups)
    return iceberg.Catalog(story.sandbox, iceberg.Storage(story.sandbox))


@functools.cache
def engine(name):
    """Returns the shared pyiceberg, spark or chdb, or skips the case."""
    _require(name)
    return iceberg.Engine(shared_catalog(), name)


def comparable(kind, text):
    """Returns one spelling for the texts that databases and engines print for
    a value of an Iceberg type."""
    if text is None:
        return None
    if kind == "boolean":
        return {"1": "t", "0": "f"}.get(text, text)
    if kind.startswith("decimal"):
        return format(decimal.Decimal(text).normalize(decimal.Context(99)), "f")
    if kind == "float":
        return repr(struct.unpack("f", struct.pack("f", float(text)))[0])
    if kind == "double":
        return repr(float(text))
    if kind.startswith("timestamp"):
        moment = datetime.datetime.fromisoformat(text)
        assert not moment.utcoffset(), f"{text} is not in UTC"
        return str(moment.replace(tzinfo=None))
    return text


def columns_of(source, table):
    kind = source.options()["type"]
    schema = "current_schema()" if kind == "postgresql" else "database()"
    return [name for name, in source.sql(
        f"SELECT name FROM pragma_table_info('{table}')" if kind == "sqlite" else
        "SELECT column_name FROM information_schema.columns WHERE table_name = "
        f"'{table}' AND table_schema = {schema} ORDER BY ordinal_position")]


def in_order(rows):
    return sorted(rows, key=lambda row: [
        (value is None, len(value or ""), value or "") for value in row])


class Lake:
    """One namespace, whose tables are in S3 or else in a directory."""

    def __init__(self, story, directory=False):
        self.story = story
        self.catalog = shared_catalog()
        self.reader = engine("pyiceberg")
        self.namespace = f"lake{next(_numbers)}"
        self.is_directory = directory
        self.path = (str(self.catalog.directory) if directory
                     else self.catalog.warehouse)
        story.addCleanup(self._revive)

    def _revive(self):
        """Leaves a working catalog to the next case."""
        if self.catalog.process.poll() is None:
            self.catalog.thaw()
        else:
            self.catalog.start()

    def connection(self, cluster, **options):
        """Returns the YAML of a connection, on one line. An option that is None
        is left out."""
        storage = {}
        if not self.is_directory:
            storage = self.catalog.storage.options()
            for name in "access_key", "secret_key":
                cluster.secret(name, storage[name])
                storage[name] = f"secret://{name}"
        options = {"type": "iceberg", "catalog": self.catalog.url,
                   "namespace": self.namespace, "path": self.path,
                   "every": "1s", **storage, **options}
        return json.dumps({k: v for k, v in options.items() if v is not None})

    def name(self, table):
        return f"{self.namespace}.{table}"

    def tables(self):
        return self.catalog.tables(self.namespace)

    def metadata(self, table):
        return self.catalog.metadata(self.name(table))

    def fields(self, table):
        """Returns the current schema's fields (id, type, required) by name."""
        metadata = self.metadata(table)
        schema, = (schema for schema in metadata["schemas"]
                   if schema["schema-id"] == metadata["current-schema-id"])
        return {field["name"]: field for field in schema["fields"]}

    def call(self, method, table, *arguments):
        """Calls a method of PyIceberg in bench/soak/lab/engines.py."""
        return self.reader.call(method, self.name(table), *arguments)

    def edit(self, method, table, *arguments):
        """Like call(), but repeats an edit that loses to a commit of Synod's."""
        wait_until(lambda: self.call(method, table, *arguments) or True, "the edit")

    def rows(self, table, columns=None, where=None, reader="pyiceberg"):
        """Returns sorted tuples of text, as Database.sql() does."""
        return in_order(engine(reader).rows(self.name(table), columns, where))

    def assert_equal(self, source, table, reader="pyiceberg", where=None,
                     columns=None):
        """Compares the rows of a table with those of the source's table of that
        name, by default in all of the source's columns."""
        fields = self.fields(table)
        columns = columns or columns_of(source, table)
        assert set(columns) <= set(fields), f"{table} has only {list(fields)}"
        kinds = [fields[name]["type"] for name in columns]
        quote = "`" if source.options()["type"] in ("mariadb", "mysql") else '"'
        names = ", ".join(quote + name + quote for name in columns)
        sides = (self.rows(table, columns, where, reader),
                 source.sql(f"SELECT {names} FROM {table} "
                            f"WHERE {where or 'true'}"))
        actual, expected = (
            in_order(tuple(map(comparable, kinds, row)) for row in rows)
            for rows in sides)
        if actual != expected:
            pairs = itertools.zip_longest(actual, expected)
            first = next(pair for pair in pairs if pair[0] != pair[1])
            raise AssertionError(
                f"{reader} reads {len(actual)} rows of {table}, and the source "
                f"has {len(expected)}. The first difference in {columns} is\n"
                f"{reader}: {first[0]!r:.600}\nsource: {first[1]!r:.600}")

    def assert_files_exist(self, table):
        """Checks that every snapshot that is still listed can be read."""
        def check():  # An expiry may run meanwhile.
            needed = set(self.call("referenced", table))
            assert needed <= self.stored(table), needed - self.stored(table)
            return True
        wait_until(check, f"the files of {table}")

    def stored(self, table):
        """Returns the files that the storage has in the table's location."""
        return set(self.reader.call("stored", self.metadata(table)["location"]))

    def wait_equal(self, source, *tables):
        """Scans a table again only if one of the sides has changed."""
        def is_equal():
            nonlocal compared, difference
            state = self.metadata(table), source.sql(f"SELECT * FROM {table}")
            if state != compared:
                try:
                    self.assert_equal(source, table)
                    return True
                except SqlError:  # The scan failed, so it is tried again.
                    raise
                except AssertionError as error:
                    compared, difference = state, error
            raise difference

        for table in tables:
            compared = difference = None
            wait_until(is_equal, f"{table} to equal the source")
