"""Apache Kafka's own reader of log files reads ours, while the broker runs and after a stop."""

import re

import pytest

from testkit import brokers, clients, records
from testkit.dump_log import BAD, files, run
from testkit.selection import need

# Some 3 MiB without a codec, in segments of 1 MiB, which is the least that Kafka takes.
COUNTS = {codec: 20_000 if codec == "none" else 2_000 for codec in records.CODECS}

pytestmark = pytest.mark.nightly


@pytest.fixture
def filled(make_broker):
    """A broker whose topic has one partition for each codec."""
    broker = make_broker().start()
    clients.create_topic(broker, "dumped", len(records.CODECS), **{"segment.bytes": "1048576"})
    for partition, codec in enumerate(records.CODECS):
        progress = clients.Progress()
        clients.Confluent().produce(broker, "dumped", partition, codec, range(COUNTS[codec]), progress)
        assert progress.delivered == COUNTS[codec]
    return broker


@pytest.mark.parametrize("state", ["running", "stopped", "killed"])
def test_dump_log(filled, kafka_tools_for, state):
    if state == "stopped":
        filled.stop()
    if state == "killed":
        filled.restart_after_kill()
        clients.Confluent().produce(filled, "dumped", 0, "none", range(1), clients.Progress())
    tools = kafka_tools_for(filled)
    partitions = [filled.data / f"dumped-{partition}" for partition in range(len(records.CODECS))]

    assert len(files(partitions[0], "log")) > 2
    dumps = dump(tools, partitions, ["log"], "--deep-iteration", "--print-data-log").split("Dumping ")
    for number, partition in enumerate(partitions):
        count = COUNTS[records.CODECS[number]]
        output = "".join(each for each in dumps if each.startswith(f"{partition}/"))
        offsets = [int(offset) for offset in re.findall(r"^\| offset: (\d+)", output, re.MULTILINE)]
        assert offsets == list(range(count + (state == "killed" and number == 0))), "every record is seen"
        assert f"compresscodec: {records.CODECS[number]}" in output.lower()
        payloads = re.findall(r"payload: (\d{8}) ", output)
        assert [int(payload) for payload in payloads][:count] == list(range(count))

    # Apache Kafka's own index of an active segment has space for more entries, which the tool calls corrupt.
    if state == "stopped" or not brokers.REFERENCE:
        indexes = [file for each in partitions for ending in ("index", "timeindex") for file in files(each, ending)]
        output = run(tools, indexes, "--index-sanity-check")
        assert len(re.findall(r"passed sanity check|is empty", output)) == len(indexes), output[-2000:]
        assert not BAD.search(output), output[-2000:]

    output = dump(tools, partitions[:1], ["index", "timeindex"])
    assert re.search(r"offset: \d+ position: \d+", output)
    assert re.search(r"timestamp: \d+ offset: \d+", output)

    snapshots = [file for partition in partitions for file in files(partition, "snapshot")]
    if state != "running":
        assert snapshots
    if snapshots:
        output = run(tools, snapshots)
        assert "producerId:" in output
        assert not BAD.search(output), output[-2000:]

    transactions = [file for partition in partitions for file in files(partition, "txnindex")]
    if transactions:
        assert not BAD.search(run(tools, transactions))


@pytest.fixture
def kafka_tools_for():
    from testkit.tools import Tools

    return lambda broker: Tools(need("KAFKA_HOME"), broker)


def dump(tools, partitions, endings, *options):
    output = run(tools, [file for each in partitions for ending in endings for file in files(each, ending)], *options)
    assert not BAD.search(output), output[-2000:]
    return output
