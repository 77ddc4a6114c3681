"""Rows that a cascade has deleted on one bidirectional side are restored."""

import threading

from harness import Cluster, Mariadb, Postgres, Story, main, wait_until
from soak.lab.link import Link

TABLES = """
    CREATE TABLE shop (id int PRIMARY KEY);
    CREATE TABLE sale (id int PRIMARY KEY, shop int REFERENCES shop (id) ON DELETE CASCADE);
    CREATE TABLE line (id int PRIMARY KEY, sale int REFERENCES sale (id) ON DELETE CASCADE)"""


class HookedLink(Link):
    """Calls `hook` before each new connection, until that returns true."""

    def __init__(self, story, port):
        self.hook, self.has_served, self._lock = None, False, threading.Lock()
        super().__init__(story.sandbox, port)

    def _serve(self, client, port):
        with self._lock:
            is_hooked = self.hook and self.hook()
            if is_hooked:
                self.hook = None
        super()._serve(client, port)
        if is_hooked:
            self.has_served = True


class CascadeCheck(Story):
    def test_short_a_pause_does_not_cancel_the_check(self):
        server = Mariadb(self)
        a, link = server.database("a"), HookedLink(self, server.port)
        b = Postgres(self).database("b")
        for side in a, b:
            side.sql(TABLES)
        cluster = Cluster(self)
        cluster.apply(f"synod: 1\nconnections:\n  a: {a.connection(port=link.port)}\n"
                      f"  b: {b.connection()}\nsyncs:\n"
                      "  s: { between: [a, b], reconcile: off, tables: [shop, sale, line] }\n")
        b.sql("INSERT INTO shop VALUES (1), (2); INSERT INTO sale VALUES (1, 1); "
              "INSERT INTO line VALUES (1, 1)")
        self.wait_equal(lambda: len(a.sql("SELECT * FROM line")), 1)
        cluster.ctl("sync", "pause", "s", "--yes")
        a.sql("DELETE FROM shop WHERE id = 1")
        b.sql("UPDATE sale SET shop = 2")

        def pause_once_the_sale_is_back():
            """The next connection reads the foreign keys for the check."""
            return a.sql("SELECT * FROM sale") and cluster.ctl("sync", "pause", "s", "--yes")

        link.hook = pause_once_the_sale_is_back
        cluster.ctl("sync", "resume", "s")
        wait_until(lambda: link.has_served, "the start of the check")
        for key in range(3, 9):  # Each wakes the capture task, which runs the check.
            a.sql(f"INSERT INTO shop VALUES ({key})")
            wait_until(lambda: f"id={key}" in cluster.run("log", "rows").stdout)
        cluster.ctl("sync", "resume", "s")
        self.wait_equal(lambda: a.sql("SELECT * FROM line"), [("1", "1")])


if __name__ == "__main__":
    main()
