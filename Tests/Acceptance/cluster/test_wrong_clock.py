"""One broker of a cluster has a wrong clock."""

import pytest

from testkit.cli import martlet
from testkit.clocks import shifted_clock
from testkit.clusters import Cluster
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]


def test_a_broker_that_starts_in_the_future_deletes_nothing_early(tmp_path):
    settings = {"log.initial.task.delay.ms": 10_000, "log.retention.check.interval.ms": 200}
    with Cluster(tmp_path, settings) as cluster:
        wrong = cluster.brokers[0]
        for topic, replicas in ("kept", "2,1,3"), ("expired", "1"):
            cluster.call("topic", "create", topic, "--partitions", "1")
            cluster.call("cluster", "move", f"{topic}:0", "--to", replicas)
        cluster.call("config", "set", "--topic", "expired", "retention.ms=1")
        martlet("produce", "kept", broker=cluster, input="record\n", status=0)
        assert wrong.stop() == 0
        wrong.prefix = ["env", *[f"{name}={value}" for name, value in shifted_clock("+365d").items()]]
        wrong.start()
        cluster.heal()
        cluster.call("cluster", "move", "kept:0", "--to", "1,2,3")

        # This deletion shows that the broker has checked its retention.
        martlet("produce", "expired", broker=cluster, input="record\n", status=0)
        wait_until(lambda: not (wrong.data / "expired-0/00000000000000000000.log").exists())
        assert (
            cluster.call("consume", "kept", "--from", "beginning", "--until-end", "--format", "{value}") == "record\n"
        )
        assert "ahead of the other brokers" in wrong.log_text()
