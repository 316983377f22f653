"""Share groups beside Apache Kafka: records a second, how busy many slow members are kept, and the time to delivery.

Both brokers have their defaults, so Martlet syncs and Kafka does not. Kafka is warmed; each round runs every load on
both, in turn and then in reverse. The client is queues.c, with a new group each time. Topics have 6 partitions, values
100 bytes.

Loads: in *rate* 16 members accept a backlog of batches of 16 KiB without work. In *work* 100 members take 5 ms for each
of its records. In *latency* 16 members wait for 1,000 records a second, which are produced with acks=all and without
lingering.

With --baseline another build of Martlet takes Kafka's place. The load *keys* is for that comparison: it is *rate* in an
ordered group, over 10,000 keys in each partition.

Three more loads run only on request, and only on Martlet. *order* is *work* over 10,000 keys, with and without an
order by key. *schedule* has 10 million scheduled records. *reminders* has a million in one ordered partition, each with
its own key. All three need KAFKA_HOME for Java's clients.
"""

import collections
import contextlib
import itertools
import os
import statistics
import subprocess
import sys
import time

from benchkit import producing
from benchkit.compiling import compile_c
from benchkit.figures import in_turn
from benchkit.options import require_variables
from benchkit.servers import KAFKA_HEAP, create_topics, new_folder
from queues import queues_deferral
from testkit import brokers, wire
from testkit.record_batches import build_batch

PARTITIONS = 6
BATCH_RECORDS = 148  # as many as fit in 16 KiB
EARLIEST = {"share.auto.offset.reset": "earliest"}
ORDERED = EARLIEST | {"martlet.share.order": "key"}
Load = collections.namedtuple("Load", "members work rate lead_in topic settings")
Result = collections.namedtuple("Result", "seconds accepted refused broker_cpu generator_cpu p99")
# The lead-in of *work* outlasts the work on a first, full fetch.
LOADS = {
    "rate": Load(members=16, work=0, rate=0, lead_in=0.1, topic="backlog", settings=EARLIEST),
    "work": Load(members=100, work=0.005, rate=0, lead_in=4, topic="backlog", settings=EARLIEST),
    "latency": Load(members=16, work=0, rate=1000, lead_in=0.5, topic="live", settings={}),
    "keys": Load(members=16, work=0, rate=0, lead_in=0.1, topic="keyed", settings=ORDERED),
}
ROWS = [
    # load, title, figure
    ("rate", "16 members: acknowledged records a second", lambda run: run.accepted / run.seconds),
    ("rate", "the broker's CPU for a record, ns", lambda run: run.broker_cpu / max(run.accepted, 1) * 1e9),
    ("rate", "the generator's CPU, % of a core", lambda run: run.generator_cpu / run.seconds * 100),
    (
        "work",
        "100 members, 5 ms a record: % of 20,000 a second",
        lambda run: run.accepted / run.seconds / 20_000 * 100,
    ),
    ("latency", "p99 from produce to delivery at 1,000 a second, ms", lambda run: run.p99 * 1e3),
    ("keys", "16 members, ordered: acknowledged records a second", lambda run: run.accepted / run.seconds),
]


def baseline_of(program):
    class Baseline(brokers.Martlet):
        binary = program

    return Baseline


def keyed_batches():
    """Batches in which each of the keys comes once."""
    value = os.urandom(100)
    starts = range(0, queues_deferral.KEYS, BATCH_RECORDS)
    return [build_batch([(b"%d" % key, value) for key in range(start, start + BATCH_RECORDS)]) for start in starts]


class Server:
    def __init__(self, kind, folder, options, stack):
        self.name, self.program, self.groups = kind.__name__, folder / "queues", 0
        self.results = collections.defaultdict(list)
        self.broker = stack.enter_context(kind(folder / self.name, prefix=KAFKA_HEAP))
        topics = {load.topic for load in LOADS.values()}
        create_topics(self.broker, *topics, partitions=PARTITIONS)
        self.connection = producing.Connection(self.broker.port)
        while not all(self.leads(topic, partition) for topic in topics for partition in range(PARTITIONS)):
            time.sleep(0.05)
        batch_count = options.records // PARTITIONS // BATCH_RECORDS
        self.backlog = batch_count * BATCH_RECORDS
        self.fill("backlog", [build_batch([(None, os.urandom(100))] * BATCH_RECORDS)], batch_count)
        if "keys" in options.loads:
            self.fill("keyed", keyed_batches(), batch_count)

    def fill(self, topic, batches, count):
        """Writes the batches to each partition in turn, until it has so many."""
        requests = [producing.produce(topic, dict.fromkeys(range(PARTITIONS), batch)) for batch in batches]
        self.connection.pour(list(itertools.islice(itertools.cycle(requests), count)), in_flight=32)

    def leads(self, topic, partition):
        response = self.connection.call("ListOffsets", 1, **wire.end_offsets_values(topic, [partition]))
        return response["topics"][0]["partitions"][0]["errorCode"] == 0

    def configure(self, group, settings):
        resource = {
            "resourceType": 32,
            "resourceName": group,
            "configs": [{"name": name, "value": value} for name, value in settings.items()],
        }
        response = self.connection.call("IncrementalAlterConfigs", 0, resources=[resource])
        assert response["responses"][0]["errorCode"] == 0, response

    def run(self, load, seconds):
        self.groups += 1
        group = f"group-{self.groups}"
        if load.settings:
            self.configure(group, load.settings)
        words = [
            self.program,
            self.broker.port,
            self.broker.pid,
            group,
            load.topic,
            PARTITIONS,
            self.backlog,
            load.members,
            load.work,
            load.rate,
            load.lead_in,
            seconds,
        ]
        return Result(*map(float, subprocess.check_output(list(map(str, words)), timeout=seconds + 60).split()))

    def warm(self, seconds):
        for load in LOADS["rate"], LOADS["latency"]:
            left = seconds / 2
            while left > 0.5:
                left -= self.run(load, left).seconds


def measure(servers, options):
    for number in range(options.rounds):
        for load in options.loads:
            scaled = LOADS[load]._replace(lead_in=LOADS[load].lead_in * options.lead_in)
            for server in in_turn(servers, number):
                server.results[load].append(server.run(scaled, options.seconds))
                print(
                    f"round {number + 1}, {load}, {server.name}: {server.results[load][-1]}",
                    file=sys.stderr,
                    flush=True,
                )


def report(servers, loads):
    """Medians. Ratios are taken round by round, and have their ranges."""
    heads = [server.name for server in servers] + ["ratio"] * (len(servers) - 1)
    print(f"| | {' | '.join(heads)} |\n|---|{'--:|' * len(heads)}")
    for load, title, figure in ROWS:
        if load not in loads:
            continue
        figures = [list(map(figure, server.results[load])) for server in servers]
        cells = [f"{median:,.0f}" if median >= 100 else f"{median:.3g}" for median in map(statistics.median, figures)]
        if len(servers) > 1:
            ratios = [martlet / other for other, martlet in zip(*figures)]
            cells.append(f"{statistics.median(ratios):.2f} × ({min(ratios):.2f}–{max(ratios):.2f})")
        print(f"| {title} | {' | '.join(cells)} |")


def add_options(parser):
    parser.add_size("--rounds", 3, tiny=1)
    parser.add_size("--seconds", 4.0, tiny=0.5, help="of each measurement, unless the backlog ends before")
    parser.add_size("--warm", 50.0, tiny=0, help="seconds of load for Kafka before the first round")
    parser.add_size("--records", 20_000_000, tiny=500_000, help="in the backlog")
    parser.add_size("--lead-in", 1.0, tiny=0, help="a factor for the time that members work before a measurement")
    parser.add_size("--scale", 1.0, tiny=0.03, help="of the jobs and the durations in order and schedule")
    parser.add_selection("--loads", LOADS | queues_deferral.LOADS, default=["rate", "work", "latency"])
    parser.add_selection("--clients", ["c", "java"], help="of the load order")
    parser.tiny_defaults |= {"loads": [*LOADS, *queues_deferral.LOADS], "clients": ["c"]}
    parser.add_optional_kafka()
    parser.add_argument("--baseline", help="another build of Martlet, to compare with")


def main(options):
    has_kafka = not options.without_kafka and not options.baseline
    if has_kafka and "keys" in options.loads:
        sys.exit("Kafka has no order by key: the load keys needs --baseline or --without-kafka")
    own_loads = [queues_deferral.LOADS[load] for load in options.loads if load not in LOADS]
    options.loads = [load for load in options.loads if load in LOADS]
    if own_loads:
        require_variables("KAFKA_HOME")
    with new_folder() as folder, contextlib.ExitStack() as stack:
        compile_c("queues/queues.c", folder, "-lm")
        for measure_load in own_loads:
            with contextlib.ExitStack() as own_stack:
                measure_load(queues_deferral.Server(folder, measure_load.__name__, own_stack), options)
        if not options.loads:
            return
        kinds = [brokers.Martlet]
        if options.baseline:
            kinds.insert(0, baseline_of(options.baseline))
        elif has_kafka:
            kinds.insert(0, brokers.Kafka)
        servers = [Server(kind, folder, options, stack) for kind in kinds]
        # Or the backlog would be written back during a measurement.
        os.sync()
        if has_kafka:
            servers[0].warm(options.warm)
        measure(servers, options)
        report(servers, options.loads)
