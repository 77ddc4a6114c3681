"""The tables of the CRM and ERP descriptions that the template does not use."""

import contextlib
import sqlite3

from harness import Cluster, Story, main, wait_until
from mocks.hubspot import HubSpot
from mocks.salesforce import Salesforce
from tryton import PASSWORD, Tryton

LINES = """
synod: 1
connections:
  crm:
    type: http
    api: salesforce
    vars: {{ origin: '{crm}', client: synod }}
    limit: 200/s
    tables: {{ Account: {fast}, Opportunity: {fast}, OpportunityLineItem: {fast} }}
  erp:
    type: http
    api: tryton
    url: http://127.0.0.1:{port}
    vars: {{ database: erp, user: admin }}
    limit: 200/s
    tables: {{ sale: {{ create: {{ with: {{ currency: 1 }} }} }} }}
syncs:
  orders:
    from: crm
    to: erp
    tables:
      - {{ crm: Account, erp: party, key: {{ crm: Synod_Key__c, erp: synod_key }},
          fields: [{{ crm: Name, erp: name }}] }}
      - {{ crm: Opportunity, erp: sale, key: {{ crm: Synod_Key__c, erp: reference }},
          fields: [{{ crm: AccountId, erp: party }}] }}
      - crm: OpportunityLineItem
        erp: sale_line
        key: {{ crm: Synod_Key__c, erp: synod_key }}
        fields:
          - {{ crm: OpportunityId, erp: sale }}
          - {{ crm: Product2Id, erp: product }}
          - {{ crm: Quantity, erp: quantity }}
          - {{ crm: UnitPrice, erp: unit_price }}
"""
ASSOCIATIONS = """
synod: 1
connections:
  db: {{ type: sqlite, path: {path} }}
  crm:
    type: http
    api: hubspot
    url: {crm}
    limit: 200/s
    tables: {{ deals: {fast}, contacts: {fast} }}
syncs:
  deals:
    between: [db, crm]
    tables:
      - {{ table: deals, fields: [dealname] }}
      - {{ table: contacts, fields: [email] }}
      - deal_contacts
"""
OWNERS = """
synod: 1
connections:
  db: {{ type: sqlite, path: {path} }}
  crm:
    type: http
    api: salesforce
    vars: {{ origin: '{crm}', client: synod }}
    limit: 200/s
    tables: {{ Account: {fast} }}
syncs:
  accounts:
    between: [db, crm]
    tables: [{{ table: Account, fields: [Name, OwnerId] }}]
"""


class Tables(Story):
    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            return db.execute(statement).fetchall()

    def start(self, definition, crm, **values):
        self.cluster = Cluster(self)
        for name, value in (("salesforce", "secret"), ("hubspot", "pat"),
                            ("tryton", PASSWORD)):
            self.cluster.secret(name, value)
        self.cluster.apply(definition.format(
            crm=crm.url, path=self.dir / "db",
            fast="{ changes: { every: 1s } }", **values))

    def test_line_items_as_child_rows_of_a_real_tryton_sale(self):
        crm, erp = Salesforce(self), Tryton(self, ["BOLT", "NUT"])
        deal = crm.put("Opportunity", AccountId=crm.put("Account", Name="Acme"))
        bolt, nut = (crm.put(
            "OpportunityLineItem", OpportunityId=deal, Quantity=2,
            Product2Id=crm.put("Product2", ProductCode=code), UnitPrice=19.9)
            for code in ("BOLT", "NUT"))
        self.start(LINES, crm, port=erp.port)

        def lines():
            return sorted(
                (line["sale."]["party."]["name"], line["product."]["code"],
                 line["quantity"]) for line in erp.read(
                     "sale.line", ["sale.party.name", "product.code",
                                   "quantity"]))
        self.wait_equal(lines, [("Acme", "BOLT", 2), ("Acme", "NUT", 2)])
        crm.put("OpportunityLineItem", nut, Quantity=5)
        crm.remove("OpportunityLineItem", bolt)
        self.wait_equal(lines, [("Acme", "NUT", 5)])
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_short_hubspot_associations_go_both_ways(self):
        crm = HubSpot(self)
        deal = crm.put("deals", dealname="Big")
        ann, bob = (crm.put("contacts", email=name) for name in ("ann", "bob"))
        crm.link(deal, ann)
        key = "synod_key text NOT NULL PRIMARY KEY"
        self.sql("PRAGMA journal_mode = WAL")
        self.sql(f"CREATE TABLE deals ({key}, dealname text)")
        self.sql(f"CREATE TABLE contacts ({key}, email text)")
        self.sql("CREATE TABLE deal_contacts (deal text NOT NULL, "
                 "contact text NOT NULL, PRIMARY KEY (deal, contact))")
        self.start(ASSOCIATIONS, crm)
        self.wait_equal(lambda: self.sql(
            "SELECT email, deal IS NOT NULL FROM contacts LEFT JOIN "
            "deal_contacts ON contact = synod_key ORDER BY 1"),
            [("ann", 1), ("bob", 0)])
        self.sql("DELETE FROM deal_contacts")
        self.sql("INSERT INTO deal_contacts SELECT d.synod_key, c.synod_key "
                 "FROM deals d, contacts c WHERE email = 'bob'")
        self.wait_equal(lambda: list(crm.links), [(deal, bob)])

    def test_salesforce_owner_is_an_email_address(self):
        crm = Salesforce(self)
        ann, other = (crm.put("User", Email=email, IsActive=True)
                      for email in ("ann@acme.org", "o'neil@acme.org"))
        crm.put("Account", Name="Acme", OwnerId=ann)
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE Account (Synod_Key__c text NOT NULL "
                 "PRIMARY KEY, Name text, OwnerId text)")
        self.start(OWNERS, crm)
        self.wait_equal(lambda: self.sql("SELECT OwnerId FROM Account"),
                        [("ann@acme.org",)])
        self.sql("UPDATE Account SET OwnerId = 'o''neil@acme.org'")
        wait_until(lambda: crm.live("Account", OwnerId=other), "the new owner")

    def test_invalid_nested_records_and_batches_are_rejected(self):
        cluster, crm = Cluster(self), HubSpot(self)
        lines = "nested: { l: { path: l, members: { a: text }, create: {} } }"
        for table, message in (
                ("fields: { f: { in: x } }", "has no nested record 'x'"),
                (f"fields: {{ f: {{ in: l, write: never }} }}, {lines}",
                 "must have the type json"),
                (f"fields: {{ f: {{ type: json, in: l }} }}, {lines}",
                 "a second time"),
                ("fields: { f: text }, delete: { call: 'DELETE /t/{id}', "
                 "batch: { call: DELETE /t, max: 9 } }",
                 "'batch' does not contain {id}"),
                ("fields: { f: text }, version: v, update: { call: "
                 "'PUT /t/{id}', guard: If-Match, batch: { call: PUT /t, "
                 "max: 9 } }", "cannot have a `batch`")):
            done = cluster.plan(
                "synod: 1\nconnections:\n  a: { type: http, "
                "url: '" + crm.url + "', tables: { t: { get: 'GET /t/{id}', "
                f"{table} }} }} }}\n")
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(message, done.stdout + done.stderr)


if __name__ == "__main__":
    main()
