"""Runs `synodctl replicate` in the story's directory, where it also leaves its files."""

import os
import signal
import subprocess
from pathlib import Path

from .cluster import SYNODCTL
from .story import DEADLINE_S, Story, wait_until


def kind(db):
    return db.options()["type"]


def url(db, login=None):
    o = db.options()
    if kind(db) == "sqlite":
        return f"sqlite://{o['path']}"
    scheme = "postgres" if kind(db) == "postgresql" else "mysql"
    return f"{scheme}://{login or o['user']}@127.0.0.1:{o['port']}/{o['database']}"


def parent_of(pid):
    """Returns None if the process has ended."""
    try:
        state, parent = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[:2]
    except OSError:
        return None
    return None if state == "Z" else int(parent)


def children(process):
    return [pid for pid in os.listdir("/proc") if parent_of(pid) == process.pid]


class ReplicateStory(Story):
    def setUp(self):
        super().setUp()
        self.env = {**os.environ, "XDG_STATE_HOME": str(self.dir)}
        self.logs = {}

    def ctl(self, *args, code=0, program=SYNODCTL, **options):
        done = subprocess.run(
            [program, *args], env=self.env, stdin=subprocess.DEVNULL, text=True,
            capture_output=True, timeout=2 * DEADLINE_S, check=False,
            **{"cwd": self.dir, **options})
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertNotIn("tr0ub4dor", done.stdout + done.stderr)
        return done

    def replicate(self, *args, **options):
        return self.ctl("replicate", *args, "--yes", **options)

    def start(self, *args, until="Streaming changes", program=SYNODCTL):
        name = f"replicate{len(self.logs)}"
        process = self.spawn(name, [program, "replicate", *args, "--yes"], env=self.env,
                             cwd=self.dir)
        self.logs[process] = self.dir / f"{name}.log"
        self.expect(process, until)
        return process

    def expect(self, process, text):
        log = self.logs[process]
        wait_until(lambda: text in log.read_text() or process.poll() is not None, text)
        self.assertIn(text, log.read_text())

    def stop(self, process, number=signal.SIGINT):
        nodes = children(process)
        process.send_signal(number)
        code = process.wait(DEADLINE_S)
        wait_until(lambda: not any(map(parent_of, nodes)), "the node to exit")
        return code

    def data_directories(self):
        return list(self.dir.glob("synod/*"))
