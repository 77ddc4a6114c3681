"""What every connector must do with data that a sync does not own or cannot read. The case
test_TYPE_NAME runs for each type that docs/reference/features.md gives the feature it needs."""

import subprocess

from concurrent.futures import ThreadPoolExecutor

from features_test import Features, read_features
from harness import Cluster, Postgres, Story, main, wait_until
from harness.systems import SYSTEMS, Documents, Index, Sql, Stream

BOTH_WAYS = "between: [src, dst]"


class ExistingData(Features):
    def exclude_note(self):
        if "fields" in self.mapping:
            self.mapping = self.mapping.replace(", { src: note, dst: description }", "")
        else:
            self.mapping += ", fields: [name]"

    def existing_rows(self):
        self.insert("both", "ours")
        for key in "both", "theirs":
            self.dst.put(key, "old", "old")
        self.cluster.apply(self.text())
        self.wait_rows({**self.source_rows(), "theirs": ("old", "old")})
        self.assertEqual([e["updated"] for e in self.cluster.ctl("reconcile", "journal")["result"]], [1])

    def existing_rows_both_ways(self):
        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL;"
                     "INSERT INTO item VALUES ('a', 'ours', NULL), ('b', 'ours', ''), ('c', 'c', 'c')")
        for row in ("a", "", "theirs"), ("b", "theirs", "theirs"), ("d", "d", "d"):
            self.dst.put(*row)
        self.cluster.apply(self.text(way=BOTH_WAYS))
        merged = {"a": ("ours", "theirs"), "b": ("ours", "theirs"), "c": ("c", "c"), "d": ("d", "d")}
        self.wait_equal(self.source_rows, merged)
        self.wait_rows(merged)

        for conflict in self.cluster.ctl("conflict", "list", "--kind", "initial")["result"]:
            self.cluster.ctl("conflict", "undo", str(conflict["id"]), "-y", "--pick",
                             "dst" if "b" in conflict["key"] else "src")
        merged.update(a=("ours", None), b=("theirs", "theirs"))
        self.wait_equal(self.source_rows, merged)
        self.wait_rows(merged)

    def absent_field(self):
        self.run_source()
        self.dst.rename("a", "renamed")
        self.wait_equal(self.source_rows, {"a": ("renamed", "note")})

    def unmapped_data(self):
        self.exclude_note()
        self.insert("a")
        self.dst.put("a", "old", "theirs")
        self.cluster.apply(self.text())
        self.wait_rows({"a": ("new", "theirs")})
        self.src.sql("UPDATE item SET name = 'newer', note = 'ours'")
        self.wait_rows({"a": ("newer", "theirs")})
        self.cluster.ctl("reconcile", "run", "s")

    def own_edit(self):
        # A document keeps its edit of another field. An SQL row is written whole.
        keeps = isinstance(self.dst, (Documents, Index))
        self.insert("a", "b")
        self.assertEqual("own edits" in self.plan()[1], keeps)
        path = self.dir / "own_edit.yaml"
        path.write_text(self.text())
        script = self.cluster.run("connection", "setup", "src", "--sql", "-f", path).stdout
        self.assertEqual("REPLICA IDENTITY FULL" in script, keeps, script)
        if keeps:
            subprocess.run(self.postgres.client(self.src.name), input=script, text=True,
                           check=True)
            self.assertNotIn("own edits", self.plan()[1])
        self.cluster.apply(self.text())
        self.wait_rows(self.source_rows())
        self.cluster.ctl("reconcile", "run", "s")
        self.dst.put("a", "theirs", "theirs")
        self.dst.delete("b")
        self.src.sql("UPDATE item SET name = 'newer'")
        self.wait_rows({"a": ("newer", "theirs" if keeps else "note"), "b": ("newer", "note")})
        self.assertEqual(self.cluster.ctl("reconcile", "journal")["result"], [])
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode != 0, keeps)
        if keeps:
            self.cluster.ctl("reconcile", "repair", "s", "--yes")
            self.wait_rows(self.source_rows())

    def own_fields_are_read_in_batches(self):
        def count_reads():
            node, = self.dst.server.call("GET", "/_nodes/usage")["nodes"].values()
            return node["rest_actions"].get("document_mget_action", 0)

        self.src.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        self.insert("a")
        self.cluster.apply(self.text("reconcile: off"))
        self.wait_rows(self.source_rows())
        for statement, least, most in (
                ("INSERT INTO item SELECT i, 'a', 'b' FROM generate_series(2, 3000) i", 0, 0),
                ("UPDATE item SET name = 'newer'", 1, 10)):
            before = count_reads()
            self.src.sql(statement)
            wait_until(lambda: self.dst.rows() == self.source_rows(), "the rows")
            self.assertIn(count_reads() - before, range(least, most + 1))

    def excluded_column(self):
        self.insert("a", note="personal")
        self.cluster.apply(self.text())
        self.wait_text("personal")
        self.exclude_note()
        self.cluster.apply(self.text())
        self.src.sql("UPDATE item SET name = 'later', note = 'secret'")
        self.wait_text("later")
        self.assertNotIn("secret", self.dst.text())
        if not isinstance(self.dst, Stream):
            self.wait_rows({"a": ("later", None)})

    def unreadable_record(self):
        self.run_source()
        if isinstance(self.dst, Sql):
            self.src.sql("ALTER TABLE item ADD CHECK (name <> 'bad')")
        self.dst.put_unreadable()
        self.dst.put("c", "theirs", "note")
        self.wait_equal(self.source_rows, dict.fromkeys("ac", ("theirs", "note")))
        wait_until(lambda: self.cluster.dead_letters() or
                   self.cluster.run("status", "--exit-code").returncode, "a report of the record")


class Shortest(ExistingData):
    KIND = "sqlite"

    def test_short_existing_rows(self):
        self.existing_rows()

    def test_short_unmapped_data(self):
        self.unmapped_data()


class BusyLoad(Story):
    def test_updates_during_the_load_erase_nothing(self):
        server, cluster = Postgres(self), Cluster(self)
        a, b = server.database("a"), server.database("b")
        for db, note in (a, "NULL"), (b, "'kept'"):
            db.sql("CREATE TABLE item (id int PRIMARY KEY, n int, note text);"
                   "ALTER TABLE item REPLICA IDENTITY FULL;"
                   f"INSERT INTO item SELECT i, 0, {note} FROM generate_series(1, 200) i")
        # These are read first, so that updates overtake the load of the shared rows.
        b.sql("INSERT INTO item SELECT -i, 0, 'kept' FROM generate_series(1, 30000) i")
        n = 0
        with ThreadPoolExecutor() as pool:
            load = pool.submit(cluster.apply, (
                f"synod: 1\nconnections:\n  a: {a.connection()}\n  b: {b.connection()}\n"
                "syncs:\n  s: { between: [a, b], tables: [item] }\n"))
            while not load.done():
                n += 1
                a.sql(f"UPDATE item SET n = {n} WHERE id > 0")
            load.result()
        for db in a, b:
            self.wait_equal(lambda: db.sql("SELECT n, count(note) FROM item WHERE id > 0 GROUP BY n"),
                            [(str(n), "200")])


NEEDS = {"existing_rows": "verification", "existing_rows_both_ways": "bidirectional",
         "absent_field": "source", "unmapped_data": "verification", "excluded_column": "target",
         "unreadable_record": "source"}
ONLY = {"own_edit": (Documents, Index, Sql), "own_fields_are_read_in_batches": (Index,)}

if __name__ == "__main__":
    for kind, features in read_features():
        globals()[kind.title()] = type(kind.title(), (ExistingData,), {"KIND": kind, **{
            f"test_{kind}_{name}": getattr(ExistingData, name)
            for name, feature in NEEDS.items() if features[feature]}})
        for name, systems in ONLY.items():
            if SYSTEMS[kind] in systems:
                setattr(globals()[kind.title()], f"test_{kind}_{name}", getattr(ExistingData, name))
    main()
