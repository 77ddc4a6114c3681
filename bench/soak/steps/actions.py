"""What operators do to a running sync."""

from random import Random

from ..cluster import NODES
from ..definition import SYNC
from ..run import NotYet, Verdict
from ..shapes import SIDE_TYPES, Shape
from ..sides import PostgresSide
from ..testbed import Testbed
from ..workload.schema import N_REGIONS
from .registry import Kind, step

BUSY_TABLES = ("account", "customer", "orders", "stock")


@step(Kind.ACTION)
def pause_sync(bed: Testbed, rng: Random) -> None:
    """Pauses the sync, so that a backlog builds up."""
    with bed.paused():
        bed.run.sleep(rng.uniform(1, 5))


@step(Kind.ACTION, "table-pauses")
def pause_table(bed: Testbed, rng: Random) -> None:
    """Pauses one table."""
    table = rng.choice(BUSY_TABLES)
    bed.run.log(f"  pausing {table}")
    bed.expect_hold(table)
    with bed.paused("--table", table):
        bed.run.sleep(rng.uniform(1, 6))


@step(Kind.ACTION)
def drain(bed: Testbed, rng: Random) -> None:
    """Drains a node for a while."""
    node = rng.choice(NODES)
    bed.cluster.ctl("node", "drain", node)
    bed.run.sleep(rng.uniform(1, 3))
    bed.cluster.ctl("node", "undrain", node)


@step(Kind.ACTION)
def transfer_leader(bed: Testbed, rng: Random) -> None:
    """Transfers the leadership."""
    bed.cluster.ctl("node", "transfer-leader")


@step(Kind.ACTION, "definitions")
def add_table(bed: Testbed, rng: Random) -> None:
    """Adds a table that has rows and writers to the sync."""
    bed.definition.tables["coupon"] = []
    bed.apply_definition()


# A stream of net batches would not have every change.
@step(Kind.ACTION, "definitions",
      lambda shape: not shape.is_bidirectional and not shape.has_stream)
def toggle_batches(bed: Testbed, rng: Random) -> None:
    """Switches between streaming and net batches."""
    options = bed.definition.sync_options
    if not options.pop("batch_every", None):
        options["batch_every"] = f"{rng.randint(1, 4)}s"
    bed.apply_definition()


def _postgres_replicas(shape: Shape) -> list[str]:
    return [n for n in shape.targets if SIDE_TYPES.get(n) is PostgresSide]


@step(Kind.ACTION, "definitions", lambda s: bool(_postgres_replicas(s)))
def set_parallelism(bed: Testbed, rng: Random) -> None:
    """Changes the number of sessions that write to a PostgreSQL replica."""
    name = rng.choice(_postgres_replicas(bed.shape))
    bed.definition.connections[name]["apply_sessions"] = rng.choice((1, 3, 8))
    bed.apply_definition()


@step(Kind.ACTION, suits=lambda shape: bool(shape.syncs[0].targets))
def snapshot(bed: Testbed, rng: Random) -> None:
    """Starts an incremental snapshot of a table."""
    table = rng.choice(BUSY_TABLES)
    target = rng.choice(bed.shape.syncs[0].targets)
    bed.run.log(f"  sending {table} to {target}")
    bed.cluster.ctl("sync", "snapshot", SYNC, "--table", table, "--to", target)


@step(Kind.ACTION)
def rewrite_table(bed: Testbed, rng: Random) -> None:
    """Runs VACUUM or OPTIMIZE TABLE, which changes no row."""
    side = rng.choice(bed.sides)
    bed.sql(side, side.REWRITE_TABLE.format(rng.choice(BUSY_TABLES)))


@step(Kind.ACTION)
def verify(bed: Testbed, rng: Random) -> None:
    """Starts a verification, which must not report lag as a difference."""
    # It continues in the cluster, and the oracle sees its events.
    bed.cluster.attempt("reconcile", "run", SYNC, "--wait", "4s")


def _uncaptured_sides(shape: Shape) -> list[str]:
    """Returns the sides that can be edited without Synod replicating it."""
    if shape.chain:
        return []
    return [name for name in shape.databases if name in shape.targets
            or shape.is_bidirectional and SIDE_TYPES[name].UNCAPTURED]


@step(Kind.ACTION, suits=lambda shape: bool(_uncaptured_sides(shape)))
def repair(bed: Testbed, rng: Random) -> None:
    """Plants a changed, a missing and an extra row, and repairs them."""
    # After a lost position, an uncaptured edit rightly spreads to all sides.
    names = [name for name in _uncaptured_sides(bed.shape)
             if not bed.loses_position or name != bed.sources[0].name]
    if not names:
        return
    name = rng.choice(names)
    side = next(side for side in bed.sides if side.name == name)
    table = bed.record.schema["region"]
    changed, missing = rng.sample(range(N_REGIONS), 2)
    damage = (f"UPDATE region SET name = 'damaged' WHERE id = {changed}; "
              f"UPDATE region SET id = {N_REGIONS} WHERE id = {missing}")
    command = ["reconcile", "repair", SYNC, "--table", table.name]
    if bed.shape.is_bidirectional:
        damage = side.UNCAPTURED.format(damage)
        command += ["--from", next(n for n in bed.shape.sources if n != name)]
    bed.exemptions.damaged_tables.add(table.name)
    bed.sql(side, damage)
    expected = sorted(bed.record.initial_model().lines(table))

    def attempt() -> None:
        bed.cluster.ctl(*command)
        if sorted(side.read([table])[table.name]) != expected:
            raise NotYet(f"it succeeds, but {name}.{table.name} still differs",
                         verdict=Verdict.WRONG)
    bed.run.retry("the repair", attempt)
