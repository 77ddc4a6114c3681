"""Rejected rows, existing rows, cascades and swaps cost no round trip each."""

from harness import Cluster, Mariadb, Postgres, Story, main
from soak.lab.link import Link

ROWS = 6000
TABLES = """
    CREATE TABLE account (id integer PRIMARY KEY, number integer UNIQUE);
    CREATE TABLE payment (id integer PRIMARY KEY, account integer NOT NULL,
                          FOREIGN KEY (account) REFERENCES account (id))"""
COUNTS = "SELECT (SELECT count(*) FROM account), (SELECT count(*) FROM payment)"
SWAP = "UPDATE account SET number = number # 1 WHERE id IN (2 * i, 2 * i + 1)"
SUMS = "SELECT sum(number), sum(id * number) FROM account"


class CountingLink(Link):
    """Counts how often a server replies after its client has sent."""

    def __init__(self, story, port):
        self.round_trips, self._port, self._has_request = 0, port, set()
        super().__init__(story.sandbox, port)

    def intercept(self, data, source, target):
        if source.getpeername()[1] != self._port:
            self._has_request.add(source)
        elif target in self._has_request:
            self._has_request.remove(target)
            self.round_trips += 1
        return data


class RoundTrips(Story):
    def open(self, kind, tables=TABLES):
        self.src = Postgres(self).database("src")
        server = kind(self)
        self.dst, self.link = server.database("dst"), CountingLink(self, server.port)
        for side in self.src, self.dst:
            side.sql(tables)
        self.cluster = Cluster(self)

    def start(self, sides):
        self.cluster.apply(
            f"synod: 1\nconnections:\n  src: {self.src.connection()}\n"
            f"  dst: {self.dst.connection(port=self.link.port)}\nsyncs:\n"
            f"  s: {{ {sides}, reconcile: off, tables: [account, payment] }}\n")

    def expect_counts(self, accounts, payments):
        self.wait_equal(lambda: list(map(int, self.dst.sql(COUNTS)[0])),
                        [accounts, payments])

    def reject_rows(self, kind):
        self.open(kind)
        self.src.sql("INSERT INTO account VALUES (0, 0)")
        self.start("from: src, to: dst")
        self.expect_counts(1, 0)
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.dst.sql("INSERT INTO account VALUES (-1, 700), (-2, 2500)")
        self.src.sql(f"""DO $$ BEGIN SET synchronous_commit = off;
            FOR i IN 1 .. {ROWS // 2} LOOP
                INSERT INTO account VALUES (i, i);
                INSERT INTO payment VALUES (i, i);
                COMMIT;
            END LOOP; END $$""")
        self.link.round_trips = 0
        self.cluster.ctl("sync", "resume", "s")
        self.expect_counts(ROWS // 2 + 1, ROWS // 2 - 2)
        self.assertLess(self.link.round_trips, ROWS // 4)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 4)

    def test_rejected_rows_in_postgres(self):
        self.reject_rows(Postgres)

    def test_rejected_rows_in_mariadb(self):
        self.reject_rows(Mariadb)

    def drain(self, n, transaction, query):
        """Runs it for each i up to n during a pause, and returns the round trips after it."""
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.src.sql(f"""DO $$ BEGIN SET synchronous_commit = off;
            FOR i IN 1 .. {n} LOOP {transaction}; COMMIT; END LOOP; END $$""")
        self.link.round_trips = 0
        self.cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: self.dst.sql(query), self.src.sql(query))
        return self.link.round_trips

    def delete_parents(self, kind):
        self.open(kind, TABLES.replace("account (id)", "account (id) ON DELETE CASCADE"))
        for table in "account", "payment":
            self.src.sql(f"INSERT INTO {table} SELECT i, i FROM generate_series(0, 1000) i")
        self.start("between: [src, dst]")
        self.expect_counts(1001, 1001)
        self.assertLess(self.drain(1000, "DELETE FROM account WHERE id = i", COUNTS), 700)

    def test_cascades_in_postgres(self):
        self.delete_parents(Postgres)

    def test_cascades_in_mariadb(self):
        self.delete_parents(Mariadb)

    def open_swaps(self, kind):
        self.open(kind)
        self.src.sql("ALTER TABLE account DROP CONSTRAINT account_number_key, "
                     "ADD UNIQUE (number) DEFERRABLE;"
                     "INSERT INTO account SELECT i, i FROM generate_series(2, 2001) i")
        self.start("from: src, to: dst")
        self.expect_counts(2000, 0)

    def test_swaps_in_mariadb(self):
        self.open_swaps(Mariadb)
        self.dst.sql("CREATE TABLE own (number integer, FOREIGN KEY (number) REFERENCES "
                     "account (number) ON UPDATE CASCADE);"
                     "INSERT INTO own VALUES (2), (3), (200), (201)")
        self.assertLess(self.drain(1000, SWAP, SUMS), 1000)
        # A single swap is released row by row.
        self.drain(1, SWAP, SUMS)
        self.assertEqual(self.dst.sql("SELECT sum(number) FROM own"), [("406",)])
        self.assertNotIn("dead_letter", self.cluster.logs())

    def test_swaps_in_postgres(self):
        self.open_swaps(Postgres)
        self.assertLess(self.drain(1000, SWAP, SUMS), 1000)
        self.assertNotIn("dead_letter", self.cluster.logs())

    def test_load_over_equal_rows(self):
        self.open(Postgres)
        for side in self.src, self.dst:
            side.sql(f"INSERT INTO account SELECT i, i FROM generate_series(1, {ROWS}) i")
        self.src.sql("INSERT INTO payment VALUES (1, 1)")
        self.start("between: [src, dst]")
        self.expect_counts(ROWS, 1)
        self.assertLess(self.link.round_trips, ROWS // 4)


if __name__ == "__main__":
    main()
