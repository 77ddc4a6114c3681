"""A real Kubernetes control plane on the test's private network.

etcd, the API server, the controllers, the scheduler, helm and kubectl are the
real programs. kubelet.py plays the hosts, the volumes and the cluster's DNS.
"""

import http.client
import json
import select
import ssl
import subprocess
import threading

from .containers import GATEWAY, TOOLS, run
from .story import DEADLINE_S, SOURCE, wait_until

CHART = SOURCE / "node/package/helm/synod"
NAMESPACE = "db"
CORE = f"/api/v1/namespaces/{NAMESPACE}"
CONTROLLERS = ("statefulset,job,garbagecollector,endpointslice,disruption,"
               "serviceaccount,root-ca-cert-publisher,persistentvolume-binder,"
               "pvc-protection")


class Kubernetes:
    """The namespace enforces the restricted Pod Security Standard."""

    def __init__(self, story):
        self.story, self.port = story, story.port()
        self._local = threading.local()
        self.home = story.dir / "kubernetes"
        self.home.mkdir()
        self.env = {"KUBECONFIG": str(self.home / "config"),
                    "HOME": str(self.home)}
        self._write_files()
        self._start_api_server()
        common = [f"--kubeconfig={self.env['KUBECONFIG']}", "--secure-port=0",
                  "--leader-elect=false"]
        self._spawn("kube-scheduler", *common)
        self._spawn("kube-controller-manager", *common, "--root-ca-file=crt",
                    f"--controllers={CONTROLLERS}")
        self.call("POST", "/api/v1/namespaces", {"metadata": {
            "name": NAMESPACE,
            "labels": {f"pod-security.kubernetes.io/{mode}": "restricted"
                       for mode in ("enforce", "warn")}}})
        story.reporters.append(lambda: self.kubectl("get", "pods,jobs,events"))

    def _spawn(self, name, *flags):
        process = self.story.spawn(name, [TOOLS / name, *flags], cwd=self.home,
                                   env={"GOGC": "400"})
        self.story.addCleanup(process.kill)

    def _write_files(self):
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
            "ec_paramgen_curve:P-256", "-nodes", "-keyout", "key", "-out",
            "crt", "-subj", "/CN=kubernetes", "-addext",
            f"subjectAltName=IP:{GATEWAY}", cwd=self.home)
        (self.home / "tokens").write_text("test,test,test,system:masters\n")
        (self.home / "config").touch(mode=0o600)
        (self.home / "config").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://{GATEWAY}:{self.port}",
                "certificate-authority": "crt"}}],
            "users": [{"name": "test", "user": {"token": "test"}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "test", "namespace": NAMESPACE}}]}))

    def _start_api_server(self):
        client, peer = (f"http://127.0.0.1:{self.story.port()}" for _ in "12")
        self._spawn("etcd", "--unsafe-no-fsync", "--listen-peer-urls", peer,
                    "--listen-client-urls", client, "--advertise-client-urls",
                    client, "--election-timeout=500")
        self._spawn(
            "kube-apiserver", f"--etcd-servers={client}",
            f"--bind-address={GATEWAY}", f"--advertise-address={GATEWAY}",
            f"--secure-port={self.port}", "--tls-cert-file=crt",
            "--tls-private-key-file=key", "--token-auth-file=tokens",
            "--authorization-mode=RBAC", "--service-account-key-file=crt",
            "--service-account-signing-key-file=key",
            "--service-account-issuer=https://kubernetes.default.svc",
            "--service-cluster-ip-range=10.78.0.0/24",
            "--disable-admission-plugins=TaintNodesByCondition",
            "--feature-gates=PodTopologyLabelsAdmission=true",
            "--enable-priority-and-fairness=false")
        wait_until(lambda: self.call("GET", "/readyz"), "the API server")

    def call(self, method, path, body=None):
        """Returns the response, or None if the object is gone."""
        if not hasattr(self._local, "connection"):
            self._local.connection = http.client.HTTPSConnection(
                GATEWAY, self.port, timeout=DEADLINE_S,
                context=ssl.create_default_context(cafile=self.home / "crt"))
        connection = self._local.connection
        if connection.sock and select.select([connection.sock], [], [], 0)[0]:
            connection.close()  # The server has ended it while it was idle.
        kind = "merge-patch+json" if method == "PATCH" else "json"
        try:
            connection.request(method, path, body and json.dumps(body), {
                "Authorization": "Bearer test",
                "Content-Type": f"application/{kind}"})
            response = connection.getresponse()
            text = response.read().decode()
        except OSError as error:
            connection.close()
            raise AssertionError(f"{path}: {error}") from error
        if response.status in (404, 409):
            return None
        assert response.status < 300, f"{method} {path}: {text}"
        return json.loads(text) if text.startswith("{") else text

    def kubectl(self, *args, stdin=""):
        return run(TOOLS / "kubectl", *args, env=self.env, input=stdin)

    def delete(self, *selection):
        """Waits by UID, because a StatefulSet reuses a name at once."""
        def uids():
            return set(self.kubectl("get", *selection, "--ignore-not-found", "--no-headers",
                                    "-o", "custom-columns=:metadata.uid").split())

        deleted = uids()
        self.kubectl("delete", *selection, "--wait=false")
        wait_until(lambda: not deleted & uids(), f"the deletion of {selection}")

    def secret(self, name, files):
        """Creates or replaces a Secret."""
        body = {"metadata": {"name": name}, "stringData": files}
        if not self.call("POST", f"{CORE}/secrets", body):
            self.call("PUT", f"{CORE}/secrets/{name}", body)

    def define(self, group, *kinds):
        """Creates custom resource definitions that accept any content."""
        for kind in kinds:
            plural = f"{kind.lower()}s"
            self.call(
                "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                {"metadata": {"name": f"{plural}.{group}"}, "spec": {
                    "group": group, "scope": "Namespaced",
                    "names": {"kind": kind, "plural": plural},
                    "versions": [{
                        "name": "v1", "served": True, "storage": True,
                        "schema": {"openAPIV3Schema": {
                            "type": "object",
                            "x-kubernetes-preserve-unknown-fields": True}}}]}})
            self.kubectl("wait", "--for=condition=Established",
                         f"crd/{plural}.{group}")

    def helm(self, *args, values=None):
        """Returns the CompletedProcess."""
        extra = [] if values is None else ["-f", "-"]
        return subprocess.run(
            [TOOLS / "helm", *args, *extra], env=self.env, text=True,
            input=json.dumps(values), capture_output=True, check=False)
