"""An S3 server, Apache's Iceberg REST catalog, and engines that read tables."""

import json
import os
import signal
import socket
import threading
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any

from .sandbox import Sandbox, SetupError, find_program
from .server import Server, launcher
from .sql import Rows, SqlError

BUCKET = "lake"
ACCESS_KEY, SECRET_KEY, REGION = "tester", "s3cret", "us-east-1"
REPLY_TIMEOUT_S = 600
SEAWEEDFS_PORTS, FILER_OFFSET = 8, 3
ENGINES = Path(__file__).with_name("engines.py")
# This directory has one subdirectory for each program of tests/servers.sh.
INSTALLED = Path(os.environ.get("SYNOD_SERVERS_DIR")
                 or Path(__file__).resolve().parents[3] / "build")


def installed(name: str) -> Path:
    home = INSTALLED / name
    if not (home / "complete").exists():
        raise SetupError(f"{name} is not installed in {home}; run the "
                         "installer in tests/servers.sh, or set "
                         "SYNOD_SERVERS_DIR")
    return home


def _request(method: str, url: str, body: object = None) -> bytes:
    """Raises SqlError, which a waiting test may retry, on any failure."""
    request = urllib.request.Request(
        url, None if body is None else json.dumps(body).encode(),
        {"Content-Type": "application/json"}, method=method)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(request, timeout=REPLY_TIMEOUT_S) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        raise SqlError(f"{method} {url}: {error.code} "
                       f"{error.read()[:500]!r}") from error
    except OSError as error:
        raise SqlError(f"{method} {url}: {error}") from error


class Storage(Server):
    """SeaweedFS with the bucket BUCKET."""

    TYPE, PORTS = "seaweedfs", SEAWEEDFS_PORTS

    def __init__(self, sandbox: Sandbox) -> None:
        super().__init__(sandbox)
        self.url = f"http://127.0.0.1:{self.port}"
        self._command = [*launcher("seaweedfs"),
                         installed("seaweedfs") / "bin/weed", self.port]
        self.start()

    @classmethod
    def check_installed(cls) -> None:
        installed("seaweedfs")

    def is_ready(self) -> bool:
        """The probe creates the bucket."""
        filer = f"http://127.0.0.1:{self.port + FILER_OFFSET}"
        try:
            socket.create_connection(("127.0.0.1", self.port)).close()
            _request("PUT", f"{filer}/buckets/{BUCKET}/probe", "probe")
            return True
        except (OSError, SqlError):
            return False

    def options(self) -> dict[str, object]:
        return {"endpoint": self.url, "region": REGION,
                "access_key": ACCESS_KEY, "secret_key": SECRET_KEY}


class Catalog(Server):
    """Its warehouse is in `storage`, or else in a directory. A table is named
    NAMESPACE.TABLE."""

    TYPE = "iceberg"

    def __init__(self, sandbox: Sandbox, storage: Storage | None) -> None:
        super().__init__(sandbox)
        self.storage = storage
        self.url = f"http://127.0.0.1:{self.port}"
        self.directory = self.home / "warehouse"
        self.directory.mkdir()
        self.warehouse = (f"s3://{BUCKET}/warehouse" if storage
                          else str(self.directory))
        self._command = [*launcher("iceberg"), installed("iceberg") / "jars",
                         self.port, self.warehouse,
                         storage.port if storage else ""]
        self.start()
        # A new SeaweedFS delays its first writes by 15 s.
        self.call("POST", "namespaces", {"namespace": ["probe"]})
        self.call("POST", "namespaces/probe/tables", {
            "name": "probe", "schema": {"type": "struct", "fields": []}})

    @classmethod
    def check_installed(cls) -> None:
        installed("iceberg")
        find_program("java", "default-jre-headless")
        find_program("socat", "socat")
        find_program("ip", "iproute2")

    def is_ready(self) -> bool:
        try:
            return bool(self.call("GET", "config"))
        except SqlError:
            return False

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def call(self, method: str, path: str, body: object = None) -> Any:
        """Calls the REST API. The path follows /v1/."""
        reply = _request(method, f"{self.url}/v1/{path}", body)
        return json.loads(reply) if reply else None

    @staticmethod
    def table_path(table: str) -> str:
        namespace, name = table.split(".")
        return f"namespaces/{namespace}/tables/{name}"

    def metadata(self, table: str) -> Any:
        return self.call("GET", self.table_path(table))["metadata"]

    def tables(self, namespace: str) -> list[str]:
        listed = self.call("GET", f"namespaces/{namespace}/tables")
        return sorted(table["name"] for table in listed["identifiers"])


class Engine:
    """A process that runs a class of engines.py: pyiceberg, spark or chdb."""

    PROGRAM = ENGINES

    def __init__(self, catalog: Catalog, name: str) -> None:
        self.name = name
        self._lock = threading.Lock()
        ours, theirs = socket.socketpair()
        ours.settimeout(REPLY_TIMEOUT_S)
        self._stream = ours.makefile("rw", encoding="utf-8")
        sandbox = catalog.sandbox
        home = sandbox.dir / f"{name}-{catalog.port}"
        home.mkdir()
        settings = catalog.storage.options() if catalog.storage else {}
        settings["catalog"] = catalog.url
        with ours, theirs:
            sandbox.spawn(
                home.name,
                [installed(name) / "bin/python", "-BP", self.PROGRAM, name,
                 theirs.fileno(), json.dumps(settings)],
                pass_fds=[theirs.fileno()], cwd=home,
                env={**os.environ, "AWS_EC2_METADATA_DISABLED": "true",
                     "no_proxy": "127.0.0.1", "TZ": "UTC"})
        sandbox.on_exit(self._stream.close)

    def call(self, method: str, *arguments: object) -> Any:
        """Raises SqlError if the method fails."""
        with self._lock:
            print(json.dumps([method, *arguments]), file=self._stream,
                  flush=True)
            line = self._stream.readline()
        if not line:
            raise SetupError(f"{self.name} has exited; see its log")
        reply = json.loads(line)
        if "error" in reply:
            raise SqlError(f"{self.name}: {reply['error']}")
        return reply["result"]

    def rows(self, table: str, columns: list[str] | None = None,
             where: str | None = None) -> Rows:
        """Returns the values as text, in no particular order."""
        return [tuple(row) for row in self.call("rows", table, columns, where)]
