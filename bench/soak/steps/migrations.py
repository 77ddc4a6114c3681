"""Changes to the columns of replicated tables, made on one side at a time."""

import dataclasses
import re
from collections.abc import Iterator
from random import Random

from ..lab.sql import SqlError
from ..run import NotYet
from ..sides import Side
from ..testbed import Testbed
from ..workload.schema import COUNTER, COUNTER_ALIAS, Value
from .registry import Kind, step

GROUP = "migrations"


def _in_turn(bed: Testbed, rng: Random) -> Iterator[Side]:
    for side in rng.sample(bed.sides, len(bed.sides)):
        yield side
        bed.run.sleep(rng.choice((0, 1, 2)))


def _is_valid(side: Side, query: str) -> bool:
    try:
        side.db.sql(query)
        return True
    except SqlError as error:
        if "column" in str(error):
            return False
        raise


def _alter(bed: Testbed, side: Side, statement: str, probe: str) -> None:
    """Runs a statement that changes whether the query `probe` is valid. That
    shows if an attempt took effect just before a crash."""
    def attempt() -> None:
        if _is_valid(side, probe) == was_valid:
            side.db.sql(statement)
    bed.run.log(f"  {side.name}: {statement}")
    was_valid = bed.run.retry(f"a query on {side.name}",
                              lambda: _is_valid(side, probe))
    bed.run.retry(f"a migration on {side.name}", attempt)


def _expect_column(bed: Testbed, name: str, column: str, kind: str,
                   default: Value = None) -> None:
    """Includes a column in the final check."""
    table = bed.record.schema[name]
    bed.record.schema[name] = dataclasses.replace(
        table, columns={**table.columns, column: kind},
        defaults={**table.defaults, column: default})


def _expect_mismatch(bed: Testbed, table: str) -> None:
    """A side is about to lose a column that its deliveries still name."""
    bed.exemptions.migrated_tables.add(table)
    bed.expect_hold(table)


@step(Kind.ACTION, GROUP)
def add_column(bed: Testbed, rng: Random) -> None:
    """Adds a column, which each writer uses as soon as its side has it."""
    table = rng.choice(("customer", "stock"))
    column = f"extra{len(bed.record.schema[table].columns)}"
    default = rng.choice((None, None, 7))
    for side in _in_turn(bed, rng):
        _alter(bed, side, f"ALTER TABLE {table} ADD COLUMN {column} bigint "
               f"DEFAULT {default or 'NULL'}",
               f"SELECT max({column}) FROM {table}")
        for writer in bed.writers:
            if writer.side is side:
                writer.new_columns.append((table, column))
    _expect_column(bed, table, column, "bigint", default)


@step(Kind.ACTION, GROUP)
def widen_column(bed: Testbed, rng: Random) -> None:
    """Raises the maximum length of a column."""
    kind = f"varchar({50 + bed.run.counts[Kind.ACTION.value]})"
    for side in _in_turn(bed, rng):
        if side.WIDEN_COLUMN:
            bed.sql(side, side.WIDEN_COLUMN.format("customer", "name", kind))


@step(Kind.ACTION, GROUP)
def drop_column(bed: Testbed, rng: Random) -> None:
    """Drops an unused column."""
    table = bed.record.schema["orders"]
    _expect_mismatch(bed, table.name)
    for column in table.spare_columns:
        for side in _in_turn(bed, rng):
            _alter(bed, side, f"ALTER TABLE orders DROP COLUMN {column}",
                   f"SELECT max({column}) FROM orders")
    bed.record.schema["orders"] = dataclasses.replace(table, spare_columns={})


@step(Kind.ACTION, GROUP)
def rename_column(bed: Testbed, rng: Random) -> None:
    """Renames the counter on all sides, and then back."""
    _expect_mismatch(bed, "account")
    for old, new in (COUNTER, COUNTER_ALIAS), (COUNTER_ALIAS, COUNTER):
        for side in _in_turn(bed, rng):
            _alter(bed, side,
                   f"ALTER TABLE account RENAME COLUMN {old} TO {new}",
                   f"SELECT max({new}) FROM account")
            for writer in bed.writers:
                if writer.side is side:
                    writer.counter_name = new


@step(Kind.ACTION, GROUP)
def include_column(bed: Testbed, rng: Random) -> None:
    """Starts to replicate a column that the definition left out."""
    bed.definition.tables["customer"] = []
    bed.apply_definition()
    for column, kind in bed.record.schema["customer"].spare_columns.items():
        _expect_column(bed, "customer", column, kind)


def _resynchronizing_tables(bed: Testbed) -> tuple[str, ...]:
    status = bed.cluster.attempt("status", "-o", "table").stdout
    return tuple(re.findall(r"resynchronizing table ([\w.]+)", status))


def _await_mirror(bed: Testbed, side: Side, column: str, dropped: str) -> None:
    def check() -> None:
        side.db.sql(f"SELECT max({column}) FROM stock")
        if not side.db.sql(side.FIND_INDEX.format(f"stock_{column}")):
            # It can wait for a resynchronization, so each table is progress.
            raise NotYet("the index is missing", _resynchronizing_tables(bed))
        if _is_valid(side, f"SELECT max({dropped}) FROM stock"):
            raise NotYet("a dropped column is still there")
    bed.run.retry(f"the mirrored migration on {side.name}", check)


@step(Kind.ACTION, GROUP)
def mirror_migration(bed: Testbed, rng: Random) -> None:
    """Adds, renames, indexes and drops columns on one side, under `mirror`."""
    source = bed.sides[0]
    column = f"extra{len(bed.record.schema['stock'].columns)}"
    draft, spare = f"{column}_draft", f"{column}_spare"
    options = {"schema": "mirror", "schema_from": source.name,
               "schema_drops": "allow"}
    bed.definition.sync_options.update(options)
    bed.apply_definition()
    _expect_mismatch(bed, "stock")
    for clause, name in ((f"ADD COLUMN {draft} bigint DEFAULT 7", draft),
                         (f"ADD COLUMN {spare} text", spare),
                         (f"RENAME COLUMN {draft} TO {column}", column),
                         (f"DROP COLUMN {spare}", spare)):
        _alter(bed, source, f"ALTER TABLE stock {clause}",
               f"SELECT max({name}) FROM stock")
        # SQLite does not say which table has had a short-lived column.
        if clause.endswith("text"):
            bed.sql(bed.sides[-1], f"SELECT max({spare}) FROM stock")
        bed.run.sleep(rng.choice((0, 0, 1)))
    bed.sql(source,
            f"CREATE INDEX IF NOT EXISTS stock_{column} ON stock ({column})")
    for side in bed.sides:
        _await_mirror(bed, side, column, spare)
        for writer in bed.writers:
            if writer.side is side:
                writer.new_columns.append(("stock", column))
    _expect_column(bed, "stock", column, "bigint", 7)
    for name in options:
        del bed.definition.sync_options[name]
    bed.apply_definition()
