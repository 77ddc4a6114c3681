"""A column that is excluded later is removed from each kind of target."""

import json

from harness import Cluster, Sqlite, Story, main, wait_until
from harness.systems import COLUMNS, SYSTEMS


class Excluded(Story):
    def define(self, mapping):
        self.cluster.apply(
            f"synod: 1\nconnections:\n  src: {self.db.connection()}\n"
            f"  dst: {json.dumps(self.target.options)}\nsyncs:\n  s: {{ from: src, to: dst, "
            f"tables: [{{ src: item, dst: {self.target.table}{mapping} }}] }}\n")

    def output(self, *command):
        done = self.cluster.run(*command)
        return done.stdout + done.stderr

    def wait_cleared(self):
        self.wait_equal(self.target.rows, {"a": ("x", None), "b": ("y", None), "c": ("z", None)})
        wait_until(lambda: self.assertIn(
            "all sides are equal", self.output("reconcile", "run", "s")) or True, "equal sides")
        self.assertEqual(self.cluster.dead_letters(), [])

    def exclude(self, kind, keeps=", deletes: keep"):
        """With `keeps`, the target keeps row c after it has left the source."""
        target = self.target = SYSTEMS[kind](self, kind)
        target.open("item")
        self.db, self.cluster = Sqlite(self, "src"), Cluster(self)
        self.cluster.secret("dst", target.SECRET)
        self.db.sql(f"CREATE TABLE item ({COLUMNS});"
                    "INSERT INTO item VALUES ('a', 'x', 'private'), ('b', 'y', NULL),"
                    "('c', 'z', 'private')")
        target.mapping += keeps
        self.define(target.mapping)
        self.wait_equal(target.rows, {"a": ("x", "private"), "b": ("y", None), "c": ("z", "private")})
        self.db.sql("UPDATE item SET name = 'left' WHERE id = 'c'" if "on_leave" in keeps
                    else "DELETE FROM item WHERE id = 'c'")
        self.define(target.mapping.replace(", { src: note, dst: description }", "")
                    if kind == "ldap" else target.mapping + ", except: note")
        if "on_leave" in keeps:
            self.wait_equal(lambda: target.rows()["a"], ("x", None))
            wait_until(lambda: self.output("reconcile", "run", "s") and
                       "1 row differs" in self.output("status"), "a difference")
            self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_cleared()
        wait_until(lambda: "is being resynchronized" not in self.output("status"),
                   "the end of the resynchronization, which would clear the next values too")

        if kind == "http":
            for record in target.api.records.values():
                record["note"] = "private"
        else:
            target.put("a", "x", "private")
            target.put("c", "z", "private")
        report = self.output("sync", "compare", "s", "-o", "json")
        self.assertIn("excluded, but not empty", report)
        self.assertNotIn("private", report)
        self.assertNotIn("all sides are equal", self.output("reconcile", "run", "s"))
        self.assertIn(" 0 to delete", self.output("reconcile", "repair", "s", "--dry-run"))
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.wait_cleared()
        for entry in self.cluster.ctl("reconcile", "journal")["result"]:
            self.assertNotIn("private", json.dumps(
                self.cluster.ctl("reconcile", "journal", str(entry["id"]))))

    def test_short_sqlite(self):
        self.exclude("sqlite")

    def test_postgresql(self):
        self.exclude("postgresql")

    def test_mariadb(self):
        self.exclude("mariadb")

    def test_mongodb(self):
        self.exclude("mongodb")

    def test_duckdb(self):
        self.exclude("duckdb")

    def test_ldap(self):
        self.exclude("ldap")

    def test_http(self):
        self.exclude("http")

    def test_row_that_left_the_filter(self):
        self.exclude("http", ", where: { src: name <> 'left', on_leave: keep }")

    def test_opensearch(self):
        self.exclude("opensearch")


if __name__ == "__main__":
    main()
