"""A broker that may have missed a change of a topic's settings removes no records by the former ones."""

import time

import pytest

from testkit.cli import call
from testkit.clusters import Cluster, Relay, stopped_etcd
from testkit.raw import produce
from testkit.replicated_topic import create
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]
SETTINGS = {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0, "log.cleaner.backoff.ms": 100}
# Long enough to raise the limit, and for a broker to notice that it is cut off.
EXPIRY_SECONDS = 15
FIRST_SEGMENT = "t-0/00000000000000000000.log"


def has_oldest_record(broker):
    try:
        return b"oldest" in (broker.data / FIRST_SEGMENT).read_bytes()
    except FileNotFoundError:
        return False


@pytest.mark.parametrize(
    "policy, setting",
    [("delete", "retention.ms"), ("compact", "min.compaction.lag.ms")],
    ids=["retention", "compaction"],
)
def test_a_broker_that_is_cut_off_from_etcd_keeps_records_whose_limit_was_raised(tmp_path, policy, setting):
    cluster = Cluster(tmp_path, SETTINGS)
    first, _, third = cluster.brokers
    with Relay(cluster.etcd, third) as relay, cluster:
        create(cluster)
        cluster.call(
            "config", "set", "--topic", "t", f"cleanup.policy={policy}", "segment.ms=1", "min.cleanable.dirty.ratio=0"
        )
        cluster.call("config", "set", "--topic", "t", f"{setting}={EXPIRY_SECONDS * 1000}")
        for value in (b"oldest", b"newer", b"newest"):
            # Each record begins a segment if its time is later than that of the one before.
            time.sleep(0.01)
            assert produce(first, "t", value)["errorCode"] == 0
        expiry = time.time() + EXPIRY_SECONDS
        wait_until(lambda: has_oldest_record(third))
        relay.is_cut = True
        call(first, "config", "set", "--topic", "t", f"{setting}=86400000")
        # Many checks run in the two seconds after the former limit.
        wait_until(lambda: time.time() > expiry + 2)
        assert has_oldest_record(third)
        assert "retention and compaction wait" in third.log_text()

        relay.is_cut = False
        call(first, "config", "set", "--topic", "t", f"{setting}=1")
        wait_until(lambda: not has_oldest_record(third))


def test_retention_goes_on_while_no_broker_has_etcd(tmp_path):
    with Cluster(tmp_path, SETTINGS) as cluster:
        create(cluster)
        cluster.call("config", "set", "--topic", "t", f"retention.ms={EXPIRY_SECONDS * 1000}")
        assert produce(cluster.brokers[0], "t", b"oldest")["errorCode"] == 0
        wait_until(lambda: all(map(has_oldest_record, cluster.brokers)))
        with stopped_etcd(cluster):
            wait_until(lambda: not any(map(has_oldest_record, cluster.brokers)))
