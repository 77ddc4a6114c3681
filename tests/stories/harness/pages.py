"""Follows pages of the manual as a reader does, in a shell on a terminal.

- An `sh` block is typed once. Each of its commands must succeed, and a question
  that ends in "[y/N]" gets the answer y.
- A `text` block directly after it has lines that the commands must print. Blanks
  are ignored, and "…" matches anything. If the commands change nothing, they are
  repeated until they print those lines, and their exit codes are ignored.
- Any other `text` block has lines that the last commands must have printed at their end.
- A block after the words "Save this as `NAME`:" is written to that file.

Other blocks are illustrations. SYNOD_TRANSCRIPT=1 prints what the reader sees.
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import termios
import threading
from pathlib import Path
from typing import NamedTuple

from .cluster import SYNODCTL, SYNODD
from .story import SOURCE, wait_until

BLOCK = re.compile(r"^```(\w+)\n(.*?)^```\n(?:```text\n(.*?)^```\n)?", re.M | re.S)
CHANGES = re.compile(r"\b(INSERT|UPDATE|DELETE|ALTER|apply|replicate|resolve|replay)\b")
ESCAPE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
DONE = re.compile(r"\0(\d+)\n")
QUESTION = "[y/N] "
# Job control keeps Ctrl-C away from a node in the background.
SHELL = r"""
set -Em -o pipefail
trap : INT
trap 'code=$?' ERR
while read -r -u "$0" block; do
    code=0
    . "$block"
    printf '\0%s\n' "$code"
done"""


class Step(NamedTuple):
    offset: int
    commands: str
    output: str


def _steps(text):
    for match in BLOCK.finditer(text):
        language, body, output = match.groups("")
        name = re.search(r"Save\s+this\s+as\s+`(\S+)`:\n\n\Z", text[:match.start()])
        if language == "sh":
            yield Step(match.start(), body, output)
        elif language == "text":
            yield Step(match.start(), "", body)
        elif name:
            yield Step(match.start(), f"cat >{name[1]} <<'END'\n{body}END\n", "")


def _assert_lines(seen, expected):
    lines = seen.replace(" ", "").splitlines()
    for line in expected.splitlines():
        pattern = ".*".join(map(re.escape, line.replace(" ", "").split("…")))
        assert any(re.fullmatch(pattern, other) for other in lines), \
            f"the page says:\n{line}\nthe commands say:\n{seen}"


class Terminal:
    """A bash that keeps its variables and functions from one block to the next."""

    def __init__(self, story, directory, env):
        self.block = story.dir / f"block{id(self)}.sh"
        self.raw, self.code = b"", 0
        self.keys, device = os.openpty()
        termios.tcsetwinsize(device, (50, 100))
        blocks, self.blocks = os.pipe()
        self.shell = subprocess.Popen(
            ["setsid", "--ctty", "bash", "-c", SHELL, str(blocks)], cwd=directory, env=env,
            stdin=device, stdout=device, stderr=device, pass_fds=[blocks])
        os.close(device)
        os.close(blocks)
        self.watcher = threading.Thread(target=self._watch, daemon=True)
        self.watcher.start()
        story.addCleanup(self._close)
        story.reporters.append(lambda: f"-- the terminal\n{DONE.sub('', self.seen)}")

    @property
    def seen(self):
        """The output since the last block, without colors and overwritten progress lines."""
        text = ESCAPE.sub("", self.raw.decode(errors="replace")).replace("\r\n", "\n")
        return re.sub(r"(?m)^.*\r", "", text)

    def _watch(self):
        with contextlib.suppress(OSError):  # The last process has closed the terminal.
            while data := os.read(self.keys, 1 << 16):
                self.raw += data
                if self.seen.endswith(QUESTION):
                    os.write(self.keys, b"y\n")

    def _close(self):
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if os.getsid(int(process.name)) == self.shell.pid:
                    os.kill(int(process.name), signal.SIGKILL)
        self.shell.wait()
        self.watcher.join()
        os.close(self.keys)
        os.close(self.blocks)

    def type(self, commands):
        self.raw = b""
        self.block.write_text(commands)
        os.write(self.blocks, f"{self.block}\n".encode())

    def wait(self):
        """Returns the output, and sets self.code to that of the last failure or 0."""
        done = wait_until(lambda: DONE.search(self.seen), self.block.read_text())
        self.code = int(done[1])
        if os.environ.get("SYNOD_TRANSCRIPT"):
            print(f"$ {self.block.read_text()}{self.seen[:done.start()]}", file=sys.stderr)
        return self.seen[:done.start()]

    def wait_success(self):
        seen = self.wait()
        assert self.code == 0, f"exit code {self.code}:\n{self.block.read_text()}{seen}"
        return seen

    def wait_lines(self, expected):
        wait_until(lambda: DONE.search(self.seen) or not _assert_lines(self.seen, expected),
                   expected)
        _assert_lines(self.seen, expected)

    def interrupt(self):
        """Presses Ctrl-C."""
        os.write(self.keys, b"\x03")
        return self.wait()


class Reader:
    """Works in an empty directory, with the programs on the PATH.

    `replacements` maps patterns for the pages' addresses and credentials to the
    real ones. `env` is added to the environment.
    """

    def __init__(self, story, replacements, **env):
        self.story = story
        self.dir = story.dir / "home"
        self.dir.mkdir()
        self.replacements = {r"127\.0\.0\.1:7400": f"127.0.0.1:{story.port(2)}",
                             r"127\.0\.0\.1:7430": f"127.0.0.1:{story.port()}", **replacements}
        self.programs = story.dir / "bin"
        self.programs.mkdir()
        path = [self.programs, SYNODD.parent, SYNODCTL.parent, os.environ["PATH"]]
        self.env = {"PATH": ":".join(map(str, path)), "HOME": str(self.dir), "LANG": "C.UTF-8",
                    "TERM": "dumb", "PAGER": "cat", **env}
        self.open_terminal()
        story.reporters.append(self._report)

    def _report(self):
        return "".join(f"-- {log}\n" + "".join(log.read_text().splitlines(True)[-25:])
                       for log in self.dir.glob("**/node.log"))

    def open_terminal(self):
        self.terminal = Terminal(self.story, self.dir, self.env)

    def install(self, name, command):
        """Puts another maker's program on the PATH."""
        path = self.programs / name
        path.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
        path.chmod(0o755)

    def open(self, name):
        text = (SOURCE / "docs" / name).read_text()
        for pattern, actual in self.replacements.items():
            text = re.sub(pattern, actual, text)
        return Page(self, name, text)


class Page:
    def __init__(self, reader, name, text):
        self.reader, self.name, self.text = reader, name, text
        self.steps = list(_steps(text))
        assert self.steps, f"{name} has no commands"

    def _run(self, step):
        terminal = self.reader.terminal

        def look():
            terminal.type(step.commands)
            _assert_lines(terminal.wait(), step.output)
            return True

        if not step.commands:
            _assert_lines(terminal.wait_success(), step.output)
        elif step.output and not CHANGES.search(step.commands):
            wait_until(look, f"the output in {self.name}")
        else:
            terminal.type(step.commands)
            _assert_lines(terminal.wait_success(), step.output)

    def follow(self, until=None):
        """Goes on until the text `until`, which is usually a heading, or to the end."""
        end = self.text.index(until) if until else len(self.text)
        while self.steps and self.steps[0].offset < end:
            self._run(self.steps.pop(0))

    def start(self):
        """Types the next block without waiting for it, and returns the lines that it must print."""
        step = self.steps.pop(0)
        self.reader.terminal.type(step.commands)
        return step.output


def addresses(**servers):
    """Returns the replacements for PostgreSQL servers that the pages call NAME.example.com.

    Every role but the administrator must then give its password.
    """
    replacements = {}
    for name, server in servers.items():
        (server.home / "data/pg_hba.conf").write_text(
            "host all postgres 127.0.0.1/32 trust\nhost all all 127.0.0.1/32 scram-sha-256\n")
        server.admin.sql("SELECT pg_reload_conf()")
        replacements[rf"{name}\.example\.com(:|,\s+port: )5432"] = rf"127.0.0.1\g<1>{server.port}"
    return replacements


def lake_addresses(lake):
    """Returns the replacements for an Iceberg catalog and its storage."""
    storage = lake.catalog.storage.options()
    return {"=KEY": f"={storage['access_key']}", "=SECRET": f"={storage['secret_key']}",
            "eu-central-1": storage["region"], "https://s3.example.com": storage["endpoint"],
            "iceberg://lake.example.com": f"iceberg+{lake.catalog.url}",
            "https://lake.example.com": lake.catalog.url,
            r"(namespace=|\")shop\b(?=[&.])": rf"\g<1>{lake.namespace}"}
