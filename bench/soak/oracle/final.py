"""Checks what the sides contain once the writers have stopped."""

from collections.abc import Mapping, Sequence

from ..run import NotYet, Verdict
from ..workload.model import Race, Update
from ..workload.record import Record
from ..workload.schema import Access, Table
from .compare import differences

# Maps a side and a table to the rows.
Contents = Mapping[str, Mapping[str, list[str]]]


class FinalChecker:
    def __init__(self, record: Record, tables: Sequence[Table]) -> None:
        self.model = record.final_model()
        self._record = record
        self._tables = tables

    def check(self, contents: Contents) -> None:
        """Raises NotYet unless all sides have what was committed. If that
        lasts, a side that is behind has stalled, and any other is wrong."""
        found = [line for table in self._tables
                 for line in self._check_table(table, contents)]
        if not found:
            return
        behind = [f"{side} lacks the latest transactions"
                  for side, rows in contents.items()
                  if self._record.positions(rows["txn"])
                  != self._record.lengths()]
        message = "\n".join(["the rows differ from the writers' record",
                             *behind, *found])
        raise NotYet(message, hash(message),
                     Verdict.STALLED if behind else Verdict.WRONG)

    def _check_table(self, table: Table, contents: Contents) -> list[str]:
        if table.access is Access.CONTESTED:
            first_side = next(iter(contents.values()))
            expected = self._winners(table, set(first_side[table.name]))
        else:
            expected = self.model.lines(table)
        return [line for side, rows in contents.items() for line in
                differences(f"{side}.{table.name}", expected, rows[table.name])]

    def _winners(self, table: Table, actual: set[str]) -> list[str]:
        """Returns the permitted outcome that is closest to `actual`.

        A row that is only updated must have some writer's last value. A row
        that is also inserted and deleted is absent or has a written value.
        """
        written = {table.format(change.row)
                   for change in self._record.changes()
                   if isinstance(change, Race) and change.row
                   and change.table == table.name}
        winners = dict(self.model.rows[table.name])
        for history in self._record.histories.values():
            last = {change.key: change.values
                    for transaction in history for change in transaction
                    if isinstance(change, Update)
                    and change.table == table.name}
            for key, values in last.items():
                row = {**winners[key], **values}
                if table.format(row) in actual:
                    winners[key] = row
        return [*map(table.format, winners.values()), *(written & actual)]
