"""Full scans of a table after many commits, and of a fresh copy."""

import collections
import statistics
import time
from collections.abc import Iterator

from harness import wait_until

from .sources import Payments
from .testbed import Engine, Figures, Testbed

# A scan is fastest right after a compaction, so several snapshots are timed.
PERCENTS_OF_COMMITS = (88, 91, 94, 97, 100)
N_SCANS = 3
IDLE_S = 15
UPDATES_PER_REPLACED_ROW = 5

Version = tuple[str, int]  # A table and the ID of a snapshot.


def _time_scans(engine: Engine, versions: list[Version]) -> list[float]:
    """Scans the versions in turn. The first round is a warm-up."""
    rounds = [[engine.call("scan", *version) for version in versions]
              for _ in range(1 + N_SCANS)]
    return [statistics.median(times) for times in zip(*rounds[1:])]


def measure(bed: Testbed, n_rows: int, n_commits: int,
            n_updates: int) -> Iterator[Figures]:
    payments = Payments(bed.db, n_rows)
    table, = Payments.TABLES

    def current(sync: str) -> Version:
        return f"{sync}.{table}", bed.lake.snapshots(sync, [table])[table]

    def is_compact(sync: str) -> bool:
        """Has the table been left alone for longer than Synod waits before it
        compacts an idle one?"""
        metadata = bed.lake.catalog.metadata(f"{sync}.{table}")
        return bool(time.time() - metadata["last-updated-ms"] / 1000 > IDLE_S)

    aged = bed.load([table])
    timed_commits = {n_commits * p // 100 for p in PERCENTS_OF_COMMITS}
    versions = []
    for commit in range(1, n_commits + 1):
        payments.change(n_updates, n_updates // UPDATES_PER_REPLACED_ROW)
        bed.wait(aged)
        if commit in timed_commits:
            versions.append(current(aged))
    files = collections.Counter(
        file["content"].lower()
        for file in bed.lake.reader.call("files", f"{aged}.{table}"))
    yield {"commits": n_commits, "files": files,
           "sequence_number": bed.lake.catalog.metadata(f"{aged}.{table}")
           ["last-sequence-number"]}
    bed.check(aged, [table])
    wait_until(lambda: is_compact(aged), "the compaction of an idle table")
    idle = current(aged)
    fresh = bed.load([table])
    bed.check(fresh, [table])
    wait_until(lambda: is_compact(fresh), "the compaction of the fresh table")
    versions += idle, current(fresh)
    # This shows what an engine pays for having any position delete at all.
    bed.db.sql(f"DELETE FROM {table} WHERE id = (SELECT min(id) FROM {table})")
    bed.wait(fresh)
    versions.append(current(fresh))
    bed.stop_nodes()
    spark = [bed.lake.spark] if bed.lake.has_spark else []
    for engine in bed.lake.reader, *spark:
        *aged_s, idle_s, fresh_s, deleted_s = _time_scans(engine, versions)
        yield {"engine": engine.name, "fresh_s": round(fresh_s, 3),
               "ratio": round(aged_s[-1] / fresh_s, 2),
               "worst_ratio": round(max(aged_s) / fresh_s, 2),
               "idle_ratio": round(idle_s / fresh_s, 2),
               "one_delete_ratio": round(deleted_s / fresh_s, 2)}
