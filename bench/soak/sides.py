"""The databases of a sync, and the differences between their dialects."""

import abc
from collections.abc import Sequence

from .lab.databases import Database, Mariadb, Postgres, Sqlite, SqlServer
from .lab.sandbox import Sandbox
from .workload.schema import NULL, Table

LOCK_TIMEOUT_S = 3


class Side(abc.ABC):
    """A new database. Synod has its own account on a server."""

    SERVER: type[SqlServer] | None = None
    BEGIN = "BEGIN"
    INSERT_IF_ABSENT = "INSERT INTO {} ON CONFLICT DO NOTHING"
    # These aggregate an expression into lines, and join fields with "|".
    LINES: str
    FIELDS, FIELD_SEPARATOR = "concat_ws('|', {})", ", "
    AS_TEXT = "CAST({} AS text)"
    REWRITE_TABLE: str
    FIND_INDEX: str
    # A dialect that cannot do one of the following leaves it empty.
    WIDEN_COLUMN = ""
    END_SYNOD_SESSIONS = ""
    UNCAPTURED = ""

    def __init__(self, sandbox: Sandbox, name: str) -> None:
        self.name = name
        self.server = self.SERVER(sandbox) if self.SERVER else None
        self.db: Database = (self.server.database("shop") if self.server
                             else Sqlite(sandbox, name))
        self.db.disconnect()
        self._prepare()

    @abc.abstractmethod
    def _prepare(self) -> None:
        """Sets up the application's sessions and Synod's account."""

    def connection(self) -> dict[str, object]:
        return self.db.options() | ({"user": "synod"} if self.server else {})

    def create_table(self, table: Table, log_old_rows: bool) -> None:
        self.db.sql(table.create_statement())

    def read(self, tables: Sequence[Table]) -> dict[str, list[str]]:
        """Returns each table's rows in the format of Table.format(). They
        come from one statement, and therefore from one snapshot."""
        texts = self.db.sql("SELECT " + ", ".join(map(self._query, tables)))[0]
        return {table.name: text.split("\n") if text else []
                for table, text in zip(tables, texts)}

    def _query(self, table: Table) -> str:
        row = self.FIELDS.format(self.FIELD_SEPARATOR.join(
            f"coalesce({self.AS_TEXT.format(column)}, '{NULL}')"
            for column in table.columns))
        return f"(SELECT {self.LINES.format(row)} FROM {table.name})"


class PostgresSide(Side):
    SERVER = Postgres
    LINES = "string_agg({}, '\n')"
    REWRITE_TABLE = "VACUUM FULL {}"
    WIDEN_COLUMN = "ALTER TABLE {} ALTER {} TYPE {}"
    FIND_INDEX = "SELECT 1 FROM pg_indexes WHERE indexname = '{}'"
    END_SYNOD_SESSIONS = ("SELECT pg_terminate_backend(pid) "
                          "FROM pg_stat_activity WHERE usename = 'synod'")

    def _prepare(self) -> None:
        self.db.session_setup = f"SET lock_timeout = '{LOCK_TIMEOUT_S}s'"
        self.db.sql("CREATE ROLE synod LOGIN REPLICATION;"
                    "GRANT SET ON PARAMETER session_replication_role TO synod;"
                    "ALTER DATABASE shop OWNER TO synod")

    def create_table(self, table: Table, log_old_rows: bool) -> None:
        super().create_table(table, log_old_rows)
        self.db.sql(f"ALTER TABLE {table.name} OWNER TO synod")
        if log_old_rows or not table.has_primary_key:
            self.db.sql(f"ALTER TABLE {table.name} REPLICA IDENTITY FULL")


class MariadbSide(Side):
    SERVER = Mariadb
    INSERT_IF_ABSENT = "INSERT INTO {} ON DUPLICATE KEY UPDATE id = id"
    LINES = "group_concat({} SEPARATOR '\n')"
    AS_TEXT = "CAST({} AS char)"
    REWRITE_TABLE = "SET STATEMENT lock_wait_timeout = 2 FOR OPTIMIZE TABLE {}"
    WIDEN_COLUMN = "ALTER TABLE {} MODIFY {} {}"
    FIND_INDEX = ("SELECT 1 FROM information_schema.statistics "
                  "WHERE index_name = '{}'")
    END_SYNOD_SESSIONS = "KILL USER synod"
    UNCAPTURED = "SET sql_log_bin = 0; {}; SET sql_log_bin = 1"

    def _prepare(self) -> None:
        self.db.session_setup = (
            f"SET lock_wait_timeout = {LOCK_TIMEOUT_S}, "
            f"innodb_lock_wait_timeout = {LOCK_TIMEOUT_S}, "
            f"group_concat_max_len = {1 << 30}")
        self.db.sql("CREATE USER synod@'127.0.0.1';"
                    "GRANT ALL ON *.* TO synod@'127.0.0.1';"
                    f"SET GLOBAL max_allowed_packet = {1 << 30}")

    def create_table(self, table: Table, log_old_rows: bool) -> None:
        self.db.sql(table.create_statement().replace(" text", " longtext"))


class SqliteSide(Side):
    BEGIN = "BEGIN IMMEDIATE"
    LINES = "group_concat({}, '\n')"
    FIELDS, FIELD_SEPARATOR = "{}", " || '|' || "
    REWRITE_TABLE = "VACUUM"
    FIND_INDEX = "SELECT 1 FROM sqlite_master WHERE name = '{}'"

    def _prepare(self) -> None:
        self.db.session_setup = (
            "PRAGMA foreign_keys = ON;"
            f"PRAGMA busy_timeout = {LOCK_TIMEOUT_S * 1000}")
