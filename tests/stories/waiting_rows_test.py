"""Changes that wait for related rows in the dead-letter queue reach every target."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until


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

    def test_short_a_parent_stays_deleted_while_the_delete_of_its_child_is_queued(self):
        server = Postgres(self)
        sides = a, b = server.database("a"), server.database("b")
        for side in sides:
            side.sql("CREATE TABLE shop (id int PRIMARY KEY, n int);"
                     "CREATE TABLE orders (id int PRIMARY KEY, shop int REFERENCES shop);"
                     "CREATE TABLE line (id int PRIMARY KEY, o int REFERENCES orders, n int);"
                     "INSERT INTO shop VALUES (1); INSERT INTO orders VALUES (1, 1);"
                     "INSERT INTO line VALUES (1, 1)")
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
                      "syncs:\n  s: { between: [a, b], tables: [shop, orders, line] }\n")
        cluster.ctl("sync", "wait", "s")
        b.sql("ALTER TABLE shop ADD CHECK (n < 9); ALTER TABLE line ADD CHECK (n < 9)")
        a.sql("UPDATE shop SET n = 9; UPDATE line SET n = 9")
        self.wait_equal(lambda: len(cluster.dead_letters()), 2)

        # The deletes of the line and the shop are queued, and replayed at once. The line has
        # blocked the delete of the order, which is retried only after three seconds.
        a.sql("BEGIN; DELETE FROM line; DELETE FROM orders; DELETE FROM shop; COMMIT")
        self.wait_equal(lambda: b.sql("SELECT id FROM orders"), [], "the delete of the order")
        for side in reversed(sides):
            self.wait_equal(lambda: side.sql("SELECT id FROM shop"), [], f"no shop on {side.name}")
        self.wait_equal(cluster.dead_letters, [])


if __name__ == "__main__":
    main()
