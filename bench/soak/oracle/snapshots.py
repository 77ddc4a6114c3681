"""Checks that a database shows only whole transactions, in order."""

from collections.abc import Mapping, Sequence

from ..run import Failure, Verdict
from ..workload.record import Record
from ..workload.schema import Table
from .compare import differences


class SnapshotChecker:
    """The table txn says how far into each writer's history a snapshot is.
    All tables must equal the result of exactly those transactions."""

    def __init__(self, name: str, record: Record) -> None:
        self._name = name
        self._record = record
        self._model = record.initial_model()
        self._positions = record.positions([])
        self._n_rewinds = 0

    def check(self, tables: Sequence[Table],
              snapshot: Mapping[str, list[str]], max_rewinds: int = 0) -> None:
        positions = self._record.positions(snapshot["txn"])
        if self._n_rewinds < max_rewinds and any(
                end < self._positions[w] for w, end in positions.items()):
            self._n_rewinds += 1
            self._model = self._record.initial_model()
            self._positions = self._record.positions([])
        for writer, end in positions.items():
            start = self._positions[writer]
            if end < start:
                raise Failure(Verdict.WRONG, f"{self._name} went back from "
                              f"{start} to {end} commits of writer {writer}")
            for transaction in self._record.histories[writer][start:end]:
                self._model.apply(transaction)
        self._positions = positions
        found = [line for table in tables for line in differences(
            f"{self._name}.{table.name}", self._model.lines(table),
            snapshot[table.name])]
        if found:
            raise Failure(Verdict.WRONG, "\n".join([
                f"a snapshot of {self._name} does not match the transactions "
                f"in it (commits by writer: {positions})", *found]))
