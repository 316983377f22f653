"""What the lag history of many groups costs, when it is full. `console.py` runs this.

Two brokers get the same groups and records, and one of them keeps no history. The other one takes a sample every three
seconds instead of every five minutes, so its 288 samples are there after 15 minutes. Each group reads ten partitions,
and its lag changes from each sample to the next, which is the most costly case.
"""

import concurrent.futures
import json
import time
import urllib.request

from benchkit import producing
from benchkit.servers import Broker, create_topics
from testkit.cli import call
from testkit.record_batches import build_batch

SAMPLES = 288
DEFAULT_INTERVAL_SECONDS = 300
PARTITIONS = 10
GROUPS_PER_TOPIC = 10
WITHOUT_HISTORY = "martlet.lag.history.enable=false"


def martlet(broker, *arguments):
    call(broker, *arguments, "--timeout", "120")


def get(broker, path):
    with urllib.request.urlopen(f"{broker.http}/api/v1{path}", timeout=120) as response:
        return json.load(response)


def commit(broker, numbers, topics):
    connection = producing.Connection(broker.port)
    partitions = [{"partitionIndex": index} for index in range(PARTITIONS)]
    for number in numbers:
        topic = {"name": topics[number % len(topics)], "partitions": partitions}
        response = connection.call("OffsetCommit", 2, groupId=f"group-{number}", topics=[topic])
        if response["topics"][0]["partitions"][-1]["errorCode"]:
            raise RuntimeError(f"group-{number} cannot commit")


def create_groups(broker, count, topics):
    for first in range(0, len(topics), 500):
        create_topics(broker, *topics[first : first + 500], partitions=PARTITIONS)
    # This creates __consumer_offsets. Listing the groups waits until all its coordinators run.
    martlet(broker, "group", "reset-offsets", "group-0", "--topic", topics[0], "--to-earliest", "--execute")
    martlet(broker, "group", "list")
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda first: commit(broker, range(first, count, 16), topics), range(16)))


def write_for(seconds, brokers, topics, pause):
    """Writes a record to each topic, again and again."""
    record = build_batch([(b"key", b"value")])
    requests = [producing.produce(topic, {0: record}) for topic in topics]
    connections = [producing.Connection(broker.port) for broker in brokers]
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        for connection in connections:
            connection.pour(requests, in_flight=64)
        time.sleep(max(0, began + pause - time.monotonic()))


def count_samples(broker, group):
    return sum(sample["lag"] is not None for sample in get(broker, f"/groups/{group}/lag")["samples"])


def time_restart(broker):
    """Kills a broker, and returns the seconds until another one has loaded the groups from its directory."""
    broker.kill()
    began = time.monotonic()
    restarted = Broker(broker.binary, broker.data)
    try:
        martlet(restarted, "group", "list")
        return time.monotonic() - began
    finally:
        restarted.kill()


def lag_history(options, start, _folder):
    """Prints the memory and the processor time of the history. `start(*settings)` starts a broker."""
    groups = options.groups
    interval_seconds = options.sample_seconds
    topics = [f"topic-{number}" for number in range(max(groups // GROUPS_PER_TOPIC, 1))]
    plain = start(WITHOUT_HISTORY)
    sampled = start(WITHOUT_HISTORY)
    for broker in (plain, sampled):
        create_groups(broker, groups, topics)
    interval = f"martlet.lag.history.interval.ms={round(interval_seconds * 1000)}"
    martlet(sampled, "config", "set", "--broker", "default", interval, "martlet.lag.history.enable=true")

    cpu_before = sampled.cpu() - plain.cpu()
    slots = options.samples
    write_for(slots * interval_seconds, [plain, sampled], topics, pause=interval_seconds * 0.9)
    cpu_seconds = sampled.cpu() - plain.cpu() - cpu_before
    megabytes = sampled.memory()[0] - plain.memory()[0]
    samples = count_samples(sampled, f"group-{groups - 1}")
    # A round that takes longer than the interval leaves a gap, and must not count as a cheap one.
    seconds_per_round = cpu_seconds / (slots * max(samples, 1) / min(slots, SAMPLES))

    figures = {
        "samples of each group": f"{samples:10} of {SAMPLES}",
        f"memory for the history of {groups:,} groups": f"{megabytes:10.1f} MB",
        "processor time for a round": f"{1000 * seconds_per_round:10.1f} ms",
        "with a round every five minutes": f"{100 * seconds_per_round / DEFAULT_INTERVAL_SECONDS:10.3f} % of a core",
        "restart after kill -9, without history": f"{time_restart(plain):10.2f} s",
        "restart after kill -9, with history": f"{time_restart(sampled):10.2f} s",
    }
    for name, figure in figures.items():
        print(f"{name:44} {figure}")
