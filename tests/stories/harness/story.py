"""The test case, with its seed, directory, ports and child processes."""

import faulthandler
import fnmatch
import os
import random
import shutil
import signal
import sys
import tempfile
import time
import unittest
from pathlib import Path

from soak.lab.sandbox import Sandbox

SOURCE = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("SYNOD_BUILD", SOURCE / "build/release")).resolve()
SEED = int(os.environ.get("SYNOD_SEED") or random.randrange(1, 1 << 31))
DEADLINE_S = int(os.environ.get("SYNOD_DEADLINE_S", 120))


def wait_until(condition, what="a condition", timeout=DEADLINE_S):
    """Returns the first true result of condition().

    An AssertionError counts as false, and the last one is reported at the
    deadline. A condition that only asserts must therefore return True.

    Many conditions start a process, so the pauses grow during a long wait.
    """
    began = time.monotonic()
    while True:
        try:
            last = condition()
            if last:
                return last
        except AssertionError as error:
            last = error
        waited = time.monotonic() - began
        if waited > timeout:
            raise AssertionError(f"waited {timeout} s for {what}: {last}")
        time.sleep(min(0.1 + waited / 4, 0.5))


class Story(unittest.TestCase):
    """A case with self.dir and self.random. A subclass calls super().setUp()."""

    maxDiff = None

    def setUp(self):
        self.random = random.Random(SEED)
        self.dir = Path(tempfile.mkdtemp(prefix="story."))
        self.addCleanup(self._remove_files)
        self.sandbox = Sandbox(self.dir, self.addCleanup)
        self.reporters = []  # Each returns text to print after a failure.

    def _remove_files(self):
        if os.environ.get("KEEP_FILES"):
            print(f"files kept in {self.dir}", file=sys.stderr)
        else:
            shutil.rmtree(self.dir, ignore_errors=True)

    def port(self, count=1):
        """Returns the first of `count` consecutive free loopback ports."""
        return self.sandbox.port(count)

    def spawn(self, name, command, **options):
        """Starts a process that logs to NAME.log and ends with the case."""
        return self.sandbox.spawn(name, command, **options)

    def wait_equal(self, read, expected, what="the expected state"):
        """Waits until read() returns `expected`, and shows a diff if not."""
        wait_until(lambda: self.assertEqual(read(), expected) or True, what)

    def report(self):
        parts = [f"SYNOD_SEED={SEED}"]
        for log in sorted(self.dir.glob("*.log")):
            lines = log.read_text(errors="replace").splitlines()[-40:]
            parts += [f"-- {log.name}", *lines]
        return "\n".join(parts + [reporter() for reporter in self.reporters])


class _Result(unittest.TextTestResult):
    """Prints the report before the cleanups stop the processes."""

    def _report(self, test):
        if getattr(test, "reporters", None) is not None and test.dir.exists():
            self.stream.writeln("\n" + test.report())

    def addError(self, test, err):
        self._report(test)
        super().addError(test, err)

    def addFailure(self, test, err):
        self._report(test)
        super().addFailure(test, err)


def _cases(suite):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from _cases(test)
        else:
            yield test


def main():
    """Runs the cases that match SYNOD_TEST. Exits with 77 if all skip."""
    faulthandler.enable()
    pattern = os.environ.get("SYNOD_TEST", "*")
    suite = unittest.defaultTestLoader.loadTestsFromModule(
        sys.modules["__main__"])
    cases = [case for case in _cases(suite)
             if fnmatch.fnmatchcase(case.id().rpartition(".")[2], pattern)]
    if not cases:
        sys.exit(f"no case matches SYNOD_TEST={pattern}")
    print(f"SYNOD_SEED={SEED}", file=sys.stderr)
    runner = unittest.TextTestRunner(verbosity=2, resultclass=_Result)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        result = runner.run(unittest.TestSuite(cases))
    except KeyboardInterrupt:
        # unittest does not clean up after an interrupt.
        for case in cases:
            if getattr(case, "reporters", None) is not None:
                case.doCleanups()
        for kind in {type(case) for case in cases}:
            kind.doClassCleanups()
        raise
    if not result.wasSuccessful():
        sys.exit(1)
    sys.exit(77 if len(result.skipped) >= max(result.testsRun, 1) else 0)
