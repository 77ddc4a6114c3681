"""Finds alarms for which the test gave no cause."""

import re
from collections.abc import Iterable, Mapping
from typing import Any

from .exemptions import Exemptions

# One side can delete a cart while another adds an item, which then waits.
RACING_TABLES = {"cart", "item"}


def _names(event: Mapping[str, Any], tables: set[str]) -> bool:
    return str(event["table"]).rpartition(".")[2] in tables


def _is_false(event: Mapping[str, Any], exemptions: Exemptions) -> bool:
    match event["type"]:
        case "clock_off":  # All processes share one clock.
            return True
        case "gap_found":
            return not (exemptions.resynchronized or any(
                re.search(rf"\b{table}\b.*cascade", event["text"])
                for table in exemptions.unlogged_cascades))
        case "schema_pending":
            return not exemptions.resynchronized
        case "copy_lost" | "differences_found":
            return not (exemptions.resynchronized
                        or _names(event, exemptions.damaged_tables))
        case "dead_letter" | "conflict_opened":
            return not (exemptions.resynchronized
                        or _names(event, RACING_TABLES))
    return False


def false_alarms(events: Iterable[Mapping[str, Any]],
                 exemptions: Exemptions) -> list[str]:
    """`events` are the rows of `synodctl events`."""
    return [f"{event['type']}: {event['text']}" for event in events
            if _is_false(event, exemptions)]
