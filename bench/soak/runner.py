"""Runs one seed in a temporary directory, and cleans up after it."""

import contextlib
import shutil
import sys
import tempfile
import threading
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

from .cluster import Cluster
from .definition import SYNC
from .lab.sandbox import Sandbox
from .oracle.compare import abbreviate
from .plan import Plan
from .programs import Programs
from .run import Failure, Run, Verdict
from .scenario import Scenario
from .testbed import Testbed
from .workload.model import script

DIAGNOSTICS = {
    "status": "status -o table",
    "sync": f"sync show {SYNC} -o wide",
    "events": "events -n 1000",
    "dead-letters": "dlq list --all",
    "conflicts": "conflict export",
    "change-log": "log rows --from 1 -n 100000",
}


@dataclass(frozen=True)
class Result:
    plan: Plan
    failure: Failure | None
    counts: Counter[str]
    seconds: float
    kept_files: Path | None

    @property
    def verdict(self) -> Verdict:
        return self.failure.verdict if self.failure else Verdict.RIGHT


def _save_diagnostics(bed: Testbed) -> None:
    directory = bed.sandbox.dir
    for name, command in DIAGNOSTICS.items():
        with contextlib.suppress(Failure, OSError):
            reply = bed.cluster.attempt(*command.split())
            (directory / f"{name}.txt").write_text(
                reply.stdout + reply.stderr, encoding="utf-8")
    for writer, history in bed.record.histories.items():
        (directory / f"writer{writer}.sql").write_text("".join(
            abbreviate(script(bed.record.schema, transaction)) + ";\n"
            for transaction in history), encoding="utf-8")


@dataclass(frozen=True)
class Runner:
    """Several threads may run seeds at once."""

    programs: Programs
    keep: bool = False
    verbose: bool = False
    interrupted: threading.Event = field(default_factory=threading.Event)

    def run(self, plan: Plan) -> Result | None:
        """Returns None if the seed was interrupted."""
        if self.interrupted.is_set():
            return None
        started = time.monotonic()
        directory = Path(tempfile.mkdtemp(prefix=f"synod-soak-{plan.seed}."))
        with (open(directory / "soak.log", "w", encoding="utf-8") as log,
              contextlib.ExitStack() as cleanup):
            run = Run(plan.seed, plan.options.patience,
                      [log, sys.stderr] if self.verbose else [log])
            self._supervise(plan, run, Sandbox(directory, cleanup.callback))
        if self.interrupted.is_set():
            shutil.rmtree(directory, ignore_errors=True)
            return None
        if not self.keep:
            # Of a failed seed, only the large data directories are removed.
            for path in directory.glob("*/") if run.failure else [directory]:
                shutil.rmtree(path, ignore_errors=True)
        return Result(plan, run.failure, run.counts,
                      time.monotonic() - started,
                      directory if self.keep or run.failure else None)

    def _supervise(self, plan: Plan, run: Run, sandbox: Sandbox) -> None:
        bed: Testbed | None = None

        def play() -> None:
            nonlocal bed
            cluster = Cluster(run, sandbox, self.programs)
            bed = Testbed(run, sandbox, cluster, plan.shape)
            Scenario(plan, bed).play()
            run.ended.set()

        run.start(play)
        try:
            while not run.ended.wait(0.2) and not self.interrupted.is_set():
                pass
            is_wanted = self.keep or run.failure
            if bed and is_wanted and not self.interrupted.is_set():
                _save_diagnostics(bed)
        finally:
            run.ended.set()
            sandbox.stop_processes()
            run.join()
