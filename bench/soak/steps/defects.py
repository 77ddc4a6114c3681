"""Imitations of replication defects, which show that the oracle can fail.

Each one tampers with a transfer after it has reached the last database. The
oracle is not told. A bidirectional sync even replicates the damage, so that
no comparison between the sides could find it.
"""

from collections.abc import Callable

from ..run import NotYet
from ..testbed import Testbed
from ..workload.model import Delete, Increment, Insert, script
from ..workload.record import Transaction


def _show(bed: Testbed, changes: Transaction) -> None:
    """Commits changes, and waits until a snapshot has included them."""
    side = bed.sides[-1]
    bed.sql(side,
            f"{side.BEGIN}; {script(bed.record.schema, changes)}; COMMIT")
    goal = bed.n_snapshots[side.name] + 2  # One may have begun earlier.

    def check() -> None:
        if bed.n_snapshots[side.name] < goal:
            raise NotYet("the oracle does not read the side")
    bed.run.retry("a snapshot", check)


def lost(bed: Testbed, transfer: Transaction) -> None:
    """An inserted row never arrives."""
    _show(bed, [Delete(change.table, (row["id"],)) for change in transfer
                if isinstance(change, Insert) for row in change.rows])


def twice(bed: Testbed, transfer: Transaction) -> None:
    """The increments are applied again, which preserves their sum."""
    _show(bed, [c for c in transfer if isinstance(c, Increment)])


def torn(bed: Testbed, transfer: Transaction) -> None:
    """A row arrives after its transaction, so the final state is right."""
    lost(bed, transfer)
    _show(bed, [c for c in transfer if isinstance(c, Insert)])


DEFECTS: dict[str, Callable[[Testbed, Transaction], None]] = {
    defect.__name__: defect for defect in (lost, twice, torn)}
