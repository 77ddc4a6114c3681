"""bench/synod-iceberg runs, and its comparisons with the source pass."""

import json
import os
import subprocess

from harness import BUILD, SOURCE, Story, main

TINY = ("--nodes 1 --rows 9000 --changes 4500 --rate 20 --seconds 2 --memory-rows 5000 "
        "--updates 1500 --scan-rows 2000 --commits 12")


class Benchmark(Story):
    def measure(self, arguments, *servers):
        """Returns the lines of the output."""
        for name in "iceberg", "seaweedfs", "pyiceberg", *servers:
            if not (BUILD.parent / name / "complete").exists():
                self.skipTest(f"build/{name} is missing")
        done = subprocess.run(
            [SOURCE / "bench/synod-iceberg", *TINY.split(), *arguments], text=True,
            capture_output=True, check=False,
            env={**os.environ, "SYNOD_BUILD": BUILD, "SYNOD_SERVERS_DIR": BUILD.parent})
        self.assertEqual(done.returncode, 0, done.stderr)
        return map(json.loads, done.stdout.splitlines())

    def test_short_rates(self):
        load, backlog = self.measure(["--no-spark", "--directory", "rates"])
        self.assertEqual(load["count"], 9000)
        self.assertAlmostEqual(backlog["count"], 4500, delta=300)

    def test_a_tiny_run(self):
        load, backlog, latency, *memory, commits, pyiceberg, spark = self.measure(
            [], "spark", "kafka")
        self.assertEqual(load["count"], 9000)
        self.assertAlmostEqual(backlog["count"], 4500, delta=300)
        self.assertIn("ratio", backlog)
        self.assertEqual(latency["transactions"], 40)
        self.assertEqual([phase["node_mib"] > 0 for phase in memory], [True] * 4)
        self.assertGreater(commits["sequence_number"], 12)
        self.assertEqual((pyiceberg["engine"], spark["engine"]), ("pyiceberg", "spark"))


if __name__ == "__main__":
    main()
