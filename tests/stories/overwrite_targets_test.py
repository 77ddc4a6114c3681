"""The plan's counts, the repair journal and the undo for DuckDB, OpenSearch and
LDAP targets, and their rejected key changes."""

import json
import subprocess

from harness import BUILD, Cluster, Postgres, Sqlite, Story, main, wait_until
from harness.search_story import SearchStory
from slapd import ADMIN, PASSWORD, PEOPLE, Slapd

DUCKDB = BUILD.parent / "duckdb"
TABLE = "CREATE TABLE item (id text NOT NULL PRIMARY KEY, name text NOT NULL)"
REAL = {"a": "real", "b": "same", "c": "own"}


class Target:
    """The class that uses this provides rows()."""

    def source(self):
        db = self.db = Sqlite(self, "src")
        db.sql(TABLE + "; INSERT INTO item VALUES ('a', 'test'), ('b', 'same'), ('d', 'new');" +
               TABLE.replace("item", "other") + "; INSERT INTO other VALUES ('a', 'new')")
        return db

    def text(self, target, tables):
        return (f"synod: 1\nconnections:\n  src: {self.source().connection()}\n"
                f"  dst: {json.dumps(target, default=str)}\n"
                f"syncs:\n  s: {{ from: src, to: dst, tables: {tables} }}\n")

    def counts(self, text):
        done = self.cluster.run("config", "plan", "-f", "-", "-o", "json", stdin=text)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return [line["text"].split(" in ")[0] if line["accuracy"] == "exact" else line
                for line in json.loads(done.stdout)["result"] if line["class"] == "overwrite"]

    def load_and_undo(self, text):
        self.assertEqual(self.counts(text), ["1 row"])
        self.assertEqual(self.cluster.run("config", "apply", "-f", "-", stdin=text).returncode, 2)
        self.cluster.apply(text)
        self.wait_equal(self.rows, {**REAL, "a": "test", "d": "new"})
        self.assertNotIn("rows_not_journaled", self.cluster.run("events").stdout)
        entry, = self.cluster.ctl("reconcile", "journal")["result"]
        self.assertEqual((entry["updated"], entry["inserted"]), (1, 1))
        self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")
        self.wait_equal(self.rows, REAL)

    def toast_source(self):
        db = self.db = Postgres(self).database("src")
        db.sql(TABLE + "; ALTER TABLE item ADD n numeric(5), ALTER name SET STORAGE EXTERNAL;"
               "INSERT INTO item SELECT g, repeat('x', 9000 + g), 0 FROM generate_series(1, 4) g")
        return db

    def reject_key_changes(self, text):
        """The target rejects NaN, and no update carries the name."""
        def lengths():
            return {key: len(name or "") for key, name in self.rows().items()}

        def replay():
            self.cluster.run("dlq", "replay", "--all", "--yes")
            return lengths(), self.cluster.dead_letters()

        self.cluster.apply(text)
        self.wait_equal(lambda: len(lengths()), 4)
        self.cluster.wait_running()
        self.db.sql("UPDATE item SET n = 'NaN' WHERE id = '2'")
        wait_until(self.cluster.dead_letters, "a dead letter")
        self.db.sql("BEGIN; UPDATE item SET id = 'a', n = 'NaN' WHERE id = '1';"
                    "UPDATE item SET id = 'b' WHERE id = '2';"
                    "UPDATE item SET id = '2' WHERE id = '3';"
                    "UPDATE item SET n = 'NaN', name = name || 'more' WHERE id = '4';"
                    "UPDATE item SET id = 'd', n = 0 WHERE id = '4';"
                    "INSERT INTO item VALUES ('1', 'new', 0); COMMIT")
        self.wait_equal(lambda: lengths().get("1"), 3)
        self.db.sql("UPDATE item SET n = 0")
        self.wait_equal(replay, ({"a": 9001, "b": 9002, "2": 9003, "d": 9008, "1": 3}, []))


class Duckdb(Target, Story):
    def sql(self, statement):
        def attempt():
            done = subprocess.run([DUCKDB / "bin/duckdb", "-jsonlines", self.dir / "mart.duckdb",
                                   statement], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            return done
        return [json.loads(line) for line in wait_until(attempt, "the file").stdout.splitlines()
                if line.endswith("}")]

    def rows(self):
        return {row["id"]: row["name"] for row in self.sql("FROM item WHERE NOT _synod_deleted")}

    def start(self, tables="[item, other]"):
        if not (DUCKDB / "bin/duckdb").exists():
            self.skipTest("build/duckdb is missing")
        self.cluster = Cluster(self)
        return self.text({"type": "duckdb", "path": self.dir / "mart.duckdb", "every": "1s",
                          "library": DUCKDB / "lib/libduckdb.so"}, tables)

    def test_short_duckdb(self):
        text = self.start()
        self.sql("CREATE TABLE item (id text, name text); INSERT INTO item VALUES " +
                 ",".join(map(str, REAL.items())))
        self.load_and_undo(text)

    def test_short_duckdb_rejected_key_changes(self):
        self.source = self.toast_source
        self.reject_key_changes(self.start("[{ src: item, dst: main.item }]"))

    def test_short_new_duckdb_file(self):
        text = self.start()
        self.assertEqual(self.counts(text), [])
        self.cluster.apply(text)
        wait_until(self.rows, "the load")
        self.assertNotIn("rows_not_journaled", self.cluster.run("events").stdout)
        self.assertEqual(self.cluster.ctl("reconcile", "journal")["result"], [])


class Search(Target, SearchStory):
    def rows(self):
        return {key: found["name"] for key, found in self.server.search(self.index).items()}

    def test_search(self):
        for key, name in REAL.items():
            self.server.call("PUT", f"/{self.index}/_doc/{key}", {"id": key, "name": name})
        self.load_and_undo(self.define(self.source(), "[item, other]"))

    def test_search_rejected_key_changes(self):
        self.server.call("PUT", f"/{self.index}",
                         {"mappings": {"properties": {"n": {"type": "double"}}}})
        self.reject_key_changes(self.define(self.toast_source(), "[item]"))


class Ldap(Target, Story):
    def rows(self):
        return {entry["cn"][0]: entry["sn"][0] for entry in self.slapd.people().values()}

    def start(self, key="cn", more="", **options):
        self.slapd, self.cluster = Slapd(self), Cluster(self)
        self.cluster.secret("ldap", PASSWORD)
        for cn, name in REAL.items():
            self.slapd.write(f"dn: cn={cn},{PEOPLE}\nobjectClass: inetOrgPerson\nsn: {name}\n")
        return self.text(
            {"type": "ldap", "url": self.slapd.url, "ca": self.slapd.ca, "bind": ADMIN,
             "password": "secret://ldap", "base": PEOPLE, "rdn": "cn", "on_delete": "remove",
             **options},
            "[{ src: item, dst: inetOrgPerson, key: { src: id, dst: %s }, "
            "fields: [{ src: name, dst: sn }%s] }]" % (key, more))

    def test_short_ldap(self):
        self.load_and_undo(self.start())

    def test_short_ldap_adopted_entries(self):
        text = self.start("employeeNumber", ", { src: login, dst: cn }", match="cn")
        self.db.sql("ALTER TABLE item ADD login text; UPDATE item SET login = id")
        line, = self.counts(text)
        self.assertIn(" 3 rows in dst", line["text"])
        self.assertEqual(line["accuracy"], "at_most")
        self.cluster.apply(text)
        self.wait_equal(self.rows, {**REAL, "a": "test", "d": "new"})
        self.db.sql("INSERT INTO item VALUES ('7', 'late', 'c');"
                    "UPDATE item SET name = 'newer' WHERE id = 'd'")
        self.wait_equal(self.rows, {**REAL, "a": "test", "c": "late", "d": "newer"})
        entry, = self.cluster.ctl("reconcile", "journal")["result"]
        self.assertEqual((entry["updated"], entry["inserted"]), (2, 0))
        self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")
        self.wait_equal(self.rows, {**REAL, "d": "newer"})

    def test_ldap_undo_removes_no_entry_under_match(self):
        text = self.start(match="sn")
        self.cluster.apply(text)
        self.wait_equal(self.rows, {**REAL, "a": "test", "d": "new"})
        entry, = self.cluster.ctl("reconcile", "journal")["result"]
        self.assertEqual((entry["updated"], entry["inserted"]), (1, 0))


if __name__ == "__main__":
    main()
