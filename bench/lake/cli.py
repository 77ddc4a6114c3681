"""The command line of synod-iceberg."""

import argparse
import contextlib
import json
import signal
import sys
from collections.abc import Iterator

from harness import Story
from soak.lab.sandbox import SetupError

from . import latency, memory, rates, scan
from .testbed import Lake, Testbed

PARTS = ("rates", "latency", "memory", "scan")
ROWS_MIN = 900

SIZES = {
    "nodes": (3, "number of nodes"),
    "runs": (1, "rates: number of runs"),
    "rows": (2_250_000, "rates: rows of the initial load"),
    "changes": (900_000, "rates: approximate changes in the backlog"),
    "rate": (100, "latency: transactions per second"),
    "seconds": (20, "latency: duration of the measurement"),
    "memory-rows": (20_000_000, "memory: rows of the table"),
    "updates": (200_000, "memory: updates before and after the restart"),
    "scan-rows": (1_000_000, "scan: rows of the table"),
    "commits": (1000, "scan: number of commits"),
    "commit-rows": (100, "scan: rows that each commit updates"),
}


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="synod-iceberg",
        description="Replicates PostgreSQL to Iceberg tables, and prints a "
        "line of JSON for each measurement. SYNOD_BUILD names the build "
        "directory (build/release).")
    add = parser.add_argument
    add("parts", nargs="*", metavar="PART",
        help=f"any of {', '.join(PARTS)} (default: all)")
    add("--directory", action="store_true",
        help="store the tables in a directory instead of S3")
    add("--no-spark", action="store_true", help="measure without Spark")
    for name, (default, text) in SIZES.items():
        add(f"--{name}", type=int, default=default, metavar="N",
            help=f"{text} (default: {default:,})")
    options = parser.parse_args()
    for part in set(options.parts) - set(PARTS):
        parser.error(f"unknown part {part}; choose from {', '.join(PARTS)}")
    for name in SIZES:
        least = ROWS_MIN if name == "rows" else 1
        if getattr(options, name.replace("-", "_")) < least:
            parser.error(f"--{name} must be at least {least}")
    return options


@contextlib.contextmanager
def _story() -> Iterator[Story]:
    story = Story()
    story.setUp()
    try:
        yield story
    except (AssertionError, SetupError):
        print(story.report(), file=sys.stderr)
        raise
    finally:
        story.doCleanups()


def _measure(part: str, lake: Lake, options: argparse.Namespace) -> None:
    """Uses a new source and a new cluster."""
    with _story() as story:
        bed = Testbed(story, lake, options.nodes)
        if part == "rates":
            results = rates.measure(bed, options.rows, options.changes)
        elif part == "latency":
            results = latency.measure(bed, options.rate, options.seconds)
        elif part == "memory":
            results = memory.measure(bed, options.memory_rows, options.updates)
        else:
            results = scan.measure(bed, options.scan_rows, options.commits,
                                   options.commit_rows)
        for figures in results:
            print(json.dumps({"part": part, **figures}), flush=True)


def main() -> int:
    options = _parse()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with _story() as story:
            lake = Lake(story, options.directory, not options.no_spark)
            for part in options.parts or PARTS:
                for _ in range(options.runs if part == "rates" else 1):
                    _measure(part, lake, options)
    except SetupError as error:
        print(f"synod-iceberg: {error}", file=sys.stderr)
        return 1
    return 0
