"""One session of the application."""

import itertools
import random
import re

from ..lab.sql import SqlError
from ..run import POLL_S, Failure, Run, Verdict
from ..sides import Side
from .model import Insert, Race, script
from .record import Record, Transaction
from .schema import COUNTER, KEY_RANGE, Key

_VIOLATION = re.compile("duplicate (key value|entry)|unique constraint|"
                        "foreign key constraint", re.IGNORECASE)


class Writer:
    """Commits transactions on one side and records them. It never reads its
    rows back, so nothing that Synod does can influence the record."""

    def __init__(self, run: Run, record: Record, number: int,
                 side: Side) -> None:
        self.number = number
        self.side = side
        self.random = random.Random(f"{run.seed} writer {number}")
        self.model = record.initial_model()
        # A migration adds (table, column) here once this side has the column.
        self.new_columns: list[tuple[str, str]] = []
        self.counter_name = COUNTER
        self._run = run
        self._history = record.histories[number]
        self._numbers = itertools.count(number * KEY_RANGE)

    def unique(self) -> int:
        """Returns a number that no writer has used."""
        return next(self._numbers)

    def word(self) -> str:
        return f"é{self.unique()}"

    def text(self, size: int = 0) -> str:
        """Returns text that does not compress, by default of random size."""
        size = size or self.random.choices(
            (10, 400, 6_000, 300_000), weights=(20, 15, 14, 1))[0]
        return self.random.randbytes(size // 2).hex()

    def pick(self, table: str) -> Key:
        return self.random.choice(list(self.model.rows[table]))

    def commit(self, changes: Transaction, roll_back: bool = False) -> bool:
        """Returns False after a rollback, deadlock, lock timeout or crash."""
        db = self.side.db
        txn_id = self.number * KEY_RANGE + len(self._history)
        changes = [*changes, Insert("txn", [{"id": txn_id}])]
        statements = script(self.model.schema, changes).replace(
            COUNTER, self.counter_name)
        try:
            db.sql(f"{self.side.BEGIN}; {statements}")
            if roll_back:
                db.sql("ROLLBACK")
                return False
        except SqlError as error:
            self._handle_rejection(changes, error)
            return False
        self._history.append(changes)
        try:
            db.sql("COMMIT")
        except SqlError:
            if not self._run.retry(
                    f"{self.side.name} to recover",
                    lambda: db.sql(f"SELECT id FROM txn WHERE id = {txn_id}")):
                self._history.pop()
                return False
        self.model.apply(changes)
        self._run.count("commits")
        return True

    def _handle_rejection(self, changes: Transaction, error: SqlError) -> None:
        message = (f"{self.side.name} rejected writer {self.number}: "
                   + " ".join(str(error).split()))
        is_race = any(isinstance(change, Race) for change in changes)
        if _VIOLATION.search(message) and not is_race:
            # The transaction is valid unless the writer's rows were damaged.
            raise Failure(Verdict.WRONG, message)
        self._run.log(f"  {message[:120]}")
        self._run.sleep(POLL_S)
