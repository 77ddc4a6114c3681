"""Decides whether a move was complete and harmless. It only asks the two databases."""

import datetime
import decimal
import difflib
import json
import re
import uuid
from collections import Counter

from harness import SqlError

from .catalogs import MysqlCatalog, SqliteCatalog
from .samples import Sampler

NEW_ROW = 55  # No other sample row has this number.
VARYING_DEFAULT = re.compile(r"(?i)\w\(|current_|now")


def parse_number(text):
    return decimal.Decimal({"true": "1", "false": "0"}.get(text, text))


def parse_timestamp(text):
    """Other products have no zero date, so they may hold NULL or the earliest time instead."""
    if text.startswith(("0000-00-00", "-infinity")):
        return None
    time = datetime.datetime.fromisoformat(text)
    return time if time.tzinfo else time.replace(tzinfo=datetime.timezone.utc)


PARSERS = {
    "boolean": parse_number, "integer": parse_number, "decimal": parse_number, "float": float,
    "timestamp": parse_timestamp, "date": parse_timestamp, "time": datetime.time.fromisoformat,
    "uuid": uuid.UUID, "json": lambda text: json.dumps(json.loads(text), sort_keys=True),
    "address": lambda text: text.removesuffix("/32")}


def family(column, copy):
    """A product without a type for UUIDs or JSON keeps them as text."""
    if column.family == "text" and copy.family in ("uuid", "json"):
        return copy.family
    return column.family


def meaning(value, family_name):
    """Returns the same result for each product's spelling of a value."""
    if value is None or family_name not in PARSERS:
        return value
    try:
        return PARSERS[family_name](value.decode())
    except (ValueError, ArithmeticError):
        return value


def differing_lines(what, before, after):
    lines = list(difflib.unified_diff(before.splitlines(), after.splitlines(), n=1, lineterm=""))
    return ["\n".join([what, *lines[2:60]])] if lines else []


def differing_rows(what, expected, found):
    if expected == found:
        return []
    return [f"{what}: lacks {list(expected - found)[:2]}, and has {list(found - expected)[:2]}"]


class Judge:
    """Records the source. Create it before the move, and call faults() after it.

    failed_inserts() comes last, because it adds rows to both databases.
    """

    def __init__(self, source, target):
        self.source, self.target = source, target
        self.is_one_product = type(source) is type(target)
        self.tables = source.tables()
        self.rows = {table: source.rows(table, columns) for table, columns in self.tables.items()}
        self.dump = source.dump()
        self.state = self._source_state()
        self.target_tables = {}
        self.report = ""
        self.n_inserts = 0

    def faults(self, report):
        """Lists what is wrong. `report` is what the command told its user."""
        self.target_tables, self.report = self.target.tables(), report
        faults = [*self._source_changes(), *self._missing_columns()]
        if faults:
            return faults
        for table, columns in self.tables.items():
            faults += differing_rows(f"the copy of {table}",
                                     self._comparable(self.rows[table], table, columns),
                                     self._read(self.target, table, columns))
        if self.is_one_product:
            faults += differing_lines("the schemas differ", self.dump, self.target.dump())
        else:
            faults += self._unreported_objects()
        return faults

    def failed_inserts(self):
        """The copy must take each minimal row that the source takes, with the same defaults
        and a new highest number."""
        sampler = Sampler(self.source)
        # All rows are made first, because the sides may give new parents different keys.
        rows = {table: sampler.row(table, NEW_ROW, is_minimal=True) for table in self.tables}
        faults = []
        for table, row in rows.items():
            try:
                expected = self._insert(self.source, table, row)
            except SqlError:
                continue
            self.n_inserts += 1
            highest = self._highest_numbers(table)
            try:
                found = self._insert(self.target, table, row)
            except SqlError as error:
                faults.append(f"the copy of {table} rejects a row: {error}")
                continue
            faults += differing_rows(f"the defaults of {table}", expected, found)
            if highest and self._highest_numbers(table) == highest:
                faults.append(f"the copy of {table} numbers a new row below {highest}")
        return faults

    def _highest_numbers(self, table):
        quote = self.target.quote
        return [self.target.db.value(f"SELECT max({quote(column.name)}) FROM {quote(table)}")
                for column in self.tables[table] if column.is_automatic
                and column.family == "integer" and not self._may_lack_numbers(table, column)]

    def _may_lack_numbers(self, table, column):
        """Only PostgreSQL can number an optional column. Its loss must be reported."""
        return (not self.is_one_product and not column.is_required
                and re.search(rf"default of column {column.name} of \S*\b{table}:", self.report))

    def _source_state(self):
        is_sqlite = isinstance(self.source, SqliteCatalog)
        return self.source.dump() + (f"\n{self.source.journal_mode()}" if is_sqlite else "")

    def _source_changes(self):
        faults = differing_lines("the source changed", self.state, self._source_state())
        for table, columns in self.tables.items():
            faults += differing_rows(f"the source's table {table} changed", self.rows[table],
                                     self.source.rows(table, columns))
        return faults

    def _missing_columns(self):
        faults = []
        for table, columns in self.tables.items():
            found = {column.name for column in self.target_tables.get(table, ())}
            if missing := [column.name for column in columns if column.name not in found]:
                faults.append(f"the copy of {table} lacks the columns {missing}")
        return faults

    def _copies(self, table, columns):
        copies = {column.name: column for column in self.target_tables[table]}
        return [copies[column.name] for column in columns]

    def _comparable(self, rows, table, columns):
        if self.is_one_product:
            return rows
        families = list(map(family, columns, self._copies(table, columns)))
        return Counter(tuple(map(meaning, row, families)) for row in rows.elements())

    def _read(self, side, table, columns):
        """Reads the source's columns on either side, where their types may differ."""
        own = columns if side is self.source else self._copies(table, columns)
        return self._comparable(side.rows(table, own), table, columns)

    def _unreported_objects(self):
        """Another product cannot run the source's code, but the user must be told."""
        faults = [f"{name} is missing, and the command did not say so"
                  for name in sorted(self.source.code() - self.target.code())
                  if name not in self.report]
        copied = {(key.table, key.columns) for key in self.target.foreign_keys()}
        return faults + [f"the copy lacks {key}" for key in self.source.foreign_keys()
                         if (key.table, key.columns) not in copied
                         and not self._is_excused(key)]

    def _is_excused(self, key):
        """InnoDB has no SET DEFAULT."""
        return (key.sets_default and isinstance(self.target, MysqlCatalog)
                and key.name in self.report)

    def _insert(self, side, table, row):
        """Returns what the new row has in the columns that have a constant default."""
        columns = [column for column in self.tables[table]
                   if column.default is not None and not VARYING_DEFAULT.search(column.default)]
        before = self._read(side, table, columns) if columns else Counter()
        side.insert(table, row)
        return self._read(side, table, columns) - before if columns else Counter()
