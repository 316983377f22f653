"""The schema registry of a broker, asked by plain HTTP, and schemas for it."""

import http.client
import json
import re

from confluent_kafka import Producer

from testkit import cli

SETTINGS = {"martlet.registry.listeners": "127.0.0.1:0"}
PROTO_FILES = {
    "money.proto": 'syntax = "proto3"; package shop; message Money { int32 cents = 1; }',
    "order.proto": """
        syntax = "proto3";
        package shop;
        import "money.proto";
        import "google/protobuf/timestamp.proto";
        message Note { map<string, string> labels = 1; optional google.protobuf.Timestamp at = 2; }
        // Not the first message, so that its index matters.
        message Order { string customer = 1; Money total = 2; }""",
}


class Refused(Exception):
    def __init__(self, status, response):
        super().__init__(response)
        self.code, self.message = response["error_code"], response["message"]
        assert status in (self.code, self.code // 100)


class Registry:
    def __init__(self, broker):
        self.broker = broker

    @property
    def url(self):
        """Another one after each start."""
        return re.findall(r"the schema registry is served.*(http://[\d.:]+)", self.broker.log_text())[-1]

    def call(self, method, path, body=None):
        connection = http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=120)
        try:
            connection.request(method, path, body if body is None or isinstance(body, bytes) else json.dumps(body))
            response = connection.getresponse()
            result = json.loads(response.read() or "null")
        finally:
            connection.close()
        if response.status >= 300:
            raise Refused(response.status, result)
        return result

    def get(self, path):
        return self.call("GET", path)

    def refusal(self, method, path, body=None):
        """The error code; None for a success."""
        try:
            self.call(method, path, body)
        except Refused as refused:
            return refused.code

    def register(self, subject, body):
        return self.call("POST", f"/subjects/{subject}/versions", body)["id"]

    def refusal_of(self, subject, body):
        return self.refusal("POST", f"/subjects/{subject}/versions", body)

    def forget(self, path):
        self.call("DELETE", path)
        self.call("DELETE", f"{path}?permanent=true")

    def records(self):
        """The keys and values of the topic."""
        lines = cli.call(
            self.broker, "consume", "_schemas", "--from", "beginning", "--until-end", "--json"
        ).splitlines()
        return [(record["key"], record["value"]) for record in map(json.loads, lines)]

    def copy_in(self, records):
        producer = Producer(
            {"bootstrap.servers": self.broker.address, "compression.type": "gzip", "enable.idempotence": True}
        )
        errors = []
        for key, value in records:
            producer.produce("_schemas", value, key, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(60) == 0 and not any(errors)


def avro(name="View", **fields):
    """The body of a request with a record. A field is a type, or a pair of a type and a default."""
    listed = [
        {"name": field, **({"type": kind[0], "default": kind[1]} if isinstance(kind, tuple) else {"type": kind})}
        for field, kind in fields.items()
    ]
    return {"schema": json.dumps({"type": "record", "name": name, "fields": listed}, separators=(",", ":"))}


def protobuf(text):
    return {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; {text}'}


def json_schema(**keywords):
    return {"schemaType": "JSON", "schema": json.dumps(keywords)}


def referring(body, name, subject, version=1):
    return body | {"references": [{"name": name, "subject": subject, "version": version}]}


def stored(subject, number, body):
    """The key and the value by which Confluent's registry stores a subject's first version with this id."""
    place = {"subject": subject, "version": 1}
    return json.dumps({"keytype": "SCHEMA", **place, "magic": 1}), json.dumps(
        {**place, "id": number, **body, "deleted": False}
    )
