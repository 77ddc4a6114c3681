"""The writers' own record of what they committed."""

from collections.abc import Iterable

from .model import Change, Insert, Model
from .schema import KEY_RANGE, N_ACCOUNTS, N_PRODUCTS, N_REGIONS, Schema

Transaction = list[Change]

# These rows exist before any writer starts.
COMMON_ROWS: Transaction = [
    Insert("account", [{"id": i, "balance": 1000} for i in range(N_ACCOUNTS)]),
    Insert("product", [{"id": i} for i in range(N_PRODUCTS)]),
    Insert("banner", [{"id": i} for i in range(N_PRODUCTS)]),
    Insert("region", [{"id": i, "name": f"r{i}"} for i in range(N_REGIONS)]),
    # No writer has these keys. If a SQLite table is empty when it has lost its
    # triggers, it counts as restored, and racing inserts are open conflicts.
    Insert("cart", [{"id": KEY_RANGE - 1, "name": "kept"}]),
    Insert("item", [{"id": KEY_RANGE - 1, "cart": KEY_RANGE - 1,
                     "name": "kept"}]),
]


class Record:
    """A history for each writer, which only that writer changes.

    Transaction I of writer N has the ID N * KEY_RANGE + I. It is appended
    before its COMMIT, so a thread that has seen the ID in a database finds it.
    """

    def __init__(self, schema: Schema, n_writers: int) -> None:
        self.schema = schema
        self.histories: dict[int, list[Transaction]] = {
            number + 1: [] for number in range(n_writers)}

    def initial_model(self) -> Model:
        model = Model(self.schema)
        model.apply(COMMON_ROWS)
        return model

    def final_model(self) -> Model:
        """Except in contested tables, different writers' changes commute."""
        model = self.initial_model()
        model.apply(self.changes())
        return model

    def changes(self) -> list[Change]:
        return [change for history in self.histories.values()
                for transaction in history for change in transaction]

    def lengths(self) -> dict[int, int]:
        return {n: len(history) for n, history in self.histories.items()}

    def positions(self, transaction_ids: Iterable[str]) -> dict[int, int]:
        """Returns how far into each history the IDs reach."""
        positions = dict.fromkeys(self.histories, 0)
        for transaction_id in transaction_ids:
            writer, index = divmod(int(transaction_id), KEY_RANGE)
            if writer in positions:
                positions[writer] = max(positions[writer], index + 1)
        return positions
