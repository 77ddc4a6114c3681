"""Describes how two collections of rows differ."""

import re
from collections import Counter
from collections.abc import Iterable

N_SAMPLES = 3


def abbreviate(text: str) -> str:
    """Shortens the large values in a text."""
    return re.sub(r"(\w{12})\w{20,}", r"\1...", text)


def differences(where: str, expected: Iterable[str],
                actual: Iterable[str]) -> list[str]:
    """Ignores the order of rows, but not how often a row occurs."""
    wanted, found = Counter(expected), Counter(actual)
    if wanted.items() == found.items():
        return []
    return [f"{where} has {rows.total()} {kind}: "
            + abbreviate(", ".join(sorted(rows)[:N_SAMPLES]))
            for kind, rows in (("missing", wanted - found),
                               ("unexpected", found - wanted)) if rows]
