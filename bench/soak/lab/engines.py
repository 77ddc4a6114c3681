"""Serves the requests of iceberg.Engine with PyIceberg, Spark or chDB.

    engines.py ENGINE DESCRIPTOR SETTINGS

It runs in the engine's own Python installation. Each line on the descriptor is
a JSON array with a method's name and arguments. Values are returned as text,
much as PostgreSQL prints them.
"""

import datetime
import decimal
import gzip
import importlib
import json
import os
import socket
import sys
import traceback
import urllib.request
from typing import Any

EPOCH = datetime.datetime(1970, 1, 1)
DAYS_IN_400_YEARS, MICROSECONDS_IN_DAY = 146097, 86400 * 10**6

Settings = dict[str, str]
Rows = list[tuple[str | None, ...]]

arrow = importlib.import_module("pyarrow")


def _moment(days: int, microseconds: int = 0) -> str:
    """Also handles years that datetime cannot. The year 0 is 1 BC."""
    cycles, days = divmod(days, DAYS_IN_400_YEARS)
    moment = EPOCH + datetime.timedelta(days, microseconds=microseconds)
    year = moment.year + 400 * cycles
    fraction = f".{moment.microsecond:06}".rstrip("0").rstrip(".")
    return f"{year:04}-{moment:%m-%d %H:%M:%S}{fraction}"


def _text(value: object) -> str:
    if isinstance(value, bool):
        return "t" if value else "f"
    if isinstance(value, bytes):
        return "\\x" + value.hex()
    return format(value, "f" if isinstance(value, decimal.Decimal) else "")


def _column_text(column: Any) -> list[str | None]:
    if arrow.types.is_date32(column.type):
        return [None if days is None else _moment(days).split()[0]
                for days in column.cast("int32").to_pylist()]
    if arrow.types.is_timestamp(column.type):
        zone = "+00" if column.type.tz else ""
        column = column.cast(arrow.timestamp("us", column.type.tz))
        return [None if count is None
                else _moment(*divmod(count, MICROSECONDS_IN_DAY)) + zone
                for count in column.cast("int64").to_pylist()]
    return [None if v is None else _text(v) for v in column.to_pylist()]


def _rows(table: Any) -> Rows:
    return list(zip(*map(_column_text, table.columns)))


def _select(source: str, columns: list[str] | None, where: str | None) -> str:
    names = ", ".join(f"`{name}`" for name in columns or ()) or "*"
    return f"SELECT {names} FROM {source} WHERE {where or 'true'}"


class PyIceberg:
    def __init__(self, settings: Settings) -> None:
        self.properties = {
            "s3.endpoint": settings["endpoint"],
            "s3.region": settings["region"],
            "s3.access-key-id": settings["access_key"],
            "s3.secret-access-key": settings["secret_key"],
        } if "endpoint" in settings else {}
        self.catalog = importlib.import_module("pyiceberg.catalog") \
            .load_catalog("lake", type="rest", uri=settings["catalog"],
                          **self.properties)

    def rows(self, name: str, columns: list[str] | None, where: str | None,
             snapshot: int | None = None) -> Rows:
        table = self.catalog.load_table(name).scan(
            where or "true", snapshot_id=snapshot).to_arrow()
        return _rows(table.select(columns) if columns else table)

    def files(self, name: str) -> list[dict[str, object]]:
        """Describes the data and delete files of the current snapshot."""
        table = self.catalog.load_table(name)
        snapshot = table.current_snapshot()
        files = [entry.data_file
                 for manifest in (snapshot.manifests(table.io)
                                  if snapshot else ())
                 for entry in manifest.fetch_manifest_entry(table.io)]
        return [{"path": file.file_path, "content": file.content.name,
                 "rows": file.record_count,
                 "partition": list(map(str, file.partition))}
                for file in files]

    def planned(self, name: str, where: str) -> list[str]:
        """Returns the data files that a scan with this filter reads."""
        scan = self.catalog.load_table(name).scan(where)
        return [task.file.file_path for task in scan.plan_files()]

    def referenced(self, name: str) -> list[str]:
        """Returns every file that one of the snapshots needs."""
        table = self.catalog.load_table(name)
        paths = set()
        for snapshot in table.snapshots():
            paths.add(snapshot.manifest_list)
            for manifest in snapshot.manifests(table.io):
                paths.add(manifest.manifest_path)
                paths.update(entry.data_file.file_path for entry
                             in manifest.fetch_manifest_entry(table.io))
        return sorted(paths)

    def create(self, name: str, columns: dict[str, str],
               location: str | None = None) -> None:
        """The columns have the type names of Arrow, such as int64."""
        self.catalog.create_namespace_if_not_exists(name.split(".")[0])
        self.catalog.create_table(name, arrow.schema(columns.items()), location)

    def append(self, name: str, rows: list[dict[str, object]]) -> None:
        table = self.catalog.load_table(name)
        table.append(arrow.Table.from_pylist(rows, table.schema().as_arrow()))

    def import_file(self, name: str, rows: list[dict[str, object]]) -> None:
        """Adds a local Parquet file that has no field IDs."""
        table = self.catalog.load_table(name)
        path = f"{table.location()}/imported.parquet"
        importlib.import_module("pyarrow.parquet").write_table(
            arrow.Table.from_pylist(rows), path)
        table.add_files([path])

    def delete(self, name: str, where: str) -> None:
        self.catalog.load_table(name).delete(where)

    def _io(self) -> Any:
        return importlib.import_module("pyiceberg.io.pyarrow").PyArrowFileIO(
            self.properties)

    def stored(self, location: str) -> list[str]:
        """Lists the storage below a location, whatever the metadata says."""
        io = self._io()
        scheme, host, path = io.parse_location(location)
        selector = importlib.import_module("pyarrow.fs").FileSelector(
            path, allow_not_found=True, recursive=True)
        found = io.fs_by_scheme(scheme, host).get_file_info(selector)
        return sorted(location + file.path.removeprefix(path)
                      for file in found if file.is_file)

    def containing(self, location: str, text: str) -> list[str]:
        """Returns the stored files that contain a text after decompression."""
        return [path for path in self.stored(location)
                if text.encode() in self._content(self._io().new_input(path))]

    @staticmethod
    def _content(file: Any) -> bytes:
        with file.open() as stream:
            raw: bytes = stream.read()
        decoded: object = ""
        if raw.startswith(b"PAR1"):
            decoded = _rows(importlib.import_module("pyarrow.parquet")
                            .read_table(arrow.BufferReader(raw)))
        elif raw.startswith(b"Obj\x01"):
            avro = importlib.import_module("pyiceberg.avro.file")
            with avro.AvroFile(file) as records:
                decoded = list(records)
        elif raw.startswith(b"\x1f\x8b"):
            decoded = gzip.decompress(raw)
        return raw + repr(decoded).encode()


class Spark:
    # A quick start matters more to a test than speed does.
    TUNING = {
        "master": "local[1]", "sql.shuffle.partitions": "1",
        "sql.codegen.wholeStage": "false",
        "driver.extraJavaOptions":
            "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData"}

    def __init__(self, settings: Settings) -> None:
        # Spark does not run on the newest Java.
        os.environ.update(JAVA_HOME="/usr/lib/jvm/default-java",
                          SPARK_LOCAL_IP="127.0.0.1",
                          SPARK_LOCAL_HOSTNAME="localhost",
                          PYSPARK_PYTHON=sys.executable)
        catalog = {"type": "rest", "uri": settings["catalog"],
                   "cache-enabled": "false"}
        if "endpoint" in settings:
            os.environ.update(AWS_REGION=settings["region"],
                              AWS_ACCESS_KEY_ID=settings["access_key"],
                              AWS_SECRET_ACCESS_KEY=settings["secret_key"])
            catalog["s3.endpoint"] = settings["endpoint"]
            catalog["s3.path-style-access"] = "true"
        options = {
            **self.TUNING, "ui.enabled": "false",
            "ui.showConsoleProgress": "false", "local.dir": os.getcwd(),
            "sql.session.timeZone": "UTC", "sql.defaultCatalog": "lake",
            "sql.extensions": "org.apache.iceberg.spark.extensions."
                              "IcebergSparkSessionExtensions",
            "sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
            **{f"sql.catalog.lake.{k}": v for k, v in catalog.items()}}
        builder = importlib.import_module("pyspark.sql").SparkSession.builder
        self.session = builder.config(
            map={f"spark.{k}": v for k, v in options.items()}).getOrCreate()

    def sql(self, statement: str) -> Rows:
        result = self.session.sql(statement)
        return _rows(result.toArrow()) if result.columns else []

    def rows(self, name: str, columns: list[str] | None,
             where: str | None) -> Rows:
        return self.sql(_select(name, columns, where))


class Chdb:
    """Asks the catalog only for the table's current metadata file."""

    def __init__(self, settings: Settings) -> None:
        self.settings = settings
        self.session = importlib.import_module("chdb.session").Session()

    def _load(self, name: str) -> Any:
        namespace, table = name.split(".")
        with urllib.request.urlopen(
                f"{self.settings['catalog']}/v1/namespaces/{namespace}"
                f"/tables/{table}") as response:
            return json.load(response)

    def _source(self, metadata_path: str) -> str:
        location, _, file = metadata_path.rpartition("/metadata/")
        pin = f"SETTINGS iceberg_metadata_file_path = 'metadata/{file}'"
        if not location.startswith("s3://"):
            return f"icebergLocal('{location.removeprefix('file:')}', {pin})"
        return (f"icebergS3('{self.settings['endpoint']}{location[4:]}', "
                f"'{self.settings['access_key']}', "
                f"'{self.settings['secret_key']}', {pin})")

    def rows(self, name: str, columns: list[str] | None,
             where: str | None) -> Rows:
        loaded = self._load(name)
        query = _select(self._source(loaded["metadata-location"]), columns,
                        where)
        result = self.session.query(query, "Arrow").bytes()
        if not result:
            return []
        table = arrow.ipc.open_file(result).read_all()
        # ClickHouse has one type for text and binary values.
        binary = {field["name"] for schema in loaded["metadata"]["schemas"]
                  for field in schema["fields"] if field["type"] == "binary"}
        return _rows(table.cast(arrow.schema(
            field.with_type(arrow.binary()) if field.name in binary else field
            for field in table.schema)))


def main(kinds: dict[str, type]) -> None:
    name, descriptor, settings = sys.argv[1:]
    engine = kinds[name](json.loads(settings))
    peer = socket.socket(fileno=int(descriptor))
    replies = peer.makefile("w", encoding="utf-8")
    for line in peer.makefile(encoding="utf-8"):
        method, *arguments = json.loads(line)
        try:
            reply = {"result": getattr(engine, method)(*arguments)}
        except Exception as error:
            traceback.print_exc(limit=-3)
            reply = {"error": f"{type(error).__name__}: {str(error)[:2000]}"}
        print(json.dumps(reply), file=replies, flush=True)


if __name__ == "__main__":
    main({"pyiceberg": PyIceberg, "spark": Spark, "chdb": Chdb})
