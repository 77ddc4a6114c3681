"""Faults of nodes, networks and databases. Each ends before it returns."""

import contextlib
import signal
from collections.abc import Iterator, Sequence
from random import Random

from ..cluster import NODES
from ..run import NotYet
from ..shapes import SIDE_TYPES, Shape
from ..sides import MariadbSide, PostgresSide, Side
from ..testbed import Testbed
from .registry import Kind, step

# These lie on both sides of the election and failover timeouts.
DURATIONS_S = (0.3, 0.8, 1.5, 3, 4)


def choose_victim(bed: Testbed, rng: Random) -> str:
    return bed.cluster.leader() if rng.random() < 0.5 else rng.choice(NODES)


@contextlib.contextmanager
def stopped(bed: Testbed, nodes: Sequence[str],
            how: signal.Signals = signal.SIGKILL) -> Iterator[None]:
    bed.run.log(f"  {how.name} to {', '.join(nodes)}")
    for node in nodes:
        bed.cluster.stop(node, how)
    yield
    for node in nodes:
        bed.cluster.start(node)


@step(Kind.FAULT)
def kill(bed: Testbed, rng: Random) -> None:
    """Kills a node."""
    with stopped(bed, [choose_victim(bed, rng)]):
        bed.run.sleep(rng.uniform(0, 3))


@step(Kind.FAULT)
def kill_quorum(bed: Testbed, rng: Random) -> None:
    """Kills two or all three nodes."""
    with stopped(bed, rng.sample(NODES, rng.randint(2, 3))):
        bed.run.sleep(rng.uniform(0, 3))


@step(Kind.FAULT)
def restart(bed: Testbed, rng: Random) -> None:
    """Shuts a node down and starts it again."""
    with stopped(bed, [choose_victim(bed, rng)], signal.SIGTERM):
        bed.run.sleep(rng.uniform(0, 2))


@step(Kind.FAULT)
def freeze(bed: Testbed, rng: Random) -> None:
    """Suspends one or two nodes."""
    nodes = {choose_victim(bed, rng), *rng.sample(NODES, rng.randint(0, 1))}
    bed.run.log(f"  SIGSTOP to {', '.join(sorted(nodes))}")
    with bed.cluster.avoiding(nodes), contextlib.ExitStack() as stack:
        for node in nodes:
            bed.cluster.send_signal(node, signal.SIGSTOP)
            stack.callback(bed.cluster.send_signal, node, signal.SIGCONT)
        bed.run.sleep(rng.choice(DURATIONS_S))


@step(Kind.FAULT)
def partition(bed: Testbed, rng: Random) -> None:
    """Cuts a node off from one or both peers, but not from the databases."""
    node = choose_victim(bed, rng)
    peers = rng.sample([n for n in NODES if n != node], rng.choice((1, 2, 2)))
    bed.run.log(f"  cutting {node} off from {', '.join(peers)}")
    with bed.cluster.avoiding({node}), contextlib.ExitStack() as stack:
        for peer in peers:
            stack.enter_context(bed.cluster.links[node, peer].cut())
            stack.enter_context(bed.cluster.links[peer, node].cut())
        bed.run.sleep(1 + rng.choice(DURATIONS_S))


@step(Kind.FAULT)
def partition_database(bed: Testbed, rng: Random) -> None:
    """Cuts a database, broker or catalog off from all nodes."""
    name = rng.choice(list(bed.links))
    bed.run.log(f"  cutting {name} off")
    with bed.links[name].cut():
        bed.run.sleep(rng.choice(DURATIONS_S))


@step(Kind.FAULT)
def crash_database(bed: Testbed, rng: Random) -> None:
    """Crashes a database server, broker or catalog."""
    name = rng.choice(list(bed.servers))
    bed.run.log(f"  crashing {name}")
    bed.exemptions.rewinds.update(
        name for side in bed.replicas
        if side.name == name and isinstance(side, PostgresSide))
    bed.servers[name].crash()
    bed.run.sleep(rng.uniform(0, 2))
    bed.servers[name].start()


def _has_sessions(shape: Shape) -> bool:
    return any(SIDE_TYPES[name].END_SYNOD_SESSIONS for name in shape.databases)


@step(Kind.FAULT, suits=_has_sessions)
def end_sessions(bed: Testbed, rng: Random) -> None:
    """Terminates Synod's sessions in a database."""
    side = rng.choice([side for side in bed.sides if side.END_SYNOD_SESSIONS])
    bed.sql(side, side.END_SYNOD_SESSIONS)


def _purge_binlog(side: Side) -> None:
    side.db.sql(side.END_SYNOD_SESSIONS)
    newest = side.db.value("SHOW MASTER STATUS")
    if len(side.db.sql(
            f"PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS")) > 1:
        raise NotYet("the server still needs an older file")


@step(Kind.FAULT, "lost-positions")
def lose_position(bed: Testbed, rng: Random) -> None:
    """Drops a source's replication slot, binlog or capture triggers."""
    # Losses on two sides at once are a documented limit, so it is always one.
    side = bed.sources[0]
    bed.exemptions.resynchronized = True
    with stopped(bed, NODES):
        bed.run.sleep(rng.uniform(0.5, 2))
        if isinstance(side, PostgresSide):
            bed.sql(side, "SELECT pg_drop_replication_slot(slot_name) "
                    "FROM pg_replication_slots")
        elif isinstance(side, MariadbSide):
            bed.sql(side, "FLUSH BINARY LOGS")
            bed.run.retry("the binlog purge", lambda: _purge_binlog(side))
        else:
            triggers = bed.sql(
                side, "SELECT name FROM sqlite_master WHERE type = 'trigger'")
            drops = "".join(f'DROP TRIGGER "{name}"; ' for name, in triggers)
            bed.sql(side, f"{side.BEGIN}; {drops}COMMIT")
