"""A replicated change does not silently replace a write that was never captured."""

import json
import subprocess

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from lost_position_test import StreamLink, drop_slot, notices_after_gap, purge_binlog

COLUMNS = "id int PRIMARY KEY, n int, of_a int, of_b int"


def write_unlogged(side, statements):
    side.sql(f"SET sql_log_bin = 0; {statements}; SET sql_log_bin = 1")


def write_without_triggers(side, statements):
    subprocess.run(side.client, input=f".dbconfig enable_trigger off\n{statements};",
                   text=True, check=True, stdout=subprocess.DEVNULL)


class GuardedWrites(Story):
    def start(self, a, b, *tables, where="", **options):
        """Leaves the rows 1 to 100 on both sides, and both captures known to work."""
        self.a, self.b = a, b
        for side in a, b:
            for table in "t", "ping":
                side.sql(f"CREATE TABLE {table} ({COLUMNS})")
            if side.options()["type"] == "postgresql":
                side.sql("ALTER TABLE t REPLICA IDENTITY FULL")
        a.sql("INSERT INTO t VALUES " + ", ".join(f"({i}, 0, 0, 0)" for i in range(1, 101)))
        self.cluster = Cluster(self)
        self.cluster.apply(f"""synod: 1
connections: {{ a: {a.connection(**options)}, b: {b.connection()} }}
syncs:
  s:
    between: [a, b]
    tables:
      - table: t
        conflicts: {{ fields: {{ n: {{ merge: add-deltas }} }} }}
        {where and f"where: {{ a: {where} }}"}
{"".join(f"      - {table}{chr(10)}" for table in ("ping", *tables))}""")
        self.wait_equal(lambda: b.value("SELECT count(*) FROM t"), "100", "the load")
        self.n_pings = 0
        self.settle()

    def ping(self, source, target):
        self.n_pings += 1
        source.sql(f"INSERT INTO ping VALUES ({self.n_pings}, 0, 0, 0)")
        wait_until(lambda: target.sql(f"SELECT 1 FROM ping WHERE id = {self.n_pings}"), "a ping")

    def settle(self):
        """Afterward the ledger has the echoes of everything that was written before."""
        for _ in range(4):
            self.ping(self.b, self.a)
            self.ping(self.a, self.b)

    def expect(self, key, row):
        for side in self.a, self.b:
            self.wait_equal(lambda side=side: [" ".join(values) for values in side.sql(
                f"SELECT n, of_a, of_b FROM t WHERE id = {key}")], [row], side.name)

    def journaled(self):
        """Returns the versions of `a` that the conflict journal keeps as overwritten."""
        journal = map(json.loads, self.cluster.run("conflict", "export").stdout.splitlines())
        return sorted(" ".join(map(str, (conflict["b"].get("row") or {}).values()))
                      for conflict in journal if conflict["kind"] == "gap")

    # -- a lost position --

    def start_with_link(self, a, **options):
        self.link = StreamLink(self.sandbox, a.server.port)
        self.start(a, Sqlite(self, "b"), port=self.link.port, **options)

    def overwrite_and_lose(self, lose_position, before_overwrite=lambda: None):
        self.link.swallows_stream = True
        self.a.sql("UPDATE t SET n = n + 1, of_a = 1 WHERE id IN (1, 2)")
        before_overwrite()
        self.b.sql("UPDATE t SET n = n + 100, of_b = 1 WHERE id <> 2")
        self.b.sql("DELETE FROM t WHERE id = 2")
        self.ping(self.b, self.a)
        self.cluster.kill("n1")
        lose_position(self.a)
        self.link.swallows_stream = False
        self.cluster.start("n1")
        notices = notices_after_gap(self.cluster)
        self.expect(1, "101 1 1")
        wait_until(lambda: "2 1 1 0" in self.journaled(), "the deleted row in the journal")
        self.assertEqual(notices, [])

    def test_a_write_survives_the_loss_of_its_binlog(self):
        self.start_with_link(Mariadb(self).database("a"))
        self.overwrite_and_lose(purge_binlog)

    def test_a_write_survives_the_loss_of_its_slot(self):
        def forget_writers():
            """PostgreSQL's connector remembers only 512 uncaptured transactions."""
            self.a.sql("SET statement_timeout = '2min'")
            for key in range(1000, 1600):
                self.b.sql(f"INSERT INTO ping VALUES ({key}, 0, 0, 0)")
                self.a.sql("DO $$ BEGIN WHILE NOT EXISTS"
                           f" (SELECT FROM ping WHERE id = {key}) LOOP"
                           " PERFORM pg_sleep(0.001); END LOOP; END $$")

        self.start_with_link(Postgres(self).database("a"))
        self.overwrite_and_lose(drop_slot, forget_writers)

    def test_rows_are_read_under_a_filter_expression(self):
        """The apply task evaluates the target's `where` for each row that it reads there."""
        self.start_with_link(Postgres(self).database("a"), where="math.abs(row.of_a) < 10")
        self.link.swallows_stream = True
        self.a.sql("UPDATE t SET of_a = 1 WHERE id = 1")
        self.b.sql("BEGIN; DELETE FROM t WHERE id = 1; UPDATE t SET of_b = 1 WHERE id = 2; COMMIT")
        self.expect(2, "0 0 1")

    def test_a_small_write_is_guarded_without_marks(self):
        """An idle task would send such a write speculatively."""
        self.start_with_link(Postgres(self).database("a"))
        self.cluster.kill("n1")
        table = self.a.value("SELECT attrelid::regclass FROM pg_attribute WHERE attname = 'mark'")
        self.a.sql(f"ALTER TABLE {table} DROP mark;"
                   "CREATE FUNCTION deny() RETURNS event_trigger LANGUAGE plpgsql AS"
                   " $$ BEGIN RAISE insufficient_privilege; END $$;"
                   "CREATE EVENT TRIGGER deny ON ddl_command_start WHEN TAG IN ('ALTER TABLE')"
                   " EXECUTE FUNCTION deny()")
        self.cluster.start("n1")
        self.settle()
        self.link.swallows_stream = True
        self.a.sql("UPDATE t SET n = n + 1, of_a = 1 WHERE id <= 5")
        for key in range(1, 6):
            self.b.sql(f"UPDATE t SET n = n + 100, of_b = 1 WHERE id = {key}")
            wait_until(lambda key=key: self.a.value(f"SELECT of_b FROM t WHERE id = {key}") == "1")
        self.cluster.kill("n1")
        drop_slot(self.a)
        self.link.swallows_stream = False
        self.cluster.start("n1")
        for key in range(1, 6):
            self.expect(key, "101 1 1")

    # -- writes that leave no trace --

    def check_untraced(self, a, b, write):
        self.start(a, b)
        write(a, "UPDATE t SET of_a = 7 WHERE id IN (1, 20); UPDATE t SET n = 100 WHERE id = 2;"
                 " INSERT INTO t VALUES (500, 0, 7, 0)")
        b.sql("UPDATE t SET of_b = 1 WHERE id = 1")
        self.expect(1, "0 0 1")
        b.sql("UPDATE t SET n = n + 100 WHERE id = 2")
        # The planner merges and reorders a transaction of this size.
        b.sql("BEGIN; " + "".join(f"UPDATE t SET of_b = of_b + 1 WHERE id = {key}; "
                                  for key in [*range(40, 10, -1), 20]) +
              "DELETE FROM t WHERE id = 20; INSERT INTO t VALUES (500, 0, 0, 1); COMMIT")
        self.expect(500, "0 0 1")
        self.settle()
        self.assertEqual(self.journaled(), ["1 0 7 0", "2 100 0 0", "20 0 7 0", "500 0 7 0"])

    def test_an_unlogged_write_is_journaled(self):
        self.check_untraced(Mariadb(self).database("a"), Postgres(self).database("b"),
                            write_unlogged)

    def test_a_change_from_sqlite_is_guarded(self):
        self.start(Mariadb(self).database("a"), Sqlite(self, "b"))
        write_unlogged(self.a, "UPDATE t SET of_a = 7 WHERE id = 1")
        self.b.sql("UPDATE t SET of_b = 1 WHERE id = 1; REPLACE INTO t VALUES (2, 0, 0, 1)")
        self.settle()
        self.assertEqual(self.journaled(), ["1 0 7 0"])

    def test_short_a_write_without_triggers_is_journaled(self):
        self.check_untraced(Sqlite(self, "a"), Postgres(self).database("b"),
                            write_without_triggers)

    # -- rows that differ for another reason --

    def test_side_effects_and_conflicts_are_not_taken_for_lost_writes(self):
        a, b = Mariadb(self).database("a"), Mariadb(self).database("b")
        for side in a, b:
            side.sql("CREATE TABLE stamped (id int PRIMARY KEY, v int, side varchar(9));"
                     "CREATE TRIGGER stamp BEFORE UPDATE ON stamped FOR EACH ROW"
                     f" SET NEW.side = '{side.name}';"
                     "CREATE TABLE parent (id int PRIMARY KEY);"
                     "CREATE TABLE child (id int PRIMARY KEY, v int, parent int,"
                     " FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE SET NULL)")
        self.start(a, b, "stamped", "parent", "child")
        b.sql("INSERT INTO stamped VALUES (1, 0, ''); INSERT INTO parent VALUES (1);"
              "INSERT INTO child VALUES (1, 0, 1)")
        for _ in range(2):
            self.settle()
            b.sql("UPDATE stamped SET v = v + 1")
        b.sql("BEGIN; DELETE FROM parent; UPDATE child SET v = 1; COMMIT")
        for turn in range(300):
            for side in a, b:
                side.sql(f"UPDATE t SET n = n + 1, of_{side.name} = {turn}"
                         f" WHERE id = {1 + turn % 30}")
        for side in a, b:
            self.wait_equal(lambda side=side: side.value("SELECT sum(n) FROM t"), "600", side.name)
        self.settle()
        self.assertEqual(self.journaled(), [])

    def check_notations(self, a, types):
        b = Postgres(self).database("b")
        for side, (real, document, moment) in (a, types), (b, ("float8", "jsonb", "timestamp")):
            side.sql("CREATE TABLE typed (id int PRIMARY KEY, v int, code char(5),"
                     f" price decimal(10, 2), ratio {real}, doc {document}, at {moment})")
        b.sql("ALTER TABLE typed REPLICA IDENTITY FULL")
        self.start(a, b, "typed")
        for key, side in enumerate((a, b)):
            side.sql(f"INSERT INTO typed VALUES ({key}, 0, 'ab', 1.5, 0.1,"
                     """ '{"z":1,   "a": [1.0]}', '2020-01-02 03:04:05.5')""")
        for side in b, a, b:
            self.settle()
            side.sql("UPDATE typed SET v = v + 1")
        self.settle()
        self.assertEqual(a.sql("SELECT v FROM typed"), [("3",), ("3",)])
        self.assertEqual(self.journaled(), [])

    def test_the_notations_of_mariadb_are_not_taken_for_lost_writes(self):
        self.check_notations(Mariadb(self).database("a"), ("double", "json", "datetime(6)"))

    def test_the_notations_of_sqlite_are_not_taken_for_lost_writes(self):
        self.check_notations(Sqlite(self, "a"), ("double", "json", "datetime"))


if __name__ == "__main__":
    main()
