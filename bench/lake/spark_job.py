"""The peer: a Spark job that reads the source through JDBC."""

import os

from .sources import Shop
from .testbed import Testbed

PROPERTIES = ("'format-version' = '2', 'write.merge.mode' = 'merge-on-read', "
              "'write.merge.distribution-mode' = 'none'")


class SparkJob:
    """Keeps the shop's tables in a namespace of its own. Spark works on all
    tables at once, because planning and committing use only one thread."""

    def __init__(self, bed: Testbed) -> None:
        self._bed = bed
        self._spark = bed.lake.spark
        self.namespace = bed.lake.new_namespace()
        self._spark.call("sql", f"CREATE NAMESPACE {self.namespace}")
        self._loaded_xid = 0

    def _view(self, table: str, query: str, more: str = "") -> str:
        return (f"CREATE OR REPLACE TEMPORARY VIEW source_{table} USING jdbc "
                f"OPTIONS (url 'jdbc:postgresql://127.0.0.1:"
                f"{self._bed.server.port}/shop?prepareThreshold=-1', "
                "user 'postgres', driver 'org.postgresql.Driver', "
                f'fetchsize 10000, dbtable "({query}) q"{more})')

    def _load(self, table: str) -> list[str]:
        last = self._bed.db.value(f"SELECT max(id) FROM {table}")
        return [self._view(table, f"SELECT * FROM {table}",
                           ", partitionColumn 'id', lowerBound 1, "
                           f"upperBound {last}, "
                           f"numPartitions {os.cpu_count()}"),
                f"CREATE TABLE {self.namespace}.{table} USING iceberg "
                f"TBLPROPERTIES ({PROPERTIES}) "
                f"AS SELECT * FROM source_{table}"]

    def load(self) -> None:
        self._loaded_xid = int(self._bed.db.value("SELECT txid_current()") or 0)
        self._spark.call("run", list(map(self._load, Shop.TABLES)))

    def _merge(self, table: str) -> list[str]:
        changes = (
            f"SELECT id AS changed_id, false AS is_deleted, * FROM {table} "
            f"WHERE age(xmin) < age('{self._loaded_xid}'::xid) UNION ALL "
            f"SELECT id, true, (NULL::{table}).* FROM deleted_rows "
            f"WHERE name = '{table}'")
        return [self._view(table, changes),
                f"MERGE INTO {self.namespace}.{table} t USING source_{table} s "
                "ON t.id = s.changed_id "
                "WHEN MATCHED AND s.is_deleted THEN DELETE "
                "WHEN MATCHED THEN UPDATE SET * "
                "WHEN NOT MATCHED AND NOT s.is_deleted THEN INSERT *"]

    def merge(self) -> None:
        """Applies the last version of each row that changed after the load."""
        self._spark.call("run", list(map(self._merge, Shop.TABLES)))
