"""Single sign-on with a real Keycloak and a private CA, behind a load balancer
that sends each request to another node."""

import html
import os
import re
import shutil
import subprocess

from harness import Cluster, Story, main, wait_until
from harness.story import SOURCE
from harness.web import (PROXIED_PAGE, Balancer, Client, make_certificate,
                         page_url, session_of)

KEYCLOAK = SOURCE / "build/keycloak"
PLAYWRIGHT = SOURCE / "build/playwright/node_modules"


def mapper(kind, **config):
    return {"name": kind, "protocol": "openid-connect", "protocolMapper": kind,
            "config": {"access.token.claim": "true", **config}}


def user(name, *groups, **more):
    return {"username": name, "enabled": True, "groups": groups,
            "email": f"{name}@example.com", "firstName": name, "lastName": "X",
            "credentials": [{"type": "password", "value": "pw"}], **more}


def realm(console):
    """The set-up that docs/operations/sso.md describes."""
    groups = mapper("oidc-group-membership-mapper", **{
        "claim.name": "groups", "full.path": "false", "id.token.claim": "true"})
    audience = mapper("oidc-audience-mapper",
                      **{"included.client.audience": "synod"})
    return {
        "realm": "acme", "enabled": True,
        "passwordPolicy": "hashAlgorithm(pbkdf2-sha256) and hashIterations(1)",
        "groups": [{"name": name} for name in ("dba", "staff", "sales")],
        "roles": {"realm": [{"name": "oncall"}]},
        "users": [user("alice", "dba", "staff"), user("vera", "staff"),
                  user("sam", "sales"),
                  {"username": "service-account-robot", "enabled": True,
                   "serviceAccountClientId": "robot", "groups": ["dba"],
                   "realmRoles": ["oncall"]}],
        "clients": [
            {"clientId": "synod", "secret": "hush",
             "redirectUris": [f"{console}/auth/callback"],
             "attributes": {"pkce.code.challenge.method": "S256"},
             "protocolMappers": [groups]},
            {"clientId": "robot", "secret": "beep",
             "serviceAccountsEnabled": True,
             "protocolMappers": [groups, audience]},
            {"clientId": "other", "secret": "beep",
             "serviceAccountsEnabled": True}]}


class Keycloak(Story):
    def setUp(self):
        if not (KEYCLOAK / "complete").exists():
            self.skipTest("Keycloak is not installed")
        super().setUp()
        certificate = make_certificate(self.dir)
        self.ca = certificate[0]
        self.client = Client(self.ca)
        self.balancer = Balancer(self, certificate)
        self.url = self.balancer.url
        self.start_keycloak(certificate)
        self.cluster = Cluster(self, 3, PROXIED_PAGE, env={
            "SYNOD_OIDC_ISSUER": self.issuer, "SYNOD_OIDC_CA": str(self.ca),
            "SYNOD_OIDC_CLIENT_ID": "synod", "SYNOD_OIDC_CLIENT_SECRET": "hush",
            "SYNOD_OIDC_ROLES_ADMIN": "dba", "SYNOD_OIDC_ROLES_VIEWER": "staff",
            "SYNOD_OIDC_ROLES_OPERATOR": "oncall"})
        self.find_nodes()
        wait_until(lambda: not self.cluster.run(
            "token", "create", "first").returncode, "the feature version")

    def find_nodes(self):
        self.balancer.nodes = [page_url(self.cluster, name)
                               for name in self.cluster.names]

    def start_keycloak(self, certificate):
        port = self.port()
        # To a browser, localhost is another site than the console's 127.0.0.1.
        self.base = f"https://localhost:{port}"
        self.issuer = f"{self.base}/realms/acme"
        self.spawn("keycloak", [
            KEYCLOAK / "bin/kc", "start", "--optimized", "--cache=local",
            "--http-host=127.0.0.1", f"--https-port={port}",
            f"--hostname={self.base}",
            f"--https-certificate-file={certificate[0]}",
            f"--https-certificate-key-file={certificate[1]}"], env={
                **os.environ, "KC_BOOTSTRAP_ADMIN_USERNAME": "admin",
                "KC_BOOTSTRAP_ADMIN_PASSWORD": "pw",
                "KC_DB_URL": "jdbc:h2:mem:k;DB_CLOSE_DELAY=-1;NON_KEYWORDS=VALUE"})
        wait_until(lambda: "Listening on" in (self.dir / "keycloak.log")
                   .read_text(), "Keycloak", timeout=600)
        self.administer("", realm(self.url))

    def grant(self, realm_name, **form):
        return self.client.ask(
            f"{self.base}/realms/{realm_name}/protocol/openid-connect/token",
            form=form).json()["access_token"]

    def administer(self, path, body):
        token = self.grant("master", grant_type="password", username="admin",
                           password="pw", client_id="admin-cli")
        done = self.client.ask(f"{self.base}/admin/realms{path}", token, body=body)
        self.assertEqual(done.status, 201, done.text)

    def jwt(self, client_id):
        return self.grant("acme", grant_type="client_credentials",
                          client_id=client_id, client_secret="beep")

    def sign_in(self, name):
        browser = Client(self.ca)
        login = browser.ask(f"{self.url}/auth/login")
        self.assertRegex(login.headers["Set-Cookie"],
                         "^__Host-.*HttpOnly; SameSite=Lax; Secure")
        form = browser.ask(login.headers["Location"]).text
        action = html.unescape(re.search('action="(.*?)"', form)[1])
        back = browser.ask(action, form={"username": name, "password": "pw"})
        return browser.ask(back.headers["Location"])

    def on_all_nodes(self, token):
        return {self.client.who(self.url, token) for _ in self.balancer.nodes}

    def check_sessions(self):
        alice = session_of(self.sign_in("alice"))
        self.assertEqual(self.on_all_nodes(alice), {("alice", "admin")})
        vera = session_of(self.sign_in("vera"))
        self.assertEqual(self.on_all_nodes(vera), {("vera", "viewer")})
        refused = self.sign_in("sam")
        self.assertEqual(refused.status, 403)
        self.assertIn("sam has no role", refused.text)

        change = f"{self.url}/api/v1/nodes/n1/undrain"
        self.assertEqual(self.client.ask(change, alice, body={}).status, 200)
        self.assertEqual(self.client.ask(change, vera, body={}).status, 403)
        self.assertEqual(self.client.ask(
            f"{self.url}/auth/logout", alice, "POST").status, 200)
        self.wait_equal(lambda: self.on_all_nodes(alice), {401})
        self.wait_audited(
            ("alice", "token sign_in", "done"), ("alice", "undrain", "done"),
            ("vera", "node undrain", "denied: needs operator"),
            ("sam", "token sign_in", "denied: needs viewer"),
            ("alice", "token sign_out", "done"))

    def wait_audited(self, *expected):
        self.wait_equal(lambda: set(expected) - {
            (r["who"], r["request"], r["outcome"]) for r in
            self.cluster.ctl("audit", "list", "-n", "200")["result"]}, set())

    def check_programs(self):
        robot = {("service-account-robot", "admin")}
        old = self.jwt("robot")
        self.assertEqual(self.on_all_nodes(old), robot)
        self.assertEqual(self.on_all_nodes(self.jwt("other")), {401})
        self.client.ask(f"{self.url}/api/v1/nodes/n1/undrain", old, body={})
        self.wait_audited(("service-account-robot", "undrain", "done"))

        self.administer("/acme/components", {
            "name": "next", "providerId": "rsa-generated",
            "providerType": "org.keycloak.keys.KeyProvider",
            "config": {"priority": ["1000"]}})
        new = self.jwt("robot")
        self.assertNotEqual(new.split(".")[0], old.split(".")[0])
        self.assertEqual(self.on_all_nodes(new), robot)
        self.assertEqual(self.on_all_nodes(old), robot)

    def check_browser(self):
        if not (PLAYWRIGHT.exists() and shutil.which("chromium")):
            self.skipTest("Chromium or playwright-core is not installed")
        done = subprocess.run(
            ["node", SOURCE / "tests/page/signin.mjs", self.url], text=True,
            env={**os.environ, "NODE_PATH": PLAYWRIGHT}, capture_output=True,
            check=False, timeout=600)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def check_nested_claim(self):
        vera = session_of(self.sign_in("vera"))
        self.cluster.env["SYNOD_OIDC_GROUPS_CLAIM"] = "realm_access.roles"
        for name in self.cluster.names:
            self.cluster.restart(name)
        self.find_nodes()
        self.assertEqual(self.on_all_nodes(self.jwt("robot")),
                         {("service-account-robot", "operator")})
        self.assertEqual(self.on_all_nodes(vera), {("vera", "viewer")})

    def test_people_and_programs_sign_on(self):
        """One case, because Keycloak takes long to start."""
        for check in (self.check_sessions, self.check_programs,
                      self.check_browser, self.check_nested_claim):
            with self.subTest(check.__name__):
                check()


if __name__ == "__main__":
    main()
