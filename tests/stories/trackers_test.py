"""The story of jira-zendesk between real trackers, through faulty proxies."""

import re

from harness import Cluster, Story, main, wait_until
from harness.pyyaml import yaml
from trackers import RT, Gitea, Redmine

REDMINE_GITEA = """
connections:
  redmine:
    tables:
      projects: { match: [name] }
      issues:
        fields:
          status: { values: { open: [New, '*'], closed: [Closed, Resolved, Rejected] } }
syncs:
  trackers:
    between: [redmine, gitea]
    tables:
      - { redmine: projects, gitea: milestones, fields: [{ redmine: name, gitea: title }] }
      - table: issues
        fields: [{ redmine: subject, gitea: title }, { redmine: description, gitea: body },
                 { redmine: status, gitea: state }, { redmine: project, gitea: milestone },
                 assignee]
      - { table: comments, where: { redmine: private = false } }
      - attachments
"""

TWO_REDMINES = """
syncs:
  trackers:
    between: [a, b]
    tables:
      - projects
      - { table: issues, except: [number] }
      - comments
"""

RT_GITEA = """
syncs:
  trackers:
    between: [rt, gitea]
    tables:
      - rt: tickets
        gitea: issues
        fields: [{ rt: subject, gitea: title }, { rt: owner, gitea: assignee }]
      - table: comments
        fields: [{ rt: ticket, gitea: issue }, body, author, private]
        where: { rt: private = false }
"""

DESCRIPTION = "Steps:\n\n1. *run* `a < b`\n2. wait  \n\n    indented, é"
WRITES = "^(POST|PUT|PATCH|DELETE)"


def visible(text):
    """The text without Synod's hidden key."""
    return re.sub(r"\s*<!--.*?-->", "", text or "")


def last_line(text):
    return visible(text).splitlines()[-1]


class Trackers(Story):
    def start(self, text, nodes=1, **sides):
        self.sides = sides.values()
        self.cluster = Cluster(self, nodes)
        definition = {"synod": 1, "connections": {}, **yaml.safe_load(text)}
        for name, side in sides.items():
            api = type(side).__name__.lower()
            self.cluster.secret(name, side.token)
            connection = definition["connections"].setdefault(name, {})
            connection.update(type="http", api=api, url=side.proxy.url, auth={
                "header": "Authorization", "prefix": "token ", "value": f"secret://{name}"})
            if api == "redmine":
                connection["auth"] = {"header": "X-Redmine-API-Key", "value": f"secret://{name}"}
            connection["vars"] = dict(side.VARS)
            tables = connection.setdefault("tables", {})
            for table in side.POLLED:
                tables.setdefault(table, {})["changes"] = {"every": "2s"}
            for table in side.POLLED + side.CHILDREN:
                tables.setdefault(table, {})["settle"] = "5s"
        self.cluster.apply(yaml.safe_dump(definition, sort_keys=False))

    def writes(self):
        return sum(side.proxy.count(WRITES) for side in self.sides)

    def kill_while_writing(self, task):
        writes = self.writes()
        wait_until(lambda: self.writes() >= writes + 2, "writes in progress", 300)
        self.cluster.restart_owner(task)

    def converge(self, check):
        """Waits until check() passes and five polls of each side go by without a write.

        Synod removes its marker from a new record after the record has appeared."""
        def passes():
            self.wait_polls(1)
            return check() or True

        def is_quiet():
            writes = self.writes()
            self.wait_polls(5)
            return self.writes() == writes
        wait_until(passes, "the sides to be equal", 600)
        wait_until(is_quiet, "the writes to end")
        check()
        self.assertEqual(self.cluster.dead_letters(), [])

    def wait_polls(self, count):
        def polls():
            return [side.proxy.count(r"^GET \S*(issues(.json)?|tickets)\?") for side in self.sides]
        before = polls()
        wait_until(lambda: all(n >= m + count for n, m in zip(polls(), before)), "polls")

    def test_redmine_and_gitea(self):
        redmine, gitea, count = Redmine(self), Gitea(self), 4
        users = {login: redmine.add_user(login) for login in ("ann", "bob")}
        names = ["Shop", "Billing"]
        projects = {name: redmine.add_project(name, users.values()) for name in names}
        milestones = {name: gitea.repo("POST", "/milestones", {"title": name})["id"]
                      for name in reversed(names)}
        for login in reversed(users):
            gitea.add_user(login)
        for side in (redmine, gitea):
            side.proxy.faults.set(limit=(15, 1), match=WRITES, lose=0.1, fail_after=0.05,
                                  fail_before=0.03, throttle=0.03)
        redmine.proxy.faults.once("lose", "^POST /issues")
        for path in ("issues", "comments", "assets"):
            gitea.proxy.faults.once("lose", f"^POST .*/{path}$")

        # Even issues are created in Redmine, odd ones in Gitea.
        for i in range(0, count, 2):
            redmine.create(project_id=projects[names[i // 2 % 2]], subject=f"Issue {i}",
                           description=DESCRIPTION, assigned_to_id=users["ann"])
        self.start(REDMINE_GITEA, nodes=3, redmine=redmine, gitea=gitea)
        for i in range(1, count, 2):
            gitea.repo("POST", "/issues", {"title": f"Issue {i}", "body": DESCRIPTION,
                                           "milestone": milestones[names[i // 2 % 2]]}, "bob")
        self.converge(lambda: self.assertEqual(
            (len(redmine.issues()), len(gitea.issues())), (count, count)))
        pairs = list(zip(
            (i["id"] for i in sorted(redmine.issues(), key=lambda i: i["subject"])),
            (i["number"] for i in sorted(gitea.issues(), key=lambda i: i["title"]))))

        for turn in range(3):
            for i, (left, right) in enumerate(pairs):
                redmine.edit(left, "ann", notes=f"r {i}.{turn}", subject=f"Issue {i}.{turn}")
                gitea.repo("POST", f"/issues/{right}/comments", {"body": f"g {i}.{turn}"}, "bob")
                if turn == 0:
                    redmine.edit(left, "ann", notes="Secret", private_notes=True)
                    gitea.repo("PATCH", f"/issues/{right}", {"assignees": ["bob"]})
                if turn == 1:
                    redmine.attach(left, "r.log", b"\0r%d" % i)
                    gitea.attach(right, "g.log", b"\xffg%d" % i)
                if turn == 2 and i % 2:
                    gitea.repo("PATCH", f"/issues/{right}", {"state": "closed"})
                elif turn == 2:
                    redmine.edit(left, status_id=3)
            self.kill_while_writing(("redmine/capture", "gitea/capture")[turn % 2])

        def check():
            lefts, rights = redmine.issues(), gitea.issues()
            self.assertEqual((len(lefts), len(rights)), (count, count))
            for i, (left, right) in enumerate(pairs):
                a, b = redmine.issue(left), gitea.repo("GET", f"/issues/{right}")
                self.assertEqual((a["subject"], b["title"]), (f"Issue {i}.2",) * 2)
                self.assertEqual((a["project"]["name"], b["milestone"]["title"]),
                                 (names[i // 2 % 2],) * 2)
                self.assertEqual((a["status"]["name"], b["state"]),
                                 (("Resolved", "Closed")[i % 2], "closed"))
                self.assertEqual((a.get("assigned_to", {}).get("id"), b["assignee"]["login"]),
                                 (users["bob"], "bob"))
                # Redmine stores CRLF. That must not come back to an issue from Gitea.
                stored = DESCRIPTION.replace("\n", "\r\n")
                self.assertEqual((visible(a["description"]), visible(b["body"])),
                                 (stored, DESCRIPTION if i % 2 else stored))
                notes = [j["notes"] for j in a["journals"] if j["notes"] and not j["private_notes"]]
                comments = [c["body"] for c in gitea.repo("GET", f"/issues/{right}/comments")]
                for texts in (notes, comments):
                    self.assertEqual(sorted(map(last_line, texts), key=lambda line: line[0]), [
                        f"{side} {i}.{turn}" for side in "gr" for turn in range(3)])
                self.assertEqual(sum("Ann Smith" in text for text in comments), 3)
                self.assertEqual(sum("bob" in text for text in notes), 3)
                files = [("g.log", b"\xffg%d" % i), ("r.log", b"\0r%d" % i)]
                self.assertEqual((redmine.files(a), gitea.files(b)), (files, files))
        self.converge(check)
        self.assertEqual(len(gitea.repo("GET", "/milestones")), len(names))

    def test_short_issues_and_comments_go_both_ways_once(self):
        redmine, gitea = Redmine(self), Gitea(self)
        left = redmine.create(project_id=redmine.add_project("Shop"), subject="Issue")
        redmine.edit(left, notes="Secret", private_notes=True)
        redmine.edit(left, notes="From Redmine")
        gitea.proxy.faults.once("lose", "^POST .*/issues$")
        self.start(REDMINE_GITEA, redmine=redmine, gitea=gitea)
        wait_until(gitea.issues, "the issue")
        gitea.repo("POST", "/issues/1/comments", {"body": "From Gitea"})

        def check():
            self.assertEqual([(i["title"], i["milestone"]["title"]) for i in gitea.issues()],
                             [("Issue", "Shop")])
            self.assertCountEqual(
                [last_line(c["body"]) for c in gitea.repo("GET", "/issues/1/comments")],
                ["From Redmine", "From Gitea"])
            self.assertCountEqual(
                [last_line(j["notes"]) for j in redmine.issue(left)["journals"] if j["notes"]],
                ["Secret", "From Redmine", "From Gitea"])
        self.converge(check)

    def test_references_between_two_redmines(self):
        a, b = Redmine(self, "a"), Redmine(self, "b")
        b.add_user("bob")
        users = a.add_user("ann"), b.add_user("ann")
        b.add_project("Intranet")
        b.add_project("Shop", users[1:])
        projects = {"Shop": a.add_project("Shop", users[:1]), "Billing": a.add_project("Billing")}
        expected = {}
        for i in range(10):
            name = ("Shop", "Billing")[i % 2]
            a.create(project_id=projects[name], subject=f"Issue {i}", priority_id=1 + i // 4,
                     assigned_to_id=users[0] if name == "Shop" else "",
                     parent_issue_id=i - 1 if i in (2, 3) else "")
            expected[f"Issue {i}"] = (name, 1 + i // 4, "Ann Smith" if name == "Shop" else None,
                                      f"Issue {i - 2}" if i in (2, 3) else None)
        a.edit(1, "ann", notes="Secret", private_notes=True)
        a.edit(1, "ann", notes="Open")
        b.proxy.faults.set(match=WRITES, lose=0.15)
        b.proxy.faults.once("lose", "^POST /projects")
        self.start(TWO_REDMINES, a=a, b=b)
        self.kill_while_writing("b/capture")

        def check():
            for side in (a, b):
                issues = side.issues()
                subjects = {issue["id"]: issue["subject"] for issue in issues}
                self.assertEqual(sorted(subjects.values()), sorted(expected))
                self.assertEqual({i["subject"]: (
                    i["project"]["name"], i["priority"]["id"], i.get("assigned_to", {}).get("name"),
                    subjects.get(i.get("parent", {}).get("id"))) for i in issues}, expected)
                (first,) = (number for number in subjects if subjects[number] == "Issue 0")
                self.assertEqual([(last_line(j["notes"]), j["private_notes"])
                                  for j in side.issue(first)["journals"] if j["notes"]],
                                 [("Secret", True), ("Open", False)])
                self.assertEqual(side.call("GET", "/projects.json")["total_count"], 3)
        self.converge(check)

    def test_rt_and_gitea(self):
        rt, gitea = RT(self), Gitea(self)
        gitea.add_user("ann")
        rt.rest("PUT", "/user/root", {"EmailAddress": "ann@acme.org"})
        rt.rest("POST", "/ticket", {"Queue": "General", "Subject": "Printer"})
        rt.rest("POST", "/ticket/1/comment", {"Content": "Secret", "ContentType": "text/plain"})
        rt.proxy.faults.once("lose", "^POST .*/comment$")
        self.start(RT_GITEA, rt=rt, gitea=gitea)
        wait_until(gitea.issues, "the issue")
        gitea.repo("PATCH", "/issues/1", {"assignees": ["ann"]})
        for text in ("One", "Two"):
            gitea.repo("POST", "/issues/1/comments", {"body": text}, "ann")

        def check():
            self.assertEqual(rt.rest("GET", "/ticket/1")["Owner"]["id"], "root")
            self.assertEqual([last_line(part["Content"]) for part in rt.rest(
                "GET", "/ticket/1/attachments?fields=Content")["items"]], ["Secret", "One", "Two"])
            self.assertEqual([c["body"] for c in gitea.repo("GET", "/issues/1/comments")],
                             ["One", "Two"])
        self.converge(check)


if __name__ == "__main__":
    main()
