"""The phases of one run. All requests are counted in the mock."""

import collections
import dataclasses
import statistics
import time
from collections.abc import Callable

from harness import Cluster, Postgres, Story
from node_memory import Memory

from .definition import Settings, create_tables, definition
from .org import N_RECORDS, OBJECTS, Org

DAY_S = 86400
VERIFICATIONS_A_DAY = 4
CONNECT_HELD_S = 110  # Salesforce holds an idle request for events this long.
SPEEDUP = 300
RAMP_S = 3000  # After this long without changes, the interval is `quiet`.
PHASE_MAX_S = 4 * 3600

Counts = collections.Counter[str]


def _wait(condition: Callable[[], object], what: str,
          every_s: float = 0.2) -> None:
    deadline = time.monotonic() + PHASE_MAX_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"gave up waiting for {what}")
        time.sleep(every_s)


class Run:
    """`report` receives the name and the figures of each phase."""

    def __init__(self, story: Story, org: Org, n_nodes: int,
                 settings: Settings,
                 report: Callable[[str, dict[str, object]], None]) -> None:
        self.settings, self._report = settings, report
        self.org = org
        self.db = Postgres(story, shared_buffers="256MB",
                           max_wal_size="4GB").database("app")
        create_tables(self.db)
        self.cluster = Cluster(story, n_nodes)
        self.cluster.secret("salesforce", "secret")
        self.memory = Memory(story, self.cluster)
        self._began_s = self._loaded_s = time.monotonic()
        self._before = self.org.counts()

    def _begin(self) -> None:
        self._began_s, self._before = time.monotonic(), self.org.counts()

    def _end(self, phase: str, **figures: object) -> Counts:
        counts = self.org.counts() - self._before
        self._report(phase, {
            "requests": counts.total(), **dict(sorted(counts.items())),
            "seconds": round(time.monotonic() - self._began_s, 1),
            "node_mib": self.memory.take_peak_mib(), **figures})
        return counts

    def _apply(self, settings: Settings) -> None:
        self.cluster.apply(definition(self.db, self.org.url, settings),
                           wait=False)

    def _is_loaded(self) -> bool:
        states = {task["state"] for task in self.cluster.tasks()}
        return (states == {"running"} and self.org.listed >= set(OBJECTS)
                and all(self.db.value(f"SELECT count(*) FROM {name}")
                        == str(self.org.size(name)) for name in OBJECTS))

    def plan(self) -> None:
        self._begin()
        settings = dataclasses.replace(
            self.settings,
            reconcile=f"{{ every: {24 // VERIFICATIONS_A_DAY}h }}")
        lines = self.cluster.ctl(
            "config", "plan", "-f", "-",
            stdin=definition(self.db, self.org.url, settings))["result"]
        self._end("plan", predicted=[
            line["text"] for line in lines if line["class"] == "estimate"
            and line["text"].startswith(("the first load", "an idle day"))])

    def load(self) -> None:
        self._begin()
        self._apply(self.settings)
        applied_s, applied = time.monotonic(), self.org.counts()
        _wait(self._is_loaded, "the load", 1)
        if self.settings.is_two_way:
            # This edit follows any echo of the load in the log.
            self.db.sql("UPDATE account SET name = 'last' "
                        f"WHERE name = 'Account {N_RECORDS - 1}'")
            _wait(lambda: self.org.live("Account", Name="last"), "an edit")
        self._loaded_s = time.monotonic()
        # The plan predicts only what follows `config apply`.
        self._end("load",
                  requests_after_apply=(self.org.counts() - applied).total(),
                  seconds_after_apply=round(self._loaded_s - applied_s, 1))

    def _verify(self) -> int:
        self._begin()
        self.cluster.ctl("reconcile", "run", "crm", timeout=PHASE_MAX_S)
        counts = self._end("verification")
        return counts.total() - counts["polls"] - counts["events"]

    def _compare_ids(self) -> int:
        """Makes the comparison of each object due now, and not soon again."""
        self._begin()
        self.org.listed.clear()
        self._apply(dataclasses.replace(
            self.settings, compare_s=int(self._began_s - self._loaded_s) + 1))
        _wait(lambda: self.org.listed >= set(OBJECTS), "the comparison")
        counts = self._end("comparison of IDs")
        return counts["pages"] + counts["reads"]

    def _poll(self, hours: float) -> int:
        """Returns the polls of a day, from a run with a faster schedule."""
        self._apply(Settings(self.settings.is_two_way, False, SPEEDUP))
        self.cluster.wait_running()
        time.sleep(RAMP_S / SPEEDUP + 1)
        self._begin()
        time.sleep(hours * 3600 / SPEEDUP)
        seconds = time.monotonic() - self._began_s
        counts = self._end("idle polling")
        return round((counts.total() - counts["events"])
                     * DAY_S / SPEEDUP / seconds)

    def idle_day(self, hours: float) -> None:
        parts = {"verification": VERIFICATIONS_A_DAY * self._verify(),
                 "comparison": self._compare_ids(),
                 "polls": self._poll(hours),
                 "events": round(DAY_S / CONNECT_HELD_S)}
        self._report("idle day", {"requests": sum(parts.values()), **parts})

    def _time_edit(self, i: int) -> float:
        number, name = 1 + i * 7919 % self.org.n_contacts, f"Edited {i}"
        began_s = time.monotonic()
        self.org.edit_contact(number, LastName=name)
        _wait(lambda: self.db.value(
            f"SELECT 1 FROM contact WHERE lastname = '{name}' "
            "AND lastname LIKE 'Edited%'"), "an edit", 0.01)
        return time.monotonic() - began_s

    def latency(self, n_edits: int, gap_s: float) -> None:
        """Uses the built-in `limit` and intervals."""
        self.db.sql("CREATE INDEX ON contact (lastname) "
                    "WHERE lastname LIKE 'Edited%'")
        self._apply(Settings(self.settings.is_two_way))
        self.org.polled.clear()
        _wait(self.org.is_subscribed, "the subscription")
        # A restart polls each object, and that uses up the limit's burst.
        self._begin()
        _wait(lambda: self.org.polled >= set(OBJECTS), "the first polls")
        time.sleep(4 * gap_s)
        self._begin()
        delays = []
        for i in range(n_edits):
            delays.append(self._time_edit(i))
            time.sleep(max(0, gap_s - delays[-1]))
        self._end("latency", median_s=round(statistics.median(delays), 2),
                  longest_s=round(max(delays), 2))
