"""Every response compared with Apache Kafka's, and the document of the differences that are meant."""
import os
import subprocess
import sys
from pathlib import Path

import pytest

import brokers
import compatibility
from conftest import need

AREAS = (
    "framing,apiversions,metadata,produce,idempotence,fetch,fetchsession,offsets,topics,configs,cluster,"
    "coordinator,group,groupoffsets,consumergroup,sharegroup,streamsgroup,txninit,txn1,txn2,txnoffsets,security")
# A fetch session belongs to one shard, and which shard gets a new connection depends on the scenarios that run beside this one.
OF_ONE_SHARD = "session_other_connection"
SETTINGS = {
    "num.partitions": 1, "offsets.topic.replication.factor": 1, "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1, "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1, "group.initial.rebalance.delay.ms": 0,
}


@pytest.mark.gate
@pytest.mark.timeout(600)
@pytest.mark.parametrize("shards, selection", [
    pytest.param(3, ["--only", AREAS, "--skip", OF_ONE_SHARD], id="three-shards"),
    pytest.param(1, ["--only", OF_ONE_SHARD], id="one-shard")])
def test_no_difference_that_is_not_accepted(make_broker, shards, selection):
    home = need("WIRE_HOME")
    broker = make_broker(settings=SETTINGS | {"martlet.shards": shards}).start()
    accept = [] if brokers.REFERENCE else ["--accept", str(compatibility.ACCEPTED)]
    done = subprocess.run(
        [sys.executable, "-m", "wire.diff", "--golden", "wire/golden", "--b", broker.address, *selection, *accept],
        cwd=home, env={**os.environ, "PYTHONDONTWRITEBYTECODE": "1"}, text=True, stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT)
    lines = [line for line in done.stdout.splitlines() if not line.startswith("same ")]
    print("\n".join(lines))
    assert done.returncode == 0, "\n".join(lines[-200:])


def test_compatibility_document_is_up_to_date():
    assert compatibility.DOCUMENT.read_text() == compatibility.document(), "run `make compatibility`"


@pytest.mark.gate
def test_every_accepted_difference_is_agreed():
    home = Path(need("WIRE_HOME"))
    agreed = {row[:2] for row in compatibility.differences((home / "wire/accept/groups.txt").read_text())}
    ours = {row[:2] for row in compatibility.differences(compatibility.ACCEPTED.read_text())}
    # That list is older than share groups.
    of_share_groups = {("share_state_rpcs", "*"), ("share_fetch_errors", "unknown topic id")}
    assert {(scenario.split("[")[0], part) for scenario, part in ours - agreed} <= of_share_groups, "an accepted difference that nobody has agreed to"
