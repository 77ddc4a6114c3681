"""Queues, journals and results that are filled to their documented limits."""

from harness import Cluster, Sqlite, main, wait_until
from harness.limits import MIB, LimitStory, definition, series
from rest import JSON_LINES, PAGE, Rest

ONE_WAY = {"from": "a", "to": "b"}
NOW = "SELECT strftime('%Y-%m-%dT%H:%M:%fZ', 'now')"


class Queues(LimitStory):
    def start(self, sync, check="", body="text"):
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        for db, constraint in (self.a, ""), (self.b, check):
            db.sql("CREATE TABLE orders (id integer PRIMARY KEY, total integer, "
                   f"note {body}{constraint})")
        self.cluster = Cluster(self, node_lines=PAGE)
        self.cluster.apply(definition({"a": self.a, "b": self.b},
                                      s={**sync, "tables": ["orders"]}))

    def insert(self, count, first=1, total="i", note="'Please deliver order ' || i"):
        self.a.sql(f"INSERT INTO orders SELECT i, {total}, {note} FROM {series(count, first)}")

    def wait_full(self):
        wait_until(lambda: "queue accepts no more entries" in self.cluster.run("status").stdout,
                   "the target to stop")

    def n_letters(self):
        return len(self.cluster.run("dlq", "list", "--all", "-o", "name").stdout.split())

    def test_dead_letters(self):
        self.start(ONE_WAY, ", CHECK (total > 0)")
        self.insert(100_000, total="-i")
        self.insert(1, 200_000)
        self.wait_count(self.b, "orders", 1)
        self.assertEqual(self.n_letters(), 100_000)

        self.insert(2, 300_000, total="i - 300000")
        self.wait_full()
        self.assertEqual(self.n_letters(), 100_000)
        self.wait_count(self.b, "orders", 1)

        self.cluster.ctl("dlq", "discard", "--all", "--yes")
        self.a.sql("UPDATE orders SET total = 1 WHERE total <= 0")
        self.wait_count(self.b, "orders", 100_003)

    def test_bytes_of_dead_letters(self):
        self.start(ONE_WAY, ", CHECK (total > 0)", "blob")
        note = f"randomblob({MIB // 2 - 1024})"
        for first in range(1, 2049, 64):
            self.insert(64, first, "-i", note)
        self.insert(1, 5000, note="NULL")
        self.wait_count(self.b, "orders", 1)
        self.assertEqual(self.n_letters(), 2048)

        self.insert(5, 6000, "-i", note)
        self.insert(1, 7000, note="NULL")
        self.wait_full()
        self.wait_count(self.b, "orders", 1)
        self.cluster.ctl("dlq", "discard", "--all", "--yes")
        self.wait_count(self.b, "orders", 2)

    def test_resolved_conflicts(self):
        def ids():
            done = self.cluster.run("conflict", "list", "--all", "-o", "name")
            return sorted(map(int, done.stdout.split()))

        def collide(condition):
            self.cluster.kill("n1")
            self.a.sql(f"UPDATE orders SET total = -1 WHERE {condition}")
            self.b.sql(f"UPDATE orders SET total = -2 WHERE {condition}")
            self.cluster.start("n1")
            self.wait_count(self.a, "orders WHERE total = -1", 0)

        self.start({"between": ["a", "b"]})
        self.insert(100_001)
        self.wait_count(self.b, "orders", 100_001)
        collide("id <= 100000")
        self.assertTrue(ids() == list(range(1, 100_001)))
        collide("id > 100000")
        self.assertTrue(ids() == list(range(2, 100_002)))

    def test_differing_keys_and_api_responses(self):
        def verify(n_rows):
            self.b.sql(f"UPDATE orders SET total = 0 WHERE id <= {n_rows}")
            self.assert_refused(self.cluster.run("reconcile", "run", "s"), "differ")

        self.start(ONE_WAY)
        api = Rest(self.cluster, validates=False)
        self.insert(50_001)
        self.wait_count(self.b, "orders", 50_001)
        verify(24_000)
        self.assertEqual(len(api.rows("reconcile.report", limit=100_000)), 24_000)
        verify(50_001)
        api.call("reconcile.report", expect=422, limit=100_000)
        streamed = api.call("reconcile.report", headers={"Accept": JSON_LINES}, limit=100_000)
        self.assertEqual(len(streamed), 50_000)
        self.assertRegex(self.cluster.run("reconcile", "status").stdout, "50,?001")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_count(self.b, "orders WHERE total = 0", 0)

    def test_bytes_of_differing_keys(self):
        a, b = Sqlite(self, "a"), Sqlite(self, "b")
        for db in a, b:
            db.sql("CREATE TABLE page (url text NOT NULL PRIMARY KEY, views integer)")
        a.sql("INSERT INTO page SELECT 'https://example.com/' || hex(randomblob(190)), 1 "
              f"FROM {series(6000)}")
        self.cluster = Cluster(self)
        self.cluster.apply(definition({"a": a, "b": b}, s={**ONE_WAY, "tables": ["page"]}))
        self.wait_count(b, "page", 6000)
        b.sql("UPDATE page SET views = 0")
        self.assert_refused(self.cluster.run("reconcile", "run", "s"), "6,?000")
        listed = self.cluster.ctl("reconcile", "report", "--limit", 6000)["result"]
        # A record has some bytes besides its key.
        self.assertIn(len(listed), range(2 * MIB // 450, 2 * MIB // 400))

    def test_page_of_the_api(self):
        self.start(ONE_WAY, ", CHECK (total > 0)")
        api = Rest(self.cluster, validates=False)
        self.insert(1001, total="-i")
        self.wait_equal(self.n_letters, 1001)
        self.assertEqual(len(api.rows("dlq.list", count=1000)), 1000)
        api.call("dlq.list", expect=400, count=1001)

    def test_rows_of_a_restore(self):
        def restore(count):
            return self.cluster.run("restore", "--table", "orders", "--at", moment,
                                    "--where", f"id <= {count}", "--yes", timeout=900)

        self.start({"between": ["a", "b"]}, body="blob")
        note = f"randomblob({500 * 1024})"
        self.insert(263, note=note)
        self.wait_count(self.b, "orders", 263)
        moment = self.a.value(NOW)
        wait_until(lambda: self.a.value(NOW) > moment, "the next millisecond")
        self.a.sql(f"UPDATE orders SET total = 0, note = {note}")
        self.wait_count(self.b, "orders WHERE total = 0", 263)
        self.assert_refused(restore(263), "do not fit into the repair journal")
        self.wait_count(self.b, "orders WHERE total = 0", 263)
        done = restore(261)
        self.assertEqual(done.returncode, 0, done.stderr)
        for db in self.a, self.b:
            self.wait_count(db, "orders WHERE total = id", 261)

    def test_rows_of_an_erasure(self):
        def erase(text):
            path = self.dir / "keys.csv"
            path.write_text(text)
            return self.cluster.run("erase", "--table", "orders", "-f", path, "--yes",
                                    "--wait", "10m", timeout=900)

        self.start(ONE_WAY)
        self.insert(1_000_001, note="NULL")
        self.wait_count(self.b, "orders", 1_000_001)
        keys = "".join(f"{key}\n" for key in range(1, 1_000_001))
        self.assert_refused(erase(keys + "1000001\n"), "1000000")
        self.assert_refused(erase(keys.ljust(7 * MIB + 1, "\n")), "file is too large")
        done = erase(keys.ljust(7 * MIB, "\n"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.wait_count(self.b, "orders", 1)


if __name__ == "__main__":
    main()
