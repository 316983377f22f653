"""Offset commits beside Apache Kafka: how many a second, and the broker's CPU for a million of them.

Each round runs every cell on Martlet in the page-cache class, on Martlet as it is by default (a response is synced
first) and, where KAFKA_HOME names one, on Apache Kafka with its defaults, which is the page-cache class;
in turn, and then in reverse. Every connection commits for a group of its own: *simple* ones are nobody's, as those of
tools; behind *group* stands a member of a classic group, and a generation. The number says how many partitions a
request commits. There are 64 connections, each with one request under way; *few* are 4 with 16, of which Kafka takes
one after the other.
"""

import contextlib
import statistics
import subprocess
import sys

from benchkit import producing
from benchkit.compiling import compile_c
from benchkit.figures import in_turn, summary
from benchkit.servers import PAGE_CACHE, create_topics, new_folder
from benchkit.usage import cpu_seconds
from testkit import brokers, wire
from testkit.codec import sized

PARTITIONS = 10
CELLS = {
    # name: is there a member, partitions, connections, in flight, requests
    "simple-1": (False, 1, 64, 1, 100_000),
    "simple-10": (False, 10, 64, 1, 50_000),
    "group-1": (True, 1, 64, 1, 100_000),
    "group-10": (True, 10, 64, 1, 50_000),
    "few-1": (True, 1, 4, 16, 50_000),
}
DELAY = {"group.initial.rebalance.delay.ms": 0}


def become_member(connection, group):
    """Generation and member id of the only member of a group."""
    joined = connection.call(
        "JoinGroup",
        1,
        groupId=group,
        sessionTimeoutMs=300_000,
        rebalanceTimeoutMs=300_000,
        protocolType="consumer",
        protocols=[{"name": "range"}],
    )
    assert joined["errorCode"] == 0, joined
    generation = joined["generationId"]
    member = joined["memberId"]
    synced = connection.call(
        "SyncGroup", 0, groupId=group, generationId=generation, memberId=member, assignments=[{"memberId": member}]
    )
    assert synced["errorCode"] == 0, synced
    return generation, member


def commit(group, generation, member, partitions):
    """An OffsetCommit of version 7."""
    rows = [{"partitionIndex": number, "committedOffset": 1_000_000} for number in range(partitions)]
    values = {
        "groupId": group,
        "generationIdOrMemberEpoch": generation,
        "memberId": member,
        "topics": [{"name": "t", "partitions": rows}],
    }
    return wire.frame("OffsetCommit", 7, values, correlation=7, client="load")


def committed(partitions):
    rows = [{"partitionIndex": number} for number in range(partitions)]
    return sized(
        wire.CODEC.encode_response(
            "OffsetCommit", 7, correlation_id=7, values={"topics": [{"name": "t", "partitions": rows}]}
        )
    )


def wait_for_coordinator(connection, group):
    while True:
        found = connection.call("FindCoordinator", 1, key=group)
        described = connection.call("DescribeGroups", 0, groups=[group])
        if found["errorCode"] == 0 and described["groups"][0]["errorCode"] == 0:
            return


class Server:
    def __init__(self, name, broker, share=1):
        self.name, self.broker, self.share = name, broker, share
        create_topics(broker, "t", partitions=PARTITIONS)
        self.groups = 0

    def pairs(self, is_group, partitions, connections):
        connection = producing.Connection(self.broker.port)
        content = b""
        for _ in range(connections):
            self.groups += 1
            group = f"group-{self.groups}"
            wait_for_coordinator(connection, group)
            generation, member = become_member(connection, group) if is_group else (-1, "")
            content += commit(group, generation, member, partitions) + committed(partitions)
        connection.close()
        return content

    def measure(self, folder, cell, scale):
        """Commits a second, and seconds of CPU for a million."""
        is_group, partitions, connections, in_flight, requests = cell
        requests = int(requests * scale) // self.share
        pairs = self.pairs(is_group, partitions, connections)
        self.pour(folder, pairs, in_flight, requests // 10)
        before = cpu_seconds(self.broker.pid)
        seconds = self.pour(folder, pairs, in_flight, requests)
        commits = requests * partitions
        return commits / seconds, (cpu_seconds(self.broker.pid) - before) / commits * 1e6

    def pour(self, folder, pairs, in_flight, requests):
        done = subprocess.run(
            [folder / "pour", str(self.broker.port), str(in_flight), str(requests)], input=pairs, capture_output=True
        )
        if done.returncode != 0:
            sys.exit(f"{self.name}: {done.stderr.decode()}\n{self.broker.log_tail()}")
        return float(done.stdout)


def add_options(parser):
    parser.add_size("--rounds", 5, tiny=1)
    parser.add_size("--scale", 1.0, tiny=0.02, help="of the work in each measurement")
    parser.add_optional_kafka()
    parser.add_selection("--cells", CELLS)


def main(options):
    with new_folder() as folder, contextlib.ExitStack() as stack:
        compile_c("groups/pour.c", folder)
        servers = [
            Server("Martlet", stack.enter_context(brokers.Martlet(folder / "cached", DELAY | PAGE_CACHE))),
            Server("Martlet, synced", stack.enter_context(brokers.Martlet(folder / "synced", DELAY)), share=10),
        ]
        if not options.without_kafka:
            servers.append(Server("Kafka", stack.enter_context(brokers.Kafka(folder / "kafka", DELAY))))
        report(servers, *measure(servers, folder, options))


def measure(servers, folder, options):
    cells = options.cells
    found = {cell: {server.name: [] for server in servers} for cell in cells}
    for number in range(options.rounds):
        for cell in cells:
            for server in in_turn(servers, number):
                found[cell][server.name].append(server.measure(folder, CELLS[cell], options.scale))
        print(f"round {number + 1} of {options.rounds}", file=sys.stderr, flush=True)
    return cells, found


def report(servers, cells, found):
    base = found[cells[0]].keys() & {"Kafka"}
    for cell in cells:
        for server in servers:
            rates, cpu = zip(*found[cell][server.name])
            line = (
                f"{cell:10} {server.name:16} {statistics.median(rates):9.0f} commits/s "
                f"({min(rates):.0f}-{max(rates):.0f}), "
                f"{statistics.median(cpu):6.2f} s of CPU a million"
            )
            if base and server.name != "Kafka":
                ratios = [one[0] / other[0] for one, other in zip(found[cell][server.name], found[cell]["Kafka"])]
                line += f"; Kafka's rate times {summary(ratios)}"
            print(line)
