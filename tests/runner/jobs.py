"""The two kinds of job that the scheduler runs: builds and tests."""

import os
import sys

from . import catalog, results
from .catalog import BUILD, SOURCE
from .process import Process

DEFAULT_TIMEOUT_S = 1500
BACKGROUND_TIMEOUT_S = 4 * 3600  # Such a job may get no CPU time for most of a run.
SHOWN_LINES = 200


def _tail(output):
    return "\n".join(output.splitlines()[-SHOWN_LINES:])


class Job:
    is_background = False  # It runs at idle priority.
    is_serial = False  # It runs without any other foreground job.
    is_done = False
    locks = frozenset()
    needs = ()  # The jobs that must be done first.
    process = None


class BuildJob(Job):
    is_background = True
    locks = frozenset(["compiler"])

    def __init__(self, name, command):
        self.name = name
        self.command = command

    def start(self):
        self.process = Process(self.command, BUILD / f"{self.name}.build.log",
                               BACKGROUND_TIMEOUT_S, True, cwd=SOURCE)

    def finish(self):
        """Returns the progress line."""
        return f"built   {self.name}"


class ReleaseBuild(BuildJob):
    """If it fails, the tests that need the release report the reason."""

    def __init__(self, commit):
        super().__init__(commit, ["sh", "tests/e2e/released.sh", SOURCE, commit, "true"])


class PresetBuild(BuildJob):
    def __init__(self, preset, tests):
        script = 'cmake --preset "$0" && cmake --build --preset "$0" -j "$(nproc)"'
        super().__init__(preset, ["sh", "-c", script, preset])
        self.tests = tests

    def finish(self):
        if self.process.code != 0:
            print(_tail(self.process.log.read_text(errors="replace")), flush=True)
            sys.exit(f"the {self.name} build failed: {self.process.log}")
        built = catalog.registered(BUILD / self.name)
        for test in self.tests:
            test.command = built[test.name].command
            test.properties = built[test.name].properties
        return super().finish()


class TestJob(Job):
    def __init__(self, test, memory_dir):
        self.test = test
        self.memory_dir = memory_dir
        self.is_background = test.has("spare")
        self.is_serial = test.properties.get("RUN_SERIAL", False)
        self.locks = frozenset(test.properties.get("RESOURCE_LOCK", ()))

    def _environment(self):
        # tests/CMakeLists.txt sets the same three variables for ctest.
        directory = BUILD / self.test.preset / "tests"
        variables = dict(os.environ, XDG_CONFIG_HOME=directory / "home",
                         SYNOD_POSTGRES_TEMPLATES=directory / "postgres")
        variables.pop("SYNODCTL_CONTEXT", None)
        if self.memory_dir and self.test.has("unit", "fuzz", "ci"):
            variables["TMPDIR"] = self.memory_dir
        variables.update(each.split("=", 1)
                         for each in self.test.properties.get("ENVIRONMENT", ()) if each)
        return variables

    def start(self):
        properties = self.test.properties
        timeout = properties.get("TIMEOUT") or DEFAULT_TIMEOUT_S
        self.process = Process(
            self.test.command or ["sh", "-c", "echo the test program is missing; exit 1"],
            results.path(self.test, "log"),
            BACKGROUND_TIMEOUT_S if self.is_background else timeout, self.is_background,
            cwd=properties["WORKING_DIRECTORY"], env=self._environment())

    def finish(self):
        process = self.process
        output = process.log.read_text(errors="replace")
        outcome = results.judge(self.test, process.code, output)
        results.record(self.test, outcome, process.seconds, process.cpu_seconds)
        line = f"{outcome:7} {self.test.id} ({process.seconds:.1f} s)"
        if outcome == "failed":
            line += f", exit status: {process.code}\n{_tail(output)}"
        return line


def _order(test):
    """Serial tests come first, while background jobs can use the idle CPUs.

    Unit tests come last, because they are short and keep all CPUs busy.
    """
    return (not test.properties.get("RUN_SERIAL"), test.has("unit", "fuzz"),
            -test.properties.get("COST", 0))


def plan(tests, memory_dir):
    """Returns the jobs for these tests, in the order in which they should start."""
    jobs = [TestJob(test, memory_dir) for test in sorted(tests, key=_order)]
    builds = []

    def add(build, dependents):
        if dependents:
            builds.append(build)
        for job in dependents:
            job.needs += (build,)

    for commit in (SOURCE / "tests/releases.txt").read_text().split():
        add(ReleaseBuild(commit), [job for job in jobs if commit in job.test.command])
    for preset in ("asan", "tsan"):
        dependents = [job for job in jobs if job.test.preset == preset]
        add(PresetBuild(preset, [job.test for job in dependents]), dependents)
    return builds + jobs
