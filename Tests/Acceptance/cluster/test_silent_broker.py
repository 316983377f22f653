"""Martlet's own client goes on when the roles of a paused broker have moved, without waiting for its time-outs."""

import contextlib
import signal
import subprocess
import time

import pytest

from testkit.cli import martlet
from testkit.clusters import Cluster
from testkit.paths import BINARY
from testkit.programs import Program
from testkit.transactions import call
from testkit.waiting import wait_for_value

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

# Shorter than the 30 s after which a client gives up a request in any case.
BEFORE_TIMEOUT_SECONDS = 25


def coordinator_of(cluster, group):
    found = wait_for_value(
        lambda: call(cluster.brokers[0], "FindCoordinator", 1, key=group),
        lambda row: row["errorCode"] == 0,
        seconds=120,
    )
    return found["nodeId"]


def committed_offset(broker, group):
    response = call(broker, "OffsetFetch", 5, groupId=group, topics=[{"name": "t", "partitionIndexes": [0]}])
    return [row["committedOffset"] for topic in response["topics"] for row in topic["partitions"]]


def test_producers_and_consumers_leave_a_paused_leader_and_coordinator(tmp_path):
    with Cluster(tmp_path, {"offsets.topic.num.partitions": 1}) as cluster, contextlib.ExitStack() as stack:

        def start(*arguments, **options):
            return stack.enter_context(Program(BINARY, *arguments, "-b", cluster.address, **options))

        def write_and_read(value, seconds):
            deadline = time.monotonic() + seconds
            print(value, file=producer.process.stdin, flush=True)
            for reader in readers:
                reader.wait_for(f"^{value}$", deadline - time.monotonic())

        node = coordinator_of(cluster, "g")
        paused = cluster.brokers[node - 1]
        others = [other for other in (1, 2, 3) if other != node]
        topic = {
            "name": "t",
            "numPartitions": -1,
            "replicationFactor": -1,
            "assignments": [{"partitionIndex": 0, "brokerIds": [node, *others]}],
        }
        assert call(paused, "CreateTopics", 5, topics=[topic], timeoutMs=30_000)["topics"][0]["errorCode"] == 0
        cluster.call("config", "set", "--group", "s", "share.auto.offset.reset=earliest")
        producer = start("produce", "t", stdin=subprocess.PIPE)
        readers = [
            start("consume", "t", "--from", "beginning"),
            start("consume", "t", "--from", "beginning", "--group", "g"),
            start("consume", "t", "--share", "--group", "s"),
        ]
        write_and_read("before", seconds=120)
        paused.process.send_signal(signal.SIGSTOP)
        stack.callback(paused.process.send_signal, signal.SIGCONT)
        write_and_read("during", seconds=BEFORE_TIMEOUT_SECONDS)
        wait_for_value(
            lambda: [committed_offset(cluster.brokers[other - 1], "g") for other in others],
            lambda offsets: [2] in offsets,
            seconds=60,
        )
        stored = martlet("consume", "t", "--until-end", broker=cluster, status=0).stdout
        assert stored.split() == ["before", "during"]
