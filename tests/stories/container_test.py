"""A node as a container platform runs it: as PID 1 with an unknown uid, on a
read-only root, configured by variables, with projected files and with host
names whose addresses change. Needs root for the namespaces."""

import json
import os
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import urllib.error
import urllib.request
from pathlib import Path

from harness.cluster import SYNODCTL, SYNODD
from harness.databases import Postgres
from harness.story import DEADLINE_S, Story, main, wait_until

UID, GROUP = 54321, 2000
AS_USER = ["setpriv", f"--reuid={UID}", "--regid=0", f"--groups={GROUP}"]


def project(volume, files, mode=0o440):
    """Replaces a volume's files as the kubelet does: by swapping one link."""
    volume.mkdir(exist_ok=True)
    version = volume / f"..{len(list(volume.iterdir()))}"
    version.mkdir()
    for name, text in files.items():
        (version / name).write_text(text)
        os.chown(version / name, 0, GROUP)
        (version / name).chmod(mode)
        if not (volume / name).is_symlink():
            (volume / name).symlink_to(f"..data/{name}")
    (volume / "..new").symlink_to(version.name)
    (volume / "..new").rename(volume / "..data")


class Pod:
    """The cgroup files are stand-ins: the kernel enforces no limit."""

    def __init__(self, story, name, env):
        self.story, self.name = story, name
        self.data = story.dir / f"{name}.data"
        self.tls = story.dir / f"{name}.tls"
        self.http = story.port()
        self.env = {
            "SYNOD_CLUSTER": "prod", "SYNOD_DATA": self.data,
            "SYNOD_MEMBERS": story.members, "SYNOD_PORT": "tcp://127.0.0.1:1",
            "SYNOD_HTTP_LISTEN": f"127.0.0.1:{self.http}",
            "SYNOD_HTTP_TLS": "true", "SYNOD_TLS_CA": self.tls / "ca.crt",
            "SYNOD_TLS_CERT": self.tls / "node.crt",
            "SYNOD_TLS_KEY": self.tls / "node.key", **env}
        project(self.tls, story.issue(name))

    def _command(self, *words):
        words = [self.story.programs.get(word, word) for word in words]
        return [*AS_USER, "env", "-i",
                *(f"{k}={v}" for k, v in self.env.items()), *map(str, words)]

    def start(self):
        self.data.mkdir(exist_ok=True)
        os.chown(self.data, 0, GROUP)
        self.data.chmod(0o2770)
        top = self.story.dir
        script = f"""set -e
            hostname {self.name}
            mount --bind {top}/hosts /etc/hosts
            mount --bind {top}/nsswitch.conf /etc/nsswitch.conf
            mount -t tmpfs none /sys/fs/cgroup
            echo 268435456 >/sys/fs/cgroup/memory.max
            echo 50000 100000 >/sys/fs/cgroup/cpu.max
            mount --bind {self.data} {self.data}
            mount --rbind /tmp /tmp
            mount -o remount,bind,ro /tmp
            mount -o remount,bind,ro /
            exec {shlex.join(self._command(SYNODD))}"""
        self.process = self.story.spawn(self.name, [
            "unshare", "--mount", "--uts", "--pid", "--mount-proc",
            "--fork", "sh", "-c", script])
        self.story.addCleanup(destroy, self.process)
        self.pid = wait_until(lambda: children(self.process.pid), "PID 1")[0]

    def stop(self):
        os.kill(self.pid, signal.SIGTERM)
        assert self.process.wait(DEADLINE_S) == 0

    def run(self, *words):
        return subprocess.run(
            ["nsenter", f"--target={self.pid}", "--mount", "--pid",
             *self._command(*words)],
            text=True, capture_output=True, timeout=DEADLINE_S, check=False)

    def ctl(self, *args):
        done = self.run(SYNODCTL, *args, "-o", "json")
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"
        return json.loads(done.stdout)

    def get(self, path):
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}),
            urllib.request.HTTPSHandler(context=context))
        try:
            with opener.open(f"https://127.0.0.1:{self.http}{path}") as reply:
                return reply.status, reply.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def wait_status(self, path, code=200):
        self.story.wait_equal(lambda: self.get(path)[0], code,
                              f"{path} of {self.name}")

    def metric(self, name):
        return int(re.search(rf"(?m)^{re.escape(name)} (\d+)",
                             self.get("/metrics")[1])[1])

    def certificate(self):
        return ssl.get_server_certificate(("127.0.0.1", self.http)).strip()

    def log(self):
        return (self.story.dir / f"{self.name}.log").read_text()

    def wait_log(self, text, count=1):
        wait_until(lambda: self.log().count(text) >= count, text)


def children(pid):
    return [int(child) for child in
            Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def destroy(unshare):
    """Kills PID 1, which ends every process in its namespace."""
    if unshare.poll() is None:
        for pid in children(unshare.pid):
            os.kill(pid, signal.SIGKILL)
        unshare.wait(DEADLINE_S)


class Container(Story):
    def setUp(self):
        if os.geteuid() != 0 or subprocess.run(
                ["unshare", "-mupf", "true"], check=False).returncode:
            self.skipTest("namespaces are not available")
        super().setUp()
        # The pod's user may have no access to the build directory.
        self.programs = {program: shutil.copy(program, self.dir)
                         for program in (SYNODD, SYNODCTL)}
        self.raft = self.port(2)
        self.addresses = {}
        self.publish()
        (self.dir / "nsswitch.conf").write_text("hosts: files\n")
        self.ctl("cert", "ca", "prod", "--dir", self.dir / "certs")

    def ctl(self, *args):
        subprocess.run([SYNODCTL, *args], check=True, capture_output=True)

    def issue(self, name, authority="certs"):
        self.ctl("cert", "node", f"{name}={name}.pods.test", "--new-key",
                 "--yes", "--dir", self.dir / authority)
        return {file: (self.dir / authority / name / file).read_text()
                for file in ("ca.crt", "node.crt", "node.key")}

    def publish(self, **addresses):
        self.addresses.update(addresses)
        (self.dir / "hosts").write_text("127.0.0.1 localhost\n" + "".join(
            f"{address} {name}.pods.test\n"
            for name, address in self.addresses.items()))

    def pods(self, size, **env):
        names = [f"n{i + 1}" for i in range(size)]
        self.members = ",".join(f"{n}.pods.test:{self.raft}" for n in names)
        return [Pod(self, name, env) for name in names]

    def start(self, pods):
        self.publish(**{pod.name: f"127.0.0.1{pod.name[1:]}" for pod in pods})
        for pod in pods:
            pod.start()
        for pod in pods:
            pod.wait_status("/readyz")

    def test_limits_signals_and_orphans(self):
        pod, = self.pods(1, SYNOD_LOG_LEVL="debug")
        pod.start()
        pod.wait_log("event=waiting_for_dns host=n1.pods.test")
        self.publish(n1="127.0.0.11")
        pod.wait_status("/readyz")
        self.assertIn("did you mean SYNOD_LOG_LEVEL?", pod.log())
        self.assertNotIn("SYNOD_PORT", pod.log())
        self.assertIn("cpus=1 memory_limit_bytes=268435456", pod.log())
        self.assertEqual(pod.metric("synod_process_cpus"), 1)
        self.assertEqual(pod.metric('synod_queue_limit{queue="tasks"}'),
                         16 << 20)
        self.assertIn("Read-only", pod.run("/bin/touch", "/tmp/x").stderr)
        self.assertEqual(pod.ctl("node", "list")["result"][0]["name"], "n1")

        self.assertEqual(pod.run("/bin/sh", "-c", "true &").returncode, 0)
        self.wait_equal(lambda: len(children(pod.pid)), 1, "no zombie")
        os.kill(pod.pid, signal.SIGHUP)
        pod.wait_log("event=reloaded")
        os.kill(children(pod.pid)[0], signal.SIGKILL)
        self.assertEqual(pod.process.wait(DEADLINE_S), 137)

    def test_certificates_and_keys_rotate(self):
        keys = self.dir / "keys"
        old_key, new_key = "a1" * 32 + "\n", "b2" * 32 + "\n"
        project(keys, {"ring": old_key}, 0o644)
        pod, = self.pods(1, SYNOD_ENCRYPTION_KEY=keys / "ring")
        self.start([pod])
        old, new = pod.certificate(), self.issue("n1")

        project(pod.tls, {**new, "node.crt": old})
        pod.wait_log("event=reload_failed setting=http")
        self.assertEqual(pod.certificate(), old)
        wait_until(lambda: "does not match" in pod.run(
            SYNODCTL, "status", "-o", "json").stdout, "status to warn")
        project(pod.tls, new, 0o644)
        self.wait_equal(pod.certificate, new["node.crt"].strip())
        wait_until(lambda: "reloading" not in json.dumps(pod.ctl("status")))

        self.ctl("cert", "ca", "prod", "--dir", self.dir / "other")
        project(pod.tls, {**self.issue("n1", "other"), "ca.crt": new["ca.crt"]})
        pod.wait_log("is not signed by a CA")
        self.assertEqual(pod.log().count("tls_reloaded setting=tls"), 1)
        self.assertEqual(pod.certificate(), new["node.crt"].strip())

        project(keys, {"ring": new_key})
        pod.wait_log("event=reload_failed setting=encryption")
        project(keys, {"ring": new_key + old_key})
        pod.wait_log("event=keys_reloaded")
        wait_until(lambda: pod.ctl("encryption", "status"), "re-encryption")
        pod.stop()
        project(keys, {"ring": new_key})
        project(pod.tls, new)
        self.start([pod])

    def test_addresses_change(self):
        n1, n2, n3 = pods = self.pods(3)
        admin = self.port()
        for pod in pods:
            pod.env["SYNOD_LISTEN"] = f"127.0.0.1{pod.name[1:]}:{self.raft}"
            pod.env["SYNOD_ADMIN_LISTEN"] = f"127.0.0.1{pod.name[1:]}:{admin}"
        n3.start()
        n3.wait_log("event=name_failed")
        n3.wait_status("/livez")
        self.assertEqual(n3.get("/readyz")[0], 503)
        self.publish(n3="127.0.0.13")
        self.start([n1, n2])
        n3.wait_status("/readyz")

        # Its old connections stay open and silent, and its volume is lost.
        os.kill(children(n3.pid)[0], signal.SIGSTOP)
        moved = Pod(self, "n3", {"SYNOD_LISTEN": f"127.0.0.23:{self.raft}"})
        moved.data = moved.env["SYNOD_DATA"] = self.dir / "n3.new"
        moved.start()
        moved.wait_status("/livez")
        self.assertEqual(moved.get("/readyz")[0], 503)
        self.publish(n3="127.0.0.23")
        moved.wait_status("/readyz")

        n4 = Pod(self, "n4", {"SYNOD_ADVERTISE": f"n4.pods.test:{self.raft}"})
        self.publish(n4="127.0.0.14")
        n4.start()
        n4.wait_status("/livez")
        self.assertEqual(n4.get("/readyz")[0], 503)
        n1.ctl("node", "add", "n4", f"n4.pods.test:{self.raft}", "--yes")
        n4.wait_status("/readyz")

        # Neither an unknown name nor a silent address hides a later endpoint.
        with socket.create_server(("127.0.0.23", admin)):
            n1.ctl("events", "--timeout", "10m", "--endpoint", ",".join(
                f"tls+tcp://{n}.pods.test:{admin}" for n in ("n9", "n3", "n2")),
                "--server-name", "n2.prod.synod", "--ca", n1.tls / "ca.crt",
                "--cert", n1.tls / "node.crt", "--key", n1.tls / "node.key")

        for pod in n2, moved, n4:
            pod.stop()
        n1.wait_status("/readyz", 503)
        self.assertEqual(n1.get("/livez")[0], 200)
        n1.stop()

    def replicate(self, pod):
        server = Postgres(self)
        a, b = server.database("a"), server.database("b")
        a.sql("CREATE ROLE app SUPERUSER LOGIN PASSWORD 'one'")
        hba = server.home / "data/pg_hba.conf"
        hba.write_text("host all app 127.0.0.1/32 scram-sha-256\n" +
                       hba.read_text())
        a.sql("SELECT pg_reload_conf()")
        for db in a, b:
            db.sql("CREATE TABLE item (id serial PRIMARY KEY, note text)")
        login = {"user": "app", "password": "secret://db"}
        (self.dir / "sync.yaml").write_text(f"""
synod: 1
connections:
  a: {a.connection(**login)}
  b: {b.connection(**login)}
syncs:
  copy: {{ from: a, to: b, tables: [item] }}
""")
        pod.ctl("config", "apply", "-f", self.dir / "sync.yaml", "-y")
        pod.wait_status("/syncz/copy")
        return a, b

    def test_rolling_restart_under_load(self):
        project(self.dir / "secrets", {"db": "one"}, 0o644)
        pods = self.pods(3, SYNOD_SECRETS=self.dir / "secrets")
        self.start(pods)
        a, b = self.replicate(pods[0])
        insert = "INSERT INTO item (note) SELECT repeat(md5(g::text), 300) " \
            "FROM generate_series(1, {}) g"
        rows = "SELECT count(*), sum(hashtext(id || note)) FROM item"
        is_done = threading.Event()

        def write():
            while not is_done.wait(0.05):
                a.sql(insert.format(1))
        writer = threading.Thread(target=write)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(is_done.set)
        a.sql("ALTER ROLE app PASSWORD 'two'")
        project(self.dir / "secrets", {"db": "two"})

        for i, pod in enumerate(pods):
            other = pods[i - 1]
            was_leader = pod.get("/leader")[0] == 200
            pod.stop()
            if was_leader:
                self.assertRegex(pod.log(), "event=handed_over .* code=ok")
            a.sql(insert.format(1000))
            n_rows = int(a.value(rows))
            wait_until(lambda: int(b.value(rows)) >= n_rows, "replication")
            goal = other.metric("synod_raft_applied_index")
            self.publish(**{pod.name: f"127.0.0.2{i}"})
            pod.start()
            pod.wait_status("/readyz")
            self.assertGreaterEqual(pod.metric("synod_raft_commit_index"), goal)
        is_done.set()
        writer.join()
        self.wait_equal(lambda: b.sql(rows), a.sql(rows))
        for pod in pods:
            self.assertNotIn("event=failover", pod.log())
            pod.ctl("sync", "move", "a/capture", "--to", pod.name, "--yes")


if __name__ == "__main__":
    main()
