"""A real OpenSearch under faults: owners that are killed or frozen, responses
that are lost, requests that arrive late, and back-pressure."""

import json
import signal
import threading

from harness import Postgres, Proxy, Response, main, wait_until
from harness.search import SearchServer
from harness.search_story import SearchStory

APPLY = "s/search/apply"
LARGE = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 100) g)"


class HoldingProxy(Proxy):
    """Holds the next bulk request that contains `match`, until it is released:
    before the server gets it, or with `after`, before the client gets the
    response."""

    def __init__(self, story, port):
        super().__init__(story, port)
        self.match, self.after = None, False
        self.is_holding, self.release = threading.Event(), threading.Event()
        self.is_forwarded = threading.Event()
        self.statuses = []  # Of all bulk items.
        story.addCleanup(self.release.set)

    def handle(self, request):
        with self.lock:
            holds = self.match and self.match in request.body
            if holds:
                self.match = None
        if holds and not self.after:
            self.is_holding.set()
            self.release.wait()
        response = super().handle(request)
        if request.path == "/_bulk" and response.status == 200:
            self.statuses += [next(iter(item.values()))["status"]
                              for item in json.loads(response.body)["items"]]
        if holds:
            self.is_forwarded.set()
            self.is_holding.set()
            self.release.wait()
        return response


class Faults(SearchStory):
    def start(self, **options):
        self.db = Postgres(self).database("shop")
        self.db.sql("CREATE TABLE item (id int PRIMARY KEY, n int, body text);"
                    "ALTER TABLE item ALTER body SET STORAGE EXTERNAL;"
                    f"INSERT INTO item SELECT g, 0, g || {LARGE} "
                    "FROM generate_series(1, 20) g")
        self.apply(self.db, "[item]", **options)
        self.wait_items()

    def wait_items(self):
        expected = {key: {"id": int(key), "n": int(n), "body": body}
                    for key, n, body in self.db.sql("SELECT * FROM item")}

        def differences():
            found = self.server.search(self.index)
            return [key for key in {*found, *expected}
                    if found.get(key) != expected.get(key)]
        self.wait_equal(differences, [])


class Failover(Faults):
    NODES = 3

    def setUp(self):
        super().setUp()
        self.proxy = HoldingProxy(self, self.server.port)

    def freeze_owner(self):
        """Returns when another node has the task."""
        name = self.cluster.owner(APPLY)
        process = self.cluster.processes.pop(name)
        process.send_signal(signal.SIGSTOP)
        self.addCleanup(process.send_signal, signal.SIGCONT)
        self.frozen = name, process
        self.cluster.owner(APPLY)

    def thaw(self):
        name, process = self.frozen
        process.send_signal(signal.SIGCONT)
        self.cluster.processes[name] = process

    def write_randomly(self, stop):
        while not stop.wait(0.02):
            key, other = self.random.randrange(40), self.random.randrange(40)
            self.db.sql(self.random.choice([
                f"UPDATE item SET n = n + 1 WHERE id = {key}",
                f"UPDATE item SET n = n + 1 WHERE id % 7 = {key % 7}",
                f"DELETE FROM item WHERE id = {key}",
                f"INSERT INTO item SELECT {key}, 0, {other} || {LARGE} "
                "ON CONFLICT DO NOTHING",
                f"UPDATE item SET id = {other} WHERE id = {key} AND NOT EXISTS "
                f"(SELECT FROM item WHERE id = {other})"]))
            self.n_written += 1

    def wait_writes(self):
        n_written, n_applied = self.n_written, len(self.proxy.statuses)
        wait_until(lambda: self.n_written > n_written + 40 and
                   len(self.proxy.statuses) > n_applied + 20, "more writes")

    def test_killed_and_frozen_owners_under_writers(self):
        self.start(url=self.proxy.url)
        self.proxy.faults.set(match="_bulk", lose=0.05, fail_after=0.05)
        self.n_written, stop = 0, threading.Event()
        writer = threading.Thread(target=self.write_randomly, args=(stop,))
        writer.start()
        try:
            for _ in range(2):
                self.wait_writes()
                self.cluster.restart_owner(APPLY)
                self.wait_writes()
                self.freeze_owner()
                self.wait_writes()
                self.thaw()
        finally:
            stop.set()
            writer.join()
        self.wait_items()
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_a_repeated_group_changes_nothing(self):
        self.start(url=self.proxy.url)
        self.proxy.match, self.proxy.after = b'"n":2', True
        self.db.sql("UPDATE item SET n = 1; UPDATE item SET n = 2 WHERE id = 1;"
                    "UPDATE item SET id = 30 WHERE id = 2;"
                    "DELETE FROM item WHERE id = 3")
        wait_until(self.proxy.is_holding.is_set, "the bulk request")
        written = [self.server.get(self.index, key) for key in range(31)]

        self.cluster.restart_owner(APPLY)
        self.db.sql("INSERT INTO item VALUES (99, 0, '')")
        self.wait_items()
        self.assertIn(409, self.proxy.statuses)
        self.assertEqual([self.server.get(self.index, key)
                          for key in range(31)], written)
        self.assertEqual(self.cluster.dead_letters(), [])

    def overtake_a_held_request(self):
        self.start(url=self.proxy.url)
        self.proxy.match = b'"n":1'
        self.db.sql("UPDATE item SET n = 1 WHERE id <= 2")
        wait_until(self.proxy.is_holding.is_set, "the bulk request")
        self.freeze_owner()
        self.db.sql("UPDATE item SET n = 2 WHERE id = 1;"
                    "DELETE FROM item WHERE id = 2")
        self.wait_items()

    def release_the_request(self):
        self.proxy.release.set()
        wait_until(self.proxy.is_forwarded.is_set, "the late request")

    def test_short_the_late_request_of_a_replaced_owner_changes_nothing(self):
        self.server.call("PUT", f"/{self.index}",
                         {"settings": {"gc_deletes": "1h"}})
        self.overtake_a_held_request()
        self.release_the_request()
        self.assertEqual(self.proxy.statuses[-2:], [409, 409])
        self.thaw()
        self.wait_items()

    def test_a_document_that_returns_after_gc_deletes_is_deleted_again(self):
        self.server.call("PUT", f"/{self.index}",
                         {"settings": {"gc_deletes": "0s"}})
        self.overtake_a_held_request()
        self.release_the_request()
        self.assertTrue(self.server.get(self.index, 2)["found"])
        self.thaw()
        self.wait_items()


class Urls(Faults):
    def test_the_next_url_takes_over(self):
        proxy = Proxy(self, self.server.port)
        unused = f"http://127.0.0.1:{self.port()}"
        self.start(url=f"{unused}, {proxy.url}/, {self.server.url}")
        self.assertGreater(proxy.count("_bulk"), 0)

        proxy.handle = lambda request: Response(503, b"no upstream")
        self.db.sql("UPDATE item SET n = 1")
        self.wait_items()


class StartingShardProxy(Proxy):
    """Changes the next response of each endpoint in `due` to that of a server
    with a shard that is still starting."""

    ERROR = {"type": "no_shard_available_action_exception",
             "reason": "No shard available: CurrentState[RECOVERING]"}
    due = ()

    def handle(self, request):
        response = super().handle(request)
        endpoint = request.path.split("?")[0].rpartition("/")[2]
        with self.lock:
            if endpoint not in self.due:
                return response
            self.due.remove(endpoint)
        if endpoint == "_search":
            return Response(503, json.dumps({"error": self.ERROR}).encode())
        body = json.loads(response.body)
        if endpoint == "_refresh":
            body["_shards"]["failed"] = 1
        else:
            body["docs"][len(body["docs"]) // 2] = {"error": self.ERROR}
        return Response(200, json.dumps(body).encode())


class Shards(Faults):
    def test_short_a_verification_waits_for_a_starting_shard(self):
        proxy = StartingShardProxy(self, self.server.port)
        self.start(url=proxy.url, sync="reconcile: off")
        proxy.due = {"_refresh", "_search", "_mget"}
        self.assert_verified()
        self.assertEqual(proxy.due, set())


class Pressure(Faults):
    def make_server(self):
        server = SearchServer(self, self.KIND)
        server.start({"http.max_content_length": "50kb",
                      "indexing_pressure.memory.limit": "20kb"})
        return server

    def test_413_and_429_lose_nothing(self):
        proxy = HoldingProxy(self, self.server.port)
        self.start(url=proxy.url)
        self.db.sql(f"INSERT INTO item SELECT g, 0, {LARGE} "
                    "FROM generate_series(21, 200) g")
        self.wait_items()
        log = (self.dir / f"proxy{self.server.port}.log").read_text()
        self.assertIn("-> 413", log)
        self.assertIn("-> 429", log)
        self.assertEqual(self.cluster.dead_letters(), [])

        self.apply(self.db, "[item]")
        self.db.sql("INSERT INTO item VALUES (0, 0, repeat('x', 3000000))")
        self.wait_dead_letter("HTTP 413")

        # This is the block that the server sets when its disk is full.
        block = "index.blocks.read_only_allow_delete"
        self.server.call("PUT", f"/{self.index}/_settings", {block: True})
        self.db.sql("UPDATE item SET n = 1 WHERE id = 1")
        self.wait_status("flood-stage")
        self.server.call("PUT", f"/{self.index}/_settings", {block: None})
        self.db.sql("DELETE FROM item WHERE id = 0")
        self.wait_items()


if __name__ == "__main__":
    main()
