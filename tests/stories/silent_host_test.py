"""A connection lists several hosts, and one of them never responds."""

import json
import socket
import threading

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until

SILENT = "127.0.0.2"
TABLES = [f"t{i}" for i in range(5)]


class SilentHost:
    """Accepts connections and holds them, as a frozen server does."""

    def __init__(self, story, port):
        self.held = []
        self.listener = socket.create_server((SILENT, port))
        thread = threading.Thread(target=self._accept)
        thread.start()
        story.addCleanup(self._close, thread)

    def _accept(self):
        try:
            while True:
                self.held.append(self.listener.accept()[0])
        except OSError:
            pass

    def _close(self, thread):
        self.listener.shutdown(socket.SHUT_RDWR)
        thread.join()
        for each in (self.listener, *self.held):
            each.close()


class Hosts(Story):
    def replicate(self, server):
        a, b = server.database("a"), Sqlite(self, "b")
        for table in TABLES:
            for side in (a, b):
                side.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY)")
            a.sql(f"INSERT INTO {table} VALUES (1)")
        silent = SilentHost(self, server.port)
        cluster = Cluster(self)
        cluster.apply(json.dumps({
            "synod": 1,
            "connections": {"a": a.options() | {"host": f"{SILENT},127.0.0.1"}, "b": b.options()},
            "syncs": {"s": {"from": "a", "to": "b", "tables": TABLES}}}))

        def counts():
            return {int(b.value(f"SELECT count(*) FROM {table}")) for table in TABLES}

        self.wait_equal(counts, {1})
        self.assertTrue(silent.held, "every host must still be tried")

        # The primary returns while the node waits for the silent host.
        server.crash()
        wait_until(lambda: "none of the hosts is a primary" in cluster.run(
            "connection", "test", "a").stderr, "the error")
        server.start()
        for table in TABLES:
            wait_until(lambda table=table: a.sql(f"INSERT INTO {table} VALUES (2)") or True)
        self.wait_equal(counts, {2})

    def test_short_postgres(self):
        self.replicate(Postgres(self))

    def test_mariadb(self):
        self.replicate(Mariadb(self))


if __name__ == "__main__":
    main()
