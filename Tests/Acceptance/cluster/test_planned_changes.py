"""What is planned loses nothing, and a deletion ends although a broker was away."""

import threading

import pytest
from confluent_kafka import Producer

from testkit import cli, replicated_topic
from testkit.clients import Confluent
from testkit.clusters import Cluster
from testkit.gray_failures import SickDisk
from testkit.transactions import call
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet


def leader(broker):
    return call(broker, "Metadata", 8, topics=[{"name": "t"}])["topics"][0]["partitions"][0]["leaderId"]


def directories(broker):
    return sorted(path.name for path in broker.data.glob("t-0*"))


def write(producer, value):
    errors = []
    producer.produce("t", value, on_delivery=lambda error, _: errors.append(error))
    assert producer.flush(60) == 0 and errors == [None]


@pytest.mark.parametrize("change", ["stop", pytest.param("demote", marks=pytest.mark.nightly)])
def test_a_leader_hands_over_its_records_with_acks_1(tmp_path, request, change):
    # The successor has to stay in sync while its disk hangs.
    cluster = Cluster(tmp_path, {"martlet.demotion.enable": "false", "martlet.disk.timeout.ms": 600_000})
    request.node.brokers = first, second, third = cluster.brokers
    disk = SickDisk(second)
    with cluster:
        replicated_topic.create(cluster)
        quick = Producer({"bootstrap.servers": first.address, "acks": 1, "linger.ms": 0})
        safe = Producer({"bootstrap.servers": third.address, "enable.idempotence": True})
        write(safe, "0")
        # The successor's fetch gets the next record, and none of those after it.
        with disk.hung():
            for number in range(1, 10):
                write(quick, str(number))
            thread = threading.Thread(target=first.stop if change == "stop" else lambda: call_demotion(third))
            thread.start()
            # A leader that did not wait for its successor would have handed over by then.
            thread.join(0.5)
        thread.join()
        wait_until(lambda: leader(third) == 2)
        # This record commits all that the new leader has.
        write(safe, "10")
        assert [int(record.value) for record in Confluent().consume(third, "t", 0)] == list(range(11))


def call_demotion(broker):
    cli.call(broker, "cluster", "demote", "1")


@pytest.mark.parametrize(
    "change", ["delete", *(pytest.param(each, marks=pytest.mark.nightly) for each in ("recreate", "move", "remove"))]
)
def test_a_broker_deletes_what_was_removed_while_it_was_away(cluster, change):
    away = cluster.brokers[2]
    wait_until(lambda: directories(away))
    away.stop()
    if change in ("delete", "recreate"):
        cluster.call("topic", "delete", "t", "--yes")
    else:
        cluster.call("cluster", "move", "t", "--to", "1,2")
    if change == "recreate":
        replicated_topic.create(cluster)
    if change == "remove":
        assert call(cluster.brokers[0], "UnregisterBroker", 0, brokerId=3)["errorCode"] == 0
    assert directories(away) == ["t-0"]
    away.start()
    wait_until(lambda: directories(away) == (["t-0"] if change == "recreate" else []))
    assert not any(path.stat().st_size for path in away.data.glob("t-0/*.log"))


@pytest.mark.nightly
@pytest.mark.parametrize("place", ["topic", "file"])
def test_a_lower_flush_messages_does_not_make_a_crashed_broker_complete(tmp_path, request, place):
    settings = {"log.flush.interval.messages": 1000} if place == "file" else {}
    with Cluster(tmp_path, settings) as cluster:
        request.node.brokers = cluster.brokers
        first, second, third = cluster.brokers
        replicated_topic.create(cluster)
        if place == "topic":
            cluster.call("config", "set", "--topic", "t", "flush.messages=1000")
            wait_until(lambda: b"flush.messages" in (second.data / "metadata-copy").read_bytes())
        replicated_topic.write(cluster, range(10))
        third.stop()
        second.kill()
        wait_until(lambda: eligible(first) == [2])
        if place == "topic":
            cli.call(first, "config", "set", "--topic", "t", "flush.messages=1")
        second.settings["log.flush.interval.messages"] = 1
        # Without a leader the broker cannot get in sync, so its registration alone decides.
        first.stop()
        second.start()
        assert eligible(second) == [1]


def eligible(broker):
    response = call(broker, "DescribeTopicPartitions", 0, topics=[{"name": "t"}], responsePartitionLimit=10)
    return response["topics"][0]["partitions"][0]["eligibleLeaderReplicas"]
