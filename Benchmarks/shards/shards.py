"""What shards cost: one load on brokers with different numbers of shards, beside another build and Apache Kafka.

cost      the brokers' CPU, sleeps and messages for a produce request, with and without consumers and replicas
counts    the instructions and allocations of one broker for such a request, which no machine can change
latency   the time from a producer to a consumer
parallel  one broker flat out with 32 connections: its throughput, and the share of its work on each kind of thread
idle      the CPU, memory, threads and connections of three idle brokers

A request has a batch of 1 KiB for each of 16 partitions, out of 96. A consumer is a kcat that reads all partitions at
their end. Kafka runs beside the first number of shards, and only in cost.
"""

import collections
import contextlib
import itertools
import json
import os
import re
import subprocess
import time

from benchkit.compiling import compile_c
from benchkit.figures import in_turn, ratios_of, summary
from benchkit.servers import new_folder
from benchkit.usage import sleep_count, thread_cpu_seconds
from shards.installations import RECORDS_IN_REQUEST, REQUEST_BYTES, TOPIC, Installation, System
from testkit.cli import martlet

MESSAGES = "martlet_shard_messages_total"
# Threads that have worked flat out are merged again after this time.
SETTLING_SECONDS = 3


def builds(options):
    baseline = [System("baseline", options.baseline)] if options.baseline else []
    return [System("Martlet", options.binary), *baseline]


def compare(title, installations, rounds, measure):
    """Prints each figure that `measure` returns for an installation, and Martlet's ratios to the others."""
    figures = collections.defaultdict(lambda: collections.defaultdict(list))
    for number in range(rounds):
        for system in in_turn(installations, number):
            os.sync()
            for figure, value in measure(installations[system]).items():
                figures[figure][system.name].append(value)
    print(title)
    for figure, values in figures.items():
        ours = values.pop("Martlet", None)
        if ours is None:
            continue
        others = [
            f"{name} {summary(theirs)}, ratio {summary(ratios_of(ours, theirs))}"
            for name, theirs in values.items()
            if all(theirs)
        ]
        print(f"    {figure:24} {'; '.join([summary(ours), *others])}")


def start(systems, stack, **shape):
    return {system: Installation(system, stack, **shape) for system in systems}


def measure_cost(installation, program, consumers, options):
    def sleeps():
        return sum(sleep_count(broker.pid) for broker in installation.brokers)

    with installation.consumers(consumers) as finish_consumers:
        messages_before = installation.metric(MESSAGES)
        sleeps_before = sleeps()
        cpu_before = installation.cpu_seconds()
        produced = installation.produce(program, seconds=options.seconds, rate=options.rate)
        cpu = installation.cpu_seconds() - cpu_before
        figures = {"CPU µs": cpu / produced.requests * 1e6, "sleeps": (sleeps() - sleeps_before) / produced.requests}
        figures["messages"] = (installation.metric(MESSAGES) - messages_before) / produced.requests
        figures |= {"p50 ms": produced.p50_ms, "p99 ms": produced.p99_ms}
        if consumers:
            figures["share of records read"] = finish_consumers() / (produced.requests * RECORDS_IN_REQUEST)
    return figures


def cost(program, options):
    for broker_count, shards in itertools.product(options.brokers, options.shards):
        has_kafka = not options.without_kafka and shards == options.shards[0]
        systems = builds(options) + [System("Kafka", None)] * has_kafka
        with contextlib.ExitStack() as stack:
            installations = start(systems, stack, broker_count=broker_count, shards=shards)
            for system, installation in installations.items():
                warm_up = 1 if system.binary else options.warm * broker_count
                with installation.consumers(max(options.consumers)):
                    installation.produce(program, seconds=warm_up, rate=0)
            time.sleep(SETTLING_SECONDS)
            for consumers in options.consumers:
                compare(
                    f"{broker_count} brokers, {shards} shards, {consumers} consumers",
                    installations,
                    options.rounds,
                    lambda installation, consumers=consumers: measure_cost(installation, program, consumers, options),
                )


def count_under_callgrind(system, program, shards, consumers, requests):
    """Instructions and calls of malloc, for a whole run of a broker."""
    with new_folder() as folder, contextlib.ExitStack() as stack:
        # valgrind cannot read Swift's debug information.
        stripped = folder / "martlet"
        subprocess.run(["strip", "-o", stripped, system.binary], check=True)
        profile = folder / "profile"
        tool = ["valgrind", "--tool=callgrind", "--compress-strings=no", f"--callgrind-out-file={profile}"]
        installation = Installation(System(system.name, stripped), stack, broker_count=1, shards=shards, prefix=tool)
        with installation.consumers(consumers, seconds_to_start=3):
            installation.produce(program, seconds=requests / 10, rate=10)
        installation.brokers[0].stop()
        text = profile.read_text(errors="replace")
    allocations = sum(map(int, re.findall(r"^cfn=malloc\ncalls=(\d+)", text, re.M)))
    return {"instructions": int(re.search(r"^totals: (\d+)", text, re.M)[1]), "allocations": allocations}


def counts(program, options):
    """The difference between a long run and a short one is the cost of the requests between them."""
    few = 12

    for shards, consumers in itertools.product(options.shards, options.consumers):

        def measure(system, shards=shards, consumers=consumers):
            short = count_under_callgrind(system, program, shards, consumers, few)
            long = count_under_callgrind(system, program, shards, consumers, few + options.requests)
            return {figure: (long[figure] - short[figure]) / options.requests for figure in long}

        systems = {system: system for system in builds(options)}
        compare(f"1 broker, {shards} shards, {consumers} consumers", systems, 1, measure)


def latency(_, options):
    def measure(installation):
        arguments = ["--topic", TOPIC, "--rate", options.rate, "--duration", round(options.seconds) or 1, "--json"]
        done = martlet("bench", "latency", *map(str, arguments), broker=installation, status=0)
        milliseconds = json.loads(done.stdout)["latencyMilliseconds"]
        return {"end-to-end p50 ms": milliseconds["consumed"]["p50"]}

    for broker_count, shards in itertools.product(options.brokers, options.shards):
        with contextlib.ExitStack() as stack:
            installations = start(builds(options), stack, broker_count=broker_count, shards=shards)
            compare(f"{broker_count} brokers, {shards} shards", installations, options.rounds, measure)


def parallel(program, options):
    def measure(installation):
        pid = installation.brokers[0].pid
        before = thread_cpu_seconds(pid)
        produced = installation.produce(program, seconds=options.seconds, rate=0, connections=32)
        used = {thread: seconds - before.get(thread, 0) for thread, seconds in thread_cpu_seconds(pid).items()}
        total = sum(used.values())
        figures = {
            "MB/s": produced.requests * REQUEST_BYTES / produced.seconds / 1e6,
            "CPU µs": total / produced.requests * 1e6,
            "% on the busiest thread": 100 * max(used.values()) / total,
        }
        for kind in ("shard", "wal", "sync", "control"):
            of_kind = sum(seconds for (_, name), seconds in used.items() if name.startswith(kind))
            figures[f"% on {kind} threads"] = 100 * of_kind / total
        return figures

    for shards in options.shards:
        with contextlib.ExitStack() as stack:
            installations = start(builds(options), stack, broker_count=1, shards=shards)
            for installation in installations.values():
                installation.produce(program, seconds=1, rate=0, connections=32)
            compare(f"1 broker, {shards} shards, flat out", installations, options.rounds, measure)


def socket_count(pid):
    folder = f"/proc/{pid}/fd"
    links = []
    for name in os.listdir(folder):
        with contextlib.suppress(FileNotFoundError):
            links.append(os.readlink(f"{folder}/{name}"))
    return sum(link.startswith("socket:") for link in links)


def idle(_, options):
    def measure(installation):
        before = installation.cpu_seconds()
        time.sleep(options.seconds)
        cpu = installation.cpu_seconds() - before
        broker = installation.brokers[0]
        return {
            "% of a core, all brokers": 100 * cpu / options.seconds,
            "MB of a broker": broker.resident_bytes() / 1e6,
            "threads of a broker": len(os.listdir(f"/proc/{broker.pid}/task")),
            "sockets of a broker": socket_count(broker.pid),
        }

    for shards in options.shards:
        with contextlib.ExitStack() as stack:
            installations = start(builds(options), stack, broker_count=3, shards=shards)
            time.sleep(SETTLING_SECONDS)
            compare(f"3 idle brokers, {shards} shards", installations, options.rounds, measure)


MEASUREMENTS = {"cost": cost, "counts": counts, "latency": latency, "parallel": parallel, "idle": idle}


def add_options(parser):
    parser.add_measurements(MEASUREMENTS)
    parser.add_argument("--baseline", help="another build of Martlet, to compare with")
    parser.add_optional_kafka()
    parser.add_argument("--brokers", type=int, nargs="+", choices=[1, 3], default=[1, 3])
    parser.add_argument("--shards", type=int, nargs="+", default=[1, 8], help="of each broker")
    parser.add_argument("--consumers", type=int, nargs="+", default=[0, 2])
    parser.tiny_defaults |= {"shards": [8], "consumers": [1]}
    parser.add_size("--rate", 120, tiny=120, help="requests a second; low, so that two cores are not the limit")
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--seconds", 4.0, tiny=0.5, help="of each measurement")
    parser.add_size("--requests", 120, tiny=6, help="that counts takes its figures from")
    parser.add_size("--warm", 30.0, tiny=1, help="seconds of load for each of Kafka's brokers before the first round")


def main(options):
    with new_folder() as folder:
        program = compile_c("producers/keyed.c", folder)
        for name in options.measurements:
            MEASUREMENTS[name](program, options)
