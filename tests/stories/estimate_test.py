"""The request estimate of `config plan`, against the requests that a mock counts."""

import contextlib
import json
import re
import sqlite3
import time

from harness import Cluster, MockApi, Response, Story, main, route, wait_until
from mocks.salesforce import Salesforce

DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {db} }}
  api:
    type: http
    url: {url}/v1
    limit: {limit}
    tables:
      notes:
        version: version
        fields: {{ id: text, title: text }}
        changes:
          call: GET /notes?after={{cursor}}&limit=20
          rows: notes
          cursor: cursor
          last: last
          every: {every}
        deleted: {deleted}
        get: {{ call: 'GET /read?ids={{id}}', max: {batch} }}
        create: {{ call: POST /write, max: {batch}, body: ['{{values}}'], reply: none }}
        update: {{ call: 'PUT /notes/{{id}}', reply: none }}
      unused: {{ fields: {{ id: text }}, changes: GET /unused }}
syncs:
  notes: {{ from: {source}, to: {target}, tables: [notes], reconcile: {reconcile} }}
"""

RECORDS, DAY_S = 200, 86400
SCALE = 10000 // RECORDS
# `config plan` plans once and `config apply` twice. Each reads a page to test
# the login, and another to check the table.
PLANS = 3 * 2
NOT_POLLS = "^(?!GET /v1/(notes|deleted))"


class Notes(MockApi):
    def __init__(self, story):
        super().__init__(story)
        self.notes, self.version = {}, 0
        self.lists_fields = self.is_single = True
        self.n_pages = 0  # Responses of listings that had records.

    def put(self, key, title):
        with self.lock:
            self.version += 1
            self.notes[key] = {"id": key, "title": title, "version": self.version}

    @route("GET", "/v1/notes")
    def changes(self, request):
        after = int(request.query.get("after", 0))
        found = sorted((n for n in self.notes.values() if n["version"] > after),
                       key=lambda note: note["version"])
        page = found[:20]
        self.n_pages += bool(page)
        return {"notes": page if self.lists_fields else [{"id": n["id"]} for n in page],
                "cursor": str(page[-1]["version"] if page else after), "last": page == found}

    @route("GET", "/v1/deleted")
    def deleted(self, request):
        return []

    @route("GET", "/v1/read")
    def read(self, request):
        keys = request.query["ids"].split(",")
        if self.is_single:
            return self.notes.get(keys[0]) or Response(404)
        return [self.notes[key] for key in keys if key in self.notes]

    @route("POST", "/v1/write")
    def write(self, request):
        for note in request.json:
            self.put(note["id"], note["title"])

    @route("PUT", "/v1/notes/([^/]+)")
    def update(self, request, key):
        self.put(key, request.json["title"])


class Estimate(Story):
    def setUp(self):
        super().setUp()
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE notes (id text NOT NULL PRIMARY KEY, title text)")
        self.api = Notes(self)
        self.cluster = Cluster(self)

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            return db.execute(statement).fetchall()

    def plan(self, *flags, **given):
        """Returns the warnings. number() reads the estimate."""
        values = {"limit": "1000/s", "every": "200ms", "deleted": "{ compare: 24h }",
                  "batch": 1, "source": "api", "target": "db", "reconcile": "off", **given}
        self.api.is_single = values["batch"] == 1
        self.text = DEFINITION.format(db=self.dir / "db", url=self.api.url, **values)
        done = self.cluster.run("config", "plan", "-f", "-", "-o", "json", *flags,
                                stdin=self.text)
        self.assertEqual(done.returncode, 0, done)
        lines = json.loads(done.stdout)["result"]
        self.estimate = "\n".join(x["text"] for x in lines if x["class"] == "estimate")
        return [x["text"] for x in lines if x["class"] == "warning" and "limit" in x["text"]]

    def number(self, pattern):
        found = re.search(pattern.replace("#", r"([\d,]+)"), self.estimate)
        self.assertTrue(found, self.estimate)
        return int(found[1].replace(",", ""))

    def work(self):
        """Counts all requests except polls that found nothing."""
        with self.api.lock:
            return self.api.count(NOT_POLLS) + self.api.n_pages

    def wait_work(self, expected):
        self.wait_equal(self.work, expected)
        self.cluster.wait_running()
        self.assertEqual(self.work(), expected)

    def load_from_api(self):
        self.cluster.apply(self.text, wait=False)
        self.wait_equal(lambda: self.sql("SELECT count(*) FROM notes"), [(RECORDS,)])
        self.cluster.wait_running()

    def fill_api(self):
        for i in range(RECORDS):
            self.api.put(f"k{i}", "first")

    def test_idle_polling(self):
        self.plan(deleted="{ call: GET /deleted, every: 400ms }")
        a_day = self.number("an idle day takes about # requests")
        self.assertEqual(a_day, self.number("notes: requests a day: # for polling"))
        self.assertEqual(a_day, DAY_S * 7.5)
        self.assertNotIn("unused", self.estimate)
        self.cluster.apply(self.text)
        wait_until(lambda: self.api.count("/deleted") > 1, "polling to begin")
        start_s, first = time.monotonic(), self.api.count()
        wait_until(lambda: self.api.count() >= first + 45, "45 polls")
        # A busy machine polls less often, so only the upper bound is exact.
        self.assertLessEqual(self.api.count() - first,
                             (time.monotonic() - start_s) * a_day / DAY_S + 2)
        self.assertGreater(self.api.count("/notes"), self.api.count("/deleted"))
        self.assertEqual(self.work(), 0)

    def test_a_warning_names_the_limit_that_polling_exhausts(self):
        self.assertEqual(self.plan(every="2s", limit="1/s"), [])
        self.assertEqual(self.number(r"`limit` allows # \(50% used\)"), DAY_S)
        warning, = self.plan(every="1s", limit="{ all: 10/s, v1/notes: 75/1m, write: 1/h }")
        self.assertIn("80% of `limit` for v1/notes (86,400 of 108,000", warning)
        self.assertEqual(self.plan(source="db", target="api", limit="1/s"), [])
        self.assertEqual(self.number("an idle day takes about #"), 0)

    def test_tables_that_will_be_created_count(self):
        self.plan(reconcile="{ every: 6h }")
        expected = self.estimate
        self.assertEqual(self.number(r"# to \S+ per 10,000 records for verification and"),
                         5 * 10000 // 20)
        self.sql("DROP TABLE notes")
        self.plan("--create", reconcile="{ every: 6h }")
        self.assertEqual(self.estimate, expected)

    def test_reading_whole_listings(self):
        self.fill_api()
        self.plan(reconcile="{ every: 24h }", deleted="{ compare: never }")
        self.load_from_api()
        done = PLANS + self.number(r"; # to \S+ to read 10,000") // SCALE
        self.assertEqual(self.work(), done)
        self.cluster.ctl("reconcile", "run", "notes")
        done += self.number(r"# to \S+ per 10,000 records for verification;") // SCALE
        self.wait_work(done)
        self.api.put("k1", "second")
        self.wait_equal(lambda: self.sql("SELECT title FROM notes WHERE id = 'k1'"),
                        [("second",)])
        self.assertEqual(self.work(), done + 1 + self.number("# per captured change"))

    def test_reading_listings_of_ids(self):
        self.api.lists_fields = False
        self.fill_api()
        self.plan()
        self.load_from_api()
        self.assertEqual(self.work(), PLANS + self.number("to # to read 10,000") // SCALE)

    def test_a_separate_batch_request_counts(self):
        crm = Salesforce(self)
        self.cluster.secret("salesforce", "secret")
        self.sql("CREATE TABLE Account (Synod_Key__c text NOT NULL PRIMARY KEY, Name text)")
        self.estimate = self.cluster.plan(f"""
synod: 1
connections:
  db: {{ type: sqlite, path: {self.dir / "db"} }}
  crm: {{ type: http, api: salesforce, vars: {{ origin: '{crm.url}', client: synod }} }}
syncs:
  accounts:
    between: [db, crm]
    tables: [{{ table: Account, fields: [Name] }}]
""").stdout
        self.estimate = " ".join(self.estimate.split())
        # 1,000 records per request of upserts and per read, and pages of 2,000.
        self.assertEqual(self.number("# to create 10,000"), 10 + 10)
        self.assertEqual(self.number("; # to read 10,000"), 5)

    def test_short_writing_in_batches(self):
        self.sql(f"WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {RECORDS}) "
                 "INSERT INTO notes SELECT 'k' || i, 'first' FROM n")
        self.plan(source="db", target="api", batch=25)
        self.cluster.apply(self.text)
        wait_until(lambda: len(self.api.notes) == RECORDS, "the load")
        expected = self.number("# to create 10,000") // SCALE
        wait_until(lambda: self.api.count(NOT_POLLS) >= expected, "the last read")
        self.sql("UPDATE notes SET title = 'second' WHERE id = 'k1'")
        wait_until(lambda: self.api.count("^PUT"), "the update")
        expected += self.number("# per written update")
        wait_until(lambda: self.api.count(NOT_POLLS) >= expected, "the last read")
        # The first batches of a load can be partial.
        self.assertLessEqual(self.api.count(NOT_POLLS), expected * 1.5)


if __name__ == "__main__":
    main()
