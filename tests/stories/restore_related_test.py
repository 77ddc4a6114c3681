"""synodctl restore of tables that foreign keys relate to others."""

import json
import re
import shlex

import restore_test
from harness import Mariadb, Postgres, Sqlite, Story, main
from restore_test import BOTH, SHOP, SHOP_ROWS

LINES = """;
CREATE TABLE line (id int PRIMARY KEY, order_id int REFERENCES orders (id));
CREATE TABLE visit (id int PRIMARY KEY, customer_id int REFERENCES customer (id))
"""


class RestoreRelated(Story):
    databases = restore_test.Restore.databases
    create = restore_test.Restore.create
    sync = restore_test.Restore.sync
    settle = restore_test.Restore.settle
    now = restore_test.Restore.now
    record = restore_test.Restore.record
    restore = restore_test.Restore.restore
    undo = restore_test.Restore.undo
    refused = restore_test.Restore.refused

    def test_forgotten_tables(self):
        a, _ = self.databases(Sqlite, Sqlite)
        self.create(SHOP + LINES, SHOP_ROWS + "; INSERT INTO line VALUES (1, 10)")
        self.sync(True, "[customer, orders, line, visit]")
        at = self.now()
        queries = [f"SELECT * FROM {table} ORDER BY id"
                   for table in ("customer", "orders", "line")]
        past = self.record(*queries)
        a.sql("DELETE FROM line; DELETE FROM customer WHERE id = 1")
        self.settle()
        latest = self.record(*queries)

        # Also by way of another table, but not the one that has not changed.
        plan = self.refused(0, "0 rows are shown", "--table", "customer", "--at",
                            at, "--dry-run", "--limit", "0")
        self.assertEqual(plan.stdout, "")
        self.assertEqual(sorted(re.findall(r"warning: table (\w+)", plan.stderr)),
                         ["line", "orders"])

        done = self.refused(4, "2 rows wait in the dead-letter queue", "--table",
                            "orders", "--at", at, "--yes")
        self.assertIn("warning: table customer", done.stderr)
        self.assertIn("0 inserted", done.stderr)
        self.assertIn("2 rows were not restored", done.stderr)
        self.assertEqual(self.record(*queries), latest)
        self.assertEqual(len(self.cluster.dead_letters()), 4)
        self.cluster.ctl("dlq", "discard", "--yes", *(
            letter["id"] for letter in self.cluster.dead_letters()))
        self.settle()
        self.assertEqual(self.record(*queries), latest)

        command = re.search("together: synodctl (.*)", done.stderr)[1]
        done = self.cluster.run(*shlex.split(command), "--yes", "-o", "json")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn("warning", done.stderr)
        self.assertIn("4 inserted", done.stderr)
        self.assertEqual(self.record(*queries), past)
        self.undo(json.loads(done.stdout)["summary"])
        self.assertEqual(self.record(*queries), latest)

    def test_short_a_blocked_delete_costs_only_its_row(self):
        a, _ = self.databases(Sqlite, Sqlite)
        self.create(SHOP + LINES, SHOP_ROWS)
        self.sync(False, "[customer, orders, line]")
        at = self.now()
        a.sql("DELETE FROM orders WHERE id = 10; "
              "INSERT INTO orders (id, customer_id, total) VALUES (900, 1, 1); "
              "INSERT INTO line VALUES (1, 900)")
        self.settle()

        done = self.refused(4, "1 inserted", "--table", "orders", "--at", at, "--yes")

        self.assertIn("other rows still reference it", done.stdout)
        self.assertIn("1 row was not restored", done.stderr)

    def test_a_cascade_through_two_tables_is_not_undone(self):
        a, _ = self.databases(Mariadb, Sqlite)
        self.create(SHOP + """;
            CREATE TABLE line (id int PRIMARY KEY, order_id int, FOREIGN KEY (order_id)
              REFERENCES orders (id) ON DELETE CASCADE)""")
        self.sync(False, "[customer, orders, line]")
        self.settle()
        a.sql(SHOP_ROWS + "; INSERT INTO line VALUES (1, 10)")
        # The key comes back, so no foreign key would reject the old line.
        a.sql("DELETE FROM customer WHERE id = 1; INSERT INTO orders VALUES (10, 2, 0)")
        at = self.now()
        self.settle()

        self.refused(1, "cascade", "--table", "line", "--at", at, "--yes")

        self.assertEqual(a.sql("SELECT * FROM line"), [])

    def test_key_change_of_a_referenced_row_with_a_unique_value(self):
        a, _ = self.databases(Postgres, Sqlite)
        self.create(SHOP.replace("CASCADE", "CASCADE ON UPDATE CASCADE"),
                    SHOP_ROWS)
        self.sync(False, "[customer, orders]")
        at = self.now()
        past = self.record()
        a.sql("UPDATE customer SET id = 9100 WHERE id = 1; "
              "UPDATE orders SET total = 0 WHERE id = 10")
        self.settle()
        done = self.refused(4, "if its key was changed", *BOTH, "--at", at,
                            "--yes")
        statements = re.findall("UPDATE [^\t\n]*", done.stdout)
        self.assertEqual(statements, ['UPDATE "public"."customer" SET "id" = 1 '
                                      'WHERE "id" = 9100'] * 2)
        a.sql(statements[0])
        self.restore(at, *BOTH)
        self.assertEqual(self.record(), past)


if __name__ == "__main__":
    main()
