"""A backlog that is sent ahead of its confirmations arrives whole, and only once."""

from harness import Cluster, Postgres, Story, main, wait_until

TRANSACTIONS, ACCOUNTS, TAKEN, TAGS = 20000, 50, 12345, 20
TABLES = """
    CREATE TABLE account (id integer PRIMARY KEY, balance integer NOT NULL);
    CREATE TABLE receipt (id integer PRIMARY KEY, number integer UNIQUE,
                          account integer REFERENCES account);
    CREATE TABLE job (id integer PRIMARY KEY);
    CREATE TABLE tag (id integer PRIMARY KEY);
    CREATE TABLE entry (receipt integer, amount integer);
    ALTER TABLE entry REPLICA IDENTITY FULL"""
BACKLOG = f"""
    DO $$ BEGIN SET synchronous_commit = off; FOR i IN 1 .. {TRANSACTIONS} LOOP
        INSERT INTO receipt VALUES (i, i, i % {ACCOUNTS});
        INSERT INTO entry VALUES (i, 1);
        UPDATE account SET balance = balance + 1 WHERE id = i % {ACCOUNTS};
        IF i % 7000 = 0 THEN  -- A row that returns needs a look at the catalog.
            DELETE FROM receipt WHERE id = i - 1;
            UPDATE receipt SET account = 0 WHERE id IN (i - 2, i - 3);
            INSERT INTO receipt VALUES (i - 1, i - 1, 0);
        END IF;
        IF i % 200 = 0 THEN  -- A queue has runs of deletes.
            DELETE FROM job WHERE id < i - 200;
            INSERT INTO job SELECT generate_series(i, i + 19);
        END IF;
        IF i = 9000 THEN
            DELETE FROM tag;
        ELSIF i = 12000 THEN
            INSERT INTO tag SELECT generate_series(1, {TAGS});
        END IF;
        COMMIT;
    END LOOP; END $$"""
# entry has no key, so a repeated transaction would show in its count.
TOTALS = "SELECT (SELECT count(*) FROM entry), (SELECT sum(balance) FROM account)"
JOBS = "SELECT id FROM job ORDER BY id"


class Pipeline(Story):
    def setUp(self):
        super().setUp()
        server = Postgres(self)
        self.src, self.dst = server.database("src"), server.database("dst")
        for side in self.src, self.dst:
            side.sql(TABLES)
        self.src.sql(f"INSERT INTO account SELECT generate_series(0, {ACCOUNTS - 1}), 0")
        self.src.sql(f"INSERT INTO tag SELECT generate_series(1, {TAGS})")
        self.cluster = Cluster(self)
        self.cluster.apply(f"synod: 1\nconnections:\n  src: {self.src.connection()}\n"
                           f"  dst: {self.dst.connection(apply_sessions=1)}\nsyncs:\n"
                           "  s: { from: src, to: dst, reconcile: off,"
                           " tables: [account, receipt, job, tag, entry] }\n")
        self.wait_equal(lambda: self.dst.value("SELECT count(*) FROM account"), str(ACCOUNTS))
        self.wait_equal(lambda: self.dst.value("SELECT count(*) FROM tag"), str(TAGS))
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.src.sql(BACKLOG)

    def wait_for(self, count):
        def has_arrived():
            entries, balance = map(int, self.dst.sql(TOTALS)[0])
            self.assertEqual(entries, balance, "a reader saw part of a transaction")
            return entries >= count
        wait_until(has_arrived, f"{count} transactions")

    def assert_complete(self, receipts):
        self.wait_for(TRANSACTIONS)
        self.assertEqual(self.dst.sql(TOTALS), self.src.sql(TOTALS))
        self.assertEqual(self.dst.sql(JOBS), self.src.sql(JOBS))
        self.assertEqual(self.dst.value("SELECT count(*) FROM receipt WHERE id > 0"), str(receipts))

    def test_short_a_rejected_row_costs_no_other(self):
        self.dst.sql(f"INSERT INTO receipt VALUES (-1, {TAKEN}, 0)")
        self.cluster.ctl("sync", "resume", "s")
        self.assert_complete(TRANSACTIONS - 1)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1, "one dead letter")

    def test_short_an_emptied_table_waits_for_its_refill(self):
        self.dst.sql("CREATE TABLE note (tag integer REFERENCES tag ON DELETE CASCADE);"
                     "INSERT INTO note SELECT id FROM tag")
        self.cluster.ctl("sync", "resume", "s")
        self.assert_complete(TRANSACTIONS)
        self.assertEqual(self.dst.value("SELECT count(*) FROM note"), str(TAGS))

    def test_short_a_kill_repeats_nothing(self):
        self.cluster.ctl("sync", "resume", "s")
        for count in TRANSACTIONS // 5, TRANSACTIONS // 2:
            self.wait_for(count)
            self.cluster.restart_owner("s/dst/apply")
        self.assert_complete(TRANSACTIONS)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_short_a_lost_session_repeats_nothing(self):
        self.cluster.ctl("sync", "resume", "s")
        self.wait_for(TRANSACTIONS // 4)
        self.dst.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                     "WHERE datname = 'dst' AND application_name LIKE 'synod:%'")
        self.assert_complete(TRANSACTIONS)


if __name__ == "__main__":
    main()
