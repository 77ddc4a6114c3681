"""Row changes, as SQL and as operations on an in-memory database."""

import abc
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from .schema import Key, Row, Schema, Table, Value


class Effect(NamedTuple):
    """What a change did to one row. `row` is None after a delete."""

    table: str
    key: Key
    row: Row | None


class Model:
    """What a database contains after a sequence of changes."""

    def __init__(self, schema: Schema) -> None:
        self.schema = schema
        self.rows: dict[str, dict[Key, Row]] = {name: {} for name in schema}

    def apply(self, changes: Iterable["Change"]) -> list[Effect]:
        effects = []
        for change in changes:
            for effect in change.effects(self):
                self.store(effect)
                effects.append(effect)
        return effects

    def store(self, effect: Effect) -> None:
        if effect.row is None:
            self.rows[effect.table].pop(effect.key, None)
        else:
            self.rows[effect.table][effect.key] = effect.row

    def find(self, table: str, column: str, value: Value) -> list[Key]:
        return [key for key, row in self.rows[table].items()
                if row[column] == value]

    def lines(self, table: Table) -> list[str]:
        return list(map(table.format, self.rows[table.name].values()))


def _literal(value: Value) -> str:
    """Generated strings contain nothing that needs escaping."""
    return "NULL" if value is None else repr(value)


def _where(table: Table, key: Key) -> str:
    return " AND ".join(f"{c} = {v}" for c, v in zip(table.key, key))


class Change(abc.ABC):
    table: str

    @abc.abstractmethod
    def sql(self, table: Table) -> str:
        """Returns the statement."""

    @abc.abstractmethod
    def effects(self, model: Model) -> list[Effect]:
        """Predicts what the statement does, without changing the model."""


@dataclass
class Insert(Change):
    table: str
    rows: Sequence[Row]

    def sql(self, table: Table) -> str:
        values = ", ".join(f"({', '.join(map(_literal, row.values()))})"
                           for row in self.rows)
        columns = ", ".join(self.rows[0])
        return f"INSERT INTO {table.name} ({columns}) VALUES {values}"

    def effects(self, model: Model) -> list[Effect]:
        key_of = model.schema[self.table].key_of
        return [Effect(self.table, key_of(row), row) for row in self.rows]


@dataclass
class Update(Change):
    table: str
    key: Key
    values: Row

    def sql(self, table: Table) -> str:
        new = ", ".join(f"{c} = {_literal(v)}" for c, v in self.values.items())
        return f"UPDATE {table.name} SET {new} WHERE {_where(table, self.key)}"

    def effects(self, model: Model) -> list[Effect]:
        row = {**model.rows[self.table][self.key], **self.values}
        key = model.schema[self.table].key_of(row)
        moved = [Effect(self.table, self.key, None)] if key != self.key else []
        return [*moved, Effect(self.table, key, row)]


@dataclass
class Increment(Change):
    table: str
    key: Key
    column: str
    amount: int

    def sql(self, table: Table) -> str:
        return (f"UPDATE {table.name} SET {self.column} = {self.column} + "
                f"{self.amount} WHERE {_where(table, self.key)}")

    def effects(self, model: Model) -> list[Effect]:
        row = model.rows[self.table][self.key]
        total = int(row[self.column] or 0) + self.amount
        return [Effect(self.table, self.key, {**row, self.column: total})]


@dataclass
class Delete(Change):
    table: str
    key: Key

    def sql(self, table: Table) -> str:
        return f"DELETE FROM {table.name} WHERE {_where(table, self.key)}"

    def effects(self, model: Model) -> list[Effect]:
        effects = [Effect(self.table, self.key, None)]
        for child in model.schema.values():
            link = child.foreign_key
            if link and link.cascades and link.parent == self.table:
                for key in model.find(child.name, link.column, self.key[0]):
                    effects += Delete(child.name, key).effects(model)
        return effects


@dataclass
class Race(Change):
    """A statement whose effect depends on what other writers have done. It
    may write `row`, and it may violate a foreign key."""

    table: str
    statement: str
    row: Row | None = None

    def sql(self, table: Table) -> str:
        return self.statement

    def effects(self, model: Model) -> list[Effect]:
        return []


def script(schema: Schema, changes: Iterable[Change]) -> str:
    return "; ".join(change.sql(schema[change.table]) for change in changes)
