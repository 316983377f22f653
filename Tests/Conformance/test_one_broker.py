"""Every response compared with Apache Kafka's, and the document of the differences that are meant."""

import subprocess
import sys

import pytest

from Conformance import compatibility, vectors
from testkit import brokers
from testkit.paths import TESTS
from testkit.selection import need

# A fetch session belongs to one shard, and which shard gets a new connection depends on the scenarios that run beside
# this one.
OF_ONE_SHARD = "session_other_connection"
SETTINGS = {
    "num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
}


@pytest.mark.gate
@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "shards, selection",
    [
        pytest.param(3, ["--skip", OF_ONE_SHARD], id="three-shards"),
        pytest.param(1, ["--only", OF_ONE_SHARD], id="one-shard"),
    ],
)
def test_no_difference_that_is_not_accepted(make_broker, shards, selection):
    need("KAFKA_HOME")
    broker = make_broker(settings=SETTINGS | {"martlet.shards": shards}).start()
    accept = [] if brokers.REFERENCE else ["--accept", str(compatibility.ACCEPTED)]
    done = subprocess.run(
        [sys.executable, "-B", "-m", "Conformance", broker.address, *selection, *accept],
        cwd=TESTS,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    print(done.stdout)
    assert done.returncode == 0, "\n".join(done.stdout.splitlines()[-200:])


def test_compatibility_document_is_up_to_date():
    assert compatibility.DOCUMENT.read_text() == compatibility.document(), "run `make compatibility`"


@pytest.mark.gate
def test_the_codec_writes_the_recorded_vectors():
    need("KAFKA_HOME")
    assert list(vectors.lines()) == (TESTS / "Conformance/vectors.jsonl").read_text().splitlines()
