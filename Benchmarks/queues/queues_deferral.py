"""The loads *order*, *schedule* and *reminders* of queues.py. Kafka has neither order nor delays,
so Martlet is compared with itself.
"""

import collections
import json
import os
import re
import statistics
import subprocess
import sys
import time

from benchkit.compiling import compile_java
from benchkit.figures import in_turn, ratios_of, summary
from benchkit.servers import create_topics
from benchkit.usage import cpu_seconds
from testkit import brokers, http_api, queues
from testkit.cli import call, martlet
from testkit.waiting import wait_until

PARTITIONS = 6
KEYS = 10_000
KEYED_JOBS = 1_500_000
SCHEDULED_JOBS = 10_000_000
OTHER_JOBS = 3_000_000
REMINDERS = 1_000_000
# So many of the scheduled jobs fall due, 1,000 a second, before the rate of the other jobs is measured.
DUE_JOBS = 30_000
DELAYS = "martlet.share.delay.max.ms=172800000"
ORDERED = [queues.ORDERED, DELAYS]
Figures = collections.namedtuple("Figures", "rate sent_bytes cpu")


class Server:
    """A broker, the generator in C, and Java's clients."""

    def __init__(self, folder, name, stack):
        self.folder, self.groups = folder, 0
        self.broker = stack.enter_context(brokers.Martlet(folder / name, http_api.SETTINGS))
        self.jobs = compile_java("queues/Jobs.java", folder, "-Xmx2G")

    def java(self, command, topic, *words):
        output = subprocess.check_output([*self.jobs, command, str(self.broker.port), topic, *map(str, words)])
        return list(map(float, output.split()))

    def create(self, topic):
        create_topics(self.broker, topic, partitions=PARTITIONS)

    def new_group(self, settings):
        self.groups += 1
        group = f"group-{self.groups}"
        call(self.broker, "config", "set", "--group", group, "share.auto.offset.reset=earliest", *settings)
        return group

    def counter(self, pattern):
        return sum(map(float, re.findall(rf"^{pattern} (\S+)$", queues.metrics(self.broker), re.M)))

    def counters(self, topic):
        """The jobs delivered, the bytes of records sent, and the broker's seconds of CPU."""
        sent = self.counter(rf'kafka_server_brokertopicmetrics_bytesout_total\{{topic="{topic}"\}}')
        return self.counter("martlet_share_deliveries_total"), sent, cpu_seconds(self.broker.pid)

    def work(self, client, topic, settings, options):
        """100 members take 5 ms for each job."""
        group, before = self.new_group(settings), self.counters(topic)
        if client == "java":
            rate = self.java("share", topic, group, 100, 5, 15 * options.lead_in, options.seconds)[0]
        else:
            rate = self.generate(
                group,
                topic,
                int(KEYED_JOBS * options.scale),
                members=100,
                work=0.005,
                lead_in=4 * options.lead_in,
                seconds=options.seconds,
            )
        jobs, sent_bytes, cpu = (after - earlier for after, earlier in zip(self.counters(topic), before))
        return Figures(rate, sent_bytes / jobs, cpu / jobs)

    def generate(self, group, topic, backlog, *, members, work, lead_in, seconds, partitions=PARTITIONS):
        words = [
            self.broker.port,
            self.broker.pid,
            group,
            topic,
            partitions,
            backlog,
            members,
            work,
            0,
            lead_in,
            seconds,
        ]
        measured, accepted, *_ = subprocess.check_output([self.folder / "queues", *map(str, words)]).split()
        # A pause of the disk can outlast a tiny measurement, and a rate of 0 has no ratios.
        return max(float(accepted), 1) / float(measured)

    def shortest_partition(self, topic):
        partitions = json.loads(call(self.broker, "topic", "describe", topic, "--json"))["partitions"]
        return min(partition["endOffset"] for partition in partitions)

    def scheduled(self, group):
        described = martlet("group", "describe", group, "--json", broker=self.broker, status=0).stdout
        return sum(row["share"]["scheduled"] for row in json.loads(described)["partitions"])


def measure_order(server, options):
    for topic, codec, stuck_percent in [("keyed", "none", 0), ("compressed", "zstd", 0), ("stuck", "none", 10)]:
        server.create(topic)
        server.java("keyed", topic, int(KEYED_JOBS * options.scale), KEYS, codec, stuck_percent)
    cells = {
        "no order": ("keyed", []),
        "ordered": ("keyed", ORDERED),
        "ordered, a stuck key has 10 % of the jobs": ("stuck", ORDERED),
        "no order, zstd": ("compressed", []),
        "ordered, zstd": ("compressed", ORDERED),
    }
    results = collections.defaultdict(list)
    for _ in range(options.rounds):
        for client in options.clients:
            for title, (topic, settings) in cells.items():
                results[client, title].append(server.work(client, topic, settings, options))
                print(f"{client}, {title}: {results[client, title][-1]}", file=sys.stderr, flush=True)
    consumers = server.java("consumer", "keyed", "consumers", PARTITIONS, 5, 3 * options.lead_in, 20 * options.scale)[0]

    print("| 100 members, 5 ms a job | client | jobs a second | to no order | bytes a job | broker's CPU a job, µs |")
    print("|---|---|--:|--:|--:|--:|")
    for (client, title), rounds in results.items():
        rate, sent_bytes, cpu = map(statistics.median, zip(*rounds))
        unordered = results[client, "no order, zstd" if title.endswith("zstd") else "no order"]
        ratio = statistics.median(own.rate / other.rate for own, other in zip(rounds, unordered))
        print(f"| {title} | {client} | {rate:,.0f} | {ratio:.2f} × | {sent_bytes:,.0f} | {cpu * 1e6:.1f} |")
    print(f"| a consumer group of {PARTITIONS} | java | {consumers:,.0f} | | | |\n")


def measure_schedule(server, options):
    for topic in ("none", "idle", "scheduled"):
        server.create(topic)
    first_due_ms = queues.now_ms() + int(60_000 * options.scale)
    server.java(
        "delayed", "scheduled", int(SCHEDULED_JOBS * options.scale), int(DUE_JOBS * options.scale), first_due_ms
    )

    before = server.broker.resident_bytes()
    group = server.new_group([DELAYS])
    due_rate, lateness = server.java("share", "scheduled", group, 4, 0, 10 * options.lead_in, 20 * options.scale)
    scheduled = server.scheduled(group)
    memory = server.broker.resident_bytes() - before

    print(f"{scheduled:,} scheduled: {memory:,} bytes, {lateness} ms late", file=sys.stderr, flush=True)
    groups = {"none": server.new_group([]), "idle": server.new_group([DELAYS]), "full": group}
    rates = collections.defaultdict(list)
    titles = collections.deque(groups)
    for _ in range(options.rounds):
        # The disk is busier in the later runs of a round, so the groups take turns in going first.
        titles.rotate()
        for title in titles:
            group = groups[title]
            topic = "scheduled" if title == "full" else title
            server.java("plain", topic, int(OTHER_JOBS * options.scale))
            os.sync()
            backlog = server.shortest_partition(topic)
            rates[title].append(
                server.generate(group, topic, backlog, members=16, work=0, lead_in=0.05 * options.lead_in, seconds=2)
            )
            print(f"{title}: {rates[title][-1]:,.0f} jobs a second", file=sys.stderr, flush=True)

    def ratio(own, other):
        return statistics.median(first / second for first, second in zip(rates[own], rates[other]))

    print(f"| {scheduled:,} scheduled jobs | measured |\n|---|--:|")
    print(f"| added resident memory | {memory / 1e6:.0f} MB |")
    print(f"| p99 of the lateness, with {due_rate:,.0f} jobs due a second | {lateness:.0f} ms |")
    print(f"| rate of other jobs while none falls due, to that without them | {ratio('full', 'idle'):.2f} × |")
    print(f"| rate of a group with a longest delay, to one without | {ratio('idle', 'none'):.2f} × |\n")


def measure_reminders(server, options):
    """One ordered partition has a million scheduled jobs with different keys, and another has none."""
    count, other_jobs = int(REMINDERS * options.scale), int(KEYED_JOBS * options.scale)
    groups = {}
    for topic in ("without", "with"):
        create_topics(server.broker, topic, partitions=1)
        groups[topic] = server.new_group(ORDERED)
    server.java("remind", "with", count)

    def has_reached_all():
        http_api.Api(server.broker).post("/topics/with/jobs", group=groups["with"], limit=1, waitMs=100)
        return server.scheduled(groups["with"]) == count

    def take_next_job():
        """A job with a new key is delivered only when the broker knows all scheduled keys."""
        job = f"{time.time_ns()}:job\n"
        martlet("produce", "with", "--key-separator", ":", broker=server.broker, input=job, status=0)
        call(server.broker, "consume", "with", "--share", "--group", groups["with"], "--count", "1")

    before = server.broker.resident_bytes()
    take_next_job()
    wait_until(has_reached_all)
    memory = server.broker.resident_bytes() - before
    server.broker.stop()
    server.broker.start()
    began = time.monotonic()
    take_next_job()
    restart_seconds = time.monotonic() - began

    rates = collections.defaultdict(list)
    for topic in groups:
        server.java("keyed", topic, other_jobs, KEYS, "none", 0)
    for number in range(options.rounds):
        for topic in in_turn(groups, number):
            load = {"members": 100, "work": 0.005, "lead_in": options.lead_in, "seconds": options.seconds}
            rates[topic].append(server.generate(groups[topic], topic, other_jobs, partitions=1, **load))
    print(f"| {count:,} scheduled jobs with different keys in one partition | measured |\n|---|--:|")
    print(f"| added resident memory | {memory / 1e6:.0f} MB |")
    ratios = ratios_of(rates["with"], rates["without"])
    print(f"| rate of other keys, to that without them | {summary(ratios)} |")
    print(f"| jobs of other keys a second | {statistics.median(rates['with']):,.0f} |")
    print(f"| from a restart to the first job of a new key | {restart_seconds:.1f} s |\n")


LOADS = {"order": measure_order, "schedule": measure_schedule, "reminders": measure_reminders}
