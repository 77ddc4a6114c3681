"""What large CRMs do to a sync: mass deletes, merges, limits and quotas.

The cases of class Rules run against the mock of each vendor.
"""

import json
import time
import uuid

from harness import Cluster, Response, Sqlite, Story, main, wait_until
from mocks.hubspot import HubSpot
from mocks.salesforce import KEY, Salesforce, error


class Crm(Story):
    """Replicates contacts to the table `person`, and companies to `firm`."""

    FAST = {"changes": {"every": "300ms"}}

    def setUp(self):
        super().setUp()
        self.db = Sqlite(self, "db")
        self.db.sql("CREATE TABLE firm (id text NOT NULL PRIMARY KEY, name text);"
                    "CREATE TABLE person (id text NOT NULL PRIMARY KEY, name text, phone text,"
                    " owner text, note text, firm text REFERENCES firm ON DELETE CASCADE)")
        self.cluster = Cluster(self)
        self.cluster.secret("salesforce", "secret")
        self.cluster.secret("hubspot", "pat")

    def pair(self, table, kind, **fields):
        return {"db": table, "crm": kind, "key": {"db": "id", "crm": self.KEY},
                "fields": [{"db": column, "crm": field} for column, field in fields.items()]}

    def start(self, *, people=None, fields=None, has_firms=False, is_two_way=False,
              wait=True, **connection):
        """`people` overrides the description of the contacts."""
        fields = {"name": self.NAME, **(fields or {})}
        tables = [self.pair("person", self.PEOPLE, **fields)]
        if has_firms:
            tables = [self.pair("firm", self.FIRMS, name=self.FIRM_NAME),
                      self.pair("person", self.PEOPLE, firm=self.FIRM, **fields)]
        sides = {"between": ["db", "crm"]} if is_two_way else {"from": "crm", "to": "db"}
        self.definition = {
            "synod": 1,
            "connections": {"db": self.db.options(), "crm": {
                "type": "http", **self.settings(), "limit": "1000/s", "tables": {
                    self.PEOPLE: self.FAST if people is None else people,
                    self.FIRMS: self.FAST}, **connection}},
            "syncs": {"crm": {**sides, "tables": tables}}}
        self.cluster.apply(json.dumps(self.definition), wait=wait)

    def load_one(self, kind, columns, **description):
        """Replicates the only record of another object to `person`."""
        self.cluster.apply(json.dumps({
            "synod": 1,
            "connections": {"db": self.db.options(), "crm": {
                "type": "http", **self.settings(), "limit": "1000/s", "tables": {kind: description}}},
            "syncs": {"crm": {"from": "crm", "to": "db",
                              "tables": [self.pair("person", kind, **columns)]}}}))
        self.wait_count(1)

    def reconfigure(self, **people):
        tables = self.definition["connections"]["crm"]["tables"]
        tables[self.PEOPLE] = {**tables[self.PEOPLE], **people}
        self.cluster.apply(json.dumps(self.definition), wait=False)

    def add_people(self, n, **values):
        """Their last change was a day ago, so that no poll lists them."""
        with self.crm.lock:
            ids = [self.crm.put(self.PEOPLE, **{self.NAME: f"person {i}", self.KEY: str(uuid.uuid4()),
                                                **values}) for i in range(n)]
            for record in ids:
                self.crm.records[self.PEOPLE][record]["modified"] -= self.DAY
            return ids

    def count(self, rows="person"):
        return int(self.db.value(f"SELECT count(*) FROM {rows}"))

    def wait_count(self, n, rows="person"):
        self.wait_equal(lambda: self.count(rows), n, rows)

    def wait_problem(self, text):
        wait_until(lambda: text in self.cluster.run("status", "-o", "json").stdout,
                   f"status to say '{text}'")

    def usage(self):
        return wait_until(lambda: self.cluster.ctl("status")["summary"]["api_requests"],
                          "the use of the API")[0]


class Rules:
    def test_short_a_mass_delete_is_held_until_the_limit_is_raised(self):
        ids = self.add_people(60)
        self.start(people={**self.DELETES_FAST, "max_deletes": 5})
        self.wait_count(60)
        self.db.sql("UPDATE person SET note = 'ours'")
        self.remove(self.PEOPLE, ids[:2])
        self.wait_count(58)

        self.remove(self.PEOPLE, ids[2:42])
        self.wait_problem("40 of 58 records were deleted")
        self.cluster.restart("n1")
        self.restore(self.PEOPLE, ids[2:12])
        self.wait_problem("30 of 58 records were deleted")
        self.assertEqual(self.count(), 58)

        self.wait_problem("set the table's max_deletes to 32")
        self.reconfigure(max_deletes=32)
        self.wait_count(28)
        self.assertEqual(self.count("person WHERE note = 'ours'"), 28)
        self.cluster.wait_running()

    def test_hidden_records_are_held_until_they_return(self):
        ids = self.add_people(50)
        self.start(people={**self.FAST, "deleted": {"compare": "2s"}, "max_deletes": 5},
                   is_two_way=True)
        self.wait_count(50)
        with self.crm.lock:
            hidden = {i: self.crm.records[self.PEOPLE].pop(i) for i in ids[:40]}
        self.wait_problem("40 of 50 records were deleted or are no longer visible")

        # An edit of a hidden record holds up no other row.
        self.db.sql("UPDATE person SET name = 'edited' WHERE name IN ('person 0', 'person 49')")
        wait_until(lambda: self.crm.records[self.PEOPLE][ids[49]][self.NAME] == "edited", "the edit")
        letter, = wait_until(self.cluster.dead_letters, "a dead letter")
        self.assertIn("max_deletes holds that delete", json.dumps(letter))
        with self.crm.lock:
            self.crm.records[self.PEOPLE].update(hidden)
        self.cluster.wait_running()
        self.assertEqual(self.count(), 50)

    def test_short_a_merge_moves_the_children_before_the_parent_is_deleted(self):
        winner, loser = (self.crm.put(self.FIRMS, **{self.FIRM_NAME: name}) for name in "ab")
        ids = self.add_people(5, **{self.FIRM: loser})
        self.start(has_firms=True, **self.NO_EVENTS, tables={
            self.PEOPLE: {"changes": {"every": "1h"}}, self.FIRMS: self.DELETES_FAST})
        self.wait_count(5, "person JOIN firm ON firm = firm.id AND firm.name = 'b'")
        self.db.sql("UPDATE person SET note = 'ours'")

        with self.crm.lock:
            for record in ids:
                self.crm.put(self.PEOPLE, record, **{self.FIRM: winner})
            self.remove(self.FIRMS, [loser])
        self.wait_count(1, "firm")
        self.assertEqual(
            self.count("person JOIN firm ON firm = firm.id AND firm.name = 'a' AND note = 'ours'"), 5)

    def test_short_a_merge_is_found_although_the_listing_lags(self):
        winner, loser = (self.crm.put(self.FIRMS, **{self.FIRM_NAME: name}) for name in "ab")
        ids = self.add_people(5, **{self.FIRM: loser})
        self.start(has_firms=True, tables={self.PEOPLE: self.FAST, self.FIRMS: self.DELETES_FAST})
        self.wait_count(5)
        self.db.sql("UPDATE person SET note = 'ours'")

        with self.crm.lock:
            for record in ids:  # Their time stays, so no listing shows them.
                self.crm.records[self.PEOPLE][record][self.FIRM] = winner
            self.remove(self.FIRMS, [loser])
        self.wait_count(1, "firm")
        self.assertEqual(self.count("person JOIN firm ON firm = firm.id AND note = 'ours'"), 5)

    def start_with_staff(self, people, firms, **options):
        """Returns the first of five companies, and its 20 of the 30 contacts."""
        ids = [self.crm.put(self.FIRMS, **{self.FIRM_NAME: name, self.KEY: str(uuid.uuid4())})
               for name in "abcde"]
        for record in ids:
            self.crm.records[self.FIRMS][record]["modified"] -= self.DAY
        staff = self.add_people(20, **{self.FIRM: ids[0]})
        self.add_people(10, **{self.FIRM: ids[1]})
        self.start(has_firms=True, **options, tables={
            self.PEOPLE: {**people, "max_deletes": 5}, self.FIRMS: firms})
        self.wait_count(30)
        return ids[0], staff

    def test_a_hidden_parent_that_returns_with_its_children_is_not_deleted(self):
        firm, staff = self.start_with_staff({**self.FAST, "deleted": {"compare": "1s"}},
                                            {**self.FAST, "deleted": {"compare": "8s"}})
        with self.crm.lock:
            people = {i: self.crm.records[self.PEOPLE].pop(i) for i in staff}
            firms = {firm: self.crm.records[self.FIRMS].pop(firm)}
        self.wait_problem("20 of 30")
        wait_until(lambda: self.crm.count(self.FIRM_READS), "the comparison of the companies")
        with self.crm.lock:
            self.crm.records[self.PEOPLE].update(people)
            self.crm.records[self.FIRMS].update(firms)
        self.cluster.wait_running()

        # This delete is queued after the stale one.
        with self.crm.lock:
            records = self.crm.records[self.FIRMS]
            del records[next(i for i in records if records[i][self.FIRM_NAME] == "e")]
        self.wait_count(0, "firm WHERE name = 'e'")
        self.assertEqual((self.count("firm"), self.count()), (4, 30))

    def test_an_edit_of_a_deleted_parent_does_not_release_its_held_children(self):
        firm, staff = self.start_with_staff(self.DELETES_FAST, self.DELETES_FAST, is_two_way=True)
        with self.crm.lock:
            self.remove(self.PEOPLE, staff)
            self.remove(self.FIRMS, [firm])
        self.wait_problem("20 of 30")
        self.db.sql("UPDATE firm SET name = 'edited' WHERE name = 'a'")
        wait_until(self.cluster.dead_letters, "a dead letter")
        self.assertEqual((self.count("firm"), self.count()), (5, 30))

    def test_a_retired_version_deletes_no_row(self):
        ids = self.add_people(2)
        self.start(people={**self.FAST, "max_deletes": 100}, is_two_way=True)
        self.wait_count(2)
        dispatch = self.crm.dispatch
        self.crm.dispatch = lambda request: (
            dispatch(request) if "oauth2" in request.path else Response(410, []))
        self.db.sql("UPDATE person SET name = 'edited' WHERE name = 'person 0'")
        self.wait_problem("410")

        self.crm.dispatch = dispatch
        wait_until(lambda: self.crm.records[self.PEOPLE][ids[0]][self.NAME] == "edited", "the edit")
        self.assertEqual(self.count(), 2)
        self.assertEqual(len(self.crm.live(self.PEOPLE)), 2)

    def test_short_a_value_that_is_not_stored_is_written_once(self):
        ids = self.add_people(2, **{self.PHONE: "(555) 123"})
        put = self.crm.put
        self.crm.put = lambda kind, record=None, **values: put(
            kind, record, **{**values, self.PHONE: "(555) 123", self.COMPUTED: str(time.time_ns())})
        self.start(fields={"phone": self.PHONE, "note": self.COMPUTED}, is_two_way=True, people={
            **self.FAST, "fields": {self.COMPUTED: {"write": "never"}}})
        self.wait_count(2)

        self.db.sql("UPDATE person SET phone = '555-123' WHERE name = 'person 0'")
        self.wait_count(2, "person WHERE phone = '(555) 123'")
        self.assertEqual((self.crm.count(self.UPDATES), self.cluster.dead_letters()), (1, []))

        self.db.sql("UPDATE person SET phone = '777' WHERE name = 'person 0'")
        wait_until(self.cluster.dead_letters, "a dead letter")
        for name in ("first", "second"):  # These follow any repeated write in the log.
            self.db.sql(f"UPDATE person SET name = '{name}' WHERE phone <> '777'")
            wait_until(lambda: self.crm.records[self.PEOPLE][ids[1]][self.NAME] == name, "an edit")
        self.assertEqual(self.crm.count(self.UPDATES), 4)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)

    def test_a_value_that_is_not_stored_is_written_twice_if_each_write_edits_another_field(self):
        ids = self.add_people(2, **{self.PHONE: "123"})
        put = self.crm.put

        def put_and_rename(kind, record=None, **values):
            if record == ids[0]:
                values.update({self.PHONE: "123", self.NAME: str(time.time_ns())})
            return put(kind, record, **values)
        self.crm.put = put_and_rename
        self.start(fields={"phone": self.PHONE}, is_two_way=True)
        self.wait_count(2)

        self.db.sql("UPDATE person SET phone = '777' WHERE name = 'person 0'")
        wait_until(lambda: self.crm.count(self.UPDATES) >= 2, "the second write")
        for name in ("first", "second"):  # These follow any repeated write in the log.
            self.db.sql(f"UPDATE person SET name = '{name}' WHERE phone <> '777'")
            wait_until(lambda: self.crm.records[self.PEOPLE][ids[1]][self.NAME] == name, "an edit")
        self.assertEqual(self.crm.count(self.UPDATES), 4)
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)

    def test_short_verification_captures_a_computed_field(self):
        ids = self.add_people(5, **{self.COMPUTED: "1"})
        self.start(fields={"note": self.COMPUTED}, people={
            **self.FAST, "fields": {self.COMPUTED: {"write": "never"}}})
        self.wait_count(5)
        with self.crm.lock:
            for record in ids:
                self.crm.records[self.PEOPLE][record][self.COMPUTED] = "2"
        self.cluster.run("reconcile", "run", "crm")
        self.wait_count(5, "person WHERE note = '2'")

    def test_short_a_load_and_a_verification_take_a_request_for_each_page(self):
        """All records have one modification time, and more than a search returns."""
        n = 2 * self.PAGE + 1
        self.crm.SEARCH_MAX = self.PAGE
        owners = self.add_owners(40)
        ids = self.add_people(n)
        for i, record in enumerate(ids):
            self.crm.records[self.PEOPLE][record].update(
                {self.OWNER: owners[i % 40], "modified": self.DAY * 1000})
        self.start(fields={"owner": self.OWNER})
        self.wait_count(n, "person WHERE owner LIKE '%@example.org'")
        self.cluster.ctl("reconcile", "run", "crm")
        # Three pages and one request for the owners; the verification also logs in.
        self.assertEqual(self.usage()["load"] - self.N_LOGINS, 4)
        self.assertEqual(self.usage()["verification"] - self.N_LOGINS, 4)

    def test_short_a_page_above_the_limit_on_a_response_is_read_in_parts(self):
        self.add_people(190, **{self.COMPUTED: "x" * 100_000})
        self.start(fields={"note": self.COMPUTED}, people={
            **self.FAST, "fields": {self.COMPUTED: {"write": "never"}}})
        self.wait_count(190, "person WHERE length(note) = 100000")

    def test_the_parents_of_a_page_are_read_together(self):
        self.start(has_firms=True, **self.NO_EVENTS, tables={
            self.PEOPLE: self.FAST, self.FIRMS: {"changes": {"every": "1h"}}})
        wait_until(lambda: self.usage()["polling"] > 3, "the first polls")
        with self.crm.lock:
            for i in range(50):
                firm = self.crm.put(self.FIRMS, **{self.FIRM_NAME: f"firm {i}"})
                self.crm.put(self.PEOPLE, **{self.NAME: "new", self.FIRM: firm})
        self.wait_count(50, "person JOIN firm ON firm = firm.id")
        self.assertLess(self.usage()["changes"], 5)

    def test_short_a_batch_that_fails_as_a_whole_is_halved(self):
        self.add_people(80)
        self.limit_batches(20)
        self.start(fields={"phone": self.PHONE}, is_two_way=True)
        self.wait_count(80)
        self.db.sql("UPDATE person SET phone = '555'")
        self.wait_equal(lambda: {r.get(self.PHONE) for r in self.crm.live(self.PEOPLE)}, {"555"})
        self.assertEqual(self.cluster.dead_letters(), [])


class InSalesforce(Rules, Crm):
    PEOPLE, NAME, PHONE, OWNER, FIRM = "Contact", "LastName", "Phone", "OwnerId", "AccountId"
    FIRMS, FIRM_NAME, KEY, COMPUTED = "Account", "Name", KEY, "Score__c"
    DAY, PAGE, N_LOGINS, UPDATES = 86400, 2000, 1, "^PATCH"
    DELETES_FAST, NO_EVENTS = Crm.FAST, {"events": None}
    FIRM_READS = "sobjects/Account"

    class Org(Salesforce):
        OBJECTS = {**Salesforce.OBJECTS,
                   "Contact": ("003", Salesforce.OBJECTS["Contact"][1] + " =Score__c"),
                   "Account": ("001", f"{KEY} !Name Phone"),
                   "User": ("005", """EmployeeNumber Email Username Alias FirstName LastName
                            Title Department ManagerId>User IsActive""")}

    def setUp(self):
        super().setUp()
        self.crm = self.Org(self)

    def settings(self):
        return {"api": "salesforce", "vars": {"origin": self.crm.url, "client": "synod"}}

    def remove(self, kind, ids):
        with self.crm.lock:
            for record in ids:
                self.crm.remove(kind, record)

    def restore(self, kind, ids):
        with self.crm.lock:
            for record in ids:
                self.crm.put(kind, record, IsDeleted=False)

    def add_owners(self, n):
        return [self.crm.put("User", Email=f"{i}@example.org") for i in range(n)]

    def limit_batches(self, n):
        each = self.crm._each

        def exceed_governor_limit(_):
            raise error(400, "CANNOT_INSERT_UPDATE_ACTIVATE_ENTITY", "System.LimitException")
        self.crm._each = lambda items, write: each(
            items, write if len(items) <= n else exceed_governor_limit)

    def test_short_a_parent_waits_for_held_children_that_have_its_own_id(self):
        """The foreign key is dropped, because the column has the API's IDs."""
        self.db.sql("ALTER TABLE person DROP firm; ALTER TABLE person ADD firm text")
        firm, staff = self.start_with_staff(
            {**self.FAST, "fields": {self.FIRM: {"translate": False}}}, self.FAST, is_two_way=True)
        self.db.sql(f"BEGIN; DELETE FROM person WHERE firm = '{firm}';"
                    "DELETE FROM firm WHERE name = 'a'; COMMIT")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), len(staff) + 1)
        self.assertEqual((len(self.crm.live(self.FIRMS)), len(self.crm.live(self.PEOPLE))), (5, 30))

    def test_a_load_waits_for_the_quota_and_changes_do_not(self):
        ids = self.add_people(2 * self.PAGE)
        self.crm.quota = 10_000_000
        query = self.crm.query

        def use_quota_with_a_page(request, resource):
            if "LIMIT 2000" in request.query["q"]:
                self.crm.n_used, self.crm.query = self.crm.quota * 92 // 100, query
            return query(request, resource)
        self.crm.query = use_quota_with_a_page
        self.start(wait=False)
        self.wait_problem("92% of the API's daily quota")
        self.crm.put("Contact", ids[0], LastName="live")
        self.wait_count(1, "person WHERE name = 'live'")
        self.assertEqual(self.count(), self.PAGE)
        self.assertGreater(self.usage()["quota_used"], 9_000_000)

        self.crm.n_used = 0
        self.wait_count(2 * self.PAGE)

    def test_short_a_list_with_several_pages_arrives_whole(self):
        product = self.crm.put("Product2", Name="product", ProductCode="A")
        deal = self.crm.put("Opportunity", Name="large", StageName="New", CloseDate="2027-01-01")
        for i in range(257):
            self.crm.put("OpportunityLineItem", OpportunityId=deal, Product2Id=product,
                         Quantity=i + 1, UnitPrice=1)
        self.load_one("Opportunity", {"note": "Lines"})
        self.assertEqual([float(line["quantity"]) for line in
                          json.loads(self.db.value("SELECT note FROM person"))], list(range(1, 258)))

    def test_invalid_rows_are_not_all_sent_alone(self):
        self.add_people(400)
        self.start(is_two_way=True)
        self.wait_count(400)
        self.db.sql("UPDATE person SET name = NULL")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 400)
        self.assertLess(self.crm.count("^PATCH"), 100)

    def test_a_listing_learns_which_fields_the_org_lacks(self):
        with self.crm.lock:
            for i in range(3 * self.PAGE):
                self.crm.put("Account", Name=f"firm {i}")
        self.start(has_firms=True)
        self.wait_count(3 * self.PAGE, "firm")
        self.cluster.ctl("reconcile", "run", "crm")
        self.assertEqual(self.crm.count("POST .*/composite/sobjects/Account"), 0)

    def test_a_sorted_listing_continues_after_its_cursor_has_expired(self):
        ids = self.add_people(3 * self.PAGE)
        for i, record in enumerate(ids):
            self.crm.records["Contact"][record]["modified"] -= len(ids) - i
        query_more = self.crm.query_more
        self.crm.query_more = lambda request, cursor, offset: (
            error(400, "INVALID_QUERY_LOCATOR", "invalid query locator")
            if int(offset) else query_more(request, cursor, offset))
        self.start(people={"changes": {"every": "300ms", "by_id": None, "batch": {}}})
        self.wait_count(3 * self.PAGE)

    def test_short_an_event_wakes_the_poll_and_a_lost_one_costs_only_time(self):
        record, = self.add_people(1)
        self.start(people={"changes": {"every": "1h"}})
        self.wait_count(1)
        for name in ("first", "second"):
            wait_until(self.crm.is_subscribed, "a subscription")
            self.crm.put("Contact", record, LastName=name)
            self.wait_count(1, f"person WHERE name = '{name}'")
            self.crm.end_sessions()

        self.crm.streamed.clear()
        self.reconfigure(**self.FAST)
        self.cluster.wait_running()
        self.crm.put("Contact", record, LastName="unannounced")
        self.wait_count(1, "person WHERE name = 'unannounced'")

    def test_failing_events_do_not_stop_the_polls(self):
        record, = self.add_people(1)
        self.crm.faults.set(match="cometd", fail_before=1)
        self.start()
        wait_until(lambda: "events_unavailable" in self.cluster.logs(), "the report")
        self.crm.put("Contact", record, LastName="polled")
        self.wait_count(1, "person WHERE name = 'polled'")
        self.assertEqual(self.cluster.ctl("status")["summary"]["health"], "OK")

    def test_too_many_events_end_the_subscription(self):
        self.start(events={"max_per_day": 100})
        wait_until(self.crm.is_subscribed, "a subscription")
        with self.crm.lock:
            for _ in range(20):
                self.crm.put("Contact", LastName="new")
        wait_until(lambda: not self.crm.subscribers, "the disconnect")
        self.wait_count(20)

    def test_short_quiet_objects_are_polled_together(self):
        record, = self.add_people(1)
        self.start(has_firms=True, events=None)
        wait_until(lambda: self.crm.count("composite$") > 2, "polls together")
        n_alone, n_together = self.crm.count("queryAll"), self.crm.count("composite$")
        wait_until(lambda: self.crm.count("composite$") > n_together + 3, "more polls")
        self.assertEqual(self.crm.count("queryAll"), n_alone)
        self.crm.put("Contact", record, LastName="edited")
        self.wait_count(1, "person WHERE name = 'edited'")


class InHubSpot(Rules, Crm):
    PEOPLE, NAME, PHONE, OWNER = "contacts", "lastname", "phone", "hubspot_owner_id"
    FIRMS, FIRM_NAME, FIRM = "companies", "name", "associatedcompanyid"
    KEY, COMPUTED = "synod_key", "score"
    DAY, PAGE, N_LOGINS, UPDATES = 86400 * 1000, 200, 0, "^PATCH|batch/update"
    DELETES_FAST, NO_EVENTS = {**Crm.FAST, "deleted": {"every": "300ms"}}, {}
    FIRM_READS = "companies/batch/read"

    def setUp(self):
        super().setUp()
        self.crm = HubSpot(self)

    def settings(self):
        return {"api": "hubspot", "url": self.crm.url}

    def remove(self, kind, ids):
        with self.crm.lock:
            for record in ids:
                self.crm.archive(None, kind, record)

    def restore(self, kind, ids):
        with self.crm.lock:
            for record in ids:
                self.crm.records[kind][record]["archived"] = False
                self.crm.put(kind, record)

    def add_owners(self, n):
        self.crm.owners = {str(100 + i): f"{i}@example.org" for i in range(n)}
        return list(self.crm.owners)

    def limit_batches(self, n):
        """HubSpot's gateway gives up on a batch that takes too long."""
        batch = self.crm.batch
        self.crm.batch = lambda request, kind, action: (
            Response(504) if len(request.json["inputs"]) > n else batch(request, kind, action))

    def test_short_a_record_with_more_fields_than_a_url_can_name(self):
        names = [f"hs_date_entered_{i:08}" for i in range(900)]
        dispatch = self.crm.dispatch
        self.crm.dispatch = lambda request: (
            Response(414) if len(request.target) > 8000 else dispatch(request))
        self.crm.put("deals", **{name: name[-3:] for name in names})
        for name in names:
            self.db.sql(f"ALTER TABLE person ADD {name} text")
        self.load_one("deals", {name: name for name in names}, fields=dict.fromkeys(names, "text"))
        self.assertEqual(self.count("person WHERE " + " AND ".join(
            f"{name} = '{name[-3:]}'" for name in names)), 1)


if __name__ == "__main__":
    main()
