"""Checks a table that commits apart from the other tables of its target."""

from ..run import Failure, Verdict
from ..workload.record import Record
from ..workload.schema import KEY_RANGE, Table
from .compare import differences


class TableChecker:
    """Each writer's rows must be the result of its first N transactions, and
    N must never decrease. The rows' keys must identify their writers."""

    def __init__(self, name: str, record: Record, table: Table) -> None:
        self.table = table
        self._name = f"{name}.{table.name}"
        self._record = record
        self._models = {writer: record.initial_model()
                        for writer in record.histories}
        self._positions = record.positions([])

    def check(self, rows: list[str]) -> None:
        for writer in self._models:
            self._advance(writer, [
                row for row in rows
                if int(row.partition("|")[0]) // KEY_RANGE == writer])

    def _advance(self, writer: int, rows: list[str]) -> None:
        model, history = self._models[writer], self._record.histories[writer]
        start = self._positions[writer]
        found = differences(self._name, model.lines(self.table), rows)
        while found:
            if self._positions[writer] == len(history):
                raise Failure(Verdict.WRONG, "\n".join([
                    f"{self._name} matches no commit of writer {writer} from "
                    f"number {start} on; compared with the last one:", *found]))
            effects = model.apply(history[self._positions[writer]])
            self._positions[writer] += 1
            if any(effect.table == self.table.name for effect in effects):
                found = differences(self._name, model.lines(self.table), rows)
