"""The shop's tables."""

import enum
from collections.abc import Mapping
from dataclasses import dataclass, field

NULL = "-"
N_ACCOUNTS, N_PRODUCTS, N_REGIONS = 12, 4, 20
# Writer N generates keys and values from N * KEY_RANGE upward.
KEY_RANGE = 1_000_000_000
# A migration gives the counter its other name for a while.
COUNTER, COUNTER_ALIAS = "balance", "credit"

Value = int | str | None
Row = Mapping[str, Value]
Key = tuple[Value, ...]


class Access(enum.Enum):
    """Who writes a table, which determines what the oracle can predict."""

    # Each row has one writer, so there are no conflicts.
    OWNED = enum.auto()
    # All writers change each row, and conflicts merge without a loss.
    MERGED = enum.auto()
    # All writers change each row, and one of them loses a conflict.
    CONTESTED = enum.auto()


@dataclass(frozen=True)
class ForeignKey:
    column: str
    parent: str
    cascades: bool = False


@dataclass(frozen=True)
class Table:
    name: str
    columns: Mapping[str, str]  # Maps each name to its SQL type.
    access: Access = Access.OWNED
    key: tuple[str, ...] = ("id",)
    has_primary_key: bool = True
    foreign_key: ForeignKey | None = None
    defaults: Row = field(default_factory=dict)
    # The oracle ignores these columns, which exist for migrations.
    spare_columns: Mapping[str, str] = field(default_factory=dict)

    def key_of(self, row: Row) -> Key:
        return tuple(row[column] for column in self.key)

    def format(self, row: Row) -> str:
        """Returns the line of text by which rows are compared."""
        values = map({**self.defaults, **row}.get, self.columns)
        return "|".join([NULL if v is None else str(v) for v in values])

    def create_statement(self) -> str:
        parts = [f"{name} {kind}" for name, kind
                 in {**self.columns, **self.spare_columns}.items()]
        if self.has_primary_key:
            parts.append(f"PRIMARY KEY ({', '.join(self.key)})")
        index = ""
        if link := self.foreign_key:
            parts.append(
                f"FOREIGN KEY ({link.column}) REFERENCES {link.parent} (id)"
                + (" ON DELETE CASCADE" if link.cascades else ""))
            index = (f"; CREATE INDEX {self.name}_parent "
                     f"ON {self.name} ({link.column})")
        return f"CREATE TABLE {self.name} ({', '.join(parts)}){index}"


Schema = dict[str, Table]


def create_schema(n_writers: int, cascades: bool, keyless: bool) -> Schema:
    """Returns the tables, with parents before their children."""
    number, key, word = "bigint", "bigint NOT NULL", "varchar(40)"
    unique = f"{word} NOT NULL UNIQUE"
    return {table.name: table for table in (
        # Each transaction ends by inserting its own ID here.
        Table("txn", {"id": key}),
        Table("account", {"id": key, "balance": key}, Access.MERGED),
        Table("payment", {"id": key, "amount": number},
              has_primary_key=not keyless),
        Table("customer",
              {"id": key, "email": unique, "name": word, "bio": "text"},
              spare_columns={"phone": word}),
        Table("orders", {"id": key, "customer": key, "total": number},
              foreign_key=ForeignKey("customer", "customer"),
              spare_columns={"legacy": number}),
        Table("line", {"id": key, "n": key, "qty": number}, key=("id", "n"),
              foreign_key=ForeignKey("id", "orders", cascades)),
        Table("stock", {"id": key, "qty": number, "note": "text"}),
        Table("document", {"id": key, "body": "text"}),
        Table("product", {"id": key} | {
            f"price{n + 1}": number for n in range(n_writers)}, Access.MERGED),
        Table("banner", {"id": key, "title": word}, Access.CONTESTED),
        Table("cart", {"id": key, "name": word}, Access.CONTESTED),
        Table("item", {"id": key, "cart": key, "name": word}, Access.CONTESTED,
              foreign_key=ForeignKey("cart", "cart", cascades)),
        # A later definition adds this table to the sync.
        Table("coupon", {"id": key, "code": unique, "qty": number}),
        # No writer changes this table, so only a repair can correct it.
        Table("region", {"id": key, "name": word}),
    )}
