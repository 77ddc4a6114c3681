"""A sync into Iceberg, a shop that writes to its source, and a proxy that can
stop a commit."""

import atexit
import contextlib
import functools
import itertools
import json
import random
import threading
from concurrent.futures import ThreadPoolExecutor

from .api import Proxy, Response
from .cluster import Cluster
from .databases import Postgres
from .iceberg import Lake, engine
from .story import DEADLINE_S, SEED, Story, wait_until

APPLY_TASK = "s/lake/apply"


@functools.cache
def _shared_postgres():
    story = Story()
    story.setUp()
    atexit.register(story.doCleanups)
    return Postgres(story, max_replication_slots=60)


class IcebergStory(Story):
    """The sync `s` goes from self.src, by default PostgreSQL, to self.lake."""

    def setUp(self):
        super().setUp()
        self.lake = Lake(self)
        self.src = _shared_postgres().database(self.lake.namespace)
        self.cluster = None
        # CI installs only PyIceberg.
        is_short = self._testMethodName.startswith("test_short")
        self.readers = ["pyiceberg", *(() if is_short else ("spark", "chdb"))]

    def definition(self, tables="all", sync=None, **options):
        return json.dumps({
            "synod": 1,
            "connections": {
                "src": self.src.options(),
                "lake": json.loads(self.lake.connection(
                    self.cluster, **{"every": "300ms", **options}))},
            "syncs": {"s": {"from": "src", "to": "lake", "tables": tables,
                            **(sync or {})}}})

    def start(self, *args, **options):
        """Applies definition(), and starts a node unless there is a cluster."""
        self.cluster = self.cluster or Cluster(self)
        self.cluster.apply(self.definition(*args, **options))

    def wait_tables(self, *tables):
        self.lake.wait_equal(self.src, *tables)

    def write(self, statements, *tables):
        """Commits one transaction, and waits until the tables have it."""
        self.src.sql(f"BEGIN; {statements}; COMMIT")
        self.wait_tables(*tables)

    def assert_all_read(self, *tables):
        """Waits until every engine reads the source's rows."""
        self.wait_tables(*tables)
        for reader, table in itertools.product(self.readers, tables):
            self.lake.assert_equal(self.src, table, reader)

    def assert_healthy(self):
        self.assertEqual(self.cluster.dead_letters(), [])
        self.wait_equal(self.problems, "", "the cluster to be healthy")

    def problems(self):
        """Returns the output of `status` unless the cluster is healthy."""
        done = self.cluster.run("status", "--exit-code")
        return done.stdout + done.stderr if done.returncode else ""

    def spark(self, statement):
        """Runs a statement in which {} stands for the namespace."""
        return engine("spark").call("sql", statement.format(self.lake.namespace))

    def edit_with_spark(self, statement):
        """Like spark(), but repeats an edit that loses to a commit of Synod's."""
        wait_until(lambda: self.spark(statement) or True, "the edit")


class Shop:
    """Tables with foreign keys, a composite key, large values and no key."""

    TABLES = ("customer", "orders", "line", "payment")
    N_CUSTOMERS, N_WRITERS, KEY_RANGE = 10, 2, 10**6

    def __init__(self, db):
        self.db = db
        self.n_commits = 0
        kind = db.options()["type"]
        self._begin = "BEGIN IMMEDIATE" if kind == "sqlite" else "BEGIN"
        moment = "timestamptz" if kind == "postgresql" else "datetime(6)"
        db.sql(f"""
            CREATE TABLE customer (id bigint PRIMARY KEY, name varchar(40), bio text);
            CREATE TABLE orders (id bigint PRIMARY KEY, customer bigint NOT NULL,
                total decimal(12, 2), created_at {moment},
                FOREIGN KEY (customer) REFERENCES customer (id));
            CREATE TABLE line (order_id bigint, n int, qty int, PRIMARY KEY (order_id, n),
                FOREIGN KEY (order_id) REFERENCES orders (id));
            CREATE TABLE payment (order_id bigint, amount int)""")
        if kind == "postgresql":
            db.sql("ALTER TABLE payment REPLICA IDENTITY FULL")
        self._writers = [self._transactions(n) for n in range(self.N_WRITERS)]
        for writer in self._writers * 12:
            self._commit(writer)

    def _commit(self, writer):
        self.db.sql(f"{self._begin}; {next(writer)}; COMMIT")
        self.n_commits += 1

    def _transactions(self, number):
        """Each writer has its own rows, so that none can fail."""
        rng = random.Random(f"{SEED} {number}")
        keys = itertools.count(number * self.KEY_RANGE)
        customers, orders = [next(keys) for _ in range(self.N_CUSTOMERS)], []

        def moment():
            return f"'2024-03-{rng.randint(10, 13)} 23:59:59.{rng.randrange(10**6):06}'"

        yield "INSERT INTO customer VALUES " + ", ".join(
            f"({key}, 'é{key}', '{rng.randbytes(3000).hex()}')" for key in customers)
        while True:
            action = rng.randrange(8) if len(orders) > 3 else 0
            n, customer = rng.randrange(10**6), rng.choice(customers)
            if action < 3:
                orders.append(key := next(keys))
                yield (f"INSERT INTO orders VALUES ({key}, {customer}, {n}.25, {moment()});"
                       f"INSERT INTO line VALUES ({key}, 0, {n}), ({key}, 1, NULL);"
                       f"INSERT INTO payment VALUES ({key}, {n}), ({key}, {n})")
                continue
            key = rng.choice(orders)
            if action == 3:
                yield f"UPDATE customer SET name = 'é{n}' WHERE id = {customer}"
            elif action == 4:
                yield (f"UPDATE orders SET total = -{n}.75, created_at = {moment()} "
                       f"WHERE id = {key};"
                       f"UPDATE payment SET amount = {n} WHERE order_id = {key}")
            elif action == 5:
                yield f"UPDATE line SET n = n + 2, qty = {n} WHERE order_id = {key}"
            elif action == 6:
                yield (f"DELETE FROM line WHERE order_id = {key};"
                       f"INSERT INTO line VALUES ({key}, 0, {n})")
            else:
                orders.remove(key)
                yield (f"DELETE FROM line WHERE order_id = {key};"
                       f"DELETE FROM orders WHERE id = {key};"
                       f"DELETE FROM payment WHERE order_id = {key}")

    @contextlib.contextmanager
    def writing(self):
        def write(writer):
            while not stop.wait(0.05):
                with lock:
                    self._commit(writer)

        stop = threading.Event()
        # In MariaDB, scans of the table without a key could deadlock.
        is_serial = self.db.options()["type"] == "mariadb"
        lock = threading.Lock() if is_serial else contextlib.nullcontext()
        with ThreadPoolExecutor() as pool:
            jobs = [pool.submit(write, writer) for writer in self._writers]
            try:
                yield
            finally:
                stop.set()
        for job in jobs:
            job.result()

    def wait_commits(self, count):
        goal = self.n_commits + count
        wait_until(lambda: self.n_commits >= goal, "the writers")


class Stop:
    """A commit that a Gate holds."""

    def __init__(self, table, is_after):
        self.table, self.is_after = table, is_after
        self.reached, self.ended, self.finished = (threading.Event() for _ in range(3))
        self.is_dropped, self.status = False, None

    def wait(self):
        assert self.reached.wait(DEADLINE_S), f"no commit to {self.table} arrived"

    def drop(self):
        """Answers with an error. A request that was not forwarded never is."""
        self.is_dropped = True
        self.ended.set()

    def release(self):
        """Returns the status of the catalog's response."""
        self.ended.set()
        assert self.finished.wait(DEADLINE_S), "the catalog does not answer"
        return self.status


class Gate(Proxy):
    """A proxy before the catalog."""

    def __init__(self, story):
        self._stops = []
        super().__init__(story, story.lake.catalog.port, "catalog")
        self._story = story

    def stop(self, table, after=False):
        """Holds the next commit to a table, before or after it takes effect."""
        stop = Stop(table, after)
        self._story.addCleanup(stop.drop)
        with self.lock:
            self._stops.append(stop)
        return stop

    def _take_stop(self, request):
        with self.lock:
            for stop in self._stops:
                has_rows = b"add-snapshot" in request.body
                if (request.method == "POST" and request.path.endswith(f"/tables/{stop.table}")
                        and (has_rows or stop.table == "synod_checkpoints")):
                    self._stops.remove(stop)
                    return stop
        return None

    def handle(self, request):
        stop = self._take_stop(request)
        if not stop:
            return super().handle(request)
        response = super().handle(request) if stop.is_after else None
        stop.reached.set()
        stop.ended.wait()
        if stop.is_dropped:
            return Response(504)
        response = response or super().handle(request)
        stop.status = response.status
        stop.finished.set()
        return response
