"""The threads, waits, log and findings of one seed."""

import collections
import enum
import threading
import time
import traceback
from collections.abc import Callable, Hashable
from typing import TextIO, TypeVar

from .lab.sandbox import SetupError
from .lab.sql import SqlError

POLL_S = 0.5
ATTEMPT_WEIGHT = 0.25

T = TypeVar("T")


class Verdict(enum.Enum):
    """How a seed can end."""

    RIGHT = "right"
    WRONG = "wrong"
    STALLED = "stalled"
    FALSE_ALARM = "falsely alarmed"
    ERROR = "not tested"


class Failure(Exception):
    """A finding, which ends the seed."""

    def __init__(self, verdict: Verdict, message: str) -> None:
        super().__init__(message)
        self.verdict = verdict


class NotYet(Exception):
    """Makes Run.retry() try again. A `state` that it has not seen before
    counts as progress. `verdict` applies if progress stops."""

    def __init__(self, message: str, state: Hashable = None,
                 verdict: Verdict = Verdict.STALLED) -> None:
        super().__init__(message)
        self.state = state
        self.verdict = verdict


class _Ended(Exception):
    """Unwinds a thread that waits after the seed has ended."""


class Run:
    """All threads of a seed share this object."""

    def __init__(self, seed: int, patience_s: int, logs: list[TextIO]) -> None:
        self.ended = threading.Event()
        self.failure: Failure | None = None
        self.counts: collections.Counter[str] = collections.Counter()
        self.seed = seed
        self._patience_s = patience_s
        self._logs = logs
        self._threads: list[threading.Thread] = []
        self._lock = threading.Lock()  # Guards failure, counts and the logs.

    def log(self, message: str) -> None:
        now = time.time()
        clock = time.strftime("%T", time.gmtime(now))
        with self._lock:
            for log in self._logs:
                log.write(f"{clock}.{int(now % 1 * 1000):03} "
                          f"seed {self.seed}: {message}\n")
                log.flush()

    def count(self, name: str, amount: int = 1) -> None:
        with self._lock:
            self.counts[name] += amount

    def sleep(self, seconds: float) -> None:
        """Does not return once the seed has ended."""
        if self.ended.wait(seconds):
            raise _Ended

    def retry(self, what: str, attempt: Callable[[], T]) -> T:
        """Calls `attempt` until it raises neither NotYet nor SqlError.

        Patience is only used up without progress. The attempts themselves
        count for less than they take, so a slow machine gets more time.
        """
        states: set[Hashable] = set()
        idle_s = 0.0
        while True:
            started = time.monotonic()
            try:
                return attempt()
            except SqlError as error:
                reason = NotYet(str(error))
            except NotYet as error:
                reason = error
            if reason.state not in states:
                states.add(reason.state)
                idle_s = 0
            if idle_s >= self._patience_s:
                raise Failure(reason.verdict,
                              f"gave up waiting for {what}: {reason}")
            idle_s += POLL_S + (time.monotonic() - started) * ATTEMPT_WEIGHT
            self.sleep(POLL_S)

    def start(self, work: Callable[[], None]) -> threading.Thread:
        """Starts a thread. An exception in it ends the seed."""
        thread = threading.Thread(target=self._guard, args=(work,))
        thread.start()
        self._threads.append(thread)
        return thread

    def wait_for(self, threads: list[threading.Thread]) -> None:
        """Returns when the threads have finished without a failure."""
        for thread in threads:
            thread.join()
        self.sleep(0)

    def join(self) -> None:
        for thread in self._threads:
            thread.join()

    def _guard(self, work: Callable[[], None]) -> None:
        try:
            work()
        except _Ended:
            pass
        except Failure as failure:
            self._fail(failure)
        except SetupError as error:
            self._fail(Failure(Verdict.ERROR, str(error)))
        except Exception:
            self._fail(Failure(Verdict.ERROR, traceback.format_exc()))

    def _fail(self, failure: Failure) -> None:
        with self._lock:
            if self.ended.is_set():  # The cleanup causes errors of its own.
                return
            self.failure = failure
            self.ended.set()
        self.log(f"{failure.verdict.value}: {failure}")
