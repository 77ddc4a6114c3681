"""Every exception that the oracle makes for what a seed did on purpose."""

from collections import Counter
from dataclasses import dataclass, field


@dataclass
class Exemptions:
    """A step sets its exemption before it acts, for the rest of the seed.
    None of them affects what a database must contain at the end."""

    # A position was lost. Synod then copies rows instead of transactions, and
    # reports that. Nothing else justifies a resynchronization.
    resynchronized: bool = False
    # Delivery of these tables was held, so their changes may arrive after the
    # rest of their transactions, and children may wait as dead letters.
    held_tables: set[str] = field(default_factory=set)
    # The sides had different columns in these tables for a while.
    migrated_tables: set[str] = field(default_factory=set)
    # The test damaged these tables, so an alarm about them is true.
    damaged_tables: set[str] = field(default_factory=set)
    # Cascades change these tables without a trace in the binlog. Soon after a
    # one-way load, Synod reports that and compares the table as a precaution.
    unlogged_cascades: set[str] = field(default_factory=set)
    # Crashes of each one-way PostgreSQL target. It commits asynchronously, so
    # each crash may take it back once, to an earlier whole transaction.
    rewinds: Counter[str] = field(default_factory=Counter)
