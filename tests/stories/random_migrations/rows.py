"""Runs statements on the source, and generates values and writes."""

import random
import re
import uuid

from harness import SqlError

from .catalog import read_mariadb, read_postgres

HISTORY = "schema_history"
PARTITION_COLUMN, PARTITION_WIDTH, N_PARTITIONS = "bucket", 10, 6
# Synod or the generator has caused these errors, so the statement must not be skipped.
UNEXPECTED = re.compile(r"publication|publishes|replica identity|synod|deadlock|lock wait|syntax "
                        r"error|SQL syntax|connection|gone away", re.I)
# Defaults fill these kinds with values that differ between runs, so no choice may depend on them.
UNSTABLE = ("moment", "json", "uuid")
WORDS = ["red", "Blue", "it's", "Zoë", "a b", "x;--", "7"]


def quote(value):
    return "'" + str(value).replace("'", "''") + "'"


def names(columns):
    return ", ".join(column.name for column in columns)


class Writer:
    """self.script has the statements that the source has accepted, and self.tables its catalog."""

    def __init__(self, db, seed):
        self.db, self.random = db, random.Random(seed)
        self.is_postgres = db.options()["type"] == "postgresql"
        self.script, self.tables = [], {}

    def run(self, *statements):
        """Returns whether the source accepted all statements. PostgreSQL runs them in one
        transaction, and MariaDB stops at the first that it rejects."""
        if self.is_postgres and len(statements) > 1:
            statements = [";\n  ".join(["BEGIN", *statements, "COMMIT"])]
        for statement in statements:
            try:
                self.db.sql(statement)
            except SqlError as error:
                if UNEXPECTED.search(str(error)):
                    self.script.append(f"{statement}; -- This failed.")
                    raise AssertionError(f"a statement failed on the source: {error}") from error
                # A rejected row can use up a counter's value, on which later statements depend.
                if statement.startswith("INSERT"):
                    self.script.append(f"{statement}; -- This is rejected.")
                return False
            self.script.append(f"{statement};")
        return True

    def read_catalog(self):
        self.tables = (read_postgres if self.is_postgres else read_mariadb)(self.db)
        self.tables.pop(HISTORY, None)

    def chance(self, share):
        return self.random.random() < share

    def maybe(self, share, text):
        return text if self.chance(share) else ""

    def pick(self, items):
        """Returns None if there are no items."""
        items = list(items)
        return self.random.choice(items) if items else None

    def existing_value(self, table, column):
        rows = self.db.sql(f"SELECT {column} FROM {table} WHERE {column} IS NOT NULL")
        return self.pick(sorted(quote(value) for value, in rows)) or "NULL"

    def constant(self, column):
        """Some values fill their type, so that a target that was not widened rejects them."""
        number, is_large = self.random.randrange(1, 900), self.chance(0.15)
        size = re.search(r"\((\d+)", column.type)
        if column.kind == "integer":
            base = {"s": 30000, "i": 2 * 10 ** 9, "b": 10 ** 12}[column.type[0]]
            return str(number + base * is_large)
        if column.kind == "decimal":
            return f"{number + 10 ** (int(size[1]) - 5) * is_large}.{self.random.randrange(100):02}"
        if column.kind == "text":
            length = int(size[1]) if size else 300
            return quote(f"{number}{self.pick(WORDS)}".ljust(length * is_large, "w")[:length])
        return self.pick({
            "boolean": ["true", "false"], "label": map(quote, column.labels),
            "json": [quote(f'{{"n": {number}, "a": [null]}}'), "'[]'"],
            "uuid": [quote(uuid.UUID(int=self.random.getrandbits(128), version=4))],
            "date": [f"'{1990 + number % 50}-0{1 + number % 9}-{10 + number % 19}'"],
            "moment": [f"'2020-02-{10 + number % 19} 03:04:{number % 60:02}'"]}[column.kind])

    def bucket(self, table):
        """Returns a value that belongs to one of the table's partitions, or to the table itself."""
        numbers = [int(t.name[-1]) for t in self.tables.values()
                   if table.name in (t.name, t.parent) and re.fullmatch(r"part_\d", t.name)]
        if not numbers or table.is_partitioned and self.chance(0.2):
            numbers = range(N_PARTITIONS)
        return str(self.pick(numbers) * PARTITION_WIDTH + self.random.randrange(PARTITION_WIDTH))

    def value(self, table, column):
        if column.name == PARTITION_COLUMN:
            return self.bucket(table)
        if not column.is_required and self.chance(0.15):
            return "NULL"
        for key in table.find("FOREIGN KEY"):
            if key.columns == [column.name] and key.target[0] in self.tables:
                return self.existing_value(*key.target)
        return self.constant(column)

    def condition(self, table):
        columns = [c for c in table.columns if c.kind not in UNSTABLE or c.name in table.key]
        column = self.pick([c for c in columns if c.name in table.key and self.chance(0.7)] or columns)
        if not column:
            return "true"
        operator = self.pick(["=", "=", "=", ">="])
        return f"{column.name} {operator} {self.existing_value(table.name, column.name)}"

    def insert(self, table):
        columns = [c for c in table.columns if not c.is_counter and not c.is_generated
                   and (c.is_required and not c.has_default or self.chance(0.75))]
        if columns:
            rows = (", ".join(self.value(table, c) for c in columns)
                    for _ in range(self.random.randint(1, 2)))
            self.run(f"INSERT INTO {table.name} ({names(columns)}) VALUES ({'), ('.join(rows)})")

    def update(self, table):
        column = self.pick(c for c in table.columns if not c.is_counter and not c.is_generated
                           and (c.name not in table.key or self.chance(0.4)))
        if column:
            self.run(f"UPDATE {table.name} SET {column.name} = {self.value(table, column)} "
                     f"WHERE {self.condition(table)}")

    def delete(self, table):
        self.run(f"DELETE FROM {table.name} WHERE {self.condition(table)}")

    def write(self, n_statements, favorite=None):
        """Half of the statements go to the table named `favorite`."""
        for _ in range(n_statements):
            table = self.pick(t for t in self.tables.values() if not t.parent)
            if favorite in self.tables and self.chance(0.5):
                table = self.tables[favorite]
            if table:
                self.pick([self.insert] * 3 + [self.update] * 2 + [self.delete])(table)
