"""A real MongoDB replica set on loopback, reached through pymongo."""

import json
import signal
import sys

from soak.lab.server import launcher

from .story import BUILD, wait_until

sys.path.append(str(BUILD.parent / "pymongo"))
try:
    import bson
    import pymongo
except ImportError:
    bson = pymongo = None

MONGOD = BUILD.parent / "mongodb/bin/mongod"


def _retrying(function):
    """Makes wait_until() try again after an error of the driver."""
    def call():
        try:
            return function()
        except pymongo.errors.PyMongoError as error:
            raise AssertionError(error) from error
    return call


class MongodbDatabase:
    """database[NAME] is a pymongo collection."""

    def __init__(self, server, name):
        self.server = server
        self.name = name
        self.db = server.client[name]

    def __getitem__(self, name):
        return self.db[name]

    def collection(self, name, images=True, **options):
        """Creates a collection, by default with pre- and post-images."""
        if images:
            options["changeStreamPreAndPostImages"] = {"enabled": True}
        return self.db.create_collection(name, **options)

    def connection(self, **options):
        """Returns the YAML of a connection to this database, on one line."""
        return json.dumps({"type": "mongodb", "host": self.server.hosts,
                           "database": self.name, "tls": "disable", **options})


class Mongodb:
    """Starts `size` members and waits for a primary; skips the case if the
    server or the driver is missing.

    With size 0 it is a standalone server. With `auth`, self.client is logged
    in as an administrator. `arguments` are added to each mongod's, and
    `client_options` to those of pymongo.
    """

    SET = "story"

    def __init__(self, story, size=1, auth=False, arguments=(), **client_options):
        if not pymongo or not MONGOD.exists():
            story.skipTest("build/mongodb or build/pymongo is missing")
        self.story = story
        self.ports = [story.port() for _ in range(max(size, 1))]
        self.hosts = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        self.uri = f"mongodb://{self.hosts}/" + (f"?replicaSet={self.SET}" if size else "")
        self.processes = {}
        self._options = client_options
        self._arguments = [*arguments, *(["--replSet", self.SET] if size else [])]
        if auth:
            key = story.dir / f"mongodb-{self.ports[0]}.key"
            key.touch(mode=0o600)
            key.write_text("aKeyForTestsOnLoopback")
            self._arguments += ["--keyFile", key]
        for port in self.ports:
            self.start(port)
        for port in self.ports:
            with self._member(port) as member:
                wait_until(_retrying(lambda: member.admin.command("ping")),
                           f"mongod on port {port} to start")
        if size:
            self._initiate()
        if auth:
            with self._member(self.primary()) as member:
                member.admin.command("createUser", "root", pwd="root", roles=["root"])
            self._options = {**self._options, "username": "root", "password": "root"}
        self.client = pymongo.MongoClient(
            self.uri, w="majority", tz_aware=True, heartbeatFrequencyMS=500,
            **self._options)
        story.addCleanup(self.client.close)

    def _member(self, port):
        return pymongo.MongoClient("127.0.0.1", port, directConnection=True,
                                   serverSelectionTimeoutMS=1000, **self._options)

    def _initiate(self):
        with self._member(self.ports[0]) as member:
            member.admin.command("replSetInitiate", {
                "_id": self.SET,
                "members": [{"_id": i, "host": f"127.0.0.1:{port}"}
                            for i, port in enumerate(self.ports)],
                "settings": {"electionTimeoutMillis": 4000,
                             "heartbeatIntervalMillis": 500}})
        self.primary()

    def start(self, port):
        """Starts a member, or starts it again with its data."""
        home = self.story.dir / f"mongodb-{port}"
        process = self.processes[port] = self.story.spawn(home.name, [
            *launcher("mongodb"), MONGOD, home, port, "--wiredTigerCacheSizeGB", "1",
            "--setParameter", "diagnosticDataCollectionEnabled=false",
            *self._arguments])
        self.story.addCleanup(process.kill)  # A clean shutdown takes 15 s.

    def kill(self, port):
        """Sends SIGKILL to a member."""
        process = self.processes.pop(port)
        process.kill()
        process.wait()

    def primary(self):
        """Waits for a primary and returns its port."""
        def find():
            for port in self.processes:
                with self._member(port) as member:
                    if member.admin.command("hello")["isWritablePrimary"]:
                        return port
            return None
        return wait_until(_retrying(find), "a primary")

    def step_down(self):
        """Makes the primary step down, and waits for another one."""
        old = self.primary()
        with self._member(old) as member:
            wait_until(_retrying(lambda: not member.admin.command("hello")["isWritablePrimary"]
                                 or member.admin.command("replSetStepDown", 15)),
                       "the primary to step down")
        wait_until(lambda: self.primary() != old, "another primary")

    def kill_primary(self):
        """Kills the primary, waits for another one, and returns the old port."""
        old = self.primary()
        self.kill(old)
        self.primary()
        return old

    def freeze_primary(self):
        """Stops the primary with its connections open, and waits for another one."""
        self.processes.pop(self.primary()).send_signal(signal.SIGSTOP)
        self.primary()

    def database(self, name):
        return MongodbDatabase(self, name)
