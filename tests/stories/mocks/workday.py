"""A Workday custom report that is enabled as a web service."""

import base64

from harness import MockApi, Response, route

from .access import Access


class Workday(Access, MockApi):
    """`workers` maps each Employee_ID to the other columns of the report."""

    SYSTEM = "Workday"

    def __init__(self, story):
        self.workers = {}
        super().__init__(story)

    def authorize(self, request):
        login = base64.b64encode(b"synod@acme:workday-secret").decode()
        if request.headers["Authorization"] != f"Basic {login}":
            raise Response(401, b"invalid username or password")

    @staticmethod
    def _cell(value):
        if isinstance(value, bool):
            return str(int(value))
        return "; ".join(value) if isinstance(value, list) else value

    @route("GET", "/ccx/service/customreport2/acme/synod/Workers")
    def report(self, request):
        assert request.query == {"format": "json"}, request.query
        # Every value is a string, and an empty one is left out.
        return {"Report_Entry": [
            {name: self._cell(value)
             for name, value in {"Employee_ID": key, **worker}.items()
             if self._cell(value) and self.has("Report", name)}
            for key, worker in self.workers.items()]}
