"""A database moves into an empty one, and the application continues there."""

import threading

from harness import Mariadb, Postgres, SqlError, main
from mirror_test import ONE_WAY, SchemaStory, dump_schema


class Cutover(SchemaStory):
    def cut_over(self, *flags):
        items = self.cluster.ctl("sync", "cutover", "s", *flags, cwd=self.dir)["result"]
        return [item["object"] for item in items if item["status"] == "missing"]

    def expect_refusal(self, text, *flags):
        done = self.cluster.run("sync", "cutover", "s", *flags, cwd=self.dir)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(text, done.stderr)

    def move(self, shape=ONE_WAY):
        self.a.sql("INSERT INTO author (name) VALUES ('gone'); DELETE FROM author WHERE id = 3")
        self.start(shape, "--create")
        self.a.sql("UPDATE author SET mood = 'high'")
        schema = dump_schema(self.a)
        missing = self.cut_over("--reverse", "--yes")
        self.b.sql("INSERT INTO author (name) VALUES ('new'); INSERT INTO book (author_id) VALUES (4)")
        for statement in ("UPDATE book SET price = 0", "UPDATE book SET author_id = 9",
                          "UPDATE author SET name = 'a'"):
            self.assertRaises(SqlError, self.b.sql, statement)
        for side in self.b, self.a:
            self.wait_equal(lambda db=side: db.sql("SELECT id, mood FROM author ORDER BY id"),
                            [("1", "high"), ("2", "high"), ("4", "low")])
        self.wait_equal(lambda: self.a.value("SELECT count(*) FROM book"), "4")
        self.cut_over()
        self.a.sql("INSERT INTO book (author_id) VALUES (4)")
        self.assertEqual(dump_schema(self.a), schema)
        return missing

    def test_short_postgres(self):
        self.open(Postgres(self))
        self.a.sql("""CREATE SEQUENCE invoice; SELECT setval('invoice', 70);
                      CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'""")
        self.assertEqual(self.move(), ["function public.f"])
        self.assertEqual(self.b.value("SELECT nextval('invoice')"), "71")

    def test_mariadb_to_postgres(self):
        self.open(Mariadb(self), Postgres(self))
        self.assertEqual(self.move(), ["column mood of author", "the collation of column name of author",
                                       "the collation of column title of book", "comments"])

    def test_mariadb(self):
        self.open(Mariadb(self), Mariadb(self))
        self.assertEqual(self.move(), [])

    def test_waiting_batch(self):
        self.open(Postgres(self))
        self.start("from: a, to: b, batch_every: 24h", "--create")
        self.cut_over()
        self.a.sql("INSERT INTO author (name) VALUES ('late')")
        self.cut_over()
        self.assertEqual(self.b.value("SELECT name FROM author WHERE id = 3"), "late")

    def test_refusals(self):
        self.open(Postgres(self))
        self.start(ONE_WAY)
        self.expect_equal()
        stop = threading.Event()

        def write():
            while not stop.wait(0.2):
                self.a.sql("UPDATE book SET price = price + 1")

        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(stop.set)
        self.expect_refusal("table public.book is still being written", "--reverse", "--yes",
                            "--wait", "1s")
        stop.set()
        writer.join()
        self.b.sql("UPDATE author SET name = 'other' WHERE id = 1")
        self.expect_refusal("table public.author differs in 1 row", "--reverse", "--yes")
        self.assertEqual(self.a.value("SELECT name FROM author WHERE id = 1"), "a")


if __name__ == "__main__":
    main()
