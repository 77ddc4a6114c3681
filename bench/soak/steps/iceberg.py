"""Faults of an Iceberg catalog, and another engine that edits a table."""

from random import Random

from ..definition import SYNC
from ..lake import NAMESPACE
from ..run import NotYet, Verdict
from ..shapes import LAKE, Shape
from ..testbed import Testbed
from ..workload.schema import N_REGIONS
from .faults import DURATIONS_S
from .registry import Kind, step

GROUP = "iceberg"


def _has_lake(shape: Shape) -> bool:
    return shape.has_lake


@step(Kind.FAULT, GROUP, _has_lake)
def freeze_catalog(bed: Testbed, rng: Random) -> None:
    """Suspends the Iceberg catalog."""
    assert bed.lake
    bed.lake.catalog.freeze()
    try:
        bed.run.sleep(rng.choice(DURATIONS_S))
    finally:
        bed.lake.catalog.thaw()


@step(Kind.FAULT, GROUP, _has_lake)
def lose_responses(bed: Testbed, rng: Random) -> None:
    """Lets commits to the Iceberg catalog take effect without a response."""
    assert bed.lake
    link = bed.lake.link
    n_before = link.n_lost
    link.loses_responses.set()
    bed.run.sleep(1 + rng.choice(DURATIONS_S))
    link.loses_responses.clear()
    bed.run.count("lost responses", link.n_lost - n_before)


@step(Kind.ACTION, GROUP, lambda shape: shape.has_lake and not shape.chain)
def repair_iceberg(bed: Testbed, rng: Random) -> None:
    """Replaces a row of an Iceberg table with PyIceberg, and repairs it."""
    lake, table = bed.lake, bed.record.schema["region"]
    assert lake
    name = f"{NAMESPACE}.{table.name}"
    expected = sorted(bed.record.initial_model().lines(table))
    missing = rng.randrange(N_REGIONS)

    def damage() -> None:
        assert lake
        lake.engine.call("delete", name, f"id IN ({missing}, {N_REGIONS})")
        lake.engine.call("append", name, [{"id": N_REGIONS, "name": "extra"}])

    def attempt() -> None:
        assert lake
        bed.cluster.ctl("reconcile", "repair", SYNC, "--table", table.name)
        if sorted(lake.read([table])[table.name]) != expected:
            raise NotYet(f"it succeeds, but {LAKE}.{table.name} still differs",
                         verdict=Verdict.WRONG)
    bed.exemptions.damaged_tables.add(table.name)
    bed.run.retry("an edit by PyIceberg", damage)
    bed.run.retry("the repair", attempt)
