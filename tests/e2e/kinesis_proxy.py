"""Stands between a sync and moto, and refuses what Kinesis may refuse.

    kinesis_proxy.py PORT MOTO_PORT SEED

It makes the stream "item" if that is missing.
The file "records" has what boto3 has read from that
so far, one a line, and "faults" what was refused. While there is a file
"throttled", no record is taken.
"""
import collections
import http.client
import http.server
import json
import os
import random
import sys
import threading
import time

import boto3

PORT, MOTO_PORT, SEED = map(int, sys.argv[1:])
random.seed(SEED)
TOO_FAST = "ProvisionedThroughputExceededException"
faults = collections.Counter()


def ask_moto(headers, call):
    link = http.client.HTTPConnection("127.0.0.1", MOTO_PORT)
    link.request("POST", "/", json.dumps(call),
                 {k: v for k, v in headers.items() if k.lower() != "content-length"})
    answer = link.getresponse()
    return answer.status, json.load(answer)


def put_records(headers, call):
    luck = random.random()
    if luck < 0.05:
        faults["throttled"] += 1
        return 400, {"__type": TOO_FAST, "message": "Rate exceeded"}
    share = 1 if os.path.exists("throttled") else 0.15
    takes = [random.random() >= share for _ in call["Records"]]
    call["Records"] = [r for r, take in zip(call["Records"], takes) if take]
    taken = iter(ask_moto(headers, call)[1]["Records"] if any(takes) else [])
    if luck > 0.97:
        faults["taken_and_failed"] += 1
        return 500, {"__type": "InternalFailure"}
    faults["partial"] += any(takes) and not all(takes)
    codes = [TOO_FAST] if share == 1 else [TOO_FAST, "InternalFailure"]
    return 200, {
        "FailedRecordCount": takes.count(False),
        "Records": [next(taken) if take else {"ErrorCode": random.choice(codes)}
                    for take in takes]}


class Proxy(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with moto_lock:
            is_put = self.headers["X-Amz-Target"].endswith(".PutRecords")
            status, said = (put_records if is_put else ask_moto)(self.headers, call)
        body = json.dumps(said).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *words):
        pass


def replace(name, lines):
    with open(name + ".new", "w") as out:
        out.writelines(line + "\n" for line in lines)
    os.rename(name + ".new", name)


def read_news(places, lines):
    for i, place in enumerate(places):
        with moto_lock:
            got = kinesis.get_records(ShardIterator=place)
            replace("faults", [name for name, n in faults.items() if n])
        places[i] = got["NextShardIterator"]
        for record in got["Records"]:
            told = json.loads(record["Data"])
            lines.append(json.dumps({k: told[k] for k in ("synod_id", "before", "after")}))
    replace("records", lines)


# Two calls at once may get one sequence number from moto.
moto_lock = threading.Lock()
kinesis = boto3.client("kinesis", endpoint_url=f"http://127.0.0.1:{MOTO_PORT}",
                       region_name="us-east-1", aws_access_key_id="id",
                       aws_secret_access_key="key")
if "item" not in kinesis.list_streams()["StreamNames"]:
    kinesis.create_stream(StreamName="item", ShardCount=3)
places = [kinesis.get_shard_iterator(StreamName="item", ShardId=shard["ShardId"],
                                     ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
          for shard in kinesis.list_shards(StreamName="item")["Shards"]]
lines = []
read_news(places, lines)
server = http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Proxy)
threading.Thread(target=server.serve_forever, daemon=True).start()
while True:
    time.sleep(0.3)
    read_news(places, lines)
