"""Runs the pods of kubernetes.py as containers, exactly as their specs say."""

import base64
import http.client
import os
import re
import signal
import ssl
import tempfile
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from .containers import GATEWAY, Container, Host, Network
from .kubernetes import CORE, NAMESPACE

ZONE = "topology.kubernetes.io/zone"
SLICES = f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices"
UNVERIFIED = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # As in a real probe.
UNVERIFIED.check_hostname, UNVERIFIED.verify_mode = False, ssl.CERT_NONE


def environment(pod, spec):
    """The variables of a container, and a function that expands $(NAME)."""
    env = {}

    def expand(text):
        return re.sub(r"\$\$|\$\((\w+)\)", lambda found: env.get(
            found[1], found[0]) if found[1] else "$", text)

    for item in spec.get("env", []):
        path = item.get("valueFrom", {}).get("fieldRef", {}).get("fieldPath")
        if not path:
            env[item["name"]] = expand(item["value"])
        elif "'" in path:
            env[item["name"]] = pod["metadata"]["labels"].get(
                path.split("'")[1], "")
        else:
            part, key = path.split(".")
            env[item["name"]] = pod[part][key]
    return env, expand


def is_healthy(connection, path):
    """Sends one probe in a thread of its own, and closes the connection.

    A failed TLS write leaves its error in OpenSSL's queue for the thread.
    Python then raises it from the thread's next read on any other connection,
    such as the one to the API server (CPython issue 148594).
    """
    def send():
        try:
            connection.request("GET", path)
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(send).result()


class Pod:
    """Its init containers in order, and then its first container."""

    def __init__(self, kubelet, pod):
        self.kubelet, self.object, self.spec = kubelet, pod, pod["spec"]
        self.name = pod["metadata"]["name"]
        self.host = Host(self.name)
        self.dir = Path(tempfile.mkdtemp(dir=kubelet.story.dir))
        self.group = self.spec["securityContext"]["fsGroup"]
        self.queue = [*self.spec.get("initContainers", []),
                      self.spec["containers"][0]]
        self.container = self.reported = None
        self.phase, self.is_ready, self.due = "Pending", False, 0
        self.is_stopping = False

    def _files(self, source):
        kube = self.kubelet.kube
        (kind, spec), = source.items()
        if kind == "serviceAccountToken":
            account = self.spec["serviceAccountName"]
            return {spec["path"]: kube.call(
                "POST", f"{CORE}/serviceaccounts/{account}/token",
                {"spec": {}})["status"]["token"].encode()}
        found = kube.call("GET", f"{CORE}/{kind.lower()}s/{spec['name']}")
        if not found and not spec.get("optional"):
            raise LookupError(spec["name"])
        decode = base64.b64decode if kind == "secret" else str.encode
        data = {k: decode(v) for k, v in (found or {"data": {}})["data"].items()}
        if "items" not in spec:
            return data
        return {i["path"]: data[i["key"]] for i in spec["items"]
                if i["key"] in data}

    def project(self):
        """Writes the projected volumes, and swaps ..data like the kubelet."""
        for volume in self.spec["volumes"]:
            top = self.dir / volume["name"]
            top.mkdir(exist_ok=True)
            if "emptyDir" in volume:
                top.chmod(0o777)
            if "projected" not in volume:
                continue
            fresh = Path(tempfile.mkdtemp(prefix="..", dir=top))
            fresh.chmod(0o755)
            for source in volume["projected"]["sources"]:
                for name, content in self._files(source).items():
                    (fresh / name).write_bytes(content)
                    (fresh / name).chmod(volume["projected"]["defaultMode"])
                    os.chown(fresh / name, 0, self.group)
                    if not (top / name).is_symlink():
                        (top / name).symlink_to(f"..data/{name}")
            (top / "..new").symlink_to(fresh.name)
            (top / "..new").rename(top / "..data")

    def _source(self, name):
        volume = next(v for v in self.spec["volumes"] if v["name"] == name)
        if "persistentVolumeClaim" not in volume:
            return self.dir / name
        path = self.kubelet.volume(volume["persistentVolumeClaim"]["claimName"])
        os.chown(path, 0, self.group)
        path.chmod(0o2775)
        return path

    def _start(self):
        spec, security = self.queue[0], self.spec["securityContext"]
        try:
            self.project()
        except LookupError:
            return
        env, expand = environment(self.object, spec)
        self.container = Container(
            self.kubelet.story, self.host, self.kubelet.images[spec["image"]],
            command=[expand(word) for word in spec["command"]],
            env={"KUBERNETES_SERVICE_HOST": GATEWAY, **env,
                 "KUBERNETES_SERVICE_PORT": str(self.kubelet.kube.port)},
            user=(security["runAsUser"], security["runAsGroup"], self.group),
            mounts=[(self._source(m["name"]), m["mountPath"], m.get("readOnly"))
                    for m in spec["volumeMounts"]])
        self.phase = "Running" if len(self.queue) == 1 else "Pending"

    def probe(self, kind):
        spec = self.spec["containers"][0]
        if kind not in spec:
            return True
        get = spec[kind]["httpGet"]
        port = next(p["containerPort"] for p in spec["ports"]
                    if p["name"] == get["port"])
        connection = (
            http.client.HTTPSConnection(self.host.address, port, timeout=2,
                                        context=UNVERIFIED)
            if get["scheme"] == "HTTPS" else
            http.client.HTTPConnection(self.host.address, port, timeout=2))
        return is_healthy(connection, get["path"])

    def _reap(self, code):
        self.container, self.is_ready = None, False
        self.due = time.monotonic() + 1
        if code == 0 and len(self.queue) > 1:
            self.queue.pop(0)
            self.due = 0
        elif self.is_stopping or self.spec["restartPolicy"] == "Never":
            self.phase = "Failed" if code else "Succeeded"
            self.kubelet.exits.append((self.name, code))
        else:
            self.kubelet.crashes.append((self.name, code))

    def step(self, is_deleted):
        """Returns whether the pod has ended."""
        if is_deleted and not self.is_stopping:
            self.is_stopping = True
            if self.container:
                self.container.send(signal.SIGTERM)
            elif self.phase != "Succeeded":
                self.phase = "Failed"
        if self.container and self.container.process.poll() is not None:
            self._reap(self.container.process.returncode)
        has_ended = self.phase in ("Failed", "Succeeded")
        if not has_ended and time.monotonic() > self.due:
            if not self.container:
                self._start()
            elif self.phase == "Running":
                self.is_ready = self.probe("readinessProbe")
                self.due = time.monotonic() + (2 if self.is_ready else 0.5)
        self._report()
        return has_ended

    def _report(self):
        if self.reported == (self.phase, self.is_ready):
            return
        self.reported = self.phase, self.is_ready
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self.kubelet.kube.call(
            "PATCH", f"{CORE}/pods/{self.name}/status", {"status": {
                "phase": self.phase, "podIP": self.host.address,
                "podIPs": [{"ip": self.host.address}],
                "conditions": [{"type": "Ready", "status": str(self.is_ready),
                                "lastTransitionTime": now}]}})

    def close(self):
        if self.container:
            self.container.kill()
        self.host.close()


class Kubelet:
    """Five hosts in three zones. It does not start the pods in self.held.

    `images` maps references to Images. self.crashes has the containers that
    ended by themselves and were restarted, and self.exits has all others.
    """

    def __init__(self, story, kube, images):
        self.story, self.kube, self.images = story, kube, images
        self.network = Network(story)
        self.pods, self.held, self.crashes, self.exits = {}, set(), [], []
        self.zones = {f"host{i}": zone for i, zone in enumerate("abcab")}
        self.lock, self.error = threading.Lock(), None
        room = {"cpu": "4", "memory": "16Gi", "pods": "50"}
        for name, zone in self.zones.items():
            kube.call("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {
                    ZONE: zone, "kubernetes.io/hostname": name}},
                "status": {"capacity": room, "allocatable": room}})
        self._stop = threading.Event()
        thread = threading.Thread(target=self._run)
        thread.start()
        story.addCleanup(thread.join)
        story.addCleanup(self._stop.set)

    def volume(self, claim):
        found = self.kube.call("GET", f"{CORE}/persistentvolumeclaims/{claim}")
        return self.story.dir / f"pv-{found['metadata']['uid']}"

    def _provision(self):
        for claim in self.kube.call(
                "GET", f"{CORE}/persistentvolumeclaims")["items"]:
            meta = claim["metadata"]
            path = self.story.dir / f"pv-{meta['uid']}"
            if path.exists():
                continue
            (path / "lost+found").mkdir(parents=True, mode=0o700)
            self.kube.call("POST", "/api/v1/persistentvolumes", {
                "metadata": {"name": path.name}, "spec": {
                    "capacity": claim["spec"]["resources"]["requests"],
                    "accessModes": claim["spec"]["accessModes"],
                    "hostPath": {"path": str(path)}, "claimRef": {
                        key: meta[key] for key in ("namespace", "name", "uid")}}})
        self._bind()

    def _bind(self):
        """Makes the controller look at the claims now, instead of in 15 s."""
        for claim in self.kube.call(
                "GET", f"{CORE}/persistentvolumeclaims")["items"]:
            meta = claim["metadata"]
            if "volumeName" not in claim["spec"]:
                self.kube.call(
                    "PATCH", f"{CORE}/persistentvolumeclaims/{meta['name']}",
                    {"spec": {"volumeName": f"pv-{meta['uid']}"}})

    def _publish_names(self):
        self.network.names = {
            "%s.%s.%s.svc.cluster.local" % (
                end["hostname"],
                item["metadata"]["labels"]["kubernetes.io/service-name"],
                NAMESPACE): end["addresses"][0]
            for item in self.kube.call("GET", SLICES)["items"]
            for end in item["endpoints"] or []
            if "hostname" in end and end["conditions"]["ready"]}

    def _step(self):
        listed = self.kube.call("GET", f"{CORE}/pods")["items"]
        uids = {pod["metadata"]["uid"] for pod in listed}
        for name, pod in list(self.pods.items()):
            if pod.object["metadata"]["uid"] not in uids:
                self.pods.pop(name).close()
        if not all("nodeName" in pod["spec"] for pod in listed):
            self._provision()
        for pod in listed:
            meta = pod["metadata"]
            name, is_deleted = meta["name"], "deletionTimestamp" in meta
            if "nodeName" not in pod["spec"]:
                continue
            if name not in self.pods and name not in self.held:
                self.pods[name] = Pod(self, pod)
            has_ended = name not in self.pods or self.pods[name].step(is_deleted)
            if has_ended and is_deleted:
                self.kube.call("DELETE", f"{CORE}/pods/{name}", {
                    "gracePeriodSeconds": 0,
                    "preconditions": {"uid": meta["uid"]}})
        self._publish_names()

    def _run(self):
        try:
            while not self._stop.wait(0.3):
                with self.lock:
                    self._step()
        except Exception:  # The test reports it.
            self.error = traceback.format_exc()
            traceback.print_exc()
            self._stop.wait()
        finally:
            for pod in self.pods.values():
                pod.close()

    def update_volumes(self):
        """What the kubelet does within a minute after a Secret has changed."""
        with self.lock:
            for pod in self.pods.values():
                pod.project()

    def lose_host(self, name):
        """Kills a pod and drops its packets, and then force-deletes it."""
        with self.lock:
            pod = self.pods.pop(name)
            pod.host.close()
            pod.container.kill()
            self.kube.call("DELETE", f"{CORE}/pods/{name}",
                           {"gracePeriodSeconds": 0})
