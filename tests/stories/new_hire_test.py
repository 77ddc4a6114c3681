"""The new-hire template: mocks of Workday, Salesforce and ServiceNow, and a
real slapd."""

import collections

from harness import Cluster, Story, main, template, wait_until
from mocks.access import check_plan_needs, guide_needs
from mocks.salesforce_users import SalesforceUsers
from mocks.servicenow import ServiceNow
from mocks.workday import Workday
from slapd import PASSWORD, PEOPLE, Slapd

# What each system must show of a worker. Of a leaver, only "disabled" counts.
User = collections.namedtuple("User", "last_name email title manager")
DISABLED = "disabled"
LEAVERS_MAX = 14  # Beyond 20 an hour, max_deletes would hold them back.
NEEDS = guide_needs("new-hire")
TASKS = ["hr/capture", "crm/capture", "itsm/capture", "entries/directory/apply"]

# The template is changed only to make it faster and to trust slapd's CA.
FAST = {
    "api: workday": """limit: 50/s
    tables: { workers: { changes: { every: 300ms }, deleted: { compare: 1s } } }""",
    "api: salesforce": "limit: 200/s",
}


class NewHire(Story):
    def start(self, n_nodes=1, changes=()):
        self.definition = self.prepare(n_nodes, changes)
        self.cluster.apply(self.definition)

    def prepare(self, n_nodes=1, changes=()):
        self.cluster = Cluster(self, n_nodes)
        for name in ("workday", "salesforce", "servicenow"):
            self.cluster.secret(name, f"{name}-secret")
        self.cluster.secret("ldap", PASSWORD)
        text = template("new-hire", {
            "https://wd2-impl-services1.workday.com": self.hr.url,
            "ldaps://ldap.acme.example": self.slapd.url,
            "https://acme.my.salesforce.com": self.crm.url,
            "https://acme.service-now.com": self.itsm.url})
        quick = "settle: 300ms, find: { settle: 300ms }, changes: { overlap: 2s }"
        for old, new in [
                *changes,
                *((line, f"{line}\n    {more}") for line, more in FAST.items()),
                ("type: ldap", f"type: ldap\n    ca: {self.slapd.ca}"),
                ("{ User: { ", f"{{ User: {{ {quick}, "),
                ("api: servicenow,", "api: servicenow, limit: 200/s, "
                 f"tables: {{ sys_user: {{ {quick} }} }},")]:
            self.assertEqual(text.count(old), 1, old)
            text = text.replace(old, new)
        return text

    def setUp(self):
        super().setUp()
        self.slapd = Slapd(self)
        self.hr = Workday(self)
        self.crm = SalesforceUsers(self)
        self.itsm = ServiceNow(self)
        for mock in (self.hr, self.crm, self.itsm):
            mock.restrict(NEEDS)
        self.left = set()
        self.n_leavers = 0

    # What people do in Workday.

    def hire(self, key, manager=None, groups=("Staff",), **columns):
        with self.hr.lock:
            self.left.discard(key)
            self.hr.workers[key] = {
                "First_Name": "Zoë", "Last_Name": f"O'{key}", "Active": True,
                "Full_Name": f"Zoë O'{key}", "User_Name": f"worker.{key}",
                "Email": f"{key}@acme.example", "Job_Title": "Engineer",
                "Manager_ID": manager, "Groups": list(groups), **columns}

    def edit(self, key, **columns):
        with self.hr.lock:
            self.hr.workers[key].update(columns)

    def terminate(self, key):
        self.left.add(key)
        self.edit(key, Active=False)

    def drop_from_report(self, key):
        self.left.add(key)
        with self.hr.lock:
            del self.hr.workers[key]

    # What the systems show. Each returns a list, which keeps any duplicates.

    def in_directory(self):
        people = self.slapd.people()
        keys = {dn: "".join(e["employeeNumber"]) for dn, e in people.items()}
        return sorted(
            (keys[dn], DISABLED if e["pwdAccountLockedTime"] else User(
                e["sn"][0], "".join(e["mail"]), "".join(e["title"]) or None,
                e["manager"] and keys.get(e["manager"][0], "?") or None))
            for dn, e in people.items())

    def in_crm(self):
        users = {u["Id"]: u for u in self.crm.live("User")}
        return sorted((
            (u.get("EmployeeNumber") or "", User(
                u["LastName"], u["Email"], u.get("Title"),
                u.get("ManagerId") and users[u["ManagerId"]]["EmployeeNumber"])
             if u["IsActive"] else DISABLED) for u in users.values()), key=str)

    def in_itsm(self):
        with self.itsm.lock:
            users = self.itsm.records["sys_user"]
            return sorted((
                (u["employee_number"], User(
                    u["last_name"], u["email"], u["title"] or None,
                    u["manager"] and users[u["manager"]]["employee_number"]
                    or None) if u["active"] == "true" else DISABLED)
                for u in users.values()), key=str)

    def staff(self):
        return {k: w for k, w in self.hr.workers.items() if w["Active"]}

    def expected(self):
        known = self.staff().keys() | self.left
        return sorted([(key, DISABLED) for key in self.left] + [
            (key, User(w["Last_Name"], w["Email"], w["Job_Title"],
                       w["Manager_ID"] if w["Manager_ID"] in known else None))
            for key, w in self.staff().items()])

    def wait_synced(self, *systems):
        for read in systems or (self.in_directory, self.in_crm, self.in_itsm):
            self.wait_equal(read, self.expected(), read.__name__)
        self.wait_equal(self.slapd.memberships, {
            f"uid={w['User_Name']},{PEOPLE}": set(w["Groups"])
            for w in self.staff().values() if w["Groups"]}, "the groups")

    def assert_verified(self):
        self.wait_equal(self.cluster.dead_letters, [], "no dead letters")
        for sync in ("entries", "crm-users", "itsm-users"):
            done = self.cluster.run("sync", "compare", sync)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.crm.count("^DELETE") + self.itsm.count("^DELETE"), 0)

    def crm_user(self, key):
        (user,) = self.crm.live("User", EmployeeNumber=key)
        return user

    def itsm_user(self, key):
        with self.itsm.lock:
            (user,) = [dict(u) for u in self.itsm.records["sys_user"].values()
                       if u["employee_number"] == key]
            return user

    def make_accounts(self, key):
        """An administrator creates accounts that have no employee number."""
        email = f"{key}@acme.example"
        self.slapd.write(
            f"dn: uid=worker.{key},{PEOPLE}\nobjectClass: inetOrgPerson\n"
            f"cn: x\nsn: x\nmail: {email}\nuserPassword: own\n")
        self.crm.put(
            "User", Username=f"{key}@old.example", Email=email, LastName="x",
            Alias="old", IsActive=True, UserType="Standard", ProfileId="admin",
            TimeZoneSidKey="CET", LocaleSidKey="de_DE", LanguageLocaleKey="de",
            EmailEncodingKey="UTF-8")
        self.itsm.put("sys_user", user_name=f"old.{key}", email=email)

    # The cases.

    def test_short_hire_and_leave(self):
        self.make_accounts("e1")
        self.hire("e2", manager="e3", groups=["Staff", "Sales"])
        self.hire("e1")
        self.start()
        self.wait_synced()

        self.itsm.faults.once("lose", "^POST")
        self.hire("e3", manager="e1")
        self.wait_synced()

        self.terminate("e1")
        self.drop_from_report("e2")
        self.wait_synced()
        self.assert_verified()

    def test_existing_accounts_are_matched(self):
        self.make_accounts("e1")
        self.hire("e1")
        self.start()
        self.wait_synced()

        self.make_accounts("e2")  # Long after the first load.
        self.hire("e2", manager="e1")
        self.wait_synced()

        for key in ("e1", "e2"):
            user = self.crm_user(key)
            self.assertEqual((user["Username"], user["ProfileId"]),
                             (f"{key}@old.example", "admin"))
            self.assertEqual(self.itsm_user(key)["user_name"], f"old.{key}")
        self.assertEqual(self.crm.count("^POST.*/sobjects/User$"), 0)
        self.assert_verified()

    def test_plan_checks_what_the_guide_lists(self):
        self.hire("e1", manager="e2")
        check_plan_needs(self, self.prepare(), (self.hr, self.crm, self.itsm), NEEDS,
                         lambda need: f"(needs|has) the [a-z]+ {need[2]}")

    def test_edits_and_deactivations_by_administrators_stay(self):
        self.itsm.put("sys_user", user_name="old", employee_number="e2", active=False)
        self.hire("e1")
        self.hire("e2")
        self.start()
        self.wait_synced(self.in_crm)
        wait_until(lambda: "is inactive" in str(self.cluster.dead_letters()))
        self.assertEqual(self.itsm_user("e2")["active"], "false")
        self.cluster.ctl("dlq", "replay", "--held", "questions", "-y")
        self.wait_synced()
        self.assert_verified()

        def state():
            crm, itsm = self.crm_user("e1"), self.itsm_user("e1")
            return (crm["LastName"], crm["Title"], itsm["last_name"], itsm["active"],
                    itsm["locked_out"])
        self.crm.put("User", self.crm_user("e1")["Id"], Title="Own")
        self.itsm.put("sys_user", self.itsm_user("e1")["sys_id"], active=False)
        self.cluster.restart("n1")
        self.edit("e1", Last_Name="A")
        self.wait_equal(state, ("A", "Own", "A", "false", "true"))
        # Another expression reloads the table.
        self.cluster.apply(self.definition.replace(
            "crm: FirstName", "crm: FirstName, to_crm: 'left(v, 1)'").replace(
            "itsm: first_name", "itsm: first_name, to_itsm: 'left(v, 1)'"))
        self.wait_equal(lambda: (self.crm_user("e1")["FirstName"],
                                 self.itsm_user("e1")["first_name"]), ("Z", "Z"))
        self.edit("e1", Last_Name="B")
        self.wait_equal(state, ("B", "Own", "B", "false", "true"))
        self.edit("e1", Job_Title="Lead")
        self.wait_equal(state, ("B", "Lead", "B", "false", "true"))

        self.crm.put("User", self.crm_user("e1")["Id"], Title="Own")
        for sync in ("crm-users", "itsm-users"):
            self.cluster.ctl("reconcile", "repair", sync, "--from", "hr", "-y")
        self.wait_equal(state, ("B", "Lead", "B", "true", "false"))

    def test_a_leaver_cannot_log_in_until_rehired(self):
        self.make_accounts("e1")
        self.hire("e1")
        self.hire("e2", manager="nobody")
        self.start()
        self.wait_synced()
        dn = f"uid=worker.e1,{PEOPLE}"
        self.assertTrue(self.slapd.can_bind(dn, "own"))

        self.drop_from_report("e1")
        self.terminate("e2")
        self.wait_synced()
        self.assertFalse(self.slapd.can_bind(dn, "own"))
        self.hire("nobody")  # The awaited manager must not revive e2.
        self.wait_synced()
        self.assert_verified()

        self.hire("e1", groups=["Legal"])
        self.hire("e2", manager="nobody")
        self.wait_synced()
        self.assertTrue(self.slapd.can_bind(dn, "own"))
        self.assertEqual(self.itsm_user("e1")["locked_out"], "false")

        # An administrator's lock is not undone by an ordinary change.
        self.itsm.put("sys_user", self.itsm_user("e1")["sys_id"], locked_out=True)
        self.edit("e1", Job_Title=None)
        self.wait_synced()
        self.assertEqual(self.itsm_user("e1")["locked_out"], "true")
        self.assert_verified()

    def test_a_missing_manager_holds_up_nothing_else(self):
        self.hire("e1")
        self.hire("e2", manager="e1")
        self.start()
        self.wait_synced()

        self.edit("e2", Manager_ID="later", Job_Title="Lead")
        self.wait_synced()
        self.edit("e2", Last_Name="Married")
        self.wait_synced()
        self.terminate("e2")
        self.wait_synced()
        self.hire("e2", manager="later")
        self.wait_synced()

        self.cluster.restart("n1")
        self.hire("later", manager="e1")
        self.wait_synced()
        self.assert_verified()

    def test_a_row_may_itself_say_inactive(self):
        self.hire("e1", Active=False)
        self.hire("e2")
        self.start(changes=[("sys_user, where: { hr: Active = true },", "sys_user,")])
        self.left.add("e1")
        self.wait_synced(self.in_itsm)
        self.assert_verified()

        self.drop_from_report("e1")
        self.drop_from_report("e2")
        self.wait_synced(self.in_itsm)
        wait_until(lambda: self.assert_verified() or True, "equal sides")

    def test_two_who_report_to_each_other(self):
        self.hire("e1", manager="e2")
        self.hire("e2", manager="e1")
        self.start()
        self.wait_synced(self.in_directory, self.in_itsm)

        # Salesforce forbids the cycle, so one manager stays a dead letter.
        wait_until(lambda: "CIRCULAR" in str(self.cluster.dead_letters()))
        self.wait_equal(lambda: sorted(
            user.manager is None for _, user in self.in_crm()), [False, True])

        self.terminate("e1")
        self.terminate("e2")
        self.wait_synced()
        self.assert_verified()

    def test_a_broken_report_disables_nobody(self):
        for i in range(30):
            self.hire(f"e{i:02}")
        self.start()
        self.wait_synced()
        expected, workers = self.expected(), self.hr.workers

        self.hr.workers = {}
        wait_until(lambda: "no longer visible" in self.cluster.run(
            "status", "-o", "json").stdout, "status to name the problem")
        # The column Active, which `where` uses, is lost.
        self.hr.workers = {k: {**w, "Active": None} for k, w in workers.items()}
        wait_until(lambda: "field Active has disappeared" in self.cluster.run(
            "status", "-o", "json").stdout, "status to name the column")
        self.assertEqual(self.cluster.dead_letters(), [])
        self.hr.workers = {k: {**w, "Active": False} for k, w in workers.items()}
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 90)
        self.hr.workers = workers
        # The returning rows supersede the held deletes.
        self.wait_equal(self.cluster.dead_letters, [], "no dead letters")
        for read in (self.in_directory, self.in_crm, self.in_itsm):
            self.assertEqual(read(), expected)

        self.assert_verified()
        self.assertEqual(self.itsm.count("^PATCH"), 0)

    def test_an_idle_sync_writes_nothing(self):
        self.hire("e1", Job_Title=None)
        self.start()
        self.wait_synced()
        self.assert_verified()

        def writes():
            return sum(api.count("^(PATCH|POST.*(/User|/sys_user))")
                       for api in (self.crm, self.itsm))
        n_writes, n_reports = writes(), self.hr.count()
        wait_until(lambda: self.hr.count() >= n_reports + 10, "ten polls")
        self.assertEqual(writes(), n_writes)

    def change_something(self, step, keys, notes):
        """Managers have lower numbers, because Salesforce forbids cycles."""
        key = self.random.choice(keys)
        manager = self.random.choice([None, *keys[:keys.index(key)]])
        groups = self.random.sample(["A", "B", "C", "D"], self.random.randrange(3))
        if key not in self.staff():
            self.hire(key, manager, groups)
            return
        action = self.random.randrange(6)
        has_accounts = all(key in dict(read()) for read in (
            self.in_directory, self.in_crm, self.in_itsm))
        if action == 0 and has_accounts and self.n_leavers < LEAVERS_MAX:
            self.n_leavers += 1
            self.random.choice([self.terminate, self.drop_from_report])(key)
        elif action == 1 and has_accounts:
            # Administrators edit fields that the sync does not own.
            notes[key] = f"note {step}"
            self.crm.put("User", self.crm_user(key)["Id"], Department=notes[key])
            self.itsm.put("sys_user", self.itsm_user(key)["sys_id"],
                          phone=notes[key])
        elif action == 2:
            self.edit(key, User_Name=f"w{step}.{key}", Last_Name=f"Name {step}")
        else:
            self.edit(key, Manager_ID=manager, Groups=groups,
                      Job_Title=f"Title {step}")

    def test_edits_faults_and_kills(self):
        keys, notes = [f"e{i:02}" for i in range(24)], {}
        for key in keys[5:20:3]:
            self.make_accounts(key)
            self.hire(key, manager=keys[0])
        self.start(3)
        for api in (self.hr, self.crm, self.itsm):
            api.faults.set(limit=(40, 1), lose=0.04, fail_before=0.02,
                           fail_after=0.02, throttle=0.01)
        for api in (self.crm, self.itsm):
            api.faults.once("lose", "^POST.*(/User|/sys_user)")
            api.faults.once("throttle", "^PATCH")

        for step in range(160):
            self.change_something(step, keys, notes)
            if step % 4 == 3:
                n_reports = self.hr.count()
                wait_until(lambda: self.hr.count() > n_reports, "a poll")
            if step % 20 == 11:
                self.cluster.restart_owner(TASKS[step // 20 % len(TASKS)])
        for api in (self.hr, self.crm, self.itsm):
            api.faults.set()

        self.wait_synced()
        for key, note in notes.items():
            self.assertEqual((self.crm_user(key)["Department"],
                              self.itsm_user(key)["phone"]), (note, note))
        for api in (self.crm, self.itsm):
            self.assertLessEqual({"lose", "throttle"}, set(api.faults.injected))
        self.assert_verified()


if __name__ == "__main__":
    main()
