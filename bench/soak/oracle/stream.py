"""Checks that a stream has each change once, in the source's order."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence

from ..run import Failure, Verdict
from ..workload.model import Effect, Model
from ..workload.record import Record
from ..workload.schema import (COUNTER, COUNTER_ALIAS, KEY_RANGE, Key, Row,
                               Table)
from .compare import differences
from .exemptions import Exemptions


class StreamChecker:
    """Consumes change events in Debezium's format. Create it while the
    writers are idle and before the sync exists."""

    def __init__(self, record: Record, tables: Sequence[Table],
                 exemptions: Exemptions, is_chained: bool = False) -> None:
        # An earlier sync merges transactions, so only old rows are checked.
        self._is_chained = is_chained
        # This is the copy of the tables that a consumer would build.
        self.copy = Model(record.schema)
        self._record = record
        self._tables = {table.name: table for table in tables}
        self._exemptions = exemptions
        self._source = record.final_model()
        self._positions = record.lengths()
        self._pending: list[Effect] = []
        # These changes of held tables are only compared at the end.
        self._overdue: list[Effect] = []

    def consume(self, message: str) -> None:
        event = json.loads(message.replace(f'"{COUNTER_ALIAS}":',
                                           f'"{COUNTER}":'))
        table = self._record.schema[event["source"]["table"]]
        if event["op"] == "t":
            self.copy.rows[table.name].clear()
            return
        row = event["after"] or event["before"]
        effect = Effect(table.name, table.key_of(row), event["after"])
        is_exact = event["op"] != "r" and not self._exemptions.resynchronized
        if is_exact and self._is_chained:
            self._check_old_row(effect, event["op"], event["before"])
        self.copy.store(effect)
        if is_exact and not self._is_chained:
            self._pending.append(effect)
            if table.name == "txn":
                self._end_transaction(row["id"])

    def finish(self) -> None:
        """No change may follow the last transaction."""
        if not self._exemptions.resynchronized:
            self._expect("the end of the stream", self._overdue,
                         self._pending)

    def _check_old_row(self, effect: Effect, op: str, old: Row | None) -> None:
        """A missing or repeated change would not continue from the copy."""
        table = self._tables.get(effect.table)
        held = self.copy.rows[effect.table].get(effect.key)
        if table and held and op != "d" and (
                not old or table.format(old) != table.format(held)):
            raise Failure(Verdict.WRONG, f"the stream changes {old} in "
                          f"{table.name}, but had sent {held}")

    def _end_transaction(self, txn_id: int) -> None:
        writer, index = divmod(txn_id, KEY_RANGE)
        history = self._record.histories.get(writer, [])
        if index >= len(history) or index != self._positions[writer]:
            raise Failure(Verdict.WRONG, f"the stream has transaction {txn_id}"
                          f" after these commits by writer: {self._positions}")
        self._positions[writer] += 1
        held = set(self._exemptions.held_tables)
        effects = self._source.apply(history[index])
        self._expect(f"transaction {txn_id} in the stream",
                     [e for e in effects if e.table not in held],
                     [e for e in self._pending if e.table not in held])
        self._overdue += [e for e in effects if e.table in held]
        self._pending = [e for e in self._pending if e.table in held]

    def _expect(self, where: str, expected: list[Effect],
                actual: list[Effect]) -> None:
        if found := differences(where, self._describe(expected),
                                self._describe(actual)):
            raise Failure(Verdict.WRONG, "\n".join(found))

    def _describe(self, effects: list[Effect]) -> Iterator[str]:
        """Numbers the changes of each row, because a database chooses the
        order of the rows within a statement."""
        counts: Counter[tuple[str, Key]] = Counter()
        for name, key, row in effects:
            if table := self._tables.get(name):
                counts[name, key] += 1
                result = table.format(row) if row else f"deleted {list(key)}"
                yield f"{name} {result} (change {counts[name, key]})"
