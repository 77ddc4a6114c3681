"""Reads the testbed and passes what it finds to the checkers."""

import functools
import itertools
import threading

from ..definition import SYNC
from ..lab.sql import SqlError
from ..run import POLL_S, Failure, NotYet, Verdict
from ..shapes import LAKE, STREAM
from ..sides import Side
from ..testbed import Testbed
from ..workload.schema import Access
from .alarms import RESYNCHRONIZATIONS, false_alarms
from .final import FinalChecker
from .snapshots import SnapshotChecker
from .stream import StreamChecker
from .tables import TableChecker

SNAPSHOT_INTERVAL_S = 0.3
EVENTS_INTERVAL_S = 30
# Only the writer that generated a key changes its row in these tables.
LAKE_TABLES = ("txn", "payment", "customer", "orders", "line", "stock",
               "document")


class Monitor:
    """Create it before the sync is applied."""

    def __init__(self, bed: Testbed) -> None:
        self._bed = bed
        # Rows in a conflict may arrive apart from their transaction. So may
        # the tables and columns that are added later, while they are loaded.
        self._atomic_tables = [
            table for table in bed.replicated_tables()
            if table.access is Access.OWNED or not bed.shape.is_bidirectional]
        self._lock = threading.Lock()  # Guards the next four fields.
        self._stream = StreamChecker(bed.record, self._atomic_tables,
                                     bed.exemptions, bool(bed.shape.chain))
        self._last_entry = "0-0"
        self._alarms: set[str] = set()
        self._resynchronizations: set[str] = set()

    def start(self) -> None:
        """Starts the continuous checks, once the initial load is done."""
        bed = self._bed
        for side in bed.sides if bed.shape.is_bidirectional else bed.replicas:
            bed.run.start(functools.partial(self._watch_side, side))
        bed.run.start(self._watch_events)
        if bed.broker:
            bed.run.start(self._watch_stream)
        if bed.lake:
            bed.run.start(self._watch_lake)

    def wait_until_settled(self, what: str) -> None:
        """Waits until all sides match the record and the cluster is healthy.
        The writers must be idle."""
        bed = self._bed
        tables = bed.replicated_tables()
        checker = FinalChecker(bed.record, tables)

        def check_rows() -> None:
            contents = {side.name: side.read(tables) for side in bed.sides}
            if bed.broker:
                contents[STREAM] = self._stream_contents()
            if bed.lake:
                contents[LAKE] = bed.lake.read(tables)
            checker.check(contents)

        def check() -> None:
            self._approve_unseen_rename()
            check_rows()
            self._check_health()
            check_rows()
        bed.run.retry(what, check)

    def check_ready(self) -> None:
        """Checks the target that a cutover has just declared ready."""
        bed = self._bed
        tables = bed.replicated_tables()
        contents = bed.run.retry("the target to answer", lambda: {
            side.name: side.read(tables) for side in bed.replicas})
        try:
            FinalChecker(bed.record, tables).check(contents)
        except NotYet as error:
            raise Failure(Verdict.WRONG,
                          f"the cutover succeeded, but {error}") from error

    def finish(self) -> None:
        """Reports false alarms last, so that they hide no wrong rows."""
        self._bed.cluster.check_alive()
        self._read_events()
        with self._lock:
            self._bed.run.count("resynchronizations",
                                len(self._resynchronizations))
            self._stream.finish()
            if self._alarms:
                raise Failure(Verdict.FALSE_ALARM,
                              "\n".join(sorted(self._alarms)))

    def _approve_unseen_rename(self) -> None:
        """If a lost position hides a rename, Synod has to ask about it. In a
        bidirectional sync, the other sides' renames must answer that."""
        cluster, exemptions = self._bed.cluster, self._bed.exemptions
        if (exemptions.resynchronized and exemptions.migrated_tables
                and not self._bed.shape.is_bidirectional):
            for change in cluster.rows("schema", "pending"):
                if "cannot tell" in str(change):
                    cluster.attempt("schema", "approve", str(change["id"]))

    def _check_health(self) -> None:
        cluster = self._bed.cluster
        for sync in cluster.rows("sync", "list"):
            if (state := sync["state"]) != "running":
                raise NotYet(f"the rows are right, but {sync['name']} is "
                             f"{state}", state)
        status = cluster.attempt("status", "--exit-code", "-o", "table")
        if status.returncode:
            self._acknowledge_true_notices()
            raise NotYet(f"the rows are right, but health is not OK\n"
                         f"{status.stdout}", "unhealthy", Verdict.FALSE_ALARM)

    def _acknowledge_true_notices(self) -> None:
        """After a lost position, a stream cannot get the deletes of a table
        without a key, and Synod cannot know that its last writes replaced no
        uncaptured ones. Any other notice keeps the cluster unhealthy."""
        bed = self._bed
        if not bed.exemptions.resynchronized:
            return
        status = bed.cluster.attempt("status", "-o", "table").stdout
        problems = [line for line in status.splitlines()
                    if line.startswith("problem")]
        if problems and all(
                f"payment on {STREAM}:" in line and "has no key" in line
                or f"on {bed.sources[0].name}: writes may be missing" in line
                for line in problems):
            for sync in bed.cluster.rows("sync", "list"):
                bed.cluster.ctl("sync", "acknowledge", str(sync["name"]))
            bed.run.count("notices", len(problems))

    def _watch_side(self, side: Side) -> None:
        bed = self._bed
        checker = SnapshotChecker(side.name, bed.record)
        while True:
            bed.run.sleep(SNAPSHOT_INTERVAL_S)
            try:
                snapshot = side.read(self._atomic_tables)
            except SqlError:  # The server is down, or a table is locked.
                continue
            if bed.exemptions.resynchronized:
                return
            exempt = bed.exemptions.damaged_tables | bed.exemptions.held_tables
            checker.check([table for table in self._atomic_tables
                           if table.name not in exempt], snapshot,
                          bed.exemptions.rewinds[side.name])
            bed.n_snapshots[side.name] += 1
            bed.run.count("snapshots")

    def _watch_lake(self) -> None:
        bed = self._bed
        assert bed.lake
        for checker in itertools.cycle(
                TableChecker(LAKE, bed.record, table)
                for table in self._atomic_tables if table.name in LAKE_TABLES):
            bed.run.sleep(SNAPSHOT_INTERVAL_S)
            name = checker.table.name
            try:
                rows = bed.lake.read([checker.table])[name]
            except SqlError:  # The catalog is down.
                continue
            if bed.exemptions.resynchronized:
                return
            if name not in bed.exemptions.held_tables:
                checker.check(rows)
                bed.run.count("snapshots")

    def _watch_stream(self) -> None:
        while True:
            self._bed.run.sleep(POLL_S)
            self._read_stream()

    def _read_stream(self) -> None:
        assert self._bed.broker
        with self._lock:
            try:
                entries = self._bed.broker.read_stream(SYNC, self._last_entry)
            except OSError:  # The server is down.
                return
            for self._last_entry, message in entries:
                self._stream.consume(message)
        self._bed.run.count("messages", len(entries))

    def _stream_contents(self) -> dict[str, list[str]]:
        self._read_stream()
        with self._lock:
            return {table.name: [
                table.format(row)
                for row in self._stream.copy.rows[table.name].values()]
                for table in self._bed.replicated_tables()}

    def _watch_events(self) -> None:
        """The cluster does not keep all the events of a long run."""
        while True:
            self._bed.run.sleep(EVENTS_INTERVAL_S)
            self._read_events()
            self._approve_unseen_rename()

    def _read_events(self) -> None:
        events = self._bed.cluster.rows("events", "-n", "1000")
        with self._lock:
            self._alarms.update(false_alarms(events, self._bed.exemptions))
            self._resynchronizations.update(
                str(event) for event in events
                if event["type"] in RESYNCHRONIZATIONS)
