"""Secrets, certificates, keys, tokens and API operations at their documented limits."""

import contextlib
from concurrent import futures

from harness import Cluster, Postgres, Sqlite, main, wait_until
from harness.limits import LimitStory, definition
from rest import PAGE, Rest
from soak.lab.link import Link


class Access(LimitStory):
    """The API fills the lists, because thousands of synodctl processes are slow."""

    def start(self):
        self.cluster = Cluster(self, node_lines=PAGE)
        return Rest(self.cluster, validates=False)

    def names(self, *command):
        return self.cluster.run(*command, "-o", "name").stdout.split()

    def test_secrets(self):
        def store(name, size):
            return self.cluster.run("secret", "set", name, stdin="x" * size)

        api = self.start()
        self.assert_refused(store("long", 4097), "4096")
        names = [f"password-of-store-{i:04}".ljust(63, "x") for i in range(1024)]
        for name in names:
            api.call("secret.set", name=name, value=self.random.randbytes(2048).hex())
        self.assert_refused(store("more", 1), "1024")
        self.assertEqual(store(names[0], 4096).returncode, 0)
        self.cluster.restart("n1")
        self.assertEqual(self.names("secret", "list"), names)

    def test_revoked_certificates(self):
        api = self.start()
        for _ in range(4096):
            api.confirmed("cert.revoke", "confirm", serial="4F" + self.random.randbytes(19).hex(),
                          reason="The laptop was returned. " * 8)
        self.assert_refused(self.cluster.run("cert", "revoke", "4F2A", "-y"), "4096")
        self.cluster.restart("n1")
        self.assertEqual(len(self.names("cert", "revoked")), 4096)

    def test_api_tokens(self):
        api = self.start()
        for i in range(1024):
            api.call("token.create", name=f"dashboard-of-store-{i:04}".ljust(63, "x"))
        self.assert_refused(self.cluster.run("token", "create", "more"), "1024")
        self.assertEqual(len(self.names("token", "list")), 1024)

    def test_short_long_api_operations(self):
        def status(token=True):
            with api.start("events", follow=True, token=token) as response:
                return response.status

        api = self.start()
        viewer = api.rows("token.create", name="grafana")[0]["token"]
        with contextlib.ExitStack() as streams:
            for _ in range(8):
                stream = streams.enter_context(api.start("events", follow=True))
                self.assertEqual(stream.status, 200)
            self.assertEqual(status(), 503)
            self.assertEqual(status(viewer), 200)
            api.call("secret.list")
        wait_until(lambda: status() == 200, "room for another stream")

    def test_api_operations_that_are_short(self):
        api = self.start()
        viewer = api.rows("token.create", name="grafana")[0]["token"]
        server = Postgres(self)
        a, b, link = server.database("a"), Sqlite(self, "b"), Link(self.sandbox, server.port)
        for db in a, b:
            db.sql("CREATE TABLE item (id integer PRIMARY KEY)")
        self.cluster.apply(definition({"a": {**a.options(), "port": link.port}, "b": b},
                                      s={"from": "a", "to": "b", "tables": ["item"]}))
        with futures.ThreadPoolExecutor(5) as pool, link.cut():
            calls = [pool.submit(api.send, "connection.schema", name="a") for _ in range(5)]
            self.assertEqual(next(futures.as_completed(calls)).result()[0], 503)
            api.call("connection.list", token=viewer)
            with api.start("events", follow=True) as stream:
                self.assertEqual(stream.status, 200)
            self.assertEqual(sum(call.done() for call in calls), 1)
        self.assertEqual(sorted(call.result()[0] for call in calls), [200] * 4 + [503])

    def test_short_encryption_keys(self):
        def restart(count):
            ring.write_text("".join(reversed(keys[:count])))
            self.cluster.kill("n1")
            self.cluster.start("n1")

        keys = [self.random.randbytes(32).hex() + "\n" for _ in range(9)]
        ring = self.dir / "ring"
        ring.touch(mode=0o600)
        ring.write_text(keys[0])
        self.cluster = Cluster(self, node_lines=f"encryption: {{ key: {ring} }}")
        self.cluster.ctl("secret", "set", "shop", stdin="sesame")
        restart(8)
        self.cluster.wait_ready()
        self.assertIn("shop", self.cluster.run("secret", "list").stdout)
        restart(9)
        self.assertNotEqual(self.cluster.processes["n1"].wait(), 0)
        self.assertRegex(self.cluster.logs(), "more than 8 keys")


if __name__ == "__main__":
    main()
