"""Harness for integration stories. See docs/internals/testing.md."""

import sys
from pathlib import Path

# The soak test in bench/ provides the sandbox and the database servers.
sys.path.append(str(Path(__file__).resolve().parents[3] / "bench"))

from .api import Faults, MockApi, Proxy, Request, Response, route
from .cluster import Cluster, template
from .databases import Mariadb, Postgres, SqlError, Sqlite
from .story import BUILD, SEED, SOURCE, Story, main, wait_until

__all__ = [
    "BUILD", "Cluster", "Faults", "Mariadb", "MockApi", "Postgres", "Proxy",
    "Request", "Response", "SEED", "SOURCE", "SqlError", "Sqlite", "Story",
    "main", "route", "template", "wait_until",
]
