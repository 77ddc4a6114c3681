"""The engines of soak/lab/engines.py, with the methods that the benchmark
needs. It runs in the engine's own Python installation."""

import importlib
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

if __name__ == "__main__":
    sys.path.append(str(Path(__file__).resolve().parents[1]))

from soak.lab import engines
from soak.lab.iceberg import INSTALLED


class PyIceberg(engines.PyIceberg):
    def _read(self, name: str, snapshot: int, column: str = "*") -> Any:
        return self.catalog.load_table(name).scan(
            selected_fields=(column,), snapshot_id=snapshot).to_arrow()

    def scan(self, name: str, snapshot: int) -> float:
        """Returns the seconds that it takes to read all rows and columns."""
        began_s = time.monotonic()
        self._read(name, snapshot)
        return time.monotonic() - began_s

    def maximum(self, name: str, snapshot: int, column: str) -> object:
        return importlib.import_module("pyarrow.compute").max(
            self._read(name, snapshot, column)[column]).as_py()

    def compare(self, name: str, snapshot: int, command: list[str]) -> None:
        """Fails unless the snapshot has exactly the rows and columns that the
        command prints as CSV."""
        csv = importlib.import_module("pyarrow.csv")
        found = self._read(name, snapshot).sort_by("id")
        options = csv.ConvertOptions(
            column_types=found.schema, null_values=[""],
            strings_can_be_null=True, quoted_strings_can_be_null=False)
        with subprocess.Popen(command, stdout=subprocess.PIPE) as source:
            expected = csv.read_csv(source.stdout, convert_options=options)
        if source.returncode:
            raise ValueError(f"{command[0]} exited with {source.returncode}")
        expected = expected.sort_by("id")
        for column in expected.column_names:
            if not found[column].equals(expected[column]):
                raise ValueError(
                    f"column {column} of {name} differs from the source; "
                    f"they have {len(found)} and {len(expected)} rows")


class Spark(engines.Spark):
    """The tests tune Spark for a quick start. This one is tuned for speed."""

    TUNING = {
        "master": "local[*]", "driver.memory": "4g",
        "driver.extraJavaOptions": "-XX:+UseParallelGC -XX:-UsePerfData",
        "driver.extraClassPath": os.pathsep.join(
            map(str, INSTALLED.glob("kafka/jars/postgresql-*.jar"))),
        "sql.shuffle.partitions": str(os.cpu_count()),
        "sql.adaptive.maxShuffledHashJoinLocalMapThreshold": "256m"}

    def run(self, scripts: list[list[str]]) -> None:
        """Runs each list of statements in a thread of its own."""
        with ThreadPoolExecutor(len(scripts)) as pool:
            list(pool.map(lambda script: list(map(self.session.sql, script)),
                          scripts))

    def scan(self, name: str, snapshot: int) -> float:
        """Returns the seconds that it takes to read all rows and columns."""
        began_s = time.monotonic()
        self.session.sql(f"SELECT * FROM {name} VERSION AS OF {snapshot}") \
            .write.format("noop").mode("overwrite").save()
        return time.monotonic() - began_s


if __name__ == "__main__":
    engines.main({"pyiceberg": PyIceberg, "spark": Spark})
