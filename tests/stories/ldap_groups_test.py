"""Group memberships and `match` of the LDAP connector, against slapd."""

import contextlib
import sqlite3

from harness import Cluster, Story, main, wait_until
from slapd import ADMIN, PASSWORD, PEOPLE, TEAMS, TOP, Slapd

DEFINITION = """
synod: 1
connections:
  db: {{ type: sqlite, path: {path} }}
  ldap: {{ type: ldap, url: '{slapd.url}', ca: {slapd.ca}, bind: '{admin}',
    password: secret://ldap, base: '{base}', groups: '{groups}', rdn: uid,
    match: mail, on_delete: {on_delete} }}
syncs:
  staff:
    from: db
    to: ldap
    tables:
      - db: staff
        ldap: inetOrgPerson
        key: {{ db: id, ldap: employeeNumber }}
        fields: [uid, cn, sn, mail, {{ db: teams, ldap: groups }}]
"""


def dn(uid):
    return f"uid={uid},{PEOPLE}"


class Groups(Story):
    def setUp(self):
        super().setUp()
        self.slapd = Slapd(self)
        self.sql("PRAGMA journal_mode = WAL")
        self.sql("CREATE TABLE staff (id text NOT NULL PRIMARY KEY, uid text, "
                 "cn text, sn text, mail text, teams text)")
        self.cluster = Cluster(self)
        self.cluster.secret("ldap", PASSWORD)

    def definition(self, on_delete="disable", groups=TEAMS):
        return DEFINITION.format(
            path=self.dir / "db", slapd=self.slapd, admin=ADMIN, base=PEOPLE,
            groups=groups, on_delete=on_delete)

    def sql(self, statement, *values):
        with contextlib.closing(sqlite3.connect(
                self.dir / "db", timeout=60, isolation_level=None)) as db:
            db.execute(statement, values)

    def hire(self, uid, teams):
        self.sql("INSERT INTO staff VALUES (?1, ?1, ?1, ?1, ?1 || '@x', ?2)",
                 uid, teams)

    def change(self, key, column, value):
        self.sql(f"UPDATE staff SET {column} = ? WHERE id = ?", value, key)

    def wait_groups(self, **expected):
        self.wait_equal(self.slapd.memberships,
                        {dn(uid): names for uid, names in expected.items()})

    def compare(self):
        return self.cluster.run("sync", "compare", "staff").returncode

    def test_short_only_granted_memberships_are_revoked(self):
        self.slapd.write(
            f"dn: cn=Old,{TEAMS}\nobjectClass: groupOfUniqueNames\n"
            f"uniqueMember: {dn('zed')}\n\n"
            f"dn: cn=Admins,{TOP}\nobjectClass: groupOfNames\n"
            f"member: {dn('zed')}\n")
        self.hire("ann", "Sales; old; R&D, (Süd)*")
        self.hire("bob", '["Sales", "a;b", "Admins"]')
        self.cluster.apply(self.definition())
        zed = {"Old", "Admins"}
        self.wait_groups(ann={"Sales", "Old", "R&D, (Süd)*"},
                         bob={"Sales", "a;b", "Admins"}, zed=zed)
        outside = self.slapd.search(f"cn=Admins,{TOP}", "(member=*)")
        self.assertEqual(outside[f"cn=Admins,{TOP}"]["member"], [dn("zed")])
        self.assertEqual(self.compare(), 0)

        self.slapd.modify(f"cn=Old,{TEAMS}", "add", "uniqueMember", dn("bob"))
        self.change("ann", "teams", "Sales;Legal")
        self.sql("DELETE FROM staff WHERE id = 'bob'")
        self.wait_groups(ann={"Sales", "Legal"}, bob={"Old"}, zed=zed)

        self.hire("bob", "a;b")
        self.change("ann", "teams", None)
        self.wait_groups(bob={"Old", "a", "b"}, zed=zed)
        self.assertEqual(self.compare(), 0)

    def test_memberships_follow_a_new_name_and_key(self):
        self.hire("ann", "Sales")
        self.hire("bob", "Legal")
        self.cluster.apply(self.definition("remove"))
        self.wait_groups(ann={"Sales"}, bob={"Legal"})

        self.change("ann", "uid", "anna")
        self.wait_groups(anna={"Sales"}, bob={"Legal"})
        self.change("ann", "id", "e1")
        self.change("e1", "teams", "Support")
        self.wait_groups(anna={"Support"}, bob={"Legal"})

        self.change("bob", "uid", "anna")  # The name is taken.
        wait_until(self.cluster.dead_letters, "a dead letter")
        self.wait_groups(anna={"Support"}, bob={"Legal"})
        self.sql("DELETE FROM staff WHERE id = 'e1'")
        wait_until(lambda: "Support" not in str(self.slapd.memberships()))

    def test_a_member_replaces_the_placeholder(self):
        def members():
            return {g["cn"][0]: [m.split(",")[0] for m in g["member"] + g["uniqueMember"]]
                    for g in self.slapd.search(TEAMS, "(cn=*)").values()}
        self.slapd.write(f"dn: cn=Old,{TEAMS}\nobjectClass: groupOfUniqueNames\n"
                         f"uniqueMember: {dn('ann')}\n")
        self.hire("ann", "Sales; Old; Legal")
        self.cluster.apply(self.definition())
        self.wait_groups(ann={"Sales", "Old", "Legal"})

        self.sql("UPDATE staff SET uid = 'anna', teams = 'Sales; Old'")
        self.wait_equal(members, {"Sales": ["uid=anna"], "Old": ["uid=anna"],
                                  "Legal": ["cn=synod"]})
        self.hire("bob", "Legal")
        self.wait_equal(lambda: members()["Legal"], ["uid=bob"])

    def test_comparison_finds_a_lost_membership(self):
        self.hire("ann", "Sales; Legal")
        self.hire("bob", "Sales")
        self.cluster.apply(self.definition())
        self.wait_groups(ann={"Sales", "Legal"}, bob={"Sales"})

        self.slapd.modify(f"cn=Sales,{TEAMS}", "delete", "member", dn("ann"))
        self.assertNotEqual(self.compare(), 0)

        self.change("ann", "cn", "Ann")
        self.wait_groups(ann={"Sales", "Legal"}, bob={"Sales"})
        self.assertEqual(self.compare(), 0)

    def test_match_adopts_only_an_entry_without_a_key(self):
        person = "objectClass: inetOrgPerson\ncn: x\nsn: x\n"
        self.slapd.write(
            f"dn: cn=x,{PEOPLE}\n{person}mail: ANN@x\nroomNumber: 7\n\n"
            f"dn: {dn('other')}\n{person}mail: bob@x\nemployeeNumber: 9\n")
        self.hire("ann", "Sales")
        self.hire("bob", "Legal")
        self.cluster.apply(self.definition())

        self.wait_equal(self.slapd.memberships,
                        {f"cn=ann,{PEOPLE}": {"Sales"}, dn("bob"): {"Legal"}})
        self.assertEqual(
            {e["employeeNumber"][0]: e["roomNumber"]
             for e in self.slapd.people().values()},
            {"ann": ["7"], "bob": [], "9": []})

    def test_match_holds_disabled_and_shared_entries(self):
        person = "objectClass: inetOrgPerson\ncn: x\nsn: x\n"
        self.slapd.write(
            f"dn: {dn('ann')}\n{person}mail: ann@x\npwdAccountLockedTime: 000001010000Z\n\n"
            f"dn: {dn('bob')}\n{person}mail: bob@x\n\ndn: {dn('dee')}\n{person}mail: DEE@x\n")
        for uid in "ann", "bob", "cy", "dee":
            self.hire(uid, "Sales")
        self.change("cy", "mail", "BOB@x")
        lines = self.cluster.ctl("link", "report", "-f", "-", stdin=self.definition())["result"]
        self.assertEqual({(line["status"], line["id"], line["other_id"]) for line in lines}, {
            ("inactive", "ann", dn("ann")), ("matched", "dee", dn("dee")), ("ambiguous", "bob", None),
            ("ambiguous", "cy", None), ("ambiguous", None, dn("bob"))})
        self.cluster.apply(self.definition())
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3)
        self.wait_groups(dee={"Sales"})

        self.slapd.modify(dn("bob"), "add", "employeeNumber", "bob")
        self.cluster.run("dlq", "replay", "--all", "--yes")
        self.wait_groups(bob={"Sales"}, cy={"Sales"}, dee={"Sales"})

    def test_linking_keeps_filled_attributes(self):
        def titles():
            return {e["sn"][0]: e["title"] for e in self.slapd.people().values()}
        person = "objectClass: inetOrgPerson\ncn: x\nsn: x\ntitle: Dr\n"
        self.slapd.write(f"dn: {dn('ann')}\n{person}mail: ann@x\n\n"
                         f"dn: {dn('bob')}\n{person}employeeNumber: bob\n")
        self.hire("ann", None)
        self.hire("bob", "")
        self.cluster.apply(self.definition("disable, max_clears: 1")
                           .replace("ldap: groups", "ldap: title"))
        self.wait_equal(titles, {"ann": ["Dr"], "bob": ["Dr"]})
        self.change("ann", "id", "e1")
        self.sql("UPDATE staff SET sn = upper(sn)")
        self.wait_equal(titles, {"ANN": ["Dr"], "BOB": ["Dr"]})
        self.assertEqual(self.compare(), 0)
        self.change("e1", "teams", "Prof")
        self.wait_equal(titles, {"ANN": ["Prof"], "BOB": ["Dr"]})
        self.change("e1", "teams", None)
        self.wait_equal(titles, {"ANN": [], "BOB": ["Dr"]})

    def test_link_commands(self):
        def link(verb, *args):
            done = self.cluster.run("link", verb, "staff", *args, "--yes")
            return done.stdout + done.stderr if done.returncode else ""

        def statuses():
            return {line["id"]: line["status"]
                    for line in self.cluster.ctl("link", "report", "staff")["result"] if line["id"]}

        def names():
            return {e["uid"][0]: e["cn"] + e["sn"] for e in self.slapd.people().values()}

        def keys():
            return {e["roomNumber"][0]: e["employeeNumber"] for e in self.slapd.people().values()}
        for room in "1", "2":
            self.slapd.write(f"dn: {dn('zoë' + room)}\nobjectClass: inetOrgPerson\ncn: x\nsn: x\n"
                             f"mail: ann@x\nroomNumber: {room}\n")
        self.hire("ann", "Sales")
        self.cluster.apply(self.definition())
        wait_until(self.cluster.dead_letters, "a dead letter")
        for wrong in dn("nobody"), PEOPLE, TEAMS, "no DN":
            self.assertIn("has no record", link("set", "db=ann", f"ldap={wrong}"))
        self.assertEqual(link("set", "db=ann", f"ldap={dn('zoë1')}"), "")
        self.assertEqual(keys(), {"1": ["ann"], "2": []})
        self.assertEqual(statuses(), {"ann": "linked"})
        self.assertTrue(self.cluster.ctl("reconcile", "journal")["result"])
        self.assertIn("already linked", link("set", "db=ann", f"ldap={dn('zoë2')}"))

        self.slapd.modify(dn("ann"), "replace", "cn", "edited")
        self.assertEqual(link("remove", "db=ann", "--undo"), "")
        self.assertEqual(names(), {"zoë1": ["edited", "x"], "zoë2": ["x", "x"]})
        self.assertEqual(statuses(), {"ann": "removed"})
        self.change("ann", "uid", "anna")
        self.assertIn("link was removed", str(wait_until(self.cluster.dead_letters)))
        (self.dir / "links.csv").write_text(f'db,ldap\nann,"{dn("zoë2")}"\n')
        self.assertEqual(link("import", str(self.dir / "links.csv")), "")
        self.assertEqual(keys(), {"1": [], "2": ["ann"]})
        self.assertEqual(statuses(), {"ann": "linked"})

        self.assertEqual(link("remove", "--all"), "")
        self.assertEqual(link("set", "db=ann", f"ldap={dn('anna')}"), "")
        self.assertEqual(keys(), {"1": [], "2": []})
        self.change("ann", "cn", "Ann")
        self.wait_equal(keys, {"1": [], "2": ["ann"]})
        self.assertEqual(link("remove", "--all", "--undo"), "")
        self.assertEqual(names(), {"zoë1": ["edited", "x"], "anna": ["ann", "ann"]})

    def test_undo_moves_an_entry_back(self):
        def entries():
            return {name: e["sn"] + e["manager"] for name, e in self.slapd.people().items()}
        old = f"uid=ann,ou=b,ou=a,{PEOPLE}"
        for unit in "ou=a", "ou=b,ou=a":
            self.slapd.write(f"dn: {unit},{PEOPLE}\nobjectClass: organizationalUnit\n")
        self.slapd.write(f"dn: {old}\nobjectClass: inetOrgPerson\ncn: x\nsn: x\nmail: ann@x\n")
        self.hire("ann", "a")
        self.hire("bob", None)
        self.sql("ALTER TABLE staff ADD boss text DEFAULT 'ann'")
        self.cluster.apply(self.definition().replace(
            "ldap: groups", "ldap: container }, { db: boss, ldap: manager, refers_to: employeeNumber"))
        new = f"uid=ann,ou=a,{PEOPLE}"
        self.wait_equal(entries, {new: ["ann", new], dn("bob"): ["bob", new]})
        self.cluster.ctl("link", "remove", "staff", "--all", "--undo", "-y")
        self.assertEqual(entries(), {old: ["x"], dn("bob"): ["bob", old]})

    def test_disabled_entry_loses_an_excluded_attribute(self):
        def entries():
            return [(e["title"], bool(e["pwdAccountLockedTime"])) for e in self.slapd.people().values()]
        self.hire("ann", "private")
        self.cluster.apply(self.definition().replace("ldap: groups", "ldap: title"))
        self.wait_equal(entries, [(["private"], False)])
        self.sql("DELETE FROM staff")
        self.wait_equal(entries, [(["private"], True)])
        self.cluster.apply(self.definition().replace(", { db: teams, ldap: groups }", ""))
        self.wait_equal(entries, [([], True)])

    def test_an_administrators_lock_stays(self):
        self.hire("ann", "Sales")
        self.hire("bob", "Sales")
        self.cluster.apply(self.definition())
        self.wait_groups(ann={"Sales"}, bob={"Sales"})
        self.slapd.modify(dn("ann"), "add", "pwdAccountLockedTime", "000001010000Z")
        self.change("ann", "teams", "Legal")
        self.wait_groups(ann={"Legal"}, bob={"Sales"})
        self.sql("DELETE FROM staff")
        self.wait_groups()
        self.hire("ann", "Sales")
        self.hire("bob", "Sales")
        self.wait_groups(ann={"Sales"}, bob={"Sales"})
        self.assertEqual([name for name, e in self.slapd.people().items()
                          if e["pwdAccountLockedTime"]], [dn("ann")])

    def test_the_plan_warns_if_locks_have_no_effect(self):
        self.assertNotIn("pwdLockout", self.cluster.plan(self.definition()).stdout)

        self.slapd.modify(f"cn=policy,{TOP}", "replace", "pwdLockout", "FALSE")

        self.assertIn("pwdLockout", self.cluster.plan(self.definition()).stdout)

    def test_a_changed_row_releases_its_dead_letter(self):
        for uid in ("ann", "bob", "cy"):
            self.hire(uid, "Sales")
        self.cluster.apply(self.definition("disable, max_deletes: 1"))
        self.wait_groups(ann={"Sales"}, bob={"Sales"}, cy={"Sales"})
        self.sql("UPDATE staff SET sn = ''")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3)

        self.sql("DELETE FROM staff WHERE id = 'ann'")
        self.wait_groups(bob={"Sales"}, cy={"Sales"})
        self.assertTrue(self.slapd.people()[dn("ann")]["pwdAccountLockedTime"])

        self.sql("DELETE FROM staff WHERE id = 'cy'")  # Exceeds max_deletes.
        self.sql("UPDATE staff SET sn = 'B', teams = 'Legal' WHERE id = 'bob'")
        self.wait_groups(bob={"Legal"}, cy={"Sales"})

        self.wait_equal(lambda: ["max_deletes" in str(letter["text"])
                                 for letter in self.cluster.dead_letters()], [True])
        self.cluster.ctl("dlq", "replay", "--held", "deletes", "--yes")
        self.wait_groups(bob={"Legal"})
        self.wait_equal(self.cluster.dead_letters, [])

    def test_a_mass_clearing_is_held(self):
        for uid in ("ann", "bob"):
            self.hire(uid, "Sales")
        self.cluster.apply(self.definition("disable, max_clears: 1"))
        self.wait_groups(ann={"Sales"}, bob={"Sales"})
        self.sql("UPDATE staff SET teams = NULL")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.sql("UPDATE staff SET teams = 'Legal' WHERE id = 'bob'")
        self.wait_groups(ann={"Sales"}, bob={"Legal"})
        self.cluster.ctl("dlq", "replay", "--held", "clears", "--yes")
        self.wait_groups(bob={"Legal"})

    def test_bad_input_is_reported(self):
        plan = self.cluster.plan(self.definition(groups=f"ou=None,{TOP}"))
        self.assertIn("option groups", plan.stdout + plan.stderr)

        self.hire("ann", "[1]")
        self.cluster.apply(self.definition())
        letters = wait_until(self.cluster.dead_letters, "a dead letter")
        self.assertIn("JSON array of strings", str(letters))
        self.assertEqual(self.slapd.people(), {})


if __name__ == "__main__":
    main()
