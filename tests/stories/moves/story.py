"""The test case for a move: its servers, the command and the verdict."""

import os
import uuid
from pathlib import Path

from harness import Mariadb, Postgres, Sqlite
from harness.replicate import ReplicateStory, url
from harness.systems import Mysql

from .catalogs import open_catalog
from .judge import Judge

POSTGRES, MARIADB, SQLITE = "postgresql", "mariadb", "sqlite"
POSTGRES_BIN, MYSQLD = os.environ.get("SYNOD_POSTGRES"), os.environ.get("SYNOD_MYSQLD")


class ChosenPostgres(Postgres):
    PREFIX = Path(POSTGRES_BIN).parent if POSTGRES_BIN else None


class ChosenMysql(Mysql):
    PREFIX = Path(MYSQLD).parents[1] if MYSQLD else None
    # The applications that use zero dates turn off the modes that reject them.
    VENDOR_SETTINGS = {"sql_mode": "STRICT_TRANS_TABLES", "performance_schema": "OFF"}


class SqliteWithFunctions(Sqlite):
    """Has the two functions that Calibre registers for its triggers."""

    def _open(self):
        session = super()._open()
        session.db.create_function("title_sort", 1, lambda title: title)
        session.db.create_function("uuid4", 0, lambda: str(uuid.uuid4()))
        session.run("PRAGMA synchronous = OFF")
        return session


class MoveStory(ReplicateStory):
    """SYNOD_POSTGRES selects another PostgreSQL, and SYNOD_MYSQLD replaces MariaDB with MySQL."""

    def setUp(self):
        super().setUp()
        if POSTGRES_BIN:  # The command needs the pg_dump of that version.
            self.env["PATH"] = POSTGRES_BIN + os.pathsep + self.env["PATH"]

    def database(self, product, side):
        """Each side has its own server, so that both databases can have the same name."""
        if product == SQLITE:
            return SqliteWithFunctions(self, side)
        if product == POSTGRES:
            return ChosenPostgres(self).database("app")
        server = ChosenMysql if MYSQLD else Mariadb
        return server(self, sync_binlog=0, innodb_flush_log_at_trx_commit=0).database("app")

    def move(self, source, target):
        """Copies the source once, and checks everything that leaves the rows as they are."""
        judge = Judge(open_catalog(source), open_catalog(target))
        source.disconnect()
        target.disconnect()
        done = self.replicate(url(source), url(target), "--once")
        self.reporters.append(lambda: done.stdout + done.stderr)
        report = done.stdout + done.stderr + "".join(
            path.read_text() for path in self.dir.glob("*.sql"))
        self.assert_no_faults(judge.faults(report))
        return judge

    def assert_no_faults(self, faults):
        if faults:
            self.fail("\n".join(faults))
