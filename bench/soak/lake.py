"""The Iceberg target of a sync, which PyIceberg reads."""

import threading
from collections.abc import Sequence
from socket import SHUT_RDWR, socket

from .lab.iceberg import Catalog, Engine, Storage, installed
from .lab.link import Link
from .lab.sandbox import Sandbox
from .workload.schema import NULL, Table

NAMESPACE = "shop"


class CatalogLink(Link):
    """While `loses_responses` is set, commits take effect unanswered."""

    def __init__(self, sandbox: Sandbox, target: int) -> None:
        self.loses_responses = threading.Event()
        self._unanswered: set[socket] = set()  # Connections to the catalog.
        self.n_lost = 0
        super().__init__(sandbox, target)

    def intercept(self, data: bytes, source: socket, target: socket) -> bytes:
        if self.loses_responses.is_set() and b'"requirements"' in data:
            self._unanswered.add(target)
        elif source in self._unanswered:
            self._unanswered.remove(source)
            self.n_lost += 1
            target.shutdown(SHUT_RDWR)
        return data


class Lake:
    """Its tables are in S3, or else in a directory."""

    def __init__(self, sandbox: Sandbox, in_s3: bool) -> None:
        self.catalog = Catalog(sandbox, Storage(sandbox) if in_s3 else None)
        self.link = CatalogLink(sandbox, self.catalog.port)
        self.engine = Engine(self.catalog, "pyiceberg")

    @staticmethod
    def check_installed() -> None:
        Catalog.check_installed()
        Storage.check_installed()
        installed("pyiceberg")

    def connection(self) -> dict[str, object]:
        """Snapshots expire within a seed."""
        storage = self.catalog.storage
        return {"type": "iceberg", "namespace": NAMESPACE,
                "catalog": f"http://127.0.0.1:{self.link.port}",
                "path": self.catalog.warehouse, "every": "1s",
                "keep_snapshots": "15s",
                **(storage.options() if storage else {})}

    def read(self, tables: Sequence[Table]) -> dict[str, list[str]]:
        """Like Side.read(), but each table comes from its own snapshot."""
        return {table.name: [
            "|".join(NULL if value is None else value for value in row)
            for row in self.engine.rows(f"{NAMESPACE}.{table.name}",
                                        list(table.columns))]
                for table in tables}
