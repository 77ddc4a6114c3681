"""An initial load through the log reads and writes on several sessions. The target must end equal
although writers change the rows that are being read, and although the owner dies or freezes."""

import json
import random
import signal
import threading

from harness import SEED, Cluster, Mariadb, Postgres, Story, main, wait_until

N_ROWS = 90000
TABLE = "CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, v varchar(40))"
SESSIONS = {
    "postgresql": "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() "
                  "AND application_name LIKE 'synod%'",
    "mariadb": "SELECT count(*) FROM information_schema.processlist WHERE db = database()",
}


def kind(db):
    return db.options()["type"]


class Writer(threading.Thread):
    """Changes rows just ahead of the load, where chunks have been read but not yet logged."""

    def __init__(self, source):
        super().__init__()
        self.source, self.frontier, self.error = source, 0, None
        self.is_stopped = threading.Event()

    def run(self):
        rng = random.Random(SEED)
        try:
            while not self.is_stopped.wait(0.01):
                key = self.frontier + rng.randrange(-2000, 40000)
                rows = f"id BETWEEN {key} AND {key + 20}"
                self.source.sql(rng.choices(
                    [f"UPDATE t SET n = n + 1 WHERE {rows}", f"DELETE FROM t WHERE {rows}",
                     f"UPDATE t SET id = -id WHERE id = {abs(key) + 1}"], [60, 2, 1])[0])
        except Exception as error:  # The test's thread reports it.
            self.error = error


class ParallelLoad(Story):
    writer = None

    def start(self, source, target, size=1, rate=30000):
        self.source, self.target = source, target
        series = (f"seq_1_to_{N_ROWS}" if kind(source) == "mariadb"
                  else f"generate_series(1, {N_ROWS}) seq")
        source.sql(f"{TABLE}; INSERT INTO t SELECT seq, 0, md5(concat(seq)) FROM {series}")
        target.sql(TABLE)
        self.cluster = Cluster(self, size=size)
        self.peak = {source: 0, target: 0}
        return {"synod": 1,
                "connections": {"a": source.options(), "b": target.options()},
                "syncs": {"s": {"from": "a", "to": "b", "tables": ["t"], "reconcile": "off",
                                "initial": {"workers": 4, "rate": rate, "chunk": 500}}}}

    def start_writer(self, server):
        self.writer = Writer(server)
        self.writer.start()

    def tearDown(self):
        """A cleanup would run only after the writer's session has been closed."""
        if self.writer:
            self.stop_writer()
        super().tearDown()

    def stop_writer(self):
        self.writer.is_stopped.set()
        self.writer.join()
        self.assertIsNone(self.writer.error)

    def wait_loaded(self, n_rows):
        def has_rows():
            for db, most in self.peak.items():
                self.peak[db] = max(most, int(db.value(SESSIONS[kind(db)])))
            count = int(self.target.value("SELECT count(*) FROM t"))
            self.writer.frontier = count
            return count >= n_rows
        wait_until(has_rows, f"{n_rows} rows")

    def check_equal(self):
        self.wait_loaded(N_ROWS * 9 // 10)
        self.stop_writer()
        totals = "SELECT count(*), sum(id), sum(n) FROM t"
        self.wait_equal(lambda: self.target.sql(totals), self.source.sql(totals), "all rows")
        rows = "SELECT id, n, v FROM t ORDER BY id"
        self.assertTrue(self.target.sql(rows) == self.source.sql(rows), "the rows differ")
        self.assertEqual(self.cluster.dead_letters(), [])
        for db, most in self.peak.items():
            self.assertGreaterEqual(most, 5, f"sessions of {db.name}")

    def load(self, source, target, fault=None):
        definition = self.start(source, target, size=3 if fault else 1)
        self.start_writer(source)
        self.cluster.apply(json.dumps(definition), wait=False)
        if fault:
            self.wait_loaded(N_ROWS // 3)
            fault(self.cluster.owner("s/b/apply"))
        self.check_equal()

    def kill(self, name):
        self.cluster.kill(name)

    def freeze(self, name):
        """The former owner resumes after its successor has written."""
        process = self.cluster.processes.pop(name)
        process.send_signal(signal.SIGSTOP)
        try:
            self.wait_loaded(N_ROWS * 2 // 3)
        finally:
            process.send_signal(signal.SIGCONT)
            self.cluster.processes[name] = process

    def test_short_mariadb_to_postgres(self):
        self.load(Mariadb(self).database("a"), Postgres(self).database("b"))

    def test_short_postgres_to_mariadb(self):
        self.load(Postgres(self).database("a"), Mariadb(self).database("b"))

    def test_killed_owner_with_postgres(self):
        self.load(Mariadb(self).database("a"), Postgres(self).database("b"), self.kill)

    def test_killed_owner_with_mariadb(self):
        self.load(Postgres(self).database("a"), Mariadb(self).database("b"), self.kill)

    def test_frozen_owner_with_postgres(self):
        self.load(Mariadb(self).database("a"), Postgres(self).database("b"), self.freeze)

    def test_frozen_owner_with_mariadb(self):
        server = Mariadb(self)
        self.load(server.database("a"), server.database("b"), self.freeze)

    def check_sessions_make_no_edits(self, source, target):
        """A cutover compares all rows again only after a write of another client."""
        def count_sessions():
            return int(target.value(SESSIONS[kind(target)]))

        definition = self.start(source, target)
        self.cluster.apply(json.dumps(definition), wait=False)
        wait_until(lambda: count_sessions() >= 5, "the sessions of the load")
        self.wait_equal(lambda: int(target.value("SELECT count(*) FROM t")), N_ROWS)
        wait_until(lambda: count_sessions() < 4, "the end of those sessions")
        self.cluster.ctl("verify", "run", "s")
        done = self.cluster.run("sync", "cutover", "s", cwd=self.dir)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("comparing all rows", done.stderr)

        target.sql("UPDATE t SET n = 1 WHERE id = 2")
        self.assertIn("comparing all rows",
                      self.cluster.run("sync", "cutover", "s", cwd=self.dir).stderr)

    def test_the_sessions_make_no_edits_in_postgres(self):
        self.check_sessions_make_no_edits(Mariadb(self).database("a"), Postgres(self).database("b"))

    def test_the_sessions_make_no_edits_in_mariadb(self):
        self.check_sessions_make_no_edits(Postgres(self).database("a"), Mariadb(self).database("b"))

    def test_a_rejected_row_costs_only_itself(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        definition = self.start(source, target, rate=1000000)
        target.sql("ALTER TABLE t ADD CHECK (id NOT IN (60000, 80000))")
        self.cluster.apply(json.dumps(definition), wait=False)
        self.wait_equal(lambda: target.value("SELECT count(*) FROM t"), str(N_ROWS - 2))
        self.assertEqual(len(self.cluster.dead_letters()), 2)


if __name__ == "__main__":
    main()
