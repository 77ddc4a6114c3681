"""The outcome of each test, stored in build/results, and the summary of a run.

Each test has its own files, so a run can be interrupted at any point, and the
directories of several shards can be copied over each other.
"""

import functools
import hashlib
import json
import os
import re
import subprocess

from .catalog import BUILD, SOURCE

# The totals that cmocka, unittest and Node.js print.
SKIPPED_CASES = re.compile(
    r"^(?:\[  SKIPPED \] (?=\d+ test\(s\))|OK \(skipped=|[#ℹ] skipped )(\d+)", re.M)
INAPPLICABLE_CASE = re.compile(r"(?:^|skipped ')not applicable: ", re.M)
SKIPPED_STEP = re.compile(r"^skipped: ", re.M)


@functools.cache
def revision():
    """Identifies the sources, including uncommitted changes to tracked files."""
    digest = hashlib.sha256()
    for words in (["rev-parse", "HEAD^{tree}"], ["diff", "HEAD"]):
        digest.update(subprocess.run(["git", "-c", f"safe.directory={SOURCE}", *words],
                                     cwd=SOURCE, capture_output=True, check=False).stdout)
    return digest.hexdigest()[:16]


def path(test, suffix):
    return BUILD / "results" / test.preset / f"{test.name}.{suffix}"


def judge(test, code, output):
    """A test counts as skipped if any of its cases lacked a prerequisite."""
    if code == test.properties.get("SKIP_RETURN_CODE"):
        return "skipped"
    if code != 0:
        return "failed"
    skipped = sum(map(int, SKIPPED_CASES.findall(output)))
    if skipped > len(INAPPLICABLE_CASE.findall(output)) or SKIPPED_STEP.search(output):
        return "skipped"
    return "passed"


def record(test, outcome, seconds, cpu_seconds):
    path(test, "json").write_text(json.dumps({
        "outcome": outcome, "seconds": round(seconds, 1),
        "cpu_seconds": round(cpu_seconds, 1), "revision": revision()}) + "\n")


def outcome_of(test):
    """Returns "not run" unless there is a complete result for these sources."""
    try:
        result = json.loads(path(test, "json").read_text())
    except (FileNotFoundError, ValueError):
        return "not run"
    return result["outcome"] if result["revision"] == revision() else "not run"


def summarize(tests):
    """Prints the summary, and returns whether the run has succeeded."""
    ids = {"passed": [], "not run": [], "skipped": [], "failed": []}
    for test in tests:
        ids[outcome_of(test)].append(test.id)
    passed, missing, skipped, failed = map(len, ids.values())
    print()
    if missing:
        print(f"{missing} tests have not run on these sources, and count as failed."
              " Run them with --resume.")
    for outcome in ("skipped", "failed"):
        for each in ids[outcome]:
            print(f"{outcome}: {each}")
    if skipped or failed:
        print("The output of each test is in build/results.")
    skips_fail = skipped and os.environ.get("CI") == "true"
    if skips_fail:
        print("With CI=true, a skipped test fails the run.")
    print(f"{passed} passed, {failed + missing} failed, {skipped} skipped")
    return passed > 0 and not (failed or missing or skips_fail)
