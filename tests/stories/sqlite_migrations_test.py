"""A SQLite table is altered again before Synod has renewed its triggers."""

import columns_test
from columns_test import renames
from harness import Sqlite, Story, main, wait_until

EXCLUDING = "from: a, to: b, schema: evolve, tables: [{ table: t, except: secret }]"
MIRROR = "between: [a, b], tables: [t], schema: mirror, schema_from: a, schema_drops: allow"
WRITE = "UPDATE t SET note = 'written';"


def add(name):
    return f"ALTER TABLE t ADD {name} int;"


def drop(name):
    return f"ALTER TABLE t DROP {name};"


class AlteredAgain(Story):
    start = columns_test.Columns.start
    expect = columns_test.Columns.expect
    events = columns_test.Columns.events

    def migrate_first(self, sync, statements):
        """Lets the definition follow, but keeps capture from restarting."""
        self.a, self.b = Sqlite(self, "a"), Sqlite(self, "b")
        self.start([self.a, self.b], "qty int, secret int, note text", "1, 1, 42, NULL", sync)
        self.a.sql("BEGIN IMMEDIATE; CREATE TRIGGER obstacle BEFORE UPDATE ON _synod_capture"
                   f" BEGIN SELECT RAISE(ABORT, 'obstacle'); END; {statements} COMMIT")
        wait_until(lambda: "state=blocked" in self.cluster.logs(), "the failed restart")
        wait_until(lambda: "schema_evolved" in self.events(), "the first migration")

    def migrate_again(self, statements):
        self.cluster.kill("n1")
        self.a.sql(f"BEGIN IMMEDIATE; DROP TRIGGER obstacle; {statements}"
                   "INSERT INTO t (id) VALUES (2); COMMIT")
        self.cluster.start("n1")
        self.expect([self.b], "id", "1", "2")
        self.assertEqual(self.a.sql("SELECT name FROM sqlite_master WHERE name GLOB '*shape*'"), [])

    def check_exclusion(self, first, second):
        self.migrate_first(EXCLUDING, first)
        # A resynchronization could remove a leaked value again.
        self.b.sql("CREATE TABLE seen (qty); CREATE TRIGGER audit AFTER UPDATE ON t"
                   " BEGIN INSERT INTO seen VALUES (NEW.qty); END")
        self.migrate_again(second + "UPDATE t SET note = 'done';")
        self.expect([self.b], "note", "done", "-")
        self.assertNotIn("42", self.b.sql("SELECT * FROM t WHERE id = 1")[0])
        self.assertEqual(self.b.value("SELECT max(qty) FROM seen"), "1")

    def test_short_excluded_column_is_renamed_twice(self):
        self.check_exclusion(renames("secret draft"), renames("draft final"))

    def test_excluded_name_is_reused(self):
        self.check_exclusion(renames("secret draft"), renames("draft final") + add("draft"))

    def test_excluded_column_takes_a_replicated_name(self):
        self.check_exclusion(renames("secret draft"), renames("qty stock", "draft qty"))

    def test_excluded_column_has_a_replicated_name_briefly(self):
        self.check_exclusion(add("other"), renames("qty stock", "secret qty") + WRITE
                             + renames("qty hidden"))

    def test_swap_with_an_excluded_column_is_undone(self):
        self.check_exclusion(add("other"), renames("qty stock", "secret qty") + WRITE
                             + renames("qty secret", "stock qty"))

    def test_new_excluded_column_takes_a_replicated_name(self):
        self.check_exclusion(drop("secret") + add("secret") + "UPDATE t SET secret = 42;",
                             renames("qty stock", "secret qty"))

    def test_replicated_name_is_reused_briefly(self):
        self.migrate_first("from: a, to: b, tables: [t]", add("other"))
        self.migrate_again(renames("qty stock", "secret qty") + WRITE + renames("qty code"))
        self.expect([self.b], "*", "1 1 42 written", "2 - - -")

    def test_new_excluded_column_is_renamed(self):
        self.check_exclusion(renames("secret draft") + add("secret"),
                             renames("secret final") + "UPDATE t SET final = 42;")

    def test_excluded_column_is_dropped(self):
        self.check_exclusion(renames("secret draft"), drop("draft") + add("other"))

    def test_short_new_column_is_written_and_renamed(self):
        self.migrate_first(MIRROR, add("draft") + add("spare"))
        self.b.sql("UPDATE t SET draft = 7")
        self.expect([self.a], "draft", "7")
        self.migrate_again(renames("draft final") + drop("spare"))
        self.expect([self.a, self.b], "*", "1 1 42 - 7", "2 - - - -")
        self.assertIn("renamed to final", self.events())
        self.assertNotIn("gap_found", self.cluster.logs())

    def test_rename_is_undone(self):
        self.migrate_first("from: a, to: b, tables: [t]", renames("qty stock"))
        self.migrate_again(renames("stock qty") + "UPDATE t SET qty = 2;")
        self.expect([self.b], "qty", "2", "-")
        self.cluster.kill("n1")
        self.a.sql(renames("qty stock", "stock qty") + "UPDATE t SET qty = 3")
        self.cluster.start("n1")
        self.expect([self.b], "qty", "3", "3")
        self.assertNotIn("gap_found", self.cluster.logs())


if __name__ == "__main__":
    main()
