"""The databases of bench/soak/lab/databases.py, which end with a story."""

from soak.lab import databases
from soak.lab.sql import SqlError

from .story import BUILD

__all__ = ["Mariadb", "Postgres", "SqlError", "Sqlite"]


class Postgres(databases.Postgres):
    def __init__(self, story, **settings):
        super().__init__(story.sandbox, **settings)


class Mariadb(databases.Mariadb):
    BLANK = BUILD.parent / "mariadb/data"  # Left by tests/servers.sh.

    def __init__(self, story, **settings):
        super().__init__(story.sandbox, **settings)


class Sqlite(databases.Sqlite):
    def __init__(self, story, name):
        super().__init__(story.sandbox, name)
