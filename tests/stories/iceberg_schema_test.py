"""Iceberg tables follow the migrations of their source, by field ID."""

from harness import Mariadb, main
from harness.iceberg_story import IcebergStory


class Migrations(IcebergStory):
    def start_items(self, **options):
        self.src.sql("CREATE TABLE item (id int PRIMARY KEY, name varchar(20), qty int,"
                     " price decimal(6, 2), weight float4, code int, note varchar(20));"
                     "INSERT INTO item VALUES " + ", ".join(
                         f"({i}, 'name {i}', {i}, {i}.25, {i}.5, {i}, 'old')" for i in range(1, 9)))
        self.start(**options)
        self.wait_tables("item")

    def migrate(self, *statements, table="item"):
        for statement in statements:
            self.src.sql(statement)
        self.assert_all_read(table)

    def ids(self, table="item"):
        return {name: field["id"] for name, field in self.lake.fields(table).items()}

    def kind(self, column):
        return self.lake.fields("item")[column]["type"].replace(" ", "")

    def add_and_rename(self):
        first = self.ids()
        self.migrate("ALTER TABLE item ADD color varchar(9)",
                     "UPDATE item SET color = 'red' WHERE id = 1")
        self.migrate("ALTER TABLE item ADD stock int NOT NULL DEFAULT 7",
                     "UPDATE item SET stock = 8 WHERE id = 2")
        self.migrate("ALTER TABLE item RENAME COLUMN name TO title",
                     "UPDATE item SET title = 'renamed' WHERE id = 3")
        ids = self.ids()
        self.assertEqual(ids["title"], first["name"])
        self.assertNotIn("name", ids)
        self.assertGreater(min(ids["color"], ids["stock"]), max(first.values()))

    def drop_and_add_again(self):
        before = self.ids()
        self.migrate("ALTER TABLE item DROP COLUMN note", "UPDATE item SET qty = 40 WHERE id = 4")
        self.migrate("ALTER TABLE item ADD note varchar(20)",
                     "UPDATE item SET note = 'new' WHERE id = 5")
        self.assertGreater(self.ids()["note"], max(before.values()))

    def run_history(self, retype, **options):
        self.start_items(**options)
        first = self.ids()
        self.add_and_rename()
        self.drop_and_add_again()
        self.migrate(retype.format("qty", "bigint"), retype.format("price", "decimal(20, 2)"),
                     retype.format("weight", "float8"),
                     "UPDATE item SET qty = 5000000000, price = 123456789012345.67, weight = 0.1 "
                     "WHERE id = 6")
        self.assertEqual([self.kind(name) for name in ("price", "weight")],
                         ["decimal(20,2)", "double"])
        for name in "id", "qty", "price", "weight":
            self.assertEqual(self.ids()[name], first[name], name)

        self.cluster.restart("n1")
        self.migrate(retype.format("code", "varchar(20)"),
                     "UPDATE item SET code = 'text' WHERE id = 7")
        self.assertEqual(self.kind("code"), "string")
        self.migrate(retype.format("price", "decimal(20, 4)"),
                     "UPDATE item SET price = 0.0001 WHERE id = 8")
        self.migrate("ALTER TABLE item RENAME TO product", "DELETE FROM product WHERE id = 1",
                     "UPDATE product SET qty = 0 WHERE id = 2", table="product")
        self.migrate("CREATE TABLE review (id int PRIMARY KEY, stars int)",
                     "INSERT INTO review VALUES (1, 5)", table="review")
        self.assert_healthy()
        self.cluster.ctl("reconcile", "run", "s")

    def test_short_added_renamed_and_dropped_columns(self):
        self.start_items()
        self.add_and_rename()
        self.drop_and_add_again()
        self.assert_healthy()

    def test_history(self):
        self.run_history("ALTER TABLE item ALTER {} TYPE {}")

    def test_history_with_copy_on_write_and_partitions(self):
        self.run_history("ALTER TABLE item ALTER {} TYPE {}", write_mode="copy-on-write",
                         partition_by="item: bucket(2, id)")

    def test_history_from_mariadb(self):
        self.src = Mariadb(self).database("shop")
        self.run_history("ALTER TABLE item MODIFY {} {}")

    def test_migrations_while_the_node_is_down(self):
        self.start_items()
        first = self.ids()
        self.cluster.kill("n1")
        for statement in (
                "UPDATE item SET name = 'first' WHERE id = 1",
                "ALTER TABLE item RENAME name TO title", "UPDATE item SET title = 'x' WHERE id = 2",
                "ALTER TABLE item DROP note", "UPDATE item SET qty = 0 WHERE id = 3",
                "ALTER TABLE item ADD note int", "UPDATE item SET note = 4 WHERE id = 4"):
            self.src.sql(statement)
        self.cluster.start("n1")
        self.assert_all_read("item")
        self.assertEqual(self.ids()["title"], first["name"])
        self.assert_healthy()

    def test_migration_is_reverted(self):
        self.start_items()
        first = self.ids()
        self.migrate("ALTER TABLE item ADD color text", "UPDATE item SET color = 'red' WHERE id = 1")
        self.migrate("ALTER TABLE item DROP color", "UPDATE item SET qty = 0 WHERE id = 2")
        self.migrate("ALTER TABLE item RENAME name TO title", "DELETE FROM item WHERE id = 3")
        self.migrate("ALTER TABLE item RENAME title TO name", "DELETE FROM item WHERE id = 4")
        self.assertEqual(self.ids(), first)
        self.assert_healthy()

    def test_two_columns_swap_their_names(self):
        self.start_items()
        first = self.ids()
        self.migrate("BEGIN; ALTER TABLE item RENAME name TO spare;"
                     "ALTER TABLE item RENAME note TO name; ALTER TABLE item RENAME spare TO note;"
                     "UPDATE item SET name = 'swapped' WHERE id = 1; COMMIT")
        self.assertEqual((self.ids()["name"], self.ids()["note"]), (first["note"], first["name"]))

    def test_key_column_is_renamed_and_the_key_is_widened(self):
        self.start_items(partition_by="item: bucket(2, id)")
        self.migrate("ALTER TABLE item RENAME id TO sku", "DELETE FROM item WHERE sku = 1")
        self.cluster.restart("n1")
        self.migrate("UPDATE item SET qty = 0 WHERE sku = 2")
        self.migrate("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD PRIMARY KEY (sku, code)",
                     "INSERT INTO item (sku, code) VALUES (3, 30)",
                     "UPDATE item SET qty = 0 WHERE code = 3")
        self.assert_healthy()

    def test_key_moves_to_a_new_column(self):
        self.start_items()
        self.migrate("ALTER TABLE item DROP CONSTRAINT item_pkey, ADD number serial PRIMARY KEY",
                     "UPDATE item SET qty = 0 WHERE id = 2", "DELETE FROM item WHERE id = 3")
        self.assert_healthy()
        self.cluster.ctl("reconcile", "run", "s")

    def test_name_of_a_partition_column_is_reused(self):
        self.start_items(partition_by="item: qty")
        self.migrate("ALTER TABLE item RENAME qty TO amount", "DELETE FROM item WHERE id = 1")
        self.migrate("ALTER TABLE item ADD qty text", "UPDATE item SET qty = 'few' WHERE id = 2")
        self.assert_healthy()

    def test_old_snapshots_keep_their_columns(self):
        self.start_items()
        snapshot = self.lake.metadata("item")["current-snapshot-id"]
        before = self.lake.rows("item", ["id", "name"])
        self.add_and_rename()
        rows = self.lake.call("rows", "item", ["id", "name"], None, snapshot)
        self.assertCountEqual(map(tuple, rows), before)

    def test_column_that_another_engine_added_stays(self):
        self.start_items()
        self.edit_with_spark("ALTER TABLE {}.item ADD COLUMN theirs string FIRST")
        self.migrate("ALTER TABLE item ADD ours int", "UPDATE item SET ours = id")
        self.assertIn("theirs", self.ids())
        self.assertEqual(set(self.lake.rows("item", ["theirs"])), {(None,)})


if __name__ == "__main__":
    main()
