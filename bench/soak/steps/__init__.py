"""What happens to a sync while the writers run.

To add a step, write a function with the decorator @step in one of these
modules. One thread injects the faults while another plays the operator, so a
step must expect that a node or a database is down.
"""

from . import actions, availability, faults, iceberg, migrations
from .registry import STEPS, Kind, Step

__all__ = ["STEPS", "Kind", "Step", "actions", "availability", "faults",
           "iceberg", "migrations"]
