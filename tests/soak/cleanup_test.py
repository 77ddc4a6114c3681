"""An interrupted soak test leaves no process and no file behind."""

import signal
import unittest
from pathlib import Path

from launcher import SoakCase


class Cleanup(SoakCase):
    def test_interrupt_while_a_node_is_frozen(self) -> None:
        # A background job would pass on that it ignores the signal.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        process = self.start("1-3 --shape sqlite:redis --only freeze -v")
        assert process.stdout
        self.assertTrue(any("SIGSTOP" in line for line in process.stdout))
        children = []
        for entry in Path("/proc").glob("[0-9]*"):
            try:
                if f"PPid:\t{process.pid}\n" in (entry / "status").read_text():
                    children.append(entry)
            except OSError:  # That process has ended.
                pass
        self.assertGreaterEqual(len(children), 4)
        process.send_signal(signal.SIGINT)
        self.assertIn("interrupted", process.stdout.read())
        self.assertEqual(process.wait(), 130)
        self.assertEqual([child for child in children if child.exists()], [])
        self.assertEqual(list(self.dir.iterdir()), [])


if __name__ == "__main__":
    unittest.main()
