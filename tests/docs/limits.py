"""limits.py BUILD: checks the pages of docs/limits.

Each numeric limit names its tests, or says what they do not reach. Each entry about a loss says
when it happens, what goes wrong, whether it is silent, journaled or reported, and what to do.
"""

import re
import sys
from pathlib import Path

import manual

sys.path.insert(0, str(manual.ROOT / "tests"))
from runner import catalog  # noqa: E402

INDEX = manual.ROOT / "docs/limits.md"
FOLDER = manual.ROOT / "docs/limits"
NUMERIC = FOLDER / "numeric.md"
LOOK_UP_PAGES = {NUMERIC, FOLDER / "systems.md", FOLDER / "unsupported.md"}
TEST_LIST = manual.ROOT / "docs/internals/limit-tests.md"
TESTS = catalog.registered(Path(sys.argv[1]))

SECTIONS = ["Silent cases", "Journaled cases", "Reported cases"]
HEADING = re.compile(r"^(##+) (.*)\n((?:(?!#).*\n)*)", re.M)


def items(text):
    """The first cell of each table row, without links."""
    return {re.sub(r"\[(.*?)\]\(.*?\)", r"\1", cells[0]) for cells in manual.table_rows(text)}


def untested_numbers():
    text = manual.read(TEST_LIST)
    documented = items(manual.read(NUMERIC))
    listed = items(text.split("\n## Numeric limits\n")[1].split("\n#")[0])
    for item in sorted(documented - listed):
        yield f"this row of {NUMERIC.name} is missing: {item}"
    for item in sorted(listed - documented):
        yield f"{NUMERIC.name} has no such row: {item}"
    for item, tests, not_reached in manual.table_rows(text):
        names = re.findall(r"`(.*?)`", tests)
        if not names and not not_reached:
            yield f"{item}: name a test, or say why there is none"
        for name in names:
            if name not in TESTS:
                yield f"{item}: there is no test named '{name}'"


def labels(entry):
    """The label of each list item, or None for an item without a label or without text."""
    for item in re.findall(r"^- (.*)", entry, re.M):
        match = re.match(r"\*\*(.*?):\*\* \S", item)
        yield match and match[1]


def malformed_entries(text):
    """(line, problem) for each section or entry of a page about losses."""
    remaining, mark = SECTIONS, None
    if "\n### " not in text:
        yield 1, "the page has no entry"
    for match in HEADING.finditer(text):
        level, title, body = match.groups()
        line = manual.line_at(text, match.start())
        if level == "##" and title in remaining and not body.strip():
            remaining, mark = remaining[remaining.index(title) + 1 :], title.split()[0]
        elif level == "##" or not mark:
            yield line, f"entries belong under these headings, in this order: {', '.join(SECTIONS)}"
        else:
            expected = ["When it happens", "What goes wrong", mark, "What to do"]
            if list(labels(body)) != expected:
                yield line, f"the entry must have these parts: {', '.join(expected)}"


def check():
    for problem in untested_numbers():
        yield f"{manual.place(TEST_LIST, 1)}: {problem}"
    for page in sorted(FOLDER.glob("*.md")):
        if f"](limits/{page.name})" not in manual.read(INDEX):
            yield f"{manual.place(INDEX, 1)}: no link leads to limits/{page.name}"
        if page not in LOOK_UP_PAGES:
            for line, problem in malformed_entries(manual.read(page)):
                yield f"{manual.place(page, line)}: {problem}"


SAMPLE = """## Silent cases
### A case
- **When it happens:** Then.
- **What goes wrong:** That.
- **Silent:** Nothing finds it.
- **What to do:** This.
"""
assert not list(malformed_entries(SAMPLE))
assert list(malformed_entries(SAMPLE.replace("**Silent:**", "**Reported:**")))
assert list(malformed_entries(SAMPLE.replace(" This.", "")))
assert list(malformed_entries(SAMPLE.replace("Silent", "Reported") + SAMPLE))
manual.finish(check())
