"""Reads and writes the tables of PostgreSQL, MariaDB, MySQL and SQLite through one interface."""

import itertools
import re
import subprocess
from collections import Counter
from typing import NamedTuple

from harness.replicate import kind

# The first pattern that matches the start of a type's name gives its family.
FAMILIES = {
    "array": r".*\[\]", "enum": r"enum|set\(", "boolean": r"bool|tinyint\(1\)", "bits": "bit",
    "interval": "interval", "integer": r"(tiny|small|medium|big)?int", "decimal": "numeric|decimal",
    "float": "real|float|double", "timestamp": "timestamp|datetime", "date": "date",
    "time": "time", "uuid": "uuid", "json": "json", "address": "inet",
    "binary": r"bytea|\w*blob|\w*binary", "text": ""}


class Column(NamedTuple):
    name: str
    type: str
    is_required: bool
    default: str | None
    is_automatic: bool  # The database numbers or computes it.

    @property
    def size(self):
        return int((re.findall(r"\((\d+)\)", self.type) or [255])[0])

    @property
    def family(self):
        return next(name for name, pattern in FAMILIES.items() if re.match(pattern, self.type))


class ForeignKey(NamedTuple):
    table: str
    columns: tuple[str, ...]
    parent: str
    parent_columns: tuple[str, ...]
    name: str
    sets_default: bool  # One of its actions is SET DEFAULT.


def run(*command, text=None):
    done = subprocess.run(command, input=text, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 0, f"{command[0]}: {done.stderr}"
    return done.stdout


class Catalog:
    """A subclass has three queries, whose rows must be in the order of the columns.

    COLUMNS: a table and the fields of Column, with 1 for true.
    FOREIGN_KEYS: a table, the key's name, the parent, 1 if it sets a default, a column and the
    parent's column.
    CODE: the name of each view, trigger and routine.
    """

    QUOTE = '"'
    EMPTY_ROW = "DEFAULT VALUES"

    def __init__(self, db):
        self.db = db

    def load(self, sql):
        run(*self.db.client, text=sql)

    def tables(self):
        tables = {}
        for table, name, type_, is_required, default, is_automatic in self.db.sql(self.COLUMNS):
            tables.setdefault(table, []).append(
                Column(name, type_, is_required == "1", default, is_automatic == "1"))
        return tables

    def foreign_keys(self):
        keys = []
        groups = itertools.groupby(self.db.sql(self.FOREIGN_KEYS), lambda row: row[:4])
        for (table, name, parent, sets_default), rows in groups:
            own, theirs = zip(*(row[4:] for row in rows))
            keys.append(ForeignKey(table, own, parent, theirs, name, sets_default == "1"))
        return keys

    def code(self):
        return {name for name, in self.db.sql(self.CODE)}

    def quote(self, name):
        return self.QUOTE + name.replace(self.QUOTE, 2 * self.QUOTE) + self.QUOTE

    def rows(self, table, columns):
        """Counts the rows. A value is None, or the bytes of its text in UTF-8."""
        values = ", ".join(self.hex(self.quote(column.name), column) for column in columns)
        return Counter(tuple(None if value is None else bytes.fromhex(value) for value in row)
                       for row in self.db.sql(f"SELECT {values} FROM {self.quote(table)}"))

    def literal(self, value):
        if value is None:
            return "NULL"
        if isinstance(value, bytes):
            return f"x'{value.hex()}'"
        return "'" + value.replace("'", "''") + "'"

    def insert(self, table, row):
        names = ", ".join(map(self.quote, row))
        values = ", ".join(map(self.literal, row.values()))
        self.db.sql(f"INSERT INTO {self.quote(table)} "
                    + (f"({names}) VALUES ({values})" if row else self.EMPTY_ROW))


class PostgresCatalog(Catalog):
    COLUMNS = """
        SELECT relname, attname, coalesce(
                (SELECT 'enum(' || string_agg(quote_literal(enumlabel), ',' ORDER BY enumsortorder)
                 FROM pg_enum WHERE enumtypid = atttypid) || ')',
                format_type(atttypid, atttypmod)),
            attnotnull::int, pg_get_expr(adbin, adrelid),
            (attidentity <> '' OR attgenerated <> ''
             OR pg_get_expr(adbin, adrelid) LIKE 'nextval(%')::int
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
        LEFT JOIN pg_attrdef ON adrelid = c.oid AND adnum = attnum
        WHERE relkind IN ('r', 'p') AND relnamespace = 'public'::regnamespace
        ORDER BY relname, attnum"""
    FOREIGN_KEYS = """
        SELECT c.relname, conname, p.relname, ('d' IN (confupdtype, confdeltype))::int,
            a.attname, b.attname
        FROM pg_constraint CROSS JOIN unnest(conkey, confkey) WITH ORDINALITY k (own, other, n)
        JOIN pg_class c ON c.oid = conrelid JOIN pg_class p ON p.oid = confrelid
        JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = own
        JOIN pg_attribute b ON b.attrelid = p.oid AND b.attnum = other
        WHERE contype = 'f' ORDER BY 1, 2, n"""
    CODE = """
        SELECT relname FROM pg_class
        WHERE relkind IN ('v', 'm') AND relnamespace = 'public'::regnamespace
        UNION SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace
        UNION SELECT tgname FROM pg_trigger WHERE NOT tgisinternal"""

    def hex(self, name, column):
        value = name if column.family == "binary" else f"convert_to({name}::text, 'UTF8')"
        return f"encode({value}, 'hex')"

    def literal(self, value):
        return super().literal("\\x" + value.hex() if isinstance(value, bytes) else value)

    def dump(self):
        """Leaves out the random key of psql's restricted mode, and adds the slots."""
        server = self.db.server
        program = server.PREFIX / "bin/pg_dump" if server.PREFIX else "pg_dump"
        dump = run(program, "--schema-only", "-h", "127.0.0.1", "-p", str(server.port),
                   "-U", server.ADMIN, self.db.name)
        slots = self.db.sql("SELECT slot_name FROM pg_replication_slots")
        return re.sub(r"(?m)^\\(un)?restrict .*", "", dump) + str(slots)


class MysqlCatalog(Catalog):
    QUOTE = "`"
    EMPTY_ROW = "() VALUES ()"
    COLUMNS = """
        SELECT table_name, column_name, column_type, is_nullable = 'NO',
            nullif(column_default, 'NULL'), extra RLIKE 'auto_increment|(VIRTUAL|STORED) GENERATED'
        FROM information_schema.columns WHERE table_schema = database() AND table_name NOT IN
            (SELECT table_name FROM information_schema.views WHERE table_schema = database())
        ORDER BY table_name, ordinal_position"""
    FOREIGN_KEYS = """
        SELECT table_name, constraint_name, referenced_table_name, 0, column_name,
            referenced_column_name
        FROM information_schema.key_column_usage
        WHERE table_schema = database() AND referenced_table_name IS NOT NULL
        ORDER BY 1, 2, ordinal_position"""
    CODE = """
        SELECT table_name FROM information_schema.views WHERE table_schema = database()
        UNION SELECT routine_name FROM information_schema.routines WHERE routine_schema = database()
        UNION SELECT trigger_name FROM information_schema.triggers
        WHERE trigger_schema = database()"""

    def load(self, sql):
        run(*self.db.client, "--default-character-set=utf8mb4", text=sql)

    def hex(self, name, column):
        if column.family == "bits":
            return f"hex(lpad(bin({name}), {column.size}, '0'))"
        return f"hex({name if column.family == 'binary' else f'convert({name} USING utf8mb4)'})"

    def literal(self, value):
        return super().literal(value).replace("\\", "\\\\")

    def dump(self):
        """Leaves out the tables' counters, which are data."""
        server = self.db.server
        dump = run("mariadb-dump", "--no-defaults", "--no-data", "--routines", "--events",
                   "--skip-comments", "-h", "127.0.0.1", "-P", str(server.port),
                   "-u", server.ADMIN, self.db.name)
        return re.sub(r" AUTO_INCREMENT=\d+", "", dump)


class SqliteCatalog(Catalog):
    COLUMNS = """
        SELECT t.name, c.name, lower(c.type), "notnull" OR pk,
            nullif(dflt_value, 'NULL' COLLATE NOCASE),
            hidden OR pk AND NOT EXISTS
                (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk')
        FROM pragma_table_list t, pragma_table_xinfo(t.name) c
        WHERE t.type = 'table' AND t.name NOT GLOB 'sqlite_*' ORDER BY t.name, cid"""
    FOREIGN_KEYS = """
        SELECT t.name, id, "table", 'SET DEFAULT' IN (on_update, on_delete), "from",
            coalesce("to", (SELECT name FROM pragma_table_info("table") WHERE pk = seq + 1))
        FROM pragma_table_list t, pragma_foreign_key_list(t.name) ORDER BY 1, 2, seq"""
    CODE = """
        SELECT name FROM sqlite_schema WHERE type IN ('view', 'trigger')
        UNION SELECT name FROM pragma_table_list WHERE type = 'virtual'"""

    def load(self, sql):
        """Applications usually have the default journal mode, which a move must restore."""
        self.db.sql("PRAGMA journal_mode = DELETE")
        run(*self.db.client, text=f"PRAGMA synchronous = OFF;\n{sql}")

    def hex(self, name, column):
        return f"iif({name} IS NULL, NULL, hex({name}))"

    def dump(self):
        rows = self.db.sql("SELECT name, sql FROM sqlite_schema "
                           "WHERE name <> 'sqlite_sequence' ORDER BY name")
        return "\n".join(f"{name}: {sql}" for name, sql in rows)

    def journal_mode(self):
        return self.db.value("PRAGMA journal_mode")


def open_catalog(db):
    return {"postgresql": PostgresCatalog, "sqlite": SqliteCatalog}.get(kind(db), MysqlCatalog)(db)
