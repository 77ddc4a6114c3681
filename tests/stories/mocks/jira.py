"""Jira Cloud's REST API v3, as its reference describes it: one project."""

import base64
import datetime
import email.parser
import email.policy
import itertools
import re
import time

from harness import MockApi, Response, route

from .access import Access

API = "/rest/api/3"
BOT = "bot@acme.org"
PRIORITIES = ("Highest", "High", "Medium", "Low", "Lowest")
# Reviews start only from work in progress. All else is allowed.
STATUSES = ("Backlog", "To Do", "In Review", "In Progress", "Done")
ROLES = ("Administrators", "Developers")
SCREEN = ("summary", "description", "duedate", "priority", "labels", "assignee")
INTERNAL = {"key": "sd.public.comment", "value": {"internal": True}}


def document(*blocks):
    """An ADF document. A string stands for a paragraph."""
    return {"type": "doc", "version": 1, "content": [
        {"type": "paragraph", "content": [{"type": "text", "text": block}]}
        if isinstance(block, str) else block for block in blocks]}


def text_of(node):
    if not node:
        return ""
    glue = "\n" if node["type"] == "doc" else ""
    return node.get("text", "") + glue.join(map(text_of, node.get("content", [])))


def _refuse(field, why):
    raise Response(400, {"errorMessages": [], "errors": {field: why}})


def _check_document(field, value):
    if not isinstance(value, dict) or (value.get("type"), value.get("version")) != ("doc", 1):
        _refuse(field, "Operation value must be an Atlassian Document")


def _stamp(seconds):
    moment = datetime.datetime.fromtimestamp(
        seconds, datetime.timezone(datetime.timedelta(hours=1)))
    return moment.isoformat(timespec="milliseconds").replace("+01:00", "+0100")


class Jira(Access, MockApi):
    """The search shows a change after `lag_s`. Methods without a route are
    what people do in the user interface."""

    SYSTEM = "Jira"

    def __init__(self, story, users=(), lag_s=0.5):
        super().__init__(story)
        self.lag_s, self.token = lag_s, "jira-token"
        self.ids = itertools.count(10001)
        self.issues, self.files, self.emails = {}, {}, 0
        self.unavailable = set()  # IDs that a bulk fetch reports as retriable errors
        self.is_service_desk = False
        self.unassignable = set()  # Addresses of users who are not in the project
        self.users = {address: {
            "accountId": f"557058:{i:04x}", "emailAddress": address,
            "displayName": address.partition("@")[0].title(),
        } for i, address in enumerate((BOT, *users))}

    def authorize(self, request):
        login = base64.b64encode(f"{BOT}:{self.token}".encode()).decode()
        if request.headers["Authorization"] != f"Basic {login}":
            raise Response(200, {"issues": []},
                           {"X-Seraph-LoginReason": "AUTHENTICATED_FAILED"})

    def _may(self, key):
        if key == "USER_PICKER":
            return self.has("Site", "Browse users and groups")
        return self.has("Project", key.replace("_", " ").title())

    def _require(self, key):
        if not self._may(key):
            raise Response(403, {"errorMessages": ["You do not have permission."], "errors": {}})

    def _check_notify(self, request):
        if request.query.get("notifyUsers") == "false":
            self._require("ADMINISTER_PROJECTS")

    def _screen(self):
        return [name for name in SCREEN if self.has("Screens", name)]

    @route("GET", API + "/mypermissions")
    def permissions(self, request):
        return {"permissions": {key: {"havePermission": self._may(key)}
                                for key in request.query["permissions"].split(",")}}

    @route("GET", API + "/project/SHOP/roledetails")
    def roles(self, request):
        return [{"name": role} for role in ROLES if self.has("Project role", role)]

    @route("GET", API + "/issue/createmeta/SHOP/issuetypes")
    def issue_types(self, request):
        return {"issueTypes": [{"id": "3", "name": "Task"}]}

    @route("GET", API + "/issue/createmeta/SHOP/issuetypes/3")
    def create_screen(self, request):
        return {"fields": [{"fieldId": name} for name in self._screen()]}

    def _issue(self, issue_id):
        if issue_id not in self.issues:
            raise Response(404, {"errorMessages": ["Issue does not exist"]})
        return self.issues[issue_id]

    def create(self, **fields):
        with self.lock:
            issue_id = str(next(self.ids))
            self.issues[issue_id] = {
                "id": issue_id, "status": "To Do", "priority": "Medium",
                "description": None, "duedate": None, "assignee": None,
                "project": "SHOP", "labels": [], "properties": {}, "comments": [],
                "attachments": [], "created": time.time(), "updated": 0}
            self.edit(issue_id, **fields)
            return issue_id

    def edit(self, issue_id, **fields):
        with self.lock:
            issue = self._issue(issue_id)
            issue.update(fields, updated=max(time.time(), issue["updated"] + 0.002))

    def comment(self, issue_id, author, body, role=None, properties=()):
        with self.lock:
            comment = {
                "id": str(next(self.ids)), "author": self.users[author],
                "body": body, "updated": _stamp(time.time()), "properties": list(properties),
                "jsdPublic": not (self.is_service_desk and INTERNAL in properties)}
            if role:
                comment["visibility"] = {"type": "role", "value": role}
            self._issue(issue_id)["comments"].append(comment)
            self.edit(issue_id)
            return comment

    def attach(self, issue_id, filename, content):
        with self.lock:
            record = {"id": str(next(self.ids)), "filename": filename,
                      "size": len(content)}
            self._issue(issue_id)["attachments"].append(record)
            self.files[record["id"]] = content
            self.edit(issue_id)
            return record

    def _show(self, issue, names, properties=()):
        fields = {
            **{name: issue[name] for name in (
                "summary", "description", "duedate", "labels")},
            "status": {"name": issue["status"]},
            "priority": {"name": issue["priority"]},
            "assignee": self.users.get(issue["assignee"]),
            "attachment": issue["attachments"],
            "updated": _stamp(issue["updated"])}
        shown = {"id": issue["id"], "key": f"SHOP-{int(issue['id']) - 10000}",
                 "fields": {name: value for name, value in fields.items()
                            if name in names or "*navigable" in names}}
        if properties:
            shown["properties"] = {key: value for key, value in
                                   issue["properties"].items() if key in properties}
        return shown

    def _accept(self, fields):
        accepted = {}
        for name, value in fields.items():
            if name not in self._screen():
                _refuse(name, f"Field '{name}' cannot be set")
            elif name == "description" and value is not None:
                _check_document(name, value)
            elif name == "summary" and (not value or len(value) > 255):
                _refuse(name, "A summary must have 1 to 255 characters")
            elif name == "priority":
                value = (value or {}).get("name")
                if value not in PRIORITIES:
                    _refuse(name, "Specify a valid priority")
            elif name == "assignee" and value is not None:
                self._require("ASSIGN_ISSUES")
                value = next((address for address, user in self.users.items()
                              if user["accountId"] == value["accountId"]), None)
                if not value or value in self.unassignable:
                    _refuse(name, "The user cannot be assigned issues")
            accepted[name] = value
        return accepted

    @route("POST", API + "/search/jql")
    def search(self, request):
        query = request.json
        label, since = re.fullmatch(
            r'(?:project = "SHOP"|\(project = "SHOP" or labels = "(.*)"\)) '
            r"and updated >= (-?\d+) order by updated asc", query["jql"]).groups()
        found = sorted((issue for issue in self.issues.values()
                        if int(since) <= issue["updated"] * 1000 and self._may("BROWSE_PROJECTS")
                        and (issue["project"] == "SHOP" or label in issue["labels"])
                        and issue["created"] <= time.time() - self.lag_s),
                       key=lambda issue: issue["updated"])
        after = float(query.get("nextPageToken") or 0)
        found = [issue for issue in found if issue["updated"] > after]
        page = {"issues": [self._show(issue, query["fields"]) for issue in found[:20]],
                "isLast": len(found) <= 20}
        if not page["isLast"]:
            page["nextPageToken"] = repr(found[19]["updated"])
        return page

    @route("POST", API + "/issue/bulkfetch")
    def fetch(self, request):
        query = request.json
        assert len(query["issueIdsOrKeys"]) <= 100
        wanted = set(query["issueIdsOrKeys"])
        return {"issueErrors": [{"id": issue_id, "errorMessage": "Retry the request later."}
                                for issue_id in wanted & self.unavailable],
                "issues": [self._show(issue, query["fields"], query["properties"])
                           for issue in self.issues.values()
                           if issue["id"] in wanted - self.unavailable]}

    @route("GET", API + r"/issue/(\d+)")
    def read(self, request, issue_id):
        return self._show(self._issue(issue_id), request.query["fields"].split(","))

    @route("POST", API + "/issue")
    def post(self, request):
        self._require("CREATE_ISSUES")
        fields = {"summary": None, **request.json["fields"]}
        if fields.pop("project") != {"key": "SHOP"} or not fields.pop("issuetype"):
            _refuse("project", "Specify a valid project")
        issue_id = self.create(**self._accept(fields), properties={
            item["key"]: item["value"] for item in request.json.get("properties", [])})
        return Response(201, {"id": issue_id, "key": "SHOP-0"})

    @route("PUT", API + r"/issue/(\d+)")
    def put(self, request, issue_id):
        self._require("EDIT_ISSUES")
        self._check_notify(request)
        self.edit(issue_id, **self._accept(request.json["fields"]))
        self.emails += request.query.get("notifyUsers") != "false"

    @route("GET", API + r"/issue/(\d+)/transitions")
    def transitions(self, request, issue_id):
        now = self._issue(issue_id)["status"]
        return {"transitions": [
            {"id": str(11 + i), "name": f"Move to {status}", "to": {"name": status}}
            for i, status in enumerate(STATUSES)
            if status != now and (status != "In Review" or now == "In Progress")]}

    @route("POST", API + r"/issue/(\d+)/transitions")
    def transition(self, request, issue_id):
        self._require("TRANSITION_ISSUES")
        for offer in self.transitions(request, issue_id)["transitions"]:
            if offer["id"] == request.json["transition"]["id"]:
                return self.edit(issue_id, status=offer["to"]["name"])
        raise Response(400, {"errorMessages": ["The transition is not valid"]})

    def _comment(self, issue_id, comment_id):
        for comment in self._issue(issue_id)["comments"]:
            if comment["id"] == comment_id:
                return comment
        raise Response(404, {"errorMessages": ["No such comment"]})

    @staticmethod
    def _show_comment(request, comment):
        return {name: value for name, value in comment.items()
                if name != "properties" or request.query.get("expand") == name}

    def _role(self, request):
        _check_document("comment", request.json.get("body"))
        role = (request.json.get("visibility") or {}).get("value")
        if role and not (role in ROLES and self.has("Project role", role)):
            _refuse("commentLevel", f"Role {role} does not exist")
        return role

    @route("GET", API + r"/issue/(\d+)/comment")
    def comments(self, request, issue_id):
        start, found = int(request.query.get("startAt", 0)), self._issue(issue_id)["comments"]
        return {"startAt": start, "maxResults": 5, "total": len(found), "comments": [
            self._show_comment(request, comment) for comment in found[start:start + 5]]}

    @route("GET", API + r"/issue/(\d+)/comment/(\d+)")
    def read_comment(self, request, *ids):
        return self._show_comment(request, self._comment(*ids))

    @route("POST", API + r"/issue/(\d+)/comment")
    def post_comment(self, request, issue_id):
        self._require("ADD_COMMENTS")
        return Response(201, self._show_comment(request, self.comment(
            issue_id, BOT, request.json.get("body"), self._role(request),
            request.json.get("properties", []))))

    @route("PUT", API + r"/issue/(\d+)/comment/(\d+)")
    def put_comment(self, request, issue_id, comment_id):
        self._require("EDIT_OWN_COMMENTS")
        self._check_notify(request)
        comment, role = self._comment(issue_id, comment_id), self._role(request)
        comment.update(body=request.json["body"], updated=_stamp(time.time()))
        comment.pop("visibility", None)
        if role:
            comment["visibility"] = {"type": "role", "value": role}
        self.edit(issue_id)
        return self._show_comment(request, comment)

    @route("DELETE", API + r"/issue/(\d+)/comment/(\d+)")
    def delete_comment(self, request, issue_id, comment_id):
        self._issue(issue_id)["comments"].remove(self._comment(issue_id, comment_id))
        self.edit(issue_id)

    @route("POST", API + r"/issue/(\d+)/attachments")
    def upload(self, request, issue_id):
        self._require("CREATE_ATTACHMENTS")
        if request.headers["X-Atlassian-Token"] != "no-check":
            raise Response(403, b"XSRF check failed")
        form = email.parser.BytesParser(policy=email.policy.HTTP).parsebytes(
            f"Content-Type: {request.headers['Content-Type']}\r\n\r\n".encode() + request.body)
        return [self.attach(issue_id, part.get_filename(), part.get_payload(decode=True))
                for part in form.iter_parts()
                if part.get_param("name", header="Content-Disposition") == "file"]

    @route("GET", API + r"/attachment/content/(\d+)")
    def download(self, request, file_id):
        assert request.query["redirect"] == "false"
        return Response(200, self.files[file_id])

    @route("GET", API + "/user")
    def user(self, request):
        self._require("USER_PICKER")
        for user in self.users.values():
            if user["accountId"] == request.query["accountId"]:
                return user
        raise Response(404, {"errorMessages": ["No such user"]})

    @route("GET", API + "/user/assignable/search")
    def find_assignable(self, request):
        excluded = [self.users[address]["accountId"] for address in self.unassignable]
        return [user for user in self.find_users(request) if user["accountId"] not in excluded]

    @route("GET", API + "/users?/search")
    def find_users(self, request):
        return [user for address, user in self.users.items()
                if address.startswith(request.query.get("query", ""))
                ][int(request.query.get("startAt", 0)):]
