"""Shards share a thread under a light load, and spread out under a heavy one."""

import re

import pytest

from testkit import clients, queues
from testkit.cli import call
from testkit.waiting import wait_for_value, wait_until

SHARDS = 8


def shard_threads(broker):
    return int(re.search(r"^martlet_shard_threads (\d+)$", queues.metrics(broker), re.MULTILINE)[1])


@pytest.mark.martlet
@pytest.mark.nightly
def test_no_record_is_lost_while_the_shards_change_threads(make_broker):
    broker = make_broker(settings={"martlet.shards": SHARDS, "martlet.http.listeners": "127.0.0.1:0"}).start()
    call(broker, "topic", "create", "steady", "--partitions", f"{SHARDS}")
    writers = [clients.Writer(clients.Confluent(), broker, "steady", partition) for partition in range(2)]

    def spreads_under_load():
        arguments = ["--partitions", "256", "--size", "100", "--batch-size", "200", "--linger", "0", "--duration", "2"]
        load = clients.Background(call, broker, "bench", "produce", *arguments)
        most = 1
        while load.thread.is_alive():
            most = max(most, shard_threads(broker))
        load.finish()
        return most > 1

    try:
        for _ in range(2):
            wait_for_value(lambda: shard_threads(broker), lambda count: count == 1, seconds=300, interval=0.5)
            wait_until(spreads_under_load, seconds=300)
            for writer in writers:
                writer.goes_on()
    finally:
        for writer in writers:
            writer.stopping.set()
    for writer in writers:
        writer.check()
