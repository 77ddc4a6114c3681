"""Iceberg tables hold the source's rows, as PyIceberg, Spark and chDB read them."""

from harness import BUILD, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.iceberg import Lake
from harness.iceberg_story import IcebergStory, Shop
from harness.pages import Reader, addresses, lake_addresses

# PostgreSQL leaves such a value out of an update that does not change it.
LARGE = "(SELECT string_agg(md5(i || '/' || {}), '') FROM generate_series(1, 300) i)"


class Workloads(IcebergStory):
    def run_shop(self, **options):
        shop = Shop(self.src)
        with shop.writing():
            self.start(**options)
            shop.wait_commits(80)
            self.cluster.restart("n1")
            self.cluster.wait_running()
            shop.wait_commits(80)
        self.assert_all_read(*shop.TABLES)
        self.assert_healthy()
        self.cluster.ctl("reconcile", "run", "s")

    def test_short_shop(self):
        self.run_shop()

    def test_shop(self):
        self.run_shop()

    def test_shop_in_a_directory(self):
        self.lake = Lake(self, directory=True)
        self.run_shop()

    def test_shop_where_the_catalog_chooses_the_location(self):
        self.run_shop(path=None)

    def test_shop_with_partitions(self):
        self.run_shop(partition_by="orders: day(created_at); line: bucket(4, order_id); "
                                   "payment: bucket(2, amount)")

    def test_shop_from_mariadb(self):
        self.src = Mariadb(self).database("shop")
        self.run_shop()

    def test_shop_from_sqlite(self):
        self.src = Sqlite(self, "shop")
        self.run_shop()

    def test_copy_on_write_leaves_no_delete_files(self):
        self.run_shop(write_mode="copy-on-write")
        for table in Shop.TABLES:
            self.assertEqual({file["content"] for file in self.lake.call("files", table)},
                             {"DATA"})
            self.assertEqual({snapshot["summary"].get("total-delete-files", "0")
                              for snapshot in self.lake.metadata(table)["snapshots"]}, {"0"})


class Changes(IcebergStory):
    def start_items(self, count=6, **options):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, n int, body text);"
                     "ALTER TABLE item ALTER body SET STORAGE EXTERNAL;"
                     f"INSERT INTO item SELECT k, k, {LARGE.format('k')} "
                     f"FROM generate_series(1, {count}) k")
        self.start(**options)
        self.wait_tables("item")

    def keep_large_values(self, **options):
        self.start_items(**options)
        for statements in (
                "UPDATE item SET n = 10 WHERE id = 1",
                "UPDATE item SET n = 11 WHERE id = 1; UPDATE item SET n = 12 WHERE id = 1",
                "UPDATE item SET id = 20 WHERE id = 2",
                "UPDATE item SET id = 21 WHERE id = 20; UPDATE item SET id = 22, n = 0 WHERE id = 21",
                f"INSERT INTO item VALUES (7, 7, {LARGE.format(7)});"
                "UPDATE item SET n = 70 WHERE id = 7; UPDATE item SET id = 8 WHERE id = 7"):
            self.write(statements, "item")
        self.cluster.restart("n1")
        self.write("UPDATE item SET n = n + 100; UPDATE item SET id = 2 WHERE id = 3", "item")
        self.assert_all_read("item")
        self.assert_healthy()

    def test_short_unchanged_large_values_are_kept(self):
        self.keep_large_values()

    def test_unchanged_large_values_with_copy_on_write_and_partitions(self):
        self.keep_large_values(write_mode="copy-on-write", partition_by="item: bucket(3, n)")

    def test_keys_are_swapped_and_reused(self):
        self.start_items()
        for statements in (
                "UPDATE item SET id = 0 WHERE id = 1; UPDATE item SET id = 1 WHERE id = 2;"
                "UPDATE item SET id = 2 WHERE id = 0",
                "DELETE FROM item WHERE id = 3; UPDATE item SET id = 3 WHERE id = 4",
                "DELETE FROM item WHERE id = 5; INSERT INTO item VALUES (5, NULL, NULL)",
                "INSERT INTO item VALUES (9, 9, 'brief'), (4, 4, 'again');"
                "DELETE FROM item WHERE id = 9"):
            self.write(statements, "item")
        self.assert_all_read("item")

    def test_truncate(self):
        self.start_items()
        self.write("UPDATE item SET n = 0 WHERE id < 3", "item")
        self.write("INSERT INTO item VALUES (7, 7, 'before'); DELETE FROM item WHERE id = 4;"
                   "TRUNCATE item; INSERT INTO item VALUES (1, 1, 'after')", "item")
        self.assert_all_read("item")
        self.write("TRUNCATE item", "item")
        self.assert_all_read("item")
        self.assertEqual(self.lake.call("files", "item"), [])
        self.cluster.restart("n1")
        self.write("INSERT INTO item VALUES (1, 2, 'anew')", "item")

    def test_identical_rows_without_a_key_are_counted(self):
        self.src.sql("CREATE TABLE tally (n int, note text);"
                     "ALTER TABLE tally REPLICA IDENTITY FULL;"
                     "INSERT INTO tally SELECT i % 2, NULL FROM generate_series(1, 8) i")
        self.start()
        one = "WHERE ctid = (SELECT min(ctid) FROM tally WHERE n = 1)"
        self.write(f"DELETE FROM tally {one}", "tally")
        self.write(f"UPDATE tally SET n = 0 {one}", "tally")
        self.cluster.restart("n1")
        self.write(f"INSERT INTO tally VALUES (1, NULL); DELETE FROM tally {one};"
                   f"DELETE FROM tally {one}", "tally")
        self.assert_all_read("tally")

    def test_large_transaction(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, note text)")
        self.start()
        self.write("INSERT INTO item SELECT i, repeat(md5(i::text), 8) "
                   "FROM generate_series(1, 60000) i;"
                   "UPDATE item SET note = 'changed' WHERE id % 7 = 0", "item")
        self.write("DELETE FROM item WHERE id % 3 = 0", "item")
        self.assert_all_read("item")

    def test_column_of_only_nulls_exists(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, unused date);"
                     "INSERT INTO item VALUES (1, NULL); CREATE TABLE vacant (id int PRIMARY KEY)")
        self.start()
        self.assert_all_read("item", "vacant")
        self.assertEqual(self.lake.fields("item")["unused"]["type"], "date")

    def test_deleted_rows_do_not_return_under_is_null(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, note text);"
                     "INSERT INTO item SELECT i, nullif(i % 2, 0) FROM generate_series(1, 200) i")
        self.start()
        self.wait_tables("item")
        self.write("DELETE FROM item WHERE id IN (2, 3); UPDATE item SET note = 'set' WHERE id = 4;"
                   "UPDATE item SET note = NULL WHERE id = 5", "item")
        # Snowflake and PyIceberg cannot read equality deletes.
        self.assertEqual({file["content"] for file in self.lake.call("files", "item")},
                         {"DATA", "POSITION_DELETES"})
        for reader in self.readers:
            for where in "note IS NULL", "note IS NOT NULL":
                self.lake.assert_equal(self.src, "item", reader, where)


class Types(IcebergStory):
    # The source's type, the Iceberg type, and values.
    POSTGRESQL = [
        ("boolean", "boolean", ["true", "false"]),
        ("smallint", "long", ["-32768", "32767"]),
        ("bigint", "long", ["-9223372036854775808", "9223372036854775807", "0"]),
        ("numeric(4, 2)", "decimal(4,2)", ["-99.99", "99.99", "0.01", "-1.28", "1.28"]),
        ("numeric(18, 0)", "decimal(18,0)", ["-" + "9" * 18, "9" * 18]),
        ("numeric(38, 10)", "decimal(38,10)",
         [f"-{'9' * 28}.{'9' * 10}", f"{'9' * 28}.{'9' * 10}", "-0.0000000001"]),
        ("numeric", "decimal(38,9)", ["0.000000001", "-12345678901234567890.123456789"]),
        ("real", "float", ["3.4028235e38", "1e-45", "0.1", "NaN", "-Infinity"]),
        ("float8", "double", ["1.7976931348623157e308", "5e-324", "0.1", "NaN", "Infinity"]),
        ("date", "date", ["1900-01-01", "1969-12-31", "1970-01-01", "2299-12-31"]),
        ("timestamp", "timestamp",
         ["1900-01-01 00:00:00", "1969-12-31 23:59:59.999999", "2262-01-01 00:00:00.000001"]),
        ("timestamptz", "timestamptz", ["2024-03-31 02:30:00.5+05:45", "1969-12-31 23:59:59-00"]),
        ("text", "string", ["", "é😀", "a" * 40 + "b", "\U0010ffff" * 20, "tab\tand\nline"]),
        ("uuid", "string", ["00000000-0000-0000-0000-000000000000",
                            "f79c3e09-677c-4bbd-a479-3f349cb785e7"]),
        ("jsonb", "string", ['{"a": [1, 2.50, null]}', "null"]),
        ("int[]", "string", ["{1,NULL}", "{}"]),
        ("bytea", "binary", ["\\x", "\\x00ff", "\\x" + "ff" * 40])]
    MARIADB = [
        ("bigint unsigned", "decimal(20,0)", ["18446744073709551615", "0"]),
        ("int unsigned", "long", ["4294967295"]),
        ("decimal(30, 12)", "decimal(30,12)", ["-123456789012345678.000000000001"]),
        ("datetime(6)", "timestamp", ["1900-01-01 00:00:00.000001", "2200-12-31 23:59:59.999999"]),
        ("timestamp(3) NULL", "timestamptz", ["1970-01-01 00:00:01", "2038-01-19 03:14:07.999"]),
        ("enum('a', 'b')", "string", ["b"]),
        ("varchar(9) CHARACTER SET latin1", "string", ["Köln"])]

    def insert(self, types, first_id):
        for n in range(1 + max(len(values) for *_, values in types)):
            row = (f"'{values[n]}'" if n < len(values) else "NULL" for *_, values in types)
            self.src.sql(f"INSERT INTO item VALUES ({first_id + n}, {', '.join(row)})")

    def replicate(self, types):
        """The values arrive by the load and by capture, and are then rewritten."""
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, " + ", ".join(
            f"c{n} {kind}" for n, (kind, *_) in enumerate(types)) + ")")
        self.insert(types, 0)
        self.start(write_mode="copy-on-write", scale=9)
        self.insert(types, 100)
        self.wait_tables("item")
        self.write("DELETE FROM item WHERE id IN (SELECT * FROM (SELECT max(id) FROM item UNION "
                   "SELECT max(id) FROM item WHERE id < 100) AS last)", "item")
        self.assertEqual([field["type"].replace(" ", "")
                          for field in self.lake.fields("item").values()],
                         ["long", *(kind for _, kind, _ in types)])
        self.assert_all_read("item")
        self.assert_healthy()
        self.cluster.ctl("reconcile", "run", "s")

    def test_postgresql_types(self):
        self.replicate(self.POSTGRESQL)

    def test_mariadb_types(self):
        self.src = Mariadb(self).database("shop")
        self.replicate(self.MARIADB)

    def test_zero_date_in_a_key(self):
        def expect(*rows):
            self.cluster.ctl("sync", "wait", "s")
            self.assertCountEqual(self.lake.rows("item", ["id", "n"], "at IS NULL"), rows)
            self.cluster.ctl("reconcile", "run", "s")

        self.src = Mariadb(self).database("shop")
        self.src.sql("SET sql_mode = ''; CREATE TABLE item (at timestamp(3) NOT NULL DEFAULT 0,"
                     " id int, day date NOT NULL DEFAULT 0, n int, PRIMARY KEY (at, id, day));"
                     "INSERT INTO item (id, n) VALUES (1, 1), (2, 2), (3, 3);"
                     "INSERT INTO item VALUES ('2024-01-01', 1, '2024-01-01', 0)")
        self.start(history_tables="all")
        expect(("1", "1"), ("2", "2"), ("3", "3"))
        self.src.sql("UPDATE item SET n = 7 WHERE n = 1; DELETE FROM item WHERE id = 2;"
                     "UPDATE item SET at = '2024-02-02' WHERE id = 3")
        expect(("1", "7"))
        self.assertEqual(len(self.lake.rows("item_history")), 6)
        self.lake.edit("delete", "item", "n = 7")
        self.lake.edit("append", "item", [{"id": 9}])
        self.cluster.ctl("reconcile", "repair", "s", "--yes")
        expect(("1", "7"))

    def test_statistics_hide_no_row_from_a_filter(self):
        self.replicate(self.POSTGRESQL)
        for n, (_, kind, _) in enumerate(self.POSTGRESQL):
            if kind in ("binary", "boolean"):
                continue
            rows = self.lake.rows("item", ["id", f"c{n}"])
            for value in {value for _, value in rows} - {None}:
                cast = {"timestamp": "timestamp_ntz", "timestamptz": "timestamp"}.get(kind, kind)
                found = self.lake.rows("item", ["id", f"c{n}"], reader="spark",
                                       where=f"c{n} = CAST('{value}' AS {cast})")
                self.assertEqual(found, [row for row in rows if row[1] == value])

    def test_distant_dates(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, day date, at timestamp);"
                     "INSERT INTO item VALUES (1, '0001-01-01', '0001-01-01 00:00:00.000001'),"
                     "(2, '0044-03-15 BC', '0044-03-15 12:00 BC'), (3, '1582-10-10', '1582-10-10'),"
                     "(4, '20000-02-29', '20000-02-29 23:59:59.999999')")
        self.start()
        expected = [("1", "0001-01-01", "0001-01-01 00:00:00.000001"),
                    ("2", "-043-03-15", "-043-03-15 12:00:00"),
                    ("3", "1582-10-10", "1582-10-10 00:00:00"),
                    ("4", "20000-02-29", "20000-02-29 23:59:59.999999")]
        self.wait_equal(lambda: self.lake.rows("item"), expected)
        self.assertEqual(self.lake.rows("item", reader="spark"), expected)

    def test_infinite_dates_sort_first_and_last(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, day date, at timestamptz);"
                     "INSERT INTO item VALUES (1, '-infinity', '-infinity'),"
                     "(2, '2024-01-01', '2024-01-01Z'), (3, 'infinity', 'infinity')")
        self.start()
        self.wait_equal(lambda: len(self.lake.rows("item")), 3)
        for reader in self.readers[:2]:
            for where in ("day < '0001-01-01'", "day > '9999-01-01'",
                          "at < '0001-01-02T00:00:00+00:00'", "at > '9999-01-01T00:00:00+00:00'"):
                self.lake.assert_equal(self.src, "item", reader, where, ["id"])
        self.cluster.ctl("reconcile", "run", "s")

    def test_times_of_day_keep_their_microseconds(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, at time);"
                     "INSERT INTO item VALUES (1, '00:00:00.000001'), (2, '23:59:59.999999')")
        self.start()
        self.assert_all_read("item")

    def test_short_value_that_does_not_fit_is_a_dead_letter(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, amount numeric);"
                     "INSERT INTO item VALUES (1, 1), (2, 2)")
        self.start(scale=2)
        self.wait_tables("item")
        self.src.sql("BEGIN; UPDATE item SET amount = 0.001 WHERE id = 2;"
                     "INSERT INTO item VALUES (3, 'NaN'), (4, 1e37), (5, 5); COMMIT")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 3)
        self.wait_equal(lambda: self.lake.rows("item"),
                        [("1", "1.00"), ("2", "2.00"), ("5", "5.00")])
        self.assertIn("amount", str(self.cluster.dead_letters()))

        for letter in self.cluster.dead_letters():
            self.cluster.ctl("dlq", "discard", letter["id"], "--yes")
        self.write("UPDATE item SET amount = 0.25", "item")
        self.assert_healthy()

    def test_corrected_row_with_a_large_value_is_retried(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, amount numeric(8, 2), body text);"
                     "ALTER TABLE item ALTER body SET STORAGE EXTERNAL;"
                     "INSERT INTO item VALUES (1, 1, repeat('large', 2000))")
        self.start()
        self.wait_tables("item")
        self.src.sql("UPDATE item SET amount = 'NaN'")
        self.wait_equal(lambda: len(self.cluster.dead_letters()), 1)
        self.write("UPDATE item SET amount = 3", "item")
        self.wait_equal(self.cluster.dead_letters, [])


class Partitions(IcebergStory):
    def assert_found(self, where):
        for reader in self.readers[:2]:
            self.lake.assert_equal(self.src, "item", reader, where)
        files = {file["path"]: file for file in self.lake.call("files", "item")}
        planned = {str(files[path]["partition"])
                   for path in self.lake.call("planned", "item", where)}
        self.assertEqual(len(planned), 1, where)

    def assert_transform(self, transform):
        metadata = self.lake.metadata("item")
        self.assertEqual([field["transform"] for spec in metadata["partition-specs"]
                          if spec["spec-id"] == metadata["default-spec-id"]
                          for field in spec["fields"]], [transform])

    def test_by_day(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, at timestamptz); INSERT INTO item "
                     "VALUES (1, '1969-12-31 23:59:59.999999Z'), (2, '1970-01-01Z'), (3, NULL),"
                     "(4, '2024-03-01 00:30+01'), (5, '2024-03-01 00:30Z'), (6, '2024-03-01 12:00Z')")
        self.start(partition_by="item: day(at)")
        self.wait_tables("item")
        self.write("UPDATE item SET at = '2024-02-29 08:00Z' WHERE id = 5;"
                   "INSERT INTO item VALUES (7, NULL), (8, '1969-12-31Z');"
                   "UPDATE item SET at = '1970-01-01 05:00Z' WHERE id = 3", "item")
        self.assert_transform("day")
        self.assert_all_read("item")
        self.assert_found("at IS NULL")
        for day in "1969-12-31", "1970-01-01", "2024-02-29", "2024-03-01":
            self.assert_found(f"at >= '{day}T00:00:00+00:00' AND "
                              f"at <= '{day}T23:59:59.999999+00:00'")

    def by_bucket(self, kind, values):
        self.src.sql(f"CREATE TABLE item (id int PRIMARY KEY, v {kind}); INSERT INTO item VALUES "
                     + ", ".join(f"({n}, {value})" for n, value in enumerate(values)))
        self.start(partition_by="item: bucket(16, v)")
        self.wait_tables("item")
        self.write(f"UPDATE item SET v = {values[-1]} WHERE id = 0;"
                   f"INSERT INTO item VALUES (98, {values[0]}), (99, NULL)", "item")
        self.assert_transform("bucket[16]")
        self.assert_all_read("item")
        for value in values:
            self.assert_found(f"v = {value}")

    def test_by_bucket_of_integers(self):
        self.by_bucket("bigint", ["34", "-1", "0", "9223372036854775807", "4294967296"])

    def test_by_bucket_of_text(self):
        self.by_bucket("text", ["'iceberg'", "''", "'é'", "'abcd'", "'a/b c%'"])

    def test_by_bucket_of_decimals(self):
        self.by_bucket("numeric(20, 2)", ["14.20", "-1.28", "1.28", "0.00", "-1.29"])

    def test_by_bucket_of_dates(self):
        self.by_bucket("date", ["'2017-11-16'", "'1969-12-31'", "'1970-01-01'"])

    def test_other_transforms(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, a date, b timestamp, c timestamp,"
                     " d text, e int, f text); INSERT INTO item VALUES"
                     "(1, '1969-12-31', '1969-12-31 23:59', '1969-12-31 23:59', 'é😀z', -1, 'a/b'),"
                     "(2, '2024-01-01', '2024-02-29 00:00', '2024-02-29 01:00', 'x', 10, '')")
        self.start(partition_by="item: year(a), month(b), hour(c), truncate(2, d), "
                                "truncate(10, e), f")
        self.wait_tables("item")
        self.write("INSERT INTO item (id) VALUES (3); UPDATE item SET id = 4 WHERE id = 1", "item")
        self.assert_all_read("item")
        for where in ("a = '1969-12-31'", "a = '2024-01-01'", "b = '1969-12-31T23:59:00'",
                      "b = '2024-02-29T00:00:00'", "c = '1969-12-31T23:59:00'",
                      "c = '2024-02-29T01:00:00'", "d = 'é😀z'", "e = -1", "e = 10", "f = 'a/b'",
                      "f = ''", "f IS NULL"):
            self.assert_found(where)

    def test_partitioning_is_added_to_a_table_with_rows(self):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, n int);"
                     "INSERT INTO item SELECT i, 0 FROM generate_series(1, 20) i")
        self.start()
        self.wait_tables("item")
        self.start(partition_by="item: bucket(4, id)")
        wait_until(lambda: self.write("UPDATE item SET n = n + 1 WHERE id < 10", "item")
                   or self.assert_transform("bucket[4]") or True, "the new partitioning")
        self.write("DELETE FROM item WHERE id IN (1, 15)", "item")
        self.assert_all_read("item")


class Guide(Story):
    def test_short_feed_a_warehouse(self):
        lake, db1 = Lake(self), Postgres(self)
        shop = db1.database("shop")
        shop.sql("CREATE TABLE orders (id bigint PRIMARY KEY, total bigint);"
                 "INSERT INTO orders VALUES (1, 10), (2, NULL)")
        reader = Reader(self, {**addresses(db1=db1), **lake_addresses(lake)},
                        AWS_EC2_METADATA_DISABLED="true")
        reader.install("python3", BUILD.parent / "pyiceberg/bin/python")
        page = reader.open("guides/warehouse.md")
        page.follow(until="## 2.")
        first = reader.terminal
        first.wait_lines(page.start())
        reader.open_terminal()
        page.follow(until="## Remove the replication")
        first.interrupt()
        reader.terminal = first
        page.follow()

        self.assertEqual(lake.rows("orders", ["id", "total"]), [("1", "10"), ("2", None), ("9001", "250")])
        self.assertEqual(shop.sql("SELECT slot_name FROM pg_replication_slots"), [])


if __name__ == "__main__":
    main()
