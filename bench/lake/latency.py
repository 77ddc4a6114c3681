"""The time from a commit in the source until all its tables have it."""

import statistics
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from .sources import Shop
from .testbed import Figures, Testbed

N_ROWS = 45_000
POLL_S = 0.1
# The writer continues after the measurement, so that the final `sync wait`
# does not hasten a measured transaction.
TAIL_S = 6


def _write(shop: Shop, rate: int, seconds: int) -> dict[int, float]:
    """Returns the time at which each order's transaction began."""
    began: dict[int, float] = {}
    start_s = time.monotonic()
    for i in range(rate * (seconds + TAIL_S)):
        time.sleep(max(0, start_s + i / rate - time.monotonic()))
        if i < rate * seconds:
            began[shop.last_order + 1] = time.monotonic()
        shop.place_orders(1)
    return began


def measure(bed: Testbed, rate: int, seconds: int) -> Iterator[Figures]:
    shop = Shop(bed.db, N_ROWS)
    sync = bed.load(Shop.TABLES)
    # When the catalog first returned each snapshot of each table.
    seen: dict[str, dict[int, float]] = {table: {} for table in Shop.TABLES}

    def poll() -> None:
        for table, snapshot in bed.lake.snapshots(sync, Shop.TABLES).items():
            seen[table].setdefault(snapshot, time.monotonic())

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(_write, shop, rate, seconds)
        while not writer.done():
            poll()
            time.sleep(POLL_S)
    began = writer.result()
    bed.wait(sync)
    poll()
    bed.check(sync, Shop.TABLES)

    # The snapshots are read only now, since that would slow Synod down.
    delays = dict.fromkeys(began, 0.0)
    for table, column in Shop.TABLES.items():
        arrivals = [
            (bed.lake.reader.call("maximum", f"{sync}.{table}", snapshot,
                                  column) or 0, seen_s)
            for snapshot, seen_s in seen[table].items()]
        for order, began_s in began.items():
            arrived_s = min(s for last, s in arrivals if last >= order)
            delays[order] = max(delays[order], arrived_s - began_s)
    ordered = sorted(delays.values())
    yield {"transactions": len(ordered),
           "p50_s": round(statistics.median(ordered), 2),
           "p99_s": round(ordered[len(ordered) * 99 // 100], 2),
           "longest_s": round(ordered[-1], 2)}
