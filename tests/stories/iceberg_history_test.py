"""Marked deletes, the time of the last sync, and history tables, in Iceberg."""

import json

from harness import Cluster, Mariadb, main
from harness.history_story import LARGE, SCHEMA, TRACKED, HistoryStory
from harness.iceberg_story import Gate, IcebergStory


class Iceberg(HistoryStory):
    def test_each_commit_can_be_queried(self):
        self.check_hard_cases("iceberg")

    def test_short_history_without_marks(self):
        self.check_hard_cases("iceberg", options={"history_tables": "all"})

    def test_marks_without_history(self):
        self.check_marks("iceberg")

    def test_erasure(self):
        self.check_erasure("iceberg")

    def test_large_transaction(self):
        self.check_large_transaction("iceberg")

    def test_types(self):
        self.check_types("iceberg")

    def test_excluded_column(self):
        self.check_new_definition("iceberg")

    def test_kills(self):
        self.check_kills("iceberg")

    def test_kill_between_the_commits_of_two_tables(self):
        self.source.sql(SCHEMA)
        self.open_targets("iceberg")
        self.lake = self.targets["iceberg"].lake
        gate, self.cluster = Gate(self), Cluster(self)
        self.cluster.apply(self.definition({**TRACKED, "catalog": gate.url}))
        self.commit_hard_cases()
        self.wait_current()
        clock, = (table for table in self.lake.tables() if "clock" in table)
        for n, table in enumerate([clock, "account_history", "line_history", "account", "line"]):
            self.cluster.ctl("sync", "pause", "s", "-y")
            stop = gate.stop(table, after=True)
            self.commit(f"INSERT INTO account VALUES ({20 + n}, NULL, 0, {LARGE});"
                        f"INSERT INTO line VALUES ({20 + n}, 't', 0)")
            self.commit_randomly(20)
            self.cluster.ctl("sync", "resume", "s")
            stop.wait()
            self.cluster.kill("n1")
            stop.drop()
            self.commit_randomly(10)
            self.commit("UPDATE account SET balance = balance + 1")
            self.cluster.start("n1")
            self.wait_current()
        self.assert_history()

    def test_renamed_table(self):
        self.check_renamed_table("iceberg")

    def test_schema_changes(self):
        self.check_schema_changes("iceberg")

    def test_versions_keep_the_values_of_replaced_columns(self):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, '7')")
        self.start("iceberg")
        for statements in ("ALTER TABLE account ALTER note TYPE integer USING note::integer + 1",
                           "ALTER TABLE account DROP email; ALTER TABLE account ADD email text",
                           "UPDATE account SET email = 'b'"):
            self.source.sql(statements)
            self.wait_current()
        first = min(self.targets["iceberg"].rows(
            "account_history", ["_synod_valid_from", "email_old", "note_old"]))
        self.assertEqual(first[1:], ("a", "7"))

    def test_history_is_held_after_a_change_of_the_key(self):
        self.source.sql(SCHEMA + "; INSERT INTO line VALUES (1, 'a', 1)")
        self.start("iceberg")
        self.source.sql("ALTER TABLE line DROP CONSTRAINT line_pkey, ADD PRIMARY KEY (account);"
                        "UPDATE line SET amount = 2")
        self.wait_equal(lambda: "another primary key" in self.cluster.run("status").stdout, True)
        lake = self.targets["iceberg"].lake
        lake.catalog.call("POST", "tables/rename", {
            "source": {"namespace": [lake.namespace], "name": "line_history"},
            "destination": {"namespace": [lake.namespace], "name": "line_before"}})
        self.wait_current()

    def test_history_that_is_rolled_back_catches_up(self):
        self.source.sql(SCHEMA + "; INSERT INTO account VALUES (1, 'a', 1, 'x')")
        self.start("iceberg")
        lake = self.targets["iceberg"].lake
        snapshot = lake.metadata("account_history")["current-snapshot-id"]
        self.commit("UPDATE account SET balance = 2")
        self.wait_current()
        lake.catalog.call("POST", lake.catalog.table_path(lake.name("account_history")), {
            "requirements": [], "updates": [{"action": "set-snapshot-ref", "ref-name": "main",
                                             "type": "branch", "snapshot-id": snapshot}]})
        self.commit("INSERT INTO account VALUES (2, 'b', 1, 'y')")
        self.wait_current()

    def test_syncs_have_their_own_clocks(self):
        self.source.sql(SCHEMA)
        self.open_targets("iceberg")
        self.cluster = Cluster(self)
        definition = json.loads(self.definition())
        definition["syncs"] = {table: {**definition["syncs"]["s"], "tables": [table]}
                               for table in self.tables}
        self.cluster.apply(json.dumps(definition))
        self.commit_randomly(100)
        self.wait_current()
        self.assertEqual(sum("clock" in name for name in self.targets["iceberg"].lake.tables()), 2)

    def test_options_are_added_to_a_running_sync(self):
        self.check_existing_sync("iceberg")


class MarksInExistingIcebergTables(IcebergStory):
    def test_rows_from_before_the_marks_are_not_flagged(self):
        """A NULL flag would hide them from WHERE NOT _synod_deleted."""
        for table in "a", "b":
            self.src.sql(f"CREATE TABLE {table} (id int PRIMARY KEY);"
                         f"INSERT INTO {table} VALUES (1), (2), (3)")
        self.start()
        self.wait_tables("a", "b")
        self.start(deletes="mark")
        self.src.sql("DELETE FROM a WHERE id = 2")
        self.cluster.ctl("sync", "wait", "s")
        for table, flags in ("a", "ftf"), ("b", "fff"):
            self.assertEqual(self.lake.rows(table, ["id", "_synod_deleted"]),
                             list(zip("123", flags)))

    def test_from_mariadb_without_a_namespace(self):
        self.src = Mariadb(self).database(self.lake.namespace)
        self.src.sql("CREATE TABLE a (id int PRIMARY KEY, flag tinyint(1));"
                     "INSERT INTO a VALUES (1, 2), (2, 0)")
        self.start(deletes="mark", namespace=None)
        self.cluster.ctl("sync", "wait", "s")
        self.assertEqual(self.lake.rows("a", ["flag", "_synod_deleted"]), [("0", "f"), ("2", "f")])
        self.cluster.ctl("reconcile", "run", "s")


if __name__ == "__main__":
    main()
