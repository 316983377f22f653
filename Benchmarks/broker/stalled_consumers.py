"""What consumers cost that fetch and then read nothing.

    memory   the broker's growth, to queued.max.request.bytes
    latency  another producer's p99, to that without the consumers

The consumers have Kafka's default limits, and their topic has many small partitions, whose records the broker has to
copy. They connect just before the producer begins. The sides take turns, and each figure is a median with its range.
"""

import argparse
import json
import re
from functools import partial

from benchkit.figures import compare, show
from benchkit.options import Parser
from benchkit.servers import new_folder
from testkit import brokers, queues
from testkit.cli import call
from testkit.hostile import MIB, Memory
from testkit.stalled_clients import fetch_from_start, fill_small_partitions, stalled_peers

TOPIC = "events"
# A socket takes the first responses, so only further requests can make a broker keep one.
REQUESTS_PER_CONSUMER = 8


def producer_p99(broker: brokers.Martlet, seconds: int) -> float:
    load = ["--size", "1000", "--partitions", "16", "--duration", str(seconds), "--rate", "16000", "--warm-up", "0"]
    (latency,) = json.loads(call(broker, "bench", "produce", "--json", *load))["latencyMilliseconds"].values()
    return latency["p99"]


def budget_bytes(broker: brokers.Martlet) -> float:
    return float(re.search(r"^martlet_memory_limit_bytes (\S+)$", queues.metrics(broker), re.MULTILINE)[1])


def add_options(parser: Parser) -> None:
    parser.add_size("--consumers", 200, tiny=4, help="that stall")
    parser.add_size("--partitions", 1_000, tiny=20, help="of their topic, with 30 kB in each")
    parser.add_size("--seconds", 20, tiny=1, help="of each load")
    parser.add_size("--repetitions", 5, tiny=1)


def main(options: argparse.Namespace) -> None:
    settings = {"martlet.http.listeners": "127.0.0.1:0"}
    with new_folder() as folder, brokers.Martlet(folder / "broker", settings) as broker:
        fill_small_partitions(broker, TOPIC, options.partitions)
        requests = fetch_from_start(TOPIC, options.partitions) * REQUESTS_PER_CONSUMER
        # Memory that an earlier round has left behind counts too.
        idle_bytes = broker.resident_bytes()
        growths: list[int] = []

        def p99_beside_consumers() -> float:
            with Memory(broker, "stalled consumers") as memory, stalled_peers(broker, requests, options.consumers):
                p99 = producer_p99(broker, options.seconds)
            growths.append(memory.peak - idle_bytes)
            return p99

        sides = {"alone": partial(producer_p99, broker, options.seconds), "beside them": p99_beside_consumers}
        compare(sides, options.repetitions, "ms (p99 at 16 MB/s)")
        budget = budget_bytes(broker)
        show("growth of the broker", [growth / MIB for growth in growths], "MiB")
        show(f"to the budget of {budget / MIB:.0f} MiB", [growth / budget for growth in growths], "times")
