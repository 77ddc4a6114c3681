"""`synodctl replicate` to an Iceberg catalog, whose tables PyIceberg reads."""

import signal
import threading

from harness import Mariadb, Postgres, Sqlite, main, wait_until
from harness.iceberg import Lake
from harness.replicate import ReplicateStory, kind, url

SCHEMA = """
CREATE TABLE item (id int PRIMARY KEY, name varchar(40), price decimal(10, 2));
CREATE TABLE visit (item int, note varchar(40));
INSERT INTO item VALUES (1, 'anvil', 12.5), (2, 'bolt', NULL), (3, 'crank', 3.25);
INSERT INTO visit VALUES (1, 'twice'), (1, 'twice')"""
TOKEN = "tr0ub4dor"  # ReplicateStory.ctl() fails if a command prints it.


class ToIceberg(ReplicateStory):
    def open_lake(self, directory=False):
        """Returns the URL of a new namespace."""
        self.lake = Lake(self, directory)
        self.storage = self.lake.catalog.storage.options()
        self.env.update(AWS_ACCESS_KEY_ID=self.storage["access_key"],
                        AWS_SECRET_ACCESS_KEY=self.storage["secret_key"],
                        AWS_REGION=self.storage["region"])
        host = self.lake.catalog.url.removeprefix("http://")
        return (f"iceberg+http://{TOKEN}@{host}?namespace={self.lake.namespace}"
                f"&path={self.lake.path}&every=1h" +
                ("" if directory else f"&endpoint={self.storage['endpoint']}"))

    def assert_current(self, source, *tables):
        directory, = self.data_directories()
        self.ctl("sync", "wait", "replica", "--endpoint", f"ipc://{directory}/admin.sock")
        for table in tables:
            self.lake.assert_equal(source, table)

    def assert_no_plain_secrets(self, process):
        files = [path for path in self.dir.glob("synod/**/*") if path.is_file()]
        for path in [*files, self.logs[process], *(
                self.dir / f"/proc/{process.pid}/{name}" for name in ("cmdline", "environ"))]:
            content = path.read_bytes()
            for secret in TOKEN, self.storage["secret_key"]:
                self.assertFalse(secret.encode() in content, f"{path} has a secret")

    def assert_cleaned(self, source):
        self.assertEqual(self.data_directories(), [])
        self.assertEqual(source.value({
            "postgresql": "SELECT count(*) FROM pg_replication_slots",
            "mariadb": "SELECT count(*) FROM information_schema.tables "
                       "WHERE table_name LIKE '%synod%'",
            "sqlite": "SELECT count(*) FROM sqlite_schema WHERE name LIKE '%synod%'",
        }[kind(source)]), "0")

    def stream_and_finish(self, source):
        source.sql(SCHEMA)
        urls = url(source), self.open_lake()
        process = self.start(*urls)
        self.assertIn("Verified 5 rows in 2 tables: equal", self.logs[process].read_text())
        self.assert_no_plain_secrets(process)
        source.sql("UPDATE item SET price = 7 WHERE id = 2; DELETE FROM item WHERE id = 1")
        self.assert_current(source, "item", "visit")

        source.sql("ALTER TABLE item ADD COLUMN stock int DEFAULT 4;"
                   "INSERT INTO item VALUES (4, 'drill', 1, 9);"
                   "CREATE TABLE maker (id int PRIMARY KEY, name varchar(40));"
                   "INSERT INTO maker VALUES (1, 'Acme')")
        wait_until(lambda: self.assert_current(source, "item", "maker") or True, "the additions")
        source.sql("ALTER TABLE item RENAME COLUMN name TO title;"
                   "UPDATE item SET title = 'nut' WHERE id = 2")
        wait_until(lambda: self.assert_current(source, "item") or True, "the new name")
        source.sql("ALTER TABLE item DROP COLUMN price; DROP TABLE maker;"
                   "INSERT INTO item VALUES (5, 'file', 0)")
        wait_until(lambda: self.assert_current(source, "item") or True, "the drops")

        self.stop(process, signal.SIGKILL)
        source.sql("DELETE FROM item WHERE id = 3; INSERT INTO visit VALUES (4, NULL)")
        self.assertIn("Done.", self.replicate(*urls, "--once").stderr)
        for table in "item", "visit":
            self.lake.assert_equal(source, table)
        self.assert_cleaned(source)

    def test_from_postgresql(self):
        self.stream_and_finish(Postgres(self).database("shop"))

    def test_from_mariadb(self):
        self.stream_and_finish(Mariadb(self).database("shop"))

    def test_from_sqlite(self):
        self.stream_and_finish(Sqlite(self, "shop"))

    def test_once_waits_for_a_quiet_source_and_keeps_existing_tables(self):
        source = Postgres(self).database("shop")
        source.sql(SCHEMA)
        urls = url(source), self.open_lake(directory=True)
        stopping = threading.Event()

        def write():
            while not stopping.wait(0.05):
                source.sql("UPDATE item SET price = price + 1")
        writer = threading.Thread(target=write)
        writer.start()
        try:
            process = self.start(*urls, "--once", until="stop its applications now")
        finally:
            stopping.set()
            writer.join()
        self.assertEqual(process.wait(120), 0, self.logs[process].read_text())
        self.lake.assert_equal(source, "item")
        self.assert_cleaned(source)

        rows = self.lake.rows("item")
        for change in "price = 0", "id = id + 10":
            source.sql(f"UPDATE item SET {change}")
            self.assertIn("already has rows", self.replicate(*urls, "--once", code=1).stderr)
        self.assertEqual(self.lake.rows("item"), rows)
        self.assert_cleaned(source)

    def test_once_copies_other_engines_and_prefix_keys(self):
        source = Mariadb(self).database("shop")
        source.sql("CREATE TABLE old (id int PRIMARY KEY) ENGINE = MyISAM;"
                   "CREATE TABLE token (id int) ENGINE = MEMORY;"
                   "CREATE TABLE session (id varbinary(192), PRIMARY KEY (id(100)));"
                   "INSERT INTO old VALUES (1); INSERT INTO token VALUES (2), (2);"
                   "INSERT INTO session VALUES ('a'), ('b')")
        self.replicate(url(source), self.open_lake(directory=True), "--once")
        for table, count in ("old", 1), ("token", 2), ("session", 2):
            self.assertEqual(len(self.lake.rows(table)), count)
        self.assertIn("ENGINE=MyISAM", source.sql("SHOW CREATE TABLE old")[0][1])

    def test_once_does_not_succeed_without_all_rows(self):
        source = Mariadb(self).database("shop")
        source.sql("CREATE TABLE old (id int PRIMARY KEY) WITH SYSTEM VERSIONING;"
                   "CREATE TABLE day (id int PRIMARY KEY, day date); SET sql_mode = '';"
                   "INSERT INTO day VALUES (1, '2020-01-01'), (2, '2020-00-00')")
        urls = url(source), self.open_lake(directory=True)
        self.assertIn("old cannot be copied", self.replicate(*urls, "--once", code=1).stderr)
        done = self.replicate(*urls, "--once", "--tables", "day", code=6)
        self.assertIn("rejected row id=2 of day", done.stderr)
        self.replicate(*urls, "--remove")
        self.assert_cleaned(source)

    def test_short_bad_urls_are_refused_without_showing_secrets(self):
        source = Sqlite(self, "shop")
        source.sql(SCHEMA)
        host = f"127.0.0.1:{self.port()}"
        for target, text in (
                (f"iceberg://{host}?namespce=a", "'namespce' is not supported"),
                (f"iceberg://{host}?catalog=a", "'catalog' is not supported"),
                (f"iceberg+ftp://{TOKEN}@{host}", "must begin with"),
                (f"iceberg://me:a/{TOKEN}@{host}", "percent-encode"),
                (f"iceberg://me:{TOKEN}?{TOKEN}@{host}", "percent-encode"),
                (f"iceberg://{host}?token=a&{TOKEN}", "percent-encode"),
                (f"iceberg://{host}?endpoint=http://me:{TOKEN}@{host}", "credentials"),
                ("iceberg://", "invalid URL")):
            self.assertIn(text, self.replicate(url(source), target, code=2).stderr)
        target = f"iceberg://me:{TOKEN}@{host}"
        self.replicate(target, url(source), code=2)
        self.replicate(url(source), target, "--bidirectional", code=2)
        self.assertIn("cannot connect to the target",
                      self.replicate(url(source), target, code=3).stderr)
        self.assertEqual(self.data_directories(), [])


if __name__ == "__main__":
    main()
