"""Zendesk's Ticketing API, as its OpenAPI description has it."""

import base64
import copy
import html
import itertools
import re
import time

from harness import MockApi, Response, route

from .access import Access

API = "/api/v2"
BOT = "bot@acme.org"
CHOICES = {"status": ("new", "open", "pending", "hold", "solved", "closed"),
           "priority": (None, "low", "normal", "high", "urgent")}


def _refuse(field, why):
    raise Response(422, {"error": "RecordInvalid", "description": "Record validation errors",
                         "details": {field: [{"description": why}]}})


def _stamp(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))


class Zendesk(Access, MockApi):
    """The export omits the last `lag_s`. Methods without a route are what
    people do in the user interface."""

    SYSTEM = "Zendesk"

    def __init__(self, story, users=(), lag_s=0.5):
        super().__init__(story)
        self.lag_s, self.token = lag_s, "zendesk-token"
        self.access_token, self.has_api_tokens = "granted", False
        self.ids = itertools.count(360000000001)
        self.tickets, self.comments, self.changed = {}, {}, {}
        self.uploads, self.files, self.replies = {}, {}, {}
        self.users = {address: {
            "id": next(self.ids), "email": address, "active": True,
            "name": address.partition("@")[0].title(), "phone": None,
            "organization_id": None, "updated_at": _stamp(0),
            "role": "agent" if address.endswith("@acme.org") else "end-user",
        } for address in (BOT, *users)}

    def authorize(self, request):
        request.path = request.path.removesuffix(".json")
        login = base64.b64encode(f"{BOT}/token:{self.token}".encode()).decode()
        accepted = f"Basic {login}" if self.has_api_tokens else f"Bearer {self.access_token}"
        if request.path != "/oauth/tokens" and request.headers["Authorization"] != accepted:
            raise Response(401, {"error": "Couldn't authenticate you"})

    @route("POST", "/oauth/tokens")
    def grant(self, request):
        if request.form != {"grant_type": "client_credentials", "client_id": "synod",
                            "client_secret": self.token, "scope": "read write"}:
            raise Response(401, {"error": "invalid_client"})
        return {"access_token": self.access_token, "token_type": "bearer", "expires_in": 1800}

    def _ticket(self, number):
        if int(number) not in self.tickets:
            raise Response(404, {"error": "RecordNotFound"})
        return self.tickets[int(number)]

    def create(self, author, description, public=True, custom=None, **fields):
        with self.lock:
            number = len(self.tickets) + 1
            self.tickets[number] = {
                "id": number, "subject": None, "description": description,
                "status": "new", "priority": None, "type": None, "tags": [],
                "assignee_id": None, "organization_id": None, "external_id": None,
                "requester_id": self.users[author]["id"]}
            self.comments[number] = []
            self.comment(number, author, html.escape(description), public, custom=custom)
            self.edit(number, **fields)
            return number

    def edit(self, number, **fields):
        with self.lock:
            ticket = self._ticket(number)
            ticket.update(fields, updated_at=_stamp(time.time()))
            ticket["is_public"] = any(c["public"] for c in self.comments[ticket["id"]])
            if ticket["status"] == "new" and ticket["assignee_id"]:
                ticket["status"] = "open"
            self.changed[ticket["id"]] = time.time()

    def file(self, filename, content):
        """Returns an attachment for comment()."""
        with self.lock:
            file_id = next(self.ids)
            self.files[file_id] = content
            return {"id": file_id, "file_name": filename, "size": len(content),
                    "content_url": f"{self.url}/attachments/token/{file_id}/"}

    def comment(self, number, author, markup, public, attachments=(), custom=None):
        with self.lock:
            comment = {
                "id": next(self.ids), "type": "Comment", "public": public,
                "author_id": self.users[author]["id"],
                "html_body": f'<div class="zd-comment" dir="auto">{markup}</div>',
                "body": html.unescape(re.sub(
                    "<[^>]*>", "", re.sub(r"</p>\s*<p>", "\n", markup))).strip(),
                "attachments": list(attachments),
                "metadata": {"system": {}, "custom": custom or {}}}
            self.comments[int(number)].append(comment)
            ticket = self._ticket(number)
            if (self.users[author].get("role") == "end-user"
                    and ticket["status"] in ("pending", "hold", "solved")):
                ticket["status"] = "open"
            self.edit(number)
            return comment

    def _check(self, fields):
        for name, value in fields.items():
            if name in CHOICES and value not in CHOICES[name]:
                _refuse(name, f"{value} is not valid")
        if fields.get("status") == "hold" and not self.has("Statuses", "On-hold"):
            _refuse("status", "hold is not valid")
        agents = [user["id"] for user in self.users.values() if user.get("role") != "end-user"]
        if fields.get("assignee_id") not in [None, *agents]:
            _refuse("assignee", "Assignee is not an agent")

    @route("GET", API + "/incremental/tickets/cursor")
    def export(self, request):
        if not self.has("Role", "Administrator"):
            raise Response(403, {"error": "Forbidden"})
        after = float(request.query.get("cursor") or request.query["start_time"])
        until = max(after, time.time() - self.lag_s)
        return {"after_cursor": repr(until), "end_of_stream": True, "tickets": [
            self.tickets[number] for number in sorted(self.changed, key=self.changed.get)
            if after < self.changed[number] <= until]}

    @route("GET", API + "/tickets/show_many")
    def show_many(self, request):
        return {"tickets": [self.tickets[number] for number in map(
            int, request.query["ids"].split(",")) if number in self.tickets]}

    @route("POST", API + "/tickets")
    def post(self, request):
        key, fields = request.headers["Idempotency-Key"], request.json["ticket"]
        if key not in self.replies or not key:
            comment = fields.pop("comment")
            self._check(fields)
            number = self.create(BOT, comment["body"], comment.get("public", True),
                                 fields.pop("metadata", None), **fields)
            self.replies[key] = request.body, copy.deepcopy(self.tickets[number])
        if self.replies[key][0] != request.body:
            raise Response(400, {"error": "IdempotentRequestError"})
        return Response(201, {"ticket": self.replies[key][1]})

    @route("PUT", API + r"/tickets/(\d+)")
    def put(self, request, number):
        ticket, fields = self._ticket(number), request.json["ticket"]
        comment, custom = fields.pop("comment", None), fields.pop("metadata", None)
        seen = fields.pop("updated_stamp", None)
        if fields.pop("safe_update", False) and seen != ticket["updated_at"]:
            raise Response(409, {"error": "UpdateConflict"})
        if ticket["status"] == "closed":
            _refuse("status", "Status: closed prevents ticket update")
        self._check(fields)
        events = [{"id": next(self.ids), "type": "Change"} for _ in fields]
        if comment:
            markup = comment.get("html_body") or html.escape(comment.get("body", ""))
            if not markup or not set(comment.get("uploads", [])) <= set(self.uploads):
                _refuse("comment", "Comment is blank, or has an invalid upload")
            events.append(self.comment(
                number, BOT, markup, comment.get("public", True),
                map(self.uploads.pop, comment.get("uploads", [])), custom))
        self.edit(number, **fields)
        return {"ticket": ticket, "audit": {"id": next(self.ids), "events": events}}

    @route("GET", API + r"/tickets/(\d+)/comments")
    def list_comments(self, request, number):
        found, page = self.comments[self._ticket(number)["id"]], int(request.query.get("page", 1))
        size = int(request.query.get("per_page", 5))
        following = f"{self.url}{request.path}?page={page + 1}&per_page={size}"
        return {"comments": found[size * (page - 1):size * page], "count": len(found),
                "next_page": following if size * page < len(found) else None}

    @route("PUT", API + r"/tickets/(\d+)/comments/(\d+)/make_private")
    def make_private(self, request, number, comment_id):
        with self.lock:
            for comment in self.comments[self._ticket(number)["id"]]:
                comment["public"] &= comment["id"] != int(comment_id)
            self.edit(number)
        return Response(200)

    @route("POST", API + "/uploads")
    def upload(self, request):
        token, record = f"token{next(self.ids)}", self.file(request.query["filename"], request.body)
        record["content_type"] = request.headers["Content-Type"]
        self.uploads[token] = record
        return Response(201, {"upload": {"token": token, "attachment": record}})

    @route("GET", r"/attachments/token/(\d+)/")
    def download(self, request, file_id):
        return Response(200, self.files[int(file_id)])

    @route("GET", API + "/users/show_many")
    def show_users(self, request):
        return {"users": [user for user in self.users.values()
                          if str(user["id"]) in request.query["ids"].split(",")]}

    @route("GET", API + "/users/search")
    def find_users(self, request):
        return {"users": [user for address, user in self.users.items()
                          if request.query["query"] in address]}
