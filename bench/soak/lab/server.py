"""A server process that can crash and recover."""

import abc
import signal
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

from .sandbox import Sandbox, SetupError

START_TIMEOUT_S = 300
# This holds both in the source tree and in an installation.
LAUNCHERS = Path(__file__).resolve().parents[2] / "servers"


def launcher(name: str, **environment: object) -> list[object]:
    """Returns the command that runs bench/servers/NAME.sh."""
    return ["env", *(f"{k}={v}" for k, v in environment.items()),
            "sh", LAUNCHERS / f"{name}.sh"]


def run_setup(*command: object) -> None:
    """Runs a command to its end. Raises SetupError if it fails."""
    done = subprocess.run(list(map(str, command)), capture_output=True,
                          text=True, check=False)
    if done.returncode:
        raise SetupError(done.stderr.strip() or done.stdout.strip())


class Server(abc.ABC):
    """Listens on loopback. Its command runs in the directory `home`."""

    TYPE: str  # The connection type in a definition.
    CRASH: signal.Signals = signal.SIGKILL
    PORTS = 1  # The number of consecutive ports, from self.port.

    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox = sandbox
        self.port = sandbox.port(self.PORTS)
        self.name = f"{self.TYPE}-{self.port}"
        self.home = sandbox.dir / self.name
        self.home.mkdir()
        self._command: Sequence[object] = ()

    @classmethod
    @abc.abstractmethod
    def check_installed(cls) -> None:
        """Raises SetupError if a program or library is missing."""

    @abc.abstractmethod
    def is_ready(self) -> bool:
        """Returns whether the server answers requests."""

    def start(self) -> None:
        self.process = self.sandbox.spawn(
            self.name, self._command, self.CRASH, cwd=self.home)
        deadline = time.monotonic() + START_TIMEOUT_S
        while not self.is_ready():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise SetupError(
                    f"{self.name} did not start; see {self.home}.log")
            time.sleep(0.1)

    def crash(self) -> None:
        """Ends the server without a clean shutdown. start() recovers it."""
        self.process.send_signal(self.CRASH)
        self.process.wait()
