"""Tests tests/run.sh and .ci/run on a small project whose tests are shell scripts."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
PRESETS = ("release", "asan", "tsan")


class RunTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("tests/runner", ".ci"):
            shutil.copytree(SOURCE / name, self.dir / name)
        for name in ("tests/run.sh", "tests/prepare.sh"):
            shutil.copy(SOURCE / name, self.dir / name)
        installers = re.findall(r"^\w+_install\(\)",
                                (SOURCE / "tests/servers.sh").read_text(), re.M)
        self.append("tests/servers.sh", *(f"{each} {{ :; }}" for each in installers))
        self.append("tests/packages.sh", "packages_install() { :; }", "packages_missing() { :; }")
        self.append("tests/releases.txt")
        self.append("tests/tiers.txt")
        self.append("CMakePresets.json", json.dumps({
            "version": 6,
            "configurePresets": [{"name": name, "generator": "Ninja",
                                  "binaryDir": f"build/{name}"} for name in PRESETS],
            "buildPresets": [{"name": name, "configurePreset": name} for name in PRESETS]}))
        self.append("CMakeLists.txt", "cmake_minimum_required(VERSION 3.25)",
                    "project(small LANGUAGES NONE)", "enable_testing()")

    def append(self, name, *lines):
        with open(self.dir / name, "a") as file:
            file.writelines(line + "\n" for line in lines)

    def add(self, name, script="", labels="unit", properties=""):
        self.append(f"{name}.sh", f"echo {name} >>{self.dir}/ran", script)
        self.append("CMakeLists.txt", f"add_test({name} sh {self.dir}/{name}.sh)",
                    f'set_tests_properties({name} PROPERTIES LABELS "{labels}" {properties})')

    def check(self, arguments, code, last_line=None, ci="", script="tests/run.sh"):
        """Returns the names of the tests that ran, once for each run."""
        (self.dir / "ran").write_text("")
        done = subprocess.run(["sh", self.dir / script, *arguments.split()], text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=dict(os.environ, CI=ci), check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        if last_line:
            self.assertIn(last_line, done.stdout.splitlines()[-1], done.stdout)
        return " ".join(sorted((self.dir / "ran").read_text().split()))

    def test_a_failure_stays_although_a_rerun_would_pass(self):
        self.add("good")
        self.add("flaky", "[ -e seen ] || { touch seen; exit 1; }")
        self.assertEqual(self.check("quick", 1, "1 passed, 1 failed, 0 skipped"), "flaky good")
        self.assertEqual(self.check("quick --resume", 1, "1 passed, 1 failed, 0 skipped"), "")

    def test_a_hang_a_crash_and_a_missing_program_fail(self):
        self.add("hang", "trap 'exit 0' TERM; sleep 600", properties="TIMEOUT 1")
        self.add("crash", "echo 'skipped: one case'; kill -KILL $$")
        self.append("CMakeLists.txt", "add_test(gone /no/such/program)")
        self.check("hang crash gone", 1, "0 passed, 3 failed, 0 skipped")

    def test_skips_are_counted_and_fail_in_ci(self):
        cmocka = "echo 'not applicable: x'; echo '[  SKIPPED ] {} test(s), listed below:'"
        self.add("inapplicable", cmocka.format(1))
        self.add("cmocka", cmocka.format(2))
        self.add("python", "echo 'OK (skipped=1)'")
        self.add("step", "echo 'skipped: no shellcheck'")
        self.add("whole", "exit 77", properties="SKIP_RETURN_CODE 77")
        self.check("quick", 0, "1 passed, 0 failed, 4 skipped")
        self.check("quick", 1, "1 passed, 0 failed, 4 skipped", ci="true")

    def test_each_tier_runs_its_tests_once_in_each_build(self):
        self.add("unit", labels="unit;threads")
        self.add("spare", labels="unit;spare")
        self.add("night", labels="it;nightly")
        for name in ("push", "ci", "full"):
            self.add(name, labels="it")
        self.add("story", labels="it;ci")
        self.append("tests/tiers.txt", "push push", "ci ci")
        self.assertEqual(self.check("quick", 0), "unit")
        self.assertEqual(self.check("", 0), "push spare unit unit unit")
        self.assertEqual(self.check("", 0, "7 passed, 0 failed, 0 skipped", script=".ci/run"),
                         "ci push spare story unit unit unit")
        self.assertEqual(self.check("full --resume", 0), "full spare")
        self.assertEqual(self.check("nightly --resume", 0), "night")
        self.assertEqual(self.check("it", 0), "ci full push story")

    def test_shards_add_up_to_one_summary(self):
        for name in "abc":
            self.add(name)
        self.assertEqual(self.check("quick --shard 1/2", 0), "a c")
        self.check("quick --summary", 1, "2 passed, 1 failed")
        self.assertEqual(self.check("quick --shard 2/2", 0), "b")
        self.assertEqual(self.check("quick --summary", 0, "3 passed, 0 failed"), "")

    def test_an_interrupted_run_resumes_unless_the_sources_changed(self):
        self.add("a", properties="RUN_SERIAL ON")
        self.add("b", "[ -e seen ] || { touch seen; kill -TERM $PPID; sleep 600; }")
        subprocess.run("git init -q && git add . && git -c user.name=test -c user.email=test"
                       " commit --no-gpg-sign -qm test", shell=True, cwd=self.dir, check=True)
        self.check("quick", 130, "--resume")
        self.assertEqual(self.check("quick --resume", 0, "2 passed, 0 failed"), "b")
        self.append("a.sh", "true")
        self.assertEqual(self.check("quick --resume", 0), "a b")

    def test_an_unknown_name_is_an_error(self):
        self.add("a")
        self.check("ful", 1, "no tier, label or test is named ful")
        self.append("tests/tiers.txt", "push renamed")
        self.check("quick", 1, "no such tier or test: push renamed")

    def test_a_failed_installation_fails_the_run(self):
        self.add("a")
        self.append("tests/packages.sh", 'packages_install() { [ "$1" != test ] || exit 1; }')
        self.assertEqual(self.check("quick", 1), "")

    def test_a_failed_build_fails_the_run(self):
        self.add("a")
        self.append("CMakeLists.txt", "if(CMAKE_BINARY_DIR MATCHES asan$)",
                    "message(FATAL_ERROR broken)", "endif()")
        self.check("", 1, "the asan build failed")
        self.append("CMakeLists.txt", "message(FATAL_ERROR broken)")
        self.assertEqual(self.check("quick", 1), "")


if __name__ == "__main__":
    unittest.main()
