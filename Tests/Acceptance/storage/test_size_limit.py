"""retention.bytes holds although it is far below segment.bytes."""

import json

import pytest

from testkit.cli import call, martlet
from testkit.waiting import wait_until

pytestmark = pytest.mark.martlet
MIB = 1 << 20


def test_a_partition_keeps_its_limit_and_at_most_a_small_segment_more(make_broker):
    def size():
        return json.loads(call(broker, "topic", "describe", "small", "--json"))["size"]

    broker = make_broker(settings={"log.initial.task.delay.ms": 3_600_000}).start()
    call(broker, "topic", "create", "small", "--config", f"retention.bytes={2 * MIB}")
    martlet("produce", "small", broker=broker, status=0, input=("x" * 100_000 + "\n") * 80)
    wait_until(lambda: size() <= 3 * MIB)
    assert size() >= 2 * MIB
