"""Three synodd processes, and synodctl."""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

from .lab.link import Link
from .lab.sandbox import Process, Sandbox, SetupError
from .programs import Programs
from .run import Failure, NotYet, Run, Verdict

NODES = ("n1", "n2", "n3")
LIMITS = {"log": "4GiB", "state": "2GiB"}
TIGHT_LIMITS = {"log": "16MiB", "state": "16MiB"}
COMMAND_TIMEOUT_S = 600
CRASH_LINES = 12
# This outlasts every fault. A request that synodctl has given up on could
# otherwise take effect after a later one, such as a pause after its resume.
NODE_TIMEOUT = "30s"

Reply = subprocess.CompletedProcess[str]


class Cluster:
    def __init__(self, run: Run, sandbox: Sandbox, programs: Programs) -> None:
        self.links: dict[tuple[str, str], Link] = {}
        self._avoided: set[str] = set()
        self._run = run
        self._sandbox = sandbox
        self._programs = programs
        self._processes: dict[str, Process] = {}
        self._lock = threading.Lock()  # Guards _processes.
        # The user's own settings could lead to a real cluster.
        self._env = {name: value for name, value in os.environ.items()
                     if not name.startswith(("SYNOD", "PG", "MYSQL"))}
        self._env["XDG_CONFIG_HOME"] = str(sandbox.dir)
        self._secrets = sandbox.dir / "secrets"
        self._secrets.mkdir(mode=0o700)

    def secret(self, name: str, value: str) -> str:
        """Gives all nodes a secret, and returns the reference to it."""
        (self._secrets / name).touch(mode=0o600)
        (self._secrets / name).write_text(value)
        return f"secret://{name}"

    def create(self, with_links: bool, is_tight: bool = False) -> None:
        """Starts the nodes. Links are needed only to partition them."""
        ports = {node: self._sandbox.port(2) for node in NODES}
        routes = {node: dict(ports) for node in NODES}
        if with_links:
            for node, peer in itertools.permutations(NODES, 2):
                link = Link(self._sandbox, ports[peer], 2)
                self.links[node, peer] = link
                routes[node][peer] = link.port
        for node in NODES:
            home = self._sandbox.dir / node
            home.with_suffix(".yaml").write_text(json.dumps({
                "synod": 1, "name": node, "cluster": "soak", "data": str(home),
                "members": {peer: f"127.0.0.1:{port}"
                            for peer, port in routes[node].items()},
                "admin": {"socket": f"{home}.sock"},
                "secrets": str(self._secrets),
                "outbound": {"allow": ["127.0.0.1"]},
                "limits": TIGHT_LIMITS if is_tight else LIMITS}, indent=2))
            self.start(node)
        self._run.retry("the nodes to start", self._check_started)

    def _check_started(self) -> None:
        for node, process in self._processes.items():
            home = self._sandbox.dir / node
            if process.poll() is not None:
                log = home.with_suffix(".log").read_text(errors="replace")
                raise SetupError(f"{node} did not start:\n{log}")
            if not home.with_suffix(".sock").exists():
                raise NotYet(f"{node} has no admin socket", node)

    def start(self, node: str) -> None:
        config = self._sandbox.dir / f"{node}.yaml"
        with self._lock:
            self._processes[node] = self._sandbox.spawn(
                node, [self._programs.synodd, "--config", config],
                signal.SIGKILL, env=self._env)

    def stop(self, node: str, how: signal.Signals) -> None:
        self.check_alive()
        with self._lock:
            process = self._processes.pop(node)
        process.send_signal(how)
        try:
            code = process.wait(COMMAND_TIMEOUT_S)
        except subprocess.TimeoutExpired as error:
            raise Failure(Verdict.STALLED,
                          f"{node} ignores {how.name}") from error
        if code not in (0, -how):
            raise Failure(Verdict.WRONG,
                          f"{node} exited with {code} after {how.name}")

    def send_signal(self, node: str, which: signal.Signals) -> None:
        with self._lock:
            self._processes[node].send_signal(which)

    def check_alive(self) -> None:
        with self._lock:
            for node, process in self._processes.items():
                if process.poll() is not None:
                    raise Failure(Verdict.WRONG, f"{node} exited by itself "
                                  f"with {process.returncode}\n"
                                  + self._end_of_log(node))

    def _end_of_log(self, node: str) -> str:
        log = (self._sandbox.dir / f"{node}.log").read_text(errors="replace")
        return "\n".join(log.splitlines()[-CRASH_LINES:])

    @contextlib.contextmanager
    def avoiding(self, nodes: set[str]) -> Iterator[None]:
        """Makes synodctl try these nodes last, instead of waiting for them."""
        self._avoided = nodes
        yield
        self._avoided = set()

    def attempt(self, *args: str) -> Reply:
        """Runs synodctl once. A fault can make any command fail."""
        nodes = sorted(NODES, key=lambda node: node in self._avoided)
        endpoints = ",".join(f"ipc://{self._sandbox.dir}/{node}.sock"
                             for node in nodes)
        what = f"synodctl {' '.join(args)}"
        try:
            reply = subprocess.run(
                [self._programs.synodctl, "--endpoint", endpoints, "--yes",
                 "--timeout", NODE_TIMEOUT, *args],
                stdin=subprocess.DEVNULL, capture_output=True,
                text=True, errors="replace", timeout=COMMAND_TIMEOUT_S,
                env=self._env, cwd=self._sandbox.dir, check=False)
        except subprocess.TimeoutExpired as error:
            raise Failure(Verdict.STALLED, f"{what} hangs") from error
        if reply.returncode < 0:
            raise Failure(Verdict.WRONG,
                          f"{what} died of signal {-reply.returncode}")
        if reply.returncode:
            self._run.log(f"  {what} exited with {reply.returncode}: "
                          + " ".join(reply.stderr.split())[-300:])
        return reply

    def ctl(self, *args: str) -> str:
        """Repeats a command until it succeeds, and returns its output."""
        def attempt() -> str:
            reply = self.attempt(*args)
            if reply.returncode:
                raise NotYet(reply.stdout + reply.stderr)
            return reply.stdout
        return self._run.retry(f"synodctl {' '.join(args)}", attempt)

    def rows(self, *args: str) -> list[dict[str, Any]]:
        """Like ctl(), but returns the rows of the result."""
        return list(json.loads(self.ctl(*args, "-o", "json"))["result"])

    def leader(self) -> str:
        def find() -> str:
            for node in self.rows("node", "list"):
                if node["state"] == "leader":
                    return str(node["name"])
            raise NotYet("no node is the leader")
        return self._run.retry("an election", find)
