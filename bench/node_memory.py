"""The memory of a cluster's largest node, for the benchmarks in Python."""

import contextlib
import re
import threading
from pathlib import Path

from harness import Cluster, Story


class Memory:
    """Samples RssAnon + RssShmem of the nodes, as synod-bench does."""

    def __init__(self, story: Story, cluster: Cluster) -> None:
        self._cluster, self._peak_kib = cluster, 0
        self._stopped = threading.Event()
        thread = threading.Thread(target=self._watch, daemon=True)
        thread.start()
        story.addCleanup(thread.join)
        story.addCleanup(self._stopped.set)

    def _largest_kib(self, names: str) -> int:
        sizes = [0]
        for node in list(self._cluster.processes.values()):
            with contextlib.suppress(OSError):  # The node is restarting.
                text = Path(f"/proc/{node.pid}/status").read_text()
                sizes.append(
                    sum(map(int, re.findall(rf"(?:{names}):\s+(\d+)", text))))
        return max(sizes)

    def _sample(self) -> None:
        size_kib = self._largest_kib("RssAnon|RssShmem")
        self._peak_kib = max(self._peak_kib, size_kib)

    def _watch(self) -> None:
        while not self._stopped.wait(0.1):
            self._sample()

    def take_peak_mib(self) -> int:
        """Returns the peak since the last call."""
        self._sample()
        peak_kib, self._peak_kib = self._peak_kib, 0
        return round(peak_kib / 1024)

    def peak_with_files_mib(self) -> int:
        """Returns the peak since the nodes started."""
        return round(self._largest_kib("VmHWM") / 1024)
