"""A node shuts down cleanly while a database does not answer."""

import socket
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, Story, main
from harness.story import DEADLINE_S


class Shutdown(Story):
    def test_during_a_plan(self):
        port = self.port()
        pool = self.enterContext(ThreadPoolExecutor())
        silent = self.enterContext(socket.create_server(("127.0.0.1", port)))
        silent.settimeout(DEADLINE_S)
        cluster = Cluster(self)
        connections = "".join(
            f"  {name}: {{ type: postgresql, host: 127.0.0.1, port: {port},"
            f" database: {name}, user: synod, tls: disable }}\n" for name in "abcd")
        pool.submit(cluster.plan, f"synod: 1\nconnections:\n{connections}"
                    "syncs:\n  s: { from: a, to: [b, c, d], tables: [t] }\n")
        self.enterContext(silent.accept()[0])

        node = cluster.processes.pop("n1")
        node.terminate()

        self.assertEqual(node.wait(DEADLINE_S), 0)


if __name__ == "__main__":
    main()
