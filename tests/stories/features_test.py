"""Runs each cell of docs/reference/features.md, or sees it refused. The case of
a cell is test_TYPE_FEATURE. The other side of every sync is PostgreSQL."""

import datetime
import hashlib
import itertools
import json
import re
import threading
import time

from harness import SOURCE, Cluster, Postgres, Story, main, wait_until
from harness.systems import COLUMNS, SYSTEMS, ApiById, Sql

ONE_WAY = "from: src, to: dst"
LARGE = "x" * 3000  # PostgreSQL omits it from an update that does not change it.
NAMES = (f"t{i:03}" for i in itertools.count())


def keys_in_half(is_on):
    """Keys that a flag of 50% switches on, or leaves off."""
    return [key for key in (f"k{i}" for i in range(40)) if is_on == (
        int.from_bytes(hashlib.sha256(key.encode()).digest()[:4], "big") % 100 < 50)]


ON, OFF = keys_in_half(True), keys_in_half(False)


class Features(Story):
    """The cases of a type share their servers."""

    KIND = SYSTEM = None

    @classmethod
    def setUpClass(cls):
        servers = Story()
        servers.setUp()
        cls.addClassCleanup(servers.doCleanups)
        cls.dst = (cls.SYSTEM or SYSTEMS[cls.KIND])(servers, cls.KIND)
        cls.postgres = Postgres(servers, max_replication_slots=30)

    def setUp(self):
        super().setUp()
        name = next(NAMES)
        self.dst.open(name)
        self.mapping = self.dst.mapping
        self.src = self.postgres.database(name)
        self.src.sql(f"CREATE TABLE item ({COLUMNS});"
                     "ALTER TABLE item ALTER note SET STORAGE EXTERNAL")
        self.cluster = Cluster(self)
        self.cluster.secret("dst", self.dst.SECRET)

    def text(self, settings="", way=ONE_WAY):
        return (f"synod: 1\nconnections:\n  src: {self.src.connection()}\n"
                f"  dst: {json.dumps(self.dst.options)}\n"
                f"syncs:\n  s: {{ {way}, tables: [{{ src: item, dst: {self.dst.table}"
                f"{self.mapping} }}], {settings} }}\n")

    def plan(self, *args, **more):
        done = self.cluster.plan(self.text(*args, **more))
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def assert_refused(self, reason, *args, **more):
        code, text = self.plan(*args, **more)
        self.assertNotEqual(code, 0, text)
        self.assertRegex(text, reason)

    def insert(self, *keys, name="new", note="note"):
        self.src.sql("INSERT INTO item VALUES " +
                     ", ".join(f"('{key}', '{name}', '{note}')" for key in keys))

    def source_rows(self):
        return {row[0]: tuple(row[1:]) for row in self.src.sql("SELECT * FROM item")}

    def wait_text(self, text):
        wait_until(lambda: text in self.dst.text(), f"'{text}' in the target")

    def wait_rows(self, rows):
        def brief(found):
            return {key: (name, note == LARGE or note) for key, (name, note) in found.items()}
        self.wait_equal(lambda: brief(self.dst.rows()), brief(rows))
        self.assertEqual(self.cluster.dead_letters(), [])

    def show(self):
        return self.cluster.ctl("sync", "show", "s")["summary"]

    def switch(self, mode):
        self.cluster.apply(self.text(f"mode: {mode}"))
        wait_until(lambda: not self.show()["sync"][0]["switching"], "the switch")

    def set_flag(self, name, value):
        self.cluster.ctl("flag", "set", "s", name, value, "--yes", "--wait")

    def wait_dry_run(self, written, deleted, refused=0):
        self.wait_equal(lambda: [(t["written"], t["deleted"], t["refused"])
                                 for t in self.show()["dry_run"]], [(written, deleted, refused)])

    def shadow_report(self):
        time.sleep(1.1)  # The report's tolerance.
        done = self.cluster.run("shadow", "report", "s", "-o", "json", "--as-of",
                                datetime.datetime.now(datetime.timezone.utc).isoformat())
        self.assertIn(done.returncode, (0, 6), done.stdout + done.stderr)
        return {row["key"].partition("=")[2].strip('"'): row["kind"]
                for row in json.loads(done.stdout)["result"]}

    def assert_not_compared(self, reason, *command):
        done = self.cluster.run(*command, "s")
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertRegex(" ".join((done.stdout + done.stderr).split()), reason)

    def cut_over_with_duplicates(self, reason):
        self.insert("a", "b", "c")
        self.switch("shadow")
        self.wait_dry_run(3, 0)
        self.assert_not_compared(reason, "shadow", "report")
        self.switch("live")
        self.assert_not_compared(reason, "reconcile", "run")

    # -- the features ----------------------------------------------------------------------------

    def run_source(self):
        self.dst.put("a", "theirs", "note")
        self.cluster.apply(self.text(way="from: dst, to: src"))
        self.wait_equal(self.source_rows, {"a": ("theirs", "note")})

    def refuse_source(self):
        self.assert_refused("cannot be a source", way="from: dst, to: src")

    def run_target(self, settings=""):
        self.insert("a", name="loaded")
        self.cluster.apply(self.text(settings))
        self.wait_text("loaded")
        self.src.sql("UPDATE item SET name = 'altered'")
        self.wait_text("altered")

    def run_bidirectional(self):
        way = "between: [src, dst]"
        self.assert_refused("only allowed in one-way", "flags: { item: off }", way)
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.cluster.apply(self.text(way=way))
        self.insert("a")
        self.dst.put("b", "theirs", "note")
        both = {"a": ("new", "note"), "b": ("theirs", "note")}
        self.wait_equal(self.source_rows, both)
        self.wait_rows(both)

    def run_bidirectional_shadow(self):
        way = "between: [src, dst]"
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.insert("a")
        self.cluster.apply(self.text("mode: shadow", way))
        self.dst.put("b", "theirs", "note")
        wait_until(lambda: all(t["written"] for t in self.show()["dry_run"]), "both dry runs")
        self.assertEqual(self.shadow_report(), {"a": "missing", "b": "extra"})
        self.assertEqual((set(self.source_rows()), set(self.dst.rows())), ({"a"}, {"b"}))
        self.cluster.apply(self.text(way=way))
        both = {"a": ("new", "note"), "b": ("theirs", "note")}
        self.wait_equal(self.source_rows, both)
        self.wait_rows(both)

    def refuse_bidirectional_shadow(self):
        self.assert_refused("not support 'mode: shadow'|bidirectional|cannot be a source",
                            "mode: shadow", "between: [src, dst]")

    def refuse_bidirectional(self):
        self.assert_refused("cannot be (a source|synced bidirectionally)",
                            way="between: [src, dst]")

    def run_verification(self):
        self.run_target()
        self.cluster.ctl("reconcile", "run", "s")
        self.dst.put("a", "edited", "note")
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)

    def refuse_verification(self):
        self.run_target()
        done = self.cluster.run("reconcile", "run", "s")
        self.assertIn("cannot be read back", done.stdout + done.stderr)

    def cut_over(self):
        self.insert("same", "stale", "missing", "leaver")
        for key in "same", "stale":
            self.dst.put(key, "new", "note")
        before = self.dst.dump()
        self.switch("shadow")
        self.wait_dry_run(4, 0)
        self.assertEqual(self.dst.dump(), before)

        # The old job runs, and the source changes afterward.
        self.dst.put("stale", "old", "note")
        self.dst.put("leaver", "new", "note")
        before = self.dst.dump()
        self.src.sql("DELETE FROM item WHERE id = 'leaver'")
        self.wait_dry_run(4, 1)
        self.assertEqual(self.shadow_report(),
                         {"stale": "changed", "missing": "missing", "leaver": "extra"})
        plan = self.plan("mode: live")[1]
        self.assertRegex(plan, "1 row in dst will be overwritten, and (up to )?1 deleted")
        self.assertNotIn("or matched are kept", plan)
        self.assertEqual(self.dst.dump(), before)
        self.switch("live")
        self.wait_rows(self.source_rows())

    def run_shadow_mode(self):
        self.cut_over()
        # The journal has what the cut-over replaced.
        entries = self.cluster.ctl("reconcile", "journal")["result"]
        self.assertEqual([sum(e[n] for e in entries) for n in ("updated", "deleted")], [1, 1])
        # A row that was equal at the cut-over belongs to the sync too.
        self.src.sql("BEGIN; TRUNCATE item; INSERT INTO item VALUES ('a', 'a', 'a'),"
                     " ('b', 'b', 'b'), ('c', 'c', 'c'); COMMIT")
        self.wait_rows(self.source_rows())

        self.switch("shadow")
        self.insert("late", "unseen")
        self.src.sql("DELETE FROM item WHERE id = 'a'")
        for key in "b", "late", "extra":
            self.dst.put(key, "old", "old")
        self.dst.delete("c")
        before = self.dst.dump()
        self.cluster.restart("n1")
        self.wait_dry_run(2, 1)
        self.assertEqual(self.dst.dump(), before)
        self.cluster.apply(self.text("mode: live"), wait=False)
        self.src.sql("UPDATE item SET name = 'newer' WHERE id IN ('b', 'late')")
        self.cluster.restart("n1")
        self.wait_rows(self.source_rows())

    def refuse_shadow_mode(self):
        self.assert_refused("'mode: shadow' because it cannot be read back", "mode: shadow")

    def run_flags(self):
        def wait_divided():
            self.wait_rows({**theirs, **{k: v for k, v in self.source_rows().items() if k in ON}})

        self.insert(*ON[:4], *OFF[:4], note=LARGE)
        theirs = dict.fromkeys([*OFF[:3], OFF[9]], ("old", "old"))
        for key in *theirs, ON[0], ON[9]:
            self.dst.put(key, "old", "old")
        self.cluster.apply(self.text("flags: { item: off }"))
        self.set_flag("item", "50%")
        wait_divided()
        self.src.sql("UPDATE item SET name = 'newer';"
                     f"DELETE FROM item WHERE id IN ('{ON[0]}', '{OFF[0]}')")
        wait_divided()
        for old, new in (ON[1], OFF[5]), (OFF[1], ON[5]), (OFF[2], OFF[6]), *self.moves_within():
            self.src.sql(f"UPDATE item SET id = '{new}' WHERE id = '{old}'")
            wait_divided()
        self.src.sql(f"BEGIN; TRUNCATE item; INSERT INTO item VALUES ('{ON[7]}', 'a', 'a'),"
                     f" ('{OFF[7]}', 'b', 'b'); COMMIT")
        wait_divided()
        self.set_flag("item", "on")
        self.wait_rows(self.source_rows())

    def switch_under_writes(self):
        def write():
            while not stop.wait(0.03):
                key, n = f"k{self.random.randrange(16)}", self.random.randrange(10**6)
                self.src.sql(self.random.choices([
                    f"INSERT INTO item VALUES ('{key}', '{n}', '{LARGE}') ON CONFLICT DO NOTHING",
                    f"UPDATE item SET name = '{n}' WHERE id = '{key}'",
                    f"DELETE FROM item WHERE id = '{key}'"], [4, 4, 1])[0])

        stop = threading.Event()
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(stop.set)
        for settings in ("mode: shadow", "flags: { item: 30% }", "flags: { item: 70% }", "",
                         "flags: { item: off }", "", "mode: shadow", ""):
            self.cluster.apply(self.text(settings), wait=False)
            time.sleep(2 * self.random.random())
            if self.random.random() < 0.4:
                self.cluster.restart("n1")
        stop.set()
        writer.join()
        self.wait_rows(self.source_rows())

    def moves_within(self):
        return [(ON[2], ON[6])]

    def refuse_flags(self):
        self.assert_refused("'flags' because it cannot be read back", "flags: { item: off }")

    def run_field_flags(self):
        self.insert(ON[0], ON[1], OFF[0])
        for key in ON[0], OFF[0]:
            self.dst.put(key, "old", "old")
        self.cluster.apply(self.text("flags: { item: 50%, item.note: off }"))
        self.wait_rows({ON[0]: ("new", "old"), ON[1]: ("new", None), OFF[0]: ("old", "old")})
        self.src.sql("UPDATE item SET name = 'newer', note = 'newer';"
                     f"UPDATE item SET id = '{ON[2]}' WHERE id = '{OFF[0]}'")
        self.wait_rows({ON[0]: ("newer", "old"), ON[1]: ("newer", None), ON[2]: ("newer", None),
                        OFF[0]: ("old", "old")})
        self.cluster.ctl("reconcile", "run", "s")
        self.set_flag("item.note", "on")
        self.wait_rows({**self.source_rows(), OFF[0]: ("old", "old")})

    def refuse_field_flags(self):
        self.assert_refused("because it (cannot be read back|writes whole rows)",
                            "flags: { item.note: off }")

    def run_net_batches(self):
        self.run_target("batch_every: 1s")
        for i in range(20):
            self.src.sql(f"UPDATE item SET name = 'v{i}'")
        self.wait_rows(self.source_rows())
        wait_until(lambda: re.search(r"synod_netted_changes_total{.*} [1-9]",
                                     self.cluster.run("metrics").stdout), "merged changes")

    def refuse_net_batches(self):
        self.assertIn("never written in net batches", self.plan("batch_every: 1s")[1])

    def run_evolve(self):
        self.run_target("schema: evolve")
        self.src.sql("ALTER TABLE item ADD more text")
        self.src.sql("UPDATE item SET more = 'evolved'")
        self.wait_text("evolved")

    def refuse_evolve(self):
        self.assert_refused("remove 'schema: evolve'", "schema: evolve")

    def drop_key(self):
        self.src.sql("ALTER TABLE item DROP CONSTRAINT item_pkey, REPLICA IDENTITY FULL")
        self.mapping = ""

    def run_no_key(self):
        self.drop_key()
        if isinstance(self.dst, Sql):
            self.dst.db.sql(f"DROP TABLE {self.dst.table}; CREATE TABLE {self.dst.table} "
                            f"({COLUMNS.replace(' PRIMARY KEY', '')})")
        self.run_target()

    def refuse_no_key(self):
        self.drop_key()
        self.assert_refused("has no (primary )?key")

    def run_references(self):
        self.dst.db.sql(
            "CREATE TABLE unit (id integer PRIMARY KEY, code varchar(9) NOT NULL UNIQUE);"
            f"INSERT INTO unit VALUES (4711, 'kg'); ALTER TABLE {self.dst.table} ADD unit integer")
        self.src.sql("ALTER TABLE item ADD unit varchar(9) DEFAULT 'kg'")
        self.mapping = (", fields: [all, { column: unit, references: { dst: unit }, "
                        "by: { dst: code } }]")
        self.run_target()
        self.wait_text("4711")

    def refuse_references(self):
        column = "sn" if self.KIND == "ldap" else "name"
        self.mapping = self.mapping.partition(", fields")[0] + (
            f", fields: [{{ src: name, dst: {column}, references: {{ dst: unit }} }}]")
        self.assert_refused("reference of column '[a-z]+' on 'dst' is not allowed")


# -- cases besides the cells ---------------------------------------------------------------------


class Duckdb(Features):
    KIND = "duckdb"

    def test_duckdb_file_is_created_by_the_cut_over(self):
        self.dst.path.unlink()
        self.insert("a")
        self.switch("shadow")
        self.wait_dry_run(1, 0)
        self.assertEqual(list(self.dst.path.parent.glob(self.dst.path.name + "*")), [])
        self.switch("live")
        self.wait_rows(self.source_rows())
        self.assertNotIn("deletes_missed", self.cluster.run("events").stdout)

    def test_duckdb_table_that_is_off_keeps_its_columns(self):
        self.insert("a")
        self.cluster.apply(self.text("flags: { item: off }"))
        self.assertEqual(len(self.dst.sql("FROM pragma_table_info('item')")), 3)

    def assert_warned(self, reason, settings="mode: shadow"):
        code, text = self.plan(settings)
        self.assertEqual(code, 0, text)
        self.assertRegex(text, reason)

    def test_duckdb_duplicate_and_null_keys(self):
        self.dst.sql("INSERT INTO item SELECT unnest(['a', 'b', 'a', 'b', 'a', NULL]),"
                     " 'new', 'note'")
        self.cut_over_with_duplicates(r"2 duplicate keys \(id=.*a.*b.*\) and 1 row with a NULL key")
        self.dst.sql("DELETE FROM item WHERE id IS NULL OR rowid NOT IN"
                     " (SELECT min(rowid) FROM item GROUP BY id)")
        self.cluster.ctl("reconcile", "run", "s")

    def test_duckdb_missing_table_or_column(self):
        self.dst.table = "public.item"
        self.insert("a")
        self.switch("shadow")
        self.wait_dry_run(1, 0)
        for change, reason in (
                ("CREATE SCHEMA public", "name it main.item"),
                ("DROP TABLE item", "table does not exist in DuckDB"),
                ("CREATE TABLE public.item (id text, name text)", "column note does not exist")):
            self.dst.sql(change)
            self.assert_warned(reason)
            self.assert_not_compared(reason, "shadow", "report")

    def test_duckdb_column_of_another_type(self):
        self.insert("a", "b")
        self.src.sql("ALTER TABLE item ADD total numeric(10, 2) DEFAULT 1.5")
        self.dst.sql("ALTER TABLE item ADD total double; INSERT INTO item VALUES"
                     " ('a', 'new', 'note', 1.5), ('b', 'new', 'note', 2)")
        reason = "column total has type DOUBLE"
        self.assert_warned("needed to go live: " + reason)
        self.switch("shadow")
        self.wait_dry_run(2, 0)
        self.assertEqual(self.shadow_report(), {"b": "changed"})
        self.assert_refused(reason)
        self.cluster.apply(self.text("flags: { item: off }"))
        done = self.cluster.run("flag", "set", "s", "item", "on", "--yes")
        self.assertIn(reason, done.stdout + done.stderr)
        self.assertNotEqual(done.returncode, 0)

    def test_duckdb_foreign_keys_and_indexes(self):
        self.insert("a")
        self.src.sql("ALTER TABLE item ADD unit integer DEFAULT 1")
        self.dst.sql("CREATE TABLE unit (id int PRIMARY KEY); CREATE OR REPLACE TABLE item"
                     " (id text, name text, note int UNIQUE, unit int REFERENCES unit (id))")
        self.assert_warned("foreign key from item to unit.*column note needs a wider type")
        self.dst.sql("DROP TABLE item; CREATE TABLE item (id text, name text, note text, unit int);"
                     "CREATE INDEX by_name ON item (name)")
        self.assertNotRegex(self.plan()[1], "foreign key|wider type")
        self.cluster.apply(self.text())
        self.wait_rows({"a": ("new", "note")})

    def test_duckdb_loads_after_mongodb_at_a_restart(self):
        mongodb = SYSTEMS["mongodb"](self, "mongodb")
        mongodb.open("other")
        link = self.dir / "link"
        link.symlink_to(self.dst.path.parent)
        self.dst.options["path"] = str(link / self.dst.path.name)
        self.run_target()
        self.cluster.apply(self.text().replace(
            "syncs:\n", f"  docs: {json.dumps(mongodb.options)}\nsyncs:\n"
            f"  m: {{ from: src, to: docs, tables: [{{ src: item, docs: {mongodb.table} }}] }}\n"))
        # Without its directory, the connection does not load its library.
        link.unlink()
        self.cluster.restart("n1")
        self.insert("b")
        wait_until(lambda: "b" in mongodb.rows(), "the row in MongoDB")
        link.symlink_to(self.dst.path.parent)
        self.wait_rows(self.source_rows())

    def test_duckdb_key_that_cannot_be_compared(self):
        self.dst.sql("DROP TABLE item")
        self.src.sql("ALTER TABLE item ALTER id TYPE numeric USING 0")
        self.assertEqual(self.plan()[0], 0)
        for settings in "mode: shadow", "flags: { item: off }":
            self.assert_refused("need a comparison", settings)

    def test_duckdb_writes_what_waits_at_a_switch(self):
        self.dst.options["every"] = "1h"
        self.insert("loaded")
        self.cluster.apply(self.text())
        self.wait_text("loaded")
        for key, settings in ("a", "mode: shadow"), ("b", "flags: { item: off }"):
            self.switch("live")
            self.insert(key, name=f"waiting-{key}")
            wait_until(lambda: f"waiting-{key}" in self.cluster.run(
                "history", "--table", "item", "--key", key).stdout, "the change in the log")
            self.cluster.ctl("sync", "pause", "s", "--yes")
            self.cluster.apply(self.text(settings), wait=False)
            self.insert(f"after-{key}")
            self.cluster.ctl("sync", "resume", "s")
            self.wait_rows({k: v for k, v in self.source_rows().items() if k != f"after-{key}"})


class Ldap(Features):
    KIND = "ldap"

    def test_ldap_entry_that_the_old_job_has_disabled(self):
        self.dst.put("disabled", "by the old job", "note")
        self.dst.server.modify(f"cn=disabled,{self.dst.base}", "add", "pwdAccountLockedTime",
                               "000001010000Z")
        self.cut_over()

    def test_ldap_dry_run_checks_required_attributes(self):
        self.src.sql("INSERT INTO item VALUES ('a', NULL, 'note'), ('b', 'name', NULL)")
        self.switch("shadow")
        self.wait_dry_run(1, 0, refused=1)

    def test_ldap_only_a_cut_over_deletes_foreign_entries(self):
        self.insert(ON[0])
        self.cluster.apply(self.text("flags: { item: off }"))
        self.set_flag("item", "50%")
        self.dst.put(ON[1], "by hand", "note")
        self.src.sql("TRUNCATE item")
        self.wait_rows({ON[1]: ("by hand", "note")})


class Http(Features):
    KIND = "http"

    def test_short_http_cut_over(self):
        self.cut_over()

    def test_http_duplicate_keys(self):
        for _ in range(2):
            self.dst.api.add({"code": "a", "name": "new", "note": "note"})
        first, second = self.dst.api.records
        self.cut_over_with_duplicates(f"duplicate key a: .* {first} and ignores record {second};")
        del self.dst.api.records[second]
        self.cluster.ctl("reconcile", "run", "s")

    def test_http_many_records_of_the_old_job(self):
        keys = [f"k{i}" for i in range(1200)]
        self.insert(*keys)
        self.switch("shadow")
        self.wait_dry_run(len(keys), 0)
        for key in keys:
            self.dst.put(key, "new", "note")
        self.assertEqual(self.shadow_report(), {})

    def test_http_adopts_matching_records(self):
        self.dst.options["tables"][self.dst.table]["match"] = ["name"]
        self.insert("a", name="early")
        self.insert("b", name="late")
        self.dst.api.add({"code": None, "name": "early"})
        self.switch("shadow")
        self.wait_dry_run(2, 0)
        self.dst.api.add({"code": None, "name": "late"})
        self.assertEqual(self.shadow_report(), {"a": "missing", "b": "missing"})
        self.assertEqual({request.split()[0] for request in self.dst.api.requests}, {"GET"})
        self.switch("live")
        self.wait_rows(self.source_rows())

    def test_http_bidirectional_shadow_gives_no_keys(self):
        way = "between: [dst, src]"
        self.dst.options["tables"][self.dst.table]["match"] = ["name"]
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.insert("a", name="both")
        self.dst.api.add({"code": None, "name": "both", "note": "note"})
        self.dst.put("b", "theirs", "note")
        self.cluster.apply(self.text("mode: shadow", way))
        wait_until(lambda: all(t["written"] for t in self.show()["dry_run"]), "both dry runs")
        self.assertEqual(self.shadow_report(), {"a": "extra", "b": "missing"})
        self.assertEqual({request.split()[0] for request in self.dst.api.requests}, {"GET"})
        self.cluster.apply(self.text(way=way))
        both = {"a": ("both", "note"), "b": ("theirs", "note")}
        self.wait_rows(both)
        self.wait_equal(self.source_rows, both)

    def test_http_table_that_cannot_be_listed(self):
        del self.dst.options["tables"][self.dst.table]["changes"]
        for settings in "mode: shadow", "flags: { item: off }":
            self.assert_refused("records cannot be found", settings)


class HttpById(Features):
    KIND, SYSTEM = "http", ApiById
    test_http_by_id_shadow_mode = Features.run_shadow_mode
    test_http_by_id_flags = Features.run_flags
    test_http_by_id_field_flags = Features.run_field_flags

    def moves_within(self):
        return []  # A record cannot get another ID.

    def test_http_second_cut_over_overwrites_only_its_part(self):
        on, off = ON[0], OFF[0]
        self.insert(on, off)
        self.switch("live")
        self.wait_rows(self.source_rows())
        for settings, rows in (
                ("mode: shadow", self.source_rows()),
                ("flags: { item: 50% }", {on: ("old", "old"), off: ("new", "note")}),
                ("flags: { item.note: off }", {on: ("old", "note"), off: ("old", "note")})):
            self.cluster.apply(self.text(settings))
            wait_until(lambda: not self.show()["sync"][0]["switching"], "the switch")
            for key in on, off:
                self.dst.put(key, "old", "old")
            self.switch("live")
            self.wait_rows(rows)

    def test_http_second_cut_over_without_a_load(self):
        def switch(mode):
            self.switch(mode + ", initial: { load: none }")

        switch("live")
        self.insert("a")
        self.wait_rows(self.source_rows())
        switch("shadow")
        self.src.sql("UPDATE item SET name = 'interim'")
        self.wait_dry_run(1, 0)
        self.dst.put("a", "interim", "note")
        switch("live")
        # The source returns to the value that Synod wrote last.
        self.src.sql("UPDATE item SET name = 'new'")
        self.wait_rows(self.source_rows())

        self.dst.put("a", "new", "edited")
        self.cluster.restart("n1")
        self.src.sql("UPDATE item SET name = 'newer'")
        self.wait_rows({"a": ("newer", "edited")})


def read_features():
    """Yields each type, with whether it has each feature."""
    page = (SOURCE / "docs/reference/features.md").read_text().partition("## Support")[2]
    (_, *features), _, *rows = [line.strip("| ").split(" | ")
                                for line in page.splitlines() if line.startswith("|")]
    for kind, *cells in rows:
        yield kind.strip("`"), {feature.lower().replace(" ", "_"): cell == "yes"
                                for feature, cell in zip(features, cells)}


def add_cells():
    for kind, features in read_features():
        case = globals().setdefault(kind.title(), type(kind.title(), (Features,), {"KIND": kind}))
        for name, has_it in features.items():
            setattr(case, f"test_{kind}_{name}",
                    getattr(Features, ("run_" if has_it else "refuse_") + name))
            if name == "flags" and has_it:
                setattr(case, f"test_{kind}_switch_under_writes", Features.switch_under_writes)


if __name__ == "__main__":
    add_cells()
    main()
