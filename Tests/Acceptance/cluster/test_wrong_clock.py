"""Brokers have wrong clocks."""

import contextlib
import json
import time

import pytest

from testkit import clients, http_api, wire
from testkit.brokers import StartFailed
from testkit.cli import call, describe_topic, martlet
from testkit.clocks import AdjustableClock, shifted_clock, start_with_environment
from testkit.clusters import Cluster
from testkit.raw import Raw
from testkit.record_batches import build_batch
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


def start_with_clock(broker, shift):
    start_with_environment(broker, shifted_clock(shift))


def test_a_broker_does_not_start_until_its_clock_is_corrected(tmp_path):
    with Cluster(tmp_path, {}) as cluster:
        wrong = cluster.brokers[0]
        assert wrong.stop() == 0
        for shift, direction in ("+365d", "ahead of"), ("-365d", "behind"):
            with pytest.raises(StartFailed, match=f"minutes {direction} those of 2 running brokers"):
                start_with_clock(wrong, shift)
        start_with_clock(wrong, "+0d")


def test_one_wrong_clock_keeps_no_other_broker_out(tmp_path):
    with Cluster(tmp_path, {}) as cluster:
        wrong, second, third = cluster.brokers
        for broker in cluster.brokers:
            assert broker.stop() == 0
        start_with_clock(wrong, "+365d")
        # The second broker finds only the wrong clock, and the third finds two that disagree.
        second.start()
        third.start()


def test_a_broker_that_starts_in_the_future_deletes_nothing_early(tmp_path):
    settings = {"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200}
    with Cluster(tmp_path, settings) as cluster:
        wrong = cluster.brokers[0]
        for topic, replicas in ("kept", "2,1,3"), ("expired", "1"):
            cluster.call("topic", "create", topic, "--partitions", "1")
            cluster.call("cluster", "move", f"{topic}:0", "--to", replicas)
        cluster.call("config", "set", "--topic", "expired", "retention.ms=1")
        cluster.call("config", "set", "--topic", "kept", "retention.ms=600000")
        martlet("produce", "kept", broker=cluster, input="record\n", status=0)
        assert wrong.stop() == 0
        start_with_clock(wrong, "+14m")
        cluster.heal()
        cluster.call("cluster", "move", "kept:0", "--to", "1,2,3")

        # This deletion shows that the broker has checked its retention.
        martlet("produce", "expired", broker=cluster, input="record\n", status=0)
        wait_until(lambda: not (wrong.data / "expired-0/00000000000000000000.log").exists())
        assert (
            cluster.call("consume", "kept", "--from", "beginning", "--until-end", "--format", "{value}") == "record\n"
        )
        wait_until(lambda: "ahead of the other brokers" in wrong.log_text())


def test_a_broker_that_starts_alone_in_the_future_waits_for_a_confirmation(tmp_path):
    settings = {"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200}
    with Cluster(tmp_path, settings) as cluster:
        wrong, second, _ = cluster.brokers
        for topic in "kept", "expired":
            cluster.call("topic", "create", topic, "--partitions", "1", "--replication-factor", "1")
            cluster.call("cluster", "move", f"{topic}:0", "--to", "1")
        # A limit of size needs no clock.
        cluster.call("config", "set", "--topic", "expired", "retention.bytes=0")
        martlet("produce", "kept", broker=cluster, input="record\n", status=0)

        def is_record_kept_by_a_check():
            martlet("produce", "expired", broker=wrong, input="record\n", status=0)
            end = describe_topic(wrong, "expired")["partitions"][0]["endOffset"]
            wait_until(lambda: describe_topic(wrong, "expired")["partitions"][0]["startOffset"] == end)
            return describe_topic(wrong, "kept")["partitions"][0]["startOffset"] == 0

        assert [broker.stop() for broker in reversed(cluster.brokers)] == [0, 0, 0]
        # The first run in the future must not vouch for the second.
        for _ in range(2):
            start_with_clock(wrong, "+365d")
            assert is_record_kept_by_a_check()
            wait_until(lambda: "no other broker has confirmed the clock" in wrong.log_text())
            assert wrong.stop() == 0
        second.start()
        wrong.start()
        assert is_record_kept_by_a_check()

        assert second.stop() == 0
        start_with_clock(second, "+365d")
        wait_until(lambda: describe_topic(wrong, "kept")["partitions"][0]["startOffset"] == 1)


def test_two_clocks_that_have_jumped_keep_no_correct_broker_out(tmp_path):
    with Cluster(tmp_path, {}) as cluster:
        *wrong, correct = cluster.brokers
        clock = AdjustableClock(tmp_path / "clock")
        for broker in wrong:
            assert broker.stop() == 0
            start_with_environment(broker, clock.environment)
        cluster.heal()
        clock.shift("+30d")
        wait_until(lambda: all("jumped forward" in broker.log_text() for broker in wrong))
        assert correct.stop() == 0
        correct.start()


def test_the_http_api_reads_from_a_leader_whose_clock_has_jumped_ahead(tmp_path):
    with Cluster(tmp_path, http_api.SETTINGS) as cluster:
        wrong, correct, _ = cluster.brokers
        clock = AdjustableClock(tmp_path / "clock")
        assert wrong.stop() == 0
        start_with_environment(wrong, clock.environment)
        cluster.heal()
        cluster.call("topic", "create", "events", "--partitions", "1")
        cluster.call("cluster", "move", "events:0", "--to", "1")
        martlet("produce", "events", broker=cluster, input="record\n", status=0)
        clock.shift("+30d")
        wait_until(lambda: "jumped forward" in wrong.log_text())
        assert len(http_api.Api(correct).get("/topics/events/records")["records"]) == 1


def test_what_is_stored_while_the_clock_is_set_back_does_not_expire_early(make_broker, tmp_path):
    clock = AdjustableClock(tmp_path / "clock")
    broker = make_broker(settings=http_api.SETTINGS | {"offsets.retention.check.interval.ms": 100})
    start_with_environment(broker, clock.environment)
    clients.create_topic(broker, "stamped", **{"message.timestamp.type": "LogAppendTime"})
    clock.shift("-30d")
    wait_until(lambda: "jumped back" in broker.log_text())
    martlet("produce", "stamped", broker=broker, input="record\n", status=0)
    read = ["consume", "stamped", "--group", "readers", "--from", "beginning", "--until-end", "--json"]
    record = json.loads(call(broker, *read))
    # The thread of this request starts after the jump.
    assert len(http_api.Api(broker).get("/topics/stamped/records")["records"]) == 1

    clock.shift("+0d")
    wait_until(lambda: "believed again" in broker.log_text())
    assert record["timestamp"] / 1000 > time.time() - 86_400
    assert call(broker, *read) == ""


def test_records_without_timestamps_keep_their_age_through_a_clock_that_is_set_back(make_broker, tmp_path):
    # A test cannot shift the clock by which the kernel dates files. So that clock is the wrong one here.
    right, wrong = "+30d", "+0d"
    clock = AdjustableClock(tmp_path / "clock")
    clock.shift(right)
    broker = make_broker(settings={"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200})
    start_with_environment(broker, clock.environment)
    clients.create_topic(broker, "kept")
    clients.create_topic(broker, "expired", **{"retention.ms": "1"})
    clock.shift(wrong)
    with contextlib.closing(Raw(broker)) as raw:
        raw.send("Produce", 8, **wire.produce_values("kept", {0: build_batch(["record"], timestamp=-1)}))
        assert raw.receive_produce()[0] == 0
    assert broker.stop() == 0

    clock.shift(right)
    broker.start()
    # This deletion shows that the broker has checked its retention.
    martlet("produce", "expired", broker=broker, input="record\n", status=0)
    wait_until(lambda: not (broker.data / "expired-0/00000000000000000000.log").exists())
    assert call(broker, "consume", "kept", "--from", "beginning", "--until-end", "--format", "{value}") == "record\n"
