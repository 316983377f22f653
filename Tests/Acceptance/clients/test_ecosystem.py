"""Kafka Connect and Kafka Streams against the broker, over restarts of the broker and of themselves."""

import shutil
from collections import Counter

import pytest
from confluent_kafka import Consumer, TopicPartition

from testkit import clients, groups
from testkit.reserved_ports import reserve_port
from testkit.waiting import wait_until
from testkit.word_count import Counts, counts, send_lines

pytestmark = pytest.mark.nightly


@pytest.fixture
def broker(make_broker):
    return make_broker(settings=groups.SETTINGS | groups.STREAMS_SETTINGS).start()


class Connect:
    """A standalone worker that copies the lines of a file through a topic into another file."""

    def __init__(self, tools, directory):
        self.tools = tools
        self.source, self.sink = directory / "source.txt", directory / "sink.txt"
        self.sink.touch()
        rest = reserve_port()
        self.files = [
            tools.properties(
                "worker",
                {
                    "bootstrap.servers": tools.broker.address,
                    "listeners": f"http://127.0.0.1:{rest}",
                    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
                    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
                    "offset.storage.file.filename": directory / "source.offsets",
                    "offset.flush.interval.ms": 500,
                    "plugin.discovery": "service_load",
                },
            ),
            tools.properties(
                "source",
                {
                    "name": "source",
                    "connector.class": "FileStreamSource",
                    "tasks.max": 1,
                    "file": self.source,
                    "topic": "copied",
                },
            ),
            tools.properties(
                "sink",
                {
                    "name": "sink",
                    "connector.class": "FileStreamSink",
                    "tasks.max": 1,
                    "file": self.sink,
                    "topics": "copied",
                },
            ),
        ]

    def start(self):
        return self.tools.start("connect-standalone", *self.files)

    def append(self, lines):
        with self.source.open("a") as file:
            file.writelines(f"{line}\n" for line in lines)

    def wait_for(self, lines):
        def missing():
            return [line for line in lines if line not in set(self.sink.read_text().splitlines())]

        wait_until(
            lambda: not missing(), seconds=120, what=lambda: f"missing in the sink: {len(missing())}, {missing()[:3]}"
        )


def test_connect_copies_a_file_over_restarts_of_the_broker_and_its_own(kafka_tools, broker, tmp_path):
    clients.create_topic(broker, "copied")
    connect = Connect(kafka_tools, tmp_path)
    lines = [f"line {number}" for number in range(3000)]
    connect.append(lines[:1000])
    with connect.start() as worker:
        connect.wait_for(lines[:1000])
        broker.kill()
        connect.append(lines[1000:2000])
        broker.start()
        connect.wait_for(lines[:2000])
        wait_until(lambda: lag(broker) == 0, seconds=120, what=lambda: f"the sink is {lag(broker)} records behind")
        worker.stop()
    connect.append(lines[2000:])
    with connect.start() as worker:
        connect.wait_for(lines)
        wait_until(lambda: lag(broker) == 0, seconds=120, what=lambda: f"the sink is {lag(broker)} records behind")
        worker.stop()
    copied = connect.sink.read_text().splitlines()
    assert list(dict.fromkeys(copied)) == lines, "each line, in the order of the file"
    assert Counter(copied[copied.index(lines[2000]) :]).most_common(1)[0][1] == 1, (
        "a clean stop leaves nothing to do twice"
    )
    print(f"{len(copied) - len(lines)} lines were copied twice")


def lag(broker):
    """Of the sink's group, in records."""
    consumer = Consumer({"bootstrap.servers": broker.address, "group.id": "connect-sink"})
    try:
        place = TopicPartition("copied", 0)
        return consumer.get_watermark_offsets(place, 30)[1] - max(0, consumer.committed([place], 30)[0].offset)
    finally:
        consumer.close()


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_streams_counts_words_over_restarts_of_the_broker_and_its_own(
    kafka_tools, broker, java_classes, tmp_path, protocol
):
    clients.create_topic(broker, "lines", 2)
    clients.create_topic(broker, "counts", 2)
    found = Counts(broker, 2)

    def application():
        return kafka_tools.start_class(
            java_classes, "WordCount", broker.address, tmp_path / "state", "at_least_once", protocol
        )

    send_lines(broker, range(2000))
    with application() as running:
        running.wait_for("state RUNNING")
        found.wait_for(counts(range(2000)))
        assert found.newest == counts(range(2000)), "exact while nothing fails"
        work = clients.Background(send_lines, broker, range(2000, 4000))
        broker.restart_after_kill()
        work.finish()
        found.wait_for(counts(range(4000)))
        running.stop()
        assert running.process.returncode == 143, running.lines[-20:]
    send_lines(broker, range(4000, 5000))
    shutil.rmtree(tmp_path / "state")
    with application() as running:
        running.wait_for("state RUNNING")
        send_lines(broker, range(5000, 6000))
        found.wait_for(counts(range(6000)))
        running.stop()
    expected = counts(range(6000))
    twice = sum(found.newest.values()) - sum(expected.values())
    print(f"{sum(expected.values())} words, {twice} of them counted twice")
    assert found.newest.keys() == expected.keys()
