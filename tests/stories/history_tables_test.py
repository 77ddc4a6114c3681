"""Marked deletes, the time of the last sync, and history tables, in SQL databases and DuckDB."""

import json
import subprocess
import threading

from harness import Cluster, Mariadb, Sqlite, main, wait_until
from harness.history_story import LOCAL, REFERENCE, SCHEMA, TRACKED, HistoryStory, SqlTarget, is_set


class History(HistoryStory):
    def test_renamed_table_keeps_its_history(self):
        self.check_renamed_table("postgresql", "duckdb")

    def test_short_each_commit_can_be_queried(self):
        self.check_hard_cases(*LOCAL)

    def test_history_without_marks(self):
        self.check_hard_cases(*LOCAL, options={"deletes": "remove", "history_tables": "all"})

    def test_marks_without_history(self):
        self.check_marks(*LOCAL)

    def test_short_erasure_removes_all_versions(self):
        self.check_erasure("postgresql", "sqlite", "duckdb")

    def test_large_transaction_has_one_instant(self):
        self.check_large_transaction(*LOCAL)

    def test_no_version_is_lost_or_repeated_after_kills(self):
        self.check_kills("postgresql", "mariadb", "duckdb")

    def test_history_follows_schema_changes(self):
        self.check_schema_changes(*LOCAL)

    def test_options_are_added_to_a_running_sync(self):
        self.check_existing_sync("postgresql", "sqlite", "duckdb")

    def test_excluded_column_leaves_all_versions(self):
        self.check_new_definition("postgresql", "sqlite", "duckdb")

    def test_new_primary_key_starts_a_new_history(self):
        self.source.sql(SCHEMA + "; INSERT INTO line VALUES (1, 'a', 1), (2, 'b', 2)")
        self.start("postgresql", schema="mirror")
        target = self.targets["postgresql"]
        self.source.sql("UPDATE line SET amount = amount + 2; "
                        "ALTER TABLE line DROP CONSTRAINT line_pkey, ADD PRIMARY KEY (account);"
                        "UPDATE line SET tag = 'c' WHERE account = 1")
        wait_until(lambda: "has another primary key" in self.cluster.run("status").stdout,
                   "the advice")
        target.db.sql("ALTER TABLE line_history RENAME TO line_history_old")
        self.wait_current()

    def test_mirror_leaves_added_columns_and_tables(self):
        self.check_schema_changes("postgresql", mode="mirror")
        target = self.targets["postgresql"].db
        self.tables["account"].remove("note")
        self.source.sql("CREATE INDEX by_city ON account (city); CREATE UNIQUE INDEX ON line (tag);"
                        "ALTER TABLE line RENAME TO item")
        self.wait_equal(lambda: target.sql("SELECT to_regclass('by_city'), to_regclass('item')"),
                        [("by_city", "item")])
        self.source.sql("INSERT INTO item VALUES (1, 'a', 1)")
        self.tables["item"] = self.tables.pop("line")
        self.wait_current()
        self.assertIsNone(target.value("SELECT to_regclass('line_history')"))
        self.source.sql("DELETE FROM item; INSERT INTO item VALUES (2, 'a', 1)")
        self.wait_current()  # The unique index would have rejected the row.
        self.assertNotRegex(self.cluster.run("status").stdout, "_synod_|_history")

    def test_shadow_mode_and_cutover_ignore_marked_rows(self):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y')")
        self.open_targets("postgresql")
        target = self.targets["postgresql"].db
        target.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y')")
        self.cluster = Cluster(self)
        self.cluster.apply(self.definition(mode="shadow"))
        self.assert_equal_by_synod()
        self.assertIsNone(target.value("SELECT to_regclass('account_history')"))
        self.source.sql("DELETE FROM account WHERE id = 2")
        self.cluster.apply(self.definition())
        self.wait_current()
        self.assertEqual(target.sql("SELECT id FROM account WHERE _synod_deleted"), [("2",)])
        self.source.disconnect()
        done = self.cluster.run("sync", "cutover", "s", "--full", "-y")
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_values_of_all_types_stay_in_their_versions(self):
        self.check_types(*LOCAL)

    def test_commit_times_that_tie_or_go_back(self):
        self.source = Mariadb(self).database("shop")
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 0, NULL);"
                        "INSERT INTO line VALUES (1, 'Mixed', 0)")
        self.start("postgresql", "sqlite")
        now = int(float(self.source.value("SELECT unix_timestamp()")))
        for n, shift in enumerate([100, 100, 100, 50, 200, -3600, 200, 0]):
            if n in (3, 5):
                self.wait_current()
                self.cluster.restart("n1")
            self.source.sql(f"SET timestamp = {now + shift}")
            self.commit("UPDATE account SET balance = balance + 1; " + (
                "DELETE FROM line" if n % 2 else f"REPLACE INTO line VALUES (1, 'Mixed', {n})"))
        self.assert_history()

    def test_keys_with_a_collation_keep_their_spelling(self):
        server = Mariadb(self)
        self.source = server.database("shop")
        self.source.sql(SCHEMA + "; INSERT INTO line VALUES (1, 'Mixed', 0)")
        self.targets = {"dwh": SqlTarget(server.database("dwh"))}
        self.cluster = Cluster(self)
        self.cluster.apply(self.definition(), "--create")
        self.wait_current()
        self.commit("UPDATE line SET amount = 1")
        self.commit("UPDATE line SET tag = 'mIXED'")
        self.commit("DELETE FROM line")
        self.assert_history()
        self.assertIn(("mIXED",), self.targets["dwh"].rows("line", ["tag"]))

    def test_load_under_writers(self):
        self.source.sql(SCHEMA + "; INSERT INTO account SELECT n, NULL, 0, 'x' "
                        "FROM generate_series(1, 3000) n")
        self.open_targets("postgresql", "duckdb")
        self.cluster = Cluster(self)
        stop = threading.Event()

        def write():
            while not stop.is_set():
                self.source.sql(f"{self.random_change()}; UPDATE account SET balance = balance + 1 "
                                f"WHERE id = {self.random.randrange(3000)}")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            self.cluster.apply(self.definition(initial={"chunk": 100}), "--create")
            for target in self.targets.values():
                wait_until(lambda: ("3000",) in target.rows("account", ["id"]), "the load")
        finally:
            stop.set()
            writer.join()
        self.wait_current()
        self.commit_randomly(5)
        self.assert_history()

    def test_reload_and_repair_add_no_version_to_an_unchanged_row(self):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y'),"
                        "(3, 'c', 3, 'z')")
        self.start("postgresql", reconcile={"repair": "auto"})
        target = self.targets["postgresql"]
        self.commit("DELETE FROM account WHERE id = 3")
        self.wait_current()
        before = sorted(self.versions(target, "account"))
        target.db.sql("UPDATE account SET balance = 99 WHERE id = 1;"
                      "UPDATE account SET _synod_deleted = NOT _synod_deleted WHERE id > 1")
        self.cluster.run("reconcile", "run", "s")
        self.wait_current()
        synced = target.db.value("SELECT max(_synod_synced_at) FROM account")
        self.cluster.ctl("sync", "snapshot", "s", "--table", "account", "-y")
        self.wait_equal(lambda: target.db.value(
            f"SELECT count(*) FROM account WHERE _synod_synced_at > '{synced}'"), "2")
        self.assertEqual(sorted(self.versions(target, "account")), before)

    def test_foreign_keys_without_marks(self):
        self.source.sql(SCHEMA + REFERENCE + "; INSERT INTO account VALUES (-1, NULL, 0, NULL)")
        options = {"history_tables": "all"}
        self.start("postgresql", "mariadb", "sqlite", options=options)
        self.cluster.ctl("sync", "pause", "s", "-y")
        for statements in [
                "INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y');"
                "INSERT INTO line VALUES (1, 'a', 1), (2, 'a', 2)",
                "UPDATE account SET id = 3 WHERE id = 2",
                "DELETE FROM account WHERE id = 3",
                "INSERT INTO account VALUES (3, 'b', 3, 'z'); INSERT INTO line VALUES (3, 'a', 3)",
                "TRUNCATE account, line; INSERT INTO account VALUES (-1, 'a', 0, NULL)"]:
            self.commit(statements)
        self.cluster.ctl("sync", "resume", "s")
        self.assert_history(options)

    def test_foreign_keys_and_dead_letters(self):
        self.source.sql(SCHEMA + REFERENCE + "; INSERT INTO account VALUES (-1, NULL, 0, NULL)")
        self.start("postgresql", "mariadb", "sqlite")
        self.commit("INSERT INTO account VALUES (1, 'a', 1, 'x'), (2, 'b', 2, 'y');"
                    "INSERT INTO line VALUES (1, 'a', 1), (2, 'a', 2)")
        self.commit("UPDATE account SET id = 3 WHERE id = 2")
        self.commit("DELETE FROM account WHERE id = 3")
        self.assert_history()
        target = self.targets["postgresql"]
        target.db.sql("ALTER TABLE account ADD CONSTRAINT small CHECK (balance < 100)")
        self.commit("UPDATE account SET balance = 100 WHERE id = 1; UPDATE line SET amount = 7")
        wait_until(self.cluster.dead_letters, "the dead letter")
        self.wait_equal(lambda: {row[2] for row in self.live(target, "line")}, {"7"})
        self.assertNotIn("100", [row[2] for row, _, _ in self.versions(target, "account")])
        target.db.sql("ALTER TABLE account DROP CONSTRAINT small")
        self.cluster.ctl("dlq", "replay", "--all", "-y")
        self.wait_current()
        versions = [v for v in self.versions(target, "account") if v[0][0] == "1"]
        self.assert_periods("account", versions)
        self.assertEqual(sorted(row[2] for row, _, _ in versions), ["1", "100"])

    def test_owner_runs_the_sql_of_the_plan(self):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x')")
        self.open_targets("postgresql")
        target = self.targets["postgresql"].db
        target.sql(f"{SCHEMA}; CREATE ROLE loader LOGIN; GRANT CREATE ON DATABASE dwh TO loader;"
                   "GRANT ALL ON account, line TO loader")
        self.cluster = Cluster(self)
        self.cluster.apply(self.definition({**TRACKED, "user": "loader"}), wait=False)
        command = "connection setup postgresql --sql"
        wait_until(lambda: command in self.cluster.run("status").stdout, "the advice")
        subprocess.run(target.client, input=self.cluster.run(*command.split()).stdout, text=True,
                       check=True)
        self.wait_current()

    def test_sqlite_as_the_source(self):
        self.source = Sqlite(self, "shop")
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x')")
        self.start("postgresql", "sqlite")
        for statements in ("UPDATE account SET balance = 2; INSERT INTO line VALUES (1, 'a', 1)",
                           "UPDATE account SET id = 2", "DELETE FROM line",
                           "REPLACE INTO account VALUES (3, 'a', 3, NULL)"):
            self.commit(statements)
            self.wait_current()  # SQLite could otherwise report them as one.
        self.assert_history()

    def test_short_plan(self):
        self.source.sql(SCHEMA + "; CREATE TABLE log (at integer)")
        self.open_targets("postgresql")
        target = self.targets["postgresql"].db
        target.sql(SCHEMA + "; CREATE TABLE log (at integer)")
        self.cluster = Cluster(self)

        def plan(definition, is_valid):
            done = self.cluster.plan(definition)
            text = " ".join((done.stdout + done.stderr).split())
            self.assertEqual(done.returncode in (0, 2) and "check failed" not in text
                             and "error" not in done.stderr, is_valid, text)
            return text
        self.source.sql("ALTER TABLE log REPLICA IDENTITY FULL")
        self.tables["log"] = ["at"]
        text = plan(self.definition(), True)
        for part in ("account_history", "_synod_synced_at", "unique index", "no primary key",
                     "its history tables need every change"):
            self.assertIn(part, text)
        self.assertIn("no delete would mark a row", plan(
            self.definition(deletes="keep", tables=["line"]), False))
        self.assertIn("needs whole transactions", plan(
            self.definition(backlog={"large_transactions": "split"}), False))
        self.assertIsNone(target.value("SELECT to_regclass('account_history')"))
        self.assertIn("has the name of a column that Synod adds",
                      plan(self.definition({"synced_at": "note"}), False))
        two_way = json.loads(self.definition())
        two_way["syncs"]["s"] = {"between": ["shop", "postgresql"], "tables": ["account"]}
        self.assertIn("can only be a one-way target", plan(json.dumps(two_way), False))
        target.sql("CREATE TABLE line_history (id integer)")
        self.assertIn("set another history_suffix", plan(self.definition(), False))
        self.cluster.apply(self.definition({**TRACKED, "history_suffix": "_versions"}))
        self.source.sql("INSERT INTO log VALUES (1), (2); DELETE FROM log WHERE at = 1;"
                        "INSERT INTO line VALUES (1, 'a', 1)")
        self.wait_equal(lambda: target.sql("SELECT * FROM log"), [("2",)])
        self.assertEqual(target.sql("SELECT tag FROM line_versions"), [("a",)])


if __name__ == "__main__":
    main()
