"""Runs jobs in parallel without overloading the machine.

Some tests keep a CPU busy, while most tests with real servers mainly wait. A few
tests therefore always run, and more start only while CPU time is left.
Background jobs get whatever the tests do not use.
"""

import os
import time
from pathlib import Path

CPUS = len(os.sched_getaffinity(0))
BUSY_LIMIT = 0.75  # The share of CPU time above which no additional test starts.
SAMPLE_S = 2
POLL_S = 0.02


class CpuMeter:
    """Measures the CPU time that is used at normal priority."""

    def __init__(self):
        self.restart()

    @staticmethod
    def _ticks():
        words = Path("/proc/stat").read_text().split(maxsplit=9)[1:9]
        user, nice, system, idle, iowait, *other = map(int, words)
        # System time is not reported by priority, so divide it like user time.
        return user, nice, system + sum(other), idle + iowait

    def restart(self):
        self._since, self._before = time.monotonic(), self._ticks()

    def has_room(self):
        if time.monotonic() < self._since + SAMPLE_S:
            return False
        user, nice, system, idle = (a - b for a, b in zip(self._ticks(), self._before))
        self.restart()
        busy = user + system * user / max(user + nice, 1)
        return busy < BUSY_LIMIT * (user + nice + system + idle)


class Scheduler:
    def __init__(self, jobs):
        self.waiting = list(jobs)
        self.running = []
        self.total = len(jobs)
        self.least = CPUS + 1
        self.most = 4 * CPUS
        self.meter = CpuMeter()

    def _next(self, is_background):
        held = {lock for job in self.running for lock in job.locks}
        return next((job for job in self.waiting
                     if job.is_background == is_background and not job.locks & held
                     and all(each.is_done for each in job.needs)), None)

    def _may_start(self, job):
        peers = [each for each in self.running if each.is_background == job.is_background]
        if job.is_background:
            return len(peers) < CPUS
        if job.is_serial or any(each.is_serial for each in peers):
            return not peers
        return len(peers) < self.least or (len(peers) < self.most and self.meter.has_room())

    def _start_jobs(self):
        for is_background in (False, True):
            while (job := self._next(is_background)) and self._may_start(job):
                job.start()
                self.running.append(job)
                self.waiting.remove(job)
                if not is_background:
                    self.meter.restart()

    def _ended(self):
        time.sleep(POLL_S)
        for job in list(self.running):
            if job.process.has_ended():
                self.running.remove(job)
                yield job

    def run(self, report):
        """After an exception, stops the running jobs and records nothing for them."""
        try:
            while self.waiting or self.running:
                self._start_jobs()
                for job in self._ended():
                    done = self.total - len(self.waiting) - len(self.running)
                    report(f"{done}/{self.total} {job.finish()}")
                    job.is_done = True
        finally:
            for job in self.running:
                job.process.stop()
            while self.running:
                list(self._ended())
