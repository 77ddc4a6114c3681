"""The life of the Helm chart on a real control plane, while applications write.

Every case ends by comparing both databases with the acknowledged commits.
"""

import http.client
import json
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.containers import GATEWAY, Image, isolate, run
from harness.databases import Postgres
from harness.kubelet import UNVERIFIED, Kubelet, environment, is_healthy
from harness.kubernetes import CHART, Kubernetes
from harness.story import BUILD, SOURCE, Story, main, wait_until

RELEASE = "6977305e"
SET = "/apis/apps/v1/namespaces/db/statefulsets/synod"


def pods(count):
    return [f"synod-{i}" for i in range(count)]


class Writer(threading.Thread):
    """Each transaction inserts a row and increments this side's counter."""

    def __init__(self, database):
        super().__init__()
        self.database, self.count, self.error = database, 0, None
        self.stop = threading.Event()
        self.start()

    def run(self):
        side = self.database.name
        try:
            while not self.stop.wait(0.05):
                self.database.sql(
                    f"INSERT INTO entry VALUES ('{side}-{self.count}', 0); "
                    f"UPDATE entry SET n = n + 1 WHERE id = '{side}-0'")
                self.count += 1
        except AssertionError as error:
            self.error = error

    def rows(self):
        return [(f"{self.database.name}-{i}", "0" if i else str(self.count))
                for i in range(self.count)]


class Probe(Story):
    def connect(self, context):
        """Returns the client's and the server's end of a TLS connection."""
        near, far = socket.socketpair()
        with ThreadPoolExecutor(1) as pool:
            server = pool.submit(context.wrap_socket, far, server_side=True)
            client = self.enterContext(UNVERIFIED.wrap_socket(near))
            return client, self.enterContext(server.result())

    def test_short_a_failed_probe_breaks_no_other_connection(self):
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
            "ec_paramgen_curve:P-256", "-nodes", "-keyout", "key", "-out",
            "crt", "-subj", "/CN=pod", cwd=self.dir)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.dir / "crt", self.dir / "key")
        other, peer = self.connect(context)
        peer.send(b"x")
        other.recv(1)  # Reading the session tickets would clear the error.
        probe = http.client.HTTPConnection("pod")
        probe.sock, pod = self.connect(context)
        pod.close()
        self.assertFalse(is_healthy(probe, "/readyz"))
        other.setblocking(False)
        self.assertRaises(ssl.SSLWantReadError, other.recv, 1)


class Chart(Story):
    def setUp(self):
        super().setUp()
        self.kube = Kubernetes(self)
        self.kubelet = Kubelet(self, self.kube,
                               {"synod:0.5.0": Image(self, "current")})
        self.writers = []
        self.reporters.append(self.report_status)

    def stop_writers(self):
        for writer in self.writers:
            writer.stop.set()
            writer.join()

    def doCleanups(self):
        self.stop_writers()  # Before their sessions are closed.
        return super().doCleanups()

    def report_status(self):
        pod = self.kubelet.pods.get("synod-0")
        done = pod and pod.container and pod.container.exec("synodctl", "status")
        return done.stdout + done.stderr if done else ""

    def step(self, text):
        print(time.strftime("%T"), text, flush=True)

    # -- Helm ------------------------------------------------------------------
    def helm(self, *args, values=None):
        done = self.kube.helm(*args, values=values)
        self.assertIsNone(self.kubelet.error)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def install(self, **values):
        self.kube.secret("passwords", {"shop": "s3cret"})
        self.helm("install", "synod", CHART, values={
            "minReadySeconds": 0, "podAntiAffinity": "hard",
            "secrets": {"existingSecrets": ["passwords"]}, **values})

    def upgrade(self, *flags, **values):
        self.helm("upgrade", "synod", CHART, "--reuse-values", "--timeout=2m",
                  *flags, values=values)

    def scale(self, count):
        self.step(f"scale to {count}")
        self.upgrade("--set", f"replicas={count}", "--wait", "--wait-for-jobs")
        self.wait_for(count)

    # -- the cluster -----------------------------------------------------------
    def exec(self, *command, pod="synod-0", stdin=""):
        container = getattr(self.kubelet.pods.get(pod), "container", None)
        assert container, f"{pod} is not running"
        done = container.exec(*command, stdin=stdin)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def ctl(self, *args, **options):
        return json.loads(self.exec("synodctl", *args, "-o", "json", **options))

    def members(self):
        return {node["name"]: node for node in self.ctl("node", "list")["result"]
                if node["role"] != "none"}

    def is_rolled_out(self, count):
        self.assertIsNone(self.kubelet.error)
        found = self.kube.call("GET", SET)
        status = found["status"]
        self.assertEqual(
            [status.get(key) for key in ("observedGeneration", "replicas",
                                         "readyReplicas", "updatedReplicas")],
            [found["metadata"]["generation"], count, count, count])
        return all(getattr(self.kubelet.pods.get(name), "is_ready", False)
                   for name in pods(count))

    def wait_for(self, count):
        """Waits until that many pods are current, ready and the only voters."""
        wait_until(lambda: self.is_rolled_out(count), f"{count} ready pods")
        self.wait_equal(
            lambda: {name: (node["role"], node["state"] in ("leader", "follower"))
                     for name, node in self.members().items()},
            {name: ("voter", True) for name in pods(count)}, f"{count} voters")
        self.assert_flowing()

    def assert_spread(self):
        self.wait_equal(lambda: sorted(
            node["zone"] or "" for node in self.members().values()), list("abc"))

    def log(self, pod):
        return (self.dir / f"{pod}.log").read_text(errors="replace")

    def uids(self):
        return {name: pod.object["metadata"]["uid"]
                for name, pod in list(self.kubelet.pods.items())
                if name in pods(9)}

    # -- the databases ---------------------------------------------------------
    def start_writers(self):
        server = Postgres(self, listen_addresses=f"127.0.0.1,{GATEWAY}")
        with open(server.home / "data/pg_hba.conf", "a", encoding="ascii") as hba:
            hba.write("host all all all scram-sha-256\n")
        server.admin.sql("ALTER ROLE postgres PASSWORD 's3cret'")
        server.admin.sql("SELECT pg_reload_conf()")
        self.sides = [server.database(name) for name in ("berlin", "paris")]
        definition = "synod: 1\nconnections:\n"
        for side in self.sides:
            side.sql("CREATE TABLE entry (id text PRIMARY KEY, n int NOT NULL); "
                     "ALTER TABLE entry REPLICA IDENTITY FULL")
            options = side.connection(host=GATEWAY, password="secret://shop")
            definition += f"  {side.name}: {options}\n"
        definition += "syncs: {shop: {between: [berlin, paris], tables: [entry]}}"
        self.ctl("config", "apply", "-f", "-", "--yes", stdin=definition)
        self.writers = [Writer(side) for side in self.sides]
        self.assert_flowing()

    def assert_flowing(self):
        for writer, target in zip(self.writers, reversed(self.writers)):
            row = f"{writer.database.name}-{writer.count}"
            wait_until(lambda: target.database.sql(
                f"SELECT 1 FROM entry WHERE id = '{row}'"), f"{row} to arrive")

    def assert_nothing_lost(self):
        self.stop_writers()
        self.assertEqual([writer.error for writer in self.writers], [None, None])
        expected = {row for writer in self.writers for row in writer.rows()}
        for side in self.sides:
            self.wait_equal(lambda: set(side.sql("SELECT * FROM entry")),
                            expected, f"all commits in {side.name}")
        self.assertEqual(self.ctl("dlq", "list", "--all")["result"], [])
        self.assertEqual(self.kubelet.crashes, [])
        self.assertEqual([e for e in self.kubelet.exits
                          if e[1] and e[0] in pods(9)], [])
        self.step(f"{len(expected)} commits are on both sides")

    # -- cases -----------------------------------------------------------------
    def start_in_random_order(self):
        order = self.random.sample(pods(3), 3)
        self.step(f"start in the order {order}")
        self.kubelet.held = set(order)
        self.install(zone={"source": "node"})
        for name in order:
            self.kubelet.held.remove(name)
            wait_until(lambda: name in self.kubelet.pods and
                       self.kubelet.pods[name].probe("livenessProbe"),
                       f"{name} to be alive")
        self.wait_for(3)

    def test_short_a_pod_loses_its_volume(self):
        self.install()
        self.wait_for(3)
        self.start_writers()
        self.kube.delete("pvc/data-synod-0", "pod/synod-0")
        self.wait_for(3)
        self.assertEqual(self.log("synod-0").count("event=cluster_found"), 1)
        self.assert_nothing_lost()

    def test_restarts_and_lost_volumes(self):
        self.start_in_random_order()
        self.assert_spread()
        self.start_writers()
        self.wait_equal(lambda: self.kube.kubectl(
            "get", "pdb/synod", "-o=jsonpath={.status.disruptionsAllowed}"), "1")

        self.step("lose the leader's host; it returns with a new address")
        leader = next(name for name, node in self.members().items()
                      if node["state"] == "leader")
        self.kubelet.held = {leader}
        self.kubelet.lose_host(leader)
        self.assert_flowing()
        self.kubelet.held = set()
        self.wait_for(3)

        self.step("restart all pods at once, with new addresses")
        self.kube.delete("pod", *pods(3))
        self.wait_for(3)

        for name in "synod-0", "synod-2":
            self.step(f"lose the volume of {name}")
            self.kube.delete(f"pvc/data-{name}", f"pod/{name}")
            self.wait_for(3)
        self.assertEqual(self.log("synod-0").count("event=cluster_found"), 1)
        self.helm("test", "synod")
        self.assert_nothing_lost()

    def test_scales_up_and_down(self):
        self.install()
        self.wait_for(3)
        self.start_writers()
        first = self.uids()
        self.assert_spread()
        self.scale(5)
        self.assertNotIn("outdated", self.exec("synodctl", "status"))
        self.ctl("node", "transfer-leader", "--to", "synod-4", "--yes")
        self.scale(3)

        self.step("reuse both volumes; remove synod-4 while it is down")
        self.scale(5)
        self.kubelet.held = {"synod-4"}
        self.kubelet.lose_host("synod-4")
        self.scale(3)
        self.kubelet.held = set()
        erased = self.log("synod-4").count("event=data_erased")
        self.scale(5)
        self.assertEqual(self.log("synod-4").count("event=data_erased"),
                         erased + 1)

        self.step("roll back to 3")
        self.helm("rollback", "synod", "--wait", "--wait-for-jobs")
        self.wait_for(3)

        self.step("give up on pods that never start")
        self.kubelet.held = {"synod-3", "synod-4"}
        self.upgrade(replicas=5)
        wait_until(lambda: "synod-3" in self.members(), "the addition to begin")
        self.scale(3)
        self.assertEqual(self.uids(), first, "scaling restarted a pod")
        self.assert_nothing_lost()

    def test_refuses_a_removal_that_would_lose_the_quorum(self):
        self.install(scaling={"removeTimeout": "10s"})
        self.wait_for(3)
        self.start_writers()
        self.kubelet.held = {"synod-1"}
        self.kubelet.lose_host("synod-1")
        self.wait_equal(lambda: self.members()["synod-1"]["state"], "unreachable")
        done = self.kube.helm("upgrade", "synod", CHART, "--reuse-values",
                              "--set", "replicas=2")
        self.assertIn("pre-upgrade hooks failed", done.stderr)
        self.assertIn("would lose its quorum", "".join(
            log.read_text() for log in self.dir.glob("synod-scale-down*.log")))
        self.assertEqual(self.kube.call("GET", SET)["spec"]["replicas"], 3)
        self.assert_flowing()

        self.step("lose the quorum for good, and recover from synod-2")
        self.kubelet.held = set()
        self.upgrade(replicas=3, diagnosticMode=True, bootstrap=False)
        self.kube.delete("pod", "-l", "app.kubernetes.io/component=node")
        wait_until(lambda: self.is_rolled_out(3), "diagnostic mode")
        for name in pods(2):
            self.exec("rm", "-rf", "/var/lib/synod/data", pod=name)
        self.exec("synodd", "--recover", "--yes", pod="synod-2")
        self.upgrade(diagnosticMode=False)
        self.kube.delete("pod", "-l", "app.kubernetes.io/component=node")
        self.wait_for(3)
        self.assert_nothing_lost()

    def issue_certificates(self, values):
        """Does what cert-manager does with the chart's Certificates."""
        home = self.dir / "cert-manager"
        home.mkdir(exist_ok=True)
        rendered = self.kube.helm("template", "synod", CHART, values=values)
        items = json.loads(self.kube.kubectl(
            "create", "--dry-run=client", "--validate=false", "-f", "-", "-o",
            "jsonpath={@},", stdin=rendered.stdout).join("[]").replace(",]", "]"))
        specs = {item["spec"]["secretName"]: item["spec"] for item in items
                 if item["kind"] == "Certificate"}
        for name, spec in sorted(specs.items(), key=lambda s: "isCA" not in s[1]):
            if spec.get("isCA") and (home / f"{name}.crt").exists():
                continue
            units = spec.get("subject", {}).get("organizationalUnits", [])
            flags = ["-subj", "".join(f"/OU={unit}" for unit in units) +
                     f"/CN={spec['commonName']}"]
            if spec.get("isCA"):
                flags += ["-addext", "keyUsage=critical,digitalSignature,"
                          "keyEncipherment,keyCertSign"]
            else:
                flags += ["-CA", "synod-ca.crt", "-CAkey", "synod-ca.key",
                          "-addext", "basicConstraints=critical,CA:FALSE",
                          "-addext", "keyUsage=critical,digitalSignature",
                          "-addext", "extendedKeyUsage=" + ",".join(
                              use.replace(" auth", "Auth")
                              for use in spec["usages"] if "auth" in use)]
            if "dnsNames" in spec:
                flags += ["-addext", "subjectAltName=" + ",".join(
                    f"DNS:{dns}" for dns in spec["dnsNames"])]
            run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                "ec_paramgen_curve:P-256", "-nodes", "-days", "90", "-keyout",
                f"{name}.key", "-out", f"{name}.crt", *flags, cwd=home)
            self.kube.secret(name, {
                "ca.crt": (home / "synod-ca.crt").read_text(),
                "tls.crt": (home / f"{name}.crt").read_text(),
                "tls.key": (home / f"{name}.key").read_text()})
        return ssl.PEM_cert_to_DER_cert((home / "synod-tls.crt").read_text())

    def served_certificate(self, pod, port, name):
        context = ssl.create_default_context(
            cafile=self.dir / "cert-manager/synod-ca.crt")
        address = self.kubelet.pods[pod].host.address
        with context.wrap_socket(socket.create_connection((address, port)),
                                 server_hostname=name) as connection:
            return connection.getpeercert(binary_form=True)

    def test_grows_from_one_node_with_renewed_certificates(self):
        self.kube.define("cert-manager.io", "Issuer", "Certificate")
        self.kube.define("monitoring.coreos.com", "ServiceMonitor")
        values = {"replicas": 1, "tls": {"certManager": {"enabled": True}},
                  "metrics": {"serviceMonitor": {"enabled": True}},
                  "ingress": {"enabled": True, "host": "synod.example.com",
                              "annotations": {"example.com/backend": "HTTPS"}},
                  "podSecurityContext": {"runAsUser": 1000770000,
                                         "runAsGroup": 0, "fsGroup": 1000770000}}
        self.issue_certificates(values)
        self.install(**values)
        self.wait_for(1)
        self.start_writers()
        self.scale(3)

        self.step("renew the certificates")
        before, renewed = self.uids(), self.issue_certificates(values)
        self.kubelet.update_volumes()
        scraped = self.kube.kubectl(
            "get", "servicemonitor/synod", "-o",
            "jsonpath={.spec.endpoints[0].tlsConfig.serverName}")
        for pod in pods(3):
            for port, name in (7420, scraped), (7430, "synod.db.svc"):
                wait_until(lambda: self.served_certificate(pod, port, name) ==
                           renewed, f"{pod} to serve the new certificate")
        self.assertEqual(self.uids(), before)
        self.scale(1)
        self.scale(3)
        self.assertEqual("".join(map(self.log, pods(3))).count(
            "event=cluster_found"), 1)
        self.assert_nothing_lost()

    def node_files(self):
        """The release reads no variables, so each pod gets a node file with
        the settings of its rendered environment."""
        rendered = self.kube.helm("template", "synod", CHART, "-s",
                                  "templates/statefulset.yaml").stdout
        spec = json.loads(self.kube.kubectl(
            "create", "--dry-run=client", "-f", "-", "-o", "json",
            stdin=rendered))["spec"]["template"]["spec"]["containers"][0]
        for name in pods(3):
            env, _ = environment({"metadata": {"name": name, "labels": {}}}, spec)
            settings = {"synod": 1, "secrets": "/etc/synod/secrets",
                        **{key: env[f"SYNOD_{key.upper()}"] for key in
                           ("name", "cluster", "data", "listen")},
                        "members": dict(member.split("=") for member in
                                        env["SYNOD_MEMBERS"].split(",")),
                        "admin": {"listen": env["SYNOD_ADMIN_LISTEN"]},
                        "http": {"listen": env["SYNOD_HTTP_LISTEN"], "tls": True},
                        "tls": {key: env[f"SYNOD_TLS_{key.upper()}"]
                                for key in ("ca", "cert", "key")}}
            yield f"{name}.yaml", json.dumps(settings)

    def test_rolling_upgrade_from_the_release(self):
        if subprocess.run(["sh", SOURCE / "tests/e2e/released.sh", SOURCE,
                           RELEASE, "true"], check=False).returncode:
            self.skipTest(f"{RELEASE} cannot be built")
        built = BUILD.parent / f"released/{RELEASE}/build/demo/node"
        self.kubelet.images["synod:0.2.0"] = Image(
            self, "released", [built / "synodd", built / "ctl/synodctl"])
        self.kube.secret("node-files", dict(self.node_files()))
        socket_url = "ipc:///var/lib/synod/data/admin.sock"
        self.install(
            image={"tag": "0.2.0"}, scaling={"enabled": False},
            command=["synodd", "--config", "/etc/synod/files/$(POD_NAME).yaml"],
            secrets={"existingSecrets": []},
            extraEnv=[{"name": "SYNODCTL_ENDPOINT", "value": socket_url}],
            extraVolumes=[{"name": "files", "projected": {
                "sources": [{"secret": {"name": "node-files"}}]}}],
            extraVolumeMounts=[{"name": "files", "readOnly": True,
                                "mountPath": "/etc/synod/files"}])
        self.wait_for(3)
        self.assertIn("0.2.0", self.exec("synodd", "--version"))
        self.exec("synodctl", "secret", "set", "shop", stdin="s3cret")
        self.start_writers()

        self.step("upgrade to the chart's defaults")
        self.helm("upgrade", "synod", CHART, "--reset-values", "--wait",
                  "--wait-for-jobs", "--set", "minReadySeconds=1")
        self.wait_for(3)
        for name in pods(3):
            wait_until(lambda: "speaks=6" in self.log(name), "feature version 6")
        self.assert_nothing_lost()


if __name__ == "__main__":
    isolate()
    main()
