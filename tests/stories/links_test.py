"""Rows and records that existed before the sync are linked, and no value is lost."""

import collections
import json
import re
import threading
from pathlib import Path

from harness import Cluster, Postgres, Proxy, Response, Sqlite, Story, main, route, wait_until
from harness.systems import Items
from tryton import PASSWORD, Tryton

PAGE = 1000
LONG_S = 1200


class Customers(Items):
    """A record is listed until all have been, and then again after each write."""

    def __init__(self, story):
        self.changed, self.is_asked, self.may_get = [], threading.Event(), threading.Event()
        self.may_get.set()
        self.refusals = {}
        super().__init__(story)

    def add(self, fields):
        record = super().add({"code": None, "phone": None, "closed": False, **fields})
        self.changed.append(record["id"])
        return record

    def edit(self, item, **fields):
        with self.lock:
            self.records[item].update(fields)
            self.changed.append(item)

    @route("GET", "/items")
    def list_items(self, request):
        start = int(request.query.get("cursor") or 0)
        page = self.changed[start:start + PAGE]
        return {"rows": [self.records[i] for i in dict.fromkeys(page) if i in self.records],
                "cursor": str(start + len(page)), "done": len(page) < PAGE}

    @route("GET", r"/items/(\w+)")
    def get(self, request, item):
        self.is_asked.set()
        self.may_get.wait()
        return super().get(request, item)

    @route("PATCH", r"/items/(\w+)")
    def update(self, request, item):
        if item in self.refusals:
            return Response(self.refusals[item], {"error": "under review"})
        self.changed.append(item)
        return super().update(request, item)

    def rows(self):
        with self.lock:
            return collections.Counter((r["name"], r["phone"], r["note"]) for r in self.records.values())


class Links(Story):
    def setUp(self):
        super().setUp()
        self.api, self.db, self.cluster = Customers(self), Sqlite(self, "db"), Cluster(self)
        self.db.sql("CREATE TABLE item (id text NOT NULL PRIMARY KEY, name text, phone text, note text)")
        self.table = {
            "key": {"field": "code"}, "match": ["name"], "inactive": "closed = true",
            "fields": dict.fromkeys(("code", "name", "phone", "note"), "text"),
            "changes": {"call": "GET /items?cursor={cursor}", "rows": "rows", "cursor": "cursor",
                        "last": "done = true", "every": "200ms", "overlap": "1s"},
            "get": "GET /items/{id}", "create": "POST /items", "update": "PATCH /items/{id}",
            "delete": "DELETE /items/{id}"}

    def text(self, way="between: [db, api]"):
        api = {"type": "http", "url": self.api.url, "limit": "1000/s", "tables": {"item": self.table}}
        return (f"synod: 1\nconnections:\n  db: {self.db.connection()}\n  api: {json.dumps(api)}\n"
                f"syncs:\n  s: {{ {way}, tables: [{{ table: item, key: {{ db: id, api: code }} }}] }}\n")

    def rows(self):
        return collections.Counter(self.db.sql("SELECT name, phone, note FROM item"))

    def expect(self, *rows):
        wanted = collections.Counter(rows)
        for read in self.rows, self.api.rows:
            self.wait_equal(lambda read=read: (read() - wanted, wanted - read()), ({}, {}))

    def link(self, verb, *args):
        self.cluster.ctl("link", verb, "s", "--table", "item", *args, "--yes")

    def test_short_merge_hold_and_undo(self):
        self.db.sql("INSERT INTO item VALUES ('a', 'Müller', '1', NULL), ('b', 'Twice', '2', NULL),"
                    " ('c', 'Closed', '3', NULL), ('d', 'Shared', '4', NULL), ('e', 'shared', '5', NULL)")
        for i, name in enumerate(("MÜLLER", "twice", "TWICE", "Closed", "Shared"), 1):
            self.api.add({"name": name, "note": f"n{i}", "closed": name == "Closed"})
        before = self.rows(), self.api.rows()
        self.cluster.apply(self.text())
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 4)
        self.link("set", "db=c", "api=r4")
        for read, was in zip((self.rows, self.api.rows), before):
            self.wait_equal(lambda read=read, was=was: (read().total(), set(read() - was)),
                            (5, {("Müller", "1", "n1"), ("Closed", "3", "n4")}))
        self.api.refusals = {"r1": 422}
        for name in "--all", "db=a", "api=r1":
            done = self.cluster.run("link", "remove", "s", name, "--undo", "--yes")
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stderr, "api=r1 .* key a, .*under review")
        self.api.refusals = {}
        self.link("remove", "--all", "--undo")
        self.wait_equal(lambda: (self.rows(), self.api.rows()), before)
        self.assertEqual({r["code"] for r in self.api.records.values()}, {None})

    def test_decisions_release_the_other_candidates(self):
        self.db.sql("INSERT INTO item VALUES ('a', 'A', '1', NULL), ('b', 'B', '2', NULL)")
        for i, name in enumerate("AABB", 1):
            self.api.add({"name": name, "note": f"n{i}"})
        self.cluster.apply(self.text())
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.db.sql("UPDATE item SET phone = '9' WHERE id = 'a'")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3)
        self.cluster.restart("n1")
        self.link("set", "db=a", "api=r2")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)
        self.cluster.ctl("dlq", "replay", str(self.cluster.dead_letters()[0]["id"]), "--yes")
        self.expect(("A", None, "n1"), ("A", "9", "n2"), ("B", "2", None), ("B", None, "n3"),
                    ("B", None, "n4"))

    def test_a_forbidden_undo_is_finished_after_a_restart(self):
        self.db.sql("INSERT INTO item VALUES ('a', 'A', '1', NULL)")
        self.api.add({"name": "A", "phone": "7"})
        self.cluster.apply(self.text("from: db, to: api"))
        self.expect(("A", "1", None))
        self.api.refusals = {"r1": 403}
        self.assertIn("not restored", self.cluster.run("link", "remove", "s", "db=a", "--undo", "--yes").stderr)
        self.cluster.restart("n1")
        self.api.refusals = {}
        self.link("remove", "db=a", "--undo")
        self.assertEqual(self.api.rows(), {("A", "7", None): 1})

    def replay_all(self):
        self.cluster.ctl("dlq", "replay", *(str(x["id"]) for x in self.cluster.dead_letters()), "--yes")

    def clean_up_duplicates(self, way):
        self.db.sql("INSERT INTO item (id, name, phone) VALUES ('a', 'A', '1'), ('b', 'B', '2'),"
                    " ('c', 'C', '3'), ('d', 'D', '4'), ('e', 'D', '5')")
        for i, name in enumerate("AABBCCD" + "A" * 10, 1):
            self.api.add({"name": name, "note": f"n{i}"})
        self.cluster.apply(self.text(way))
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 5)
        self.db.sql("DELETE FROM item WHERE id = 'e'")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 6)
        self.api.edit("r4", name="Other")
        with self.api.lock:
            for i in 1, 5, 6, *range(8, 18):
                del self.api.records[f"r{i}"]
            self.api.add({"name": "C", "note": "merged"})
        self.replay_all()
        rows = ("A", "1", "n2"), ("B", "2", "n3"), ("C", "3", "merged"), ("D", "4", "n7"), ("Other", None, "n4")
        self.wait_equal(self.api.rows, collections.Counter(rows))
        return rows

    def test_replay_links_the_record_that_a_cleanup_left(self):
        self.expect(*self.clean_up_duplicates("between: [db, api]"))

    def test_one_way_replay_after_a_cleanup(self):
        self.clean_up_duplicates("from: db, to: api")

    def test_rival_rows_from_files_are_held(self):
        def drop(name, rows):
            (self.dir / "part").write_text("code,name,phone\n" + rows)
            (self.dir / "part").rename(self.dir / "in/item" / name)
        (self.dir / "in/item").mkdir(parents=True)
        drop("1.csv", "a,A,1\nb,a,2\nc,C,3\n")
        for name in "AC":
            self.api.add({"name": name})
        files = json.dumps({"type": "files", "path": str(self.dir / "in"), "settle": "100ms"})
        self.cluster.apply(self.text("from: db, to: api").replace(self.db.connection(), files)
                           .replace("{ db: id, api: code }", "code, fields: [name, phone]"))
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 2)
        self.cluster.restart("n1")
        drop("2.csv", "d,c,4\n")
        wait_until(lambda: "record r2, and the one with key c" in str(self.cluster.dead_letters()), "the rival")
        self.assertEqual(self.api.rows(), {("A", None, None): 1, ("C", "3", None): 1})
        self.link("remove", "db=c", "--undo")
        self.link("set", "db=d", "api=r2")
        self.link("set", "db=b", "api=r1")
        self.replay_all()
        self.wait_equal(self.api.rows, {("a", "2", None): 1, ("c", "4", None): 1, ("A", "1", None): 1})

    def test_a_reference_does_not_change_its_owner(self):
        self.table["fields"]["note"] = {"type": "text", "references": "item"}
        self.db.sql("INSERT INTO item (id, name) VALUES ('a', 'A'), ('b', 'B')")
        for name in "AB":
            self.api.add({"name": name})
        self.cluster.apply(self.text())
        self.db.sql("INSERT INTO item VALUES ('c', 'Branch', NULL, 'a')")
        wait_until(lambda: ("Branch", None, "r1") in self.api.rows(), "the branch")
        self.link("remove", "--all")
        self.api.edit("r3", phone="1")
        wait_until(lambda: ("Branch", "1", "a") in self.rows(), "its edit")
        for pair in ("db=a", "api=r2"), ("db=b", "api=r1"):
            self.assertIn("record r3 of table item", self.cluster.run("link", "set", "s", *pair).stderr)
        self.link("set", "db=a", "api=r1")

    def test_rules_decide_between_two_values(self):
        self.db.sql("INSERT INTO item VALUES ('a', 'acme', '1', 'ours'), ('b', 'B', '2', NULL)")
        self.api.add({"name": "Acme", "phone": "7", "note": "theirs"})
        self.api.add({"name": "B", "phone": "", "note": "theirs"})
        self.cluster.apply(self.text("between: [db, api], conflicts: { default: { prefer: api },"
                                     " fields: { note: { prefer: db } } }"))
        self.expect(("Acme", "7", "ours"), ("B", "2", "theirs"))
        conflicts = self.cluster.ctl("conflict", "list", "--all")["result"]
        self.assertEqual([c["kind"] for c in conflicts], ["initial"] * 2)

    def test_one_way_keeps_a_value_until_the_source_has_one(self):
        self.db.sql("INSERT INTO item VALUES ('a', 'A', '1', NULL)")
        self.api.add({"name": "A", "phone": "7", "note": "theirs"})
        self.cluster.apply(self.text("from: db, to: api"))
        for change, row in (("phone = '3'", ("A", "3", "theirs")),
                            ("phone = '2', id = 'b'", ("A", "2", "theirs")),
                            ("note = 'ours'", ("A", "2", "ours")),
                            ("note = NULL", ("A", "2", None))):
            self.db.sql(f"UPDATE item SET {change}")
            self.wait_equal(self.api.rows, {row: 1})
            self.cluster.ctl("reconcile", "run", "s")

    def fill(self, n, phone="NULL"):
        self.db.sql(f"WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {n})"
                    f" INSERT INTO item SELECT printf('%08d-0000-4000-8000-000000000000', i),"
                    f" 'Firm ' || i, {phone}, NULL FROM n")

    def test_edits_and_crashes_while_linking(self):
        count, notes, phones = 300, {}, {}
        self.fill(count, "'old'")
        for i in range(1, count + 1):
            self.api.add({"name": f"Firm {i}", "note": "old"})
        self.cluster.apply(self.text(), wait=False)
        for i in self.random.sample(range(1, count + 1), 60):
            seen = self.api.count()
            wait_until(lambda seen=seen: self.api.count() > seen, "a request")
            if i % 2:
                self.api.edit(f"r{i}", note=notes.setdefault(i, "new"))
            else:
                self.db.sql(f"UPDATE item SET phone = '{phones.setdefault(i, 'new')}' WHERE name = 'Firm {i}'")
            if self.random.random() < 0.1:
                self.cluster.restart("n1")
        self.expect(*((f"Firm {i}", phones.get(i, "old"), notes.get(i, "old"))
                      for i in range(1, count + 1)))

    def store_no_key(self):
        self.table["key"] = {"new": "uuid", "name": "code"}
        del self.table["fields"]["code"]

    def test_link_in_shadow_mode_without_a_key_field(self):
        self.store_no_key()
        self.fill(2, "'1'")
        for name in "Frim 1", "Firm 2":
            self.api.add({"name": name, "note": "theirs"})
        self.cluster.apply(self.text("between: [db, api], mode: shadow"))
        self.link("set", f"db={self.db.value('SELECT min(id) FROM item')}", "api=r1")
        self.cluster.apply(self.text())
        self.expect(("Firm 1", "1", "theirs"), ("Firm 2", "1", "theirs"))

    def test_short_crash_while_a_record_is_read(self):
        self.store_no_key()
        self.fill(9, "'1'")
        for i in range(1, 10):
            self.api.add({"name": f"Firm {i}", "note": "theirs"})
        self.api.may_get.clear()
        self.addCleanup(self.api.may_get.set)
        self.cluster.apply(self.text(), wait=False)
        wait_until(self.api.is_asked.is_set, "the first read")
        self.cluster.kill("n1")
        self.api.may_get.set()
        self.api.changed *= 2  # Listings overlap.
        self.cluster.start("n1")
        self.expect(*((f"Firm {i}", "1", "theirs") for i in range(1, 10)))

    def test_100000_records(self):
        count = 100_000
        self.table["fields"]["code"] = {"type": "text", "write": "create"}
        self.fill(count)
        for i in range(1, count + 2):
            self.api.add({"name": f"Firm {i}"})
        status, peak_kib = Path(f"/proc/{self.cluster.processes['n1'].pid}/status"), [0]

        def has_loaded():
            peak_kib.append(int(re.search(r"RssAnon:\s*(\d+)", status.read_text())[1]))
            return int(self.db.value("SELECT count(*) FROM item")) > count

        self.cluster.apply(self.text(), wait=False)
        wait_until(has_loaded, "the last record", LONG_S)
        print(f"{self.api.count()} requests, {max(peak_kib) >> 10} MiB")
        self.assertEqual(self.rows(), self.api.rows())
        self.assertEqual([r for r in self.api.requests if r.startswith("GET /items/")], [])
        self.assertLess(max(peak_kib), 128 << 10)


class RealApplication(Story):
    COUNT = 5000

    def make_customers(self):
        """Returns the rows, the records, and what each must become. All are (name, street, city)."""
        rows, records, merged = [], [], {}
        for i in range(self.COUNT):
            whole = name, street, city = f"Möller {i}", f"{i} Quay", f"Town {i}"
            ours, theirs = {
                0: ([(name, street, None)], [(name, None, city)]),
                1: ([whole], [(name.upper(), street, None)]),
                2: ([(name, None, None)], [(name.lower(), street, city)]),
                3: ([whole, (name.upper(), "Branch", None)], [(name, None, "Ambiguous")]),
                4: ([whole], [(name, "North", None), (name.lower(), "South", None)]),
            }.get(i % 50, ([whole], [whole]))
            rows += ours
            records += theirs
            if len(ours) == len(theirs):
                merged[name.lower()] = whole
        return rows, records, merged

    def test_5000_customers_in_tryton(self):
        erp, db, cluster = Tryton(self), Postgres(self).database("db"), Cluster(self)
        proxy = Proxy(self, erp.port)
        rows, records, merged = self.make_customers()
        db.sql("CREATE TABLE party (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text,"
               " street text, city text); ALTER TABLE party REPLICA IDENTITY FULL;"
               "INSERT INTO party (name, street, city) SELECT r->>0, r->>1, r->>2"
               f" FROM json_array_elements('{json.dumps([*rows, ['Our company']])}') r")
        for start in range(0, len(records), 250):
            erp.call("party.party.create", [
                {"name": name, "code": f"C{i}",
                 "addresses": [["create", [{"invoice": True, "street": street, "city": city}]]]}
                for i, (name, street, city) in enumerate(records[start:start + 250], start)])

        def expect(ours, theirs):
            def is_reached():
                found = db.sql("SELECT name, street, city FROM party WHERE name <> 'Our company'")
                self.assertCountEqual(found, ours)
                self.assertFalse(any(task["behind"] for task in cluster.tasks()))
                self.assertCountEqual([(p["name"], a["street"], a["city"]) for p in erp.read(
                    "party.party", ["name", "addresses.street", "addresses.city"],
                    [["name", "!=", "Our company"]]) for a in p["addresses."] or [None]], theirs)
                return True
            wait_until(is_reached, "both sides", LONG_S)

        cluster.secret("tryton", PASSWORD)
        party = {"match": ["name"], "changes": {"overlap": "1s"},
                 "fields": {"synod_key": {"write": "create"}}}
        cluster.apply(json.dumps({"synod": 1, "connections": {"db": json.loads(db.connection()), "erp": {
            "type": "http", "api": "tryton", "url": proxy.url, "limit": "500/s",
            "vars": {"database": "erp", "user": "admin"}, "tables": {"party": party}}},
            "syncs": {"s": {"between": ["db", "erp"], "tables": [{
                "table": "party", "key": {"db": "id", "erp": "synod_key"},
                "fields": ["name", "street", "city"]}]}}}), wait=False)
        expect(*([merged.get(row[0].lower(), row) for row in side] for side in (rows, records)))
        cluster.wait_running()
        self.assertEqual(len(cluster.dead_letters()), len(rows) - len(merged))
        cluster.ctl("link", "remove", "s", "--table", "party", "--all", "--undo", "--yes",
                    timeout=LONG_S)
        expect(rows, records)


if __name__ == "__main__":
    main()
