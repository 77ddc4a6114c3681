"""`synodctl replicate` between products: the types and rules that follow from the values."""

from harness import Mariadb, Postgres, SqlError, Sqlite, main
from harness.replicate import ReplicateStory, kind, url

UUID = "0123456789abcdef0123456789abcdef"
DASHED = "01234567-89ab-cdef-0123-456789abcdef"
# The declared type, the values, their type in PostgreSQL, and their text there.
SQLITE_COLUMNS = [
    ("STRING", "'a', '12', 1.5", "text", ["a", "12", "1.5"]),
    ("", "1, 2, NULL", "bigint", ["1", "2", None]),
    ("", "1, 2.5, NULL", "numeric", ["1", "2.5", None]),
    ("", "0.1, 1e300, NULL", "double precision", ["0.1", "1e+300", None]),
    ("", "1, 'a', x'00ff'", "bytea", [r"\x31", r"\x61", r"\x00ff"]),
    ("INTEGER", "1, '', NULL", "text", ["1", "", None]),
    ("INTEGER", "1, 0.5, NULL", "numeric", ["1", "0.5", None]),
    ("REAL", "0.30000000000000004, 'n/a', NULL", "text", ["0.30000000000000004", "n/a", None]),
    ("BOOLEAN", "'t', 0, 'FALSE'", "boolean", ["true", "false", "false"]),
    ("BOOLEAN", "1, 0, 2", "bigint", ["1", "0", "2"]),
    ("BOOLEAN", "1, 0, 'yes'", "text", ["1", "0", "yes"]),
    ("BLOB", "'ab', x'00', NULL", "bytea", [r"\x6162", r"\x00", None]),
    ("BINARY(2)", "x'0001', x'', NULL", "bytea", [r"\x0001", r"\x", None]),
    ("TEXT", "'a' || char(0), 'b', NULL", "bytea", [r"\x6100", r"\x62", None]),
    ("TEXT", "CAST(x'ff' AS TEXT), x'00', ''", "bytea", [r"\xff", r"\x00", r"\x"]),
    ("DATETIME", "1700000000, 0, NULL", "bigint", ["1700000000", "0", None]),
    ("DATETIME", "1700000000, 1700000000123, '2024-01-02T03:04:05'",
     "timestamp without time zone",
     ["2023-11-14 22:13:20", "2023-11-14 22:13:20.123", "2024-01-02 03:04:05"]),
    ("DATETIME", "'2024-01-02 03:04:05.123456789+02:00', '0000-00-00 00:00:00', NULL",
     "timestamp with time zone", ["2024-01-02 01:04:05.123456+00", None, None]),
    ("DATETIME", "'2024-01-02 03:04:05+02:00', '2024-01-02 03:04:05', NULL",
     "timestamp with time zone", ["2024-01-02 01:04:05+00", "2024-01-02 03:04:05+00", None]),
    ("DATE", "'2024-01-02', '2024-02-30', NULL", "text", ["2024-01-02", "2024-02-30", None]),
    ("TIME", "'03:04', '23:59:59.5', NULL", "time without time zone",
     ["03:04:00", "23:59:59.5", None]),
    ("DECIMAL(4,1)", "1.25, 100000, NULL", "numeric", ["1.25", "100000.0", None]),
    ("JSON", "'[1]', 2, NULL", "json", ["[1]", "2", None]),
    ("JSON", "'[1]', '[', NULL", "text", ["[1]", "[", None]),
    ("UUID", f"'{DASHED}', '{UUID}', NULL", "uuid", [DASHED, DASHED, None]),
    ("char(32)", f"'{UUID}', NULL, NULL", "text", [UUID, None, None]),
]
SQLITE_VALUES = "WITH {} SELECT {} FROM (VALUES (1), (2), (3)) n".format(
    ", ".join(f"v{i} (a, b, c) AS (VALUES ({c[1]}))" for i, c in enumerate(SQLITE_COLUMNS)),
    ", ".join(f"(SELECT CASE n.column1 WHEN 1 THEN a WHEN 2 THEN b ELSE c END FROM v{i})"
              for i in range(len(SQLITE_COLUMNS))))
MARIADB_VALUES = """
SET sql_mode = 'ALLOW_INVALID_DATES';
CREATE TABLE post (id bigint unsigned AUTO_INCREMENT PRIMARY KEY, big bigint unsigned,
    made datetime NOT NULL, seen timestamp NOT NULL DEFAULT '0000-00-00 00:00:00',
    due date NOT NULL DEFAULT '0000-00-00', born date, flag tinyint(1), level tinyint(1),
    opens time, lasts time, body text);
INSERT INTO post VALUES
    (1, 18446744073709551615, '0000-00-00 00:00:00', DEFAULT, '2024-01-02', '2020-02-00', 1, 2,
     '08:00', '100:00', concat('a', char(0))),
    (2, 1, '2024-01-02 03:04:05', from_unixtime(86400), '2024-01-03', '2020-02-31', 0, 0,
     '23:59', '01:00', 'b')"""
ACCOUNTS = """
CREATE TABLE country (code char(2) PRIMARY KEY);
CREATE TABLE account (id int PRIMARY KEY, email varchar(20) NOT NULL UNIQUE,
    token varchar(9) COLLATE utf8mb4_bin, country char(2) REFERENCES country (code),
    mood enum('low', 'it''s') DEFAULT 'low',
    changed datetime NOT NULL DEFAULT '2000-01-01' ON UPDATE CURRENT_TIMESTAMP);
INSERT INTO country VALUES ('DE');
INSERT INTO account (id, email, token, country) VALUES (1, 'Ann@example.org', 'Ab', 'de')"""


def types(db, table):
    if kind(db) == "sqlite":
        return [t for t, in db.sql(f"SELECT type FROM pragma_table_info('{table}')")]
    column, schema = (("udt_name", "'public'") if kind(db) == "postgresql"
                      else ("column_type", "database()"))
    return [t for t, in db.sql(
        f"SELECT {column} FROM information_schema.columns WHERE table_name = '{table}' "
        f"AND table_schema = {schema} ORDER BY ordinal_position")]


def fill(db, sql):
    db.sql(sql)
    return db


class ChangeProduct(ReplicateStory):
    def once(self, source, target, *flags, **options):
        return self.replicate(url(source), url(target), "--once", *flags, **options).stderr

    def refuses(self, db, *statements):
        for sql in statements:
            with self.assertRaises(SqlError, msg=sql):
                db.sql(sql)

    def stream_and_finish(self, source, target, table, change):
        """Returns the plan. The resumed command verifies the streamed rows."""
        process = self.start(url(source), url(target))
        source.sql(change)
        count = f"SELECT count(*) FROM {table}"
        self.wait_equal(lambda: target.value(count), source.value(count))
        self.stop(process)
        self.once(source, target)
        return self.logs[process].read_text()

    def check_sqlite_values(self, target, copies):
        for i, (declared, values, type_name, texts) in enumerate(SQLITE_COLUMNS):
            with self.subTest(declared=declared, values=values):
                self.assertCountEqual(
                    target.sql(f"SET timezone = UTC; SELECT pg_typeof(c{i}), c{i}::text FROM t"),
                    [(type_name, text) for text in texts] * copies)

    def test_short_sqlite_values(self):
        names = ", ".join(f"c{i}" for i in range(len(SQLITE_COLUMNS)))
        columns = ", ".join(f"c{i} {c[0]}" for i, c in enumerate(SQLITE_COLUMNS))
        insert = f"INSERT INTO t ({names}) {SQLITE_VALUES}"
        source = fill(Sqlite(self, "a"),
                      f"CREATE TABLE t (id integer PRIMARY KEY, {columns}); {insert}")
        target = Postgres(self).database("b")

        plan = self.stream_and_finish(source, target, "t", insert)

        self.check_sqlite_values(target, 2)
        self.assertNotIn("cannot be streamed", plan)
        self.assertRegex(plan, r"nanoseconds are cut to microseconds\s+t.c17 \(2 values\)")

    def test_sqlite_values_without_a_node(self):
        """A key that needs a conversion cannot be streamed, so the source converts all values."""
        columns = ", ".join(f"c{i} {c[0]}" for i, c in enumerate(SQLITE_COLUMNS))
        source = fill(Sqlite(self, "a"), f"""
            CREATE TABLE other (id integer PRIMARY KEY);
            CREATE TABLE t (id STRING PRIMARY KEY, {columns});
            INSERT INTO t SELECT 'k' || row_number() OVER (), * FROM ({SQLITE_VALUES});
            CREATE TABLE tag (name text PRIMARY KEY); INSERT INTO tag VALUES (NULL), ('a')""")
        target = Postgres(self).database("b")

        self.once(source, target)

        self.check_sqlite_values(target, 1)
        self.assertEqual(target.sql("SELECT * FROM tag ORDER BY 1"), [("a",), (None,)])
        self.refuses(target, "INSERT INTO tag VALUES ('a')")
        self.once(source, Mariadb(self).database("c"))

    def test_django_and_foreign_keys(self):
        source = fill(Sqlite(self, "a"), f"""
            CREATE TABLE django_migrations (id integer PRIMARY KEY, applied datetime);
            CREATE TABLE page (id char(32) PRIMARY KEY, n integer UNIQUE,
                content text CHECK (json_valid(content) OR content IS NULL));
            CREATE TABLE link (id BINARY(2) PRIMARY KEY, page char(32) REFERENCES page,
                n text REFERENCES page (n));
            INSERT INTO page VALUES ('{UUID}', 7, '{{"b": 1,"a": 2}}');
            INSERT INTO link VALUES (x'0001', '{UUID}', '7')""")
        target = Postgres(self).database("b")

        self.stream_and_finish(source, target, "link",
                               f"INSERT INTO link VALUES (x'0002', '{UUID}', '7')")

        self.assertEqual([types(target, t) for t in ("django_migrations", "page", "link")],
                         [["int8", "timestamptz"], ["uuid", "int8", "jsonb"],
                          ["bytea", "uuid", "int8"]])
        self.assertEqual(target.sql("SELECT id, content -> 'a' FROM page"), [(DASHED, "2")])
        self.refuses(target, "UPDATE link SET n = 8", "UPDATE link SET page = gen_random_uuid()")

    def test_short_mariadb_values(self):
        source = fill(Mariadb(self).database("a"), MARIADB_VALUES)
        target = Postgres(self).database("b")

        plan = self.stream_and_finish(
            source, target, "post",
            "INSERT INTO post (id, made, born, body) VALUES (3, 0, '2021-00-00', char(0))")

        self.assertEqual(types(target, "post"), [
            "int8", "numeric", "timestamp", "timestamptz", "date", "text", "bool", "int2", "time",
            "interval", "bytea"])
        self.assertEqual(
            target.sql("SELECT made, seen IS NULL, due, born, level, body FROM post ORDER BY id"),
            [(None, "t", "2024-01-02", "2020-02-00", "2", r"\x6100"),
             ("2024-01-02 03:04:05", "f", "2024-01-03", "2020-02-31", "0", r"\x62"),
             (None, "t", None, "2021-00-00", None, r"\x00")])
        self.assertRegex(plan, r"zero dates become NULL.*\n.*post.made \(1 value\).*post.due")
        self.assertIn("--cast TABLE.COLUMN=text", plan)
        target.sql("INSERT INTO post DEFAULT VALUES")

        lite = Sqlite(self, "c")
        self.once(source, lite)
        self.assertEqual(lite.sql("SELECT big, made, seen, born FROM post WHERE id < 3"), [
            ("18446744073709551615", None, None, "2020-02-00"),
            ("1", "2024-01-02 03:04:05", "1970-01-02 00:00:00", "2020-02-31")])

    def test_copied_tables_take_what_streamed_ones_take(self):
        source, target = Mariadb(self).database("a"), Sqlite(self, "b")
        source.sql("""SET sql_mode = '';
            CREATE TABLE streamed (id int PRIMARY KEY, d date, n decimal(30, 18));
            INSERT INTO streamed VALUES (1, '2020-02-00', 1e-18), (2, '2020-02-01', 1.5);
            CREATE TABLE copied ENGINE = MyISAM SELECT * FROM streamed""")
        self.replicate(url(source), url(target), "--once")
        self.assertEqual(target.sql("SELECT * FROM copied"), target.sql("SELECT * FROM streamed"))
        self.assertEqual(target.sql("SELECT d, n > 0 FROM copied WHERE id = 1"), [("2020-02-00", "1")])

    def test_the_remaining_sql_runs_although_zero_dates_became_null(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""SET sql_mode = ''; CREATE TABLE item (id int PRIMARY KEY, d date NOT NULL);
            INSERT INTO item VALUES (1, 0)""")
        self.assertIn("NOT NULL on column d", self.replicate(url(source), url(target), "--once").stderr)
        target.sql((self.dir / "b-finish.sql").read_text() + "SELECT 1")

    def test_zero_dates_in_a_key(self):
        source = fill(Mariadb(self).database("a"), """
            SET sql_mode = ''; CREATE TABLE other (id int PRIMARY KEY);
            CREATE TABLE day (day date PRIMARY KEY, at datetime NOT NULL, body text);
            INSERT INTO day VALUES (0, 0, char(0)), ('2024-01-02', '2024-01-02', 'é')""")
        target = Postgres(self).database("b")

        self.once(source, target)

        self.assertEqual(target.sql("SELECT * FROM day ORDER BY 1"), [
            ("-infinity", None, r"\x00"), ("2024-01-02", "2024-01-02 00:00:00", r"\xc3a9")])

    def test_bidirectional_rules_leave_the_source_as_it_is(self):
        source = fill(Mariadb(self).database("a"), """
            SET sql_mode = ''; CREATE TABLE post (id int PRIMARY KEY, n int, body text,
                made datetime NOT NULL DEFAULT '0000-00-00 00:00:00');
            INSERT INTO post (id, body) VALUES (1, char(0))""")
        postgres = Postgres(self)
        target = postgres.database("b")
        process = self.start(url(source), url(target), "--bidirectional")

        target.sql("UPDATE post SET n = 1; INSERT INTO post (id) VALUES (2)")

        self.wait_equal(lambda: source.sql("SELECT n, hex(body), made FROM post ORDER BY id"),
                        [("1", "00", "0000-00-00 00:00:00"), (None, None, "0000-00-00 00:00:00")])
        self.stop(process)
        mixed = fill(Sqlite(self, "c"), "CREATE TABLE t (id integer PRIMARY KEY, done BOOLEAN);"
                                        "INSERT INTO t VALUES (1, 't'), (2, 1)")
        done = self.replicate(url(mixed), url(postgres.database("d")), "--bidirectional", code=1)
        self.assertIn("t.done", done.stderr)

    def test_postgres_values(self):
        source = fill(Postgres(self).database("a"), """
            CREATE TABLE item (id int PRIMARY KEY, price numeric(18,2), rate numeric,
                huge numeric, until timestamp, x float8);
            INSERT INTO item VALUES (1, 9, 0.5, 1e40, 'infinity', 'NaN'),
                (2, 100, 10, 0.1234567890123456789, '2024-01-02', 0.1)""")
        lite, mariadb = Sqlite(self, "b"), Mariadb(self).database("c")

        for target in lite, mariadb:
            self.once(source, target)
            self.assertEqual(target.sql("SELECT huge, until, x FROM item ORDER BY id"), [
                ("1" + "0" * 40, "infinity", "NaN"),
                ("0.1234567890123456789", "2024-01-02 00:00:00", "0.1")])
        self.assertEqual(lite.sql("SELECT max(price), max(rate) FROM item"), [("100", "10")])

    def test_long_keys_and_rows(self):
        wide = ", ".join([f"w{i} varchar(4000)" for i in range(6)] +
                         [f"n{i} varchar(60)" for i in range(50)])
        source = fill(Postgres(self).database("a"), f"""
            CREATE TABLE state (a text, b text, c text, d text, PRIMARY KEY (a, b, c, d), {wide});
            CREATE TABLE edge (id bytea PRIMARY KEY, a text, b text, c text, d text,
                url text UNIQUE, FOREIGN KEY (a, b, c, d) REFERENCES state);
            INSERT INTO state (a, b, c, d) VALUES (repeat('é', 400), 'b', 'c', 'd'),
                (repeat('é', 400), 'B', 'c', 'd');
            INSERT INTO edge VALUES ('x', repeat('é', 400), 'b', 'c', 'd', repeat('u', 1000))""")
        target = Mariadb(self).database("b")

        self.once(source, target)

        self.assertEqual(target.value("SELECT count(*) FROM state NATURAL LEFT JOIN edge"), "2")
        self.refuses(target, "UPDATE edge SET b = 'x'",
                     "INSERT INTO edge (id, url) SELECT 'y', url FROM edge")

    def test_rules_of_columns_stay(self):
        source = fill(Mariadb(self).database("a"), ACCOUNTS)
        postgres = Postgres(self).database("b")
        self.stream_and_finish(source, postgres, "account", """
            ALTER TABLE account MODIFY mood enum('low', 'it''s', 'new') DEFAULT 'low';
            INSERT INTO account (id, email, mood) VALUES (2, 'bob', 'new')""")
        lite = Sqlite(self, "c")
        self.once(source, lite)

        for target in postgres, lite:
            self.assertEqual(target.sql(
                "SELECT id FROM account WHERE email = 'ann@EXAMPLE.org' AND email LIKE 'aNN%' "
                "AND token <> 'ab'"), [("1",)])
            self.refuses(target, "INSERT INTO account (id, email) VALUES (3, 'BOB')",
                         "INSERT INTO account (id, email, mood) VALUES (3, 'c', 'odd')",
                         "UPDATE account SET mood = 'odd'")
            target.sql("UPDATE account SET mood = 'it''s' WHERE id = 1;"
                       "UPDATE account SET mood = 'new' WHERE id = 2")
            self.assertEqual(target.sql("SELECT id FROM account WHERE changed > '2001-01-01'"),
                             [("1",)])
            target.sql("UPDATE account SET mood = 'low', changed = '1999-01-01'")
            self.assertEqual(target.sql("SELECT id FROM account WHERE changed > '2000-01-01'"), [])
        postgres.sql("UPDATE account SET country = 'dE'")
        self.refuses(postgres, "UPDATE account SET email = id || repeat('x', 20)",
                     "INSERT INTO country VALUES ('de')", "UPDATE account SET country = 'xx'")

    def test_nocase_needs_unique_rows_and_the_extension(self):
        source = fill(Sqlite(self, "a"), """
            CREATE TABLE t (id integer PRIMARY KEY, a text COLLATE NOCASE UNIQUE,
                b text COLLATE NOCASE UNIQUE);
            INSERT INTO t VALUES (1, 'Zoë', 'é'), (2, 'Zoe', 'É')""")
        postgres = Postgres(self)
        for target in postgres.database("b"), Mariadb(self).database("b"):
            self.assertRegex(self.once(source, target), r"become case-sensitive.*\n\s+t.b\n")
            self.assertEqual(target.sql("SELECT id FROM t WHERE a = 'zoë' AND b = 'é'"), [("1",)])

        target = fill(postgres.database("c"),
                      "CREATE ROLE app LOGIN; GRANT CREATE ON SCHEMA public TO app")
        script = self.replicate(url(source), url(target, "app"), "--sql").stdout
        target.sql(script.replace("\\set ON_ERROR_STOP on", ""))
        done = self.replicate(url(source), url(target, "app"), "--once")
        self.assertIn("the extension citext cannot be created", done.stderr)
        self.assertEqual(types(target, "t"), ["int8", "text", "text"])

    def test_cast(self):
        source = fill(Mariadb(self).database("a"), """
            CREATE TABLE t (id int PRIMARY KEY, body text, flag tinyint(1), n varchar(9),
                price decimal(9,3), doc mediumtext);
            INSERT INTO t VALUES (1, concat('a', char(0), 'b'), 1, '12', 1.5, '[1]'),
                (2, 'long', 0, NULL, 1.125, NULL)""")
        target = Postgres(self).database("b")
        for cast in ("t.n", "=text", "t.n=", "t.x=text", "u.*=text", "blob=text", "t.n=nothing",
                     "t.n=text; DROP TABLE t", "t.n=text, x int", "t.n=int default 1",
                     "t.n=int references t", "t.n=text) --", "t.n=varchar(1"):
            with self.subTest(cast=cast):
                self.assertIn(cast, self.once(source, target, "--cast", cast, code=2))
        self.assertIn(
            "1 value of t.body as character varying(2), 1 value of t.price as numeric(9,2)",
            self.once(source, target, "--cast", "t.body=varchar(2)", "--cast",
                      "decimal=numeric(9,2)", code=1))
        self.assertEqual(types(target, "t"), [])

        plan = self.once(source, target, "--cast", "t.body=text", "--cast", "tinyint(1)=smallint",
                         "--cast", "*.n=INT", "--cast", "decimal=float8", "--cast", "t.d*=jsonb")

        self.assertEqual(types(target, "t"), ["int4", "text", "int2", "int4", "float8", "jsonb"])
        self.assertEqual(target.sql("SELECT * FROM t WHERE id = 1"),
                         [("1", "ab", "1", "12", "1.5", "[1]")])
        self.assertRegex(plan, r"NUL characters are removed.*\s+t.body \(1 value\)")


if __name__ == "__main__":
    main()
