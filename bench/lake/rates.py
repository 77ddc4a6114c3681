"""An initial load and a backlog, by Synod and by Spark."""

import time
from collections.abc import Callable, Iterator

from .sources import Shop
from .spark_job import SparkJob
from .testbed import Figures, Testbed, timed


def _time_spark(bed: Testbed, jobs: list[SparkJob],
                step: Callable[[SparkJob], None]) -> float | None:
    """All jobs do the same work, but only the last is timed. The others warm
    up the JVM."""
    if not jobs:
        return None
    seconds = [timed(lambda: step(job)) for job in jobs][-1]
    bed.check(jobs[-1].namespace, Shop.TABLES)
    return seconds


def _usage(bed: Testbed, began_cpu_s: dict[str, float]) -> Figures:
    return {"node_mib": bed.memory.take_peak_mib(),
            **{name: round(seconds - began_cpu_s[name], 2)
               for name, seconds in bed.cpu_s().items()}}


def _figures(phase: str, count: int, synod_s: float, spark_s: float | None,
             usage: Figures) -> Figures:
    figures = {"phase": phase, "count": count, "synod_s": round(synod_s, 2),
               "synod_per_s": round(count / synod_s), **usage}
    if spark_s:
        figures.update(spark_s=round(spark_s, 2),
                       spark_per_s=round(count / spark_s),
                       ratio=round(spark_s / synod_s, 2))
    return figures


def measure(bed: Testbed, n_rows: int, n_changes: int) -> Iterator[Figures]:
    shop = Shop(bed.db, n_rows)
    jobs = [SparkJob(bed), SparkJob(bed)] if bed.lake.has_spark else []
    spark_s = _time_spark(bed, jobs, SparkJob.load)
    began_cpu_s, began_s = bed.cpu_s(), time.monotonic()
    sync = bed.load(Shop.TABLES)
    synod_s, usage = time.monotonic() - began_s, _usage(bed, began_cpu_s)
    bed.check(sync, Shop.TABLES)
    yield _figures("load", shop.n_rows, synod_s, spark_s, usage)

    with bed.capture_held():
        n_changes = shop.place_orders(1 + n_changes // Shop.CHANGES_PER_ORDER)
        began_cpu_s = bed.cpu_s()
    synod_s, usage = timed(lambda: bed.wait(sync)), _usage(bed, began_cpu_s)
    # Synod's compaction must not take CPU time from Spark.
    bed.stop_nodes()
    bed.check(sync, Shop.TABLES)
    yield _figures("backlog", n_changes, synod_s,
                   _time_spark(bed, jobs, SparkJob.merge), usage)
