"""Which tests exist, and which of them a tier runs in which build."""

import json
import subprocess
import sys
from dataclasses import dataclass, replace
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BUILD = SOURCE / "build"
TIERS = ("quick", "push", "ci", "full", "nightly")  # Each includes the previous.

# Any other CTest property would be ignored in silence, so it is an error.
PROPERTIES = {"COST", "ENVIRONMENT", "LABELS", "PROCESSORS", "RESOURCE_LOCK",
              "RUN_SERIAL", "SKIP_RETURN_CODE", "TIMEOUT", "WORKING_DIRECTORY"}


@dataclass(eq=False)
class Test:
    preset: str
    name: str
    command: list  # Empty if the program was not built.
    properties: dict

    @property
    def id(self):
        return f"{self.preset}:{self.name}"

    def has(self, *labels):
        return any(label in self.properties.get("LABELS", ()) for label in labels)


def registered(directory):
    """Returns the tests of a build directory by name."""
    listing = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=directory)
    tests = {}
    for entry in json.loads(listing)["tests"]:
        name = entry["name"]
        properties = {each["name"]: each["value"] for each in entry["properties"]}
        if unknown := properties.keys() - PROPERTIES:
            sys.exit(f"{name} has unsupported properties: {' '.join(unknown)}")
        tests[name] = Test(directory.name, name, entry.get("command", []), properties)
    return tests


def first_tiers(tests):
    """Returns the smallest tier of each test by name."""
    tiers = {}
    for name, test in tests.items():
        if test.has("nightly"):
            tiers[name] = "nightly"
        elif test.has("unit", "fuzz"):
            tiers[name] = "push" if test.has("spare") else "quick"
        else:
            tiers[name] = "ci" if test.has("ci") else "full"
    for line in (SOURCE / "tests/tiers.txt").read_text().splitlines():
        words = line.partition("#")[0].split()
        for name in words[1:]:
            if name not in tests or words[0] not in TIERS:
                sys.exit(f"tests/tiers.txt: no such tier or test: {words[0]} {name}")
            tiers[name] = words[0]
    return tiers


def includes(tier, other):
    return TIERS.index(tier) >= TIERS.index(other)


def _presets(test, first_tier, tier):
    if includes(tier, first_tier):
        yield "release"
    if tier == "quick" or (first_tier == "nightly" and tier != "nightly"):
        return
    only_reads_sources = test.name.startswith(("docs.", "tidy"))
    if test.has("unit", "fuzz") and not only_reads_sources:
        if includes(tier, "full") or not test.has("spare"):
            yield "asan"
    if test.has("threads"):
        yield "tsan"


def select(words):
    """Returns the tests of one tier, or those with these labels or names.

    The sanitizer presets may not be built yet, so their tests have no command.
    """
    tests = registered(BUILD / "release")
    tiers = first_tiers(tests)
    if len(words) == 1 and words[0] in TIERS:
        return [test if preset == "release" else replace(test, preset=preset, command=[])
                for name, test in tests.items()
                for preset in _presets(test, tiers[name], words[0])]
    for word in words:
        if word not in tests and not any(test.has(word) for test in tests.values()):
            sys.exit(f"no tier, label or test is named {word}")
    return [test for name, test in tests.items()
            if name in words or (test.has(*words) and tiers[name] != "nightly")]


def shard(tests, number, count):
    """Deals the tests out in turn, so that each shard gets some of every kind."""
    chosen = set(sorted(tests, key=lambda test: test.id)[number - 1::count])
    return [test for test in tests if test in chosen]
