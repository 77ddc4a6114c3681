"""SCRAM, OAuth and client certificates against a real broker, as target and as
source, and the consumer group that shows a source's lag."""

import base64
import json
import subprocess
import time

from harness import Cluster, MockApi, Response, Sqlite, main, route, wait_until
from harness.kafka import HOME, Broker, KafkaStory
from harness.story import DEADLINE_S

SECURITY = "org.apache.kafka.common.security"
PASSWORD = "sésame, =open"
TOKEN_LIFE_S = 4
PARTITIONS = 2


def encode(value):
    return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")


def make_token(life_s):
    """Without further settings, the broker checks only the claims."""
    claims = {"sub": "synod", "scope": "kafka", "exp": time.time() + life_s}
    return f"{encode({'alg': 'none'})}.{encode(claims)}."


class TokenEndpoint(MockApi):
    issued = 0
    is_down = False

    @route("POST", "/token")
    def token(self, request):
        if self.is_down:
            return Response(503, {"error": "maintenance"})
        login = base64.b64decode(request.headers["Authorization"].split()[1])
        if login.decode() != f"synod:{PASSWORD}":
            return Response(401, {"error": "invalid_client"})
        assert request.form == {"grant_type": "client_credentials",
                                "scope": "kafka read&write"}
        self.issued += 1
        return Response(200, {"access_token": make_token(TOKEN_LIFE_S),
                              "expires_in": TOKEN_LIFE_S})


class Login(KafkaStory):
    @classmethod
    def start_broker(cls):
        cls.ca = cls.shared.dir / "ca.pem"
        key, both = cls.shared.dir / "key.pem", cls.shared.dir / "both.pem"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
             "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=broker",
             "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key,
             "-out", cls.ca], check=True, capture_output=True)
        cls.cert = both
        both.write_text(key.read_text() + cls.ca.read_text())
        scram = f"{SECURITY}.scram.ScramLoginModule required;"
        listeners = {"SECURE": "SASL_SSL", "MUTUAL": "SSL"}
        return Broker(cls.shared, listeners=listeners, properties={
            "listener.name.mutual.ssl.client.auth": "required",
            "ssl.truststore.type": "PEM", "ssl.truststore.location": cls.ca,
            "authorizer.class.name":
                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": both,
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
            "connections.max.reauth.ms": 3600000,
            "listener.name.secure.scram-sha-256.sasl.jaas.config": scram,
            "listener.name.secure.scram-sha-512.sasl.jaas.config": scram,
            "listener.name.secure.oauthbearer.sasl.jaas.config":
                f"{SECURITY}.oauthbearer.OAuthBearerLoginModule required "
                'unsecuredLoginStringClaim_sub="broker" '
                'unsecuredValidatorRequiredScope="kafka";'})

    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self)
        self.cluster.secret("right", PASSWORD)
        self.cluster.secret("wrong", "barley")
        self.source, self.copy = Sqlite(self, "source"), Sqlite(self, "copy")
        for database in self.source, self.copy:
            database.sql("CREATE TABLE item (id INTEGER PRIMARY KEY, name TEXT)")

    def definition(self, **options):
        """From one database through a topic to the other."""
        secure = {"brokers": self.broker.listeners["SECURE"],
                  "tls": "verify-full", "ca": str(self.ca), **options}
        return f"""
synod: 1
connections:
  source: {self.source.connection()}
  copy: {self.copy.connection()}
  producer: {self.broker.connection(**secure, topic="item")}
  consumer: {self.broker.connection(**secure)}
syncs:
  produce: {{ from: source, to: producer, tables: [item] }}
  consume: {{ from: consumer, to: copy, tables: [item] }}
"""

    def start(self, **options):
        self.broker.create_topic("item", partitions=PARTITIONS)
        self.cluster.apply(self.definition(**options))
        self.replicate()

    def replicate(self):
        self.source.sql("INSERT INTO item (name) VALUES ('a'), ('b'), ('c')")
        query = "SELECT * FROM item ORDER BY id"
        self.wait_equal(lambda: self.copy.sql(query), self.source.sql(query))

    def assert_refused(self, message, **options):
        plan = self.cluster.plan(self.definition(**options))
        text = " ".join((plan.stdout + plan.stderr).split())
        self.assertNotEqual(plan.returncode, 0)
        self.assertIn(message, text)
        self.assertNotIn("barley", text + self.cluster.logs())

    def add_scram_user(self, bits, user="synod"):
        from confluent_kafka import admin
        mechanism = getattr(admin.ScramMechanism, f"SCRAM_SHA_{bits}")
        self.broker.admin.alter_user_scram_credentials([
            admin.UserScramCredentialUpsertion(
                user, admin.ScramCredentialInfo(mechanism, 4096),
                PASSWORD.encode())])[user].result()
        return {"sasl": f"scram-sha-{bits}", "user": user}

    def lag(self, group):
        """As kafka-consumer-groups computes it; None without offsets.

        The admin client's request for a group's offsets crashes the process
        while the coordinator is starting (librdkafka issue 5040)."""
        from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition
        consumer = Consumer({"bootstrap.servers": self.broker.brokers,
                             "group.id": group, "enable.auto.commit": False,
                             "isolation.level": "read_uncommitted"})
        try:
            offsets = [at for at in consumer.committed(
                [TopicPartition("item", n) for n in range(PARTITIONS)], DEADLINE_S)
                if at.offset >= 0]
            if not offsets:
                return None
            return sum(consumer.get_watermark_offsets(at, DEADLINE_S)[1] - at.offset
                       for at in offsets)
        except KafkaException as error:
            if error.args[0].code() not in (KafkaError.NOT_COORDINATOR,
                                            KafkaError.COORDINATOR_NOT_AVAILABLE,
                                            KafkaError.COORDINATOR_LOAD_IN_PROGRESS):
                raise
            return None
        finally:
            consumer.close()

    def test_short_scram_sha_512(self):
        login = self.add_scram_user(512)
        self.assert_refused("check the options user, password and sasl",
                            **login, password="secret://wrong")
        self.assert_refused("does not offer the SASL mechanism PLAIN",
                            user="synod", password="secret://wrong")
        self.start(**login, password="secret://right")
        self.wait_equal(lambda: self.lag("synod-consumer"), 0)

    def test_scram_sha_256_and_lag(self):
        self.start(**self.add_scram_user(256), password="secret://right",
                   group="replica")
        self.wait_equal(lambda: self.lag("replica"), 0)
        self.cluster.kill("n1")
        for key in 100, 101:
            self.broker.produce("item", {"id": key}, {"id": key, "name": "late"})
        self.assertEqual(self.lag("replica"), 2)
        self.cluster.start("n1")
        self.wait_equal(lambda: self.lag("replica"), 0)
        self.wait_equal(lambda: len(self.copy.sql("SELECT * FROM item")), 5)

    def wait_not_published(self, advice):
        wait_until(lambda: any(
            "offsets_not_published" in line and advice in line
            for line in self.cluster.logs().splitlines()), advice)

    def test_group_without_permission(self):
        from confluent_kafka import admin
        acl = admin.AclBinding(
            admin.ResourceType.GROUP, "private", admin.ResourcePatternType.LITERAL,
            "User:ANONYMOUS", "*", admin.AclOperation.ALL,
            admin.AclPermissionType.ALLOW)
        self.broker.admin.create_acls([acl])[acl].result()
        self.start(**self.add_scram_user(512), password="secret://right",
                   group="private")
        self.wait_not_published("grant the user Read on the group")
        self.assertIsNone(self.lag("private"))

    def test_group_with_consumers_is_left_alone(self):
        from confluent_kafka import Consumer
        self.broker.create_topic("other")
        consumer = Consumer({"bootstrap.servers": self.broker.brokers,
                             "group.id": "busy"})
        self.addCleanup(consumer.close)
        consumer.subscribe(["other"])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment())
        self.start(**self.add_scram_user(512), password="secret://right",
                   group="busy")
        self.wait_not_published("the group has active consumers")
        self.assertIsNone(self.lag("busy"))

    def test_quota_slows_the_producer_down(self):
        """The rows take longer than a transaction may stay open."""
        subprocess.run(
            ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{HOME}/jars/*",
             "kafka.admin.ConfigCommand", "--bootstrap-server", self.broker.brokers,
             "--alter", "--entity-type", "users", "--entity-name", "limited",
             "--add-config", "producer_byte_rate=100000"],
            check=True, capture_output=True)
        self.start(**self.add_scram_user(512, "limited"), password="secret://right")
        self.source.sql("""WITH RECURSIVE s(i) AS (
            SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 500)
            INSERT INTO item (name) SELECT printf('%.10000c', 'x') FROM s""")
        self.wait_equal(lambda: int(self.copy.value("SELECT count(*) FROM item")), 503)
        self.assertEqual(len(self.broker.read("item")), 503)

    def test_client_certificate(self):
        mutual = self.broker.listeners["MUTUAL"]
        advice = "a client certificate that the brokers trust"
        self.assert_refused(advice, brokers=mutual)
        self.assert_refused(advice, brokers=mutual, user="synod",
                            password="secret://wrong")
        self.assert_refused("its unencrypted private key", brokers=mutual,
                            cert=str(self.ca))
        self.start(brokers=mutual, cert=str(self.cert), group="mutual")
        self.wait_equal(lambda: self.lag("mutual"), 0)

    def test_oauth_tokens_are_renewed(self):
        endpoint = TokenEndpoint(self, "tokens")
        login = {"sasl": "oauthbearer", "user": "synod", "group": "none",
                 "token_url": f"{endpoint.url}/token",
                 "token_scope": "kafka read&write", "sasl_extensions": "pool=p-1"}
        self.assert_refused("HTTP 401 invalid_client", **login,
                            password="secret://wrong")
        self.start(**login, password="secret://right")
        # The broker closes each connection when its token expires.
        issued, until = endpoint.issued, time.monotonic() + 3 * TOKEN_LIFE_S
        wait_until(lambda: self.replicate() or time.monotonic() > until)
        self.assertGreater(endpoint.issued, issued)
        endpoint.is_down = True
        wait_until(lambda: "HTTP 503" in self.cluster.run("status").stdout,
                   "the outage in the status")
        endpoint.is_down = False
        self.replicate()
        ids = [dict(record.headers)["synod-id"] for record in self.broker.read("item")]
        self.assertEqual(len(ids), len(self.source.sql("SELECT * FROM item")))
        self.assertIsNone(self.lag("synod-consumer"))

    def test_fixed_token(self):
        self.cluster.secret("expired", make_token(-60))
        self.cluster.secret("token", make_token(3600))
        self.assert_refused("the broker rejected the token",
                            sasl="oauthbearer", token="secret://expired")
        self.start(sasl="oauthbearer", token="secret://token")

    def test_iam_token_reaches_the_broker(self):
        """Only Amazon's brokers can verify it; see kafka_wire_test.c."""
        self.assert_refused("kafka-cluster:Connect", sasl="aws-msk-iam",
                            region="eu-central-1", access_key="secret://wrong",
                            secret_key="secret://right")
        self.cluster.secret("set", '{"Credentials": {"AccessKeyId": "a", "SecretAccessKey": "b"}}')
        for name, advice in (("set", "kafka-cluster:Connect"), ("wrong", "expected a document")):
            self.assert_refused(advice, sasl="aws-msk-iam", region="eu-central-1",
                                aws_credentials=f"secret://{name}")

    def test_incomplete_options(self):
        self.assert_refused("requires either token_url", sasl="oauthbearer")
        self.assert_refused("option token requires sasl: oauthbearer",
                            token="secret://right")


if __name__ == "__main__":
    main()
