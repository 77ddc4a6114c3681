"""`synodctl replicate --once` copies what it cannot stream. The databases are the judges."""

import signal

from harness import Mariadb, Postgres, Sqlite, main, wait_until
from harness.replicate import ReplicateStory, kind, url
from harness.story import DEADLINE_S

FAILED = 1
# For each product, the column types with a few values of each.
TYPES = {
    "postgresql": {
        "boolean": ["true", "false"],
        "smallint": ["-32768"],
        "bigint": ["-9223372036854775808", "9223372036854775807"],
        "numeric(30, 10)": ["12345678901234567890.0123456789", "-0.5"],
        "real": ["1.1", "3.4028235e38"],
        "double precision": ["0.1", "1.7976931348623157e308", "2.2250738585072014e-308"],
        "text": ["''", r"'it''s \ 😀 '", "e'a\\nb'"],
        "char(5)": ["'ab'"],
        "varchar(5)": ["'ü'"],
        "bytea": ["''", r"'\x00ff275c'"],
        "date": ["'0001-01-01'", "'2024-02-29'"],
        "time": ["'23:59:59.999999'"],
        "timestamp": ["'2024-02-29 01:02:03.45'"],
        "timestamptz": ["'2024-02-29 01:02:03+05:30'"],
        "interval": ["'1 year 2 days 00:00:03.5'"],
        "uuid": ["'123e4567-e89b-42d3-a456-426614174000'"],
        "json": ["""'{"b":  1, "a": [null]}'""", "'null'"],
        "jsonb": ["""'{"b": 1.50}'"""],
        "mood": ["'high'"],
        "bit(3)": ["'101'"],
        "inet": ["'10.0.0.1/8'"],
        "integer[]": ["'{1,NULL}'"],
        "point": ["'(1.5,2)'"],
    },
    "mariadb": {
        "tinyint(1)": ["0", "1"],
        "boolean": ["1", "2"],
        "int(5) unsigned zerofill": ["42", "4294967295"],
        "bigint unsigned": ["18446744073709551615"],
        "decimal(30, 10)": ["12345678901234567890.0123456789", "-0.5"],
        "float": ["16777216", "1.2345678", "3.4028234e38"],
        "float(7, 2)": ["1.1"],
        "double": ["0.1", "1.7976931348623157e308"],
        "varchar(20) CHARACTER SET utf8mb4": ["''", r"'it''s \\ 😀 '"],
        "varchar(5) CHARACTER SET latin1": ["'ü€'"],
        "char(5)": ["'ab'"],
        "text": [r"'O:1:\0a\0b'"],
        "binary(3)": ["x'00ff'"],
        "blob": ["''", "x'00ff275c'"],
        "date": ["'2024-02-29'", "'0000-00-00'"],
        "time(3)": ["'12:00:00.5'"],
        "time": ["'-838:59:59'"],
        "datetime(6)": ["'2024-02-29 01:02:03.45'", "'0000-00-00'"],
        "timestamp NULL": ["'2024-02-29 01:02:03'"],
        "year": ["0", "2155"],
        "enum('low', 'high')": ["'high'"],
        "set('a', 'b')": ["''", "'a,b'"],
        "bit(1)": ["1", "0"],
        "bit(12)": ["b'100000000101'"],
        "json": ["""'{"b":  1, "a": [null]}'"""],
        "uuid": ["'123e4567-e89b-42d3-a456-426614174000'"],
        "inet6": ["'::1'"],
        "point": ["point(1.5, 2)"],
    },
    "sqlite": {
        "integer": ["-9223372036854775808", "9223372036854775807"],
        "real": ["0.1", "1.0 / 3", "1e308"],
        "text": ["''", r"'it''s \ 😀 '"],
        "varchar(9)": ["'a' || char(0) || 'b'"],
        "blob": ["x''", "x'00ff275c'", "'text'"],
        "boolean": ["1", "0", "'t'"],
        "decimal(10, 2)": ["0.1 + 0.2", "7"],
        "date": ["'2024-02-29'"],
        "datetime": ["'2024-02-29 01:02:03.45'", "1700000000", "'2024-02-29T01:02:03+02:00'"],
        "uuid": ["'123e4567-e89b-42d3-a456-426614174000'"],
        "json": ["""'{"a": [null]}'"""],
        "": ["1", "1.5", "'one'"],
    },
}
UNSTREAMABLE = {
    "postgresql": "CREATE UNLOGGED TABLE copied (id integer PRIMARY KEY, {})",
    "mariadb": "CREATE TABLE copied (id integer PRIMARY KEY, {}) ENGINE = MyISAM",
    # The key has no type.
    "sqlite": "CREATE TABLE copied (id PRIMARY KEY, {})",
}
EXACTLY = {"postgresql": "{0}::text", "mariadb": "hex(concat({0}))",
           "sqlite": "typeof({0}), hex({0}), quote({0})"}


def fill_twins(db):
    """Gives the tables `streamed` and `copied` the same rows."""
    types = TYPES[kind(db)]
    columns = ", ".join(f"c{i} {name}" for i, name in enumerate(types))
    if kind(db) == "postgresql":
        db.sql("CREATE TYPE mood AS ENUM ('low', 'high')")
    db.sql(f"CREATE TABLE streamed (id integer PRIMARY KEY, {columns})")
    db.sql(UNSTREAMABLE[kind(db)].format(columns))
    for row in range(4):
        values = ", ".join((given + ["NULL"] * 4)[row] for given in types.values())
        for table in "streamed", "copied":
            db.sql(f"INSERT INTO {table} VALUES ({row}, {values})")
    return db


def exactly(db, table, column):
    return db.sql(f"SELECT {EXACTLY[kind(db)].format(column)} FROM {table} ORDER BY id")


class Copy(ReplicateStory):
    def move(self, source, target, *flags, code=0):
        return self.replicate(url(source), url(target), "--once", *flags, code=code).stderr

    def pair(self, product):
        server = product(self)
        return server.database("a"), server.database("b")

    def assert_same(self, source, target, *queries):
        for query in queries:
            self.assertEqual(target.sql(query), source.sql(query), query)

    def check_types(self, name):
        """Each value must arrive as a node writes it, and within one product as it was."""
        products = {"postgresql": Postgres(self).database, "mariadb": Mariadb(self).database,
                    "sqlite": lambda database: Sqlite(self, database)}
        source = fill_twins(products[name]("a"))
        for other, create in products.items():
            with self.subTest(target=other):
                target = create("b")
                told = self.move(source, target)
                self.assertRegex(told, r"cannot be streamed.*\n +\S*copied:")
                self.assertNotIn("resynchronizes the table", told)
                judge = source if name == other else target
                for i, declared in enumerate(TYPES[name]):
                    self.assertEqual(exactly(target, "copied", f"c{i}"),
                                     exactly(judge, "streamed", f"c{i}"), declared)

    def test_types_of_postgres(self):
        self.check_types("postgresql")

    def test_types_of_mariadb(self):
        self.check_types("mariadb")

    def test_types_of_sqlite(self):
        self.check_types("sqlite")

    def test_short_mariadb_keeps_lax_values_and_history(self):
        source, target = self.pair(Mariadb)
        source.sql("""SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES';
            CREATE TABLE lax (id int AUTO_INCREMENT PRIMARY KEY, day date, f float,
                e enum('', 'a'), j varchar(5) CHARACTER SET cp932, hidden int INVISIBLE,
                twice int AS (hidden * 2) STORED) ENGINE = Aria;
            INSERT INTO lax (id, day, f, e, j, hidden) VALUES
                (0, '2023-02-31', 1.2345678, 'none', x'ed40', 7),
                (1, '2023-00-00', -1e-30, '', x'fa5c', NULL);
            CREATE TABLE `it's` (n int) ENGINE = MEMORY; INSERT INTO `it's` VALUES (1), (1);
            CREATE TABLE part (n int) ENGINE = MyISAM; INSERT INTO part VALUES (1), (2);
            CREATE TABLE merged (n int) ENGINE = MERGE UNION = (part);
            CREATE TABLE price (id int PRIMARY KEY, n int) WITH SYSTEM VERSIONING;
            CREATE TABLE rate (id int PRIMARY KEY, n int, since timestamp(6) AS ROW START,
                till timestamp(6) AS ROW END, PERIOD FOR SYSTEM_TIME (since, till))
                WITH SYSTEM VERSIONING""")
        for table in "price", "rate":
            source.sql(f"""INSERT INTO {table} (id, n) VALUES (1, 1), (2, 1);
                UPDATE {table} SET n = 2; DELETE FROM {table} WHERE id = 2""")
        self.move(source, target)
        self.assert_same(
            source, target, "SELECT id, day, f * 1e0, e + 0, hex(j), hidden, twice FROM lax",
            "SELECT * FROM `it's`", "SELECT * FROM part", "SELECT * FROM merged",
            "SELECT *, row_start, row_end FROM price FOR SYSTEM_TIME ALL ORDER BY id, n",
            "SELECT * FROM rate FOR SYSTEM_TIME ALL ORDER BY id, n")
        self.assertEqual(target.sql("SELECT * FROM price"), [("1", "2")])
        lite = Sqlite(self, "c")
        self.assertIn("history of table price (3 rows) is not copied",
                      self.move(source, lite, "--tables", "price"))
        self.assertEqual(lite.sql("SELECT * FROM price"), [("1", "2")])

    def test_short_postgres_tables_and_large_objects(self):
        source, target = self.pair(Postgres)
        source.sql("""CREATE ROLE "Ann"; CREATE ROLE reader;
            CREATE UNLOGGED TABLE parent (id int GENERATED ALWAYS AS IDENTITY, n numeric,
                twice int GENERATED ALWAYS AS (id * 2) STORED);
            CREATE UNLOGGED TABLE heir (extra text) INHERITS (parent);
            INSERT INTO parent (n) VALUES ('NaN'), (1.50); INSERT INTO heir (id) VALUES (9);
            CREATE UNLOGGED TABLE bare (); INSERT INTO bare SELECT FROM generate_series(1, 3);
            CREATE TABLE split (id int PRIMARY KEY DEFERRABLE) PARTITION BY RANGE (id);
            CREATE TABLE low PARTITION OF split FOR VALUES FROM (0) TO (5);
            CREATE TABLE high PARTITION OF split DEFAULT;
            INSERT INTO split SELECT generate_series(1, 100000);
            SELECT lo_from_bytea(4000000000, decode(repeat('00ff27', 400000), 'hex')),
                lo_from_bytea(70001, ''), lo_from_bytea(70002, repeat('x', 131072)::bytea);
            SELECT lo_from_bytea(80000 + n, n::text::bytea) FROM generate_series(1, 120) n;
            COMMENT ON LARGE OBJECT 70001 IS 'it''s empty';
            ALTER LARGE OBJECT 70002 OWNER TO "Ann";
            GRANT SELECT ON LARGE OBJECT 70002 TO reader WITH GRANT OPTION""")
        target.sql("SELECT lo_from_bytea(5, 'mine')")
        self.assertIn("123 large objects", self.move(source, target))
        self.assert_same(
            source, target, "SELECT tableoid::regclass, * FROM parent ORDER BY id",
            "SELECT count(*) FROM bare", "SELECT count(*), sum(id) FROM high",
            """SELECT oid, md5(lo_get(oid)), lomowner, lomacl,
                obj_description(oid, 'pg_largeobject')
            FROM pg_largeobject_metadata WHERE oid <> 5 ORDER BY oid""")
        self.assertEqual(target.value("SELECT encode(lo_get(5), 'escape')"), "mine")

    def test_a_large_object_of_the_target_is_never_replaced(self):
        source, target = self.pair(Postgres)
        source.sql("""CREATE TABLE t (id int PRIMARY KEY);
            SELECT lo_from_bytea(5, 'theirs'), lo_from_bytea(6, 'first')""")
        target.sql("SELECT lo_from_bytea(5, 'mine')")
        self.assertIn("same OIDs, such as 5", self.move(source, target, code=FAILED))
        source.sql("SELECT lo_unlink(5), lo_put(6, 0, 'again')")
        self.move(source, target)
        self.assertEqual(target.sql("SELECT encode(lo_get(5) || lo_get(6), 'escape')"),
                         [("mineagain",)])

    def test_rows_of_an_extension_table(self):
        source, target = self.pair(Postgres)
        for db in source, target:
            # What pg_extension_config_dump() does in the script of an extension.
            db.sql("""CREATE EXTENSION citext; CREATE TABLE unit (id serial, is_own boolean);
                ALTER EXTENSION citext ADD TABLE unit;
                ALTER EXTENSION citext ADD SEQUENCE unit_id_seq;
                INSERT INTO unit VALUES (0, false);
                UPDATE pg_extension SET extcondition = '{WHERE is_own,""}',
                    extconfig = '{unit,unit_id_seq}'::regclass[] WHERE extname = 'citext'""")
        source.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO unit (is_own) VALUES (true)")
        self.move(source, target)
        self.assert_same(source, target, "SELECT * FROM unit ORDER BY id",
                         "SELECT nextval('unit_id_seq')")

    def fill_virtual(self):
        source = Sqlite(self, "a")
        source.sql("""CREATE TABLE note (id integer PRIMARY KEY, body text);
            INSERT INTO note VALUES (3, 'green tea');
            CREATE VIRTUAL TABLE note_index USING fts5(body, content=note, content_rowid=id);
            INSERT INTO note_index (note_index) VALUES ('rebuild');
            CREATE TABLE tag (name text PRIMARY KEY);
            INSERT INTO tag (rowid, name) VALUES (20, 'hot'), (10, 'iced');
            CREATE VIRTUAL TABLE tag_index USING fts5(name, content=tag);
            INSERT INTO tag_index (tag_index) VALUES ('rebuild');
            CREATE VIRTUAL TABLE "My diary" USING fts5(title, body);
            INSERT INTO "My diary" (rowid, title, body) VALUES (7, 1, 'the only copy');
            CREATE VIRTUAL TABLE blind USING fts5(body, content='');
            INSERT INTO blind (rowid, body) VALUES (4, 'black coffee');
            CREATE VIRTUAL TABLE words USING fts5vocab(blind, row);
            CREATE VIRTUAL TABLE older USING fts4(body, languageid=language);
            INSERT INTO older (docid, body, language) VALUES (5, 'a' || char(0) || 'b', 2);
            CREATE VIRTUAL TABLE box USING rtree(id, low, high, +label);
            INSERT INTO box VALUES (1, 0.5, 2, 'small');
            CREATE VIRTUAL TABLE unwanted USING fts3(body)""")
        return source

    def test_short_virtual_tables_stay_virtual_in_sqlite(self):
        source, target = self.fill_virtual(), Sqlite(self, "b")
        plan = self.move(source, target, "--tables", "!unwanted")
        self.assertIn("virtual table note_index", plan)
        self.assert_same(
            source, target, "SELECT rowid, * FROM note_index('tea')", "SELECT * FROM words",
            """SELECT rowid, * FROM "My diary"('copy')""", "SELECT rowid FROM blind('coffee')",
            "SELECT docid, hex(body), language FROM older", "SELECT * FROM box WHERE low < 1",
            "SELECT rowid, * FROM tag_index('hot')")
        target.sql("INSERT INTO note_index (note_index, rank) VALUES ('integrity-check', 1)")
        self.assertEqual(target.sql("SELECT 1 FROM sqlite_schema WHERE name GLOB 'unwanted*'"), [])

    def test_short_null_keys_stay_null_in_sqlite(self):
        source, target = Sqlite(self, "a"), Sqlite(self, "b")
        source.sql("""CREATE TABLE tag (name text PRIMARY KEY, n integer);
            CREATE TABLE "it's" (a integer, "b c" text, PRIMARY KEY (a, "b c"));
            CREATE TABLE note (name text PRIMARY KEY, tag text REFERENCES tag);
            INSERT INTO tag VALUES (NULL, 1), (NULL, 1), ('a', 2);
            INSERT INTO "it's" VALUES (1, NULL), (1, 'x');
            INSERT INTO note VALUES ('n', 'a'), ('o', NULL)""")
        plan = self.replicate(url(source), url(target), "--once").stderr
        self.assertRegex(plan, r"left out +2 tables.*\n.*it's.*, tag: some rows have NULL in the")
        self.assert_same(source, target, "SELECT * FROM tag", 'SELECT * FROM "it\'s"',
                         "SELECT * FROM note")

    def test_a_database_of_only_virtual_tables(self):
        source, target = Sqlite(self, "a"), Sqlite(self, "b")
        source.sql("CREATE VIRTUAL TABLE t USING fts5(body); INSERT INTO t VALUES ('theirs')")
        target.sql("CREATE VIRTUAL TABLE t USING fts5(body); INSERT INTO t VALUES ('mine')")
        self.assertIn("rows of its own", self.move(source, target, code=FAILED))
        self.assertEqual(target.sql("SELECT * FROM t('mine')"), [("mine",)])
        target.sql("DELETE FROM t")
        self.move(source, target)
        self.assertEqual(target.sql("SELECT * FROM t('theirs')"), [("theirs",)])

    def test_virtual_tables_with_their_own_rows_become_plain(self):
        source = self.fill_virtual()
        for product, quote in (Postgres, '"'), (Mariadb, "`"):
            target = product(self).database("b")
            self.move(source, target)
            self.assertEqual(target.sql(f"SELECT * FROM {quote}My diary{quote}"),
                             [("7", "1", "the only copy")])
            self.assertEqual(target.sql("SELECT rowid, length(body), language FROM older"),
                             [("5", "3", "2")])
            self.assertEqual(target.sql("SELECT * FROM box"), [("1", "0.5", "2", "small")])
            self.assertEqual(target.sql("""SELECT 1 FROM information_schema.tables
                WHERE table_name IN ('note_index', 'blind')"""), [])

    def test_an_excluded_virtual_table_is_not_essential(self):
        source = self.fill_virtual()
        self.replicate(url(source), url(Sqlite(self, "b")), "--once", "--tables", "!My diary")

    def test_an_unknown_module_is_reported(self):
        source, target = Sqlite(self, "a"), Sqlite(self, "b")
        source.sql("""CREATE TABLE t (id integer PRIMARY KEY); PRAGMA writable_schema = ON;
            INSERT INTO sqlite_schema
            VALUES ('table', 'near', 'near', 0, 'CREATE VIRTUAL TABLE near USING vec0(v)')""")
        self.assertRegex(self.move(source, target, code=FAILED), "near.*no such module: vec0")
        self.move(source, Sqlite(self, "c"), "--tables", "!near")

    def test_a_value_that_does_not_fit_costs_only_its_table(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""CREATE TABLE bad (id int, price decimal(9, 3)) ENGINE = MyISAM;
            CREATE TABLE good (id int) ENGINE = MyISAM;
            INSERT INTO bad VALUES (1, 1.5), (2, 1.005); INSERT INTO good VALUES (1)""")
        target.sql("CREATE TABLE bad (id int, price numeric(9, 2))")
        self.assertRegex(self.move(source, target, code=FAILED), "bad.*column price")
        self.assertEqual(target.sql("SELECT id FROM bad UNION ALL SELECT -id FROM good"), [("-1",)])
        source.sql("DELETE FROM bad WHERE id = 2")
        self.move(source, target)
        self.assertEqual(target.sql("SELECT * FROM bad, good"), [("1", "1.50", "1")])

    def test_rows_stay_within_the_packet_limit(self):
        source = Postgres(self).database("a")
        target = Mariadb(self, max_allowed_packet=65536).database("b")
        source.sql("""CREATE UNLOGGED TABLE t AS SELECT n, repeat('x', 1000) AS body
            FROM generate_series(1, 500) n; INSERT INTO t VALUES (0, repeat('x', 70000))""")
        self.assertIn("raise max_allowed_packet", self.move(source, target, code=FAILED))
        source.sql("UPDATE t SET body = left(body, 65000)")
        self.move(source, target)
        self.assert_same(source, target, "SELECT count(*), sum(length(body)) FROM t")

    def test_a_kill_and_a_late_write_lose_nothing(self):
        server = Postgres(self)
        source, target = Mariadb(self).database("a"), server.database("b")
        for table in "early", "late":
            source.sql(f"CREATE TABLE {table} (n int) ENGINE = MyISAM")
            source.sql(f"INSERT INTO {table} VALUES (1)")
        # An insert into the second table waits for a lock.
        target.sql("""CREATE FUNCTION pass() RETURNS boolean SET lock_timeout = 0
                RETURN pg_advisory_xact_lock(1) IS NOT NULL;
            CREATE TABLE late (n int CHECK (pass()));
            SELECT pg_advisory_lock(1)""")

        def start_until_blocked():
            query = "SELECT pid FROM pg_locks WHERE NOT granted"
            earlier = set(target.sql(query))
            process = self.start(url(source), url(target), "--once", until="")
            wait_until(lambda: set(target.sql(query)) - earlier or process.poll() is not None,
                       "the copy to wait")
            return process

        self.stop(start_until_blocked(), signal.SIGKILL)
        process = start_until_blocked()
        source.sql("UPDATE early SET n = 2")
        target.sql("SELECT pg_advisory_unlock(1)")
        self.assertEqual(process.wait(DEADLINE_S), 0, self.logs[process].read_text())
        self.assertEqual(target.sql("SELECT * FROM early, late"), [("2", "1")])


if __name__ == "__main__":
    main()
