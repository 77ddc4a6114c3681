"""The servers of a run, and the sync that is measured."""

import contextlib
import functools
import itertools
import json
import os
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from harness import Cluster, Postgres, Story, wait_until
from node_memory import Memory
from soak.lab import iceberg

WAIT_MAX_S = 3600

Figures = dict[str, object]
Snapshots = dict[str, int]  # By table.


def timed(action: Callable[[], object]) -> float:
    """Returns the seconds that the action took."""
    began_s = time.monotonic()
    action()
    return time.monotonic() - began_s


def _cpu_s(pid: int) -> float:
    """Returns the CPU time of a process and of its children that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


class Engine(iceberg.Engine):
    PROGRAM = Path(__file__).with_name("engines.py")


class Lake:
    """The catalog, the storage and the engines, which all parts share."""

    def __init__(self, story: Story, in_directory: bool,
                 has_spark: bool) -> None:
        self.has_spark = has_spark
        if has_spark:
            iceberg.installed("spark")
            iceberg.installed("kafka")  # It has the JDBC driver.
        storage = None if in_directory else iceberg.Storage(story.sandbox)
        self.catalog = iceberg.Catalog(story.sandbox, storage)
        self.reader = Engine(self.catalog, "pyiceberg")
        self._numbers = itertools.count(1)

    @functools.cached_property
    def spark(self) -> Engine:
        return Engine(self.catalog, "spark")

    def new_namespace(self) -> str:
        return f"bench{next(self._numbers)}"

    def snapshots(self, namespace: str, tables: Iterable[str]) -> Snapshots:
        """Returns the IDs of the current snapshots."""
        return {table: self.catalog.metadata(f"{namespace}.{table}")
                ["current-snapshot-id"] for table in tables}


class Testbed:
    """A PostgreSQL database and a cluster."""

    def __init__(self, story: Story, lake: Lake, n_nodes: int) -> None:
        self.lake = lake
        self.server = Postgres(story, shared_buffers="1GB", max_wal_size="8GB",
                               maintenance_work_mem="512MB", autovacuum="off",
                               wal_sender_timeout=0)
        self.db = self.server.database("shop")
        self.cluster = Cluster(story, n_nodes)
        self.memory = Memory(story, self.cluster)
        self._syncs: dict[str, list[str]] = {}

    def _target(self, namespace: str) -> dict[str, object]:
        catalog = self.lake.catalog
        storage = catalog.storage.options() if catalog.storage else {}
        for key in storage.keys() & {"access_key", "secret_key"}:
            self.cluster.secret(key, storage[key])
            storage[key] = f"secret://{key}"
        return {"type": "iceberg", "catalog": catalog.url,
                "namespace": namespace, "path": catalog.warehouse, **storage}

    def load(self, tables: Iterable[str]) -> str:
        """Adds a sync with the default options, and waits for its initial
        load. Returns its name, which is also that of its namespace."""
        sync = self.lake.new_namespace()
        self._syncs[sync] = list(tables)
        self.cluster.apply(json.dumps({
            "synod": 1,
            "connections": {
                "source": self.db.options(),
                **{f"to_{name}": self._target(name) for name in self._syncs}},
            "syncs": {
                name: {"from": "source", "to": f"to_{name}", "tables": names}
                for name, names in self._syncs.items()}}), wait=False)
        self.wait(sync)
        return sync

    def wait(self, sync: str) -> None:
        self.cluster.ctl("sync", "wait", sync, timeout=WAIT_MAX_S)

    def check(self, namespace: str, tables: Iterable[str]) -> None:
        """Compares the tables with the source. It takes their snapshots first,
        so whatever is committed during the comparison does not count."""
        for table, snapshot in self.lake.snapshots(namespace, tables).items():
            self.lake.reader.call(
                "compare", f"{namespace}.{table}", snapshot,
                [*self.db.client, "-c",
                 f"COPY {table} TO STDOUT (FORMAT csv, HEADER)"])

    def cpu_s(self) -> dict[str, float]:
        """Returns the CPU time that the source and the nodes have used."""
        server = self.server.process.pid
        sessions = Path(f"/proc/{server}/task/{server}/children").read_text()
        source_s = _cpu_s(server)
        for pid in sessions.split():
            with contextlib.suppress(OSError):  # The session has just ended.
                source_s += _cpu_s(int(pid))
        return {"source_cpu_s": source_s,
                "nodes_cpu_s": sum(_cpu_s(node.pid) for node in
                                   self.cluster.processes.values())}

    def stop_nodes(self) -> None:
        for name in self.cluster.names:
            self.cluster.kill(name)

    def start_nodes(self) -> None:
        for name in self.cluster.names:
            self.cluster.start(name)
        self.cluster.wait_ready()

    def _stop_idle_sender(self) -> int | None:
        """An idle WAL sender holds no lock that a writer needs."""
        pid = self.db.value(
            "SELECT active_pid FROM pg_replication_slots WHERE active")
        if not pid:
            return None
        os.kill(int(pid), signal.SIGSTOP)
        if self.db.value(f"SELECT 1 FROM pg_stat_activity WHERE pid = {pid} "
                         "AND wait_event ILIKE ANY (ARRAY['WalSenderMain', "
                         "'WalSenderWaitForWAL'])"):
            return int(pid)
        os.kill(int(pid), signal.SIGCONT)
        return None

    @contextlib.contextmanager
    def capture_held(self) -> Iterator[None]:
        """Keeps changes in the source's WAL, as `synod-bench drain` does."""
        pid = wait_until(self._stop_idle_sender, "an idle WAL sender")
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)
