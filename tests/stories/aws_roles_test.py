"""Temporary AWS credentials that expire, from loopback mocks of every provider."""

import json
import time

from harness import Cluster, Response, Sqlite, Story, main, wait_until
from mocks.aws import Aws

LIFE_S = 8
ROLES = ("web-identity", "container", "instance")


class Roles(Story):
    def setUp(self):
        super().setUp()
        self.aws = Aws(self, LIFE_S)
        self.source = Sqlite(self, "source")
        self.source.sql("CREATE TABLE item (id INTEGER PRIMARY KEY)")
        command = {"run": ["curl", "-qsf", "--noproxy", "*", self.aws.url + "/command?name={name}"]}
        self.cluster = Cluster(self, 1, f"secret_command: {json.dumps(command)}", env=self.aws.env)

    def definition(self, *logins):
        targets = {}
        for i, login in enumerate(logins):
            kinesis = {"type": "kinesis", "endpoint": self.aws.url, "stream": f"s{i}"}
            targets[f"t{i}"] = {**({} if "type" in login else kinesis), "region": "eu-west-1", **login}
        return json.dumps({
            "synod": 1, "connections": {"source": self.source.options(), **targets},
            "syncs": {"items": {"from": "source", "to": list(targets), "tables": ["item"]}}})

    def assert_refused(self, advice, **login):
        done = self.cluster.plan(self.definition(login))
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(advice, " ".join((done.stdout + done.stderr).split()))
        self.assertNotIn("hush", done.stdout + done.stderr)

    def write(self):
        self.source.sql("INSERT INTO item DEFAULT VALUES")

    def replicate(self, n_targets):
        self.write()
        self.wait_equal(lambda: self.aws.n_records,
                        n_targets * int(self.source.value("SELECT count(*) FROM item")))

    def test_short_every_provider_is_refreshed_before_expiry(self):
        logins = [{"aws_role": role} for role in ROLES] + [{"aws_credentials": "secret://all"}]
        self.cluster.apply(self.definition(*logins))
        self.replicate(len(logins))
        self.aws.token_file.write_text("hush+second")
        before, start = len(self.aws.sets), time.monotonic()
        wait_until(lambda: self.replicate(len(logins)) or time.monotonic() > start + 1.5 * LIFE_S)
        self.assertEqual(self.aws.n_rejected, 0)
        self.assertLess(len(self.aws.sets) - before, len(logins) * (time.monotonic() - start))
        self.assertNotRegex(self.cluster.logs(), "hush|could not get")

    def test_credentials_outlast_a_provider_outage_until_they_expire(self):
        self.aws.life_s = 2 * LIFE_S
        self.cluster.apply(self.definition({"aws_role": "container"}))
        self.replicate(1)
        self.aws.failure = Response(503)
        start = time.monotonic()
        wait_until(lambda: self.replicate(1) or time.monotonic() > start + LIFE_S)
        self.replicate(1)
        self.assertGreater(self.aws.n_failed, 0)
        wait_until(lambda: self.write() or "HTTP 503" in self.cluster.logs(), "the error")
        self.aws.failure = None
        self.replicate(1)
        self.assertEqual((self.aws.n_rejected, self.cluster.dead_letters()), (0, []))

    def test_plans_name_what_is_wrong(self):
        self.assert_refused("or set aws_role")
        self.assert_refused("set only one of", aws_role="instance", access_key="secret://all")
        self.assertEqual(self.aws.count("latest|sts|container"), 0)
        self.assert_refused("use the option aws_credentials", access_key="secret://AccessKeyId",
                            secret_key="secret://SecretAccessKey", session_token="secret://SessionToken")
        self.assert_refused("expected a document", aws_credentials="secret://SecretAccessKey")
        for role in ROLES:
            self.aws.failure = None
            self.assert_refused("the signature is valid", type="opensearch", url=self.aws.url,
                                aws_role=role)
            self.aws.failure = Response(403, b"<Code>AccessDenied</Code><Message>hush</Message>")
            self.assert_refused("HTTP 403 AccessDenied; check", aws_role=role)
            self.aws.failure = Response(200, b'{"SecretAccessKey": "hush')
            self.assert_refused("expected a document", aws_role=role)
        self.aws.token_file.unlink()
        self.assert_refused("could not read token file", aws_role="web-identity")
        self.assert_refused("could not read token file", type="files", path="s3://lake/a",
                            endpoint=self.aws.url, aws_role="container")
        self.assertEqual(self.aws.n_rejected, 0)


if __name__ == "__main__":
    main()
