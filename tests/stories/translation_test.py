"""`schema: mirror` between different products: defaults, expressions, indexes and foreign keys
arrive with their meaning, and the mirror then recognizes them."""

import re

from harness import Cluster, Mariadb, Postgres, SqlError, Sqlite, Story, main, wait_until
from harness.replicate import kind
from harness.systems import Mysql

# In each schema, `constant` has only constant defaults, and `computed` only functions.
POSTGRES = r"""
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE constant (id int PRIMARY KEY, a int DEFAULT -3, b numeric(8, 2) DEFAULT 1.5,
    c numeric DEFAULT '-0.25', d float8 DEFAULT 1e-3, e bool DEFAULT 't', f text DEFAULT 'a\b''c#',
    g varchar(9) DEFAULT '😀;--', h bytea DEFAULT '\x005c27', i date DEFAULT '2001-02-03',
    j time DEFAULT '08:00', k timestamp DEFAULT '2001-02-03', l mood DEFAULT 'high',
    m timestamptz DEFAULT '2001-02-03 04:05:06.5+02', n interval DEFAULT '1 day 2 hours',
    o uuid DEFAULT '6ba7b810-9dad-11d1-80b4-00c04fd430c8', p jsonb DEFAULT '{"b":1,"a":"\\"}',
    q text[] DEFAULT ARRAY['a', 'b c'], r int[] DEFAULT '{}', s inet DEFAULT '192.0.2.1',
    t bit(4) DEFAULT B'0101', u positive DEFAULT 7, v varchar(5) DEFAULT NULL,
    w char(4) DEFAULT 'x', x varchar[] DEFAULT ARRAY[]::varchar[]);
CREATE FUNCTION next_id() RETURNS bigint LANGUAGE sql AS 'SELECT 5';
CREATE TABLE computed (id bigint PRIMARY KEY DEFAULT next_id(), a timestamptz DEFAULT now(),
    b timestamp(3) DEFAULT timezone('utc', now()), c timestamp DEFAULT (now() AT TIME ZONE 'UTC'),
    d date DEFAULT current_date, e timestamp(0) DEFAULT localtimestamp(0),
    f timestamptz DEFAULT now() + interval '3 minutes', g uuid DEFAULT gen_random_uuid(),
    h bigint DEFAULT extract(epoch FROM now()), i time DEFAULT localtime);
CREATE TABLE checked (id int PRIMARY KEY, state varchar(9) CHECK (state IN ('open', 'done')),
    name text CHECK (char_length(trim(name)) > 0), n int CHECK (abs(coalesce(n, 0)) < 10),
    mail text CHECK (mail LIKE 'a%@%'), active bool, CHECK (NOT active OR n IS NOT NULL),
    label text GENERATED ALWAYS AS (state || '!') STORED);
CREATE UNIQUE INDEX one_active ON checked (lower(name)) WHERE active AND state <> 'done';
"""
MARIADB = r"""
CREATE TABLE constant (id int PRIMARY KEY, a int DEFAULT -3, b decimal(8, 2) DEFAULT 1.5,
    c double DEFAULT 1e-3, d bool DEFAULT true, e varchar(9) DEFAULT 'a\\b''c#',
    f text DEFAULT ('ü;--'), g varbinary(4) DEFAULT '', h binary(3) DEFAULT 'a',
    i date DEFAULT '2001-02-03', j time DEFAULT '08:00:00', k datetime(3) DEFAULT '2001-02-03',
    l timestamp NULL DEFAULT '2001-02-03 04:05:06', m year DEFAULT 2000, n bit(1) DEFAULT b'0',
    o bit(4) DEFAULT b'101', p set('r', 'w') DEFAULT 'r,w', q enum('1', 'x') DEFAULT '1',
    r json DEFAULT ('{"a": 1}'), s int(4) unsigned zerofill DEFAULT 7, t blob DEFAULT ('x'));
CREATE TABLE computed (id bigint unsigned AUTO_INCREMENT PRIMARY KEY,
    a timestamp NULL DEFAULT current_timestamp, b datetime(3) DEFAULT now(3),
    c datetime DEFAULT (utc_timestamp()), d date DEFAULT (curdate()),
    f datetime DEFAULT (now() + INTERVAL 3 MINUTE), g char(36) DEFAULT (uuid()),
    h bigint DEFAULT (unix_timestamp()), i time DEFAULT (curtime()));
CREATE TABLE checked (id int PRIMARY KEY, state enum('open', 'done', 'lost'), name varchar(20),
    n int, mail varchar(20), active bool, CHECK (state IN ('open', 'done')),
    CHECK (char_length(trim(name)) > 0), CHECK (abs(coalesce(n, 0)) < 10),
    CHECK (mail LIKE '%@%'), CHECK (active = 0 OR n IS NOT NULL));
"""
SQLITE = r"""
CREATE TABLE constant (id INTEGER PRIMARY KEY, a INT DEFAULT -3, b INT DEFAULT '4',
    c INT DEFAULT 0x10, d REAL DEFAULT +1e-3, e BOOLEAN DEFAULT '0', f BOOL DEFAULT TRUE,
    g TEXT DEFAULT "a\b", h TEXT DEFAULT 'ü;--', i TEXT DEFAULT word, j VARCHAR(9) DEFAULT 12,
    k BLOB DEFAULT x'005c', l DATE DEFAULT '2001-02-03', m DATETIME DEFAULT '2001-02-03 04:05:06',
    n TIMESTAMP DEFAULT "2000-01-01 00:00:00+00:00", o DECIMAL(8, 2) DEFAULT 1.5,
    p JSON DEFAULT '{}');
CREATE TABLE computed (id INTEGER PRIMARY KEY, a DATETIME DEFAULT CURRENT_TIMESTAMP,
    b DATETIME DEFAULT (strftime('%Y-%m-%d %H:%M:%f', 'now')), c TEXT DEFAULT (datetime('now')),
    d DATE DEFAULT (date('now')), e TEXT DEFAULT (strftime('%Y-%m-%dT%H:%M:%fZ', 'now')),
    f DATETIME DEFAULT (datetime('now', '+3 minutes')), g TEXT DEFAULT (lower(hex(randomblob(16)))),
    h INTEGER DEFAULT (strftime('%s', 'now')), i INTEGER DEFAULT (unixepoch()));
CREATE TABLE checked (id INTEGER PRIMARY KEY, state TEXT CHECK (state IN ('open', "done", ';')),
    name TEXT CHECK (length(trim(name)) > 0), n INT CHECK (abs(ifnull(n, 0)) < 10),
    mail TEXT CHECK (mail LIKE '%@%'), active BOOLEAN, CHECK (active == 0 OR n IS NOT NULL));
CREATE UNIQUE INDEX one_active ON checked (lower(name)) WHERE active = 1 AND state != 'done';
"""
GOOD_ROW = {"state": "'open'", "name": "'Ann'", "n": "-9", "mail": "'a@b'", "active": "'1'"}
BAD_VALUES = {"state": "'lost'", "name": "' '", "n": "-10", "mail": "'ab'"}


def insert_checked(db, key, **changes):
    row = {"id": str(key), **GOOD_ROW, **changes}
    db.sql(f"INSERT INTO checked ({', '.join(row)}) VALUES ({', '.join(row.values())})")


class Translation(Story):
    def mirror(self, source, targets):
        self.source = source
        self.cluster = Cluster(self, 1)
        self.cluster.apply(
            "synod: 1\nconnections:\n"
            + "".join(f"  {db.name}: {db.connection()}\n" for db in [source, *targets])
            + "syncs:\n" + "".join(
                f"  {db.name}: {{ from: {source.name}, to: {db.name}, schema: mirror, tables: all }}\n"
                for db in targets))

    def notes(self, target):
        summary = self.cluster.ctl("sync", "show", target.name)["summary"]
        return "\n".join(note["text"] for note in summary.get("schema_notes", []))

    def compare_again(self, targets, table):
        """Returns the steps that a further comparison of the schemas has run."""
        catalogs = {"postgresql": "SELECT 1 FROM pg_indexes WHERE indexname",
                    "sqlite": "SELECT 1 FROM sqlite_schema WHERE name"}
        for name in "first", "second":
            n_before = len(self.cluster.logs())
            self.source.sql(f"CREATE INDEX {name}_mark ON {table} (id)")
            for db in targets:
                query = catalogs.get(kind(db), "SELECT 1 FROM information_schema.statistics "
                                     "WHERE table_schema = database() AND index_name")
                wait_until(lambda db=db, q=f"{query} LIKE '%{name}_mark'": db.sql(q), "the index")
        return [line for line in self.cluster.logs()[n_before:].splitlines()
                if "schema_step" in line and "_mark" not in line]

    def check_defaults(self, db):
        db.sql("INSERT INTO constant (id) VALUES (2)")
        loaded, inserted = (row[1:] for row in db.sql("SELECT * FROM constant ORDER BY id"))
        self.assertEqual(inserted, loaded)
        db.sql("INSERT INTO computed " + (
            "DEFAULT VALUES" if kind(db) in ("postgresql", "sqlite") else "() VALUES ()"))
        self.assertNotIn(None, db.sql("SELECT * FROM computed")[0])
        self.assertEqual(db.value("SELECT count(*) FROM computed WHERE f > a AND h > 1e9"), "1")

    def check_constraints(self, db):
        insert_checked(db, 1)
        for change in [*({c: v} for c, v in BAD_VALUES.items()), {"n": "NULL"}]:
            with self.assertRaisesRegex(SqlError, "(?i)check|constraint", msg=change):
                insert_checked(db, 2, **{"name": "'Bob'", **change})

    def translate(self, source, schema, targets):
        source.sql(schema + "INSERT INTO constant (id) VALUES (1)")
        self.mirror(source, targets)
        for db in targets:
            wait_until(lambda db=db: db.sql("SELECT 1 FROM constant"), "the load")
        self.assertEqual(self.compare_again(targets, "constant"), [])
        for db in targets:
            with self.subTest(kind(db)):
                self.assertNotRegex(self.notes(db), "default|identity|differs|could not a")
                self.check_defaults(db)
                # A mirror gives SQLite no checks, since it could not drop them.
                if kind(db) != "sqlite":
                    self.check_constraints(db)
                if "one_active" in schema and kind(db) in ("postgresql", "sqlite"):
                    insert_checked(db, 3, name="'Eve'")
                    insert_checked(db, 4, name="'EVE'", state="'done'")
                    with self.assertRaisesRegex(SqlError, "(?i)unique"):
                        insert_checked(db, 5, name="'EVE'")

    def test_short_from_postgres(self):
        self.translate(Postgres(self).database("a"), POSTGRES,
                       [Mariadb(self).database("b"), Sqlite(self, "c")])

    def test_short_from_mariadb(self):
        self.translate(Mariadb(self).database("a"), MARIADB,
                       [Postgres(self).database("b"), Sqlite(self, "c")])

    def test_short_from_sqlite(self):
        self.translate(Sqlite(self, "a"), SQLITE,
                       [Postgres(self).database("b"), Mariadb(self).database("c")])

    def test_from_mysql(self):
        self.translate(Mysql(self).database("a"), MARIADB,
                       [Postgres(self).database("b"), Mariadb(self).database("c")])

    def test_from_postgres_to_mysql(self):
        self.translate(Postgres(self).database("a"), POSTGRES, [Mysql(self).database("b")])

    def test_from_mariadb_to_mysql(self):
        self.translate(Mariadb(self).database("a"), MARIADB, [Mysql(self).database("b")])

    def test_short_indexes_get_free_names_and_take_long_values(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""
            CREATE TABLE post (id int PRIMARY KEY, tag int, meta_key int, body text, KEY tag (tag),
                KEY meta_key (meta_key), KEY pkey (tag), UNIQUE KEY again (id), KEY body (body(50)),
                UNIQUE KEY pair (tag, body(50)), FULLTEXT KEY words (body),
                born date NOT NULL DEFAULT '0000-00-00');
            CREATE TABLE post_tag (id int PRIMARY KEY);
            CREATE TABLE post_meta (id int PRIMARY KEY, k int, KEY `key` (k))""")
        body = self.random.randbytes(8000).hex()
        source.sql(f"INSERT INTO post VALUES (1, 1, 1, '{body}', '2001-02-03')")

        self.mirror(source, [target])

        self.wait_equal(lambda: target.value("SELECT body FROM post"), body)
        self.assertEqual(self.compare_again([target], "post_tag"), [])
        self.assertEqual(target.value("SELECT count(*) FROM pg_indexes WHERE schemaname = 'public' "
                                      "AND tablename IN ('post', 'post_meta')"), "9")
        self.assertEqual(sorted(re.findall("FULLTEXT|zero date|could not", self.notes(target))),
                         ["FULLTEXT", "zero date"])

    def test_counter_at_the_end_of_a_key(self):
        source, target = Postgres(self).database("a"), Mariadb(self).database("b")
        source.sql("""CREATE TABLE sale (day date, n serial, id int, PRIMARY KEY (day, n));
                      INSERT INTO sale VALUES ('2001-02-03', 7)""")

        self.mirror(source, [target])

        wait_until(lambda: target.sql("SELECT 1 FROM sale"), "the load")
        self.assertEqual(self.compare_again([target], "sale"), [])
        self.assertEqual(target.value("INSERT INTO sale (day) VALUES (now()) RETURNING n"), "8")

    def test_foreign_key_with_orphans_stays_unvalidated(self):
        source, target = Mariadb(self).database("a"), Postgres(self).database("b")
        source.sql("""CREATE TABLE client (id int PRIMARY KEY);
                      CREATE TABLE invoice (id int PRIMARY KEY, client int);
                      INSERT INTO client VALUES (1); INSERT INTO invoice VALUES (1, 1), (2, 2)""")
        self.mirror(source, [target])
        self.wait_equal(lambda: target.value("SELECT count(*) FROM invoice"), "2")

        source.sql("""SET foreign_key_checks = 0;
                      ALTER TABLE invoice ADD FOREIGN KEY (client) REFERENCES client (id)
                      ON DELETE CASCADE; SET foreign_key_checks = 1""")
        wait_until(lambda: "violates" in self.notes(target), "the failed validation")
        source.sql("DELETE FROM client")

        self.wait_equal(lambda: target.sql("SELECT id FROM invoice"), [("2",)])
        self.assertEqual(target.sql("SELECT convalidated FROM pg_constraint WHERE contype = 'f'"),
                         [("f",)])

    def test_partitions_keep_a_foreign_key_with_orphans(self):
        server = Postgres(self)
        source, target = server.database("a"), server.database("b")
        source.sql("""CREATE TABLE client (id int PRIMARY KEY);
                      CREATE TABLE invoice (id int PRIMARY KEY, client int) PARTITION BY LIST (id);
                      CREATE TABLE one PARTITION OF invoice FOR VALUES IN (1);
                      CREATE TABLE rest PARTITION OF invoice DEFAULT""")
        self.mirror(source, [target])
        target.sql("INSERT INTO invoice VALUES (2, 2)")
        keys = "SELECT conrelid::regclass::text FROM pg_constraint WHERE contype = 'f' ORDER BY 1"

        source.sql("ALTER TABLE invoice ADD FOREIGN KEY (client) REFERENCES client")
        wait_until(lambda: "violates" in self.notes(target), "the failed validation")
        self.assertEqual(target.sql(keys), [("one",), ("rest",)])
        target.sql("DELETE FROM invoice")

        self.wait_equal(lambda: target.sql(keys), [("invoice",), ("one",), ("rest",)])


if __name__ == "__main__":
    main()
