"""limits.py BUILD: each numeric limit names its tests, or says what they do not reach."""

import re
import sys
from pathlib import Path

import manual

sys.path.insert(0, str(manual.ROOT / "tests"))
from runner import catalog  # noqa: E402

PAGE = manual.ROOT / "docs/internals/limit-tests.md"
TESTS = catalog.registered(Path(sys.argv[1]))


def numeric_items(page):
    """The first cell of each row in the page's table of numeric limits, without links."""
    section = manual.read(page).split("\n## Numeric limits\n")[1].split("\n#")[0]
    return {re.sub(r"\[(.*?)\]\(.*?\)", r"\1", cells[0]) for cells in manual.table_rows(section)}


def check():
    documented, listed = numeric_items(manual.ROOT / "docs/limits.md"), numeric_items(PAGE)
    for item in sorted(documented - listed):
        yield f"this row of docs/limits.md is missing: {item}"
    for item in sorted(listed - documented):
        yield f"docs/limits.md has no such row: {item}"
    for item, tests, not_reached in manual.table_rows(manual.read(PAGE)):
        names = re.findall(r"`(.*?)`", tests)
        if not names and not not_reached:
            yield f"{item}: name a test, or say why there is none"
        for name in names:
            if name not in TESTS:
                yield f"{item}: there is no test named '{name}'"


manual.finish(f"{manual.place(PAGE, 1)}: {problem}" for problem in check())
