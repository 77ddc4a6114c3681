"""A user syncs custom fields and objects with only the YAML that
`synodctl connection schema` prints."""

import contextlib
import json
import sqlite3

from harness import Cluster, Story, main, route, wait_until
from harness.pyyaml import yaml
from mocks.salesforce import DATA, KEY, Salesforce
from trackers import RT, Redmine
from tryton import PASSWORD, Tryton


class CustomizedOrg(Salesforce):
    OBJECTS = {
        **Salesforce.OBJECTS,
        "Account": ("001", Salesforce.OBJECTS["Account"][1] + " Tier__c"),
        "Invoice__c": ("a00", f"{KEY} =Name !Total__c Account__c>Account OwnerId>Group"),
    }
    TYPES = {"Id": "id", "IsDeleted": "boolean", "SystemModstamp": "datetime",
             "Total__c": "int", "Tier__c": "picklist"}

    @route("GET", DATA + "/sobjects")
    def objects(self, request):
        return {"sobjects": [
            {"name": name, "label": name.removesuffix("__c"), "custom": "__c" in name,
             "queryable": True, "replicateable": True} for name in self.OBJECTS]}

    @route("GET", DATA + r"/sobjects/(\w+)/describe")
    def describe(self, request, kind):
        if kind not in self.fields:
            return self._need("Account", None)
        forms = {**{name: "=" for name in self.SYSTEM_FIELDS}, **self.fields[kind]}
        return {"createable": True, "updateable": True, "fields": [{
            "name": name, "label": name.removesuffix("__c"), "custom": "__c" in name,
            "type": self.TYPES.get(name, "reference" if ">" in form else "string"),
            "createable": form[0] != "=", "updateable": form[0] != "=",
            "nillable": form[0] != "!", "defaultedOnCreate": False, "externalId": name == KEY,
            "referenceTo": form.split(">")[1:],
            "picklistValues": [{"value": value, "active": True}
                               for value in ("Gold", "Silver") if name == "Tier__c"],
        } for name, form in forms.items()]}


class Discovery(Story):
    def connect(self, secret, **connection):
        self.cluster = Cluster(self)
        self.cluster.secret(connection["api"], secret)
        self.definition = {"synod": 1, "connections": {
            "api": {"type": "http", "limit": "200/s", "tables": {}, **connection},
            "db": {"type": "sqlite", "path": str(self.dir / "db.sqlite")}}}
        self.sql("PRAGMA journal_mode = WAL")
        self.cluster.apply(self.text(), wait=False)

    def text(self):
        return yaml.safe_dump(self.definition, sort_keys=False)

    def sql(self, statement, *values):
        with contextlib.closing(sqlite3.connect(self.dir / "db.sqlite", timeout=60)) as db, db:
            return db.execute(statement, values).fetchall()

    def schema(self, *args):
        """Returns the rows of `connection schema --all` by their names."""
        rows = self.cluster.ctl("connection", "schema", "api", "--all", *args)["result"]
        return {row.get("name") or row["table"]: row for row in rows}

    def paste(self, table, *columns):
        """Adds the YAML to the definition, and shortens the polling interval."""
        done = self.cluster.run("connection", "schema", "api", table, *columns, "--yaml")
        self.assertEqual(done.returncode, 0, done.stderr)
        tables = yaml.safe_load(done.stdout)["tables"]
        changes = tables[table].get("changes", {})
        tables[table]["changes"] = {**changes, "every": "300ms"}
        self.definition["connections"]["api"]["tables"].update(tables)

    def sync(self, *tables):
        self.definition["syncs"] = {"s": {"between": ["api", "db"], "tables": list(tables)}}

    def test_short_salesforce_custom_field_and_object(self):
        org = CustomizedOrg(self)
        account = org.put("Account", Name="Acme", Tier__c="Gold")
        invoice = org.put("Invoice__c", Name="INV-1", Total__c=100, Account__c=account)
        self.connect("secret", api="salesforce", vars={"origin": org.url, "client": "c"})
        self.sql(f"CREATE TABLE Account ({KEY} text PRIMARY KEY, Name text, Tier__c text)")
        self.sql(f"CREATE TABLE Invoice__c ({KEY} text PRIMARY KEY, Total__c integer,"
                 " Account__c text)")
        self.sync({"table": "Account", "fields": ["Name", "Tier__c"]},
                  {"table": "Invoice__c", "fields": ["Total__c", "Account__c"]})

        refusal = self.cluster.plan(self.text())
        self.assertNotEqual(refusal.returncode, 0)
        for table in ("Account", "Invoice__c"):
            self.assertIn(f"synodctl connection schema api {table}",
                          refusal.stdout + refusal.stderr)
        self.assertEqual(self.schema()["Invoice__c"], {
            "table": "Invoice__c", "declared": False, "custom": True,
            "object": "Invoice__c", "label": "Invoice"})
        self.assertEqual(self.schema("Account")["Tier__c"]["values"], ["Gold", "Silver"])
        self.assertEqual(self.schema("Invoice__c")["Name"]["write"], "never")
        self.paste("Account", "Tier__c")
        self.paste("Invoice__c")
        self.cluster.apply(self.text())

        self.wait_equal(lambda: self.sql(
            "SELECT Name, Tier__c, Total__c FROM Invoice__c JOIN Account"
            f" ON Account__c = Account.{KEY}"), [("Acme", "Gold", 100)])
        self.sql("UPDATE Account SET Tier__c = 'Silver'")
        self.sql("INSERT INTO Invoice__c SELECT '00000000-0000-4000-8000-000000000001',"
                 f" 250, {KEY} FROM Account")
        org.remove("Invoice__c", invoice)
        self.wait_equal(lambda: [(r["Total__c"], r["Account__c"])
                                 for r in org.live("Invoice__c")], [(250, account)])
        wait_until(lambda: org.live("Account", Tier__c="Silver"), "the new tier")
        self.wait_equal(lambda: self.sql("SELECT Total__c FROM Invoice__c"), [(250,)])
        self.assertTrue(self.schema("Account")["Tier__c"]["declared"])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_scripts_and_failures_get_what_is_declared(self):
        org = CustomizedOrg(self)
        self.connect("secret", api="salesforce", vars={"origin": org.url, "client": "c"})

        def run(*args):
            return self.cluster.run("connection", "schema", "api", *args)
        names = run("Account", "-o", "name")
        self.assertIn("Name", names.stdout.split())
        self.assertNotIn("Tier__c", names.stdout)
        self.assertIn("--all", names.stderr)
        summary = json.loads(run("Account", "-o", "json").stdout)["summary"]
        self.assertIn("Tier__c", [row["name"] for row in summary["undeclared"]])
        self.assertEqual(summary["yaml"], run("Account", "--yaml").stdout)
        self.assertRegex(run("Account", "-o", "table").stdout,
                         r"(?s)Tier__c +picklist.*Gold, Silver.*\n +Tier__c: text # Tier\n")
        self.assertIn("was not found", run("Account", "Tear__c").stderr)
        missing = run("Nothing__c")
        self.assertNotEqual(missing.returncode, 0)
        self.assertRegex(missing.stderr, "is not declared.*404")

        org.faults.set(fail_before=1, match="describe")
        failed = run("Account", "-o", "name")
        self.assertEqual((failed.returncode, failed.stdout), (0, names.stdout))
        self.assertRegex(failed.stderr, "could not list the fields of Account.*500")

    def test_real_tryton_model(self):
        erp = Tryton(self)
        parent, = erp.call("party.category.create", [{"name": "Retail"}])
        erp.call("party.category.create", [{"name": "Shops", "parent": parent}])
        self.connect(PASSWORD, api="tryton", url=f"http://127.0.0.1:{erp.port}",
                     vars={"database": "erp", "user": "admin"})

        objects = self.schema()
        self.assertEqual(objects["party"]["object"], "party.party")
        self.assertFalse(objects["party.category"]["declared"])
        self.assertIn("order", self.schema("sale")["invoice_method"]["values"])
        fields = self.schema("party.category")
        self.assertTrue(fields["name"]["required"])
        self.assertEqual(fields["parent"]["references"], "party.category")
        self.paste("party.category")
        self.sql("CREATE TABLE category (synod_key text PRIMARY KEY, name text, parent text)")
        self.sync({"api": "party.category", "db": "category", "fields": ["name", "parent"]})
        self.cluster.apply(self.text())

        self.wait_equal(lambda: self.sql(
            "SELECT c.name, p.name FROM category c JOIN category p ON p.synod_key = c.parent"),
            [("Shops", "Retail")])
        self.sql("INSERT INTO category SELECT '00000000-0000-4000-8000-000000000001',"
                 " 'Kiosks', synod_key FROM category WHERE name = 'Retail'")
        self.sql("UPDATE category SET name = 'Stores' WHERE name = 'Shops'")
        self.wait_equal(
            lambda: [(r["name"], r["parent"]) for r in erp.read("party.category", ["name", "parent"])],
            [("Retail", None), ("Stores", parent), ("Kiosks", parent)])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_real_redmine_custom_fields(self):
        redmine = Redmine(self)
        project = redmine.add_project("Shop")
        # The API cannot create custom fields.
        with contextlib.closing(sqlite3.connect(redmine.dir / "redmine.db")) as db, db:
            db.executemany(
                "INSERT INTO custom_fields (id, type, name, field_format, possible_values,"
                " multiple, is_for_all) VALUES (?, 'IssueCustomField', ?, ?, ?, ?, 1)",
                [(1, "Severity", "list", "---\n- Low\n- High\n", 0),
                 (2, "Story points", "int", None, 0),
                 (3, "Platforms", "list", "---\n- iOS\n- Web\n", 1)])
            db.execute("INSERT INTO custom_fields_trackers (custom_field_id, tracker_id)"
                       " SELECT f.id, t.id FROM custom_fields f, trackers t")
        number = redmine.create(project_id=project, subject="Crash",
                                custom_fields=[{"id": 1, "value": "High"}])
        self.connect(redmine.token, api="redmine", url=redmine.proxy.url, vars={"user_id": 1})

        self.assertEqual(self.schema("issues")["severity"]["values"], ["Low", "High"])
        self.paste("issues")
        self.sql("CREATE TABLE issues (synod_key text PRIMARY KEY, severity text,"
                 " story_points integer, platforms text)")
        self.sync({"table": "issues", "fields": ["severity", "story_points", "platforms"]})
        self.cluster.apply(self.text())

        self.wait_equal(lambda: self.sql("SELECT severity, story_points FROM issues"),
                        [("High", None)])
        self.sql("""UPDATE issues SET severity = NULL, story_points = 5, platforms = '["Web"]'""")
        self.wait_equal(lambda: {f["id"]: f["value"] for f in redmine.issue(number)["custom_fields"]},
                        {1: "", 2: "5", 3: ["Web"]})
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_real_rt_custom_field(self):
        rt = RT(self)
        field = rt.rest("POST", "/customfield", {
            "Name": "Severity v1.2", "Type": "Select", "MaxValues": 1,
            "LookupType": "RT::Queue-RT::Ticket", "Queue": 0})["id"]
        for value in ("Low", "High"):
            rt.rest("POST", f"/customfield/{field}/value", {"Name": value})
        ticket = rt.rest("POST", "/ticket", {
            "Queue": "General", "Subject": "Crash",
            "CustomFields": {"Severity v1.2": "High"}})["id"]
        self.connect(rt.token, api="rt", url=rt.proxy.url)

        self.assertCountEqual(self.schema("tickets")["severity_v1_2"]["values"], ["Low", "High"])
        self.paste("tickets")
        self.sql("CREATE TABLE tickets (synod_key text PRIMARY KEY, severity_v1_2 text)")
        self.sync({"table": "tickets", "fields": ["severity_v1_2"]})
        self.cluster.apply(self.text())

        self.wait_equal(lambda: self.sql("SELECT severity_v1_2 FROM tickets"), [("High",)])
        self.sql("UPDATE tickets SET severity_v1_2 = 'Low'")
        self.wait_equal(lambda: [f["values"] for f in rt.rest(
            "GET", f"/ticket/{ticket}")["CustomFields"]], [["Low"]])
        self.assertEqual(self.cluster.dead_letters(), [])


if __name__ == "__main__":
    main()
