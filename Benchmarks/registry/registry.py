"""What the schema registry and the validation of produced records cost.

    load [--count 100000]    the start with so many schemas, their memory, lookups, registrations
    validation               the broker's CPU for produced records, without and with validation

Needs Python and, for the lookups, wrk (sudo apt install wrk).
"""

import http.client
import json
import os
import pathlib
import re
import statistics
import subprocess
import time

from benchkit import producing
from benchkit.figures import summary
from benchkit.servers import Broker, new_folder
from testkit.cli import martlet
from testkit.codec import signed_varint
from testkit.record_batches import build_batch


class Registry(Broker):
    def __init__(self, binary, data):
        super().__init__(binary, data, "martlet.registry.listeners=127.0.0.1:0")
        self.registry_address = self.logged("schema registry").rsplit("http://", 1)[1].strip()
        self.connection = http.client.HTTPConnection(self.registry_address)

    def call(self, method, path, body=None):
        self.connection.request(method, path, body and json.dumps(body))
        response = self.connection.getresponse()
        content = json.load(response)
        assert response.status == 200, content
        return content


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def schema_of(kind, number):
    """A schema of its own for each number, which may follow any other. In Avro it has 700 bytes."""
    names = [f"field_{index}_{number:07}" for index in range(10)]
    if kind == "PROTOBUF":
        fields = "".join(f"string {name} = {n};" for n, name in enumerate(names, 1))
        return f'syntax = "proto3"; message View {{{fields}}}'
    if kind == "JSON":
        return compact({"description": str(number), "properties": {name[:7]: {"type": "string"} for name in names}})
    fields = [{"name": name, "type": ["null", "string"], "default": None} for name in names]
    return compact({"type": "record", "name": "View", "fields": fields})


def load(options, data):
    registry = Registry(options.binary, data)
    empty = registry.memory()[0]
    lines = []
    for number in range(1, options.count + 1):
        place = {"subject": f"subject-{number}", "version": 1}
        value = place | {"id": number, "schema": schema_of("AVRO", number), "deleted": False}
        lines.append(f"{compact({'keytype': 'SCHEMA'} | place | {'magic': 1})}\t{compact(value)}\n")
    # A registry writes a batch for each schema.
    command = ["produce", "_schemas", "-K", r"\t", "--batch-size", "1", "-q"]
    martlet(*command, broker=registry, status=0, timeout=None, input="".join(lines))
    seconds, memory = [], []
    for _ in range(options.rounds):
        registry.stop()
        began = time.monotonic()
        registry = Registry(options.binary, data)
        registry.call("GET", f"/schemas/ids/{options.count}")
        seconds.append(time.monotonic() - began)
        memory.append(registry.memory()[1] - empty)
    print(
        f"{options.count:,} schemas of {len(schema_of('AVRO', 1))} bytes: ready after {summary(seconds)} s, "
        f"at most {summary(memory, 0)} MB above an empty broker"
    )
    for kind in ("AVRO", "PROTOBUF", "JSON"):
        registrations(registry, kind, options.registrations)
    lookups(options, registry, data)
    registry.stop()


def registrations(registry, kind, count):
    times = []
    for number in range(count):
        body = {"schemaType": kind, "schema": schema_of(kind, 5_000_000 + number)}
        began = time.monotonic()
        registry.call("POST", f"/subjects/{kind}-{number // 10}/versions", body)
        times.append((time.monotonic() - began) * 1000)
    p99 = sorted(times)[count * 99 // 100 - 1]
    print(f"registering a new version, {kind}: median {statistics.median(times):.1f} ms, p99 {p99:.1f} ms")


def lookups(options, registry, data):
    script = pathlib.Path(data, "lookups.lua")
    script.write_text(
        f'request = function() return wrk.format("GET", "/schemas/ids/" .. math.random({options.count})) end'
    )
    first, *_, last = sorted(os.sched_getaffinity(0))
    subprocess.run(["taskset", "-acp", str(first), str(registry.process.pid)], check=True, capture_output=True)
    rates = []
    for _ in range(options.rounds):
        report = subprocess.check_output(
            [
                "taskset",
                "-c",
                str(last),
                "wrk",
                "-t1",
                "-c16",
                "-d2s",
                "-s",
                script,
                f"http://{registry.registry_address}",
            ],
            text=True,
        )
        assert "Non-2xx" not in report, report
        rates.append(float(re.search(r"Requests/sec:\s+(\S+)", report)[1]))
    print(f"lookups of random ids, the broker on one core: {summary(rates, 0)} a second")


def validation(options, data):
    text = b"twenty bytes of text"
    payloads = {
        "AVRO": (b"\x02" + signed_varint(len(text)) + text) * 10,
        "PROTOBUF": b"\0" + b"".join(bytes([number << 3 | 2, len(text)]) + text for number in range(1, 11)),
        "JSON": compact({f"field_{index}": text.decode() for index in range(10)}).encode(),
    }
    levels = ("false", "true", "full")
    batches = options.batches
    each = 250
    for kind, payload in payloads.items():
        registry = Registry(options.binary, f"{data}/{kind}")
        for level in levels:
            registry.create(level, 1, f"martlet.value.schema.validation={level}")
            registry.call(
                "POST", f"/subjects/{level}-value/versions", {"schemaType": kind, "schema": schema_of(kind, 1)}
            )
        batch, connection = build_batch([(None, b"\0\0\0\0\1" + payload)] * each), producing.Connection(registry.port)
        costs = {level: [] for level in levels}
        for level in levels * options.rounds:
            before = registry.cpu()
            connection.pour([producing.produce(level, {0: batch})] * batches, in_flight=16)
            costs[level].append((registry.cpu() - before) / (len(batch) * batches / 1e9))
        print(
            f"{kind}, records of {len(payload) + 5} bytes, CPU s/GB: "
            + ", ".join(f"{level} {summary(costs[level])}" for level in levels)
        )
        registry.stop()


MEASUREMENTS = {"load": load, "validation": validation}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--count", 100_000, tiny=100, help="of the stored schemas")
    parser.add_size("--registrations", 500, tiny=10, help="in each format")
    parser.add_size("--batches", 2_000, tiny=10, help="in each measurement of validation")


def main(options):
    for name in options.measurements:
        with new_folder() as data:
            MEASUREMENTS[name](options, data)
