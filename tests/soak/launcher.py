"""Runs synod-soak as a user would."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

COMMAND = Path(__file__).resolve().parents[2] / "bench/synod-soak"


class SoakCase(unittest.TestCase):
    """The command keeps its files in self.dir."""

    def setUp(self) -> None:
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir.chmod(0o755)

    def start(self, arguments: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            [COMMAND, *arguments.split()], text=True, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env={**os.environ, "TMPDIR": str(self.dir)}))
        self.addCleanup(process.terminate)
        return process

    def soak(self, arguments: str, exit_code: int) -> str:
        process = self.start(arguments)
        output = process.communicate()[0]
        self.assertEqual(process.returncode, exit_code, output)
        return output
