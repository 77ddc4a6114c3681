"""Rows that wait for their parent on two targets arrive on both."""

from harness import Cluster, Mariadb, Sqlite, Story, main, wait_until


class WaitingRows(Story):
    def check(self, shape):
        source = Mariadb(self).database("m")
        sides = source, Sqlite(self, "a"), Sqlite(self, "b")
        for side in sides:
            side.sql("CREATE TABLE orders (id integer PRIMARY KEY);"
                     "CREATE TABLE line (id integer PRIMARY KEY, o integer NOT NULL,"
                     " FOREIGN KEY (o) REFERENCES orders (id));"
                     "CREATE INDEX line_o ON line (o)")
        cluster = Cluster(self)
        cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {side.name}: {side.connection()}\n" for side in sides) +
            f"syncs:\n  s: {{ {shape}, tables: [orders, line], reconcile: off }}\n")
        cluster.ctl("sync", "wait", "s")  # The initial load would copy the order.

        # The order is not logged, so its lines wait until they are read again.
        source.sql("SET GLOBAL log_output = 'TABLE', GLOBAL general_log = 1;"
                   "SET sql_log_bin = 0; INSERT INTO orders VALUES (1);"
                   "SET sql_log_bin = 1; INSERT INTO line VALUES (4711, 1), (4712, 1)")
        wait_until(lambda: source.sql(
            "SELECT 1 FROM mysql.general_log WHERE thread_id <> CONNECTION_ID()"
            " AND argument LIKE '%SELECT%4711%' LIMIT 1, 1"), "a second look-up")
        source.sql("SET sql_log_bin = 0, foreign_key_checks = 0; DELETE FROM orders;"
                   "SET sql_log_bin = 1, foreign_key_checks = 1;"
                   "INSERT INTO orders VALUES (1)")

        for side in reversed(sides):
            self.wait_equal(lambda: side.sql("SELECT id FROM line ORDER BY id"),
                            [("4711",), ("4712",)], f"the lines on {side.name}")

    def test_short_one_way(self):
        self.check("from: m, to: [a, b]")

    def test_bidirectional(self):
        self.check("between: [m, a, b]")


if __name__ == "__main__":
    main()
