"""Everything that one seed runs on, and that its steps can act on."""

import contextlib
import random
from collections.abc import Iterator

from .cluster import Cluster
from .definition import SYNC, Definition
from .lab.databases import Postgres
from .lab.link import Link
from .lab.redis import Redis
from .lab.sandbox import Sandbox
from .lab.server import Server
from .lab.sql import Rows
from .lake import Lake
from .oracle.exemptions import Exemptions
from .run import NotYet, Run
from .shapes import LAKE, SHAPES, SIDE_TYPES, STREAM, Shape
from .sides import MariadbSide, Side
from .workload.model import script
from .workload.record import COMMON_ROWS, Record, Transaction
from .workload.schema import Table, create_schema
from .workload.transactions import existing_rows
from .workload.writer import Writer


class Testbed:
    """Starts and fills the databases. The sync is not applied yet."""

    def __init__(self, run: Run, sandbox: Sandbox, cluster: Cluster,
                 shape: Shape) -> None:
        self.run = run
        self.sandbox = sandbox
        self.cluster = cluster
        self.shape = shape
        self.exemptions = Exemptions()
        self.sides = [SIDE_TYPES[name](sandbox, name)
                      for name in shape.databases]
        self.sources = self.sides[:len(shape.sources)]
        self.replicas = self.sides[len(shape.sources):]
        self.broker = Redis(sandbox) if shape.has_stream else None
        self.servers: dict[str, Server] = {
            side.name: side.server for side in self.sides if side.server}
        if self.broker:
            self.servers[STREAM] = self.broker
        self.lake = None
        if shape.has_lake:
            self.lake = Lake(sandbox, in_s3=run.seed % 2 == 1)
            self.servers[LAKE] = self.lake.catalog
        self.loses_position = False  # The first source does, at some time.
        self.links: dict[str, Link] = {}
        # The oracle counts the snapshots that it has accepted from each side.
        self.n_snapshots = dict.fromkeys(shape.databases, 0)
        # A single source gets two writers, so that transactions overlap.
        homes = self.sources * (1 if shape.is_bidirectional else 2)
        self.record = self._create_tables(len(homes))
        self.writers = [Writer(run, self.record, number, side)
                        for number, side in enumerate(homes, 1)]
        self._fill_tables()
        self.definition = self._first_definition()

    def _create_tables(self, n_writers: int) -> Record:
        rng, shape = random.Random(f"{self.run.seed} schema"), self.shape
        # MariaDB's cascades are not in its binlog, so only a database with
        # the same foreign keys can have them.
        unlogged = [sync for sync in shape.syncs if sync.targets
                    and SIDE_TYPES[sync.sources[0]] is MariadbSide]
        cascades = (self.run.seed % 3 != 2
                    and not any(sync.has_stream or sync.has_lake
                                for sync in unlogged))
        if cascades and unlogged:
            self.exemptions.unlogged_cascades.add("line")
        keyless = rng.random() < 0.4 and not shape.is_bidirectional
        log_old_rows = rng.random() < 0.4 or shape.is_bidirectional
        self.run.log(f"{shape}, {cascades=}, {keyless=}, {log_old_rows=}")
        schema = create_schema(n_writers, cascades, keyless)
        for side in self.sides:
            for table in schema.values():
                side.create_table(table, log_old_rows or shape.has_stream)
        return Record(schema, n_writers)

    def _fill_tables(self) -> None:
        # The last side starts as a partial copy, and any others start empty.
        for side in {self.sides[0], self.sides[-1]}:
            side.db.sql(script(self.record.schema, COMMON_ROWS))
        for replica in self.replicas:
            replica.db.sql("UPDATE account SET balance = 0")
        for writer in self.writers:
            self.commit(writer, existing_rows(writer))

    def _first_definition(self) -> Definition:
        definition = Definition(
            self.shape, {name: [] for name in self.record.schema},
            {side.name: side.connection() for side in self.sides})
        # The seeds take the shapes in turn, and then again in the other mode.
        definition.prefers_replica_mode = self.run.seed // len(SHAPES) % 2 == 1
        # Later definitions add this table and this column. A cutover needs
        # them in any case.
        if not self.shape.allows_cutover:
            del definition.tables["coupon"]
            definition.tables["customer"] = ["phone"]
        if self.broker:
            definition.connections[STREAM] = {
                "type": "redis", "host": "127.0.0.1", "port": self.broker.port,
                "stream": SYNC, "tombstones": False, "values": "exact"}
        if self.lake:
            definition.connections[LAKE] = self._lake_connection(self.lake)
        return definition

    def _lake_connection(self, lake: Lake) -> dict[str, object]:
        rng = random.Random(f"{self.run.seed} lake")
        options: dict[str, object] = {}
        if rng.random() < 0.3:
            options["write_mode"] = "copy-on-write"
        if rng.random() < 0.5:
            options["partition_by"] = ("stock: bucket(3, id); "
                                       "line: bucket(2, qty)")
        self.run.log(f"{LAKE}: {lake.catalog.warehouse}, {options}")
        options |= lake.connection()
        for name in {"access_key", "secret_key"} & set(options):
            options[name] = self.cluster.secret(name, str(options[name]))
        return options

    def add_links(self, with_failover: bool) -> None:
        """Makes Synod reach the servers through links that can be cut."""
        for name, server in self.servers.items():
            if self.lake and name == LAKE:
                self.links[name] = self.lake.link
                continue
            hosts = ["127.0.0.1"]
            if with_failover and isinstance(server, Postgres):
                hosts.append("127.0.0.2")
            self.links[name] = Link(self.sandbox, server.port, hosts=hosts)
            self.definition.connections[name].update(
                host=",".join(hosts), port=self.links[name].port)

    def replicated_tables(self) -> list[Table]:
        return [self.record.schema[name] for name in self.definition.tables]

    def apply_definition(self) -> None:
        path = self.sandbox.dir / "definition.yaml"
        path.write_text(self.definition.render())
        self.cluster.ctl("config", "apply", "-f", str(path))

    @contextlib.contextmanager
    def paused(self, *flags: str) -> Iterator[None]:
        self.cluster.ctl("sync", "pause", SYNC, *flags)
        yield
        self.cluster.ctl("sync", "resume", SYNC, *flags)

    def expect_hold(self, name: str) -> None:
        """Changes that depend on a held table's backlog wait with it."""
        held = self.exemptions.held_tables
        held.add(name)
        for table in self.record.schema.values():
            if table.foreign_key:
                pair = {table.name, table.foreign_key.parent}
                if name in pair and pair - held:
                    self.expect_hold((pair - held).pop())

    def sql(self, side: Side, statements: str) -> Rows:
        """Repeats statements until they succeed, also across a crash."""
        self.run.log(f"  {side.name}: {statements}")
        return self.run.retry(f"a statement on {side.name}",
                              lambda: side.db.sql(statements))

    def commit(self, writer: Writer, transaction: Transaction) -> None:
        """Repeats a transaction of an idle writer until it commits."""
        def attempt() -> None:
            if not writer.commit(transaction):
                raise NotYet("the database rejects the transaction")
        self.run.retry(f"a commit on {writer.side.name}", attempt)
