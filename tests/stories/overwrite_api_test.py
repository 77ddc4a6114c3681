"""The plan's counts, the repair journal and the undo for HTTP API targets."""

import json
import math

from harness import Cluster, MockApi, Response, Sqlite, Story, main, route, wait_until

PAGE = 10
YEAR_2000_MS = 946_684_800_000
REAL = {"a": "real", "b": "same", "c": "own"}
LOADED = {**REAL, "a": "test", "d": "new"}
TABLE = {
    "fields": {"id": "text", "login": "text", "name": "text"},
    "changes": {"call": "GET /people?after={page}&since={since:ms}", "rows": "rows",
                "next": "after", "every": "200ms", "overlap": "1s"},
    "get": "GET /people/{id}", "create": "POST /people", "update": "PATCH /people/{id}",
    "delete": "DELETE /people/{id}"}
MATCHED = {"key": {"field": "key"}, "match": ["login"],
           "fields": {"key": "text", "login": {"type": "text", "write": "create"}, "name": "text"}}


class People(MockApi):
    """It trims names, so what it stores can differ from what was sent."""

    def __init__(self, story):
        self.records = {}
        self.before_get = self.before_update = lambda: None
        self.full_listings_left = math.inf
        super().__init__(story)

    def add(self, login, name, **more):
        with self.lock:
            self.records[login] = {"id": login, "key": None, "login": login, "name": name, **more}
            return self.records[login]

    def names(self):
        with self.lock:
            return {login: record["name"] for login, record in self.records.items()}

    @route("GET", "/people")
    def list_people(self, request):
        self.full_listings_left -= int(request.query["since"]) < YEAR_2000_MS
        if self.full_listings_left < 0:
            return Response(400)
        end = int(request.query.get("after", 0)) + PAGE
        return {"rows": list(self.records.values())[end - PAGE:end],
                "after": str(end) if end < len(self.records) else None}

    @route("GET", r"/people/(\w+)")
    def get(self, request, login):
        self.before_get()
        return self.records.get(login) or Response(404)

    @route("POST", "/people")
    def create(self, request):
        return self.add(**request.json)

    @route("PATCH", r"/people/(\w+)")
    def update(self, request, login):
        self.before_update()
        self.records[login].update({k: v.strip() for k, v in request.json.items()})
        return self.records[login]

    @route("DELETE", r"/people/(\w+)")
    def delete(self, request, login):
        return Response(204 if self.records.pop(login, None) else 404)


class Overwrites(Story):
    def setUp(self):
        super().setUp()
        self.api, self.db, self.cluster = People(self), Sqlite(self, "src"), Cluster(self)
        self.db.sql("CREATE TABLE person (id text NOT NULL PRIMARY KEY, login text, name text);"
                    "INSERT INTO person VALUES ('a', 'a', 'test '), ('b', 'b', 'same'),"
                    " ('d', 'd', 'new')")
        for login, name in REAL.items():
            self.api.add(login, name)

    def text(self, sync="from: src, to: api", **table):
        people = {k: v for k, v in {**TABLE, **table}.items() if v}
        api = {"type": "http", "url": self.api.url, "tables": {"people": people}}
        key = "key" if "key" in table else "id"
        return (f"synod: 1\nconnections:\n  src: {self.db.connection()}\n  api: {json.dumps(api)}\n"
                f"syncs:\n  s: {{ {sync}, tables: [{{ src: person, api: people, "
                f"key: {{ src: id, api: {key} }} }}] }}\n")

    def warnings(self, text):
        done = self.cluster.run("config", "plan", "-f", "-", "-o", "json", stdin=text)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return "\n".join(line["text"] for line in json.loads(done.stdout)["result"]
                         if line["class"] in ("overwrite", "irreversible"))

    def assert_asks(self, text, warning):
        self.assertRegex(self.warnings(text), warning)
        self.assertEqual(self.cluster.run("config", "apply", "-f", "-", stdin=text).returncode, 2)

    def journal(self):
        return self.cluster.ctl("reconcile", "journal")["result"]

    def load(self, text):
        self.cluster.apply(text)
        self.wait_equal(self.api.names, LOADED)

    def undo(self, updated, deleted=0):
        entry, = self.journal()
        self.assertEqual((entry["updated"], entry["deleted"]), (updated, deleted))
        self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")

    def test_short_load(self):
        text, journaled = self.text(), []
        self.assert_asks(text, "^1 row in api will be overwritten to match src$")
        self.api.before_update = lambda: journaled.append(len(self.journal()))
        self.api.requests.clear()
        self.load(text)
        self.assertEqual(journaled, [1])
        earlier = self.api.requests[:self.api.requests.index("PATCH /people/a")]
        self.assertLessEqual(earlier.count("GET /people/d"), 1)
        self.assertLessEqual(earlier.count("GET /people/a"), 3)  # to map, journal and write it
        self.undo(1)
        self.wait_equal(self.api.names, {**REAL, "d": "new"})

    def test_short_edit_while_the_write_waits(self):
        def edit_once_journaled():
            if self.api.records["a"]["name"] == "real" and self.journal():
                self.api.records["a"]["name"] = "edited"

        self.api.before_get = edit_once_journaled
        self.load(self.text())
        self.api.before_get = lambda: None
        entry, = self.journal()
        self.assertIn("edited", str(self.cluster.ctl("reconcile", "journal", str(entry["id"]))))
        self.cluster.run("reconcile", "undo", str(entry["id"]), "--yes")
        self.wait_equal(lambda: self.api.names()["a"], "edited")

    def test_short_adopted_records(self):
        text = self.text(**MATCHED)
        self.assert_asks(text, "^up to 3 rows in api will be overwritten")
        self.load(text)
        self.api.add("e", "made by hand")
        self.db.sql("INSERT INTO person VALUES ('7', 'e', 'late');"
                    "UPDATE person SET name = 'newer' WHERE id = 'd'")
        self.wait_equal(self.api.names, {**LOADED, "d": "newer", "e": "late"})
        self.undo(2)
        self.wait_equal(self.api.names, {**REAL, "d": "newer", "e": "made by hand"})

    def test_short_changes_without_a_load(self):
        self.cluster.apply(self.text("from: src, to: api, initial: { load: none }"))
        self.db.sql("UPDATE person SET name = 'test' WHERE id = 'a';"
                    "DELETE FROM person WHERE id = 'b'")
        self.wait_equal(self.api.names, {"a": "test", "c": "own"})
        self.undo(1, 1)
        self.wait_equal(self.api.names, REAL)

    def test_short_resynchronization_keeps_unwritten_records(self):
        self.load(self.text())
        text = self.text().replace("api: people,", """api: people, where: { src: "id <> 'd'" },""")
        plan = self.cluster.run("config", "plan", "-f", "-", stdin=text).stdout
        self.assertIn("except API records that Synod has never written", plan)
        self.assertRegex(plan, "up to .* never written or matched are kept")
        self.cluster.apply(text)
        self.wait_equal(self.api.names, {**REAL, "a": "test"})

    def test_authority(self):
        text = self.text("between: [src, api], initial: { authority: src }")
        self.assert_asks(text, "1 row in api will be overwritten")
        self.load(text)
        self.undo(1)
        self.wait_equal(self.api.names, {**REAL, "d": "new"})

    def test_short_change_before_a_postponed_load(self):
        """With `match`, a first listing fills the ID map, and the load is the second."""
        self.db.sql("DELETE FROM person")
        self.api.add("c", "own", key="c")
        self.api.full_listings_left = 1
        self.cluster.apply(self.text("between: [src, api]", **MATCHED), wait=False)
        wait_until(lambda: self.api.full_listings_left < 0, "the load to fail")
        self.db.sql("INSERT INTO person VALUES ('c', 'c', 'early')")
        self.wait_equal(self.api.names, {**REAL, "c": "early"})
        entry, = self.journal()
        rows = self.cluster.ctl("reconcile", "journal", str(entry["id"]))
        self.assertRegex(json.dumps(rows["result"]), r"\bown\b.*\bearly\b")

    def test_write_before_the_backfill_of_a_new_field(self):
        text = self.text("between: [src, api]")
        self.db.sql("DELETE FROM person")
        self.api.add("d", None)
        self.cluster.apply(text.replace("api: people,", "api: people, except: [name],"))
        self.wait_equal(lambda: self.db.value("SELECT count(*) FROM person"), "4")
        self.cluster.ctl("sync", "wait", "s")
        self.api.full_listings_left = 0
        self.cluster.apply(text, wait=False)
        wait_until(lambda: self.api.full_listings_left < 0, "the backfill to fail")
        self.db.sql("UPDATE person SET name = 'early' WHERE id IN ('a', 'd')")
        self.wait_equal(self.api.names, {**REAL, "a": "early", "d": "early"})
        self.api.full_listings_left = math.inf
        self.wait_equal(lambda: self.db.value("SELECT name FROM person WHERE id = 'c'"), "own")
        self.undo(1)
        self.wait_equal(self.api.names, {**REAL, "d": "early"})

    def test_faults_and_a_restart(self):
        for i in range(40):
            self.api.add(f"p{i}", f"real {i}")
        real = self.api.names()
        self.db.sql("INSERT INTO person VALUES " +
                    ",".join(f"('p{i}', 'p{i}', 'test')" for i in range(40)))
        self.api.faults.set(match="PATCH", lose=0.1, throttle=0.1)
        self.cluster.apply(self.text(settle="1s"), wait=False)
        wait_until(lambda: "test" in self.api.names().values(), "the first write")
        self.cluster.restart("n1")
        self.wait_equal(self.api.names, {**dict.fromkeys(real, "test"), **LOADED})
        self.api.faults.set()
        self.undo(41)
        self.wait_equal(self.api.names, {**real, "d": "new"})

    def test_short_plans(self):
        self.assert_asks(self.text(get=None, changes=None), "without a way back")
        self.assert_asks(self.text(changes=None), "could not be counted")
        self.assertEqual(self.warnings(self.text(**{**MATCHED, "match": None})), "")
        for i in range(50 * PAGE):
            self.api.add(f"p{i}", "own")
        self.api.requests.clear()
        self.assertIn("may be replaced", self.warnings(self.text(**MATCHED)))
        self.assertLess(len(self.api.requests), 10)
        self.api.records.clear()
        self.assertEqual(self.warnings(self.text()), "")


if __name__ == "__main__":
    main()
