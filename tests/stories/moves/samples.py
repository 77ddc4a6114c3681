"""Makes up rows for any schema. The same schema always gets the same rows."""

import re
import uuid

from harness import SqlError

TEXTS = ("{n}", "{n} zoë", "{n} it's", "{n}\\n", "{n}a")


def sample(column, n):
    """Returns a value that is different for each n, as far as the type allows."""
    size = column.size
    if column.family == "enum":
        labels = re.findall(r"'([^']*)'", column.type)
        return labels[n % len(labels)]
    day = f"2024-02-{n % 28 + 1:02}"
    return {
        "array": "{}", "boolean": str(n % 2), "bits": f"{n % 2:0{size}}", "interval": f"{n} days",
        "integer": str(n), "decimal": str(n % 10), "float": f"{n}.5",
        "timestamp": f"{day} 23:59:58", "date": day, "time": f"12:{n:02}:30",
        "uuid": str(uuid.UUID(int=n, version=4)), "json": f'{{"n": [{n}, "é"]}}',
        "address": f"192.0.2.{n}", "binary": (b"%d\xff\0" % n)[:size],
        "text": TEXTS[n % len(TEXTS)].format(n=n)[:size].strip(),
    }[column.family]


class Sampler:
    def __init__(self, catalog):
        self.catalog = catalog
        self.tables = catalog.tables()
        self.foreign_keys = catalog.foreign_keys()

    def row(self, table, n, is_minimal):
        """Returns a row that refers to existing parents. A minimal row has no optional column."""
        columns = self.tables[table]
        row = {column.name: sample(column, n) for column in columns if not column.is_automatic
               and (not is_minimal or column.is_required and column.default is None)}
        nonnull = {column.name for column in columns if column.is_required or column.default}
        for key in self.foreign_keys:
            if key.table == table and not set(key.columns).isdisjoint({*row, *nonnull}):
                row.update(zip(key.columns, self._parent(key, n)))
        return row

    def _parent(self, key, n):
        quote = self.catalog.quote
        parents = self.catalog.db.sql(f"SELECT {', '.join(map(quote, key.parent_columns))} "
                                      f"FROM {quote(key.parent)} ORDER BY 1 LIMIT 10")
        return parents[n % len(parents)] if parents else [None] * len(key.columns)

    def try_insert(self, table, row):
        """The schema's checks and triggers reject some made-up rows."""
        try:
            self.catalog.insert(table, row)
            return True
        except SqlError:
            return False

    def fill(self):
        """Adds up to four rows to each table. A table that takes none may lack its parents, so it
        is tried again. Returns the tables that took none in the end."""
        waiting = list(self.tables)
        while True:
            empty = [table for table in waiting if not sum(
                self.try_insert(table, self.row(table, n, is_minimal=n == 4)) for n in range(1, 5))]
            if empty == waiting:
                return empty
            waiting = empty
