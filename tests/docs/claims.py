"""claims.py BUILD: CI runs an end-to-end test of each claim in the README."""

import re
import sys
from pathlib import Path

import manual

sys.path.insert(0, str(manual.ROOT / "tests"))
from runner import catalog  # noqa: E402

PAGE = manual.ROOT / "docs/internals/claims.md"
README = manual.read(manual.ROOT / "README.md")
TESTS = catalog.registered(Path(sys.argv[1]))
TIERS = catalog.first_tiers(TESTS)


def section(title):
    return README.split(f"\n## {title}\n")[1].split("\n## ")[0]


def required_claims():
    yield from re.findall(r"^- \*\*(.+?)\.\*\*", section("Guarantees"), re.M)
    for cells in manual.table_rows(section("Supported systems")):
        names = re.sub(r"\[(.*?)\]\(.*?\)", r"\1", cells[0])
        for name in re.split(r"[,;()]|\b(?:and others|or|from|to)\b", names):
            if name.strip():
                yield name.strip()


def check():
    covered = set()
    for claims, tests in manual.table_rows(manual.read(PAGE)):
        for claim in claims.split(", "):
            covered.add(claim)
            if claim not in " ".join(README.split()):
                yield f"the README does not say: {claim}"
        for name in re.findall(r"`(.*?)`", tests) or [tests]:
            if name not in TESTS or not TESTS[name].has("it", "chaos"):
                yield f"{claims}: there is no end-to-end test named '{name}'"
            elif not catalog.includes("ci", TIERS[name]):
                yield f"{claims}: CI does not run {name}; add it to tests/tiers.txt"
    for claim in required_claims():
        if claim not in covered:
            yield f"this claim of the README has no test: {claim}"


manual.finish(f"{manual.place(PAGE, 1)}: {problem}" for problem in check())
