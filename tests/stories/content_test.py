"""Rich text and attachments between SQLite and two small trackers."""

import contextlib
import email.parser
import email.policy
import itertools
import json
import sqlite3

from harness import Cluster, MockApi, Response, Story, main, route, wait_until

CONNECTION = """
  NAME:
    type: http
    url: URL
    auth: { header: X-Key, value: secret://token }
    headers: { X-Tenant: acme }
    tables:
      issues:
        key: { field: ref }
        match: [title]
        version: version
        settle: 200ms
        fields: { ref: text, title: text, body: { format: FORMAT } }
        changes: { call: GET /issues, every: 200ms }
        get: GET /issues/{id}
        create: POST /issues
        update: PATCH /issues/{id}
      files:
        parent: issue
        key: { new: uuid }
        settle: 500ms
        fields:
          issue: { references: issues }
          name: { path: _outer.name, write: create }
          content: { file: { url: link, size: size, name: name, max: MAX } }
        list: { call: 'GET /issues/{parent}/notes', each: files }
        delete: DELETE /files/{id}
        create: CREATE
"""

MULTIPART = """
          call: POST /issues/{parent}/files
          reply: id
          upload: { form: file, headers: { X-Check: none } }"""

TWO_STEPS = """
          call: PUT /issues/{parent}/files
          body: { token: '{token}' }
          upload: { call: 'POST /uploads?name={filename}', token: token, id: id }"""

ORIGINAL = {"type": "doc", "version": 1, "content": [
    {"type": "panel", "attrs": {"panelType": "info"}, "content": [
        {"type": "paragraph", "content": [
            {"type": "text", "text": "2*3 <script> ",
             "marks": [{"type": "textColor", "attrs": {"color": "#ff0000"}}]},
            {"type": "text", "text": "now", "marks": [{"type": "strong"}]}]}]}]}


class Media(MockApi):
    """Another origin, which must never see the connection's headers."""

    def __init__(self, story):
        super().__init__(story)
        self.contents, self.broken = {}, set()

    @route("GET", r"/(\w+)/(\d+)")
    def download(self, request, tracker, number):
        assert not {"X-Key", "X-Tenant"} & set(request.headers), request.headers
        if (tracker, number) in self.broken:
            raise Response(503)
        return Response(200, self.contents[tracker, number])


class Tracker(MockApi):
    def __init__(self, story, name, media):
        super().__init__(story, name)
        self.name, self.media = name, media
        self.numbers = map(str, itertools.count(1))
        self.issues, self.uploads, self.patches = {}, {}, []

    def connection(self, text_format, create, size_max):
        text = CONNECTION
        for word, value in (("NAME", self.name), ("URL", self.url),
                            ("FORMAT", text_format), ("MAX", size_max),
                            ("CREATE", create)):
            text = text.replace(word, value)
        return text

    def authorize(self, request):
        if request.headers["X-Key"] != "sesame":
            raise Response(401)

    def add(self, **values):
        with self.lock:
            number = next(self.numbers)
            self.issues[number] = {"id": number, "version": "v", "ref": None,
                                   "title": None, "body": None, "files": []}
            return self.edit(number, **values)

    def edit(self, number, **values):
        with self.lock:
            self.issues[number].update(values, version=f"v{next(self.numbers)}")
            return self.issues[number]

    def attach(self, issue, name, content, number=None):
        with self.lock:
            number = number or next(self.numbers)
            self.media.contents[self.name, number] = content
            file = {"id": number, "name": name, "size": len(content),
                    "link": f"{self.url}/files/{number}"}
            self.edit(issue, files=[*self.issues[issue]["files"], file])
            return file

    def values(self, field):
        with self.lock:
            return [issue[field] for issue in self.issues.values()]

    def files(self):
        with self.lock:
            return sorted((f["name"], self.media.contents[self.name, f["id"]])
                          for files in self.values("files") for f in files)

    @route("GET", "/issues")
    def changes(self, request):
        return list(self.issues.values())

    @route("GET", r"/issues/(\d+)")
    def read(self, request, number):
        return self.issues[number]

    @route("GET", r"/issues/(\d+)/notes")
    def notes(self, request, number):
        return [{"files": []}] + [{"name": file["name"], "files": [file]}
                                  for file in self.issues[number]["files"]]

    @route("POST", "/issues")
    def create(self, request):
        return self.add(**request.json)

    @route("PATCH", r"/issues/(\d+)")
    def update(self, request, number):
        self.patches += request.json
        return self.edit(number, **request.json)

    @route("GET", r"/files/(\d+)")
    def download(self, request, number):
        raise Response(302, headers={
            "Location": f"{self.media.url}/{self.name}/{number}"})

    @route("POST", r"/issues/(\d+)/files")
    def upload_form(self, request, issue):
        assert request.headers["X-Check"] == "none"
        head = f"Content-Type: {request.headers['Content-Type']}\r\n\r\n"
        part, = email.parser.BytesParser(policy=email.policy.HTTP).parsebytes(
            head.encode() + request.body).iter_parts()
        assert part.get_param("name", header="Content-Disposition") == "file"
        return [self.attach(issue, part.get_filename(),
                            part.get_payload(decode=True))]

    @route("POST", "/uploads")
    def upload_raw(self, request):
        number = next(self.numbers)
        self.uploads[f"t{number}"] = request.query["name"], request.body, number
        return {"id": number, "token": f"t{number}"}

    @route("PUT", r"/issues/(\d+)/files")
    def use_token(self, request, issue):
        self.attach(issue, *self.uploads.pop(request.json["token"]))


class Files(Story):
    """Two trackers, a database and one node."""

    tracker = Tracker

    def setUp(self):
        super().setUp()
        self.media = Media(self)
        self.a = self.tracker(self, "a", self.media)
        self.b = self.tracker(self, "b", self.media)
        self.cluster = Cluster(self)
        self.cluster.secret("token", "sesame")

    def apply(self, sync, b_format="html", size_max="4MiB", b_size_max="8MiB"):
        self.cluster.apply(
            "synod: 1\nconnections:\n"
            f"  db: {{ type: sqlite, path: {self.dir / 'db'} }}"
            + self.a.connection("adf", MULTIPART, size_max)
            + self.b.connection(b_format, TWO_STEPS, b_size_max)
            + f"syncs:\n  s: {sync}\n")

    def sql(self, statement, *values):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            return db.execute(statement, values).fetchall()

    def create_tables(self):
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE issues (ref text NOT NULL PRIMARY KEY,"
                 " title text, body text)")
        self.sql("CREATE TABLE files (synod_key text NOT NULL PRIMARY KEY,"
                 " issue text, name text, content blob)")

    def assert_equal_sides(self):
        done = self.cluster.run("sync", "compare", "s")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def wait_letter(self, text):
        wait_until(lambda: text in json.dumps(self.cluster.dead_letters()),
                   f"a dead letter with '{text}'")


class Content(Files):
    def wait_files(self, tracker, files):
        """The diff of wait_equal would take seconds for a large file."""
        wait_until(lambda: tracker.files() == sorted(files),
                   f"the files {[name for name, _ in files]}")

    def test_short_original_survives_its_lossy_copy(self):
        self.create_tables()
        self.apply("""
    between: [a, b]
    tables:
      - { table: issues, where: { a: "title != 'x'", b: "title != 'x'" } }""", "text")
        self.b.faults.once("lose", "^POST /issues")
        issue = self.a.add(title="one", body=ORIGINAL)["id"]
        self.wait_equal(lambda: self.b.values("body"), ["> 2*3 <script> now"])
        copy, = self.b.issues

        self.b.edit(copy, title="two")
        self.wait_equal(lambda: self.a.values("title"), ["two"])
        self.a.edit(issue, title="three")
        self.wait_equal(lambda: self.b.values("title"), ["three"])
        self.assertNotIn("body", self.a.patches + self.b.patches)
        self.assertEqual(self.a.values("body"), [ORIGINAL])
        self.assert_equal_sides()

        self.b.edit(copy, body="# *new*")
        self.wait_equal(lambda: self.a.values("body")[0]["content"], [
            {"type": "paragraph",
             "content": [{"type": "text", "text": "# *new*"}]}])
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertNotIn("value_bent", self.cluster.logs())

    def test_original_survives_the_initial_load(self):
        self.create_tables()
        self.sql("INSERT INTO issues VALUES ('k', 'one', '__a__')")
        self.a.add(title="two", body=ORIGINAL)
        self.b.add(title="three", body="c")
        self.apply("{ between: [db, a, b], tables: [issues] }", "text")
        self.wait_equal(lambda: sorted(self.b.values("body")),
                        ["> 2*3 <script> now", "a", "c"])
        self.b.add(title="four", body="d")
        self.wait_equal(lambda: len(self.a.issues), 4)
        self.wait_equal(
            lambda: self.sql("SELECT body FROM issues ORDER BY title"),
            [("d",), ("__a__",), ("c",), ("> 2\\*3 \\<script> **now**",)])
        self.assertEqual(self.a.values("body")[0], ORIGINAL)
        self.assertNotIn("body", self.a.patches + self.b.patches)
        self.assertEqual(self.cluster.ctl("conflict", "list")["result"], [])

    def test_original_survives_a_new_side(self):
        self.create_tables()
        self.sql("INSERT INTO issues VALUES ('k', 'one', '__a__')")
        self.apply("{ between: [b, db], tables: [issues] }", "text")
        self.wait_equal(lambda: self.b.values("body"), ["a"])
        self.b.add(title="two")
        self.wait_equal(lambda: len(self.sql("SELECT * FROM issues")), 2)
        self.apply("{ between: [b, db, a], tables: [issues] }", "text")
        self.wait_equal(lambda: len(self.a.issues), 2)
        self.b.add(title="three")
        self.wait_equal(lambda: len(self.sql("SELECT * FROM issues")), 3)
        self.assertEqual(self.sql("SELECT body FROM issues WHERE ref = 'k'"),
                         [("__a__",)])

    def test_original_survives_a_conflict(self):
        self.create_tables()
        self.apply("{ between: [a, b], tables: [issues] }", "text")
        issue = self.a.add(title="one", body=ORIGINAL)["id"]
        self.wait_equal(lambda: self.b.values("title"), ["one"])
        for i in range(4):
            with self.a.lock, self.b.lock:
                self.a.edit(issue, title=f"a{i}")
                self.b.edit(*self.b.issues, title=f"b{i}")
            wait_until(lambda: self.a.values("title") == self.b.values("title"))
        self.assertEqual(self.a.values("body"), [ORIGINAL])
        self.assertNotIn("body", self.a.patches + self.b.patches)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_row_is_whole_when_it_returns_to_the_filter(self):
        self.create_tables()
        self.apply("""
    between: [db, b]
    tables: [{ table: issues, where: { b: "title != 'x'" } }]""")
        self.sql("INSERT INTO issues VALUES ('k', 'one', '__a__')")
        self.wait_equal(lambda: self.b.values("title"), ["one"])
        self.b.edit(*self.b.issues, title="x")
        self.wait_equal(lambda: self.sql("SELECT * FROM issues"), [])
        self.b.edit(*self.b.issues, title="two")
        self.wait_equal(lambda: self.sql("SELECT * FROM issues"),
                        [("k", "two", "**a**")])

    def test_database_keeps_its_markdown(self):
        self.create_tables()
        self.apply("{ between: [db, b], tables: [issues] }")
        self.sql("INSERT INTO issues VALUES ('k', 'one', '* __a__ b')")
        self.wait_equal(lambda: self.b.values("body"),
                        ["<ul><li><strong>a</strong> b</li></ul>"])
        self.b.edit(*self.b.issues, title="two")
        self.wait_equal(lambda: self.sql("SELECT title, body FROM issues"),
                        [("two", "* __a__ b")])
        self.assert_equal_sides()

        self.sql("UPDATE issues SET body = 'a' || char(10, 10) || 'b'")
        self.wait_equal(lambda: self.b.values("body"), ["<p>a</p><p>b</p>"])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_invalid_settings_are_rejected(self):
        valid = "synod: 1\nconnections:" + self.a.connection(
            "adf", MULTIPART, "1MiB")
        for old, new, message in (
                ("field: ref", "mark: body", "cannot hold the key marker"),
                ("format: adf", "as: text", "'as' requires 'format'"),
                ("1MiB", "251MiB", "not a size from 1B to 250MiB"),
                ("name: name,", "name: nome,", "has no text field 'nome'"),
                ("url: link,", "", "needs either 'url' or a GET 'call'"),
                ("form: file", "call: POST /up", "token of the upload")):
            done = self.cluster.plan(valid.replace(old, new))
            self.assertIn(message, done.stdout + done.stderr)

    def test_files_go_both_ways_once(self):
        self.create_tables()
        issue = self.a.add(title="one")["id"]
        files = [("large.bin", self.random.randbytes(3 << 20)), ("empty", b""),
                 ("ä & {token}=?.txt", b"\r\n--x\r\n\0")]
        self.a.attach(issue, *files[0])
        self.b.faults.once("lose", "^POST /uploads")
        self.b.faults.once("lose", "^PUT")
        self.apply("{ between: [a, b], tables: [issues, files] }")
        self.wait_equal(lambda: len(self.b.files()), 1)
        self.a.attach(issue, *files[1])
        self.a.attach(issue, *files[2])
        self.wait_files(self.b, files)

        files.append(("ü; back.txt", b"back"))
        self.a.faults.once("lose", "^POST /issues/.*/files")
        self.b.attach(*self.b.issues, *files[3])
        self.wait_files(self.a, files)
        files.append(("last", b"last"))
        self.b.attach(*self.b.issues, *files[4])
        self.wait_files(self.a, files)
        self.assertEqual(self.b.files(), sorted(files))
        self.assertEqual(self.media.count(), len(files))
        self.assertEqual(self.a.faults.injected["lose"], 1)
        self.assertEqual(self.b.faults.injected["lose"], 2)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_failed_downloads_block_nothing(self):
        sync = "{ between: [db, a], tables: [issues, files] }"
        stored = "SELECT name, content FROM files ORDER BY name"
        self.create_tables()
        issue = self.a.add(title="one")["id"]
        large = self.a.attach(issue, "large", b"x" * 2000)["id"]
        self.media.broken.add(("a", self.a.attach(issue, "late", b"1")["id"]))
        self.a.attach(issue, "small", b"2")
        self.apply(sync, size_max="1KiB")
        self.wait_equal(lambda: self.sql(stored), [("small", b"2")])
        self.wait_letter("larger than 1024 bytes")
        self.wait_letter("status 503")
        self.assertEqual(self.a.count(f"GET /files/{large}$"), 0)

        self.cluster.restart("n1")
        self.media.broken.clear()
        self.wait_equal(lambda: len(self.sql(stored)), 2)
        self.apply(sync)
        self.wait_equal(lambda: self.sql(stored), self.a.files())
        self.wait_equal(self.cluster.dead_letters, [])
        self.assert_equal_sides()

    def test_blob_is_uploaded_and_cannot_change(self):
        self.create_tables()
        self.apply("{ between: [db, a], tables: [issues, files] }",
                   size_max="1KiB")
        insert = ("INSERT INTO files VALUES ('00000000-0000-4000-8000-"
                  "00000000000' || ?, 'k', ?, ?)")
        self.sql("INSERT INTO issues VALUES ('k', 'one', NULL)")
        self.sql(insert, 1, 'a"\r\nX: y', b"\0\1")
        self.wait_equal(self.a.files, [("a%22%0D%0AX: y", b"\0\1")])
        self.assertEqual(self.cluster.dead_letters(), [])
        self.assertEqual(self.media.count(), 0)

        self.sql("UPDATE files SET content = x'0002'")
        self.wait_letter("cannot be changed")
        self.sql(insert, 2, "large", b"x" * 2000)
        self.wait_letter("has 2000 bytes")
        self.assertEqual(len(self.a.files()), 1)


if __name__ == "__main__":
    main()
