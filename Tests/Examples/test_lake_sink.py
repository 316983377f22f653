"""The sink of Examples/lake without Java. The test writes the events, with a schema recorded from Debezium 3.6.3."""

import io
import json
import os
import signal
import struct
import subprocess
from decimal import Decimal
from pathlib import Path

import fastavro
import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewPartitions

from testkit import clients, raw
from testkit.paths import ROOT
from testkit.programs import Program

pytestmark = pytest.mark.nightly
TOPIC = "shop.public.orders"
EXAMPLE = ROOT / "Examples/lake"
PYTHON = ROOT / ".build/examples/lake/bin/python"
SCHEMA = Path(__file__).with_name("debezium-orders.avsc").read_text()
SOURCE = {"version": "3.6.3.Final", "connector": "postgresql", "name": "shop", "ts_ms": 0}
SOURCE |= {"db": "postgres", "schema": "public", "table": "orders"}


class Pipeline:
    """Plays Debezium's part, and runs the example's scripts."""

    def __init__(self, registry, directory):
        self.registry = registry
        self.broker = registry.broker
        self.environment = os.environ | {
            "BOOTSTRAP": self.broker.address,
            "REGISTRY": registry.url,
            "DATA": str(directory),
            "PYTHONUNBUFFERED": "1",
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        clients.create_topic(self.broker, TOPIC)
        self.admin = AdminClient({"bootstrap.servers": self.broker.address})
        self.producer = Producer({"bootstrap.servers": self.broker.address, "transactional.id": "debezium"})
        self.producer.init_transactions()
        self.schema = json.loads(SCHEMA)
        subprocess.run([PYTHON, EXAMPLE / "lake.py"], env=self.environment, check=True)

    def add_column(self, name):
        row = self.schema["fields"][0]["type"][1]
        row["fields"].append({"name": name, "type": ["null", "string"], "default": None})

    def event(self, op, before=None, after=None, snapshot="false", headers=None):
        schema_id = self.registry.register(f"{TOPIC}-value", {"schema": json.dumps(self.schema)})
        value = io.BytesIO()
        value.write(struct.pack(">bi", 0, schema_id))
        event = {"op": op, "before": before, "after": after, "source": SOURCE | {"snapshot": snapshot}}
        fastavro.schemaless_writer(value, self.schema, event)
        return {"value": value.getvalue(), "headers": headers or {}}

    def insert(self, id):
        return self.event("c", after=order(id))

    def delete(self, id):
        return self.event("d", before=order(id))

    def send(self, *records, abort=False):
        """Writes one transaction. Its marker takes an offset too."""
        self.producer.begin_transaction()
        for record in records:
            self.producer.produce(TOPIC, partition=0, **record)
        self.producer.flush()
        if abort:
            self.producer.abort_transaction()
        else:
            self.producer.commit_transaction()

    def remove_records_before(self, offset):
        assert raw.delete_records(self.broker, TOPIC, before=offset) == 0

    def start(self, *arguments):
        return Program(PYTHON, *arguments, cwd=EXAMPLE, env=self.environment)

    def sink_until(self, pattern):
        """Runs a sink until it prints this, and kills it."""
        with self.start("sink.py") as sink:
            sink.wait_for(pattern)
            return sink.lines

    def python(self, code):
        """Runs code in which `table` is the Iceberg table, and returns its output."""
        command = [PYTHON, "-c", f"import json, lake; table = lake.open_table(); {code}"]
        return subprocess.check_output(command, cwd=EXAMPLE, env=self.environment, text=True)

    def rows(self, *columns):
        printed = self.python("print(json.dumps(table.scan().to_arrow().to_pylist(), default=str))")
        return sorted(tuple(row[column] for column in columns) for row in json.loads(printed))

    def keys(self):
        return [key for (key,) in self.rows("id")]


def order(id, customer="Ann", **others):
    return {"id": id, "customer": customer, "amount": Decimal("1.50"), "placed": "2026-03-01T09:30:00.000000Z"} | others


@pytest.fixture
def pipeline(registry, tmp_path):
    return Pipeline(registry, tmp_path)


def test_all_kinds_of_changes_are_one_commit(pipeline):
    pipeline.send(*map(pipeline.insert, [0, 1, 2, 3]))
    pipeline.sink_until("next offset is 5$")
    count_commits = "print(len(table.metadata.metadata_log))"
    commits = int(pipeline.python(count_commits))

    pipeline.send(pipeline.insert(99), abort=True)
    tombstone = {"value": None}
    key_change = pipeline.event("c", after=order(10), headers={"__debezium.oldkey": '{"id":0}'})
    pipeline.add_column("coupon")
    update = pipeline.event("u", before=order(2), after=order(2, "Bob", coupon="SPRING"))
    pipeline.send(key_change, pipeline.delete(1), tombstone, update, pipeline.insert(4), pipeline.delete(4))
    assert pipeline.sink_until("next offset is 14$")[0] == "reading from offset 5"
    assert pipeline.rows("id", "customer", "coupon") == [(2, "Bob", "SPRING"), (3, "Ann", None), (10, "Ann", None)]
    assert int(pipeline.python(count_commits)) == commits + 1


def test_a_repeated_snapshot_removes_the_rows_of_the_interrupted_one(pipeline):
    pipeline.send(pipeline.event("r", after=order(1), snapshot="first"))
    pipeline.sink_until("next offset is 2$")
    pipeline.send(
        pipeline.event("r", after=order(2), snapshot="first"), pipeline.event("r", after=order(3), snapshot="last")
    )
    pipeline.sink_until("next offset is 5$")
    assert pipeline.keys() == [2, 3]


def test_a_sink_that_was_replaced_cannot_commit(pipeline):
    # The table gets its columns first. Otherwise the zombie would fail because it adds them a second time.
    pipeline.send(pipeline.insert(1))
    pipeline.sink_until("next offset is 2$")
    with pipeline.start("sink.py") as zombie:
        zombie.wait_for("reading from offset 2")
        zombie.process.send_signal(signal.SIGSTOP)
        # These leave no file behind, so pyiceberg's own check for conflicts would let the zombie pass.
        pipeline.send(pipeline.insert(5), pipeline.delete(5))
        pipeline.sink_until("next offset is 5$")
        zombie.process.send_signal(signal.SIGCONT)
        assert "Somebody else has written" in zombie.wait_for("Somebody else|committed")


def test_the_offset_follows_a_rollback_and_outlasts_its_snapshot(pipeline):
    pipeline.send(pipeline.insert(1))
    pipeline.sink_until("next offset is 2$")
    pipeline.send(pipeline.insert(2))
    pipeline.sink_until("next offset is 4$")
    pipeline.python("table.manage_snapshots().rollback_to_snapshot(table.snapshots()[1].snapshot_id).commit()")
    assert pipeline.sink_until("next offset is 4$")[0] == "reading from offset 2"

    compact = "table.overwrite(table.scan().to_arrow())"
    expire = "table.maintenance.expire_snapshots().by_ids([s.snapshot_id for s in table.snapshots()[:-1]]).commit()"
    assert pipeline.python(f"{compact}; {expire}; print(len(table.snapshots()))") == "1\n"
    assert pipeline.sink_until("reading") == ["reading from offset 4"]
    assert pipeline.keys() == [1, 2]


def test_only_the_removal_of_unread_records_stops_the_sink(pipeline):
    pipeline.send(pipeline.insert(1))
    pipeline.sink_until("next offset is 2$")
    pipeline.remove_records_before(2)
    pipeline.send(pipeline.insert(2))
    pipeline.sink_until("next offset is 4$")

    pipeline.send(pipeline.insert(3), pipeline.insert(4))
    pipeline.remove_records_before(5)
    pipeline.sink_until("changes are missing")
    assert pipeline.keys() == [1, 2]


def test_another_topic_of_the_same_name_stops_the_sink(pipeline):
    pipeline.send(pipeline.insert(1))
    pipeline.sink_until("next offset is 2$")
    pipeline.admin.delete_topics([TOPIC])[TOPIC].result()
    clients.create_topic(pipeline.broker, TOPIC)
    producer = Producer({"bootstrap.servers": pipeline.broker.address})
    for id in range(2, 7):
        producer.produce(TOPIC, **pipeline.insert(id))
    producer.flush()
    pipeline.sink_until("deleted and created again")
    assert pipeline.keys() == [1]


def test_more_partitions_stop_a_running_sink(pipeline):
    with pipeline.start("sink.py") as sink:
        sink.wait_for("reading")
        pipeline.admin.create_partitions([NewPartitions(TOPIC, 2)])[TOPIC].result()
        sink.wait_for("more partitions")


def test_an_undecodable_record_stops_the_sink_until_it_is_skipped(pipeline):
    unknown_schema = {"value": struct.pack(">bi", 0, 999)}
    pipeline.send({"value": b"nonsense"}, pipeline.insert(1), unknown_schema, pipeline.insert(2))
    for offset, reason, keys in [(0, "does not begin", []), (2, "no schema 999", [1])]:
        pipeline.sink_until(f"offset {offset} cannot be decoded .*{reason}")
        assert pipeline.keys() == keys
        with pipeline.start("skip.py", offset + 1) as skip:
            skip.wait_for("has not stopped")
        with pipeline.start("skip.py", offset) as skip:
            skip.wait_for("skipped")
    pipeline.sink_until("next offset is 5$")
    assert pipeline.keys() == [1, 2]


def test_a_registry_that_is_down_does_not_make_a_record_undecodable(pipeline):
    pipeline.send(pipeline.insert(1))
    pipeline.environment["REGISTRY"] = "http://127.0.0.1:1"
    lines = pipeline.sink_until(r"^requests.exceptions.ConnectionError|cannot be decoded")
    assert not any("cannot be decoded" in line for line in lines)
