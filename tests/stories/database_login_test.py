"""URLs, client certificates and expiring tokens against real SQL servers."""

import ctypes
import json
import os
import socket
import ssl
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, Mariadb, Postgres, Sqlite, Story, main, wait_until
from harness.story import DEADLINE_S
from harness.systems import Mysql
from harness.web import PAGE, Client, page_url
from vault import make_certificate

PASSWORD = "hush/Zq81?#@:&x"
TABLES = "CREATE TABLE item (id int PRIMARY KEY); CREATE TABLE beat (session int PRIMARY KEY)"


class Login(Story):
    """Replicates shop.item and a SQLite file in both directions."""

    def setUp(self):
        super().setUp()
        self.ca, self.server_key = make_certificate(self, "server")
        self.cert, self.key = make_certificate(self, "synod")
        self.copy = Sqlite(self, "copy")
        self.copy.sql("CREATE TABLE item (id INT NOT NULL PRIMARY KEY)")
        command = {"run": ["cat", f"{self.dir}/{{name}}"]}
        self.cluster = Cluster(self, 1, f"{PAGE}secret_command: {json.dumps(command)}")
        self.n_rows = 0

    def start_postgres(self, method):
        server = Postgres(self)
        data = server.home / "data"
        for path in (self.ca, self.server_key, self.cert):
            (data / path.name).touch(0o600)
            (data / path.name).write_bytes(path.read_bytes())
            os.chown(data / path.name, data.stat().st_uid, -1)
        (data / "pg_hba.conf").write_text(
            "host all postgres 127.0.0.1/32 trust\n"
            f"hostssl all synod 127.0.0.1/32 {method} clientcert=verify-full\n")
        (data / "postgresql.auto.conf").write_text("ssl = on\nssl_ca_file = 'synod.crt'\n")
        server.admin.sql(f"CREATE ROLE synod SUPERUSER LOGIN PASSWORD '{PASSWORD}'; "
                         "SELECT pg_reload_conf()")
        self.wait_equal(lambda: server.admin.value("SHOW ssl"), "on")
        self.use(server)

    def use(self, server):
        self.shop = server.database("shop")
        self.shop.sql(TABLES)
        self.url = f"{server.TYPE}://synod@127.0.0.1:{server.port}/shop"

    def issue(self, token):
        (self.dir / "next").write_text(token)
        (self.dir / "next").rename(self.dir / "token")

    def definition(self, **options):
        shop = json.dumps({"url": self.url, "password": "secret://token", **options}, default=str)
        return (f"synod: 1\nconnections:\n  shop: {shop}\n"
                f"  copy: {{ url: 'sqlite://{self.copy.path}' }}\n"
                "syncs:\n  items: { between: [shop, copy], tables: [item], lossy: allow }\n")

    def assert_refused(self, advice, **options):
        done = self.cluster.plan(self.definition(**options))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(advice, " ".join((done.stdout + done.stderr).split()))

    def replicate(self):
        for side in (self.shop, self.copy):
            self.n_rows += 1
            side.sql(f"INSERT INTO item VALUES ({self.n_rows})")
        for side in (self.shop, self.copy):
            self.wait_equal(lambda: int(side.value("SELECT count(*) FROM item")), self.n_rows)

    def check_certificate_errors(self):
        other, other_key = make_certificate(self, "other")
        encrypted = self.dir / "encrypted.key"
        subprocess.run(["openssl", "pkey", "-in", self.key, "-aes128", "-passout", "pass:abcd",
                        "-out", encrypted], check=True)
        self.assert_refused("client certificate")
        self.assert_refused("client certificate", cert=other, key=other_key)
        self.assert_refused("option key must", cert=self.cert, key=other_key)
        self.assert_refused("No such file", cert=self.dir / "missing")
        self.assert_refused("no unencrypted private key", cert=self.cert)
        self.assert_refused("no unencrypted private key", cert=self.cert, key=encrypted)
        self.assert_refused("requires a client certificate", key=self.key)
        self.assert_refused("requires TLS", cert=self.cert, tls="disable")

    def check_rotation(self, session_id, kill, streams, expire):
        """A running task opens a session after the token that it started with has expired."""
        self.cluster.apply(self.definition(
            cert=self.cert, key=self.key, ca=self.ca, tls="verify-full", heartbeat_interval="1s",
            heartbeat_query=f"UPDATE {self.beat} SET session = {session_id}"))
        self.shop.sql("INSERT INTO beat VALUES (0)")
        self.replicate()
        old = wait_until(lambda: self.shop.value("SELECT * FROM beat WHERE session > 0"), "a beat")
        stream, = self.shop.sql(streams)
        expire()
        self.shop.sql(kill.format(old))
        wait_until(lambda: self.shop.value("SELECT * FROM beat") != old, "a new session")
        self.replicate()
        self.assertEqual(self.shop.sql(streams), [stream])
        self.shop.sql(kill.format(*stream))
        self.replicate()
        self.assertNotIn("hush", self.cluster.logs())

    def test_short_postgres_with_a_certificate_and_long_tokens(self):
        def renew(token):
            self.shop.sql(f"ALTER ROLE synod PASSWORD '{token}' VALID UNTIL 'infinity'")
            self.issue(token)

        def expire():
            self.shop.sql("ALTER ROLE synod VALID UNTIL 'now'")
            self.assertIn("rejected", str(self.cluster.run("connection", "test", "shop")))
            self.replicate()
            renew("hush".ljust(16384, "b"))

        self.start_postgres("password")
        renew("hush".ljust(6900, "a"))
        self.check_certificate_errors()
        self.assert_refused("needs TLS and a SCRAM password", cert=self.cert, key=self.key,
                            channel_binding="require")
        self.beat = "public.beat"
        self.check_rotation("pg_backend_pid()", "SELECT pg_terminate_backend({})",
                            "SELECT pid FROM pg_stat_replication", expire)

    def check_mysql(self, product):
        def renew(token):
            self.shop.sql(f"ALTER USER synod IDENTIFIED BY '{token}'")
            self.issue(token)

        self.use(product(self, ssl_cert=self.ca, ssl_key=self.server_key, ssl_ca=self.cert))
        self.shop.sql("CREATE USER synod REQUIRE X509; GRANT ALL ON *.* TO synod")
        renew("hush-a")
        self.check_certificate_errors()
        self.beat = "beat"
        self.check_rotation(
            "CONNECTION_ID()", "KILL {}",
            "SELECT max(id) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'",
            lambda: renew("hush-b"))

    def test_mariadb_with_a_certificate_and_tokens(self):
        self.check_mysql(Mariadb)

    def test_mysql_with_a_certificate_and_tokens(self):
        self.check_mysql(Mysql)

    def test_mysql_verify_ca_ignores_the_host_name(self):
        self.use(Mariadb(self, ssl_cert=self.ca, ssl_key=self.server_key))
        self.shop.sql("CREATE USER synod IDENTIFIED BY 'hush'; GRANT ALL ON *.* TO synod")
        self.issue("hush")
        self.assert_refused("requires the option ca", tls="verify-ca")
        self.assert_refused("CA that signed", tls="verify-ca", ca=self.cert)
        if ctypes.CDLL("libmariadb.so.3").mysql_get_client_version() < 30400:
            self.url = self.url.replace("127.0.0.1", "127.1")  # The certificate lacks this name.
            self.assert_refused("must match a name", tls="verify-full", ca=self.ca)
        self.cluster.apply(self.definition(tls="verify-ca", ca=self.ca))
        self.replicate()

    def test_config_new_stores_the_password_of_a_url(self):
        self.start_postgres("scram-sha-256")
        self.key.write_text(self.key.read_text() + self.cert.read_text())
        url = (self.url.replace("@", f":{PASSWORD}@") + "?sslmode=require&channel_binding=require"
               f"&sslcert={self.key}&connect_timeout=5")
        copy = f"sqlite://{self.copy.path}"
        token = self.cluster.run("page", "token", "-o", "name").stdout.split("token=")[1].strip()
        listed = Client().ask(page_url(self.cluster, "n1") + "/api/v1/config/new", token,
                              body={"from": url, "to": copy})
        self.assertEqual(listed.status, 200, listed.text)
        done = self.cluster.run("config", "new", "--from", url, "--to", copy, "--both-ways", "item")
        self.assertIn("ignored URL parameters of 'source': connect_timeout", done.stderr)
        self.cluster.apply(done.stdout)
        self.replicate()
        self.assertEqual([s["name"] for s in self.cluster.ctl("secret", "list")["result"]],
                         ["source.url-password"])
        shown = listed.text + done.stdout + done.stderr
        new = ("config", "new", "--to", "target", "--from")
        for command in ((*new, url.replace("Zq81", "wrong")), (*new, "x" + url), (*new, url + "&sslcrl=a"),
                        (*new, "a", "--set", url), (*new, "source", url),
                        ("config", "export"), ("config", "history"), ("audit", "list")):
            done = self.cluster.run(*command)
            self.assertEqual(done.returncode == 0, "new" not in command, done.stderr)
            shown += done.stdout + done.stderr
        self.cluster.ctl("connection", "test", "source")  # Its secret was not replaced.
        self.assertNotIn("hush", shown + self.cluster.logs())

    def ask_for_cleartext(self, listener):
        """Logs a client in as RDS does for IAM, and returns what it sent as its password."""
        def send(peer, number, body):
            peer.sendall(struct.pack("<I", number << 24 | len(body)) + body)

        def receive(read):
            return read(int.from_bytes(read(4)[:3], "little"))

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ca, self.server_key)
        plain = listener.accept()[0]
        send(plain, 0, b"\x0a8.0.40\0" + struct.pack("<I8sxHBHHB10x12sx", 1, b"s" * 8, 0xffdf, 45, 2,
                                                    0x3f, 21, b"s" * 12) + b"mysql_native_password\0")
        receive(lambda n: plain.recv(n, socket.MSG_WAITALL))
        with context.wrap_socket(plain, server_side=True) as peer, peer.makefile("rb") as stream:
            receive(stream.read)
            send(peer, 3, b"\xfemysql_clear_password\0")
            password = receive(stream.read)
            if password:
                send(peer, 5, b"\xff\x15\x04#28000Access denied")
            return password.rstrip(b"\0").decode()

    def test_mysql_cleartext_login_requires_tls(self):
        token = "t" * 6900
        self.issue(token)
        for options, advice, sent in (({}, "in clear text, so set tls: verify-full", ""),
                                      ({"tls": "verify-full", "ca": self.ca}, "rejected", token)):
            port = self.port()
            self.url = f"mysql://synod@127.0.0.1:{port}/shop"
            with socket.create_server(("127.0.0.1", port)) as listener, ThreadPoolExecutor() as pool:
                listener.settimeout(DEADLINE_S)
                login = pool.submit(self.ask_for_cleartext, listener)
                self.assert_refused(advice, **options)
                self.assertEqual(login.result(), sent)


if __name__ == "__main__":
    main()
