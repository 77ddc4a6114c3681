"""The template crm-erp, and the changes that its guide describes."""

import re
import subprocess
import uuid

from harness import (SOURCE, Cluster, Proxy, Story, main, template, wait_until)
from harness.pyyaml import yaml
from mocks.access import check_plan_needs, guide_needs
from mocks.hubspot import HubSpot
from mocks.netsuite import NetSuite
from mocks.salesforce import KEY, Salesforce
from tryton import PASSWORD, Tryton, decimal

SKUS = ("BOLT", "NUT-8", "O'RING")
NEEDS = guide_needs("crm-erp")
GUIDE = (SOURCE / "docs/guides/crm-erp.md").read_text()


class SalesforceSide:
    """Each side takes and returns the story's names for the fields."""

    FIELDS = {"name": "Name", "street": "BillingStreet", "city": "BillingCity",
              "country": "BillingCountryCode"}
    TABLES, section = ("Account", "Opportunity"), None

    def __init__(self, story):
        self.api = Salesforce(story)
        self.api.restrict(NEEDS)
        story.cluster.secret("salesforce", "secret")
        self.settings = {"vars": {"origin": self.api.url, "client": "synod"}}

    def put_account(self, account=None, **values):
        return self.api.put("Account", account, CurrencyIsoCode="EUR", **{
            self.FIELDS[name]: value for name, value in values.items()})

    def accounts(self):
        return [{name: r.get(field) for name, field in self.FIELDS.items()}
                for r in self.api.live("Account")]

    def add_deal(self, account, name):
        return self.api.put(
            "Opportunity", Name=name, AccountId=account, CurrencyIsoCode="EUR",
            StageName="Proposal", CloseDate="2026-03-31")

    def add_line(self, deal, sku, quantity, price, **more):
        self.api.put("OpportunityLineItem", OpportunityId=deal,
                     Product2Id=self.api.put("Product2", ProductCode=sku),
                     Quantity=quantity, UnitPrice=price, **more)

    def win(self, deal):
        self.api.put("Opportunity", deal, StageName="Closed Won")

    def rename(self, deal, name):
        self.api.put("Opportunity", deal, Name=name)


class HubSpotSide:
    FIELDS = {"name": "name", "street": "address", "city": "city",
              "country": "hs_country_code"}
    TABLES, section = ("companies", "deals"), "Use HubSpot"

    def __init__(self, story):
        self.api = HubSpot(story)
        story.cluster.secret("hubspot", "pat")
        self.settings = {"url": self.api.url}

    def put_account(self, account=None, **values):
        return self.api.put("companies", account, **{
            self.FIELDS[name]: value for name, value in values.items()})

    def accounts(self):
        return [{name: r.get(field) for name, field in self.FIELDS.items()}
                for r in self.api.live("companies")]

    def add_deal(self, account, name):
        deal = self.api.put("deals", dealname=name, deal_currency_code="USD",
                            closedate="2026-03-31T09:30:00Z")
        self.api.link(deal, account)
        return deal

    def add_line(self, deal, sku, quantity, price):
        self.api.link(deal, self.api.put(
            "line_items", hs_sku=sku, quantity=quantity, price=price,
            amount=f"{quantity * price:.2f}"))

    def win(self, deal):
        self.api.put("deals", deal, dealstage="closedwon")

    def rename(self, deal, name):
        self.api.put("deals", deal, dealname=name)


class NetSuiteSide:
    TABLES, section = ("customer", "salesOrder"), None

    def __init__(self, story):
        self.api = self.system = NetSuite(story, SKUS)
        self.api.restrict(NEEDS)
        story.cluster.secret("netsuite", subprocess.run(
            ["openssl", "genpkey", "-algorithm", "EC", "-pkeyopt",
             "ec_paramgen_curve:P-256"],
            check=True, capture_output=True, text=True).stdout)
        self.settings = {"url": self.api.url}

    def _billing(self, customer):
        return next((line for line in customer["addressBook"]["items"]
                     if line.get("defaultBilling")), {})

    def add_customer(self, name, **more):
        return self.api.save("customer", None, {
            "companyName": name, "subsidiary": {"id": "1"}, **more})

    def customers(self):
        found = {}
        for customer in self.api.live("customer"):
            assert len(customer["addressBook"]["items"]) <= 1, customer
            address = self._billing(customer).get("addressBookAddress", {})
            found[customer["id"]] = {
                "name": customer["companyName"], "street": address.get("addr1"),
                "city": address.get("city"),
                "country": address.get("country", {}).get("id")}
        return found

    def move(self, customer, city, country):
        line = self._billing(self.api.records["customer"][customer])
        self.api.save("customer", customer, {"addressBook": {"items": [{
            "internalId": line["internalId"], "addressBookAddress": {
                "city": city, "country": {"id": country}}}]}})

    def orders(self):
        skus = {item["id"]: item["itemId"] for item in self.api.live("item")}
        return {order["id"]: (
            order["memo"], order["entity"]["id"], order["tranDate"],
            [(skus[line["item"]["id"]], line["quantity"], line["rate"])
             for line in order["item"]["items"]])
            for order in self.api.live("salesOrder")}

    def add_line(self, order, sku, quantity, price):
        item, = (i for i in self.api.live("item") if i["itemId"] == sku)
        self.api.save("salesOrder", order, {"item": {"items": [
            {"item": {"id": item["id"]}, "quantity": quantity, "rate": price}]}})


class TrytonSide:
    TABLES, section = ("party", "sale"), "Use Tryton"

    def __init__(self, story):
        self.system = Tryton(story, SKUS)
        self.api = Proxy(story, self.system.port)
        story.cluster.secret("tryton", PASSWORD)
        self.settings = {"url": self.api.url,
                         "vars": {"database": "erp", "user": "admin"}}

    def add_customer(self, name):
        return self.system.call("party.party.create", [{"name": name}])[0]

    def customers(self):
        found = {}
        for party in self.system.read("party.party", [
                "name", "addresses.street", "addresses.city",
                "addresses.country.code"], [["name", "!=", "Our company"]]):
            address, = party["addresses."] or [{}]
            found[party["id"]] = {
                "name": party["name"], "street": address.get("street"),
                "city": address.get("city"),
                "country": (address.get("country.") or {}).get("code")}
        return found

    def _find(self, model, field, value):
        return self.system.call(f"{model}.search", [[field, "=", value]])

    def move(self, customer, city, country):
        # This does not touch the party's own modification time.
        self.system.call(
            "party.address.write",
            self._find("party.address", "party", customer),
            {"city": city,
             "country": self._find("country.country", "code", country)[0]})

    def orders(self):
        return {sale["id"]: (
            sale["description"], sale["party"],
            "{year}-{month:02}-{day:02}".format(**sale["sale_date"]),
            [(line["product."]["code"], line["quantity"],
              float(line["unit_price"]["decimal"])) for line in sale["lines."]])
            for sale in self.system.read("sale.sale", [
                "description", "party", "sale_date", "lines.product.code",
                "lines.quantity", "lines.unit_price"])}

    def add_line(self, order, sku, quantity, price):
        self.system.call("sale.line.create", [{
            "sale": order, "unit": 1, "quantity": quantity,
            "product": self._find("product.product", "code", sku)[0],
            "unit_price": decimal(str(price))}])


def follow_guide(definition, side, section):
    """Replaces a connection and its names as a section of the guide says."""
    text = GUIDE.split(f"## {section}\n")[1].split("\n## ")[0]
    definition["connections"].update(
        yaml.safe_load(re.search(r"```yaml\n(.*?)```", text, re.S)[1]))
    for sync in definition["syncs"].values():
        table, = sync["tables"]
        names = {}
        for owner, old, new in re.findall(
                r"^\| (?:(\w+): )?(`.*) \| (.*) \|$", text, re.M):
            old, new = (re.findall("`(.*?)`", cell) for cell in (old, new))
            if owner in ("", table[side]):
                names.update(zip(old, new or [None] * len(old), strict=True))
        for entry in [table, table["key"], *table["fields"]]:
            entry[side] = names.get(entry[side], entry[side])
        table["fields"] = [field for field in table["fields"] if field[side]]


class CrmErp(Story):
    def prepare(self, crm, erp, nodes=1):
        self.cluster = Cluster(self, nodes)
        self.crm, self.erp = crm(self), erp(self)
        self.accounts, self.deals, self.won = {}, {}, set()
        self.outsiders = []

    def start(self, erp_every="1s"):
        self.cluster.apply(yaml.safe_dump(self.definition(erp_every)))

    def definition(self, erp_every="1s"):
        definition = yaml.safe_load(template("crm-erp", {}))
        for name, side in (("crm", self.crm), ("erp", self.erp)):
            if side.section:
                follow_guide(definition, name, side.section)
            connection = definition["connections"][name]
            connection.update(side.settings, limit="200/s")
            for table in side.TABLES:
                settings = connection["tables"].setdefault(table, {})
                settings["changes"] = {"every": "1s", "overlap": "10s"}
                if name == "erp":
                    settings["changes"]["every"] = erp_every
                    settings["find"] = {"settle": "3s"}
        return definition

    # Each action also updates the expected state.

    def add_account(self, name):
        values = {"name": name, "street": f"{name} Road 1", "city": "Bonn",
                  "country": "DE"}
        account = self.crm.put_account(**values)
        self.accounts[account] = values
        return account

    def edit_account(self, account, **values):
        self.crm.put_account(account, **values)
        self.accounts[account].update(values)

    def move_customer(self, account, customer, city, country):
        self.erp.move(customer, city, country)
        self.accounts[account].update(city=city, country=country)

    def add_deal(self, account, n_lines=2):
        name = f"Deal {len(self.deals)}"
        deal = self.crm.add_deal(account, name)
        self.deals[deal] = {"name": name, "account": account, "lines": []}
        for _ in range(n_lines):
            self.add_line(deal)
        return deal

    def add_line(self, deal, sku=None):
        line = (sku or self.random.choice(SKUS), self.random.randint(1, 9),
                self.random.randint(1, 99999) / 100)
        self.crm.add_line(deal, *line)
        self.deals[deal]["lines"].append(line)

    def win(self, deal):
        self.crm.win(deal)
        self.won.add(deal)

    def rename(self, deal, name):
        self.crm.rename(deal, name)
        self.deals[deal]["name"] = name

    def _state(self):
        customers = self.erp.customers()
        return {"accounts": self.crm.accounts(),
                "customers": sorted(customers.values(), key=str),
                "orders": sorted(
                    (name, customers.get(customer, {}).get("name"), day, lines)
                    for name, customer, day, lines in self.erp.orders().values())}

    def wait_in_sync(self):
        """Lists show duplicates, and customer names show wrong references."""
        deals = [self.deals[deal] for deal in self.won]
        customers = [self.accounts[a] for a in {d["account"] for d in deals}]
        self.wait_equal(self._state, {
            "accounts": list(self.accounts.values()),
            "customers": sorted(customers + self.outsiders, key=str),
            "orders": sorted((d["name"], self.accounts[d["account"]]["name"],
                              "2026-03-31", d["lines"]) for d in deals)})

    def customer_of(self, account):
        found, = (customer for customer, values in self.erp.customers().items()
                  if values["name"] == self.accounts[account]["name"])
        return found

    def wait_letter(self, pattern):
        wait_until(lambda: re.search(pattern, str(self.cluster.dead_letters())),
                   f"a dead letter with {pattern}")

    # The stories.

    def test_short_won_deal_and_billing_address(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        self.erp.add_customer("Walk-in")
        self.outsiders = list(self.erp.customers().values())
        account = self.add_account("Acme")
        self.add_deal(self.add_account("Prospect"))
        deal = self.add_deal(account, 3)
        self.start()
        self.win(deal)
        self.wait_in_sync()
        self.move_customer(account, self.customer_of(account), "Lyon", "FR")
        self.wait_in_sync()
        order, = self.erp.api.live("salesOrder")
        self.assertEqual(order["currency"], {"id": "4"})

    def test_concurrent_customers_real_tryton(self):
        """On SQLite, Tryton can give concurrent creates the same party code."""
        self.prepare(SalesforceSide, TrytonSide)
        for i in range(16):
            self.win(self.add_deal(self.add_account(f"Firm {i}"), 1))
        self.start()
        self.wait_in_sync()
        self.wait_equal(self.cluster.dead_letters, [])

    def run_with_faults(self, crm, erp):
        self.prepare(crm, erp, nodes=3)
        self.erp.add_customer("Walk-in")
        self.outsiders = list(self.erp.customers().values())
        accounts = [self.add_account(f"Firm {i}") for i in range(12)]
        deals = [self.add_deal(account) for account in accounts[:10] * 2]
        self.win(deals[0])
        self.start()
        for api in (self.crm.api, self.erp.api):
            api.faults.set(limit=(25, 1), lose=0.05, fail_before=0.02,
                           fail_after=0.03)
        self.erp.api.faults.once("lose", "^PUT.*customer")
        self.erp.api.faults.once("lose", "^PUT.*salesOrder")
        for i, deal in enumerate(deals[1:15]):
            self.win(deal)
            if i % 5 == 4:
                wait_until(lambda: len(self.erp.orders()) > i - 3, "orders")
                self.cluster.restart_owner(
                    self.random.choice(("erp/capture", "crm/capture")))
        self.wait_in_sync()

        customers = {a: self.customer_of(a) for a in accounts[:10]}
        for turn in range(2):
            for i, (account, customer) in enumerate(customers.items()):
                self.edit_account(account, name=f"Firm {i}.{turn}",
                                  street=f"Quay {i}.{turn}")
                self.move_customer(account, customer, f"Town {i}.{turn}",
                                   self.random.choice(("FR", "US")))
                self.add_line(deals[i + 5])
                self.rename(deals[i], f"Order {i}.{turn}")
            self.cluster.restart_owner(("erp/capture", "crm/capture")[turn])
        for deal in deals[15:]:
            self.win(deal)
        self.wait_in_sync()
        self.wait_equal(self.cluster.dead_letters, [])
        self.assertGreater(self.erp.api.faults.injected["lose"], 0)

    def test_faults_salesforce_netsuite(self):
        self.run_with_faults(SalesforceSide, NetSuiteSide)

    def test_faults_salesforce_real_tryton(self):
        self.run_with_faults(SalesforceSide, TrytonSide)

    def test_faults_hubspot_netsuite(self):
        self.run_with_faults(HubSpotSide, NetSuiteSide)

    def run_order_edits(self, erp):
        self.prepare(SalesforceSide, erp)
        deal = self.add_deal(self.add_account("Acme"))
        self.win(deal)
        self.start()
        self.wait_in_sync()
        order, = self.erp.orders()
        lines = self.deals[deal]["lines"]

        # A line that finance adds survives other changes of the deal.
        self.erp.add_line(order, "BOLT", 1, 5.5)
        lines.append(("BOLT", 1, 5.5))
        for name in ("Renamed", "Renamed again"):
            self.rename(deal, name)
            self.wait_in_sync()

        # If the CRM changes the lines too, an operator decides.
        self.add_line(deal, "NUT-8")
        self.wait_letter("lines.*changed in the API")
        self.assertEqual(self.erp.orders()[order][3], lines[:3])
        self.cluster.ctl("dlq", "replay", "--held", "questions", "-y")
        del lines[2]
        self.wait_in_sync()

        self.add_line(deal, "NEW")
        self.wait_letter("NEW")
        self.erp.system.add_item("NEW")
        self.wait_in_sync()

    def test_order_edits_netsuite(self):
        self.run_order_edits(NetSuiteSide)

    def test_order_edits_real_tryton(self):
        self.run_order_edits(TrytonSide)

    def test_deal_without_lines_waits_for_one(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        deal = self.add_deal(self.add_account("Acme"), 0)
        self.win(deal)
        self.start()
        self.wait_letter("at least one line")
        self.crm.add_line(deal, "BOLT", 4, 50, Discount=10)
        self.deals[deal]["lines"].append(("BOLT", 4, 50))
        self.wait_in_sync()
        self.assertEqual(self.erp.api.live("salesOrder")[0]["total"], 180)

    def plan_text(self, definition):
        done = self.cluster.plan(yaml.safe_dump(definition))
        return " ".join((done.stdout + done.stderr).split())

    def test_plan_warns_of_existing_customers_unless_matched(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        account = self.add_account("Acme")
        customer = self.erp.add_customer(
            "Acme", currency={"id": "4"}, phone="555", addressBook={"items": [{
                "defaultBilling": True,
                "addressBookAddress": {"city": "Lyon", "country": {"id": "FR"}}}]})
        self.accounts[account].update(city="Lyon", country="FR")
        inactive = self.erp.add_customer("Former", isInactive=True)
        self.outsiders = [self.erp.customers()[inactive]]
        definition = self.definition()
        text = self.plan_text(definition)
        self.assertIn("customer: a record that already exists", text)
        self.assertNotIn("Account: a record that already exists", text)

        definition["connections"]["erp"]["tables"]["customer"].update(
            yaml.safe_load(re.search("`(match: .*?)`", GUIDE)[1]))
        self.assertNotIn("will be duplicated", self.plan_text(definition))
        self.cluster.apply(yaml.safe_dump(definition))
        self.win(self.add_deal(account))
        self.wait_in_sync()
        self.assertEqual(self.crm.api.records["Account"][account]["Phone"], "555")
        self.win(self.add_deal(self.add_account("Former")))
        self.wait_letter("inactive")
        self.assertEqual(list(self.erp.customers()), [customer, inactive])

    def test_plan_checks_what_the_guide_lists(self):
        def named(need):
            system, subject, item = need
            if subject == "Role":
                return "403"
            if item == "View":
                return f"needs the permission {subject}"
            if item == "Read" or (system, item) == ("NetSuite", "Edit"):
                return "cannot be listed"
            return f"needs the [a-z]+ {item}|column '{item}'"
        self.prepare(SalesforceSide, NetSuiteSide)
        check_plan_needs(self, yaml.safe_dump(self.definition()),
                         (self.crm.api, self.erp.api), NEEDS, named)

    def test_edits_and_deletes_in_the_erp_stay(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        erp = self.erp.api
        accounts = [self.add_account(name) for name in ("Rebilled", "Withdrawn")]
        deals = [self.add_deal(account) for account in accounts]
        for deal in deals:
            self.win(deal)
        definition = self.definition()
        definition["connections"]["erp"]["tables"]["customer"]["deleted"] = {"compare": "2s"}
        self.cluster.apply(yaml.safe_dump(definition))
        self.wait_in_sync()
        wait_until(lambda: not self.cluster.run("sync", "compare", "orders").returncode)
        rebilled, withdrawn = sorted(self.erp.orders(), key=self.erp.orders().get)
        payer = self.erp.add_customer("Parent", currency={"id": "4"})
        with erp.lock:
            erp.save("salesOrder", rebilled, {"entity": {"id": payer}})
            del erp.records["salesOrder"][withdrawn]
        for deal in deals:
            self.rename(deal, "Renamed")
        self.wait_letter("deleted in the API")
        self.wait_equal(lambda: [order[:2] for order in self.erp.orders().values()],
                        [("Renamed", payer)])
        self.cluster.ctl("dlq", "replay", "--held", "questions", "-y")
        self.wait_equal(lambda: len(self.erp.orders()), 2)

        self.crm.api.put("Opportunity", deals[0], StageName="Negotiation")
        with erp.lock:
            del erp.records["customer"][self.customer_of(accounts[0])]
        self.wait_letter("stays in the API")
        self.assertEqual(self.crm.api.count("^DELETE"), 0)

    def test_plan_names_a_field_with_one_expression(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        definition = self.definition()
        field = definition["syncs"]["customers"]["tables"][0]["fields"][1]
        field["to_erp"] = "v and '+' .. v"
        self.assertIn("column phone of customer: it is transformed in one direction only",
                      self.plan_text(definition))
        field["from_erp"] = "v and v:sub(2)"
        self.assertNotIn("one direction only", self.plan_text(definition))

    def test_linked_customer_is_not_created_again(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        key = str(uuid.uuid4())
        account = self.add_account("Acme")
        self.crm.api.put("Account", account, **{KEY: key})
        customer = self.erp.add_customer(
            "Acme", custentity_synod_key=key, currency={"id": "4"},
            addressBook={"items": [{"defaultBilling": True,
                                    "addressBookAddress": {
                "addr1": "Acme Road 1", "city": "Bonn",
                "country": {"id": "DE"}}}]})
        self.start()
        self.win(self.add_deal(account))
        self.wait_in_sync()
        self.assertEqual(self.customer_of(account), customer)

    def test_customer_linked_between_two_polls_real_tryton(self):
        self.prepare(SalesforceSide, TrytonSide)
        self.start(erp_every="1h")
        self.win(self.add_deal(self.add_account("First")))
        self.wait_in_sync()
        key = str(uuid.uuid4())
        party, = self.erp.system.call("party.party.create", [{
            "name": "Acme", "identifiers": [["create", [{"code": key}]]]}])
        account = self.add_account("Acme")
        self.crm.api.put("Account", account, **{KEY: key})
        self.win(self.add_deal(account))
        wait_until(lambda: len(self.erp.orders()) == 2, "the second order")
        self.assertEqual(len(self.erp.customers()), 2)
        self.assertIn(party, [order[1] for order in self.erp.orders().values()])

    def test_corrected_discount_blocks_no_other_field_real_tryton(self):
        self.prepare(SalesforceSide, TrytonSide)
        deal = self.add_deal(self.add_account("Acme"), 0)
        self.crm.add_line(deal, "BOLT", 2, 100, Discount=10)
        self.crm.add_line(deal, "NUT-8", 1, 5)
        self.win(deal)
        self.start()
        # A second read of the deal may be queued behind the rejected one.
        self.wait_equal(lambda: ["did not store" in letter["text"]
                                 for letter in self.cluster.dead_letters()
                                 if not letter.get("behind_id")], [True])
        self.wait_letter("field lines; it has another value; correct it")
        self.cluster.ctl("dlq", "discard", "--all", "-y")
        self.wait_equal(self.cluster.dead_letters, [])
        self.erp.system.call(
            "sale.line.write",
            self.erp.system.call("sale.line.search", [["quantity", "=", 2]]),
            {"unit_price": decimal("90")})
        self.deals[deal]["lines"] = [("BOLT", 2, 90), ("NUT-8", 1, 5)]
        for name in ("Renamed", "Renamed again"):
            self.rename(deal, name)
            self.wait_in_sync()
        self.assertEqual(self.cluster.dead_letters(), [])
        self.add_line(deal)
        self.wait_letter("lines.*changed in the API")

    def test_an_outage_is_not_blamed_on_the_limit(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        self.start()
        self.erp.api.faults.set(fail_before=1)
        wait_until(lambda: "check that the API is up" in str(
            self.cluster.run("status", "-o", "json").stdout), "the hint")

    def test_reopened_deal_keeps_its_order(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        deal = self.add_deal(self.add_account("Acme"))
        self.win(deal)
        self.start()
        self.wait_in_sync()
        self.crm.api.put("Opportunity", deal, StageName="Negotiation")
        self.win(self.add_deal(self.add_account("Later")))
        self.wait_in_sync()
        self.add_line(deal)
        self.win(deal)
        self.wait_in_sync()

    def test_deletes_in_the_crm_leave_the_erp_alone(self):
        self.prepare(SalesforceSide, NetSuiteSide)
        account = self.add_account("Acme")
        deal = self.add_deal(account)
        self.win(deal)
        self.start()
        self.wait_in_sync()
        before = self.erp.customers(), self.erp.orders()
        self.crm.api.remove("Opportunity", deal)
        self.crm.api.remove("Account", account)
        self.wait_letter("stays in the API; discard this dead letter to keep")
        self.assertEqual((self.erp.customers(), self.erp.orders()), before)


if __name__ == "__main__":
    main()
