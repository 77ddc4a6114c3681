"""Finds alarms for which the test gave no cause."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from .exemptions import Exemptions

# One side can delete a cart while another adds an item, which then waits.
RACING_TABLES = {"cart", "item"}
RESYNCHRONIZATIONS = {"gap_healed", "copy_mended"}


def _names(event: Mapping[str, Any], tables: set[str]) -> bool:
    return str(event["table"]).rpartition(".")[2] in tables


def _is_false(event: Mapping[str, Any], exemptions: Exemptions,
              has_gap: bool) -> bool:
    match event["type"]:
        case "clock_off":  # All processes share one clock.
            return True
        case "gap_found":
            return not (exemptions.resynchronized or any(
                re.search(rf"\b{table}\b.*cascade", event["text"])
                for table in exemptions.unlogged_cascades))
        case "schema_pending":
            return not _names(event, exemptions.migrated_tables)
        case "gap_healed":
            return not (exemptions.resynchronized or has_gap)
        case "copy_mended":
            return not (exemptions.resynchronized or any(
                re.search(rf"\b{table}\b", event["text"])
                for table in exemptions.damaged_tables))
        case "copy_lost" | "differences_found":
            return not (exemptions.resynchronized
                        or _names(event, exemptions.damaged_tables))
        case "dead_letter" | "conflict_opened":
            return not (exemptions.resynchronized
                        or _names(event, RACING_TABLES)
                        or _names(event, exemptions.held_tables))
    return False


def false_alarms(events: Sequence[Mapping[str, Any]],
                 exemptions: Exemptions) -> list[str]:
    """`events` are the rows of `synodctl events`."""
    # Such an event is either justified or reported itself.
    has_gap = any(event["type"] == "gap_found" for event in events)
    return [f"{event['type']}: {event['text']}" for event in events
            if _is_false(event, exemptions, has_gap)]
