"""SQL sessions with PostgreSQL, MariaDB and SQLite.

The client libraries that Synod links are called through ctypes, so no Python
driver is needed.
"""

import ctypes
import functools
import sqlite3
from ctypes import POINTER, c_char_p, c_int, c_uint, c_ulong, c_void_p
from pathlib import Path
from typing import Protocol

from .sandbox import SetupError

BUSY_TIMEOUT_S = 120

Rows = list[tuple[str | None, ...]]


class SqlError(AssertionError):
    """A failed statement or connection, which a waiting test may retry."""


class Session(Protocol):
    def run(self, statements: str) -> Rows:
        """Runs statements separated by ";". Returns the rows of the last."""

    def close(self) -> None:
        """Ends the session. It may be called more than once."""


def _library(name: str, package: str,
             **functions: tuple[object, ...]) -> ctypes.CDLL:
    try:
        library = ctypes.CDLL(name)
    except OSError as error:
        raise SetupError(f"{error}; install the package {package}") from error
    for function, (result, *arguments) in functions.items():
        getattr(library, function).restype = result
        getattr(library, function).argtypes = arguments
    return library


def _text(value: bytes | None) -> str | None:
    return None if value is None else value.decode(errors="backslashreplace")


@functools.cache
def libpq() -> ctypes.CDLL:
    return _library(
        "libpq.so.5", "libpq5",
        PQconnectdb=(c_void_p, c_char_p), PQstatus=(c_int, c_void_p),
        PQerrorMessage=(c_char_p, c_void_p), PQfinish=(None, c_void_p),
        PQexec=(c_void_p, c_void_p, c_char_p), PQclear=(None, c_void_p),
        PQresultStatus=(c_int, c_void_p), PQntuples=(c_int, c_void_p),
        PQnfields=(c_int, c_void_p),
        PQgetisnull=(c_int, c_void_p, c_int, c_int),
        PQgetvalue=(c_char_p, c_void_p, c_int, c_int))


class PostgresSession:
    EMPTY_QUERY, COMMAND_OK, TUPLES_OK = range(3)

    def __init__(self, port: int, database: str) -> None:
        self.lib = libpq()
        self.handle = self.lib.PQconnectdb(
            f"host=127.0.0.1 port={port} user=postgres dbname={database} "
            "options='-c client_min_messages=error'".encode())
        if self.lib.PQstatus(self.handle):
            error = _text(self.lib.PQerrorMessage(self.handle))
            self.close()
            raise SqlError(error)

    def close(self) -> None:
        self.lib.PQfinish(self.handle)
        self.handle = None

    def run(self, statements: str) -> Rows:
        lib = self.lib
        result = lib.PQexec(self.handle, statements.encode())
        try:
            if lib.PQresultStatus(result) > self.TUPLES_OK:
                raise SqlError(f"{_text(lib.PQerrorMessage(self.handle))}"
                               f"{statements[:200]}")
            return [tuple(None if lib.PQgetisnull(result, row, column)
                          else _text(lib.PQgetvalue(result, row, column))
                          for column in range(lib.PQnfields(result)))
                    for row in range(lib.PQntuples(result))]
        finally:
            lib.PQclear(result)


@functools.cache
def libmariadb() -> ctypes.CDLL:
    return _library(
        "libmariadb.so.3", "libmariadb3",
        mysql_init=(c_void_p, c_void_p), mysql_close=(None, c_void_p),
        mysql_options=(c_int, c_void_p, c_int, c_char_p),
        mysql_real_connect=(c_void_p, c_void_p, c_char_p, c_char_p, c_char_p,
                            c_char_p, c_uint, c_char_p, c_ulong),
        mysql_error=(c_char_p, c_void_p), mysql_errno=(c_uint, c_void_p),
        mysql_query=(c_int, c_void_p, c_char_p),
        mysql_store_result=(c_void_p, c_void_p),
        mysql_next_result=(c_int, c_void_p),
        mysql_num_fields=(c_uint, c_void_p),
        mysql_fetch_row=(POINTER(c_char_p), c_void_p),
        mysql_free_result=(None, c_void_p))


class MariadbSession:
    MULTI_STATEMENTS, SET_CHARSET_NAME = 1 << 16, 7

    def __init__(self, port: int, database: str) -> None:
        self.lib = libmariadb()
        self.handle = self.lib.mysql_init(None)
        self.lib.mysql_options(self.handle, self.SET_CHARSET_NAME, b"utf8mb4")
        if not self.lib.mysql_real_connect(
                self.handle, b"127.0.0.1", b"root", b"", database.encode(),
                port, None, self.MULTI_STATEMENTS):
            error = _text(self.lib.mysql_error(self.handle))
            self.close()
            raise SqlError(error)

    def close(self) -> None:
        self.lib.mysql_close(self.handle)
        self.handle = None

    def run(self, statements: str) -> Rows:
        lib = self.lib
        rows: Rows = []
        status = lib.mysql_query(self.handle, statements.encode())
        while status == 0:
            rows, result = [], lib.mysql_store_result(self.handle)
            while result and (row := lib.mysql_fetch_row(result)):
                rows.append(tuple(map(_text,
                                      row[:lib.mysql_num_fields(result)])))
            lib.mysql_free_result(result)
            if lib.mysql_errno(self.handle):
                break
            status = lib.mysql_next_result(self.handle)
        if lib.mysql_errno(self.handle):
            raise SqlError(f"{_text(lib.mysql_error(self.handle))}: "
                           f"{statements[:200]}")
        return rows


class SqliteSession:
    def __init__(self, path: Path) -> None:
        self.db = sqlite3.connect(path, timeout=BUSY_TIMEOUT_S,
                                  isolation_level=None,
                                  check_same_thread=False)

    def close(self) -> None:
        self.db.close()

    def run(self, statements: str) -> Rows:
        rows, statement = [], ""
        try:
            for piece in statements.split(";"):
                statement += piece + ";"
                if sqlite3.complete_statement(statement):
                    if statement.strip(" \n;"):
                        rows = self.db.execute(statement).fetchall()
                    statement = ""
            if statement:
                rows = self.db.execute(statement).fetchall()
        except sqlite3.Error as error:
            raise SqlError(f"{error}: {statement[:200]}") from error
        return [tuple(None if v is None else str(v) for v in row)
                for row in rows]
