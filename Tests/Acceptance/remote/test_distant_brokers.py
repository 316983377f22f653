"""Restore points of brokers whose round trip is longer than a freeze may be."""

import asyncio
import contextlib
import functools
import threading

import pytest

from testkit import backups
from testkit.clients import Background, create_topic
from testkit.clusters import Cluster
from testkit.waiting import wait_until

pytestmark = [pytest.mark.martlet, pytest.mark.nightly]

ONE_WAY_SECONDS = 0.06
PARTITIONS = 9


async def copy_late(reader, writer):
    loop = asyncio.get_running_loop()
    with contextlib.suppress(OSError):
        while data := await reader.read(1 << 16):
            loop.call_later(ONE_WAY_SECONDS, writer.write, data)
    await asyncio.sleep(ONE_WAY_SECONDS)
    writer.close()


async def relay(port, near_reader, near_writer):
    with contextlib.suppress(OSError), contextlib.closing(near_writer):
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(copy_late(near_reader, far_writer), copy_late(far_reader, near_writer))


def check_points_under_load(cluster):
    create_topic(cluster, "orders", PARTITIONS, 1, **{"min.insync.replicas": "1"})
    client = backups.producer(cluster, **{"enable.idempotence": False, "linger.ms": 0})
    is_ending = threading.Event()
    written = set()

    def write():
        while not is_ending.wait(0.02):
            for index in range(PARTITIONS):
                client.produce("orders", "order", None, index, lambda _, message: written.add(message.partition()))
            client.poll(0)

    writer = Background(write)
    try:
        wait_until(lambda: len(written) == PARTITIONS)
        assert all("-complete-" in backups.checkpoint(cluster)["point"] for _ in range(3))
    finally:
        is_ending.set()
        writer.finish()


def test_points_are_complete_while_producers_write(backup, tmp_path):
    cluster = Cluster(tmp_path, backup.settings)

    def run():
        with cluster:
            check_points_under_load(cluster)

    async def run_behind_relays():
        with contextlib.ExitStack() as servers:
            for broker in cluster.brokers:
                server = await asyncio.start_server(functools.partial(relay, broker.port), "127.0.0.1", 0)
                servers.callback(server.close)
                broker.settings["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{server.sockets[0].getsockname()[1]}"
            await asyncio.to_thread(run)

    asyncio.run(run_behind_relays())
