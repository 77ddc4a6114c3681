"""Renders the Helm chart with many values. synodd must accept each environment."""

import json
import re
import subprocess

from harness.cluster import SYNODD
from harness.containers import TOOLS, isolate, run
from harness.kubelet import environment
from harness.kubernetes import CHART, Kubernetes
from harness.story import Story, main

VAULT = {"address": "https://vault.example.com:8200", "path": "secret/synod"}
# Values, and lines that `synodd --print-config` must then print.
ACCEPTED = [
    ({}, ["advertise: synod-1.synod-headless.db.svc.cluster.local:7400",
          "roles: required"]),
    ({"replicas": 9, "bootstrap": False, "listenHost": "[::]",
      "zone": {"source": "node", "spread": "DoNotSchedule"},
      "nodeLabels": {"rack": 12345678}, "encryption": {"existingSecret": "ring"},
      "secrets": {"existingSecrets": ["a", "b"]},
      "settings": {"raft": {"election": "1s"}, "http": {"tls": False},
                   "insecure": True, "outbound": {"allow": ["a:1", "b"]}},
      "extraEnv": [{"name": "SYNOD_CLUSTER", "value": "other"}]},
     ["join: true", "rack: 12345678", "election: 1s", "cluster: other",
      "tls: false"]),
    ({"persistence": {"size": "25Gi"}, "openshift": True,
      "readinessProbe": {"tcpSocket": {"port": "metrics"}},
      "service": {"type": "LoadBalancer", "publishNotReadyAddresses": False,
                  "loadBalancerSourceRanges": ["10.0.0.0/8"]}},
     ["log: 16384MiB", "state: 4096MiB"]),
    ({"tls": {"enabled": False}, "console": {"tls": {"enabled": False}},
      "ingress": {"enabled": True, "host": "synod.example.com"},
      "oidc": {"issuer": "https://id.example.com", "clientId": "synod",
               "existingSecret": "oidc", "caSecret": "ca",
               "roles": {"admin": ["cn=dba,ou=groups"]}}},
     ["proxied: true", "redirect_url: https://synod.example.com/auth/callback",
      "cn=dba,ou=groups"]),
    ({"tls": {"existingSecret": "nodes", "adminSecret": "helm",
              "cert": "$(POD_NAME).crt", "key": "$(POD_NAME).key"},
      "console": {"tls": {"existingSecret": "public"}}},
     ["cert: /etc/synod/tls/synod-1.crt", "roles: required",
      "cert: /etc/synod/console/tls.crt"]),
    ({"vault": {**VAULT, "role": "synod", "audience": "vault", "caSecret": "ca",
                "secrets": {"shop": "database/static-creds/shop#password"}}},
     ["role: synod", "static-creds/shop#password"]),
    ({"vault": {**VAULT, "auth": "approle", "existingSecret": "vault",
                "redirects": ["https://vault-1:8200"]}},
     ["https://vault-1:8200", "secret_id_file: /etc/synod/vault/secret-id"]),
    ({"vault": {**VAULT, "auth": "token", "existingSecret": "vault"},
      "console": {"enabled": False}, "diagnosticMode": True},
     ["token_file: /etc/synod/vault/token"]),
]
# Values, and a part of the error.
REJECTED = [
    ({"replicas": 0}, "replicas"), ({"replicas": 10}, "replicas"),
    ({"replicaCount": 5}, "replicaCount"),
    ({"zone": {"source": "host"}}, "source"),
    ({"tls": {"enabled": False}}, "console.tls.enabled=false"),
    ({"tls": {"existingSecret": "a", "certManager": {"enabled": True}}},
     "choose one"),
    ({"tls": {"existingSecret": "a", "cert": "$(POD_NAME).crt"}},
     "set tls.adminSecret"),
    ({"ingress": {"enabled": True}}, "set ingress.host"),
    ({"oidc": {"issuer": "https://id.example.com"}}, "set oidc.clientId"),
    ({"ingress": {"enabled": True, "host": "a.example.com"}}, "HTTPS backend"),
    ({"oidc": {"clientId": 123456789012345678}}, "clientId"),
    ({"fullnameOverride": "2024-cdc"}, "start with a letter"),
    ({"nodeLabels": {"example.com/rack": "a"}}, "example.com/rack"),
    ({"vault": VAULT}, "set vault.role"),
]


class Rendering(Story):
    def check_accepted(self, kube, values, lines):
        done = kube.helm("template", "synod", CHART, values=values)
        self.assertEqual(done.returncode, 0, done.stderr)
        # A violation of the Pod Security Standard is a warning here.
        items = json.loads(kube.kubectl(
            "apply", "--dry-run=server", "--validate=strict",
            "--warnings-as-errors", "-f", "-", "-o", "json",
            stdin=done.stdout))["items"]
        spec = next(i for i in items if i["kind"] == "StatefulSet")[
            "spec"]["template"]["spec"]["containers"][0]
        self.assertEqual(
            {i["metadata"]["name"]: i["spec"].get("publishNotReadyAddresses", False)
             for i in items if i["kind"] == "Service"},
            {"synod-headless": True,
             "synod": values.get("service", {}).get("publishNotReadyAddresses", True)})
        env, _ = environment({"metadata": {"name": "synod-1", "labels": {}}}, spec)
        printed = subprocess.run([SYNODD, "--print-config"], env=env, text=True,
                                 capture_output=True, check=False)
        self.assertEqual((printed.returncode, printed.stderr), (0, ""))
        for line in lines:
            self.assertIn(line, printed.stdout.replace('"', ""))
        mounted = tuple(m["mountPath"] + "/" for m in spec["volumeMounts"])
        for value in env.values():
            if value.startswith("/"):
                self.assertTrue(f"{value}/".startswith(mounted), value)

    def check_long_names(self, kube):
        names = []
        for release in ("payments-platform-change-data-capture-production-eu1",
                        "payments-platform-change-data-capture-production-eu2"):
            text = kube.helm("template", release, CHART).stdout
            kube.kubectl("apply", "--dry-run=server", "-f", "-", stdin=text)
            names.append(set(re.findall(r"^  name: (.*)", text, re.M)))
        self.assertFalse(names[0] & names[1])

    def check_policy(self, kube):
        def open_ports(**values):
            text = kube.helm("template", "synod", CHART, "-s",
                             "templates/networkpolicy.yaml", values=values).stdout
            spec = json.loads(kube.kubectl(
                "create", "--dry-run=server", "-f", "-", "-o", "json", stdin=text))["spec"]
            return spec["policyTypes"], [port["port"] for rule in spec["ingress"]
                                         for port in rule["ports"] if "from" not in rule]
        self.assertEqual(open_ports(), (["Ingress"], [7410, 7420, 7430]))
        self.assertEqual(open_ports(
            tls={"enabled": False}, console={"enabled": False},
            settings={"hooks": {"listen": "0.0.0.0:7440"}},
            service={"extraPorts": [{"name": "a", "port": 80, "targetPort": 8080}]},
            networkPolicy={"metrics": [{"podSelector": {}}],
                           "egress": [{"ports": [{"port": 5432}]}]}),
            (["Ingress", "Egress"], [7440, 8080]))

    def check_bootstrap_warning(self, kube):
        for bootstrap in True, False:
            done = kube.helm("install", "--dry-run", "synod", CHART,
                             values={"bootstrap": bootstrap})
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertEqual("--set bootstrap=false" in done.stdout, bootstrap)

    def check_upgrades(self, kube):
        def upgrade():
            done = kube.helm("upgrade", "--install", "--no-hooks", "synod", CHART)
            self.assertEqual(done.returncode, 0, done.stderr)
            text = kube.helm("get", "manifest", "synod").stdout
            return re.findall("NetworkPolicy|ADMIN_ROLES|tls.crt: .*", text)
        policy, _, node_cert, roles = installed = upgrade()
        self.assertEqual((policy, roles), ("NetworkPolicy", "ADMIN_ROLES"))
        self.assertEqual(upgrade(), installed)
        # This leaves what chart 0.3.0 installed.
        kube.kubectl("delete", "networkpolicy/synod", "secret/synod-admin")
        self.assertEqual(upgrade(), [node_cert])

    def test_values(self):
        kube = Kubernetes(self)
        run(TOOLS / "helm", "lint", "--strict", CHART, env=kube.env)
        for values, lines in ACCEPTED:
            self.check_accepted(kube, values, lines)
        for values, error in REJECTED:
            done = kube.helm("template", "synod", CHART, values=values)
            self.assertNotEqual(done.returncode, 0, values)
            self.assertIn(error, done.stderr)
        self.check_long_names(kube)
        text = kube.helm("template", "synod", CHART, values={
            "image": {"tag": 20260131}, "openshift": True}).stdout
        self.assertIn('"synod:20260131"', text)
        self.assertNotIn("10001", text.split("kind: StatefulSet")[1])
        self.check_policy(kube)
        self.check_bootstrap_warning(kube)
        self.check_upgrades(kube)


if __name__ == "__main__":
    isolate()
    main()
