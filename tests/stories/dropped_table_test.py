"""A target gets the last changes of a table that is dropped before capture has read them,
or a notice says that it has not."""

import os
import re
import signal

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from mirror_test import DROPS, ONE_WAY, TWO_WAY, SchemaStory, list_tables
from soak.lab.link import Link

TABLES = ("first", "second", "kept")


class DroppedTable(Story):
    def start(self, source, schema="evolve"):
        self.a, self.b, self.cluster = source, Sqlite(self, "b"), Cluster(self)
        for table in TABLES:
            for db in (self.a, self.b):
                db.sql(f"CREATE TABLE {table} (id bigint PRIMARY KEY, note text)")
            self.a.sql(f"INSERT INTO {table} VALUES (1, 'loaded'), (2, 'loaded')")
        self.cluster.apply(
            f"synod: 1\nconnections:\n  a: {self.a.connection()}\n  b: {self.b.connection()}\n"
            f"syncs:\n  s: {{ from: a, to: b, tables: all, schema: {schema} }}\n")
        for table in TABLES:
            self.expect(table, [("1", "loaded"), ("2", "loaded")])
        self.expect_replication("before")

    def expect(self, table, rows):
        wait_until(lambda: self.b.sql(f"SELECT id, note FROM {table} ORDER BY id") == rows,
                   f"the rows of {table}")

    def expect_replication(self, note):
        self.a.sql(f"UPDATE kept SET note = '{note}'")
        self.expect("kept", [("1", note), ("2", note)])

    def change_and_drop(self, table):
        self.a.sql(f"""BEGIN; UPDATE {table} SET note = 'last' WHERE id = 1;
                       DELETE FROM {table} WHERE id = 2;
                       INSERT INTO {table} (id, note) VALUES (3, 'new');
                       DROP TABLE {table}; COMMIT""")

    def is_reported(self, table):
        return any("schema_pending" in line and table in line and "no longer exists" in line
                   for line in self.cluster.logs().splitlines())

    def expect_last_changes(self, *tables):
        for table in tables:
            self.expect(table, [("1", "last"), ("3", "new")])
            wait_until(lambda name=table: self.is_reported(name), f"the drop of {table}")
        self.expect_replication("after")

    def drop_during_an_outage(self, migration="SELECT 1"):
        self.cluster.kill("n1")
        self.a.sql(migration)
        self.change_and_drop("first")
        self.change_and_drop("second")
        self.cluster.start("n1")
        self.expect_last_changes("first", "second")

    def test_short_postgres(self):
        self.start(Postgres(self).database("a"))
        self.drop_during_an_outage()

    def test_mariadb(self):
        self.start(Mariadb(self).database("a"))
        self.drop_during_an_outage()

    def test_sqlite(self):
        self.start(Sqlite(self, "a"), "follow")
        self.drop_during_an_outage()

    def test_postgres_after_other_migrations(self):
        self.start(Postgres(self).database("a"))
        self.drop_during_an_outage(
            "ALTER TABLE kept ADD x int; UPDATE kept SET x = 1; ALTER TABLE first ADD x int")

    def test_mariadb_after_other_migrations(self):
        self.start(Mariadb(self).database("a"))
        self.drop_during_an_outage(
            "ALTER TABLE kept ADD x int; UPDATE kept SET x = 1; ALTER TABLE first ADD x int")

    def test_postgres_while_another_table_is_replaced(self):
        self.start(Postgres(self).database("a"), "follow")
        self.drop_during_an_outage("""CREATE TABLE copy (LIKE kept INCLUDING ALL);
                                      INSERT INTO copy TABLE kept; DROP TABLE kept;
                                      ALTER TABLE copy RENAME TO kept""")

    def test_postgres_while_the_stream_lags(self):
        self.start(Postgres(self).database("a"))
        sender = int(self.a.value("SELECT active_pid FROM pg_replication_slots"))
        os.kill(sender, signal.SIGSTOP)
        try:
            self.change_and_drop("first")
            end = self.a.value("SELECT now()")
            # Synod writes to the WAL while it waits for the stream.
            wait_until(lambda: self.is_reported("first") or self.a.sql(
                f"SELECT 1 FROM pg_stat_activity WHERE query_start > '{end}' "
                "AND query LIKE 'select pg_logical_emit_message%'"), "the drop to be noticed")
        finally:
            os.kill(sender, signal.SIGCONT)
        self.expect_last_changes("first")

    def test_short_sqlite_while_it_is_captured(self):
        self.start(Sqlite(self, "a"), "follow")
        self.change_and_drop("first")
        self.expect_last_changes("first")

    def test_mariadb_drop_outside_the_binlog(self):
        self.start(Mariadb(self).database("a"), "follow")
        self.cluster.kill("n1")
        self.a.sql("""UPDATE first SET note = 'last';
                      UPDATE first SET id = 3, note = 'new' WHERE id = 2;
                      SET sql_log_bin = 0; DROP TABLE first; SET sql_log_bin = 1""")
        self.cluster.start("n1")
        self.expect_last_changes("first")

    def notices_after_removal(self, sync, table):
        def summary():
            return self.cluster.ctl("sync", "show", sync)["summary"]

        wait_until(lambda: not any(t["name"].endswith(table) for t in summary()["tables"]),
                   f"{table} to leave {sync}")
        return [notice["target"] for notice in summary().get("notices", [])]

    def test_postgres_after_a_lost_position(self):
        self.start(Postgres(self).database("a"))
        self.cluster.kill("n1")
        self.change_and_drop("first")
        self.wait_equal(lambda: self.a.sql("SELECT 1 FROM pg_replication_slots WHERE active"), [])
        self.a.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
        self.cluster.start("n1")
        self.assertEqual(self.notices_after_removal("s", "first"), ["b"])
        self.expect_replication("after")

    def drop_during_the_load_of_a_second_sync(self, a):
        """The first sync gets everything. The second one's table is too large to be loaded yet."""
        b, c, self.cluster = Sqlite(self, "b"), Sqlite(self, "c"), Cluster(self)
        for db in (a, b, c):
            db.sql("""CREATE TABLE kept (id bigint PRIMARY KEY);
                      CREATE TABLE first (id bigint PRIMARY KEY, note text, kept bigint,
                                          FOREIGN KEY (kept) REFERENCES kept (id))""")
        a.sql("INSERT INTO kept VALUES " + ", ".join(f"({i})" for i in range(400)))
        a.sql("""INSERT INTO first SELECT x.id * 400 + y.id, 'loaded', x.id FROM kept x, kept y;
                 DELETE FROM first WHERE id = 3""")
        text = "synod: 1\nconnections:\n" + "".join(
            f"  {db.name}: {db.connection()}\n" for db in (a, b, c))
        text += "syncs:\n  s: { from: a, to: b, tables: all, schema: evolve }\n"
        self.cluster.apply(text)
        self.wait_equal(lambda: b.value("SELECT count(*) FROM first"), "159999")
        self.cluster.apply(text + "  late: { from: a, to: c, tables: all, schema: evolve }\n")
        self.cluster.kill("n1")
        self.a = a
        self.change_and_drop("first")
        self.cluster.start("n1")
        self.wait_equal(lambda: b.sql("SELECT id, note FROM first WHERE id IN (1, 2, 3)"),
                        [("1", "last"), ("3", "new")])
        self.assertEqual(self.notices_after_removal("s", "first"), [])
        self.assertEqual(self.notices_after_removal("late", "first"), ["c"])
        self.wait_equal(lambda: c.value("SELECT count(*) FROM kept"), "400")

    def test_postgres_during_a_load(self):
        self.drop_during_the_load_of_a_second_sync(Postgres(self).database("a"))

    def test_mariadb_during_a_load(self):
        self.drop_during_the_load_of_a_second_sync(Mariadb(self).database("a"))

    def test_sqlite_during_a_load(self):
        self.drop_during_the_load_of_a_second_sync(Sqlite(self, "a"))

    def test_paused_table_comes_back(self):
        self.start(Postgres(self).database("a"), "follow")
        self.cluster.ctl("sync", "pause", "s", "--table", "public.first", "--yes")
        self.change_and_drop("first")
        wait_until(lambda: self.is_reported("first"), "the drop to be noticed")
        self.expect_replication("after")
        self.a.sql("""CREATE TABLE first (id bigint PRIMARY KEY, note text);
                      INSERT INTO first VALUES (1, 'back')""")
        self.cluster.ctl("sync", "resume", "s", "--table", "public.first", "--yes")
        self.expect("first", [("1", "back")])

    def test_paused_partition_keeps_its_backlog(self):
        a, cluster, out = Postgres(self).database("a"), Cluster(self), self.dir / "out"
        out.mkdir()
        a.sql("""CREATE TABLE t (id int PRIMARY KEY, note text) PARTITION BY LIST (id);
                 CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1);
                 CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2);
                 INSERT INTO t VALUES (1, 'loaded')""")
        cluster.apply(f"""synod: 1
connections:
  a: {a.connection(partitions="tables")}
  b: {{ type: files, path: {out}, format: ndjson, every: 1s }}
syncs:
  s: {{ from: a, to: b, tables: all }}
""")

        def is_written(note):
            return any(note in path.read_text() for path in out.rglob("*.ndjson"))

        wait_until(lambda: is_written("loaded"), "the load")
        cluster.ctl("sync", "pause", "s", "--table", "public.t1", "--yes")
        # The pause restarts capture. A drop during that start is reported as a gap.
        a.sql("INSERT INTO t VALUES (2, 'restarted')")
        wait_until(lambda: is_written("restarted"), "capture to restart")
        a.sql("UPDATE t1 SET note = 'held'; DROP TABLE t1")
        wait_until(lambda: "tables_left_out" in cluster.logs(), "the drop to be noticed")
        cluster.ctl("sync", "resume", "s", "--table", "public.t1", "--yes")
        wait_until(lambda: is_written("held"), "the backlog")
        wait_until(lambda: "public.t1" not in cluster.run("sync", "show", "s").stdout,
                   "t1 to leave the sync")
        self.assertEqual(cluster.ctl("sync", "show", "s")["summary"].get("notices", []), [])


class ReadLink(Link):
    """Runs a migration just before the first request that reads the rows of the table `late`."""

    def __init__(self, sandbox, db):
        self.db, self.migration = db, None
        self.undo = None  # If set, it runs when the capture reconnects, and the migration is repeated.
        self.repeated = None
        super().__init__(sandbox, db.server.port)

    def intercept(self, data, source, target):
        if self.migration and re.search(rb"(?is)from \S*late\b.* order by ", data):
            migration, self.migration = self.migration, None
            self.db.sql(migration)
            self.repeated = self.undo and migration
        elif self.repeated and b"current_setting('wal_level')" in data:
            self.db.sql(self.undo)
            self.migration, self.repeated, self.undo = self.repeated, None, None
        return data


class DroppedInMirror(SchemaStory):
    def start_linked(self, shape, *servers):
        self.open(*servers)
        self.link, self.cluster = ReadLink(self.sandbox, self.a), Cluster(self)
        text = self.define(shape)
        if "between" in shape:
            self.set_up(self.a, text)
        self.cluster.apply(text.replace(self.a.connection(), self.a.connection(port=self.link.port)))
        self.expect_equal()

    def create_late(self):
        self.a.sql("""CREATE TABLE late (id int PRIMARY KEY, n int NOT NULL, book_id bigint,
                                         FOREIGN KEY (book_id) REFERENCES book (id));
                      INSERT INTO late VALUES (1, 1, 1)""")

    def migrate_during_load(self, migration):
        self.link.migration = migration
        self.create_late()
        wait_until(lambda: "schema_pending" in self.cluster.logs() or "renamed" in self.cluster.logs(),
                   "the migration to be noticed")
        self.assertIsNone(self.link.migration)

    def expect_drop(self):
        self.wait_equal(lambda: list_tables(self.b), ["author"])
        self.expect_equal("the drops")
        self.expect_no_person()

    def approve_drop(self):
        # An approval is refused if it overlaps this revision.
        wait_until(lambda: "tables_left_out" in self.cluster.logs(), "late to be excluded")
        self.assertIn("late", list_tables(self.b))
        self.cluster.ctl("schema", "approve", self.pending()[0]["id"], "--yes")
        self.expect_equal("the approval")
        self.expect_no_person()

    def drop_during_load(self, shape, *servers):
        self.start_linked(shape + DROPS, *servers)
        self.migrate_during_load("DROP TABLE late, book")
        self.expect_drop()

    def test_load_two_way(self):
        self.drop_during_load(TWO_WAY, Postgres(self))

    def test_load_two_way_in_mariadb(self):
        self.drop_during_load(TWO_WAY, Mariadb(self), Mariadb(self))

    def test_load_one_way(self):
        self.drop_during_load(ONE_WAY, Postgres(self))

    def test_resynchronization_two_way(self):
        self.start_linked(TWO_WAY + DROPS, Postgres(self))
        self.create_late()
        self.expect_equal()
        self.link.migration = "DROP TABLE late, book"
        publication = self.a.value("SELECT pubname FROM pg_publication")
        self.a.sql(f"ALTER PUBLICATION {publication} DROP TABLE late")
        self.expect_drop()

    def test_rename_during_a_load_is_no_drop(self):
        self.start_linked(TWO_WAY + DROPS, Postgres(self))
        self.migrate_during_load("ALTER TABLE late RENAME TO later")
        self.expect_equal("the rename")
        self.expect_no_person()
        self.assertNotIn("step=drop", self.cluster.logs())

    def test_second_rename_during_a_load_is_no_drop(self):
        self.start_linked(TWO_WAY + DROPS, Postgres(self))
        self.link.undo = "ALTER TABLE later RENAME TO late"
        self.migrate_during_load("ALTER TABLE late RENAME TO later")
        self.assertIsNone(self.link.undo)
        self.expect_equal("the rename")
        self.expect_no_person()
        self.assertNotIn("step=drop", self.cluster.logs())
        self.assertNotIn("schema_pending", self.cluster.logs())

    def test_drop_during_a_load_waits_for_approval(self):
        self.start_linked(TWO_WAY, Postgres(self))
        self.migrate_during_load("DROP TABLE late")
        self.approve_drop()

    def test_new_table_without_columns(self):
        """That is how a table looks if it is dropped between two queries of the catalog."""
        self.start_linked(ONE_WAY + DROPS, Postgres(self))
        self.b.sql("CREATE TABLE late (id int)")
        self.a.sql("CREATE TABLE late ()")
        wait_until(lambda: "no column to replicate" in self.cluster.logs(), "late to be excluded")

    def test_stopped_table_waits_for_approval(self):
        """No capture can say whether it was renamed, and b may have rows that a lacks."""
        self.start_linked(TWO_WAY + DROPS, Postgres(self))
        self.create_late()
        self.expect_equal()
        self.b.sql("CREATE VIEW prevents_rebuild AS TABLE late")
        self.a.sql("ALTER TABLE late ALTER id TYPE text; INSERT INTO late VALUES ('y', 2)")
        wait_until(lambda: "schema_pending" in self.cluster.logs(), "late to stop")
        self.a.sql("DROP TABLE late")
        self.b.sql("DROP VIEW prevents_rebuild")
        self.approve_drop()

    def test_last_changes_cannot_be_captured(self):
        self.start_linked(TWO_WAY + DROPS, Postgres(self))
        self.create_late()
        self.expect_equal()
        self.cluster.kill("n1")
        self.a.sql("""ALTER TABLE late DROP id, ADD id text NOT NULL DEFAULT 'x' PRIMARY KEY;
                      INSERT INTO late (id, n) VALUES ('y', 2); DROP TABLE late, book""")
        self.cluster.start("n1")
        self.expect_drop()


if __name__ == "__main__":
    main()
