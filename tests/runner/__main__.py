"""The command line of tests/run.sh."""

import argparse
import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
import time

from . import catalog, jobs, results
from .scheduler import Scheduler

STARTED = time.monotonic()


def report(text):
    minutes, seconds = divmod(int(time.monotonic() - STARTED), 60)
    print(f"{minutes:3}:{seconds:02} {text}", flush=True)


def parse_shard(text):
    match = re.fullmatch(r"(\d+)/(\d+)", text)
    if not match or not 1 <= int(match[1]) <= int(match[2]):
        raise argparse.ArgumentTypeError("expected K/N with K from 1 to N, such as 2/4")
    return int(match[1]), int(match[2])


def parse_arguments():
    parser = argparse.ArgumentParser(
        prog="sh tests/run.sh",
        description="Install what the tests need, build them and run them.")
    parser.add_argument("what", nargs="*", default=["push"], metavar="TIER|LABEL|TEST",
                        help=f"a tier ({', '.join(catalog.TIERS)}; the default is push), "
                             "or labels and names of tests")
    parser.add_argument("--shard", type=parse_shard, default=(1, 1), metavar="K/N",
                        help="run only the Kth of N parts")
    parser.add_argument("--resume", action="store_true",
                        help="run only the tests without a result for these sources")
    parser.add_argument("--summary", action="store_true",
                        help="run nothing, and summarize the results in build/results")
    return parser.parse_args()


@contextlib.contextmanager
def memory_directory():
    """Yields a directory in RAM, or None. Tests spend much time in fsync."""
    usable = "TMPDIR" not in os.environ and os.access("/dev/shm", os.W_OK)
    if usable:
        stat = os.statvfs("/dev/shm")
        usable = not stat.f_flag & os.ST_NOEXEC and stat.f_bavail * stat.f_frsize >= 8 << 30
    if not usable:
        yield None
        return
    with tempfile.TemporaryDirectory(dir="/dev/shm", ignore_cleanup_errors=True) as path:
        os.chmod(path, 0o1777)  # Servers run as other users.
        yield path


def prepare(words):
    tier = words[0] if words[0] in catalog.TIERS else "quick" if words == ["unit"] else "full"
    report("installing and building")
    if subprocess.call(["sh", "tests/prepare.sh", tier], cwd=catalog.SOURCE):
        sys.exit(1)


def run(tests, resume):
    if resume:
        tests = [test for test in tests if results.outcome_of(test) == "not run"]
    for test in tests:
        results.path(test, "json").unlink(missing_ok=True)
    report(f"running {len(tests)} tests")
    with memory_directory() as memory_dir:
        Scheduler(jobs.plan(tests, memory_dir)).run(report)


def main():
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN or number == signal.SIGINT:
            signal.signal(number, signal.default_int_handler)
    results.revision()  # Read it before the build, as the sources may be edited later.
    if not arguments.summary or not (catalog.BUILD / "release").exists():
        prepare(arguments.what)
    tests = catalog.shard(catalog.select(arguments.what), *arguments.shard)
    if not arguments.summary:
        run(tests, arguments.resume)
    return 0 if results.summarize(tests) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        print("\nInterrupted. Continue with --resume.", file=sys.stderr)
        sys.exit(130)
