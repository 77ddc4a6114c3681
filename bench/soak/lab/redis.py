"""A Redis server, with as much of a client as reading a stream needs."""

import socket
from io import BufferedReader
from pathlib import Path
from typing import Any

from .sandbox import Sandbox, find_program
from .server import Server, launcher

REPLY_TIMEOUT_S = 30


def _read_reply(reader: BufferedReader) -> Any:
    line = reader.readline()
    kind, rest = line[:1], line[1:-2]
    if not line.endswith(b"\r\n") or kind == b"-":
        raise ConnectionError(f"Redis answered {line!r}")
    if kind == b"*":
        return [_read_reply(reader) for _ in range(int(rest))]
    if kind == b"$":
        data = reader.read(int(rest) + 2)
        if len(data) < int(rest) + 2:
            raise ConnectionError("Redis closed the connection")
        return data[:-2].decode()
    return rest.decode()


class Redis(Server):
    """Its append-only file survives a crash of the process."""

    TYPE = "redis"

    def __init__(self, sandbox: Sandbox) -> None:
        super().__init__(sandbox)
        self._command = [*launcher("redis"), self._program(), self.port,
                         "--appendonly", "yes", "--appendfsync", "always"]
        self.start()

    @staticmethod
    def _program() -> Path:
        return find_program("redis-server", "redis-server")

    @classmethod
    def check_installed(cls) -> None:
        cls._program()

    def is_ready(self) -> bool:
        try:
            return bool(self.call("PING"))
        except OSError:
            return False

    def read_stream(self, stream: str, after: str) -> list[tuple[str, str]]:
        """Returns the ID and first value of each entry after an ID.
        Raises OSError while the server is down."""
        entries = self.call(f"XRANGE {stream} ({after} +")
        return [(entry_id, fields[1]) for entry_id, fields in entries]

    def call(self, command: str) -> Any:
        address = ("127.0.0.1", self.port)
        with socket.create_connection(address, REPLY_TIMEOUT_S) as connection:
            connection.sendall(f"{command}\r\n".encode())
            with connection.makefile("rb") as reader:
                return _read_reply(reader)
