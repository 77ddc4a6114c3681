"""The journals keep every row that a cascade or a TRUNCATE removes, also
thousands, and find them in few round trips."""

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from lost_position_test import drop_slot, drop_triggers
from round_trips_test import CountingLink

SHOPS, SALES = 600, 3000


def create(db, table, parent=None, action="CASCADE"):
    key = f", FOREIGN KEY (parent) REFERENCES {parent} (id) ON DELETE {action}" if parent else ""
    db.sql(f"CREATE TABLE {table} (id integer PRIMARY KEY, parent integer{key});"
           f"CREATE INDEX {table}_parent ON {table} (parent)")


def insert(table, n, n_parents):
    return f"INSERT INTO {table} VALUES " + ",".join(f"({i}, {i % n_parents})" for i in range(n))


def ids(db, table):
    return {(table, key) for key, in db.sql(f"SELECT id FROM {table}")}


class CascadeStory(Story):
    def open(self, kind):
        self.b, self.link = Sqlite(self, "b"), None
        if kind is Sqlite:
            self.a = Sqlite(self, "a")
        else:
            server = kind(self)
            self.a, self.link = server.database("a"), CountingLink(self, server.port)
        self.cluster = Cluster(self)

    def define(self, sync):
        a = self.a.connection(port=self.link.port) if self.link else self.a.connection()
        self.cluster.apply(f"synod: 1\nconnections: {{ a: {a}, b: {self.b.connection()} }}\n"
                           f"syncs: {{ s: {{ {sync}, reconcile: off }} }}\n")

    def events(self):
        return self.cluster.run("events", "-n", "500").stdout


class ConflictJournal(CascadeStory):
    """Side a inserts rows that are never captured, and b removes their parents."""

    def start(self, kind):
        self.open(kind)
        for db in self.a, self.b:
            create(db, "shop")
            create(db, "sale", "shop")
        create(self.a, "basket", "sale")
        create(self.a, "line", "basket")
        # The cascade reaches `line` through a table that is not replicated. The plan
        # refuses that for MariaDB, which does not log cascades.
        if kind is Mariadb:
            create(self.b, "basket", "sale")
        create(self.b, "line", "basket" if kind is Mariadb else None)
        self.b.sql(insert("shop", SHOPS, 1))
        self.define(f"between: [a, b], tables: [shop, sale, line{', basket' * (kind is Mariadb)}]")
        self.wait_equal(lambda: len(ids(self.a, "shop")), SHOPS)
        self.a.sql("UPDATE shop SET parent = 1 WHERE id = 0")
        self.wait_equal(lambda: self.b.value("SELECT parent FROM shop WHERE id = 0"), "1")

    def meet(self, kind, removal):
        """Returns the rows that only a has had."""
        self.cluster.kill("n1")
        if kind is not Mariadb:
            (drop_slot if kind is Postgres else drop_triggers)(self.a)
        for table, n_parents in ("sale", SHOPS), ("basket", SALES), ("line", SALES):
            self.a.sql("SET binlog_format = STATEMENT;" * (kind is Mariadb) +
                       insert(table, SALES, n_parents))
        uncaptured = ids(self.a, "sale") | ids(self.a, "line")
        self.b.sql(removal)
        self.cluster.start("n1")
        self.wait_equal(lambda: ids(self.a, "shop"), set())
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        return uncaptured

    def journaled(self):
        return {(c["table"].split(".")[-1], c["key"].split("=")[-1])
                for c in self.cluster.ctl("conflict", "list", "--all")["result"]}

    def expect_journaled(self, rows):
        self.wait_equal(lambda: len(rows - self.journaled()), 0, "rows that are not journaled")
        self.assertNotIn("_unverified", self.events())

    def cascade(self, kind):
        self.start(kind)
        self.expect_journaled(self.meet(kind, "DELETE FROM shop"))

    def test_short_cascade_sqlite(self):
        self.cascade(Sqlite)

    def test_cascade_postgres(self):
        self.cascade(Postgres)

    def test_cascade_mariadb(self):
        self.cascade(Mariadb)

    def truncate(self, node_lines, n):
        self.b, self.a, self.link = Postgres(self).database("b"), Sqlite(self, "a"), None
        self.cluster = Cluster(self, 1, node_lines)
        for db in self.a, self.b:
            create(db, "shop")
        create(self.a, "sale", "shop")
        create(self.b, "sale")
        self.b.sql(insert("shop", 1, 1))
        self.define("between: [a, b], tables: [shop, sale]")
        self.wait_equal(lambda: len(ids(self.a, "shop")), 1)
        self.a.sql("UPDATE shop SET parent = 1")
        self.wait_equal(lambda: self.b.value("SELECT parent FROM shop"), "1")
        self.cluster.kill("n1")
        drop_triggers(self.a)
        self.a.sql("DELETE FROM shop;" + insert("shop", n, 1))
        self.a.sql(insert("sale", SALES, n))
        uncaptured = ids(self.a, "shop") | ids(self.a, "sale")
        self.b.sql("TRUNCATE shop")
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.events(), "the resynchronization")
        for table in "shop", "sale":
            self.wait_equal(lambda: ids(self.a, table) ^ ids(self.b, table), set())
        return uncaptured

    def test_truncate(self):
        self.expect_journaled(self.truncate("", SALES))

    def test_truncate_beyond_the_quota_is_reported(self):
        self.truncate("limits: { state: 16MiB }\n", 30000)
        self.assertIn("truncate_unverified", self.events())
        self.assertGreater(len(self.journaled()), 10000)


class RepairJournal(CascadeStory):
    """A cut-over deletes the target's own rows, on which other tables depend."""

    def cut_over(self, kind):
        tables = "shop", "sale", "line", "visit"

        def rows():
            return [sorted(self.a.sql(f"SELECT * FROM {table}")) for table in tables]

        self.open(kind)
        for db in self.a, self.b:
            create(db, "shop")
        create(self.a, "sale", "shop")
        create(self.a, "line", "sale")
        create(self.a, "visit", "shop", "SET NULL")
        for table, n, n_parents in (("shop", SHOPS, 1), ("sale", SALES, SHOPS),
                                    ("line", SALES, SALES), ("visit", SHOPS, SHOPS)):
            self.a.sql(insert(table, n, n_parents))
        self.b.sql(insert("shop", 1, 1))
        old = rows()
        self.define("from: b, to: a, tables: [shop], mode: shadow")
        self.link.round_trips = 0
        self.define("from: b, to: a, tables: [shop], mode: live")
        self.wait_equal(lambda: len(ids(self.a, "shop")), 1)
        # The plan and the journal each follow the keys of 3,600 parents.
        self.assertLess(self.link.round_trips, 1200)
        entry, = self.cluster.ctl("reconcile", "journal")["result"]
        gone = sum(map(len, old)) - sum(map(len, rows()))
        self.assertEqual((entry["updated"], entry["deleted"]), (SHOPS - 1, gone))
        self.define("from: b, to: a, tables: [shop], mode: shadow")
        self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")
        self.assertTrue(rows() == old)

    def test_cut_over_postgres(self):
        self.cut_over(Postgres)

    def test_cut_over_mariadb(self):
        self.cut_over(Mariadb)


class RejectedDelete(CascadeStory):
    """Only the target has the tables without a key, and shop 2."""

    def start(self, kind):
        self.open(kind)
        for db in self.a, self.b:
            create(db, "shop")
        self.b.sql("INSERT INTO shop VALUES (1, 1)")
        self.a.sql("INSERT INTO shop VALUES (1, 0), (2, 0);"
                   "CREATE TABLE note (shop integer, body text,"
                   " FOREIGN KEY (shop) REFERENCES shop (id) ON DELETE CASCADE);"
                   "INSERT INTO note VALUES (2, 'once'), (2, 'twice'), (2, 'twice')")

    def notes(self):
        return sorted(body for body, in self.a.sql("SELECT body FROM note"))

    def test_removal_journals_no_children(self):
        self.start(Postgres)
        self.cluster.apply(
            f"synod: 1\nconnections: {{ a: {self.a.connection()}, b: {self.b.connection()} }}\n"
            "syncs: { s: { from: b, to: a, tables: [shop] } }\n")
        self.wait_equal(lambda: self.a.value("SELECT parent FROM shop WHERE id = 1"), "1")
        load, = self.cluster.ctl("reconcile", "journal")["result"]
        self.cluster.run("reconcile", "repair", "s", "--yes")
        self.assertNotIn("note", self.cluster.run("reconcile", "journal", str(load["id"])).stdout)
        self.cluster.ctl("reconcile", "undo", str(load["id"]), "--yes")
        self.assertEqual(self.notes(), ["once", "twice", "twice"])

    def undo_rejected(self, kind):
        self.start(kind)
        # This table has no column by which its rows can be searched.
        self.a.sql("ALTER TABLE shop ADD code varchar(9);"
                   "CREATE UNIQUE INDEX code ON shop (code); UPDATE shop SET code = id;"
                   "CREATE TABLE tag (code varchar(9),"
                   " FOREIGN KEY (code) REFERENCES shop (code) ON DELETE CASCADE);"
                   "INSERT INTO tag VALUES ('2'), ('2')")
        create(self.a, "sale", "shop", "RESTRICT")
        self.a.sql("INSERT INTO sale VALUES (1, 2)")
        for mode in "shadow", "live":
            self.define(f"from: b, to: a, tables: [shop], mode: {mode}")
        wait_until(self.cluster.dead_letters, "the rejected delete")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.a.sql("DELETE FROM note WHERE body = 'twice'; INSERT INTO note VALUES (2, 'twice')")
        for entry in self.cluster.ctl("reconcile", "journal")["result"]:
            self.cluster.ctl("reconcile", "undo", str(entry["id"]), "--yes")
        self.assertEqual(self.notes(), ["once", "twice", "twice"])
        self.assertEqual(self.a.value("SELECT count(*) FROM tag"), "2")

    def test_undo_inserts_only_missing_copies_postgres(self):
        self.undo_rejected(Postgres)

    def test_undo_inserts_only_missing_copies_mariadb(self):
        self.undo_rejected(Mariadb)

    def test_undo_inserts_only_missing_copies_sqlite(self):
        self.undo_rejected(Sqlite)


if __name__ == "__main__":
    main()
