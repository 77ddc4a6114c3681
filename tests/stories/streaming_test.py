"""Large attachments, which no node holds in memory."""

import hashlib
import re
import sys
import threading
from pathlib import Path

from content_test import Files, Tracker
from harness import main, route, wait_until

MIB = 1 << 20
BOTH_WAYS = "{ between: [a, b], tables: [issues, files] }"


class LargeTracker(Tracker):
    """The email package is too slow for a large form."""

    @route("POST", r"/issues/(\d+)/files")
    def upload_form(self, request, issue):
        boundary = request.headers["Content-Type"].split("boundary=")[1].encode()
        start, part, end = request.body.split(b"--" + boundary)
        assert (start, part[-2:], end) == (b"", b"\r\n", b"--\r\n")
        head, content = part[:-2].split(b"\r\n\r\n", 1)
        name = re.search(r'filename="(.*)"', head.decode())[1]
        return [self.attach(issue, name, content)]


class PeakMemory(threading.Thread):
    """Samples the anonymous memory of a process until the case ends."""

    def __init__(self, story, process):
        super().__init__(daemon=True)
        self.status = Path(f"/proc/{process.pid}/status")
        self.is_sanitized = re.search(
            r"lib[at]san", (self.status.parent / "maps").read_text())
        self.start_bytes = self.peak_bytes = self.read()
        self.ended = threading.Event()
        story.addCleanup(self.join)
        story.addCleanup(self.ended.set)
        self.start()

    def read(self):
        return int(re.search(r"RssAnon:\s*(\d+)", self.status.read_text())[1]) << 10

    def run(self):
        while not self.ended.wait(0.005):
            self.peak_bytes = max(self.peak_bytes, self.read())

    def growth(self):
        return self.peak_bytes - self.start_bytes


def digests(tracker):
    return [(name, len(content), hashlib.sha256(content).hexdigest())
            for name, content in tracker.files()]


class Streaming(Files):
    tracker = LargeTracker

    def start(self, sync=BOTH_WAYS, size_max="250MiB"):
        self.create_tables()
        self.issue = self.a.add(title="one")["id"]
        self.apply(sync, size_max=size_max, b_size_max=size_max)

    def attach(self, tracker, name, size):
        wait_until(lambda: tracker.issues, "the issue")
        content = b"".join(self.random.randbytes(MIB) for _ in range(size))
        return tracker.attach(*tracker.issues, name, content + b"end")

    def wait_files(self, count):
        wait_until(lambda: len(self.a.files()) == len(self.b.files()) == count,
                   f"{count} files on each side")
        self.assertEqual(digests(self.a), digests(self.b))

    def test_memory_does_not_grow_with_the_file(self):
        size = 80
        self.start()
        wait_until(lambda: self.b.issues, "the issue")
        memory = PeakMemory(self, self.cluster.processes["n1"])
        self.attach(self.a, "raw", size)
        self.wait_files(1)
        self.attach(self.b, "form", size)
        self.wait_files(2)
        self.assert_equal_sides()
        print(f"RssAnon grew by {memory.growth() / MIB:.0f} MiB", file=sys.stderr)
        if not memory.is_sanitized:  # A sanitizer keeps what was freed.
            # Raft's cache and the state's transaction take 16 MiB each.
            self.assertLess(memory.growth(), 56 * MIB)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_short_kill_and_lost_responses_leave_one_copy(self):
        self.start()
        log = self.dir / "n1/log"

        def log_bytes():
            return sum(len(f.read_bytes().rstrip(b"\0")) for f in log.iterdir())

        wait_until(lambda: self.b.issues, "the issue")
        self.b.faults.once("lose", "^POST /uploads")
        self.b.faults.once("lose", "^PUT")
        self.attach(self.a, "raw", 24)
        wait_until(lambda: log_bytes() > 4 * MIB, "the first pieces in the log")
        self.cluster.restart("n1")
        self.wait_files(1)

        self.a.faults.once("lose", "^POST /issues/.*/files")
        self.attach(self.b, "form", 3)
        wait_until(lambda: self.a.faults.injected["lose"], "the upload")
        self.cluster.restart("n1")
        self.attach(self.b, "last", 0)
        self.wait_files(3)
        self.assertEqual(self.b.faults.injected["lose"], 2)
        self.assertEqual(self.cluster.dead_letters(), [])

    def test_dead_letter_is_replayed_from_the_store(self):
        self.create_tables()
        self.a.add(title="one")
        self.attach(self.a, "raw", 3)
        self.apply(BOTH_WAYS, b_size_max="2MiB")
        self.wait_letter(f"has {3 * MIB + 3} bytes")
        self.cluster.restart("n1")
        self.apply(BOTH_WAYS)
        self.cluster.ctl("dlq", "replay", "--all", "-y")
        self.wait_files(1)
        self.wait_equal(self.cluster.dead_letters, [])
        self.assertEqual(self.media.count(), 1)

    def test_database_side(self):
        stored = "SELECT name, content FROM files ORDER BY name"
        self.start("{ between: [db, a], tables: [issues, files] }")
        self.attach(self.a, "down", 2)
        wait_until(lambda: self.sql(stored) == self.a.files(), "the download")
        self.sql("INSERT INTO files SELECT '00000000-0000-4000-8000-"
                 "000000000001', issue, 'up', randomblob(?) FROM files", 2 * MIB)
        wait_until(lambda: self.sql(stored) == self.a.files(), "the upload")
        self.assert_equal_sides()
        self.assertEqual(self.cluster.dead_letters(), [])

        self.sql("UPDATE files SET content = randomblob(?) WHERE name = 'up'",
                 2 * MIB)
        self.wait_letter("cannot be changed")
        self.assertEqual(self.cluster.run("sync", "compare", "s").returncode, 6)
        self.attach(self.a, "too large", 72)
        self.wait_letter("only to a `file` field")

    def test_repair_streams_a_missing_file(self):
        stored = "SELECT name, content FROM files"
        self.start("{ from: a, to: db, tables: [issues, files] }")
        self.attach(self.a, "down", 3)
        wait_until(lambda: self.sql(stored) == self.a.files(), "the download")
        self.sql("UPDATE files SET content = x'00'")
        self.cluster.ctl("reconcile", "repair", "s", "-y")
        wait_until(lambda: self.sql(stored) == self.a.files(), "the repair")


if __name__ == "__main__":
    main()
