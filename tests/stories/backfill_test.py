"""Sides get a column at different times, while applications keep writing."""

import json
from types import SimpleNamespace

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from lost_position_test import purge_binlog

TABLE = "CREATE TABLE item (id bigint PRIMARY KEY, visits bigint{})"
COUNTERS = ", conflicts: { fields: { visits: { merge: add-deltas } } }"
N_ROWS = 60


def wait_captured(side):
    lsn = side.value("SELECT pg_current_wal_lsn()")
    wait_until(lambda: side.sql("SELECT 1 FROM pg_replication_slots WHERE database = "
                                f"current_database() AND confirmed_flush_lsn >= '{lsn}'"),
               "the capture")


class Backfill(Story):
    def setUp(self):
        super().setUp()
        self.server = Postgres(self)
        self.sides = []
        self.visits = dict.fromkeys(range(1, N_ROWS + 1), 0)

    def add(self, side, columns=""):
        side.sql(TABLE.format(columns))
        self.sides.append(side)
        return side

    def add_postgres(self, name, columns=""):
        side = self.add(self.server.database(name), columns)
        side.sql("ALTER TABLE item REPLICA IDENTITY FULL")
        return side

    def add_three(self, columns=""):
        return (self.add_postgres("a", columns), self.add(Mariadb(self).database("b"), columns),
                self.add(Sqlite(self, "c"), columns))

    def define(self, shape, table="item"):
        self.cluster.apply(
            "synod: 1\nconnections:\n" +
            "".join(f"  {side.name}: {side.connection()}\n" for side in self.sides) +
            f"syncs:\n  s: {{ {shape}, tables: [{table}] }}\n", wait=False)

    def start(self, shape, table="item"):
        self.sides[0].sql("INSERT INTO item (id, visits) VALUES " +
                          ", ".join(f"({key}, 0)" for key in self.visits))
        self.cluster = Cluster(self)
        self.define(shape, table)
        self.expect("visits", self.visits)
        self.cluster.wait_running()
        self.wait_equal(lambda: self.table()["state"], "followed")

    def table(self):
        return self.cluster.ctl("sync", "show", "s")["summary"]["tables"][0]

    def visit(self):
        """Each side updates some rows, without mentioning a new column."""
        for side in self.sides:
            keys = self.random.sample(range(1, N_ROWS + 1), 3)
            side.sql(f"UPDATE item SET visits = visits + 1 WHERE id IN {tuple(keys)}")
            for key in keys:
                self.visits[key] += 1

    def read(self, side, column):
        return {int(key): str(value) for key, value in side.sql(f"SELECT id, {column} FROM item")}

    def expect(self, column, values, *sides, meanwhile=lambda: None):
        expected = {key: str(value) for key, value in values.items()}

        def find_differences(side):
            meanwhile()
            return sorted(self.read(side, column).items() ^ expected.items())[:10]

        for side in sides or self.sides:
            self.wait_equal(lambda: find_differences(side), [], f"{column} on {side.name}")

    def finish(self):
        self.expect("visits", self.visits)
        self.wait_equal(lambda: self.table()["state"], "followed")
        self.wait_equal(self.cluster.dead_letters, [])
        self.cluster.ctl("reconcile", "run", "s")
        self.assertNotRegex(self.cluster.logs(), "gap_healed|copy_mended")

    def test_short_three_databases_migrate_under_writers(self):
        order = self.random.sample(self.add_three(), 3)
        self.start("between: [a, b, c]" + COUNTERS)
        scores = {key: key + 100 for key in self.visits}
        for nth, side in enumerate(order, 1):
            side.sql("ALTER TABLE item ADD COLUMN score bigint DEFAULT 5")
            side.sql("UPDATE item SET score = id + 100" if nth == 1 else
                     f"UPDATE item SET score = 0 WHERE id = {nth}")
            scores.update({nth: 0} if nth > 1 else {})
            self.expect("score", scores, *order[:nth], meanwhile=self.visit)
            order[2].sql(f"INSERT INTO item (id, visits) VALUES ({-nth}, 0)")
            self.visits[-nth], scores[-nth] = 0, 5
            self.finish()
        self.expect("score", scores)
        self.assertNotIn("bulk update", self.cluster.run("status").stdout)

    def test_short_a_late_fill_that_replaces_a_value_is_reported(self):
        a, b, c = map(self.add_postgres, "abc")
        self.start("between: [a, b, c]")
        migration = ("BEGIN; ALTER TABLE item ADD score bigint; "
                     "UPDATE item SET score = 0 WHERE score IS NULL; COMMIT")
        scores = dict.fromkeys(self.visits, 0)
        for side in a, b:
            side.sql(migration)
        wait_until(lambda: "score" in str(self.table()["fields"]), "the field")
        self.finish()
        b.sql("UPDATE item SET score = 987654321 WHERE id = 1")
        self.expect("score", scores | {1: 987654321}, a)
        self.finish()
        self.assertNotIn("bulk update", self.cluster.run("status").stdout)
        c.sql(migration)
        wait_until(lambda: "bulk update of the new column score on c"
                   in self.cluster.run("status").stdout, "the notice")
        self.assertIn("987654321", self.cluster.run("conflict", "export").stdout)

    def test_short_the_tables_of_a_migration_share_a_revision(self):
        a, b = map(self.add_postgres, "ab")
        tables = [f"t{i}" for i in range(6)]

        def migrate(side, sql):
            side.sql(f"BEGIN; {'; '.join(map(sql.format, tables))}; COMMIT")

        def count_revisions():
            return len(self.cluster.run("config", "history", "-o", "name").stdout.split())

        for side in a, b:
            migrate(side, "CREATE TABLE {} (id int PRIMARY KEY)")
        self.start("from: a, to: b", ", ".join(["item", *tables]))
        migrate(a, "ALTER TABLE {0} ADD c int; INSERT INTO {0} VALUES (1, 1)")
        rows = " UNION ALL ".join(map("TABLE {}".format, tables))
        self.wait_equal(lambda: b.sql(rows), [("1",)] * 6)
        before = count_revisions()
        migrate(b, "ALTER TABLE {} ADD c int")
        self.wait_equal(lambda: b.sql(rows), [("1", "1")] * 6)
        self.assertIn(count_revisions() - before, (1, 2))

    def test_short_excluded_column_is_merged(self):
        a, b, c = self.add_three(", score bigint")
        self.start("between: [a, b, c]" + COUNTERS, "{ table: item, except: [score] }")
        c.sql("UPDATE item SET score = 3 WHERE id > 2")
        b.sql("UPDATE item SET score = 2 WHERE id <= 2")
        a.sql("UPDATE item SET score = 1 WHERE id = 1")
        self.cluster.ctl("sync", "pause", "s", "--yes")
        self.define("between: [a, b, c]" + COUNTERS)
        self.visit()
        wait_until(lambda: "backfilling" in str(self.table()["progress"]), "the progress")
        self.cluster.ctl("sync", "resume", "s")
        self.expect("score", {key: min(key, 3) for key in self.visits}, meanwhile=self.visit)
        self.finish()
        [conflict] = (json.loads(line) for line in
                      self.cluster.run("conflict", "export").stdout.splitlines()
                      if "before it was replicated" in line)
        self.cluster.ctl("conflict", "undo", str(conflict["id"]), "--yes")
        self.expect("score", {key: 2 if key <= 2 else 3 for key in self.visits})
        self.expect("visits", self.visits)

    def test_value_that_is_overwritten_before_it_is_read_is_journaled(self):
        sides = self.add_three(", score bigint")
        self.start("between: [a, b, c]", "{ table: item, except: [score] }")
        for key, side in enumerate(sides, 1):
            side.sql(f"UPDATE item SET score = 987654320 + id WHERE id = {key}")
        sides[0].sql("UPDATE item SET visits = 1 WHERE id = 9")
        self.visits[9] = 1
        self.finish()
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        self.define("between: [a, b, c]")
        wait_until(lambda: "score" in str(self.table()["fields"]), "the field")
        sides[0].sql("UPDATE item SET score = 1 WHERE id > 1")
        sides[1].sql("UPDATE item SET score = 1 WHERE id = 1")
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.finish()
        journal = self.cluster.run("conflict", "export").stdout
        for key in 1, 2, 3:
            self.assertIn(str(987654320 + key), journal)
        self.assertEqual(len(journal.splitlines()), 3)

    def test_value_that_is_overwritten_after_a_key_change_is_journaled(self):
        a, b, c = self.add_three(", score bigint")
        self.start("between: [a, b, c]", "{ table: item, except: [score] }")
        for key, side in enumerate(self.sides, 1):
            side.sql(f"UPDATE item SET score = 987654320 + id WHERE id = {key}")
        a.sql("UPDATE item SET visits = 1 WHERE id = 9")
        self.visits[9] = 1
        self.finish()
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        self.define("between: [a, b, c]")
        wait_until(lambda: "score" in str(self.table()["fields"]), "the field")
        for side, keys in (a, (2, 3, 4)), (b, (1, 5)), (c, (6,)):
            side.sql(f"BEGIN; UPDATE item SET id = -id WHERE id IN {(0, *keys)}; "
                     "UPDATE item SET id = 100 - id WHERE id < 0; "
                     f"UPDATE item SET score = 1 WHERE id - 100 IN {(0, *keys)}; COMMIT")
            for key in keys:
                self.visits[key + 100] = self.visits.pop(key)
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.finish()
        self.expect("coalesce(score, 0)", {key: int(key > 100) for key in self.visits})
        journal = self.cluster.run("conflict", "export").stdout
        for key in 1, 2, 3:
            self.assertIn(str(987654320 + key), journal)
        self.assertEqual(len(journal.splitlines()), 3)
        self.assertNotIn("may have been replaced", self.cluster.run("status").stdout)

    def start_with_unread_score(self, shape="between: [a, b]"):
        """Only b has a score in row 2, and the column is not replicated yet."""
        a, b = (self.add_postgres(name, ", score bigint") for name in "ab")
        self.start(shape, "{ table: item, except: [score] }")
        b.sql("UPDATE item SET score = 987654322 WHERE id = 2")
        a.sql("UPDATE item SET visits = 1 WHERE id = 9")
        self.visits[9] = 1
        self.finish()
        return a, b

    def move_and_write_score(self, a, between=""):
        """Row 2 gets another key and then a score, before the backfill can read it."""
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        self.define("between: [a, b]")
        wait_until(lambda: "score" in str(self.table()["fields"]), "the field")
        a.sql(f"BEGIN; UPDATE item SET id = 102 WHERE id = 2; {between}"
              "UPDATE item SET score = 1 WHERE id = 102; COMMIT")
        wait_captured(a)
        self.visits[102] = self.visits.pop(2)
        self.cluster.ctl("sync", "resume", "s", "--table", "item")

    def expect_journaled_score(self):
        self.finish()
        self.expect("coalesce(score, 0)", {key: int(key == 102) for key in self.visits})
        self.assertIn("987654322", self.cluster.run("conflict", "export").stdout)
        self.assertNotIn("may have been replaced", self.cluster.run("status").stdout)

    def test_key_change_and_write_in_different_pieces_of_a_large_transaction(self):
        a, _ = self.start_with_unread_score()
        self.move_and_write_score(
            a, "INSERT INTO item (id, visits) SELECT generate_series(1000, 12999), 0; ")
        self.visits |= dict.fromkeys(range(1000, 13000), 0)
        self.expect_journaled_score()

    def test_key_change_and_write_in_a_replay(self):
        a, b = self.start_with_unread_score()
        b.sql("ALTER TABLE item ADD CONSTRAINT small CHECK (visits < 9)")
        a.sql("UPDATE item SET visits = 9 WHERE id = 2")
        self.visits[2] = 9
        wait_until(self.cluster.dead_letters, "the dead letter")
        self.move_and_write_score(a)
        wait_until(lambda: "id=102" in str(self.cluster.dead_letters()), "the new key")
        b.sql("ALTER TABLE item DROP CONSTRAINT small")
        self.expect("visits", self.visits, meanwhile=self.replay)
        self.expect_journaled_score()

    def write_old_column_during_an_outage(self):
        """Returns the MariaDB side. Its binlog has only whole seconds."""
        _, b = (self.add_postgres(name, ", score bigint") for name in "ab")
        c = self.add(Mariadb(self).database("c"), ", score bigint")
        self.start("between: [a, b, c]")
        self.cluster.kill("n1")
        b.sql("UPDATE item SET score = -1 WHERE id < 9")
        return c

    def add_column_again(self):
        for side in self.sides:
            side.sql("ALTER TABLE item DROP COLUMN score")
        for key, side in enumerate(self.sides, 1):
            side.sql("ALTER TABLE item ADD COLUMN score bigint")
            side.sql(f"UPDATE item SET score = id, visits = 1 WHERE id = {key}")
            self.visits[key] = 1

    def test_column_is_dropped_and_added_during_an_outage(self):
        c = self.write_old_column_during_an_outage()
        # Within one second, last-write-wins cannot tell that c wrote after b.
        second = c.value("SELECT UNIX_TIMESTAMP()")
        wait_until(lambda: c.value("SELECT UNIX_TIMESTAMP()") != second, "the next second")
        self.add_column_again()
        self.cluster.start("n1")
        self.expect("greatest(coalesce(score, 0), 0)",
                    {key: key * (key <= 3) for key in self.visits})
        self.finish()

    def test_write_that_loses_to_the_dropped_column_is_journaled(self):
        c = self.write_old_column_during_an_outage()
        c.sql("SET timestamp = UNIX_TIMESTAMP() - 3600")
        self.add_column_again()
        self.cluster.start("n1")
        self.wait_equal(lambda: [self.read(side, "score")[3] for side in self.sides], ["-1"] * 3)
        self.finish()
        journal = map(json.loads, self.cluster.run("conflict", "export").stdout.splitlines())
        [conflict] = (entry for entry in journal
                      if (entry["key"], entry["kind"]) == ("id=3", "update_update"))
        self.assertEqual({conflict[version]["row"]["score"] for version in "ab"}, {"-1", "3"})

    def test_a_lost_position_hides_the_added_column(self):
        a, b = self.add(Mariadb(self).database("a")), self.add_postgres("b")
        self.start("between: [a, b]")
        self.cluster.kill("n1")
        for side in a, b:
            side.sql("ALTER TABLE item ADD COLUMN score bigint DEFAULT 7")
        a.sql("UPDATE item SET score = 1 WHERE id = 1; UPDATE item SET visits = 1 WHERE id = 3")
        b.sql("UPDATE item SET score = id WHERE id IN (2, 3)")
        self.visits[3] = 1
        purge_binlog(a)
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.cluster.run("events").stdout, "the end of the gap")
        self.wait_equal(lambda: self.table()["state"], "followed")
        self.expect("visits", self.visits)
        self.expect("score", {key: key if key <= 3 else 7 for key in self.visits})

    def test_a_dead_letter_keeps_the_backfill_open(self):
        a = self.add_postgres("a", ", score bigint")
        b = self.add_postgres("b", ", score bigint CONSTRAINT low CHECK (score < 60)")
        self.start("between: [a, b]", "{ table: item, except: [score] }")
        a.sql("UPDATE item SET score = id")
        self.define("between: [a, b]")
        self.expect("coalesce(score, 0)", {key: key % N_ROWS for key in self.visits}, b)
        self.wait_equal(lambda: str(self.table()["progress"]).count("60 of 60 rows"), 2)
        b.sql("ALTER TABLE item DROP CONSTRAINT low")
        self.cluster.run("dlq", "replay", "--all", "--yes")
        self.expect("score", {key: key for key in self.visits})
        self.finish()

    def hold_backfill(self, a, b):
        """a gets the column, and its backfill is decided but waits for a lock."""
        self.cluster.ctl("sync", "pause", "s", "--yes")
        a.sql("ALTER TABLE item ADD COLUMN score bigint; UPDATE item SET visits = 2 WHERE id = 2")
        wait_until(lambda: self.cluster.run("events").stdout.count("schema_evolved") > 1,
                   "the second migration")
        a.sql("BEGIN; LOCK TABLE item IN EXCLUSIVE MODE")
        self.cluster.ctl("sync", "resume", "s")
        wait_until(lambda: b.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), "the backfill")

    def hide_write(self, a, b, write):
        """a writes and loses its slot before the held backfill is written."""
        self.cluster.kill("n1")
        b.sql("SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted")
        a.sql(f"{write}; COMMIT")
        wait_until(lambda: a.sql(
            "SELECT pg_drop_replication_slot(slot_name), 1 FROM pg_replication_slots"
            " WHERE NOT active AND database = current_database()"), "the slot")
        self.cluster.start("n1")
        wait_until(lambda: "gap_healed" in self.cluster.run("events").stdout, "the end of the gap")
        self.wait_equal(lambda: self.table()["state"], "followed")

    def test_a_lost_position_hides_a_write_to_the_added_column(self):
        a, b = (self.add_postgres(name) for name in "ab")
        self.start("between: [a, b]")
        b.sql("ALTER TABLE item ADD COLUMN score bigint; UPDATE item SET score = id, visits = 1")
        self.expect("visits", dict.fromkeys(self.visits, 1))
        self.hold_backfill(a, b)
        self.hide_write(a, b, "UPDATE item SET score = 987654 WHERE id = 1")
        self.expect("score", {key: key for key in self.visits})
        self.assertIn("987654", self.cluster.run("conflict", "export").stdout)

    def test_a_backfilled_value_does_not_hide_a_write_to_another_column(self):
        a, b = (self.add_postgres(name) for name in "ab")
        self.start("between: [a, b]")
        b.sql("ALTER TABLE item ADD COLUMN score bigint; UPDATE item SET score = id, visits = 1")
        self.visits = dict.fromkeys(self.visits, 1)
        self.expect("visits", self.visits)
        self.hold_backfill(a, b)
        # These changes are then written in one group with the backfilled values.
        b.sql("UPDATE item SET visits = 3 WHERE id IN (3, 4)")
        wait_captured(b)
        self.hide_write(a, b, "UPDATE item SET visits = 987654 WHERE id = 3")
        self.expect("score", {key: key for key in self.visits})
        self.expect("visits", self.visits | {2: 2, 3: 3, 4: 3})
        [conflict] = self.cluster.run("conflict", "export").stdout.splitlines()
        self.assertIn("987654", conflict)

    def apply_migration_in_one_group(self, options, then="SELECT 1"):
        """After a gap, a gets b's updates from before and after the migration at once."""
        a, b = (self.add_postgres(name, ", qty bigint DEFAULT 0") for name in "ab")
        self.start("between: [a, b]" + options)
        a.sql("ALTER TABLE item ADD COLUMN score bigint; UPDATE item SET score = 9")
        wait_captured(a)
        a.sql("BEGIN; LOCK TABLE item IN EXCLUSIVE MODE")
        b.sql("UPDATE item SET qty = 1, visits = visits + 1")
        wait_captured(b)
        b.sql("ALTER TABLE item ADD COLUMN score bigint; UPDATE item SET score = 8")
        wait_captured(b)
        b.sql(then)
        wait_captured(b)
        self.hide_write(a, b, "UPDATE item SET score = 987654 WHERE id = 1")
        self.cluster.ctl("reconcile", "run", "s")
        for column in "qty", "visits":
            self.expect(column, dict.fromkeys(self.visits, 1))
        self.assertIn("987654", self.cluster.run("conflict", "export").stdout)
        scores = self.read(a, "score")
        self.expect("score", scores, b)
        self.assertIn(scores.pop(1), {"8", "987654"})
        self.assertLessEqual(set(scores.values()), {"8", "9"})

    def test_short_a_gap_does_not_undo_updates_from_before_the_migration(self):
        self.apply_migration_in_one_group(COUNTERS)

    def test_a_preferred_side_keeps_updates_from_before_the_migration(self):
        self.apply_migration_in_one_group(", conflicts: { default: { prefer: a } }")

    def test_a_restored_row_keeps_updates_from_before_the_migration(self):
        self.apply_migration_in_one_group(", conflicts: { delete_vs_update: update-wins }",
                                          then="DELETE FROM item WHERE id = 1")

    def test_a_reinserted_row_keeps_updates_from_before_the_migration(self):
        self.apply_migration_in_one_group("", then=(
            "DELETE FROM item WHERE id = 1; "
            "INSERT INTO item (id, visits, qty, score) VALUES (1, 1, 1, 8)"))

    def test_new_column_is_renamed_before_another_side_has_it(self):
        a, b = (self.add_postgres(name) for name in "ab")
        self.start("between: [a, b]")
        a.sql("ALTER TABLE item ADD score bigint; UPDATE item SET score = id")
        wait_until(lambda: "score" in self.cluster.run("status").stdout, "the column")
        a.sql("ALTER TABLE item RENAME score TO points; UPDATE item SET points = -id")
        wait_until(lambda: "points" in self.cluster.run("status").stdout, "its new name")
        b.sql("ALTER TABLE item ADD score bigint; UPDATE item SET visits = 0 WHERE id = 1")
        self.expect("score", {key: -key for key in self.visits}, b)
        self.define("between: [a, b]")
        b.sql("UPDATE item SET score = id")
        self.expect("points", {key: key for key in self.visits}, a)
        self.finish()

    def test_other_columns_stay_in_mariadb_and_in_files(self):
        stamp = "2020-01-01 00:00:00"
        a = self.add_postgres("a", f", seen timestamp(0) DEFAULT '{stamp}'")
        b = self.add(Mariadb(self).database("b"), ", seen datetime ON UPDATE CURRENT_TIMESTAMP")
        self.start("from: a, to: b")
        a.sql("ALTER TABLE item ADD score bigint; UPDATE item SET score = id")
        wait_until(lambda: "score" in self.cluster.run("status").stdout, "the column")
        b.sql("ALTER TABLE item ADD score bigint")
        self.expect("score", {key: key for key in self.visits})
        self.expect("seen", dict.fromkeys(self.visits, stamp))

        lake = self.dir / "lake"
        lake.mkdir()
        self.sides.append(SimpleNamespace(name="f", connection=lambda: json.dumps(
            {"type": "files", "path": str(lake), "format": "ndjson", "every": "1s"})))

        def records():
            return [json.loads(line) for path in lake.glob("*item/**/*.ndjson")
                    for line in path.read_text().splitlines()]

        self.define("from: a, to: [b, f]")
        self.wait_equal(lambda: len(records()), N_ROWS)
        a.sql("ALTER TABLE item ADD rank int DEFAULT 7; UPDATE item SET visits = 0 WHERE id = 1")
        self.wait_equal(lambda: {r.get("score") for r in records() if r.get("rank") == 7},
                        set(self.visits))

    def replay(self):
        self.cluster.run("dlq", "replay", "--all", "--yes")

    def test_short_rejected_key_changes_keep_absent_values(self):
        a, b = (self.add_postgres(name) for name in "ab")
        self.start("between: [a, b]")
        b.sql("ALTER TABLE item ADD score bigint DEFAULT 0; UPDATE item SET score = id;"
              "ALTER TABLE item ADD CONSTRAINT small CHECK (id < 100 AND visits < 9);"
              "UPDATE item SET visits = 1 WHERE id = 9")
        self.visits[9] = 1
        self.expect("visits", self.visits)
        a.sql("UPDATE item SET id = 100 WHERE id = 1; UPDATE item SET id = 1 WHERE id = 2;"
              "UPDATE item SET id = 2 WHERE id = 100; UPDATE item SET visits = 9 WHERE id = 3")
        wait_until(lambda: len(self.cluster.dead_letters()) >= 2, "dead letters")
        a.sql("DELETE FROM item WHERE id = 3; INSERT INTO item VALUES (3, 0)")
        b.sql("ALTER TABLE item DROP CONSTRAINT small")
        self.expect("score", {key: key for key in self.visits} | {1: 2, 2: 1, 3: 0}, b,
                    meanwhile=self.replay)
        self.expect("visits", self.visits)

    def test_short_rejected_key_change_without_its_toast_value(self):
        a, b = (self.add(self.server.database(name), ", body text") for name in "ab")
        a.sql("ALTER TABLE item ALTER body SET STORAGE EXTERNAL")
        b.sql("ALTER TABLE item ADD CONSTRAINT small CHECK (id < 100 AND visits < 9)")
        self.start("from: a, to: b")
        a.sql("UPDATE item SET body = repeat('x', 9000 + id::int) WHERE id <= 3")
        a.sql("UPDATE item SET id = 100 WHERE id = 1; UPDATE item SET id = 1 WHERE id = 2;"
              "UPDATE item SET id = 99, visits = 9 WHERE id = 3;"
              "INSERT INTO item VALUES (3, 0, 'new')")
        wait_until(self.cluster.dead_letters, "a dead letter")
        b.sql("ALTER TABLE item DROP CONSTRAINT small")
        lengths = dict.fromkeys(range(4, N_ROWS + 1), 0) | {100: 9001, 1: 9002, 99: 9003, 3: 3}
        self.expect("coalesce(length(body), 0)", lengths, meanwhile=self.replay)

    def test_short_key_change_onto_a_dead_letter_during_a_refill(self):
        a, b = (self.add(self.server.database(name), ", body text") for name in "ab")
        a.sql("ALTER TABLE item ALTER body SET STORAGE EXTERNAL")
        b.sql("ALTER TABLE item ADD CONSTRAINT small CHECK (visits < 9)")
        self.start("from: a, to: b, refill: { tables: all, pause: 100ms }")
        a.sql("BEGIN; TRUNCATE item; INSERT INTO item SELECT g, 0, repeat('x', 9000 + g) "
              "FROM generate_series(1, 40) g; UPDATE item SET id = 59 WHERE id = 1;"
              "INSERT INTO item VALUES (60, 9); DELETE FROM item WHERE id = 60;"
              "UPDATE item SET id = 60 WHERE id = 2; COMMIT")
        self.wait_equal(lambda: self.read(b, "length(body)").get(59), "9001")
        self.expect("length(body)", self.read(a, "length(body)"), b, meanwhile=self.replay)

    def test_large_values(self):
        a, b = (self.add_postgres(name, ", body text") for name in "ab")
        self.start("between: [a, b]", "{ table: item, except: [body] }")
        for key, side in enumerate((a, b), 1):
            side.sql(f"UPDATE item SET body = repeat(md5('{key}'), 70000) WHERE id = {key}")
        self.define("between: [a, b]")
        self.expect("coalesce(length(body), 0)",
                    {key: 32 * 70000 * (key <= 2) for key in self.visits})
        self.finish()

    def test_source_drops_a_column_of_a_table_without_a_key(self):
        a, b, c = self.add_three()
        for side in self.sides:
            side.sql("CREATE TABLE bag (n bigint, extra bigint DEFAULT 9, m bigint)")
        a.sql("ALTER TABLE bag REPLICA IDENTITY FULL; INSERT INTO bag VALUES (1, 1, 1), (2, 2, 2)")
        self.start("from: a, to: [b, c]", "item, bag")
        self.wait_equal(lambda: len(c.sql("SELECT n FROM bag")), 2)
        a.sql("ALTER TABLE bag DROP extra; DELETE FROM bag WHERE n = 1;"
              "INSERT INTO bag VALUES (3, 3)")
        for side in b, c:
            self.wait_equal(lambda: [tuple(map(int, row)) for row in side.sql(
                "SELECT * FROM bag ORDER BY n")], [(2, 2, 2), (3, 9, 3)])

    def test_not_null_column_whose_default_was_dropped(self):
        a, b, c = self.add_three()
        self.start("between: [a, b, c]" + COUNTERS)
        for side in b, a:
            side.sql("ALTER TABLE item ADD COLUMN score bigint NOT NULL DEFAULT 5;"
                     "ALTER TABLE item ALTER COLUMN score DROP DEFAULT")
            wait_until(lambda: "score" in self.cluster.run("status").stdout + str(self.table()))
            self.visit()
            self.expect("visits", self.visits)
        a.sql("UPDATE item SET score = id")
        scores = {key: key for key in self.visits}
        self.expect("score", scores, a, b)
        c.sql("UPDATE item SET visits = 1; INSERT INTO item VALUES (0, 1)")
        self.visits = dict.fromkeys(range(N_ROWS + 1), 1)
        self.expect("visits", self.visits)
        c.sql("ALTER TABLE item ADD COLUMN score bigint NOT NULL DEFAULT 5")
        self.expect("score", {0: 5, **scores}, meanwhile=self.visit)
        self.finish()

    def test_different_defaults_end_equal(self):
        a, b, c = (self.add_postgres(name) for name in "abc")
        self.start("between: [a, b, c]")
        for side in a, b:
            side.sql("ALTER TABLE item ADD COLUMN token uuid;"
                     "ALTER TABLE item ALTER token SET DEFAULT gen_random_uuid();"
                     "UPDATE item SET visits = 0 WHERE id = 1")
        wait_until(lambda: "token" in str(self.table()["fields"]), "the field")
        self.finish()
        c.sql("INSERT INTO item VALUES (0, 0)")
        self.visits[0] = 0
        self.expect("visits", self.visits)
        wait_until(lambda: self.read(a, "token") == self.read(b, "token"), "equal tokens")

    def test_short_replica_gets_only_the_column(self):
        a, b, c = self.add_three(", score bigint")
        self.start("from: a, to: [b, c]", "{ table: item, except: [score] }")
        a.sql("UPDATE item SET score = id; INSERT INTO item VALUES (0, 0, 0)")
        self.visits[0] = 0
        self.expect("visits", self.visits)
        b.sql("UPDATE item SET score = 77, visits = 9 WHERE id = 1; DELETE FROM item WHERE id = 2")
        self.define("from: a, to: [b, c]")
        self.expect("score", {key: key for key in self.visits}, c)
        self.expect("score", {key: key for key in self.visits if key != 2}, b)
        self.assertEqual(self.read(b, "visits")[1], "9")
        [entry] = self.cluster.ctl("reconcile", "journal")["result"]
        [row] = self.cluster.ctl("reconcile", "journal", str(entry["id"]))["result"]
        self.assertIn("77", str(row))

    def test_continues_under_a_new_key(self):
        a, b = (self.add_postgres(name, ", score bigint, zone bigint NOT NULL DEFAULT 1")
                for name in "ab")
        a.sql("ALTER TABLE item REPLICA IDENTITY DEFAULT")
        self.start("from: a, to: b", "{ table: item, except: [score] }")
        a.sql("UPDATE item SET score = id")
        self.cluster.ctl("sync", "pause", "s", "--table", "item", "--yes")
        self.define("from: a, to: b")
        for side in b, a:
            side.sql("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (id, zone)")
        a.sql("UPDATE item SET visits = 0 WHERE id = 1")
        wait_until(lambda: "zone int64 key" in str(self.table()["fields"]), "the new key")
        self.cluster.ctl("sync", "resume", "s", "--table", "item")
        self.expect("score", {key: key for key in self.visits})

    def test_quality_rules_apply(self):
        a, b = (self.add_postgres(name, ", score bigint") for name in "ab")
        self.start("from: a, to: b", "{ table: item, except: [score] }")
        a.sql("UPDATE item SET score = id, visits = id % 2")
        self.expect("visits", {key: key % 2 for key in self.visits})
        self.define("from: a, to: b, quality: [{ name: consent,"
                    " check: row.visits == 1, on_fail: null, fields: [score] }]")
        self.expect("coalesce(score, 0)", {key: key % 2 * key for key in self.visits}, b)

    def test_resumes_after_a_crash(self):
        a, b = (self.add_postgres(name, ", score bigint") for name in "ab")
        self.visits = dict.fromkeys(range(1, 13001), 0)
        self.start("between: [a, b]" + COUNTERS, "{ table: item, except: [score] }")
        a.sql("UPDATE item SET score = id")
        self.define("between: [a, b]" + COUNTERS)
        wait_until(lambda: b.sql("SELECT 1 FROM item WHERE score >= 10000 LIMIT 1"), "a page")
        self.cluster.restart("n1")
        self.expect("score", {key: key for key in self.visits}, meanwhile=self.visit)
        self.finish()
        self.assertLess(self.cluster.run("log", "tail", "-n", "100000").stdout.count("difference"),
                        1000, "a log entry for each row")


if __name__ == "__main__":
    main()
