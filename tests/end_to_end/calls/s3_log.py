"""Each list is one object in S3. An append is a conditional write, so one that is not atomic loses an element."""

import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

s3 = boto3.client("s3", config=Config(retries={"total_max_attempts": 1}))


def read(key):
    try:
        found = s3.get_object(Bucket="lists", Key=key)
    except s3.exceptions.NoSuchKey:
        return [], {"IfNoneMatch": "*"}
    return json.load(found["Body"]), {"IfMatch": found["ETag"]}


def append(key, value):
    while True:
        values, condition = read(key)
        try:
            s3.put_object(Bucket="lists", Key=key, Body=json.dumps([*values, value]), **condition)
            return 200
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            os.write(1, f"PUT {status} {error.response['Error']['Code']}\n".encode())
            if status not in (409, 412):
                return 500


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.respond(200, json.dumps(read(self.path[1:])[0]).encode())

    def do_POST(self):
        self.respond(append(self.path[1:], json.loads(self.rfile.read(int(self.headers["Content-Length"])))), b"")

    def respond(self, status, body):
        self.send_response_only(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
