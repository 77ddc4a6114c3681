"""The ServiceNow description and `on_delete`, against SQLite and a mock."""

import contextlib
import sqlite3

from harness import Cluster, Story, main
from mocks.servicenow import ServiceNow

DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {path} }}
  itsm: {{ type: http, api: servicenow, url: '{url}', vars: {{ user: synod }},
    limit: 200/s, tables: {{ {tables} }} }}
syncs:
  all: {sync}
"""


class Tables(Story):
    def setUp(self):
        super().setUp()
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE incident (correlation_id text NOT NULL PRIMARY "
                 "KEY, short_description text, caller text, assignee text)")
        self.sql("CREATE TABLE sys_user (employee_number text NOT NULL PRIMARY "
                 "KEY, user_name text, department text)")
        self.itsm = ServiceNow(self)
        self.cluster = Cluster(self)
        self.cluster.secret("servicenow", "servicenow-secret")

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            return db.execute(statement).fetchall()

    def definition(self, sync, tables="incident: { changes: { every: 300ms } }"):
        return DEFINITION.format(path=self.dir / "db", url=self.itsm.url,
                                 tables=tables, sync=sync)

    def wait_records(self, table, fields, *expected):
        def read():
            with self.itsm.lock:
                return sorted(tuple(record[f] for f in fields.split())
                              for record in self.itsm.records[table].values())
        self.wait_equal(read, sorted(expected))

    def test_short_people_of_an_incident_go_by_email(self):
        ann = self.itsm.put("sys_user", email="ann@x.example")
        bob = self.itsm.put("sys_user", email="bob@x.example")
        theirs = self.itsm.put("incident", short_description="a", caller_id=ann)
        self.sql("INSERT INTO incident VALUES ('7f3c1f0e-0000-4000-8000-"
                 "000000000001', 'b', 'bob@x.example', 'ann@x.example')")
        self.cluster.apply(self.definition(
            "{ between: [db, itsm], tables: [{ table: incident, "
            "fields: [all, caller, assignee] }] }"))
        fields = "short_description caller_id assigned_to"
        self.wait_records("incident", fields, ("a", ann, ""), ("b", bob, ann))

        self.itsm.put("incident", theirs, assigned_to=bob)
        self.sql("UPDATE incident SET assignee = NULL "
                 "WHERE short_description = 'b'")

        self.wait_records("incident", fields, ("a", ann, bob), ("b", bob, ""))
        self.wait_equal(
            lambda: self.sql("SELECT caller, assignee FROM incident "
                             "ORDER BY short_description"),
            [("ann@x.example", "bob@x.example"), ("bob@x.example", None)])

    def test_a_user_without_a_mapped_state_leaves_and_returns(self):
        sales = self.itsm.put("cmn_department", name="Sales")
        insert = "INSERT INTO sys_user VALUES ('7^NQactive=true', 'al', 'Sales')"
        fields = "employee_number department active locked_out"
        self.cluster.apply(self.definition(
            "{ from: db, to: itsm, tables: [sys_user] }"))

        for statement, state in [(insert, ("true", "false")),
                                 ("DELETE FROM sys_user", ("false", "true")),
                                 (insert, ("true", "false"))]:
            self.sql(statement)
            self.wait_records("sys_user", fields,
                              ("7^NQactive=true", sales, *state))

    def test_on_delete_is_checked(self):
        for sync, tables, message in [
                ("{ between: [db, itsm], tables: [sys_user] }", "",
                 "would bring the row back"),
                ("{ from: db, to: itsm, tables: [sys_user] }",
                 "sys_user: { fields: { title: { on_delete: true } } }",
                 "needs a Boolean field")]:
            plan = self.cluster.plan(self.definition(sync, tables))
            self.assertNotEqual(plan.returncode, 0)
            self.assertIn(message, plan.stdout + plan.stderr)


if __name__ == "__main__":
    main()
