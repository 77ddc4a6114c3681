"""A bidirectional table is replaced, or gets another key, while changes are in
flight. No acknowledged write of the other side is undone."""

import shutil
import subprocess

from harness import (Cluster, Mariadb, Postgres, Sqlite, Story, main,
                     wait_until)

FULL = "ALTER TABLE {} REPLICA IDENTITY FULL"


def create(name="t", key="id"):
    return (f"CREATE TABLE {name} (id int NOT NULL, v varchar(20), w varchar(20), "
            f"n int NOT NULL, tenant int NOT NULL, PRIMARY KEY ({key}))")


class Swaps(Story):
    def open(self, kind, is_full=True):
        """Rows 1 to 8 come from b. `rows` records what both sides must have."""
        self.kind, self.is_full, self.rows = kind, is_full and kind is Postgres, {}
        self.server = None if kind is Sqlite else kind(self)
        self.a, self.b = (self.server.database(name) if self.server else
                          Sqlite(self, name) for name in "ab")
        for db in (self.a, self.b):
            self.create(db, "t")
        self.cluster = Cluster(self)
        rules = ", conflicts: { fields: { n: { merge: add-deltas } } }" * is_full
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n"
            f"  b: {self.b.connection()}\nsyncs:\n"
            f"  s: {{ between: [a, b], tables: [{{ table: t{rules} }}] }}\n")
        for key in range(1, 9):
            self.insert(self.b, key)
        self.settle()
        return self.a, self.b

    def create(self, db, name, key="id"):
        db.sql(create(name, key) + f"; {FULL.format(name)}" * self.is_full)

    def insert(self, db, key):
        db.sql(f"INSERT INTO t (id, v, w, n, tenant) VALUES ({key}, 'v', 'w', 0, 1)")
        self.rows[key] = {"v": "v", "w": "w", "n": 0}

    def update(self, db, key, column, value):
        db.sql(f"UPDATE t SET {column} = '{value}' WHERE id = {key}")
        self.rows[key][column] = value

    def add(self, db, key, amount=1):
        db.sql(f"UPDATE t SET n = n + {amount} WHERE id = {key}")
        self.rows[key]["n"] += amount

    def delete(self, db, key):
        db.sql(f"DELETE FROM t WHERE id = {key}")
        del self.rows[key]

    def expect(self, db, table="t"):
        self.wait_equal(
            lambda: db.sql(f"SELECT id, v, w, n FROM {table} ORDER BY id"),
            [tuple(map(str, (key, *row.values()))) for key, row in sorted(self.rows.items())])

    def settle(self):
        """A write of a follows the echoes of all earlier writes of b."""
        self.expect(self.a)
        self.add(self.a, 8)
        self.expect(self.b)

    def is_resynchronized(self):
        return ("gap_healed" in self.cluster.logs() and
                "healing" not in self.cluster.run("gap", "list", "-o", "json").stdout)

    def finish(self):
        wait_until(self.is_resynchronized)
        self.settle()
        self.assertNotIn("acknowledge", self.cluster.run("status").stdout)

    def copy(self, select="* FROM t", key="id"):
        self.create(self.a, "fresh", key)
        self.a.sql(f"INSERT INTO fresh SELECT {select}")

    def swap(self):
        self.a.sql("RENAME TABLE t TO old, fresh TO t; DROP TABLE old" if self.kind is Mariadb
                   else "BEGIN; DROP TABLE t; ALTER TABLE fresh RENAME TO t; COMMIT")

    def wait_for_revision(self, text):
        wait_until(lambda: text in self.cluster.run("config", "history", "-o", "json").stdout)

    def write_each_kind(self):
        self.update(self.b, 1, "v", "late")
        self.add(self.b, 2)
        self.delete(self.b, 3)
        self.insert(self.b, 9)

    def set_key(self, db, key):
        old = "PRIMARY KEY" if self.kind is Mariadb else "CONSTRAINT t_pkey"
        db.sql(f"ALTER TABLE t DROP {old}, ADD PRIMARY KEY ({key})")

    # -- Copies ----------------------------------------------------------------
    def rewriting_copy(self, kind):
        a, _ = self.open(kind)
        self.copy("id, v, 'new', n, tenant FROM t WHERE id <> 4")
        self.write_each_kind()
        self.expect(a)
        self.swap()
        del self.rows[4]
        for key in self.rows.keys() - {9}:
            self.rows[key]["w"] = "new"
        self.finish()
        self.assertIn("captured",
                      self.cluster.run("conflict", "list", "--all", "-o", "json").stdout)

    def two_steps_and_a_crash(self, kind):
        a, b = self.open(kind)
        self.copy()
        a.sql("ALTER TABLE t RENAME TO old")
        self.wait_for_revision("is renamed to")
        self.write_each_kind()
        self.expect(a, "old")
        a.sql("ALTER TABLE fresh RENAME TO t")
        self.update(b, 5, "v", "later")
        wait_until(lambda: "gap_left" in self.cluster.logs())
        self.cluster.restart("n1")
        self.finish()

    def copy_under_writers(self, kind):
        a, b = self.open(kind)

        def write(db, first):
            key = max(self.rows) + 1
            self.insert(db, key)
            self.add(db, self.random.randint(first, first + 2))

        self.copy()
        for key in (4, 5, 6):
            self.update(b, key, "v", "late")
            self.add(b, key, 100000)
        for _ in range(30):
            write(b, 1)
        self.expect(a)
        self.swap()
        self.update(a, 4, "w", "own")
        if kind is not Mariadb:  # An uncaptured increment hides what it was added to.
            wait_until(lambda: write(b, 1) or "resynchronizing table" in self.cluster.logs()
                       or self.is_resynchronized())
        wait_until(lambda: write(a, 4) or write(b, 1) or self.is_resynchronized())
        self.finish()

    def test_short_writes_right_after_a_rebuild_are_merged(self):
        a, b = self.open(Sqlite)
        self.settle()
        self.add(b, 8)
        self.settle()
        self.copy()
        self.swap()
        for key in range(1, 8):
            self.update(a, key, "w", "uncaptured")
            self.update(b, key, "v", "remote")
        self.finish()

    def test_short_rebuilds_on_two_sides_are_reported(self):
        sides = self.open(Sqlite)
        self.cluster.kill("n1")
        for self.a in sides:
            self.copy()
            self.swap()
        self.update(self.b, 1, "v", "uncaptured")
        self.cluster.start("n1")
        wait_until(lambda: "several sides had uncaptured" in self.cluster.run("status").stdout)
        wait_until(lambda: "uncaptured" in self.cluster.run("conflict", "export").stdout)

    def test_vacuumed_copy(self):
        a, _ = self.open(Sqlite)
        self.cluster.kill("n1")
        self.copy("* FROM t WHERE id <> 4")
        self.swap()
        a.sql("VACUUM")
        del self.rows[4]
        self.cluster.start("n1")
        self.finish()

    def test_copy_without_old_rows(self):
        a, _ = self.open(Postgres, is_full=False)
        self.copy()
        self.write_each_kind()
        self.expect(a)
        self.swap()
        self.finish()

    def test_writes_that_reached_the_copy_can_be_undone(self):
        a, _ = self.open(Postgres)
        self.copy()
        self.swap()
        self.write_each_kind()
        self.expect(a)
        self.delete(a, 9)
        self.update(a, 1, "v", "v")
        self.finish()

    def test_copy_with_another_key(self):
        a, b = self.open(Mariadb)
        self.copy(key="id, tenant")
        self.update(b, 1, "v", "late")
        self.insert(b, 9)
        self.expect(a)
        self.swap()
        self.wait_for_revision("is now (id, tenant)")
        self.set_key(b, "id, tenant")
        self.finish()

    def test_truncate_of_the_old_table_is_reported(self):
        a, b = self.open(Mariadb)
        self.copy()
        b.sql("TRUNCATE t")
        self.rows.clear()
        self.expect(a)
        self.swap()
        wait_until(lambda: "may have been undone" in self.cluster.run("status").stdout)

    def test_pt_online_schema_change(self):
        if not shutil.which("pt-online-schema-change"):
            self.skipTest("percona-toolkit is not installed")
        a, b = self.open(Mariadb)

        def write():
            for db in (a, b):
                self.insert(db, max(self.rows) + 1)
                self.add(db, self.random.randint(1, 7))

        with subprocess.Popen([
                "pt-online-schema-change", "--execute", "--quiet", "--no-version-check",
                "--recursion-method=none", "--chunk-size=20", "--sleep=0.1",
                "--alter=ADD extra int", f"h=127.0.0.1,P={self.server.port},u=root,D=a,t=t"
        ]) as tool:
            wait_until(lambda: write() or tool.poll() is not None)
        self.assertEqual(tool.returncode, 0)
        wait_until(lambda: write() or self.is_resynchronized())
        self.finish()

    # -- Tables that are created under the name ----------------------------------
    def recreated_with_one_row(self, kind):
        a, _ = self.open(kind)
        quoted = "`t`" if kind is Mariadb else '"t"'
        for key, name in ((9, quoted), (10, quoted), (11, "t")):
            count = self.cluster.logs().count("gap_healed")
            a.sql("DROP TABLE t")
            if name == "t":
                wait_until(lambda: "no longer exists" in self.cluster.run("status").stdout)
            self.create(a, name)
            self.insert(a, key)
            wait_until(lambda n=count: self.cluster.logs().count("gap_healed") > n)
            self.finish()

    def test_recreated_with_another_definition(self):
        a, _ = self.open(Sqlite)
        a.sql(f"BEGIN; DROP TABLE t; {create().replace('n int', 'n int DEFAULT 0')};"
              "INSERT INTO t VALUES (1, 'v', 'new', 0, 1); COMMIT")
        self.rows[1]["w"] = "new"
        self.finish()

    def restored_dump(self, kind):
        a, b = self.open(kind)
        port = str(self.server and self.server.port)
        dump = subprocess.check_output({
            Postgres: ["pg_dump", "-h127.0.0.1", f"-p{port}", "-Upostgres", "-c", "-tt", "a"],
            Mariadb: ["mariadb-dump", "--no-defaults", "-h127.0.0.1", f"-P{port}", "-uroot",
                      "a", "t"],
            Sqlite: [*a.client, ".print DROP TABLE t;", ".dump t"]}[kind])
        self.update(b, 1, "v", "late")
        self.insert(b, 9)
        self.settle()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        subprocess.run(a.client, input=dump, check=True, stdout=subprocess.DEVNULL)
        self.cluster.ctl("sync", "resume", "s")
        self.finish()

    # -- Keys --------------------------------------------------------------------
    def key_in_flight(self, kind, hold=("--table", "t")):
        key = "id, tenant"
        a, b = self.open(kind)
        self.cluster.ctl("sync", "pause", "s", *hold, "--yes")
        self.update(a, 1, "v", "a")
        self.add(a, 2)
        self.delete(a, 3)
        a.sql("UPDATE t SET v = 'lost' WHERE id = 4")
        self.set_key(a, key)
        self.wait_for_revision(f"is now ({key})")
        self.update(b, 1, "w", "b")
        self.add(b, 2, 10)
        b.sql("DELETE FROM t WHERE id = 3")
        self.delete(b, 4)
        self.cluster.ctl("sync", "resume", "s", *hold)
        wait_until(lambda: "replicated key" in self.cluster.run("status").stdout)
        self.set_key(b, key)
        self.settle()
        self.assertNotIn("acknowledge", self.cluster.run("status").stdout)
        self.assertNotRegex(self.cluster.logs(), "gap_found|gap_healed|resynchronizing")

    def test_short_key_in_flight_postgres(self):
        self.key_in_flight(Postgres)

    def test_key_under_contention(self):
        a, b = self.open(Postgres)

        def write():
            for db in (a, b) * 20:
                self.add(db, self.random.randint(1, 4))
            return "replicated key" in self.cluster.run("status").stdout

        for db in (a, b) * 50:
            self.add(db, 1)
        self.set_key(a, "id, tenant")
        # These fail on a, which no longer has the old key, and are held.
        for _ in range(50):
            self.add(b, self.random.randint(1, 4))
        wait_until(write)
        self.set_key(b, "id, tenant")
        wait_until(lambda: not write())
        self.settle()

    def test_narrower_key_in_flight(self):
        a, b = self.open(Mariadb)
        for db in (a, b):
            self.set_key(db, "id, tenant")
        self.settle()
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.add(a, 1)
        self.set_key(a, "id")
        self.wait_for_revision("is now (id)")
        self.add(b, 1, 10)
        self.set_key(b, "id")
        self.cluster.ctl("sync", "resume", "s")
        self.finish()

    def test_key_in_flight_mariadb(self):
        self.key_in_flight(Mariadb, hold=())


for scenario in (Swaps.rewriting_copy, Swaps.two_steps_and_a_crash, Swaps.copy_under_writers,
                 Swaps.recreated_with_one_row, Swaps.restored_dump):
    for database in (Postgres, Mariadb, Sqlite):
        is_short = database is Sqlite and scenario is Swaps.rewriting_copy
        setattr(Swaps, f"test_{'short_' * is_short}{scenario.__name__}_"
                f"{database.__name__.lower()}",
                lambda self, run=scenario, kind=database: run(self, kind))

if __name__ == "__main__":
    main()
