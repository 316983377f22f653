"""Frames made to hurt, from several clients at once, beside others whose data has to stay right."""

import json
import os
import subprocess
import sys
import threading

import pytest

from testkit import clients, records, transactions
from testkit.paths import TESTS
from testkit.raw import Raw
from testkit.selection import SEED

FRAMES = int(os.environ.get("FUZZ_FRAMES", 100_000))
SENDERS = 4
# So many frames a second are less than the broker handles on the slowest machine.
SLOWEST = 100
MAXIMUM_RESIDENT_BYTES = 512 << 20
BYSTANDER = "bystander-of-the-fuzzer"
# Records a second of each bystander, of which there is one for each codec.
BYSTANDER_RATE = 150
# All that changed settings of the broker could do to a topic, its own settings keep off.
BYSTANDER_SETTINGS = {
    "retention.ms": "-1",
    "retention.bytes": "-1",
    "cleanup.policy": "delete",
    "max.message.bytes": "1048588",
    "message.timestamp.type": "CreateTime",
    "message.timestamp.before.max.ms": str((1 << 63) - 1),
    "message.timestamp.after.max.ms": str((1 << 63) - 1),
    "compression.type": "producer",
    "min.insync.replicas": "1",
    "flush.messages": "1",
}


@pytest.mark.martlet
@pytest.mark.timeout(FRAMES / SLOWEST + 300)
@pytest.mark.parametrize(
    "count", [pytest.param(5_000, id="few"), pytest.param(FRAMES, id="many", marks=pytest.mark.nightly)]
)
def test_no_frame_hurts_a_bystander(make_broker, tmp_path, count):
    directories = [tmp_path / "one", tmp_path / "two"]
    # The senders use the same producer ids on many connections, of which the broker would close the older ones.
    broker = make_broker(
        settings={"log.dirs": ",".join(map(str, directories)), "martlet.transaction.connection.fencing.enable": "false"}
    ).start()
    pid = broker.pid
    keep_quotas_off(broker)
    stop = threading.Event()
    bystanders = [Bystander(broker, codec, stop) for codec in records.CODECS]
    memory = Memory(broker)
    counts = send_frames(broker, count, directories, tmp_path)
    stop.set()
    for bystander in bystanders:
        bystander.producing.finish()
    memory.finish()

    assert broker.process.poll() is None and broker.pid == pid, "the broker ended"
    last = Raw(broker)
    assert last.api_versions()[0] == 0
    last.close()
    for bystander in bystanders:
        bystander.check()
    sent = sum(bystander.progress.sent for bystander in bystanders)
    print(
        f"seed {SEED}: {counts['frames']} frames, {counts}; {sent} records beside them, "
        f"at most {memory.peak >> 20} MiB, {memory.last >> 20} MiB at the end"
    )
    assert memory.peak < MAXIMUM_RESIDENT_BYTES
    assert "fatal" not in broker.log_text().lower()
    assert broker.stop() == 0


def send_frames(broker, total, directories, folder):
    """Runs the senders, each with a seed of its own; the sum of what they count."""
    share = -(-total // SENDERS)
    senders = [
        subprocess.Popen(
            [
                sys.executable,
                "-B",
                "-m",
                "testkit.frames",
                broker.host,
                str(broker.port),
                "--seed",
                str(SEED + number),
                "--frames",
                str(share),
                "--last",
                folder / f"last-{number}.hex",
                "--paths",
                *directories,
                "/nowhere",
            ],
            cwd=TESTS,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        for number in range(SENDERS)
    ]
    counts = {}
    for number, sender in enumerate(senders):
        output, errors = sender.communicate(timeout=total / SLOWEST + 60)
        assert sender.returncode == 0, (
            f"MARTLET_SEED={SEED} failed in sender {number}; its last frames are in {folder}/last-{number}.hex, for "
            f"python -m testkit.frames --replay:\n{output}{errors}"
        )
        for name, count in json.loads(output).items():
            counts[name] = counts.get(name, 0) + count
    return counts


class Bystander:
    """A producer of one codec, until it is stopped; the broker must not hold against it what others pack."""

    def __init__(self, broker, codec, stop):
        self.broker, self.codec, self.stop = broker, codec, stop
        self.topic = f"{BYSTANDER}-{codec}"
        self.progress = clients.Progress()
        clients.create_topic(broker, self.topic, **BYSTANDER_SETTINGS)
        self.producing = clients.Background(self.produce)

    def produce(self):
        clients.Confluent().produce(self.broker, self.topic, 0, self.codec, self.numbers(), self.progress)

    def numbers(self):
        number = 0
        while not self.stop.wait(1 / BYSTANDER_RATE):
            yield number
            number += 1

    def check(self):
        assert not self.progress.failed, self.codec
        assert self.progress.delivered == self.progress.sent
        found = clients.Confluent().consume(self.broker, self.topic, 0)
        records.check(found, self.progress.sent, clients.Confluent(), self.progress.acknowledged)


def keep_quotas_off(broker):
    """The bystanders' own quotas, which come before those that the frames may set for everybody."""
    entity = [{"entityType": "user", "entityName": "ANONYMOUS"}, {"entityType": "client-id", "entityName": "rdkafka"}]
    quotas = {"producer_byte_rate": 1e12, "consumer_byte_rate": 1e12, "request_percentage": 1e6}
    operations = [{"key": key, "value": value} for key, value in quotas.items()]
    response = transactions.call(broker, "AlterClientQuotas", 0, entries=[{"entity": entity, "ops": operations}])
    assert [entry["errorCode"] for entry in response["entries"]] == [0]


class Memory:
    """The broker's resident memory, looked at until the end."""

    def __init__(self, broker):
        self.peak = self.last = 0
        self.stopped = threading.Event()
        self.watcher = clients.Background(self.watch, broker)

    def watch(self, broker):
        while not self.stopped.wait(0.2):
            self.last = broker.resident_bytes()
            self.peak = max(self.peak, self.last)

    def finish(self):
        self.stopped.set()
        self.watcher.finish()
