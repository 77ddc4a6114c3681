"""Authentication to OpenSearch and Elasticsearch, and the role that
`connection setup` prints."""

import base64
import hashlib
import json
import os
import re
import shutil
import subprocess

from harness import Proxy, Response, Sqlite, main, wait_until
from harness.search import SearchServer, installation
from harness.search_story import SearchStory
from mocks.aws import is_signed

PASSWORD = "an-Unusual-phrase-7"


def make_certificates(directory):
    """Writes ca.pem, and server.pem and client.pem with their keys."""
    def new(name, *more):
        subprocess.run(
            ["openssl", "req", "-x509", "-nodes", "-days", "2", "-newkey",
             "rsa:2048", "-subj", f"/CN={name}", "-keyout", f"{name}.key",
             "-out", f"{name}.pem", *more],
            cwd=directory, check=True, capture_output=True)
    new("ca", "-addext", "keyUsage=keyCertSign")
    for name in ("server", "client"):
        new(name, "-CA", "ca.pem", "-CAkey", "ca.key",
            "-addext", "basicConstraints=CA:FALSE",
            "-addext", "subjectAltName=IP:127.0.0.1")


class Secured(SearchStory):
    def setUp(self):
        super().setUp()
        self.db = Sqlite(self, "shop")
        self.db.sql("CREATE TABLE item (id integer PRIMARY KEY, name text);"
                    "INSERT INTO item VALUES (1, 'a'), (2, 'b')")
        self.cluster.secret("search", PASSWORD)

    def prepare_tls(self):
        server = SearchServer(self, self.KIND)
        self.config = server.home / "config"
        self.config.mkdir(parents=True)
        make_certificates(self.config)
        server.use_tls(self.config / "ca.pem", f"admin:{PASSWORD}")
        self.login = {"ca": str(self.config / "ca.pem"), "user": "synod",
                      "password": "secret://search"}
        return server

    def plan(self, **options):
        done = self.cluster.plan(self.define(self.db, "[item]", **options))
        return " ".join((done.stdout + done.stderr).split())

    def setup_script(self, **options):
        done = self.cluster.run("connection", "setup", "search", "-f", "-",
                                stdin=self.define(self.db, "[item]", **options))
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def use_every_privilege(self, **options):
        self.apply(self.db, "[item]", **options)
        self.wait_ids("1", "2")
        self.db.sql("DELETE FROM item WHERE id = 1")
        self.wait_ids("2")
        self.assert_verified()
        self.assertNotIn(PASSWORD, self.cluster.logs())


class OpenSearch(Secured):
    def make_server(self):
        plugin = installation("opensearch-security")
        server = self.prepare_tls()
        shutil.copytree(plugin, server.home / "plugins/opensearch-security")
        rules = self.config / "opensearch-security"
        shutil.copytree(plugin / "config", rules)
        # The plugin's sample configuration has the user admin:admin.
        server.admin = "admin:admin"
        prefix = "plugins.security."
        settings = {
            "ssl.http.enabled": "true",
            "allow_default_init_securityindex": "true",
            "restapi.roles_enabled": "all_access",
            **{f"ssl.{layer}.{name}_filepath": file
               for layer in ("http", "transport")
               for name, file in (("pemcert", "server.pem"),
                                  ("pemkey", "server.key"),
                                  ("pemtrustedcas", "ca.pem"))}}
        server.start({prefix + name: value for name, value in settings.items()})
        return server

    def test_the_setup_script_creates_a_sufficient_account(self):
        self.assertIn("set `ca` to", self.plan())
        self.assertIn("HTTP 401", self.plan(**self.login))

        done = subprocess.run(
            ["sh"], input=self.setup_script(**self.login), text=True,
            capture_output=True, check=False,
            env={"PATH": os.environ["PATH"], "ADMIN": self.server.admin,
                 "PASSWORD": PASSWORD})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("HTTP 403", self.plan(**self.login, index="other"))
        self.use_every_privilege(**self.login)

        role = "/_plugins/_security/api/roles/synod"
        actions = "/index_permissions/0/allowed_actions"
        self.server.call("PATCH", role, [{
            "op": "replace", "path": actions, "value": ["read", "manage"]}])
        self.db.sql("INSERT INTO item VALUES (3, 'c')")
        self.wait_status("security_exception")
        self.server.call("PATCH", role, [{
            "op": "replace", "path": actions, "value": ["crud", "manage"]}])
        self.wait_ids("2", "3")
        self.assertEqual(self.cluster.dead_letters(), [])


class Elasticsearch(Secured):
    """Its test distribution cannot store users or API keys, so the role goes
    into a file."""

    KIND = "elasticsearch"

    def make_server(self):
        server = self.prepare_tls()
        hashed = self.hash_password()
        (self.config / "users").write_text(f"admin:{hashed}\nsynod:{hashed}\n")
        (self.config / "users_roles").write_text("superuser:admin\nsynod:synod\n")
        (self.config / "roles.yml").write_text("")
        tls = "xpack.security.http.ssl."
        server.context.load_cert_chain(self.config / "client.pem",
                                       self.config / "client.key")
        server.start({
            "xpack.security.enabled": "true", tls + "enabled": "true",
            tls + "certificate": "server.pem", tls + "key": "server.key",
            tls + "certificate_authorities": "ca.pem",
            tls + "client_authentication": "required"})
        return server

    @staticmethod
    def hash_password():
        salt = os.urandom(32)
        key = hashlib.pbkdf2_hmac("sha512", PASSWORD.encode(), salt, 10000, 32)
        return "{PBKDF2}10000$" + "$".join(
            base64.b64encode(part).decode() for part in (salt, key))

    def test_the_printed_role_is_sufficient(self):
        login = {**self.login, "cert": str(self.config / "client.pem"),
                 "key": str(self.config / "client.key")}
        self.assertNotIn("HTTP", self.plan(**self.login))
        self.assertIn("HTTP 403", self.plan(**login))

        role = json.loads(re.search(r"-d '(\{.*?\})' &&",
                                    self.setup_script(**login), re.S)[1])
        (self.config / "roles.yml").write_text(f"synod: {json.dumps(role)}\n")
        wait_until(lambda: "HTTP 403" not in self.plan(**login), "the role")
        self.assertIn("lacks one of the privileges",
                      self.plan(**login, index="other"))
        self.use_every_privilege(**login)


class Gateway(Proxy):
    """Checks each request as a service does that cannot run here."""

    def handle(self, request):
        if not self.is_authorized(request):
            raise Response(403, {"message": "wrong credentials"})
        return super().handle(request)


class Headers(Secured):
    def test_requests_are_signed_for_aws(self):
        gateway = Gateway(self, self.server.port)
        gateway.is_authorized = lambda request: is_signed(
            request, {"AKID": PASSWORD}, "eu-west-1/es")
        self.cluster.secret("id", "AKID")
        self.cluster.secret("aws", PASSWORD)
        login = {"url": gateway.url, "access_key": "secret://id",
                 "secret_key": "secret://aws"}
        self.assertIn("wrong credentials", self.plan(**login, region="us-east-1"))
        self.index = self.prefix + "a%2Bitem"
        self.use_every_privilege(**login, region="eu-west-1",
                                 index=self.prefix + "a+{table}")

    def test_short_an_api_key_is_sent(self):
        gateway = Gateway(self, self.server.port)
        gateway.is_authorized = lambda request: (
            request.headers["Authorization"] == f"ApiKey {PASSWORD}")
        self.use_every_privilege(url=gateway.url, api_key="secret://search")


if __name__ == "__main__":
    main()
