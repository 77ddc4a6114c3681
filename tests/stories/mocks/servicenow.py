"""ServiceNow's Table API, version 2."""

import base64
import re
import time
import urllib.parse
import uuid

from harness import MockApi, Response, route

from .access import Access

TABLE = r"/api/now/v2/table/(\w+)"
# A table's fields, and the table that each reference field leads to.
FIELDS = {
    "sys_user": """user_name first_name last_name email title phone active
        locked_out employee_number manager>sys_user department>cmn_department""",
    "cmn_department": "name",
    "incident": """number short_description description state urgency impact
        priority correlation_id close_code close_notes caller_id>sys_user
        assigned_to>sys_user""",
}


def error(status, message, detail):
    return Response(status, {"error": {"message": message, "detail": detail},
                             "status": "failure"})


class ServiceNow(Access, MockApi):
    """All values are strings, and "" stands for no value."""

    SYSTEM = "ServiceNow"

    def __init__(self, story):
        self.records = {table: {} for table in FIELDS}
        self.fields = {table: dict(f.partition(">")[::2] for f in text.split())
                       for table, text in FIELDS.items()}
        super().__init__(story)

    def put(self, table, sys_id=None, **values):
        """Creates or edits a record, and returns its ID."""
        with self.lock:
            now = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime())
            if not sys_id:
                sys_id = uuid.uuid4().hex
                self.records[table][sys_id] = dict.fromkeys(
                    self.fields[table], "") | {
                        "sys_id": sys_id, "sys_created_on": now}
                if table == "sys_user":
                    values = {"active": True, "locked_out": False, **values}
            record = self.records[table][sys_id]
            was_active = record.get("active")
            # Unknown fields are ignored, and a reference is not checked.
            record.update({
                name: str(value).lower() if isinstance(value, bool) else value
                for name, value in values.items()
                if name in self.fields[table] and value is not None
            }, sys_updated_on=now)
            # The business rule "Lock Out Inactive Users" has no reverse.
            if was_active != record.get("active") == "false":
                record["locked_out"] = "true"
            return sys_id

    def authorize(self, request):
        login = base64.b64encode(b"synod:servicenow-secret").decode()
        if request.headers["Authorization"] != f"Basic {login}":
            raise error(401, "User Not Authenticated",
                        "Required to provide Auth information")
        role = ("itil" if "/incident" in request.path else
                "user_admin" if request.method != "GET" else None)
        if role and not self.has("Roles", role):
            raise error(403, "User Not Authorized", "Failed API level ACL Validation")

    @route("GET", "/api/now/v2/table/sys_user_has_role")
    def roles(self, request):
        names = request.query["sysparm_query"].partition("role.nameIN")[2].split(",")
        return {"result": [{"sys_id": name} for name in names if self.has("Roles", name)]}

    def _show(self, request, table, record):
        names = request.query.get("sysparm_fields", ",".join(record)).split(",")
        shown = {name: record[name] for name in names if name in record}
        if request.query.get("sysparm_exclude_reference_link") != "true":
            for name, target in self.fields[table].items():
                if target and shown.get(name):
                    shown[name] = {
                        "link": f"{self.url}/api/now/v2/table/{target}/"
                                + shown[name],
                        "value": shown[name]}
        return shown

    def _need(self, table, sys_id):
        if sys_id not in self.records[table]:
            raise error(404, "No Record found", "Record doesn't exist or ACL "
                        "restricts the record retrieval")
        return self.records[table][sys_id]

    @staticmethod
    def _passes(record, condition):
        found = re.fullmatch(r"([a-z_]+)(>=|=|IN)(.*)", condition)
        if not found or found[1] not in record:
            return True  # An invalid part of a query is ignored.
        there, wanted = record[found[1]].lower(), found[3].lower()
        return {">=": there >= wanted, "=": there == wanted,
                "IN": there in wanted.split(",")}[found[2]]

    @route("GET", TABLE)
    def query(self, request, table):
        query = request.query
        conditions = query["sysparm_query"].split("^") if (
            "sysparm_query" in query) else map("=".join, query.items())
        conditions = list(conditions)
        rows = [self._show(request, table, record)
                for record in self.records[table].values()
                if all(self._passes(record, c) for c in conditions)]
        start = int(query.get("sysparm_offset", 0))
        end = start + int(query.get("sysparm_limit", 10000))
        headers = {"X-Total-Count": str(len(rows))}
        if end < len(rows):
            more = urllib.parse.urlencode({**query, "sysparm_offset": end})
            headers["Link"] = f'<{self.url}{request.path}?{more}>;rel="next"'
        return Response(200, {"result": rows[start:end]}, headers)

    @route("GET", TABLE + r"/(\w+)")
    def read(self, request, table, sys_id):
        return {"result": self._show(request, table, self._need(table, sys_id))}

    def _save(self, request, table, sys_id):
        name = request.json.get("user_name")
        if name and any(user["user_name"] == name and key != sys_id
                        for key, user in self.records["sys_user"].items()):
            raise error(403, "Operation Failed",
                        "Error during insert of sys_user")
        return self.read(request, table, self.put(table, sys_id, **request.json))

    @route("POST", TABLE)
    def create(self, request, table):
        return Response(201, self._save(request, table, None))

    @route("PATCH", TABLE + r"/(\w+)")
    def update(self, request, table, sys_id):
        return self._save(request, table, self._need(table, sys_id)["sys_id"])

    @route("DELETE", TABLE + r"/(\w+)")
    def delete(self, request, table, sys_id):
        del self.records[table][self._need(table, sys_id)["sys_id"]]
