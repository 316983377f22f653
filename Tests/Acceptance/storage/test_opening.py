"""The metadata changes while a broker opens a partition's log."""

import contextlib

import pytest

from testkit.gray_failures import SickDisk
from testkit.raw import Raw, produce
from testkit.transactions import call
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
OFFSET_OUT_OF_RANGE = 1


def test_a_retention_that_is_changed_while_the_log_is_opened_takes_effect(make_broker):
    broker = make_broker(settings={"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0})
    disk = SickDisk(broker)
    broker.start()
    topic = {"name": "t", "numPartitions": 1, "replicationFactor": 1, "assignments": [], "configs": []}
    change = {"resourceType": 2, "resourceName": "t", "configs": [{"name": "retention.ms", "value": "1"}]}

    def change_retention():
        """Returns False if the topic does not exist yet."""
        return call(broker, "AlterConfigs", 1, resources=[change])["responses"][0]["errorCode"] == 0

    with contextlib.closing(Raw(broker)) as connection:
        # The change needs one sync, and the new log needs several.
        with disk.slow():
            connection.send("CreateTopics", 4, topics=[topic], timeoutMs=30_000)
            wait_until(change_retention)
        assert connection.receive()[1]["topics"][0]["errorCode"] == 0
        assert produce(broker, "t", b"value")["errorCode"] == 0
        wait_until(lambda: connection.fetch("t", partition=0, offset=0)[0] == OFFSET_OUT_OF_RANGE)
