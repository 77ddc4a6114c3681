"""A property of `schema: mirror` for random schemas, migrations and rows: after each deploy, the
servers' own dumps are equal and nothing needs a person.

SYNOD_SEEDS sets the number of consecutive seeds from SYNOD_SEED, and SYNOD_JOBS how many run at
once. SYNOD_BIDIRECTIONAL=1 selects a bidirectional mirror. A seed repeats the statements, but not
their timing."""

import difflib
import os
import re
import sys
import time
import traceback
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from harness import Mariadb, Postgres, SqlError, Story, main, wait_until
from harness.story import DEADLINE_S, SEED
from mirror_test import DROPS, ONE_WAY, TWO_WAY, SchemaStory, dump_rows, dump_schema, is_postgres
from random_migrations.generator import Generator

N_SEEDS = int(os.environ.get("SYNOD_SEEDS", 5))
N_JOBS = int(os.environ.get("SYNOD_JOBS", 2))
IS_BIDIRECTIONAL = os.environ.get("SYNOD_BIDIRECTIONAL") == "1"
MIN_PAUSE_S, MAX_PAUSE_S = 0.25, 2
MAX_LINES = 40


def shorten(lines):
    rest = [f"({len(lines) - MAX_LINES} more lines)"] * (len(lines) > MAX_LINES)
    return "\n".join([line[:200] for line in lines[:MAX_LINES]] + rest)


def count_rows(db):
    return Counter(f"{table} {row}" for table, rows in dump_rows(db).items() for row in rows)


class Trial(SchemaStory):
    """One seed, with its own node and its own pair of databases on shared servers."""

    def __init__(self, seed, source, target):
        super().__init__()
        self.setUp()
        self.cluster, self.stage = None, "the load"
        self.a, self.b = self.database(source, f"a_{seed}_"), self.database(target, f"b_{seed}_")
        self.generator = Generator(self.a, seed, needs_keys=IS_BIDIRECTIONAL)

    def database(self, server, name):
        db = server.database(name)
        self.addCleanup(self.drop_database, db)
        return db

    def drop_database(self, db):
        db.disconnect()
        admin = db.server.admin
        if not is_postgres(db):
            admin.sql(f"DROP DATABASE {db.name}")
            return
        # The server has only a few slots and origins, and they are busy until their sessions end.
        wait_until(lambda: not admin.sql(f"DROP DATABASE {db.name} WITH (FORCE)"),
                   "the slot to be free")
        admin.sql("SELECT pg_replication_origin_drop(roname) FROM pg_replication_origin "
                  f"WHERE strpos(roname, '{db.name}') > 0")

    def define(self, shape, **options):
        """Slots and origins are named after connections, so these names differ between seeds."""
        a, b = self.a.name, self.b.name
        shape = re.sub(r"\b[ab]\b", lambda found: a if found[0] == "a" else b, shape)
        return (f"synod: 1\nconnections:\n  {a}: {self.a.connection(**options)}\n"
                f"  {b}: {self.b.connection(**options)}\nsyncs:\n  s: {{ {shape}, tables: all }}\n")

    def compare_rows(self):
        source, target = count_rows(self.a), count_rows(self.b)
        return ([f"-{row}" for row in (source - target).elements()]
                + [f"+{row}" for row in (target - source).elements()])

    def compare_schemas(self):
        return list(difflib.unified_diff(dump_schema(self.a), dump_schema(self.b), "source", "target",
                                         n=2, lineterm=""))

    def check_health(self):
        health = self.cluster.ctl("status")["summary"]["health"]
        return [health] * (health != "OK")

    def faults(self):
        """Yields each fault with its details. The dumps cost the most, so they come last."""
        for fault, check in {"rows differ": self.compare_rows, "health is not OK": self.check_health,
                             "dead letters": lambda: self.cluster.ctl("dlq", "list")["result"],
                             "pending changes": self.pending,
                             "schemas differ": self.compare_schemas}.items():
            try:
                details = check()
            except AssertionError as error:  # A table can vanish while it is read.
                details = [f"cannot check: {error}"]
            if details:
                yield fault, shorten(list(map(str, details)))

    def expect_mirror(self):
        deadline, pause = time.monotonic() + DEADLINE_S, MIN_PAUSE_S
        while any(self.faults()):
            for name, process in self.cluster.processes.items():
                assert process.poll() is None, f"{name} exited with {process.returncode}"
            if time.monotonic() > deadline:
                faults = dict(self.faults())
                assert not faults, "\n".join(
                    [", ".join(faults), *(f"-- {fault}\n{text}" for fault, text in faults.items())])
                return
            time.sleep(pause)
            pause = min(1.3 * pause, MAX_PAUSE_S)

    def play(self):
        generator = self.generator
        generator.create_schema()
        generator.script.append("-- The sync starts.")
        self.start((TWO_WAY if IS_BIDIRECTIONAL else ONE_WAY) + DROPS)
        self.expect_mirror()
        for version in range(1, generator.random.randint(2, 3) + 1):
            is_stopped = generator.chance(0.3)
            self.stage = f"deploy {version}" + " with the node stopped" * is_stopped
            generator.script.append(f"-- This is {self.stage}.")
            if is_stopped:
                self.cluster.kill("n1")
            generator.deploy(version)
            if is_stopped:
                self.cluster.start("n1")
                self.cluster.wait_ready()
            self.expect_mirror()

    def describe(self):
        parts = ["-- script", *self.generator.script, *(reporter() for reporter in self.reporters)]
        if self.cluster:
            try:
                parts += ["-- schema notes", self.notes()]
            except AssertionError as error:
                parts.append(f"cannot read the schema notes: {error}")
            parts += ["-- log", *self.cluster.logs().splitlines()[-MAX_LINES:]]
        return "\n".join(parts)


def try_seed(seed, source, target):
    """Returns a line that describes the failure, or None."""
    started, trial = time.monotonic(), Trial(seed, source, target)
    title = f"{source.TYPE} SYNOD_SEED={seed}"
    try:
        trial.play()
        sys.stderr.write(f"== {title} passed in {time.monotonic() - started:.0f} s\n")
        return None
    except Exception as error:  # The remaining seeds run whatever has happened to this one.
        is_expected = isinstance(error, AssertionError) and not isinstance(error, SqlError)
        text = f"{title} failed in {trial.stage}: {error if is_expected else traceback.format_exc()}"
        sys.stderr.write(f"== {text}\n{trial.describe()}\n")
        return text.splitlines()[0][:200]
    finally:
        trial.doCleanups()


class RandomMigrations(Story):
    def check(self, source, target, seeds):
        print(file=sys.stderr)  # This ends the line with the name of the case.
        pool = ThreadPoolExecutor(N_JOBS)
        self.addCleanup(pool.shutdown, cancel_futures=True)
        failures = list(filter(None, pool.map(lambda seed: try_seed(seed, source, target), seeds)))
        if failures:
            self.fail("\n".join([f"{len(failures)} of {len(seeds)} seeds failed", *failures]))

    def check_postgres(self, seeds):
        # A vacuum would change the order in which a new counter numbers the rows.
        server = Postgres(self, autovacuum="off", max_connections=50 + 30 * N_JOBS,
                          max_replication_slots=10 + 4 * N_JOBS, max_wal_senders=10 + 4 * N_JOBS)
        self.check(server, server, seeds)

    def check_mariadb(self, seeds):
        # The key range of a bidirectional side is a setting of its server.
        servers = [Mariadb(self, sync_binlog=0, innodb_flush_log_at_trx_commit=0)
                   for _ in range(1 + IS_BIDIRECTIONAL)]
        self.check(servers[0], servers[-1], seeds)

    def test_short_postgres(self):
        self.check_postgres([4])

    def test_short_mariadb(self):
        self.check_mariadb([11])

    def test_seeds_that_have_failed(self):
        self.check_postgres([204, 220, 224, 3174, 3310])
        self.check_mariadb([208, 3253, 3365])

    def test_postgres(self):
        self.check_postgres(range(SEED, SEED + N_SEEDS))

    def test_mariadb(self):
        self.check_mariadb(range(SEED, SEED + N_SEEDS))


if __name__ == "__main__":
    main()
