"""claims.py BUILD: CI runs an end-to-end test of each claim in the README, the overview
and the list of connectors, and the README's figures are those of the benchmarks."""

import re
import sys
from pathlib import Path

import manual

sys.path.insert(0, str(manual.ROOT / "tests"))
from runner import catalog  # noqa: E402

PAGE = manual.ROOT / "docs/internals/claims.md"
README, OVERVIEW, CONNECTORS, BENCHMARKS = (
    manual.read(manual.ROOT / name)
    for name in (
        "README.md",
        "docs/overview.md",
        "docs/connectors/README.md",
        "docs/reference/benchmarks.md",
    )
)
CLAIMS = " ".join((README + OVERVIEW + CONNECTORS).split())
TESTS = catalog.registered(Path(sys.argv[1]))
TIERS = catalog.first_tiers(TESTS)


def section(page, title):
    return page.split(f"\n## {title}\n")[1].split("\n## ")[0]


def required_claims():
    yield from re.findall(r"^- \*\*(.+?)\.\*\*", section(OVERVIEW, "Guarantees"), re.M)
    for text in README.split("\n## ")[0], section(OVERVIEW, "Templates"), CONNECTORS:
        rows = list(manual.table_rows(text))
        assert rows, "a table of claims was not found"
        for cells in rows:
            yield from re.split(", | and ", re.sub(r"\[(.*?)\]\(.*?\)", r"\1", cells[0]))


def figures(cells):
    return set(re.findall(r"\d+(?:[,.]\d+)*", " ".join(cells)))


def check_figures():
    rows = list(manual.table_rows(BENCHMARKS))
    # Some tables give the system that is compared in the next row.
    measured = [figures(first + second) for first, second in zip(rows, rows[1:] + [[]])]
    for name, *cells in manual.table_rows(section(README, "Performance")):
        if not any(figures(cells) <= row for row in measured):
            yield f"README.md: the benchmarks do not have the figures of: {name}"


def check():
    covered = set()
    for claims, tests in manual.table_rows(manual.read(PAGE)):
        for claim in claims.split(", "):
            covered.add(claim)
            if claim not in CLAIMS:
                yield f"no page says: {claim}"
        for name in re.findall(r"`(.*?)`", tests) or [tests]:
            if name not in TESTS or not TESTS[name].has("it", "chaos"):
                yield f"{claims}: there is no end-to-end test named '{name}'"
            elif not catalog.includes("ci", TIERS[name]):
                yield f"{claims}: CI does not run {name}; add it to tests/tiers.txt"
    for claim in required_claims():
        if claim not in covered:
            yield f"this claim has no test: {claim}"


manual.finish([*(f"{manual.place(PAGE, 1)}: {problem}" for problem in check()), *check_figures()])
