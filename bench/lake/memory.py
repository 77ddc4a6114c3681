"""The peak memory of a node with a large table."""

import time
from collections.abc import Iterator

from .sources import Payments
from .testbed import Figures, Testbed

UPDATES_PER_TRANSACTION = 1000


def measure(bed: Testbed, n_rows: int, n_updates: int) -> Iterator[Figures]:
    payments = Payments(bed.db, n_rows)
    began_s = time.monotonic()
    sync = bed.load(Payments.TABLES)

    def update(n: int) -> None:
        for done in range(0, n, UPDATES_PER_TRANSACTION):
            payments.change(min(UPDATES_PER_TRANSACTION, n - done))
        bed.wait(sync)

    def figures(phase: str, count: int) -> Figures:
        nonlocal began_s
        seconds, began_s = time.monotonic() - began_s, time.monotonic()
        return {"phase": phase, "count": count, "seconds": round(seconds, 1),
                "node_mib": bed.memory.take_peak_mib(),
                "node_mib_with_files": bed.memory.peak_with_files_mib()}

    yield figures("load", n_rows)
    update(n_updates)
    yield figures("updates", n_updates)
    bed.stop_nodes()
    bed.start_nodes()
    # An update of random rows needs the index of the whole table.
    update(UPDATES_PER_TRANSACTION)
    yield figures("restart", UPDATES_PER_TRANSACTION)
    update(n_updates)
    last = figures("updates after the restart", n_updates)
    bed.check(sync, Payments.TABLES)
    yield last
