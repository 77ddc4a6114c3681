"""A child process with a log file and a timeout, in a session of its own."""

import contextlib
import os
import signal
import subprocess
import time
from pathlib import Path

GRACE_S = 20  # Between SIGTERM, which lets a test stop its servers, and SIGKILL.


def _lower_priority():
    # Linux divides the CPUs among sessions first, whatever the priority of
    # their processes, and each PostgreSQL backend is a session.
    with contextlib.suppress(OSError):
        Path("/proc/self/autogroup").write_text("19")
    os.nice(19)
    with contextlib.suppress(OSError):
        os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


class Process:
    def __init__(self, command, log, timeout, is_background, **options):
        self.log = log
        self.code = self.seconds = self.cpu_seconds = None
        self._started = time.monotonic()
        self._deadline = self._started + timeout
        self._is_stopping = False
        log.parent.mkdir(parents=True, exist_ok=True)
        log.unlink(missing_ok=True)
        with open(log, "ab") as output:
            self._child = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                start_new_session=True,
                preexec_fn=_lower_priority if is_background else None, **options)

    def stop(self):
        os.killpg(self._child.pid, signal.SIGKILL if self._is_stopping else signal.SIGTERM)
        os.killpg(self._child.pid, signal.SIGCONT)
        self._is_stopping = True
        self._deadline = time.monotonic() + GRACE_S

    def has_ended(self):
        """Enforces the timeout. Once true, `code` and the times are set."""
        pid = self._child.pid
        if not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
            if time.monotonic() > self._deadline:
                self.stop()
            return False
        # Kill leftover servers before reaping, while the group ID is still ours.
        os.killpg(pid, signal.SIGKILL)
        _, status, usage = os.wait4(pid, 0)
        self._child.returncode = os.waitstatus_to_exitcode(status)
        self.code = "timeout" if self._is_stopping else self._child.returncode
        self.seconds = time.monotonic() - self._started
        self.cpu_seconds = usage.ru_utime + usage.ru_stime
        return True
