"""Checks that a stream has each change once, in the source's order."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence

from ..run import Failure, Verdict
from ..workload.model import Effect, Model
from ..workload.record import Record
from ..workload.schema import KEY_RANGE, Key, Table
from .compare import differences
from .exemptions import Exemptions


class StreamChecker:
    """Consumes change events in Debezium's format. Create it while the
    writers are idle and before the sync exists."""

    def __init__(self, record: Record, tables: Sequence[Table],
                 exemptions: Exemptions) -> None:
        # This is the copy of the tables that a consumer would build.
        self.copy = Model(record.schema)
        self._record = record
        self._tables = {table.name: table for table in tables}
        self._exemptions = exemptions
        self._source = record.final_model()
        self._positions = record.lengths()
        self._pending: list[Effect] = []

    def consume(self, message: str) -> None:
        event = json.loads(message)
        table = self._record.schema[event["source"]["table"]]
        if event["op"] == "t":
            self.copy.rows[table.name].clear()
            return
        row = event["after"] or event["before"]
        effect = Effect(table.name, table.key_of(row), event["after"])
        self.copy.store(effect)
        if event["op"] != "r" and not self._exemptions.resynchronized:
            self._pending.append(effect)
            if table.name == "txn":
                self._end_transaction(row["id"])

    def finish(self) -> None:
        """No change may follow the last transaction."""
        if not self._exemptions.resynchronized:
            self._expect("the end of the stream", [])

    def _end_transaction(self, txn_id: int) -> None:
        writer, index = divmod(txn_id, KEY_RANGE)
        history = self._record.histories.get(writer, [])
        if index >= len(history) or index != self._positions[writer]:
            raise Failure(Verdict.WRONG, f"the stream has transaction {txn_id}"
                          f" after these commits by writer: {self._positions}")
        self._positions[writer] += 1
        self._expect(f"transaction {txn_id} in the stream",
                     self._source.apply(history[index]))

    def _expect(self, where: str, effects: list[Effect]) -> None:
        if found := differences(where, self._describe(effects),
                                self._describe(self._pending)):
            raise Failure(Verdict.WRONG, "\n".join(found))
        self._pending.clear()

    def _describe(self, effects: list[Effect]) -> Iterator[str]:
        """Numbers the changes of each row, because a database chooses the
        order of the rows within a statement."""
        counts: Counter[tuple[str, Key]] = Counter()
        for name, key, row in effects:
            if table := self._tables.get(name):
                counts[name, key] += 1
                result = table.format(row) if row else f"deleted {list(key)}"
                yield f"{name} {result} (change {counts[name, key]})"
