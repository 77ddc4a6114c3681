"""Private issues, notes and files between SQLite and a real Redmine."""

import contextlib
import json
import sqlite3

from harness import Cluster, Story, main, wait_until
from trackers import Redmine

SCHEMA = """
    CREATE TABLE issues (synod_key TEXT PRIMARY KEY, subject TEXT, parent TEXT, private BOOLEAN);
    CREATE TABLE comments (synod_key TEXT PRIMARY KEY, issue TEXT, body TEXT, private BOOLEAN);
    CREATE TABLE attachments (synod_key TEXT PRIMARY KEY, issue TEXT, filename TEXT, content BLOB);
"""

DEFINITION = """
synod: 1
connections:
  db: { type: sqlite, path: PATH }
  redmine:
    type: http
    api: redmine
    url: URL
    vars: { user_id: USER }
    tables:
      issues:
        changes: { every: 1s }
        create: { with: { project_id: 1 } }
        SETTINGS
syncs:
  tracker:
    between: [redmine, db]
    tables:
      - { table: issues, fields: [FIELDS] }
      - { table: comments, fields: [issue, body, private] }
      - { table: attachments, fields: [issue, filename, content] }
"""

# Of Redmine's default roles, only the manager may set notes as private.
MANAGER, REPORTER = 3, 5


def key(number):
    return f"00000000-0000-4000-8000-{number:012}"


class Private(Story):
    def setUp(self):
        super().setUp()
        self.redmine = Redmine(self)
        self.cluster = Cluster(self)
        self.project = self.redmine.add_project("Shop")
        with contextlib.closing(sqlite3.connect(self.dir / "db.sqlite")) as db:
            db.executescript(SCHEMA)

    def sql(self, statement, *values):
        with contextlib.closing(sqlite3.connect(self.dir / "db.sqlite", timeout=60)) as db, db:
            return db.execute(statement, values).fetchall()

    def column(self, name, table):
        return sorted(value for value, in self.sql(f"SELECT {name} FROM {table}"))

    def start(self, settings="", roles=None, fields="subject"):
        """With `roles`, a list per project, Synod's account is not an administrator."""
        user, token = 1, self.redmine.token
        if roles:
            user = self.redmine.add_user("synod")
            self.redmine.call("PUT", f"/users/{user}.json", {"user": {"admin": False}})
            token = self.redmine.call("GET", f"/users/{user}.json")["user"]["api_key"]
            for project, ids in roles.items():
                self.redmine.call("POST", f"/projects/{project}/memberships.json",
                                  {"membership": {"user_id": user, "role_ids": ids}})
        self.cluster.secret("redmine", token)
        text = DEFINITION
        for word, value in (("PATH", self.dir / "db.sqlite"), ("URL", self.redmine.proxy.url),
                            ("USER", user), ("SETTINGS", settings), ("FIELDS", fields)):
            text = text.replace(word, str(value))
        self.cluster.apply(text)

    def create(self, subject, **fields):
        return self.redmine.create(**{"project_id": self.project, "subject": subject, **fields})

    def add_note(self, number, subject, body, private):
        self.sql("INSERT INTO comments SELECT ?, synod_key, ?, ? FROM issues WHERE subject = ?",
                 key(number), body, private, subject)

    def notes(self, issue):
        return [(j["notes"].splitlines()[0], j["private_notes"])
                for j in self.redmine.issue(issue)["journals"] if j["notes"]]

    def wait_dead_letters(self, count, text):
        self.wait_equal(lambda: [text in json.dumps(letter)
                                 for letter in self.cluster.dead_letters()], [True] * count)

    def test_note_needs_the_permission_in_its_project(self):
        other = self.redmine.add_project("Billing")
        denied, allowed = self.create("Denied"), self.create("Allowed", project_id=other)
        # The reporter may edit notes, but not make them private.
        with contextlib.closing(sqlite3.connect(self.redmine.dir / "redmine.db")) as db, db:
            db.execute("UPDATE roles SET permissions = permissions || ? WHERE id = ?",
                       ("- :edit_own_issue_notes\n", REPORTER))
        self.start(roles={self.project: [REPORTER], other: [REPORTER, MANAGER]})
        self.wait_equal(lambda: self.column("subject", "issues"), ["Allowed", "Denied"])
        self.add_note(1, "Denied", "Secret", True)
        self.add_note(2, "Denied", "Open", False)
        self.add_note(3, "Allowed", "Secret", True)
        self.wait_equal(lambda: self.notes(allowed), [("Secret", True)])
        self.wait_equal(lambda: self.notes(denied), [("Open", False)])
        self.wait_dead_letters(1, "Set notes as private")

        self.sql("UPDATE comments SET body = 'Secret 2', private = 1 WHERE synod_key = ?", key(2))
        self.wait_dead_letters(2, "Set notes as private")
        # An edit of the text alone must not be sent either.
        self.cluster.ctl("dlq", "discard", "--all", "--yes")
        self.sql("UPDATE comments SET body = 'Secret 3' WHERE private AND synod_key != ?", key(3))
        self.wait_dead_letters(2, "Set notes as private")
        self.add_note(4, "Denied", "Last", False)
        wait_until(lambda: len(self.notes(denied)) == 2, "the last note")
        self.assertEqual(self.notes(denied), [("Open", False), ("Last", False)])

        membership, = self.redmine.call(
            "GET", f"/projects/{self.project}/memberships.json")["memberships"]
        self.redmine.call("PUT", f"/memberships/{membership['id']}.json",
                          {"membership": {"role_ids": [MANAGER]}})
        self.cluster.ctl("dlq", "replay", "--all", "--yes")
        self.wait_equal(lambda: self.notes(denied),
                        [("Secret 3", True), ("Last", False), ("Secret 3", True)])

    def test_files_of_a_private_note_stay(self):
        issue = self.create("Crash")

        def upload(name, **note):
            token = self.redmine.call("POST", f"/uploads.json?filename={name}", b"data",
                                      kind="application/octet-stream")["upload"]["token"]
            self.redmine.edit(issue, uploads=[{"token": token, "filename": name}], **note)
        upload("secret1.txt", notes="Secret", private_notes=True)
        upload("plain.txt")
        # This account does not even see the private notes.
        self.start(roles={self.project: [REPORTER]})
        self.wait_equal(lambda: self.column("filename", "attachments"), ["plain.txt"])
        upload("secret2.txt", notes="Secret", private_notes=True)
        upload("open.txt", notes="Open")
        self.wait_equal(lambda: self.column("filename", "attachments"), ["open.txt", "plain.txt"])
        self.assertEqual(self.redmine.proxy.count("^GET /attachments/download/[13]$"), 0)
        self.assertEqual(len(self.redmine.issue(issue)["attachments"]), 4)

    def test_short_issue_that_is_made_private_leaves(self):
        issue = self.create("Crash")
        self.create("Secret", is_private=True)
        self.create("Unselected", priority_id=1)
        self.redmine.edit(issue, notes="Open")
        self.start("only: priority.id = 2\n        skip: tracker.id = 3")
        self.wait_equal(lambda: self.column("body", "comments"), ["Open"])
        self.assertEqual(self.column("subject", "issues"), ["Crash"])
        self.sql("CREATE TABLE seen (text TEXT)")
        self.sql("CREATE TRIGGER keep AFTER INSERT ON comments "
                 "BEGIN INSERT INTO seen VALUES (new.body); END")

        self.redmine.edit(issue, is_private=True, subject="Secret crash", notes="Secret")
        self.wait_equal(lambda: self.column("subject", "issues") + self.column("body", "comments"),
                        [])
        self.redmine.edit(issue, notes="Later")
        self.create("Marker")
        self.wait_equal(lambda: self.column("subject", "issues"), ["Marker"])
        self.assertEqual(self.column("text", "seen"), [])
        self.assertEqual(len(self.notes(issue)), 3)

        self.redmine.edit(issue, is_private=False, subject="Crash")
        self.wait_equal(lambda: self.column("body", "comments"), ["Later", "Open", "Secret"])
        self.assertEqual(self.column("subject", "issues"), ["Crash", "Marker"])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_public_subtasks_of_a_private_issue(self):
        later = self.create("Later")
        self.create("One", parent_issue_id=self.create("Secret", is_private=True))
        two = self.create("Two", parent_issue_id=later)
        self.start(fields="subject, parent")
        self.wait_equal(lambda: self.column("subject", "issues"), ["Later", "One", "Two"])
        self.redmine.edit(later, is_private=True)
        self.wait_equal(lambda: self.column("subject", "issues"), ["One", "Two"])
        self.redmine.edit(two, subject="Three")
        self.wait_equal(lambda: self.column("subject", "issues"), ["One", "Three"])
        self.assertEqual(self.redmine.issue(two)["parent"], {"id": later})
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_delete_spares_subtasks(self):
        self.create("Subtask", parent_issue_id=self.create("Parent"))
        self.create("Leaf")
        self.start()
        self.wait_equal(lambda: self.column("subject", "issues"), ["Leaf", "Parent", "Subtask"])
        self.sql("DELETE FROM issues WHERE subject != 'Subtask'")
        self.wait_dead_letters(1, "subtasks too")
        self.wait_equal(lambda: [i["subject"] for i in self.redmine.issues()],
                        ["Parent", "Subtask"])

    def test_private_issues_by_opt_in(self):
        self.create("Secret", is_private=True)
        self.start("private: { skip: false }", fields="subject, private")
        self.sql("INSERT INTO issues VALUES (?, 'Mine', NULL, 1)", key(1))
        self.wait_equal(lambda: self.sql("SELECT subject, private FROM issues ORDER BY 1"),
                        [("Mine", 1), ("Secret", 1)])
        self.wait_equal(lambda: [i["is_private"] for i in self.redmine.issues()], [True, True])

        self.start("private: { skip: false }", {self.project: [REPORTER]}, "subject, private")
        self.sql("INSERT INTO issues VALUES (?, 'Denied', NULL, 1)", key(2))
        self.wait_dead_letters(1, "administrator")
        self.assertEqual(len(self.redmine.issues()), 2)


if __name__ == "__main__":
    main()
