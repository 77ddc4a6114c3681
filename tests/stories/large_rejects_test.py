"""A row that the target rejects costs its piece of a large transaction, not all of it."""

import signal

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

ROWS = 16_000  # With their padding, about 25 pieces.
EVERY = 1_600  # These rows are rejected: one in every second or third piece.
REJECTED = ROWS // EVERY
# A piece with a rejected row is written up to three times. Starting again for each would
# write every row more than six times.
WRITES_MAX = 3 * ROWS

ITEM = "CREATE TABLE item (id integer PRIMARY KEY, v integer {}, pad text)"
INSERT = f"""INSERT INTO item SELECT i, CASE WHEN i % {EVERY} = 0 THEN -1 ELSE 1 END,
                                      repeat(md5(i::text), 12) FROM generate_series(1, {ROWS}) i"""


class LargeRejects(Story):
    def create(self, *kinds, rule="CHECK (v >= 0)"):
        """Creates the source and a target of each kind."""
        server = Postgres(self)
        self.src = server.database("src")
        self.src.sql(ITEM.format("") + "; ALTER TABLE item REPLICA IDENTITY FULL")
        make = {"pg": server.database, "my": lambda name: Mariadb(self).database(name),
                "lite": lambda name: Sqlite(self, name)}
        self.targets = {kind: make[kind](kind) for kind in kinds}
        for db in self.targets.values():
            db.sql(ITEM.format(rule))
        if "pg" in kinds:
            self.targets["pg"].sql("ALTER TABLE item REPLICA IDENTITY FULL")
        if "lite" in kinds:
            # Unlike a counter in a table, total_changes() includes what was rolled back.
            self.targets["lite"].sql(f"""
                CREATE TABLE work (n integer);
                CREATE TRIGGER count_work AFTER INSERT ON item WHEN new.id = {ROWS - 1}
                BEGIN INSERT INTO work VALUES (total_changes()); END""")

    def start(self, two_way=False, settings="", tables="item", size=1):
        names = ", ".join(self.targets)
        sides = f"between: [src, {names}]" if two_way else f"from: src, to: [{names}]"
        self.cluster = Cluster(self, size)
        self.cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {db.name}: {db.connection()}\n"
                    for db in (self.src, *self.targets.values())) +
            f"syncs:\n  s: {{ {sides}, tables: [{tables}], reconcile: off, {settings} }}\n")
        self.src.sql("INSERT INTO item VALUES (0, 0, '')")
        self.wait_rows(0, 0)

    def count(self, db):
        return int(db.value("SELECT count(*) FROM item WHERE id > 0"))

    def wait_rows(self, count, total):
        """Waits for the transaction, of which no reader may see a part."""
        seen = set()

        def is_complete(db):
            seen.add(self.count(db))
            return db.sql("SELECT count(*), sum(v) FROM item") == [(str(count + 1), str(total))]

        wait_until(lambda: all([is_complete(db) for db in self.targets.values()]), "the rows")
        self.assertLessEqual(seen, {0, count})

    def finish(self):
        self.wait_rows(ROWS - REJECTED, ROWS - REJECTED)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), REJECTED * len(self.targets))

    def assert_writes(self, most=WRITES_MAX):
        """Counts the inserts in each target, including those that were rolled back."""
        self.cluster.kill("n1")
        for kind, db in self.targets.items():
            if kind == "pg":  # A session reports its statistics when it ends.
                self.wait_equal(lambda: db.value(
                    "SELECT count(*) FROM pg_stat_activity WHERE datname = 'pg'"
                    " AND backend_type = 'client backend'"), "1")
                writes = db.value("SELECT n_tup_ins FROM pg_stat_user_tables WHERE relname = 'item'")
            elif kind == "my":
                writes = db.sql("SHOW GLOBAL STATUS LIKE 'Handler_write'")[0][1]
            else:
                writes = db.value("SELECT max(n) FROM work")
            print(f"{kind}: {writes} writes for {ROWS} rows")
            self.assertIn(int(writes), range(ROWS - REJECTED - 1, most), kind)

    def reject_rows(self, two_way):
        self.create("pg", "my", "lite")
        self.start(two_way)
        self.src.sql(INSERT)
        self.finish()
        if two_way:  # No piece has come back as the target's own change.
            for i, db in enumerate(self.targets.values(), 1):
                db.sql(f"UPDATE item SET v = 5 WHERE id = {i}")
            self.wait_equal(lambda: self.src.value("SELECT count(*) FROM item WHERE v = 5"), "3")
            self.assertEqual(self.cluster.ctl("conflict", "list", "--all")["result"], [])
        self.assert_writes()

    def test_short_one_way(self):
        self.reject_rows(two_way=False)

    def test_bidirectional(self):
        self.reject_rows(two_way=True)

    def test_a_quality_rule_costs_no_write(self):
        self.create("pg", "my", "lite", rule="")
        self.start(settings="quality: [{ name: positive, check: 'row.v >= 0' }]")
        self.src.sql(INSERT)
        self.finish()
        self.assert_writes(ROWS + ROWS // 10)

    def test_later_pieces_wait_for_the_dead_letter_of_their_key(self):
        self.create("pg", "my", "lite")
        self.start()
        self.src.sql(f"BEGIN; {INSERT}; UPDATE item SET v = 2 WHERE id IN (1, {EVERY}); COMMIT")
        for db in self.targets.values():  # The update makes the row valid, so it is replayed.
            self.wait_equal(lambda: db.sql("SELECT id FROM item WHERE v = 2 ORDER BY id"),
                            [("1",), (str(EVERY),)])
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3 * (REJECTED - 1))

    def kill_between_pieces(self, two_way):
        self.create("pg", "my", "lite")
        self.start(two_way)
        self.src.sql(INSERT)
        for letters in 2, 9, 17, 26:
            wait_until(lambda: len(self.cluster.dead_letters()) >= letters, "the dead letters")
            self.cluster.kill("n1")
            for db in self.targets.values():
                self.assertIn(self.count(db), (0, ROWS - REJECTED))
            self.cluster.start("n1")
            self.cluster.wait_ready()
        self.finish()
        self.assertEqual(self.count(self.src), ROWS)

    def test_one_way_survives_kills(self):
        self.kill_between_pieces(two_way=False)

    def test_bidirectional_survives_kills(self):
        self.kill_between_pieces(two_way=True)

    def test_rows_without_a_key_are_written_once(self):
        self.create("pg", "my", "lite")
        for db in self.src, *self.targets.values():
            db.sql("CREATE TABLE line (n integer)")
        self.src.sql("ALTER TABLE line REPLICA IDENTITY FULL; INSERT INTO line VALUES (0)")
        self.start(tables="item, line")
        for db in self.targets.values():
            self.wait_equal(lambda: db.value("SELECT count(*) FROM line"), "1")
        self.src.sql("CREATE FUNCTION add_line() RETURNS trigger LANGUAGE plpgsql AS"
                     " 'BEGIN INSERT INTO line VALUES (new.id); RETURN new; END';"
                     "CREATE TRIGGER add_line BEFORE INSERT ON item FOR EACH ROW"
                     f" EXECUTE FUNCTION add_line(); {INSERT}")
        self.finish()
        for db in self.targets.values():
            self.assertEqual(db.sql("SELECT count(*), count(DISTINCT n) FROM line"),
                             [(str(ROWS + 1), str(ROWS + 1))])

    def test_a_trigger_that_ends_the_transaction_restarts_it(self):
        self.create("lite", rule="")
        self.targets["lite"].sql("CREATE TRIGGER refuse BEFORE INSERT ON item WHEN new.v < 0"
                                 " BEGIN SELECT RAISE(ROLLBACK, 'negative'); END")
        self.start()
        self.src.sql(INSERT)
        self.finish()

    def test_a_migration_is_not_blocked_by_the_earlier_pieces(self):
        self.create("pg")
        self.targets["pg"].sql("DROP TABLE item")  # The mirror creates it.
        self.src.sql("ALTER TABLE item ADD CHECK (v >= 0)")
        self.start(settings="schema: mirror")
        self.src.sql(f"BEGIN; ALTER TABLE item DROP CONSTRAINT item_v_check; {INSERT}; COMMIT")
        self.wait_rows(ROWS, ROWS - 2 * REJECTED)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_a_node_without_a_quorum_releases_its_locks(self):
        self.create("pg")
        pg = self.targets["pg"]
        pg.sql(f"""CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS
                   'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN new; END';
                   CREATE TRIGGER gate BEFORE INSERT ON item FOR EACH ROW
                   WHEN (new.id = {2 * EVERY}) EXECUTE FUNCTION pass_gate();
                   SELECT pg_advisory_lock(1)""")
        self.start(size=3)
        owner = self.cluster.owner("s/pg/apply")
        others = [p for name, p in self.cluster.processes.items() if name != owner]
        sessions = "SELECT count(*) FROM pg_stat_activity WHERE datname = 'pg' AND "
        self.src.sql(INSERT)
        self.wait_equal(lambda: pg.value(sessions + "wait_event = 'advisory'"), "1")
        try:
            for process in others:
                process.send_signal(signal.SIGSTOP)
            pg.sql("SELECT pg_advisory_unlock(1)")
            self.wait_equal(lambda: pg.value(sessions + "backend_xid IS NOT NULL"), "0")
            self.assertEqual(self.count(pg), 0)
        finally:
            for process in others:
                process.send_signal(signal.SIGCONT)
        self.finish()


if __name__ == "__main__":
    main()
