"""The command line of synod-soak."""

import argparse
import dataclasses
import os
import re
import signal
import sys
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

from . import report
from .lab.sandbox import SetupError
from .plan import Options, Plan
from .programs import find_programs
from .run import Verdict
from .runner import Result, Runner
from .shapes import SHAPES, Shape
from .steps import STEPS
from .steps.defects import DEFECTS

EXIT_FAILED, EXIT_NOT_TESTED, EXIT_INTERRUPTED = 1, 2, 130
SEEDS_MAX = 100_000


def _seeds(text: str) -> range:
    if match := re.fullmatch(r"(\d{1,18})(?:-(\d{1,18}))?", text):
        seeds = range(int(match[1]), int(match[2] or match[1]) + 1)
        if 0 < len(seeds) <= SEEDS_MAX:
            return seeds
    raise argparse.ArgumentTypeError(
        f"expected a number or a range of at most {SEEDS_MAX} seeds, such as "
        f"1-40, not {text!r}")


def _positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(
            f"expected a positive integer, not {text!r}")
    return int(text)


def _shape(text: str) -> Shape:
    try:
        return Shape.parse(text)
    except ValueError as error:
        raise argparse.ArgumentTypeError(str(error)) from error


def _labels(text: str) -> frozenset[str]:
    labels = frozenset(text.split(","))
    if unknown := labels.difference(*(step.labels for step in STEPS)):
        raise argparse.ArgumentTypeError(
            f"unknown step or group {min(unknown)!r}; see --list")
    return labels


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="synod-soak", allow_abbrev=False,
        description="Test Synod under faults and operator actions. Each seed "
        "starts its own nodes and databases on loopback, below $TMPDIR.",
        epilog="Exits with 0 if all seeds are right, 1 if one is wrong, "
        "stalled or falsely alarmed, and 2 if the test could not run.")
    add = parser.add_argument
    add("seeds", nargs="*", type=_seeds, metavar="SEED",
        help="a number, or a range such as 1-40 (default: one for each shape)")
    add("--synod", type=Path, metavar="DIR", default=os.environ.get("SYNOD"),
        help="the build directory or installation prefix to test (default: "
        "$SYNOD, or the one that this command belongs to)")
    add("--list", action="store_true", help="list the shapes and steps")
    add("--shape", type=_shape, help="use this shape for all seeds, such as "
        "pg:maria,redis,iceberg (one-way), pg=sqlite (bidirectional) or "
        "pg=maria+pg:redis (chained)")
    add("--graphs", action="store_true",
        help="give each seed a random graph of chained syncs")
    add("--tight", action="store_true", help="use the smallest log and state, "
        "and write enough large transactions to fill them")
    add("--only", type=_labels, metavar="A,B",
        help="use only these steps or groups")
    add("--without", type=_labels, metavar="A,B",
        help="leave out these steps or groups")
    add("--seconds", type=_positive, metavar="N",
        help="write for at least this long (default: %(default)s)")
    add("--rate", type=_positive, metavar="N",
        help="transactions per second, at most (default: %(default)s)")
    add("--patience", type=_positive, metavar="N",
        help="seconds to wait without progress (default: %(default)s)")
    add("--plant", choices=DEFECTS,
        help="imitate a defect, which must make the seed end wrong")
    add("-j", "--jobs", type=_positive, default=1, metavar="N",
        help="seeds to run at once (default: %(default)s)")
    add("--keep", action="store_true",
        help="keep the logs and data directories of every seed")
    add("-v", "--verbose", action="store_true", help="print each step")
    parser.set_defaults(**vars(Options()))
    return parser.parse_intermixed_args(words)


def make_plans(args: argparse.Namespace) -> list[Plan]:
    options = Options(**{option.name: getattr(args, option.name)
                         for option in dataclasses.fields(Options)})
    ranges = args.seeds or [range(1, len(SHAPES) + 1)]
    return [Plan(seed, options) for seeds in ranges for seed in seeds]


def _run_all(runner: Runner, plans: list[Plan],
             args: argparse.Namespace) -> list[Result]:
    command = [sys.argv[0]]
    if args.synod:
        command += ["--synod", str(args.synod)]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, lambda *_: runner.interrupted.set())
    results = []
    with ThreadPoolExecutor(args.jobs) as pool:
        try:
            for job in as_completed([pool.submit(runner.run, plan)
                                     for plan in plans]):
                if result := job.result():
                    results.append(result)
                    print(report.describe(result, command), flush=True)
        finally:
            runner.interrupted.set()
    return results


def main(home: Path) -> int:
    """`home` is the installation prefix or the top of the source tree."""
    args = parse(sys.argv[1:])
    if args.list:
        print(report.catalog())
        return 0
    plans = make_plans(args)
    try:
        programs = (find_programs(args.synod) if args.synod else find_programs(
            home, home / "build/release", home / "build/demo"))
        for shape in {plan.shape for plan in plans}:
            shape.check_installed()
        print(f"testing {programs.synodd}", flush=True)
        results = _run_all(Runner(programs, args.keep, args.verbose),
                           plans, args)
    except (SetupError, OSError) as error:
        print(f"synod-soak: {error}", file=sys.stderr)
        return EXIT_NOT_TESTED
    print(report.summarize(results))
    if len(results) < len(plans):
        print("synod-soak: interrupted", file=sys.stderr)
        return EXIT_INTERRUPTED
    verdicts = {result.verdict for result in results} - {Verdict.RIGHT}
    if verdicts - {Verdict.ERROR}:
        return EXIT_FAILED
    return EXIT_NOT_TESTED if verdicts else 0
