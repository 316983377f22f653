"""Streams, Connect and MirrorMaker 2 with exactly-once delivery switched on, and kafka-transactions.sh."""

import itertools
import json
import shutil
import time
import urllib.request

import pytest

from testkit import clients, groups, transactions
from testkit.record_batches import build_batch
from testkit.reserved_ports import reserve_port
from testkit.transactional_clients import Confluent, begin_with
from testkit.transactions import Reader, call, check_exactly_once, described, read_settled, wait_for_state
from testkit.waiting import wait_until
from testkit.word_count import Counts, counts, send_lines

WORKER = {
    "exactly.once.source.support": "enabled",
    "plugin.discovery": "service_load",
    "scheduled.rebalance.max.delay.ms": 0,
    "session.timeout.ms": 4000,
    "heartbeat.interval.ms": 500,
    "offset.storage.partitions": 1,
    "status.storage.partitions": 1,
    **{f"{store}.storage.replication.factor": 1 for store in ("config", "offset", "status")},
}

pytestmark = pytest.mark.nightly


@pytest.fixture
def broker(request, make_broker):
    return make_broker(settings=transactions.SETTINGS | groups.STREAMS_SETTINGS | getattr(request, "param", {})).start()


class Worker:
    """A process of Connect, which is started again when its task has died of a race in Java's producer.

    The producer of 4.3.1 may send a commit before the transaction's first record (docs/use/TRANSACTIONS.md). Apache
    Kafka refuses that too, and the records that are still unsent fail with the error of the commit.
    """

    def __init__(self, tools, task, *command):
        self.tools, self.task, self.command = tools, task, command
        self.program = tools.start(*command)

    def has_committed_too_early(self):
        return any(
            f"{{id={self.task}}} failed to send record" in line and "InvalidTxnStateException" in reason
            for line, reason in itertools.pairwise(self.program.lines)
        )

    def run_until(self, condition):
        def is_met():
            if self.has_committed_too_early():
                print(f"{self.task} has sent a commit before its records, and is started again")
                self.program.stop()
                self.program = self.tools.start(*self.command)
            return condition()

        wait_until(is_met, seconds=120)

    def wait_for_records(self, reader, count):
        try:
            self.run_until(lambda: len(reader.values[0]) >= count)
        except AssertionError:
            pytest.fail(f"{len(reader.values[0])} of {count} records:\n" + "\n".join(self.program.lines[-60:]))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.program.__exit__()


@pytest.mark.parametrize("protocol", ["classic", "streams"])
def test_streams_counts_words_exactly_over_kills_and_the_loss_of_its_state(
    kafka_tools, broker, java_classes, tmp_path, protocol
):
    def application():
        return kafka_tools.start_class(
            java_classes, "WordCount", broker.address, tmp_path / "state", "exactly_once_v2", protocol
        )

    def send_and_wait_until_taken_up(numbers):
        before = transactions.ends([broker], "word-count-words-repartition", 2)
        send_lines(broker, numbers)
        wait_until(lambda: transactions.ends([broker], "word-count-words-repartition", 2) != before, seconds=120)

    clients.create_topic(broker, "lines", 2)
    clients.create_topic(broker, "counts", 2)
    found = Counts(broker, 2)
    with application():
        send_lines(broker, range(2000))
        found.wait_for(counts(range(2000)))
        send_and_wait_until_taken_up(range(2000, 12_000))
        broker.restart_after_kill()
        found.wait_for(counts(range(12_000)))
        send_and_wait_until_taken_up(range(12_000, 22_000))
    for task in tmp_path.glob("state/word-count/?_?"):
        shutil.rmtree(task)
    with application():
        send_lines(broker, range(22_000, 23_000))
        found.wait_for(counts(range(23_000)))
    found.consumer.close()
    assert found.newest == counts(range(23_000))


def put_connector(rest, settings):
    """Whether the worker was ready to take it."""
    request = urllib.request.Request(
        f"{rest}/connectors/source/config",
        json.dumps(settings).encode(),
        {"Content-Type": "application/json"},
        method="PUT",
    )
    try:
        urllib.request.urlopen(request).close()
        return True
    except OSError:
        return False


def test_a_source_of_connect_writes_each_line_once_over_kills(kafka_tools, broker, tmp_path):
    rest, source = f"http://127.0.0.1:{reserve_port()}", tmp_path / "source.txt"
    converter = "org.apache.kafka.connect.storage.StringConverter"
    settings = kafka_tools.properties(
        "worker",
        WORKER
        | {
            "bootstrap.servers": broker.address,
            "group.id": "connect",
            "listeners": rest,
            "key.converter": converter,
            "value.converter": converter,
            **{f"{store}.storage.topic": store for store in ("config", "offset", "status")},
        },
    )
    # With the offsets in the worker's own topic, its next start would wait for the timeout of the open transaction.
    connector = {
        "connector.class": "FileStreamSource",
        "file": str(source),
        "topic": "lines",
        "batch.size": 100,
        "exactly.once.support": "required",
        "offsets.storage.topic": "source-offsets",
    }
    lines = [f"line {number}" for number in range(30_000)]

    def append(more):
        with source.open("a") as file:
            file.writelines(f"{line}\n" for line in more)

    clients.create_topic(broker, "lines")
    append(lines[:10_000])
    with Reader(broker, "lines") as reader:
        with Worker(kafka_tools, "source-0", "connect-distributed", settings) as worker:
            wait_until(lambda: put_connector(rest, connector), seconds=120)
            worker.wait_for_records(reader, 1000)
            broker.restart_after_kill()
            append(lines[10_000:25_000])
            worker.wait_for_records(reader, 11_000)
        append(lines[25_000:])
        with Worker(kafka_tools, "source-0", "connect-distributed", settings) as worker:
            worker.wait_for_records(reader, len(lines))
            check_exactly_once([read_settled(broker, "lines")], [lines])
    assert described(broker, "connect-source-0")["producerEpoch"] > 2, "an epoch for each transaction"


def test_mirror_maker_copies_what_is_committed_once_over_a_kill_of_the_target(kafka_tools, broker, make_broker):
    target = make_broker("target", settings=transactions.SETTINGS).start()
    settings = kafka_tools.properties(
        "mirror",
        {f"b.{key}": value for key, value in WORKER.items()}
        | {
            "clusters": "a, b",
            "a.bootstrap.servers": broker.address,
            "b.bootstrap.servers": target.address,
            "a->b.enabled": "true",
            "a->b.topics": "t",
            "a.consumer.isolation.level": "read_committed",
            "a.consumer.max.poll.records": 50,
            "dedicated.mode.enable.internal.rest": "true",
            "listeners": "http://127.0.0.1:0",
            "replication.factor": 1,
            **{f"{each}.topic.replication.factor": 1 for each in ("checkpoints", "heartbeats", "offset-syncs")},
        },
    )
    values = [f"record {number}" for number in range(10_000)]
    clients.create_topic(broker, "t")
    writer = Confluent(broker, "writer")

    def write(more):
        begin_with(writer, "t", "aborted").abort()
        writer.begin()
        for value in more:
            writer.producer.produce("t", value)
        writer.commit()

    write(values[:8000])
    with Worker(kafka_tools, "MirrorSourceConnector-0", "connect-mirror-maker", settings, "--clusters", "b") as mirror:
        mirror.run_until(lambda: transactions.ends([target], "a.t") > [500])
        target.restart_after_kill()
        write(values[8000:])
        with Reader(target, "a.t") as reader:
            mirror.wait_for_records(reader, len(values))
        check_exactly_once([read_settled(target, "a.t")], [values])
    assert described(target, "a-mm2-MirrorSourceConnector-0")["producerEpoch"] > 2, "an epoch for each transaction"


def table(tools, columns, *arguments):
    """These columns of the rows that kafka-transactions.sh prints, sorted."""
    output = tools.call("kafka-transactions", *arguments)
    assert "\t" in output and "Exception" not in output, output
    head, *rows = ([cell.strip() for cell in line.split("\t")] for line in output.splitlines() if "\t" in line)
    return sorted(" ".join(row[head.index(column)] for column in columns.split()) for row in rows)


def test_the_tool_lists_describes_and_terminates_transactions(kafka_tools, broker):
    clients.create_topic(broker, "t")
    begin_with(Confluent(broker, "done"), "t", "committed").commit()
    wait_for_state(broker, "done", "CompleteCommit")
    busy = begin_with(Confluent(broker, "busy", timeout=600_000), "t", "open", "open")
    done_id, busy_id = (described(broker, name)["producerId"] for name in ("done", "busy"))

    assert table(kafka_tools, "TransactionalId ProducerId TransactionState", "list") == [
        f"busy {busy_id} Ongoing",
        f"done {done_id} CompleteCommit",
    ]
    assert table(
        kafka_tools, "TransactionalId", "list", "--transactional-id-pattern", "b.*", "--duration-filter", 1
    ) == ["busy"]
    assert table(kafka_tools, "TransactionalId", "list", "--duration-filter", 3_600_000) == []
    assert table(
        kafka_tools,
        "ProducerEpoch TransactionState TransactionTimeoutMs TopicPartitions",
        "describe",
        "--transactional-id",
        "busy",
    ) == ["0 Ongoing 600000 t-0"]
    assert table(
        kafka_tools,
        "LastSequence ProducerId CurrentTransactionStartOffset",
        "describe-producers",
        "--topic",
        "t",
        "--partition",
        0,
    ) == [f"0 {done_id} None", f"1 {busy_id} 2"]

    assert kafka_tools.call("kafka-transactions", "forceTerminateTransaction", "--transactionalId", "busy") == ""
    after = described(broker, "busy")
    assert (after["transactionState"], after["producerEpoch"], after["transactionTimeoutMs"]) == ("Empty", 2, 30_000)
    assert read_settled(broker, "t") == ["committed"]
    with pytest.raises(Exception, match="_FENCED"):
        busy.commit()


def leave_hanging(broker, transactional_id):
    """Writes a batch of an hour ago in a transaction of which the coordinator knows nothing; the producer id."""
    Confluent(broker, transactional_id).close()
    producer_id = described(broker, transactional_id)["producerId"]
    batch = build_batch(
        ["hanging"],
        timestamp=int(time.time() - 3600) * 1000,
        transactional=True,
        producer_id=producer_id,
        producer_epoch=0,
        sequence=0,
    )
    response = call(
        broker,
        "Produce",
        11,
        transactionalId=transactional_id,
        acks=-1,
        timeoutMs=30_000,
        topicData=[{"name": "t", "partitionData": [{"records": batch}]}],
    )
    assert response["responses"][0]["partitionResponses"][0]["errorCode"] == 0
    return producer_id


@pytest.mark.parametrize("broker", [{"transaction.partition.verification.enable": "false"}], indirect=True)
def test_the_tool_finds_and_aborts_hanging_transactions(kafka_tools, broker):
    def hanging(*where):
        return table(
            kafka_tools, "StartOffset Topic ProducerId", "find-hanging", "--max-transaction-timeout", 0, *where
        )

    def abort(*which):
        assert kafka_tools.call("kafka-transactions", "abort", "--topic", "t", "--partition", 0, *which) == ""

    clients.create_topic(broker, "t")
    first, second = leave_hanging(broker, "first"), leave_hanging(broker, "second")
    sound = begin_with(Confluent(broker, "sound"), "t", "held back")
    assert hanging("--broker-id", 1) == [f"0 t {first}", f"1 t {second}"]
    sound.commit()
    abort("--start-offset", 0)
    assert transactions.ends([broker], "t", stable=True) == [1]
    abort("--producer-id", second, "--producer-epoch", 0, "--coordinator-epoch", 0)
    assert hanging("--topic", "t") == []
    assert read_settled(broker, "t") == ["held back"]
