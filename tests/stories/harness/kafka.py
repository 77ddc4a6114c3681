"""A real Kafka broker, Kafka Connect with Debezium, and a comparison of topics.

The jars and confluent-kafka come from kafka_install and confluent_install in
tests/servers.sh. A JVM is slow to start, so the cases of a KafkaStory share one
broker and one Connect worker. While you write a story, keep both running:

    cd tests/stories && python3 -B -m harness.kafka [EXTRA_JAR...]

This prints the environment variables with which a story uses them.
"""

import hashlib
import json
import os
import re
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from typing import NamedTuple

from soak.lab.server import launcher, run_setup

from .story import BUILD, DEADLINE_S, Story, wait_until

HOME = (BUILD.parent / "kafka").resolve()
CONFLUENT = BUILD.parent / "confluent"
IS_INSTALLED = (HOME / "complete").exists() and (CONFLUENT / "complete").exists()
if IS_INSTALLED:
    sys.path.append(str(CONFLUENT))
    import confluent_kafka
    import confluent_kafka.admin

START_S = 5 * DEADLINE_S
JSON_CONVERTER = "org.apache.kafka.connect.json.JsonConverter"
CONNECTORS = {
    "postgresql": "io.debezium.connector.postgresql.PostgresConnector",
    "mariadb": "io.debezium.connector.mariadb.MariaDbConnector",
    "mysql": "io.debezium.connector.mysql.MySqlConnector",
}
# Debezium and Synod write to one broker, so Debezium's topics get this prefix.
THEIRS = "dbz-"


def release_home(release):
    return (BUILD.parent / f"kafka{release}").resolve()


def _format_properties(properties):
    return "".join(f"{key}={value}".replace("\\", "\\\\") + "\n"
                   for key, value in properties.items() if value is not None)


def _write_properties(path, properties):
    path.write_text(_format_properties(properties))
    return path


class _Jvm:
    """The first run of a main class saves its loaded classes beside the jars
    when it ends, and later runs map that archive instead of loading them."""

    def __init__(self, story, name, arguments, jars=(), options=(), base=None):
        own = sorted(map(str, (base or HOME / "jars").glob("*.jar")))
        digest = hashlib.sha256("".join(own).encode()).hexdigest()[:8]
        self.archive = HOME / f"{name}-{digest}.jsa"
        self.draft = None
        sharing = [f"-XX:SharedArchiveFile={self.archive}"]
        if not self.archive.exists():
            self.draft = None if jars else HOME / f"{name}-{os.getpid()}.tmp"
            sharing = [] if jars else [f"-XX:ArchiveClassesAtExit={self.draft}"]
        self.log = story.dir / f"{name}.log"
        self.process = story.spawn(name, [
            *launcher("kafka"), "run", ":".join(own + [str(jar) for jar in jars]),
            "-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
            "-Xlog:disable", *sharing, *options, *arguments])
        story.addCleanup(self.stop)

    def wait_for(self, condition, what):
        def is_ready():
            if self.process.poll() is not None:
                raise RuntimeError(f"{what} exited: {self.log.read_text()[-3000:]}")
            return condition()
        wait_until(is_ready, f"{what} to start", START_S)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        if self.draft and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(START_S)
                self.draft.rename(self.archive)
            except (subprocess.TimeoutExpired, FileNotFoundError):
                self.draft.unlink(missing_ok=True)
        self.kill()


def _accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Record(NamedTuple):
    """The key, the value and each header's value are bytes or None."""
    topic: str
    partition: int
    key: bytes
    value: bytes
    headers: list  # Pairs of name and value.
    timestamp: int = 0


class Broker:
    """One broker, whose plaintext listener is at self.brokers.

    `properties` override its settings. `listeners` maps the names of more
    listeners to their protocols, as in {"SCRAM": "SASL_PLAINTEXT"}, and
    self.listeners then has their addresses. With `attach`, it uses the broker
    that already runs at that address. With `join`, which is a Broker and a new
    node ID, it becomes another broker of that cluster. `release` names an older
    Kafka of older_kafka_install, such as "3.9".
    """

    USES_KRAFT = True

    def __init__(self, story, properties=None, listeners=None, jars=(),
                 java_options=(), attach=None, join=None, release=""):
        self.story = story
        self._first, self._node = join or (self, 1)
        self.brokers = attach
        self._install = release_home(release)
        self._java = {"jars": jars, "options": java_options,
                      "base": self._install / "jars"}
        if not attach:
            self._configure(properties or {}, listeners or {})
            self._launch()
        self._client = {"bootstrap.servers": self.brokers, "log_level": 2}
        self._admin = self._producer = None
        self._is_ready = bool(attach)
        story.addCleanup(self._close_clients)

    def _close_clients(self):
        """They would create their topics on the next broker that gets this port."""
        self._admin = self._producer = None

    def _configure(self, properties, listeners):
        protocols = {"PLAINTEXT": "PLAINTEXT", **listeners}
        self.listeners = {name: f"127.0.0.1:{self.story.port()}"
                          for name in protocols}
        self.brokers = self.listeners["PLAINTEXT"]
        self.controller = f"127.0.0.1:{self.story.port()}" if self.USES_KRAFT else ""
        self.home = Path(tempfile.mkdtemp(prefix="kafka.", dir=self.story.dir))
        settings = _format_properties({
            "transaction.state.log.num.partitions": 1,
            "log.cleaner.dedupe.buffer.size": 2 << 20,
            "log.index.size.max.bytes": 1 << 16,
            "broker.session.timeout.ms": 60000,
            "initial.broker.registration.timeout.ms": START_S * 1000,
            "num.network.threads": 1, "num.io.threads": 2, **properties})
        endpoints = " ".join(f"{name},{protocols[name]},{address}"
                             for name, address in self.listeners.items())
        run_setup(*launcher("kafka"), "init", self.home, self._install / "jars",
                  self._node, self._first.controller, endpoints, settings)

    def _launch(self):
        self._jvm = _Jvm(self.story, "broker",
                         ["kafka.Kafka", self.home / "broker.properties"], **self._java)

    def wait_ready(self):
        """The constructor does not wait, so that other servers can start
        meanwhile. All methods call this."""
        if not self._is_ready:
            port = int(self.brokers.rpartition(":")[2])
            self._jvm.wait_for(lambda: _accepts(port), "the broker")
            self._is_ready = True
            self.admin.list_topics(timeout=START_S)
        return self

    def crash(self):
        self._jvm.kill()
        self._is_ready = False

    def start(self):
        self._launch()
        self.wait_ready()

    @property
    def admin(self):
        """A confluent_kafka.admin.AdminClient."""
        self.wait_ready()
        if self._admin is None:
            self._admin = confluent_kafka.admin.AdminClient(self._client)
        return self._admin

    def connection(self, **options):
        """Returns the YAML of a connection to this broker, on one line."""
        self.wait_ready()
        return json.dumps({"type": "kafka", "brokers": self.brokers,
                           "tls": "disable", **options})

    def topics(self, prefix=""):
        names = self.admin.list_topics(timeout=DEADLINE_S).topics
        return sorted(name for name in names if name.startswith(prefix) and
                      name not in ("__consumer_offsets", "__transaction_state"))

    def create_topic(self, name, partitions=1, config=None):
        topic = confluent_kafka.admin.NewTopic(name, partitions, 1,
                                               config=config or {})
        self.admin.create_topics([topic])[name].result(DEADLINE_S)

    def delete_topics(self, names):
        for done in self.admin.delete_topics(names).values() if names else ():
            done.result(DEADLINE_S)
        wait_until(lambda: not set(names) & set(self.topics()), "the deletion")

    def expire_records(self, topic):
        """Removes all records of the first partition, as retention does."""
        whole = confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_END)
        for done in self.admin.delete_records([whole]).values():
            done.result(DEADLINE_S)

    def topic_config(self, name):
        resource = confluent_kafka.admin.ConfigResource("topic", name)
        entries = self.admin.describe_configs([resource])[resource]
        return {key: entry.value
                for key, entry in entries.result(DEADLINE_S).items()}

    def produce(self, topic, key, value, headers=(), **options):
        """Writes one record and waits for the broker. The key and the value
        are bytes, str or None; any other value is sent as JSON."""
        def encode(data):
            is_raw = data is None or isinstance(data, (bytes, str))
            return data if is_raw else json.dumps(data)
        self.wait_ready()
        if self._producer is None:
            self._producer = confluent_kafka.Producer(self._client)
        errors = []
        self._producer.produce(
            topic, encode(value), encode(key), headers=list(headers),
            on_delivery=lambda error, _: errors.append(error), **options)
        self._producer.flush(DEADLINE_S)
        assert errors == [None], errors

    def read(self, *topics):
        """Returns the committed records that the topics have now, ordered by
        topic, partition and offset. A missing topic has none."""
        return sorted(self.stream(*topics), key=lambda record: record[:2])

    def count_offsets(self, topic):
        """Returns the offsets in use, which include transaction markers."""
        known = self.admin.list_topics(timeout=DEADLINE_S).topics
        if topic not in known or not known[topic].partitions:
            return 0
        ends = self.admin.list_offsets({
            confluent_kafka.TopicPartition(topic, partition):
                confluent_kafka.admin.OffsetSpec.latest()
            for partition in known[topic].partitions})
        return sum(end.result(DEADLINE_S).offset for end in ends.values())

    def stream(self, *topics):
        """Yields the records of `read`, in order only within a partition."""
        known = self.admin.list_topics(timeout=DEADLINE_S).topics
        unread = {(topic, partition) for topic in topics if topic in known
                  for partition in known[topic].partitions}
        consumer = confluent_kafka.Consumer({
            **self._client, "group.id": "story", "enable.auto.commit": False,
            "enable.partition.eof": True, "fetch.wait.max.ms": 10})
        try:
            consumer.assign([confluent_kafka.TopicPartition(
                *pair, confluent_kafka.OFFSET_BEGINNING) for pair in unread])
            while unread:
                message = consumer.poll(DEADLINE_S)
                assert message is not None, f"could not read {unread}"
                where, error = (message.topic(), message.partition()), message.error()
                if error:
                    assert error.name() == "_PARTITION_EOF", error
                    unread.discard(where)
                else:
                    yield Record(*where, message.key(), message.value(),
                                 message.headers() or [], message.timestamp()[1])
        finally:
            consumer.close()

    def wait_records(self, count, *topics, prefix=None):
        """Waits until the topics, or all whose names start with `prefix`, have
        at least `count` records in total, and returns them."""
        def read_enough():
            records = self.read(*(topics or self.topics(prefix)))
            assert len(records) >= count, f"there are {len(records)}"
            return [records]
        return wait_until(read_enough, f"{count} records in {topics or prefix}")[0]


class ZooKeeperBroker(Broker):
    """A broker with its own ZooKeeper, which Kafka 2 needs for transactions."""

    USES_KRAFT = False

    def _configure(self, properties, listeners):
        port = self._keeper_port = self.story.port()
        super()._configure({
            "zookeeper.connect": f"127.0.0.1:{port}",
            "zookeeper.session.timeout.ms": 6000,
            "zookeeper.connection.timeout.ms": START_S * 1000, **properties}, {})
        settings = _write_properties(self.home / "zookeeper.properties", {
            "dataDir": self.home / "zookeeper", "clientPort": port,
            "clientPortAddress": "127.0.0.1", "admin.enableServer": "false",
            "4lw.commands.whitelist": "dump"})
        keeper = _Jvm(self.story, "zookeeper", [
            "org.apache.zookeeper.server.ZooKeeperServerMain", settings], **self._java)
        keeper.wait_for(lambda: _accepts(port), "ZooKeeper")

    def _is_registered(self):
        with socket.create_connection(("127.0.0.1", self._keeper_port)) as keeper:
            keeper.sendall(b"dump")
            return b"/brokers/ids/1" in keeper.makefile("rb").read()

    def start(self):
        wait_until(lambda: not self._is_registered(), "the old session to expire")
        super().start()


class Connect:
    """A standalone Connect worker. Its default converters write JSON without
    schemas. `jars` are added to its class path, and `properties` override its
    settings. With `attach`, it uses the worker that already runs at that URL.
    `base` is a directory whose jars replace those of Kafka and Debezium."""

    def __init__(self, story, broker, jars=(), properties=None, attach=None,
                 base=None):
        self.broker = broker
        self.url = attach or f"http://127.0.0.1:{story.port()}"
        self._opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        if attach:
            return
        broker.wait_ready()
        self.worker_file = _write_properties(story.dir / "worker.properties", {
            "bootstrap.servers": broker.brokers, "listeners": self.url,
            "key.converter": JSON_CONVERTER, "value.converter": JSON_CONVERTER,
            "key.converter.schemas.enable": "false",
            "value.converter.schemas.enable": "false",
            "offset.storage.file.filename": story.dir / "connect.offsets",
            "offset.flush.interval.ms": 1000,
            "plugin.discovery": "service_load", **(properties or {})})
        jvm = _Jvm(story, "connect", [
            "org.apache.kafka.connect.cli.ConnectStandalone", self.worker_file],
            jars, base=base)
        jvm.wait_for(lambda: self.ask("GET", "/connectors") == [], "Connect")

    def ask(self, method, path, body=None):
        """Calls the REST API. A failure raises AssertionError."""
        request = urllib.request.Request(
            self.url + path, None if body is None else json.dumps(body).encode(),
            {"Content-Type": "application/json"}, method=method)
        try:
            with self._opener.open(request, timeout=DEADLINE_S) as response:
                return json.loads(response.read() or "null")
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{path}: {error.read().decode()}") from None
        except OSError as error:
            raise AssertionError(f"{path}: {error}") from None

    def add(self, name, config, topic_prefix=THEIRS):
        """Creates a connector and waits until its task runs, which is before
        its snapshot. A last transform puts `topic_prefix` before each topic's
        name; pass "" for a sink or to keep the names."""
        config = dict(config)
        if topic_prefix:
            config["transforms"] = ",".join(
                filter(None, [config.get("transforms"), "storyPrefix"]))
            config.update({
                "transforms.storyPrefix.type":
                    "org.apache.kafka.connect.transforms.RegexRouter",
                "transforms.storyPrefix.regex": "(.*)",
                "transforms.storyPrefix.replacement": topic_prefix + "$1"})
        self.ask("POST", "/connectors", {"name": name, "config": config})
        wait_until(lambda: self.task_states(name) == ["RUNNING"], f"{name} to run")

    def task_states(self, name):
        """Raises RuntimeError with the Java stack trace if one has failed."""
        status = self.ask("GET", f"/connectors/{name}/status")
        for part in [status["connector"], *status["tasks"]]:
            if part["state"] == "FAILED":
                raise RuntimeError(f"{name} failed: {part.get('trace')}")
        return [task["state"] for task in status["tasks"]]

    def stop(self, name):
        """Stops a connector and returns its offsets."""
        self.ask("PUT", f"/connectors/{name}/stop")
        wait_until(lambda: not self.task_states(name), f"{name} to stop")
        return self.ask("GET", f"/connectors/{name}/offsets")

    def remove(self, name):
        """Deletes a connector and its offsets, so that the name can be reused."""
        self.ask("PUT", f"/connectors/{name}/stop")
        wait_until(lambda: self.ask("DELETE", f"/connectors/{name}/offsets"),
                   f"{name} to lose its offsets")
        self.ask("DELETE", f"/connectors/{name}")

    def report(self):
        try:
            return "-- connectors\n" + json.dumps(
                self.ask("GET", "/connectors?expand=status"))[:6000]
        except AssertionError as error:
            return str(error)


def debezium_config(database, prefix, options=None):
    """Returns the configuration of a connector that captures a database of the
    harness. `options` are added to it."""
    server = database.server
    config = {
        "connector.class": CONNECTORS[server.TYPE], "topic.prefix": prefix,
        "database.hostname": "127.0.0.1", "database.port": str(server.port),
        "database.user": server.ADMIN, "poll.interval.ms": "50"}
    if server.TYPE == "postgresql":
        name = "dbz_" + re.sub(r"\W", "_", prefix.lower())
        config.update({
            "database.dbname": database.name, "database.sslmode": "disable",
            "plugin.name": "pgoutput", "slot.name": name, "publication.name": name})
    else:
        config.update({
            "database.include.list": database.name,
            "database.server.id": str(100000 + int.from_bytes(
                hashlib.sha256(prefix.encode()).digest()[:3], "big")),
            "schema.history.internal":
                "io.debezium.relational.history.MemorySchemaHistory"})
    return {**config, **(options or {})}


# The paths of fields that differ between any two runs, as regular expressions.
_TIMES = r"ts_(ms|us|ns)"
_OF_ANY_RUN = [
    rf"value\.(__)?{_TIMES}", rf"headers\.__{_TIMES}",
    r"headers\.__debezium\.context\.runId", r"value\.source\.version"]
_OF_A_SNAPSHOT = [
    rf"(value|headers)\.(source\.|__source_|__)({_TIMES}|lsn|sequence|txId|pos)"]


class _Number(str):
    """Keeps the spelling of a JSON number."""


def _mask(path, node, ignored):
    """Returns JSON text in which an ignored value shows only if it is null."""
    if node is not None and ignored.fullmatch(path):
        return "*"
    if isinstance(node, dict):
        def below(name):
            return path if name == "payload" and "schema" in node else f"{path}.{name}"
        return "{" + ",".join(
            f"{json.dumps(name)}:{_mask(below(name), value, ignored)}"
            for name, value in node.items()) + "}"
    if isinstance(node, list):
        return "[" + ",".join(_mask(path, item, ignored) for item in node) + "]"
    if path == "value.source.sequence" and node:
        # Its first half is whichever commit the reader saw last.
        return "*," + node.partition(",")[2]
    return node if isinstance(node, _Number) else json.dumps(node, default=repr)


def _parse(data):
    if not isinstance(data, bytes):
        return data  # None, or decoded by the caller.
    try:
        return json.loads(data, parse_float=_Number, parse_int=_Number)
    except ValueError:
        return data


def _lines(records, ignore, by_key):
    by_record = []
    for record in records:
        value = _mask("", _parse(record.value), re.compile("(?!)"))
        is_snapshot = re.search(r'"(__)?op":"r"', value) or any(
            name == "__op" and text == b"r" for name, text in record.headers)
        ignored = re.compile("|".join(
            [*_OF_ANY_RUN, *(_OF_A_SNAPSHOT if is_snapshot else []), *ignore]))
        topic = f"{record.topic.removeprefix(THEIRS)}[{record.partition}]"
        by_record.append((
            topic, _mask("key", _parse(record.key), ignored),
            " ".join(f"{name}={_mask(f'headers.{name}', text, ignored)}"
                     for name, text in record.headers
                     if not name.startswith("synod-")),
            _mask("value", _parse(record.value), ignored)))
    return sorted(by_record, key=lambda line: line[:2 if by_key else 1])


def assert_same_records(theirs, ours, ignore=(), by_key=False):
    """Asserts that Debezium's records and Synod's have the same topics,
    partitions, order, keys, headers and values.

    JSON is compared with the order of its members and the spelling of its
    numbers, and other data byte for byte. To compare Avro, first replace the
    keys and values with the decoded ones. Synod's own headers and the fields
    that differ between any two runs are ignored, and so are the paths that
    match a regular expression in `ignore`, such as r"value\\.source\\.snapshot"
    or "headers.id". With `by_key`, only the order within each key matters.
    """
    assert theirs, "Debezium wrote no records"
    theirs, ours = _lines(theirs, ignore, by_key), _lines(ours, ignore, by_key)
    problems = []
    if [line[0] for line in theirs] != [line[0] for line in ours]:
        problems.append(f"topics and keys\n  Debezium {[r[:2] for r in theirs]}"
                        f"\n  Synod    {[r[:2] for r in ours]}")
    for one, other in zip(theirs, ours):
        for part, a, b in zip(("key", "headers", "value"), one[1:], other[1:]):
            if a != b:
                start = max(0, len(os.path.commonprefix([a, b])) - 150)
                problems.append(f"{part} of {one[0]} {one[1][-80:]}"
                                f"\n  Debezium {a[start:start + 400]}"
                                f"\n  Synod    {b[start:start + 400]}")
    assert not problems, f"{len(problems)} differences:\n" + "\n".join(problems[:12])


@unittest.skipUnless(IS_INSTALLED, "Kafka or confluent-kafka is not installed")
class KafkaStory(Story):
    """Its cases share self.broker and self.connect, which starts at its first
    use. Each case starts without topics and connectors. Other servers that the
    cases share can be started with cls.shared in the place of a story."""

    BROKER = {}   # Arguments of Broker.
    CONNECT = {}  # Arguments of Connect.

    @classmethod
    def setUpClass(cls):
        cls.shared = Story()
        cls.shared.setUp()
        cls.addClassCleanup(cls.shared.doCleanups)
        cls.broker = cls.start_broker()
        cls._connect = None

    @classmethod
    def start_broker(cls):
        return Broker(cls.shared, **cls.BROKER, attach=os.environ.get("SYNOD_KAFKA"))

    def setUp(self):
        super().setUp()
        self.reporters.append(self.shared.report)
        self.broker.delete_topics(self.broker.topics())
        self._uses_connect = False

    @property
    def connect(self):
        """Use it after starting the case's databases: the cleanups run in
        reverse order, and a connector is slow to stop without its database."""
        cls = type(self)
        if not cls._connect:
            cls._connect = Connect(cls.shared, cls.broker, **cls.CONNECT,
                                   attach=os.environ.get("SYNOD_CONNECT"))
        if not self._uses_connect:
            self._uses_connect = True
            self._remove_connectors()
            self.addCleanup(self._remove_connectors)
            self.reporters.append(cls._connect.report)
        return cls._connect

    def _remove_connectors(self):
        for name in self._connect.ask("GET", "/connectors"):
            self._connect.remove(name)


def _serve(jars):
    story = Story()
    story.setUp()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        broker = Broker(story)
        connect = Connect(story, broker, jars)
        print(f"# Process {os.getpid()}, logs in {story.dir}\n"
              f"export SYNOD_KAFKA={broker.brokers} SYNOD_CONNECT={connect.url}",
              flush=True)
        signal.pause()
    except KeyboardInterrupt:
        pass
    finally:
        story.doCleanups()


if __name__ == "__main__":
    _serve(sys.argv[1:])
