"""One system of each connector type behind a common interface.

open() begins a new table with the text columns id, name and note. A Store is
read and written as {id: (name, note)}, as by an application or an old job. A
Stream is only searched for text. In a source, rename() sends only the name, and
put_unreadable() a record that cannot become a row.
"""

import base64
import itertools
import json
import shutil
import socket
import subprocess
import urllib.request

from slapd import ADMIN, PASSWORD, PEOPLE, TOP, Slapd
from soak.lab.redis import Redis
from soak.lab.server import launcher

from . import kafka
from .api import MockApi, Response, route
from .databases import Mariadb, Postgres, Sqlite
from .iceberg import Lake
from .mongodb import Mongodb
from .search import SearchServer, installation
from .story import BUILD, wait_until

COLUMNS = "id varchar(20) NOT NULL PRIMARY KEY, name text, note text"


class System:
    SECRET = PASSWORD  # The value of secret://dst.
    mapping = ""  # More keys of the sync's table; the sides are src and dst.

    def __init__(self, story, kind):
        self.story, self.kind = story, kind
        self.start()

    def start(self):
        pass

    def open(self, name):
        """Sets self.table and self.options, the latter for the connection."""
        self.table = name
        self.options = {"type": self.kind, **self.create(name)}

    def serve(self, program, *args, through=()):
        if not shutil.which(program):
            self.story.skipTest(f"{program} is not installed")
        self.story.spawn(self.kind, [*through, program, *args], cwd=self.story.dir)

        def accepts():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0
        wait_until(accepts, f"{program} to start")


# -- stores --------------------------------------------------------------------------------------


class Store(System):
    """dump() returns all that the system has, including any state of Synod's."""

    def text(self):
        return str(self.dump())


class Mysql(Mariadb):
    TYPE, VENDOR_SETTINGS = "mysql", {}

    @classmethod
    def _launcher(cls):
        prefix = cls.PREFIX or installation("mysql")
        return launcher("mysql", SYNOD_MYSQLD=prefix / "bin/mysqld")


class Sql(Store):
    def start(self):
        server = {"postgresql": Postgres, "mariadb": Mariadb, "mysql": Mysql}.get(self.kind)
        self.server = server and server(self.story)

    def create(self, name):
        self.db = self.server.database(name) if self.server else Sqlite(self.story, name)
        self.db.sql(f"CREATE TABLE {name} ({COLUMNS})")
        return json.loads(self.db.connection())

    def put(self, key, name, note):
        self.delete(key)
        self.db.sql(f"INSERT INTO {self.table} VALUES ('{key}', '{name}', '{note}')")

    def rename(self, key, name):
        self.db.sql(f"UPDATE {self.table} SET name = '{name}' WHERE id = '{key}'")

    def put_unreadable(self):
        self.put("b", "bad", "A database has only valid rows, so the target must refuse this one.")

    def delete(self, key):
        self.db.sql(f"DELETE FROM {self.table} WHERE id = '{key}'")

    def rows(self):
        return {row[0]: tuple(row[1:3]) for row in self.dump()[0]}

    def dump(self):
        catalog = "information_schema.tables" if self.server else "sqlite_master"
        return (self.db.sql(f"SELECT * FROM {self.table} ORDER BY 1"),
                self.db.sql(f"SELECT count(*) FROM {catalog}"))


class Duckdb(Store):
    HOME = BUILD.parent / "duckdb"

    def start(self):
        if not (self.HOME / "bin/duckdb").exists():
            self.story.skipTest("build/duckdb is missing")

    def sql(self, statement, *flags):
        def attempt():
            done = subprocess.run([self.HOME / "bin/duckdb", "-jsonlines", *flags, self.path,
                                   statement], capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stderr
            return done
        return [json.loads(line) for line in wait_until(attempt, "the file").stdout.splitlines()
                if line.endswith("}")]

    def create(self, name):
        self.path, self.table = self.story.dir / f"{name}.duckdb", "main.item"
        self.sql("CREATE TABLE item (id text, name text, note text)")
        return {"path": str(self.path), "library": str(self.HOME / "lib/libduckdb.so"),
                "every": "200ms"}

    def put(self, key, name, note):
        self.sql(f"DELETE FROM item WHERE id = '{key}';"
                 f"INSERT INTO item (id, name, note) VALUES ('{key}', '{name}', '{note}')")

    def delete(self, key):
        self.sql(f"DELETE FROM item WHERE id = '{key}'")

    def rows(self):
        return {row["id"]: (row["name"], row.get("note")) for row in self.sql("FROM item", "-readonly")
                if row.get("_synod_deleted") not in (True, "true")}

    def dump(self):
        return self.sql("FROM item; SHOW ALL TABLES", "-readonly"), self.path.stat().st_mtime_ns


class Iceberg(Store):
    def create(self, name):
        self.lake, self.table = Lake(self.story, directory=True), "item"
        self.lake.call("create", "item", dict.fromkeys(("id", "name", "note"), "string"),
                       f"{self.lake.path}/{self.lake.namespace}/item")
        return {"catalog": self.lake.catalog.url, "namespace": self.lake.namespace,
                "path": self.lake.path, "every": "200ms"}

    def put(self, key, name, note):
        self.delete(key)
        self.lake.edit("append", "item", [{"id": key, "name": name, "note": note}])

    def delete(self, key):
        self.lake.edit("delete", "item", f"id = '{key}'")

    def rows(self):
        """A column that the sync no longer has is dropped."""
        columns = [name for name in ("id", "name", "note") if name in self.lake.fields("item")]
        found = [dict(zip(columns, row)) for row in self.lake.rows("item", columns)]
        rows = {row["id"]: (row["name"], row.get("note")) for row in found}
        assert len(rows) == len(found), f"duplicates: {found}"
        return rows

    def text(self):
        return str(self.lake.rows("item"))

    def dump(self):
        return self.lake.metadata("item"), self.lake.tables()


class Documents(Store):
    def start(self):
        self.server = Mongodb(self.story)

    def create(self, name):
        self.db = self.server.database(name)
        self.items = self.db.collection(name)
        return json.loads(self.db.connection())

    def put(self, key, name, note):
        self.items.replace_one({"_id": key}, {"name": name, "note": note}, upsert=True)

    def rename(self, key, name):
        self.items.update_one({"_id": key}, {"$set": {"name": name}})

    def put_unreadable(self):
        self.put("b", "a\0b", None)

    def delete(self, key):
        self.items.delete_one({"_id": key})

    def rows(self):
        return {d["_id"]: (d.get("name"), d.get("note")) for d in self.items.find()}

    def dump(self):
        return {name: list(self.db[name].find()) for name in self.db.db.list_collection_names()}


class Index(Store):
    def start(self):
        self.server = SearchServer.shared(self.kind)

    def create(self, name):
        self.server.call("PUT", f"/{name}")
        return {"url": self.server.url, "state_index": f"{name}-state"}

    def put(self, key, name, note):
        self.server.call("PUT", f"/{self.table}/_doc/{key}",
                         {"id": key, "name": name, "note": note})

    def delete(self, key):
        self.server.call("DELETE", f"/{self.table}/_doc/{key}")

    def rows(self):
        return {key: (d["name"], d.get("note"))
                for key, d in self.server.search(self.table).items()}

    def dump(self):
        return (self.server.search(self.table),
                self.server.call("GET", f"/{self.table}*?expand_wildcards=all"))


class Directory(Store):
    mapping = (", key: { src: id, dst: cn }, "
               "fields: [{ src: name, dst: sn }, { src: note, dst: description }]")

    def start(self):
        self.server = Slapd(self.story)

    def create(self, name):
        self.base, self.table = f"ou={name},{PEOPLE}", "inetOrgPerson"
        self.server.write(f"dn: {self.base}\nobjectClass: organizationalUnit\n")
        return {"url": self.server.url, "ca": str(self.server.ca), "bind": ADMIN,
                "password": "secret://dst", "base": self.base, "max_deletes": 1000}

    def put(self, key, name, note):
        self.delete(key)
        self.server.write(f"dn: cn={key},{self.base}\nobjectClass: inetOrgPerson\n"
                          f"sn: {name}\ndescription: {note}\n")

    def delete(self, key):
        if self.server.search(self.base, f"(cn={key})"):
            self.server.write(f"dn: cn={key},{self.base}\nchangetype: delete\n")

    def rows(self):
        found = self.server.search(self.base, "(&(sn=*)(!(pwdAccountLockedTime=*)))")
        return {e["cn"][0]: (e["sn"][0], (e["description"] or [None])[0]) for e in found.values()}

    def dump(self):
        return self.server.search(TOP, "(objectClass=*)")


class Items(MockApi):
    def __init__(self, story):
        self.records, self.ids = {}, itertools.count(1)
        super().__init__(story)

    def add(self, fields):
        record = {"id": f"r{next(self.ids)}", "name": None, "note": None, **fields}
        self.records[record["id"]] = record
        return record

    @route("GET", "/items")
    def list_items(self, request):
        return {"rows": list(self.records.values())}

    @route("GET", r"/items/(\w+)")
    def get(self, request, item):
        return self.records.get(item) or Response(404)

    @route("POST", "/items")
    def create(self, request):
        return self.add(request.json)

    @route("PATCH", r"/items/(\w+)")
    def update(self, request, item):
        self.records.get(item, {}).update(request.json)
        return self.get(request, item)

    @route("DELETE", r"/items/(\w+)")
    def delete(self, request, item):
        return Response(204 if self.records.pop(item, None) else 404)


class Api(Store):
    """It assigns its own IDs, and put() gives an existing row a new one."""

    KEY = "code"

    def create(self, name):
        self.api = Items(self.story)
        self.mapping = f", key: {{ src: id, dst: {self.KEY} }}"
        return {"url": self.api.url, "tables": {name: {
            **({} if self.KEY == "id" else {"key": {"field": self.KEY}}),
            "max_deletes": 1000,
            "fields": {self.KEY: "text", "name": "text", "note": "text"},
            "changes": {"call": "GET /items?since={since:ms}", "rows": "rows",
                        "every": "200ms", "overlap": "1s"},
            "get": "GET /items/{id}", "create": "POST /items", "update": "PATCH /items/{id}",
            "delete": "DELETE /items/{id}"}}}

    def put(self, key, name, note):
        with self.api.lock:
            self.delete(key)
            self.api.add({self.KEY: key, "name": name, "note": note})

    def rename(self, key, name):
        with self.api.lock:
            record, = (r for r in self.api.records.values() if r[self.KEY] == key)
            record["name"] = name
            del record["note"]

    def put_unreadable(self):
        with self.api.lock:
            self.api.records["none"] = {self.KEY: None, "name": "It has no ID."}

    def delete(self, key):
        with self.api.lock:
            self.api.records = {i: r for i, r in self.api.records.items() if r[self.KEY] != key}

    def rows(self):
        with self.api.lock:
            rows = {r[self.KEY]: (r["name"], r["note"]) for r in self.api.records.values()}
            assert len(rows) == len(self.api.records), f"duplicates: {self.api.records}"
            return rows

    def dump(self):
        return self.rows(), [r for r in self.api.requests if not r.startswith("GET")]


class ApiById(Api):
    KEY = "id"


# -- streams -------------------------------------------------------------------------------------


class Stream(System):
    def put(self, key, name, note):
        self.publish(json.dumps({"id": key, "name": name, "note": note}))

    def rename(self, key, name):
        self.publish(json.dumps({"id": key, "name": name}))

    def put_unreadable(self):
        self.publish('{"id": "b", "name": ')


class Files(Stream):
    def create(self, name):
        self.path, self.numbers = self.story.dir / name, itertools.count(1)
        self.path.mkdir()
        return {"path": str(self.path), "format": "ndjson", "every": "200ms"}

    def publish(self, message):
        (self.path / self.table).mkdir(exist_ok=True)
        (self.path / self.table / f"{next(self.numbers)}.ndjson").write_text(message + "\n")

    def text(self):
        return "".join(path.read_text() for path in self.path.rglob("*.ndjson"))


class Topics(Stream):
    def start(self):
        if not kafka.IS_INSTALLED:
            self.story.skipTest("Kafka is not installed")
        self.broker = kafka.Broker(self.story)

    def create(self, name):
        self.broker.create_topic(name)
        return json.loads(self.broker.connection(topic="{table}"))

    def publish(self, message):
        self.broker.produce(self.table, None, message)

    def text(self):
        return str(self.broker.read(self.table))


class RedisStreams(Stream):
    def start(self):
        self.server = Redis(self.story.sandbox)

    def create(self, name):
        return {"host": "127.0.0.1", "port": self.server.port, "stream": "{table}"}

    def text(self):
        return str(self.server.read_stream(self.table, "0-0"))


class Mqtt(Stream):
    def start(self):
        self.port = self.story.port()
        self.client = ["-h", "127.0.0.1", "-p", str(self.port), "-q", "1"]
        self.serve("/usr/sbin/mosquitto", self.port, through=launcher("mosquitto"))

    def create(self, name):
        # One client runs throughout, because an exiting one can lose a message. The first call
        # creates its session, in which the broker queues messages until it connects.
        reader = ["mosquitto_sub", *self.client, "-c", "-i", self.table, "-t", f"{self.table}/#"]
        subprocess.run([*reader, "-E"], check=True, capture_output=True)
        self.story.spawn(f"mqtt-{self.table}", reader)
        return {"host": "127.0.0.1", "port": self.port, "topic": "{table}"}

    def publish(self, message):
        subprocess.run(["mosquitto_pub", *self.client, "-r", "-t", self.table, "-m", message],
                       check=True)

    def text(self):
        return (self.story.dir / f"mqtt-{self.table}.log").read_text()


class JetStream(Stream):
    def start(self):
        self.port = self.story.port()
        self.serve("/usr/sbin/nats-server", self.port, "-js", through=launcher("nats"))

    def request(self, subject, body):
        with socket.create_connection(("127.0.0.1", self.port), 30) as link, \
                link.makefile() as lines:
            link.sendall(f"CONNECT {{}}\r\nSUB reply 1\r\n"
                         f"PUB {subject} reply {len(body)}\r\n{body}\r\n".encode())
            return next(json.loads(line) for line in lines if line.startswith("{"))

    def create(self, name):
        self.request(f"$JS.API.STREAM.CREATE.{name}", json.dumps({"name": name}))
        return {"url": f"nats://127.0.0.1:{self.port}", "stream": name, "subject": "{table}"}

    def publish(self, message):
        self.request(self.table, message)

    def text(self):
        last = self.request(f"$JS.API.STREAM.MSG.GET.{self.table}",
                            json.dumps({"last_by_subj": self.table}))
        return base64.b64decode(last.get("message", {}).get("data", "")).decode()


class Kinesis(Stream):
    def start(self):
        self.port = self.story.port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.serve(BUILD.parent / "moto/bin/moto_server", self.port, through=launcher("moto"))

    def call(self, action, **body):
        request = urllib.request.Request(self.url, json.dumps(body).encode(), {
            "X-Amz-Target": f"Kinesis_20131202.{action}",
            "Content-Type": "application/x-amz-json-1.1",
            "Authorization": "AWS4-HMAC-SHA256 Credential=a/20200101/us-east-1/kinesis/"
                             "aws4_request, SignedHeaders=host, Signature=0"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            return json.loads(reply.read() or "{}")

    def create(self, name):
        self.call("CreateStream", StreamName=name, ShardCount=1)
        return {"endpoint": self.url, "region": "us-east-1", "stream": "{table}",
                "access_key": "secret://dst", "secret_key": "secret://dst"}

    def text(self):
        start = self.call("GetShardIterator", StreamName=self.table,
                          ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
        records = self.call("GetRecords", **start)["Records"]
        return "".join(base64.b64decode(record["Data"]).decode() for record in records)


SYSTEMS = {
    "sqlite": Sql, "postgresql": Sql, "mariadb": Sql, "mysql": Sql, "mongodb": Documents,
    "opensearch": Index, "elasticsearch": Index, "duckdb": Duckdb, "ldap": Directory, "http": Api,
    "files": Files, "kafka": Topics, "kinesis": Kinesis, "mqtt": Mqtt, "nats": JetStream,
    "redis": RedisStreams, "iceberg": Iceberg}
