"""Compaction, expiry, verification and erasure of Iceberg tables, and other
engines that write to them."""

import datetime
import itertools
import json

from harness import Cluster, SqlError, main, wait_until
from harness.iceberg import Lake
from harness.iceberg_story import Gate, IcebergStory, Shop

REWRITES = (
    "CALL system.rewrite_position_delete_files('{}.NAME', map('rewrite-all', 'true'))",
    "CALL system.rewrite_manifests('{}.NAME')",
    "CALL system.rewrite_data_files('{}.NAME', options => map('rewrite-all', 'true'))")
# Otherwise Spark finds nothing to do in a table with one manifest.
SMALL_MANIFESTS = ("ALTER TABLE {}.NAME SET TBLPROPERTIES "
                   "('commit.manifest.target-size-bytes' = '1000')")


class Items(IcebergStory):
    def create_items(self, count=100):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, n int, body text);"
                     "ALTER TABLE item ALTER body SET STORAGE EXTERNAL;"
                     "INSERT INTO item SELECT i, 0, repeat(md5(i::text), 80) "
                     f"FROM generate_series(1, {count}) i")

    def start_items(self, **options):
        self.create_items()
        self.start(**options)
        self.wait_tables("item")

    def commit_often(self, count):
        """Makes one Iceberg commit after another."""
        for n in range(count):
            self.src.sql(f"BEGIN; INSERT INTO item VALUES ({1000 + n}, 0, 'new');"
                         f"UPDATE item SET n = n + 1 WHERE id = {n % 7 + 1}; COMMIT")
            wait_until(lambda: self.lake.rows("item", ["id"], f"id = {1000 + n}"), "the commit")


class Upkeep(Items):
    def leave_few_files(self, **options):
        self.start_items(every="50ms", **options)
        self.commit_often(100)
        wait_until(lambda: self.assertLess(len(self.lake.call("files", "item")), 30) or True,
                   "a compaction")
        manifests, = self.spark("SELECT count(*) FROM {}.item.manifests")[0]
        self.assertLess(int(manifests), 30)
        self.write("UPDATE item SET n = -1 WHERE id % 2 = 0", "item")
        self.assert_all_read("item")

    def test_many_commits_leave_few_files(self):
        self.leave_few_files()

    def test_many_commits_leave_few_files_with_copy_on_write(self):
        self.leave_few_files(write_mode="copy-on-write")

    def expire(self):
        def is_tidy():
            self.assertEqual(len(self.lake.metadata("item")["snapshots"]), 1)
            self.assertEqual({path for path in self.lake.stored("item")
                              if path.endswith((".parquet", ".avro"))},
                             set(self.lake.call("referenced", "item")))
            return True

        self.start_items(every="50ms", keep_snapshots="2s")
        self.commit_often(10)
        self.write("TRUNCATE item; INSERT INTO item VALUES (1, 1, 'last')", "item")
        wait_until(is_tidy, "the expiry")
        self.assert_all_read("item")

    def test_short_expired_snapshots_lose_their_files(self):
        self.expire()

    def test_expiry_in_a_directory(self):
        self.lake = Lake(self, directory=True)
        self.expire()

    def test_expiry_spares_a_tagged_snapshot(self):
        self.start_items(every="50ms", keep_snapshots="2s")
        self.edit_with_spark("ALTER TABLE {}.item CREATE TAG audit")
        self.commit_often(5)
        self.write("TRUNCATE item; INSERT INTO item VALUES (1, 1, 'last')", "item")
        self.wait_equal(lambda: len(self.lake.metadata("item")["snapshots"]), 2)
        self.lake.assert_files_exist("item")
        self.assertEqual(self.spark("SELECT count(body) FROM {}.item VERSION AS OF 'audit'"),
                         [["100"]])

    def test_expiry_spares_the_files_of_an_earlier_job(self):
        self.create_items()
        self.lake.call("create", "item", {"id": "int64", "n": "int64", "body": "string"})
        for key in 1, 2, 3:
            self.lake.call("append", "item", [{"id": key, "n": -1}])
        self.lake.call("delete", "item", "id = 3")
        n_theirs = len(self.lake.metadata("item")["snapshots"])
        self.start(every="50ms", keep_snapshots="2s")
        self.wait_tables("item")
        self.write("TRUNCATE item; INSERT INTO item VALUES (1, 1, 'last')", "item")
        self.wait_equal(lambda: len(self.lake.metadata("item")["snapshots"]), n_theirs + 1)
        self.wait_equal(lambda: {path for path in self.lake.stored("item")
                                 if path.endswith((".parquet", ".avro"))},
                        set(self.lake.call("referenced", "item")))


class OtherEngines(Items):
    def test_spark_rewrites_between_a_write_and_its_commit(self):
        def interleave():
            """Returns false if Synod's own compaction left Spark nothing to do."""
            key = next(keys)
            self.write(f"UPDATE item SET n = 1 WHERE id = {key}", "item")
            stop = gate.stop("item")
            self.src.sql(f"BEGIN; DELETE FROM item WHERE id = {next(keys)};"
                         f"UPDATE item SET n = 2 WHERE id IN ({key}, {next(keys)}); COMMIT")
            stop.wait()
            has_rewritten = self.spark(rewrite.replace("NAME", "item"))[0][0] != "0"
            statuses.append(stop.release())
            return has_rewritten

        gate, keys, statuses = Gate(self), itertools.count(1), []
        self.start_items(catalog=gate.url)
        self.edit_with_spark(SMALL_MANIFESTS.replace("NAME", "item"))
        for rewrite in REWRITES:
            self.assertTrue(any(interleave() for _ in range(10)), rewrite)
            self.assertEqual(statuses[-1], 409)
            self.assert_all_read("item")
        self.assert_healthy()

    def test_spark_removes_the_files_that_the_index_knows(self):
        self.start_items()
        self.write("DELETE FROM item WHERE id < 10", "item")
        self.edit_with_spark(REWRITES[-1].replace("NAME", "item"))
        self.spark("CALL system.expire_snapshots('{}.item', TIMESTAMP '2999-01-01')")
        self.write("UPDATE item SET n = 1 WHERE id < 20; DELETE FROM item WHERE id > 90", "item")
        self.assert_all_read("item")
        self.assert_healthy()

    def test_spark_compacts_a_shop_under_writers(self):
        def rewrite(statement):
            try:
                self.spark(statement)
            except SqlError as error:  # Spark must give up if Synod changed its files.
                self.assertRegex(str(error), "ValidationException|CommitFailedException|Cannot commit")

        def count_rewrites():
            return sum("iceberg-version" in snapshot["summary"] for table in shop.TABLES
                       for snapshot in self.lake.metadata(table)["snapshots"])

        shop = Shop(self.src)
        self.start(every="2s", partition_by="orders: day(created_at)")
        self.wait_tables(*shop.TABLES)
        for table in shop.TABLES:
            self.edit_with_spark(SMALL_MANIFESTS.replace("NAME", table))
        with shop.writing():
            for _ in range(3):
                shop.wait_commits(80)
                for statement in REWRITES:
                    for table in shop.TABLES:
                        rewrite(statement.replace("NAME", table))
        self.assertGreater(count_rewrites(), 3)
        self.assert_all_read(*shop.TABLES)
        self.assert_healthy()

    def test_table_stays_usable_without_synod(self):
        self.start_items(partition_by="item: bucket(2, id)")
        self.commit_often(3)
        self.cluster.kill("n1")
        for statement in ("UPDATE {}item SET n = 5 WHERE id < 4", "DELETE FROM {}item WHERE id = 9",
                          "ALTER TABLE {}item ADD COLUMN extra bigint",
                          "INSERT INTO {}item VALUES (500, 1, 'by Spark', 2)"):
            self.src.sql(statement.format(""))
            self.spark(statement.format("{}."))
        self.src.sql("INSERT INTO item VALUES (501, 1, 'by PyIceberg'); DELETE FROM item WHERE id = 8")
        self.lake.call("append", "item", [{"id": 501, "n": 1, "body": "by PyIceberg"}])
        self.lake.call("delete", "item", "id = 8")
        self.assert_all_read("item")
        for statement in REWRITES:
            self.spark(statement.replace("NAME", "item"))
        self.spark("CALL system.expire_snapshots('{}.item', TIMESTAMP '2999-01-01')")
        self.assert_all_read("item")


class Verification(Items):
    def differences(self, *command):
        done = self.cluster.run(*command, "s", "-o", "json")
        self.assertIn(done.returncode, (0, 6), done.stdout + done.stderr)
        return {row["key"]: row["kind"] for row in json.loads(done.stdout)["result"]}

    def find_and_repair(self):
        self.assertEqual(self.cluster.run("reconcile", "run", "s").returncode, 6)
        self.assertEqual(self.differences("reconcile", "report"),
                         {"id=1": "changed", "id=2": "missing", "id=500": "extra"})
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.assert_all_read("item")
        self.cluster.ctl("reconcile", "run", "s")
        self.write("UPDATE item SET n = 9 WHERE id < 5", "item")

    def test_short_edits_by_pyiceberg_are_found_and_repaired(self):
        self.start_items()
        self.cluster.ctl("reconcile", "run", "s")
        self.lake.edit("delete", "item", "id < 3")
        self.lake.edit("append", "item", [{"id": 1, "n": 7}, {"id": 500}])
        self.find_and_repair()

    def test_duplicate_key_fails_the_verification(self):
        self.create_items()
        self.src.sql("UPDATE item SET body = NULL")
        self.start()
        self.wait_tables("item")
        self.lake.edit("append", "item", [{"id": 40, "n": 0}])
        done = self.cluster.run("reconcile", "run", "s")
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("duplicate or NULL key, such as id=40", done.stdout + done.stderr)
        self.lake.edit("delete", "item", "id = 40")
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        self.assert_all_read("item")

    def test_files_without_field_ids_hold_the_table(self):
        self.src.sql("CREATE TABLE item (id bigint PRIMARY KEY); INSERT INTO item VALUES (1)")
        self.lake = Lake(self, directory=True)
        self.lake.call("create", "item", {"id": "int64"}, f"file://{self.lake.path}/imported")
        self.lake.call("import_file", "item", [{"id": 1}])
        self.cluster = Cluster(self)
        self.cluster.apply(self.definition(), wait=False)
        self.wait_equal(lambda: "no field IDs" in self.problems(), True, "the refusal")
        self.edit_with_spark("CALL system.rewrite_data_files('{}.item', "
                             "options => map('rewrite-all', 'true'))")
        self.write("INSERT INTO item VALUES (2)", "item")

    def test_position_deletes_by_spark_are_found_and_repaired(self):
        self.start_items()
        self.spark("ALTER TABLE {}.item SET TBLPROPERTIES ('write.delete.mode' = 'merge-on-read',"
                   "'write.update.mode' = 'merge-on-read')")
        self.edit_with_spark("UPDATE {}.item SET n = 7 WHERE id = 1")
        self.edit_with_spark("DELETE FROM {}.item WHERE id = 2")
        self.edit_with_spark("INSERT INTO {}.item VALUES (500, 0, NULL)")
        self.find_and_repair()

    def test_shadow_mode_on_a_table_of_a_nightly_job(self):
        def dry_run():
            return [table["written"]
                    for table in self.cluster.ctl("sync", "show", "s")["summary"]["dry_run"]]

        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, name text, price numeric(8, 2));"
                     "INSERT INTO item VALUES (1, 'same', 1), (2, 'new', 2), (3, 'missing', 3)")
        self.spark("CREATE NAMESPACE {}")
        self.spark("CREATE TABLE {}.item (name string, id int, price decimal(8, 2))")
        self.spark("INSERT INTO {}.item VALUES ('same', 1, 1), ('old', 2, 2), ('extra', 4, 4)")
        before = self.lake.metadata("item"), self.lake.stored("item"), self.lake.tables()
        self.start(sync={"mode": "shadow"})
        self.wait_equal(dry_run, [3])
        # The report is exact only to a second.
        as_of = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=1.1)
        wait_until(lambda: datetime.datetime.now(datetime.timezone.utc) > as_of, "a second")
        self.assertEqual(self.differences("shadow", "report", "--as-of", as_of.isoformat()),
                         {"id=2": "changed", "id=3": "missing", "id=4": "extra"})
        self.assertEqual((self.lake.metadata("item"), self.lake.stored("item"), self.lake.tables()),
                         before)

        self.start()
        self.wait_tables("item")
        self.write("UPDATE item SET price = 9.99 WHERE id = 1", "item")
        self.assert_all_read("item")
        self.assertEqual(self.lake.metadata("item")["table-uuid"], before[0]["table-uuid"])


class Erasure(IcebergStory):
    # It is short and sorts last, so it is also in the statistics of each file.
    MARKER = "zz-erase-4711"

    def files_with_marker(self):
        return self.lake.reader.call(
            "containing", f"{self.lake.path}/{self.lake.namespace}", self.MARKER)

    def erase(self, statement, *flags, **options):
        """Returns the receipt's states for the target."""
        self.src.sql("CREATE TABLE person (id int PRIMARY KEY, email text, n int);"
                     "INSERT INTO person SELECT i, 'a' || i, 0 FROM generate_series(1, 500) i;"
                     f"UPDATE person SET email = '{self.MARKER}' WHERE id = 7")
        self.start(**options)
        self.wait_tables("person")
        if "history_tables" not in options:  # Its last version must be in a large file.
            self.write("UPDATE person SET n = 1 WHERE id IN (7, 8)", "person")
        self.write(statement, "person")
        self.assertTrue(self.files_with_marker())
        done = self.cluster.run("erase", "--table", "person", "--key", "7", "--within", "0s",
                                "-y", "-o", "json", *flags)
        receipt = wait_until(lambda: self.cluster.ctl(
            "erasure", "show", json.loads(done.stdout)["summary"]["id"]), "the receipt")
        return {item["state"] for item in receipt["result"] if item["system"] == "lake"}

    def erase_deleted_row(self, **options):
        self.assertEqual(self.erase("DELETE FROM person WHERE id = 7", **options),
                         {"verified gone"})
        self.assertEqual(self.files_with_marker(), [])
        self.write("UPDATE person SET n = 2", "person")
        self.assert_all_read("person")

    def test_no_file_keeps_an_erased_row(self):
        self.erase_deleted_row()

    def test_no_file_keeps_an_erased_row_with_copy_on_write_in_a_directory(self):
        self.lake = Lake(self, directory=True)
        self.erase_deleted_row(write_mode="copy-on-write")

    def test_no_file_of_a_history_table_keeps_an_erased_row(self):
        self.assertEqual(self.erase("DELETE FROM person WHERE id = 7", history_tables="all"),
                         {"verified gone"})
        self.assertEqual(self.files_with_marker(), [])

    def test_earlier_versions_of_an_anonymized_row_are_left_to_spark(self):
        states = self.erase("UPDATE person SET email = NULL WHERE id = 7", "--anonymize")
        self.assertIn("beyond reach", states)
        self.edit_with_spark(REWRITES[-1].replace("NAME", "person"))
        # Until the next commit, a manifest has the statistics of the removed files.
        self.write("UPDATE person SET n = 2 WHERE id = 1", "person")
        self.edit_with_spark("CALL system.expire_snapshots('{}.person', TIMESTAMP '2999-01-01')")
        self.assertEqual(self.files_with_marker(), [])
        self.assert_all_read("person")


if __name__ == "__main__":
    main()
