"""How many requests loads, bursts and idle syncs cost in Salesforce and HubSpot."""

import contextlib
import sqlite3
import uuid

from harness import Cluster, Story, main, wait_until
from mocks.hubspot import HubSpot
from mocks.salesforce import KEY, Salesforce

DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {path} }}
  crm: {{ type: http, limit: 500/s, {options} }}
syncs:
  firms:
    between: [db, crm]
    reconcile: off
    tables:
      - db: firm
        crm: {table}
        key: {{ db: id, crm: {key} }}
        fields: [{{ db: name, crm: {name} }}, {{ db: city, crm: {city} }}]
"""


def key_of(number):
    return str(uuid.UUID(int=number + 1, version=4))


class Batches(Story):
    def setUp(self):
        super().setUp()
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE firm "
                 "(id text NOT NULL PRIMARY KEY, name text, city text)")
        self.cluster = Cluster(self)

    def sql(self, statement, rows=None):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60)) as db, db:
            return (db.executemany(statement, rows) if rows else
                    db.execute(statement)).fetchall()

    def insert(self, numbers):
        self.sql("INSERT INTO firm VALUES (?, ?, 'Bonn')",
                 [(key_of(i), f"Firm {i}") for i in numbers])

    def start_salesforce(self, account="changes: { every: 1s }", more=""):
        self.cluster.secret("salesforce", "secret")
        self.cluster.apply(DEFINITION.format(
            path=self.dir / "db", table="Account", key=KEY, name="Name",
            city="BillingCity",
            options=f"api: salesforce, vars: {{ origin: '{self.crm.url}', "
                    f"client: synod }}, tables: {{ Account: {{ {account} }} }}{more}"))

    def wait_accounts(self, count, **where):
        def has_count():
            with self.crm.lock:
                return count == sum(
                    not r["IsDeleted"] and where.items() <= r.items()
                    for r in self.crm.records["Account"].values())
        wait_until(has_count, f"{count} accounts with {where}", timeout=600)

    def wait_polls(self, count, match="/queryAll"):
        target = self.crm.count(match) + count
        wait_until(lambda: self.crm.count(match) >= target, "polls")

    def test_salesforce_load_of_10000_takes_200_requests(self):
        self.crm = Salesforce(self)
        for name in ("BillingStateCode", "BillingCountryCode"):
            del self.crm.fields["Account"][name]
        self.insert(range(10000))
        # As in the description, a record stays in five polls.
        self.start_salesforce(
            "changes: { every: 10s, overlap: 50s }")
        self.wait_accounts(10000)
        self.wait_polls(7)
        print(f"\nthe load took {self.crm.count()} requests")
        self.assertLessEqual(self.crm.count(), 200)
        self.assertSetEqual(
            {(r[KEY], r["Name"]) for r in self.crm.live("Account")},
            set(self.sql("SELECT id, name FROM firm")))

        # One request for each poll, and none for the tables outside the sync.
        del self.crm.requests[:]
        self.wait_polls(2)
        self.assertEqual(self.crm.count(), self.crm.count("FROM.Account"))

    def test_short_salesforce_bursts(self):
        self.crm = Salesforce(self)
        self.insert(range(400))
        self.start_salesforce("changes: { every: 1s }, max_deletes: 400")
        self.wait_accounts(400)
        self.sql("UPDATE firm SET city = 'Lyon'")
        self.wait_accounts(400, BillingCity="Lyon")
        self.sql("DELETE FROM firm")
        self.wait_accounts(0)
        self.assertLessEqual(self.crm.count("^(PATCH|DELETE)"), 12)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_one_bad_and_one_locked_record_do_not_hold_up_a_batch(self):
        self.crm = Salesforce(self)
        self.start_salesforce()
        self.crm.locked.add(key_of(7))
        self.sql("INSERT INTO firm VALUES (?, ?, 'Bonn')", [
            (key_of(i), None if i == 3 else f"Firm {i}") for i in range(100)])
        self.wait_accounts(98)
        wait_until(lambda: self.crm.count(key_of(7)), "a retry")
        self.crm.locked.clear()
        self.wait_accounts(99)
        letter, = wait_until(self.cluster.dead_letters, "a dead letter")
        self.assertIn("REQUIRED_FIELD_MISSING", str(letter))
        self.assertLessEqual(self.crm.count("^PATCH"), 20)

    def test_fields_that_the_org_lacks_are_null_in_batches(self):
        self.crm = Salesforce(self)
        for name in ("BillingCity", "BillingStateCode"):
            del self.crm.fields["Account"][name]
        for i in range(600):
            self.crm.put("Account", Name=f"Firm {i}", **{KEY: key_of(i)})
        with self.assertRaisesRegex(AssertionError, "BillingCity"):
            self.start_salesforce()
        del self.crm.requests[:]
        self.start_salesforce(more=", requires: { objects: { skip: true } }")
        self.wait_equal(lambda: self.sql(
            "SELECT count(name), count(city) FROM firm"), [(600, 0)])
        self.assertLessEqual(self.crm.count(r"^GET \S*/sobjects/"), 12)

    def test_an_overridden_request_is_never_batched(self):
        self.crm = Salesforce(self)
        self.insert(range(10))
        self.start_salesforce("upsert: { with: { Phone: '1' } }")
        self.wait_accounts(10, Phone="1")
        self.assertEqual(self.crm.count(r"^PATCH \S*/composite/"), 0)

    def test_additions_to_a_description_leave_an_older_definition_alone(self):
        self.crm = Salesforce(self)
        self.cluster.secret("salesforce", "secret")
        self.sql(f"CREATE TABLE Account ({KEY} text PRIMARY KEY, Name text, Phone text,"
                 "Website text, BillingCity text, BillingCountry text)")
        self.sql("CREATE TABLE Opportunity (Id text PRIMARY KEY, Name text)")
        self.sql(f"INSERT INTO Account ({KEY}, Name) VALUES ('{key_of(1)}', 'Firm')")
        self.cluster.apply(f"""
synod: 1
connections:
  db: {{ type: sqlite, path: {self.dir / "db"} }}
  crm:
    type: http
    api: salesforce
    vars: {{ origin: '{self.crm.url}', client: synod }}
    tables:
      Opportunity:
        id: Id
        rows: records
        fields: {{ Name: text }}
        changes: GET /services/data/v62.0/queryAll?q=SELECT+Id,Name+FROM+Opportunity
syncs:
  firms: {{ between: [db, crm], tables: [Account] }}
  deals: {{ from: crm, to: db, tables: [Opportunity] }}
""", wait=False)
        self.wait_accounts(1, Name="Firm")

    def test_hubspot_load_and_bursts(self):
        self.crm = HubSpot(self)
        self.insert(range(500))
        self.cluster.secret("hubspot", "pat")
        self.cluster.apply(DEFINITION.format(
            path=self.dir / "db", table="companies", key="synod_key",
            name="name", city="city",
            options=f"api: hubspot, url: '{self.crm.url}', "
                    "tables: { companies: { max_deletes: 500 } }"))
        for statement in ("SELECT 1", "UPDATE firm SET city = name",
                          "DELETE FROM firm"):
            self.sql(statement)
            rows = self.sql("SELECT * FROM firm ORDER BY id")
            wait_until(lambda: rows == sorted(
                (r["synod_key"], r["name"], r["city"])
                for r in self.crm.live("companies")), statement)
        self.assertLessEqual(self.crm.count() - self.crm.count("/search"), 70)
        self.assertEqual(self.cluster.dead_letters(), [])


if __name__ == "__main__":
    main()
