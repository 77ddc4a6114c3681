"""Repairs and undos whose rows wait for each other as dead letters."""

import time

import restore_test
from harness import Sqlite, Story, main, wait_until

LIBRARY = """
CREATE TABLE author (id int PRIMARY KEY, email text UNIQUE);
CREATE TABLE book (id int PRIMARY KEY,
  author_id int NOT NULL REFERENCES author (id) ON DELETE CASCADE)
"""
ROWS = """
INSERT INTO author VALUES (1, 'ann'), (2, 'bob');
INSERT INTO book VALUES (1, 1), (2, 2)
"""
NEW_KEYS = """
DELETE FROM book WHERE id = 2; DELETE FROM author WHERE id = 2;
INSERT INTO author VALUES (20, 'bob'); INSERT INTO book VALUES (20, 20)
"""
# Longer than the rests of the cascade check and of the lookup of waiting rows.
WATCH_S = 8
# By then, an idle task looks at its dead letters only every 25 seconds.
BACKOFF_S = 27


class RepairRelated(Story):
    databases = restore_test.Restore.databases
    create = restore_test.Restore.create
    sync = restore_test.Restore.sync
    settle = restore_test.Restore.settle

    def begin(self, two_way):
        self.two_way = two_way
        self.office, self.branch = self.databases(Sqlite, Sqlite)
        self.create(LIBRARY, ROWS)
        self.sync(two_way, "[author, book]")
        self.settle()
        # A replica that loses its first or last rows resynchronizes itself.
        for n in -3, -2, -1, 97, 98, 99:
            self.office.sql(f"INSERT INTO author VALUES ({n}, '{n}');"
                            f"INSERT INTO book VALUES ({n}, {n})")
        self.settle()

    def drift(self, statements):
        """Changes the branch without being captured."""
        if self.two_way:
            statements = (
                "UPDATE _synod_state SET applying = (SELECT side FROM _synod_capture);"
                f"{statements}; UPDATE _synod_state SET applying = ''")
        self.branch.sql(f"BEGIN IMMEDIATE; {statements}; COMMIT")

    def rows(self):
        return [[side.sql(f"SELECT * FROM {table} ORDER BY id")
                 for table in ("author", "book")] for side in self.sides]

    def letters(self):
        return self.cluster.run("dlq", "list", "-o", "name").stdout.split()

    def repair(self):
        office = self.rows()[0]
        summary = self.cluster.ctl("reconcile", "repair", "shop", "--from", "a",
                                   "--yes")["summary"]
        self.assertEqual(summary["remaining"], 0)
        self.assertEqual(self.rows(), [office, office])
        return summary["id"]

    def undo(self, repair, code, text):
        done = self.cluster.run("reconcile", "undo", repair, "--yes")
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertIn(text, done.stderr)

    def assert_stays(self, rows):
        end = time.monotonic() + WATCH_S
        while time.monotonic() < end:
            self.assertEqual(self.rows(), rows)
            time.sleep(0.2)
        self.assertEqual(self.letters(), [])

    def there_and_back(self, two_way):
        self.begin(two_way)
        self.drift(NEW_KEYS)
        before = self.rows()
        self.undo(self.repair(), 0, "2 inserted, 0 updated, 2 deleted")
        self.assert_stays(before)
        self.repair()

    def test_short_a_unique_value_changes_rows_bidirectional(self):
        self.there_and_back(True)

    def test_a_unique_value_changes_rows_one_way(self):
        self.there_and_back(False)

    def test_a_repair_releases_an_older_dead_letter(self):
        self.begin(False)
        self.drift("INSERT INTO author VALUES (30, 'cy')")
        self.office.sql("INSERT INTO author VALUES (3, 'cy'); INSERT INTO book VALUES (3, 3)")
        wait_until(lambda: len(self.letters()) == 2, "the dead letters")
        time.sleep(BACKOFF_S)
        self.repair()

    def blocked_undo(self, two_way):
        """Returns the rows from before the repair."""
        self.begin(two_way)
        self.drift("INSERT INTO author VALUES (30, 'cy'); INSERT INTO book VALUES (30, 30)")
        before = self.rows()
        repair = self.repair()
        self.office.sql("UPDATE author SET email = 'cy' WHERE id = 1")
        self.settle()
        self.undo(repair, 4, "0 inserted, 0 updated, 0 deleted")
        self.assertEqual(len(self.letters()), 2)
        return before

    def finishes_later(self, two_way):
        before = self.blocked_undo(two_way)
        self.cluster.ctl("dlq", "replay", "--all", "--yes")  # rejected again
        self.office.sql("UPDATE author SET email = 'ann' WHERE id = 1")
        wait_until(lambda: self.rows() == before, "the rest of the undo")
        self.assert_stays(before)

    def test_a_blocked_undo_finishes_later_bidirectional(self):
        self.finishes_later(True)

    def test_a_blocked_undo_finishes_later_one_way(self):
        self.finishes_later(False)

    def test_a_later_write_replaces_a_blocked_undo(self):
        self.blocked_undo(True)
        self.office.sql("INSERT INTO author VALUES (30, 'di'); INSERT INTO book VALUES (30, 1)")
        office = self.rows()[0]
        wait_until(lambda: self.rows() == [office, office] and not self.letters(),
                   "the office's rows on both sides")


if __name__ == "__main__":
    main()
